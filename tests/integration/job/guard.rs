//! The guard: whichever processes are killed or stopped, in any order, no process of the job
//! outlives the lease or is left unsupervised.
//!
//! `DBLOCK_TEST_ROUNDS` sets how many different moments each test tries.

use std::env;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM};
use nix::sys::signal::{kill, killpg};
use nix::unistd::Pid;

use crate::support::jobs::{STAMP, perl};
use crate::support::outcome::status;
use crate::support::process::Process;
use crate::support::process_marks::{A_SECOND, MarkedProcesses};
use crate::support::running::Running;
use crate::support::store::{Gate, TestStore};
use crate::support::{assert_in_time, assert_promise, on_one_store, pty, wait};

on_one_store!(
    timing_the_job_dies_when_dblock_is_killed,
    timing_the_job_dies_when_the_guard_is_killed,
    stopped_dblock_reports_the_status_of_its_ended_job,
    a_run_leaves_nothing_but_a_daemon,
);

/// A job of about six processes: the leader, a child that ignores TERM, one in its own session, and
/// a daemon whose parents have exited.
const TREE: &str = "echo $$; (trap '' TERM; exec sleep 60) & setsid sleep 60 & \
                    setsid sh -c 'setsid sleep 60 & exit' & exec sleep 60";

/// The long-lived processes of [`TREE`].
const IN_TREE: usize = 4;

/// A TTL, in seconds, that needs no renewal during a test.
const LONG: &str = "10m";

fn rounds() -> u64 {
    let text = env::var("DBLOCK_TEST_ROUNDS").unwrap_or_else(|_| "15".to_owned());
    text.parse().expect("DBLOCK_TEST_ROUNDS is a number")
}

/// Sleeps, so that the next step hits a different moment in each round.
fn pass(time: Duration) {
    thread::sleep(time);
}

/// Returns a random time up to a limit.
fn up_to(limit: Duration) -> Duration {
    limit.mul_f64(fastrand::f64())
}

/// Starts [`TREE`], and waits for all of its processes unless it is to be hit early.
#[track_caller]
fn start(store: &TestStore, processes: &MarkedProcesses, key: &str, settled: bool) -> Running {
    let run = processes.mark(store.run(key)).args(["--ttl", LONG]);
    let mut running = run.job(TREE).start();
    if settled {
        settle(&mut running, processes);
    }
    running
}

/// Waits until all processes of [`TREE`] exist.
#[track_caller]
fn settle(running: &mut Running, processes: &MarkedProcesses) {
    running.job();
    wait::until("the job's processes", || {
        let job = processes.job();
        // sh, setsid and perl do not count while they are about to exec.
        let sleeping = job
            .iter()
            .filter(|it| format!("{it:?}").contains("sleep 60"));
        wait::check(
            sleeping.count() >= IN_TREE && job.len() == IN_TREE,
            format!("{job:?} {}", running.facts()),
        )
    });
}

#[expect(
    clippy::print_stdout,
    reason = "the test harness shows it only if the test fails"
)]
/// Runs [`rounds`] rounds with random pauses. Every second one waits for the whole job; the others
/// count from dblock's start.
fn at_any_moment(mut round: impl FnMut(&str, bool, Duration)) {
    for number in 0..rounds() {
        let settled = number % 2 == 0;
        let limit = if settled { 20 } else { 120 };
        let pause = up_to(Duration::from_millis(limit));
        println!("round {number}: settled {settled}, {pause:?}");
        // A killed dblock leaves its row behind.
        round(&format!("k{number}"), settled, pause);
    }
}

#[test]
fn the_guard_is_between_dblock_and_the_job() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let mut running = start(&store, &processes, "k", false);
    let first = running.job();
    let guard = processes.guard(running.pid());
    let dblock = running.process();
    assert_ne!(
        guard.group(),
        dblock.group(),
        "what hits one group would hit both"
    );
    let session = |process: Process| pty::session_of(process.pid());
    assert_eq!(session(guard), session(dblock));
    assert_eq!(first.group(), Some(first.pid()));
    assert_eq!(session(first), session(dblock));
    assert_ne!(guard.group(), first.group());
    running.signal(SIGTERM);
    running.wait();
    processes.vanishes();
}

