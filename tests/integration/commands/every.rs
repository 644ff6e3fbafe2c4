//! `run --every`: the same crontab line on several hosts, and one run an interval.

use std::fs;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::dblock::Dblock;
use crate::support::fleet::{Fleet, on_fleets_with_one_clock};
use crate::support::on_sql_stores;
use crate::support::running::Running;
use crate::support::store::TestStore;

on_sql_stores!(
    a_tick_is_not_lost_with_the_host_that_runs_it,
    a_job_that_fails_is_not_retried_by_default,
    a_job_that_fails_is_run_by_the_next_host_if_it_has_a_try_left,
    a_job_that_was_told_to_stop_is_run_by_the_next_host,
    a_job_whose_output_was_lost_is_run_by_the_next_host,
    timing_many_hosts_run_it_once,
    a_run_outside_the_schedule_is_possible,
    an_overdue_job_is_trouble_until_it_is_retired,
);

on_fleets_with_one_clock!(slow_each_tick_has_one_success_whatever_hosts_and_clocks_do);

/// Returns what cron starts on a host once an hour. A busy machine would lose a shorter lease.
fn hourly(store: &TestStore) -> Dblock {
    store.run("k").args(["--every", "1h", "--ttl", "4s"])
}

fn host(store: &TestStore, job: &str) -> Running {
    hourly(store).job(job).start()
}

/// Hosts start the job a moment, 30 s and 5 min after the first. At every third tick, the first one
/// dies in the middle of its run.
fn slow_each_tick_has_one_success_whatever_hosts_and_clocks_do(fleet: &Fleet) {
    const HOURLY: &str = "--every 1h --ttl 4s";
    for hour in 0..20 {
        let at = |minutes: &str| fleet.at(&format!("01-04 {hour:02}:{minutes}"));
        at("00");
        if hour % 3 == 0 {
            let mut first = fleet.cron(HOURLY, "echo $$; exec sleep 60");
            first.job();
            first.signal(SIGKILL);
            first.wait().signal(SIGKILL);
        }

        let runs = [
            fleet.runs(HOURLY),
            fleet.runs(HOURLY),
            at("00:30").runs(HOURLY),
            at("05").runs(HOURLY),
        ];
        assert_eq!(runs, [true, false, false, false], "at hour {hour}");
    }
}

fn a_tick_is_not_lost_with_the_host_that_runs_it(store: &TestStore) {
    let first = hourly(store).hold("exec sleep 60");
    let others = [host(store, "echo ran"), host(store, "echo ran")];
    for waiter in &others {
        store.wait_until_reached_by(waiter);
    }
    first.signal(SIGKILL);
    first.wait().signal(SIGKILL);
    let printed: Vec<String> = others
        .map(|waiter| waiter.wait().code(0).quiet().text().to_owned())
        .into();
    assert_eq!(printed.concat(), "ran\n");
}

fn a_job_that_fails_is_not_retried_by_default(store: &TestStore) {
    let gate = store.gate();
    let mut first = host(store, &format!("echo $$; {}; exit 3", gate.wait()));
    first.job();
    let second = host(store, "echo ran");
    store.wait_until_reached_by(&second);
    gate.open();
    first.wait().code(3).quiet();
    second.wait().code(75).stdout("");
    host(store, "echo ran").wait().code(75).stdout("");
}

fn a_job_that_fails_is_run_by_the_next_host_if_it_has_a_try_left(store: &TestStore) {
    let host = |job: &str| {
        let run = store.run("k").args(["--every=1h", "--tries=2", "--ttl=4s"]);
        run.job(job).start()
    };
    let gate = store.gate();
    let mut first = host(&format!("echo $$; {}; exit 3", gate.wait()));
    first.job();
    let second = host("echo ran");
    store.wait_until_reached_by(&second);
    gate.open();
    first.wait().code(3).quiet();
    second.wait().code(0).quiet().stdout("ran\n");
    host("echo ran").wait().code(0).quiet().stdout("");
}

fn a_job_that_was_told_to_stop_is_run_by_the_next_host(store: &TestStore) {
    for (key, options, status) in [
        ("every", "--every=1h", 0),
        ("accepted", "--every=1h --success-exit=3", 3),
        ("once", "--once-per=1h", 0),
    ] {
        let run = || store.run(key).args(options.split(' '));
        let job = format!("trap 'exit {status}' TERM; echo $$; while :; do sleep 1 & wait; done");
        let mut first = run().job(&job).start();
        first.job();
        first.signal(SIGTERM);
        first.wait().code(status).quiet();
        let history = store.dblock().args(["history", key, "--json"]).run();
        assert!(history.text().contains("told to stop"), "{history:?}");
        run().job("echo ran").run().code(0).stdout("ran\n");
        run().job("echo ran").run().stdout("");
    }
}

