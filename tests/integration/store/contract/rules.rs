//! The part of the contract about the options beyond a key and a TTL: slots, times for which a
//! key stays closed, blocks, and waiters.

use std::time::Duration;

use dblock::internal::lock::{
    BLOCK_SLOT, Claimant, Grant, Holder, Kind, Owner, Request, Revocation, State, Terms, Token,
    Waiter,
};
use dblock::internal::store::{
    Acquired, Backend, End, Place, Released, Renewed, Revive, WAITER_FORGOTTEN,
};
use dblock::internal::system::clock;

use super::fixtures::StoreFixture;
use super::helpers::{
    DONE, ROUNDING, acquire, assert_untouched, await_expiry, busy, expire, extend, key, long, only,
    release, request, rows, seconds,
};
use super::leases::assert_changes_nothing;
use crate::support::{assert_in_time, assert_promise, wait};

/// How a failed job releases its lease.
const FAILED: End = End::Finished { succeeded: false };

/// Distinct durations that no test outlives.
const AN_HOUR: Duration = Duration::from_secs(3600);
const A_DAY: Duration = Duration::from_secs(24 * 3600);

fn under(terms: Terms, request: Request) -> Request {
    Request { terms, ..request }
}

pub(super) fn in_slot(slot: u16, slots: u16, request: Request) -> Request {
    let terms = Terms {
        slots,
        ..request.terms
    };
    Request {
        slot,
        terms,
        ..request
    }
}

fn once_per(length: Duration) -> Terms {
    Terms {
        once_per: Some(length),
        ..Terms::default()
    }
}

fn at_least(length: Duration) -> Terms {
    Terms {
        at_least: length,
        ..Terms::default()
    }
}

fn lock_delay(length: Duration) -> Terms {
    Terms {
        lock_delay: length,
        ..Terms::default()
    }
}

/// Asserts that a request is contested, and releases its grant. Returns the grant and the key's
/// other rows.
pub(super) fn contested(store: &mut dyn Backend, request: &Request) -> (Grant, Vec<Holder>) {
    let (grant, rows) = match store.acquire(request) {
        Ok(Acquired::Contested(grant, rows)) => (grant, rows),
        other => panic!("{} was not contested: {other:?}", request.key),
    };
    assert_eq!((&grant.owner, grant.slot), (&request.owner, request.slot));
    assert_eq!(
        store
            .release(&grant, End::Dropped, None)
            .expect("an answer"),
        Released::Released
    );
    let rows = rows.into_iter().filter(|row| row.grant != grant).collect();
    (grant, rows)
}

/// Releases a held lease.
fn finish(store: &mut dyn Backend, grant: &Grant, end: End) {
    let answer = store.release(grant, end, None).expect("an answer");
    assert_eq!(answer, Released::Released);
}

/// Asserts the time that is left of `length`, which began between the grant and now.
fn assert_rest(row: &Holder, length: Duration) {
    let passed = row.held + ROUNDING;
    assert!(
        row.remaining <= length + ROUNDING && row.remaining + passed >= length,
        "{length:?}: {row:?}"
    );
}

// Slots.

pub(super) fn slots_are_independent(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let ask = |slot| in_slot(slot, 3, request("k", long()));
    let mut grants: Vec<Grant> = Vec::new();
    for slot in [2, 0, 1] {
        let grant = acquire(store.as_mut(), &ask(slot));
        let last = grants.last().map_or(Token(0), |grant| grant.token);
        assert_promise!(grant.token > last, "{grant:?} after {last}");
        grants.push(grant);
    }
    grants.sort_by_key(|grant| grant.slot);
    let shown = rows(fixture.open().as_mut(), "k");
    let held: Vec<_> = shown.iter().map(|row| row.grant.clone()).collect();
    assert_eq!(held, grants, "by slot");
    assert!(shown.iter().all(|row| row.slots == 3), "{shown:?}");
    for slot in 0..3 {
        assert_untouched(&shown, &busy(store.as_mut(), &ask(slot)));
    }

    // Each is renewed and released independently.
    extend(store.as_mut(), &grants[0], seconds(60), Revive::Refused);
    assert_untouched(&shown[1..], &rows(store.as_mut(), "k")[1..]);
    release(store.as_mut(), &grants[1]);
    let left: Vec<_> = rows(store.as_mut(), "k")
        .into_iter()
        .map(|row| row.grant)
        .collect();
    assert_eq!(left, [grants[0].clone(), grants[2].clone()]);
    busy(store.as_mut(), &ask(0));
    let again = acquire(store.as_mut(), &ask(1));
    assert_promise!(
        again.token > grants.iter().map(|grant| grant.token).max().expect("three"),
        "a token does not rise"
    );
}

