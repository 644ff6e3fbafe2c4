//! Transactions that are sent to the server together, and their results. Pure.

use std::sync::Arc;
use std::time::Duration;

use crate::store::StoreError;
use crate::store::sql::{Columns, Datum, Result};

/// The number of statements before those of a transaction, and also after them.
const FRAME: usize = 2;

#[derive(Debug, Default)]
pub(super) struct Packet {
    closed: Vec<Vec<String>>,
    open: Vec<String>,
}

/// Identifies a statement of a packet, to find its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Handle {
    transaction: usize,
    statement: usize,
}

impl Packet {
    /// Adds exactly one statement to the current transaction.
    pub(super) fn push(&mut self, statement: impl Into<String>) -> Handle {
        self.open.push(statement.into());
        Handle {
            transaction: self.closed.len(),
            statement: self.open.len() - 1,
        }
    }

    pub(super) fn extend(&mut self, statements: impl IntoIterator<Item = String>) {
        self.open.extend(statements);
    }

    /// Ends the current transaction. The last one of a packet needs no such call.
    pub(super) fn commit(&mut self) {
        if !self.open.is_empty() {
            self.closed.push(std::mem::take(&mut self.open));
        }
    }

    fn transactions(&self) -> impl Iterator<Item = &Vec<String>> {
        let all = self.closed.iter().chain([&self.open]);
        all.filter(|statements| !statements.is_empty())
    }

    /// Returns the text for a client that waits up to `limit`, which the server must not exceed.
    ///
    /// The settings override presets and end with the transaction, so a pool passes none on.
    /// BEGIN comes last and adopts the statements before it ("Multiple Statements in a Simple
    /// Query" in PostgreSQL's manual). An error therefore leaves no failed transaction, which
    /// would cost a round trip, or the connection to a pool.
    pub(super) fn text(&self, limit: Duration) -> String {
        let limit = limit.as_millis().clamp(2, i32::MAX as u128);
        let durable = "CASE WHEN s IN ('off','local') THEN 'on' ELSE s END";
        let settings = [
            ("search_path", "'pg_catalog'"),
            ("lock_timeout", &format!("'{}'", limit / 2)),
            ("statement_timeout", &format!("'{}'", limit * 9 / 10)),
            ("synchronous_commit", durable),
            // Only a warning reveals that no standby has confirmed a commit.
            ("client_min_messages", "'warning'"),
            // A policy then causes an error instead of hiding a holder.
            ("row_security", "'off'"),
            ("jit", "'off'"),
        ];
        let set = |(name, value)| format!("pg_catalog.set_config('{name}',{value},true)");
        let settings = settings.map(set).join(",");
        let framed = self.transactions().map(|statements| {
            format!(
                "SET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n\
                 SELECT pg_catalog.pg_backend_pid() AS pid,{settings} \
                 FROM pg_catalog.current_setting('synchronous_commit') AS s;\n{};\nBEGIN;COMMIT;\n",
                statements.join(";\n")
            )
        });
        framed.collect()
    }

    /// Assigns the results of [`Self::text`] to their transactions. Sets no error.
    pub(super) fn sort(&self, mut results: Vec<StatementResult>) -> (Exchange, Progress) {
        let settings = results.get(1).and_then(|result| result.rows.first());
        let mut exchange = Exchange {
            process: settings.and_then(|row| row.get("pid")?.parse().ok()),
            ..Exchange::default()
        };
        for (transaction, statements) in self.transactions().enumerate() {
            let end = FRAME + statements.len();
            if results.len() < end + FRAME {
                exchange.stopped = results.len().checked_sub(FRAME).map(|statement| Handle {
                    transaction,
                    statement,
                });
                return match results.len() > end {
                    true => (exchange, Progress::Unknown),
                    false => (exchange, Progress::BeforeCommit),
                };
            }
            let own = results.drain(..end + FRAME).take(end).skip(FRAME);
            exchange.committed.push(own.collect());
        }
        match results.is_empty() {
            true => (exchange, Progress::Complete),
            false => (Exchange::default(), Progress::Unknown),
        }
    }
}

