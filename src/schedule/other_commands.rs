//! Finds the due times for which only another command under the job's key has succeeded.
//!
//! Any success under the key counts for the job, because it may be a manual rerun. Only the history
//! shows which command succeeded.

use super::decision::job::ScheduledJob;
use super::state::ScheduleState;
use crate::lock::{Claimant, Entry};
use crate::records::journal::Missed;
use crate::system::moment::StoreTime;

impl ScheduledJob {
    /// Returns whether the job has had a scheduled run. A declaration does not record the command.
    pub(crate) fn has_known_command(&self) -> bool {
        self.records.last_run().is_some()
    }

    /// Returns whether a command differs from that of the last scheduled run, or there has been no such run.
    pub(crate) fn is_other_command(&self, who: &Claimant) -> bool {
        let last_run = self.records.last_run();
        last_run.is_none_or(|run| !run.job.is_command_of(who))
    }

    /// Returns whether an entry of the history is a success of the job itself, or a resolution.
    pub(crate) fn is_own_success_or_resolution(&self, entry: &Entry) -> bool {
        // Versions before 0.2.1 record no beginning, so any of their runs may be the job's.
        let may_be_job =
            entry.grant.owner.predates_grace_option() || !self.is_other_command(&entry.claimant);
        (entry.succeeded() && may_be_job) || entry.resolution_reason().is_some()
    }
}

impl ScheduleState {
    /// Returns the moment up to which scheduled runs, gaps, edits and maintenance account for all
    /// due times. Returns `None` if the job has never succeeded, or has been resolved since.
    pub(crate) fn due_times_accounted_until(&self) -> Option<StoreTime> {
        let records = &self.job.records;
        if records.last_success.is_none() || records.resolution.is_some() {
            return None;
        }

        let own_success = match records.last_scheduled_success_due() {
            Some(due) => Some(due + records.last_duration().unwrap_or_default()),
            None => records.last_run().map(|run| run.due.just_before()),
        };
        let moments = [
            own_success.map(|at| at.taken_as_store_time()),
            self.overrun().map(|overrun| overrun.ended),
            self.last_gap().map(|gap| gap.last),
            records.declared_since(),
            self.end_of_maintenance(),
        ];
        moments.into_iter().flatten().max()
    }

    /// Returns the due times after a `moment` that would be overdue without the last success.
    pub(crate) fn due_times_hidden_by_last_success(&self, moment: StoreTime) -> Option<Missed> {
        let job = &self.job;
        let first = job.next_due(moment);
        let end = job.done_or_created_at().min(job.now - job.grace(first));
        Missed::from_range(first, end, &job.every())
    }
}
