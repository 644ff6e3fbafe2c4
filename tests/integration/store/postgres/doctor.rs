//! Each finding of `dblock doctor`, provoked on a real server and detected with minimal privileges.

use serde_json::Value;

use crate::commands::doctor::doctor;
use crate::support::faketime::FalseClock;
use crate::support::postgres::{Database, Mode, Pool, Postgres};
use crate::support::wait;

#[derive(Debug)]
struct Report(Vec<Value>);

impl Report {
    /// Runs the doctor, and checks that the status and the advice fit its findings.
    #[track_caller]
    fn of(url: &str) -> Self {
        let output = doctor(url).args(["--connect-timeout", "4s"]).run().quiet();
        let findings = output.json().as_array().expect("an array").clone();
        for finding in findings.iter().filter(|one| one["severity"] != "ok") {
            let is_reported = ["seen", "why", "remedy"].map(|part| finding[part] != "");
            assert_eq!(is_reported, [true; 3], "{finding}");
        }
        let fails = findings.iter().any(|one| one["severity"] == "failure");
        output.code(if fails { 78 } else { 0 });
        Self(findings)
    }

    /// Returns the remedy of the finding that mentions `text`.
    #[track_caller]
    fn has(&self, severity: &str, check: &str, text: &str) -> &str {
        let found = self.0.iter().find(|one| {
            let seen = one["seen"].as_str().expect("a text");
            one["check"] == check && one["severity"] == severity && seen.contains(text)
        });
        let found = found.unwrap_or_else(|| panic!("no {severity} {check} {text:?}: {self:?}"));
        found["remedy"].as_str().expect("a text")
    }

    /// Ignores the speed of the trial, which depends on the load of the machine.
    #[track_caller]
    fn sound(self) -> Self {
        for one in &self.0 {
            let is_speed = one["check"] == "latency" || one["check"] == "blocked";
            assert!(is_speed || one["severity"] == "ok", "{one}");
        }
        self
    }
}

/// Runs the statements of a remedy.
#[track_caller]
fn follow(database: &Database<'_>, remedy: &str) {
    database.query(remedy.split_once(":\n").expect("statements").1);
}

#[test]
fn a_sound_server_has_no_complaints_with_or_without_a_pool() {
    let server = Postgres::start();
    let database = Database::new(&server);
    let direct = Report::of(&database.url()).sound();
    direct.has("ok", "version", &format!("PostgreSQL {}", server.version()));
    direct.has("ok", "origin", "system identifier");
    direct.has("ok", "connections", "of the server's");
    assert!(direct.0.iter().all(|one| one["check"] != "pool"));
    for mode in Mode::ALL {
        let pool = Pool::start(&server, mode);
        let pooled = Report::of(&database.url_at(pool.port())).sound();
        pooled.has("ok", "pool", "poll for the lock");
        // Two routes to one server are not two primaries.
        Report::of(&database.url_over(&[pool.port(), server.port()])).sound();
    }
    assert!(!server.log().contains("ERROR"), "{}", server.log());
    let left =
        "SELECT token FROM dblock.lock WHERE expire_at>0 UNION SELECT token FROM dblock.history";
    assert!(database.query(left).is_empty());
}

#[test]
fn missing_rights_come_with_the_statements_that_grant_them() {
    let database = Database::new(Postgres::shared());
    let pooled = database.url_at(Pool::shared(Mode::Transaction).port());
    for (rights, severity) in [
        ("USAGE on SCHEMA dblock", "failure"),
        ("SELECT, UPDATE on dblock.lock", "failure"),
        ("INSERT on dblock.history", "warning"),
        ("SELECT, INSERT, UPDATE, DELETE on dblock.waiter", "warning"),
        ("UPDATE on dblock.skip", "warning"),
    ] {
        database.query(&format!("REVOKE {rights} FROM {}", database.user()));
        let run = database
            .dblock()
            .args(["run", "--key", "k", "--wait", "5s"]);
        run.job("true")
            .run()
            .code(if severity == "warning" { 0 } else { 78 });
        follow(
            &database,
            Report::of(&pooled).has(severity, "rights", rights),
        );
    }
    Report::of(&pooled).has("ok", "rights", "");
}

