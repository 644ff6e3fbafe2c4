//! `dblock resolve`.

use std::time::Duration;

use nix::sys::signal::Signal::SIGTERM;

use crate::support::fleet::{
    Fleet, NIGHTLY, due_half_a_day_ago, on_every_fleet, on_fleets_with_one_clock, ran,
};
use crate::support::store::TestStore;

on_every_fleet!(a_failure_ends_and_its_due_time_is_not_run_again);

on_fleets_with_one_clock!(
    it_is_no_success_and_the_next_due_time_is_expected,
    hosts_that_wait_behind_a_block_run_nothing,
    an_interval_keeps_its_due_times,
    a_failed_trial_that_is_resolved_does_not_cancel_the_next_run,
    a_due_time_that_may_yet_be_run_is_left_alone,
    missed_due_times_are_not_reported_afterwards,
);

const RESOLVE: &str = "resolve $K --reason 'done by hand'";

fn a_failure_ends_and_its_due_time_is_not_run_again(fleet: &Fleet) {
    let every = due_half_a_day_ago();
    fleet
        .dblock(RESOLVE)
        .code(77)
        .one_line(&["nothing to resolve"]);
    let mut run = fleet.cron(&every, "echo $$; exec sleep 600");
    run.job();
    fleet
        .dblock(RESOLVE)
        .code(75)
        .one_line(&["while its job is running"]);
    run.signal(SIGTERM);
    run.wait();
    assert_eq!(fleet.alerts().len(), 1);

    fleet
        .dblock(RESOLVE)
        .code(0)
        .one_line(&["is resolved; it is due again at"]);
    fleet.dblock("status --check $K").code(0);
    let printed = fleet.alerts().concat();
    assert!(
        printed.starts_with("recovered info RECOVERED from FAILING. It was resolved by ")
            && printed.ends_with(": done by hand"),
        "{printed}"
    );
    let card = fleet.dblock("status $K");
    assert!(
        card.text().contains(": done by hand") && !card.text().contains("last ok"),
        "{card:?}"
    );
    assert!(!fleet.runs(&every));
    fleet.dblock(RESOLVE).code(77);
}

fn it_is_no_success_and_the_next_due_time_is_expected(fleet: &Fleet) {
    let last_success = || {
        let metrics = fleet.dblock("metrics $K").code(0);
        let line = metrics
            .text()
            .lines()
            .find(|line| line.starts_with("dblock_last_success_timestamp_seconds{"));
        line.expect("a success").to_owned()
    };
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    let before = last_success();
    fleet
        .at("01-05 02:00")
        .cron(NIGHTLY, "exit 3")
        .wait()
        .code(3);
    fleet.at("01-05 09:00").dblock(RESOLVE).code(0);
    assert!(
        fleet
            .dblock("history $K")
            .text()
            .contains("resolved: done by hand")
    );

    // Nobody starts it in the next night, and that is resolved too.
    let alarm = fleet.at("01-06 09:00").dblock("status --check $K").code(2);
    assert!(alarm.text().contains("NOT TRIED"), "{alarm:?}");
    assert!(
        fleet
            .dblock("status $K")
            .text()
            .contains(" -- sh -c 'exit 3'")
    );
    fleet.dblock(RESOLVE).code(0);
    assert_eq!(last_success(), before);

    let next = fleet
        .at("01-07 02:00")
        .cron(NIGHTLY, "echo $DBLOCK_LAST_DUE");
    next.wait()
        .code(0)
        .quiet()
        .stdout("2021-01-04T02:00:00+01:00\n");
    assert_eq!(fleet.alerts(), [""; 0]);
}

#[test]
fn the_last_success_from_before_the_schedule_outlasts_a_resolution() {
    let fleet = Fleet::embedded();
    // More successes than dblock reads beyond what a schedule knows.
    for minute in 0..25 {
        assert!(fleet.at(&format!("01-04 09:{minute:02}")).runs(""));
    }
    let trial = format!("{NIGHTLY} --trigger manual");
    fleet
        .at("01-04 14:00")
        .cron(&trial, "exit 3")
        .wait()
        .code(3);
    fleet.at("01-04 14:05").dblock(RESOLVE).code(0);

    let check = fleet.dblock("status --check --max-age 1h $K").code(2);
    let success = "last success: 2021-01-04 09:24";
    assert!(check.text().contains(success), "{check:?}");
}

fn hosts_that_wait_behind_a_block_run_nothing(fleet: &Fleet) {
    for every in [NIGHTLY, "--every 1d"] {
        assert!(fleet.at("01-04 02:00").runs(every));
        fleet.at("01-05 02:01").dblock("block $K").code(0);
        let host = fleet.cron(every, "echo ran");
        fleet.wait_for_waiters(1);
        fleet.dblock(RESOLVE).code(0);
        fleet.dblock("unblock $K").code(0);
        assert!(!ran(host), "{every}");
        fleet.dblock("retire $K").code(0);
    }
}

