//! `dblock init`, its script, minimal privileges, and tables that must be refused.

use super::queue::{await_blocked, hold};
use crate::support::dblock::Dblock;
use crate::support::postgres::{Database, Postgres};
use crate::support::store::TestStore;
use crate::support::{PASSWORD, turns, wait};

fn init_as_admin(database: &Database<'_>) -> Dblock {
    turns::dblock(&database.admin_url()).args(["init", "--connect-timeout", "60s"])
}

#[test]
fn many_may_create_the_tables_at_once() {
    let database = Database::without_tables(Postgres::shared());
    let run = || {
        database
            .dblock()
            .args(["run", "--key", "k"])
            .job("true")
            .run()
    };
    run().fails().one_line(&["dblock init"]);
    database
        .dblock()
        .arg("init")
        .run()
        .fails()
        .one_line(&["permission denied"]);
    for init in [(); 8].map(|()| init_as_admin(&database).start()) {
        init.wait().code(0);
    }
    database.grant();
    database
        .dblock()
        .arg("init")
        .run()
        .code(0)
        .says(&["up to date"]);
    run().code(0);
}

#[test]
fn owning_the_schema_is_enough_to_create_the_tables() {
    let database = Database::without_tables(Postgres::shared());
    database.query(&format!(
        "CREATE SCHEMA dblock AUTHORIZATION {}",
        database.user()
    ));
    database
        .dblock()
        .arg("init")
        .run()
        .code(0)
        .says(&["created"]);
}

#[test]
fn an_upgrade_behind_a_reader_lets_renewals_pass() {
    let store = TestStore::postgres();
    let release = hold(&store, "9s");
    store.query(
        "ALTER TABLE dblock.lock DROP revoke_reason; ALTER TABLE dblock.history DROP output",
    );
    let mut reader = store.pg().connect();
    reader.query("BEGIN; SELECT FROM dblock.lock");
    let init = init_as_admin(store.pg()).start();
    await_blocked(&store);
    store.wait_for_renewal("k");
    reader.query("COMMIT");
    init.wait().code(0).says(&["upgraded"]);
    release();
    let added = store.query("SELECT revoke_reason, output FROM dblock.lock, dblock.history");
    assert_eq!(added, [["NULL", "NULL"]]);
}

#[test]
fn the_script_creates_database_and_account_with_the_least_rights() {
    let server = Postgres::start();
    let host = server.host();
    for (encoded, name) in [("Ops", "Ops"), ("a%27%22%5C%20%3D%C3%A9", r#"a'""\ =é"#)] {
        let dblock = || turns::dblock(&format!("postgres://{encoded}@{host}/{encoded}"));
        let script = dblock().args(["init", "--print-sql"]).run().code(0);
        for _ in 0..2 {
            let psql = Dblock::program(Postgres::program("psql")).env("PGPASSWORD", PASSWORD);
            let psql = psql.arg(format!("postgres://admin@{host}/postgres"));
            psql.stdin(script.text()).run().code(0);
        }
        server.query(&format!("ALTER ROLE \"{name}\" PASSWORD '{PASSWORD}'"));
        for (command, status) in [
            ("init", 0),
            ("run --key k --every 1h -- true", 0),
            ("block --key k", 0),
            ("run --key k --wait=1s -- true", 75),
            ("unblock --key k", 0),
            ("history", 0),
            ("gc", 0),
        ] {
            dblock().args(command.split(' ')).run().code(status);
        }
    }
    assert!(!server.log().contains("ERROR"), "{}", server.log());
    let mut session = server.connect_to("Ops");
    session.query("SET ROLE \"Ops\"");
    for sql in ["TRUNCATE dblock.lock", "CREATE TABLE dblock.more ()"] {
        assert!(session.try_query(sql).expect_err(sql).starts_with("42501"));
    }
}

#[test]
fn rights_on_the_lock_table_are_enough_to_wait_and_run() {
    let server = Postgres::start();
    let store = TestStore::on_postgres(&server);
    let user = store.pg().user();
    store.query(&format!(
        "REVOKE ALL ON dblock.waiter, dblock.history, dblock.skip FROM {user}"
    ));
    let release = hold(&store, "10m");
    let waiter = store.run("k").arg("--wait").job("echo two").start();
    wait::until("the waiter to be kept out of the queue", || {
        let log = server.log();
        wait::check(log.contains("permission denied for table waiter"), log)
    });
    release();
    waiter.wait().code(0).stdout("two\n");
    store.assert_free("k");
}

#[test]
fn a_table_that_might_not_exclude_is_refused() {
    let store = TestStore::postgres();
    for (change, word) in [
        ("SET UNLOGGED", "UNLOGGED"),
        ("ENABLE ROW LEVEL SECURITY", "row security"),
        ("DROP CONSTRAINT lock_pkey", "are not exclusive"),
        ("DROP CONSTRAINT lock_lock_key_slot_owner_id_key", "fencing"),
        (
            "DROP CONSTRAINT lock_lock_key_slot_owner_id_key, \
             ADD UNIQUE (lock_key, slot, owner_id) DEFERRABLE",
            "fencing",
        ),
        (
            "RENAME TO plain; \
             CREATE TABLE dblock.lock (LIKE dblock.plain INCLUDING ALL) PARTITION BY HASH (slot); \
             DROP TABLE dblock.plain",
            "not an ordinary table",
        ),
        ("ADD UNIQUE (token)", "(token)"),
        ("ALTER expire_at TYPE real", "must be bigint"),
        ("ALTER lock_key TYPE text COLLATE \"default\"", "collation"),
        ("ALTER keep_until DROP NOT NULL", "not allow NULL"),
        ("DROP delay_ms", "lacks the column delay_ms"),
        ("ADD extra integer NOT NULL", "needs a default"),
        (
            "ADD extra text; COMMENT ON TABLE dblock.lock IS 'dblock schema version 2'",
            "newer dblock",
        ),
    ] {
        store.query(&format!("ALTER TABLE dblock.lock {change}"));
        let refused = store.run("k").job("echo ran").run();
        refused.code(78).stdout("").one_line(&[word]);
        store.assert_free("k");
        store.query("DROP TABLE dblock.lock");
        store.pg().init();
    }
}

#[test]
fn init_works_under_an_event_trigger() {
    let database = Database::without_tables(Postgres::shared());
    database.query(
        "CREATE TABLE ddl_log (tag text); \
         CREATE FUNCTION log_ddl() RETURNS event_trigger LANGUAGE plpgsql \
         AS 'BEGIN INSERT INTO ddl_log VALUES (tg_tag); END'; \
         CREATE EVENT TRIGGER log_ddl ON ddl_command_end EXECUTE FUNCTION log_ddl()",
    );
    database.init();
    assert!(!database.query("SELECT 1 FROM ddl_log").is_empty());
}

#[test]
fn account_that_may_not_create_schemas_is_shown_what_to_ask_for() {
    let database = Database::without_tables(Postgres::shared());
    let statement = format!("CREATE SCHEMA dblock AUTHORIZATION \"{}\"", database.user());
    database
        .dblock()
        .arg("init")
        .run()
        .code(78)
        .one_line(&["(42501); the tables must be", &statement]);
    database.query(&statement);
    database.dblock().arg("init").run().code(0);
}
