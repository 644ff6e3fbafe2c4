//! The rules of `run --every`, as pure functions: the stored state of a scheduled job, whether a
//! host has to run it, and when it is overdue.
//!
//! The logbook is the row of a key's [`Schedule`]. A host reads it after its grant and
//! writes it before its release, so the lock protects it like any other data.

use std::time::Duration;

use super::calendar::Calendar;
use super::due::{Due, Every, TRIAL};
use super::notes::Notes;
use super::row::after;
use super::rules::Rows;
use super::{
    Ending, Entry, Holder, Kind, Now, Row, SCHEDULE_SLOT, Schedule, State, millis, schedule,
    to_millis,
};

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(3600);

/// Records the end of a run. A duplicate, or a record that arrives after that of a later run,
/// undoes nothing.
pub(crate) fn note_run(rows: &mut Rows, entry: &Entry, due: &Due, now: Now) {
    let mut notes = rows.get(&SCHEDULE_SLOT).map(Notes::of).unwrap_or_default();
    let (token, is_covered) = (entry.grant.token.0, notes.cover(due, now.day));
    let settles = entry.succeeded() && !notes.done && notes.due == Some(due.stamp());
    if token <= notes.token && is_covered && !settles {
        return;
    }
    if !is_covered || (notes.done && matches!(due.every, Every::Interval(_))) {
        (notes.due, notes.done, notes.failures) = (Some(due.stamp()), false, 0);
    }
    (notes.token, notes.attended) = (token, due.attended);
    if entry.succeeded() {
        (notes.done, notes.took, notes.failed_at) = (true, Some(to_millis(entry.held)), None);
        (notes.on, notes.exit) = (None, None);
    } else {
        // A lost lease, a missing command or a shutdown is the host's fault, and uses up no try.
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
    let row = schedule::note(rows, entry, due.period(), now);
    row.claimant.note = notes.text();
    row.claimant.command = match &due.every {
        Every::Interval(_) => String::new(),
        Every::Calendar(calendar) => calendar.to_string(),
    };
}

/// The reason for skipping a job that is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Excuse {
    /// A run for this due time has succeeded.
    Done {
        /// The host that ran it.
        host: String,
        /// Time since it finished.
        ago: Duration,
        /// Time until the job is due again.
        next_in: Duration,
    },
    /// Another host is running it for this due time.
    Running,
    /// The run for an earlier due time is still going, and has not taken unusually long.
    Overrun,
    /// This many runs have failed, and no more are allowed.
    OutOfTries(u16),
}

impl Due {
    /// Decides whether to run the job, after waiting for `waited`: `None` means that it still has
    /// to run. `rows` are the rows that prevent a grant.
    pub(crate) fn excuse(
        &self,
        book: Option<&Logbook>,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<Excuse> {
        let current = book.filter(|book| book.notes.cover(self, book.now));
        let success = rows
            .iter()
            .find(|row| row.state == State::Done && self.is_done_by(row, book, waited));
        let next_in = match self.every {
            Every::Interval(_) => success.map(|row| row.remaining),
            Every::Calendar(_) => {
                let is_done = success.is_some() || current.is_some_and(|book| book.notes.done);
                is_done.then(|| self.remaining().saturating_sub(waited))
            }
        };
        if let Some(next_in) = next_in {
            let noted =
                book.and_then(|book| Some((book.schedule.host.clone()?, book.schedule.ago)));
            let granted = success.map(|row| (row.claimant.host.clone(), row.held));
            let (host, ago) = noted.or(granted).unwrap_or_default();
            return Some(Excuse::Done { host, ago, next_in });
        }
        let failures = current
            .filter(|book| !book.notes.done)
            .map_or(0, |book| book.notes.failures);
        if !self.attended && self.tries.is_some_and(|tries| failures >= tries) {
            return Some(Excuse::OutOfTries(failures));
        }
        let run = rows.iter().find(|row| row.is_running())?;
        // A run that started well before this due time may be a late run for the previous one.
        let is_recent = matches!(self.every, Every::Interval(_))
            || run.held < waited + millis(self.started - self.at) + self.period() / 10;
        if is_recent && self.is_run_by(run, waited) {
            return Some(Excuse::Running);
        }
        is_usual(run.held, book.and_then(Logbook::took)).then_some(Excuse::Overrun)
    }

    /// Returns whether a lease was granted to a run for this due time.
    pub(crate) fn is_run_by(&self, row: &Holder, waited: Duration) -> bool {
        let window = waited + millis(self.started - self.earliest());
        row.state == State::Held && row.kind == Kind::Run && row.held < window
    }

    /// Returns whether a `done` row covers this invocation. Older versions read and write only
    /// these rows.
    fn is_done_by(&self, row: &Holder, book: Option<&Logbook>, waited: Duration) -> bool {
        let notes = book
            .map(|book| &book.notes)
            .filter(|notes| notes.token == row.grant.token.0);
        match self.every {
            Every::Interval(length) => {
                // The first age survives a reboot, the second a change of the interval.
                let age = length.saturating_sub(row.remaining).max(row.held);
                let age_at_start = age.saturating_sub(waited);
                let was_trial = !self.attended && notes.is_some_and(|notes| notes.attended);
                age_at_start < length / 2 && (!was_trial || age_at_start < TRIAL)
            }
            Every::Calendar(_) => notes.is_none() && row.acquired_at > Some(self.earliest()),
        }
    }
}

/// Returns whether `held` is a normal duration for a job that `usually` takes the given time.
pub(crate) fn is_usual(held: Duration, usually: Option<Duration>) -> bool {
    held <= usually.map_or(24 * HOUR, |usual| usual * 3 + MINUTE)
}

/// Returns the grace period between a cron due time and the expected success.
fn grace(period: Duration) -> Duration {
    (period / 4).clamp(MINUTE, HOUR)
}

/// The stored state of a scheduled job.
#[derive(Clone, Debug, Hash)]
pub struct Logbook {
    pub(crate) schedule: Schedule,
    pub(crate) calendar: Option<Calendar>,
    /// The store's time of day.
    pub(crate) now: i64,
    /// The age of the run in progress, if the reader has found one.
    pub(crate) running: Option<Duration>,
    notes: Notes,
}

impl Logbook {
    /// Returns the logbook of an interval, without notes.
    pub(crate) fn new(schedule: Schedule, now: i64) -> Self {
        Self {
            schedule,
            calendar: None,
            now,
            running: None,
            notes: Notes::default(),
        }
    }

