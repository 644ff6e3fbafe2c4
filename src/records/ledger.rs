//! What one receiver of `dblock alert` has been told. It is a stored format: pages of JSON in
//! text rows. Each page stands alone, so that a write which stops halfway loses nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::text_row::ROOM;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, Row, SHARED_SLOTS, SLOTS_MAX};

/// The most characters that an entry needs beside its key, and a page beside its entries.
const OVERHEAD: usize = 110;

/// What the receiver knows about a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Told {
    /// The diagnosis, until the key has recovered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trouble: Option<String>,
    /// When that was last said, by the store's clock.
    pub at: i64,
    /// The last missed due time, and the number of all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<(i64, u64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Page {
    /// Rises with each change, so that the newest of several copies can be chosen.
    revision: u64,
    keys: BTreeMap<String, Told>,
}

impl Page {
    fn has_room_for(&self, key: &str) -> bool {
        let size = |key: &str| serde_json::to_string(key).map_or(ROOM, |it| it.chars().count());
        let keys = self.keys.keys().map(String::as_str).chain([key]);
        keys.map(|key| size(key) + OVERHEAD).sum::<usize>() + OVERHEAD <= ROOM
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ledger {
    pages: BTreeMap<u16, Page>,
}

impl Ledger {
    /// Adds the pages among a key's rows, unless it has newer copies of them.
    pub(crate) fn merge(&mut self, rows: &Rows) {
        for (slot, row) in rows.range(SLOTS_MAX..SHARED_SLOTS.start) {
            let page: Page = serde_json::from_str(&row.text()).unwrap_or_default();
            let known = self.pages.entry(*slot).or_default();
            if page.revision > known.revision {
                *known = page;
            }
        }
    }

    pub(crate) fn entries(&self) -> BTreeMap<Key, Told> {
        let entries = self.pages.values().flat_map(|page| page.keys.clone());
        entries
            .map(|(key, told)| (Key::from_store(key), told))
            .collect()
    }

    /// Replaces all entries, and returns the slots of the pages that have changed. An entry stays
    /// on its page.
    pub(crate) fn replace(&mut self, mut entries: BTreeMap<Key, Told>) -> Vec<u16> {
        let mut changed = BTreeSet::new();
        for (slot, page) in &mut self.pages {
            let mut take = |key: &String| entries.remove(&Key::from_store(key.clone()));
            let kept = page
                .keys
                .keys()
                .filter_map(|key| Some((key.clone(), take(key)?)));
            let kept = BTreeMap::from_iter(kept);
            if kept != page.keys {
                page.keys = kept;
                changed.insert(*slot);
            }
        }
        let mut slots = (SLOTS_MAX..SHARED_SLOTS.start).peekable();
        for (key, told) in entries {
            let is_full = |slot: &u16| {
                let page = self.pages.get(slot);
                page.is_some_and(|page| !page.has_room_for(key.as_str()))
            };
            while slots.next_if(is_full).is_some() {}
            let Some(&slot) = slots.peek() else { break };
            let page = self.pages.entry(slot).or_default();
            page.keys.insert(key.to_string(), told);
            changed.insert(slot);
        }
        for (_, page) in self
            .pages
            .iter_mut()
            .filter(|(slot, _)| changed.contains(slot))
        {
            page.revision = page.revision.saturating_add(1);
        }
        Vec::from_iter(changed)
    }

    /// Writes some pages into the rows of the ledger's key.
    pub(crate) fn write(&self, key: &Key, slots: &[u16], rows: &mut Rows, now: Now) {
        for slot in slots {
            let page = self.pages.get(slot).filter(|page| !page.keys.is_empty());
            match page.and_then(|page| serde_json::to_string(page).ok()) {
                Some(text) => rows.insert(*slot, Row::with_text(key, *slot, &text, now)),
                None => rows.remove(slot),
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_any_size_round_trip_and_change_only_their_page() {
        let (own, mut rows) = (Key::from_store("alert".into()), Rows::new());
        let told = Told {
            trouble: Some("HOST DIED".to_owned()),
            at: i64::MIN,
            missed: Some((i64::MIN, u64::MAX)),
        };
        let key = |number: usize| Key::from_store(format!("{number}{}", "\"".repeat(number % 252)));
        let mut entries = BTreeMap::from_iter((0..500).map(|number| (key(number), told.clone())));
        let mut save = |entries: &BTreeMap<Key, Told>| {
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
        entries.insert(key(7), Told::default());
        assert_eq!(save(&entries), (1, pages));
        assert_eq!(save(&BTreeMap::new()), (pages, 0));
    }
}
