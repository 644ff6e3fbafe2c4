//! Two hosts change the records of a key at once, on a SQL server. The records say whose turn a
//! scheduled run is, so a write that rests on an outdated read must fail and be decided again.

use std::sync::Once;

use dblock::internal::lock::{Entry, Owner, Request, Row, SLOTS_MAX, Token};

use super::fixtures::mysql::OnShared;
use super::fixtures::postgres::Direct;
use super::fixtures::{Setup as _, StoreFixture};
use super::helpers::{DONE, acquire, key, long, only, release, request, rows};

/// The first slot that holds a record and no lease.
const FIRST_RECORD: u16 = SLOTS_MAX;

#[test]
fn no_change_is_lost_on_mariadb() {
    OnShared::ready(no_change_is_lost);
}

#[test]
fn no_change_is_lost_on_postgres() {
    Direct::ready(no_change_is_lost);
}

fn no_change_is_lost(fixture: &dyn StoreFixture) {
    // One record is written by a single statement, and several by a transaction.
    for count in [1, 2] {
        assert_both_changes_count(fixture, &format!("note-{count}"), count, |row| {
            row.claimant.note = Some("the rival's".to_owned());
        });
        assert_both_changes_count(fixture, &format!("owner-{count}"), count, |row| {
            row.grant.owner = Owner::generate();
        });
    }
}

/// Changes `count` records, while a rival changes the first of them between the read and the write.
/// Each change adds one to the record's `pid`.
fn assert_both_changes_count(
    fixture: &dyn StoreFixture,
    name: &str,
    count: u16,
    rival_change: fn(&mut Row),
) {
    // MySQL's store learns from a grant that it can rely on transactions.
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request(name, long()));
    release(store.as_mut(), &grant);
    create_records(fixture, name, count);

    let interfere = || {
        let answer = fixture.open().amend(&key(name), |rows, _| {
            let row = rows.get_mut(&FIRST_RECORD).expect("a record");
            row.claimant.pid += 1;
            rival_change(row);
        });
        answer.expect("the rival's change");
    };
    let interference = Once::new();
    let answer = store.amend(&key(name), |rows, _| {
        interference.call_once(interfere);
        for row in rows.values_mut() {
            row.claimant.pid += 1;
            row.claimant.note = Some("own".to_owned());
        }
    });
    answer.expect("a change");

    let answer = store.amend(&key(name), |rows, _| {
        let changes: Vec<_> = rows.values().map(|row| row.claimant.pid).collect();
        assert_eq!(changes, [2, 1][..count.into()], "{name}");
    });
    answer.expect("the records");
}

#[test]
fn a_lease_ends_only_with_the_record_of_its_run_on_mariadb() {
    OnShared::ready(a_lease_ends_only_with_the_record_of_its_run);
}

#[test]
fn a_lease_ends_only_with_the_record_of_its_run_on_postgres() {
    Direct::ready(a_lease_ends_only_with_the_record_of_its_run);
}

/// Otherwise the next holder would not find the run, and repeat it.
fn a_lease_ends_only_with_the_record_of_its_run(fixture: &dyn StoreFixture) {
    for (name, has_rival) in [("alone", false), ("disturbed", true)] {
        create_records(fixture, name, 1);
        let mut store = fixture.open();
        acquire(store.as_mut(), &request(name, long()));
        let entry = Entry::given_back(&only(rows(store.as_mut(), name))).expect("it is held");

        let answer = store.release_with_records(&entry, DONE, None, &|rows, _| {
            if has_rival {
                create_records(fixture, name, 1);
            }
            let record = rows.get_mut(&FIRST_RECORD).expect("a record");
            record.claimant.note = Some("it has run".to_owned());
        });

        assert_eq!(answer.expect("an answer"), !has_rival);
        assert_eq!(rows(store.as_mut(), name).is_empty(), !has_rival);
    }
}

/// Writes records with new owner ids, in place of any that exist.
fn create_records(fixture: &dyn StoreFixture, name: &str, count: u16) {
    let answer = fixture.open().amend(&key(name), |rows, now| {
        for slot in FIRST_RECORD..FIRST_RECORD + count {
            let mut record = Request {
                slot,
                ..request(name, long())
            };
            record.claimant.pid = 0;
            rows.insert(slot, Row::granted(&record, Token(1), now));
        }
    });
    answer.expect("new records");
}