pub(super) fn different_slot_count_is_contested(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut last = Token(0);
    for (slot, slots, other_slot, other_slots) in [(0, 1, 1, 2), (1, 2, 0, 1), (2, 3, 0, 4)] {
        let held = acquire(store.as_mut(), &in_slot(slot, slots, request("k", long())));
        assert_promise!(held.token > last, "a token does not rise");
        let before = rows(store.as_mut(), "k");
        let mut other = fixture.open();
        let ask = in_slot(other_slot, other_slots, request("k", long()));
        let (refused, beside) = contested(other.as_mut(), &ask);
        assert_promise!(refused.token > held.token, "tokens rise all the same");
        last = refused.token;
        assert_untouched(&before, &beside);
        assert_untouched(&before, &rows(store.as_mut(), "k"));
        // The slot itself is busy, whatever the slot count.
        let ask = in_slot(slot, slots + 1, request("k", long()));
        assert_untouched(&before, &busy(other.as_mut(), &ask));
        // Others are not affected.
        let elsewhere = in_slot(other_slot, other_slots, request("other", long()));
        let elsewhere = acquire(other.as_mut(), &elsewhere);
        release(other.as_mut(), &elsewhere);
        release(store.as_mut(), &held);
    }

    // The slot count of a closed row matters like that of a holder.
    let terms = at_least(AN_HOUR);
    let closed = acquire(store.as_mut(), &under(terms, request("k", long())));
    finish(store.as_mut(), &closed, DONE);
    let (_, beside) = contested(store.as_mut(), &in_slot(1, 2, request("k", long())));
    assert_eq!(only(beside).grant, closed);
}

pub(super) fn slot_count_of_an_expired_row_is_ignored(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    acquire(store.as_mut(), &in_slot(1, 2, request("k", seconds(1))));
    await_expiry(store.as_mut(), "k");
    acquire(store.as_mut(), &request("k", long()));
}

/// How a shared lease is stored: its number of slots, and the first of them.
pub(super) const SHARED: u16 = 1001;
pub(super) const SHARED_SLOT: u16 = 60_000;

pub(super) fn shared_leases_exclude_only_other_kinds(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let read = |slot, ttl| in_slot(SHARED_SLOT + slot, SHARED, request("k", ttl));
    let first = acquire(store.as_mut(), &read(0, long()));
    let last = acquire(store.as_mut(), &read(999, long()));
    assert_promise!(last.token > first.token, "a token does not rise");
    let (_, beside) = contested(fixture.open().as_mut(), &request("k", long()));
    assert!(beside.len() == 2 && beside.iter().all(Holder::is_shared));
    release(store.as_mut(), &first);
    release(store.as_mut(), &last);

    let writer = acquire(store.as_mut(), &request("k", seconds(1)));
    assert_promise!(writer.token > last.token, "a token does not rise");
    // Even an expired lease conflicts, because its holder could revive it.
    await_expiry(store.as_mut(), "k");
    let (_, beside) = contested(fixture.open().as_mut(), &read(0, long()));
    assert_eq!(only(beside).grant, writer);
}

/// Its holder could revive it.
pub(super) fn an_expired_shared_lease_contests_a_writer(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let reader = acquire(
        store.as_mut(),
        &in_slot(SHARED_SLOT, SHARED, request("k", long())),
    );
    expire(fixture, "k");

    let (_, beside) = contested(fixture.open().as_mut(), &request("k", long()));
    assert_eq!(only(beside).grant, reader);

    release(store.as_mut(), &reader);
    acquire(fixture.open().as_mut(), &request("k", long()));
}

