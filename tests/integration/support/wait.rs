//! Waiting for a condition, with a limit.
//!
//! Tests poll for their condition instead of sleeping, and report the last observation on a
//! timeout. A busy machine can cause a timeout, so `tests/run` retries the test.

use std::time::{Duration, Instant};

use super::{TOO_SLOW, assert_promise};

/// The limit for everything that should happen at once. It is generous because test machines are
/// busy, and costs nothing when a test passes.
pub(crate) const LIMIT: Duration = Duration::from_secs(20);

/// The limit for a call that needs seconds of processor time, such as a script with many commands.
pub(crate) const LONG_LIMIT: Duration = Duration::from_secs(90);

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
    probe: impl FnMut() -> Result<T, String>,
) -> T {
    match poll(limit, probe) {
        Ok(found) => found,
        Err(facts) => panic!("{TOO_SLOW}: waited {limit:?} for {what}; at last: {facts}"),
    }
}

/// Polls `probe` as [`within`] does, for what dblock guarantees by `limit`, such as the death of a
/// job by the end of its lease. A timeout is not retried.
#[track_caller]
pub(crate) fn promised_within(
    limit: Duration,
    what: &str,
    probe: impl FnMut() -> Result<(), String>,
) {
    let facts = poll(limit, probe).err();
    assert_promise!(
        facts.is_none(),
        "waited {limit:?} for {what}; at last: {}",
        facts.unwrap_or_default()
    );
}

/// Polls `probe` until it returns `Ok` or `limit` has passed, and returns its last result.
pub(crate) fn poll<T>(
    limit: Duration,
    mut probe: impl FnMut() -> Result<T, String>,
) -> Result<T, String> {
    let begin = Instant::now();
    loop {
        // Reads the clock before the probe, so that a delayed probe still counts if it succeeds.
        let late = begin.elapsed() > limit;
        let result = probe();
        if result.is_ok() || late {
            return result;
        }
        std::thread::sleep(pause(begin.elapsed(), limit));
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
