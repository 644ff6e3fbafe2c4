//! On a kernel that lacks something, dblock works, or refuses before it takes the lock.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dblock::internal::system::processes::await_end;
use nix::libc;
use nix::unistd::Pid;

use crate::support::kernel::refusing;
use crate::support::own_process::without_system_call;
use crate::support::store::TestStore;
use crate::support::{cleanup, wait};

#[test]
fn a_job_runs_without_what_only_newer_kernels_have() {
    let (store, folder) = (TestStore::embedded(), cleanup::directory());
    for (call, argument, bits) in [
        (libc::SYS_waitid, 3, libc::__WALL),
        (libc::SYS_pidfd_open, 0, 0),
    ] {
        let older = refusing(folder.path(), call, argument, bits);
        let run = |rest: &str| {
            store
                .shell(&format!("exec {older} dblock run -k k {rest}"))
                .run()
        };
        run("-- sh -c 'exit 3'").code(3).quiet();
        run("--timeout 1s -- sh -c 'setsid sleep 100 & exec sleep 100'").code(124);
        store.assert_free("k");
        store.shell(&format!("{older} dblock doctor")).run().code(0);
    }
}

#[test]
fn the_end_of_a_process_is_awaited_without_pidfds() {
    without_system_call(libc::SYS_pidfd_open, || {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", "read x; sleep 0.3"])
            .stdin(Stdio::piped());
        let mut child = shell.spawn().expect("a shell");
        let pid = Pid::from_raw(child.id().cast_signed());

        let (start, limit) = (Instant::now(), Duration::from_millis(200));
        assert!(!await_end(pid, limit));
        assert!(start.elapsed() >= limit);

        drop(child.stdin.take());
        assert!(await_end(pid, wait::LIMIT));
        assert!(child.try_wait().expect("a child").is_some());
    });
}

#[test]
fn run_and_doctor_name_a_call_that_the_kernel_refuses() {
    let (store, folder) = (TestStore::embedded(), cleanup::directory());
    for (name, call, argument, bits) in [
        (
            "SUBREAPER",
            libc::SYS_prctl,
            0,
            libc::PR_SET_CHILD_SUBREAPER,
        ),
        ("timerfd", libc::SYS_timerfd_create, 0, libc::CLOCK_BOOTTIME),
        ("timerfd", libc::SYS_timerfd_settime, 0, 0),
        ("waitid", libc::SYS_waitid, 3, libc::WNOWAIT),
        ("signalfd", libc::SYS_signalfd4, 0, 0),
        ("eventfd", libc::SYS_eventfd2, 0, 0),
        ("memfd", libc::SYS_memfd_create, 0, 0),
    ] {
        let older = refusing(folder.path(), call, argument, bits);
        let dblock = |words: &str| store.shell(&format!("{older} dblock {words}")).run();
        dblock("run -k k -- echo ran")
            .code(78)
            .stdout("")
            .one_line(&["the kernel rejected", name]);
        let findings = dblock("doctor --json").code(78).json();
        let mut findings = findings.as_array().into_iter().flatten();
        let guard = findings.find(|it| it["check"] == "guard").expect(name);
        assert_eq!(guard["severity"], "failure");
        assert!(guard["seen"].to_string().contains(name), "{guard}");
        assert!(
            guard["remedy"].to_string().contains("Linux 3.17"),
            "{guard}"
        );
    }
    let history = store.dblock().args(["history", "--json"]).run().code(0);
    assert!(!history.text().contains("\"k\""), "{history:?}");
}

#[test]
fn a_lease_without_a_job_needs_no_subreaper() {
    let (store, folder) = (TestStore::embedded(), cleanup::directory());
    let acquire = |call, bits| {
        let older = refusing(folder.path(), call, 0, bits);
        store.shell(&format!("{older} dblock acquire -k k")).run()
    };
    acquire(libc::SYS_timerfd_create, 0)
        .code(78)
        .says(&["timerfd"]);
    acquire(libc::SYS_prctl, libc::PR_SET_CHILD_SUBREAPER).code(0);
}

/// No probe predicts this: only the test job shows it.
#[test]
fn doctor_fails_if_the_guard_cannot_start() {
    let (store, folder) = (TestStore::embedded(), cleanup::directory());
    let older = refusing(folder.path(), libc::SYS_setpgid, 0, 0);
    let doctor = store
        .shell(&format!("{older} dblock doctor"))
        .run()
        .code(78);
    assert!(doctor.text().contains("guard process"), "{doctor:?}");
}
