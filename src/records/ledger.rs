//! What one receiver of `dblock alert` has been told, as pages of JSON with one row each. Each page
//! stands alone, so that a write which stops halfway loses nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use crate::lock::rules::Rows;
use crate::lock::{Key, LEDGER_SLOTS, Now};
use crate::system::moment::StoreTime;

/// The most characters that a page needs beside its entries.
const PAGE_OVERHEAD: usize = 110;

/// The characters that an entry may use beside its key: at most 110 without its story.
const ENTRY_OVERHEAD: usize = 260;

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
    #[serde(skip_serializing_if = "is_default")]
    pub story: Story,
}

/// What keeps a trouble that comes and goes from being told again and again. Version 0.2.1 drops it
/// from each page that it writes, so a receiver that shares it is told at least what that version tells.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Story {
    /// The diagnoses that have been told.
    #[serde(skip_serializing_if = "is_default")]
    pub told: Vec<String>,
    /// The one that was told last, if [`LedgerEntry::trouble`] has another name for it.
    #[serde(skip_serializing_if = "is_default")]
    pub heard: Option<String>,
    /// The diagnosis of a beginning or an end whose delivery was begun, and not confirmed.
    #[serde(skip_serializing_if = "is_default")]
    pub unconfirmed: Option<String>,
    /// Whether one of them has been told a second time.
    #[serde(rename = "returned", skip_serializing_if = "is_default")]
    pub has_returned: bool,
    /// Whether the present trouble was told with less than the severity of its kind: it is planned
    /// maintenance, or a mild case. Version 0.2.2 keeps this field, and takes both for maintenance.
    #[serde(rename = "planned", skip_serializing_if = "is_default")]
    pub is_downgraded: bool,
    /// When a host noticed that the store had lost a success, if the present trouble was told as that.
    /// It was a warning. Earlier versions take it for the usual trouble, and so do not tell it again.
    #[serde(rename = "restored", skip_serializing_if = "is_default")]
    pub restore_noticed: Option<StoreTime>,
    /// Whether the job has had a schedule during this story.
    #[serde(rename = "scheduled", skip_serializing_if = "is_default")]
    pub is_scheduled: bool,
    /// Since when no trouble has been seen.
    #[serde(rename = "calm", skip_serializing_if = "is_default")]
    pub calm_since: Option<StoreTime>,
    /// For how many milliseconds that has to last. It is 0 until trouble has come back.
    #[serde(rename = "needed", skip_serializing_if = "is_default")]
    pub calm_needed: u64,
}

impl LedgerEntry {
    /// Compares the parts that change only with a message.
    pub(crate) fn has_told_the_same_as(&self, other: &Self) -> bool {
        (&self.trouble, self.at, self.missed) == (&other.trouble, other.at, other.missed)
    }

    /// Returns the default, which is not stored, in place of an entry that says nothing.
    pub(crate) fn tidied(self) -> Self {
        if self.trouble.is_none() && self.missed.is_none() && is_default(&self.story) {
            Self::default()
        } else {
            self
        }
    }
}

