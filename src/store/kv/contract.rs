//! The interface to a key-value server.

use std::fmt::{self, Debug, Display};
use std::str::FromStr;
use std::time::Duration;

use crate::lock::{Key, Owner};
use crate::store::net::Dialer;
use crate::store::{Finding, Result};

/// A server that keeps named strings (cells), grouped by key.
///
/// Errors mean the same as those of a [`Backend`](crate::store::Backend): after
/// `Unavailable` a change may have been made, after any other it was not.
pub(crate) trait KvBackend: Debug + Send {
    /// Whether a holder can read its key over its own connection, without any effect on the server.
    const CAN_PEEK: bool = true;

    /// Returns the dialer, which keeps the time limit of the current operation.
    fn dialer(&self) -> Option<&Dialer>;

    fn dialer_mut(&mut self) -> Option<&mut Dialer>;

    /// Applies all `changes` to the key of `snapshot` atomically. Applies none if a cell is not as
    /// expected, if the snapshot is too old to rely on, or if they grant a lease while the server
    /// is [closed](Snapshot::closed). With no `changes`, this only reads the key. The answer has
    /// all cells of the key, or at least those that [`Snapshot::only_slots`] and
    /// [`Snapshot::only_waiters_up_to`] ask for. Unless it writes a waiter's cell, a change that
    /// succeeds may answer with the waiters of `snapshot`.
    fn change(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<ChangeOutcome>;

    /// Waits until the replicas have everything that the server has stored. A change that
    /// [extends a lease](CellChange::extends_lease) does that by itself. The default is for servers
    /// that answer no change before a majority has it.
    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    /// Returns whether the server is a replica that answers reads. The default is for servers that
    /// answer none without their leader.
    fn is_replica(&mut self) -> Result<bool> {
        Ok(false)
    }

    /// Returns the next `limit` keys after `after`, in byte order, or more if the server has sent them
    /// anyway. A shorter page is the last.
    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Snapshot>>;

    /// Sleeps until the key may be free and this waiter is first, or for `limit`.
    fn sleep(&mut self, snapshot: &Snapshot, waiter: &Owner, limit: Duration) -> Result<()>;

    /// See [`Admin::time`](crate::store::contract::Admin::time).
    fn time(&mut self) -> Result<Option<i64>>;

    /// See [`Admin::examine`](crate::store::contract::Admin::examine).
    fn examine(&mut self) -> Result<Vec<Finding>>;

    /// See [`Admin::cluster_id`](crate::store::contract::Admin::cluster_id).
    fn cluster_id(&mut self) -> Result<Option<String>>;

    /// Identifies the server process that answered last.
    fn process_id(&self) -> Option<&str> {
        None
    }
}

/// The name of a cell under its key. As text: `slot:0`, `waiter:UUID`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CellName {
    Slot(u16),
    Waiter(Owner),
}

impl Display for CellName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Slot(slot) => write!(f, "slot:{slot}"),
            Self::Waiter(id) => write!(f, "waiter:{id}"),
        }
    }
}

impl FromStr for CellName {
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
pub(crate) struct Cell {
    pub(crate) name: CellName,
    pub(crate) text: String,
    /// A sequence number, larger than that of any earlier cell. A lease's mark is its token.
    pub(crate) mark: u64,
    /// Changes with each write to the cell.
    pub(crate) version: u64,
    pub(crate) made_at: i64,
    /// When the cell was made or last renewed.
    pub(crate) renewed_at: i64,
    /// The server's own countdown of the lease, while that countdown runs. A clock jump cannot
    /// expire a lease that has one.
    pub(crate) timer: Option<Countdown>,
    /// The cell as it is stored, for a server whose versions may repeat. Otherwise empty.
    pub(crate) stored: Vec<u8>,
}

/// A countdown on the server. Its fields are 0 where the client does not need them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Countdown {
    pub(crate) id: i64,
    /// The requested time after each renewal.
    pub(crate) seconds: u64,
}

/// The cells of a key at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Snapshot {
    pub(crate) key: Key,
    /// The moment, in milliseconds since 1970 UTC, by the server's clock.
    pub(crate) now: i64,
    /// How much longer the server refuses all grants, because it may have lost unexpired leases.
    pub(crate) closed: Duration,
    pub(crate) cells: Vec<Cell>,
    /// Unless this is empty, the cells outside these slots may be missing. That is only for records,
    /// such as a few of a ledger's thousand pages. A decision about a lease needs all cells.
    pub(crate) only_slots: Vec<u16>,
    /// If this is set, the waiters with a larger [mark](Cell::mark) may be missing. A waiter sets it
    /// to its own mark, so that its turn costs the same however many others are behind it.
    pub(crate) only_waiters_up_to: Option<u64>,
    /// How many waiters a read has left out for that reason.
    pub(crate) waiters_left_out: u64,
    /// The version of all cells together, if the server has one.
    pub(crate) revision: Option<i64>,
    pub(crate) freshness: Freshness,
}

