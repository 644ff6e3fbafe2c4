//! What the end of a run records in the schedule's note and in the journal.

use super::decision::due::Due;
use super::decision::last_success;
use super::decision::start::Course;
use super::state::ScheduleState;
use crate::lock::rules::{self, Rows};
use crate::lock::{End, Entry, Grant, Now, Released};
use crate::records::journal::Missed;
use crate::records::{Journal, ScheduleRow};

/// Records the end of a scheduled run. A duplicate, or a record that arrives after that of a
/// later run, undoes nothing.
pub(crate) fn note_run(rows: &mut Rows, entry: &Entry, due: &Due, now: Now) {
    let stored = ScheduleRow::read(rows);
    let stored = stored.unwrap_or_else(|| last_success::first_row(&entry.grant.key, due, now));
    let mut state = ScheduleState::from_records(&stored, rows, now);
    if state.job.is_stale(entry, due) {
        return;
    }
    let mut row = ScheduleRow::after_run(rows, entry, now);
    row.set_times(due.period(), due.cron_expression());
    row.set_note(state.job.note_after(entry, due));
    row.write(rows);
    let (coverage, gap) = state.coverage_after(entry, due, stored.token());
    state.journal_after(entry, due, gap).write(rows, now);
    coverage.write(rows, now);
    state.job.note_course(due, entry.grant.token);
    state.job.repeats.write(rows, now);
}

/// Records the end of a run that has no due time. A success makes up for the last due time, but
/// not for those before it.
pub(crate) fn note_unscheduled(rows: &mut Rows, entry: &Entry, now: Now) {
    let is_unscheduled_success = entry.succeeded() && entry.every.is_none();
    // The missed due times have to be counted from the success that this one replaces.
    if is_unscheduled_success && let Some(before) = ScheduleState::of(rows, now) {
        let journal = before.journal_after_unscheduled_success(entry);
        if journal != before.job.journal {
            journal.write(rows, now);
        }
        // A long job may share its lock with a short one that is scheduled.
        let mut coverage = before.coverage.clone();
        coverage.long_run = before.long_run_after(entry);
        coverage.write(rows, now);
    }
    last_success::note_end(rows, entry, now);
}

/// Releases a lease and, if the row was still its own, records the end of its job.
pub(crate) fn release(
    rows: &mut Rows,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
    now: Now,
) -> Released {
    let released = rules::release(rows, grant, end, now);
    if released == Released::Released
        && let Some(entry) = entry
    {
        note_unscheduled(rows, entry, now);
    }
    released
}

impl ScheduleState {
    fn journal_after(&self, entry: &Entry, due: &Due, gap: Option<Missed>) -> Journal {
        let mut journal = self.job.journal.clone();
        if let Some(run) = &mut journal.run
            && run.token == entry.grant.token.0
        {
            // A person may stop their own runs as often as they like.
            run.ended = due.course != Course::Interrupted || due.trigger.is_manual();
        }
        if entry.succeeded() {
            journal.record_or_add(due).done = true;
            journal.last_due = Some(due.at);
        }
        if let Some(gap) = gap {
            journal.add_gap(gap);
        }
        journal.set_grace_and_offset(due);
        journal
    }

    fn journal_after_unscheduled_success(&self, entry: &Entry) -> Journal {
        let began = self.job.now - entry.held;
        let due = Due::starting_at(self.job.every(), began.taken_as_host_time());
        let mut journal = self.job.journal.clone();
        if let Some(gap) = self.missed_before(&due) {
            journal.add_gap(gap);
        }
        // A run that took its host down is not in the note, so only the journal can show that its
        // due time has been made up for.
        if journal.run_for(&due).is_some() {
            journal.record_or_add(&due).done = true;
        }
        journal
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::Trigger;
    use std::time::Duration;

    use super::*;
    use crate::lock::Ending;
    use crate::schedule::fixtures::{TestKey, exited, hourly, interval, lease, now};

    fn is_open(key: &TestKey, minute: u32) -> bool {
        let state = key.state(minute);
        let skip_reason = state.job.skip_reason(&hourly(minute), &[], Duration::ZERO);
        skip_reason.is_none()
    }

    #[test]
    fn a_repeated_or_late_note_takes_nothing_back() {
        let mut key = TestKey::default();
        for _ in 0..2 {
            key.check_out(&lease(1, 1), 3, &hourly(60), 61);
        }
        assert_eq!(key.state(61).job.note.failures, 1);
        key.check_out(&lease(2, 1), 0, &hourly(120), 121);
        let before = key.rows.clone();
        key.check_out(&lease(1, 1), 3, &hourly(60), 122);
        assert_eq!(key.rows, before);
    }

    #[test]
    fn a_success_that_is_reported_after_a_later_failure_still_counts() {
        let mut key = TestKey::default();
        key.check_out(&lease(2, 1), 3, &hourly(60), 62);
        key.check_out(&lease(1, 1), 0, &hourly(60), 63);
        assert!(!is_open(&key, 64));
    }

    #[test]
    fn the_host_of_a_failure_is_noted_if_it_fits() {
        for (host, noted) in [("web-1".to_owned(), Some("web-1")), ("x".repeat(200), None)] {
            let mut run = lease(1, 1);
            run.claimant.host = host;
            let mut key = TestKey::default();
            key.check_out(&run, 3, &hourly(60), 61);
            assert_eq!(key.state(62).job.failure(), (noted, Some(3)));
        }
    }

    #[test]
    fn a_command_that_cannot_be_started_uses_up_no_try() {
        let mut key = TestKey::default();
        let entry = Entry::reported_by_others(&lease(1, 0), Ending::NotStarted, None);
        note_run(&mut key.rows, &entry, &hourly(60), now(60));
        assert_eq!(key.state(60).job.note.failures, 0);
        assert!(key.state(60).job.failed_at().is_some());
    }

    #[test]
    fn a_repair_settles_a_due_time_and_a_trial_does_not() {
        let mut key = TestKey::default();
        key.check_out(&lease(1, 1), 3, &hourly(60), 61);
        assert!(is_open(&key, 62));
        note_unscheduled(&mut key.rows, &exited(&lease(2, 1), 0), now(70));
        assert!(!is_open(&key, 71));
        let mut trial = interval(100);
        trial.trigger = Trigger::Terminal;
        key.check_out(&lease(3, 1), 0, &trial, 101);
        assert!(is_open(&key, 120));
    }
}