impl Story {
    pub(crate) fn add(&mut self, diagnosis: &str) {
        if !self.told.iter().any(|told| told == diagnosis) {
            self.told.push(diagnosis.to_owned());
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct LedgerPage {
    /// Rises with each change, so that the newest of several copies can be chosen.
    revision: u64,
    keys: BTreeMap<String, LedgerEntry>,
}

impl LedgerPage {
    /// Returns whether one more key fits, and leaves the entries on the page room to grow.
    fn has_room_for(&self, key: &str) -> bool {
        let room_for = |key: &str| codec::encode(&key).chars().count() + ENTRY_OVERHEAD;
        let taken: usize = self.keys.keys().map(|key| room_for(key)).sum();
        PAGE_OVERHEAD + taken + room_for(key) <= ROW_CHARS
    }

    /// Makes this the next revision, and drops stories until it fits into a row. Version 0.2.1
    /// leaves no room for them.
    fn revise(&mut self) {
        self.revision = self.revision.saturating_add(1);
        while codec::encode(self).chars().count() > ROW_CHARS {
            let mut stories = self.keys.values_mut().map(|entry| &mut entry.story);
            let Some(story) = stories.rfind(|story| !is_default(&**story)) else {
                return;
            };
            *story = Story::default();
        }
    }
}

/// The pages of one receiver, by slot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ledger {
    pages: BTreeMap<u16, LedgerPage>,
}

impl Ledger {
    /// The beginning of the keys of all ledgers. A checksum of eight hexadecimal digits follows.
    pub(crate) const KEY_PREFIX: &str = "dblock-alert-";

    pub(crate) fn is_key(key: &Key) -> bool {
        let rest = key.as_str().strip_prefix(Self::KEY_PREFIX);
        rest.is_some_and(|id| id.len() == 8 && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
    }

    /// Returns what stands for a receiver in the records of a job.
    pub(crate) fn checksum(receiver: &Key) -> u32 {
        crc32fast::hash(receiver.as_str().as_bytes())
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
        // Version 0.2.1 deletes a page that has become empty. A server that was away still has it.
        for (slot, page) in &mut ledger.pages {
            let present = copies.iter().filter(|rows| rows.contains_key(slot)).count();
            if present * 2 < copies.len() {
                page.keys.clear();
                page.revise();
            }
        }
        ledger
    }

    /// Returns the slots of the pages that one of the copies lacks, or has an older revision of.
    pub(crate) fn outdated_in(&self, copies: &[Rows]) -> BTreeSet<u16> {
        let is_outdated = |slot: &u16| {
            copies.iter().any(|rows| {
                let copy = rows.get(slot).map(codec::decode_row::<LedgerPage>);
                copy.unwrap_or_default().revision < self.pages[slot].revision
            })
        };
        self.pages.keys().copied().filter(is_outdated).collect()
    }

    pub(crate) fn entries(&self) -> BTreeMap<Key, LedgerEntry> {
        let entries = self.pages.values().flat_map(|page| page.keys.clone());
        entries
            .map(|(key, entry)| (Key::from_store(key), entry))
            .collect()
    }

    /// Sets the entries of some keys, and returns the slots of the pages that have changed. An entry
    /// stays on its page, and the default removes it.
    pub(crate) fn update<'a>(
        &mut self,
        entries: impl IntoIterator<Item = (&'a Key, &'a LedgerEntry)>,
    ) -> BTreeSet<u16> {
        let mut before = BTreeMap::new();
        for (key, entry) in entries {
            let Some(slot) = self.slot_for(key.as_str(), entry) else {
                continue;
            };
            let page = self.pages.entry(slot).or_default();
            before.entry(slot).or_insert_with(|| page.clone());
            if is_default(entry) {
                page.keys.remove(key.as_str());
            } else {
                page.keys.insert(key.to_string(), entry.clone());
            }
        }
        let mut changed = BTreeSet::new();
        for (slot, before) in before {
            let page = self.pages.entry(slot).or_default();
            page.revise();
            if page.keys == before.keys {
                *page = before;
            } else {
                changed.insert(slot);
            }
        }
        changed
    }

    /// Returns the page that has a key, or else the first with room for its entry.
    fn slot_for(&self, key: &str, entry: &LedgerEntry) -> Option<u16> {
        let mut pages = self.pages.iter();
        if let Some((slot, _)) = pages.find(|(_, page)| page.keys.contains_key(key)) {
            return Some(*slot);
        }
        if is_default(entry) {
            return None;
        }
        LEDGER_SLOTS.into_iter().find(|slot| {
            let page = self.pages.get(slot);
            page.is_none_or(|page| page.keys.is_empty() || page.has_room_for(key))
        })
    }

    /// Returns the slot of the first page, and adds an empty one if there is none.
    pub(crate) fn ensure_first_page(&mut self) -> u16 {
        let slot = LEDGER_SLOTS.start;
        self.pages.entry(slot).or_default();
        slot
    }

    /// Writes some pages into the rows of the ledger's key. A page stays even if it is empty:
    /// without its revision, an old copy on a server that was away would count as the newest.
    pub(crate) fn write(&self, key: &Key, slots: &[u16], rows: &mut Rows, now: Now) {
        for slot in slots {
            if let Some(page) = self.pages.get(slot) {
                rows.insert(
                    *slot,
                    codec::json_row(key, *slot, &codec::encode(page), now),
                );
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            story: Story {
                told: vec!["HOST DIED".to_owned(), "MISSED".to_owned()],
                has_returned: true,
                is_scheduled: true,
                calm_since: Some(day(20_000)),
                calm_needed: 43_200_000,
                ..Story::default()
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
    fn a_full_page_of_an_earlier_version_gives_up_stories_and_nothing_else() {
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
            entry.story.told = vec!["NOT TRIED".to_owned(); 12];
        }
        save(copies, 1, &entries);
        let stored = Vec::from_iter(Ledger::read(copies).entries().into_values());
        assert_eq!(stored.len(), 7);
        assert_eq!(stored[0].story.told.len(), 12);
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
        assert_eq!(ledger.outdated_in(copies), BTreeSet::from([1000]));
    }

    #[test]
    fn neither_does_one_that_has_missed_the_deletion_of_a_page() {
        let copies = &mut [Rows::new(), Rows::new(), Rows::new()];
        save(copies, 1, &BTreeMap::from([(key("job"), failing(day(1)))]));
        let ledger = Ledger::read(copies);
        assert_eq!(ledger.entries(), BTreeMap::new());
        assert_eq!(ledger.outdated_in(copies), BTreeSet::from([1000]));
    }
}
