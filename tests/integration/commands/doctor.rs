//! `dblock doctor` finds a server's problems before they stop a job.

use std::thread;
use std::time::Duration;

use mysql::prelude::Queryable as _;

use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::faketime::FalseClock;
use crate::support::mysql_proxy::{Backend, MysqlProxy, Upstream};
use crate::support::ports::free_port;
use crate::support::pty::{DASH, Terminal};
use crate::support::server::Server;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup, wait};

pub(crate) fn doctor(url: &str) -> Dblock {
    Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
        .args(["doctor", "--json"])
}

/// What an administrator is always told.
const UNBOUND_ACCOUNT: (&str, &str) = ("account", "warning");

/// A finding: the check, its severity, and the observation.
pub(crate) type Findings = Vec<(String, String, String)>;

/// Runs `doctor` and returns its findings.
#[track_caller]
pub(crate) fn findings(call: Dblock, status: i32) -> Findings {
    findings_in(&call.run().code(status).quiet())
}

fn findings_in(output: &crate::support::dblock::Output) -> Findings {
    let json: serde_json::Value = serde_json::from_str(output.text()).expect("JSON");
    let findings = json.as_array().expect("an array").iter().map(|finding| {
        let text = |name: &str| finding[name].as_str().expect("a text").to_owned();
        if text("severity") != "ok" {
            assert!(!text("why").is_empty() && !text("remedy").is_empty());
        }
        (text("check"), text("severity"), text("seen"))
    });
    findings.collect()
}

/// Returns the findings that are not ok.
fn complaints(findings: &Findings) -> Vec<(&str, &str)> {
    let complaints = findings.iter().filter(|(_, severity, _)| severity != "ok");
    complaints
        .map(|(check, severity, _)| (check.as_str(), severity.as_str()))
        .collect()
}

#[track_caller]
pub(crate) fn complains(call: Dblock, status: i32, expected: &[(&str, &str)]) -> Findings {
    let output = call.run();
    if !expected.contains(&("blocked", "failure")) {
        output.assert_doctor_was_not_slow();
    }

    let findings = findings_in(&output.code(status).quiet());
    let mut found = complaints(&findings);
    // Other tests contend for rows on the shared servers.
    found.retain(|one| one.0 != "contention" || expected.contains(one));
    assert_eq!(found, expected, "{findings:?}");
    findings
}

#[test]
fn a_sound_server_has_no_complaints() {
    let database = Database::new(Server::shared());
    let findings = complains(doctor(&database.url()), 0, &[]);
    for check in [
        "encryption",
        "clock",
        "version",
        "writable",
        "durability",
        "replication",
        "connections",
        "contention",
        "schema",
        "triggers",
        "rights",
        "latency",
    ] {
        assert!(findings.iter().any(|(found, ..)| found == check), "{check}");
    }
    // Its own lease leaves nothing behind.
    assert!(database.query("SELECT 1 FROM dblock_lock").is_empty());
    assert!(database.query("SELECT 1 FROM dblock_history").is_empty());
    let table = Dblock::unconfigured()
        .env("DBLOCK_URL", database.url())
        .env(PASSWORD_VARIABLE, PASSWORD)
        .arg("doctor");
    let table = table.run().code(0).quiet().text().to_owned();
    assert!(table.starts_with("RESULT"), "{table}");
}

#[test]
fn the_embedded_store_has_no_complaints() {
    let store = TestStore::embedded();
    complains(doctor(&store.url()), 0, &[]);
}

