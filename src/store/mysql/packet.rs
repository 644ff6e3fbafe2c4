//! Statements that are sent to the server together, and their results.

use mysql::Row;

use crate::store::StoreError;

#[derive(Debug, Default)]
pub(super) struct Packet(Vec<String>);

/// Identifies a statement of a packet, to find its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Handle(usize);

impl Packet {
    pub(super) fn push(&mut self, statement: impl Into<String>) -> Handle {
        self.0.push(statement.into());
        Handle(self.0.len() - 1)
    }

    pub(super) fn extend(&mut self, statements: impl IntoIterator<Item = String>) {
        self.0.extend(statements);
    }

    pub(super) fn statements(&self) -> &[String] {
        &self.0
    }
}

/// The server's result of one statement.
#[derive(Debug, Default)]
pub(super) struct StatementResult {
    pub(super) affected: u64,
    pub(super) rows: Vec<Row>,
}

/// The results of a packet. The server stops at the first statement that fails.
/// Earlier ones have been executed, and their results are valid.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) answers: Vec<StatementResult>,
    pub(super) error: Option<StoreError>,
    /// The server's error number, if it sent one.
    pub(super) code: Option<u16>,
}

impl Exchange {
    pub(super) fn failed(error: StoreError) -> Self {
        Self {
            answers: Vec::new(),
            error: Some(error),
            code: None,
        }
    }

    /// Returns whether this statement is the first without a result.
    pub(super) fn stopped_at(&self, Handle(number): Handle) -> bool {
        self.answers.len() == number
    }

    /// Returns the server's error number if this statement failed.
    pub(super) fn failed_at(&self, statement: Handle) -> Option<u16> {
        self.code.filter(|_| self.stopped_at(statement))
    }

    /// Returns the result of a statement, if it was executed.
    pub(super) fn get(&self, Handle(number): Handle) -> Option<&StatementResult> {
        self.answers.get(number)
    }

    /// Returns the result of a statement, or the first error.
    pub(super) fn answer(
        &mut self,
        Handle(number): Handle,
    ) -> Result<&StatementResult, StoreError> {
        if self.answers.len() <= number {
            return Err(self.take_error());
        }
        Ok(&self.answers[number])
    }

    /// Returns the first error.
    pub(super) fn take_error(&mut self) -> StoreError {
        self.error.take().unwrap_or_else(|| {
            StoreError::Unavailable("the server did not answer all statements".to_owned())
        })
    }
}
