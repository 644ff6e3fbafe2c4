//! Runs that have more than one correct outcome.

use std::os::unix::process::ExitStatusExt as _;

use super::dblock::Output;

/// Returns the status as a shell shows it: 128 + n for signal n.
#[track_caller]
pub(crate) fn status(output: &Output) -> i32 {
    let status = output.exit_status();
    let by_signal = status.signal().map(|signal| 128 + signal);
    status.code().or(by_signal).expect("the process has ended")
}
