//! The servers that the contract is tested on, one module for each store.

pub(super) mod etcd;
pub(super) mod memory;
pub(super) mod mysql;
pub(super) mod postgres;
pub(super) mod redis;
pub(super) mod sqlite;
pub(super) mod zookeeper;

use std::any::Any;
use std::time::Duration;

use dblock::lock::Waiter;
use dblock::store::{Limits, Secret, Store};

use crate::support::{PASSWORD, wait};

/// A server, or a stand-in for one, that only one test uses.
pub(super) trait StoreFixture: Sync {
    /// Returns a new client that shares nothing with the others but the
    /// server.
    fn open(&self) -> Box<dyn Store>;

    /// Changes the tables behind the store's back, if it has any.
    fn query(&self, sql: &str) {
        panic!("it has no tables for {sql}");
    }

    /// Lets time pass for the leases of a key.
    fn pass(&self, name: &str, length: Duration) {
        let length = length.as_millis();
        self.query(&format!(
            "UPDATE dblock_lock SET expire_at = expire_at - {length}, \
             keep_until = keep_until - {length}, done_until = done_until - {length} \
             WHERE lock_key = '{name}' AND expire_at < {}",
            i64::MAX
        ));
    }

    /// Lets time pass for a waiter that has stopped calling.
    fn pass_for(&self, waiter: &Waiter, length: Duration) {
        self.query(&format!(
            "UPDATE dblock_waiter SET seen = seen - {} WHERE waiter_id = '{}'",
            length.as_millis(),
            waiter.id
        ));
    }

    /// Kills the server and starts it again. The
    /// test has dropped its clients, or expects them to lose their
    /// connections.
    fn restart(&self) {}

    /// Like [`open`](Self::open), but with the given call timeout.
    fn open_within(&self, _call: Duration) -> Box<dyn Store> {
        self.open()
    }

    /// How much earlier than reported a lease may end, if its TTL has passed but the server has
    /// not yet ended it.
    fn overdue(&self) -> Duration {
        Duration::ZERO
    }

    /// Blocks every write, as another program's transaction would, until the result is dropped.
    /// Returns `None` if the store cannot be blocked.
    fn obstruct(&self) -> Option<Box<dyn Any>> {
        None
    }
}

pub(super) fn open(url: &str, call: Duration) -> Box<dyn Store> {
    let password = Some(Secret::new(PASSWORD.into()));
    let endpoint = dblock::store::endpoint(url, password).expect("the URL is right");
    endpoint.open(Limits {
        connect: wait::LIMIT,
        call,
        idle: wait::LIMIT,
        queue: true,
        history: true,
    })
}

/// The setup and teardown of a store's fixture.
pub(super) trait Setup {
    /// Runs a test on a fixture that `init` was not called on.
    fn bare(test: fn(&dyn StoreFixture));

    /// Runs a test on a fixture that is ready for use.
    fn ready(test: fn(&dyn StoreFixture));

    /// Runs a test that restarts the server, on a fixture that is ready for use and whose server
    /// no other test uses.
    fn alone(test: fn(&dyn StoreFixture));
}
