//! The rule and its timers, on a fake clock.

mod fake;
mod properties;
mod rivals;
mod steps;

use crate::lock::State;
use std::time::Duration;

use self::fake::{FakeKey, SECOND, TICK, held};
use super::*;
use crate::lock::Demand::{AnySlot, Shared, Slot};
use crate::lock::{INTENT_SLOT, SHARED_SLOT_COUNT};
use crate::store::WAITER_FORGOTTEN;

#[test]
fn waiters_run_in_order_whoever_looks_first() {
    for seed in 0..20 {
        for pace in [Pace::ByPlace, Pace::Front] {
            let mut key = FakeKey::with_all_held(1, pace, seed);
            key.line_up(&[AnySlot; 5]);
            key.pass(70 * SECOND);

            let released = key.release(0);
            key.pass(30 * SECOND);
            assert_eq!(key.order(), [1, 2, 3, 4, 5], "{pace:?}, seed {seed}");
            assert!(key.runs[0].1 - released <= 3 * SECOND);
        }
    }
}

#[test]
fn dead_waiters_cost_no_more_than_one_and_the_living_keep_their_order() {
    for seed in 0..20 {
        for (pace, dead, limit) in [
            (Pace::ByPlace, 5, 4 * SECOND),
            (Pace::ByPlace, 30, 6 * SECOND),
            (Pace::Front, 5, 10 * SECOND),
        ] {
            let mut key = FakeKey::with_all_held(1, pace, seed);
            key.line_up(&vec![AnySlot; dead + 3]);
            for waiter in &mut key.waiters[..dead] {
                waiter.is_stopped = true;
            }

            let released = key.release(0);
            key.pass(30 * SECOND);
            assert_eq!(key.order(), [dead + 1, dead + 2, dead + 3], "seed {seed}");
            assert!(key.runs[0].1 - released < limit, "{pace:?}, seed {seed}");
            assert!(key.waiters.is_empty(), "nobody waits for the dead again");
        }
    }
}

#[test]
fn a_waiter_that_dies_while_it_defers_is_overtaken_too() {
    let mut key = FakeKey::with_all_held(1, Pace::ByPlace, 0);
    key.line_up(&[AnySlot; 3]);
    key.waiters[0].is_stopped = true;
    key.release(0);
    key.pass(2 * SECOND);

    key.waiters[1].is_stopped = true;
    key.pass(5 * SECOND);
    assert_eq!(key.order(), [3]);
}

#[test]
fn a_waiter_whose_connection_is_gone_costs_no_time() {
    let mut key = FakeKey::with_all_held(1, Pace::Front, 0);
    key.line_up(&[AnySlot]);
    key.waiters[0].is_stopped = true;
    key.waiters[0].entry.is_disconnected = true;
    key.release(0);

    key.arrive(AnySlot);
    key.pass(TICK);
    assert_eq!(key.order(), [2]);
}

#[test]
fn after_an_outage_the_waiters_ahead_get_time_to_reconnect() {
    for (away, order) in [(4, [1, 2]), (7, [2, 1])] {
        let mut key = FakeKey::with_all_held(1, Pace::ByPlace, 0);
        key.line_up(&[AnySlot; 2]);
        key.release(0);
        key.waiters[1].queue.note_failure();

        for is_away in [true, false] {
            key.waiters[0].is_stopped = is_away;
            key.waiters[0].entry.is_disconnected = is_away;
            key.pass(away * SECOND);
        }
        assert_eq!(key.order(), order);
    }
}

#[test]
fn the_waiters_for_one_slot_keep_their_order_behind_those_for_another() {
    for seed in 0..20 {
        let mut key = FakeKey::with_all_held(2, Pace::Back, seed);
        key.line_up(&[0, 1, 0, 1, 1].map(Slot));

        let released = key.release(1);
        key.pass(20 * SECOND);
        assert_eq!(key.order(), [2, 4, 5], "seed {seed}");
        assert!(key.runs[0].1 - released < 5 * SECOND, "seed {seed}");
        assert_eq!(key.waiters.len(), 2, "the others keep their places");
    }
}

#[test]
fn a_newcomer_gets_its_free_slot_behind_a_long_queue_for_another() {
    for is_moving in [false, true] {
        let mut key = FakeKey::with_all_held(2, Pace::ByPlace, 0);
        key.release(1);
        key.line_up(&[Slot(0); 40]);
        if is_moving {
            key.wakes_the_first = true;
            key.release(0);
        }

        key.arrive(Slot(1));
        key.pass(TICK);
        assert!(key.order().contains(&41), "{is_moving}: {:?}", key.runs);
    }
}

