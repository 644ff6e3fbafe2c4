//! Finds a job that is the condition of `if` or of a loop. Its failure then only chooses a branch.

use super::dry_run::{Rounds, failure_counts};
use super::settled::ignores_failure_at;
use super::work::{may_be_job, role_without_condition};
use crate::crontab::judge::roles::{Role, is_test, reports};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, all_steps, is_among};
use crate::crontab::read::syntax::AndOr;

/// Returns whether a command is an `if`, or a loop that may give up, whose condition is the job. Nothing but
/// messages and pauses depend on that.
pub(super) fn reports_on_job(command: &[ShellToken]) -> bool {
    let steps = all_steps(command);
    let Some((condition, rest)) = steps.split_first() else {
        return false;
    };
    let may_succeed_without_job = match &*command[0].text {
        // `(( … ))` is a test.
        "if" => !command.iter().skip(1).take(2).all(|it| it.is(&["("])),
        "until" | "while" => rest.iter().any(is_test),
        _ => false,
    };
    // After `if ! JOB`, `$?` is 0. So only a dry run shows what `exit $s` returns.
    let exits_with_variable =
        |step: &ShellStep| command[0].text == "if" && step.arguments().any(|it| it.contains('$'));
    let settles_status =
        |step: &ShellStep| step.is_one_of("exit false") && !exits_with_variable(step);
    may_succeed_without_job
        && role_without_condition(condition) > Role::Ping
        && (rest.iter()).all(|step| reports(step) && !settles_status(step))
}

/// Returns such an `if` from anywhere in a script, unless a variable keeps the failure.
pub(super) fn report_within<'t>(
    script: &'t [ShellToken],
    list: &[AndOr<'_>],
) -> Option<&'t [ShellToken]> {
    reports_in(script).find(|report| {
        !ignores_failure_at(list, report[0].span.start)
            && !failure_counts(list, &report[1..], Rounds::First)
    })
}

/// Returns whether a command has such an `if`, and a variable takes the failure to the end of the `script`.
pub(super) fn keeps_failure_of_condition(command: &AndOr<'_>, script: &[AndOr<'_>]) -> bool {
    reports_in(command.tokens).any(|report| failure_counts(script, &report[1..], Rounds::All))
}

fn reports_in(script: &[ShellToken]) -> impl Iterator<Item = &[ShellToken]> {
    let starts = (0..script.len()).filter(|at| script[*at].text == "if");
    let conditions = starts.filter_map(|start| {
        let (before, command) = script.split_at(start);
        if command.get(1)?.text == "!" {
            branch_for_failure(command)
        } else {
            // Beside other work, the condition may be a check.
            Some(command).filter(|_| !all_steps(before).iter().any(may_be_job))
        }
    });
    conditions.filter(|command| reports_on_job(command))
}

/// Returns the beginning of `if ! JOB; then …` with its first branch, unless that skips the rest of a round.
fn branch_for_failure(command: &[ShellToken]) -> Option<&[ShellToken]> {
    let end = (command.iter()).position(|word| is_among("elif else fi", &word.text))?;
    let is_guard = all_steps(&command[..end])
        .iter()
        .any(|step| step.is_one_of("break continue"));
    (!is_guard).then_some(&command[..end])
}

/// Returns whether a command has nothing to do but its requests, so that these are no pings.
pub(super) fn has_only_requests(command: &[ShellStep]) -> bool {
    !command.iter().any(may_be_job)
}