#[test]
fn a_table_that_might_not_exclude_is_a_failure() {
    let database = Database::without_tables(Postgres::shared());
    let report = Report::of(&database.url());
    assert!(
        report
            .has("failure", "schema", "does not exist")
            .contains("--print-sql")
    );
    for (damage, seen) in [
        ("ALTER TABLE dblock.lock SET UNLOGGED", "LOGGED"),
        (
            "ALTER TABLE dblock.lock ENABLE ROW LEVEL SECURITY",
            "security",
        ),
        ("ALTER TABLE dblock.lock DROP CONSTRAINT lock_pkey", "key"),
        (
            "UPDATE pg_index SET indisvalid=false \
             WHERE indrelid='dblock.lock'::regclass AND NOT indisprimary",
            "key",
        ),
    ] {
        database.init();
        database.query(damage);
        Report::of(&database.url()).has("failure", "schema", seen);
        database.query("DROP SCHEMA dblock CASCADE");
    }
}

#[test]
fn triggers_and_foreign_keys_are_named() {
    let database = Database::new(Postgres::shared());
    database.query(
        "CREATE TRIGGER audit BEFORE UPDATE ON dblock.lock FOR EACH ROW \
         EXECUTE FUNCTION suppress_redundant_updates_trigger(); \
         CREATE TABLE public.jobs (name text, slot int, \
         CONSTRAINT job_lock FOREIGN KEY (name, slot) REFERENCES dblock.lock)",
    );
    let report = Report::of(&database.url());
    report.has("warning", "triggers", "dblock.lock: audit");
    report.has("failure", "references", "job_lock");
}

