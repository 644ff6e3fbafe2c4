//! What marks a due time as done without a scheduled run: a success without `--every`, and `dblock resolve`.

use std::time::Duration;

use super::job_records::JobRecords;
use super::note::ScheduleNote;
use super::resolution::Resolution;
use super::schedule_row::ScheduleRow;
use super::stamp::Stamp;
use crate::lock::rules::Rows;
use crate::lock::{Entry, Now};
use crate::system::moment::{HostTime, StoreTime};

/// Records the end of a job in its key's schedule. A success, even an unscheduled one, becomes
/// the last success. An unscheduled one marks a due time as done only if a scheduled run has
/// already tried it.
pub(crate) fn note_end(rows: &mut Rows, entry: &Entry, now: Now) {
    let Some(period) = entry.every.or(stored_period(rows, entry)) else {
        return;
    };
    let mut row = ScheduleRow::after_run(rows, entry, now);
    row.set_period(period);

    let mut note = row.note();
    // A success after the last scheduled run also satisfies the due time which that run tried.
    let is_later_run = entry.grant.token.0 > note.token;
    if entry.succeeded() && is_later_run && note.due.is_some() {
        note.done = true;
        if note.has_late_success() {
            note.clear_failure();
        }
        row.set_note(note);
    }

    row.write(rows);
}

/// Returns the period that the schedule keeps if the run in `entry` has no `--every`.
fn stored_period(rows: &Rows, entry: &Entry) -> Option<Duration> {
    let row = ScheduleRow::read(rows)?;
    let real_interval = Resolution::read(&row, rows).and_then(|resolution| resolution.interval);
    match real_interval {
        Some(millis) if entry.succeeded() => Some(Duration::from_millis(millis)),
        // A failure leaves the resolution in force, and with it the row's shorter period.
        _ => Some(row.period()),
    }
}

/// The due time that a person resolves, and why.
pub(crate) struct ResolveRequest<'a> {
    pub by: &'a str,
    pub reason: &'a str,
    pub due: Stamp,
    /// When a success for the due time would have ended.
    pub since: StoreTime,
    /// The due time of the last real success.
    pub last_due: Option<HostTime>,
}

impl JobRecords {
    /// Writes a resolution. The journal gets a new revision, so a check-in that overlaps has to be repeated.
    pub(crate) fn resolve(
        mut self,
        resolved: &ResolveRequest<'_>,
        row: ScheduleRow,
        rows: &mut Rows,
        now: Now,
    ) {
        let resolution = Resolution {
            by: resolved.by.to_owned(),
            reason: resolved.reason.to_owned(),
            at: now.store_time(),
            since: Some(resolved.since),
            interval: None,
            success: self.last_success.clone(),
            last_due: resolved.last_due,
        };
        resolution.write(rows, now);

        let mut row = row.into_resolved(now);
        // An earlier resolution may have left a shorter one in the row.
        row.set_period(self.interval);

        self.note = ScheduleNote {
            token: self.note.token,
            due: Some(resolved.due),
            done: true,
            took: self.note.took,
            ..ScheduleNote::default()
        };
        self.write(row, rows, now);
    }
}
