//! Changes as etcd's transactions. Pure.

use serde_json::{Value, json};

use super::json::encode_base64;
use super::keys;
use crate::lock::to_millis;
use crate::store::kv::{CellChange, CellName, Countdown, Mutation, Snapshot};

/// What a change does to the etcd lease of its cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LeaseAction {
    /// Requests a new lease of this many seconds.
    New(u64),
    Renew(Countdown),
    Keep,
    /// Gives up the lease, if the cell has one.
    End(Option<Countdown>),
}

/// Returns the action for a change. A new holder never shares the lease of an old one.
pub(super) fn lease_action(change: &CellChange, snapshot: &Snapshot) -> LeaseAction {
    let lasts = match change.name {
        CellName::Waiter(_) => change.keep,
        CellName::Slot(_) => change.lease,
    };
    let seconds = lasts.map(|lasts| to_millis(lasts).div_ceil(1000).max(1));
    let old = snapshot.cell(&change.name).and_then(|cell| cell.timer);

    match (&change.to, seconds, old) {
        (Mutation::Removed, ..) | (_, None, _) => LeaseAction::End(old),
        (Mutation::Rewritten(_), ..) => LeaseAction::Keep,
        (Mutation::Renewed(_), _, Some(old)) if seconds == Some(old.seconds) => {
            LeaseAction::Renew(old)
        }
        (_, Some(seconds), _) => LeaseAction::New(seconds),
    }
}

/// Returns the transaction that makes all changes, each with its new or renewed lease, if the
/// cells are still as expected. It answers with the cells that the snapshot covers, except as
/// [`omits_waiters`] says.
pub(super) fn build_txn(
    snapshot: &Snapshot,
    now: i64,
    changes: &[(&CellChange, Option<Countdown>)],
) -> Value {
    let mut compare = Vec::new();
    let mut success = Vec::new();
    for &(change, lease) in changes {
        let key = encode_base64(keys::cell_key(&snapshot.key, &change.name));
        let revision = change.expected.unwrap_or(0).to_string();
        compare.push(json!({"key": key, "target": "MOD", "mod_revision": revision}));
        let old = snapshot.cell(&change.name);
        // Compare the value too: after a restore from backup, another holder's lock can have the
        // same revision.
        if let Some(old) = old {
            compare
                .push(json!({"key": key, "target": "VALUE", "value": encode_base64(&old.stored)}));
        }

        let value = change
            .apply(old, 0, now)
            .map(|new| keys::encode_cell(new.mark, new.made_at, new.renewed_at, &new.text));
        let CellName::Slot(slot) = change.name else {
            success.push(write_request(&key, value, lease));
            continue;
        };
        success.push(write_request(&key, value, None));

        // A slot's cell outlives its etcd lease, which is attached to a second key instead.
        let ends_lease = matches!(lease_action(change, snapshot), LeaseAction::End(Some(_)));
        if lease.is_some() || ends_lease {
            let lease_key = encode_base64(keys::lease_key(&snapshot.key, slot));
            let seconds = lease.map(|lease| lease.seconds.to_string());
            success.push(write_request(&lease_key, seconds, lease));
        }
    }

    let reads = reread_requests(snapshot);
    let is_read = changes.is_empty();
    if !is_read && omits_waiters(snapshot, changes.iter().map(|(change, _)| *change)) {
        success.push(json!({"request_range": keys::slots_range(&snapshot.key)}));
    } else {
        success.extend(reads.clone());
    }
    json!({"compare": compare, "success": success, "failure": reads})
}

/// Returns whether the answer to these changes leaves out the key's waiters if it succeeds. Listing a
/// long queue takes longer than the commit, and only a waiter that writes its entry needs the list.
pub(super) fn omits_waiters<'a>(
    snapshot: &Snapshot,
    mut changes: impl Iterator<Item = &'a CellChange>,
) -> bool {
    let writes_waiter = |change: &CellChange| {
        matches!(change.name, CellName::Waiter(_)) && change.to != Mutation::Removed
    };
    snapshot.only_slots.is_empty() && !changes.any(writes_waiter)
}

/// Returns the requests that read the cells of a snapshot again.
fn reread_requests(snapshot: &Snapshot) -> Vec<Value> {
    covered_ranges(snapshot)
        .into_iter()
        .map(|range| json!({"request_range": range}))
        .collect()
}

