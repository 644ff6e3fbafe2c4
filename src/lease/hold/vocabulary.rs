//! What a held lease is given, and what it returns.

use std::fmt;
use std::time::Duration;

use crate::lease::Timeline;
use crate::lock::{Holder, HolderDisplay, Revocation};
use crate::store::{End, StoreError};
use crate::system::clock::Tick;

/// How a lease was lost.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Loss {
    /// The store no longer has the lease, and another owner may already hold the key. Contains
    /// the key's rows.
    Taken(Vec<Holder>),
    /// An operator has revoked the lease. It keeps others out until it expires or is released.
    Revoked(Revocation),
    /// The lease was not renewed in time. Contains the last error, if any.
    Late(Option<String>),
    /// The renewing thread has died, which is a bug in dblock.
    Died,
    /// The guard of a job has died. Only `dblock run` has one.
    GuardDied,
}

impl std::error::Error for Loss {}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Taken(rows) => match rows.iter().find(|row| row.state.is_live()) {
                Some(row) => write!(f, "the lease is now held by {}", HolderDisplay(row)),
                None => f.write_str("the lease was removed from the store"),
            },
            Self::Revoked(revocation) => write!(f, "the lease was {revocation}"),
            Self::Late(Some(why)) => write!(f, "the lease was not renewed in time: {why}"),
            Self::Late(None) => f.write_str("the lease was not renewed in time"),
            Self::Died => f.write_str("the renewing thread died"),
            Self::GuardDied => f.write_str("the guard process died"),
        }
    }
}

/// How a lease ended.
#[derive(Debug)]
pub(crate) enum LeaseEnd {
    /// Held until its release.
    Released,
    /// Lost before its release.
    Lost(Loss),
    /// Held to the end, but the release failed, so it will expire on its own.
    NotReleased(StoreError),
    /// Never confirmed, and therefore never used.
    Unproven(String),
}

/// The next call to the store.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StoreRequest {
    Renew,
    /// Read the row by this deadline, to learn of a loss or a revocation before the next renewal.
    Peek(Tick),
    Release(End),
    /// Let the next call retry a password that was refused.
    ForgetRefusals,
    /// Record the end in the history, and leave the row alone.
    Record,
}

/// The result of a renewal, for messages. `failures` counts the latest consecutive failures, except
/// those of renewals that were made before they were due.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Renewal {
    Renewed { took: Duration, failures: u32 },
    Failed { error: String, failures: u32 },
}

/// The fixed parameters of a lease.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct LeasePlan {
    pub(crate) timeline: Timeline,
    /// Whether the row of a lost lease stays, so that others wait longer.
    pub(crate) delays_after_loss: bool,
}

/// Why a lease is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReleaseReason {
    Voluntary,
    /// The protected work was stopped because the lease was lost.
    AfterLoss,
}