// Blocks.

/// Who blocks a key, and why.
fn operator(reason: Option<&str>) -> Claimant {
    Claimant {
        host: "desk-1".into(),
        pid: 7,
        user: "admin".into(),
        command: String::new(),
        note: reason.map(str::to_owned),
    }
}

/// Returns the row of the block among those of a key.
fn the_block(store: &mut dyn Backend) -> Holder {
    let mut all = rows(store, "k");
    all.retain(|row| row.state == State::Blocked);
    only(all)
}

/// A contested grant would replace the success, and the job that it stands for would run again.
pub(super) fn an_attempt_on_a_blocked_key_leaves_a_success_alone(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(
        store.as_mut(),
        &under(once_per(A_DAY), request("k", long())),
    );
    release(store.as_mut(), &grant);

    store
        .block(&key("k"), None, &operator(None))
        .expect("a block");
    busy(store.as_mut(), &request("k", long()));

    assert!(store.unblock(&key("k")).expect("an answer"));
    assert_eq!(only(rows(store.as_mut(), "k")).state, State::Done);
    acquire(store.as_mut(), &request("k", long()));
}

pub(super) fn a_block_refuses_new_grants_and_leaves_holders(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let ask = |slot| in_slot(slot, 2, request("k", seconds(60)));
    let held = acquire(store.as_mut(), &ask(0));
    let before = rows(store.as_mut(), "k");
    let why = operator(Some("maintenance"));
    fixture
        .open()
        .block(&key("k"), None, &why)
        .expect("a block");

    let row = the_block(store.as_mut());
    assert_eq!(row.kind, Kind::Block);
    assert_eq!(row.claimant, why);
    assert_eq!(row.grant.slot, BLOCK_SLOT);
    assert!(row.remaining > 1000 * A_DAY, "{row:?}");
    assert!(row.held < wait::LIMIT, "{row:?}");

    // The free slot is blocked, the other is taken, and its holder continues.
    let (_, beside) = contested(fixture.open().as_mut(), &ask(1));
    assert!(
        beside.iter().any(|row| row.state == State::Blocked),
        "{beside:?}"
    );
    assert_eq!(busy(store.as_mut(), &ask(0)).len(), 2);
    assert_untouched(&before, &rows(store.as_mut(), "k")[..1]);
    extend(store.as_mut(), &held, seconds(60), Revive::Refused);
    acquire(fixture.open().as_mut(), &request("other", long()));

    // The block outlives the holder, and is not removed by accident.
    release(store.as_mut(), &held);
    assert_eq!(only(rows(store.as_mut(), "k")).state, State::Blocked);
    contested(store.as_mut(), &ask(0));
    contested(store.as_mut(), &request("k", long()));
    assert_eq!(only(rows(store.as_mut(), "k")).state, State::Blocked);
}

pub(super) fn block_can_be_changed_and_removed(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let k = key("k");
    assert!(!store.unblock(&k).expect("an answer"), "it was not blocked");
    let changes: [(Option<Duration>, Option<&str>); 4] = [
        (None, Some("first")),
        (Some(AN_HOUR), Some("second")),
        (Some(A_DAY), None),
        (None, Some("'; DROP TABLE dblock_lock; -- \u{1f600}")),
    ];
    for (length, reason) in changes {
        let mut other = fixture.open();
        other.block(&k, length, &operator(reason)).expect("a block");
        let row = the_block(store.as_mut());
        assert_eq!(row.claimant.note.as_deref(), reason);
        match length {
            Some(length) => assert_rest(&row, length),
            None => assert!(row.remaining > 1000 * A_DAY, "{row:?}"),
        }
        assert_eq!(rows(store.as_mut(), "k").len(), 1, "it is one block");
    }
    acquire(store.as_mut(), &request("other", long()));
    assert!(!store.unblock(&key("other")).expect("an answer"));
    assert_eq!(
        rows(store.as_mut(), "other").len(),
        1,
        "a lease is no block"
    );

    assert!(fixture.open().unblock(&k).expect("an answer"));
    assert!(!store.unblock(&k).expect("an answer"));
    assert_eq!(rows(store.as_mut(), "k"), []);
    acquire(store.as_mut(), &request("k", long()));
}

