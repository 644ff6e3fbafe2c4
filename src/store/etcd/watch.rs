//! The events that wake a waiter. Pure.
//!
//! The first waiter watches the slots, and each other one only the waiter ahead of it, so
//! that a release wakes one of them.

use serde_json::{Value, json};

use super::json::{Body, KeyEvent, encode_base64};
use super::keys;
use crate::lock::Owner;
use crate::store::kv::Snapshot;

/// Returns the key or the range whose events concern a waiter.
pub(super) fn watched_keys(snapshot: &Snapshot, waiter: &Owner) -> Value {
    match snapshot.waiter_cell_ahead_of(waiter) {
        Some(ahead) => json!({"key": encode_base64(keys::cell_key(&snapshot.key, &ahead.name))}),
        None => keys::slots_range(&snapshot.key),
    }
}

/// Returns the request for all future events of these keys. It names no revision to start from,
/// because etcd serves a watch that starts in the past only every 100 ms.
pub(super) fn request(keys: &Value) -> Value {
    json!({"create_request": keys})
}

/// Returns whether a waiter that has read the key at `revision` should check it again, or `None` if
/// the watch has failed. A renewal, which writes both keys of a slot at once, wakes nobody.
pub(super) fn should_wake(line: &[u8], revision: i64) -> Option<bool> {
    let message: Body = serde_json::from_slice(line).ok()?;
    let watched = message.result.unwrap_or_default();
    if message.error.is_some() || watched.canceled {
        return None;
    }

    // The watch has missed whatever happened since the read.
    if watched.created {
        return Some(
            watched
                .header
                .is_none_or(|header| header.revision != revision),
        );
    }

    let mut events = watched.events;
    events.retain(|event| event.kv.mod_revision > revision.unsigned_abs());
    let only_renews = revisions_of_matching_keys(&events, "\0slot:")
        .all(|slot| revisions_of_matching_keys(&events, "\0live:").any(|live| live == slot));
    let deletes = events.iter().any(|event| event.r#type == "DELETE");
    Some(!only_renews || deletes)
}

/// Returns the revisions of the events whose key contains `part`.
fn revisions_of_matching_keys(events: &[KeyEvent], part: &str) -> impl Iterator<Item = u64> {
    events
        .iter()
        .filter(move |event| String::from_utf8_lossy(&event.kv.key).contains(part))
        .map(|event| event.kv.mod_revision)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(kind: &str, key: &str, revision: u64) -> Value {
        let kv = json!({"key": encode_base64(key), "mod_revision": revision.to_string()});
        json!({"type": kind, "kv": kv})
    }

    fn wakes(events: &[Value]) -> bool {
        let line = json!({"result": {"events": events}});
        super::should_wake(line.to_string().as_bytes(), 6).expect("a message")
    }

    #[test]
    fn wakes_only_for_events_that_may_free_the_key() {
        let [live, slot, waiter] = ["dblock/k\0live:0", "dblock/k\0slot:0", "dblock/k\0waiter:x"];
        assert!(!wakes(&[]));
        assert!(!wakes(&[event("PUT", live, 7), event("PUT", slot, 7)]));
        assert!(!wakes(&[event("PUT", waiter, 7)]));
        assert!(wakes(&[event("PUT", live, 7), event("PUT", slot, 8)]));
        for key in [live, slot, waiter] {
            assert!(wakes(&[event("DELETE", key, 7)]), "{key:?}");
            assert!(!wakes(&[event("DELETE", key, 6)]), "the read has seen it");
        }
    }

    #[test]
    fn a_new_watch_wakes_if_the_server_has_changed_since_the_read() {
        for (created_at, expected) in [("7", false), ("8", true)] {
            let line = json!({"result": {"created": true, "header": {"revision": created_at}}});
            let wakes = should_wake(line.to_string().as_bytes(), 7);
            assert_eq!(wakes, Some(expected), "{created_at}");
        }
    }

    #[test]
    fn ended_watch_is_a_failure() {
        let read = |line: &str| super::should_wake(line.as_bytes(), 7);
        let compacted = r#"{"result":{"canceled":true,"compact_revision":"9"}}"#;
        assert!(read(compacted).is_none());
        assert!(read(r#"{"result":{"canceled":true,"cancel_reason":"no"}}"#).is_none());
        assert!(read(r#"{"error":{"message":"no"}}"#).is_none());
        assert!(read("?").is_none());
    }

    #[test]
    fn each_waiter_watches_the_one_ahead() {
        let pairs = json!([
            {"key": encode_base64("dblock/k\0waiter:a"), "mod_revision": "5"},
            {"key": encode_base64("dblock/k\0waiter:b"), "mod_revision": "4"},
            {"key": encode_base64("dblock/k\0waiter:c"), "mod_revision": "6"},
        ]);
        let pairs: Vec<_> = serde_json::from_value(pairs).expect("pairs");
        let seen = keys::parse_snapshots(&pairs, 0).remove(0);
        let watched = |id: &str| {
            let request = request(&watched_keys(&seen, &Owner::from_store(id.into())));
            request["create_request"]["key"].clone()
        };
        assert_eq!(watched("c"), encode_base64("dblock/k\0waiter:a"));
        assert_eq!(watched("a"), encode_base64("dblock/k\0waiter:b"));
        assert_eq!(watched("b"), encode_base64("dblock/k\0live:"));
    }
}
