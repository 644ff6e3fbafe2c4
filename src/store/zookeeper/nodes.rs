//! Cells as nodes: their paths, their texts, and the requests that change them. Pure.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::wire::CreateMode::{Ephemeral, Persistent};
use super::wire::{NodeStat, Op};
use crate::lock::{Key, Owner, is_state_slot};
use crate::store::kv::{Cell, CellChange, CellName, Countdown, Mutation, Snapshot};

/// The parent of all of dblock's nodes.
pub(super) const BASE: &str = "/dblock";

/// Number of nodes over which the cells are spread.
const GROUP_COUNT: u32 = 64;

/// The characters that are escaped in the name of a node: above all `/`, which ends it, and
/// `@`, which ends the key.
const ESCAPED_CHARS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b':')
    .remove(b'+')
    .remove(b'=')
    .remove(b',');

/// Returns the path of the node whose version shows whether a key has changed.
pub(super) fn group_path(root: &str, key: &Key) -> String {
    let number = crc32fast::hash(key.as_str().as_bytes()) % GROUP_COUNT;
    format!("{root}{BASE}/{number:02x}")
}

/// Returns the paths of all group nodes, the parents of the cells.
pub(super) fn group_paths(root: &str) -> Vec<String> {
    (0..GROUP_COUNT)
        .map(|number| format!("{root}{BASE}/{number:02x}"))
        .collect()
}

/// Returns the path of a cell.
pub(super) fn cell_path(root: &str, key: &Key, name: &CellName) -> String {
    let encoded = utf8_percent_encode(key.as_str(), ESCAPED_CHARS);
    format!("{}/{encoded}@{name}", group_path(root, key))
}

/// Returns the paths and names of the cells in these slots.
pub(super) fn slot_paths(root: &str, key: &Key, slots: &[u16]) -> Vec<(String, CellName)> {
    slots
        .iter()
        .map(|slot| CellName::Slot(*slot))
        .map(|name| (cell_path(root, key, &name), name))
        .collect()
}

/// Reverses the last part of [`cell_path`]. Other programs may have nodes of their own.
pub(super) fn parse_node_name(node: &str) -> Option<(Key, CellName)> {
    let (key, name) = node.split_once('@')?;
    let key = percent_decode_str(key).decode_utf8().ok()?;
    Some((Key::from_store(key.into_owned()), name.parse().ok()?))
}

/// Reads the cell in a node: when it was made, when it was renewed, and its text. `-` stands for
/// the time of the write, which only the server knows. Another program's data is read as text only.
pub(super) fn parse_cell(name: CellName, node: &str, stat: &NodeStat) -> Cell {
    let (made_at, renewed_at, text) =
        split_times(node, stat).unwrap_or((stat.created_at, stat.changed_at, node));
    Cell {
        name,
        text: text.to_owned(),
        mark: stat.created.cast_unsigned(),
        version: stat.changed.cast_unsigned(),
        made_at,
        renewed_at,
        timer: (stat.children > 0).then(Countdown::default),
        stored: Vec::new(),
    }
}

/// Splits a node's text, `MADE RENEWED TEXT`. Returns `None` if it has another form.
fn split_times<'a>(node: &'a str, stat: &NodeStat) -> Option<(i64, i64, &'a str)> {
    let mut parts = node.splitn(3, ' ');
    let made_at = parse_time(parts.next()?, stat.created_at)?;
    let renewed_at = parse_time(parts.next()?, stat.changed_at)?;
    Some((made_at, renewed_at, parts.next()?))
}

fn parse_time(text: &str, written_at: i64) -> Option<i64> {
    match text {
        "-" => Some(written_at),
        _ => text.parse().ok(),
    }
}