pub(super) fn block_expires(fixture: &dyn StoreFixture) {
    const LENGTH: Duration = Duration::from_millis(700);
    let mut store = fixture.open();
    let sent = clock::now();
    store
        .block(&key("k"), Some(LENGTH), &operator(None))
        .expect("a block");
    assert_rest(&the_block(store.as_mut()), LENGTH);
    wait::until("the block to end", || {
        match store.acquire(&request("k", long())).expect("an answer") {
            Acquired::Granted(_) => Ok(()),
            Acquired::Contested(grant, rows) => {
                finish(store.as_mut(), &grant, End::Dropped);
                Err(format!("{rows:?}"))
            }
            other @ (Acquired::Busy(_) | Acquired::Queued(_)) => panic!("{other:?}"),
        }
    });
    let passed = clock::now() - sent + ROUNDING;
    assert!(passed >= LENGTH, "ended after {passed:?}");
    assert_eq!(rows(store.as_mut(), "k").len(), 1, "it is not shown");
    assert!(
        !store.unblock(&key("k")).expect("an answer"),
        "it has ended"
    );
}

// What a release leaves.

pub(super) fn success_excludes_only_once_per_requests(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let ask = || under(once_per(A_DAY), request("k", long()));
    let failed = acquire(store.as_mut(), &ask());
    finish(store.as_mut(), &failed, FAILED);
    assert_eq!(rows(store.as_mut(), "k"), [], "a failure does not count");

    let done = acquire(store.as_mut(), &ask());
    finish(store.as_mut(), &done, DONE);
    let row = only(busy(fixture.open().as_mut(), &ask()));
    assert_eq!((row.state, &row.grant), (State::Done, &done));
    assert_rest(&row, A_DAY);
    // Also with a shorter period than that of the successful run.
    let shorter = under(once_per(Duration::from_secs(1)), request("k", long()));
    assert_eq!(only(busy(store.as_mut(), &shorter)).grant, done);

    let other = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(other.token > done.token, "a token does not rise");
    assert_eq!(only(rows(store.as_mut(), "k")).state, State::Held);
}

pub(super) fn success_in_another_slot_contests_a_free_slot(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let ask = |slot| in_slot(slot, 2, under(once_per(A_DAY), request("k", long())));
    let done = acquire(store.as_mut(), &ask(0));
    finish(store.as_mut(), &done, DONE);
    let (_, beside) = contested(fixture.open().as_mut(), &ask(1));
    let row = only(beside);
    assert_eq!((row.state, row.grant), (State::Done, done));
    let plain = in_slot(1, 2, request("k", long()));
    acquire(store.as_mut(), &plain);
    // Its slot count does not matter to requests without `once_per` either.
    busy(store.as_mut(), &in_slot(1, 2, request("k", long())));
    acquire(store.as_mut(), &in_slot(0, 2, request("k", long())));
}

pub(super) fn release_keeps_the_slot_closed_as_its_terms_require(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut last = Token(0);
    for (terms, end, left) in outcomes() {
        let asked = under(terms, request("k", seconds(60)));
        let grant = acquire(store.as_mut(), &asked);
        assert_promise!(grant.token > last, "a token does not rise");
        last = grant.token;
        finish(store.as_mut(), &grant, end);
        let rows = rows(fixture.open().as_mut(), "k");
        match left {
            None => assert_eq!(rows, [], "{terms:?} {end:?}"),
            Some((state, length)) => {
                let row = only(rows);
                assert_eq!(
                    (row.state, &row.grant),
                    (state, &grant),
                    "{terms:?} {end:?}"
                );
                assert_eq!(row.claimant, asked.claimant);
                assert_rest(&row, length);
                finish(store.as_mut(), &grant, End::Dropped);
            }
        }
    }
}

/// The terms, how the job ended, and the remaining row: its state, and its duration from the grant.
type Left = (Terms, End, Option<(State, Duration)>);