fn timing_the_job_dies_when_dblock_is_killed(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let running = start(store, &processes, "k", true);
    running.signal(SIGKILL);
    processes.dies_within(A_SECOND);
    running.wait().signal(SIGKILL);
    processes.vanishes();
    // No process is left to delete it, and nobody has taken it over yet.
    assert_eq!(store.rows("k").len(), 1);
}

#[test]
fn timing_the_job_dies_when_dblock_is_killed_at_any_moment() {
    let store = TestStore::embedded();
    at_any_moment(|key, settled, pause| {
        let processes = MarkedProcesses::new();
        let running = start(&store, &processes, key, settled);
        pass(pause);
        running.signal(SIGKILL);
        processes.dies_within(A_SECOND);
        running.wait().signal(SIGKILL);
        processes.vanishes();
    });
}

#[test]
fn timing_the_job_dies_when_the_group_of_dblock_is_killed() {
    let store = TestStore::embedded();
    at_any_moment(|key, settled, pause| {
        let processes = MarkedProcesses::new();
        let running = start(&store, &processes, key, settled);
        pass(pause);
        let group = running.process().group().expect("dblock is there");
        killpg(Pid::from_raw(group), SIGKILL).expect("the group can be signalled");
        processes.dies_within(A_SECOND);
        running.wait().signal(SIGKILL);
        processes.vanishes();
    });
}