/// Returns the requests that make a change to the cell at this path. `owns_held` says whether
/// the session that sends them already has the lease's node, `PATH/held`.
pub(super) fn change_requests(
    path: &str,
    old: Option<&Cell>,
    change: &CellChange,
    owns_held: bool,
) -> Vec<Op> {
    let is_lease = change.lease.is_some();
    let was_held = old.is_some_and(|cell| cell.timer.is_some());
    let held = format!("{path}/held");

    let mut requests = Vec::new();
    match (&change.to, old) {
        (Mutation::Granted(text) | Mutation::New(text), _) => {
            if was_held {
                requests.push(Op::Delete(held.clone()));
            }
            if old.is_some() {
                requests.push(Op::Delete(path.to_owned()));
            }

            let mode = match change.name {
                CellName::Waiter(_) => Ephemeral,
                CellName::Slot(_) => Persistent,
            };
            requests.push(Op::Create(path.to_owned(), format!("- - {text}"), mode));
            if is_lease {
                requests.push(Op::Create(held, String::new(), Ephemeral));
            }
        }
        (Mutation::Renewed(text), Some(old)) => {
            let keeps_held = is_lease && owns_held;
            if was_held && !keeps_held {
                requests.push(Op::Delete(held.clone()));
            }

            let node = format!("{} - {text}", old.made_at);
            requests.push(Op::Set(path.to_owned(), node, None));
            if is_lease && !owns_held {
                requests.push(Op::Create(held, String::new(), Ephemeral));
            }
        }
        (Mutation::Rewritten(text), Some(old)) => {
            if was_held && !is_lease {
                requests.push(Op::Delete(held));
            }

            let node = format!("{} {} {text}", old.made_at, old.renewed_at);
            requests.push(Op::Set(path.to_owned(), node, None));
        }
        (Mutation::Removed, _) => {
            if was_held {
                requests.push(Op::Delete(held));
            }
            if old.is_some() {
                requests.push(Op::Delete(path.to_owned()));
            }
        }
        // Such changes are refused before they get here.
        (Mutation::Restored(..), _) | (_, None) => {}
    }
    requests
}

/// Returns the key after a transaction with these changes. `group` is the node above the cells.
pub(super) fn snapshot_after(
    mut snapshot: Snapshot,
    changes: &[CellChange],
    group: &NodeStat,
) -> Snapshot {
    let version = group.changed.cast_unsigned();
    let now = group.changed_at;
    for change in changes {
        let new = change.apply(snapshot.cell(&change.name), version, now);
        snapshot.cells.retain(|cell| cell.name != change.name);
        snapshot.cells.extend(new);
    }

    Snapshot {
        revision: Some(group.version.into()),
        ..Snapshot::new(snapshot.key, now, snapshot.cells)
    }
}

