//! Cells as etcd's keys and values.
//!
//! | key | value |
//! |---|---|
//! | `dblock/KEY\0live:SLOT` | how long its lease of etcd lasts, in seconds |
//! | `dblock/KEY\0slot:SLOT`, `dblock/KEY\0waiter:ID` | the cell's mark, the moments when it was made and renewed, its text |
//!
//! No key of dblock contains a zero byte, so that names sort like keys.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::de::{Deserialize, Deserializer, Error};
use serde_json::{Value, json};

use crate::lock::Key;
use crate::store::WAITER_FORGOTTEN;
use crate::store::cells::{Cell, Name, Seen};

const PREFIX: &str = "dblock/";

/// A key and its value, as etcd shows them.
#[derive(Clone, Debug, Default, serde::Deserialize)]
#[serde(default)]
pub(super) struct Pair {
    #[serde(deserialize_with = "bytes")]
    pub(super) key: Vec<u8>,
    #[serde(deserialize_with = "bytes")]
    value: Vec<u8>,
    #[serde(deserialize_with = "number")]
    pub(super) mod_revision: u64,
    #[serde(deserialize_with = "number")]
    lease: i64,
}

/// Reads bytes in base64.
fn bytes<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
    let text = String::deserialize(from)?;
    BASE64_STANDARD.decode(text).map_err(D::Error::custom)
}

/// Reads a number of 64 bits, which JSON holds as a text.
pub(super) fn number<'de, D, T>(from: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: FromStr<Err: Display>,
{
    let text = String::deserialize(from)?;
    text.parse().map_err(D::Error::custom)
}

/// Returns bytes in the form in which etcd expects keys and values.
pub(super) fn encoded(bytes: impl AsRef<[u8]>) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// Returns the etcd key of a cell.
pub(super) fn of_cell(key: &Key, name: &Name) -> String {
    format!("{PREFIX}{key}\0{name}")
}

/// Returns the etcd key that exists as long as the lease of a slot.
pub(super) fn of_lease(key: &Key, slot: u16) -> String {
    format!("{PREFIX}{key}\0live:{slot}")
}

/// Returns what asks for everything of a key.
pub(super) fn all_of(key: &Key) -> Value {
    range(&format!("{PREFIX}{key}\0"), &after(key))
}

/// Returns what asks for the keys after this one.
pub(super) fn all_after(key: Option<&Key>) -> Value {
    let begin = key.map_or_else(|| PREFIX.to_owned(), after);
    // The next character after the slash.
    range(&begin, "dblock0")
}

/// Returns what asks for the keys of the slots and their leases.
pub(super) fn slots_of(key: &Key) -> Value {
    range(
        &format!("{PREFIX}{key}\0live:"),
        &format!("{PREFIX}{key}\0slot;"),
    )
}

/// Returns the place behind everything of a key.
fn after(key: &Key) -> String {
    format!("{PREFIX}{key}\u{1}")
}

fn range(begin: &str, end: &str) -> Value {
    json!({"key": encoded(begin), "range_end": encoded(end)})
}

/// A lease of etcd.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lease {
    pub(super) id: i64,
    /// How long it lasts after each renewal, in seconds, as it was asked for.
    pub(super) seconds: u64,
}

/// A key as etcd has last shown it.
#[derive(Clone, Debug)]
pub(super) struct Known {
    pub(super) seen: Seen,
    /// Which state of the server this was.
    pub(super) revision: u64,
    leases: Vec<(Name, Lease)>,
    values: Vec<(Name, Vec<u8>)>,
}

impl Known {
    /// Returns a key without cells.
    pub(super) fn new(key: Key, now: i64, revision: u64) -> Self {
        let seen = Seen {
            key,
            now,
            // Only a restored snapshot loses what was confirmed, and nothing shows that.
            closed: Duration::ZERO,
            cells: Vec::new(),
        };
        Self {
            seen,
            revision,
            leases: Vec::new(),
            values: Vec::new(),
        }
    }

    /// Returns the keys that these pairs belong to. The pairs are in the order of their keys.
    pub(super) fn read(pairs: &[Pair], now: i64, revision: u64) -> Vec<Self> {
        let mut all: Vec<Self> = Vec::new();
        for pair in pairs {
            let parts = str::from_utf8(&pair.key).unwrap_or_default();
            let parts = parts.strip_prefix(PREFIX);
            // Something else may have keys that begin alike.
            let Some((key, part)) = parts.and_then(|parts| parts.split_once('\0')) else {
                continue;
            };
            if all.last().is_none_or(|last| last.seen.key.as_str() != key) {
                all.push(Self::new(Key::from_store(key.to_owned()), now, revision));
            }
            if let Some(last) = all.last_mut() {
                last.add(part, pair);
            }
        }
        all
    }

