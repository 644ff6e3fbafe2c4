//! How large a server's answer may be, so that a broken server or proxy cannot fill the memory.
//!
//! A limit in bytes is not enough: an element of four bytes on the wire takes many times that once
//! it has been parsed.

use std::io;

use thiserror::Error;

use crate::problem::{Problem, problem};

const MAX_BYTES: usize = 256 << 20;
/// The elements of arrays, or the rows, columns and results of SQL.
pub(crate) const MAX_ELEMENTS: usize = 1_000_000;
/// The values in all rows together.
const MAX_VALUES: usize = 10_000_000;

/// The limit that an answer has exceeded.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub(crate) enum Oversized {
    #[error("a response of more than {} MiB", .0 >> 20)]
    Bytes(usize),
    #[error("a response with more than {MAX_ELEMENTS} elements")]
    Elements,
    #[error("a response with more than {MAX_VALUES} values")]
    Values,
}

impl Oversized {
    /// Returns the limit, if that is the cause of an error.
    pub(crate) fn find(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }

    pub(crate) fn message(self, server: &impl std::fmt::Display) -> Problem {
        problem!(
            "{server} sent {self}, which is more than dblock accepts",
            "check the server, and any proxy in front of it"
        )
    }
}

impl From<Oversized> for io::Error {
    fn from(limit: Oversized) -> Self {
        Self::other(limit)
    }
}

/// How much of its limits the current answer has used.
#[derive(Debug, Default)]
pub(crate) struct Allowance {
    bytes: usize,
    elements: usize,
    values: usize,
}

impl Allowance {
    pub(super) fn add_bytes(&mut self, count: usize) -> io::Result<()> {
        add(
            &mut self.bytes,
            count,
            MAX_BYTES,
            Oversized::Bytes(MAX_BYTES),
        )
    }

    pub(crate) fn add_elements(&mut self, count: usize) -> io::Result<()> {
        add(&mut self.elements, count, MAX_ELEMENTS, Oversized::Elements)
    }

    pub(crate) fn add_row(&mut self, values: usize) -> io::Result<()> {
        self.add_elements(1)?;
        add(&mut self.values, values, MAX_VALUES, Oversized::Values)
    }
}

fn add(used: &mut usize, count: usize, limit: usize, excess: Oversized) -> io::Result<()> {
    *used = used.saturating_add(count);
    if *used > limit {
        return Err(excess.into());
    }
    Ok(())
}
