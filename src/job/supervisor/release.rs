//! The release at the end of a run: how long to retry it, and what to say if it fails. Pure.

use super::{Action, FAILURES_BEFORE_NOTE, Note, RunPhase, Supervisor};
use crate::job::outcome::Outcome;
use crate::lease::Loss;
use crate::lease::hold::ReleaseReason;
use crate::store::End;
use crate::system::clock::Tick;

impl Supervisor {
    /// The job is over: releases the lease.
    pub(super) fn begin_release(&mut self, outcome: Outcome, now: Tick) {
        let is_lost = match outcome {
            // A revoked lease is released as after a normal end, because somebody waits for it.
            Outcome::Lost(Loss::Revoked(_), _) => false,
            Outcome::Lost(..) => true,
            _ => false,
        };
        let end = match outcome.end() {
            End::Finished { .. } => End::Finished {
                succeeded: self.is_success(&outcome),
            },
            End::Dropped => End::Dropped,
        };
        let reason = if is_lost {
            ReleaseReason::AfterLoss
        } else {
            ReleaseReason::Voluntary
        };
        self.lease.begin_release(end, reason, now);

        if self.would_rerun_without_release(&outcome) {
            self.lease.retry_release_until(self.lease.expires_at());
        } else if self.was_asked_to_stop {
            self.lease.hurry_release();
        }
        self.phase = RunPhase::Over(outcome);

        if let Some(deadline) = self.deadline_to_record_success() {
            self.lease.retry_release_until(deadline);
        }
    }

    /// Gives the release up, or tells the user why dblock has not exited after the success of a scheduled job.
    pub(super) fn on_failed_release(
        &mut self,
        error: String,
        now: Tick,
        actions: &mut Vec<Action>,
    ) {
        // The enclosing job has to end while it has its lease, or its success would not count.
        if self.is_enclosing_lease_at_risk && !self.plan.runs_once {
            self.lease.give_up_release(now);
        }

        let Some(deadline) = self.deadline_to_record_success() else {
            return;
        };

        self.failures_to_record = self.failures_to_record.saturating_add(1);
        if self.lease.is_over() {
            return;
        }

        let left = deadline - now;
        if self.failures_to_record == FAILURES_BEFORE_NOTE {
            actions.push(Action::Say(Note::StillRecording(error.clone(), left)));
        }
        if now >= self.lease.expires_at() && !self.has_outlived_lease {
            self.has_outlived_lease = true;
            actions.push(Action::Say(Note::RecordingAfterExpiry(error, left)));
        }
    }

    /// If a scheduled job has succeeded, returns until when to try to record that: for as long as a
    /// standby could run it again. That may be hours, so it does not apply once dblock has to stop.
    fn deadline_to_record_success(&self) -> Option<Tick> {
        if !self.is_success(self.outcome()?) || self.was_asked_to_stop {
            return None;
        }
        Some(self.standbys_wait_until?.max(self.lease.expires_at()))
    }

    /// Returns whether the job would be repeated if the release did not arrive.
    fn would_rerun_without_release(&self, outcome: &Outcome) -> bool {
        self.plan.runs_once && self.is_success(outcome)
    }

    fn is_success(&self, outcome: &Outcome) -> bool {
        self.plan.accepted.is_success(outcome) && !self.was_cut_short()
    }

    /// Tells the user if the release found the lease taken, has failed, or is not confirmed.
    pub(super) fn warn_about_release(
        &mut self,
        outcome: &Outcome,
        now: Tick,
        actions: &mut Vec<Action>,
    ) {
        let left = self.lease.expires_at() - now;
        if let Some(Loss::Taken(_)) = self.lease.check_for_loss(now) {
            // The guard saw the job end within the lease. Once the lease has run out, a missing
            // row only means that the next holder has taken over.
            if now < self.lease.kill_at() {
                actions.push(Action::Say(Note::LostBefore));
            }
        } else if let Some(why) = self.lease.release_error()
            && (!left.is_zero() || self.would_rerun_without_release(outcome))
        {
            actions.push(Action::Say(Note::NotReleased(why.to_string(), left)));
        } else if let Some(why) = self.lease.replication_error() {
            actions.push(Action::Say(Note::Unconfirmed(why.to_string())));
        }
    }
}
