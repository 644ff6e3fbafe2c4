//! Waiting for a condition, with a limit.
//!
//! Tests poll for their condition instead of sleeping, and report the last observation on a
//! timeout.

use std::time::{Duration, Instant};

/// The limit for everything that should happen at once. It is generous because test machines are
/// busy, and costs nothing when a test passes.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);

/// The polling interval grows with the wait, between these bounds. Many probes start a process or
/// read all of /proc, and would take the processors from the other tests.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// Polls `probe` until it returns `Ok`, and returns that.
///
/// # Panics
///
/// Panics after `limit`, with `what` and the last error from `probe`.
#[track_caller]
pub(crate) fn within<T>(
    limit: Duration,
    what: &str,
    mut probe: impl FnMut() -> Result<T, String>,
) -> T {
    let begin = Instant::now();
    loop {
        // Reads the clock before the probe, so that a delayed probe still counts if it succeeds.
        let late = begin.elapsed() > limit;
        match probe() {
            Ok(found) => return found,
            Err(facts) if late => panic!("waited {limit:?} for {what}; at last: {facts}"),
            Err(_) => std::thread::sleep(pause(begin.elapsed(), limit)),
        }
    }
}

/// Returns the time until the next probe. It ends at the limit, so that it does not extend that.
fn pause(waited: Duration, limit: Duration) -> Duration {
    let usual = (waited / 25).clamp(PAUSE_MIN, PAUSE_MAX);
    usual.min(limit.saturating_sub(waited))
}

/// Polls `probe` as [`within`] does, for at most [`LIMIT`].
#[track_caller]
pub(crate) fn until<T>(what: &str, probe: impl FnMut() -> Result<T, String>) -> T {
    within(LIMIT, what, probe)
}

/// Returns a probe's result: success if the condition holds, and otherwise the facts.
pub(crate) fn check(holds: bool, facts: String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(facts) }
}
