//! Backoff intervals between attempts.

use std::time::Duration;

use super::WaitLimit;
use crate::store::Place;
use crate::store::queue::{POLL, POLL_OUTSIDE_QUEUE};

/// The initial and maximum polling interval for a busy key.
const POLL_BOUNDS: (Duration, Duration) = (Duration::from_millis(200), POLL_OUTSIDE_QUEUE);
/// The initial and maximum polling interval at the head of the queue.
const HEAD_POLL_BOUNDS: (Duration, Duration) = (Duration::from_millis(80), POLL);
/// The bounds of the polling interval of a scheduled job, if other hosts are standing by too.
const STANDBY_POLL_BOUNDS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// How long a run is assumed to take if none has succeeded yet.
const ASSUMED_RUN_TIME: Duration = Duration::from_secs(5);
/// The initial and maximum delay after a transient error, and the maximum for a waiting caller.
const RETRY_BOUNDS: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(640));
const WAITER_RETRY_MAX: Duration = Duration::from_millis(3200);
/// Added to the number of failures, this makes the first delay about a second.
pub(super) const FAILURES_FOR_ONE_SECOND_DELAY: u32 = 6;
/// Longest sleep in the store's queue, and the longest if the key seemed free.
const SLEEP: Duration = Duration::from_secs(60);
const SLEEP_IF_FREE: Duration = Duration::from_secs(1);

/// Returns how long to sleep in the store's queue. Only the first waiter has to notice the
/// `expiry` of a lease that nobody releases.
pub(super) fn queue_sleep_limit(place: Option<Place>, expiry: Option<Duration>) -> Duration {
    match place {
        Some(place) if place.ahead > 0 => SLEEP,
        _ => expiry.unwrap_or(SLEEP_IF_FREE).min(SLEEP),
    }
}

/// Returns the pause of a waiter that has found the key busy `polls` times.
pub(super) fn busy_poll_interval(polls: u32) -> Duration {
    exponential_delay(POLL_BOUNDS, polls.saturating_sub(1))
}

/// Returns the pause of a writer that has found shared holders `polls` times.
pub(super) fn writer_poll_interval(polls: u32) -> Duration {
    exponential_delay(HEAD_POLL_BOUNDS, polls.saturating_sub(1))
}

/// Returns the pause of a scheduled job that stands by outside the queue, after it has `waited`.
/// `age` is the age of the current run, and `took` is the duration of the previous run.
pub(super) fn standby_poll_interval(
    waited: Duration,
    age: Duration,
    took: Option<Duration>,
) -> Duration {
    let left = took.unwrap_or(ASSUMED_RUN_TIME).saturating_sub(age);
    // Each poll costs a login, so polling late is better than polling early.
    (waited.max(left) * 2).clamp(STANDBY_POLL_BOUNDS.0, STANDBY_POLL_BOUNDS.1)
}

/// Returns the pause of a job with `--after`. No host is in the queue, so it must not look too late.
pub(super) fn follower_poll_interval(waited: Duration) -> Duration {
    (waited / 4).clamp(STANDBY_POLL_BOUNDS.0, STANDBY_POLL_BOUNDS.1)
}

/// Returns the pause after `times` consecutive failures.
pub(super) fn retry_delay(times: u32, wait_limit: WaitLimit) -> Duration {
    // A caller with time to wait need not add to the load of a struggling server.
    let longest = match wait_limit {
        WaitLimit::None => RETRY_BOUNDS.1,
        WaitLimit::For(_) | WaitLimit::Forever => WAITER_RETRY_MAX,
    };
    exponential_delay((RETRY_BOUNDS.0, longest), times)
}

fn exponential_delay((first, longest): (Duration, Duration), times: u32) -> Duration {
    first.saturating_mul(1 << times.min(16)).min(longest)
}
