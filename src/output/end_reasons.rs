//! The sentences that say why a run has ended. Pure.
//!
//! The history stores them, and every version takes the key out again when it shows them. So the
//! words around the key are part of the stored format.

use std::time::Duration;

use crate::job::outcome::Outcome;
use crate::lease::Loss;
use crate::lock::Key;
use crate::masking::without_passwords;
use crate::script::verdict::{FailedStep, Failure};
use crate::system::processes::Ended;

const STEP_FAILED: &str = " failed: its step ";
const EXITED_WITH: &str = " exited with ";
const NOT_REDIRECTED: &str = " was not started, because a redirection failed";

/// Explains an outcome that the exit status alone does not.
pub(crate) fn explain_outcome(key: &Key, timeout: Duration, outcome: &Outcome) -> Option<String> {
    Some(match outcome {
        Outcome::Ended(_) | Outcome::Interrupted(_) => return None,
        Outcome::Lost(Loss::Revoked(revocation), ended) => {
            format!(
                "\"{key}\" was {revocation}; the job {}",
                describe_stop(ended)
            )
        }
        Outcome::Lost(loss, ended) => {
            format!(
                "\"{key}\" was lost: {loss}; the job {}",
                describe_stop(ended)
            )
        }
        Outcome::Timeout(ended) => format!(
            "the job under \"{key}\" took longer than {} and was stopped: {ended}",
            humantime::format_duration(timeout)
        ),
        // The text names the program. If the user has quoted the whole command line, that name may
        // contain a password.
        Outcome::NotStarted(fault) => without_passwords(&fault.text),
        Outcome::Unseen => format!("the job under \"{key}\" ended, but its exit status is unknown"),
        Outcome::Unproven(why) => {
            format!("the lease on \"{key}\" could not be confirmed, so no job was started: {why}")
        }
    })
}

fn describe_stop(ended: &Option<Ended>) -> String {
    match ended {
        Some(ended) => format!("was stopped: {ended}"),
        None => "could not be killed completely".to_owned(),
    }
}

/// Explains why a job that has exited with 0 is no success.
pub(crate) fn explain_cut_short_despite_exit_0(key: &Key) -> String {
    format!("the job under \"{key}\" was told to stop, so it does not count as done")
}

/// Explains why a script that has ended well is no success.
pub(crate) fn explain_failed_step(key: &Key, step: &FailedStep) -> String {
    format!(
        "the job under \"{key}\"{STEP_FAILED}{}",
        describe_step(step)
    )
}

/// Warns of a failed step that does not fail the run.
pub(crate) fn warn_of_failed_step(key: &Key, step: &FailedStep) -> String {
    format!(
        "warning: the job under \"{key}\" counts as done, but its step {}; \
         check whether it has left work undone",
        describe_step(step)
    )
}

fn describe_step(step: &FailedStep) -> String {
    let name = without_passwords(&step.name);
    match step.failure {
        Failure::Exited(status) => format!("{name}{EXITED_WITH}{status}"),
        Failure::Redirection => format!("{name}{NOT_REDIRECTED}"),
    }
}

/// Returns the step that a stored reason blames, if [`explain_failed_step`] has written it.
pub(crate) fn failed_step_in(reason: &str, key: &Key) -> Option<FailedStep> {
    let step = reason.strip_prefix(&format!("the job under \"{key}\"{STEP_FAILED}"))?;
    let (name, failure) = match step.strip_suffix(NOT_REDIRECTED) {
        Some(name) => (name, Failure::Redirection),
        None => {
            let (name, status) = step.rsplit_once(EXITED_WITH)?;
            (name, Failure::Exited(status.parse().ok()?))
        }
    };
    Some(FailedStep {
        name: name.to_owned(),
        failure,
    })
}

/// Returns a stored reason for a place that shows the key next to it.
pub(crate) fn without_key(reason: &str, key: &Key) -> String {
    let text = reason
        .replace(&format!(" under \"{key}\""), "")
        .replace(&format!(" on \"{key}\""), "");
    let bare = text.strip_prefix(&format!("\"{key}\" was "));
    bare.unwrap_or(&text).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_can_be_taken_out_of_each_form_of_reason() {
        let key = Key::from_store("report".to_owned());
        let of =
            |outcome| explain_outcome(&key, Duration::from_secs(60), &outcome).expect("a reason");

        for (reason, beginning) in [
            (of(Outcome::Lost(Loss::Late(None), None)), "lost: "),
            (of(Outcome::Timeout(Ended::Exited(1))), "the job took "),
            (of(Outcome::Unseen), "the job ended, "),
            (of(Outcome::Unproven(String::new())), "the lease could not "),
            (
                explain_cut_short_despite_exit_0(&key),
                "the job was told to stop, ",
            ),
        ] {
            assert!(reason.contains("\"report\""), "{reason}");
            let shown = without_key(&reason, &key);
            assert!(shown.starts_with(beginning), "{shown}");
        }
    }
}
