//! A summary of a key's history.

use std::time::Duration;

use crate::lock::{Ending, Entry, Kind};
use crate::system::moment::StoreTime;

/// Number of runs by which a key is judged.
pub(crate) const RUNS: u32 = 20;

/// Number of successes that are needed to know how long a job usually takes.
const ENOUGH: usize = 3;

/// A successful run.
#[derive(Clone, Debug)]
pub(crate) struct Success {
    /// Its end.
    pub at: StoreTime,
    pub host: String,
    pub took: Option<Duration>,
}

/// The last runs of a key.
#[derive(Clone, Debug, Default)]
pub(crate) struct Past {
    /// The last run. May be omitted if it adds nothing to `success`.
    pub last: Option<Box<Entry>>,
    /// The working directory of that run, if it was recorded.
    pub directory: Option<String>,
    pub success: Option<Success>,
    /// The median length of the last successes.
    pub usual: Option<Duration>,
    /// The longest of them.
    pub longest: Option<Duration>,
    /// How many runs in a row have failed, and the end of the first of them.
    pub failures: u32,
    pub failing_since: Option<StoreTime>,
    /// When a host last gave up because the key was busy.
    pub refused_at: Option<StoreTime>,
    /// Whether a run used a slot other than the first.
    pub has_slots: bool,
    /// A host whose last run was by a dblock that would refuse `--grace`.
    pub old_host: Option<String>,
}

impl Past {
    /// The past of a key without a history.
    pub(super) const NONE: &Self = &Self {
        last: None,
        directory: None,
        success: None,
        usual: None,
        longest: None,
        failures: 0,
        failing_since: None,
        refused_at: None,
        has_slots: false,
        old_host: None,
    };

    /// Returns whether `dblock retire` has closed the key's failures, and no job has run since.
    pub(crate) fn is_retired(&self) -> bool {
        self.last.as_deref().is_some_and(Entry::is_retirement)
    }

    /// Sums up the last entries of a key and its last successes, both oldest first.
    pub(crate) fn of(entries: &[Entry], successes: &[Entry]) -> Self {
        let runs = entries.iter().rev().filter(|entry| entry.kind == Kind::Run);
        let has_failed = |entry: &&Entry| !entry.succeeded() && entry.ending != Ending::Released;
        let failed: Vec<_> = runs.clone().take_while(has_failed).collect();
        let mut lengths: Vec<_> = successes.iter().map(|entry| entry.held).collect();
        lengths.sort_unstable();
        Self {
            last: runs.clone().next().cloned().map(Box::new),
            success: successes.last().and_then(|entry| {
                Some(Success {
                    at: entry.end_time()?,
                    host: entry.claimant.host.clone(),
                    took: Some(entry.held),
                })
            }),
            usual: (lengths.len() >= ENOUGH).then(|| lengths[lengths.len() / 2]),
            longest: lengths.last().copied(),
            failures: u32::try_from(failed.len()).unwrap_or(RUNS),
            failing_since: failed.last().and_then(|entry| entry.end_time()),
            directory: None,
            refused_at: None,
            has_slots: entries.iter().any(|entry| entry.grant.slot > 0),
            old_host: old_host(entries),
        }
    }
}

fn old_host(entries: &[Entry]) -> Option<String> {
    let mut upgraded = Vec::new();
    for entry in entries.iter().rev() {
        let host = &entry.claimant.host;
        if !entry.grant.owner.predates_grace() {
            upgraded.push(host);
        } else if !upgraded.contains(&host) {
            return Some(host.clone());
        }
    }
    None
}
