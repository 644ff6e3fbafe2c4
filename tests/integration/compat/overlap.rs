//! What hosts share from 0.6.0 on: the records of jobs with `--every` and `--shared`.

use nix::sys::signal::Signal::SIGTERM;

use super::hosts::{Host, Pairing, Store};
use super::stored::hand_over;
use crate::support::dblock::Dblock;
use crate::support::fleet::due_half_a_day_ago;

fn allows_overlap(store: Store) -> bool {
    store != Store::RedisQuorum
}

/// Returns the start of a job whose runs may overlap, and whose script is `$TASK`.
fn start(host: &Host, key: &str, every: &str, task: &str) -> Dblock {
    let options = format!("{every} --grace 1d --shared --timeout 1h --prefer ''");
    let line = format!("exec \"$0\" run -k {key} {options} -- sh -c 'eval \"$TASK\"'");
    host.shell(&line).env("TASK", task)
}

/// Only the sign of an id tells these records from those of `--at-most-once`.
pub(super) fn the_records_of_overlapping_runs_stay(pairing: Pairing) {
    if !allows_overlap(pairing.store) {
        return;
    }

    let every = due_half_a_day_ago();
    let write = |writer: &Host| {
        start(writer, "good", &every, "true").run().code(0);
        start(writer, "bad", &every, "false").run().code(1);
    };
    hand_over(pairing, write, |_, reader, ()| {
        reader.ok("status --check good");
        let card = reader.call("status bad").run();
        assert!(card.text().contains("bad: FAILING"), "{card:?}");
        assert!(!card.text().contains("at-most-once"), "{card:?}");

        for key in ["good", "bad"] {
            let again = start(reader, key, &every, "echo ran").run();
            again.code(0).stdout("").quiet();
        }
    });
}

pub(super) fn a_run_in_progress_is_not_started_again(pairing: Pairing) {
    if !allows_overlap(pairing.store) {
        return;
    }

    let every = due_half_a_day_ago();
    pairing.both_ways(|first, second| {
        let mut run = start(first, "k", &every, "echo $$; exec sleep 600").start();
        run.job();

        let again = start(second, "k", &every, "echo ran").run();
        again.code(0).stdout("").quiet();
        second.ok("status --check");

        run.signal(SIGTERM);
        run.wait();
    });
}
