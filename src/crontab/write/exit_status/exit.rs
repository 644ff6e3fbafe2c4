//! The steps with which a script chooses its status: `exit`, and tests.

use crate::crontab::read::steps::ShellStep;

pub(super) const TESTS: &str = "test [ [[";

pub(super) fn is_exit(step: &ShellStep) -> bool {
    step.is_one_of("exit")
}

/// A bare `exit`, like `exit $?`, only passes on the status of the command before it.
pub(super) fn is_exit_with_chosen_status(step: &ShellStep) -> bool {
    is_exit(step) && step.arguments().any(|word| word != "$?")
}

pub(super) fn decides_status(step: &ShellStep) -> bool {
    step.is_one_of(TESTS) || is_exit_with_chosen_status(step)
}
