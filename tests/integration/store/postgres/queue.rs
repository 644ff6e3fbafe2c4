//! The queue: its order, its wake-ups, and waiters that fail.

use std::fs;
use std::time::Duration;

use dblock::internal::lock::{Owner, Request, Ttl, Waiter};
use dblock::internal::store::{Acquired, Limits, Secret, endpoint};
use dblock::internal::system::clock;
use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP};

use crate::store::contract::request;
use crate::support::postgres::{Mode, Postgres};
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, assert_in_time, wait};

/// The sessions in the test's database.
pub(super) const SESSIONS: &str = "pg_stat_activity WHERE datname=current_database()";

#[track_caller]
pub(super) fn await_count(store: &TestStore<'_>, rows: &str, count: usize) {
    wait::until(&format!("{count} in {rows}"), || {
        let found = store.query(&format!("SELECT count(*) FROM {rows}"));
        wait::check(found == [[count.to_string()]], format!("{found:?}"))
    });
}

#[track_caller]
pub(super) fn await_blocked(store: &TestStore<'_>) {
    await_count(store, &format!("{SESSIONS} AND wait_event_type='Lock'"), 1);
}

/// Starts a job that holds the key `k` until the function is called.
pub(super) fn hold(store: &TestStore<'_>, ttl: &str) -> impl FnOnce() + use<> {
    let (gate, run) = (store.gate(), store.run("k").args(["--ttl", ttl]));
    let holder = run.hold(&gate.wait());
    move || {
        gate.open();
        holder.wait().code(0);
    }
}

/// Starts the waiter with this number, whose job adds it to the file `order`.
fn line_up(store: &TestStore<'_>, number: usize) -> Running {
    let job = format!("printf {number} >>'{}'", store.file("order").display());
    let waiter = store.run("k").arg("--wait").job(&job).start();
    await_count(store, "dblock.waiter", number);
    waiter
}

fn served(store: &TestStore<'_>, waiters: impl IntoIterator<Item = Running>) -> String {
    for waiter in waiters {
        waiter.wait().code(0);
    }
    fs::read_to_string(store.file("order")).expect("a job has run")
}

#[test]
fn waiters_behind_a_pool_poll_in_order() {
    let store = TestStore::pooled(Mode::Transaction);
    let release = hold(&store, "10m");
    let waiters = [1, 2, 3, 4].map(|number| line_up(&store, number));
    await_count(&store, "dblock.waiter WHERE backend IS NULL", 4);
    release();
    assert_eq!(served(&store, waiters), "1234");
    await_count(&store, "dblock.waiter", 0);
}

#[test]
fn release_just_before_the_sleep_is_not_missed() {
    let store = TestStore::postgres();
    let release = hold(&store, "10m");
    // Behind ten others, a waiter polls only every 20 s.
    store.query(
        "INSERT INTO dblock.waiter (waiter_id,lock_key,since,seen,host,pid,user_name) \
         SELECT n,'k',0,acquired_at,'',0,'' FROM generate_series(1,10) AS n, dblock.lock",
    );
    let waiter = line_up(&store, 11);
    let mut obstacle = store.pg().connect();
    obstacle.query("BEGIN; LOCK dblock.lock");
    store.query("SELECT pg_notify('dblock_'||waiter_id,'') FROM dblock.waiter");
    await_blocked(&store);
    waiter.signal(SIGSTOP);
    obstacle.query("COMMIT");
    let answered = "state='idle' AND pid IN (SELECT backend FROM dblock.waiter)";
    await_count(&store, &format!("{SESSIONS} AND {answered}"), 1);

    store.query("DELETE FROM dblock.waiter WHERE pid=0");
    release();
    let continued = clock::now();
    waiter.signal(SIGCONT);
    assert_eq!(served(&store, [waiter]), "11");
    let took = clock::now() - continued;
    assert_in_time!(took < Duration::from_secs(15), "{took:?}");
}

#[test]
fn an_attempt_that_yields_keeps_the_order_of_the_queue() {
    let store = TestStore::postgres();
    let release = hold(&store, "10m");
    let endpoint = endpoint(&store.url(), Some(Secret::new(PASSWORD.into()))).expect("a URL");
    let request = || request("k", Ttl::new(Ttl::MAX).expect("a TTL"));
    let [mut first, mut second] = [1, 2].map(|pid| {
        let mut client = endpoint.open(Limits::for_command(wait::LIMIT));
        let waiter = Waiter {
            id: Owner::generate(),
            key: request().key,
            host: String::new(),
            pid,
            user: String::new(),
            waiting: Duration::ZERO,
        };
        client.wait(&waiter, Duration::ZERO).expect("an answer");
        client
    });
    release();
    let yielding = || Request {
        yields: true,
        ..request()
    };
    let answers = [second.acquire(&yielding()), first.acquire(&yielding())];
    assert!(
        matches!(answers, [Ok(Acquired::Queued(_)), Ok(Acquired::Granted(_))]),
        "{answers:?}"
    );
}

#[test]
fn a_killed_first_waiter_stalls_nobody() {
    // Only behind a pool does it have to miss its turn first.
    for (store, missed) in [
        (TestStore::postgres(), 0),
        (TestStore::pooled(Mode::Transaction), 1),
    ] {
        let release = hold(&store, "10m");
        let [first, others @ ..] = [1, 2, 3].map(|number| line_up(&store, number));
        first.signal(SIGKILL);
        first.wait().signal(SIGKILL);
        release();
        assert_eq!(served(&store, others), "23");
        await_count(&store, "dblock.waiter WHERE backend=0", missed);
    }
}

#[test]
fn a_frozen_first_waiter_is_passed_and_served_later() {
    let store = TestStore::postgres();
    let release = hold(&store, "10m");
    let [first, others @ ..] = [1, 2, 3].map(|number| line_up(&store, number));
    first.signal(SIGSTOP);
    release();
    assert_eq!(served(&store, others), "23");
    first.signal(SIGCONT);
    assert_eq!(served(&store, [first]), "231");
}

#[test]
fn more_may_wait_than_the_server_has_connections() {
    let server = Postgres::start_with(&["max_connections=9", "superuser_reserved_connections=2"]);
    let store = TestStore::on_postgres(&server);
    let release = hold(&store, "10m");
    let waiters: Vec<_> = (1..=9).map(|number| line_up(&store, number)).collect();
    store.run("other").job("true").run().code(0);
    release();
    assert_eq!(served(&store, waiters).len(), 9);
}
