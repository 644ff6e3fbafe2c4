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

    let mut advice = format!("append '|| true' to the pipeline that has {name}");
    // In `cd DIR || true && find -delete`, the deletion would no longer depend on the `cd`.
    if run.claimant.command.contains("&&") {
        advice += ", but after everything that '&&' joins to it";
    }
    if let Failure::Exited(status) = failure
        && can_be_accepted(&name, status, &run.claimant.command)
    {
        advice += &format!(", or add --success-exit {status}");
    }

    let step = NextStep::Sentence(sanitize(&advice));
    Some(FollowUp::new(
        "harmless?",
        "if that failure is harmless",
        step,
    ))
}
