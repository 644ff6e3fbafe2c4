//! The stored state of a scheduled job, and the plain facts that can be read from it.

use std::time::Duration;

use super::calendar::Calendar;
use super::decision::Decision;
use super::due::{Due, Every};
use super::last_success::Schedule;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, Row};
use crate::records::{Coverage, Journal, Origins, ScheduleNote, ScheduleRow, Variants};
use crate::system::moment::StoreTime;

/// The stored state of a scheduled job.
#[derive(Clone, Debug, Hash)]
pub struct ScheduleState {
    pub(crate) schedule: Schedule,
    /// `None` for an interval.
    pub(crate) calendar: Option<Calendar>,
    /// The store's time of day.
    pub(crate) now: StoreTime,
    /// The age of the run in progress, if the reader has found one.
    pub(crate) running: Option<Duration>,
    /// How the last runs ended.
    pub(super) note: ScheduleNote,
    /// What happened at the last due times.
    pub(super) journal: Journal,
    pub(super) origins: Origins,
    pub(super) coverage: Coverage,
    pub(super) variants: Variants,
    /// The host of the last success, if it would refuse `--grace`.
    pub(crate) old_host: Option<String>,
    /// The answer to a start that has checked in.
    pub(crate) decision: Option<Box<Decision>>,
}

impl ScheduleState {
    /// Returns the state of an interval job, without a note or a journal.
    pub(crate) fn new(schedule: Schedule, now: StoreTime) -> Self {
        Self {
            schedule,
            calendar: None,
            now,
            running: None,
            note: ScheduleNote::default(),
            journal: Journal::default(),
            origins: Origins::default(),
            coverage: Coverage::default(),
            variants: Variants::default(),
            old_host: None,
            decision: None,
        }
    }

    /// Reads the schedule state in a key's rows, if it has one.
    pub(crate) fn of(rows: &Rows, now: Now) -> Option<Self> {
        let row = ScheduleRow::read(rows)?;
        Some(Self::from_records(&row, rows, now))
    }

    /// Reads the schedule states in the rows of several keys, which are sorted by key.
    pub(crate) fn all(rows: impl IntoIterator<Item = (Row, Now)>) -> Vec<Self> {
        let mut rows = rows.into_iter().peekable();
        let mut states = Vec::new();
        while let Some((first, now)) = rows.next() {
            let key = first.grant.key.clone();
            let mut rows_of_key = Rows::from([(first.grant.slot, first)]);
            while let Some((row, _)) = rows.next_if(|(row, _)| row.grant.key == key) {
                rows_of_key.insert(row.grant.slot, row);
            }
            states.extend(Self::of(&rows_of_key, now));
        }
        states
    }

    /// `row` may be one that is not yet among the key's `rows`.
    pub(super) fn from_records(row: &ScheduleRow, rows: &Rows, now: Now) -> Self {
        let journal = Journal::read(rows);
        // The journal has the zone's offset at the due time after that of the last run.
        let last_due = match &journal.run {
            Some(run) => run.due,
            None => now.store_time().taken_as_host_time(),
        };
        let next_due = last_due + row.period();
        let calendar = row.cron_expression().parse::<Calendar>().ok();
        Self {
            calendar: calendar.map(|calendar| calendar.or_at_offset(journal.offset, next_due)),
            note: row.note(),
            journal,
            origins: Origins::read(rows),
            coverage: Coverage::read(rows),
            variants: Variants::read(rows),
            old_host: row.old_host().map(str::to_owned),
            ..Self::new(Schedule::of(row, now), now.store_time())
        }
    }

    /// Orders copies of one schedule state, the most recent first.
    pub(crate) fn staleness(&self) -> impl Ord + use<> {
        let newest = std::cmp::Reverse((self.note.token, self.journal.revision));
        // Among equals all hosts choose the same server, which decides who reports a mismatch.
        (newest, self.schedule.ago.as_secs() / 60)
    }

    /// Returns the token of the last run that has ended, or 0.
    #[cfg(feature = "net")]
    pub(crate) fn last_token(&self) -> u64 {
        self.note.token
    }

    pub(crate) fn key(&self) -> &Key {
        &self.schedule.key
    }

    /// Returns the host of the last success.
    pub(crate) fn last_host(&self) -> Option<&str> {
        self.schedule.host.as_deref()
    }

    pub(super) fn has_ever_succeeded(&self) -> bool {
        self.schedule.host.is_some()
    }

    /// Returns the time since the last success or, without one, since the first failure.
    pub(crate) fn age(&self) -> Duration {
        self.schedule.ago
    }

    pub(crate) fn interval(&self) -> Duration {
        self.schedule.every
    }

    pub(super) fn every(&self) -> Every {
        match &self.calendar {
            Some(calendar) => Every::Calendar(calendar.clone()),
            None => Every::Interval(self.interval()),
        }
    }

    /// Returns whether the note is about the due time of a start.
    pub(super) fn note_covers(&self, due: &Due) -> bool {
        // What a fast clock has run ahead of time does not count for a host whose clock is right.
        let wrong_clock = self.journal.clock.as_ref();
        let ran_ahead_of_time = wrong_clock.is_some_and(|clock| clock.token == self.note.token);
        if ran_ahead_of_time && due.skew == 0 {
            return false;
        }
        let noted = self.note.due;
        noted.is_some_and(|stamp| due.is_covered_by(stamp, self.now))
    }

    /// Returns whether the job has been started or declared, but no run has ever ended.
    pub(super) fn is_new(&self) -> bool {
        let is_expected = !self.journal.dues.is_empty() || self.journal.declared.is_some();
        let has_ever_ended = self.has_ever_succeeded() || self.note.token != 0;
        is_expected && !has_ever_ended
    }

    /// Returns the host and the time of the last recorded start that no success has followed.
    pub(crate) fn last_start(&self) -> Option<(&str, StoreTime)> {
        let records = self.journal.dues.iter();
        let unserved = records.filter(|record| !record.done || !record.dropped.is_empty());
        let starts = unserved.map(|record| (&*record.host, record.last_start()));
        starts.max_by_key(|(_, at)| *at)
    }

    /// Returns the length of the last successful run.
    pub(crate) fn took(&self) -> Option<Duration> {
        self.note.took.map(Duration::from_millis)
    }

    /// Returns the end of the last success, or else when the job became known.
    pub(crate) fn since(&self) -> StoreTime {
        self.now - self.age()
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<StoreTime> {
        if self.has_ever_succeeded() {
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
}
