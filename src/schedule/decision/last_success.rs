//! The schedule of a key: the interval of its job, and the last success. This is the
//! part of a [`ScheduleState`](crate::schedule::ScheduleState) that every version of dblock understands.

use std::time::Duration;

use super::due::ScheduledStart;
use crate::lock::{Key, Now, Row};
use crate::records::ScheduleRow;
pub use crate::records::note_end;

/// A job that is due at regular intervals.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Schedule {
    /// The key.
    pub key: Key,
    /// The interval.
    pub every: Duration,
    /// Name of the host of the last successful run; `None` if none has succeeded yet.
    pub host: Option<String>,
    /// Time since the end of that run, or else since the job became known.
    pub ago: Duration,
}

impl Schedule {
    fn from_row(row: &ScheduleRow, now: Now) -> Self {
        let now = now.store_time();
        let since = row.last_success_or_creation().unwrap_or(now);
        Self {
            key: row.key().clone(),
            every: row.period(),
            host: row.last_success_host().map(str::to_owned),
            ago: now.since(since),
        }
    }

    /// Returns the time since the job was due, if it is overdue. A quarter of the interval is
    /// allowed for late invocations and long runs.
    #[must_use]
    pub fn late(&self) -> Option<Duration> {
        let missed = self.ago > self.every + self.every / 4;
        missed.then(|| self.ago - self.every)
    }

    /// Returns whether the job is overdue.
    #[must_use]
    pub fn is_overdue(&self) -> bool {
        self.late().is_some()
    }
}

impl Row {
    /// Converts a schedule row. Returns `None` for any other row.
    #[must_use]
    pub fn as_schedule(self, now: Now) -> Option<Schedule> {
        let row = ScheduleRow::from_row(self)?;
        Some(Schedule::from_row(&row, now))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_is_overdue_only_after_a_quarter_of_its_interval_more() {
        let hours = |hours: u64| Duration::from_secs(hours * 3600);
        let late = |ago| {
            let schedule = Schedule {
                key: Key::from_store("k".into()),
                every: hours(4),
                host: None,
                ago: hours(ago),
            };
            schedule.late()
        };
        assert_eq!(late(5), None);
        assert_eq!(late(6), Some(hours(2)));
    }
}