#[test]
fn unsafe_settings_and_scarce_connections_are_named() {
    let server = Postgres::start_with(&["max_connections=23", "fsync=off"]);
    let database = Database::new(&server);
    let (url, user, name) = (database.url(), database.user(), database.name());
    Report::of(&url).has("warning", "durability", "fsync=off");
    server.query(&format!("ALTER ROLE {user} SET neon.tenant_id='0a1b'"));
    Report::of(&url).has("ok", "durability", "Neon");

    server.query("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
    let latin = format!("postgres://{user}@{}/latin", server.host());
    Report::of(&latin).has("failure", "encoding", "LATIN1");

    server.query(&format!(
        "ALTER ROLE {user} SET default_transaction_read_only=on"
    ));
    Report::of(&url).has("failure", "writable", "default_transaction_read_only");

    let _connections = [(); 15].map(|()| database.connect_as_user());
    Report::of(&url).has("warning", "connections", "of the server's 20");
    server.query(&format!("ALTER DATABASE {name} CONNECTION LIMIT 17"));
    Report::of(&url).has("warning", "connections", "of the database's 17");
    server.query(&format!("ALTER DATABASE {name} CONNECTION LIMIT -1"));
    server.query(&format!("ALTER ROLE {user} CONNECTION LIMIT 17"));
    Report::of(&url).has("warning", "connections", "of the role's 17");
}

#[test]
fn hidden_statistics_do_not_stop_the_examination() {
    let database = Database::new(Postgres::shared());
    database.query(
        "REVOKE ALL ON pg_stat_activity, pg_stat_replication, pg_locks FROM PUBLIC; \
         REVOKE ALL ON FUNCTION pg_control_system FROM PUBLIC",
    );
    let report = Report::of(&database.url());
    report.has("warning", "replication", "cannot check");
    report.has("ok", "schema", "");
    assert!(report.0.iter().any(|one| one["check"] == "latency"));
}

#[test]
fn old_transactions_and_a_wrong_clock_are_named() {
    let clock = FalseClock::new();
    let server = Postgres::start_under(&clock, "UTC");
    let database = Database::new(&server);
    let mut own = database.connect_as_user();
    let process = format!(
        "process {} of {}, whose transaction has been open for 72",
        own.pid(),
        database.user()
    );
    own.query("BEGIN; SELECT txid_current()");
    Report::of(&database.url()).has("ok", "transactions", "");
    clock.set_offset_ms(7_200_000);
    let report = Report::of(&database.url());
    report.has("warning", "clock", "ahead of");
    follow(&database, report.has("warning", "transactions", &process));
    assert!(own.try_query("SELECT pg_sleep(10)").is_err());
}

#[test]
fn the_transactions_of_other_roles_are_found_too() {
    let server = Postgres::start_with(&["max_prepared_transactions=1"]);
    let database = Database::new(&server);
    let pool = Pool::start(&server, Mode::Transaction);
    let url = database.url_at(pool.port());
    let mut other = database.connect();
    let process = format!("process {} of postgres", other.pid());
    other.query("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1");
    server
        .query("DO 'BEGIN FOR i IN 0..100000 LOOP PERFORM txid_current(); COMMIT; END LOOP; END'");
    Report::of(&url).has("warning", "transactions", &process);

    other.query("LOCK dblock.lock");
    Report::of(&url).has("failure", "blocked", &process);
    other.query("PREPARE TRANSACTION 'forgotten'");
    Report::of(&url).has("failure", "blocked", "prepared transaction 'forgotten'");
}

#[test]
fn blocker_of_a_row_or_a_migration_is_named() {
    let database = Database::new(Postgres::shared());
    let run = || database.dblock().args(["run", "--key", "k"]);
    run().job("true").run().code(0);
    let (mut first, mut second) = (database.connect(), database.connect());
    let pids = [first.pid(), second.pid()];
    let [blocker, follower] = pids.map(|pid| format!("process {pid} of postgres"));
    let until_second_waits = || {
        let waits = "SELECT 1 FROM pg_locks WHERE waitstart<now()-interval '0.2 s' AND pid=";
        wait::until("a wait for a lock", || {
            let rows = database.query(&format!("{waits}{}", pids[1]));
            wait::check(!rows.is_empty(), "none".into())
        });
    };

    first.query("BEGIN; SELECT 1 FROM dblock.lock FOR UPDATE");
    second.send("UPDATE dblock.lock SET note=NULL");
    until_second_waits();
    Report::of(&database.url()).has("warning", "contention", &blocker);
    let waiter = run()
        .args(["--wait", "60s", "--verbose"])
        .job("true")
        .start();
    wait::until("the run to name the blocker", || {
        let facts = waiter.facts();
        wait::check(facts.contains(&format!("blocked by {blocker}")), facts)
    });
    first.query("COMMIT");
    second.receive().expect("the update ends");
    assert!(!waiter.wait().code(0).stderr_text().contains(&follower));

    first.query("BEGIN; SELECT 1 FROM dblock.lock");
    second.send("ALTER TABLE dblock.lock ADD extra int");
    until_second_waits();
    let report = Report::of(&database.admin_url());
    for seen in [&*blocker, "idle in transaction", &follower, "ALTER TABLE"] {
        report.has("failure", "blocked", seen);
    }
}

#[test]
fn unsafe_replication_and_a_second_primary_are_named() {
    let primary = Postgres::start();
    let database = Database::new(&primary);
    let standby = primary.standby();
    let both = database.url_over(&[standby.port(), primary.port()]);
    Report::of(&both).has("warning", "replication", "1 standby, asynchronous");
    Report::of(&database.url_at(standby.port())).has("failure", "writable", "standby");

    primary.set("synchronous_standby_names", "ANY 1 (standby, other)");
    Report::of(&both).sound().has("ok", "writable", "standby");
    primary.set("synchronous_standby_names", "other");
    Report::of(&both).has("failure", "replication", "'other'");
    primary.set("synchronous_standby_names", "");

    let stranger = Postgres::start();
    let mixed = format!(
        "postgres://admin@{},{}/postgres",
        stranger.host(),
        standby.host()
    );
    Report::of(&mixed).has("failure", "origins", "different clusters");

    standby.promote();
    Report::of(&both).has("failure", "writers", "all accept writes");
    primary.kill();
    Report::of(&both).has("warning", "reachable", "");
}
