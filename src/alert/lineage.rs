//! Recognizes a store by what it holds, because a restore may give it another address.
//!
//! Each success leaves a random fingerprint in its job's schedule. If this host has seen one of a
//! store's fingerprints before, the store is the same or a restored copy. Unrelated stores share no
//! fingerprint, even if they have the same jobs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::health::Overview;
use crate::records::keep_last;

/// How many fingerprints are kept for all jobs together, and the minimum for each job.
const FINGERPRINTS_MAX: usize = 2000;
const PER_JOB_MIN: usize = 8;

/// The last fingerprints of each job, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lineage(BTreeMap<String, Vec<u32>>);

impl Lineage {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn record_fingerprints(&mut self, overview: &Overview) {
        let room = PER_JOB_MIN.max(FINGERPRINTS_MAX / overview.schedules.len().max(1));
        let mut before = std::mem::take(&mut self.0);
        for state in &overview.schedules {
            let key = state.key.as_str();
            let mut seen = before.remove(key).unwrap_or_default();
            if !seen.contains(&state.fingerprint()) {
                seen.push(state.fingerprint());
            }
            keep_last(&mut seen, room);
            self.0.insert(key.to_owned(), seen);
        }
    }

    pub(super) fn recognizes_store(&self, overview: &Overview) -> bool {
        overview.schedules.iter().any(|state| {
            let seen = self.0.get(state.key.as_str());
            seen.is_some_and(|seen| seen.contains(&state.fingerprint()))
        })
    }
}
