//! All that is stored about a scheduled job, as a plain value. The rules in `schedule/` read and
//! assign its fields, and [`change_job`](super::change_job) stores the result.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::calendar::Calendar;
use super::coverage::Coverage;
use super::due_times::{CommandDifference, DueRecord, WrongClock};
use super::gaps::Gaps;
use super::last_result::LastResult;
use super::late_runs::LateRuns;
use super::origins::Origins;
use super::roster::Roster;
use super::runs::Runs;
use super::stamp::Stamp;
use super::timetable::{OverdueEdit, Timetable};
use super::variants::Variants;
use crate::lock::{Entry, Key, Owner};
use crate::system::moment::{HostTime, StoreTime};

/// What every version shows as the host of the last success after `dblock resolve`.
pub(super) const RESOLVED: &str = "(resolved)";

/// A scheduled job, as of one read of the store.
#[derive(Clone, Debug, Hash)]
pub struct Job {
    pub(crate) key: Key,
    /// The store's time of day.
    pub(crate) now: StoreTime,
    /// Whether the key has a schedule. Nothing is stored for an unknown job until a rule sets this.
    pub(crate) is_known: bool,
    pub(crate) times: Timetable,
    pub(crate) options: JobOptions,
    pub(crate) done: Done,
    /// The last due times, in the order of their first invocations.
    pub(crate) due_times: Vec<DueRecord>,
    pub(crate) runs: Runs,
    pub(crate) late_runs: LateRuns,
    pub(crate) wrong_clock: Option<WrongClock>,
    pub(crate) gaps: Gaps,
    pub(crate) coverage: Coverage,
    pub(crate) roster: Roster,
    pub(crate) evidence: Evidence,
    pub(crate) progress: RunProgress,
    /// Belongs to `format/`.
    pub(super) revision: u64,
}

/// The options of the job's line that other hosts have to know.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct JobOptions {
    /// Whether a declaration or a scheduler's invocation has had `--at-most-once` since the job was last
    /// retired.
    pub at_most_once: bool,
    /// Whether the last scheduled run had a limit on its tries, as all have since 0.3.0.
    pub has_try_limit: bool,
    /// The `--wait` of the scheduler's last run, or of a later declaration.
    pub wait: Option<Duration>,
    /// The first name in the `--prefer` of the scheduler's last run. It is empty if the list was.
    pub preferred_host: Option<String>,
    /// The `--after` of the scheduler's last invocation, or of a later declaration.
    pub after: Vec<Key>,
}

/// When the job was last done, by a success or by `dblock resolve`.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Done {
    /// The end of the last success, or else when the job became known. After a resolution, this is when
    /// a success for the resolved due time would have ended.
    pub since: StoreTime,
    /// The host of the last success, and when it was recorded. Show [`Job::last_success`] instead.
    pub success: Option<(String, StoreTime)>,
    /// The due time of the last success with `--every`. See [`Job::due_times_of_last_success`].
    pub due: Option<HostTime>,
    /// What a person has resolved since the last success.
    pub resolution: Option<Resolution>,
    /// When the job's own command last failed without `--every`. A success on a host with 0.6.0 leaves it in
    /// place, so use [`Job::has_failed_unscheduled`].
    pub unscheduled_failure: Option<StoreTime>,
    /// A random id, which every version replaces with each success or resolution. An unknown job has none.
    pub(super) id: Option<Owner>,
}

/// What `dblock resolve` records. Like a success, it marks a due time as done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resolution {
    /// The user and the host.
    pub by: String,
    pub reason: String,
    pub at: StoreTime,
    /// See [`Done::since`].
    pub(super) since: Option<StoreTime>,
    /// The job's real interval in milliseconds. Only versions up to 0.4.0 write it, and they store a shorter
    /// [period](Timetable::period).
    pub(super) interval: Option<u64>,
    /// The host of the last success, and its end.
    pub(super) success: Option<(String, StoreTime)>,
    /// The due time of that success.
    pub(super) last_due: Option<HostTime>,
}

/// What only the advice reads. So do each due time's dropped and intended invocations.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Evidence {
    pub origins: Origins,
    pub variants: Variants,
    pub command_difference: Option<CommandDifference>,
}

/// The run in progress. This is not stored: a reader adds it from the key's leases and its history.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct RunProgress {
    /// The age of the run.
    pub running: Option<Duration>,
    /// Whether it has taken too long to keep the job from being overdue.
    pub has_run_too_long: bool,
    /// The longest recent success in the history, once that has been read.
    pub longest_in_history: Option<Duration>,
    /// Whether the hosts wait for a job that this one follows, and that is on its way.
    pub awaits_leader: bool,
}

impl Job {
    /// Returns the job of a key that has no records.
    pub(crate) fn unknown(key: Key, now: StoreTime) -> Self {
        Self {
            key,
            now,
            is_known: false,
            times: Timetable::default(),
            options: JobOptions::default(),
            done: Done {
                since: now,
                ..Done::default()
            },
            due_times: Vec::new(),
            runs: Runs::default(),
            late_runs: LateRuns::default(),
            wrong_clock: None,
            gaps: Gaps::default(),
            coverage: Coverage::default(),
            roster: Roster::default(),
            evidence: Evidence::default(),
            progress: RunProgress::default(),
            revision: 0,
        }
    }