fn timing_the_job_dies_when_the_guard_is_killed(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let running = start(store, &processes, "k", true);
    processes.guard(running.pid()).signal(SIGKILL);
    processes.dies_within(A_SECOND);
    running.wait().code(76).says(&["\"k\""]);
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn timing_the_job_dies_when_the_guard_is_killed_at_any_moment() {
    let store = TestStore::embedded();
    at_any_moment(|key, settled, pause| {
        let processes = MarkedProcesses::new();
        let running = start(&store, &processes, key, settled);
        let guard = processes.guard(running.pid());
        pass(pause);
        guard.signal(SIGKILL);
        processes.dies_within(A_SECOND);
        let output = running.wait();
        // Before the job has started it is an internal error; afterwards it is a loss.
        let allowed = if settled { &[76][..] } else { &[70, 76] };
        assert!(allowed.contains(&status(&output)), "{output:?}");
        processes.assert_gone();
        store.assert_free(key);
    });
}

/// Kills one process, and a second one 5 ms after the first has died. The second must have been
/// scheduled in between: on a busy machine it may not be, and then it cannot have reacted.
#[track_caller]
fn kill_in_turn(first: Process, second: Process) {
    const APART: Duration = Duration::from_millis(5);
    let before = Scheduled::of(second);
    first.signal(SIGKILL);
    let mut dead = None;
    wait::until("the second to have had its chance", || {
        if first.is_alive() {
            return Err(format!("{first:?} is alive"));
        }
        let begin = *dead.get_or_insert_with(Instant::now);
        let now = Scheduled::of(second);
        let (Some(before), Some(now)) = (&before, &now) else {
            return Ok(()); // It has ended, or the kernel does not tell.
        };
        let waited = now.waited.saturating_sub(before.waited);
        let ran = now.ran.saturating_sub(before.ran);
        // The current wait is not included.
        let its_turn = ran >= APART || (!ran.is_zero() && !now.runnable);
        wait::check(
            its_turn && begin.elapsed().saturating_sub(waited) >= APART,
            format!("{before:?} {now:?}"),
        )
    });
    if second.is_alive() {
        second.signal(SIGKILL);
    }
}

/// The scheduler's statistics for the main thread of a process; see sched-stats in the kernel's
/// documentation.
#[derive(Debug)]
struct Scheduled {
    ran: Duration,
    waited: Duration,
    runnable: bool,
}

impl Scheduled {
    fn of(process: Process) -> Option<Self> {
        let text = fs::read_to_string(format!("/proc/{}/schedstat", process.pid())).ok()?;
        let mut numbers = text.split_whitespace().map_while(|word| word.parse().ok());
        let (ran, waited) = (numbers.next()?, numbers.next()?);
        let stat = fs::read_to_string(format!("/proc/{}/stat", process.pid())).ok()?;
        Some(Self {
            ran: Duration::from_nanos(ran),
            waited: Duration::from_nanos(waited),
            runnable: stat.contains(") R "),
        })
    }
}

#[test]
fn timing_the_job_dies_when_dblock_is_killed_and_then_the_guard() {
    both_are_killed(|dblock, guard| kill_in_turn(dblock, guard));
}

#[test]
fn timing_the_job_dies_when_the_guard_is_killed_and_then_dblock() {
    both_are_killed(|dblock, guard| kill_in_turn(guard, dblock));
}

fn both_are_killed(kill: impl Fn(Process, Process)) {
    let store = TestStore::embedded();
    for number in 0..rounds() {
        let processes = MarkedProcesses::new();
        let running = start(&store, &processes, &format!("k{number}"), true);
        let guard = processes.guard(running.pid());
        pass(up_to(Duration::from_millis(20)));
        kill(running.process(), guard);
        processes.dies_within(A_SECOND);
        running.wait().fails();
        processes.vanishes();
    }
}

/// Which clock of [`STAMP`] a store measures leases on. The test server runs on this host, so it
/// has the host's clock.
#[derive(Clone, Copy)]
enum StoreClock {
    Boot = 0,
    TimeOfDay = 1,
}

/// Returns the last complete timestamp in a file.
#[track_caller]
fn last_stamp(path: &Path, clock: StoreClock) -> i64 {
    let text = fs::read_to_string(path).expect("the job has written");
    let (whole, _) = text.rsplit_once('\n').expect("the job has written a line");
    let line = whole.lines().last().expect("there is a line");
    let word = line.split(' ').nth(clock as usize).expect("two clocks");
    word.parse().expect("a number")
}

/// Stops dblock, and checks that a job which ignores TERM is killed in time.
fn a_stopped_dblock(store: &TestStore, clock: StoreClock) {
    let (processes, stamps) = (MarkedProcesses::new(), store.file("stamps"));
    let stamping = perl(STAMP, &[stamps.to_str().expect("the path is UTF-8")]);
    let run = processes.mark(store.run("k")).args(["--ttl", "2s"]);
    let job = format!("echo $$; setsid {stamping} & exec {stamping}");
    let mut running = run.job(&job).start();
    running.job();
    store.wait_for_renewal("k");
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    let row = store.row("k");
    processes.dies_within(Duration::from_secs(10));
    let last = last_stamp(&stamps, clock);
    assert!(
        last < row.expire_at,
        "the job was alive {} ms after the lease had expired",
        last - row.expire_at
    );
    // The deadline killed it, and nothing did so earlier.
    let early = row.expire_at - last;
    assert_in_time!(
        early < 1500,
        "the job was dead {early} ms before the end of the lease"
    );
    wait::until("the lease to expire", || match store.left_ms("k") {
        left if left < 0 => Ok(()),
        left => Err(format!("{left} ms left")),
    });
    assert_eq!(store.row("k"), row, "nobody was there to change it");
    running.signal(SIGCONT);
    running.wait().code(76).says(&["\"k\""]);
    processes.assert_gone();
    store.assert_free("k");
}

mod timing_a_stopped_dblock_does_not_keep_its_job_alive {
    use super::{StoreClock, TestStore, a_stopped_dblock};

    #[test]
    fn embedded() {
        a_stopped_dblock(&TestStore::embedded(), StoreClock::Boot);
    }

    #[test]
    fn on_server() {
        a_stopped_dblock(&TestStore::on_server(), StoreClock::TimeOfDay);
    }
}

#[test]
fn job_survives_a_brief_stop_of_dblock() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.gate();
    let run = processes.mark(store.run("k")).args(["--ttl", "6s"]);
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let mut running = run.job(&job).start();
    running.job();
    for _ in 0..3 {
        running.signal(SIGSTOP);
        running.process().wait_until_stopped();
        running.signal(SIGCONT);
    }
    store.wait_for_renewal("k");
    gate.open();
    running.wait().code(5);
    processes.assert_gone();
    store.assert_free("k");
}

