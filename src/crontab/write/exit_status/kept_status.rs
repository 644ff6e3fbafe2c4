//! Whether a status that a script keeps in a variable becomes the status of its shell.

use super::exit::{decides_status, is_exit};
use super::variables::{StatusVariables, TracedStep};
use crate::crontab::read::shell::ShellToken;

impl StatusVariables {
    /// Returns whether the `later` commands exit with one of them, or with the result of a test of one.
    pub(super) fn decide_status_of(&self, later: &[&[ShellToken]]) -> bool {
        let steps = self.clone().trace(later);
        let mut last_decisions = steps.iter().rev().take_while(|it| decides_status(&it.step));
        last_decisions.any(|it| it.uses_status) || ends_in_failure_of_job(&steps)
    }
}

/// Returns whether a step fails because the job has, and nothing runs after that.
fn ends_in_failure_of_job(steps: &[TracedStep]) -> bool {
    let first_test = steps.iter().position(TracedStep::tests_status);
    let last_after_failure = steps.iter().rposition(|it| !it.needs_success);
    steps.iter().enumerate().any(|(at, traced)| {
        // The `exit` in `cd DIR || exit 1` has another cause.
        let depends_on_test = first_test.is_some_and(|test| test < at)
            && (steps[at - 1].step.operator_after != "||" || steps[at - 1].tests_status());
        let ends_script = (is_exit(&traced.step) && !traced.is_in_subshell)
            || at + 1 == steps.len()
            || (traced.step.operator_after == "&&" && last_after_failure <= Some(at));
        traced.may_fail_on_purpose() && (traced.uses_status || depends_on_test) && ends_script
    })
}
