//! The public view of a lock: holders, waiters and revocations.

use std::fmt;
use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::lock::{
    Claimant, Grant, INTENT_SLOT, Key, Kind, Owner, SHARED_SLOT_COUNT, Terms, fit_to_column,
};
use crate::system::moment::StoreTime;

/// A snapshot of a row in the lock table.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Holder {
    /// The row's grant.
    pub grant: Grant,
    /// The state, by the store's clock.
    pub state: State,
    /// The kind of holder.
    pub kind: Kind,
    /// Number of slots that the holder requested.
    pub slots: u16,
    /// The holding process.
    pub claimant: Claimant,
    /// The grant time in Unix milliseconds, for display; `None` if the stored value is invalid.
    pub acquired_at: Option<i64>,
    /// Time since the grant; zero if it is unknown.
    pub held: Duration,
    /// Time left in this state, by the store's clock; zero when expired.
    pub remaining: Duration,
    /// The length of the lease.
    pub ttl: Duration,
    /// Number of renewals so far.
    pub renewals: u64,
    /// The revocation, if the lease was revoked.
    pub revocation: Option<Revocation>,
}

impl Holder {
    /// Returns whether the row prevents a grant.
    #[must_use]
    pub(crate) fn excludes(&self, terms: &Terms) -> bool {
        self.state.excludes(terms)
    }

    /// Returns whether the lease is a shared one.
    #[must_use]
    pub fn is_shared(&self) -> bool {
        self.slots == SHARED_SLOT_COUNT
    }

    /// Returns whether this is a writer that waits for shared holders.
    pub(crate) fn is_intent(&self) -> bool {
        self.grant.slot == INTENT_SLOT
    }

    /// Returns whether a run on these terms has to wait for this row, whatever their slots are:
    /// one of them is shared, and the other is not.
    pub(crate) fn conflicts_with(&self, terms: &Terms) -> bool {
        self.state.takes_slot() && self.is_shared() != terms.is_shared()
    }

    /// Returns whether this lease has expired, and must be taken over before a run on these terms.
    /// Its holder could otherwise revive it, because the run would use another slot.
    pub(crate) fn needs_takeover_before_run(&self, terms: &Terms) -> bool {
        self.state == State::Expired && (self.is_shared() || terms.is_shared())
    }

    /// Returns whether somebody should learn that this lease has expired without a release.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.state == State::Expired && !self.grant.key.is_for_trial()
    }

    /// Returns whether this is a block that lasts until it is removed.
    pub(crate) fn has_no_end(&self) -> bool {
        self.state == State::Blocked && self.remaining > Duration::from_secs(100 * 366 * 86_400)
    }

    /// Returns whether this is an operator's block with an end time.
    pub(crate) fn is_maintenance(&self) -> bool {
        self.state == State::Blocked && !self.has_no_end() && !self.is_settling()
    }

    /// Returns the time since the last renewal, or since the grant.
    pub(crate) fn time_since_renewal(&self) -> Duration {
        self.ttl.saturating_sub(self.remaining)
    }

    /// Returns whether this is a placeholder for a server that grants nothing until any leases
    /// it may have lost have expired.
    pub(crate) fn is_settling(&self) -> bool {
        self.state == State::Blocked && self.grant.token.0 == 0 && self.acquired_at.is_none()
    }

    /// Returns whether a job runs under this lease, and no renewal has been missed.
    pub(crate) fn is_running(&self) -> bool {
        self.state == State::Held
            && self.kind == Kind::Run
            && self.time_since_renewal() <= self.ttl * 2 / 3
    }

    /// Returns whether a run still holds this lease, but has missed a renewal.
    pub(crate) fn is_silent(&self) -> bool {
        self.state == State::Held && self.kind == Kind::Run && !self.is_running()
    }

    /// Returns [`Self::acquired_at`] as a `StoreTime`.
    pub(crate) fn grant_time(&self) -> Option<StoreTime> {
        self.acquired_at.map(StoreTime::from_unix_millis)
    }
}

/// Formats a holder as `web-3 (pid 4242, deploy)`, or `web-3 (dblock acquire, deploy)`.
pub(crate) struct HolderDisplay<'a>(pub(crate) &'a Holder);

