//! What a waiter waits for. Pure.
//!
//! The first waiter watches the slots, and each other one only the waiter ahead of it, so
//! that a release wakes one of them.

use serde::Deserialize;
use serde_json::{Value, json};

use super::keys::{self, Known, Pair, encoded, number};
use crate::lock::Owner;
use crate::store::cells::Name;

/// Returns the request for everything that concerns a waiter and happened after a
/// revision.
pub(super) fn request(known: &Known, waiter: &Owner, after: u64) -> Value {
    let key = &known.seen.key;
    let own = known.cell(&Name::Waiter(waiter.clone()));
    let own = own.map_or(u64::MAX, |cell| cell.mark);
    let cells = known.seen.cells.iter();
    let ahead = cells.filter(|cell| matches!(cell.name, Name::Waiter(_)) && cell.mark < own);
    let mut create = match ahead.max_by_key(|cell| cell.mark) {
        Some(ahead) => json!({"key": encoded(keys::of_cell(key, &ahead.name))}),
        None => keys::slots_of(key),
    };
    create["start_revision"] = Value::String((after + 1).to_string());
    json!({"create_request": create})
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Message {
    result: Watched,
    error: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Watched {
    events: Vec<Event>,
    canceled: bool,
    /// Not 0 if the server does not know any more what has happened.
    #[serde(deserialize_with = "number")]
    compact_revision: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    kv: Pair,
}

impl Event {
    fn deletes(&self) -> bool {
        self.kind == "DELETE"
    }

    fn is_of(&self, part: &str) -> bool {
        String::from_utf8_lossy(&self.kv.key).contains(part)
    }
}

/// Returns whether a waiter should look again. A holder that renews its lease, which
/// writes both of its keys at once, wakes nobody. `None` if the watch has failed.
pub(super) fn wakes(line: &[u8]) -> Option<bool> {
    let message: Message = serde_json::from_slice(line).ok()?;
    let watched = message.result;
    if message.error.is_some() || watched.canceled && watched.compact_revision == 0 {
        return None;
    }
    let events = &watched.events;
    let renews = |event: &Event| {
        let renewed = |other: &Event| {
            other.is_of("\0live:") && other.kv.mod_revision == event.kv.mod_revision
        };
        events.iter().any(renewed)
    };
    let wakes = |event: &Event| event.deletes() || event.is_of("\0slot:") && !renews(event);
    Some(watched.canceled || events.iter().any(wakes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(kind: &str, key: &str, revision: u64) -> Value {
        let kv = json!({"key": encoded(key), "mod_revision": revision.to_string()});
        json!({"type": kind, "kv": kv})
    }

    fn wakes(events: &[Value]) -> bool {
        let line = json!({"result": {"events": events}});
        super::wakes(line.to_string().as_bytes()).expect("a message")
    }

    #[test]
    fn only_what_may_free_the_key_wakes() {
        let [live, slot, waiter] = ["dblock/k\0live:0", "dblock/k\0slot:0", "dblock/k\0waiter:x"];
        assert!(!wakes(&[]));
        assert!(!wakes(&[event("PUT", live, 7), event("PUT", slot, 7)]));
        assert!(!wakes(&[event("PUT", waiter, 7)]));
        assert!(wakes(&[event("PUT", live, 7), event("PUT", slot, 8)]));
        for key in [live, slot, waiter] {
            assert!(wakes(&[event("DELETE", key, 7)]), "{key:?}");
        }
    }

    #[test]
    fn a_watch_that_ends_is_no_silence() {
        let read = |line: &str| super::wakes(line.as_bytes());
        let compacted = r#"{"result":{"canceled":true,"compact_revision":"9"}}"#;
        assert!(read(compacted).expect("a message"));
        assert!(read(r#"{"result":{"canceled":true,"cancel_reason":"no"}}"#).is_none());
        assert!(read(r#"{"error":{"message":"no"}}"#).is_none());
        assert!(read("?").is_none());
    }

    #[test]
    fn each_waiter_watches_the_one_ahead() {
        let pairs = json!([
            {"key": encoded("dblock/k\0waiter:a"), "mod_revision": "5"},
            {"key": encoded("dblock/k\0waiter:b"), "mod_revision": "4"},
            {"key": encoded("dblock/k\0waiter:c"), "mod_revision": "6"},
        ]);
        let pairs: Vec<Pair> = serde_json::from_value(pairs).expect("pairs");
        let known = Known::read(&pairs, 0, 9).remove(0);
        let watched = |id: &str| {
            let request = request(&known, &Owner::from_store(id.into()), 7);
            assert_eq!(request["create_request"]["start_revision"], "8");
            request["create_request"]["key"].clone()
        };
        assert_eq!(watched("c"), encoded("dblock/k\0waiter:a"));
        assert_eq!(watched("a"), encoded("dblock/k\0waiter:b"));
        assert_eq!(watched("b"), encoded("dblock/k\0live:"));
    }
}
