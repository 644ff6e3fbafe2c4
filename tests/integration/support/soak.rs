//! The length, the end and the reports of long runs. `tests/soak` sets the length with
//! `DBLOCK_TEST_SECONDS`.

use std::env;
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Returns the requested length, in whole seconds.
#[track_caller]
pub(crate) fn seconds() -> Option<Duration> {
    let text = env::var("DBLOCK_TEST_SECONDS").ok()?;
    let seconds = text.parse().expect("DBLOCK_TEST_SECONDS is a number");
    Some(Duration::from_secs(seconds))
}

/// Tells a test's threads to stop when it is dropped, even if the test fails.
pub(crate) struct Over<'a>(pub(crate) &'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Prints a measurement, but only in a long run.
pub(crate) fn report(text: &str) {
    if seconds().is_some() {
        writeln!(std::io::stderr(), "{text}").ok();
    }
}