fn outcomes() -> [Left; 8] {
    let both = Terms {
        at_least: AN_HOUR,
        ..once_per(A_DAY)
    };
    [
        (Terms::default(), DONE, None),
        (Terms::default(), FAILED, None),
        (at_least(AN_HOUR), DONE, Some((State::Closing, AN_HOUR))),
        (at_least(AN_HOUR), FAILED, Some((State::Closing, AN_HOUR))),
        (once_per(A_DAY), DONE, Some((State::Done, A_DAY))),
        (once_per(A_DAY), FAILED, None),
        (both, DONE, Some((State::Closing, AN_HOUR))),
        (both, FAILED, Some((State::Closing, AN_HOUR))),
    ]
}

pub(super) fn a_dropped_lease_leaves_nothing(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let terms = Terms {
        at_least: AN_HOUR,
        lock_delay: AN_HOUR,
        ..once_per(A_DAY)
    };
    let grant = acquire(store.as_mut(), &under(terms, request("k", long())));
    finish(store.as_mut(), &grant, End::Dropped);
    assert_eq!(rows(store.as_mut(), "k"), []);
    // A closed row can still be removed on purpose.
    let grant = acquire(store.as_mut(), &under(terms, request("k", long())));
    finish(store.as_mut(), &grant, DONE);
    finish(fixture.open().as_mut(), &grant, End::Dropped);
    assert_eq!(rows(store.as_mut(), "k"), []);
}

pub(super) fn closed_row_is_not_a_lease(fixture: &dyn StoreFixture) {
    for (terms, end) in [
        (at_least(AN_HOUR), DONE),
        (at_least(AN_HOUR), FAILED),
        (once_per(A_DAY), DONE),
    ] {
        let mut store = fixture.open();
        let grant = acquire(store.as_mut(), &under(terms, request("k", long())));
        finish(store.as_mut(), &grant, end);
        // Neither renewed nor released again by its owner.
        assert_changes_nothing(store.as_mut(), &grant);
        let again = store.release(&grant, end, None).expect("an answer");
        assert_eq!(again, Released::NotHeld, "{terms:?} {end:?}");
        assert_eq!(only(rows(store.as_mut(), "k")).grant, grant);
        finish(store.as_mut(), &grant, End::Dropped);
    }
}

// What a crash leaves.

/// Waits until a request is granted, and returns the grant. Until then only this row may block it,
/// in one of these states.
fn await_grant(
    store: &mut dyn Backend,
    ask: impl Fn() -> Request,
    held: &Grant,
    states: &[State],
) -> Grant {
    wait::until("the key to be free", || {
        match store.acquire(&ask()).expect("an answer") {
            Acquired::Granted(grant) => Ok(grant),
            Acquired::Busy(rows) => {
                let row = only(rows);
                assert_eq!(row.grant, *held);
                // A row that ended between the two statements is seen as free.
                assert!(
                    states.contains(&row.state) || row.remaining.is_zero(),
                    "{row:?}"
                );
                Err(format!("{row:?}"))
            }
            other @ (Acquired::Contested(..) | Acquired::Queued(_)) => panic!("{other:?}"),
        }
    })
}

pub(super) fn at_least_outlives_a_crash(fixture: &dyn StoreFixture) {
    const LENGTH: Duration = Duration::from_millis(1600);
    let mut store = fixture.open();
    let sent = clock::now();
    let held = acquire(
        store.as_mut(),
        &under(at_least(LENGTH), request("k", seconds(1))),
    );
    let next = await_grant(
        store.as_mut(),
        || request("k", long()),
        &held,
        &[State::Held, State::Closing],
    );
    let passed = clock::now() - sent + ROUNDING;
    assert!(passed >= LENGTH, "after {passed:?}");
    assert_promise!(next.token > held.token, "a token does not rise");
}

pub(super) fn a_crashed_run_has_not_succeeded(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let ask = |ttl| under(once_per(A_DAY), request("k", ttl));
    let held = acquire(store.as_mut(), &ask(seconds(1)));
    assert_eq!(await_expiry(store.as_mut(), "k").grant, held);
    acquire(store.as_mut(), &ask(long()));
}

