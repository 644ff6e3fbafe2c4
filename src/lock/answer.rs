//! The store's answers to requests, renewals and releases.

use crate::lock::{Grant, Holder, Request, Revocation};

/// The answer to an attempt to acquire.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Acquired {
    /// The lease is granted. Its TTL counts from the moment when the request was
    /// sent, or from a later one.
    Granted(Grant),
    /// The lease is granted, but must be released unused, because another row of the
    /// key forbids it: a block, a different number of slots, or a successful run.
    /// These are the key's rows.
    Contested(Grant, Vec<Holder>),
    /// Somebody holds the slot. These are the rows right after the attempt. If a
    /// holder left in between, the list is empty, or its rows have expired.
    Busy(Vec<Holder>),
    /// Others wait for the key, and the request [yields](Request::yields), so nothing
    /// was tried. These are the rows right before.
    Queued(Vec<Holder>),
}

impl Acquired {
    /// Returns the answer for a grant, from the key's rows right after it.
    pub(crate) fn granted(grant: Grant, request: &Request, rows: Vec<Holder>) -> Self {
        let contested = rows.iter().any(|row| {
            row.grant.owner != grant.owner
                && row.excludes(&request.terms)
                && (!row.state.takes_slot() || row.slots != request.terms.slots)
        });
        if contested {
            Self::Contested(grant, rows)
        } else {
            Self::Granted(grant)
        }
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
    /// Delete the row in any case.
    Dropped,
}

/// Whether a renewal may extend an expired lease that nobody has taken over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Revive {
    /// Yes: `dblock run` stops its job by its own deadline, so the lease is still its
    /// own as long as the row exists.
    Allowed,
    /// No: a script that renews by hand must learn that it was late.
    Refused,
}

/// The answer to a renewal.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Renewed {
    /// The lease is extended.
    Extended,
    /// The row still belongs to this grant, but an operator has revoked the lease.
    /// Release it as soon as the work that it protects has stopped.
    Revoked(Revocation),
    /// The lease does not belong to this grant, or no longer. These are the key's
    /// current rows.
    Lost(Vec<Holder>),
}

/// The answer to a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Released {
    /// The row belonged to this grant, and is gone.
    Released,
    /// This grant had no row.
    NotHeld,
}