#[test]
fn a_tenant_with_many_jobs_keeps_its_order_and_holds_up_no_newcomer() {
    for seed in 0..30 {
        for job_takes in [10, 20, 50, 100].map(|ticks| ticks * TICK) {
            let mut key = FakeKey::with_all_held(3, Pace::ByPlace, seed);
            key.job_takes = job_takes;
            key.release(2);
            key.line_up(&[Slot(0)]);
            key.line_up(&[Slot(1); 10]);

            key.release(1);
            key.pass(SECOND);
            key.arrive(Slot(2));
            key.pass(TICK);
            assert!(key.order().contains(&12), "seed {seed}: {:?}", key.runs);

            key.pass(10 * (SECOND + job_takes));
            key.runs.retain(|(number, _)| *number != 12);
            assert_eq!(
                key.order(),
                Vec::from_iter(2..12),
                "seed {seed}: {:?}",
                key.runs
            );
        }
    }
}

#[test]
fn a_waiter_need_not_wait_if_there_are_slots_for_those_ahead_too() {
    let mut key = FakeKey::with_all_held(2, Pace::ByPlace, 0);
    key.leases.clear();
    for _ in 0..3 {
        key.arrive(AnySlot);
    }
    key.waiters[0].is_stopped = true;
    key.pass(TICK);
    assert_eq!(key.order(), [2]);
}

#[test]
fn a_free_slot_does_not_make_a_long_queue_storm_the_server() {
    for demand in [AnySlot, Slot(0)] {
        let mut key = FakeKey::with_all_held(2, Pace::ByPlace, 0);
        key.line_up(&[demand; 100]);
        key.looks = 0;
        key.pass(5 * SECOND);
        let while_held = std::mem::take(&mut key.looks);

        key.waiters[0].is_stopped = true;
        key.release(0);
        key.pass(5 * SECOND);
        assert!(key.looks < 2 * while_held, "{} and {while_held}", key.looks);
    }
}

#[test]
fn a_waiter_for_any_slot_leaves_those_for_a_taken_slot_alone() {
    for seed in 0..20 {
        let mut key = FakeKey::with_all_held(2, Pace::Back, seed);
        key.line_up(&[Slot(0); 6]);
        key.line_up(&[AnySlot]);

        key.release(1);
        key.pass(4 * SECOND);
        assert_eq!(key.order(), [7], "seed {seed}");

        key.release(0);
        key.pass(30 * SECOND);
        assert_eq!(key.order(), [7, 1, 2, 3, 4, 5, 6], "seed {seed}");
    }
}

#[test]
fn a_reader_waits_for_a_writer_ahead_but_not_for_other_readers() {
    let mut key = FakeKey::with_all_held(1, Pace::ByPlace, 0);
    key.line_up(&[Shared; 30]);
    for waiter in &mut key.waiters {
        waiter.is_stopped = true;
    }
    key.release(0);

    for demand in [Shared, AnySlot, Shared] {
        key.arrive(demand);
        key.pass(TICK);
    }
    assert_eq!(key.order(), [31]);

    key.pass(10 * SECOND);
    assert_eq!(key.order(), [31, 32, 33]);
}

#[test]
fn writers_use_a_free_slot_behind_a_reader_but_do_not_starve_it() {
    for seed in 0..10 {
        let mut key = FakeKey::with_all_held(2, Pace::ByPlace, seed);
        key.job_takes = 10 * SECOND;
        key.pass(SECOND);
        key.line_up(&[Shared, AnySlot, AnySlot, AnySlot]);

        key.release(0);
        key.pass(15 * SECOND);
        assert_eq!(key.order(), [2, 3], "seed {seed}");

        key.release(1);
        key.pass(30 * SECOND);
        assert_eq!(key.order(), [2, 3, 1, 4], "seed {seed}");
    }
}

#[test]
fn a_dead_waiter_is_overtaken_while_short_jobs_pass_through_another_slot() {
    for seed in 0..10 {
        let mut key = FakeKey::with_all_held(2, Pace::ByPlace, seed);
        key.line_up(&[AnySlot; 20]);
        key.waiters[0].is_stopped = true;
        key.leases.clear();

        key.pass(8 * SECOND);
        assert!(
            key.waiters.iter().all(|it| !it.is_stopped),
            "seed {seed}: {key}"
        );
    }
}

