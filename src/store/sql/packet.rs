//! Statements that are sent to a server together, and their results.

use std::str::FromStr;
use std::sync::Arc;

use super::columns::{Columns, Datum};
use crate::store::{Result, StoreError};

/// A connection to a server that reconnects by itself.
pub(crate) trait SqlClient {
    fn exchange(&mut self, packet: &Packet) -> Exchange;

    /// Closes the connection until the next statement.
    fn disconnect(&mut self);

    /// Sends statements, and fails unless all are answered.
    fn exchange_all(&mut self, statements: &[String]) -> Result<Vec<StatementResult>> {
        let mut packet = Packet::default();
        packet.extend(statements.iter().cloned());
        self.exchange(&packet).into_results()
    }

    fn ask(&mut self, statement: impl Into<String>) -> Result<StatementResult> {
        let mut results = self.exchange_all(&[statement.into()])?;
        Ok(results.pop().unwrap_or_default())
    }
}

#[derive(Debug, Default)]
pub(crate) struct Packet {
    statements: Vec<String>,
    /// The number of statements before each [`Packet::commit`].
    commits: Vec<usize>,
}

/// The position of a statement in its packet, to find its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Handle(pub(crate) usize);

impl Packet {
    /// Adds exactly one statement.
    pub(crate) fn push(&mut self, statement: impl Into<String>) -> Handle {
        self.statements.push(statement.into());
        Handle(self.statements.len() - 1)
    }

    pub(crate) fn extend(&mut self, statements: impl IntoIterator<Item = String>) {
        self.statements.extend(statements);
    }

    /// Ends a transaction, for a client that adds BEGIN and COMMIT itself, as PostgreSQL's does.
    /// The last one of a packet needs no such call.
    pub(crate) fn commit(&mut self) {
        self.commits.push(self.statements.len());
    }

    pub(crate) fn statements(&self) -> &[String] {
        &self.statements
    }

    pub(crate) fn transactions(&self) -> impl Iterator<Item = &[String]> {
        let starts = [0].into_iter().chain(self.commits.iter().copied());
        let ends = self.commits.iter().copied().chain([self.statements.len()]);
        starts
            .zip(ends)
            .map(|(from, to)| &self.statements[from..to])
            .filter(|statements| !statements.is_empty())
    }
}

/// The results of a packet. The server stops at the first statement that fails.
#[derive(Debug, Default)]
pub(crate) struct Exchange {
    /// The valid results. Of [`Packet::transactions`], only the committed ones count.
    pub(crate) results: Vec<StatementResult>,
    /// Concerns only the statements without a result.
    pub(crate) error: Option<StoreError>,
    /// The server's code of the error, if it sent one.
    pub(crate) code: Option<String>,
    /// The first statement that the server has not answered.
    pub(crate) stopped: Option<Handle>,
}

impl Exchange {
    pub(crate) fn failed(error: StoreError) -> Self {
        Self {
            error: Some(error),
            ..Self::default()
        }
    }

    pub(crate) fn get(&self, statement: Handle) -> Option<&StatementResult> {
        self.results.get(statement.0)
    }

    /// Returns the result of a statement, or else the packet's error.
    pub(crate) fn answer(&self, statement: Handle) -> Result<&StatementResult> {
        self.get(statement).ok_or_else(|| self.failure())
    }

    /// Returns why a result is missing.
    pub(crate) fn failure(&self) -> StoreError {
        match &self.error {
            Some(error) => error.clone(),
            None => StoreError::Unavailable(
                "the server did not return a result for every statement".into(),
            ),
        }
    }

    /// Returns the server's error code if this statement failed.
    pub(crate) fn error_code_at(&self, statement: Handle) -> Option<&str> {
        if self.stopped == Some(statement) {
            self.code.as_deref()
        } else {
            None
        }
    }

    pub(crate) fn into_results(self) -> Result<Vec<StatementResult>> {
        match self.error {
            Some(error) => Err(error),
            None => Ok(self.results),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct StatementResult {
    pub(crate) affected: u64,
    pub(crate) rows: Vec<TextRow>,
}

impl StatementResult {
    pub(crate) fn read<T>(&self, read: impl Fn(&dyn Columns) -> Result<T>) -> Result<Vec<T>> {
        self.rows.iter().map(|row| read(row)).collect()
    }

    /// Returns a column of the first row, unless it is NULL, missing or invalid.
    pub(crate) fn cell<T: FromStr>(&self, column: usize) -> Option<T> {
        self.rows.first()?.at(column)?.parse().ok()
    }
}

/// A row of a result. Booleans are 1 and 0, and invalid UTF-8 is replaced.
#[derive(Clone, Debug)]
pub(crate) struct TextRow {
    pub(crate) names: Arc<[String]>,
    pub(crate) values: Vec<Option<String>>,
}

impl TextRow {
    /// Returns `None` if the column is NULL or missing.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.at(self.position(name)?)
    }

    pub(crate) fn at(&self, column: usize) -> Option<&str> {
        self.values.get(column)?.as_deref()
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| known == name)
    }
}

impl Columns for TextRow {
    fn datum(&self, name: &str) -> Option<Datum<'_>> {
        let text = self.at(self.position(name)?);
        Some(text.map_or(Datum::Null, Datum::Text))
    }
}
