//! What the history says when an expired lease is taken over.

use crate::support::store::TestStore;
use crate::support::{on_sql_stores, wait};

on_sql_stores!(
    the_expired_run_ends_before_its_successor_begins,
    acquire_records_the_lease_that_it_takes_over
);

fn acquire_records_the_lease_that_it_takes_over(store: &TestStore) {
    for (key, option) in [("plain", ""), ("kept", "--while-pid $$")] {
        let acquire = format!("dblock acquire --key {key} --ttl 1h");
        let lost = store.shell(&acquire).run().code(0);
        store.expire(key);
        store
            .shell(&format!("{acquire} {option}; exit"))
            .run()
            .code(0);

        wait::until("the expired lease to be recorded", || {
            let history = store.dblock().args(["history", "--json", key]).run().json();
            let is_recorded =
                history.as_array().into_iter().flatten().any(|entry| {
                    entry["outcome"] == "expired" && entry["owner"] == lost.text().trim()
                });
            wait::check(is_recorded, history.to_string())
        });
    }
}

fn the_expired_run_ends_before_its_successor_begins(store: &TestStore) {
    store.shell("dblock acquire --key k --ttl 5s").run().code(0);
    let gate = store.gate();
    let successor = store
        .run("k")
        .args(["--wait", "--ttl", "5m"])
        .hold(&gate.wait());
    let time = |value: &serde_json::Value| value.as_str()?.parse::<jiff::Timestamp>().ok();
    // `history --follow` would miss an entry that waited for the first renewal.
    let ended = wait::until("the expired run to be recorded", || {
        let history = store.shell("dblock history k --json").run().json();
        time(&history[0]["ended_at"]).ok_or(history.to_string())
    });
    let status = store.shell("dblock status k --json").run().json();
    assert!(
        Some(ended) <= time(&status[0]["acquired_at"]),
        "{ended} {status}"
    );
    gate.open();
    successor.wait().code(0);
}

#[test]
fn the_expired_run_is_recorded_later_if_the_history_refuses_it_at_first() {
    let store = TestStore::on_one_server();
    store.shell("dblock acquire --key k --ttl 5s").run().code(0);
    // A table without transactions keeps its row although the statement fails.
    store.query("CREATE TABLE attempts (n INT) ENGINE=MyISAM");
    store.query(
        "CREATE TRIGGER refuse BEFORE INSERT ON dblock_history FOR EACH ROW \
         IF NOT EXISTS (SELECT * FROM attempts) THEN \
         INSERT INTO attempts VALUES (1); SIGNAL SQLSTATE '45000'; END IF",
    );
    let gate = store.gate();
    let successor = store
        .run("k")
        .args(["--wait", "--ttl", "5m"])
        .hold(&gate.wait());
    wait::until("the first attempt", || {
        wait::check(
            !store.query("SELECT n FROM attempts").is_empty(),
            successor.facts(),
        )
    });
    gate.open();
    successor.wait().code(0);
    let history = store.shell("dblock history k --json").run().json();
    assert!(history.to_string().contains("expired"), "{history}");
}
