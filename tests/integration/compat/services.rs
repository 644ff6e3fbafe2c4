//! What hosts share from 0.2.9 on: the record of a service, and the demands of waiters.

use std::time::Duration;

use nix::sys::signal::Signal::SIGTERM;

use super::hosts::{Host, Pairing, Store};
use super::stored::{assert_same_fields, hand_over};

pub(super) fn the_record_of_a_service_stays(pairing: Pairing) {
    let write = |writer: &Host| {
        writer.call("run -k k --service false").run().code(1);
        writer.row("k")
    };
    hand_over(pairing, write, |writer, reader, written| {
        let row = reader.row("k");
        assert_eq!(row["kind"], "service");
        assert_same_fields(&[written], &[row], reader);

        reader.call("run -k k --service false").run().code(1);
        assert_eq!(writer.row("k")["state"], "stopped");
        reader.ok("retire k");
        writer.ok("status --keys").stdout("");
    });
}

/// The values `a` and `d` select different slots.
pub(super) fn a_waiter_for_one_slot_does_not_hold_up_another(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let run = |host: &Host, value: &str| {
            host.call(&format!(
                "run -k k -t 60s --wait --slots 2 --slot-by {value}"
            ))
        };
        let holders = ["a", "d"].map(|value| run(first, value).hold("exec sleep 60"));
        let ahead = run(first, "a").job("true").start();
        second.await_waiters("k", 1);
        let behind = run(second, "d").job("true").start();
        first.await_waiters("k", 2);

        holders[1].signal(SIGTERM);
        behind.wait().code(0);
        ahead.assert_running();
        holders[0].signal(SIGTERM);
        ahead.wait().code(0);
    });
}

/// The release's clock is set to five minutes after the start, and so less than that after the end.
pub(super) fn short_runs_that_end_cleanly_begin_no_incident(release: &'static str) {
    let store = Store::Sqlite;
    Pairing { release, store }.old_then_new(|old, new| {
        let runs = [("clean", 0), ("crashing", 1)].map(|(key, status)| {
            let run = new.call(&format!("run -k {key} --service"));
            run.job(&format!("sleep 41; exit {status}")).start()
        });
        for run in runs {
            run.wait_within(Duration::from_secs(90));
        }

        let alert = old.shell(r#"DONT_FAKE_MONOTONIC=1 faketime -f +265 "$0" alert"#);
        let sent = alert.run().code(0);
        assert!(sent.text().contains("crashing: DOWN"), "{sent:?}");
        assert!(!sent.text().contains("clean"), "{sent:?}");
    });
}
