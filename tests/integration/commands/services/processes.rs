//! What becomes of a service's other processes when its main process ends.

use std::time::Duration;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::process::Process;
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::{assert_promise, wait};

/// Starts a worker with a task in a session of its own. Returns the run, the worker and the task.
fn start_worker(store: &TestStore<'_>, options: &str, task: &str) -> (Running, Process, Process) {
    let mut run = store
        .run("k")
        .args(options.split_whitespace())
        .env("TASK", format!("{task}; echo $$; exec sleep 600 >&- 2>&-"))
        .job(r#"echo $$; setsid sh -c "$TASK" & exec sleep 600"#)
        .start();
    let lines = run.lines(2);
    (
        run,
        Process::printed(&lines[0]),
        Process::printed(&lines[1]),
    )
}

#[test]
fn the_task_of_a_crashed_worker_is_dead_before_the_standby_starts() {
    for (options, task) in [
        ("--service --kill-after 1h", ":"),
        ("--service --kill-after 1h --kill-mode mixed", ":"),
        ("--service --kill-after 1s --leftovers kill", "trap '' TERM"),
    ] {
        let store = TestStore::on_one_server();
        let (service, worker, task) = start_worker(&store, options, task);
        let is_dead = format!("! kill -0 {}", task.pid());
        let standby = store.run("k").arg("--service").job(&is_dead).start();

        worker.signal(SIGKILL);
        service.wait().signal(SIGKILL);
        let standby = standby.wait();
        assert_promise!(standby.exit_status().success(), "{options}: {standby:?}");
    }
}

#[test]
fn the_lease_is_renewed_while_a_task_ends_and_the_guard_kills_it_if_dblock_dies() {
    let store = TestStore::on_one_server();
    let options = "--service --ttl 9s --kill-after 1h";
    let (service, worker, task) = start_worker(&store, options, "trap '' TERM");

    worker.signal(SIGKILL);
    let renewals = || store.rows("k")[0].renewals;
    let before = renewals();
    wait::until("a renewal", || {
        wait::check(renewals() > before, service.facts())
    });
    assert!(task.is_alive(), "{}", service.facts());

    service.signal(SIGKILL);
    let left = u64::try_from(store.left_ms("k")).expect("a live lease");
    wait::promised_within(Duration::from_millis(left), "the task to die", || {
        wait::check(!task.is_alive(), service.facts())
    });
}

#[test]
fn a_daemon_survives_any_other_run_and_does_not_keep_the_key() {
    for options in [
        "--leftovers kill",
        "--service --leftovers wait",
        "--service --leftovers leave",
    ] {
        let store = TestStore::embedded();
        let (run, worker, daemon) = start_worker(&store, options, ":");

        worker.signal(SIGKILL);
        wait::until("the release", || {
            wait::check(!run.process().is_alive(), run.facts())
        });
        store.run("k").job("true").run().code(0);
        assert!(daemon.is_alive(), "{options}");
        daemon.signal(SIGTERM);
    }
}

#[test]
fn a_worker_that_daemonises_is_stopped_and_cron_mails_that_once() {
    let store = TestStore::embedded();
    let run = |options: &str, status: u8| {
        let job = format!("setsid -f sleep 600; exit {status}");
        let output = store
            .run("k")
            .arg("--service")
            .args(options.split_whitespace())
            .args(["--kill-after", "1m"])
            .env("XDG_STATE_HOME", store.file("state"))
            .job(&job)
            .run();
        output.code(status.into())
    };
    let words = ["stopped them", "stay in the foreground"];

    run("", 1).quiet();
    for _ in 0..2 {
        run("", 0).one_line(&words);
    }
    run("--no-wait --quiet", 0)
        .one_line(&words)
        .says(&["once a day"]);
    run("--no-wait --quiet", 0).quiet();

    store
        .run("k")
        .arg("--service")
        .job("true")
        .run()
        .code(0)
        .quiet();
}