#[test]
fn what_a_key_has_room_for() {
    let in_state = |state| Holder {
        state,
        ..held(0, 2)
    };
    let reading = || held(60_000, SHARED_SLOT_COUNT);

    for (rows, slots, readers) in [
        (vec![], vec![0, 1], 1000),
        (vec![in_state(State::Expired)], vec![0, 1], 1000),
        (vec![in_state(State::Held)], vec![1], 0),
        (vec![in_state(State::Closing)], vec![1], 0),
        (vec![in_state(State::Blocked)], vec![], 0),
        (vec![reading()], vec![0, 1], 999),
        (vec![reading(), held(INTENT_SLOT, 2)], vec![], 0),
    ] {
        let vacancy = Vacancy::from_rows(&rows, 2);
        assert_eq!(Vec::from_iter(vacancy.slots), slots, "{rows:?}");
        assert_eq!(vacancy.readers, readers, "{rows:?}");
    }
}

#[test]
fn a_sleeping_waiter_is_never_forgotten() {
    for pace in [Pace::ByPlace, Pace::Front, Pace::Back] {
        let mut key = FakeKey::with_all_held(1, pace, 0);
        key.line_up(&[AnySlot; 2]);
        for _ in 0..300 {
            key.pass(SECOND);
            let silent_for = key.now - key.waiters[1].renewed_at;
            assert!(silent_for < WAITER_FORGOTTEN, "{pace:?}");
        }
    }
}

/// The two inequalities at the top of `timers.rs`. The rival is the last of those ahead, which
/// sleeps longest, and all before it want what it wants.
#[test]
fn a_waiter_outwaits_the_sleep_and_the_renewals_of_each_rival() {
    let demands = [AnySlot, Slot(0), Shared];
    let pairs = demands.map(|own| demands.map(|rival| (own, rival)));

    for (own, rival) in pairs.into_iter().flatten() {
        for (pace, far_from) in [(Pace::ByPlace, 999), (Pace::Front, 999), (Pace::ByPlace, 0)] {
            let mut key = FakeKey::with_all_held(2, pace, 0);
            key.far_from = far_from;
            for _ in 0..=150 {
                key.arrive(rival);
            }

            for place in 0..150 {
                let view = key.view(place);
                let asleep = timers::look_interval(&view, rival);
                let deferring = asleep.min(timers::interval_while_yielding(&view));
                let (first_sign, next_sign) = match view.wake {
                    Wake::ByServer { .. } => (asleep, deferring),
                    // Where all are alike, a waiter without a connection may be overtaken.
                    Wake::Polls(_) if own == rival => (Duration::ZERO, deferring * 5 / 4),
                    Wake::Polls(pause) => ((pause + deferring) * 5 / 4, deferring * 5 / 4),
                };

                let patience = timers::patience(&key.view(place + 1), own);
                let case = format!("{own:?} behind {rival:?} at {place}, {pace:?}: {patience:?}");
                // A release wakes the first waiter, so it needs no margin on top of its sleep.
                let margin = if place == 0 { Duration::ZERO } else { SECOND };
                assert!(first_sign + margin < patience.for_first_sign, "{case}");
                assert!(next_sign < patience.for_next_sign, "{case}");
            }
        }
    }
}

#[test]
fn behind_another_demand_a_connected_waiter_sleeps_at_most_four_seconds() {
    for pace in [Pace::ByPlace, Pace::Front, Pace::Back] {
        let mut key = FakeKey::with_all_held(2, pace, 0);
        for _ in 0..=400 {
            key.arrive(Slot(0));
        }
        for demand in [AnySlot, Slot(1), Shared] {
            assert!(timers::look_interval(&key.view(400), demand) <= 4 * SECOND);
        }
    }
}

#[test]
fn sleeps_that_end_at_once_do_not_become_a_busy_loop() {
    let key = FakeKey::with_all_held(1, Pace::ByPlace, 0);
    let demand = AnySlot;
    let mut queue = Queue::default();

    let mut now = key.now;
    for _ in 0..100 {
        match queue.next_action(demand, Duration::MAX, now) {
            NextAction::Look(plan) => drop(queue.note_look(key.view(0), demand, plan, now, now)),
            NextAction::Pause(length) => now = now + length,
        }
    }
    assert!(now - key.now > 10 * SECOND, "{now:?}");
}
