//! The job is its whole process tree, including processes that have left the group, are stopped,
//! ignore signals, or keep forking.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{
    SIGALRM, SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM, SIGTSTP, SIGUSR1, SIGUSR2, SIGWINCH,
};

use crate::support::jobs::{CHAIN, COUNTER, HEADLESS, HOPPER, STAMP, ZOMBIE_KEEPER, perl, quoted};
use crate::support::kernel::compile;
use crate::support::process::Process;
use crate::support::process_marks::{MarkedProcesses, zombies_of};
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::users::{as_a_user, set_user_id_root};
use crate::support::{assert_in_time, assert_promise, on_one_store, wait};

on_one_store!(
    timing_detached_process_is_killed_on_a_loss,
    detached_process_gets_the_stop_signal,
    timing_leftovers_are_waited_for_and_named,
    timing_leftovers_are_killed,
    timing_leftovers_are_left,
);

/// Starts a job with a short lease.
#[track_caller]
fn start(store: &TestStore, processes: &MarkedProcesses, job: &str) -> Running {
    let run = processes.mark(store.run("k")).args(["--ttl", "4s"]);
    run.job(job).start()
}

/// Waits until the job has at least this many processes.
#[track_caller]
fn wait_for_processes(running: &Running, processes: &MarkedProcesses, count: usize) {
    wait::until("the job's processes", || {
        let job = processes.job();
        wait::check(job.len() >= count, format!("{job:?} {}", running.facts()))
    });
}

/// Takes the lease away, and checks that the whole job is dead before dblock exits and before the
/// lease would have expired.
#[track_caller]
fn assert_all_dies_on_a_loss(store: &TestStore, running: Running, processes: &MarkedProcesses) {
    let left = u64::try_from(store.left_ms("k")).expect("the lease is alive");
    store.delete("k");
    let begin = Instant::now();
    let output = running.wait();
    processes.assert_dead();
    let took = begin.elapsed();
    assert!(
        took < Duration::from_millis(left),
        "{took:?}, and {left} ms were left"
    );
    output.code(76).says(&["\"k\""]);
    processes.assert_gone();
    store.assert_free("k");
}

fn timing_detached_process_is_killed_on_a_loss(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let job = "setsid sleep 61 & setsid sh -c 'setsid sleep 62 & exit' & exec sleep 60";
    let running = start(store, &processes, job);
    wait_for_processes(&running, &processes, 3);
    assert_all_dies_on_a_loss(store, running, &processes);
}

fn detached_process_gets_the_stop_signal(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let received = store.file("heard");
    let listener = format!(
        "trap 'echo heard >>{}; exit' TERM; echo $$; while :; do sleep 0.05; done",
        quoted(received.to_str().expect("the path is UTF-8"))
    );
    let job = format!("setsid sh -c {} & exec sleep 60", quoted(&listener));
    let mut running = start(store, &processes, &job);
    running.job();
    running.signal(SIGTERM);
    running.wait().signal(SIGTERM);
    processes.dies_within(wait::LIMIT);
    assert_eq!(
        fs::read_to_string(received).expect("TERM arrived"),
        "heard\n"
    );
    store.assert_free("k");
}

#[test]
fn timing_nothing_that_ignores_term_survives_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let job = "trap '' TERM HUP INT QUIT; setsid sleep 61 & \
               setsid sh -c 'setsid sleep 62 & exit' & sleep 63 & exec sleep 60";
    let running = start(&store, &processes, job);
    wait_for_processes(&running, &processes, 4);
    assert_all_dies_on_a_loss(&store, running, &processes);
}

