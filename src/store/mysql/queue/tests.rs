//! What a waiter makes of a look.
//!
//! A queue is written in order of arrival, with a letter for each waiter. `c` is connected and has
//! its lock, `d` has none, and `o` is of a version that takes none. The waiter that looks is `W`,
//! or `w` if it has no lock.

use std::time::Duration;

use super::statements::{KeyAndQueue, ListedWaiter, SleepTarget};
use super::view::{Circumstances, Position};
use crate::lock::Owner;
use crate::store::Place;
use crate::store::queue::{Pace, QueueView, Wake};

const USUAL: Circumstances = Circumstances {
    is_ordered: true,
    can_sleep: true,
    has_queue_lock: false,
    reads_queue: true,
    slots: 1,
};

/// The server's limit. Half of it goes to waiters, so the ninth is far back.
const CONNECTIONS: u64 = 16;

const SLEEPS: Wake = Wake::ByServer {
    shortest: Duration::from_secs(1),
};

fn polls(millis: u64) -> Wake {
    Wake::Polls(Duration::from_millis(millis))
}

fn look(position: &mut Position, queue: &str, circumstances: Circumstances) -> QueueView {
    let own = Owner::generate();
    let listed = |letter| ListedWaiter {
        id: match letter {
            'W' | 'w' => own.clone(),
            _ => Owner::generate(),
        },
        seen: 0,
        waiting: Duration::ZERO,
        has_lock: matches!(letter, 'W' | 'c'),
    };

    let found = KeyAndQueue {
        rows: Vec::new(),
        waiters: queue.chars().map(listed).collect(),
        connections: CONNECTIONS,
    };
    position.view(&own, found, circumstances)
}

/// Returns a sign for each waiter ahead: `+` if it keeps its turn, and `x` if it counts as dead.
fn fates(view: &QueueView) -> String {
    view.ahead
        .iter()
        .map(|waiter| if waiter.is_disconnected { 'x' } else { '+' })
        .collect()
}

#[test]
fn a_waiter_without_a_lock_counts_as_dead_only_if_it_should_have_one() {
    for (case, looks, expected, ahead, waiting) in [
        ("nobody is ahead", &["Wc"][..], "", 0, 2),
        ("all are connected", &["ccWc"], "++", 2, 4),
        ("one has died", &["cdW"], "+x", 1, 2),
        ("those behind do not matter", &["dWd"], "x", 0, 2),
        ("a restart has cut off everybody", &["ddw"], "++", 2, 3),
        ("the waiter is not listed", &["cd"], "++", 2, 2),
        ("the last near place", &["ccccccdW"], "++++++x", 6, 7),
        ("the first far place", &["cccccccdW"], "++++++++", 8, 9),
        ("back from afar", &["ccccccccddw", "ddW"], "++", 2, 3),
        ("and later", &["ccccccccddw", "cddW", "dW"], "+", 1, 2),
    ] {
        let mut position = Position::default();
        let views: Vec<_> = looks
            .iter()
            .map(|queue| look(&mut position, queue, USUAL))
            .collect();

        let last = views.last().expect("a look");
        assert_eq!(fates(last), expected, "{case}");
        assert_eq!(last.place, Some(Place { ahead, waiting }), "{case}");
    }
}

#[test]
fn waiters_that_have_left_a_crowded_server_keep_their_turn() {
    let mut position = Position::default();
    for is_crowded in [true, false] {
        position.is_server_crowded = is_crowded;
        let view = look(&mut position, "ddW", USUAL);
        assert_eq!(view.is_far, is_crowded);
        assert_eq!(fates(&view), "++");
    }
}

#[test]
fn a_waiter_sleeps_on_the_nearest_connected_one_unless_many_are_ahead() {
    for (queue, first, then, pace) in [
        ("cW", 0, &[][..], Pace::Front),
        ("ccdW", 1, &[], Pace::Front),
        ("ccccW", 3, &[], Pace::Front),
        ("cccccW", 0, &[0, 4], Pace::Back),
        ("dcccccW", 1, &[1, 5], Pace::Back),
        ("cccccccW", 0, &[2, 6], Pace::Back),
    ] {
        let mut position = Position::default();
        let view = look(&mut position, queue, USUAL);
        let id = |index: &usize| view.ahead[*index].id.clone();
        let expected = SleepTarget::Waiter {
            id: id(&first),
            then: then.iter().map(id).collect(),
        };
        assert_eq!((position.target, view.pace), (expected, pace), "{queue}");
    }
}

#[test]
fn only_the_first_living_waiter_keeps_the_queue_lock() {
    for (queue, target) in [
        ("Wc", SleepTarget::QueueLock),
        ("ddW", SleepTarget::QueueLock),
        ("dw", SleepTarget::NextRelease),
    ] {
        let mut position = Position::default();
        look(&mut position, queue, USUAL);
        assert_eq!(position.target, target, "{queue}");
    }
}

#[test]
fn a_waiter_polls_if_the_server_cannot_wake_it() {
    let with_queue_lock = Circumstances {
        has_queue_lock: true,
        ..USUAL
    };
    let with_slots = Circumstances {
        slots: 3,
        ..with_queue_lock
    };
    let without_locks = Circumstances {
        can_sleep: false,
        ..USUAL
    };
    let unordered = Circumstances {
        is_ordered: false,
        ..without_locks
    };
    let blind = Circumstances {
        reads_queue: false,
        ..without_locks
    };

    for (queue, circumstances, wake) in [
        ("W", USUAL, SLEEPS),
        ("cW", with_queue_lock, SLEEPS),
        ("ccccccccw", USUAL, polls(4000)),
        ("W", with_queue_lock, polls(500)),
        ("W", with_slots, polls(70)),
        ("w", without_locks, polls(500)),
        ("dddw", without_locks, polls(1500)),
        ("dw", unordered, polls(3200)),
        ("", blind, polls(3200)),
    ] {
        let view = look(&mut Position::default(), queue, circumstances);
        assert_eq!(view.wake, wake, "{queue}, {circumstances:?}");
    }
}

#[test]
fn a_waiter_renews_if_the_others_would_pass_it_over() {
    for (queue, renews) in [
        ("cW", false),
        ("cw", true),
        ("c", true),
        ("ccccccccw", false),
    ] {
        let view = look(&mut Position::default(), queue, USUAL);
        assert_eq!(view.needs_renewal, renews, "{queue}");
    }
}