fn a_job_whose_output_was_lost_is_run_by_the_next_host(store: &TestStore) {
    // The last sink is a pipe whose reader has gone.
    let closed = "mkfifo $FIFO; exec 4<>$FIFO 5>$FIFO 4<&-";
    for (key, option, sink) in [
        ("every", "--every=1h --tries=2", "exec 5>/dev/full"),
        ("once", "--once-per=1h", "exec 5>/dev/full"),
        ("pipe", "--every=1h --tries=2", closed),
    ] {
        let run = format!(
            "dblock run -k {key} {option} --ttl 1m --keep-output \
             --on-failure 'echo hook-ran' echo data"
        );
        let first = store.shell(&format!("{sink}; {run} >&5"));
        let first = first.env("FIFO", store.file("fifo")).run();
        first.code(70).says(&["output was lost", "hook-ran"]);
        store.shell(&run).run().code(0).quiet().stdout("data\n");
        store.shell(&run).run().stdout("");
    }
}

fn timing_many_hosts_run_it_once(store: &TestStore) {
    let runs: Vec<Running> = (0..50)
        .map(|_| {
            store
                .run("k")
                .args(["--every", "1h"])
                .job("echo ran")
                .start()
        })
        .collect();
    let printed: Vec<String> = runs
        .into_iter()
        .map(|running| running.wait().code(0).quiet().text().to_owned())
        .collect();
    assert_eq!(printed.concat(), "ran\n");
}

fn a_run_outside_the_schedule_is_possible(store: &TestStore) {
    host(store, "echo ran").wait().code(0).stdout("ran\n");
    store.run("k").job("echo ran").run().code(0).stdout("ran\n");
    let skipped = store.run("j").args(["--every", "1d", "--verbose"]);
    skipped.job("true").run().code(0);
    let report = store.file("report");
    let again = store
        .run("j")
        .args(["--every", "1d", "--verbose", "--report"]);
    let again = again.arg(&report).job("echo ran").run().code(0).stdout("");
    again.says(&["\"j\" was already done by "]);
    let report = fs::read_to_string(&report).expect("the report is there");
    assert!(report.contains("\"outcome\": \"served\""), "{report}");
}

fn an_overdue_job_is_trouble_until_it_is_retired(store: &TestStore) {
    host(store, "true").wait().code(0);
    let dblock = |args: &str| store.dblock().args(args.split(' ')).run();
    let status = dblock("status").code(0);
    assert!(status.text().contains("1 idle."), "{}", status.text());
    dblock("status --check").code(0);
    store.age_schedules(2 * 3600);
    let status = dblock("status").code(0);
    let first = status.text().lines().next();
    assert_eq!(first, Some("1 overdue. 1 job needs attention."));
    let card = dblock("status k").code(77);
    assert!(card.text().contains("overdue for 1h"), "{}", card.text());
    let check = dblock("status --check").code(2);
    let printed = "CRITICAL: \"k\" is due every 1h, but has not succeeded for 2h: NOT TRIED, no host has tried to run it since ";
    assert!(check.text().starts_with(printed), "{check:?}");
    assert!(check.text().ends_with(" | held=0 expired=0 overdue=1\n"));
    let metrics = dblock("metrics k").code(0);
    for line in [
        "dblock_overdue_keys 1\n",
        "dblock_key_overdue{key=\"k\"} 1\n",
    ] {
        assert!(metrics.text().contains(line), "{}", metrics.text());
    }
    // The holder is named.
    let holder = store.run("k").hold("exec sleep 60");
    let objects = dblock("status --json").code(0).json();
    assert_eq!(objects[1]["kind"], "schedule");
    for field in objects[0].as_object().expect("a lease").keys() {
        assert!(objects[1].get(field).is_some(), "no {field} in {objects}");
    }
    let check = dblock("status --check").code(2);
    assert!(
        check.text().contains("the key is held by "),
        "{}",
        check.text()
    );
    holder.signal(SIGKILL);
    holder.wait().signal(SIGKILL);

    dblock("retire k").code(0).quiet();
    dblock("retire k").code(77).says(&["\"k\" has no schedule"]);
    let metrics = dblock("metrics k").code(0);
    assert!(metrics.text().contains("dblock_scheduled_keys 0\n"));
}
