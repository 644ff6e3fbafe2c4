//! Reads, writes and removes the ledgers in which receivers of alerts remember what they were told.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Error;

use super::listing::{RowFilter, survey};
use super::session::Session;
use crate::health::{KeyUpdate, updates_for};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::Ledger;
use crate::store;
use crate::system::moment::StoreTime;

/// How many pages one call writes. etcd limits a transaction to 128 operations.
const PAGES_PER_CALL: usize = 32;

/// A ledger stays for this long after its last change, however short the history is.
const KEPT_MIN: Duration = Duration::from_secs(90 * 86_400);

/// A ledger as it was read from the store.
pub(super) struct StoredLedger {
    pub ledger: Ledger,
    /// The slots of the pages that a server of a quorum has missed.
    pub outdated: BTreeSet<u16>,
    pub now: StoreTime,
    last_write: Option<StoreTime>,
}

pub(super) fn read(session: &mut Session, key: &Key) -> Result<StoredLedger, Error> {
    let copy = |rows: &mut Rows, now: Now| (rows.clone(), now.store_time());
    let answers = session.ask(|store| store::amend(store, key, copy))?;
    let (copies, times): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
    let ledger = Ledger::read(&copies);
    Ok(StoredLedger {
        outdated: ledger.outdated_in(&copies),
        ledger,
        last_write: Ledger::last_write(&copies),
        now: times.last().copied().unwrap_or_default(),
    })
}

/// Writes some pages, and calls `meanwhile` before each call to the store.
pub(super) fn write(
    session: &mut Session,
    key: &Key,
    ledger: &Ledger,
    slots: BTreeSet<u16>,
    mut meanwhile: impl FnMut(),
) -> Result<(), Error> {
    for slots in Vec::from_iter(slots).chunks(PAGES_PER_CALL) {
        meanwhile();
        let write = |rows: &mut Rows, now| ledger.write(key, slots, rows, now);
        session.ask(|store| store.amend(key, &write))?;
    }
    Ok(())
}

/// Removes the ledgers of receivers that have not been used for longer than `keep`, and returns
/// their number.
pub(super) fn remove_unused(session: &mut Session, keep: Duration) -> Result<usize, Error> {
    let keys = BTreeSet::from_iter(session.optional(|store| store.ledger_keys())?);
    let mut removed = 0;
    for key in &keys {
        let stored = read(session, key)?;
        let is_long_ago = |last_write| stored.now.since(last_write) > keep.max(KEPT_MIN);
        if !stored.last_write.is_some_and(is_long_ago) || may_be_in_use(session, key, &stored)? {
            continue;
        }
        for slots in stored.ledger.slots().chunks(PAGES_PER_CALL) {
            let remove = |rows: &mut Rows, _| rows.retain(|slot, _| !slots.contains(slot));
            session.ask(|store| store.amend(key, &remove))?;
        }
        removed += 1;
    }
    Ok(removed)
}

/// A receiver without news writes nothing, so only a ledger that has fallen behind is known to be
/// unused. An empty one can go either way.
fn may_be_in_use(session: &mut Session, key: &Key, stored: &StoredLedger) -> Result<bool, Error> {
    let known = stored.ledger.entries();
    if known.is_empty() {
        return Ok(false);
    }
    let overview = survey(
        session,
        &RowFilter::of_keys(known.keys().cloned().collect()),
    )?;
    let updates = updates_for(key, &known, &overview, stored.now);
    let is_behind = |update: &KeyUpdate| {
        let entry = known.get(&update.key);
        entry.is_some_and(|entry| !update.entry.has_told_the_same_as(entry))
    };
    Ok(overview.gap.is_some() || !updates.iter().any(is_behind))
}
