//! What happened at a job's last due times. An *invocation* (a "start" in names) is one dblock
//! process for the job, whether or not it runs the job.

use serde::{Deserialize, Serialize};

use super::format::codec::{is_default, keep_last};
use super::job_identity::JobIdentity;
use super::stamp::Stamp;
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`DueRecord::dropped_starts`].
pub(super) const DROPPED_MAX: usize = 4;

/// The most entries in [`CommandDifference::ids`].
pub(crate) const COMMAND_IDS_MAX: usize = 4;

/// What happened at one due time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DueRecord {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The host of the first invocation.
    pub host: String,
    /// How many milliseconds after the due time that invocation came.
    pub delay: i64,
    /// How far that host's clock was ahead of the store's; 0 if they agreed well enough.
    #[serde(skip_serializing_if = "is_default")]
    pub skew: i64,
    /// Whether that invocation was deliberate, so that its time is no sign of a wrong schedule: a
    /// person made it, or the host has a second crontab line on purpose.
    #[serde(rename = "manual", skip_serializing_if = "is_default")]
    pub is_first_start_intended: bool,
    /// The invocations that found the job still to be done, counted until the queue is full.
    #[serde(rename = "starts")]
    pub queue_places_taken: u8,
    /// The runs that were interrupted, apart from the last one.
    #[serde(rename = "deaths", skip_serializing_if = "is_default")]
    pub earlier_interruptions: u16,
    /// Whether a run has succeeded, or a person has resolved the due time.
    #[serde(rename = "done", skip_serializing_if = "is_default")]
    pub is_done: bool,
    /// The last invocations that came outside the grace, and ran nothing. Before 0.3.0, an early run
    /// counts too.
    #[serde(rename = "dropped", skip_serializing_if = "is_default")]
    pub dropped_starts: Vec<HostTime>,
}

impl DueRecord {
    /// Returns when the first invocation for this due time began.
    pub(crate) fn first_started_at(&self) -> HostTime {
        self.stamp.at.plus_millis(self.delay)
    }

    pub(crate) fn add_dropped_start(&mut self, started: HostTime) {
        self.dropped_starts.push(started);
        keep_last(&mut self.dropped_starts, DROPPED_MAX);
    }
}

/// Different commands that were started for the same due time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CommandDifference {
    /// The [ids](JobIdentity::id) of the commands.
    pub ids: Vec<u32>,
    /// The first and the last such due time.
    pub first: HostTime,
    pub last: HostTime,
    /// The job that ran and one that did not, once it is certain that they are two jobs.
    pub jobs: Option<[JobIdentity; 2]>,
}

/// The last invocation whose host disagreed with the store about the time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WrongClock {
    pub host: String,
    /// How many milliseconds its clock was ahead; negative if it was behind.
    pub skew: i64,
    /// When it started.
    pub at: StoreTime,
    /// Whether another invocation has agreed with the store, which shows that the host is wrong.
    pub refuted: bool,
    /// The token of the last run by a clock that was ahead.
    pub token: u64,
}