pub(super) fn delay_keeps_an_expired_slot_closed(fixture: &dyn StoreFixture) {
    const A_MINUTE: Duration = Duration::from_secs(60);
    let mut store = fixture.open();
    let delayed = under(lock_delay(AN_HOUR), request("k", long()));
    let held = acquire(store.as_mut(), &delayed);

    fixture.pass("k", long().get() + A_MINUTE);
    let closing = only(rows(store.as_mut(), "k"));
    assert_eq!(closing.state, State::Closing, "{closing:?}");
    assert!(closing.remaining <= AN_HOUR - A_MINUTE, "{closing:?}");

    fixture.pass("k", AN_HOUR - 2 * A_MINUTE);
    let closing = only(busy(store.as_mut(), &request("k", long())));
    assert_eq!((&closing.grant, closing.state), (&held, State::Closing));

    fixture.pass("k", A_MINUTE);
    let next = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(next.token > held.token, "a token does not rise");
}

pub(super) fn delay_does_not_apply_after_a_release(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    for end in [DONE, FAILED] {
        let ask = under(lock_delay(A_DAY), request("k", long()));
        let held = acquire(store.as_mut(), &ask);
        finish(store.as_mut(), &held, end);
        assert_eq!(rows(store.as_mut(), "k"), []);
    }
    // Nor if another term keeps the slot closed.
    let terms = Terms {
        at_least: AN_HOUR,
        ..lock_delay(A_DAY)
    };
    let held = acquire(store.as_mut(), &under(terms, request("k", long())));
    finish(store.as_mut(), &held, DONE);
    assert_rest(&only(rows(store.as_mut(), "k")), AN_HOUR);
}

pub(super) fn takeover_discards_the_previous_terms(fixture: &dyn StoreFixture) {
    let short = Duration::from_millis(300);
    let mut store = fixture.open();
    let terms = Terms {
        at_least: short,
        lock_delay: short,
        ..once_per(A_DAY)
    };
    let first = acquire(store.as_mut(), &under(terms, request("k", seconds(1))));
    let second = await_grant(
        store.as_mut(),
        || request("k", seconds(1)),
        &first,
        &[State::Held, State::Closing],
    );
    // Expired at once, and nothing is left of it after a release.
    await_expiry(store.as_mut(), "k");
    finish(store.as_mut(), &second, DONE);
    assert_eq!(rows(store.as_mut(), "k"), []);
}

// Waiters.

fn waiter(name: &str, pid: u32) -> Waiter {
    Waiter {
        id: Owner::generate(),
        key: key(name),
        host: "web-7".into(),
        pid,
        user: "deploy".into(),
        waiting: Duration::from_secs(5),
    }
}

/// Returns the waiters, without the times.
fn shown(store: &mut dyn Backend, name: Option<&str>) -> Vec<Owner> {
    let waiters = store.waiters(name.map(key).as_ref()).expect("an answer");
    waiters.into_iter().map(|waiter| waiter.id).collect()
}