fn an_interval_keeps_its_due_times(fleet: &Fleet) {
    let line = "--every 1d --tries 1";
    assert!(fleet.at("01-04 02:00").runs(line));
    fleet.at("01-05 02:00").cron(line, "exit 3").wait().code(3);
    fleet
        .at("01-05 09:00")
        .dblock(RESOLVE)
        .code(0)
        .one_line(&["due again at Wed 02:00"]);
    assert!(!fleet.at("01-05 09:10").runs(line));
    fleet.at("01-06 07:55").dblock("status --check $K").code(0);
    let alarm = fleet.at("01-06 08:05").dblock("status --check $K").code(2);
    assert!(alarm.text().contains("due every 1d"), "{alarm:?}");
    assert!(fleet.runs(line));
}

fn a_failed_trial_that_is_resolved_does_not_cancel_the_next_run(fleet: &Fleet) {
    let line = "--every 1d";
    assert!(fleet.at("01-04 02:00").runs(line));
    let trial = "script -qec \"dblock run --key $K --every 1d -- false\" /dev/null";
    fleet.at("01-04 21:00").shell(trial).run().code(1);
    fleet.at("01-04 21:30").dblock(RESOLVE).code(0);
    assert!(fleet.at("01-05 02:00").runs(line));
    assert!(!fleet.at("01-05 02:10").runs(line));
    fleet.at("01-05 12:00").dblock("status --check $K").code(0);
}

fn a_due_time_that_may_yet_be_run_is_left_alone(fleet: &Fleet) {
    fleet
        .at("01-05 02:00")
        .cron(NIGHTLY, "exit 3")
        .wait()
        .code(3);
    fleet.at("01-06 02:05").dblock(RESOLVE).code(0);
    fleet.at("01-06 03:05").dblock("status --check $K").code(2);
    assert!(fleet.runs(NIGHTLY));
}

fn missed_due_times_are_not_reported_afterwards(fleet: &Fleet) {
    for time in ["01-04 02:00", "01-06 02:00"] {
        assert!(fleet.at(time).runs(NIGHTLY));
    }
    fleet.at("01-06 02:02").dblock(RESOLVE).code(0);
    assert_eq!(fleet.alerts(), [""; 0]);
    fleet.dblock(RESOLVE).code(77);
}

#[test]
fn a_pattern_lists_the_keys_in_trouble_and_asks() {
    let store = TestStore::embedded();
    for (key, job) in [("etl-a", "false"), ("etl-b", "true"), ("other", "false")] {
        for _ in 0..2 {
            store.run(key).job(job).run();
        }
    }
    let line = "dblock resolve --match 'etl-*' --reason known";
    store.shell(line).run().code(64).one_line(&["use --yes"]);
    for (answer, status) in [("no", 64), ("yes", 0)] {
        let said = store
            .shell(&format!("echo {answer} | script -qec \"{line}\" /dev/null"))
            .run()
            .code(status);
        let said = said.text();
        assert!(
            said.contains("etl-a: FAILING") && !said.contains("etl-b"),
            "{said}"
        );
    }
    store.shell(&format!("{line} --yes")).run().code(77);
    assert!(
        store
            .shell("dblock status other")
            .run()
            .text()
            .contains("FAILING")
    );
}

#[test]
fn it_is_shown_as_a_resolution_and_not_as_a_run() {
    let store = TestStore::embedded();
    for _ in 0..2 {
        store.run("k").job("false").run().code(1);
    }
    let text = |line| store.shell(line).run().code(0).text().to_owned();
    let summary = || {
        let page = text("dblock history --html /dev/stdout | cat");
        let row = page
            .split("<tr>")
            .find(|row| row.starts_with("<th scope=\"row\">k<"));
        let (row, _) = row.expect("a row").split_once("</tr>").expect("its end");
        row.to_owned()
    };
    let before = summary();
    text("dblock resolve k --reason known");
    assert_eq!(summary(), before);
    let chart = text("dblock history --timeline");
    assert!(
        chart.contains("(exit 1); resolved ") && !chart.contains("acquire"),
        "{chart}"
    );
    let list = text("dblock status --all");
    assert!(
        list.contains("resolved") && !list.contains("failed"),
        "{list}"
    );
}

#[test]
fn a_long_reason_takes_no_longer() {
    let store = TestStore::embedded();
    store.run("k").args(["--every=1d", "false"]).run().code(1);
    let reason = "x".repeat(120_000);
    let call = store.dblock().args(["resolve", "k", "--reason", &reason]);
    call.run().code(0).took_at_most(Duration::from_secs(10));
}

#[test]
fn a_pattern_takes_few_round_trips_for_each_key() {
    let round_trips = |keys: usize| {
        let store = TestStore::on_server();
        for number in 0..keys {
            let run = store.run(&format!("k{number}"));
            run.args(["--every=1d", "false"]).run().code(1);
        }
        let (url, proxy) = store.proxy();
        let call = store.shell("dblock resolve --match 'k*' --yes --reason known");
        call.env("DBLOCK_URL", url).run().code(0);
        proxy.round_trips()
    };
    let (few, many) = (round_trips(1), round_trips(5));
    assert!(many <= few + 4 * 7, "{few} and {many}");
}
