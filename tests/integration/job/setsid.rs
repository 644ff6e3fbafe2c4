//! A job that starts with setsid(1) keeps its lock and its status, as it does under flock.

use nix::sys::signal::Signal::{SIGKILL, SIGTERM, SIGUSR1};

use crate::support::process_marks::MarkedProcesses;
use crate::support::store::TestStore;
use crate::support::wait;

/// Ways to reach `setsid` without a fork. The last word is the job's script.
const LAUNCHERS: [&[&str]; 3] = [
    &["setsid", "sh", "-c"],
    &["nice", "setsid", "sh", "-c"],
    &["sh", "-c", "cd / && exec setsid sh -c \"$0\""],
];

#[test]
fn the_job_holds_the_lock_and_its_status_is_reported() {
    for launcher in LAUNCHERS {
        let store = TestStore::embedded();
        let gate = store.gate();
        let job = format!("echo started; {}; exit 3", gate.wait());
        let run = store.run("k").arg("--").args(launcher).arg(job);
        let mut running = run.start();
        running.lines(1);

        store.run("k").job("true").run().code(75);
        gate.open();
        running.wait().code(3);
    }
}

#[test]
fn the_job_gets_each_signal_once() {
    let store = TestStore::embedded();
    let job = r#"$| = 1; $SIG{USR1} = sub { print "USR1\n" }; $SIG{TERM} = sub { $terms++ };
                 print "started\n"; for (1 .. 600) { last if $terms; select undef, undef, undef, 0.1 }
                 select undef, undef, undef, 0.3; print "TERM $terms\n"; exit 3"#;
    let run = store.run("k").args(["--", "setsid", "perl", "-e", job]);
    let mut running = run.start();
    running.lines(1);

    running.signal(SIGUSR1);
    running.lines(2);
    running.signal(SIGTERM);
    running.wait().code(3).stdout("started\nUSR1\nTERM 1\n");
}

#[test]
fn a_job_that_is_killed_is_reported_as_killed() {
    let store = TestStore::embedded();
    let job = ["--", "setsid", "sh", "-c", "kill -KILL $$"];
    store.run("k").args(job).run().signal(SIGKILL);
}

#[test]
fn a_missing_setsid_is_reported_as_missing() {
    let store = TestStore::embedded();
    let job = ["--", "/nowhere/setsid", "true"];
    store.run("k").args(job).run().code(127);
}

#[test]
fn an_explicit_fork_still_detaches_the_program() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let daemon = "exec sleep 60 >/dev/null 2>&1";
    let run = processes.mark(store.run("k"));
    run.args(["--", "setsid", "--fork", "sh", "-c", daemon])
        .run()
        .code(0);

    wait::until("only the daemon is left", || {
        let job = processes.job();
        wait::check(job.len() == 1, format!("{job:?}"))
    });
    assert_eq!(store.rows("k"), []);
}
