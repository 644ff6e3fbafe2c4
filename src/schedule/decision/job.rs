//! What is stored about the runs of a scheduled job, and the plain facts that can be read from it.

use std::time::Duration;

use super::calendar::Calendar;
use super::due::{Due, Every};
use super::last_success::Schedule;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::{Journal, Repeats, Resolution, ScheduleNote, ScheduleRow};
use crate::system::moment::{HostTime, StoreTime};

/// The times of a scheduled job, and its last runs.
#[derive(Clone, Debug, Hash)]
pub(crate) struct ScheduledJob {
    pub(crate) schedule: Schedule,
    /// `None` for an interval.
    pub(crate) calendar: Option<Calendar>,
    /// The store's time of day.
    pub(crate) now: StoreTime,
    /// The age of the run in progress. The records alone show none: see `ScheduleState::with_holders`.
    pub(in crate::schedule) running: Option<Duration>,
    /// How the last runs ended.
    pub(in crate::schedule) note: ScheduleNote,
    /// What happened at the last due times.
    pub(in crate::schedule) journal: Journal,
    pub(in crate::schedule) repeats: Repeats,
    /// What a person has resolved since the last success. That settles a due time as a success does.
    pub(crate) resolution: Option<Resolution>,
}

impl ScheduledJob {
    /// `row` may be one that is not yet among the key's `rows`.
    pub(in crate::schedule) fn read(row: &ScheduleRow, rows: &Rows, now: Now) -> Self {
        let journal = Journal::read(rows);
        // The journal has the zone's offset at the due time after that of the last run.
        let last_due = match &journal.run {
            Some(run) => run.due,
            None => now.store_time().taken_as_host_time(),
        };
        let next_due = last_due + row.period();
        let calendar = row.cron_expression().parse::<Calendar>().ok();
        let resolution = Resolution::read(row, rows);
        let mut schedule = Schedule::of(row, now);
        if let Some(Resolution {
            since, interval, ..
        }) = resolution
        {
            schedule.ago = since.map_or(schedule.ago, |since| now.store_time().since(since));
            schedule.every = interval.map_or(schedule.every, Duration::from_millis);
        }
        Self {
            calendar: calendar.map(|calendar| calendar.or_at_offset(journal.offset, next_due)),
            schedule,
            now: now.store_time(),
            running: None,
            note: row.note(),
            journal,
            repeats: Repeats::read(rows),
            resolution,
        }
    }

    /// Returns the token of the last run that has ended, or 0.
    #[cfg(feature = "net")]
    pub(crate) fn last_token(&self) -> u64 {
        self.note.token
    }

    pub(crate) fn key(&self) -> &Key {
        &self.schedule.key
    }

    /// Returns the host of the last success, and its end.
    pub(crate) fn last_success(&self) -> Option<(&str, StoreTime)> {
        match &self.resolution {
            Some(resolution) => resolution.success.as_ref().map(|(host, at)| (&**host, *at)),
            None => Some((self.schedule.host.as_deref()?, self.since())),
        }
    }

    /// Returns the host of the last success.
    pub(crate) fn last_host(&self) -> Option<&str> {
        self.last_success().map(|(host, _)| host)
    }

    /// Returns whether the job has ever succeeded, or been resolved.
    pub(crate) fn was_ever_settled(&self) -> bool {
        self.schedule.host.is_some()
    }

    /// Returns the time since [`Self::since`].
    pub(crate) fn age(&self) -> Duration {
        self.schedule.ago
    }

    pub(crate) fn interval(&self) -> Duration {
        self.schedule.every
    }

    pub(crate) fn every(&self) -> Every {
        match &self.calendar {
            Some(calendar) => Every::Calendar(calendar.clone()),
            None => Every::Interval(self.interval()),
        }
    }

    /// Returns the value of `--grace`, if the last run had one.
    pub(crate) fn given_grace(&self) -> Option<Duration> {
        self.journal.grace.map(Duration::from_millis)
    }

    /// Returns whether the job has been started or declared, but no run has ever ended.
    pub(in crate::schedule) fn is_new(&self) -> bool {
        let is_expected = !self.journal.dues.is_empty() || self.journal.declared.is_some();
        let has_ever_ended = self.was_ever_settled() || self.note.token != 0;
        is_expected && !has_ever_ended
    }

    /// Returns the length of the last successful run.
    pub(crate) fn took(&self) -> Option<Duration> {
        self.note.took.map(Duration::from_millis)
    }

    /// Returns the end of the last success, or else when the job became known. After a resolution, it
    /// is when a success for the resolved due time would have ended.
    pub(crate) fn since(&self) -> StoreTime {
        self.now - self.age()
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<StoreTime> {
        if self.was_ever_settled() {
            // A success without `--every` leaves an earlier failure in the note.
            self.note.failed_at.filter(|at| *at >= self.since())
        } else if self.is_new() {
            None
        } else {
            // Version 0.1 writes no note, and makes the row when the first run fails.
            Some(self.note.failed_at.unwrap_or(self.since()))
        }
    }

    /// Returns the host and the exit status of that failure, if recorded.
    pub(crate) fn failure(&self) -> (Option<&str>, Option<u8>) {
        match self.failed_at() {
            Some(_) => (self.note.on.as_deref(), self.note.exit),
            None => (None, None),
        }
    }

    /// Returns the due time of the last success before that of a start.
    pub(in crate::schedule) fn last_success_before(&self, due: &Due) -> Option<HostTime> {
        let is_earlier = |at: &HostTime| *at < due.at;
        if let Some(resolution) = &self.resolution {
            return resolution.last_due.filter(is_earlier);
        }
        let in_note = match self.note.due {
            Some(stamp) if self.note.done => Some(stamp.at),
            _ => None,
        };
        let recorded = [in_note, self.journal.last_due].into_iter().flatten();
        let latest = recorded.filter(is_earlier).max();
        latest.or_else(|| self.estimated_last_due().filter(is_earlier))
    }

    /// Derives the due time of the last success from its end. Version 0.1 and runs without
    /// `--every` record nothing else.
    fn estimated_last_due(&self) -> Option<HostTime> {
        if !self.was_ever_settled() {
            return None;
        }
        let began = self.since() - self.took().unwrap_or_default();
        Some(self.every().due_time_of(began).taken_as_host_time())
    }
}
