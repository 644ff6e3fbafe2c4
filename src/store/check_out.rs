//! The end of a run, as rules for the rows of its key.

use crate::lock::rules::{self, Rows};
use crate::lock::{End, Entry, Grant, Holder, Now, Released};
use crate::records::change_job;
use crate::schedule::ScheduledStart;

pub(crate) fn record_run_end(rows: &mut Rows, entry: &Entry, start: &ScheduledStart, now: Now) {
    change_job(rows, &entry.grant.key, now, |job, holders| {
        job.check_out(entry, start, holders)
    });
}

pub(crate) fn record_unscheduled_run_end(rows: &mut Rows, entry: &Entry, now: Now) {
    change_job(rows, &entry.grant.key, now, |job, holders| {
        job.check_out_unscheduled(entry, holders)
    });
}

pub(crate) fn record_dead_run(rows: &mut Rows, lease: &Holder, now: Now) {
    change_job(rows, &lease.grant.key, now, |job, _| {
        job.note_dead_overlapping_run(lease)
    });
}

/// Releases a lease and, if `grant` still held the row, records the end of the job.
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
        record_unscheduled_run_end(rows, entry, now);
    }
    released
}
