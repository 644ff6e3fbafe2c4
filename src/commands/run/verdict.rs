//! What a run counts as. The history, the report, the hook and the exit status all follow it.

use super::spec::RunSpec;
use crate::exit::{Exit, Status};
use crate::job::outcome::Outcome;
use crate::lock::Ending;
use crate::output;
use crate::records::Condition;

#[derive(Clone)]
pub(super) struct Verdict {
    pub(super) ending: Ending,
    pub(super) exit: Exit,
    pub(super) succeeded: bool,
    /// What the exit status alone does not explain.
    pub(super) reason: Option<String>,
}

impl Verdict {
    pub(super) fn of(spec: &RunSpec, outcome: &Outcome, was_cut_short: bool) -> Self {
        let mut verdict = Self::of_job(spec, outcome, was_cut_short);
        // Every caller of `--once` must get the same answer to whether the job is done.
        if spec.claim.condition == Some(Condition::Once) {
            if verdict.succeeded {
                verdict.exit = Exit::SUCCESS;
            } else if verdict.exit.status() == Some(0) {
                verdict.exit = Status::Busy.into();
            }
        }
        verdict
    }

    fn of_job(spec: &RunSpec, outcome: &Outcome, was_cut_short: bool) -> Self {
        let (key, timeout) = (&spec.claim.key, spec.plan.timeout.unwrap_or_default());
        let plain = Self {
            ending: outcome.ending(),
            exit: Exit::after(outcome),
            succeeded: spec.plan.accepted.is_success(outcome),
            reason: output::why_ended(key, timeout, outcome),
        };
        if !(plain.succeeded && was_cut_short) {
            return plain;
        }
        Self {
            ending: Ending::Interrupted,
            succeeded: false,
            reason: Some(format!(
                "the job under \"{key}\" was told to stop, so it does not count as done"
            )),
            ..plain
        }
    }

    /// Adds a loss of output. The job could not see that its writes failed, so dblock fails in its
    /// place.
    pub(super) fn with_loss(&self, loss: Option<String>) -> Self {
        let is_zero = self.exit.status() == Some(0);
        if loss.is_none() || !(self.succeeded || is_zero) {
            return self.clone();
        }
        Self {
            ending: self.ending,
            exit: if is_zero {
                Status::Internal.into()
            } else {
                self.exit
            },
            succeeded: false,
            reason: loss,
        }
    }
}
