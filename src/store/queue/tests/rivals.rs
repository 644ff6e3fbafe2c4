//! Single decisions of the rule. Times are in seconds.

use std::time::Duration;

use super::super::timers::Patience;
use super::super::*;
use super::fake::{SECOND, held};
use crate::lock::Demand::{AnySlot, Shared, Slot};
use crate::lock::{SHARED_SLOT_COUNT, SHARED_SLOTS};

const SLOTS: u16 = 3;

fn wanting(demand: Demand) -> WaiterAhead {
    WaiterAhead {
        id: Owner::generate().with_demand(demand),
        version: 0,
        waiting: 10 * SECOND,
        is_disconnected: false,
    }
}

fn renewed(waiter: &WaiterAhead) -> WaiterAhead {
    WaiterAhead {
        version: waiter.version + 1,
        ..waiter.clone()
    }
}

/// A waiter that gives each rival five seconds.
struct Decider(Rivals, Demand);

impl Decider {
    fn wanting(demand: Demand) -> Self {
        Self(Rivals::default(), demand)
    }

    /// Returns for how long it defers, or `None` if it tries.
    fn look(&mut self, now: u32, rows: &[Holder], ahead: &[&WaiterAhead]) -> Option<u64> {
        let patience = Patience {
            for_first_sign: 5 * SECOND,
            for_next_sign: 5 * SECOND,
        };
        let ahead = Vec::from_iter(ahead.iter().copied().cloned());
        let (vacancy, now) = (
            Vacancy::from_rows(rows, SLOTS),
            Tick::from_boot(now * SECOND),
        );
        match self.0.decide(self.1, &ahead, vacancy, patience, now) {
            Verdict::Defer(time_left) => Some(time_left.as_secs()),
            Verdict::Try { .. } => None,
            Verdict::Sleep => panic!("nothing is free"),
        }
    }
}

fn writers(slots: &[u16]) -> Vec<Holder> {
    slots.iter().map(|slot| held(*slot, SLOTS)).collect()
}

#[test]
fn a_waiter_looks_again_when_the_first_rival_runs_out_of_time() {
    let (dead, living) = (wanting(Slot(0)), wanting(Slot(0)));
    let mut own = Decider::wanting(Slot(0));
    own.look(0, &[], &[&dead, &living]);
    assert_eq!(own.look(2, &[], &[&dead, &renewed(&living)]), Some(3));
}

#[test]
fn a_rival_gets_new_time_if_somebody_before_it_may_have_used_its_slot() {
    let [first, second, rival] = [0, 1, 1].map(|slot| wanting(Slot(slot)));
    let for_any = wanting(AnySlot);

    for (gone, time_left) in [
        (vec![&first], 3),
        (vec![&first, &second], 5),
        (vec![&second, &first], 5),
        (vec![&for_any], 5),
    ] {
        let mut own = Decider::wanting(Slot(1));
        own.look(0, &[], &[&gone[..], &[&rival]].concat());
        assert_eq!(own.look(2, &[], &[&rival]), Some(time_left), "{gone:?}");
    }
}

#[test]
fn a_lease_in_another_slot_does_not_prove_where_a_waiter_for_any_slot_has_gone() {
    let (gone, rival) = (wanting(AnySlot), wanting(Slot(1)));
    let mut own = Decider::wanting(Slot(1));
    own.look(0, &[], &[&gone, &rival]);
    assert_eq!(own.look(2, &writers(&[0]), &[&rival]), Some(5));
}

#[test]
fn a_slot_that_was_taken_at_the_last_look_was_no_chance_for_a_rival() {
    let (gone, rival) = (wanting(Slot(0)), wanting(AnySlot));
    let mut own = Decider::wanting(AnySlot);
    own.look(0, &writers(&[1, 2]), &[&gone, &rival]);
    assert_eq!(own.look(2, &writers(&[0, 2]), &[&rival]), Some(5));
}

#[test]
fn a_reader_gets_new_time_whoever_has_left_before_it() {
    for demand in [Shared, AnySlot, Slot(0)] {
        let (gone, reader) = (wanting(demand), wanting(Shared));
        let mut own = Decider::wanting(Slot(1));
        own.look(0, &[], &[&gone, &reader]);
        assert_eq!(own.look(2, &[], &[&reader]), Some(5), "{demand:?}");
    }
}

#[test]
fn a_waiter_for_any_slot_leaves_every_slot_that_is_asked_for_by_number() {
    let vacancy = Vacancy::from_rows(&[], SLOTS);
    assert!(vacancy.has_room_behind(&[Slot(0), Slot(1)], AnySlot));
    assert!(!vacancy.has_room_behind(&[Slot(0), Slot(1), Slot(2)], AnySlot));

    let ahead = [Slot(0), AnySlot, Slot(1), Slot(2)].map(wanting);
    let overtaken = vec![ahead[2].clone()];
    assert_eq!(reserved_slots(&ahead, &Verdict::Try { overtaken }), [0, 2]);
}

#[test]
fn the_last_place_for_a_reader_goes_to_the_one_ahead() {
    let readers = Vec::from_iter(
        SHARED_SLOTS
            .skip(1)
            .map(|slot| held(slot, SHARED_SLOT_COUNT)),
    );
    let vacancy = Vacancy::from_rows(&readers, 1);
    assert!(vacancy.has_room_behind(&[], Shared));
    assert!(!vacancy.has_room_behind(&[Shared], Shared));
}

#[test]
fn writers_pass_a_reader_while_one_of_them_is_older_than_it() {
    let held_for = |slot, seconds| Holder {
        held: Duration::from_secs(seconds),
        ..held(slot, SLOTS)
    };
    for (oldest, is_draining) in [(11, false), (9, true)] {
        let vacancy = Vacancy::from_rows(&[held_for(0, 1), held_for(1, oldest)], SLOTS);
        assert_eq!(vacancy.is_draining_for(&wanting(Shared)), is_draining);
    }
}
