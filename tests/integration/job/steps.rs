//! The steps that the guard takes with a job, one at a time. In a real run, three processes do the
//! killing, and each makes up for a mistake of the others.
//!
//! These steps act on every child of the calling process, so each test has a process of its own.

use std::path::Path;
use std::{env, fs};

use dblock::internal::job::child::{Change, Job, JobSpec};
use dblock::internal::system::clock;
use dblock::internal::system::processes::{self, Ended, Scope};
use dblock::internal::system::signals::Inherited;
use nix::libc;
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, getpid, setsid};

use crate::support::own_process::in_own_process;
use crate::support::process::Process;
use crate::support::wait;

/// Leaves the job's group, notes SIGTERM without exiting, and ends by itself after a minute.
/// SIGTERM reaches its children too, so it relies on none of them once it has written its pid.
const DAEMON: &str = "setsid sh -c 'trap \": >asked\" TERM; seconds=$(seq 60)
    echo $$ >new; mv new daemon
    for second in $seconds; do sleep 1; done' >/dev/null 2>&1 &";

/// Runs the current test again in a new process, which then calls `test`.
fn on_its_own(test: fn()) {
    in_own_process(|| {
        // A job must not take the terminal of whoever runs the tests.
        setsid().ok();
        prctl::set_child_subreaper(true).expect("it can adopt orphans");

        let _leftovers = Leftovers;
        test();
    });
}

/// Kills what a test has left running.
struct Leftovers;

impl Drop for Leftovers {
    fn drop(&mut self) {
        for entry in processes::descendants(&[]) {
            processes::signal(&entry, libc::SIGKILL).ok();
        }
    }
}

/// Starts a job that runs `script` beside the daemon, and returns both.
fn start(script: &str) -> (Job, Process) {
    let spec = JobSpec {
        command: "/bin/sh".into(),
        arguments: vec!["-c".into(), format!("{DAEMON}\n{script}").into()],
        remove: Vec::new(),
        path: env::var_os("PATH"),
        inherited: Inherited::now(SigSet::empty()),
        heir_of: None,
    };
    let job = Job::start(&spec, &[], clock::now() + wait::LIMIT).expect("the job starts");

    wait_for_file("daemon");
    let pid = fs::read_to_string("daemon").expect("a file");
    (job, Process::printed(pid.trim()))
}

fn wait_for_file(name: &str) {
    wait::until(name, || {
        wait::check(Path::new(name).exists(), String::new())
    });
}

/// Repeats `step` until the job reports `change`.
fn repeat_until(job: &mut Job, change: Change, step: impl Fn(&mut Job)) {
    wait::until(&format!("{change:?}"), || {
        step(job);
        let changes = job.changes().expect("the job's state");
        wait::check(changes.contains(&change), format!("{changes:?}"))
    });
}

#[test]
fn a_job_that_was_asked_to_stop_lasts_until_its_daemon_is_dead() {
    on_its_own(|| {
        let (mut job, daemon) = start("exec sleep 60");

        job.terminate();
        let terminated = Change::Ended(Ended::Signaled(libc::SIGTERM));
        repeat_until(&mut job, terminated, |_| {});
        wait_for_file("asked");
        assert_eq!(job.changes().expect("the job's state"), []);
        assert!(job.survivors().contains(&Pid::from_raw(daemon.pid())));

        repeat_until(&mut job, Change::Gone, |job| job.kill(Scope::Tree));
        assert!(!daemon.is_alive());
        assert_eq!(processes::children(getpid()), []);
    });
}

#[test]
fn a_job_that_is_killed_is_not_gone_before_its_daemon() {
    on_its_own(|| {
        let (mut job, daemon) = start("exec sleep 60");

        // The daemon's parent dies first, so one round may not reach it.
        job.kill(Scope::Tree);
        if !job.changes().is_ok_and(|all| all.contains(&Change::Gone)) {
            repeat_until(&mut job, Change::Gone, |job| job.kill(Scope::Tree));
        }
        assert!(!daemon.is_alive());
    });
}

#[test]
fn killing_the_leftovers_spares_the_daemon_for_good() {
    on_its_own(|| {
        let (mut job, daemon) = start("sleep 60 & exit 3");
        repeat_until(&mut job, Change::Ended(Ended::Exited(3)), |_| {});
        assert_eq!(job.survivors().len(), 1);

        repeat_until(&mut job, Change::Gone, |job| job.kill(Scope::Group));
        job.terminate();
        job.kill(Scope::Tree);
        assert_eq!(job.changes().expect("the job's state"), []);
        assert_eq!(job.survivors(), []);

        // A process that has been sent SIGKILL would not stop.
        daemon.signal(Signal::SIGSTOP);
        daemon.wait_until_stopped();
        assert!(!Path::new("asked").exists());
    });
}

#[test]
fn terminating_the_group_does_not_reach_the_daemon() {
    on_its_own(|| {
        let (mut job, daemon) = start("exec sleep 60");

        job.terminate_group();
        repeat_until(&mut job, Change::Gone, |_| {});
        assert!(daemon.is_alive());
    });
}

#[test]
fn orphans_that_exit_do_not_pile_up_as_zombies() {
    on_its_own(|| {
        let (mut job, _) = start("(true &); (true &); (true &); touch forked; exec sleep 60");
        wait_for_file("forked");

        wait::until("the orphans to be reaped", || {
            job.changes().expect("the job's state");
            let children = processes::children(getpid());
            wait::check(children == [job.leader()], format!("{children:?}"))
        });
    });
}

#[test]
fn each_way_of_killing_a_tree_works_without_the_others() {
    on_its_own(|| {
        let ways: [fn(); 2] = [
            || processes::kill_children(&[]),
            processes::kill_descendants,
        ];
        for kill in ways {
            let _job = start("sleep 60 & exec sleep 60");
            wait::until("the tree to be dead", || {
                kill();
                let alive = processes::descendants(&[]);
                wait::check(alive.is_empty(), format!("{alive:?}"))
            });
            fs::remove_file("daemon").expect("the daemon's file");
        }
    });
}
