//! What a run counts as. The history, the report, the hook and the exit status all follow it.

use nix::libc;

use super::spec::RunSpec;
use crate::commands::local::daily_mail::{MailRole, REMARK};
use crate::exit::{Exit, Status};
use crate::job::outcome::{Outcome, Unstarted};
use crate::job::supervisor::Supervisor;
use crate::lock::{Claimant, Ending, Entry, Grant, Key, Kind, fit_to_column};
use crate::output::{Console, ErrorMessage, end_reasons};
use crate::problem::Problem;
use crate::records::Condition;
use crate::schedule::JobEndCause;
use crate::script::verdict::{Failure, HiddenFailure};

#[derive(Clone)]
pub(crate) struct RunResult {
    pub(super) ending: Ending,
    pub(super) exit: Exit,
    pub(super) succeeded: bool,
    /// What the exit status alone does not explain.
    pub(super) reason: Option<String>,
    /// The end of `reason`, if that says what to do.
    advice: String,
    /// The number of the signal with which somebody has stopped the job.
    pub(super) stop_signal: Option<i32>,
    pub(super) end_cause: JobEndCause,
    /// Whether `--success-exit` names the job's status.
    has_accepted_status: bool,
    /// Whether the status is that of a step, and not of the job's script.
    is_from_step: bool,
    /// About a failed step that does not fail the run.
    warning: Option<String>,
}

impl RunResult {
    pub(super) fn new(spec: &RunSpec, outcome: &Outcome, machine: &Supervisor) -> Self {
        let mut result = Self::from_job_outcome(spec, outcome, machine);
        // Every caller of `--once` must get the same answer to whether the job is done.
        if spec.claim.condition == Some(Condition::Once) {
            if result.succeeded {
                result.exit = Exit::SUCCESS;
            } else if result.exit.status() == Some(0) {
                result.exit = Status::Busy.into();
            }
        }
        result
    }

    fn from_job_outcome(spec: &RunSpec, outcome: &Outcome, machine: &Supervisor) -> Self {
        let stop_signal = match outcome {
            Outcome::Ended(_) => machine.stop_signal(),
            // Any other outcome has a cause of its own, such as `--timeout`.
            _ => None,
        };
        let mut result = Self {
            ending: outcome.ending(),
            exit: Exit::after(outcome),
            succeeded: spec.plan.accepted.is_success(outcome),
            reason: spec.why_ended(outcome),
            advice: spec.advice(outcome),
            stop_signal,
            end_cause: end_cause(outcome, stop_signal),
            has_accepted_status: spec.plan.accepted.contains(outcome),
            is_from_step: false,
            warning: None,
        };

        if result.succeeded && machine.was_cut_short() {
            result.ending = Ending::Interrupted;
            result.succeeded = false;
            result.end_cause = JobEndCause::Interrupted;
            result.reason = Some(end_reasons::explain_cut_short_despite_exit_0(
                &spec.claim.key,
            ));
        }
        result
    }

    /// Turns the success of a script into the failure that it has hidden, or only adds a warning.
    pub(super) fn with_failed_step(self, key: &Key, hidden: &HiddenFailure) -> Self {
        let step = &hidden.step;
        if hidden.only_warns {
            return Self {
                warning: Some(end_reasons::warn_of_failed_step(key, step)),
                ..self
            };
        }

        let status = match step.failure {
            Failure::Exited(status) => status,
            Failure::Redirection => 1,
        };
        Self {
            exit: Exit::Code(status),
            succeeded: false,
            reason: Some(end_reasons::explain_failed_step(key, step)),
            is_from_step: true,
            ..self
        }
    }

    /// Adds a loss of output. The job could not see that its writes failed, so dblock fails in its
    /// place.
    pub(super) fn with_output_loss(&self, loss: Option<String>) -> Self {
        let exited_with_zero = self.exit.status() == Some(0);
        let looks_successful = self.succeeded || exited_with_zero;

        let mut result = self.clone();
        if loss.is_some() && looks_successful {
            result.succeeded = false;
            result.reason = loss;
            if exited_with_zero {
                result.exit = Status::Internal.into();
            }
        }
        result
    }

    /// Returns the run's entry for the history, without its times.
    pub(super) fn history_entry(&self, grant: Grant, claimant: Claimant) -> Entry {
        // Only `ACCEPTED` shows that a status other than 0 is a success, so nothing may displace it.
        let warning = self
            .warning
            .as_deref()
            .filter(|_| self.exit.status() == Some(0));
        let is_accepted = self.succeeded && self.has_accepted_status;

        Entry {
            status: self.exit.status(),
            signal: self.exit.signal(),
            reason: if is_accepted && warning.is_none() {
                Some(Entry::ACCEPTED.to_owned())
            } else {
                self.reason.as_deref().or(warning).map(fit_to_column)
            },
            ..Entry::new(grant, Kind::Run, claimant, self.ending)
        }
    }

    pub(super) fn print(&self, outcome: &Outcome, role: Option<MailRole>, console: Console) {
        if let Some(warning) = &self.warning {
            console.warn(warning);
        }

        let Some(reason) = &self.reason else { return };
        match (outcome, role) {
            _ if self.is_from_step => console.warn(reason),
            // Not worth a mail from cron: the next host runs the job, or the alarm sounds.
            (Outcome::Ended(_), _) => console.advise(reason),
            // Only "command not found" gets a hint here: other launch errors state their cause.
            (Outcome::NotStarted(fault), None) if fault.kind == Unstarted::NotFound => {
                let hint = "check the command's name and path";
                console.error(
                    &ErrorMessage::new(Problem::ending_in(reason, &self.advice))
                        .or_hint(hint.to_owned()),
                );
            }
            (Outcome::NotStarted(_), None) => console.error(&ErrorMessage::new(reason)),
            (Outcome::Lost(..), None) => {
                let hint = "check how far the job got before you run it again";
                console.error(&ErrorMessage::new(reason).or_hint(hint.to_owned()));
            }
            (_, None) => console.warn(reason),
            (_, Some(MailRole::Reports)) => console.warn(&format_args!("{reason}; {REMARK}")),
            (_, Some(MailRole::StaysSilent)) => console.report_waiting(reason),
        }
    }

    pub(super) fn was_interrupted(&self) -> bool {
        self.stop_signal.is_some() || self.ending.is_interruption()
    }
}

fn end_cause(outcome: &Outcome, stop_signal: Option<i32>) -> JobEndCause {
    match outcome {
        Outcome::NotStarted(_) | Outcome::Interrupted(_) | Outcome::Unproven(_) => {
            JobEndCause::NeverBegan
        }
        Outcome::Lost(..) => JobEndCause::Interrupted,
        Outcome::Ended(_) if matches!(stop_signal, Some(libc::SIGTERM | libc::SIGHUP)) => {
            JobEndCause::Interrupted
        }
        Outcome::Ended(_) if stop_signal.is_some() => JobEndCause::Cancelled,
        Outcome::Ended(_) | Outcome::Timeout(_) | Outcome::Unseen => JobEndCause::Finished,
    }
}
