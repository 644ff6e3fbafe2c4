//! When a job is expected, and who has said so.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::calendar::Calendar;
use super::format::codec::is_default;
use super::gaps::Missed;
use super::moves::Moves;
use crate::system::moment::StoreTime;

/// The placeholder for the crontab's checksum if a job is known from an invocation, and not from a
/// declaration.
const NO_CRONTAB: u32 = 0;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Timetable {
    /// Read it through [`Job::interval`](super::Job::interval).
    pub period: Duration,
    /// Empty for an interval. [`Job::set_times`](super::Job::set_times) changes it together with `calendar`.
    pub cron_expression: String,
    /// That expression in the job's zone, or `None` for an interval.
    pub calendar: Option<Calendar>,
    /// The offset from UTC of the next due time, in seconds, if the zone has no name.
    pub zone_offset: Option<i32>,
    /// Whether the scheduler goes by the `CRON_TZ` that it passes on, once an invocation has shown
    /// that. If it does, an invocation that would fit the host's own zone must not run the job
    /// again.
    pub is_cron_tz_obeyed: Option<bool>,
    /// The `--grace` of the last run or declaration.
    pub grace: Option<Duration>,
    pub declaration: Option<Declaration>,
    /// It may be outdated: see [`Job::overdue_edit`](super::Job::overdue_edit).
    pub last_overdue_edit: Option<OverdueEdit>,
    pub moves: Moves,
    /// When the job was last retired, even if it has been declared again since. An unknown job has this
    /// too, so that an invocation from before can tell a removed job from a store that has lost its data.
    pub retired_at: Option<StoreTime>,
}

/// What `dblock crontab --declare` has said about a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Declaration {
    /// A checksum of what identifies its crontab.
    pub crontab: u32,
    /// When its times became known, if that was not through an invocation. If their next due time already
    /// had a success, it is that due time.
    pub since: Option<StoreTime>,
    /// A checksum of the host's name, while only one host has declared the job.
    #[serde(skip_serializing_if = "is_default")]
    pub host: Option<u32>,
    /// A checksum of the zones in which cron may read its times.
    #[serde(skip_serializing_if = "is_default")]
    pub zones: Option<u32>,
    /// When a declaration has last replaced the times or the grace of a known job, unless a run has
    /// replaced them since.
    #[serde(skip_serializing_if = "is_default")]
    pub edited: Option<StoreTime>,
    /// The id of its command, until the next run begins. Versions before 0.3.0 drop it.
    #[serde(skip_serializing_if = "is_default")]
    pub command: Option<u32>,
}

/// A declaration of new times for a job that was overdue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct OverdueEdit {
    pub at: StoreTime,
    /// The old due times that had no success by then.
    pub missed: Missed,
}

impl Timetable {
    /// Returns the checksum of the crontab that has declared the job last.
    pub(crate) fn declaring_crontab(&self) -> Option<u32> {
        match self.declaration?.crontab {
            NO_CRONTAB => None,
            crontab => Some(crontab),
        }
    }

    /// Returns when the job's times became known, if that was through a declaration.
    pub(crate) fn declared_since(&self) -> Option<StoreTime> {
        let since = self.declaration?.since;
        since.max(self.last_overdue_edit.map(|edit| edit.at))
    }

    /// Returns the id of the command that has been declared since the last run began, if its entry shows it.
    pub(crate) fn declared_command(&self) -> Option<u32> {
        self.declaration?.command
    }

    /// See [`Declaration::edited`].
    pub(crate) fn edited_at(&self) -> Option<StoreTime> {
        self.declaration?.edited
    }

    /// Records that a new job is not expected to run before `now`. That is stored as a declaration,
    /// because every version understands one.
    pub(crate) fn expect_runs_after(&mut self, now: StoreTime) {
        self.declaration = Some(Declaration {
            crontab: NO_CRONTAB,
            since: Some(now),
            ..Declaration::default()
        });
    }
}