/// Stops a process again and again until this is dropped. dblock continues it whenever it finds it
/// stopped, so it still runs for brief moments.
struct Held {
    enough: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Held {
    fn new(process: Process) -> Self {
        let enough = Arc::new(AtomicBool::new(false));
        let over = Arc::clone(&enough);
        let thread = thread::spawn(move || {
            while !over.load(Ordering::Relaxed) && process.is_alive() {
                // An unreaped process keeps its pid, and the pid cannot be reused between the check
                // and the signal: wrapping around takes hours.
                kill(Pid::from_raw(process.pid()), SIGSTOP).ok();
                thread::sleep(Duration::from_micros(200));
            }
        });
        Self {
            enough,
            thread: Some(thread),
        }
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        self.enough.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

/// Stops the guard, once or permanently.
fn stopped_guards(test: impl Fn(&mut dyn FnMut(Process))) {
    test(&mut |guard| guard.signal(SIGSTOP));
    let mut held = Vec::new();
    test(&mut |guard| held.push(Held::new(guard)));
}

/// Starts a job that ends with status 5 when the gate opens.
fn gated(store: &TestStore, processes: &MarkedProcesses, ttl: &str) -> (Running, Gate) {
    let gate = store.gate();
    let run = processes.mark(store.run("k")).args(["--ttl", ttl]);
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let mut running = run.job(&job).start();
    running.job();
    (running, gate)
}

fn stopped_dblock_reports_the_status_of_its_ended_job(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let (running, gate) = gated(store, &processes, "30s");
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    gate.open();
    processes.dies_within(wait::LIMIT);
    running.signal(SIGCONT);
    running.wait().code(5).quiet();
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn a_job_that_had_ended_before_the_lease_did_keeps_its_status() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let (running, gate) = gated(&store, &processes, "4s");
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    let row = store.row("k");
    gate.open();
    processes.dies_within(Duration::from_secs(1));
    // The guard kills the survivors one safety margin before the lease expires.
    assert_in_time!(
        store.left_ms("k") > 200,
        "the test was too slow for {row:?}"
    );
    wait::until("the lease to expire", || match store.left_ms("k") {
        left if left < 0 => Ok(()),
        left => Err(format!("{left} ms left")),
    });
    store.run("k").job("true").start().wait().code(0);
    running.signal(SIGCONT);
    running.wait().code(5).quiet();
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn timing_a_stopped_guard_does_not_keep_a_lost_job_alive() {
    stopped_guards(|stop| {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let run = processes.mark(store.run("k")).args(["--ttl", "4s"]);
        let mut running = run.job(TREE).start();
        settle(&mut running, &processes);
        stop(processes.guard(running.pid()));
        let left = u64::try_from(store.left_ms("k")).expect("the lease is alive");
        store.delete("k");
        processes.dies_before_expiry(Duration::from_millis(left));
        running.wait().code(76).says(&["\"k\""]);
        processes.vanishes();
        store.assert_free("k");
    });
}

#[test]
fn stopped_guard_does_not_delay_a_kill() {
    stopped_guards(|stop| {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let run = processes
            .mark(store.run("k"))
            .args(["--kill-after", "500ms"]);
        let mut running = run.job(TREE).start();
        settle(&mut running, &processes);
        stop(processes.guard(running.pid()));
        running.signal(SIGTERM);
        running.wait().fails().took_at_most(Duration::from_secs(10));
        processes.vanishes();
        store.assert_free("k");
    });
}

#[test]
fn a_stopped_guard_and_a_stopped_spare_are_continued() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let (running, gate) = gated(&store, &processes, LONG);
    processes.guard(running.pid()).signal(SIGSTOP);
    processes.spare(running.pid()).signal(SIGSTOP);

    gate.open();
    running.wait().code(5).quiet();
    processes.assert_gone();
}

#[test]
fn timing_a_guard_with_nothing_to_do_uses_no_processor_time() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.gate();
    // The orphans wake the guard when they end.
    let job = format!("(true & true &); {}", gate.wait());
    let holder = processes.mark(store.run("k")).args(["--ttl", "3s"]);
    let holder = holder.hold(&job);
    let waiter = processes.mark(store.run("k")).arg("--wait");
    let waiter = waiter.job("true").start();

    let guards = [&holder, &waiter].map(|it| processes.guard(it.pid()));
    store.wait_for_renewal("k");
    let before = guards.map(processor_time);
    store.wait_for_renewal("k");
    for (guard, before) in guards.into_iter().zip(before) {
        let used = processor_time(guard).saturating_sub(before);
        assert_in_time!(used < Duration::from_millis(25), "{used:?}");
    }

    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0);
}

/// Returns how long all threads of a process have run.
fn processor_time(process: Process) -> Duration {
    let threads = fs::read_dir(format!("/proc/{}/task", process.pid())).expect("it is alive");
    let threads = threads
        .flatten()
        .filter_map(|it| it.file_name().to_str()?.parse().ok());
    threads
        .filter_map(|id| Some(Scheduled::of(Process::of(id)?)?.ran))
        .sum()
}

#[test]
fn a_stopped_guard_does_not_hold_up_the_end() {
    stopped_guards(|stop| {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let (running, gate) = gated(&store, &processes, "3s");
        stop(processes.guard(running.pid()));
        gate.open();
        // The status is the job's, or reports a guard that has failed.
        let output = running.wait();
        assert!([5, 70, 76].contains(&status(&output)), "{output:?}");
        processes.vanishes();
        store.assert_free("k");
    });
}

#[test]
fn timing_a_guard_that_was_stopped_knows_of_the_renewals() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let (running, gate) = gated(&store, &processes, "2s");
    let guard = processes.guard(running.pid());
    let held = Held::new(guard);
    let row = store.row("k");
    // Longer than the last deadline that the guard has received.
    wait::until("renewals for longer than the lease", || {
        let now = store.row("k");
        wait::check(
            now.expire_at > row.expire_at + 2000,
            format!("{row:?} {now:?} {}", running.facts()),
        )
    });
    drop(held);
    guard.signal(SIGCONT);
    store.wait_for_renewal("k");
    running.assert_running();
    assert!(!processes.job().is_empty(), "the job was killed");
    gate.open();
    running.wait().code(5);
    processes.assert_gone();
    store.assert_free("k");
}

