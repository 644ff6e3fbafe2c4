//! The part of the contract about a client that does not know of another's change.
//!
//! A client may remember what it last saw of a key. So it must not read between that change and the
//! call under test: the read would bring it up to date, and leave nothing for the server to refuse.

use dblock::internal::lock::{Grant, State};
use dblock::internal::store::{Backend, End, Released, Renewed, Revive};

use super::fixtures::StoreFixture;
use super::helpers::{
    DONE, acquire, assert_untouched, busy, expire, extend, long, lost, only, request, rows,
};
use super::rules::revocation;

pub(super) fn the_first_renewal_after_a_revocation_is_refused(fixture: &dyn StoreFixture) {
    let mut holder = fixture.open();
    let grant = acquire(holder.as_mut(), &request("k", long()));
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    let mut operator = fixture.open();
    assert!(operator.revoke(&grant, &revocation()).expect("an answer"));

    let answer = holder.renew(&grant, long(), Revive::Allowed);
    assert_eq!(answer.expect("an answer"), Renewed::Revoked(revocation()));
    assert_eq!(only(rows(operator.as_mut(), "k")).state, State::Revoked);
}

pub(super) fn the_first_call_after_a_takeover_spares_the_successor(fixture: &dyn StoreFixture) {
    assert_spares_successor(fixture, "renewed", |holder, grant| {
        lost(holder, grant, Revive::Allowed);
    });

    assert_spares_successor(fixture, "revoked", |holder, grant| {
        assert!(!holder.revoke(grant, &revocation()).expect("an answer"));
    });

    for (name, end) in [("finished", DONE), ("dropped", End::Dropped)] {
        assert_spares_successor(fixture, name, |holder, grant| {
            let answer = holder.release(grant, end, None).expect("an answer");
            assert_eq!(answer, Released::NotHeld, "{name}");
        });
    }
}

/// Takes a lease over, and then lets its former holder make a call.
fn assert_spares_successor(
    fixture: &dyn StoreFixture,
    name: &str,
    call: impl FnOnce(&mut dyn Backend, &Grant),
) {
    let mut holder = fixture.open();
    let grant = acquire(holder.as_mut(), &request(name, long()));
    expire(fixture, name);

    let mut successor = fixture.open();
    acquire(successor.as_mut(), &request(name, long()));
    let before = rows(successor.as_mut(), name);

    call(holder.as_mut(), &grant);
    assert_untouched(&before, &rows(successor.as_mut(), name));
}

pub(super) fn a_revived_lease_excludes_a_client_that_saw_it_expired(fixture: &dyn StoreFixture) {
    let mut holder = fixture.open();
    let grant = acquire(holder.as_mut(), &request("k", long()));
    expire(fixture, "k");

    let mut rival = fixture.open();
    assert_eq!(only(rows(rival.as_mut(), "k")).state, State::Expired);
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    let row = only(busy(rival.as_mut(), &request("k", long())));
    assert_eq!(row.grant, grant);
}
