//! How often a waiter looks, and how long the others wait for it. Pure.
//!
//! Even a waiter that the server wakes has to look by itself. Nothing wakes it when a host loses
//! power, when a waiter ahead is stopped, or when a slot is released that the first waiter does not
//! want.
//!
//! # An example
//!
//! On PostgreSQL, 25 waiters are ahead of C. A, the first, has been stopped. B is the last of them,
//! and all between are stopped too. The holder releases the key at 0 s, which wakes only A.
//!
//! | time | what happens |
//! |---|---|
//! | 0.1 s | C happens to look. With 25 ahead, it looks every 0.4 s × √25 = 2 s. Nobody ahead sleeps longer, so C gives them those 2 s and the [`MARGIN`], until 3.35 s |
//! | 1.9 s | B looks, and gives those ahead of it until about 5.1 s. It renews its entry now, and after each further look |
//! | 2.1 s | C sees that renewal, and extends B's time by 3.25 s. It does so again at 5.35 s at the latest |
//! | 3.35 s | The stopped waiters have run out of C's patience, but B has not, so C goes on deferring |
//! | 5.1 s | B takes the key, and removes the stopped waiters from the queue |
//!
//! The order thus rests on two inequalities, which the tests check for every place:
//!
//! 1. A waiter's first deadline for a rival is later than the end of the rival's sleep.
//! 2. Each further deadline is later than the rival's next renewal.
//!
//! The square root is a compromise. With one sleep for all, n waiters would send n looks in that
//! time; now they send about 5√n a second. With a sleep in proportion to the place, a hundred dead
//! waiters would hold up the next one for over a minute.

use std::time::Duration;

use super::view::{Pace, QueueView, Wake};
use crate::lock::Demand;

/// A waiter renews its entry before a sleep if the entry is this old. Together with
/// [`LONG_SLEEP`], that stays below [`WAITER_FORGOTTEN`](crate::store::WAITER_FORGOTTEN).
pub(in crate::store) const HEARTBEAT: Duration = Duration::from_secs(25);

/// How many waiters have [`Pace::Front`].
pub(in crate::store) const FRONT_WAITERS: usize = 5;
pub(in crate::store) const SHORT_SLEEP: Duration = Duration::from_secs(4);
const LONG_SLEEP: Duration = Duration::from_secs(60);

/// The longest pause of the first waiter if the server does not wake it.
pub(crate) const POLL: Duration = Duration::from_millis(500);
/// The longest pause of a waiter that keeps no order.
pub(crate) const POLL_OUTSIDE_QUEUE: Duration = Duration::from_millis(3200);
/// The shortest pause, for each place in the queue.
const QUICK_POLL: Duration = Duration::from_millis(80);

/// After this long without a move in the queue, no waiter polls faster than [`POLL`]. It may be a
/// standby that stays for months.
const QUIET_AFTER: Duration = Duration::from_secs(25);

/// The time for a look and a renewal, on a busy host or across a slow network.
pub(super) const MARGIN: Duration = Duration::from_millis(1250);
/// Covers the longest pause after an error, and a login.
pub(super) const RECONNECT_TIME: Duration = Duration::from_secs(5);

const SECOND: Duration = Duration::from_secs(1);

/// How long a waiter waits for a sign of life from a rival.
#[derive(Clone, Copy, Debug)]
pub(super) struct Patience {
    /// From the moment when it first sees the free slot.
    pub for_first_sign: Duration,
    /// From each renewal that it sees.
    pub for_next_sign: Duration,
}

/// Returns the patience of a waiter. It goes by the place and not by the waiter's own sleep, which
/// its demand may have shortened.
pub(super) fn patience(view: &QueueView, demand: Demand) -> Patience {
    let mut longest_sleep = interval_while_yielding(view);
    // In a mixed queue, the first waiter for a slot may be far back, where nothing wakes it. It
    // notices the slot after one pause, and renews after a second one. Pauses vary by a quarter.
    if let Wake::Polls(pause) = view.wake
        && view.has_other_demand_than(demand)
    {
        longest_sleep = (pause + longest_sleep) * 5 / 4;
    }

    Patience {
        for_first_sign: longest_sleep + MARGIN,
        for_next_sign: interval_while_yielding(view) + MARGIN,
    }
}

/// Returns the longest sleep of a waiter.
pub(super) fn look_interval(view: &QueueView, demand: Demand) -> Duration {
    let usual = match view.pace {
        // Its pause is a matter of `poll_interval`.
        _ if view.is_far => return LONG_SLEEP,
        Pace::Back => LONG_SLEEP,
        Pace::ByPlace | Pace::Front => interval_while_yielding(view),
    };

    // A release wakes the first waiter of the key, and not the first that can use the slot.
    if demand.slot().is_some() && !view.ahead.is_empty() {
        sleep_duration_for_place(view).min(2 * SECOND)
    } else if view.has_other_demand_than(demand) {
        usual.min(SHORT_SLEEP)
    } else {
        usual
    }
}

/// Returns the longest sleep of a waiter that leaves a free slot to its rivals. In a long queue,
/// faster looks would overload the server just when it has to grant.
pub(super) fn interval_while_yielding(view: &QueueView) -> Duration {
    match view.pace {
        _ if view.is_far => SHORT_SLEEP,
        Pace::ByPlace if view.ahead.is_empty() => 2 * SECOND,
        Pace::ByPlace => sleep_duration_for_place(view),
        Pace::Front if view.ahead.is_empty() => 3 * SECOND,
        Pace::Front | Pace::Back => SHORT_SLEEP,
    }
}

fn sleep_duration_for_place(view: &QueueView) -> Duration {
    Duration::from_millis(400)
        .mul_f64((view.ahead.len() as f64).sqrt())
        .clamp(SECOND, HEARTBEAT)
}

/// Returns the pause of a waiter that does not sleep on the server. It grows with the time since
/// the queue has moved, so that short jobs follow each other quickly.
pub(super) fn poll_interval(view: &QueueView, since_move: Option<Duration>) -> Duration {
    let longest = match view.wake {
        Wake::Polls(longest) if since_move.is_some_and(|time| time >= QUIET_AFTER) => {
            longest.max(POLL)
        }
        Wake::Polls(longest) => longest,
        Wake::ByServer { .. } => POLL,
    };
    let place = view.place.map_or(0, |place| place.ahead) + 1;
    let shortest = saturating_multiple(QUICK_POLL, place).min(longest / 2);

    since_move.unwrap_or(longest).clamp(shortest, longest)
}

/// Returns the longest pause of a waiter that the server does not wake, and that is behind others
/// or has no connection.
pub(crate) fn poll_interval_for_place(ahead: u64) -> Duration {
    saturating_multiple(POLL, ahead).clamp(SECOND, 20 * SECOND)
}

fn saturating_multiple(duration: Duration, count: u64) -> Duration {
    duration.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}
