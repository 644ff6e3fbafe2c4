//! Reads a store without dblock, and leaves out what differs between any two runs: times,
//! tokens, owners and pids.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use redis::Commands as _;
use serde_json::Value;

use crate::compat::fresh::{Fresh, query_file};
use crate::compat::hosts::ZOOKEEPER;
use crate::support::etcd::decoded;
use crate::support::redis::Redis;
use crate::support::server::Rows;
use crate::support::zookeeper::Client;

/// Slots 59990 to 59999, 65533 and 65534 hold the state of `--service` and `--every`, not leases.
/// No release records the commands of operators.
const TABLES: [(&str, &str); 6] = [
    (
        "lock",
        "SELECT lock_key, slot, slots, kind, state, delay_ms, keep_until > 0, \
         done_until > 0, command, note, revoke_reason FROM dblock_lock \
         WHERE slot NOT IN (59990, 59991, 59992, 59993, 59994, 59995, 59996, 59997, 59998, 59999, 65533, 65534)",
    ),
    (
        "ttl",
        "SELECT lock_key, slot, ttl_ms FROM dblock_lock \
         WHERE slot NOT IN (59990, 59991, 59992, 59993, 59994, 59995, 59996, 59997, 59998, 59999, 65533, 65534)",
    ),
    // The other columns of this row are the schedule state, whose form differs between versions.
    (
        "schedule",
        "SELECT lock_key, ttl_ms, command FROM dblock_lock WHERE slot = 65534",
    ),
    ("waiter", "SELECT lock_key FROM dblock_waiter"),
    (
        "history",
        "SELECT lock_key, slot, kind, outcome, status, signal_no, hearsay, command, note \
         FROM dblock_history WHERE lock_key NOT LIKE 'dblock-commands-%'",
    ),
    // A sum, because an hour may end in the middle of a case.
    (
        "skip",
        "SELECT lock_key, cause, sum(skips) FROM dblock_skip GROUP BY lock_key, cause",
    ),
];

/// The lengths of `--at-least`, `--once-per` and a block, in seconds. Only a lock file has
/// the time of the grant on the same clocks as their ends. Those of a cron expression depend
/// on the time of day, and the success of `--once`, in slot 65532, has no end.
const TERMS: &str = "SELECT lock_key, max(keep_until - granted_at + 500, 0) / 1000, \
                     max(done_until - acquired_at + 500, 0) / 1000, \
                     iif(state = 'blocked' AND expire_at < 1e15, expire_at - granted_at, 0) / 1000 \
                     FROM dblock_lock \
                     WHERE slot NOT IN (59990, 59991, 59992, 59993, 59994, 59995, 59996, 59997, 59998, 59999, 65532, 65533, 65534) \
                     AND lock_key NOT IN \
                     (SELECT lock_key FROM dblock_lock WHERE slot = 65534 AND command <> '')";

const CELL_FIELDS: [&str; 9] = [
    "phase", "kind", "slots", "delay", "keep", "done", "command", "note", "reason",
];

/// The databases of Redis that cases use.
const DATABASES: [u32; 3] = [0, 1, 2];

/// Returns the rows of a store, and those of each lock file among `files`.
pub(super) fn read(store: &Fresh, files: &[PathBuf]) -> Vec<String> {
    let mut rows = match store {
        Fresh::Sqlite(_) => Vec::new(),
        Fresh::MariaDb(_) | Fresh::Postgres(_) => tables(&TABLES, |sql| store.query(sql)),
        Fresh::Redis(server) => redis_cells(server),
        Fresh::Etcd(server) => {
            let pairs = server.pairs("dblock/").into_iter();
            let cells = pairs.map(|pair| cell(&decoded(&pair["key"]), &decoded(&pair["value"])));
            cells.flatten().flatten().collect()
        }
        Fresh::ZooKeeper(root) => nodes(&mut ZOOKEEPER.client(), &format!("/{root}"), ""),
    };
    for file in files {
        if fs::read(file).is_ok_and(|bytes| bytes.starts_with(b"SQLite format 3")) {
            let queries = [&TABLES[..], &[("terms", TERMS)]].concat();
            let own = tables(&queries, |sql| query_file(file, sql));
            rows.extend(own.iter().map(|row| format!("{row} in {}", file.display())));
        }
    }
    rows.sort();
    rows
}

fn tables(queries: &[(&str, &str)], query: impl Fn(&str) -> Rows) -> Vec<String> {
    let mut rows = Vec::new();
    for (name, sql) in queries {
        let found = query(sql).into_iter();
        rows.extend(found.map(|row| format!("{name} {}", row.join("|"))));
    }
    rows
}

/// Returns the stable fields of a cell as rows, or `None` for any other value.
fn cell(name: &str, text: &str) -> Option<[String; 2]> {
    let mut record: Value = serde_json::from_str(&text[text.find('{')?..]).ok()?;
    let records = [
        "slot:59990",
        "slot:59991",
        "slot:59992",
        "slot:59993",
        "slot:59994",
        "slot:59995",
        "slot:59996",
        "slot:59997",
        "slot:59998",
        "slot:59999",
        "slot:65533",
    ];
    if records.iter().any(|slot| name.ends_with(slot)) {
        return None;
    }
    if name.ends_with("slot:65534") {
        record["note"].take();
    }
    // The success of `--once` lasts from its moment to the end of time.
    if name.ends_with("slot:65532") {
        record["done"].take();
    }
    let fields = CELL_FIELDS.map(|field| record[field].to_string());
    let name = name.split("waiter:").next()?;
    // In the schedule's record, this field is the interval.
    let label = if name.ends_with("slot:65534") {
        "schedule"
    } else {
        "ttl"
    };
    Some([
        format!("{name} {}", fields.join("|")),
        format!("{label} {name} {}", record["ttl"]),
    ])
}

fn redis_cells(server: &Redis) -> Vec<String> {
    let mut rows = Vec::new();
    for number in DATABASES {
        let mut database = server.database(number);
        let keys: Vec<String> = database.keys("dblock:cells:*").expect("keys");
        for key in keys {
            let cells: BTreeMap<String, String> = database.hgetall(&key).expect("a hash");
            for (name, text) in cells {
                let own = cell(&format!("{number} {key} {name}"), &text);
                rows.extend(own.into_iter().flatten());
            }
        }
    }
    rows
}

fn nodes(client: &mut Client, root: &str, path: &str) -> Vec<String> {
    let full = format!("{root}{path}");
    let own = client.get(&full).and_then(|node| cell(path, &node.text));
    let mut rows = Vec::from_iter(own.into_iter().flatten());
    for child in client.children(&full) {
        rows.extend(nodes(client, root, &format!("{path}/{child}")));
    }
    rows
}
