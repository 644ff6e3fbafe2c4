//! `dblock gc`.

use super::*;
use crate::support::server::query_on;

on_sql_stores!(
    gc_removes_and_records_expired_leases,
    gc_works_until_nothing_is_left,
    gc_forgets_what_is_old
);

fn gc_removes_and_records_expired_leases(store: &TestStore) {
    let gc = || store.dblock().arg("gc").run().code(0).quiet();
    gc().stdout("");
    crash(store, "crashed");
    let held = ["acquire", "--ttl", "10m", "--key", "held"];
    store.dblock().args(held).run().code(0);
    let block = ["block", "blocked", "--for", "100ms"];
    store.dblock().args(block).run().code(0);
    store.dblock().args(["block", "kept"]).run().code(0);
    for (key, option) in [("least", "--at-least"), ("once", "--once-per")] {
        let run = store.run(key).args([option, "2s"]);
        run.job("true").run().code(0).quiet();
    }
    let long = store.run("long").args(["--once-per", "1h"]);
    long.job("true").run().code(0).quiet();
    // A key that `status` no longer shows still has a row.
    let rows = || store.query("SELECT lock_key FROM dblock_lock ORDER BY lock_key");
    wait::until("all to be over", || {
        let status = store.dblock().args(["status", "--json"]).run().json();
        let shown = status.as_array().map_or(0, Vec::len);
        wait::check(shown == 4, status.to_string())
    });
    assert_eq!(rows().len(), 7);
    let output = gc();
    let text = output.text();
    assert!(text.starts_with("expired: \"crashed\" held by "), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    assert_eq!(rows().concat(), ["held", "kept", "long"]);
    let entry = only(store, "crashed");
    assert_eq!(entry["outcome"], "expired");
    assert_eq!(entry["note"], "a crash");
    gc().stdout("");
    assert_eq!(history(store, &["crashed"]).len(), 1);
}

/// Regardless of the batch size.
fn gc_works_until_nothing_is_left(store: &TestStore) {
    crash(store, "k");
    store.copy_a_thousand_times();
    let output = store.dblock().arg("gc").run().code(0).quiet();
    assert_eq!(output.text().lines().count(), 1001);
    assert_eq!(store.query("SELECT lock_key FROM dblock_lock").len(), 0);
    // The copies belong to one grant, which the history lists once.
    assert_eq!(history(store, &[]).len(), 1);
    store.query("UPDATE dblock_history SET ended_at = 1");
    store.dblock().arg("gc").run().code(0).quiet().stdout("");
    assert_eq!(history(store, &[]).len(), 0);
}

fn gc_forgets_what_is_old(store: &TestStore) {
    for key in ["old", "new"] {
        store.run(key).job("true").run().code(0).quiet();
    }
    store.query(&format!(
        "UPDATE dblock_history SET ended_at = ended_at - {OLD_MS} WHERE lock_key = 'old'"
    ));
    let verbose = store.dblock().args(["gc", "--verbose"]).run().code(0);
    verbose.one_line(&["1 history entries"]);
    assert_eq!(history(store, &[]).len(), 1);
    wait::until("a millisecond to pass", || {
        let gc = store.dblock().args(["gc", "--keep", "1ms"]).run();
        gc.code(0).quiet().stdout("");
        let left = history(store, &[]);
        wait::check(left.is_empty(), format!("{left:?}"))
    });
}

/// Cleanup never disturbs running jobs.
#[test]
fn timing_slow_gc_disturbs_no_renewal() {
    let store = TestStore::on_server();
    let insert = |first: u32, kind: &str, end: &str| {
        let values: Vec<String> = (first..first + 1000)
            .map(|number| {
                format!(
                    "('{kind}-{number}', UUID(), {number}, {end}, UTC_TIMESTAMP(3), 1000, 'run', \
                     'a-host', 1, 'somebody', 'a command')"
                )
            })
            .collect();
        store.query(&format!(
            "INSERT INTO dblock_lock (lock_key, owner_id, token, expire_at, acquired_at, ttl_ms, \
             kind, host, pid, user_name, command) VALUES {}",
            values.join(",")
        ));
    };
    insert(1, "live", "4070908800000");
    insert(2001, "dead", "1700000000000");
    let gate = store.gate();
    let keys = ["held-0", "held-1", "held-2"];
    let holders = keys.map(|key| {
        let run = store.run(key).args(["--ttl", "15s", "--verbose"]);
        run.hold(&gate.wait())
    });

    // A locked row stops the first gc in the middle of a batch, with all its other locks held.
    let mut blocker = store.database().connect();
    let lock = "SELECT slot FROM dblock_lock WHERE lock_key='dead-2100' AND slot=0 FOR UPDATE";
    for statement in ["START TRANSACTION", lock] {
        query_on(&mut blocker, statement).expect(statement);
    }
    let gc = || {
        store
            .dblock()
            .args(["gc", "--connect-timeout", "2m"])
            .start()
    };
    let together = [gc(), gc(), gc()];
    wait::until("gc to wait for that row", || {
        let statements = store.query("SELECT info FROM information_schema.processlist");
        let is_deletion = |it: &String| it.starts_with("DELETE") && it.contains("'dead-2100'");
        let is_waiting = statements.iter().flatten().any(is_deletion);
        wait::check(is_waiting, format!("{statements:?}"))
    });
    for key in keys {
        store.wait_for_renewal(key);
    }
    query_on(&mut blocker, "ROLLBACK").expect("the row is unlocked");

    let printed = together.map(|one| one.wait().code(0).quiet().text().lines().count());
    assert_eq!(printed.iter().sum::<usize>(), 1000, "each is told of once");
    gate.open();
    for one in holders {
        let output = one.wait().code(0).says(&["renewed in"]);
        for word in ["failed", "cannot renew", "deadlock", "1213"] {
            assert!(!output.stderr.contains(word), "{output:?}");
        }
    }
    let live = store.query("SELECT lock_key FROM dblock_lock");
    assert_eq!(live.len(), 1000);
    let printed = history(&store, &["--since", "1h", "--host", "a-host"]);
    assert_eq!(printed.len(), 1000);
    assert!(printed.iter().all(|entry| entry["outcome"] == "expired"));
}
