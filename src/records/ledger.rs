//! What one receiver of `dblock alert` has been told, as pages of JSON with one row each. Each page
//! stands alone, so that a write which stops halfway loses nothing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, SHARED_SLOTS, SLOTS_MAX};
use crate::system::moment::StoreTime;

/// The slots of the pages. No lease uses them.
const PAGE_SLOTS: Range<u16> = SLOTS_MAX..SHARED_SLOTS.start;

/// The most characters that an entry needs beside its key, and a page beside its entries.
const OVERHEAD: usize = 110;

/// What the receiver knows about a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LedgerEntry {
    /// The diagnosis, until the key has recovered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// When that was last said.
    pub at: StoreTime,
    /// The last missed due time, and how many have been missed in all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<(StoreTime, u64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct LedgerPage {
    /// Rises with each change, so that the newest of several copies can be chosen.
    revision: u64,
    keys: BTreeMap<String, LedgerEntry>,
}

impl LedgerPage {
    /// Returns whether one more key fits, however much the entries on the page grow later.
    fn has_room_for(&self, key: &str) -> bool {
        let room_for = |key: &str| codec::encode(&key).chars().count() + OVERHEAD;
        let taken: usize = self.keys.keys().map(|key| room_for(key)).sum();
        OVERHEAD + taken + room_for(key) <= ROW_CHARS
    }

    /// Takes the new entries for this page's keys out of `entries`, and drops the keys that have
    /// none. Returns whether the page has changed.
    fn update_from(&mut self, entries: &mut BTreeMap<Key, LedgerEntry>) -> bool {
        let mut updated = BTreeMap::new();
        for key in self.keys.keys() {
            if let Some(entry) = entries.remove(&Key::from_store(key.clone())) {
                updated.insert(key.clone(), entry);
            }
        }
        let has_changed = updated != self.keys;
        self.keys = updated;
        has_changed
    }
}

/// The pages of one receiver, by slot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ledger {
    pages: BTreeMap<u16, LedgerPage>,
}

impl Ledger {
    /// Adds the pages among a key's rows, unless it has newer copies of them.
    pub(crate) fn merge(&mut self, rows: &Rows) {
        for (slot, row) in rows.range(PAGE_SLOTS) {
            let page: LedgerPage = codec::decode_row(row);
            let known = self.pages.entry(*slot).or_default();
            if page.revision > known.revision {
                *known = page;
            }
        }
    }

    pub(crate) fn entries(&self) -> BTreeMap<Key, LedgerEntry> {
        let entries = self.pages.values().flat_map(|page| page.keys.clone());
        entries
            .map(|(key, entry)| (Key::from_store(key), entry))
            .collect()
    }

    /// Replaces all entries, and returns the slots of the pages that have changed. An entry stays
    /// on its page.
    pub(crate) fn replace(&mut self, mut entries: BTreeMap<Key, LedgerEntry>) -> Vec<u16> {
        let mut changed = BTreeSet::new();
        for (slot, page) in &mut self.pages {
            let has_changed = page.update_from(&mut entries);
            if has_changed {
                changed.insert(*slot);
            }
        }
        // The remaining entries are on no page yet.
        changed.extend(self.add(entries));
        for (slot, page) in &mut self.pages {
            if changed.contains(slot) {
                page.revision = page.revision.saturating_add(1);
            }
        }
        Vec::from_iter(changed)
    }

    /// Fills the pages in order with new entries, and returns the slots that it has used. Entries
    /// are dropped once the last page is full.
    fn add(&mut self, entries: BTreeMap<Key, LedgerEntry>) -> BTreeSet<u16> {
        let mut used = BTreeSet::new();
        let mut search_from = PAGE_SLOTS.start;
        for (key, entry) in entries {
            let Some(slot) = self.slot_with_room_for(&key, search_from) else {
                break;
            };
            let page = self.pages.entry(slot).or_default();
            page.keys.insert(key.to_string(), entry);
            used.insert(slot);
            search_from = slot;
        }
        used
    }

    fn slot_with_room_for(&self, key: &Key, search_from: u16) -> Option<u16> {
        (search_from..PAGE_SLOTS.end).find(|slot| {
            let page = self.pages.get(slot);
            page.is_none_or(|page| page.has_room_for(key.as_str()))
        })
    }

    /// Writes some pages into the rows of the ledger's key. An empty page has no row.
    pub(crate) fn write(&self, key: &Key, slots: &[u16], rows: &mut Rows, now: Now) {
        for &slot in slots {
            match self.pages.get(&slot) {
                Some(page) if !page.keys.is_empty() => {
                    rows.insert(slot, codec::json_row(key, slot, &codec::encode(page), now));
                }
                _ => {
                    rows.remove(&slot);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_any_size_round_trip_and_change_only_their_page() {
        let own = Key::from_store("alert".into());
        let mut rows = Rows::new();
        let largest = LedgerEntry {
            trouble: Some("HOST DIED".to_owned()),
            at: StoreTime::from_unix_millis(i64::MIN),
            missed: Some((StoreTime::from_unix_millis(i64::MIN), u64::MAX)),
        };
        let key = |number: usize| Key::from_store(format!("{number}{}", "\"".repeat(number % 252)));
        let mut entries =
            BTreeMap::from_iter((0..500).map(|number| (key(number), largest.clone())));
        let mut save = |entries: &BTreeMap<Key, LedgerEntry>| {
            let mut ledger = Ledger::default();
            ledger.merge(&rows);
            let changed = ledger.replace(entries.clone());
            ledger.write(&own, &changed, &mut rows, Now::default());
            let mut read = Ledger::default();
            read.merge(&rows);
            assert_eq!(read.entries(), *entries);
            (changed.len(), rows.len())
        };
        let (_, pages) = save(&entries);
        assert_eq!(save(&entries), (0, pages));
        entries.insert(key(7), LedgerEntry::default());
        assert_eq!(save(&entries), (1, pages));
        assert_eq!(save(&BTreeMap::new()), (pages, 0));
    }
}
