//! Tables of an older or newer version keep working, and `dblock init` upgrades them while jobs
//! run.

use crate::commands::doctor::doctor;
use crate::support::database::Database;
use crate::support::dblock::{Dblock, Output};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

/// Calls `dblock init` with an account that may alter tables.
fn init(store: &TestStore) -> Output {
    let (server, name) = (store.database().server(), store.database().name());
    let url = format!(
        "mysql://admin@{}:{}/{name}",
        server.address(),
        server.port()
    );
    let init = store.dblock().env("DBLOCK_URL", url).arg("init");
    init.run().code(0)
}

#[test]
fn tables_are_upgraded_while_a_holder_renews() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let run = |key: &str| store.run(key).args(["--ttl", "3s"]);
    let holder = run("k").job(&gate.wait()).start();
    store.wait_for_renewal("k");

    // As an earlier version had them.
    store.query("ALTER TABLE dblock_lock DROP COLUMN revoke_reason");
    store.query("ALTER TABLE dblock_history DROP COLUMN reason");
    store.wait_for_renewal("k");
    let missing = ["dblock_lock.revoke_reason", "dblock_history.reason"];
    let said = run("old").job("true").run().code(0);
    said.one_line(&[missing[0], missing[1], "'dblock init'"]);
    init(&store).one_line(&["upgraded"]);
    store.wait_for_renewal("k");
    run("new").job("true").run().code(0).quiet();
    init(&store).one_line(&["up to date"]);

    // As a later version will have them.
    for table in ["dblock_lock", "dblock_history"] {
        store.query(&format!("ALTER TABLE {table} ADD COLUMN region TEXT NULL"));
    }
    store.wait_for_renewal("k");
    run("later").job("true").run().code(0).quiet();
    gate.open();
    holder.wait().code(0).quiet();
    let ended = store.query("SELECT lock_key FROM dblock_history ORDER BY lock_key");
    assert_eq!(ended, [["k"], ["later"], ["new"], ["old"]]);
}

#[test]
fn init_says_that_it_has_upgraded_an_older_lock_file() {
    let store = TestStore::embedded();
    store.run("k").job("true").run().code(0);
    store.query("DROP TABLE dblock_history");
    let init = || store.dblock().arg("init").run().code(0);
    init().one_line(&["upgraded"]);
    init().one_line(&["up to date"]);
}

/// The columns that the releases have added, the latest first.
const ADDED: [&str; 4] = ["details", "directory", "due", "output"];

/// Returns the doctor's finding about the tables.
fn schema_finding(store: &TestStore) -> serde_json::Value {
    let findings = doctor(&store.url()).run().code(0).json();
    let mut findings = findings.as_array().expect("an array").iter();
    let found = findings.find(|finding| finding["check"] == "schema");
    found.expect("a finding about the tables").clone()
}

/// Drops columns, and checks that an account that may not add them learns what an administrator
/// has to run.
fn assert_statements_cure(store: &TestStore, columns: &[&str], administrator: Dblock) {
    for column in columns {
        store.query(&format!("ALTER TABLE dblock_history DROP COLUMN {column}"));
    }
    store.run("k").job("true").run().code(0).quiet();
    let finding = schema_finding(store);
    assert_eq!(finding["severity"], "warning", "{finding}");
    let text = |name: &str| finding[name].as_str().expect("a text");
    let init = || store.dblock().arg("init").run().code(0);
    let said = init().says(&[
        text("seen"),
        "not recorded",
        &text("remedy").replace('\n', " "),
    ]);
    assert!(!said.stderr_text().contains("up to date"), "{said:?}");
    for column in columns {
        assert!(
            text("seen").contains(&format!("history.{column} (")),
            "{finding}"
        );
    }

    let (_, statements) = said
        .stderr_text()
        .split_once("database: ")
        .expect("statements");
    administrator.stdin(statements).run().code(0);
    init().one_line(&["up to date"]);
    assert_eq!(schema_finding(store)["severity"], "ok");
}

fn psql(store: &TestStore) -> Dblock {
    let psql = Dblock::program(Postgres::program("psql")).env("PGPASSWORD", PASSWORD);
    psql.args(["--set=ON_ERROR_STOP=on", &store.pg().admin_url()])
}

#[test]
fn an_account_that_may_not_alter_tables_gets_the_statements_for_mysql() {
    let store = TestStore::on_one_server();
    let socket = format!("--socket={}", store.database().server().socket().display());
    for columns in [&ADDED[..1], &ADDED] {
        let mariadb = Dblock::program("mariadb").args(["--no-defaults", "--user=root", &socket]);
        assert_statements_cure(&store, columns, mariadb);
    }
}

#[test]
fn an_account_that_does_not_own_the_tables_gets_the_statements_for_postgres() {
    let store = TestStore::postgres();
    for columns in [&ADDED[..1], &ADDED[..ADDED.len() - 1]] {
        assert_statements_cure(&store, columns, psql(&store));
    }
}

