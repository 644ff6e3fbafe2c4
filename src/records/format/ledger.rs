//! What was sent to one recipient of `dblock alert`, as pages of JSON with one row each. Each page
//! stands alone, so that a write which stops halfway loses nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, Record, is_default};
use crate::lock::rules::Rows;
use crate::lock::{Key, LEDGER_SLOTS, Now};
use crate::records::ledger_entry::LedgerEntry;

/// The most characters that a page needs beside its entries.
const PAGE_OVERHEAD: usize = 110;

/// The characters that an entry may use beside its key: at most 135 without its details.
const ENTRY_OVERHEAD: usize = 285;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct LedgerPage {
    /// Rises with each change, so that the newest of several copies can be chosen.
    revision: u64,
    keys: BTreeMap<String, LedgerEntry>,
}

impl LedgerPage {
    /// Returns how many characters are left for more keys, with room for the entries to grow. An empty
    /// page takes any key.
    fn free_chars(&self) -> usize {
        if self.keys.is_empty() {
            return usize::MAX;
        }
        let taken: usize = self
            .keys
            .keys()
            .map(|key| Self::chars_reserved_for(key))
            .sum();
        ROW_CHARS.saturating_sub(PAGE_OVERHEAD + taken)
    }

    /// Returns how many characters a page reserves for a key and its entry.
    fn chars_reserved_for(key: &str) -> usize {
        codec::encode(&key).chars().count() + ENTRY_OVERHEAD
    }

    fn bump_revision_and_fit(&mut self) {
        self.revision = self.revision.saturating_add(1);
        self.fit();
    }
}

impl Record for LedgerPage {
    /// A page stored by version 0.2.1 has no room for details.
    fn drop_least_important(&mut self) -> bool {
        let mut entries = self.keys.values_mut();
        let last_with_details = entries.rfind(|entry| !is_default(&entry.details));
        last_with_details.map(LedgerEntry::forget_details).is_some()
    }
}

/// The pages of one recipient, by slot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ledger {
    pages: BTreeMap<u16, LedgerPage>,
    /// Built at the first change.
    index: Option<PageIndex>,
}

impl PartialEq for Ledger {
    fn eq(&self, other: &Self) -> bool {
        self.pages == other.pages
    }
}

impl Eq for Ledger {}

/// Where each key is and where there is room, so that thousands of keys need not each search all pages.
#[derive(Clone, Debug, Default)]
struct PageIndex {
    slots_by_key: BTreeMap<String, BTreeSet<u16>>,
    slots_by_room: BTreeMap<usize, BTreeSet<u16>>,
    /// Each slot below this one has a page.
    first_unused: u16,
}

impl PageIndex {
    fn from_pages(pages: &BTreeMap<u16, LedgerPage>) -> Self {
        let mut index = Self {
            first_unused: LEDGER_SLOTS.start,
            ..Self::default()
        };
        for (&slot, page) in pages {
            index.add(slot, page);
        }
        index
    }

    fn add(&mut self, slot: u16, page: &LedgerPage) {
        for key in page.keys.keys() {
            self.slots_by_key
                .entry(key.clone())
                .or_default()
                .insert(slot);
        }
        self.slots_by_room
            .entry(page.free_chars())
            .or_default()
            .insert(slot);
    }

    fn remove(&mut self, slot: u16, page: &LedgerPage) {
        for key in page.keys.keys() {
            self.slots_by_key
                .entry(key.clone())
                .or_default()
                .remove(&slot);
        }
        self.slots_by_room
            .entry(page.free_chars())
            .or_default()
            .remove(&slot);
    }

    /// Returns the page that has a key, or else the first with room for its entry.
    fn slot_for(
        &mut self,
        key: &str,
        entry: &LedgerEntry,
        pages: &BTreeMap<u16, LedgerPage>,
    ) -> Option<u16> {
        if let Some(&slot) = self.slots_by_key.get(key).and_then(BTreeSet::first) {
            return Some(slot);
        }
        if is_default(entry) {
            return None;
        }

        while pages.contains_key(&self.first_unused) {
            self.first_unused += 1;
        }
        let slot = self
            .slots_by_room
            .range(LedgerPage::chars_reserved_for(key)..)
            .filter_map(|(_, slots)| slots.first().copied())
            .fold(self.first_unused, u16::min);
        LEDGER_SLOTS.contains(&slot).then_some(slot)
    }
}