    /// Parses a schedule row. Returns `None` for any other row.
    pub(crate) fn of(row: Row, now: Now) -> Option<Self> {
        if row.grant.slot != SCHEDULE_SLOT {
            return None;
        }
        Some(Self {
            notes: Notes::of(&row),
            calendar: row.claimant.command.parse().ok(),
            ..Self::new(row.as_schedule(now)?, now.day)
        })
    }

    /// Orders copies of one logbook, the most recent first.
    #[cfg(feature = "net")]
    pub(crate) fn staleness(&self) -> impl Ord + use<> {
        (std::cmp::Reverse(self.notes.token), self.schedule.ago)
    }

    /// Returns the length of the last successful run.
    pub(crate) fn took(&self) -> Option<Duration> {
        self.notes.took.map(Duration::from_millis)
    }

    /// Returns the end of the last success, or else of the first failure.
    pub(crate) fn since(&self) -> i64 {
        self.now
            .saturating_sub_unsigned(to_millis(self.schedule.ago))
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<i64> {
        match self.schedule.host {
            Some(_) => self.notes.failed_at.filter(|at| *at >= self.since()),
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

    /// Returns whether a host should have started the job again since `moment`.
    pub(crate) fn was_due_after(&self, moment: i64) -> bool {
        let Some(calendar) = &self.calendar else {
            let ago = millis(self.now.saturating_sub(moment));
            return Schedule {
                ago,
                ..self.schedule.clone()
            }
            .is_overdue();
        };
        let due = calendar.next(moment);
        let period = millis(calendar.next(due).saturating_sub(due));
        millis(self.now.saturating_sub(due)) > grace(period)
    }

    /// Returns the first due time without a success, which may lie in the future.
    pub(crate) fn due_at(&self) -> i64 {
        let since = self.since();
        let Some(calendar) = &self.calendar else {
            // An interval counts from the start of a run, unless the run has outlasted it.
            let every = self.schedule.every;
            let took = self.took().filter(|took| *took < every);
            return after(since, every - took.unwrap_or_default());
        };
        if self.schedule.host.is_none() {
            return calendar.last(since);
        }
        let first = Due::new(Every::Calendar(calendar.clone()), calendar.next(since));
        // A host with a fast clock may finish before the job is due by the store's clock.
        match self.notes.done && self.notes.cover(&first, self.now) {
            true => first.next,
            false => first.at,
        }
    }

    /// Returns the time since the job was due, if it is overdue. A job is not overdue while a run
    /// that started on time is within its normal duration.
    pub(crate) fn late(&self) -> Option<Duration> {
        let (late, period) = match &self.calendar {
            None => (self.schedule.late()?, self.schedule.every),
            // Searching a calendar is slow, and this one search rules out most jobs in a long
            // list.
            Some(calendar)
                if self.schedule.host.is_some() && calendar.next(self.since()) > self.now =>
            {
                return None;
            }
            Some(calendar) => {
                let due = self.due_at();
                let period = millis(calendar.next(due).saturating_sub(due));
                let late = millis(self.now.saturating_sub(due));
                (late > grace(period)).then_some((late, period))?
            }
        };
        let is_under_way = |held| late < held + period / 2 && is_usual(held, self.took());
        (!self.running.is_some_and(is_under_way)).then_some(late)
    }

    /// Returns whether the job is overdue.
    pub(crate) fn is_overdue(&self) -> bool {
        self.late().is_some()
    }
}

#[cfg(test)]
mod tests;
