//! Requests, calls and assertions that the tests of the contract share.

use std::time::Duration;

use dblock::internal::lock::{
    Claimant, Grant, Holder, Key, Kind, Owner, Request, State, Terms, Ttl,
};
use dblock::internal::store::{Acquired, Backend, End, Released, Renewed, Revive, StoreError};
use dblock::internal::system::clock::{self, Tick};

use super::fixtures::StoreFixture;
use crate::support::wait;

/// How much earlier or later than its TTL a lease may seem to end: both the server's
/// clock and its leases are whole milliseconds, and two clocks of one host may
/// differ slightly.
pub(super) const ROUNDING: Duration = Duration::from_millis(2);

/// How a successful job releases its lease.
pub(super) const DONE: End = End::Finished { succeeded: true };

pub(super) fn key(text: &str) -> Key {
    Key::new(text).unwrap_or_else(|error| panic!("{text:?}: {error}"))
}

pub(super) fn seconds(number: u64) -> Ttl {
    Ttl::new(Duration::from_secs(number)).expect("a TTL")
}

/// A TTL that no test outlives.
pub(super) fn long() -> Ttl {
    seconds(600)
}

pub(crate) fn request(name: &str, ttl: Ttl) -> Request {
    Request {
        key: key(name),
        slot: 0,
        ttl,
        terms: Terms::default(),
        owner: Owner::generate(),
        former: Vec::new(),
        yields: false,
        kind: Kind::Run,
        claimant: Claimant {
            host: "web-3".into(),
            pid: 4242,
            user: "deploy".into(),
            command: "/usr/bin/report --nightly".into(),
            note: None,
        },
    }
}

/// Acquires a slot that must be free.
pub(super) fn acquire(store: &mut dyn Backend, request: &Request) -> Grant {
    match store.acquire(request) {
        Ok(Acquired::Granted(grant)) => {
            assert_eq!(grant.key, request.key);
            assert_eq!(grant.owner, request.owner);
            assert_eq!(grant.slot, request.slot);
            grant
        }
        other => panic!("{} was not granted: {other:?}", request.key),
    }
}

/// Asserts that a slot is busy, and returns the rows of its key.
pub(super) fn busy(store: &mut dyn Backend, request: &Request) -> Vec<Holder> {
    match store.acquire(request) {
        Ok(Acquired::Busy(rows)) => rows,
        other => panic!("{} was not busy: {other:?}", request.key),
    }
}

/// Asserts that a renewal finds the lease lost, and returns the rows of the key.
pub(super) fn lost(store: &mut dyn Backend, grant: &Grant, revive: Revive) -> Vec<Holder> {
    match store.renew(grant, long(), revive) {
        Ok(Renewed::Lost(rows)) => rows,
        other => panic!("{} was not lost: {other:?}", grant.key),
    }
}

pub(super) fn extend(store: &mut dyn Backend, grant: &Grant, ttl: Ttl, revive: Revive) {
    let answer = store.renew(grant, ttl, revive).expect("an answer");
    assert_eq!(answer, Renewed::Extended);
}

pub(super) fn release(store: &mut dyn Backend, grant: &Grant) {
    let answer = store.release(grant, DONE, None).expect("an answer");
    assert_eq!(answer, Released::Released);
}

pub(super) fn rows(store: &mut dyn Backend, name: &str) -> Vec<Holder> {
    store.holders(Some(&key(name))).expect("an answer")
}

pub(super) fn only(rows: Vec<Holder>) -> Holder {
    let mut rows = rows;
    assert_eq!(rows.len(), 1, "{rows:?}");
    rows.remove(0)
}

/// A call whose result matters only if it is an error.
pub(super) type Call<'a> = dyn Fn(&mut dyn Backend) -> Result<(), StoreError> + Sync + 'a;

/// Ends the leases of a key whose TTL is [`long`], without a call of any client.
pub(super) fn expire(fixture: &dyn StoreFixture, name: &str) {
    fixture.pass(name, 2 * long().get());
}

/// Waits until the lease of a key has expired, and returns its row.
pub(super) fn await_expiry(store: &mut dyn Backend, name: &str) -> Holder {
    let mut expired = None;
    wait::until("the lease to expire", || {
        let row = only(rows(store, name));
        if row.state != State::Expired {
            return Err(format!("{row:?}"));
        }
        // Several servers end it some milliseconds apart.
        let since = clock::now() - *expired.get_or_insert_with(clock::now);
        if since >= 10 * ROUNDING {
            Ok(row)
        } else {
            Err(format!("{since:?} ago"))
        }
    })
}

/// Asserts that nobody wrote to the rows between two reads.
pub(super) fn assert_untouched(before: &[Holder], after: &[Holder]) {
    let still = |rows: &[Holder]| -> Vec<Holder> {
        let timeless = |row: &Holder| Holder {
            held: Duration::ZERO,
            remaining: Duration::ZERO,
            ..row.clone()
        };
        rows.iter().map(timeless).collect()
    };
    assert_eq!(still(before), still(after));
    for (before, after) in before.iter().zip(after) {
        if before.state == State::Held {
            // The sum of elapsed and remaining time stays the same unless the expiry is moved.
            let ends = [before, after].map(|row| row.held + row.remaining);
            assert!(
                ends[0].abs_diff(ends[1]) <= ROUNDING,
                "{before:?} {after:?}"
            );
        }
    }
}

/// Asserts that a lease of `ttl`, requested at `sent`, has the right time left.
pub(super) fn assert_remaining(row: &Holder, ttl: Ttl, sent: Tick) {
    assert_eq!(row.state, State::Held);
    assert_eq!(row.ttl, ttl.get());
    assert!(row.remaining <= ttl.get(), "{row:?}");
    let passed = clock::now() - sent;
    assert!(row.remaining + passed + ROUNDING >= ttl.get(), "{row:?}");
}

/// Repeats a call while the store reports a conflict, as dblock does. In a cluster, one of two
/// concurrent writes to a row is rolled back.
#[track_caller]
pub(super) fn with_retries<T>(mut call: impl FnMut() -> Result<T, StoreError>) -> T {
    let answer = wait::until("an answer", || match call() {
        Err(StoreError::Transient(text)) => Err(text.to_string()),
        answer => Ok(answer),
    });
    answer.expect("an answer")
}
