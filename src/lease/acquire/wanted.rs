//! The parameters and results of an acquisition.

use std::time::Duration;

use crate::lock::{Claimant, Demand, Grant, Holder, Key, Kind, Owner, Terms, TimeLimit, Ttl};
use crate::records::{Condition, Mark};
use crate::schedule::{ScheduledStart, SkipReason};
use crate::store::StoreError;
use crate::system::clock::Tick;
use crate::system::signals::Sig;

/// How long to wait for a key that is busy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum WaitLimit {
    /// Do not wait.
    None,
    /// Wait up to this long, counted from when the caller was started.
    For(Duration),
    /// Wait indefinitely.
    Forever,
}

/// The lock to acquire.
#[derive(Clone, Debug, Hash)]
pub(crate) struct AcquireParams {
    pub key: Key,
    pub ttl: Ttl,
    /// Whether to accept a shorter TTL if the server refuses this one.
    pub may_shorten_ttl: bool,
    pub terms: Terms,
    /// The invocation that wants the lease, if the job is a scheduled one.
    pub scheduled_start: Option<ScheduledStart>,
    /// The condition of `--once` or `--order`.
    pub condition: Option<Condition>,
    /// The leases of the enclosing jobs, the innermost last.
    pub outers: Vec<Owner>,
    /// A specific slot, or `None` for any free one.
    pub slot: Option<u16>,
    pub kind: Kind,
    pub claimant: Claimant,
    /// The limit of the job, for others to read in the owner id.
    pub time_limit: Option<TimeLimit>,
    pub wait_limit: WaitLimit,
    /// Whether to wait beyond `wait_limit` for a restarted Redis that is settling, and so grants
    /// nothing yet. Settling may begin with this very request, so a lone nightly job would
    /// otherwise be skipped. A caller that has set a limit gets that limit.
    pub outwaits_settling: bool,
    /// Whether to wait for a store that has never answered, for as long as for the key.
    pub outwaits_outage: bool,
    /// The timeout for the store's first response.
    pub connect_timeout: Duration,
}

impl AcquireParams {
    /// Returns whether the job may run in a slot.
    pub(super) fn allows_slot(&self, slot: u16) -> bool {
        match self.slot {
            Some(wanted) => wanted == slot,
            None => self.terms.slot_range().contains(&slot),
        }
    }

    /// Returns the TTL to ask for next, if the server has refused this one as too long.
    pub(super) fn shorter_ttl_after(&self, error: &StoreError) -> Option<Ttl> {
        let StoreError::Denied(problem) = error else {
            return None;
        };
        let limit = Ttl::new(problem.ttl_limit()?).ok()?;
        (self.may_shorten_ttl && limit < self.ttl).then_some(limit)
    }

    pub(super) fn demand(&self) -> Demand {
        match self.slot {
            _ if self.terms.is_shared() => Demand::Shared,
            Some(slot) if self.terms.slots > 1 => Demand::Slot(slot),
            _ => Demand::AnySlot,
        }
    }

    /// Returns whether another run can make this one needless.
    pub(super) fn may_become_needless(&self) -> bool {
        self.scheduled_start.is_some() || self.condition.is_some()
    }

    /// Adapts the request to a scheduled job, whose due time determines how long to wait.
    pub(crate) fn with_scheduled_start(mut self, start: ScheduledStart) -> Self {
        // A `done` row would keep the next due time out of all shared slots.
        if !self.terms.is_shared() {
            self.terms.once_per = Some(start.time_to_next_due());
        }
        self.wait_limit = WaitLimit::For(start.wait_limit());
        self.outwaits_settling = true;
        self.outwaits_outage = true;
        self.scheduled_start = Some(start);
        self
    }
}

/// A lease that was just granted.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Granted {
    /// The grant.
    pub grant: Grant,
    /// The length of the lease.
    pub ttl: Ttl,
    /// When the request was sent: the lease counts from here.
    pub sent: Tick,
    /// Earlier attempts of unknown outcome, which a server may yet carry out.
    pub former: Vec<Owner>,
    /// The entry in the queue, which has to be removed.
    pub waiter: Option<Owner>,
    /// For a scheduled job, until when the other hosts are ready to restart it.
    pub standbys_wait_until: Option<Tick>,
}

/// The reason a lock was not acquired.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Refusal {
    /// Others hold the key, or it is kept closed.
    Busy(Vec<Holder>),
    /// A scheduled job is skipped. Contains any rows that prevent a grant.
    Skipped(SkipReason, Vec<Holder>),
    /// `--once` or `--order` does not need this run.
    Marked(Box<Mark>),
    /// Others use the key with a different number of slots.
    SlotsDiffer(Vec<Holder>),
    /// The store has failed.
    Failed(StoreError),
    /// The store has answered at first, but could not be reached when the wait ran out.
    WaitEndedInOutage(StoreError),
    /// A signal interrupted the attempt.
    Interrupted(Sig),
    /// The store thread has ended.
    ThreadDied,
}
