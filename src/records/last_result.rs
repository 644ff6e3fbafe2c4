//! The result of a job's last runs. Only the end of a run or `dblock resolve` changes it.

use serde::{Deserialize, Serialize};

use super::stamp::Stamp;
use crate::system::moment::StoreTime;

/// Versions differ in what they record, so read it through the methods in `last_run.rs`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LastResult {
    /// The token of the last run that has ended, or 0.
    pub token: u64,
    /// The latest due time that a host has tried.
    pub due: Option<Stamp>,
    /// Whether a run for that due time has succeeded.
    pub done: bool,
    /// How many runs for that due time have failed.
    pub failures: u16,
    /// Whether a person started the last run.
    pub attended: bool,
    /// The length of the last successful run, in milliseconds.
    pub took: Option<u64>,
    /// The end of the last unsuccessful run.
    pub failed_at: Option<StoreTime>,
    /// The host of that run, for stores without a history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    /// The exit status of that run. 0 without such a run marks a success that was recorded late.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit: Option<u8>,
    /// How the last success began, for an interval job or if it was recorded late. Versions before 0.3.0 drop it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub began: Option<SuccessBegin>,
}

/// How a successful run began. It is stored as an array, to save room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(StoreTime, StoreTime, bool)")]
pub(crate) struct SuccessBegin {
    /// When its dblock was started.
    pub invoked: StoreTime,
    /// When it got the lock.
    pub granted: StoreTime,
    pub is_manual: bool,
}

impl From<SuccessBegin> for (StoreTime, StoreTime, bool) {
    fn from(begin: SuccessBegin) -> Self {
        (begin.invoked, begin.granted, begin.is_manual)
    }
}

impl LastResult {
    pub(crate) fn set_failure(&mut self, at: StoreTime, host: &str, exit: Option<u8>) {
        self.failed_at = Some(at);
        self.on = Some(host.to_owned());
        self.exit = exit;
    }

    pub(crate) fn clear_failure(&mut self) {
        self.failed_at = None;
        self.on = None;
        self.exit = None;
    }

    pub(crate) fn mark_success_as_late(&mut self) {
        self.exit = Some(0);
    }

    pub(crate) fn has_late_success(&self) -> bool {
        self.exit == Some(0) && self.failed_at.is_none()
    }
}
