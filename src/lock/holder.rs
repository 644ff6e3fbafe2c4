//! Locks as people and programs see them: holders, waiters, revocations.

use std::fmt;
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::lock::{Claimant, Grant, Key, Kind, Owner, Phase, fit};

/// A row of the lock table at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Holder {
    /// The row's grant.
    pub grant: Grant,
    /// The state, by the store's clock.
    pub state: State,
    /// What holds the lease.
    pub kind: Kind,
    /// Number of slots that the holder requested.
    pub slots: u16,
    /// Who holds it.
    pub claimant: Claimant,
    /// Time of the grant in milliseconds since 1970 UTC, for people; `None` if the
    /// row has an invalid one.
    pub acquired_at: Option<i64>,
    /// Time since the grant; zero if it is unknown.
    pub held: Duration,
    /// The rest of the state's time, by the store's clock; zero when expired.
    pub remaining: Duration,
    /// The length of the lease.
    pub ttl: Duration,
    /// Number of renewals so far.
    pub renewals: u64,
    /// Who revoked the lease, and why.
    pub revocation: Option<Revocation>,
}

impl Holder {
    /// Returns the time since the last renewal, or since the grant.
    pub(crate) fn silent(&self) -> Duration {
        self.ttl.saturating_sub(self.remaining)
    }

    /// Returns whether this is no stored row, but stands for a server that grants nothing
    /// until the leases that it may have lost have expired.
    pub(crate) fn is_settling(&self) -> bool {
        self.state == State::Blocked && self.grant.token.0 == 0 && self.acquired_at.is_none()
    }

    /// Returns whether a job runs under this lease, and no renewal is missing.
    pub(crate) fn is_running(&self) -> bool {
        self.state == State::Held && self.kind == Kind::Run && self.silent() <= self.ttl * 2 / 3
    }
}

/// The state of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The lease has not expired.
    Held,
    /// An operator has revoked the lease. It cannot be renewed any more, but excludes
    /// until its holder has stopped or it expires.
    Revoked,
    /// The lease has expired and nobody has taken it over.
    Expired,
    /// Nobody holds it, but [`at_least`](super::Terms::at_least) or
    /// [`lock_delay`](super::Terms::lock_delay) keeps it closed.
    Closing,
    /// Nobody holds it, but it is closed to requests with
    /// [`once_per`](super::Terms::once_per).
    Done,
    /// An operator has blocked the key.
    Blocked,
}

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl State {
    /// Returns the word for people and programs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Revoked => "revoked",
            Self::Expired => "expired",
            Self::Closing | Self::Done => "closing",
            Self::Blocked => "blocked",
        }
    }
}

/// Returns the row that best explains why a key is busy.
#[must_use]
pub fn foremost(rows: &[Holder]) -> Option<&Holder> {
    // A row about the whole key explains more than the holder of a slot.
    let shut = |row: &&Holder| matches!(row.state, State::Blocked | State::Done);
    let next = || rows.iter().min_by_key(|row| row.remaining);
    rows.iter().find(shut).or_else(next)
}

/// Who revoked a lease, and why, for people and for its holder.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Revocation {
    /// The operator, as `user@host`.
    pub by: String,
    /// The operator's reason.
    pub reason: Option<String>,
}

impl Revocation {
    /// Returns the revocation in a row's columns. In a row of another program, the
    /// operator may be missing.
    #[must_use]
    pub fn from_store(phase: Phase, by: Option<String>, reason: Option<String>) -> Option<Self> {
        (phase == Phase::Revoked).then(|| Self {
            by: by.unwrap_or_else(|| "somebody".to_owned()),
            reason,
        })
    }

    /// Cuts its texts like [`Claimant::fitted`].
    #[must_use]
    pub fn fitted(self) -> Self {
        Self {
            by: fit(&self.by),
            reason: self.reason.map(|reason| fit(&reason)),
        }
    }
}

impl fmt::Display for Revocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "revoked by {}", self.by)?;
        match &self.reason {
            Some(reason) => write!(f, ": {reason}"),
            None => Ok(()),
        }
    }
}

/// Somebody who waits for a key, for people to see. Waiters do not decide who is
/// granted the key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Waiter {
    /// The identity of the wait.
    pub id: Owner,
    /// The key.
    pub key: Key,
    /// Name of the host.
    pub host: String,
    /// Process id of dblock.
    pub pid: u32,
    /// Name of the user.
    pub user: String,
    /// Time since the wait began.
    pub waiting: Duration,
}
