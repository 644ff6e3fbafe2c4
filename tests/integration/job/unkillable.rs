//! A job that is stuck in the kernel, as on a network file system whose server is gone. SIGKILL
//! does not end it, and it keeps the lock for as long as possible.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::dblock::Dblock;
use crate::support::frozen::{Frozen, wait_until_stuck};
use crate::support::jobs::quoted;
use crate::support::process::Process;
use crate::support::process_marks::MarkedProcesses;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{assert_in_time, on_one_store, wait};

on_one_store!(
    a_stuck_job_keeps_the_lock_until_it_is_gone,
    loss_is_reported_despite_a_stuck_job,
    a_stuck_job_dies_when_it_can_after_dblock_was_killed,
);

/// Starts a job of a shell and a child that is stuck, and returns both.
#[track_caller]
fn start(run: Dblock, processes: &MarkedProcesses, frozen: &Frozen) -> (Running, [Process; 2]) {
    let file = frozen.file();
    let write = format!("echo >{}", quoted(file.to_str().expect("UTF-8")));
    let job = format!("sh -c {} & echo $!; echo $$; exec sleep 60", quoted(&write));
    let run = processes
        .mark(run)
        .args(["--ttl", "4s", "--kill-after", "1s"]);
    let mut running = run.job(&job).start();
    let processes = running.processes(2);
    wait_until_stuck(processes[0]);
    (running, [processes[0], processes[1]])
}

#[track_caller]
fn wait_for_the_end_of(process: Process) {
    wait::until("the rest of the job to die", || {
        wait::check(!process.is_alive(), format!("{process:?} lives"))
    });
}

/// Returns whether the text contains the number as a whole word.
fn names(text: &str, process: Process) -> bool {
    let number = process.pid().to_string();
    let mut words = text.split(|c: char| !c.is_ascii_digit());
    words.any(|word| word == number)
}

/// Returns dblock's stderr so far.
fn said(running: &Running) -> String {
    let facts = running.facts();
    let said = facts.split_once("--- stderr\n");
    said.map_or_else(String::new, |(_, said)| said.to_owned())
}

fn a_stuck_job_keeps_the_lock_until_it_is_gone(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let frozen = match Frozen::new() {
        Ok(frozen) => frozen,
        Err(why) => return skipped(&why),
    };
    let (running, [stuck, shell]) = start(store.run("k"), &processes, &frozen);
    let before = store.row("k");
    running.signal(SIGTERM);
    wait_for_the_end_of(shell);
    wait::until("a line that names what cannot be killed", || {
        let said = said(&running);
        wait::check(names(&said, stuck), running.facts())
    });
    // Longer than a lease.
    for _ in 0..4 {
        store.wait_for_renewal("k");
    }
    let after = store.row("k");
    assert_eq!((after.owner, after.token), (before.owner, before.token));
    assert!(stuck.is_alive());
    running.assert_running();
    let printed = said(&running);
    assert_eq!(
        printed.matches(&stuck.pid().to_string()).count(),
        1,
        "{printed}"
    );
    store.run("k").args(["--", "true"]).run().code(75);
    frozen.thaw();
    running.wait().signal(SIGTERM);
    processes.assert_gone();
    store.assert_free("k");
}

fn loss_is_reported_despite_a_stuck_job(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let frozen = match Frozen::new() {
        Ok(frozen) => frozen,
        Err(why) => return skipped(&why),
    };
    let (running, [stuck, shell]) = start(store.run("k"), &processes, &frozen);
    store.delete("k");
    wait_for_the_end_of(shell);
    let killed = Instant::now();
    let output = running.wait().code(76).says(&["\"k\""]);
    // Five seconds after the first kill, plus slack for a busy machine.
    let took = killed.elapsed();
    assert_in_time!(took < Duration::from_secs(10), "{took:?}");
    assert!(took > Duration::from_secs(3), "{took:?}");
    assert!(stuck.is_alive());
    assert!(names(&output.stderr, stuck), "{}", output.stderr);
    assert!(!names(&output.stderr, shell), "{}", output.stderr);
    store.assert_free("k");
    frozen.thaw();
    processes.vanishes();
}

/// The guard stays until the job ends, so a process that a thaw could resume is never unsupervised.
fn a_stuck_job_dies_when_it_can_after_dblock_was_killed(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let frozen = match Frozen::new() {
        Ok(frozen) => frozen,
        Err(why) => return skipped(&why),
    };
    let (running, [stuck, shell]) = start(store.run("k"), &processes, &frozen);
    running.signal(SIGKILL);
    running.wait().signal(SIGKILL);
    wait_for_the_end_of(shell);
    assert!(stuck.is_alive());
    frozen.thaw();
    processes.vanishes();
}

/// The lease is lost if the database cannot be reached in time. If it comes back and nobody else
/// has taken the key, the lease is kept for the remaining processes.
#[test]
fn a_stuck_job_keeps_the_lock_when_the_database_is_back() {
    let (store, processes) = (TestStore::on_server(), MarkedProcesses::new());
    let frozen = match Frozen::new() {
        Ok(frozen) => frozen,
        Err(why) => return skipped(&why),
    };
    let proxy = Proxy::start(store.database().server().port());
    let url = store.database().url_at(proxy.port());
    let run = store.run("k").env("DBLOCK_URL", url);
    let (running, [stuck, shell]) = start(run, &processes, &frozen);
    let before = store.row("k");
    proxy.refuse();
    wait_for_the_end_of(shell);
    proxy.pass();
    // Longer than a lost run waits for what it cannot kill.
    for _ in 0..5 {
        store.wait_for_renewal("k");
    }
    let after = store.row("k");
    assert_eq!((after.owner, after.token), (before.owner, before.token));
    running.assert_running();
    assert!(names(&said(&running), stuck), "{}", running.facts());
    store.run("k").args(["--", "true"]).run().code(75);
    frozen.thaw();
    running.wait().code(76).says(&["\"k\""]);
    processes.vanishes();
    store.assert_free("k");
}
