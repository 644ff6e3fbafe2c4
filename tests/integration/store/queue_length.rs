//! What a waiter reads on the servers that keep a cell for each waiter. Once it has joined the
//! queue, it leaves out the cells of those behind it.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use dblock::internal::lock::{Grant, Key, Owner, Ttl, Waiter};
use dblock::internal::store::{Acquired, Backend, End, Limits, Place, QueueStep, Revive, endpoint};

use super::contract::request;
use crate::support::etcd::Etcd;
use crate::support::proxy::Proxy;
use crate::support::wait;
use crate::support::zookeeper::ZooKeeper;

const DONE: End = End::Finished { succeeded: true };
/// Longer than any test.
const LONG: Duration = Duration::from_secs(600);

fn open(url: &str) -> Box<dyn Backend> {
    let limits = Limits {
        // The length of the ZooKeeper session that keeps this client's waiters in the queue.
        idle: LONG,
        ..Limits::for_command(wait::LIMIT)
    };
    endpoint(url, None).expect("a URL").open(limits)
}

fn ttl() -> Ttl {
    Ttl::new(LONG).expect("a TTL")
}

fn acquire(store: &mut dyn Backend, key: &Key) -> Grant {
    match store.acquire(&request(key.as_str(), ttl())) {
        Ok(Acquired::Granted(grant)) => grant,
        other => panic!("{key} was not granted: {other:?}"),
    }
}

fn join(store: &mut dyn Backend, key: &Key) -> Waiter {
    let waiter = Waiter {
        id: Owner::generate(),
        key: key.clone(),
        host: "web-3".into(),
        pid: 4242,
        user: "deploy".into(),
        waiting: Duration::ZERO,
    };
    look(store, &waiter);
    waiter
}

/// Returns a waiter's place, and whether it may try for the key.
fn look(store: &mut dyn Backend, waiter: &Waiter) -> (Place, bool) {
    match store.wait(waiter, Duration::ZERO) {
        Ok(QueueStep::Looked {
            place: Some(place),
            may_try,
            ..
        }) => (place, may_try),
        other => panic!("{other:?}"),
    }
}

fn leave(store: &mut dyn Backend, waiter: &Waiter) {
    let left = store.forget(&waiter.key, std::slice::from_ref(&waiter.id));
    left.expect("an answer");
}

fn place(ahead: u64, waiting: u64) -> Place {
    Place { ahead, waiting }
}

/// Returns how much `counter` grows during the turn of the first among `waiting` waiters. That one
/// connects to `counted_url`.
fn cost_of_a_turn(url: &str, counted_url: &str, waiting: u64, counter: impl Fn() -> u64) -> u64 {
    let key = Key::new(format!("queue-{waiting:03}")).expect("a key");
    let [mut holder, mut others, mut store] = [url, url, counted_url].map(open);
    let held = acquire(&mut *holder, &key);
    let waiter = join(&mut *store, &key);
    for _ in 1..waiting {
        join(&mut *others, &key);
    }
    assert_eq!(look(&mut *store, &waiter), (place(0, waiting), false));
    holder.release(&held, DONE, None).expect("an answer");

    let before = counter();
    assert_eq!(look(&mut *store, &waiter), (place(0, waiting), true));
    let grant = acquire(&mut *store, &key);
    leave(&mut *store, &waiter);
    // With `--once` or `--every`, a run reads the key again after the grant.
    store.marks(&key).expect("an answer");
    store
        .renew(&grant, ttl(), Revive::Allowed)
        .expect("an answer");
    store.release(&grant, DONE, None).expect("an answer");
    let cost = counter() - before;

    let left = store.waiters(Some(&key)).expect("an answer");
    assert_eq!(left.len() as u64, waiting - 1);
    cost
}

fn assert_same_cost_within_a_fifth(cost_among: impl Fn(u64) -> u64) {
    let [few, many] = [6, 100].map(cost_among);
    assert!(5 * many <= 6 * few, "{few} and {many}");
}

#[test]
fn a_turn_reads_as_many_bytes_among_100_waiters_as_among_six_on_etcd() {
    let server = Etcd::start(&[]);
    let proxy = Proxy::start(server.port());
    let proxied = format!("etcd://127.0.0.1:{}", proxy.port());

    assert_same_cost_within_a_fifth(|waiting| {
        cost_of_a_turn(&server.url(), &proxied, waiting, || {
            proxy.answer_bytes() as u64
        })
    });
}

/// Returns how many requests a ZooKeeper has received.
fn requests_received(server: &ZooKeeper) -> u64 {
    let mut stream = TcpStream::connect(("127.0.0.1", server.port())).expect("a connection");
    stream.set_read_timeout(Some(wait::LIMIT)).expect("a limit");
    stream.write_all(b"srvr").expect("it is sent");
    let mut report = String::new();
    stream.read_to_string(&mut report).expect("an answer");

    let count = report
        .lines()
        .find_map(|line| line.strip_prefix("Received: "));
    count.expect("a counter").parse().expect("a number")
}

/// Each node that is read takes a request. The names of all nodes come in a single answer.
#[test]
fn a_turn_reads_as_many_nodes_among_100_waiters_as_among_six_on_zookeeper() {
    let server = ZooKeeper::start();
    let url = server.url("turns");

    assert_same_cost_within_a_fifth(|waiting| {
        cost_of_a_turn(&url, &url, waiting, || requests_received(&server))
    });
}

/// A waiter notices the loss in a read while the key is held, and in a renewal while it is free.
fn assert_a_waiter_that_loses_its_entry_goes_to_the_back(url: &str) {
    for is_held in [true, false] {
        let key = Key::new(format!("held-{is_held}")).expect("a key");
        let [mut holder, mut others, mut store] = [url; 3].map(open);
        if is_held {
            acquire(&mut *holder, &key);
        }
        let first = join(&mut *others, &key);
        let waiter = join(&mut *store, &key);
        for _ in 0..3 {
            join(&mut *others, &key);
        }
        assert_eq!(look(&mut *store, &waiter), (place(1, 5), false));

        leave(&mut *holder, &first);
        leave(&mut *holder, &waiter);
        assert_eq!(look(&mut *store, &waiter), (place(3, 4), false));
    }
}

#[test]
fn a_waiter_that_loses_its_entry_goes_to_the_back_on_etcd() {
    assert_a_waiter_that_loses_its_entry_goes_to_the_back(&Etcd::start(&[]).url());
}

#[test]
fn a_waiter_that_loses_its_entry_goes_to_the_back_on_zookeeper() {
    assert_a_waiter_that_loses_its_entry_goes_to_the_back(&ZooKeeper::start().url("lost"));
}