#[test]
fn timing_a_job_that_hops_from_session_to_session_dies_on_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let hopper = perl(HOPPER, &[]);
    let job = format!("{hopper} & {hopper} & {hopper} & exec {hopper}");
    // The leader also forks and exits, which ends the job unless another process stays in the
    // group.
    let job = format!("({job}) & trap '' TERM; echo $$; while :; do sleep 1; done");
    let mut running = start(&store, &processes, &job);
    running.job();
    // The shell, its sleep, and one of the processes that exit before they can be inspected.
    wait_for_processes(&running, &processes, 3);
    assert_all_dies_on_a_loss(&store, running, &processes);
}

#[test]
fn timing_a_deep_chain_dies_on_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let end = store.file("end of the chain");
    let chain = perl(CHAIN, &["50", end.to_str().expect("the path is UTF-8")]);
    let running = start(&store, &processes, &format!("exec {chain}"));
    wait::until("the chain to be complete", || {
        end.exists().then_some(()).ok_or_else(|| running.facts())
    });
    assert_eq!(processes.job().len(), 50);
    assert_all_dies_on_a_loss(&store, running, &processes);
}

#[test]
fn stopped_process_outside_the_group_gets_term() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let listener = "trap 'echo bye; exit' TERM; echo $$; while :; do sleep 0.05; done";
    let job = format!("setsid sh -c {} & exec sleep 60", quoted(listener));
    let mut running = start(&store, &processes, &job);
    let listening = running.job();
    listening.signal(SIGSTOP);
    listening.wait_until_stopped();
    store.delete("k");
    let output = running.wait().code(76);
    processes.assert_gone();
    assert!(output.text().ends_with("\nbye\n"), "{output:?}");
}

#[test]
fn timing_a_stopped_tree_that_ignores_term_dies_on_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let job = "trap '' TERM; echo $$; setsid sleep 61 & echo $!; sleep 62 & echo $!; wait";
    let mut running = start(&store, &processes, job);
    for process in running.processes(3) {
        process.signal(SIGSTOP);
        process.wait_until_stopped();
    }
    assert_all_dies_on_a_loss(&store, running, &processes);
}

/// Waits until the first process of a job has ended.
#[track_caller]
fn wait_for_the_end_of(pid: &str) {
    let pid = pid.parse().expect("a pid");
    wait::until("the first process to end", || match Process::of(pid) {
        Some(process) if process.is_alive() => Err(format!("{process:?} lives")),
        _ => Ok(()),
    });
}

fn timing_leftovers_are_waited_for_and_named(store: &TestStore) {
    for option in [&[][..], &["--leftovers", "wait"]] {
        let (processes, gate) = (MarkedProcesses::new(), store.gate());
        let job = format!(
            "(exec sh -c {}) & echo $!; echo $$; exit 3",
            quoted(&gate.wait())
        );
        let mut running = processes
            .mark(store.run("k"))
            .args(option)
            .job(&job)
            .start();
        let begin = Instant::now();
        let lines = running.lines(2);
        wait_for_the_end_of(&lines[1]);
        wait::until("a line that names what is left", || {
            let facts = running.facts();
            let said = facts
                .split_once("--- stderr\n")
                .map_or("", |(_, said)| said);
            let words: Vec<_> = said.split(|c: char| !c.is_ascii_digit()).collect();
            let has_advice = said.contains("--leftovers leave");
            wait::check(words.contains(&lines[0].as_str()) && has_advice, facts)
        });
        let took = begin.elapsed();
        assert!(
            took >= Duration::from_secs(4),
            "told after {took:?} already"
        );
        store.run("k").args(["--", "true"]).run().code(75);
        gate.open();
        running.wait().code(3).one_line(&["\"k\"", &lines[0]]);
        processes.assert_gone();
        store.assert_free("k");
    }
}

fn timing_leftovers_are_killed(store: &TestStore) {
    for deaf in ["", "trap '' TERM;"] {
        let processes = MarkedProcesses::new();
        let run =
            processes
                .mark(store.run("k"))
                .args(["--leftovers", "kill", "--kill-after", "1s"]);
        let job = format!("{deaf} sleep 60 & exit 3");
        let output = run.job(&job).run();
        processes.assert_gone();
        output.code(3).took_at_most(Duration::from_secs(5));
        store.assert_free("k");
    }
}

