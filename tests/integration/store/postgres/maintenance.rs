//! What administrators do to the tables while jobs run.

use super::queue::{await_count, hold};
use crate::support::PASSWORD;
use crate::support::dblock::Dblock;
use crate::support::postgres::Postgres;
use crate::support::store::TestStore;

#[test]
fn a_holder_outlives_maintenance_and_a_dump() {
    let store = TestStore::postgres();
    let release = hold(&store, "9s");
    for sql in [
        "ALTER TABLE dblock.lock ADD COLUMN extra float NOT NULL DEFAULT random()",
        "VACUUM FULL dblock.lock",
        "REINDEX TABLE CONCURRENTLY dblock.lock",
    ] {
        store.query(sql);
        store.run("k").job("echo two").run().code(75).stdout("");
    }
    let dump = Dblock::program(Postgres::program("pg_dump")).env("PGPASSWORD", PASSWORD);
    let dump = dump.arg(store.pg().admin_url()).run().code(0);
    let token = store.wait_for_renewal("k").token;
    assert!(dump.text().contains(&token.to_string()));
    release();
}

#[test]
fn truncate_stops_the_job_and_tokens_still_rise() {
    let store = TestStore::postgres();
    let run = store.run("k").args(["--ttl", "6s"]);
    let holder = run.hold("exec sleep 60");
    let before = store.row("k").token;
    store.query("TRUNCATE dblock.lock");
    holder.wait().fails().says(&["lost"]);
    let release = hold(&store, "10m");
    assert!(store.row("k").token > before);
    release();
}

#[test]
fn failing_side_tables_do_not_prevent_a_release() {
    let store = TestStore::postgres();
    let mut admin = store.pg().connect();
    for sql in [
        "BEGIN; LOCK dblock.history, dblock.waiter",
        "COMMIT; ALTER TABLE dblock.history ADD CHECK (false) NOT VALID",
        "DROP TABLE dblock.history, dblock.waiter, dblock.skip",
    ] {
        admin.query(sql);
        store.run("k").job("true").run().code(0).quiet();
        store.assert_free("k");
    }
}

#[test]
fn gc_deletes_a_free_row_after_a_day() {
    let store = TestStore::postgres();
    for key in ["old", "new"] {
        store.run(key).job("true").run().code(0);
    }
    let release = hold(&store, "10m");
    store.query("UPDATE dblock.lock SET acquired_at=acquired_at-86400001 WHERE lock_key<>'new'");
    store.dblock().arg("gc").run().code(0);
    let left = store.query("SELECT lock_key FROM dblock.lock ORDER BY 1");
    assert_eq!(left, [["k"], ["new"]]);
    release();
    await_count(&store, "dblock.history", 3);
}
