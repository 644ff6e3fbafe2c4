//! `dblock retire`: what it says in a terminal, and what becomes of the runs that began before it.

use crate::support::fleet::{Fleet, due_half_a_day_ago, on_every_fleet, ran};
use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;

on_every_fleet!(a_job_that_is_retired_during_its_run_stays_retired);

#[test]
fn retires_without_a_question_and_says_what_that_means() {
    let store = TestStore::embedded();
    for key in ["k", "other"] {
        store.run(key).arg("--every=1h").job("true").run().code(0);
    }
    let mut terminal = Terminal::with(&store, DASH);
    for line in ["dblock retire k", "dblock retire other --yes"] {
        let said = terminal.command(line);
        assert!(said.contains("no longer be reported"), "{said}");
        assert!(!said.contains("--once"), "{said}");
        assert_eq!(terminal.status(), 0);
    }
    let again = terminal.command("dblock retire k");
    assert!(again.contains("has no schedule"));
}

#[track_caller]
fn assert_is_retired(fleet: &Fleet) {
    let rows = fleet.dblock("status --json $K").json();
    let rows = rows.as_array().expect("a list");
    assert!(rows.iter().all(|row| row["due_at"].is_null()), "{rows:?}");
    fleet.dblock("retire $K").code(77);
}

#[test]
fn a_waiting_host_does_not_restart_a_job_that_was_stopped_and_retired() {
    let fleet = Fleet::on_server();
    let every = due_half_a_day_ago();
    let mut winner = fleet.cron(&format!("{every} --ttl 9s"), "echo began; exec sleep 600");
    winner.lines(1);
    let standby = fleet.cron(&every, "echo ran");
    fleet.wait_for_waiters(1);

    fleet.dblock("block $K --for 15m").code(0);
    fleet.dblock("force-release --yes $K").code(0);
    winner.wait().code(76);
    fleet.dblock("resolve $K --reason removed").code(0);
    fleet.dblock("retire $K").code(0);
    fleet.dblock("unblock $K").code(0);

    assert!(!ran(standby));
    assert_is_retired(&fleet);
    assert!(fleet.runs(&every), "a later start declares the job again");
    fleet.dblock("retire $K").code(0);
}

fn a_job_that_is_retired_during_its_run_stays_retired(fleet: &Fleet) {
    let gate = fleet.store.gate();
    let job = format!("echo began; {}; exit 3", gate.wait());
    let mut run = fleet.cron(&due_half_a_day_ago(), &job);
    run.lines(1);

    fleet.dblock("retire $K").code(0);
    gate.open();
    run.wait().code(3);
    assert_is_retired(fleet);
}