/// How far the server got with a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Complete,
    BeforeCommit,
    /// At a COMMIT, or beyond the last statement.
    Unknown,
}

/// The results of a packet. The server stops at the first statement that fails.
#[derive(Debug, Default)]
pub(super) struct Exchange {
    pub(super) committed: Vec<Vec<StatementResult>>,
    /// Concerns only the transactions that are not known to be committed.
    pub(super) error: Option<StoreError>,
    /// The SQLSTATE, if the server sent the error.
    pub(super) code: Option<String>,
    /// The id of the server's process.
    pub(super) process: Option<i32>,
    stopped: Option<Handle>,
}

impl Exchange {
    pub(super) fn failed(error: StoreError) -> Self {
        Self {
            error: Some(error),
            ..Self::default()
        }
    }

    /// Returns the result of a statement, if its transaction was committed.
    pub(super) fn get(&self, which: Handle) -> Option<&StatementResult> {
        self.committed.get(which.transaction)?.get(which.statement)
    }

    /// The same, or else the packet's error.
    pub(super) fn answer(&self, which: Handle) -> Result<&StatementResult> {
        let missing = || StoreError::Unavailable("the server did not answer a statement".into());
        let error = || self.error.clone().unwrap_or_else(missing);
        self.get(which).ok_or_else(error)
    }

    /// Returns the SQLSTATE if this statement failed.
    pub(super) fn failed_at(&self, which: Handle) -> Option<&str> {
        self.code.as_deref().filter(|_| self.stopped == Some(which))
    }
}

#[derive(Debug, Default)]
pub(super) struct StatementResult {
    pub(super) affected: u64,
    pub(super) rows: Vec<ResultRow>,
}

impl StatementResult {
    pub(super) fn read<T>(&self, read: impl Fn(&dyn Columns) -> Result<T>) -> Result<Vec<T>> {
        self.rows.iter().map(|row| read(row)).collect()
    }
}

/// A row of a result. Booleans are 1 and 0, as in the other SQL stores.
#[derive(Clone, Debug)]
pub(super) struct ResultRow {
    pub(super) names: Arc<[String]>,
    pub(super) values: Vec<Option<String>>,
}

impl ResultRow {
    /// Returns `None` if the column is NULL or missing.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.value(name)?.as_deref()
    }

    fn value(&self, name: &str) -> Option<&Option<String>> {
        let index = self.names.iter().position(|known| known == name)?;
        self.values.get(index)
    }
}

impl Columns for ResultRow {
    fn datum(&self, name: &str) -> Option<Datum<'_>> {
        let text = self.value(name)?.as_ref();
        Some(text.map_or(Datum::Null, |text| Datum::Text(text.into())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_result_counts_only_once_its_transaction_is_committed() {
        let mut packet = Packet::default();
        let first = packet.push("a");
        packet.commit();
        let second = packet.push("b");
        packet.commit();
        assert_eq!(packet.text(Duration::MAX).matches(';').count(), 10);
        for (count, progress, known) in [
            (3, Progress::BeforeCommit, [None, None]),
            (4, Progress::Unknown, [None, None]),
            (7, Progress::BeforeCommit, [Some(2), None]),
            (10, Progress::Complete, [Some(2), Some(7)]),
            (11, Progress::Unknown, [None, None]),
        ] {
            let result = |affected| StatementResult {
                affected,
                rows: Vec::new(),
            };
            let (exchange, reached) = packet.sort((0..count).map(result).collect());
            let found = [first, second].map(|it| Some(exchange.get(it)?.affected));
            assert_eq!((reached, found), (progress, known), "{count}");
            assert_eq!(exchange.stopped == Some(second), count == 7);
        }
    }
}
