//! Which processes get a request to stop, and how often: `--kill-mode`, and nested dblocks.

use std::fs;

use nix::sys::signal::Signal::{SIGHUP, SIGKILL, SIGSTOP, SIGTERM};

use crate::support::dblock::{Dblock, PROGRAM};
use crate::support::kernel::compile;
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{assert_promise, wait};

/// A worker with a task in a session of its own. Both print their pids. Half a second after a request
/// to stop, the worker tells the task to finish, or exits without it if its argument is `leave`.
const WORKER: &str = r#"
use POSIX; $| = 1;
my $stop; $SIG{TERM} = $SIG{HUP} = sub { print "worker $_[0]\n"; $stop = 1 };
print "$$\n";
my $task = fork;
unless ($task) {
    setsid;
    $SIG{TERM} = $SIG{HUP} = sub { print "task $_[0]\n"; _exit 1 };
    $SIG{USR1} = sub { print "task finished\n"; _exit 0 };
    print "$$\n";
    select undef, undef, undef, 0.01 for 1 .. 6000;
    exit;
}
for (1 .. 6000) { last if $stop; select undef, undef, undef, 0.01 }
select undef, undef, undef, 0.01 for 1 .. 50;
exit if $ARGV[0] eq 'leave';
kill 'USR1', $task;
waitpid $task, 0;
"#;

const MIXED: [&str; 4] = ["--kill-mode", "mixed", "--kill-after", "1m"];

fn start_worker(run: Dblock, argument: &str) -> Running {
    let mut running = run.args(["--", "perl", "-e", WORKER, argument]).start();
    running.processes(2);
    running
}

/// Checks what the worker and its task have printed after their pids, in any order.
#[track_caller]
fn assert_ends(running: Running, status: i32, expected: [&str; 2]) {
    let output = running.wait().code(status);
    let mut lines = Vec::from_iter(output.text().lines().skip(2));
    lines.sort_unstable();
    assert_eq!(lines, expected);
}

#[test]
fn a_worker_finishes_its_task_with_the_setting() {
    let store = TestStore::embedded();
    let config = store.file("config.toml");
    fs::write(&config, "[run]\nkill-mode = 'mixed'\n").expect("a file");
    let mut running = start_worker(store.run("k").env("DBLOCK_CONFIG", config), "wait");
    // A task that is paused has to be continued, or it could not finish.
    let task = running.processes(2)[1];
    task.signal(SIGSTOP);
    task.wait_until_stopped();
    running.signal(SIGTERM);
    assert_ends(running, 0, ["task finished", "worker TERM"]);
}

#[test]
fn the_rest_is_asked_once_the_first_process_has_ended() {
    let store = TestStore::embedded();
    let running = start_worker(store.run("k").args(MIXED), "leave");
    running.signal(SIGTERM);
    assert_ends(running, 0, ["task TERM", "worker TERM"]);
    store.assert_free("k");
}

#[test]
fn a_revocation_spares_the_task_but_another_holder_does_not() {
    let store = TestStore::embedded();
    let run = || store.run("k").args(MIXED).args(["--ttl", "15s"]);
    let running = start_worker(run(), "wait");
    store.shell("dblock force-release k --yes").run().code(0);
    assert_ends(running, 76, ["task finished", "worker TERM"]);

    let running = run().hold("sleep 60 & trap '' TERM; wait $!; echo $?");
    store.steal("k");
    let output = running.wait().code(76);
    assert!(output.text().ends_with("143\n"), "{output:?}");
}

#[test]
fn a_tree_that_ignores_the_request_is_dead_before_the_next_holder() {
    let store = TestStore::embedded();
    let job = "trap '' TERM; echo $$; setsid sleep 60 & echo $!; wait";
    let inner = [
        "--pass-credentials",
        "--",
        PROGRAM,
        "run",
        "--key",
        "inner",
        "--kill-after",
        "1m",
    ];
    for (options, signal) in [
        (&MIXED[..2], SIGTERM),
        (&inner, SIGTERM),
        (&MIXED[..2], SIGKILL),
    ] {
        let run = store.run("k").args(["--ttl", "10s", "--kill-after", "1s"]);
        let mut running = run.args(options).job(job).start();
        let tree = running.processes(2);
        running.signal(signal);
        let next = store.run("k").arg("--wait").job("true").start();
        next.wait_within(wait::LIMIT * 2).code(0);
        assert_promise!(tree.iter().all(|it| !it.is_alive()), "{options:?} {signal}");
    }
}

/// The task would get any signal that the outer dblock sent to the inner job.
#[test]
fn only_the_inner_dblock_signals_its_job_unless_it_ignores_the_signal() {
    let store = TestStore::embedded();
    for (signal, argument, expected) in [
        (SIGTERM, "wait", ["task finished", "worker TERM"]),
        (SIGHUP, "leave", ["task HUP", "worker HUP"]),
    ] {
        let outer = store
            .run("outer")
            .args(["--pass-credentials", "--", "nohup"]);
        let both = outer.args([PROGRAM, "run", "--key", "inner"]).args(MIXED);
        let running = start_worker(both, argument);
        running.signal(signal);
        assert_ends(running, 0, expected);
        store.assert_free("inner");
    }
}