/// dblock kills the whole tree itself if the guard does not answer, and must not do so sooner.
#[test]
fn leftovers_that_need_sigkill_do_not_take_a_daemon_with_them() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.gate();
    let job = format!(
        "setsid sh -c 'echo $$; exec sleep 60 >/dev/null 2>&1' & \
         trap '' TERM; sleep 60 & {}; exit 3",
        gate.wait()
    );
    let run = processes.mark(store.run("k"));
    let run = run.args(["--leftovers", "kill", "--kill-after", "200ms"]);
    let mut running = run.job(&job).start();
    // With `running.job()`, the harness would kill the daemon as soon as dblock has ended.
    let daemon = Process::printed(&running.lines(1)[0]);

    gate.open();
    running.wait().code(3);
    assert!(daemon.is_alive());
    daemon.kill();
    processes.assert_gone();
}

fn timing_leftovers_are_left(store: &TestStore) {
    let processes = MarkedProcesses::new();
    let run = processes
        .mark(store.run("k"))
        .args(["--leftovers", "leave"]);
    let output = run.job("sleep 60 & echo $!; exit 3").run().code(3);
    let left = processes.all();
    let output = output.took_at_most(Duration::from_secs(5));
    let leftover = Process::printed(output.text());
    assert!(
        left.len() == 1 && left[0].process == leftover,
        "{leftover:?} should be left: {left:?}"
    );
    store.assert_free("k");
}

#[test]
fn timing_tolerated_leftovers_die_on_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes
        .mark(store.run("k"))
        .args(["--ttl", "4s", "--leftovers", "leave"]);
    let running = run
        .job("setsid sleep 60 & sleep 61 & exec sleep 62")
        .start();
    wait_for_processes(&running, &processes, 3);
    assert_all_dies_on_a_loss(&store, running, &processes);
}

#[test]
fn timing_a_leftover_dies_on_a_loss() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let mut running = start(
        &store,
        &processes,
        "sleep 60 & setsid sleep 61 & echo $$; exit 3",
    );
    let first = running.lines(1).remove(0);
    wait_for_the_end_of(&first);
    store.wait_for_renewal("k");
    assert_all_dies_on_a_loss(&store, running, &processes);
}

/// The status is the job's, although its leftovers had to be stopped.
#[test]
fn a_stop_signal_ends_the_wait_for_leftovers() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes
        .mark(store.run("k"))
        .args(["--kill-after", "500ms"]);
    let mut running = run
        .job("(trap '' TERM; exec sleep 60) & echo $$; exit 3")
        .start();
    let first = running.lines(1).remove(0);
    wait_for_the_end_of(&first);
    running.signal(SIGTERM);
    running.wait().code(3);
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn unknown_leftovers_are_a_usage_error() {
    let store = TestStore::embedded();
    let run = store.run("k").args(["--leftovers", "keep", "--", "true"]);
    run.run().code(64).says(&["wait", "kill", "leave"]);
    assert_eq!(store.rows("k"), []);
}

#[test]
fn a_daemon_does_not_keep_the_lock() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    // A daemon forks twice, and its parents end.
    let job = "setsid sh -c 'setsid sleep 60 & exit'; exit 3";
    let output = processes
        .mark(store.run("k"))
        .job(job)
        .run()
        .code(3)
        .quiet();
    output.took_at_most(Duration::from_secs(4));
    assert!(processes.own().is_empty(), "{:?}", processes.own());
    assert_eq!(
        processes.job().len(),
        1,
        "the daemon: {:?}",
        processes.job()
    );
    store.assert_free("k");
}