/// How reliable a [`Snapshot`] is, from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Freshness {
    /// An assumption, an entry of a list, or an answer from before a sleep or an error.
    Guess,
    /// The answer to an earlier operation.
    Remembered,
    /// An answer that has just shown a free slot, which no waiter ahead of this client wants.
    Reserved,
    /// An answer within this operation.
    Current,
}

impl Snapshot {
    /// Returns a current answer from a server that is not closed.
    pub(crate) fn new(key: Key, now: i64, cells: Vec<Cell>) -> Self {
        Self {
            key,
            now,
            closed: Duration::ZERO,
            cells,
            only_slots: Vec::new(),
            only_waiters_up_to: None,
            waiters_left_out: 0,
            revision: None,
            freshness: Freshness::Current,
        }
    }

    /// Returns the guess that a key is unused.
    pub(super) fn unused(key: &Key) -> Self {
        Self {
            freshness: Freshness::Guess,
            ..Self::new(key.clone(), 0, Vec::new())
        }
    }

    pub(crate) fn cell(&self, name: &CellName) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.name == *name)
    }

    /// Returns whether a new read of this snapshot may skip a cell, judging by its name alone.
    /// Nobody can join the queue in the middle, so a waiter that is not known to be ahead is behind.
    pub(crate) fn may_leave_out(&self, name: &CellName) -> bool {
        match (name, self.only_waiters_up_to) {
            (CellName::Waiter(_), Some(last)) => {
                self.cell(name).is_none_or(|cell| cell.mark > last)
            }
            _ => false,
        }
    }

    /// Returns whether all cells are as the changes expect.
    pub(crate) fn matches_expected(&self, changes: &[CellChange]) -> bool {
        changes.iter().all(|change| {
            let version = self.cell(&change.name).map(|cell| cell.version);
            version == change.expected
        })
    }

    /// Returns the cell of the waiter directly ahead of this one.
    pub(crate) fn waiter_cell_ahead_of(&self, waiter: &Owner) -> Option<&Cell> {
        let own = self.cell(&CellName::Waiter(waiter.clone()))?;
        self.cells
            .iter()
            .filter(|cell| matches!(cell.name, CellName::Waiter(_)) && cell.mark < own.mark)
            .max_by_key(|cell| cell.mark)
    }
}

/// The answer to [`KvBackend::change`]: whether any changes were made, and the key afterwards.
pub(crate) type ChangeOutcome = (bool, Snapshot);

/// A change of one cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CellChange {
    pub(crate) name: CellName,
    /// The version that the cell must have. `None` if there must be no such cell.
    pub(crate) expected: Option<u64>,
    pub(crate) to: Mutation,
    /// How long the server has to keep the cell. `None` means forever.
    pub(crate) keep: Option<Duration>,
    /// The lease's remaining time, for servers that count it down ([`Cell::timer`]). `None` if
    /// the cell is not a lease.
    pub(crate) lease: Option<Duration>,
}

impl CellChange {
    pub(crate) fn grants_lease(&self) -> bool {
        matches!(self.to, Mutation::Granted(_))
    }

    /// Returns whether this grants, renews or restores a lease.
    pub(crate) fn extends_lease(&self) -> bool {
        matches!(
            self.to,
            Mutation::Granted(_) | Mutation::Renewed(_) | Mutation::Restored(..)
        )
    }

    /// Applies this change to `old`, and returns the new cell with `version` at the time `now`.
    pub(crate) fn apply(&self, old: Option<&Cell>, version: u64, now: i64) -> Option<Cell> {
        let timer = Some(Countdown::default());
        let (text, mark, made_at, renewed_at, timer) = match &self.to {
            Mutation::Granted(text) | Mutation::New(text) => (text, version, now, now, timer),
            Mutation::Renewed(text) => {
                let old = old?;
                (text, old.mark, old.made_at, now, timer)
            }
            Mutation::Rewritten(text) => {
                let old = old?;
                (text, old.mark, old.made_at, old.renewed_at, old.timer)
            }
            Mutation::Restored(text, mark, made_at) => (text, *mark, *made_at, now, timer),
            Mutation::Removed => return None,
        };

        Some(Cell {
            name: self.name.clone(),
            text: text.clone(),
            mark,
            version,
            made_at,
            renewed_at,
            timer: self.lease.and(timer),
            stored: Vec::new(),
        })
    }
}

/// The new state of a cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Mutation {
    /// A new lease, in place of an old cell if there is one.
    Granted(String),
    /// Like [`Mutation::Granted`], for a cell that is not a lease.
    New(String),
    /// The same cell with this text, renewed now.
    Renewed(String),
    /// The same cell with this text.
    Rewritten(String),
    /// A cell with the given text, mark and creation time. Used to raise an existing cell's mark,
    /// or to restore a lost cell. A server accepts a lost lease only while the server is closed.
    Restored(String, u64, i64),
    /// Deletes the cell. This wakes the first waiter, and so does [`Mutation::Rewritten`].
    Removed,
}