#[test]
fn finds_settings_that_lose_commits() {
    let server = Server::start_with(&[
        "--innodb-flush-log-at-trx-commit=2",
        "--log-bin",
        "--sync-binlog=0",
        "--max-connections=20",
    ]);
    let database = Database::new(&server);
    let found = complains(doctor(&database.url()), 0, &[("durability", "warning")]);
    let seen = &found
        .iter()
        .find(|found| found.0 == "durability")
        .expect("it is there")
        .2;
    assert!(
        seen.contains("commit=2") && seen.contains("sync_binlog=0"),
        "{seen}"
    );
    // So is a server that is nearly out of connections.
    let connections: Vec<_> = (0..15).map(|_| database.connect()).collect();
    let expected = [("durability", "warning"), ("connections", "warning")];
    complains(doctor(&database.url()), 0, &expected);
    drop(connections);
}

#[test]
fn a_read_only_server_is_a_fault_unless_another_one_is_there() {
    let replica = Server::start();
    let database = Database::new(&replica);
    let primary = Server::start();
    let twin = database.twin(&primary);
    replica.execute("SET GLOBAL read_only=1");
    complains(doctor(&database.url()), 78, &[("writable", "failure")]);
    let both = database.url_over(&[replica.port(), primary.port()]);
    let found = complains(doctor(&both), 0, &[]);
    let admits =
        |(check, _, seen): &(String, _, String)| check == "rights" && seen.contains("not checked");
    assert!(found.iter().any(admits), "{found:?}");
    let one_is_gone = database.url_over(&[free_port(), primary.port()]);
    complains(doctor(&one_is_gone), 0, &[("reachable", "warning")]);
    drop(twin);

    replica.execute("SET GLOBAL read_only=0");
    replica.execute("SET GLOBAL TRANSACTION READ ONLY");
    complains(doctor(&database.url()), 78, &[("writable", "failure")]);
}

#[test]
fn a_history_that_cannot_be_read_is_not_taken_for_healthy_jobs_with_postgres() {
    let store = TestStore::postgres();
    store
        .run("k")
        .args(["--every", "1h"])
        .job("exit 1")
        .run()
        .code(1);
    // Only the history knows of this failure.
    store.run("plain").job("exit 1").run().code(1);
    let mut migration = store.pg().connect();
    migration.query("BEGIN; LOCK TABLE dblock.history");
    let briefly = ["--connect-timeout", "1s"];
    let status = store
        .dblock()
        .args(["status", "--json", "-v"])
        .args(briefly);
    status.run().says(&["diagnoses may be missing"]);
    for (key, code, text) in [
        ("k", 2, "CRITICAL: \"k\": FAILING"),
        ("plain", 0, "OK: not checked: earlier runs"),
    ] {
        let call = store.dblock().args(["status", "--check", key]);
        let check = call.args(briefly).run().code(code);
        assert!(check.text().starts_with(text), "{check:?}");
    }
    let output = doctor(&store.url()).args(briefly).run();
    // Only after a slow test lock does doctor look for sessions that block the tables.
    crate::support::assert_in_time!(
        !output.text().contains("\"blocked\""),
        "doctor has found the server slow"
    );
    let found = findings_in(&output.code(0).quiet());
    assert!(
        complaints(&found).contains(&("examination", "warning")),
        "{found:?}"
    );
}

#[test]
fn a_host_that_cannot_be_examined_is_no_second_writer_and_gets_no_lease() {
    let [sound, broken] = [(); 2].map(|()| Server::start());
    let url = |hosts: &str| format!("mysql://jobs@{hosts}/ops?get-server-public-key=1");
    for server in [&sound, &broken] {
        server.execute("CREATE DATABASE ops");
        server.execute(&format!("CREATE USER jobs IDENTIFIED BY '{PASSWORD}'"));
        server.execute("GRANT ALL ON ops.* TO jobs");
        let init = crate::support::turns::dblock(&url(&server.host())).arg("init");
        init.run().code(0);
    }
    // A view without its table gives an error that dblock does not know.
    broken.execute("RENAME TABLE ops.dblock_waiter TO ops.gone");
    broken.execute("CREATE VIEW ops.dblock_waiter AS SELECT * FROM ops.gone");
    broken.execute("DROP TABLE ops.gone");

    let both = url(&format!("{},{}", sound.host(), broken.host()));
    let found = complains(doctor(&both), 0, &[("examination", "warning")]);
    let trials = found.iter().filter(|(check, ..)| check == "latency");
    assert_eq!(trials.count(), 1, "{found:?}");

    // Without a sound host, nothing shows that locks work.
    sound.kill();
    let expected = [("examination", "failure"), ("reachable", "warning")];
    complains(doctor(&both), 78, &expected);
}

