//! The results of an attempt to acquire a lock.

use std::io;
use std::time::Duration;

use crate::config::ConfigError;
use crate::lease::GraceError;
use crate::lease::acquire::Refusal;
use crate::lock::{Holder, KeyError, SLOTS_MAX, TtlError};
use crate::store::{StoreError, UrlError};

/// A failed request. Messages never contain secrets.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The URL is invalid.
    #[error(transparent)]
    Url(#[from] UrlError),
    /// The configuration is invalid or names no store.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The key is invalid.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The TTL is out of range.
    #[error(transparent)]
    Ttl(#[from] TtlError),
    /// [`Lock::stop_within`](super::Lock::stop_within) is too long for the TTL. Holds the
    /// maximum.
    #[error("stop_within is too long for this TTL: the maximum is {}",
        humantime::format_duration(*.0))]
    StopWithin(Duration),
    /// The number of slots is out of range.
    #[error(
        "the number of slots must be from 1 to {SLOTS_MAX}, and a shared lock cannot have slots"
    )]
    Slots,
    /// The key is in use with a different number of slots.
    #[error("the key is in use with a different number of slots")]
    SlotsDiffer(Vec<Holder>),
    /// The store does not support one of the lock's options.
    #[error("{0}")]
    NotOffered(String),
    /// The store failed. [`StoreError`] shows whether the call may have taken effect.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The grant arrived with too little of its TTL left, and was released unused.
    #[error("the lease could not be confirmed: {0}")]
    Unproven(String),
    /// The lease was held to the end but could not be released, so others must wait for its
    /// expiry.
    #[error("the lease could not be released and will expire on its own: {0}")]
    NotReleased(StoreError),
    /// A thread or a file descriptor could not be created.
    #[error("cannot create a thread or a file descriptor: {0}")]
    System(#[from] io::Error),
    /// A background thread has died, which is a bug in dblock.
    #[error("a dblock thread has died")]
    Died,
}

impl From<GraceError> for Error {
    fn from(error: GraceError) -> Self {
        Self::StopWithin(error.most())
    }
}

/// The result of an attempt to acquire a lock.
#[derive(Debug)]
#[must_use]
pub enum Attempt<T> {
    /// The lock is held.
    Held(T),
    /// The key was still held or closed when the wait ended. Holds the rows last seen.
    Busy(Vec<Holder>),
    /// The wait was [cancelled](super::CancelHandle::cancel).
    Cancelled,
}

impl<T> Attempt<T> {
    /// Returns the lease, if the lock was acquired.
    #[must_use]
    pub fn held(self) -> Option<T> {
        match self {
            Self::Held(lease) => Some(lease),
            Self::Busy(_) | Self::Cancelled => None,
        }
    }
}

/// Converts a refusal to the library's result.
pub(super) fn result_from_refusal<T>(refusal: Refusal) -> Result<Attempt<T>, Error> {
    match refusal {
        Refusal::Busy(holders) | Refusal::Skipped(_, holders) => Ok(Attempt::Busy(holders)),
        // The library has neither `--once` nor `--order`.
        Refusal::Marked(_) => Ok(Attempt::Busy(Vec::new())),
        Refusal::Interrupted(_) => Ok(Attempt::Cancelled),
        Refusal::SlotsDiffer(holders) => Err(Error::SlotsDiffer(holders)),
        Refusal::Failed(error) | Refusal::WaitEndedInOutage(error) => Err(error.into()),
        Refusal::ThreadDied => Err(Error::Died),
    }
}
