//! The contract of servers with cells.

use std::fmt::{self, Debug, Display};
use std::str::FromStr;
use std::time::Duration;

use crate::lock::{Key, Owner};
use crate::store::{Canceller, Connected, Finding, StoreError};

/// A server that keeps named texts, in groups by key.
///
/// Errors mean the same as those of a [`Store`](crate::store::Store): after
/// [`StoreError::Unavailable`] a change may have been made, after any other it was not.
pub(in crate::store) trait Cells: Debug + Send {
    /// Begins an operation. Its exchanges together end within the limit of one call.
    /// While a lease is `held`, that limit also applies to a new connection.
    fn begin(&mut self, held: bool);

    /// Returns the cells of a key.
    fn read(&mut self, key: &Key) -> Result<Seen, StoreError> {
        self.change(key, &[]).map(|changed| changed.seen)
    }

    /// Makes all changes, or none if a cell is not as expected, or if a lease is to be
    /// granted while the server grants none ([`Seen::closed`]).
    fn change(&mut self, key: &Key, changes: &[Change]) -> Result<Changed, StoreError>;

    /// Returns up to `limit` keys after this one, in the order of their bytes. Fewer
    /// mean that there are no more.
    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Seen>, StoreError>;

    /// Sleeps until the key may be free and it is this waiter's turn, or for `limit`.
    fn sleep(&mut self, key: &Key, waiter: &Owner, limit: Duration) -> Result<(), StoreError>;

    /// See [`Store::time`](crate::store::Store::time).
    fn time(&mut self) -> Result<Option<i64>, StoreError>;

    /// See [`Store::examine`](crate::store::Store::examine).
    fn examine(&mut self) -> Result<Vec<Finding>, StoreError>;

    /// See [`Store::cluster_id`](crate::store::Store::cluster_id).
    fn cluster_id(&mut self) -> Result<Option<String>, StoreError>;

    /// Returns what tells the server that has answered last from all others, if it is known.
    fn process(&self) -> Option<&str> {
        None
    }

    /// See [`Store::take_connected`](crate::store::Store::take_connected).
    fn take_connected(&mut self) -> Option<Connected>;

    /// See [`Store::canceller`](crate::store::Store::canceller).
    fn canceller(&self) -> Option<Box<dyn Canceller>>;
}

/// The name of a cell under its key. As text: `slot:0`, `waiter:UUID`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) enum Name {
    Slot(u16),
    Waiter(Owner),
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slot(slot) => write!(f, "slot:{slot}"),
            Self::Waiter(id) => write!(f, "waiter:{id}"),
        }
    }
}

impl FromStr for Name {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        match text.split_once(':') {
            Some(("slot", slot)) => slot.parse().map(Self::Slot).map_err(drop),
            Some(("waiter", id)) => Ok(Self::Waiter(Owner::from_store(id.to_owned()))),
            _ => Err(()),
        }
    }
}

/// A cell. Times are in milliseconds since 1970 UTC, by the server's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct Cell {
    pub(in crate::store) name: Name,
    pub(in crate::store) text: String,
    /// Larger than the marks of all cells that were made before.
    pub(in crate::store) mark: u64,
    /// Another one after each change.
    pub(in crate::store) version: u64,
    pub(in crate::store) made_at: i64,
    /// When the cell was made or last renewed.
    pub(in crate::store) renewed_at: i64,
    /// Whether the server itself has counted the time of the lease, and it is not over. No
    /// clock that is stepped can end such a lease.
    pub(in crate::store) live: bool,
}

/// The cells of a key at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct Seen {
    pub(in crate::store) key: Key,
    /// The moment, in milliseconds since 1970 UTC, by the server's clock.
    pub(in crate::store) now: i64,
    /// How long the server grants nothing, because it may have lost leases that have
    /// not expired.
    pub(in crate::store) closed: Duration,
    pub(in crate::store) cells: Vec<Cell>,
}

/// The answer to [`Cells::change`].
#[derive(Debug)]
pub(in crate::store) struct Changed {
    /// Whether the changes were made.
    pub(in crate::store) done: bool,
    /// The key's cells afterwards.
    pub(in crate::store) seen: Seen,
}

/// A change of one cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct Change {
    pub(in crate::store) name: Name,
    /// The version that the cell must have. `None` if there must be no such cell.
    pub(in crate::store) expected: Option<u64>,
    pub(in crate::store) to: To,
    /// How long the server has to keep the cell. `None` means for ever.
    pub(in crate::store) keep: Option<Duration>,
    /// The rest of the lease, for servers that count it ([`Cell::live`]). `None` if the cell
    /// is no lease.
    pub(in crate::store) lease: Option<Duration>,
}

/// What becomes of a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) enum To {
    /// A new lease, in place of an old cell if there is one.
    Granted(String),
    /// The same, but for what is no lease.
    New(String),
    /// The same cell with this text, renewed now.
    Renewed(String),
    /// The same cell with this text.
    Rewritten(String),
    /// A cell with this mark and moment when it was made: the expected one, with a larger
    /// mark than before, or one that the server has lost, which it only takes back while it
    /// grants nothing.
    Restored(String, u64, i64),
    /// No cell. This wakes the first waiter, and so does [`To::Rewritten`].
    Removed,
}
