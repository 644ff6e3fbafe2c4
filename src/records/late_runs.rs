//! What the schedule cannot say about a job with `--shared`, whose runs may end after their period.
//!
//! A run that is still going closes its due time with a success in the schedule, because that is all
//! that 0.6.0 understands. This record has the last success that is real.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use crate::lock::{Entry, to_millis};
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LateRuns {
    /// The record holds until the schedule has a success for a later due time, since 0.6.0 does not update
    /// it. A token would not do, because some stores give the schedule's row one of their own.
    #[serde(skip_serializing_if = "is_default")]
    pub due: Option<HostTime>,
    /// Whether the run that has closed `due` was still going, and has not succeeded since.
    #[serde(rename = "unfinished", skip_serializing_if = "is_default")]
    pub is_unfinished: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub success: Option<RealSuccess>,
    /// The open due times whose runs have succeeded after a later run had failed.
    #[serde(skip_serializing_if = "is_default")]
    pub succeeded: Vec<StoreTime>,
    /// A due time that the success of an earlier run has closed while its own run could still begin.
    #[serde(skip_serializing_if = "is_default")]
    pub awaited: Option<StoreTime>,
}

/// A run that has really ended well.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RealSuccess {
    pub host: String,
    pub ended: StoreTime,
    /// In milliseconds.
    pub took: Option<u64>,
}

impl RealSuccess {
    pub(crate) fn from_entry(run: &Entry, now: StoreTime) -> Self {
        Self {
            host: run.claimant.host.clone(),
            ended: now - run.age,
            took: Some(to_millis(run.held)),
        }
    }

    pub(super) fn duration(&self) -> Option<Duration> {
        self.took.map(Duration::from_millis)
    }
}