#[test]
fn a_server_that_is_not_there_is_69() {
    let url = format!("mysql://user@127.0.0.1:{}/locks", free_port());
    doctor(&url).run().code(69).one_line(&["cannot reach"]);
}

#[test]
fn a_wrong_password_is_a_fault() {
    let database = Database::new(Server::alone());
    let call = doctor(&database.url()).env(PASSWORD_VARIABLE, "wrong");
    complains(call, 78, &[("login", "failure")]);
}

#[test]
fn tables_that_are_not_right_are_found() {
    let database = Database::new(Server::alone());
    database
        .query("CREATE TRIGGER slow BEFORE INSERT ON dblock_lock FOR EACH ROW SET @dblock_test=1");
    // MySQL shows them only to accounts that may create them.
    let administrator = as_administrator(&database);
    complains(
        doctor(&administrator),
        0,
        &[UNBOUND_ACCOUNT, ("triggers", "warning")],
    );
    database.query("DROP TRIGGER slow");

    database.query(
        "CREATE TABLE job (lock_key VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin, \
         slot SMALLINT UNSIGNED, FOREIGN KEY (lock_key, slot) REFERENCES dblock_lock (lock_key, \
         slot)) ENGINE=InnoDB",
    );
    complains(
        doctor(&administrator),
        78,
        &[UNBOUND_ACCOUNT, ("references", "failure")],
    );
    database.query("DROP TABLE job");

    database.query("DROP TABLE dblock_history");
    let found = complains(doctor(&database.url()), 0, &[("rights", "warning")]);
    assert!(
        found
            .iter()
            .any(|(.., seen)| seen.contains("dblock_history"))
    );
    database.init();

    database.query(
        "ALTER TABLE dblock_lock DROP PRIMARY KEY, ADD PRIMARY KEY (lock_key, slot, owner_id)",
    );
    let expected = [("schema", "failure"), ("trial", "failure")];
    complains(doctor(&database.url()), 78, &expected);
}

#[test]
fn a_missing_privilege_comes_with_the_statement_that_grants_it() {
    let database = Database::new(Server::alone());
    let (name, account) = (database.name(), format!("'{}'@'%'", database.user()));
    database.query(&format!("REVOKE ALL PRIVILEGES ON {name}.* FROM {account}"));
    for table in ["lock", "waiter", "history", "skip", "meta"] {
        let all = "GRANT SELECT, INSERT, UPDATE, DELETE";
        database.query(&format!("{all} ON dblock_{table} TO {account}"));
    }
    let mut cases = vec![
        ("dblock_skip", "INSERT", 0, "warning"),
        ("dblock_meta", "SELECT", 78, "failure"),
    ];
    // On MySQL the trial finds this.
    let is_mariadb = database.query("SELECT VERSION()")[0][0].contains("MariaDB");
    cases.extend(is_mariadb.then_some(("dblock_lock", "DELETE", 78, "failure")));
    for (table, revoked, status, severity) in cases {
        database.query(&format!("REVOKE {revoked} ON {table} FROM {account}"));
        let output = doctor(&database.url()).run().code(status).quiet();
        let findings = output.json();
        let findings = findings.as_array().expect("an array");
        let rights = findings.iter().find(|finding| finding["check"] == "rights");
        let rights = rights.expect("the privileges are checked");
        assert_eq!(rights["severity"], severity, "{rights}");
        let remedy = rights["remedy"].as_str().expect("a remedy");
        let grants: Vec<&str> = remedy
            .lines()
            .filter(|line| line.starts_with("GRANT "))
            .collect();
        assert_eq!(grants.len(), 1, "{remedy}");
        let names = format!(" ON `{name}`.{table} TO {account};");
        assert!(grants[0].ends_with(&names), "{remedy}");
        database.query(grants[0].trim_end_matches(';'));
        complains(doctor(&database.url()), 0, &[]);
    }
}

