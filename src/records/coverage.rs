//! Why due times have had no run of their own: replaced crontab lines, long runs, and maintenance.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use super::gaps::Missed;
use super::runs::StartId;
use crate::lock::to_millis;
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Coverage {
    /// The lines in the order in which they were replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub lines: Vec<ReplacedLine>,
    /// The job's [fingerprint](super::Job::fingerprint) when these lines were last up to date, or 0 if there are
    /// none. A run without `--every` succeeds without updating them. Versions up to 0.6.0 store a run's token
    /// here, so their successes count like those of such a run.
    #[serde(rename = "token", skip_serializing_if = "is_default")]
    pub fingerprint: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub overrun: Option<Overrun>,
    #[serde(skip_serializing_if = "is_default")]
    pub long_run: Option<LongRun>,
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Option<Maintenance>,
    #[serde(skip_serializing_if = "is_default")]
    pub hang: Option<HangReport>,
}

/// A crontab line whose schedule another line has replaced, so that it no longer decides when the
/// job is overdue. It may have been removed from the crontab, or it may run again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReplacedLine {
    /// The cron expression.
    pub every: String,
    /// The line's `--grace` in milliseconds, and the [offset](super::timetable::Timetable::zone_offset) of its zone.
    #[serde(skip_serializing_if = "is_default")]
    pub grace: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub offset: Option<i32>,
    /// Whether it has alternated with another line, so that both are meant to run.
    #[serde(skip_serializing_if = "is_default")]
    pub alternates: bool,
    /// When it was replaced.
    pub since: StoreTime,
    /// Its first due time that a success may still cover.
    pub next: HostTime,
    /// The line's due times before `next` that no success has covered.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Option<Missed>,
}

/// The due times that have passed while a run was still going.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Overrun {
    pub count: u64,
    /// The end of the last such run.
    pub ended: StoreTime,
    /// The last of these due times, as long as it may still get a run of its own.
    pub open: Option<HostTime>,
    /// The first due time that the last such run has outlasted, if its line does not expect that.
    #[serde(skip_serializing_if = "is_default")]
    pub skipped: Option<HostTime>,
}

/// The longest recent success. The job's last result has only the last one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LongRun {
    /// In milliseconds.
    pub(super) took: u64,
    pub ended: StoreTime,
}

impl LongRun {
    pub(crate) fn new(took: Duration, ended: StoreTime) -> Self {
        let took = to_millis(took);
        Self { took, ended }
    }

    pub(crate) fn duration(self) -> Duration {
        Duration::from_millis(self.took)
    }
}

/// The last block that had an end. The block's own row disappears when the block ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Maintenance {
    pub from: StoreTime,
    pub until: StoreTime,
    /// The id of the invocation that has reported the block to cron, if one has.
    pub reporter: Option<StartId>,
}

/// The last invocation that has reported to cron that a run hangs, or was interrupted and will not
/// be retried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HangReport {
    /// The token of that run, or 0 if it was not a run of the job.
    pub token: u64,
    /// The id of the invocation.
    pub reporter: StartId,
    pub started: HostTime,
}
