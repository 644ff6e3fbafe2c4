//! Under `--at-most-once`, a job's declared times and those that they have replaced share one run. So a
//! host with an old crontab does not make the job run twice.
//!
//! Whichever time comes first gets the run. The old times are not refused outright, because after a
//! rollback they are the only ones left.

use super::due::{ScheduledStart, distance};
use crate::records::{Job, Stamp};
use crate::system::moment::StoreTime;

/// A run at the job's old times that counts for its new ones, or the other way round.
#[derive(Clone, Debug)]
pub(in crate::schedule) struct SharedRun {
    pub stamp: Stamp,
    pub host: String,
}

impl Job {
    /// Returns the run that has begun for this invocation's due time, under the other line.
    pub(in crate::schedule) fn shared_run(&self, start: &ScheduledStart) -> Option<SharedRun> {
        let recorded = self.runs.at_most_once.iter().map(|run| SharedRun {
            stamp: run.stamp,
            host: run.host.clone(),
        });
        // The old line may lack the option.
        let last = self.last_begun_run().filter(|_| start.obeys_at_most_once());

        recorded
            .chain(last)
            .rfind(|run| self.is_shared_with(run, start))
    }

    /// Like [`Self::shared_run`], if that run has succeeded.
    pub(in crate::schedule) fn shared_success(&self, start: &ScheduledStart) -> Option<SharedRun> {
        let run = self.shared_run(start)?;
        let mut due_times = self.due_times.iter();
        let is_done = due_times.any(|record| record.stamp == run.stamp && record.is_done);
        (is_done && self.done.resolution.is_none()).then_some(run)
    }

    /// Returns the next due time if a move has left no way to rerun the job before then.
    ///
    /// Say the invoices fail on 1 March, and are moved to the 5th. Until then a pasted line is for
    /// 5 February, which shares the success of 1 February.
    pub(crate) fn next_run_if_move_prevents_rerun(&self) -> Option<StoreTime> {
        let pasted = self.start_by_hand()?;
        self.shared_success(&pasted)?;

        let next = ScheduledStart::starting_at(self.every(), pasted.next);
        if self.shared_run(&next).is_some() {
            return None;
        }
        Some(next.due_at.taken_as_store_time())
    }

    fn last_begun_run(&self) -> Option<SharedRun> {
        let run = self.last_run().filter(|run| run.had_job)?;
        let mut due_times = self.due_times.iter();
        let record = due_times.rfind(|record| record.stamp.at == run.due)?;
        Some(SharedRun {
            stamp: record.stamp,
            host: run.job.host,
        })
    }

    fn is_shared_with(&self, run: &SharedRun, start: &ScheduledStart) -> bool {
        let (stamp, own) = (run.stamp, start.stamp());
        let Some(since) = self.times.moves.shared_since([stamp.line, own.line]) else {
            return false;
        };
        // The shorter period counts, or a daily run would cost an hourly line twelve of its own.
        let half_period = stamp.until.since(stamp.at).min(own.until.since(own.at));
        if distance(stamp.at, own.at) > half_period {
            return false;
        }

        // If invoices are moved from the 1st to the 5th on the 6th, a pasted line or a start at boot is for
        // the 5th, when the job was never due.
        if own.at.taken_as_store_time() < since {
            return true;
        }

        // One host that has both lines means to run the job twice.
        let has_both_lines = run.host == start.host() && self.times.moves.updated != Some(stamp.at);
        // A late run may have begun after a declaration that its due time precedes.
        let mut due_times = self.due_times.iter();
        let record = due_times.rfind(|record| record.stamp == stamp);
        let began = record.map_or(stamp.at, |record| record.first_started_at());
        !has_both_lines && began.taken_as_store_time() >= since
    }
}
