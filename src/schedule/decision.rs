//! What a start of a scheduled job learns from the schedule state.

use std::time::Duration;

use super::due::Due;
use super::mismatch::Mismatch;
use crate::lock::Holder;

/// The reason for skipping a job that is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum SkipReason {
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

impl SkipReason {
    /// Returns whether it holds for the rest of the due time.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Self::Done { .. } | Self::OutOfTries(_))
    }

    /// Returns whether another start takes care of the due time.
    pub(crate) fn is_served(&self) -> bool {
        matches!(self, Self::Done { .. } | Self::Running)
    }
}

/// The answer to a start that has checked in.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Decision {
    /// The start, with all that is known about it now. Later check-ins send this back.
    pub due: Due,
    /// The key's leases and blocks.
    pub holders: Vec<Holder>,
    /// Why the start need not run the job, if it need not.
    pub skip_reason: Option<SkipReason>,
    /// What it has to report if it runs nothing.
    pub mismatch: Option<Mismatch>,
    /// Whether it should leave the key to others for now, and check in again later.
    pub polls: bool,
}
