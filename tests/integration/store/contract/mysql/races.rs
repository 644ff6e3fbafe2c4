//! Calls whose statements do not all see the same rows, or wait for another session.

use std::thread;
use std::time::Duration;

use dblock::internal::lock::{Request, State};
use dblock::internal::store::{Revive, StoreError, endpoint};

use super::{Changes, through};
use crate::store::contract::fixtures::StoreFixture as _;
use crate::store::contract::fixtures::mysql::OnServer;
use crate::store::contract::helpers::{
    acquire, expire, extend, long, lost, only, release, request, rows,
};
use crate::store::contract::rules::{SHARED, SHARED_SLOT, contested, in_slot};
use crate::support::server::{Server, query_on};
use crate::support::{assert_promise, wait};

#[test]
fn a_renewal_counts_only_if_its_write_and_its_read_agree() {
    const WRITE_FINDS_NOTHING: Changes = &[("AND state='held'", "AND FALSE")];
    const READ_FINDS_NOTHING: Changes = &[("ORDER BY lock_key, slot", "LIMIT 0")];
    let fixture = OnServer::ready(Server::alone());
    let database = &fixture.database;
    let grant = acquire(fixture.open().as_mut(), &request("k", long()));

    through(database, &[], |store| {
        extend(store, &grant, long(), Revive::Allowed)
    });
    through(database, READ_FINDS_NOTHING, |store| {
        lost(store, &grant, Revive::Allowed)
    });

    let answer = through(database, WRITE_FINDS_NOTHING, |store| {
        store.renew(&grant, long(), Revive::Allowed)
    });
    assert!(
        matches!(answer, Err(StoreError::Unavailable(_))),
        "{answer:?}"
    );
}

#[test]
fn a_renewal_whose_read_fails_counts_only_if_it_has_changed_the_row() {
    const READ_FAILS: Changes = &[("SELECT *,", "SELECT no_such_column,")];
    let fixture = OnServer::ready(Server::alone());
    let grant = acquire(fixture.open().as_mut(), &request("k", long()));

    through(&fixture.database, READ_FAILS, |store| {
        extend(store, &grant, long(), Revive::Allowed);
        release(fixture.open().as_mut(), &grant);
        store
            .renew(&grant, long(), Revive::Allowed)
            .expect_err("the row is gone");
    });
}

/// Such a reader has not locked the writers' row, so a writer with a smaller token could follow it.
#[test]
fn a_reader_is_contested_if_a_writer_leaves_during_its_attempt() {
    const FIRST_READ_SEES_A_WRITER: Changes = &[("SELECT 1-COUNT(*)", "SELECT COUNT(*)")];
    let fixture = OnServer::ready(Server::alone());
    let reader = || in_slot(SHARED_SLOT, SHARED, request("k", long()));

    through(&fixture.database, FIRST_READ_SEES_A_WRITER, |store| {
        contested(store, &reader())
    });
    through(&fixture.database, &[], |store| acquire(store, &reader()));
}

#[test]
fn a_sweep_spares_a_lease_that_is_revived_meanwhile() {
    let fixture = OnServer::ready(Server::alone());
    acquire(fixture.open().as_mut(), &request("k", long()));
    expire(&fixture, "k");

    let mut renewal = fixture.database.connect();
    for sql in [
        "BEGIN",
        "UPDATE dblock_lock SET expire_at=expire_at+86400000",
    ] {
        query_on(&mut renewal, sql).expect(sql);
    }

    thread::scope(|scope| {
        scope.spawn(|| fixture.open().sweep(Duration::ZERO).expect("an answer"));
        wait::until("the sweep to reach the row", || {
            let deletions = fixture.database.query(
                "SELECT id FROM information_schema.processlist \
                 WHERE db=DATABASE() AND info LIKE 'DELETE FROM dblock_lock%'",
            );
            wait::check(!deletions.is_empty(), "nobody deletes".to_owned())
        });
        query_on(&mut renewal, "COMMIT").expect("a commit");
    });

    assert_eq!(only(rows(fixture.open().as_mut(), "k")).state, State::Held);
}

#[test]
fn an_attempt_fails_if_a_fence_in_another_slot_outlasts_it() {
    let fixture = OnServer::ready(Server::alone());
    let grant = acquire(
        fixture.open().as_mut(),
        &in_slot(1, 2, request("k", long())),
    );
    let fence = endpoint(&fixture.database.url(), None)
        .expect("the URL is right")
        .fence(&grant)
        .expect("a statement");
    expire(&fixture, "k");

    // The fence would block `expire`. So it comes afterwards, with a time at which the lease was held.
    let mut job = fixture.database.connect();
    for sql in ["SET timestamp=1000000000", "BEGIN", &fence] {
        query_on(&mut job, sql).expect(sql);
    }
    let first = request("k", long());
    let answer = fixture.open_within(Duration::from_secs(4)).acquire(&first);
    assert_promise!(answer.is_err(), "it has passed the fence: {answer:?}");

    query_on(&mut job, "COMMIT").expect("a commit");
    let second = Request {
        former: vec![first.owner],
        ..request("k", long())
    };
    acquire(fixture.open().as_mut(), &second);
}
