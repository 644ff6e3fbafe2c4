//! A new `--at-most-once` job skips a due time from before its declaration, because plain cron may have run
//! it. If it has not, that run is lost, so the due time is recorded as a gap and reported as MISSED.

use super::decision::due::ScheduledStart;
use crate::records::{Job, Missed};

impl Job {
    /// Records the gap only once, although an hourly entry meets the same due time again and again.
    pub(super) fn note_skipped_first_run(&mut self, start: &ScheduledStart) {
        if self.gaps.last.is_none() {
            let due = start.due_at.taken_as_store_time();
            self.gaps.add(Missed::single(due));
        }
    }

    /// Drops the gap if `start` makes up the skipped run. Should that run fail, its failure is reported instead.
    pub(super) fn make_up_skipped_first_run(&mut self, start: &ScheduledStart) {
        let due = start.due_at.taken_as_store_time();
        if let Some(gap) = self.gaps.last
            && gap.last == due
            && self.is_skipped_first_run(gap)
        {
            self.gaps.last = None;
        }
    }

    /// Returns whether a gap is the due time that was skipped because the job was declared after it.
    pub(crate) fn is_skipped_first_run(&self, gap: Missed) -> bool {
        let precedes_declaration = Some(gap.last) < self.times.declared_since();
        // A success can leave a gap too, which precedes the declaration of a later edit.
        let may_be_ordinary = self.has_success_or_resolution() && self.times.edited_at().is_some();
        self.is_at_most_once() && gap.total == 1 && precedes_declaration && !may_be_ordinary
    }
}