pub(super) fn waiters_are_shown_in_the_order_of_their_arrival(fixture: &dyn StoreFixture) {
    const AT_ONCE: Duration = Duration::ZERO;
    let mut store = fixture.open();
    acquire(store.as_mut(), &request("k", long()));
    let all = [
        waiter("k", 3),
        waiter("k", 1),
        waiter("j", 4),
        waiter("k", 2),
    ];
    let mut clients = Vec::new();
    let mut places = Vec::new();
    for waiter in &all {
        let mut client = fixture.open();
        places.push(client.wait(waiter, AT_ONCE).expect("an answer").place());
        clients.push(client);
    }
    let place = |ahead, waiting| Some(Place { ahead, waiting });
    assert_eq!(places, [place(0, 1), place(1, 2), place(0, 1), place(2, 3)]);
    let ids = |of: &[usize]| -> Vec<Owner> { of.iter().map(|n| all[*n].id.clone()).collect() };
    assert_eq!(shown(store.as_mut(), None), ids(&[2, 0, 1, 3]));
    assert_eq!(shown(store.as_mut(), Some("j")), ids(&[2]));
    assert_eq!(shown(store.as_mut(), Some("nobody's")), []);
    let first = &store.waiters(Some(&key("k"))).expect("an answer")[0];
    let waited = first.waiting;
    assert!(
        waited >= all[0].waiting && waited < wait::LIMIT,
        "{first:?}"
    );
    let timeless = Waiter {
        waiting: all[0].waiting,
        ..first.clone()
    };
    assert_eq!(timeless, all[0]);

    // A waiter that calls again keeps its place, and a forgotten one is gone.
    clients[0].wait(&all[0], AT_ONCE).expect("an answer");
    assert_eq!(shown(store.as_mut(), Some("k")), ids(&[0, 1, 3]));
    let gone = std::slice::from_ref(&all[1].id);
    clients[1].forget(&key("k"), gone).expect("an answer");
    assert_eq!(shown(store.as_mut(), Some("k")), ids(&[0, 3]));
    assert_eq!(rows(store.as_mut(), "k").len(), 1, "the holder stays");
}

pub(super) fn a_wait_ends_within_its_limit(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    acquire(store.as_mut(), &request("k", long()));
    let mut other = fixture.open();
    let waiter = waiter("k", 1);
    for limit in [0, 10, 1500, 2000] {
        let limit = Duration::from_millis(limit);
        let begin = clock::now();
        other.wait(&waiter, limit).expect("an answer");
        let passed = clock::now() - begin;
        // A busy machine may be slow, but not infinitely so.
        assert_in_time!(passed < limit + wait::LIMIT / 2, "{limit:?}: {passed:?}");
    }
    assert_eq!(shown(store.as_mut(), Some("k")), [waiter.id]);
}

/// A wait registers the waiter and then sleeps, and a signal can arrive in between.
pub(super) fn cancel_before_the_sleep_is_not_lost(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    acquire(store.as_mut(), &request("k", long()));
    let mut other = fixture.open();
    let waiter = waiter("k", 1);
    other.wait(&waiter, Duration::ZERO).expect("an answer");
    if let Some(canceller) = other.canceller() {
        canceller.cancel();
    }
    let begin = clock::now();
    other.wait(&waiter, wait::LIMIT).expect("an answer");
    let passed = clock::now() - begin;
    assert_in_time!(passed < wait::LIMIT / 2, "{passed:?}");
    other.forget(&key("k"), &[waiter.id]).expect("an answer");
    assert_eq!(shown(store.as_mut(), Some("k")), []);
}

pub(super) fn stale_waiter_is_forgotten(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let gone = waiter("k", 1);
    store.wait(&gone, Duration::ZERO).expect("an answer");
    fixture.pass_for(&gone, WAITER_FORGOTTEN / 2);
    assert_eq!(shown(store.as_mut(), None), std::slice::from_ref(&gone.id));
    fixture.pass_for(&gone, WAITER_FORGOTTEN / 2);
    assert_eq!(shown(store.as_mut(), None), []);
    let place = fixture.open().wait(&waiter("k", 2), Duration::ZERO);
    let alone = Place {
        ahead: 0,
        waiting: 1,
    };
    assert_eq!(place.expect("an answer").place(), Some(alone));
}

// Revoking.

pub(super) fn revocation() -> Revocation {
    Revocation {
        by: "an operator@web-1".to_owned(),
        reason: Some("a reason, 'quoted'; é".to_owned()),
    }
}

