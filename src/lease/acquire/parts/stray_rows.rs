//! The rows that the next attempt has to remove, by their owner ids.

use crate::lock::{Holder, Owner};

/// How many attempts are remembered during a long outage. The row of an older one expires by
/// itself.
const ATTEMPTS_MAX: usize = 100;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct StrayRows {
    /// The latest attempts, the newest first.
    attempts: Vec<Owner>,
    /// Our own attempts that may have left a row.
    own: Vec<Owner>,
    /// Rows of others that are no obstacle: successes for earlier due times, and expired intents.
    outdated: Vec<Owner>,
}

impl StrayRows {
    pub(crate) fn note_attempt(&mut self, owner: Owner) {
        self.attempts.insert(0, owner);
        self.attempts.truncate(ATTEMPTS_MAX);
    }

    /// Notes that we have, or may have, a row with this id.
    pub(crate) fn add_own(&mut self, owner: Owner) {
        self.own.push(owner);
    }

    /// Notes that the caller takes care of the row with this id.
    pub(crate) fn remove_own(&mut self, owner: &Owner) {
        self.own.retain(|own| own != owner);
    }

    /// Looks for our attempts among a key's rows. A duplicated request may be granted long after
    /// the original was answered.
    pub(crate) fn note_own_attempts_in(&mut self, rows: &[Holder]) {
        for row in rows {
            if self.attempts.contains(&row.grant.owner) && !self.is_own(row) {
                self.add_own(row.grant.owner.clone());
            }
        }
    }

    pub(crate) fn has_own(&self) -> bool {
        !self.own.is_empty()
    }

    pub(crate) fn is_own(&self, row: &Holder) -> bool {
        self.own.contains(&row.grant.owner)
    }

    /// Keeps the list of our own rows from growing without end.
    pub(crate) fn forget_oldest(&mut self) {
        let excess = self.own.len().saturating_sub(ATTEMPTS_MAX);
        self.own.drain(..excess);
    }

    pub(crate) fn take_own(&mut self) -> Vec<Owner> {
        std::mem::take(&mut self.own)
    }

    pub(crate) fn add_outdated(&mut self, row: &Holder) {
        if !self.is_outdated(row) {
            self.outdated.push(row.grant.owner.clone());
        }
    }

    pub(crate) fn is_outdated(&self, row: &Holder) -> bool {
        self.outdated.contains(&row.grant.owner)
    }

    pub(crate) fn outdated(&self) -> Vec<Owner> {
        self.outdated.clone()
    }

    pub(crate) fn all(&self) -> Vec<Owner> {
        self.own.iter().chain(&self.outdated).cloned().collect()
    }
}
