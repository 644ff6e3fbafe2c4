//! Changes as etcd's transactions. Pure.

use serde_json::{Value, json};

use super::keys::{self, Known, Lease, encoded};
use crate::store::cells::{Cell, Change, Name, To};

/// What a change needs of the lease of etcd on which a cell hangs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// A new one, for this long in seconds.
    New(u64),
    /// The same one, from now on.
    Again(Lease),
    /// The same one as it is.
    Same,
    /// None any more.
    None,
}

/// What becomes of the lease, once the server has given what was needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hold {
    On(Lease),
    Same,
    None,
}

/// Returns what a change needs. A new holder never shares the lease of an old one.
pub(super) fn need(change: &Change, known: &Known) -> Need {
    let lasts = match (&change.name, &change.to) {
        (_, To::Removed) => None,
        (Name::Waiter(_), _) => change.keep,
        (Name::Slot(_), _) => change.lease,
    };
    let Some(lasts) = lasts else {
        return Need::None;
    };
    let seconds = lasts.as_millis().div_ceil(1000).max(1);
    let seconds = u64::try_from(seconds).unwrap_or(u64::MAX);
    match (&change.to, known.lease(&change.name)) {
        (To::Rewritten(_), _) => Need::Same,
        (To::Renewed(_), Some(lease)) if lease.seconds == seconds => Need::Again(lease),
        _ => Need::New(seconds),
    }
}

/// Returns whether all cells are as the changes expect.
pub(super) fn fits(changes: &[Change], known: &Known) -> bool {
    let version = |change: &Change| known.cell(&change.name).map(|cell| cell.version);
    changes
        .iter()
        .all(|change| change.expected == version(change))
}

/// Returns the transaction that makes all changes, each with its lease, if the cells are
/// still as expected. It always answers with all cells of the key.
pub(super) fn txn(known: &Known, now: i64, changes: &[(&Change, Hold)]) -> Value {
    let mut compare = Vec::new();
    for (change, _) in changes {
        let key = encoded(keys::of_cell(&known.seen.key, &change.name));
        let revision = change.expected.unwrap_or(0).to_string();
        compare.push(json!({"key": key, "target": "MOD", "mod_revision": revision}));
        // After a restored snapshot, the lock of another holder can have the same revision.
        if let Some(value) = known.stored(&change.name) {
            compare.push(json!({"key": key, "target": "VALUE", "value": encoded(value)}));
        }
    }
    let writes = changes
        .iter()
        .flat_map(|(change, hold)| writes(known, now, change, *hold));
    let look = json!({"request_range": keys::all_of(&known.seen.key)});
    let success: Vec<Value> = writes.chain([look.clone()]).collect();
    json!({"compare": compare, "success": success, "failure": [look]})
}

fn writes(known: &Known, now: i64, change: &Change, hold: Hold) -> Vec<Value> {
    let own = keys::of_cell(&known.seen.key, &change.name);
    let value = value(&change.to, known.cell(&change.name), now);
    let Name::Slot(slot) = change.name else {
        return vec![match (value, hold) {
            (Some(value), Hold::On(lease)) => put(&own, &value, Some(lease)),
            (Some(value), _) => put(&own, &value, None),
            (None, _) => delete(&own),
        }];
    };
    let own = value.map_or_else(|| delete(&own), |value| put(&own, &value, None));
    let beside = keys::of_lease(&known.seen.key, slot);
    match hold {
        Hold::On(lease) => vec![own, put(&beside, &lease.seconds.to_string(), Some(lease))],
        Hold::None if known.lease(&change.name).is_some() => vec![own, delete(&beside)],
        Hold::None | Hold::Same => vec![own],
    }
}

fn put(key: &str, value: &str, lease: Option<Lease>) -> Value {
    let lease = lease.map_or(0, |lease| lease.id).to_string();
    json!({"request_put": {"key": encoded(key), "value": encoded(value), "lease": lease}})
}

fn delete(key: &str) -> Value {
    json!({"request_delete_range": {"key": encoded(key)}})
}

/// Returns the new value of a cell.
fn value(to: &To, old: Option<&Cell>, now: i64) -> Option<String> {
    let (mark, made_at, renewed_at) =
        old.map_or((0, now, now), |old| (old.mark, old.made_at, old.renewed_at));
    match to {
        To::Granted(text) | To::New(text) => Some(keys::value(0, now, now, text)),
        To::Renewed(text) => Some(keys::value(mark, made_at, now, text)),
        To::Rewritten(text) => Some(keys::value(mark, made_at, renewed_at, text)),
        To::Restored(text, mark, made_at) => Some(keys::value(*mark, *made_at, now, text)),
        To::Removed => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::lock::Key;

    const LEASE: Lease = Lease { id: 7, seconds: 30 };

    fn known() -> Known {
        let pairs = json!([
            {"key": encoded("dblock/k\0live:0"), "value": encoded("30"), "lease": "7"},
            {"key": encoded("dblock/k\0slot:0"), "value": encoded("5 100 200 old"),
             "mod_revision": "6"},
        ]);
        let pairs: Vec<keys::Pair> = serde_json::from_value(pairs).expect("pairs");
        Known::read(&pairs, 300, 9).remove(0)
    }

    fn change(to: To, lease: Option<u64>) -> Change {
        Change {
            name: Name::Slot(0),
            expected: Some(6),
            to,
            keep: None,
            lease: lease.map(Duration::from_millis),
        }
    }

    #[test]
    fn a_lease_is_kept_by_its_holder_alone() {
        let text = String::new;
        for (to, lease, expected) in [
            (To::Granted(text()), Some(30_000), Need::New(30)),
            (To::Renewed(text()), Some(29_001), Need::Again(LEASE)),
            (To::Renewed(text()), Some(30_001), Need::New(31)),
            (To::Renewed(text()), Some(0), Need::New(1)),
            (To::Rewritten(text()), Some(30_000), Need::Same),
            (To::Rewritten(text()), None, Need::None),
            (To::New(text()), None, Need::None),
            (To::Removed, None, Need::None),
        ] {
            let change = change(to, lease);
            assert_eq!(need(&change, &known()), expected, "{change:?}");
        }
    }

    #[test]
    fn a_change_is_one_transaction() {
        let known = known();
        let renewed = change(To::Renewed("new".into()), Some(30_000));
        assert!(fits(std::slice::from_ref(&renewed), &known));
        let renewed = txn(&known, 400, &[(&renewed, Hold::On(LEASE))]);
        assert_eq!(renewed["compare"][0]["mod_revision"], "6");
        let value = &renewed["success"][0]["request_put"]["value"];
        assert_eq!(*value, encoded("5 100 400 new"));
        assert_eq!(renewed["success"][1]["request_put"]["lease"], "7");
        assert_eq!(renewed["success"][2], renewed["failure"][0]);
        let removed = change(To::Removed, None);
        let removed = txn(&known, 400, &[(&removed, Hold::None)]);
        let gone = &removed["success"][1]["request_delete_range"]["key"];
        assert_eq!(*gone, encoded("dblock/k\0live:0"));
    }

    #[test]
    fn a_cell_that_was_not_seen_does_not_fit() {
        let mut new = change(To::Granted(String::new()), Some(1));
        new.expected = None;
        let key = Key::new("k").expect("a key");
        assert!(!fits(std::slice::from_ref(&new), &known()));
        assert!(fits(&[new], &Known::new(key, 0, 1)));
    }
}
