//! Servers without a free connection, and presets of roles and databases.

use crate::support::postgres::{Mode, Pool, Postgres};
use crate::support::store::TestStore;
use crate::support::turns::dblock;
use crate::support::wait;

/// `fill` makes the server refuse logins with 53300, and returns what undoes that.
fn a_holder_insists_and_a_newcomer_leaves<Undo: FnOnce()>(
    store: &TestStore<'_>,
    refusal: &str,
    fill: impl FnOnce() -> Undo,
) {
    let (server, gate) = (store.pg().server(), store.gate());
    let job = format!("echo $$; {}", gate.wait());
    let mut holder = store.run("k").args(["--ttl", "20s"]).job(&job).start();
    holder.job();
    let undo = fill();
    let newcomer = store.run("other").args(["--connect-timeout", "2s"]);
    newcomer
        .job("echo ran")
        .run()
        .code(69)
        .stdout("")
        .one_line(&[refusal]);

    let refusals = || server.log().matches(refusal).count();
    let before = refusals();
    server.query(&format!(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename='{}'",
        store.pg().user()
    ));
    wait::until("the holder to insist", || {
        wait::check(refusals() >= before + 3, holder.facts())
    });
    let renewals = store.row("k").renewals;
    undo();
    wait::until("a renewal", || {
        wait::check(store.row("k").renewals > renewals, holder.facts())
    });
    gate.open();
    holder.wait().code(0);
    store.assert_free("k");
}

#[test]
fn a_lease_outlasts_a_full_server() {
    let server = Postgres::start_with(&["max_connections=16", "superuser_reserved_connections=8"]);
    let store = TestStore::on_postgres(&server);
    a_holder_insists_and_a_newcomer_leaves(&store, "remaining connection slots", || {
        let connections = [(); 8].map(|()| server.connect());
        move || drop(connections)
    });
}

fn a_lease_outlasts_the_limit_of(store: &TestStore<'_>, kind: &str, name: &str) {
    let object = format!("{kind} \"{name}\"");
    let limit = |count: i32| store.query(&format!("ALTER {object} CONNECTION LIMIT {count}"));
    let refusal = format!("too many connections for {object}");
    a_holder_insists_and_a_newcomer_leaves(store, &refusal, || {
        limit(0);
        || drop(limit(-1))
    });
}

#[test]
fn a_lease_outlasts_the_limit_of_its_role() {
    let store = TestStore::postgres();
    a_lease_outlasts_the_limit_of(&store, "role", store.pg().user());
}

#[test]
fn a_lease_outlasts_the_limit_of_its_database() {
    let store = TestStore::postgres();
    a_lease_outlasts_the_limit_of(&store, "database", store.pg().name());
}

#[test]
fn a_lease_gives_up_its_connection_when_few_are_left() {
    let server = Postgres::start_with(&["max_connections=20"]);
    let store = TestStore::on_postgres(&server);
    let _connections = [(); 11].map(|()| server.connect());
    let gate = store.gate();
    let holder = store
        .run("k")
        .args(["--ttl", "30s"])
        .job(&gate.wait())
        .start();
    store.wait_for_renewal("k");
    let user = store.pg().user();
    wait::until("the connection to close", || {
        let open = server.query(&format!(
            "SELECT pid FROM pg_stat_activity WHERE usename='{user}'"
        ));
        wait::check(open.is_empty(), format!("{open:?}"))
    });
    gate.open();
    holder.wait().code(0).quiet();
    store.assert_free("k");
}

const PRESETS: [&str; 11] = [
    "search_path=app,pg_catalog",
    "lock_timeout=1",
    "statement_timeout=400",
    "idle_in_transaction_session_timeout=1",
    "row_security=off",
    "standard_conforming_strings=off",
    "backslash_quote=off",
    "default_transaction_isolation=serializable",
    "client_encoding=LATIN1",
    "DateStyle=German",
    "TimeZone='Asia/Kathmandu'",
];

const NOTE: &str = r"it's C:\new\' 東京 \";

fn presets_change_nothing(store: &TestStore<'_>, object: &str, url: &str) {
    let (mut admin, mut observer) = (store.pg().connect(), store.pg().connect());
    // An application's clock for tests would make every lease look expired.
    admin.query(
        "CREATE SCHEMA app; GRANT USAGE ON SCHEMA app TO PUBLIC; \
         CREATE FUNCTION app.clock_timestamp() RETURNS timestamptz LANGUAGE sql \
         AS 'SELECT to_timestamp(txid_current()*3600)'",
    );
    for preset in PRESETS {
        admin.query(&format!("ALTER {object} SET {preset}"));
    }
    let mut until_any = |rows: &str| {
        wait::until(rows, || {
            let found = observer.query(&format!("SELECT 1 FROM {rows}"));
            wait::check(!found.is_empty(), "none".into())
        });
    };
    let (run, gate) = (|| dblock(url).args(["run", "--key", "k"]), store.gate());

    admin.query("BEGIN; LOCK dblock.lock");
    let job = format!("echo $$; {}", gate.wait());
    let mut holder = run().args(["--note", NOTE]).job(&job).start();
    until_any(
        "pg_locks WHERE relation='dblock.lock'::regclass AND waitstart<now()-interval '0.5 s'",
    );
    admin.query("COMMIT");
    holder.job();
    run().job("true").run().code(75);
    let waiter = run().args(["--wait", "20s"]).job("true").start();
    until_any("dblock.waiter");
    let status = dblock(url).args(["status", "--json"]).run().code(0);
    assert!(status.text().contains(&serde_json::json!(NOTE).to_string()));
    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0);
    let notes = admin.query("SELECT note FROM dblock.history ORDER BY token");
    assert_eq!(notes, [[NOTE], ["NULL"]]);
    for command in ["history", "gc"] {
        dblock(url).arg(command).run().code(0);
    }
}

#[test]
fn the_presets_of_a_role_change_nothing() {
    let store = TestStore::postgres();
    presets_change_nothing(&store, &format!("ROLE {}", store.pg().user()), &store.url());
}

#[test]
fn the_presets_of_a_database_change_nothing_behind_a_pool() {
    let store = TestStore::postgres();
    let url = store.pg().url_at(Pool::shared(Mode::Transaction).port());
    presets_change_nothing(&store, &format!("DATABASE {}", store.pg().name()), &url);
}