impl Ledger {
    /// The beginning of the keys of all ledgers. A checksum of eight hexadecimal digits follows.
    pub(crate) const KEY_PREFIX: &str = "dblock-alert-";

    pub(crate) fn is_key(key: &Key) -> bool {
        key.as_str()
            .strip_prefix(Self::KEY_PREFIX)
            .is_some_and(|id| id.len() == 8 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
    }

    /// Returns the checksum by which a job's records refer to a recipient.
    pub(crate) fn recipient_checksum(recipient: &Key) -> u32 {
        crc32fast::hash(recipient.as_str().as_bytes())
    }

    /// Reads the newest copy of each page. There are several on a quorum of servers.
    pub(crate) fn read(copies: &[Rows]) -> Self {
        let mut ledger = Self::default();
        for (slot, row) in copies.iter().flat_map(|rows| rows.range(LEDGER_SLOTS)) {
            let page: LedgerPage = codec::decode_row(row);
            let known = ledger.pages.entry(*slot).or_default();
            if page.revision > known.revision {
                *known = page;
            }
        }

        // Version 0.2.1 deletes a page that has become empty. A server that was unavailable still has it.
        for (slot, page) in &mut ledger.pages {
            let present = copies.iter().filter(|rows| rows.contains_key(slot)).count();
            if present * 2 < copies.len() {
                page.keys.clear();
                page.bump_revision_and_fit();
            }
        }
        ledger
    }

    /// Returns the slots of the pages that one of the copies lacks, or has an older revision of.
    pub(crate) fn outdated_slots(&self, copies: &[Rows]) -> BTreeSet<u16> {
        let mut outdated = BTreeSet::new();
        for (&slot, page) in &self.pages {
            if copies
                .iter()
                .any(|rows| stored_revision(rows, slot) < page.revision)
            {
                outdated.insert(slot);
            }
        }
        outdated
    }

    pub(crate) fn entries(&self) -> BTreeMap<Key, LedgerEntry> {
        self.pages
            .values()
            .flat_map(|page| page.keys.clone())
            .map(|(key, entry)| (Key::from_store(key), entry))
            .collect()
    }

    /// Sets the entries of some keys, and returns the slots of the pages that have changed. An entry
    /// stays on its page, and the default removes it.
    pub(crate) fn update<'a>(
        &mut self,
        entries: impl IntoIterator<Item = (&'a Key, &'a LedgerEntry)>,
    ) -> BTreeSet<u16> {
        let index = self
            .index
            .get_or_insert_with(|| PageIndex::from_pages(&self.pages));
        let mut old_pages = BTreeMap::new();
        for (key, entry) in entries {
            let Some(slot) = index.slot_for(key.as_str(), entry, &self.pages) else {
                continue;
            };
            let page = self.pages.entry(slot).or_default();
            old_pages.entry(slot).or_insert_with(|| page.clone());

            index.remove(slot, page);
            if is_default(entry) {
                page.keys.remove(key.as_str());
            } else {
                page.keys.insert(key.to_string(), entry.clone());
            }
            index.add(slot, page);
        }

        let mut changed = BTreeSet::new();
        for (slot, old_page) in old_pages {
            let page = self.pages.entry(slot).or_default();
            page.bump_revision_and_fit();
            if page.keys == old_page.keys {
                *page = old_page;
            } else {
                changed.insert(slot);
            }
        }
        changed
    }

    /// Returns the slot of the first page, and adds an empty one if there is none.
    pub(crate) fn ensure_first_page(&mut self) -> u16 {
        let slot = LEDGER_SLOTS.start;
        self.pages.entry(slot).or_default();
        self.index = None;
        slot
    }

    /// Writes some pages into the rows of the ledger's key. A page stays even if it is empty:
    /// without its revision, an old copy on a server that was unavailable would count as the newest.
    pub(crate) fn write(&self, key: &Key, slots: &[u16], rows: &mut Rows, now: Now) {
        for slot in slots {
            if let Some(page) = self.pages.get(slot) {
                let row = codec::json_row(key, *slot, &codec::encode(page), now);
                rows.insert(*slot, row);
            }
        }
    }
}

