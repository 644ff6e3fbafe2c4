//! The schedule's note: how the runs for the last due time have ended.

use super::due::Due;
use super::job::ScheduledJob;
use super::start::Course;
use crate::lock::{Ending, Entry, to_millis};
use crate::records::ScheduleNote;
use crate::records::journal::RunRecord;

impl ScheduledJob {
    /// Returns whether the note is about the due time of a start.
    pub(in crate::schedule) fn note_covers(&self, due: &Due) -> bool {
        // What a fast clock has run ahead of time does not count for a host whose clock is right.
        let wrong_clock = self.journal.clock.as_ref();
        let ran_ahead_of_time = wrong_clock.is_some_and(|clock| clock.token == self.note.token);
        if ran_ahead_of_time && due.admission.skew == 0 {
            return false;
        }
        let noted = self.note.due;
        noted.is_some_and(|stamp| due.is_covered_by(stamp, self.now))
    }

    /// Returns whether the note already has this run or a later one, and can learn nothing from it.
    pub(in crate::schedule) fn is_stale(&self, entry: &Entry, due: &Due) -> bool {
        let is_overtaken = entry.grant.token.0 <= self.note.token && self.note_covers(due);
        // A success counts however late it is reported, if its due time is still open.
        let is_still_open = !self.note.done && self.note.due == Some(due.stamp());
        let settles_due_time = entry.succeeded() && is_still_open;
        is_overtaken && !settles_due_time
    }

    /// Returns the note for the end of the run with this token, without its result.
    fn note_for(&self, token: u64, due: &Due) -> ScheduleNote {
        let mut note = self.note.clone();
        // Each run after a success begins a new interval.
        let begins_interval = due.is_interval() && note.done;
        if begins_interval || !self.note_covers(due) {
            note.due = Some(due.stamp());
            note.done = false;
            note.failures = 0;
        }
        note.token = token;
        note
    }

    /// Returns the note after a run that could not record its own end.
    pub(in crate::schedule) fn note_after_death(&self, run: &RunRecord, due: &Due) -> ScheduleNote {
        ScheduleNote {
            attended: false,
            failed_at: Some(self.now),
            on: Some(run.job.host.clone()),
            exit: None,
            ..self.note_for(run.token, due)
        }
    }

    /// Returns the note after the end of a run.
    pub(in crate::schedule) fn note_after(&self, entry: &Entry, due: &Due) -> ScheduleNote {
        let mut note = self.note_for(entry.grant.token.0, due);
        note.attended = due.trigger.is_manual();
        if entry.succeeded() {
            note.done = true;
            note.took = Some(to_millis(entry.held));
            note.failed_at = None;
            note.on = None;
            note.exit = None;
        } else {
            if uses_up_a_try(entry, due) {
                note.failures = note.failures.saturating_add(1);
            }
            note.failed_at = Some(self.now);
            note.on = Some(entry.claimant.host.clone());
            note.exit = entry.status;
        }
        note
    }
}

/// Returns whether a failed run counts against the tries of its due time. Only the job's own result
/// does, which includes running out of time. A person may try as often as they like.
fn uses_up_a_try(entry: &Entry, due: &Due) -> bool {
    let is_fault_of_job = matches!(
        entry.ending,
        Ending::Exited | Ending::Signaled | Ending::Timeout
    );
    is_fault_of_job && due.course == Course::Finished && !due.trigger.is_manual()
}
