//! What the end of a run records: its outcome, and the due times that a success leaves behind.

use std::iter::successors;

use super::ScheduleState;
use crate::lock::rules::Rows;
use crate::lock::{End, Ending, Entry, Grant, Now, Released, after, rules, to_millis};
use crate::schedule::journal::{Journal, Missed};
use crate::schedule::{Due, last_success};

/// The most due times that are counted as missed in one gap. Each takes a search in the calendar.
const MISSED_MAX: usize = 1000;

/// Records the end of a scheduled run. A duplicate, or a record that arrives after that of a
/// later run, undoes nothing.
pub(crate) fn note_run(rows: &mut Rows, entry: &Entry, due: &Due, now: Now) {
    let schedule = ScheduleState::of(rows, now).unwrap_or_else(|| {
        let row = last_success::first_row(&entry.grant.key, due, now);
        ScheduleState::read(&row, Journal::default(), now)
    });
    let (token, is_covered) = (entry.grant.token.0, schedule.notes_cover(due));
    let (mut notes, mut journal) = (schedule.notes.clone(), schedule.journal.clone());
    let settles = entry.succeeded() && !notes.done && notes.due == Some(due.stamp());
    if token <= notes.token && is_covered && !settles {
        return;
    }
    if !is_covered || (notes.done && due.calendar().is_none()) {
        (notes.due, notes.done, notes.failures) = (Some(due.stamp()), false, 0);
    }
    (notes.token, notes.attended) = (token, due.attended);
    if let Some(run) = journal.run.as_mut().filter(|run| run.token == token) {
        run.ended = true;
    }
    if entry.succeeded() {
        (notes.done, notes.took, notes.failed_at) = (true, Some(to_millis(entry.held)), None);
        (notes.on, notes.exit) = (None, None);
        journal.open(due).done = true;
        journal.last_due = Some(due.at);
        journal.add_missed(schedule.missed_before(due));
    } else {
        // A missing command or a shutdown is the host's fault, and uses up no try.
        let is_try = matches!(
            entry.ending,
            Ending::Exited | Ending::Signaled | Ending::Timeout
        );
        if is_try && !due.attended {
            notes.failures = notes.failures.saturating_add(1);
        }
        notes.failed_at = Some(now.day);
        (notes.on, notes.exit) = (Some(entry.claimant.host.clone()), entry.status);
    }
    let row = last_success::note(rows, entry, due.period(), now);
    row.claimant.note = notes.text();
    row.claimant.command = due.calendar().map(ToString::to_string).unwrap_or_default();
    journal.follow(due);
    journal.write(rows, now);
}

/// Records the end of a run without `--every`. A success makes up for the last due time, but
/// not for those before it.
pub(crate) fn note_unscheduled(rows: &mut Rows, entry: &Entry, now: Now) {
    let before =
        ScheduleState::of(rows, now).filter(|_| entry.succeeded() && entry.every.is_none());
    last_success::note_end(rows, entry, now);
    let Some(schedule) = before else { return };
    let due = Due::new(schedule.every(), now.day - after(0, entry.held));
    let mut journal = schedule.journal.clone();
    journal.add_missed(schedule.missed_before(&due));
    // The notes know nothing of a run that took its host down.
    if journal.run_for(&due).is_some() {
        journal.open(&due).done = true;
    }
    if journal != schedule.journal {
        journal.write(rows, now);
    }
}

/// Records that somebody has been told of the misses up to the due time `last`.
pub(crate) fn note_told(rows: &mut Rows, last: i64, now: Now) {
    let mut journal = Journal::of(rows);
    if let Some(missed) = journal
        .missed
        .as_mut()
        .filter(|it| it.last == last && !it.told)
    {
        missed.told = true;
        journal.write(rows, now);
    }
}

/// Releases a lease and, if the row was still its own, records the end of its job in the schedule state.
pub(crate) fn release(
    rows: &mut Rows,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
    now: Now,
) -> Released {
    let released = rules::release(rows, grant, end, now);
    if let Some(entry) = entry.filter(|_| released == Released::Released) {
        note_unscheduled(rows, entry, now);
    }
    released
}

impl ScheduleState {
    /// Returns the misses with the due times between the last success and a success for `due`,
    /// if there are any. After an edit of the line, they count from the first that both the old
    /// and the new line had reached.
    fn missed_before(&self, due: &Due) -> Option<Missed> {
        // With a wrong clock, the two times cannot be compared.
        let first = (due.skew == 0).then(|| self.due_at())?;
        let next = |at: &i64| match due.calendar() {
            Some(calendar) => Some(calendar.next(*at)),
            None => Some(after(*at, due.period())),
        };
        let first = due
            .calendar()
            .map_or(first, |it| it.next(first.saturating_sub(1)));
        let gap = successors(Some(first), next).take_while(|at| *at <= due.earliest());
        let (count, mut last) = (1..).zip(gap.take(MISSED_MAX)).last()?;
        if let Some(calendar) = due.calendar() {
            last = calendar.last(due.earliest());
        }
        let known = self.journal.missed.unwrap_or_default();
        // A repeated call brings the same gap again.
        (last > known.last).then_some(Missed {
            count,
            first,
            last,
            total: known.total.saturating_add(count),
            told: false,
        })
    }
}
