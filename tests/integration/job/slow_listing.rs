//! The kill waits for no listing of processes. Here a listing hangs until the job is dead.

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP, SIGTERM};
use nix::unistd::geteuid;

use crate::support::dblock::Dblock;
use crate::support::jobs::{CHAIN, perl, quoted};
use crate::support::kernel::{ChildrenFiles, Listings};
use crate::support::process::Process;
use crate::support::process_marks::{MarkedProcesses, status_field};
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::wait;

macro_rules! on_both_kernels {
    ($($test:ident),+ $(,)?) => {
        mod with_children_files {
            use super::{ChildrenFiles, Host};
            $(#[test] fn $test() { super::$test(&Host::new(ChildrenFiles::Present)); })+
        }
        mod without_children_files {
            use super::{ChildrenFiles, Host};
            $(#[test] fn $test() { super::$test(&Host::new(ChildrenFiles::Missing)); })+
        }
    };
}

on_both_kernels!(
    a_revoked_job_is_killed,
    a_job_is_killed_at_its_timeout,
    a_signal_reaches_the_group,
    a_daemon_gets_the_signal_although_its_parent_had_it_first,
    a_daemon_in_another_pid_namespace_is_listed_before_its_parent_ends,
    a_known_daemon_is_killed_with_the_group,
    an_unknown_daemon_is_killed_before_the_release,
    the_job_of_a_killed_dblock_stops_at_once_and_dies_by_the_deadline,
    the_job_of_a_stopped_dblock_is_killed_with_its_daemon,
    the_spare_kills_the_group,
    dblock_kills_the_group_in_place_of_both_guards,
    timing_a_renewal_counts_while_the_guard_lists,
);

/// Two processes in the job's group that ignore SIGTERM.
const STUBBORN: &str = "trap '' TERM; sleep 100 & echo $$; echo $!; exec sleep 100";

/// A first process, and a daemon that answers SIGTERM with a line.
const WITH_DAEMON: &str = r#"trap '' TERM; echo $$
    setsid perl -e '$| = 1; $SIG{TERM} = sub { print "TERM\n" }; print "$$\n"; sleep 1 for 1 .. 100' &
    exec sleep 100"#;

struct Host {
    store: TestStore<'static>,
    processes: MarkedProcesses,
    listings: Listings,
}

impl Host {
    fn new(children: ChildrenFiles) -> Self {
        Self {
            store: TestStore::embedded(),
            processes: MarkedProcesses::new(),
            listings: Listings::new(children),
        }
    }

    fn run(&self, options: &str) -> Dblock {
        let run = self.processes.mark(self.store.run("k"));
        self.listings.of(run).args(options.split(' '))
    }

    /// Returns when the job has printed two pids.
    fn start(&self, options: &str, job: &str) -> Running {
        let mut running = self.run(options).job(job).start();
        running.processes(2);
        running
    }

    #[track_caller]
    fn assert_killed_without_a_listing(&self) {
        wait::promised_within(wait::LIMIT, "the job to die while listings hang", || {
            let alive = self.processes.job();
            wait::check(alive.is_empty(), format!("{alive:?}"))
        });
        self.listings.resume();
    }
}

fn a_revoked_job_is_killed(host: &Host) {
    let running = host.start("--ttl 12s --kill-after 1s", STUBBORN);
    host.listings.stall();
    let revocation = host.store.dblock().args(["force-release", "k", "--yes"]);
    let revocation = revocation.start();
    host.assert_killed_without_a_listing();
    running.wait().code(76).says(&["revoked"]);
    revocation.wait().code(0);
}

fn a_job_is_killed_at_its_timeout(host: &Host) {
    host.listings.stall();
    let run = host.run("--timeout 2s --kill-after 500ms");
    let running = run.job(STUBBORN).start();
    host.listings.wait_until_stalled();
    host.assert_killed_without_a_listing();
    running.wait().code(124);
    host.store.assert_free("k");
}

fn a_signal_reaches_the_group(host: &Host) {
    let job = "sleep 100 & echo $$; echo $!; exec sleep 100";
    let running = host.start("--ttl 10m --kill-after 1m", job);
    host.listings.stall();
    running.signal(SIGTERM);
    host.assert_killed_without_a_listing();
    running.wait().signal(SIGTERM);
}

fn a_daemon_gets_the_signal_although_its_parent_had_it_first(host: &Host) {
    let job = WITH_DAEMON.replace("trap '' TERM;", "");
    let mut running = host.start("--ttl 10m --kill-after 1m", &job);
    let first = running.processes(2)[0];
    host.listings.stall();
    running.signal(SIGTERM);
    wait::until("the first process to end", || {
        wait::check(!first.is_alive(), String::new())
    });
    host.listings.resume();
    assert_eq!(running.lines(3)[2], "TERM");
}

/// Without its parent, the daemon would belong to the init of that namespace.
fn a_daemon_in_another_pid_namespace_is_listed_before_its_parent_ends(host: &Host) {
    if !geteuid().is_root() {
        return skipped("only root can make a process namespace");
    }
    let init = "read pid rest </proc/self/stat; echo $pid; exec sleep 100";
    let container = Dblock::program("unshare").args(["--pid", "--fork", "--kill-child"]);
    let mut container = container.args(["sh", "-c", init]).start();
    let init = container.job().pid();
    let daemon = "setsid sh -c 'echo ready; exec sleep 100' & wait";
    let job = format!(
        "echo $$; exec nsenter -t {init} -p sh -c {}",
        quoted(daemon)
    );
    let mut running = host.run("--ttl 10m --kill-after 1s").job(&job).start();
    let first = Process::printed(&running.lines(2)[0]);
    host.listings.stall();
    running.signal(SIGTERM);
    first.wait_until_stopped();
    host.listings.resume();
    running.wait().fails();
    host.processes.assert_gone();
}

fn a_known_daemon_is_killed_with_the_group(host: &Host) {
    let mut running = host.start("--kill-after 5s", WITH_DAEMON);
    running.signal(SIGTERM);
    assert_eq!(running.lines(3)[2], "TERM");
    host.listings.stall();
    host.assert_killed_without_a_listing();
    running.wait().signal(SIGKILL);
}

fn an_unknown_daemon_is_killed_before_the_release(host: &Host) {
    let mut running = host.start("--kill-after 500ms", WITH_DAEMON);
    let first = running.processes(2)[0];
    host.listings.stall();
    running.signal(SIGTERM);
    wait::promised_within(wait::LIMIT, "the group to die", || {
        wait::check(!first.is_alive(), String::new())
    });
    host.store.run("k").job("true").run().code(75);
    host.listings.resume();
    running.wait().signal(SIGKILL);
    host.processes.assert_gone();
    host.store.assert_free("k");
}

fn the_job_of_a_killed_dblock_stops_at_once_and_dies_by_the_deadline(host: &Host) {
    let mut running = host.start("--ttl 12s", STUBBORN);
    let job = running.processes(2);
    host.listings.stall();
    running.signal(SIGKILL);
    job.into_iter().for_each(Process::wait_until_stopped);
    host.assert_killed_without_a_listing();
    running.wait().signal(SIGKILL);
    host.processes.vanishes();
}

/// The guard lists the tree once a renewal is overdue, and so knows the daemon at the deadline.
fn the_job_of_a_stopped_dblock_is_killed_with_its_daemon(host: &Host) {
    let running = host.start("--ttl 16s", WITH_DAEMON);
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    wait::until("most of the lease to pass", || {
        let left = host.store.left_ms("k");
        wait::check(left < 3000, format!("{left} ms left"))
    });
    host.listings.stall();
    host.assert_killed_without_a_listing();
    running.signal(SIGCONT);
    running.wait().code(76);
}

fn the_spare_kills_the_group(host: &Host) {
    let running = host.start("--ttl 10m", STUBBORN);
    let guard = guard_of_started_job(host, &running);
    host.listings.stall();
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    guard.signal(SIGKILL);
    host.assert_killed_without_a_listing();
    running.signal(SIGCONT);
    running.wait().code(76);
}

fn dblock_kills_the_group_in_place_of_both_guards(host: &Host) {
    let running = host.start("--ttl 10m", STUBBORN);
    let guard = guard_of_started_job(host, &running);
    let spare = host.processes.spare(running.pid());
    host.listings.stall();
    spare.kill();
    guard.signal(SIGKILL);
    host.assert_killed_without_a_listing();
    running.wait().code(76);
}

/// Returns the guard once it has noted the job's first process, which it does before it starts its
/// second thread.
fn guard_of_started_job(host: &Host, running: &Running) -> Process {
    let guard = host.processes.guard(running.pid());
    wait::until("the guard's second thread", || {
        let threads = status_field(guard, "Threads");
        wait::check(threads.as_deref() == Some("2"), format!("{threads:?}"))
    });
    guard
}

fn timing_a_renewal_counts_while_the_guard_lists(host: &Host) {
    let gate = host.store.gate();
    let job = format!("echo $$; echo $$; {}; exit 5", gate.wait());
    let running = host.start("--ttl 10s --kill-after 100ms", &job);
    host.listings.stall();
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    let before = host.store.row("k");
    host.listings.wait_until_stalled();
    running.signal(SIGCONT);
    wait::until("a renewal after the deadline that the guard had", || {
        let now = host.store.row("k");
        wait::check(now.expire_at > before.expire_at + 10_000, running.facts())
    });
    gate.open();
    host.listings.resume();
    running.wait().code(5);
}

/// It ignores the group's signal, as if it had left just before that was sent.
#[test]
fn a_process_that_leaves_the_group_after_it_was_listed_gets_the_signal() {
    const LEAVER: &str = r#"
        use POSIX; $| = 1; $SIG{TERM} = 'IGNORE';
        my $child = fork;
        if (!$child) { sleep 100; exit }
        print "$child\n";
        for (1 .. 6000) { last if -e $ARGV[0]; select(undef, undef, undef, 0.01) }
        POSIX::setsid();
        $SIG{TERM} = sub { print "TERM\n" };
        print "left\n";
        sleep 1 for 1 .. 100;"#;
    let host = Host::new(ChildrenFiles::Present);
    let leave = host.store.file("leave");
    let leaver = perl(LEAVER, &[leave.to_str().expect("UTF-8")]);
    let job = format!("echo $$; {leaver} & exec sleep 100");
    let mut running = host.start("--ttl 10m --kill-after 1m", &job);
    let [first, child_of_leaver] = running.processes(2)[..] else {
        unreachable!()
    };

    host.listings.stall_at(child_of_leaver);
    running.signal(SIGTERM);
    host.listings.wait_until_stalled();
    wait::until("the first process to end", || {
        wait::check(!first.is_alive(), String::new())
    });

    std::fs::write(leave, "").expect("a file");
    assert_eq!(running.lines(3)[2], "left");
    host.listings.resume_at(child_of_leaver);
    assert_eq!(running.lines(4)[3], "TERM");
}

/// Whoever is left to kill the job has to go on after the first round. A job that keeps forking
/// shows that only by chance, so this one forks just after the listing has passed it.
mod processes_that_the_listing_has_missed {
    use super::*;

    #[test]
    fn are_killed_by_the_guard() {
        assert_killed(|host, running| {
            host.processes.spare(running.pid()).kill();
            running.process().kill();
        });
    }

    #[test]
    fn are_killed_by_the_spare() {
        assert_killed(|host, running| {
            running.signal(SIGSTOP);
            running.process().wait_until_stopped();
            guard_of_started_job(host, running).kill();
        });
    }

    #[test]
    fn are_killed_by_dblock() {
        assert_killed(|host, running| {
            let guard = guard_of_started_job(host, running);
            host.processes.spare(running.pid()).kill();
            guard.kill();
        });
    }

    fn assert_killed(remove_the_other_killers: impl Fn(&Host, &Running)) {
        let host = Host::new(ChildrenFiles::Present);
        let (gate, ready) = (host.store.gate(), host.store.file("ready"));
        let chain = perl(CHAIN, &["50", ready.to_str().expect("UTF-8")]);
        let daemon = format!("sleep 100 & echo $!; {}; {chain}; :", gate.wait());
        let job = format!(
            "trap '' TERM; echo $$; (setsid sh -c {} &); exec sleep 100",
            quoted(&daemon)
        );
        let mut running = host.start("--ttl 10s --kill-after 100ms", &job);
        let [first, child_of_daemon] = running.processes(2)[..] else {
            unreachable!()
        };

        host.listings.stall_at(child_of_daemon);
        remove_the_other_killers(&host, &running);
        host.listings.wait_until_stalled();
        wait::until("the group to be killed", || {
            wait::check(!first.is_alive(), running.facts())
        });

        gate.open();
        wait::until("the daemon to fork", || {
            wait::check(ready.exists(), running.facts())
        });
        host.listings.resume_at(child_of_daemon);
        wait::promised_within(wait::LIMIT, "the job to die", || {
            let alive = host.processes.job();
            wait::check(alive.is_empty(), format!("{alive:?}"))
        });
    }
}