pub(super) fn a_revoked_lease_excludes_and_is_not_renewed(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    let beside = acquire(store.as_mut(), &request("other", long()));
    let before = only(rows(store.as_mut(), "k"));
    let mut operator = fixture.open();
    let answer = operator.revoke(&grant, &revocation()).expect("an answer");
    assert!(answer);
    let row = only(rows(store.as_mut(), "k"));
    assert_eq!(row.state, State::Revoked);
    assert_eq!(row.revocation, Some(revocation()));
    assert!(row.remaining <= before.remaining, "{row:?}");
    assert!(
        row.remaining + row.held + ROUNDING >= long().get(),
        "{row:?}"
    );
    for revive in [Revive::Refused, Revive::Allowed] {
        let answer = store.renew(&grant, long(), revive).expect("an answer");
        assert_eq!(answer, Renewed::Revoked(revocation()));
    }
    assert_eq!(only(rows(store.as_mut(), "k")).renewals, 0);
    let shown = only(busy(operator.as_mut(), &request("k", long())));
    assert_eq!(shown.revocation, Some(revocation()));

    // The first revocation stands.
    let again = Revocation {
        by: "another".to_owned(),
        reason: None,
    };
    assert!(!operator.revoke(&grant, &again).expect("an answer"));
    assert_eq!(
        only(rows(store.as_mut(), "k")).revocation,
        Some(revocation())
    );
    let other = only(rows(store.as_mut(), "other"));
    assert_eq!((other.state, other.grant), (State::Held, beside));

    release(store.as_mut(), &grant);
    assert_eq!(rows(store.as_mut(), "k"), []);
    // The successor does not inherit it.
    acquire(store.as_mut(), &request("k", long()));
    let row = only(rows(store.as_mut(), "k"));
    assert_eq!((row.state, row.revocation), (State::Held, None));
}

/// Also if its job has ended by itself.
pub(super) fn revoked_lease_does_not_keep_its_slot_closed(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let terms = Terms {
        once_per: Some(AN_HOUR),
        ..at_least(AN_HOUR)
    };
    for end in [DONE, FAILED, End::Dropped] {
        let grant = acquire(store.as_mut(), &under(terms, request("k", long())));
        assert!(store.revoke(&grant, &revocation()).expect("an answer"));
        finish(store.as_mut(), &grant, end);
        assert_eq!(rows(store.as_mut(), "k"), []);
    }
}

pub(super) fn revoked_lease_expires_and_is_taken_over(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    assert!(store.revoke(&grant, &revocation()).expect("an answer"));
    fixture.pass("k", long().get());
    let row = await_expiry(store.as_mut(), "k");
    assert_eq!(row.state, State::Expired);
    for revive in [Revive::Refused, Revive::Allowed] {
        let answer = store.renew(&grant, long(), revive).expect("an answer");
        assert_eq!(answer, Renewed::Revoked(revocation()), "not brought back");
    }
    acquire(store.as_mut(), &request("k", long()));
    let row = only(rows(store.as_mut(), "k"));
    assert_eq!((row.state, row.revocation), (State::Held, None));
    let successor = row.grant;
    let answer = store.renew(&grant, long(), Revive::Allowed);
    assert!(matches!(answer, Ok(Renewed::Lost(_))), "{answer:?}");
    assert!(!store.revoke(&grant, &revocation()).expect("an answer"));
    assert_eq!(only(rows(store.as_mut(), "k")).grant, successor);
}

pub(super) fn only_a_lease_that_is_held_is_revoked(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    // Grants with one wrong field.
    let grant = acquire(store.as_mut(), &request("k", long()));
    let wrong = [
        Grant {
            token: Token(grant.token.0 + 1),
            ..grant.clone()
        },
        Grant {
            slot: 1,
            ..grant.clone()
        },
        Grant {
            owner: Owner::generate(),
            ..grant.clone()
        },
        Grant {
            key: key("other"),
            ..grant.clone()
        },
    ];
    for wrong in wrong {
        assert!(!store.revoke(&wrong, &revocation()).expect("an answer"));
    }
    assert_eq!(only(rows(store.as_mut(), "k")).state, State::Held);

    let grant = acquire(store.as_mut(), &request("expired", seconds(1)));
    await_expiry(store.as_mut(), "expired");
    assert!(!store.revoke(&grant, &revocation()).expect("an answer"));

    let closing = under(at_least(AN_HOUR), request("closing", long()));
    let grant = acquire(store.as_mut(), &closing);
    finish(store.as_mut(), &grant, DONE);
    assert!(!store.revoke(&grant, &revocation()).expect("an answer"));
    assert_eq!(only(rows(store.as_mut(), "closing")).state, State::Closing);
}
