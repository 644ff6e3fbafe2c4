//! A job's last runs, what keeps it from being started twice for one due time, and the restarts that did happen.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use super::format::ledger::Ledger;
use super::job_identity::JobIdentity;
use super::last_result::LastResult;
use super::stamp::Stamp;
use crate::lock::Key;
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`Runs::at_most_once`], and in [`Runs::restarts`].
pub(super) const ENTRIES_MAX: usize = 3;

/// Due times that a fast clock has run early share the range in [`Runs::ahead`] if they are no
/// further apart than this.
const MERGED_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// The most entries in [`Restart::notified`].
const RECIPIENTS_MAX: usize = 12;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Runs {
    /// Read it through [`Job::last_run`](super::Job::last_run).
    pub last_begun: Option<RunRecord>,
    pub result: LastResult,
    /// The last runs with `--at-most-once`, the oldest first. Each is written before its job begins.
    pub at_most_once: Vec<BegunRun>,
    /// The first and the last due time of such runs that a fast clock has made ahead of time, and for
    /// which `at_most_once` has no room.
    pub(super) ahead: Option<(HostTime, HostTime)>,
    /// The token of the last run that had the lock, but never started its job.
    pub(super) unstarted: u64,
    /// The token of the last run by a person that was interrupted. It is recorded as ended, so
    /// that it uses up no try.
    pub(super) stopped: u64,
    /// The token of the last run that was ended from the keyboard.
    pub(super) cancelled: u64,
    /// When the last catch-up of an interval job was invoked. It counts only while the last success has the
    /// same time, so no later run has to remove it.
    pub catch_up: Option<StoreTime>,
    /// In the order of their due times.
    pub(super) restarts: Vec<Restart>,
}

/// The last run that has begun.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RunRecord {
    pub due: HostTime,
    /// When its dblock was started.
    pub started: HostTime,
    pub token: u64,
    #[serde(flatten)]
    pub job: JobIdentity,
    #[serde(skip_serializing_if = "is_default")]
    pub manual: bool,
    /// Whether the run has had a result of its own. An interrupted run has none, so every version
    /// treats it like a run whose host has died.
    pub ended: bool,
}

/// How the job has ended, for an invocation of dblock that had the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum JobEndCause {
    /// The job has had a result of its own.
    Finished,
    /// A person has ended the job from the keyboard. That is deliberate, so it uses up a try.
    Cancelled,
    /// dblock was asked to stop, or has lost the lease.
    Interrupted,
    NeverBegan,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BegunRun {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The id of the invocation that began the run. It lets that invocation recognize its own entry
    /// when it repeats a call to the store.
    pub start: StartId,
    pub host: String,
}

/// Tells an invocation of dblock from others. It is stored as one number, which is negative if the
/// invocation has `--shared`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct StartId(i64);

impl StartId {
    /// Stands in for the reporter of a pause, which no invocation is to report.
    pub(crate) const PAUSE: Self = Self(i64::MAX);

    pub(crate) fn new(number: i64, may_overlap: bool) -> Self {
        let number = number.abs();
        Self(if may_overlap { -1 - number } else { number })
    }

    pub(crate) fn may_overlap(self) -> bool {
        self.0 < 0
    }
}

/// A due time whose job was started again after an interruption.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Restart {
    pub due: HostTime,
    /// The host of the interrupted run, and that of the next. An earlier version records neither.
    pub from: Option<String>,
    pub to: Option<String>,
    /// Whether the user has limited the tries, and so wants to be notified.
    #[serde(rename = "limited", skip_serializing_if = "is_default")]
    pub(super) is_limited: bool,
    /// The checksums of the recipients that have been notified.
    #[serde(rename = "told", skip_serializing_if = "is_default")]
    pub(super) notified: Vec<u32>,
}

impl Restart {
    /// A recipient that cannot be recorded is not notified, because it would be notified again and again.
    pub(crate) fn is_unsent_to(&self, recipient: &Key) -> bool {
        self.is_limited
            && self.notified.len() < RECIPIENTS_MAX
            && !self
                .notified
                .contains(&Ledger::recipient_checksum(recipient))
    }
}

