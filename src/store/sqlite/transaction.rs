//! The transaction of one call: its clocks, and the execution of its statements.

use std::cell::OnceCell;
use std::path::Path;

use rusqlite::types::ValueRef;
use rusqlite::{Statement, TransactionBehavior};

use super::error::{broken_file_error, classify, unavailable_error};
use super::open::OpenFile;
use crate::lock::{Now, to_millis};
use crate::store::StoreError;
use crate::store::sql::{Columns, Datum, Dialect, Result};
use crate::system::clock::{self, Tick};
use crate::system::errors::describe;

/// The clocks are parameters, which the [`Transaction`] binds.
pub(super) const SQL: Dialect = Dialect {
    prefix: "dblock_",
    now: ":now",
    clock: ":clock",
    clock_restarts: true,
    greatest: "max",
    max_integer: i64::MAX.unsigned_abs(),
    limits_deletes: false,
    orders_by_key: false,
    unhex: |digits| format!("CAST(x'{digits}' AS TEXT)"),
    on_conflict: |unique| format!("ON CONFLICT ({unique}) DO UPDATE SET"),
};

#[derive(Debug)]
pub(super) struct Transaction<'a> {
    inner: rusqlite::Transaction<'a>,
    pub(super) file: &'a OpenFile,
    /// As the user wrote it, for messages.
    pub(super) path: &'a Path,
    began: Tick,
    /// When the call got the lock, on the clock that leases use.
    pub(super) clock: i64,
    /// When the call got the lock, as a time of day. Read lazily, because renewals do not need it.
    day: OnceCell<i64>,
    /// Whether the commit has to be on the disk before the call returns, because a reboot
    /// must not undo it. No lease outlives a reboot.
    pub(super) must_sync: bool,
}

impl<'a> Transaction<'a> {
    /// Runs `work` in a transaction, and commits it.
    pub(super) fn run<T>(
        file: &'a OpenFile,
        path: &'a Path,
        behavior: TransactionBehavior,
        work: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let failed = |error| classify(path, &error);
        let inner = rusqlite::Transaction::new_unchecked(&file.connection, behavior);
        let began = clock::now();
        let since_boot = to_millis(began.since_boot()).cast_signed();
        let mut transaction = Self {
            inner: inner.map_err(failed)?,
            file,
            path,
            began,
            clock: (since_boot - file.clock_shift).max(0),
            day: OnceCell::new(),
            must_sync: false,
        };

        let answer = work(&mut transaction)?;

        transaction.inner.commit().map_err(failed)?;
        if transaction.must_sync {
            file.log
                .sync()
                .map_err(|error| unavailable_error(path, describe(&error)))?;
        }
        Ok(answer)
    }

    /// Returns the moment when the call got the lock, however late it is read.
    pub(super) fn now(&self) -> Now {
        let day = *self.day.get_or_init(|| {
            let time_of_day = clock::time_of_day();
            let elapsed = clock::now() - self.began;
            time_of_day - to_millis(elapsed).cast_signed()
        });
        Now {
            clock: self.clock,
            day,
        }
    }

    fn bind(&self, statement: &mut Statement<'_>, key: &str) -> rusqlite::Result<()> {
        for index in 1..=statement.parameter_count() {
            match statement.parameter_name(index) {
                Some(":now") => statement.raw_bind_parameter(index, self.now().day)?,
                Some(":clock") => statement.raw_bind_parameter(index, self.clock)?,
                _ => statement.raw_bind_parameter(index, key)?,
            }
        }
        Ok(())
    }

    /// Executes a statement, and returns the number of rows that it changed.
    pub(super) fn write(&self, sql: &str) -> Result<u64> {
        let failed = |error| classify(self.path, &error);
        let mut statement = self.inner.prepare(sql).map_err(failed)?;
        self.bind(&mut statement, "").map_err(failed)?;
        Ok(statement.raw_execute().map_err(failed)? as u64)
    }

    /// Reads the rows of a query until `read` has accepted `limit` of them. A query that is
    /// repeated for many keys uses the parameter `:key`, so that it is compiled only once.
    pub(super) fn scan<T>(
        &self,
        sql: &str,
        key: &str,
        limit: usize,
        mut read: impl FnMut(&dyn Columns) -> Result<Option<T>>,
    ) -> Result<Vec<T>> {
        let path = self.path;
        let failed = |error| classify(path, &error);
        let mut statement = self.inner.prepare_cached(sql).map_err(failed)?;
        self.bind(&mut statement, key).map_err(failed)?;

        let mut rows = statement.raw_query();
        let mut found = Vec::new();
        let names = OnceCell::<Vec<String>>::new();
        while found.len() < limit
            && let Some(row) = rows.next().map_err(failed)?
        {
            let names =
                names.get_or_init(|| row.as_ref().column_names().map(str::to_owned).collect());
            if let Some(accepted) = read(&NamedRow { row, names, path })? {
                found.push(accepted);
            }
        }
        Ok(found)
    }
}

/// A row with the names of its columns, which SQLite is slow to look up.
struct NamedRow<'a> {
    row: &'a rusqlite::Row<'a>,
    names: &'a [String],
    path: &'a Path,
}

impl Columns for NamedRow<'_> {
    fn datum(&self, name: &str) -> Option<Datum<'_>> {
        let index = self.names.iter().position(|column| column == name)?;
        Some(match self.row.get_ref(index).ok()? {
            ValueRef::Null => Datum::Null,
            ValueRef::Integer(number) => Datum::Integer(number),
            other => other.as_str().map_or(Datum::Invalid, Datum::Text),
        })
    }

    fn invalid_column_error(&self, _: &str) -> StoreError {
        broken_file_error(self.path, "has an invalid row")
    }
}