/// Compiles [`HEADLESS`] and returns the shell command that runs it.
fn headless(store: &TestStore, gate: &std::path::Path) -> String {
    let program = store.file("headless");
    compile(HEADLESS, &["-pthread"], &program);
    let word = |path: &std::path::Path| quoted(path.to_str().expect("the path is UTF-8"));
    format!("{} {}", word(&program), word(gate))
}

/// Waits until a process looks like a zombie, as it does once its main thread has exited.
fn wait_until_headless(pid: &str) {
    wait::until("the first thread to end", || {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).map_err(|e| e.to_string())?;
        wait::check(stat.contains(") Z "), stat)
    });
}

#[test]
fn timing_a_process_whose_first_thread_has_ended_keeps_the_lock() {
    let store = TestStore::embedded();
    let gate = store.file("gate");
    let job = format!("{} & echo $!; echo $$; exit 3", headless(&store, &gate));
    let mut running = store.run("k").args(["--ttl", "1s"]).job(&job).start();
    let pids = running.lines(2);
    wait_until_headless(&pids[0]);
    wait_for_the_end_of(&pids[1]);
    store.wait_for_renewal("k");
    running.assert_running();
    fs::write(gate, "").expect("the gate can be opened");
    running.wait().code(3);
    store.assert_free("k");
}

#[test]
fn timing_a_process_whose_first_thread_has_ended_is_killed() {
    let store = TestStore::embedded();
    let gate = store.file("gate");
    let job = format!("setsid {} & echo $!; wait", headless(&store, &gate));
    for signal in [None, Some(SIGKILL)] {
        let mut running = store.run("k").args(["--ttl", "2s"]).job(&job).start();
        let pid = running.lines(1).remove(0);
        wait_until_headless(&pid);
        match signal {
            Some(signal) => running.signal(signal),
            None => store.delete("k"),
        }
        wait::within(Duration::from_secs(4), "it to be killed", || {
            if fs::exists(format!("/proc/{pid}")).unwrap_or(true) {
                Err(pid.clone())
            } else {
                Ok(())
            }
        });
        match signal {
            Some(signal) => drop(running.wait().signal(signal)),
            None => drop(running.wait().code(76)),
        }
        store.query("DELETE FROM dblock_lock");
    }
}

#[test]
fn a_zombie_in_the_group_does_not_keep_the_lock() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let pipe = store.file("pipe");
    let pipe = quoted(pipe.to_str().expect("the path is UTF-8"));
    let job = format!(
        "mkfifo {pipe}; {} >{pipe} & read -r zombie <{pipe}; echo $zombie; exit 3",
        perl(ZOMBIE_KEEPER, &[])
    );
    let output = processes
        .mark(store.run("k"))
        .job(&job)
        .run()
        .code(3)
        .quiet();
    let zombie: i32 = output.text().trim().parse().expect("a pid");
    assert!(Process::of(zombie).is_some(), "the zombie is there still");
    output.took_at_most(Duration::from_secs(4));
    store.assert_free("k");
}

#[test]
fn a_job_of_many_orphans_leaves_no_zombies() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.gate();
    let orphans = "i=0; while [ $i -lt 200 ]; do (sh -c 'setsid true & :' &); i=$((i+1)); done";
    let job = format!("{orphans}; echo $$; {}; exit 5", gate.wait());
    let mut running = processes.mark(store.run("k")).job(&job).start();
    running.job();
    let mut own: Vec<_> = processes.own().into_iter().map(|it| it.process).collect();
    own.push(running.process());
    wait::until("the orphans to be reaped", || {
        let zombies: Vec<_> = own.iter().map(|one| (*one, zombies_of(*one))).collect();
        wait::check(
            zombies.iter().all(|(_, of)| of.is_empty()),
            format!("{zombies:?}"),
        )
    });
    gate.open();
    running.wait().code(5).quiet();
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn run_ends_with_the_job_even_if_its_output_stays_open() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    for (options, job) in [
        ("--leftovers kill", "sleep 60 & echo done; exit 3"),
        ("--leftovers leave", "sleep 60 & echo done; exit 3"),
        ("", "setsid sleep 60 & echo done; exit 3"),
    ] {
        let begin = Instant::now();
        // Reads only one line, because the leftovers still hold the write end of the pipe.
        let script = format!(
            "{{ env {} dblock run --key k {options} -- sh -c '{job}'; echo \"status $?\"; }} | \
             {{ read -r line; echo \"$line\"; read -r line; echo \"$line\"; }}",
            processes.assignment()
        );
        let call = store.shell(&script).run().code(0);
        call.stdout("done\nstatus 3\n");
        assert_in_time!(
            begin.elapsed() < Duration::from_secs(5),
            "{options}: {:?}",
            begin.elapsed()
        );
        store.assert_free("k");
    }
}

