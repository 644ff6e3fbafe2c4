//! How long tests take, and what they tell, when they are run for long:
//! `DBLOCK_TEST_SECONDS` says so, and `tests/soak` sets it.

use std::env;
use std::io::Write as _;
use std::time::Duration;

/// Returns the time that was asked for, in whole seconds.
#[track_caller]
pub(crate) fn seconds() -> Option<Duration> {
    let text = env::var("DBLOCK_TEST_SECONDS").ok()?;
    let seconds = text.parse().expect("DBLOCK_TEST_SECONDS is a number");
    Some(Duration::from_secs(seconds))
}

/// Tells what was measured to those who run a test for long.
pub(crate) fn report(text: &str) {
    if seconds().is_some() {
        writeln!(std::io::stderr(), "{text}").ok();
    }
}
