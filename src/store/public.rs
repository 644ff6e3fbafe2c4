//! The calls to a store that the library offers.

use std::fmt::Debug;
use std::time::Duration;

use super::contract::Backend;
use super::contract::answers::Initialized;
use super::contract::error::StoreError;
use crate::lock::{Claimant, End, Entry, Grant, Holder, Key, Released, Waiter};

mod sealed {
    pub trait Sealed {}
}

/// An operator's view of a store, from [`Client::store`](crate::client::Client::store).
///
/// It connects on first use, and again after an error. No call is retried: after
/// [`StoreError::Unavailable`] it may have taken effect, and after any other error it has not.
///
/// This trait is sealed, so only dblock implements it.
pub trait Store: sealed::Sealed + Debug + Send {
    /// Creates the tables, or upgrades those of an earlier version, like `dblock init`. Several
    /// clients may call it at once.
    fn init(&mut self) -> Result<Initialized, StoreError>;

    /// Returns the rows of one key, or of all keys, by key and slot. They include expired rows that
    /// nobody has taken over.
    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError>;

    /// Returns the waiters of one key, or of all keys, by key and order of arrival.
    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError>;

    /// Refuses new grants of a key for this long, or until [`unblock`](Self::unblock). It replaces
    /// an earlier block. The claimant's note is shown as the reason.
    fn block(
        &mut self,
        key: &Key,
        duration: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError>;

    /// Removes the block of a key. Returns whether there was one.
    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError>;

    /// Ends a lease at once, like `dblock force-release --now`, although its holder may still be
    /// working. Pass `None` as the entry: only dblock writes the history.
    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError>;
}

#[derive(Debug)]
pub(crate) struct PublicStore(pub(crate) Box<dyn Backend>);

impl sealed::Sealed for PublicStore {}

impl Store for PublicStore {
    fn init(&mut self) -> Result<Initialized, StoreError> {
        self.0.init()
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        self.0.holders(key)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        self.0.waiters(key)
    }

    fn block(
        &mut self,
        key: &Key,
        duration: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        self.0.block(key, duration, claimant)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.0.unblock(key)
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        self.0.release(grant, end, entry)
    }
}
