//! Waiters that are too far back to keep a connection.

use std::fs;
use std::time::{Duration, Instant};

use super::{await_sleepers, await_waiters, waiting};
use crate::support::assert_in_time;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;

/// Adds rows that stand for waiters on another host.
fn add_waiters(store: &TestStore, numbers: std::ops::Range<u32>) {
    let row = |n| format!("('other-{n}', 'k', 0, UNIX_TIMESTAMP() * 1000, 'elsewhere', 0, 'u')");
    store.query(&format!(
        "INSERT INTO dblock_waiter (waiter_id, lock_key, since, seen, host, pid, user_name) \
         VALUES {}",
        numbers.map(row).collect::<Vec<_>>().join(",")
    ));
}

#[test]
fn local_waiter_wakes_disconnected_waiters() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    add_waiters(&store, 0..40);
    let near = waiting(&store).job("true").start();
    await_sleepers(&store, 1);
    add_waiters(&store, 40..80);
    let far = waiting(&store).job("true").start();
    await_waiters(&store, 82);
    let ids = store.query("SELECT waiter_id FROM dblock_waiter ORDER BY place DESC");
    wait::until("its pause to begin", || {
        let sockets = fs::read("/proc/net/unix").expect("the kernel lists them");
        wait::check(
            String::from_utf8_lossy(&sockets).contains(&ids[0][0]),
            far.facts(),
        )
    });
    let paused = Instant::now();
    store.query("DELETE FROM dblock_waiter WHERE host = 'elsewhere'");
    gate.open();
    for run in [holder, near, far] {
        run.wait().code(0);
    }
    // Left alone, it pauses for at least 15 s.
    let took = paused.elapsed();
    assert_in_time!(took < Duration::from_secs(14), "{took:?}");
}
