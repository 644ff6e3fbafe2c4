//! Queues in which most waiters are far from the front, and so rarely look at the key.

use std::fs;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::SIGSTOP;
use rusqlite::Connection;

use super::line::{Caller, Line, SOON};
use super::{await_waiters, waiting};
use crate::compat::hosts::Store;
use crate::support::assert_in_time;
use crate::support::store::TestStore;

fn join(line: &Line, count: usize) -> Vec<Caller> {
    Vec::from_iter((1..=count).map(|number| line.join(number, "")))
}

/// It takes two looks, the grant, the removal of its entry and the release. A waiter that looked
/// each time it had come a third of the way would make eleven requests.
#[test]
fn timing_a_waiter_moves_up_a_fast_queue_without_looking() {
    Store::MariaDb.with_host(|host| {
        let line = Line::with_instant_jobs(host);
        let holder = line.hold("");
        let mut waiters = join(&line, 25);
        let Caller { dblock: last, link } = waiters.pop().expect("a waiter");
        let before = link.round_trips();

        let freed = holder.stop();
        last.wait().code(0);
        line.assert_served(waiters, &Vec::from_iter(1..=25), freed, SOON);
        let requests = link.round_trips() - before;
        assert_in_time!(requests <= 8, "{requests} requests");
    });
}

/// The front sleeps for 4 s. The server then drops the stopped waiters in two rounds of 3 s.
#[test]
fn timing_slow_the_living_keep_their_order_behind_twenty_stopped_waiters() {
    Store::MariaDb.with_host(|host| {
        let line = Line::with_instant_jobs(host);
        let holder = line.hold("");
        let mut stopped = join(&line, 24);
        let living = stopped.split_off(20);
        for waiter in &stopped {
            waiter.dblock.signal(SIGSTOP);
        }

        let limit = Duration::from_secs(20);
        line.assert_served(living, &[21, 22, 23, 24], holder.stop(), limit);
    });
}

#[test]
fn stopped_waiters_hold_up_nobody_on_a_lock_file() {
    let store = TestStore::embedded();
    let (gate, runs) = (store.gate(), store.file("runs"));
    let holder = store.run("k").arg("--ttl=5m").hold(&gate.wait());
    let mut stopped = Vec::new();
    for count in 1..=12 {
        let job = format!("echo >> '{}'", runs.display());
        stopped.push(waiting(&store).job(&job).start());
        await_waiters(&store, count);
    }
    let living = stopped.split_off(8);

    // A waiter that was stopped in the middle of a look would keep the file's write lock.
    let url = store.url();
    let writer = Connection::open(url.trim_start_matches("sqlite:")).expect("the lock file");
    writer
        .execute_batch("BEGIN IMMEDIATE")
        .expect("the write lock");
    for waiter in &stopped {
        waiter.signal(SIGSTOP);
        waiter.process().wait_until_stopped();
    }
    drop(writer);

    gate.open();
    holder.wait().code(0);
    let freed = Instant::now();
    for waiter in living {
        waiter.wait().code(0);
    }
    assert_in_time!(freed.elapsed() < SOON, "{:?}", freed.elapsed());
    assert_eq!(
        fs::read_to_string(runs).expect("jobs have run"),
        "\n".repeat(4)
    );
}