    /// Returns the interval or, for a cron expression, the time from the last recorded due time to the next.
    pub(crate) fn interval(&self) -> Duration {
        match self.done.resolution.as_ref().and_then(|it| it.interval) {
            Some(millis) => Duration::from_millis(millis),
            None => self.times.period,
        }
    }

    /// Sets the period and the cron expression, which an interval does not have.
    pub(crate) fn set_times(&mut self, period: Duration, cron_expression: Option<String>) {
        self.times.period = period;
        self.times.cron_expression = cron_expression.unwrap_or_default();
        if let Some(resolution) = &mut self.done.resolution {
            resolution.interval = None;
        }
        self.parse_calendar();
    }

    pub(super) fn parse_calendar(&mut self) {
        // The stored offset is valid for the due time that follows the last run.
        let last_due = self.runs.last_begun.as_ref().map(|run| run.due);
        let next_due = last_due.unwrap_or(self.now.taken_as_host_time()) + self.times.period;

        let calendar = self.times.cron_expression.parse::<Calendar>().ok();
        self.times.calendar =
            calendar.map(|calendar| calendar.with_default_offset(self.times.zone_offset, next_due));
    }

    /// Returns the edit at which the job was overdue, unless it has succeeded or been resolved since.
    pub(crate) fn overdue_edit(&self) -> Option<OverdueEdit> {
        let edit = self.times.last_overdue_edit;
        edit.filter(|edit| self.last_success_or_resolution() < Some(edit.at))
    }

    pub(crate) fn resolved_at(&self) -> Option<StoreTime> {
        self.done.resolution.as_ref().map(|it| it.at)
    }

    /// Returns when the last success or resolution was recorded, whichever is later.
    pub(crate) fn last_success_or_resolution(&self) -> Option<StoreTime> {
        let succeeded_at = self.done.success.as_ref().map(|(_, at)| *at);
        succeeded_at.max(self.resolved_at())
    }

    /// Returns whether a run without `--every` has failed since the last success or resolution.
    pub(crate) fn has_failed_unscheduled(&self) -> bool {
        let failure = self.done.unscheduled_failure;
        failure.is_some() && failure >= self.last_success_or_resolution()
    }

    /// Returns whether the job has ever succeeded, or been resolved.
    pub(crate) fn has_success_or_resolution(&self) -> bool {
        self.last_success_or_resolution().is_some()
    }

    /// Returns the host of the last success as every version shows it, which is `(resolved)` after a resolution.
    pub(crate) fn success_or_resolution_host(&self) -> Option<&str> {
        if self.done.resolution.is_some() {
            return Some(RESOLVED);
        }
        self.done.success.as_ref().map(|(host, _)| host.as_str())
    }

    /// Returns a random number that changes with each success or resolution. Only a copy of this store has
    /// the same.
    pub(crate) fn fingerprint(&self) -> u32 {
        crc32fast::hash(self.done.id.as_ref().map_or("", Owner::as_str).as_bytes())
    }

    /// Returns the time since [`Done::since`].
    pub(crate) fn time_since_done_or_created(&self) -> Duration {
        self.now.since(self.done.since)
    }

    /// Returns whether the job has been started or declared, but no run has ever ended.
    pub(crate) fn is_new(&self) -> bool {
        let is_expected = !self.due_times.is_empty() || self.times.declaration.is_some();
        is_expected && !self.has_success_or_resolution() && self.runs.result.token == 0
    }

    /// Returns the due times that are known as that of the last success. Version 0.1 and runs without
    /// `--every` record none.
    pub(crate) fn due_times_of_last_success(&self) -> [Option<HostTime>; 2] {
        if let Some(resolution) = &self.done.resolution {
            return [resolution.last_due, None];
        }

        let result = &self.runs.result;
        let last_tried = result.due.filter(|_| result.done);
        [last_tried.map(|stamp| stamp.at), self.done.due]
    }

    /// Makes a run that has succeeded the last success. A failure only makes the job known.
    pub(crate) fn count_run(&mut self, run: &Entry) {
        if run.succeeded() {
            self.done.success = Some((run.claimant.host.clone(), self.now));
            self.done.resolution = None;
            self.done.unscheduled_failure = None;
            self.late_runs = LateRuns::default();
        }
        if run.succeeded() || !self.is_known {
            self.done.since = self.now;
            self.done.id = Some(Owner::generate());
        }
        self.is_known = true;
    }

    /// Marks `due` as done, as if a success had ended at `since`. `last_due` is the due time of the last
    /// real success.
    pub(crate) fn count_resolution(
        &mut self,
        (by, reason): (&str, &str),
        due: Stamp,
        since: StoreTime,
        last_due: Option<HostTime>,
    ) {
        self.times.period = self.interval();
        self.done.since = since;
        self.done.id = Some(Owner::generate());
        self.done.resolution = Some(Resolution {
            by: by.to_owned(),
            reason: reason.to_owned(),
            at: self.now,
            since: Some(since),
            interval: None,
            success: self.done.success.clone(),
            last_due,
        });

        self.runs.result = LastResult {
            token: self.runs.result.token,
            due: Some(due),
            done: true,
            took: self.runs.result.took,
            ..LastResult::default()
        };
    }
}
