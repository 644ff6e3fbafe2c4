//! Runs that have more than one correct outcome.

use std::os::unix::process::ExitStatusExt as _;
use std::time::Duration;

use super::dblock::Output;
use super::wait;

/// Returns the status as a shell shows it: 128 + n for signal n.
#[track_caller]
pub(crate) fn status(output: &Output) -> i32 {
    let status = output.exit_status();
    let by_signal = status.signal().map(|signal| 128 + signal);
    status.code().or(by_signal).expect("the process has ended")
}

/// Repeats `call` while the store does not answer in time, and returns the first other outcome,
/// right or wrong.
///
/// This is for a server that is still starting, or a lease so short that a busy machine can miss
/// it. A grant that came too late keeps the key until it expires, so 75 is repeated as well as 69.
#[track_caller]
pub(crate) fn once_answered(limit: Duration, mut call: impl FnMut() -> Output) -> Output {
    wait::within(limit, "the store to answer in time", || {
        let output = call();
        match status(&output) {
            69 | 75 => Err(output.stderr),
            _ => Ok(output),
        }
    })
}
