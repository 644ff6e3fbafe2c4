//! The stored state of a scheduled job, and when it is overdue. Its rules are pure functions:
//!
//! | file | decides |
//! |---|---|
//! | `check_in.rs` | what a start records, and whether it has something to report |
//! | `skip_reason.rs` | whether a start has to run the job |
//! | `check_out.rs` | what the end of a run records |
//! | `declare.rs` | what a declaration records |
//! | `evidence.rs` | which mismatch the records show |
//!
//! The schedule state is the row of a key's [`Schedule`], which all versions share, and its
//! [`Journal`]. A host checks in once more after its grant and checks out before its release, so
//! the lock protects the decision to run like any other data.

mod check_in;
mod check_out;
mod declare;
mod evidence;
mod skip_reason;

use std::time::Duration;

pub(crate) use self::check_in::{CheckIn, Stage};
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(crate) use self::check_out::note_unscheduled;
pub(crate) use self::check_out::{note_run, note_told, release};
pub(crate) use self::declare::{Declarer, declare};
use super::Schedule;
use super::calendar::Calendar;
use super::decision::Decision;
use super::due::{DAY, Due, Every, MINUTE, default_grace};
use super::journal::{Journal, Missed};
use super::note::LastRun;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, Row, SCHEDULE_SLOT, after, millis, to_millis};

/// Returns whether `held` is a normal duration for a job that `usually` takes the given time.
pub(crate) fn is_usual(held: Duration, usually: Option<Duration>) -> bool {
    held <= usually.map_or(DAY, |usual| usual * 3 + MINUTE)
}

/// The stored state of a scheduled job.
#[derive(Clone, Debug, Hash)]
pub struct ScheduleState {
    pub(crate) schedule: Schedule,
    pub(crate) calendar: Option<Calendar>,
    /// The store's time of day.
    pub(crate) now: i64,
    /// The age of the run in progress, if the reader has found one.
    pub(crate) running: Option<Duration>,
    notes: LastRun,
    journal: Journal,
    /// The answer to a start that has checked in.
    pub(crate) decision: Option<Box<Decision>>,
}

impl ScheduleState {
    /// Returns the schedule state of an interval, without notes.
    pub(crate) fn new(schedule: Schedule, now: i64) -> Self {
        Self {
            schedule,
            calendar: None,
            now,
            running: None,
            notes: LastRun::default(),
            journal: Journal::default(),
            decision: None,
        }
    }

    /// Reads the schedule state in a key's rows, if it has one.
    pub(crate) fn of(rows: &Rows, now: Now) -> Option<Self> {
        let row = rows.get(&SCHEDULE_SLOT)?;
        Some(Self::read(row, Journal::of(rows), now))
    }

    /// Reads the schedule states in the rows of several keys, which are sorted by key.
    pub(crate) fn all(rows: impl IntoIterator<Item = (Row, Now)>) -> Vec<Self> {
        let mut rows = rows.into_iter().peekable();
        let mut schedules = Vec::new();
        while let Some((first, now)) = rows.next() {
            let key = first.grant.key.clone();
            let mut own = Rows::from([(first.grant.slot, first)]);
            while let Some((row, _)) = rows.next_if(|(row, _)| row.grant.key == key) {
                own.insert(row.grant.slot, row);
            }
            schedules.extend(Self::of(&own, now));
        }
        schedules
    }

    fn read(row: &Row, journal: Journal, now: Now) -> Self {
        let last = journal.run.as_ref().map_or(now.day, |run| run.due);
        let calendar = row.claimant.command.parse::<Calendar>().ok();
        Self {
            notes: LastRun::of(row),
            calendar: calendar.map(|it| it.or_at_offset(journal.offset, after(last, row.ttl))),
            journal,
            ..Self::new(row.schedule(now), now.day)
        }
    }

    /// Orders copies of one schedule state, the most recent first.
    pub(crate) fn staleness(&self) -> impl Ord + use<> {
        let newest = std::cmp::Reverse((self.notes.token, self.journal.revision));
        // Among equals all hosts choose the same server, which decides who reports a mismatch.
        (newest, self.schedule.ago.as_secs() / 60)
    }

    /// Returns the token of the last run that has ended, or 0.
    #[cfg(feature = "net")]
    pub(crate) fn last_token(&self) -> u64 {
        self.notes.token
    }

    pub(crate) fn key(&self) -> &Key {
        &self.schedule.key
    }

    /// Returns the host of the last success.
    pub(crate) fn last_host(&self) -> Option<&str> {
        self.schedule.host.as_deref()
    }

    /// Returns the time since the last success or, without one, since the first failure.
    pub(crate) fn age(&self) -> Duration {
        self.schedule.ago
    }

    pub(crate) fn interval(&self) -> Duration {
        self.schedule.every
    }

    fn every(&self) -> Every {
        let calendar = self.calendar.clone();
        calendar.map_or(Every::Interval(self.schedule.every), Every::Calendar)
    }

    /// Returns whether the notes are about the due time of a start. A run ahead of time by a
    /// wrong clock does not count for a right one.
    fn notes_cover(&self, due: &Due) -> bool {
        let clock = self.journal.clock.as_ref().filter(|_| due.skew == 0);
        let stamp = self.notes.due;
        clock.is_none_or(|clock| clock.token != self.notes.token)
            && stamp.is_some_and(|stamp| due.is_covered_by(stamp, self.now))
    }

