//! Whether another start has already begun the job for a due time, and whether that run was interrupted.
//! The readings of an interruption differ:
//!
//! | reading | looks at | counts a [`RunEnd`] that is |
//! |---|---|---|
//! | `run_to_take_over` | the last run for a start's due time, if it had a job | `Unrecorded`, `Interrupted`, `Stopped` |
//! | `runs_without_result` | all runs for a start's due time | `Unrecorded`, `Interrupted` |
//! | `last_run_has_no_result` | the last run for any due time | `Unrecorded`, `Interrupted` |
//! | `has_recorded_interruption` | the last run for any due time | `Interrupted` |

use super::due::Due;
use super::job::ScheduledJob;
use crate::records::journal::{DueRecord, Missed};
use crate::records::{Run, RunEnd};

impl ScheduledJob {
    /// Only a start that has the lock may ask, because the run may otherwise be in progress.
    pub(in crate::schedule) fn run_to_take_over(&self, due: &Due) -> Option<Run> {
        let run = self.last_run_of_others(due)?;
        (run.had_job && run.end != RunEnd::Finished).then_some(run)
    }

    /// Includes a run in progress, but not the start's own.
    pub(in crate::schedule) fn runs_without_result(&self, due: &Due) -> u16 {
        let record = self.records.record(due);
        let earlier = record.map_or(0, DueRecord::earlier_interruptions);
        let last = self.last_run_of_others(due);
        earlier.saturating_add(last.is_some_and(|run| !run.end.is_closed()).into())
    }

    /// Includes a run in progress.
    pub(in crate::schedule) fn last_run_has_no_result(&self) -> bool {
        self.records
            .last_run()
            .is_some_and(|run| !run.end.is_closed())
    }

    /// Leaves out a run whose host has died, unless `--at-most-once` has kept a later start from taking over.
    pub(crate) fn has_recorded_interruption(&self) -> bool {
        self.records
            .last_run()
            .is_some_and(|run| run.end == RunEnd::Interrupted)
    }

    /// Returns the host on which another start has begun the job for this due time, if one has.
    pub(in crate::schedule) fn earlier_run(&self, due: &Due) -> Option<String> {
        let mut begun = self.records.only_runs().iter();
        if let Some(run) = begun.rfind(|run| due.is_covered_by(run.stamp, self.now)) {
            return (run.start != due.identity.id).then(|| run.host.clone());
        }
        // The run may have come from a line without `--at-most-once`.
        if let Some(run) = self.last_run_of_others(due).filter(|run| run.had_job) {
            return Some(run.job.host);
        }
        let record = self.records.record(due);
        let has_failed = self.tried(due).is_some_and(|tried| tried.failures > 0);
        let was_interrupted = record.is_some_and(|record| record.earlier_interruptions() > 0);
        (has_failed || was_interrupted).then(|| "another host".to_owned())
    }

    /// Returns the host on which the job was started for the latest due time, if that was with
    /// `--at-most-once` and the job has not succeeded.
    pub(crate) fn host_of_only_run(&self) -> Option<&str> {
        let run = self.records.only_runs().last()?;
        let latest = self.calendar.as_ref()?.last(self.now);
        let due = Due::starting_at(self.every(), latest.taken_as_host_time());
        (due.matches(run.stamp) && !self.has_recorded_success(&due)).then_some(&run.host)
    }

    /// Returns the same for the due times of a gap.
    pub(crate) fn host_of_only_run_in(&self, gap: Missed) -> Option<&str> {
        let mut begun = self.records.only_runs().iter();
        let run = begun
            .rfind(|run| (gap.first..=gap.last).contains(&run.stamp.at.taken_as_store_time()))?;
        Some(&run.host)
    }

    /// Returns the last run for a due time, unless the start has begun it in a call that is repeated.
    fn last_run_of_others(&self, due: &Due) -> Option<Run> {
        let is_own = |run: &Run| run.started == due.started && run.job == due.identity.job;
        self.records.run_for(due).filter(|run| !is_own(run))
    }
}