#[test]
fn a_pipe_ends_with_the_job() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    // dblock's helpers must not hold the pipe open.
    let script = format!(
        "env {} dblock run --key k -- sh -c 'echo done' | cat; echo end",
        processes.assignment()
    );
    let call = store.shell(&script).run().code(0).stdout("done\nend\n");
    call.took_at_most(Duration::from_secs(5));

    // Killed as well.
    let script = format!(
        "env {} dblock run --key k -- sh -c 'echo $$; exec sleep 60' | cat; echo end",
        processes.assignment()
    );
    let mut running = store.shell(&script).start();
    running.job();
    let dblock = i32::try_from(store.row("k").pid).expect("a pid fits");
    Process::of(dblock)
        .expect("dblock is there")
        .signal(SIGKILL);
    running.wait().code(0).took_at_most(Duration::from_secs(10));
    processes.vanishes();
}

#[test]
fn second_signal_halves_the_grace_period() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes.mark(store.run("k")).args(["--kill-after", "6s"]);
    let job = "trap '' INT TERM; echo $$; while :; do sleep 0.05; done";
    let mut running = run.job(job).start();
    running.job();
    let begin = Instant::now();
    running.signal(SIGINT);
    thread::sleep(Duration::from_secs(2));
    let second = Instant::now();
    running.signal(SIGTERM);
    running.wait().signal(SIGKILL);
    // Half of what is left of the six seconds.
    let most = (Duration::from_secs(6) - (second - begin)) / 2 + Duration::from_millis(800);
    let took = second.elapsed();
    assert_in_time!(
        took < most,
        "{took:?} after the second signal, at most {most:?}"
    );
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn ten_seconds_of_a_cancelled_ci_job_are_enough() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let run = processes.mark(store.run("k")).args(["--kill-after", "5s"]);
    let stamps = store.file("stamps");
    let stamp = perl(STAMP, &[stamps.to_str().expect("the path is UTF-8")]);
    let job = format!("trap '' INT TERM; setsid {stamp} & echo $$; exec {stamp}");
    let mut running = run.job(&job).start();
    running.job();
    let begin = Instant::now();
    running.signal(SIGINT);
    let dead = wait::within(Duration::from_millis(7500), "dblock to end", || {
        if running.process().is_alive() {
            Err(running.facts())
        } else {
            Ok(begin.elapsed())
        }
    });
    assert!(dead >= Duration::from_secs(5), "killed after {dead:?}");
    running.wait().signal(SIGKILL);
    processes.assert_gone();
    store.assert_free("k");
}

/// Waits for lines from the job, and returns all but the first.
#[track_caller]
fn received(running: &mut Running, count: usize) -> Vec<String> {
    running.lines(1 + count).split_off(1)
}

fn counter(store: &TestStore, processes: &MarkedProcesses) -> Running {
    let run = processes.mark(store.run("k")).args(["--kill-after", "5s"]);
    let mut running = run.args(["--", "perl", "-e", COUNTER]).start();
    running.job();
    running
}

