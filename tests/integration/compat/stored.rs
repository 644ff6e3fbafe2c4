//! What one version has stored means the same to the other.

use serde_json::Value;

use super::hosts::{Host, Pairing};
use crate::support::assert_promise;

/// Fields that change between two reads.
const MOVING: [&str; 2] = ["held_ms", "remaining_ms"];

const SCHEDULED: &str = "run -k hourly --every 1h echo ran";

/// Lets one version write and the other read: once on the store as the writer has left it, and once
/// after the reader's `init` and `gc`.
///
/// With the latest release, this goes both ways. An older one only writes, and is then upgraded: the
/// writer that `read` gets has the new program.
pub(super) fn hand_over<T>(
    pairing: Pairing,
    write: impl Fn(&Host) -> T,
    read: impl Fn(&Host, &Host, T),
) {
    for with_init in [false, true] {
        let case = |writer: &Host, reader: &Host| {
            let written = write(writer);
            if with_init {
                reader.init();
                reader.ok("gc");
            }
            let writer = if pairing.is_latest() { writer } else { reader };
            read(writer, reader, written);
        };

        if pairing.is_latest() {
            pairing.both_ways(case);
        } else {
            pairing.old_then_new(case);
        }
    }
}

pub(super) fn locks_and_history_stay(pairing: Pairing) {
    let mut listings = vec![("status --json", 4)];
    if pairing.store.has_history() {
        listings.push(("history --json blocked once closed failed leased", 3));
    }
    let list = |host: &Host| -> Vec<Vec<Value>> {
        listings
            .iter()
            .map(|&(line, count)| listed_rows(host, line, count))
            .collect()
    };

    let write = |writer: &Host| {
        writer.ok("block blocked --for 1h --reason maintenance");
        writer.assert_runs("-k once --once-per 1h");
        writer.assert_runs("-k closed --at-least 1h");
        writer.call("run -k failed --note text false").run().code(1);
        let lease = writer.ok("acquire -k leased -t 60s --note text --json");
        (lease.json(), list(writer))
    };
    hand_over(pairing, write, |writer, reader, (lease, written)| {
        assert_same_fields(&written.concat(), &list(reader).concat(), reader);
        if pairing.store.has_history() {
            // The record of the block is an entry of one more key.
            for host in [writer, reader] {
                let entries = host.ok("history --json").json();
                let entries = entries.as_array().expect("an array").iter();
                let leases = entries.filter(|entry| entry["kind"] != "block");
                assert_eq!(leases.count(), 3, "{host:?}");
            }
        }
        assert_lease_is_usable(writer, reader, &lease);

        reader.assert_busy("-k blocked");
        reader.ok("unblock blocked");
        writer.assert_runs("-k blocked");

        reader.assert_busy("-k once --once-per 1h");
        reader.assert_runs("-k once");

        reader.assert_busy("-k closed");
        reader.ok("force-release closed --yes");
        writer.assert_runs("-k closed");
    });
}

/// Returns the rows that a command prints, of which there have to be `count`.
fn listed_rows(host: &Host, line: &str, count: usize) -> Vec<Value> {
    let printed = host.ok(line).json();
    let rows = printed.as_array().expect("an array");
    assert_eq!(rows.len(), count, "{line} of {host:?}: {printed}");
    rows.clone()
}

/// Compares the fields that both versions print. `surface` ensures that none is removed.
pub(super) fn assert_same_fields(written: &[Value], read: &[Value], reader: &Host) {
    for (written, read) in written.iter().zip(read) {
        for (field, value) in written.as_object().expect("an object") {
            if let Some(seen) = read.get(field)
                && !MOVING.contains(&field.as_str())
            {
                assert_eq!(seen, value, "{field} in {read} of {reader:?}");
            }
        }
    }
}

fn assert_lease_is_usable(writer: &Host, reader: &Host, lease: &Value) {
    let owner = lease["owner"].as_str().expect("an owner");
    reader.assert_busy("-k leased");
    reader.ok(&format!("renew -k leased -o {owner}"));
    writer.ok(&format!("check -k leased -o {owner}"));
    reader.ok(&format!("release -k leased -o {owner}"));
    let next = reader.ok("acquire -k leased --json").json();
    let [before, after] = [lease, &next].map(|lease| lease["token"].as_u64().expect("a token"));
    assert_promise!(after > before, "token {after} after {before}");
}

pub(super) fn schedules_stay(pairing: Pairing) {
    let write = |writer: &Host| {
        writer.ok(SCHEDULED).stdout("ran\n");
    };
    hand_over(pairing, write, |writer, reader, ()| {
        assert_schedules(reader, 1);
        reader.ok(SCHEDULED).stdout("").quiet();
        reader.ok("retire hourly");
        assert_schedules(writer, 0);
    });
}

pub(super) fn schedules_survive_an_old_host(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        new.ok(SCHEDULED).stdout("ran\n");
        old.ok("gc");
        old.init();
        old.ok("status --check");
        assert_schedules(new, 1);
        new.ok(SCHEDULED).stdout("").quiet();
        // The old host must not take the schedule for a holder.
        old.assert_runs("-k hourly");
        assert_schedules(new, 1);
    });
}

/// Checks the number of schedules, and that each is hourly and has had its success.
#[track_caller]
fn assert_schedules(host: &Host, count: usize) {
    let status = host.ok("status --json").json();
    let rows = status.as_array().expect("an array").iter();
    let schedules: Vec<_> = rows.filter(|row| row["state"] == "idle").collect();
    assert_eq!(schedules.len(), count, "schedules of {host:?}: {status}");
    for schedule in schedules {
        assert_eq!(schedule["every_ms"], 3_600_000, "{host:?}");
        assert!(
            schedule["last_success_at"].is_string(),
            "{host:?}: {schedule}"
        );
    }
}