fn a_run_leaves_nothing_but_a_daemon(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let run = processes.mark(store.run("k"));
    let run = run.job("setsid sleep 60 & echo $!; exit 3").start();
    let output = run
        .wait()
        .code(3)
        .quiet()
        .took_at_most(Duration::from_secs(4));
    assert!(processes.own().is_empty(), "left: {:?}", processes.own());
    let daemon = Process::printed(output.text());
    let left = processes.job();
    assert!(
        left.len() == 1 && left[0].process == daemon,
        "{daemon:?} should be left: {left:?}"
    );
    store.assert_free("k");
}

#[test]
fn no_guard_is_left_without_a_job() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = || processes.mark(store.run("k"));
    run().args(["--", "/nonexistent/command"]).run().code(127);
    processes.assert_gone();
    run().args(["--", "/etc/passwd"]).run().code(126);
    processes.assert_gone();
    let _holder = store.run("k").hold("exec sleep 60");
    run().args(["--", "true"]).run().code(75);
    processes.assert_gone();
    run().args(["--wait", "100ms", "--", "true"]).run().code(75);
    processes.assert_gone();
}

#[test]
fn a_waiter_without_a_guard_starts_no_job_and_reports_no_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let run = processes.mark(store.run("k"));
    let waiter = run
        .args(["--wait", "1h", "--at-least", "1h"])
        .job("echo ran")
        .start();
    store.wait_until_reached_by(&waiter);
    let guard = processes.guard(waiter.pid());
    guard.signal(SIGKILL);
    wait::until("the guard to be reaped", || {
        wait::check(guard.group().is_none(), waiter.facts())
    });
    gate.open();
    holder.wait().code(0);
    waiter
        .wait()
        .code(70)
        .stdout("")
        .says(&["not started", "lock-guard"]);
    store.assert_free("k");
}

#[test]
fn nothing_is_left_of_a_killed_waiter() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let _holder = store.run("k").hold("exec sleep 60");
    let run = processes
        .mark(store.run("k"))
        .args(["--wait", "1h", "--", "true"]);
    let waiter = run.start();
    store.wait_until_reached_by(&waiter);
    waiter.signal(SIGKILL);
    waiter.wait().signal(SIGKILL);
    processes.vanishes();
}

