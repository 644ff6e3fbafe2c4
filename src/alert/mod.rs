//! Decides what `dblock alert` has to report, by comparing the keys with what its receiver was
//! last told.
//!
//! One trouble is one story: a beginning, a reminder each day, and an end. `condition.rs` judges
//! the present, and `story.rs` decides what that adds to the story. What the host remembers, in `memory.rs`,
//! may explain a trouble: see `outage.rs`, `restore.rs` and `incidents.rs`.
//!
//! Hosts of version 0.2.1 share the receiver's ledger. They report a recovery whenever they see no
//! diagnosis, and trouble whenever its name differs from the recorded one. So these rules may stay
//! silent where that version speaks, but never record what it would correct.

mod condition;
mod incidents;
mod memory;
mod notice;
mod outage;
mod restarts;
mod restore;
mod story;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use self::condition::KeyCondition;
use self::memory::Causes;
pub(crate) use self::memory::HostMemory;
pub(crate) use self::notice::{KeyUpdate, Notice, Problem};
use crate::health::{AlertSeverity, Overview, mismatch};
use crate::lock::Key;
use crate::records::{Ledger, LedgerEntry};
use crate::system::moment::StoreTime;

/// Compares the keys with what a receiver knows. Returns the updates without a notice, and then the
/// others with the most severe first.
pub(crate) fn updates_for(
    receiver: &Key,
    known: &BTreeMap<Key, LedgerEntry>,
    overview: &Overview,
    memory: &HostMemory,
    now: StoreTime,
) -> Vec<KeyUpdate> {
    let mut updates = Vec::new();
    let forgotten = Vec::from_iter(memory.forgotten_keys());
    for key in keys_to_compare(overview, known.keys().chain(&forgotten)) {
        let before = known.get(key).cloned().unwrap_or_default();
        let before = memory.incidents.recall(overview.facts(key), before);
        let causes = memory.causes(overview.facts(key), &before);
        let mut update = story::continue_story(overview, key, before.clone(), causes, now);
        restarts::add_to(&mut update, overview.facts(key), receiver);
        let suspicion = overview
            .schedule_of(key)
            .and_then(|state| state.advice().suspicion());
        if let Some(suspicion) = suspicion
            && suspicion.is_news_to(receiver)
        {
            let (problem, step) = mismatch::suspicion(suspicion);
            update.notices.push(Notice::Suspected { problem, step });
        }
        if update.entry != before || !update.notices.is_empty() || update.has_unnoted_block {
            updates.push(update);
        }
    }
    updates.sort_by_key(|update| {
        let gravest = update.notices.iter().map(Notice::severity).max();
        gravest.map(Reverse)
    });
    updates
}

/// Returns the severity with which a key's trouble would be reported to a new receiver, by a host
/// that remembers no outage and no restore. Missed due times and restarts are past, and have none.
pub(crate) fn severity_of(overview: &Overview, key: &Key) -> Option<AlertSeverity> {
    if !is_job(key) {
        return None;
    }
    KeyCondition::of(overview, key, Causes::default()).severity()
}

/// The lease of a host that has died while it told a receiver is no job in trouble.
fn is_job(key: &Key) -> bool {
    !Ledger::is_key(key)
}

/// Returns the keys that have a schedule or trouble, and those that the receiver knows of.
fn keys_to_compare<'a>(
    overview: &'a Overview,
    known: impl Iterator<Item = &'a Key>,
) -> BTreeSet<&'a Key> {
    let mut keys = BTreeSet::from_iter(overview.schedules.iter().map(|state| state.job.key()));
    keys.extend(overview.diagnoses.keys());
    keys.extend(known);
    keys.retain(|key| is_job(key));
    keys
}