#[test]
fn each_signal_arrives_once() {
    let store = TestStore::embedded();
    for signal in [SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH, SIGTSTP, SIGCONT] {
        let processes = MarkedProcesses::new();
        let mut running = counter(&store, &processes);
        let mut expected = Vec::new();
        for _ in 0..3 {
            running.signal(signal);
            expected.push(signal.as_str()[3..].to_owned());
            assert_eq!(received(&mut running, expected.len()), expected);
        }
        // Any signal still in flight arrives before these two.
        running.signal(SIGINT);
        expected.push("INT".to_owned());
        assert_eq!(received(&mut running, expected.len()), expected);
        running.signal(SIGUSR2);
        expected.push("USR2".to_owned());
        let output = running.wait().code(5).quiet();
        let lines: Vec<_> = output.text().lines().skip(1).collect();
        assert_eq!(lines, expected, "{signal}");
        processes.assert_gone();
        store.assert_free("k");
    }
}

/// Such a signal is meant for the program itself, and would kill its helpers.
#[test]
fn a_signal_for_the_program_does_not_reach_its_helpers() {
    let store = TestStore::embedded();
    for (name, signal) in [("USR1", SIGUSR1), ("USR2", SIGUSR2), ("ALRM", SIGALRM)] {
        let (processes, gate) = (MarkedProcesses::new(), store.gate());
        let job = format!(
            "sh -c 'echo $$; exec sleep 60' & helper=$!; trap 'echo caught' {name}; echo $$; {}; \
             kill -0 $helper && echo alive; kill $helper; exit 5",
            gate.wait()
        );
        let mut running = processes.mark(store.run("k")).job(&job).start();
        running.processes(2);
        running.signal(signal);
        assert_eq!(running.lines(3)[2], "caught");
        gate.open();
        let output = running.wait().code(5);
        assert!(output.text().ends_with("\ncaught\nalive\n"), "{output:?}");
    }
}

#[test]
fn a_member_that_cannot_be_signalled_keeps_the_lock() {
    with_a_member_that_cannot_be_signalled(Stop::Signal);
}

#[test]
fn such_a_member_keeps_the_lock_after_the_guard_and_the_spare_have_died() {
    with_a_member_that_cannot_be_signalled(Stop::GuardsDie);
}

#[test]
fn such_a_member_keeps_the_lock_while_the_spare_tries_to_kill_it() {
    with_a_member_that_cannot_be_signalled(Stop::GuardDies);
}

#[derive(Clone, Copy)]
enum Stop {
    Signal,
    GuardDies,
    GuardsDie,
}

