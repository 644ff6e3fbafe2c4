//! The rows of the simulated history.

use std::collections::HashMap;

use crate::lock::{Entry, Grant, Skips};
use crate::store::RunContext;

#[derive(Clone, Debug, Default)]
pub(super) struct HistoryTables {
    /// Sorted by their ends.
    pub entries: Vec<Entry>,
    pub contexts: HashMap<Grant, RunContext>,
    pub skips: Vec<Skips>,
}

impl HistoryTables {
    /// The holder's report replaces those of others, but not vice versa.
    pub(super) fn record(&mut self, entry: &Entry, now: i64) {
        if let Some(place) = self
            .entries
            .iter()
            .rposition(|old| old.grant == entry.grant)
        {
            if entry.reported_by_others {
                return;
            }
            self.entries.remove(place);
        }
        let mut entry = entry.clone();
        let ended_at = now - std::mem::take(&mut entry.age).as_millis() as i64;
        entry
            .acquired_at
            .get_or_insert(ended_at - entry.held.as_millis() as i64);
        entry.ended_at.get_or_insert(ended_at);
        let place = self
            .entries
            .partition_point(|old| old.ended_at <= entry.ended_at);
        self.entries.insert(place, entry);
    }
}
