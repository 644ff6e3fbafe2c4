//! Calls to a store and their answers, as values that threads exchange.

use std::time::Duration;

use super::{Acquired, Connected, End, Released, Renewed, StoreError, Waited};
use crate::lock::{Entry, Grant, Holder, Key, Owner, Request, Skip, Ttl, Waiter};
use crate::system::clock::Tick;

/// A call to the store.
#[derive(Clone, Debug)]
pub enum Call {
    /// Try to take the key.
    Acquire(Request),
    /// Read the key's rows.
    Look(Key),
    /// Extend the lease.
    Renew(Grant, Ttl),
    /// Release the lease, and record its end.
    Release(Grant, End, Option<Box<Entry>>),
    /// Record the end of a lease that is already over.
    Record(Box<Entry>),
    /// Count an attempt that gave up.
    Skip(Skip),
    /// Wait for the key, up to this time.
    Wait(Waiter, Duration),
    /// Remove what attempts with an unknown outcome may have left.
    Forget(Key, Vec<Owner>),
}

/// The answer to a call.
#[derive(Debug)]
pub enum Reply {
    /// To [`Call::Acquire`].
    Acquired(Result<Acquired, StoreError>),
    /// To [`Call::Look`].
    Looked(Result<Vec<Holder>, StoreError>),
    /// To [`Call::Renew`].
    Renewed(Result<Renewed, StoreError>),
    /// To [`Call::Release`].
    Released(Result<Released, StoreError>),
    /// To [`Call::Record`].
    Recorded(Result<(), StoreError>),
    /// To [`Call::Skip`].
    Skipped(Result<(), StoreError>),
    /// To [`Call::Wait`].
    Waited(Result<Waited, StoreError>),
    /// To [`Call::Forget`].
    Forgot(Result<(), StoreError>),
    /// The thread has ended, because it was dismissed or failed.
    Gone,
}

/// An answer, and when its call was sent: a lease counts from there.
#[derive(Debug)]
pub struct Answer {
    /// The moment before the call.
    pub sent: Tick,
    /// The new connection, if the call made one.
    pub connected: Option<Connected>,
    /// The answer.
    pub reply: Reply,
}
