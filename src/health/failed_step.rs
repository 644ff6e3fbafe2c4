//! What a diagnosis says about a run that has failed because of one step of its script.

use super::diagnosis::{FollowUp, NextStep};
use crate::lock::Entry;
use crate::output::end_reasons::failed_step_in;
use crate::output::text::sanitize;
use crate::script::verdict::{FailedStep, Failure, can_be_accepted, has_only_skipped_work};

fn failed_step(run: &Entry) -> Option<FailedStep> {
    failed_step_in(run.reason.as_deref()?, &run.grant.key)
}

/// Returns how the run has ended, for a headline.
pub(super) fn describe(run: &Entry) -> Option<String> {
    let FailedStep { name, failure } = failed_step(run)?;
    Some(match failure {
        Failure::Exited(status) => format!("its step {name} exited with {status}"),
        Failure::Redirection => format!("a redirection of its step {name} failed"),
    })
}

/// Returns how to keep such a failure from counting.
pub(super) fn way_to_accept(run: &Entry) -> Option<FollowUp> {
    let FailedStep { name, failure } = failed_step(run)?;
    // The status itself is harmless, but accepting it would leave the work undone.
    if matches!(failure, Failure::Exited(status) if has_only_skipped_work(&name, status)) {
        return None;
    }

    let command = &run.claimant.command;
    let mut ways = Vec::new();
    if !may_have_condition(command) {
        let mut waiver = format!("append '|| true' to the pipeline that has {name}");
        // In `cd DIR || true && find -delete`, the deletion would no longer depend on the `cd`.
        if command.contains("&&") {
            waiver += ", but after everything that '&&' joins to it";
        }
        ways.push(waiver);
    }
    if let Failure::Exited(status) = failure
        && can_be_accepted(&name, status, command)
    {
        ways.push(format!("add --success-exit {status}"));
    }
    if ways.is_empty() {
        return None;
    }

    let step = NextStep::Sentence(sanitize(&ways.join(", or ")));
    Some(FollowUp::new(
        "harmless?",
        "if that failure is harmless",
        step,
    ))
}

/// Returns whether a stored command may test a status. `|| true` would then turn every answer into
/// yes, so that a loop no longer waits, or a dump runs on a replica.
fn may_have_condition(command: &str) -> bool {
    let is_truncated = command.ends_with('…');
    let reads_status = command.contains("$?") || command.contains("${?");
    let has_keyword = command
        .split(|c: char| c.is_whitespace() || "'\"`;&|()".contains(c))
        .any(|word| matches!(word, "if" | "until" | "while"));
    is_truncated || reads_status || has_keyword
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::fit_to_column;

    #[test]
    fn a_condition_is_found_or_assumed_where_the_command_is_cut_off() {
        for (script, expected) in [
            ("if a | b; then c; fi", true),
            ("a;until b | c; do :; done", true),
            ("a\nwhile ! b | c; do :; done", true),
            ("a >f; [ $? = 0 ] && b", true),
            (&"a; ".repeat(100), true),
            ("dd if=disk | notify --if-changed", false),
        ] {
            let command = fit_to_column(&format!("sh -c '{script}'"));
            assert_eq!(may_have_condition(&command), expected, "{script}");
        }
    }
}