    fn add(&mut self, part: &str, pair: &Pair) {
        let lease = |seconds| Lease {
            id: pair.lease,
            seconds,
        };
        // These come before the slots.
        if let Some(slot) = part.strip_prefix("live:") {
            if let Ok(slot) = slot.parse()
                && pair.lease != 0
            {
                let seconds = str::from_utf8(&pair.value).unwrap_or_default();
                let seconds = seconds.parse().unwrap_or(0);
                self.leases.push((Name::Slot(slot), lease(seconds)));
            }
            return;
        }
        let Ok(name) = part.parse::<Name>() else {
            return;
        };
        if let Name::Waiter(_) = name {
            let seconds = WAITER_FORGOTTEN.as_secs();
            self.leases.push((name.clone(), lease(seconds)));
        }
        let live = self.lease(&name).is_some();
        self.values.push((name.clone(), pair.value.clone()));
        self.seen.cells.push(cell(name, pair, live));
    }

    /// Returns the lease on which a cell hangs.
    pub(super) fn lease(&self, name: &Name) -> Option<Lease> {
        let mut leases = self.leases.iter();
        leases
            .find(|(of, _)| of == name)
            .map(|(_, lease)| lease)
            .copied()
    }

    /// Returns a cell as etcd stores it.
    pub(super) fn stored(&self, name: &Name) -> Option<&[u8]> {
        let found = self.values.iter().find(|(of, _)| of == name);
        found.map(|(_, value)| &value[..])
    }

    /// Returns the cell with this name.
    pub(super) fn cell(&self, name: &Name) -> Option<&Cell> {
        self.seen.cells.iter().find(|cell| cell.name == *name)
    }
}

/// Returns the value of a cell. The mark is 0 for a new one, because only etcd knows it.
pub(super) fn value(mark: u64, made_at: i64, renewed_at: i64, text: &str) -> String {
    format!("{mark} {made_at} {renewed_at} {text}")
}

/// Reverses [`value`]. What another program wrote is a cell whose text means nothing.
fn cell(name: Name, pair: &Pair, live: bool) -> Cell {
    let value = String::from_utf8_lossy(&pair.value);
    let mut parts = value.splitn(4, ' ');
    let mut next = || parts.next().unwrap_or_default();
    let mark = next().parse().unwrap_or(0);
    Cell {
        name,
        mark: match mark {
            0 => pair.mod_revision,
            mark => mark,
        },
        version: pair.mod_revision,
        made_at: next().parse().unwrap_or(0),
        renewed_at: next().parse().unwrap_or(0),
        text: next().to_owned(),
        live,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(key: &str, value: &str, lease: i64) -> Pair {
        let text = json!({
            "key": encoded(key),
            "value": encoded(value),
            "mod_revision": "9007199254740993",
            "lease": lease.to_string(),
        });
        serde_json::from_value(text).expect("a pair")
    }

    #[test]
    fn keys_are_read_from_pairs() {
        let pairs = [
            pair("dblock/a\0live:0", "30", 7),
            pair("dblock/a\0slot:0", &value(5, 100, 200, "{a b}"), 0),
            pair("dblock/a\0waiter:x", &value(0, 100, 200, ""), 8),
            pair("dblock/b\0live:0", "30", 0),
            pair("dblock/b\0slot:0", "hello", 0),
            pair("dblock/config", "of another program", 0),
        ];
        let all = Known::read(&pairs, 300, 9);
        let [a, b] = &all[..] else {
            panic!("{all:?}");
        };
        let [slot, waiter] = &a.seen.cells[..] else {
            panic!("{a:?}");
        };
        assert_eq!((slot.mark, slot.made_at, slot.renewed_at), (5, 100, 200));
        assert_eq!((slot.text.as_str(), slot.live), ("{a b}", true));
        assert_eq!(waiter.mark, 9_007_199_254_740_993);
        let lease = Lease { id: 7, seconds: 30 };
        assert_eq!(a.lease(&Name::Slot(0)), Some(lease));
        assert_eq!(a.lease(&waiter.name).map(|lease| lease.id), Some(8));
        // A key without a lease would live for ever.
        let strange = &b.seen.cells[0];
        assert!(!strange.live && strange.text.is_empty());
    }

    #[test]
    fn each_key_has_a_range_of_its_own() {
        let bytes = |part: &Value| {
            let text = part.as_str().expect("a text");
            BASE64_STANDARD.decode(text).expect("base64")
        };
        let [key, longer] = ["a", "a b"].map(|text| Key::new(text).expect("a key"));
        let all = all_of(&key);
        let range = bytes(&all["key"])..bytes(&all["range_end"]);
        for part in [of_lease(&key, 0), of_cell(&key, &Name::Slot(7))] {
            assert!(range.contains(&part.clone().into_bytes()));
            let slots = slots_of(&key);
            let slots = bytes(&slots["key"])..bytes(&slots["range_end"]);
            assert!(slots.contains(&part.into_bytes()));
        }
        assert!(!range.contains(&of_lease(&longer, 0).into_bytes()));
        let rest = all_after(Some(&key));
        assert!(bytes(&rest["key"]) < of_lease(&longer, 0).into_bytes());
    }
}