#[test]
fn a_clock_that_is_off_is_a_warning() {
    let clock = FalseClock::new();
    clock.set_offset_ms(3_600_000);
    let server = Server::start_under(&clock, "UTC");
    let database = Database::new(&server);
    let found = complains(doctor(&database.url()), 0, &[("clock", "warning")]);
    let seen = &found
        .iter()
        .find(|found| found.0 == "clock")
        .expect("it is there")
        .2;
    assert!(seen.contains("ms ahead of"), "{seen}");
    let right = database.twin(Server::alone());
    let ports = [server.port(), Server::alone().port()];
    let found = complains(
        doctor(&database.url_over(&ports)),
        78,
        &[
            ("clock", "warning"),
            ("clocks", "warning"),
            // Two independent servers.
            ("writers", "failure"),
        ],
    );
    assert!(found.len() > 20);
    drop(right);
}

/// A session that locks the table's rows is named.
#[track_caller]
fn blocking_session_is_named(database: &Database<'_>, url: &str) {
    let mut other = database.connect();
    other.query_drop("BEGIN").expect("a transaction");
    let rows: Vec<mysql::Row> = other
        .query("SELECT * FROM dblock_lock FOR UPDATE")
        .expect("locked");
    assert!(rows.is_empty());
    let thread = format!("thread {} of root@localhost", other.connection_id());
    // Meanwhile only one of MySQL's two ways to list sessions works.
    let mut loud = database.connect();
    let number = loud.connection_id();
    let loud = thread::spawn(move || loud.query_drop("SELECT SLEEP(60), '\u{1f512}'"));
    let found = findings(doctor(url).args(["--connect-timeout", "4s"]), 78);
    let blocked = found.iter().find(|(check, ..)| check == "blocked");
    let (_, severity, seen) = blocked.unwrap_or_else(|| panic!("{found:?}"));
    assert_eq!(severity, "failure");
    assert!(seen.contains(&thread), "no {thread} in {seen}");
    assert!(
        found.iter().any(|(check, ..)| check == "trial"),
        "{found:?}"
    );
    // A blocked run is told as well.
    for command in [&["run"][..], &["acquire"]] {
        let call = Dblock::unconfigured()
            .env("DBLOCK_URL", url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(command)
            .args(["--key", "k", "--connect-timeout", "3s"]);
        let call = if command == ["run"] {
            call.job("true")
        } else {
            call
        };
        call.run().code(69).says(&["blocked by", &thread, "1205"]);
    }
    other.query_drop("ROLLBACK").expect("unlocked");
    database.query(&format!("KILL {number}"));
    assert!(loud.join().expect("a thread").is_err());
}

fn as_administrator(database: &Database<'_>) -> String {
    database.url().replace(database.user(), "admin")
}

#[test]
fn row_locker_is_named_on_mariadb() {
    let database = Database::new(Server::alone());
    blocking_session_is_named(&database, &as_administrator(&database));
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn row_locker_is_named_on_mysql() {
    let server = Server::start_mysql(&["--performance-schema=ON"]);
    let database = Database::new(&server);
    blocking_session_is_named(&database, &as_administrator(&database));
}

/// An unprivileged account sees that something blocks it, and a slow answer is compared with the
/// TTL.
#[test]
fn latency_is_compared_with_the_ttl() {
    let database = Database::new(Server::alone());
    let mut other = database.connect();
    other
        .query_drop("LOCK TABLES dblock_lock WRITE")
        .expect("locked");
    let mut looking = database.connect();
    let unlock = thread::spawn(move || {
        wait::until("the doctor to wait for long", || {
            // MySQL counts how often the second has changed.
            let waiting = "SELECT 1 FROM information_schema.processlist WHERE db = DATABASE() \
                           AND state LIKE 'Waiting for table%' \
                           AND (time >= 2 /*M!100100 OR time_ms >= 1000 */)";
            match looking.query_first::<u8, _>(waiting) {
                Ok(Some(_)) => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
        other.query_drop("UNLOCK TABLES").expect("unlocked");
    });
    // The examination does not wait for such a lock, as it reads no rows.
    let found = complains(
        doctor(&database.url()).args(["--ttl", "2s"]),
        78,
        &[("blocked", "failure"), ("latency", "failure")],
    );
    unlock.join().expect("it ends");
    let seen = &found
        .iter()
        .find(|found| found.0 == "blocked")
        .expect("it is there")
        .2;
    assert!(seen.contains("PROCESS"), "{seen}");
}

#[test]
fn slow_a_distant_server_fails_only_for_a_ttl_that_is_too_short() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.delay_answers(Duration::from_millis(300));

    let failures = [("blocked", "failure"), ("latency", "failure")];
    thread::scope(|scope| {
        scope.spawn(|| complains(doctor(&url).args(["--ttl", "1s"]), 78, &failures));
        complains(doctor(&url), 0, &[]);
    });
}

#[test]
fn a_login_that_is_too_slow_for_the_ttl_is_a_failure() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.delay_logins(Duration::from_secs(1));

    let output = doctor(&url).args(["--ttl", "3s"]).run().code(78);
    assert!(output.text().contains("use a longer --ttl"), "{output:?}");
    complains(doctor(&url).args(["--ttl", "30s"]), 0, &[]);
}

#[test]
fn a_ttl_in_the_file_that_is_too_short_for_the_server_is_a_warning() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.delay_logins(Duration::from_millis(300));
    let settings = store.file("config.toml");
    std::fs::write(&settings, "[[key]]\nmatch = 'a'\nttl = '1s'").expect("a file");

    let call = doctor(&url).env("DBLOCK_CONFIG", &settings);
    let found = complains(call, 0, &[("latency", "warning")]);
    let names_the_line = |seen: &str| seen.contains("config.toml, line 3: a ttl of 1s");
    assert!(found.iter().any(|it| names_the_line(&it.2)), "{found:?}");
}

#[test]
fn a_server_that_has_to_wake_up_is_judged_by_a_second_login() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.delay_logins(Duration::from_secs(2));

    let output = thread::scope(|scope| {
        scope.spawn(|| {
            wait::until("the first login", || match proxy.round_trips() {
                0 => Err("it has not begun".to_owned()),
                _ => Ok(()),
            });
            proxy.delay_logins(Duration::ZERO);
        });
        doctor(&url).args(["--ttl", "6s"]).run()
    });
    output.assert_doctor_was_not_slow();
    output.code(0);
}

#[test]
fn timing_a_slow_password_command_is_no_slow_server() {
    let database = Database::new(Server::alone());
    let call = doctor(&database.url()).env_remove(PASSWORD_VARIABLE).env(
        "DBLOCK_PASSWORD_COMMAND",
        format!("sleep 1; echo '{PASSWORD}'"),
    );

    let output = call.args(["--ttl", "3s"]).run();
    output.assert_doctor_was_not_slow();
    output.code(0);
}

/// MariaDB reports whichever version it is configured to report.
#[test]
fn an_old_mariadb_is_found() {
    let server = Server::start_with(&["--version=10.4.1-MariaDB"]);
    let database = Database::new(&server);
    complains(doctor(&database.url()), 0, &[("version", "warning")]);
}

#[test]
fn rows_that_are_waited_for_are_found() {
    let server = Server::start();
    let database = Database::new(&server);
    let mut holder = database.connect();
    let lock = "UPDATE dblock_meta SET value=CONCAT(value,'')";
    for sql in ["BEGIN", lock] {
        holder.query_drop(sql).expect("a lock");
    }
    let mut waiter = database.connect();
    waiter
        .query_drop("SET innodb_lock_wait_timeout=2")
        .expect("a limit");
    assert!(waiter.query_drop(lock).is_err(), "the rows are kept");
    holder.query_drop("ROLLBACK").expect("unlocked");
    complains(doctor(&database.url()), 0, &[("contention", "warning")]);
}

/// Each statement uses a different connection.
#[test]
fn multiplexing_proxy_is_found() {
    let store = TestStore::on_one_server();
    let proxy = MysqlProxy::start(Upstream::Pool(Backend::new(&store, None)));
    let url = store.database().url_at(proxy.port());
    complains(doctor(&url), 0, &[("proxy", "warning")]);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_sound_mysql_has_no_complaints() {
    let server = Server::start_mysql(&[]);
    let database = Database::new(&server);
    complains(doctor(&database.url()), 0, &[]);
}

/// The typical case: a backup that holds a global read lock.
#[test]
fn a_mariadb_that_is_locked_for_reading_has_a_finding() {
    let server = Server::start();
    let database = Database::new(&server);
    let mut backup = database.connect();
    backup
        .query_drop("FLUSH TABLES WITH READ LOCK")
        .expect("locked");
    let call = doctor(&as_administrator(&database)).args(["--connect-timeout", "4s"]);
    let expected = [
        UNBOUND_ACCOUNT,
        ("rights", "warning"),
        ("blocked", "failure"),
        ("trial", "failure"),
    ];
    let found = complains(call, 78, &expected);
    let seen = found.iter().find(|found| found.0 == "blocked");
    let seen = &seen.expect("it is there").2;
    // Identifying the session needs a MariaDB plugin that the tests lack.
    assert!(
        seen.contains("metadata_lock_info") && !seen.contains("PROCESS"),
        "{seen}"
    );
    // A blocked run is told where to look.
    Dblock::unconfigured()
        .env("DBLOCK_URL", database.url())
        .env(PASSWORD_VARIABLE, PASSWORD)
        .args(["run", "--key", "k", "--connect-timeout", "3s"])
        .job("true")
        .run()
        .code(69)
        .says(&["1205", "dblock doctor"]);
    backup.query_drop("UNLOCK TABLES").expect("unlocked");
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn holder_of_a_global_read_lock_is_named_on_mysql() {
    let server = Server::start_mysql(&["--performance-schema=ON"]);
    let database = Database::new(&server);
    let mut backup = database.connect();
    backup
        .query_drop("FLUSH TABLES WITH READ LOCK")
        .expect("locked");
    let call = doctor(&as_administrator(&database)).args(["--connect-timeout", "4s"]);
    let found = findings(call, 78);
    let blocked = found.iter().find(|(check, ..)| check == "blocked");
    let (.., seen) = blocked.unwrap_or_else(|| panic!("{found:?}"));
    let thread = format!("thread {} of root@localhost", backup.connection_id());
    assert!(seen.contains(&thread), "no {thread} in {seen}");
}

/// One row with the largest token is enough, also if it is deleted at once.
#[test]
fn exhausted_tokens_are_found_and_repaired() {
    let database = Database::new(Server::alone());
    let run = || {
        Dblock::unconfigured()
            .env("DBLOCK_URL", database.url())
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(["run", "--key", "k", "--", "true"])
    };
    run().run().code(0).quiet();
    database.query(
        "INSERT INTO dblock_lock (lock_key, owner_id, token, expire_at, acquired_at, ttl_ms, kind, \
         host, pid, user_name, command) \
         VALUES ('x', 'x', 18446744073709551615, 0, NOW(), 1, 'run', '', 1, '', '')",
    );
    database.query("DELETE FROM dblock_lock");
    run().run().code(78).one_line(&["token", "dblock init"]);
    let expected = [("schema", "failure"), ("trial", "failure")];
    complains(doctor(&database.url()), 78, &expected);
    database.init();
    run().run().code(0).quiet();
    complains(doctor(&database.url()), 0, &[]);
}

#[test]
fn a_finding_is_wrapped_on_a_terminal_and_stays_one_line_in_a_pipe() {
    let store = TestStore::embedded();
    for columns in [30, 60] {
        let line = format!("stty rows 24 cols {columns}; dblock doctor");
        let text = Terminal::with(&store, DASH).command(&line);
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        let end = "with a TTL of 30s the limit per call is 9s";
        assert!(words.contains(end), "{text}");
        let fits = |line: &str| line.trim_end().len() <= columns;
        assert!(text.lines().all(fits), "{text}");
    }

    let piped = store.dblock().arg("doctor").run().code(0);
    let is_whole = |line: &str| line.contains("latency") && line.ends_with("per call is 9s");
    assert!(piped.text().lines().any(is_whole), "{piped:?}");
}

/// The last step of a move locks the old account, and a forgotten host must not undo that.
#[test]
fn a_locked_account_raises_doubts_about_the_url_first() {
    const ADVICE: &str = "first check that the URL is still current";
    let server = Server::shared();
    let database = Database::new(server);
    server.execute(&format!("ALTER USER {} ACCOUNT LOCK", database.user()));

    let output = doctor(&database.url()).run().code(78);
    let json: serde_json::Value = serde_json::from_str(output.text()).expect("JSON");
    let text = |name: &str| json[0][name].as_str().expect("a text");
    let (_, afterwards) = text("seen").split_once(ADVICE).expect("the advice");
    assert!(afterwards.contains("ACCOUNT UNLOCK"), "{json}");
    assert!(text("remedy").starts_with(ADVICE), "{json}");
}

#[test]
fn the_file_that_was_read_is_named() {
    let store = TestStore::embedded();
    let settings = store.file("config.toml");
    std::fs::write(&settings, "").expect("a file");

    let call = store.shell("dblock doctor --json");
    let found = findings(call.env("DBLOCK_CONFIG", &settings), 0);
    let seen = format!("read from {}", settings.display());
    let expected = ("settings".to_owned(), "ok".to_owned(), seen);
    assert!(found.contains(&expected), "{found:?}");
}

#[test]
fn a_file_that_hides_the_one_in_etc_is_named_even_if_it_has_no_store() {
    const HOST: &str = r#"
        set -e
        mount -t tmpfs none /etc
        mkdir -p /etc/dblock ~/.config/dblock
        echo "url = 'sqlite:$HOME/shared.db'" >/etc/dblock/config.toml
        echo "$1" >~/.config/dblock/config.toml
        dblock doctor --json"#;
    const HIDES: &str = "/.config/dblock/config.toml, so /etc/dblock/config.toml is ignored";

    if !nix::unistd::geteuid().is_root() {
        return skipped("only root can mount");
    }
    let home = cleanup::directory();
    let with_own_file = |text: &str| {
        Dblock::shell(r#"unshare --mount sh -c "$HOST" sh "$TEXT""#)
            .env("HOME", home.path())
            .env("HOST", HOST)
            .env("TEXT", text)
    };

    let url = format!("url = 'sqlite:{}/own.db'", home.path().display());
    let found = findings(with_own_file(&url), 0);
    let is_named =
        |(_, severity, seen): &(_, String, String)| severity == "ok" && seen.ends_with(HIDES);
    assert!(found.iter().any(is_named), "{found:?}");

    let without_store = with_own_file("history = false").run().code(78);
    without_store.says(&[HIDES, "no store is configured"]);
}