fn with_a_member_that_cannot_be_signalled(stop: Stop) {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let rooted = match set_user_id_root(&store, "/usr/bin/setpriv") {
        Ok(copy) => copy,
        Err(why) => return skipped(&why),
    };
    // A program like sudo: it sets all of its ids to root, so that an ordinary user can no longer
    // signal it.
    let sudo = format!(
        "{} --reuid 0 sleep 60",
        quoted(rooted.to_str().expect("UTF-8"))
    );
    let job = format!("{sudo} & echo $!; echo $$; exec sleep 60");
    let call = match as_a_user(&store) {
        Ok(call) => processes.mark(call),
        Err(why) => return skipped(&why),
    };
    // dblock also inherits a child that is not part of the job.
    let script = format!(
        "sleep 60 >/dev/null 2>&1 & echo $!; \
         exec dblock run --key k --ttl 3s --kill-after 500ms -- sh -c {}",
        quoted(&job)
    );
    let mut running = call.args(["sh", "-c", &script]).start();
    let mut lines = running.lines(3);
    let stranger = Process::printed(&lines.remove(0));
    let member = Process::printed(&lines[0]);
    let user_of = |process: Process| {
        let text = fs::read_to_string(format!("/proc/{}/status", process.pid()));
        let text = text.unwrap_or_default();
        let line = text.lines().find_map(|line| line.strip_prefix("Uid:"));
        line.map(|line| {
            line.split_whitespace()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        })
    };
    // There is nothing to test where the setuid bit is ignored.
    let became = wait::until("the member to have changed its user", || {
        let users = user_of(member).ok_or("it is gone")?;
        let name = fs::read_to_string(format!("/proc/{}/comm", member.pid()));
        match name.as_deref() {
            Ok("sleep\n") => Ok(users),
            other => Err(format!("{other:?} {users:?}")),
        }
    });
    if became != ["0"; 4] {
        return skipped("the directory for temporary files ignores set-user-ID bits");
    }
    match stop {
        Stop::Signal => running.signal(SIGTERM),
        Stop::GuardDies => processes.guard(running.pid()).kill(),
        Stop::GuardsDie => {
            let guard = processes.guard(running.pid());
            processes.spare(running.pid()).kill();
            guard.kill();
        }
    }
    wait_for_the_end_of(&lines[1]);
    // The killable processes are dead, and the lease is kept for the other one.
    wait::until("a line that names what cannot be killed", || {
        let facts = running.facts();
        let said = facts
            .split_once("--- stderr\n")
            .map_or("", |(_, said)| said);
        let mut words = said.split(|c: char| !c.is_ascii_digit());
        wait::check(words.any(|word| word == lines[0]), facts)
    });
    store.wait_for_renewal("k");
    store.wait_for_renewal("k");
    assert!(member.is_alive());
    running.assert_running();
    store.run("k").args(["--", "true"]).run().code(75);
    // Only root can end it.
    member.signal(SIGKILL);
    let output = running.wait();
    assert!(stranger.is_alive());
    stranger.kill();
    processes.assert_gone();
    match stop {
        Stop::Signal => output.signal(SIGTERM),
        Stop::GuardDies | Stop::GuardsDie => output.code(76),
    };
    store.assert_free("k");
}

/// A process that forks and exits while dblock scans the group cannot hide its child.
#[test]
fn member_forked_during_a_scan_keeps_the_lock() {
    let store = TestStore::embedded();
    thread::scope(|scope| {
        for host in 0..8 {
            let store = &store;
            scope.spawn(move || {
                for run in 0..15 {
                    let done = store.file(&format!("done-{host}-{run}"));
                    let job = format!("( ( sleep 0.1; touch '{}' ) & ) &", done.display());
                    store.run(&format!("k{host}")).job(&job).run().code(0);
                    assert_promise!(done.exists(), "the key was free before the job's last act");
                }
            });
        }
    });
}

/// A start script may have its own helpers, whose orphans are not part of the job.
#[test]
fn earlier_children_of_the_script_survive() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let (first, helper, gate) = (store.file("first"), store.file("helper"), store.gate());
    let script = format!(
        "(sleep 0.2; sleep 60 & echo $! >'{0}') & echo $! >'{2}'; \
         exec dblock run --key k --ttl 4s -- sh -c 'until [ -s {0} ]; do sleep 0.05; done; \
         {1}; kill -9 $PPID; sleep 60'",
        helper.display(),
        gate.wait(),
        first.display()
    );
    let running = processes.mark(store.shell(&script)).start();
    let left = wait::until("the helper's child", || {
        let text = fs::read_to_string(&helper).map_err(|error| error.to_string())?;
        if text.ends_with('\n') {
            Ok(Process::printed(&text))
        } else {
            Err(text)
        }
    });
    // dblock learns of the orphan when the helper has exited, and that may take a moment.
    wait::until("the helper to be reaped", || {
        let pid = fs::read_to_string(&first).unwrap_or_default();
        let is_gone = pid.ends_with('\n') && !Path::new(&format!("/proc/{}", pid.trim())).exists();
        wait::check(is_gone, pid)
    });
    store.wait_for_renewal("k");
    gate.open();
    running.wait().code(76);
    assert!(left.is_alive(), "a stranger was killed");
    left.destroy();
}
