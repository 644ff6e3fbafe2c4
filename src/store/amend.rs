//! The way to read and change a key's records: a pure rule that the store applies to its rows.

use std::sync::mpsc;

use super::contract::Store;
use super::error::Result;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};

/// Applies a rule to the rows of a key, and returns its answers.
///
/// The rule returns one answer each time it runs. It runs again after a concurrent change, and once
/// on each server of a quorum. The caller picks the most recent answer by its contents.
pub(crate) fn amend<T: Send>(
    store: &mut dyn Store,
    key: &Key,
    rule: impl Fn(&mut Rows, Now) -> T + Sync,
) -> Result<Vec<T>> {
    // A method of `dyn Store` cannot be generic over the answer.
    let (sender, answers) = mpsc::channel();
    store.amend(key, &|rows, now| {
        sender.send(rule(rows, now)).ok();
    })?;
    Ok(answers.try_iter().collect())
}
