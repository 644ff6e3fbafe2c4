//! The part of the contract about the blocks of `dblock block -- COMMAND`.

use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use dblock::internal::lock::PauseChange::{self, Extend, Place, Remove};
use dblock::internal::lock::{Claimant, Holder, Owner, PAUSE_TTL, Pauser, State};
use dblock::internal::store::Backend;

use super::fixtures::StoreFixture;
use super::helpers::{key, only, rows, with_retries};

const AN_HOUR: Duration = Duration::from_secs(3600);

fn pauser() -> Pauser {
    Pauser {
        owner: Owner::generate(),
        claimant: Claimant {
            host: "runner".into(),
            ..Claimant::default()
        },
    }
}

fn change(store: &mut dyn Backend, name: &str, change: PauseChange, by: &Pauser) {
    with_retries(|| store.change_pause(&[key(name)], change, by));
}

fn block_as_operator(store: &mut dyn Backend, name: &str, length: Option<Duration>) {
    with_retries(|| store.block(&key(name), length, &Claimant::default()));
}

#[track_caller]
fn assert_paused(store: &mut dyn Backend, name: &str, by: &Pauser) -> Holder {
    let row = only(rows(store, name));
    assert_eq!((row.state, row.ttl), (State::Blocked, PAUSE_TTL), "{row:?}");
    assert_eq!((&row.grant.owner, &row.claimant), (&by.owner, &by.claimant));
    row
}

#[track_caller]
fn assert_blocked_by_operator(store: &mut dyn Backend, name: &str) {
    let row = only(rows(store, name));
    assert_eq!(
        (row.ttl, &row.claimant),
        (Duration::ZERO, &Claimant::default())
    );
    assert!(row.remaining > AN_HOUR / 2, "{row:?}");
}

pub(super) fn a_pause_changes_only_its_own_blocks(fixture: &dyn StoreFixture) {
    let (mut store, mut operator) = (fixture.open(), fixture.open());
    let (store, operator) = (store.as_mut(), operator.as_mut());
    let (own, other) = (pauser(), pauser());

    change(store, "k", Place, &own);
    let placed = assert_paused(store, "k", &own);
    for step in [Place, Extend(AN_HOUR), Remove] {
        change(operator, "k", step, &other);
        assert!(assert_paused(store, "k", &own).remaining <= PAUSE_TTL);
    }

    change(store, "k", Extend(AN_HOUR), &own);
    let renewed = assert_paused(store, "k", &own);
    assert!(renewed.remaining > AN_HOUR / 2, "{renewed:?}");
    assert_eq!(renewed.acquired_at, placed.acquired_at);

    // A block that has expired comes back, and one that was removed does not.
    fixture.pass("k", 2 * AN_HOUR);
    assert_eq!(rows(store, "k"), []);
    change(store, "k", Extend(PAUSE_TTL), &own);
    assert!(assert_paused(store, "k", &own).remaining <= PAUSE_TTL);
    assert!(operator.unblock(&key("k")).expect("an answer"));
    change(store, "k", Extend(PAUSE_TTL), &own);
    assert_eq!(rows(store, "k"), []);

    change(store, "k", Place, &own);
    change(store, "k", Remove, &own);
    assert_eq!(rows(store, "k"), []);

    for step in [Place, Extend(PAUSE_TTL), Remove] {
        // The client has last seen the key with its own block.
        operator.unblock(&key("k")).expect("an answer");
        change(store, "k", Place, &own);
        block_as_operator(operator, "k", Some(AN_HOUR));
        change(store, "k", step, &own);
        assert_blocked_by_operator(store, "k");
    }
}

pub(super) fn a_pause_replaces_only_a_block_that_is_nearly_over_or_stale(
    fixture: &dyn StoreFixture,
) {
    let mut store = fixture.open();
    let store = store.as_mut();
    let (own, other) = (pauser(), pauser());
    let seconds = Duration::from_secs;

    block_as_operator(store, "endless", None);
    block_as_operator(store, "short", Some(seconds(120)));
    block_as_operator(store, "ending", Some(seconds(14)));
    for (name, unrenewed) in [("living", 30), ("stale", 91)] {
        change(store, name, Place, &other);
        change(store, name, Extend(PAUSE_TTL - seconds(unrenewed)), &other);
    }

    let keys = ["endless", "ending", "free", "living", "short", "stale"].map(key);
    store.change_pause(&keys, Place, &own).expect("an answer");
    assert_blocked_by_operator(store, "endless");
    assert_eq!(only(rows(store, "short")).ttl, Duration::ZERO);
    assert_paused(store, "living", &other);
    for name in ["ending", "free", "stale"] {
        assert!(assert_paused(store, name, &own).remaining > PAUSE_TTL - seconds(60));
    }
}

/// In either order of the two calls, the operator's takes effect.
pub(super) fn a_pause_undoes_no_concurrent_block_or_unblock(fixture: &dyn StoreFixture) {
    const ROUNDS: usize = 5;
    let (mut store, mut operator) = (fixture.open(), fixture.open());
    let own = pauser();
    let races = [
        (Place, true),
        (Extend(PAUSE_TTL), true),
        (Remove, true),
        (Extend(PAUSE_TTL), false),
    ];

    for (number, (step, operator_blocks)) in races.repeat(ROUNDS).into_iter().enumerate() {
        let name = &format!("k{number}");
        if step != Place {
            change(store.as_mut(), name, Place, &own);
        }

        let start = Barrier::new(2);
        thread::scope(|scope| {
            scope.spawn(|| {
                start.wait();
                change(store.as_mut(), name, step, &own);
            });
            start.wait();
            if operator_blocks {
                block_as_operator(operator.as_mut(), name, Some(AN_HOUR));
            } else {
                with_retries(|| operator.unblock(&key(name)));
            }
        });

        if operator_blocks {
            assert_blocked_by_operator(store.as_mut(), name);
        } else {
            assert_eq!(rows(store.as_mut(), name), []);
        }
    }
}