impl fmt::Display for HolderDisplay<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let who = &self.0.claimant;
        match self.0.kind {
            Kind::Run => f.write_str(&who.describe_process()),
            // The acquiring process exited long ago.
            Kind::Acquire => write!(f, "{} (dblock acquire, {})", who.host, who.user),
            Kind::Block => write!(f, "{} on {}", who.user, who.host),
        }
    }
}

impl Claimant {
    /// Names the process by its host, pid and user.
    pub(crate) fn describe_process(&self) -> String {
        format!("{} (pid {}, {})", self.host, self.pid, self.user)
    }
}

/// The stored status of a row. Together with the time, it determines the [`State`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Phase {
    /// The lease was granted, and not released.
    Held,
    /// The lease was granted, and an operator has revoked it.
    Revoked,
    /// The lease was released.
    Released,
    /// The lease was released after a successful job.
    Done,
    /// The row is a block.
    Blocked,
}

impl Phase {
    /// Returns the name that stores use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Revoked => "revoked",
            Self::Released => "released",
            Self::Done => "done",
            Self::Blocked => "blocked",
        }
    }

    /// Parses a stored name. Unknown names count as held, so the row prevents grants until it
    /// expires.
    #[must_use]
    pub(crate) fn from_store(word: &str) -> Self {
        match word {
            "revoked" => Self::Revoked,
            "released" => Self::Released,
            "done" => Self::Done,
            "blocked" => Self::Blocked,
            _ => Self::Held,
        }
    }
}

/// The state of a row at a given moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The lease has not expired.
    Held,
    /// An operator has revoked the lease. It can no longer be renewed, but prevents grants until
    /// its holder has stopped or it expires.
    Revoked,
    /// The lease has expired and nobody has taken it over.
    Expired,
    /// Nobody holds the slot, but [`at_least`](Terms::at_least) or
    /// [`lock_delay`](Terms::lock_delay) keeps it closed.
    Closing,
    /// Nobody holds the slot, but it is closed to requests with [`once_per`](Terms::once_per).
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
    /// Returns whether a row in this state prevents a grant.
    #[must_use]
    pub(crate) fn excludes(self, terms: &Terms) -> bool {
        match self {
            Self::Held | Self::Revoked | Self::Closing | Self::Blocked => true,
            Self::Done => terms.once_per.is_some(),
            Self::Expired => false,
        }
    }

    /// Returns whether a lease in this state belongs to its holder.
    #[must_use]
    pub fn is_live(self) -> bool {
        matches!(self, Self::Held | Self::Revoked)
    }

    /// Returns whether a row in this state occupies its slot, either held or kept closed.
    #[must_use]
    pub(crate) fn takes_slot(self) -> bool {
        self.is_live() || self == Self::Closing
    }

    /// Returns the name used in tables and JSON.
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
pub(crate) fn foremost(rows: &[Holder]) -> Option<&Holder> {
    // A row about the whole key explains more than the holder of a slot.
    rows.iter()
        .find(|row| matches!(row.state, State::Blocked | State::Done))
        .or_else(|| rows.iter().min_by_key(|row| row.remaining))
}

/// An operator's revocation of a lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Revocation {
    /// The operator, as `user@host`.
    pub by: String,
    /// The operator's reason.
    pub reason: Option<String>,
}

impl Revocation {
    /// Builds a revocation from a row's columns. Rows written by other programs may lack `by`.
    #[must_use]
    pub(crate) fn from_store(
        phase: Phase,
        by: Option<String>,
        reason: Option<String>,
    ) -> Option<Self> {
        if phase != Phase::Revoked {
            return None;
        }
        Some(Self {
            by: by.unwrap_or_else(|| "somebody".to_owned()),
            reason,
        })
    }

    /// Truncates and sanitises the strings, like [`Claimant::fitted`].
    #[must_use]
    pub(crate) fn fitted(self) -> Self {
        Self {
            by: fit_to_column(&self.by),
            reason: self.reason.map(|reason| fit_to_column(&reason)),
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

/// A process that is waiting for a key. Informational: it does not decide who gets the key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Waiter {
    /// The id of the queue entry.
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