#[test]
fn doctor_prints_the_statement_for_a_missing_index_with_postgres() {
    let store = TestStore::postgres();
    store.pg().query("DROP INDEX dblock.history_key");
    let finding = schema_finding(&store);
    assert_eq!(finding["seen"], "the tables lack dblock.history_key");
    let remedy = finding["remedy"].as_str().expect("a text");
    let (_, statements) = remedy.split_once('\n').expect("statements");
    psql(&store).stdin(statements).run().code(0);
    assert_eq!(schema_finding(&store)["severity"], "ok");
}

#[test]
fn doctor_does_not_call_a_missing_table_up_to_date() {
    let store = TestStore::on_one_server();
    store.query("DROP TABLE dblock_skip");
    let seen = "cannot check dblock_skip; the other tables are up to date";
    assert_eq!(schema_finding(&store)["seen"], seen);
}

#[test]
fn init_names_the_index_that_it_leaves_out_while_a_job_runs() {
    let store = TestStore::embedded();
    store.run("k").job("true").run().code(0);
    store.query("DROP INDEX dblock_history_key");
    store.query("CREATE TABLE ballast AS SELECT zeroblob(17000000)");
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let init = || store.dblock().arg("init").run().code(0);
    let said = init().says(&["no index", "is slow", "while no job is running"]);
    assert!(!said.stderr_text().contains("up to date"), "{said:?}");
    gate.open();
    holder.wait().code(0);
    init().one_line(&["upgraded"]);
}

#[test]
fn init_does_not_vouch_for_a_store_without_tables() {
    let url = format!("redis://127.0.0.1:{}", free_port());
    let init = Dblock::unconfigured().args(["init", "--url", &url]);
    init.run().code(0).one_line(&["not contacted"]);
}

#[test]
fn a_column_that_locks_need_has_to_be_added_first() {
    let store = TestStore::on_one_server();
    let run = || store.run("k").job("true").run();
    store.query("ALTER TABLE dblock_lock DROP COLUMN done_until");
    run().code(78).one_line(&["done_until", "'dblock init'"]);
    store.assert_free("k");
    init(&store).one_line(&["upgraded"]);
    run().code(0).quiet();
}

#[test]
fn the_printed_statements_create_all_that_a_job_needs() {
    let database = Database::without_tables(Server::shared());
    let server = database.server();
    let (address, port) = (server.address(), server.port());
    // Names that need quoting, and do not exist yet.
    let name = format!("{}-ops", database.name());
    let user = format!("{}'s-job", database.user());
    let url = format!("mysql://{user}@{address}:{port}/{name}");
    let print = Dblock::unconfigured().args(["init", "--print-sql", "--url", &url]);
    let script = print.run().code(0).quiet().text().to_owned();
    let mariadb = || {
        let socket = format!("--socket={}", server.socket().display());
        Dblock::program("mariadb").args(["--no-defaults", "--user=root", &socket])
    };
    // It may be repeated.
    for _ in 0..2 {
        mariadb().stdin(&script).run().code(0).quiet();
    }
    let run = || {
        let run = Dblock::unconfigured().env(PASSWORD_VARIABLE, PASSWORD);
        run.args(["run", "--key", "k", "--url", &url])
            .job("true")
            .run()
    };
    // Nobody can log in until there is a password.
    run().code(78);
    let login = script
        .lines()
        .find_map(|line| line.strip_prefix("-- ALTER USER"));
    let login = login.expect("a statement that sets the password");
    let login = format!("ALTER USER{}", login.replace("PASSWORD", PASSWORD));
    mariadb().stdin(&login).run().code(0);
    run().code(0).quiet();
}

/// The `gc` of version 0.1.0 has left some lock files in this state.
#[test]
fn a_schedule_of_which_only_the_copy_is_left_counts_until_it_is_retired() {
    let store = TestStore::embedded();
    let run = || store.run("k").args(["--every", "1h"]).job("echo ran").run();
    run().code(0).stdout("ran\n");
    store.query("INSERT INTO dblock_schedule SELECT * FROM dblock_lock WHERE slot = 65534");
    store.query("DELETE FROM dblock_lock");
    run().code(0).stdout("");

    store.dblock().args(["retire", "k"]).run().code(0);
    let listed = store.dblock().args(["status", "--keys"]).run();
    listed.code(0).stdout("");
    assert!(store.query("SELECT 1 FROM dblock_schedule").is_empty());
}

#[test]
fn status_shows_which_host_runs_which_version() {
    let store = TestStore::embedded();
    store.run("k").job("true").run().code(0);
    let old = uuid::Uuid::new_v4();
    store.query(&format!(
        "UPDATE dblock_history SET host = 'web-9', owner_id = '{old}'"
    ));
    store.run("k").job("true").run().code(0);
    let status = store.dblock().args(["status", "-v"]).run().code(0);
    let own = format!("version {} on ", env!("CARGO_PKG_VERSION"));
    status.says(&["version 0.1.0 on web-9\n", &own]);
}