#[test]
fn a_daemon_dies_with_a_job_that_takes_too_long() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes
        .mark(store.run("k"))
        .args(["--timeout", "1s", "--kill-after", "500ms"]);
    let mut running = run.job(TREE).start();
    settle(&mut running, &processes);
    running.wait().code(124);
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn a_daemon_dies_with_a_job_that_has_to_be_killed() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes
        .mark(store.run("k"))
        .args(["--kill-after", "500ms"]);
    let mut running = run.job(&format!("trap '' TERM; {TREE}")).start();
    settle(&mut running, &processes);
    running.signal(SIGTERM);
    running.wait().signal(SIGKILL);
    processes.assert_gone();
    store.assert_free("k");
}

/// A service manager signals every process of the service, and the job must still be able to clean
/// up.
#[test]
fn signal_to_all_processes_keeps_the_grace_period() {
    for (name, signal) in [("TERM", SIGTERM), ("INT", SIGINT), ("HUP", SIGHUP)] {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let job = format!(
            "trap 'trap \"\" {name}; sleep 0.5; echo clean; exit 3' {name}; echo $$; \
             while :; do sleep 0.05; done"
        );
        let mut running = processes.mark(store.run("k")).job(&job).start();
        let job = running.job();
        let guard = processes.guard(running.pid());
        for process in [guard, running.process(), job] {
            process.signal(signal);
        }
        let output = running.wait().code(3);
        assert!(output.text().ends_with("\nclean\n"), "{output:?}");
        processes.assert_gone();
        store.assert_free("k");
    }
}

/// A job whose first process has ended and has left another one in the group.
fn with_a_leftover(store: &TestStore, processes: &MarkedProcesses) -> Running {
    let run = processes.mark(store.run("k")).args(["--ttl", LONG]);
    let mut running = run.job("sleep 60 & echo $!; echo $$; exit 3").start();
    let first = running.lines(2)[1].parse().expect("a pid");
    wait::until("the first process to end", || match Process::of(first) {
        Some(process) if process.is_alive() => Err(format!("{process:?} lives")),
        _ => Ok(()),
    });
    running
}

#[test]
fn a_leftover_dies_when_dblock_is_killed() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let running = with_a_leftover(&store, &processes);
    running.signal(SIGKILL);
    processes.dies_within(A_SECOND);
    running.wait().signal(SIGKILL);
    processes.vanishes();
}

#[test]
fn a_leftover_dies_when_the_guard_is_killed() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let running = with_a_leftover(&store, &processes);
    // Only the guard can tell dblock the status of the first process.
    wait::until("dblock to know that the job has ended", || {
        let facts = running.facts();
        wait::check(facts.contains("the job has ended"), facts)
    });

    processes.guard(running.pid()).signal(SIGKILL);
    processes.dies_within(A_SECOND);
    running.wait().code(76).says(&["exited with 3"]);
    processes.assert_gone();
    store.assert_free("k");
}

/// Whichever process is killed while dblock is stopped, the job dies at once, not at the deadline.
#[test]
fn timing_the_job_dies_when_a_stopped_dblock_is_killed() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let running = start(&store, &processes, "k", true);
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    running.signal(SIGKILL);
    processes.dies_within(A_SECOND);
    running.wait().signal(SIGKILL);
    processes.vanishes();
}

/// A thousand processes in separate sessions take longer to die than one, but are still dead before
/// the next holder starts. The kernel has the safety margin for this: here one second.
#[test]
fn alone_a_large_tree_is_dead_before_the_lease_is_over() {
    const LARGE_TREE: &str = r#"
        use POSIX; $SIG{TERM} = 'IGNORE';
        for (1 .. 1000) {
            my $child = fork; die unless defined $child;
            if (!$child) { POSIX::setsid(); $0 = $ARGV[0]; sleep 60; exit }
        }
        $| = 1; print "$$\n"; sleep 60;"#;
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let mark = format!("tree-{}", std::process::id());
    let run = processes.mark(store.run("k")).args(["--ttl", "20s"]);
    let mut running = run.job(&perl(LARGE_TREE, &[&mark])).start();
    running.job();
    running.signal(SIGSTOP);
    let alive = format!("ps -eo stat=,args= | grep '{mark}$' | grep -v -e '^Z' -e grep; true");
    let next = store.run("k").args(["--wait", "--ttl", "30s"]).job(&alive);
    let next = next.run().code(0);
    assert_promise!(
        next.stdout.is_empty(),
        "beside the next holder: {}",
        next.text()
    );
    running.signal(SIGCONT);
    running.wait().code(76);
}