/// Runs a job below two dblocks, stops the outer one, and checks that the job can clean up.
fn assert_inner_job_is_asked_to_stop(store: &TestStore, inner_dblock: &str) {
    // The job does not inherit a blocked signal for good.
    let job = r#"use POSIX; $| = 1; $SIG{TERM} = sub { print "cleaned\n"; exit };
        sigprocmask SIG_SETMASK, POSIX::SigSet->new; print "$$\n"; sleep 60"#;
    let script =
        format!("exec dblock run --key outer --kill-after 30s -- {inner_dblock} perl -e \"$JOB\"");
    let mut running = store.shell(&script).env("JOB", job).start();
    running.job();

    running.signal(SIGTERM);
    let output = running.wait();
    assert!(output.text().ends_with("cleaned\n"), "{output:?}");
}

#[test]
fn the_outer_dblock_signals_if_the_inner_one_blocks_the_signal() {
    let store = TestStore::embedded();
    let block = "perl -MPOSIX -e 'sigprocmask SIG_BLOCK, POSIX::SigSet->new(SIGTERM); exec @ARGV'";
    let inner = format!("{block} dblock run --url {} --key inner --", store.url());
    assert_inner_job_is_asked_to_stop(&store, &inner);
}

#[test]
fn the_outer_dblock_signals_if_an_inner_one_outside_its_group_blocks_the_signal() {
    let store = TestStore::embedded();
    let block = "perl -MPOSIX -e 'sigprocmask SIG_BLOCK, POSIX::SigSet->new(SIGTERM); exec @ARGV'";
    let url = store.url();
    let inner = format!("setsid --fork --wait {block} dblock run --url {url} --key inner --");
    assert_inner_job_is_asked_to_stop(&store, &inner);
}

/// Makes the outer dblock look at the inner one while that is in its handler for SIGTERM. The two
/// wait for each other by files in the working directory.
const MEET_IN_THE_HANDLER: &str = r#"
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static void await(const char *file) {
    for (int tries = 0; tries < 2000 && access(file, F_OK); tries++) usleep(10000);
}

static struct sigaction original;

static void slow_handler(int number, siginfo_t *info, void *context) {
    close(creat("in-handler", 0600));
    await("decided");
    original.sa_sigaction(number, info, context);
}

int sigaction(int number, const struct sigaction *action, struct sigaction *old) {
    int (*real)(int, const struct sigaction *, struct sigaction *) = dlsym(RTLD_NEXT, "sigaction");
    if (!getenv("IS_INNER") || number != SIGTERM || !action || !(action->sa_flags & SA_SIGINFO))
        return real(number, action, old);

    struct sigaction slow = original = *action;
    slow.sa_sigaction = slow_handler;
    return real(number, &slow, old);
}

int kill(pid_t pid, int number) {
    int (*real)(pid_t, int) = dlsym(RTLD_NEXT, "kill");
    int result = real(pid, number);
    if (!getenv("IS_INNER") && pid < 0 && number == SIGTERM) await("in-handler");
    return result;
}
"#;

#[test]
fn a_job_gets_one_signal_although_the_inner_dblock_is_in_its_handler() {
    let store = TestStore::embedded();
    let library = store.file("meet.so");
    compile(MEET_IN_THE_HANDLER, &["-shared", "-fPIC", "-ldl"], &library);

    // The outer dblock signals this process right after it has decided about the inner job.
    let bystander =
        r#"$| = 1; $SIG{TERM} = sub { open F, ">decided"; exit }; print "$$\n"; sleep 60"#;
    let job = r#"$| = 1; $SIG{TERM} = sub { print "TERM\n"; $stop = 1 }; print "$$\n";
        for (1 .. 6000) { last if $stop; select undef, undef, undef, 0.01 }
        select undef, undef, undef, 0.01 for 1 .. 50"#;
    let mut running = store
        .run("outer")
        .args(["--pass-credentials", "--kill-after", "1m"])
        .job(
            "setsid perl -e \"$BYSTANDER\" &
             IS_INNER=1 exec dblock run --key inner -- env -u LD_PRELOAD perl -e \"$JOB\"",
        )
        .env("LD_PRELOAD", library)
        .env("BYSTANDER", bystander)
        .env("JOB", job)
        .cwd(&store.file(""))
        .start();
    running.processes(2);

    running.signal(SIGTERM);
    let output = running.wait().code(0);
    assert!(store.file("in-handler").exists() && store.file("decided").exists());
    assert_eq!(output.text().matches("TERM").count(), 1, "{output:?}");
}

#[test]
fn the_outer_dblock_signals_a_job_that_the_inner_one_may_not_signal() {
    if !nix::unistd::geteuid().is_root() {
        return skipped("only root can change users");
    }
    let store = TestStore::embedded();
    let inner = format!(
        "setpriv --bounding-set -kill dblock run --url {} --key inner -- setpriv --reuid 65534",
        store.url()
    );
    assert_inner_job_is_asked_to_stop(&store, &inner);
}
