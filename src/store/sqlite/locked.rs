//! The file while a call has its write lock, or a snapshot to read.

use std::cell::{Cell, OnceCell};

use rusqlite::{Params, Transaction, TransactionBehavior};

use super::file::Log;
use super::open::OpenFile;
use super::schema::Columns;
use crate::lock::{Now, to_millis};
use crate::store::WAITER_FORGOTTEN;
use crate::system::clock::{self, Tick};

#[derive(Debug)]
pub(super) struct Locked<'a> {
    pub(super) transaction: Transaction<'a>,
    began: Tick,
    /// When the call got the lock, on the clock that leases use.
    pub(super) clock: i64,
    /// The same by the time of day, read only if something needs it: renewals do not.
    day: OnceCell<i64>,
    pub(super) boot_id: &'a str,
    pub(super) log: &'a Log,
    pub(super) trusts_copies: bool,
    pub(super) is_indexed: bool,
    /// Whether the commit has to be on the disk before the call returns, because a reboot
    /// must not undo it. No lease outlives a reboot.
    pub(super) must_last: Cell<bool>,
}

impl<'a> Locked<'a> {
    pub(super) fn begin(open: &'a mut OpenFile) -> rusqlite::Result<Self> {
        Self::new(open, TransactionBehavior::Immediate)
    }

    /// Begins to read without keeping anybody from writing.
    pub(super) fn snapshot(open: &'a mut OpenFile) -> rusqlite::Result<Self> {
        Self::new(open, TransactionBehavior::Deferred)
    }

    fn new(open: &'a mut OpenFile, behavior: TransactionBehavior) -> rusqlite::Result<Self> {
        let transaction = open.connection.transaction_with_behavior(behavior)?;
        let began = clock::now();
        let since_boot = to_millis(began.since_boot());
        Ok(Self {
            transaction,
            began,
            clock: signed(since_boot.saturating_add_signed(-open.clock_shift)),
            day: OnceCell::new(),
            boot_id: &open.boot_id,
            log: &open.log,
            trusts_copies: open.trusts_copies,
            is_indexed: open.is_indexed,
            must_last: Cell::new(false),
        })
    }

    /// Returns the time of day when the call got the lock, however late it is read.
    pub(super) fn day(&self) -> i64 {
        let at_the_lock = || clock::time_of_day() - signed(to_millis(clock::now() - self.began));
        *self.day.get_or_init(at_the_lock)
    }

    /// Returns the moment of this call on both clocks.
    pub(super) fn now(&self) -> Now {
        Now {
            clock: self.clock,
            day: self.day(),
        }
    }

    /// Executes a statement, and returns the number of changed rows.
    pub(super) fn execute(&self, sql: &str, values: impl Params) -> rusqlite::Result<u64> {
        let changed = self.transaction.prepare_cached(sql)?.execute(values)?;
        Ok(changed as u64)
    }

    /// Reads the rows of a query with `read`, up to `limit`.
    pub(super) fn select<T>(
        &self,
        sql: &str,
        values: impl Params,
        limit: usize,
        mut read: impl FnMut(&mut Columns<'_>) -> rusqlite::Result<Option<T>>,
    ) -> rusqlite::Result<Vec<T>> {
        let mut statement = self.transaction.prepare_cached(sql)?;
        let mut rows = statement.query(values)?;
        let mut found = Vec::new();
        while found.len() < limit
            && let Some(row) = rows.next()?
        {
            found.extend(read(&mut Columns::of(row))?);
        }
        Ok(found)
    }

    /// Returns the range of times in which a present waiter last updated its row.
    pub(super) fn present(&self) -> [i64; 2] {
        let forgotten = signed(to_millis(WAITER_FORGOTTEN));
        [self.clock - forgotten + 1, self.clock]
    }
}

/// SQLite's integers are signed.
pub(super) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}
