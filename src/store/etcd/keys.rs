//! Cells as etcd's keys and values.
//!
//! | key | value |
//! |---|---|
//! | `dblock/KEY\0live:SLOT` | how long its etcd lease lasts, in seconds |
//! | `dblock/KEY\0slot:SLOT`, `dblock/KEY\0waiter:ID` | the cell's mark, the moments when it was made and renewed, its text |
//!
//! A dblock key never contains a zero byte, so the etcd keys sort in the order of dblock's keys.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::json::{KeyValue, encode_base64};
use crate::lock::Key;
use crate::store::WAITER_FORGOTTEN;
use crate::store::kv::{Cell, CellName, Countdown, Snapshot};

pub(super) const PREFIX: &str = "dblock/";

/// Returns the etcd key of a cell.
pub(super) fn cell_key(key: &Key, name: &CellName) -> String {
    format!("{PREFIX}{key}\0{name}")
}

/// Returns the etcd key that exists as long as the lease of a slot.
pub(super) fn lease_key(key: &Key, slot: u16) -> String {
    format!("{PREFIX}{key}\0live:{slot}")
}

/// Returns the range of everything under a key.
pub(super) fn key_range(key: &Key) -> Value {
    range(&format!("{PREFIX}{key}\0"), &position_after(key))
}

/// Returns the range of the keys after this one.
pub(super) fn range_after(key: Option<&Key>) -> Value {
    let begin = key.map_or_else(|| PREFIX.to_owned(), position_after);
    // `0` follows `/` in ASCII, so the range ends after the last key under `dblock/`.
    range(&begin, "dblock0")
}

/// Returns the range of the slots and their leases.
pub(super) fn slots_range(key: &Key) -> Value {
    let start = format!("{PREFIX}{key}\0");
    range(&format!("{start}live:"), &format!("{start}slot;"))
}

/// Returns the range of the waiters up to the one with this mark. A waiter's mark is the revision
/// that created its key.
pub(super) fn waiters_range(key: &Key, last_mark: u64) -> Value {
    let start = format!("{PREFIX}{key}\0");
    let mut waiters = range(&format!("{start}waiter:"), &format!("{start}waiter;"));
    waiters["max_create_revision"] = json!(last_mark.to_string());
    waiters
}

/// Returns the position after everything under a key.
fn position_after(key: &Key) -> String {
    format!("{PREFIX}{key}\u{1}")
}

fn range(begin: &str, end: &str) -> Value {
    json!({"key": encode_base64(begin), "range_end": encode_base64(end)})
}

/// Groups sorted pairs into one snapshot per key. No key is ever [closed](Snapshot::closed): etcd
/// loses confirmed writes only when a backup is restored, which cannot be detected.
pub(super) fn parse_snapshots(pairs: &[KeyValue], now: i64) -> Vec<Snapshot> {
    let mut keys: BTreeMap<&str, Vec<Cell>> = BTreeMap::new();
    let mut timers = BTreeMap::new();
    for pair in pairs {
        // Another program may use the same prefix.
        let Some((key, part)) = split_key_and_cell(&pair.key) else {
            continue;
        };

        let cells = keys.entry(key).or_default();
        let id = pair.lease;
        if let Ok(name) = part.parse() {
            let timer = match name {
                // `live:` sorts before `slot:`.
                CellName::Slot(slot) => timers.remove(&(key, slot)),
                CellName::Waiter(_) => Some(Countdown {
                    id,
                    seconds: WAITER_FORGOTTEN.as_secs(),
                }),
            };
            cells.push(decode_cell(name, pair, timer));
        } else if let Some(Ok(slot)) = part.strip_prefix("live:").map(str::parse)
            && id != 0
        {
            let seconds = String::from_utf8_lossy(&pair.value).parse().unwrap_or(0);
            timers.insert((key, slot), Countdown { id, seconds });
        }
    }

    keys.into_iter()
        .map(|(key, cells)| Snapshot::new(Key::from_store(key.to_owned()), now, cells))
        .collect()
}

