//! What an acquisition is asked for, and what comes of it.

use std::time::Duration;

use crate::lock::{Claimant, Due, Excuse, Grant, Holder, Key, Kind, Owner, Terms, Ttl};
use crate::store::StoreError;
use crate::system::clock::Tick;
use crate::system::signals::Sig;

/// How long to wait for a key that is busy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Patience {
    /// Not at all.
    None,
    /// Up to this time from the start on.
    For(Duration),
    /// Until it is free.
    Forever,
}

/// The lock to acquire.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Wanted {
    pub key: Key,
    pub ttl: Ttl,
    pub terms: Terms,
    /// The due time that the lease is for, if the job is a scheduled one.
    pub due: Option<Due>,
    /// The one slot to take; without it any that is free.
    pub slot: Option<u16>,
    pub kind: Kind,
    pub claimant: Claimant,
    pub patience: Patience,
    /// How long the database may take to answer at all while nothing is held.
    pub contact: Duration,
}

impl Wanted {
    /// Returns the same for a scheduled job, whose due time decides how long to wait.
    pub(crate) fn scheduled(mut self, due: Due) -> Self {
        self.terms.once_per = Some(due.remaining());
        self.patience = Patience::For(due.patience());
        self.due = Some(due);
        self
    }
}

/// A lease that was just granted.
#[derive(Clone, Debug, Hash)]
pub struct Granted {
    /// The grant.
    pub grant: Grant,
    /// When the request was sent: the lease counts from here.
    pub sent: Tick,
    /// Earlier attempts of unknown outcome, which a server may yet carry out.
    pub former: Vec<Owner>,
    /// The entry in the queue, which has to be removed.
    pub waiter: Option<Owner>,
}

/// Why there is no lease.
#[derive(Clone, Debug, Hash)]
pub enum Refusal {
    /// Others hold the key, or it is kept closed.
    Busy(Vec<Holder>),
    /// A scheduled job is not to be run here. These rows prevent a grant, if any do.
    Excused(Excuse, Vec<Holder>),
    /// Others use the key with another number of slots.
    SlotsDiffer(Vec<Holder>),
    /// The store has failed.
    Failed(StoreError),
    /// A signal came first.
    Interrupted(Sig),
    /// The store thread has ended.
    ThreadDied,
}