/// Returns the cells that a waiter watches: the waiter ahead of it, or else the slots.
pub(super) fn watched_cells<'a>(snapshot: &'a Snapshot, waiter: &Owner) -> Vec<&'a Cell> {
    if let Some(ahead) = snapshot.waiter_cell_ahead_of(waiter) {
        return vec![ahead];
    }
    snapshot
        .cells
        .iter()
        .filter(|cell| matches!(cell.name, CellName::Slot(slot) if !is_state_slot(slot)))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const SLOT: CellName = CellName::Slot(0);

    fn stat(transaction: i64, at: i64, children: i32) -> NodeStat {
        NodeStat {
            created: transaction,
            changed: transaction,
            created_at: at,
            changed_at: at,
            children,
            ..NodeStat::default()
        }
    }

    fn change(to: Mutation, is_lease: bool) -> CellChange {
        CellChange {
            name: SLOT,
            expected: None,
            to,
            keep: None,
            lease: is_lease.then_some(Duration::from_secs(1)),
        }
    }

    /// Returns what requests do, in short.
    fn described(requests: &[Op]) -> String {
        let described = requests.iter().map(|request| match request {
            Op::Create(path, text, _) => format!("+{path} {text}"),
            Op::Delete(path) => format!("-{path}"),
            Op::Set(path, text, _) => format!("={path} {text}"),
            other => panic!("{other:?}"),
        });
        described.collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn node_names_encode_any_key() {
        for text in ["a", "a/b@slot:0", "ä 100%", ".", "\u{feff}"] {
            for name in [SLOT, CellName::Waiter(Owner::generate())] {
                let key = Key::new(text).expect("a key");
                let path = cell_path("/apps", &key, &name);
                let node = path
                    .strip_prefix(&group_path("/apps", &key))
                    .expect("a group");
                assert!(node[1..].is_ascii() && !node[1..].contains('/'), "{node}");
                assert_eq!(parse_node_name(&node[1..]), Some((key, name)));
            }
        }
        assert_eq!(parse_node_name("else"), None);
        assert!(group_paths("/r").contains(&group_path("/r", &Key::from_store("k".into()))));
    }

    #[test]
    fn lease_has_an_ephemeral_node() {
        let old = parse_cell(SLOT, "5 6 x", &stat(3, 9, 1));
        let one = |old, to, is_lease, keeps| {
            described(&change_requests("/c", old, &change(to, is_lease), keeps))
        };
        let text = || "y".to_owned();
        assert_eq!(
            one(None, Mutation::Granted(text()), true, false),
            "+/c - - y; +/c/held "
        );
        assert_eq!(
            one(Some(&old), Mutation::Granted(text()), true, false),
            "-/c/held; -/c; +/c - - y; +/c/held "
        );
        assert_eq!(
            one(Some(&old), Mutation::Renewed(text()), true, true),
            "=/c 5 - y"
        );
        let another = one(Some(&old), Mutation::Renewed(text()), true, false);
        assert_eq!(another, "-/c/held; =/c 5 - y; +/c/held ");
        assert_eq!(
            one(Some(&old), Mutation::Rewritten(text()), true, false),
            "=/c 5 6 y"
        );
        let closed = one(Some(&old), Mutation::Rewritten(text()), false, true);
        assert_eq!(closed, "-/c/held; =/c 5 6 y");
        assert_eq!(
            one(Some(&old), Mutation::Removed, false, true),
            "-/c/held; -/c"
        );
        let over = Cell {
            timer: None,
            ..old.clone()
        };
        assert_eq!(one(Some(&over), Mutation::Removed, false, true), "-/c");
    }

    /// What a client expects after its change is what others read.
    #[test]
    fn predicts_the_result_of_a_change() {
        let old = parse_cell(SLOT, "5 6 x", &stat(3, 9, 1));
        let text = || "y".to_owned();
        for (to, is_lease) in [
            (Mutation::Granted(text()), true),
            (Mutation::New(text()), false),
            (Mutation::Renewed(text()), true),
            (Mutation::Rewritten(text()), true),
            (Mutation::Rewritten(text()), false),
        ] {
            let change = change(to, is_lease);
            let requests = change_requests("/c", Some(&old), &change, true);
            let written = requests.iter().find_map(|request| match request {
                Op::Create(path, text, _) if path == "/c" => Some((text, 7, 70)),
                Op::Set(_, text, _) => Some((text, 3, 9)),
                _ => None,
            });
            let (written, created, created_at) = written.expect("a text");
            let stat = NodeStat {
                created,
                created_at,
                ..stat(7, 70, is_lease.into())
            };
            let read = parse_cell(SLOT, written, &stat);
            assert_eq!(change.apply(Some(&old), 7, 70), Some(read), "{change:?}");
        }
    }

    #[test]
    fn a_waiter_waits_for_the_one_ahead() {
        let cell = |name, mark| parse_cell(name, "", &stat(mark, 0, 0));
        let ids = [(); 3].map(|()| Owner::generate());
        let waiter = |place: usize, mark| cell(CellName::Waiter(ids[place].clone()), mark);
        let slots = [0, 1, crate::lock::SCHEDULE_SLOT].map(|slot| cell(CellName::Slot(slot), 1));
        let waiters = [waiter(2, 9), waiter(0, 5), waiter(1, 7)];
        let seen = Snapshot::new(Key::from_store("k".into()), 0, [slots, waiters].concat());
        let names = |waiter: &Owner| -> Vec<CellName> {
            let cells = watched_cells(&seen, waiter).into_iter();
            cells.map(|cell| cell.name.clone()).collect()
        };
        assert_eq!(names(&ids[0]), [CellName::Slot(0), CellName::Slot(1)]);
        assert_eq!(names(&ids[1]), [CellName::Waiter(ids[0].clone())]);
        assert_eq!(names(&ids[2]), [CellName::Waiter(ids[1].clone())]);
    }

    #[test]
    fn foreign_data_is_read_as_text() {
        for text in ["", "mine", "1 2", "a b c"] {
            let cell = parse_cell(SLOT, text, &stat(3, 9, 0));
            assert_eq!(
                (cell.text.as_str(), cell.made_at, cell.renewed_at),
                (text, 9, 9)
            );
        }
    }
}
