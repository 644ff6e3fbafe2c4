//! Whether another start has already begun the job for a due time, and what became of that run.

use super::due::Due;
use super::job::ScheduledJob;
use crate::records::journal::{Missed, RunRecord};

/// The statuses of a command that cannot be executed, or is not found.
const NOT_EXECUTED: [Option<u8>; 2] = [Some(126), Some(127)];

impl ScheduledJob {
    /// Returns the host on which another start has begun the job for this due time, if one has.
    pub(in crate::schedule) fn earlier_run(&self, due: &Due) -> Option<&str> {
        let mut begun = self.repeats.begun.iter().rev();
        if let Some(run) = begun.find(|run| due.is_covered_by(run.stamp, self.now)) {
            return (run.start != due.identity.id).then_some(&run.host);
        }
        // A line without `--at-most-once` leaves only the journal and the note.
        if let Some(run) = self.last_run_of_others(due) {
            return Some(&run.job.host);
        }
        let record = self.journal.record(due);
        let has_failed = self.note_covers(due) && self.note.failures > 0;
        let was_interrupted = record.is_some_and(|record| record.deaths > 0);
        (has_failed || was_interrupted).then_some("another host")
    }

    /// Returns the last run for a due time, if it was interrupted. Only a start that has the lock
    /// can tell that from a run in progress.
    pub(in crate::schedule) fn interrupted_run(&self, due: &Due) -> Option<&RunRecord> {
        // Earlier versions record an interruption as an end that has used up no try.
        let run = self.last_run_of_others(due)?;
        (!run.ended || run.token == self.repeats.stopped || self.has_ended_without_result(run))
            .then_some(run)
    }

    /// Returns the host on which the job was started for the latest due time, if that was with
    /// `--at-most-once` and it has not succeeded.
    pub(crate) fn host_of_only_run(&self) -> Option<&str> {
        let run = self.repeats.begun.last()?;
        let latest = self.calendar.as_ref()?.last(self.now);
        let due = Due::starting_at(self.every(), latest.taken_as_host_time());
        (due.matches(run.stamp) && !self.has_recorded_success(&due)).then_some(&run.host)
    }

    /// Returns the same for the due times of a gap.
    pub(crate) fn host_of_only_run_in(&self, gap: Missed) -> Option<&str> {
        let mut begun = self.repeats.begun.iter();
        let run = begun
            .rfind(|run| (gap.first..=gap.last).contains(&run.stamp.at.taken_as_store_time()))?;
        Some(&run.host)
    }

    /// Returns whether the last run that has recorded its end was interrupted.
    pub(crate) fn was_interrupted(&self) -> bool {
        let run = self.journal.run.as_ref();
        run.is_some_and(|run| run.token == self.note.token && !run.ended)
    }

    /// Returns the last run for a due time, unless it is the start's own or had no job.
    fn last_run_of_others(&self, due: &Due) -> Option<&RunRecord> {
        let run = self.journal.run_for(due)?;
        let was_not_executed =
            self.has_ended_without_result(run) && NOT_EXECUTED.contains(&self.note.exit);
        let had_job = run.token != self.repeats.unstarted && !was_not_executed;
        (had_job && !run.is_run_of(due)).then_some(run)
    }

    fn has_ended_without_result(&self, run: &RunRecord) -> bool {
        let note = &self.note;
        run.ended && note.token == run.token && !note.attended && !note.done && note.failures == 0
    }
}