/// Splits `dblock/nightly\0slot:0` into `nightly` and `slot:0`.
fn split_key_and_cell(etcd_key: &[u8]) -> Option<(&str, &str)> {
    str::from_utf8(etcd_key)
        .ok()?
        .strip_prefix(PREFIX)?
        .split_once('\0')
}

/// Returns the value of a cell. A new cell is written with the mark 0, because its real mark is the
/// revision that etcd assigns to the write.
pub(super) fn encode_cell(mark: u64, made_at: i64, renewed_at: i64, text: &str) -> String {
    format!("{mark} {made_at} {renewed_at} {text}")
}

/// Reverses [`encode_cell`]. Another program's value becomes a cell with meaningless text.
fn decode_cell(name: CellName, pair: &KeyValue, timer: Option<Countdown>) -> Cell {
    let value = String::from_utf8_lossy(&pair.value);
    let mut parts = value.splitn(4, ' ');
    let mut next = || parts.next().unwrap_or_default();
    let mark = next().parse().unwrap_or(0);
    let made_at = next().parse().unwrap_or(0);
    let renewed_at = next().parse().unwrap_or(0);
    let text = next().to_owned();

    Cell {
        name,
        mark: if mark == 0 { pair.mod_revision } else { mark },
        version: pair.mod_revision,
        made_at,
        renewed_at,
        text,
        timer,
        stored: pair.value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::prelude::BASE64_STANDARD;

    use super::*;

    fn pair(key: &str, value: &str, lease: i64) -> KeyValue {
        let text = json!({
            "key": encode_base64(key),
            "value": encode_base64(value),
            "mod_revision": "9007199254740993",
            "lease": lease.to_string(),
        });
        serde_json::from_value(text).expect("a pair")
    }

    #[test]
    fn keys_are_read_from_pairs() {
        let pairs = [
            pair("dblock/a\0live:0", "30", 7),
            pair("dblock/a\0slot:0", &encode_cell(5, 100, 200, "{a b}"), 0),
            pair("dblock/a\0waiter:x", &encode_cell(0, 100, 200, ""), 8),
            pair("dblock/b\0live:0", "30", 0),
            pair("dblock/b\0slot:0", "hello", 0),
            pair("dblock/config", "of another program", 0),
        ];
        let all = parse_snapshots(&pairs, 300);
        let [a, b] = &all[..] else {
            panic!("{all:?}");
        };
        let [slot, waiter] = &a.cells[..] else {
            panic!("{a:?}");
        };
        assert_eq!((slot.mark, slot.made_at, slot.renewed_at), (5, 100, 200));
        assert_eq!((slot.text.as_str(), slot.timer.is_some()), ("{a b}", true));
        assert_eq!(waiter.mark, 9_007_199_254_740_993);
        let lease = Countdown { id: 7, seconds: 30 };
        assert_eq!(slot.timer, Some(lease));
        assert_eq!(waiter.timer.map(|lease| lease.id), Some(8));
        // A key without a lease would live for ever.
        let strange = &b.cells[0];
        assert!(strange.timer.is_none() && strange.text.is_empty());
    }

    #[test]
    fn each_key_has_a_range_of_its_own() {
        let bytes = |part: &Value| {
            let text = part.as_str().expect("a text");
            BASE64_STANDARD.decode(text).expect("base64")
        };
        let [key, longer] = ["a", "a b"].map(|text| Key::new(text).expect("a key"));
        let all = key_range(&key);
        let range = bytes(&all["key"])..bytes(&all["range_end"]);
        for part in [lease_key(&key, 0), cell_key(&key, &CellName::Slot(7))] {
            assert!(range.contains(&part.clone().into_bytes()));
            let slots = slots_range(&key);
            let slots = bytes(&slots["key"])..bytes(&slots["range_end"]);
            assert!(slots.contains(&part.into_bytes()));
        }
        assert!(!range.contains(&lease_key(&longer, 0).into_bytes()));
        let rest = range_after(Some(&key));
        assert!(bytes(&rest["key"]) < lease_key(&longer, 0).into_bytes());
    }
}
