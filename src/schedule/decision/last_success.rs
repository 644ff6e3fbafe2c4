//! The first row of a key's schedule.

use super::due::ScheduledStart;
use crate::lock::{Key, Now, Row};
use crate::records::ScheduleRow;

impl Row {
    /// Returns whether this is the row that makes a key a scheduled job's.
    pub(crate) fn holds_schedule(self) -> bool {
        ScheduleRow::from_row(self).is_some()
    }
}

/// Returns the row of a job that has been started or declared for the first time.
pub(in crate::schedule) fn new_schedule_row(
    key: &Key,
    start: &ScheduledStart,
    now: Now,
) -> ScheduleRow {
    let mut row = ScheduleRow::before_any_run(key, now);
    row.set_times(start.period(), start.cron_expression());
    row
}