    /// Returns whether the job has been started or declared, but no run has ever ended.
    fn is_new(&self) -> bool {
        let is_known = !self.journal.dues.is_empty() || self.journal.declared.is_some();
        self.schedule.host.is_none() && self.notes.token == 0 && is_known
    }

    /// Returns the due times that were missed before a later success.
    pub(crate) fn missed(&self) -> Option<Missed> {
        self.journal.missed
    }

    /// Returns the first and the last due time of each known gap, including the current one.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (i64, i64)> {
        let last = self.journal.missed.map(|it| (it.first, it.last));
        let current = self.is_overdue().then(|| (self.due_at(), self.now));
        self.journal.gaps.iter().copied().chain(last).chain(current)
    }

    /// Returns the host and the time of the last recorded start that no success has followed.
    pub(crate) fn last_start(&self) -> Option<(&str, i64)> {
        let records = self.journal.dues.iter();
        let open = records.filter(|record| !record.done || !record.dropped.is_empty());
        let starts = open.map(|record| (&*record.host, record.last_start()));
        starts.max_by_key(|(_, at)| *at)
    }

    /// Returns the length of the last successful run.
    pub(crate) fn took(&self) -> Option<Duration> {
        self.notes.took.map(Duration::from_millis)
    }

    /// Returns the end of the last success, or else when the job became known.
    pub(crate) fn since(&self) -> i64 {
        self.now
            .saturating_sub_unsigned(to_millis(self.schedule.ago))
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<i64> {
        match self.schedule.host {
            Some(_) => self.notes.failed_at.filter(|at| *at >= self.since()),
            None if self.is_new() => None,
            None => self.notes.failed_at.or(Some(self.since())),
        }
    }

    /// Returns the host and the exit status of that failure, if recorded.
    pub(crate) fn failure(&self) -> (Option<&str>, Option<u8>) {
        match self.failed_at() {
            Some(_) => (self.notes.on.as_deref(), self.notes.exit),
            None => (None, None),
        }
    }

    /// Returns the first due time after `moment`.
    pub(crate) fn next_due(&self, moment: i64) -> i64 {
        let calendar = self.calendar.as_ref();
        calendar.map_or(after(moment, self.schedule.every), |it| it.next(moment))
    }

    fn period(&self, due: i64) -> Duration {
        millis(self.next_due(due).saturating_sub(due))
    }

    /// Returns whether `moment` is later than a due time and its grace.
    fn is_past_grace(&self, due: i64, moment: i64) -> bool {
        let grace = || match (self.journal.grace, &self.calendar) {
            (Some(given), _) => Duration::from_millis(given),
            (None, Some(_)) => default_grace(self.period(due)),
            (None, None) => self.schedule.every / 4,
        };
        moment > due && millis(moment.saturating_sub(due)) > grace()
    }

    /// Returns whether a host should have started the job again since `moment`.
    pub(crate) fn was_due_after(&self, moment: i64) -> bool {
        self.is_past_grace(self.next_due(moment), self.now)
    }

    /// Returns the first due time without a success, which may lie in the future.
    pub(crate) fn due_at(&self) -> i64 {
        if let Some(first) = self.first_declared() {
            return first;
        }
        let since = self.since();
        match (&self.calendar, &self.schedule.host) {
            (None, _) if self.is_new() => since,
            (None, _) => {
                // An interval counts from the start of a run, unless the run has outlasted it.
                let every = self.schedule.every;
                let took = self.took().filter(|took| *took < every);
                after(since, every - took.unwrap_or_default())
            }
            (Some(_), None) => Due::new(self.every(), since).at,
            (Some(calendar), Some(_)) => {
                let first = Due::new(self.every(), calendar.next(since));
                // A host with a fast clock may finish before the job is due by the store's.
                let is_done = self.notes.done && self.notes.due.is_some_and(|it| first.matches(it));
                if is_done { first.next } else { first.at }
            }
        }
    }

    /// Returns the time since the job was due, if it is overdue. A job is not overdue while a run
    /// that started on time is within its normal duration.
    pub(crate) fn late(&self) -> Option<Duration> {
        let next = self.next_due(self.since());
        let due = match &self.calendar {
            _ if self.first_declared().is_some() => self.due_at(),
            // The first start may come at any time.
            _ if self.is_new() => self.since(),
            None => next,
            // Searching a calendar is slow, and one search rules out most jobs in a long list.
            Some(_) if self.schedule.host.is_some() && next > self.now => return None,
            Some(_) => self.due_at(),
        };
        let late = millis(self.now.saturating_sub(due));
        let is_under_way = |held| late < held + self.period(due) / 2 && is_usual(held, self.took());
        (self.is_past_grace(due, self.now) && !self.running.is_some_and(is_under_way))
            .then_some(late)
    }

    /// Returns whether the job is overdue.
    pub(crate) fn is_overdue(&self) -> bool {
        self.late().is_some()
    }
}

#[cfg(test)]
mod tests;
