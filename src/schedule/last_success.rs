//! The schedule of a key: the interval of its job, and the last success. This is the
//! part of a [`ScheduleState`](crate::schedule::ScheduleState) that every version of dblock understands.

use std::time::Duration;

use super::Due;
use super::note::LastRun;
use crate::lock::SCHEDULE_SLOT;
use crate::lock::rules::Rows;
use crate::lock::{Claimant, Entry, Grant, Key, Now, Owner, RETIRED_SLOTS, Row, Token, millis};

/// A job that is due at regular intervals.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Schedule {
    /// The key.
    pub key: Key,
    /// The interval.
    pub every: Duration,
    /// Name of the host of the last successful run; `None` if none has succeeded yet.
    pub host: Option<String>,
    /// Time since the end of that run, or of the first one that failed.
    pub ago: Duration,
}

impl Schedule {
    /// Returns the time since the job was due, if it is overdue. A quarter of the interval is
    /// allowed for late starts and long runs.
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
        (self.grant.slot == SCHEDULE_SLOT).then(|| self.schedule(now))
    }

    pub(super) fn schedule(&self, now: Now) -> Schedule {
        let ended_at = self.acquired_at.unwrap_or(now.day);
        Schedule {
            key: self.grant.key.clone(),
            every: self.ttl,
            host: Some(self.claimant.host.clone()).filter(|host| !host.is_empty()),
            ago: millis(now.day.saturating_sub(ended_at)),
        }
    }
}

/// Records the end of a job in its key's schedule. Any success counts, even an unscheduled one.
pub fn note_end(rows: &mut Rows, entry: &Entry, now: Now) {
    let known = rows.get(&SCHEDULE_SLOT).map(|row| row.ttl);
    if let Some(every) = entry.every.or(known) {
        let row = note(rows, entry, every, now);
        let mut notes = LastRun::of(row);
        // This success also satisfies the last attempted due time.
        if entry.succeeded() && notes.due.is_some() && entry.grant.token.0 > notes.token {
            notes.done = true;
            row.claimant.note = notes.text();
        }
    }
}

/// Returns the row of a job that has been started for the first time.
pub(super) fn first_row(key: &Key, due: &Due, now: Now) -> Row {
    let grant = Grant {
        key: key.clone(),
        slot: SCHEDULE_SLOT,
        owner: Owner::generate(),
        token: Token(1),
    };
    let claimant = Claimant {
        command: due.calendar().map(ToString::to_string).unwrap_or_default(),
        note: LastRun::default().text(),
        ..Claimant::default()
    };
    Row {
        ttl: due.period(),
        ..Row::released(grant, claimant, now)
    }
}

/// Updates and returns the schedule row after a job. The row has no host until a run succeeds,
/// and never affects a grant.
pub(super) fn note<'a>(
    rows: &'a mut Rows,
    entry: &Entry,
    every: Duration,
    now: Now,
) -> &'a mut Row {
    let grant = Grant {
        slot: SCHEDULE_SLOT,
        owner: Owner::generate(),
        ..entry.grant.clone()
    };
    let mut new = Row::released(grant, Claimant::default(), now);
    let row = rows.entry(SCHEDULE_SLOT).or_insert_with(|| new.clone());
    if entry.succeeded() {
        new.claimant.host.clone_from(&entry.claimant.host);
        new.claimant.command = std::mem::take(&mut row.claimant.command);
        new.claimant.note = row.claimant.note.take();
        *row = new;
    }
    row.ttl = every;
    row
}

/// Removes the schedule, and what `--once` and `--order` remember. Returns whether there was any.
pub fn retire(rows: &mut Rows) -> bool {
    let removed = RETIRED_SLOTS.map(|slot| rows.remove(&slot));
    removed.iter().any(Option::is_some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quarter_of_the_interval_is_left_to_late_runs() {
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
