//! The results of a store's operations.

use std::time::Duration;

use crate::lock::{Holder, Key, Waiter};

/// A position among the waiters of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Place {
    /// Number of waiters ahead.
    pub ahead: u64,
    /// Number of all waiters.
    pub waiting: u64,
}

impl Place {
    pub(in crate::store) fn in_queue(waiter: &Waiter, queue: &[Waiter]) -> Self {
        let ahead = queue
            .iter()
            .take_while(|other| other.id != waiter.id)
            .count();
        Self {
            ahead: ahead as u64,
            waiting: queue.len() as u64,
        }
    }
}

/// The answer to [`Locks::page`](crate::store::contract::Locks::page).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The rows. A short or empty page need not be the last, because obsolete rows are left out.
    pub rows: Vec<Holder>,
    /// Key and slot of the last row, if there may be more after it.
    pub next: Option<(Key, u16)>,
}

impl Page {
    /// Cuts a page out of all rows, for a store that cannot read only some.
    pub(in crate::store) fn from_rows(
        mut rows: Vec<Holder>,
        after: Option<&(Key, u16)>,
        limit: u32,
    ) -> Self {
        let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
        if let Some(after) = after {
            rows.retain(|row| place(row) > *after);
        }

        let is_last = rows.len() <= limit as usize;
        rows.truncate(limit as usize);
        let next = if is_last {
            None
        } else {
            rows.last().map(place)
        };
        Self { rows, next }
    }
}

/// What [`Admin::sweep`](crate::store::contract::Admin::sweep) has removed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Swept {
    /// Leases whose holders never released them. They are now in the history.
    pub expired: Vec<Holder>,
    /// Number of other lock rows.
    pub closed: u64,
    /// Number of waiters that were gone.
    pub waiters: u64,
    /// Number of history entries and skip counters.
    pub entries: u64,
    /// Whether there may be more.
    pub more: bool,
}

/// How many rows of a kind [`Admin::sweep`](crate::store::contract::Admin::sweep) removes at a time.
pub(in crate::store) const SWEEP_BATCH_SIZE: u32 = 100;

/// The result of [`Store::init`](crate::store::Store::init).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Initialized {
    /// Tables were created.
    Created,
    /// Tables of an earlier version were upgraded.
    Upgraded,
    /// Nothing was changed. Optional columns or indexes that could not be added may be missing;
    /// `dblock doctor` names them.
    Unchanged,
    /// The tables had run out of tokens, and have new ones.
    Repaired,
}

/// A session on the server that locks a slot beside its lease, as with `lock=row`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockingSession {
    /// The server's number for the session.
    pub id: u64,
    /// The statement that shows it to an administrator, and the one that ends it.
    pub show: String,
    pub end: String,
}

/// A new connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Connected {
    /// The address or socket of the server.
    pub to: String,
    /// Whether TLS encrypts it.
    pub encrypted: bool,
    /// How long it took to connect and log in.
    pub took: Duration,
    /// What an administrator should change on the server, if anything.
    pub advice: Option<String>,
}