/// Returns the ranges of the cells that a snapshot covers.
pub(super) fn covered_ranges(snapshot: &Snapshot) -> Vec<Value> {
    let key = &snapshot.key;
    match (snapshot.only_slots.as_slice(), snapshot.only_waiters_up_to) {
        ([], None) => vec![keys::key_range(key)],
        ([], Some(mark)) => vec![keys::slots_range(key), keys::waiters_range(key, mark)],
        (slots, _) => slots
            .iter()
            .map(|slot| keys::cell_key(key, &CellName::Slot(*slot)))
            .map(|key| json!({"key": encode_base64(key)}))
            .collect(),
    }
}

/// Returns the request that sets an encoded key, or deletes it if there is no value.
fn write_request(key: &str, value: Option<String>, lease: Option<Countdown>) -> Value {
    let lease = lease.map_or(0, |lease| lease.id).to_string();
    match value.map(encode_base64) {
        Some(value) => json!({"request_put": {"key": key, "value": value, "lease": lease}}),
        None => json!({"request_delete_range": {"key": key}}),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::lock::{Key, Owner};

    const LEASE: Countdown = Countdown { id: 7, seconds: 30 };

    fn seen() -> Snapshot {
        let pairs = json!([
            {"key": encode_base64("dblock/k\0live:0"), "value": encode_base64("30"), "lease": "7"},
            {"key": encode_base64("dblock/k\0slot:0"), "value": encode_base64("5 100 200 old"),
             "mod_revision": "6"},
        ]);
        let pairs: Vec<_> = serde_json::from_value(pairs).expect("pairs");
        keys::parse_snapshots(&pairs, 300).remove(0)
    }

    fn change(to: Mutation, lease: Option<u64>) -> CellChange {
        CellChange {
            name: CellName::Slot(0),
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
            (
                Mutation::Granted(text()),
                Some(30_000),
                LeaseAction::New(30),
            ),
            (
                Mutation::Renewed(text()),
                Some(29_001),
                LeaseAction::Renew(LEASE),
            ),
            (
                Mutation::Renewed(text()),
                Some(30_001),
                LeaseAction::New(31),
            ),
            (Mutation::Renewed(text()), Some(0), LeaseAction::New(1)),
            (Mutation::Rewritten(text()), Some(30_000), LeaseAction::Keep),
            (
                Mutation::Rewritten(text()),
                None,
                LeaseAction::End(Some(LEASE)),
            ),
            (Mutation::New(text()), None, LeaseAction::End(Some(LEASE))),
            (Mutation::Removed, None, LeaseAction::End(Some(LEASE))),
        ] {
            let change = change(to, lease);
            assert_eq!(lease_action(&change, &seen()), expected, "{change:?}");
        }
    }

    #[test]
    fn a_change_is_one_transaction() {
        let seen = seen();
        let renewed = change(Mutation::Renewed("new".into()), Some(30_000));
        assert!(seen.matches_expected(std::slice::from_ref(&renewed)));
        let renewed = build_txn(&seen, 400, &[(&renewed, Some(LEASE))]);
        assert_eq!(renewed["compare"][0]["mod_revision"], "6");
        let value = &renewed["success"][0]["request_put"]["value"];
        assert_eq!(*value, encode_base64("5 100 400 new"));
        assert_eq!(renewed["success"][1]["request_put"]["lease"], "7");
        let removed = change(Mutation::Removed, None);
        let removed = build_txn(&seen, 400, &[(&removed, None)]);
        let gone = &removed["success"][1]["request_delete_range"]["key"];
        assert_eq!(*gone, encode_base64("dblock/k\0live:0"));
    }

    #[test]
    fn only_a_waiter_or_a_failure_is_told_the_queue() {
        let seen = seen();
        let last_read = |txn: &Value| txn["success"].as_array()?.last().cloned();

        let release = build_txn(&seen, 400, &[(&change(Mutation::Removed, None), None)]);
        let slots = json!({"request_range": keys::slots_range(&seen.key)});
        assert_eq!(last_read(&release), Some(slots));
        assert_eq!(release["failure"], json!(reread_requests(&seen)));

        let mut entry = change(Mutation::New(String::new()), None);
        entry.name = CellName::Waiter(Owner::generate());
        let join = build_txn(&seen, 400, &[(&entry, None)]);
        assert_eq!(last_read(&join).as_ref(), Some(&join["failure"][0]));
    }

    #[test]
    fn unseen_cell_fails_the_comparison() {
        let mut new = change(Mutation::Granted(String::new()), Some(1));
        new.expected = None;
        let key = Key::new("k").expect("a key");
        assert!(!seen().matches_expected(std::slice::from_ref(&new)));
        assert!(Snapshot::new(key, 0, Vec::new()).matches_expected(&[new]));
    }
}
