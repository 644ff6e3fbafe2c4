//! Backoff intervals between attempts.

use std::time::Duration;

use super::WaitLimit;
use crate::store::{Place, Turn, Waited};

/// The initial and maximum polling interval for a busy key.
const PAUSE: (Duration, Duration) = (Duration::from_millis(200), Duration::from_millis(3200));
/// The initial and maximum polling interval at the head of the queue.
const PAUSE_FIRST: (Duration, Duration) = (Duration::from_millis(80), Duration::from_millis(500));
/// The initial and maximum polling interval at the head of the queue, for a key with several slots.
/// No holder can keep the queue lock, so no holder wakes the waiter.
const PAUSE_FIRST_FOR_SLOTS: (Duration, Duration) =
    (Duration::from_millis(40), Duration::from_millis(70));
/// The polling interval per queue position, for waiters that the store does not wake.
const PAUSE_PER_PLACE: Duration = PAUSE_FIRST.1;
/// The bounds of the polling interval for waiters that the store does not wake. The first waiter
/// polls more often if it has a connection.
const PAUSE_FAR: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(20));
/// The bounds of the polling interval of a scheduled start, if other hosts are standing by too.
const PAUSE_STANDBY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// How long a run is assumed to take if none has succeeded yet.
const FIRST_RUN: Duration = Duration::from_secs(5);
/// The initial and maximum delay after a transient error, and the maximum for a waiting caller.
const RETRY: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(640));
const RETRY_WAITING: Duration = Duration::from_millis(3200);
/// Added to the number of failures, this makes the first delay about a second.
pub(super) const FAILURES_TO_A_SECOND: u32 = 6;
/// Longest sleep in the store's queue, and the longest if the key seemed free.
const SLEEP: Duration = Duration::from_secs(60);
const SLEEP_IF_FREE: Duration = Duration::from_secs(1);

/// Returns how long to sleep in the store's queue. Only the first waiter has to notice the
/// `expiry` of a lease that nobody releases.
pub(super) fn in_queue(place: Option<Place>, expiry: Option<Duration>) -> Duration {
    match place {
        Some(place) if place.ahead > 0 => SLEEP,
        _ => expiry.unwrap_or(SLEEP_IF_FREE).min(SLEEP),
    }
}

/// Returns the pause of a waiter that has found the key busy `polls` times.
pub(super) fn while_busy(waited: Waited, slots: u16, polls: u32) -> Duration {
    let times = polls.saturating_sub(1);
    match waited.turn {
        Turn::Look => Duration::ZERO,
        Turn::First if slots > 1 => doubled(PAUSE_FIRST_FOR_SLOTS, times),
        Turn::First => doubled(PAUSE_FIRST, times),
        Turn::NoQueue => doubled(PAUSE, times),
        Turn::Far => {
            let ahead = waited.place.map_or(0, |place| place.ahead);
            let ahead = u32::try_from(ahead).unwrap_or(u32::MAX);
            PAUSE_PER_PLACE
                .saturating_mul(ahead)
                .clamp(PAUSE_FAR.0, PAUSE_FAR.1)
        }
    }
}

/// Returns the pause of a writer that has found shared holders `polls` times.
pub(super) fn for_shared_holders(polls: u32) -> Duration {
    doubled(PAUSE_FIRST, polls.saturating_sub(1))
}

/// Returns the pause of a scheduled job that stands by outside the queue, after it has `waited`.
/// `age` is the age of the current run, and `took` is the duration of the previous run.
pub(super) fn standing_by(waited: Duration, age: Duration, took: Option<Duration>) -> Duration {
    let left = took.unwrap_or(FIRST_RUN).saturating_sub(age);
    // Each poll costs a login, so polling late is better than polling early.
    (waited.max(left) * 2).clamp(PAUSE_STANDBY.0, PAUSE_STANDBY.1)
}

/// Returns the pause after `times` consecutive failures.
pub(super) fn after_failures(times: u32, wait_limit: WaitLimit) -> Duration {
    // A caller with time to wait need not add to the load of a struggling server.
    let longest = match wait_limit {
        WaitLimit::None => RETRY.1,
        WaitLimit::For(_) | WaitLimit::Forever => RETRY_WAITING,
    };
    doubled((RETRY.0, longest), times)
}

fn doubled((first, longest): (Duration, Duration), times: u32) -> Duration {
    first.saturating_mul(1 << times.min(16)).min(longest)
}
