//! A job that starts with setsid(1) keeps its lock and its status, as it does under flock.

use std::fs;

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP, SIGTERM, SIGUSR1};

use crate::support::process_marks::MarkedProcesses;
use crate::support::store::TestStore;
use crate::support::wait;

/// Ways to reach `setsid` without a fork. The last word is the job's script.
const LAUNCHERS: [&[&str]; 6] = [
    &["setsid", "sh", "-c"],
    &["nice", "setsid", "sh", "-c"],
    &["setsid", "setsid", "sh", "-c"],
    &["busybox", "setsid", "sh", "-c"],
    &["sh", "-c", "S=sets; exec ${S}id sh -c \"$0\""],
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
fn a_job_that_ends_at_once_has_its_status() {
    let store = TestStore::embedded();
    for _ in 0..20 {
        store.run("k").args(["--", "setsid", "false"]).run().code(1);
    }
}

#[test]
fn the_lock_lasts_until_the_groups_before_and_after_setsid_are_empty() {
    for script in [
        "exec setsid sh -c \"(echo started; $0) & exit 3\"",
        "(echo started; eval \"$0\") & exec setsid sh -c 'exit 3'",
    ] {
        let store = TestStore::embedded();
        let gate = store.gate();
        let mut running = store.run("k").job(script).arg(gate.wait()).start();
        running.lines(1);

        store.run("k").job("true").run().code(75);
        gate.open();
        running.wait().code(3);
    }
}

#[test]
fn the_job_is_the_first_process_for_a_pause_and_a_gentle_stop() {
    let store = TestStore::embedded();
    let run = store
        .run("k")
        .args(["--kill-mode", "mixed", "--", "setsid"]);
    let mut running = run.args(["sh", "-c", "echo $$; exec sleep 60"]).start();
    let job = running.job();

    job.signal(SIGSTOP);
    job.signal(SIGCONT);
    running.signal(SIGTERM);
    running.wait().signal(SIGTERM);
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
fn an_explicit_fork_still_detaches_the_program() {
    let script = "exec setsid --fork sleep 60 >/dev/null 2>&1";
    for command in [
        &[
            "setsid",
            "--fork",
            "sh",
            "-c",
            "exec sleep 60 >/dev/null 2>&1",
        ][..],
        &["sh", "-c", script],
        &["sh", "start.sh"],
    ] {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        fs::write(store.file("start.sh"), script).expect("a file");
        let run = processes.mark(store.run("k")).cwd(&store.file(""));
        run.arg("--").args(command).run().code(0);

        wait::until("only the daemon is left", || {
            let job = processes.job();
            wait::check(job.len() == 1, format!("{job:?}"))
        });
        assert_eq!(store.rows("k"), []);
    }
}
