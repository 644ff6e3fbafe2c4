//! What is stored about the runs of a scheduled job, and the plain facts that can be read from it.

use std::time::Duration;

use super::calendar::Calendar;
use super::due::{Every, ScheduledStart};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::{JobRecords, Moves, ScheduleRow};
use crate::system::moment::{HostTime, StoreTime};

/// The times of a scheduled job, and its last runs.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ScheduledJob {
    key: Key,
    /// `None` for an interval.
    pub(crate) calendar: Option<Calendar>,
    /// The store's time of day.
    pub(crate) now: StoreTime,
    /// The age of the run in progress. The records alone show none: see `ScheduleState::with_holders`.
    pub(in crate::schedule) running: Option<Duration>,
    /// Whether the run in progress has taken too long to keep the job from being overdue.
    pub(in crate::schedule) has_run_too_long: bool,
    /// The longest recent success in the coverage, or in the history once that has been read.
    pub(in crate::schedule) longest_success: Option<Duration>,
    pub(crate) records: JobRecords,
    pub(super) moves: Moves,
}

impl ScheduledJob {
    /// Decodes the job. The schedule's `row` need not be among the key's `rows` yet.
    pub(in crate::schedule) fn read(row: &ScheduleRow, rows: &Rows, now: Now) -> Self {
        let records = JobRecords::read(row, rows, now);
        let now = now.store_time();

        // The stored offset is valid for the due time that follows the last run.
        let last_due = records.last_run().map(|run| run.due);
        let next_due = last_due.unwrap_or(now.taken_as_host_time()) + row.period();
        let calendar = row.cron_expression().parse::<Calendar>().ok();

        Self {
            key: row.key().clone(),
            calendar: calendar
                .map(|calendar| calendar.with_default_offset(records.zone_offset(), next_due)),
            now,
            running: None,
            has_run_too_long: false,
            longest_success: None,
            records,
            moves: Moves::read(rows),
        }
    }

    pub(crate) fn key(&self) -> &Key {
        &self.key
    }

    /// Returns the host of the last success, and its end.
    pub(crate) fn last_success(&self) -> Option<(&str, StoreTime)> {
        let (host, recorded_at) = self.records.last_success.as_ref()?;
        let end = self.records.end_of_late_success();
        Some((host, end.unwrap_or(*recorded_at)))
    }

    /// Returns the host of the last success.
    pub(crate) fn last_host(&self) -> Option<&str> {
        self.last_success().map(|(host, _)| host)
    }

    /// Returns the time since [`Self::done_or_created_at`].
    pub(crate) fn time_since_done_or_created(&self) -> Duration {
        self.now.since(self.done_or_created_at())
    }

    pub(crate) fn interval(&self) -> Duration {
        self.records.interval
    }

    pub(crate) fn every(&self) -> Every {
        match &self.calendar {
            Some(calendar) => Every::Calendar(calendar.clone()),
            None => Every::Interval(self.interval()),
        }
    }

    /// See [`JobRecords::since`].
    pub(crate) fn done_or_created_at(&self) -> StoreTime {
        self.records.since
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<StoreTime> {
        self.records.last_failure().map(|failure| failure.at)
    }

    /// Returns the latest due time that had a success, among those before the due time of `start`.
    pub(in crate::schedule) fn last_success_before(
        &self,
        start: &ScheduledStart,
    ) -> Option<HostTime> {
        let recorded = self
            .records
            .due_times_of_last_success()
            .into_iter()
            .flatten()
            .filter(|at| *at < start.due_at)
            .max();
        recorded.or_else(|| self.estimated_last_due().filter(|at| *at < start.due_at))
    }

    /// Derives the due time of the last success from its end, for a success that has recorded no due time.
    fn estimated_last_due(&self) -> Option<HostTime> {
        if self.records.last_success.is_none() || self.records.resolution.is_some() {
            return None;
        }

        let began = self.done_or_created_at() - self.records.last_duration().unwrap_or_default();
        Some(self.every().due_time_of(began).taken_as_host_time())
    }
}