/// Returns the revision of the page in `slot`, or 0 if there is none.
fn stored_revision(rows: &Rows, slot: u16) -> u64 {
    match rows.get(&slot) {
        Some(row) => codec::decode_row::<LedgerPage>(row).revision,
        None => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::ledger_entry::Details;
    use crate::system::moment::StoreTime;

    fn key(name: &str) -> Key {
        Key::from_store(name.into())
    }

    fn day(number: i64) -> StoreTime {
        StoreTime::from_unix_millis(number * 86_400_000)
    }

    fn failing(at: StoreTime) -> LedgerEntry {
        LedgerEntry {
            trouble: Some("FAILING".to_owned()),
            at,
            ..LedgerEntry::default()
        }
    }

    /// Stores entries in the first `reached` copies, and returns how many pages have changed.
    fn save(copies: &mut [Rows], reached: usize, entries: &BTreeMap<Key, LedgerEntry>) -> usize {
        let mut ledger = Ledger::read(&copies[..reached]);
        let changed = Vec::from_iter(ledger.update(entries));
        for rows in &mut copies[..reached] {
            ledger.write(&key("alert"), &changed, rows, Now::default());
        }
        changed.len()
    }

    #[test]
    fn entries_of_any_size_round_trip_and_change_only_their_page() {
        let largest = LedgerEntry {
            trouble: Some("HOST DIED".to_owned()),
            at: StoreTime::from_unix_millis(i64::MIN),
            missed: Some((StoreTime::from_unix_millis(i64::MIN), u64::MAX)),
            unserved: Some(day(20_000)),
            details: Details {
                kinds_sent: vec!["HOST DIED".to_owned(), "MISSED".to_owned()],
                has_repeated_a_kind: true,
                had_schedule: true,
                stable_since: Some(day(20_000)),
                stable_millis_needed: 43_200_000,
                ..Details::default()
            },
        };
        let key = |number: usize| key(&format!("{number}{}", "\"".repeat(number % 252)));
        let mut entries =
            BTreeMap::from_iter((0..500).map(|number| (key(number), largest.clone())));
        let copies = &mut [Rows::new()];
        assert_eq!(save(copies, 1, &entries), copies[0].len());
        assert_eq!(save(copies, 1, &entries), 0);
        entries.insert(key(7), failing(day(1)));
        assert_eq!(save(copies, 1, &entries), 1);
        assert_eq!(Ledger::read(copies).entries(), entries);
    }

    #[test]
    fn a_full_page_of_an_earlier_version_drops_only_details_to_fit() {
        let names = (0..7).map(|number| format!("job-{number}"));
        let page = LedgerPage {
            revision: 1,
            keys: names.map(|name| (name, failing(day(1)))).collect(),
        };
        let row = codec::json_row(&key("alert"), 1000, &codec::encode(&page), Now::default());
        let copies = &mut [Rows::from([(1000, row)])];
        let mut entries = Ledger::read(copies).entries();
        for entry in entries.values_mut() {
            entry.at = day(2);
            entry.details.kinds_sent = vec!["NOT TRIED".to_owned(); 12];
        }
        save(copies, 1, &entries);
        let stored = Vec::from_iter(Ledger::read(copies).entries().into_values());
        assert_eq!(stored.len(), 7);
        assert_eq!(stored[0].details.kinds_sent.len(), 12);
        assert_eq!(stored[6], failing(day(2)));
    }

    #[test]
    fn a_server_that_has_missed_a_recovery_does_not_bring_the_trouble_back() {
        let copies = &mut [Rows::new(), Rows::new(), Rows::new()];
        save(copies, 3, &BTreeMap::from([(key("job"), failing(day(1)))]));
        save(
            copies,
            2,
            &BTreeMap::from([(key("job"), LedgerEntry::default())]),
        );
        let ledger = Ledger::read(copies);
        assert_eq!(ledger.entries(), BTreeMap::new());
        assert_eq!(ledger.outdated_slots(copies), BTreeSet::from([1000]));
    }

    #[test]
    fn a_server_that_has_missed_the_deletion_of_a_page_does_not_bring_the_trouble_back() {
        let copies = &mut [Rows::new(), Rows::new(), Rows::new()];
        save(copies, 1, &BTreeMap::from([(key("job"), failing(day(1)))]));
        let ledger = Ledger::read(copies);
        assert_eq!(ledger.entries(), BTreeMap::new());
        assert_eq!(ledger.outdated_slots(copies), BTreeSet::from([1000]));
    }

    #[test]
    fn stored_fake_flapping_is_removed() {
        let text = r#"{"trouble":"FAILING","at":86400000,"story":{"needed":46800000}}"#;
        let mut entry: LedgerEntry = codec::decode(text);
        entry.begin_or_keep_stable_time(day(2));
        entry.undo_keep_open_for_old_versions();
        assert_eq!(entry, failing(day(1)));
    }
}
