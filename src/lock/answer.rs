//! The store's responses to acquire, renew and release requests.

use crate::lock::{Grant, Holder, Request, Revocation, State};

/// The result of an acquire attempt.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Acquired {
    /// The lease is granted. Its TTL starts no earlier than when the request was sent.
    Granted(Grant),
    /// The lease is granted, but must be released unused, because another row of the key forbids
    /// it: a block, a different number of slots, a shared lease beside another kind, or a
    /// successful run. Contains the key's rows.
    Contested(Grant, Vec<Holder>),
    /// The slot is taken, or has a success that a contested grant must not replace. Contains the rows
    /// read right after the attempt, which may be empty or expired if the holder has left in the meantime.
    Busy(Vec<Holder>),
    /// No attempt was made, because others are waiting and the request [yields](Request::yields).
    /// Contains the rows read just before.
    Queued(Vec<Holder>),
}

impl Acquired {
    /// Classifies a grant as usable or contested, given the key's rows right after it.
    pub(crate) fn from_grant(grant: Grant, request: &Request, rows: Vec<Holder>) -> Self {
        let is_uncleared = |row: &Holder| {
            row.grant.owner != grant.owner && row.needs_takeover_before_run(&request.terms)
        };
        if request.is_forbidden_by(&rows) || rows.iter().any(is_uncleared) {
            Self::Contested(grant, rows)
        } else {
            Self::Granted(grant)
        }
    }
}

impl Request {
    /// Returns whether one of a key's rows forbids this request in any slot.
    pub(crate) fn is_forbidden_by(&self, rows: &[Holder]) -> bool {
        rows.iter().any(|row| {
            row.grant.owner != self.owner
                && row.excludes(&self.terms)
                && (!row.state.takes_slot() || row.slots != self.terms.slots)
        })
    }

    /// Returns whether a grant would replace a success, which only counts for other requests.
    pub(crate) fn replaces_success_in(&self, rows: &[Holder]) -> bool {
        rows.iter()
            .find(|row| row.grant.slot == self.slot)
            .is_some_and(|row| row.state == State::Done && !row.excludes(&self.terms))
    }

    /// Returns whether the request gets no grant at all, not even a contested one. That is so if the
    /// slot is taken, and if a grant that cannot be used would replace a success: its job would run again.
    pub(crate) fn is_refused_by(&self, rows: &[Holder]) -> bool {
        let is_slot_taken = rows.iter().any(|row| {
            let is_own = row.grant.owner == self.owner && row.state == State::Held;
            row.grant.slot == self.slot && row.excludes(&self.terms) && !is_own
        });
        is_slot_taken || (self.replaces_success_in(rows) && self.is_forbidden_by(rows))
    }
}

/// How a lease is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum End {
    /// The job has ended. The row stays as long as its terms keep the slot closed,
    /// unless the lease was revoked.
    Finished {
        /// Whether the job succeeded, for
        /// [`Terms::once_per`](crate::lock::Terms::once_per).
        succeeded: bool,
    },
    /// Delete the row unconditionally.
    Dropped,
}

/// Whether a renewal may extend an expired lease that nobody has taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revive {
    /// For `dblock run`, which enforces its own deadline and owns the lease while the row exists.
    Allowed,
    /// For scripts that renew by hand, which need to know that they were late.
    Refused,
}

/// The result of a renewal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Renewed {
    /// The lease is extended.
    Extended,
    /// The row still belongs to this grant, but an operator has revoked the lease.
    /// Release it as soon as the work that it protects has stopped.
    Revoked(Revocation),
    /// This grant does not own the lease. Contains the key's current rows.
    Lost(Vec<Holder>),
}

/// The result of a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Released {
    /// This grant held the lease, which has now ended.
    Released,
    /// This grant held no lease.
    NotHeld,
}