impl Runs {
    /// Records why the run with this token has ended. `start` is the id of its invocation, and an
    /// interruption that `is_excused` does not count against `--tries`.
    pub(crate) fn note_end(
        &mut self,
        token: u64,
        start: StartId,
        cause: JobEndCause,
        is_excused: bool,
    ) {
        if let Some(run) = &mut self.last_begun
            && run.token == token
        {
            run.ended = cause != JobEndCause::Interrupted || is_excused;
        }

        match cause {
            JobEndCause::NeverBegan => {
                self.at_most_once.retain(|run| run.start != start);
                self.unstarted = token;
            }
            JobEndCause::Cancelled => self.cancelled = token,
            JobEndCause::Interrupted if is_excused => self.stopped = token,
            JobEndCause::Interrupted | JobEndCause::Finished => {}
        }
    }

    /// Returns whether the last run that has ended was [cancelled](JobEndCause::Cancelled).
    pub(crate) fn was_cancelled(&self) -> bool {
        self.cancelled != 0 && self.cancelled == self.result.token
    }

    /// Returns whether a host with a fast clock has begun an `--at-most-once` run for `due` that is
    /// too old to be in `at_most_once`.
    pub(crate) fn was_begun_ahead_of_time(&self, due: HostTime) -> bool {
        self.ahead
            .is_some_and(|(first, last)| (first..=last).contains(&due))
    }

    /// Records a run with `--at-most-once` before its job begins. It forgets the oldest ones, but not the due
    /// times that hosts with a right clock have yet to start. `next_due` returns the due time after another.
    pub(crate) fn add_at_most_once_run(
        &mut self,
        run: BegunRun,
        now: HostTime,
        next_due: impl Fn(HostTime) -> HostTime,
    ) {
        if self.at_most_once.iter().any(|it| it.start == run.start) {
            return;
        }
        self.at_most_once.push(run);

        while self.at_most_once.len() > ENTRIES_MAX {
            let oldest = self.at_most_once.remove(0);
            if oldest.stamp.until > now {
                self.add_early_start(oldest.stamp.at, now, &next_due);
            }
        }
    }

    /// Adds `due` to the range of due times that a host with a fast clock has run early.
    ///
    /// All due times in the range count as started. If it reached from today to a due time that was
    /// run a year early, the job would not run for that year. So of two due times that are far
    /// apart, only the nearer one is kept.
    fn add_early_start(
        &mut self,
        due: HostTime,
        now: HostTime,
        next_due: impl Fn(HostTime) -> HostTime,
    ) {
        let Some((first, last)) = self.ahead.filter(|(_, last)| *last > now) else {
            self.ahead = Some((due, due));
            return;
        };

        let reach = |from: HostTime| next_due(from).max(from + MERGED_WITHIN);
        if reach(due) < first {
            self.ahead = Some((due, due));
        } else if due <= reach(last) {
            self.ahead = Some((first.min(due), last.max(due)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// Returns the range, in hours, after early starts for these hours of a job with this period.
    fn range_after(period: i64, hours: &[i64]) -> Option<(i64, i64)> {
        let mut runs = Runs::default();
        let next_due = |due: HostTime| due.plus_millis(period * HOUR);
        for hour in hours {
            let due = HostTime::from_unix_millis(hour * HOUR);
            runs.add_early_start(due, HostTime::EPOCH, next_due);
        }
        let (first, last) = runs.ahead?;
        Some((first.unix_millis() / HOUR, last.unix_millis() / HOUR))
    }

    #[test]
    fn early_starts_merge_if_they_are_neighbours_or_within_a_day() {
        assert_eq!(range_after(1, &[30, 54, 6]), Some((6, 54)));
        assert_eq!(range_after(168, &[336, 504, 168]), Some((168, 504)));
    }

    #[test]
    fn of_two_early_starts_that_are_far_apart_the_nearer_is_kept() {
        assert_eq!(range_after(1, &[8760, 5]), Some((5, 5)));
        assert_eq!(range_after(1, &[5, 6, 8760]), Some((5, 6)));
        assert_eq!(range_after(1, &[5, 30]), Some((5, 5)));
        assert_eq!(range_after(168, &[168, 504]), Some((168, 168)));
    }
}
