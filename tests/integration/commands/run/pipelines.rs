//! `--once`, `--order`, `--shared`, nested locks and long stops. See docs/pipelines.md and docs/ci.md.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP, SIGTERM};

use crate::compat::hosts::Host;
use crate::lock::readers;
use crate::support::outcome::status;
use crate::support::store::TestStore;
use crate::support::{assert_in_time, assert_promise, cleanup, soak, wait};

macro_rules! on_all_stores {
    ($tests:tt) => {
        on_all_stores!($tests, sqlite: Sqlite, mariadb: MariaDb, row_lock: RowLock,
            postgres: Postgres, postgres_session_lock: SessionLock, etcd: Etcd, redis: Redis,
            redis_quorum: RedisQuorum);
        // ZooKeeper answers late on a busy machine.
        mod timing {
            use super::*;
            on_all_stores!($tests, zookeeper: ZooKeeper);
        }
    };
    ($tests:tt, $($name:ident: $store:ident),+) => {
        $(mod $name { on_all_stores!(@ $store, $tests); })+
    };
    (@ $store:ident, [$($test:ident),+]) => {
        $(#[test] fn $test() { crate::compat::hosts::Store::$store.with_host(super::$test); })+
    };
}

on_all_stores!([
    twenty_callers_migrate_once_although_two_runners_die,
    success_is_remembered_until_retire,
    status_shows_what_a_key_remembers,
    builds_in_random_order_never_go_back,
    a_waiter_that_is_no_longer_needed_leaves_a_success_alone,
    waiting_writer_goes_before_later_readers,
    dead_holders_of_either_kind_are_taken_over,
    runs_that_wait_for_each_other_are_diagnosed,
    timing_dead_waiters_cost_one_delay_together,
    readers_and_writers_contend
]);

const UNTIL_GATE: &str = "until [ -e gate ]; do sleep 0.05; done";

fn status_shows_what_a_key_remembers(host: &Host) {
    let card = || host.call("status k").run().code(77).text().to_owned();
    assert!(!card().contains("--o"), "{}", card());
    for options in ["--order 50", "--once"] {
        host.call(&format!("run --key k {options} true"))
            .run()
            .code(0);
    }
    let shown = card();
    for line in ["  --once    done ", "  --order   run 50 started "] {
        assert!(
            shown.contains(line) && !shown.contains("never seen"),
            "{shown}"
        );
    }
    host.call("retire k").run().code(0);
    assert!(!card().contains("--o"), "{}", card());
}

fn timing_dead_waiters_cost_one_delay_together(host: &Host) {
    let files = cleanup::directory();
    let holder = host.call("run --key k").cwd(files.path()).hold(UNTIL_GATE);
    let mut queue = Vec::new();
    for count in 1..=11 {
        queue.push(host.call("run --key k --wait 100s true").start());
        wait::until("a waiter to queue", || {
            let rows = host.call("status --json k").run().json();
            let waiters = rows[0]["waiters"].as_array().map(Vec::len);
            wait::check(waiters == Some(count), rows.to_string())
        });
    }
    for dead in queue.drain(..8) {
        dead.signal(SIGKILL);
        dead.wait();
    }
    open_gate(files.path());
    holder.wait().code(0);
    let began = Instant::now();
    for alive in queue {
        alive.wait().code(0);
    }
    // A delay of 2 s for each would make 20 s. The rest is room for a busy machine.
    assert_in_time!(
        began.elapsed() < Duration::from_secs(12),
        "{:?}",
        began.elapsed()
    );
}

fn a_waiter_that_is_no_longer_needed_leaves_a_success_alone(host: &Host) {
    for (key, first, waiting, daily, status) in [
        ("order", "--order 1", "--order 2", "--order 3", 79),
        ("once", "--once", "--once", "", 0),
    ] {
        let files = cleanup::directory();
        let run = |options: &str| host.call(&format!("run --key {key} --wait 100s {options}"));
        let holder = run(first).cwd(files.path()).hold(UNTIL_GATE);
        let waiter = run(&format!("{waiting} --wake poll echo ran")).start();
        wait::until("the waiter to queue", || {
            let rows = host.call(&format!("status --json {key}")).run().json();
            wait::check(rows[0]["waiters"][0].is_object(), rows.to_string())
        });
        waiter.signal(SIGSTOP);
        open_gate(files.path());
        holder.wait().code(0);
        let daily_job = || run(&format!("--once-per 1d {daily} true")).run();
        daily_job().code(0);

        waiter.signal(SIGCONT);
        assert_eq!(waiter.wait().code(status).text(), "", "{key}");
        daily_job().code(75);
    }
}

fn open_gate(files: &Path) {
    fs::write(files.join("gate"), "").expect("a file");
}

fn lines(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

fn twenty_callers_migrate_once_although_two_runners_die(host: &Host) {
    let directory = cleanup::directory();
    let files = directory.path();
    let job = format!("echo $CALLER >> started; {UNTIL_GATE}; echo $CALLER >> done");
    let start = |caller: usize| {
        let run = host.call("run -k k -t 10s --once").cwd(files);
        Some(run.env("CALLER", caller.to_string()).job(&job).start())
    };
    let mut callers: Vec<_> = (0..20).map(start).collect();
    let runner = |number: usize| -> usize {
        let started = wait::within(Duration::from_secs(90), "the next runner", || {
            let started = lines(&files.join("started"));
            started.get(number).cloned().ok_or(format!("{started:?}"))
        });
        started.parse().expect("a number")
    };
    for number in 0..2 {
        let killed = callers[runner(number)].take().expect("a caller");
        killed.signal(SIGKILL);
        killed.wait();
    }
    let third = runner(2);
    host.call("run -k k --once --wait 100ms true")
        .run()
        .code(75);
    open_gate(files);
    for caller in callers.into_iter().flatten() {
        caller.wait().code(0);
    }
    assert_promise!(lines(&files.join("started")).len() == 3, "it ran again");
    assert_eq!(lines(&files.join("done")), [third.to_string()]);
    host.ok("status --check");
}

fn success_is_remembered_until_retire(host: &Host) {
    let once = |job: &str| host.call("run -k k --once").job(job).run();
    once("exit 3").code(3);
    once("echo ran").code(0).stdout("ran\n");
    host.assert_runs("-k k");
    host.ok("gc --keep 1s");
    let files = cleanup::directory();
    let holder = host.call("run -k k").cwd(files.path()).hold(UNTIL_GATE);
    let served = once("echo ran").code(0).stdout("");
    served.one_line(&["\"k\" was done", "dblock retire k"]);
    open_gate(files.path());
    holder.wait().code(0);
    assert_eq!(host.ok("status --json").text().trim(), "[]");
    host.ok("retire k");
    once("echo ran").code(0).stdout("ran\n");
}

fn builds_in_random_order_never_go_back(host: &Host) {
    let directory = cleanup::directory();
    let files = directory.path();
    let deploy = |number: u32| {
        let run = host.call(&format!(
            "run -k k --wait --order {number} --note b{number}"
        ));
        run.cwd(files).job(&format!("echo {number} >> deployed"))
    };
    let mut numbers = Vec::from_iter(5..15);
    fastrand::shuffle(&mut numbers);
    let builds = Vec::from_iter(numbers.iter().map(|n| (*n, deploy(*n).start())));
    let mut ran = Vec::new();
    for (number, build) in builds {
        let output = build.wait();
        if status(&output) == 0 {
            ran.push(number);
        } else {
            output.code(79).one_line(&["a newer run"]);
        }
    }
    ran.sort_unstable();
    let ran = Vec::from_iter(ran.iter().map(u32::to_string));
    assert_promise!(lines(&files.join("deployed")) == ran, "of {numbers:?}");
    assert_eq!(ran.last().map(String::as_str), Some("14"));

    deploy(14).run().code(0);
    host.assert_runs("-k k");
    host.ok("gc --keep 1s");
    deploy(13).run().code(79).one_line(&["--order 14", "b14"]);
    host.ok("retire k");
    deploy(1).run().code(0);
}

fn waiting_writer_goes_before_later_readers(host: &Host) {
    let directory = cleanup::directory();
    let files = directory.path();
    let readers = [0, 1].map(|_| host.call("run -k k --shared").cwd(files).hold(UNTIL_GATE));
    let refused = host.call("run -k k true").run().code(75);
    refused.one_line(&["has 2 shared holders"]);
    let start = |options: &str, name: &str| {
        let run = host.call(&format!("run -k k --wait {options}")).cwd(files);
        run.job(&format!("echo {name} >> order")).start()
    };
    let writer = start("", "writer");
    host.await_waiters("k", 1);
    let late = host.call("run -k k --shared true").run().code(75);
    late.one_line(&["once the shared holders have finished"]);
    let rows = host.ok("status k --json").json();
    let shared = rows.as_array().expect("rows").iter();
    assert_eq!(Vec::from_iter(shared.map(|row| &row["shared"])), [true; 2]);

    let reader = start("--shared", "reader");
    host.await_waiters("k", 2);
    open_gate(files);
    for run in readers.into_iter().chain([writer, reader]) {
        run.wait().code(0);
    }
    assert_eq!(lines(&files.join("order")), ["writer", "reader"]);
    assert_eq!(host.ok("status --json").text().trim(), "[]");
}

fn dead_holders_of_either_kind_are_taken_over(host: &Host) {
    let files = cleanup::directory();
    for (dead, count, next) in [("--shared", 3, ""), ("", 1, "--shared")] {
        let options = format!("-k k -t 3s {dead}");
        let holders = Vec::from_iter((0..count).map(|_| {
            host.call(&format!("run {options}"))
                .cwd(files.path())
                .hold(UNTIL_GATE)
        }));
        for holder in holders {
            holder.signal(SIGKILL);
            holder.wait();
        }
        host.assert_runs(&format!("-k k --wait 60s {next}"));
        assert_eq!(host.ok("status --json").text().trim(), "[]");
    }
}

fn runs_that_wait_for_each_other_are_diagnosed(host: &Host) {
    let files = cleanup::directory();
    let nest = |outer: &str, inner: &str| {
        let run = host.call(&format!("run -k {outer} --pass-credentials"));
        let job = format!("echo held; {UNTIL_GATE}; exec dblock run -k {inner} --wait -- true");
        let mut running = run.cwd(files.path()).job(&job).start();
        running.lines(1);
        running
    };
    let (first, second) = (nest("a", "b"), nest("b", "a"));
    open_gate(files.path());
    for line in ["status", "status a"] {
        wait::until("the diagnosis", || {
            let text = host.ok(line).text().replace('\n', " ");
            let found = text.contains("Deadlock") && text.contains("dblock force-release a");
            wait::check(found, text)
        });
    }
    host.ok("force-release a --yes");
    first.wait().code(76);
    second.wait().code(0);
}

fn readers_and_writers_contend(host: &Host) {
    soak::report(&format!("{:?}", readers::contend(host, None)));
}

#[test]
fn status_creates_no_lock_file_to_look_for_marks() {
    let store = TestStore::embedded();
    store.dblock().args(["status", "k"]).run().code(77);
    assert!(!store.file("locks.db").exists());
}

#[test]
fn once_exits_with_0_exactly_if_the_job_is_done() {
    let store = TestStore::embedded();
    let once = || store.run("k").arg("--once");
    let job = "trap 'exit 0' TERM; echo started; while :; do sleep 0.05; done";
    let mut stopped = once().job(job).start();
    stopped.lines(1);
    stopped.signal(SIGTERM);
    stopped.wait().code(75);
    let accepted = once().arg("--success-exit=3").job("echo ran; exit 3");
    accepted.run().code(0).stdout("ran\n");
    once().job("echo ran").run().code(0).stdout("");
    once().arg("--busy-exit=0").job("true").run().code(64);
}

#[test]
fn unset_build_number_is_a_usage_error() {
    let store = TestStore::embedded();
    for number in ["", "1.5", "v3"] {
        let run = store.run("k").args(["--order", number]).job("true").run();
        run.code(64).says(&["whole number"]);
    }
}

#[test]
fn operators_see_and_stop_shared_holders() {
    let store = TestStore::embedded();
    let start = || {
        let run = store.run("k").args(["--shared", "--ttl", "4s"]);
        run.hold("exec sleep 60")
    };
    let holders = [start(), start()];
    let shown = |line: &[&str]| store.dblock().args(line).run().code(0).text().to_owned();
    assert!(shown(&["status"]).contains("k (2 shared)"));
    shown(&["force-release", "k", "--yes"]);
    for holder in holders {
        holder.wait().code(76);
    }
    assert_eq!(shown(&["history"]).matches(" shared ").count(), 2);
    assert!(shown(&["history", "--json"]).contains("\"shared\": true"));
}

#[test]
fn job_cannot_turn_its_shared_lock_into_an_exclusive_one() {
    let store = TestStore::embedded();
    let outer = || store.run("k").args(["--shared", "--pass-credentials"]);
    let inner = |options: &str| format!("dblock run -k k --reentrant {options} -- echo ran");
    outer().job(&inner("--shared")).run().stdout("ran\n");
    let refused = outer().job(&inner("--wait")).run().code(75);
    refused.one_line(&["in shared mode by the enclosing job"]);
}

#[test]
fn only_an_exclusive_lock_covers_a_nested_shared_one() {
    let store = TestStore::embedded();
    let under = |slots| {
        let outer = store
            .run("k")
            .args(["--slots", slots, "--pass-credentials"]);
        outer.job("dblock run -k k --reentrant --shared -- echo ran")
    };
    under("1").run().code(0).stdout("ran\n");
    under("2").run().code(78).one_line(&["--slots 2"]);
}

#[test]
fn scripts_share_a_lock_too() {
    let store = TestStore::embedded();
    let acquire = |options: &str| store.shell(&format!("dblock acquire -k k {options}")).run();
    acquire("--shared").code(0);
    acquire("--shared").code(0);
    acquire("").code(75).one_line(&["2 shared holders"]);
}

#[test]
fn nested_run_without_a_store_names_the_option() {
    let store = TestStore::embedded();
    let nested = store.run("a").job("dblock run -k b true").run().code(78);
    nested.one_line(&["--pass-credentials"]);
}

#[test]
fn job_may_take_longer_than_its_ttl_to_stop() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let job = format!(
        "save() {{ echo saving; {}; exit 5; }}; trap save TERM; echo started; \
         while :; do sleep 0.05; done",
        gate.wait()
    );
    let run = store.run("k").args(["--ttl", "3s", "--kill-after", "5m"]);
    let mut running = run.job(&job).start();
    running.lines(1);
    running.signal(SIGTERM);
    for _ in 0..5 {
        store.wait_for_renewal("k");
    }
    gate.open();
    running.wait().code(5);
}

#[test]
fn long_kill_after_does_not_outlast_a_lost_lease() {
    let store = TestStore::embedded();
    let run = store.run("k").args(["--ttl", "3s", "--kill-after", "5m"]);
    let mut running = run.job("trap '' TERM; echo $$; exec sleep 600").start();
    let job = running.job();
    running.signal(SIGTERM);
    store.steal("k");
    running.wait().code(76);
    assert_promise!(!job.is_alive(), "the job has outlived its lease");
}

/// systemd signals dblock first and then the job, which may end before dblock gets the processor.
#[test]
fn job_that_is_stopped_with_its_service_is_not_done() {
    for (option, status) in [("--once", 75), ("--every=1h", 0), ("--no-wait", 0)] {
        let store = TestStore::embedded();
        let job = "trap 'exit 0' TERM; echo $$; while :; do sleep 0.05; done";
        let mut running = store.run("k").arg(option).job(job).start();
        let job = running.job();
        running.signal(SIGSTOP);
        running.signal(SIGTERM);
        job.signal(SIGTERM);
        wait::until("the job to end", || {
            wait::check(!job.is_alive(), running.facts())
        });
        running.signal(SIGCONT);
        running.wait().code(status);
        store
            .run("k")
            .arg(option)
            .job("echo ran")
            .run()
            .code(0)
            .stdout("ran\n");
    }
}
