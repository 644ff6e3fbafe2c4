//! dblock, the spare and the guard can each kill the job. They usually do so together, which hides a
//! mistake in any one of them. Here only one is able to.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP};
use nix::unistd::geteuid;

use crate::support::jobs::{CHAIN, HOPPER, perl, quoted};
use crate::support::kernel::freeze;
use crate::support::own_process::in_own_pid_namespace;
use crate::support::process::Process;
use crate::support::process_marks::MarkedProcesses;
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::wait;

/// A run whose job ignores SIGTERM, and spans several sessions.
struct StubbornJob {
    running: Running,
    guard: Process,
    spare: Process,
    /// Every process of the job shares a lock on this file. Unlike a listing, it misses none of them.
    held: PathBuf,
    processes: MarkedProcesses,
    store: TestStore<'static>,
}

impl StubbornJob {
    /// Starts a job that keeps forking into new sessions. A long chain of processes makes a listing
    /// so slow that the forking ones escape any single round of kills.
    fn forking() -> Self {
        Self::start("10s", 3, "100")
    }

    fn start(ttl: &str, hoppers: usize, chain_length: &str) -> Self {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let (held, ready) = (store.file("held"), store.file("ready"));
        let text = |path: &Path| path.to_str().expect("the path is UTF-8").to_owned();
        // The limit counts dead processes too, but does not apply to root.
        let user = if geteuid().is_root() {
            "setpriv --reuid 61113 --regid 61113 --clear-groups"
        } else {
            ""
        };
        let hopper = format!("prlimit --nproc=5000 {user} {}", perl(HOPPER, &[]));
        let background = format!("{hopper} & ").repeat(hoppers);
        let chain = perl(CHAIN, &[chain_length, &text(&ready)]);
        let job = format!(
            "exec 9>{} >/dev/null 2>&1; flock 9; trap '' TERM; {background} exec {chain}",
            quoted(&text(&held))
        );

        let run = processes.mark(store.run("k")).args(["--ttl", ttl]);
        let running = run.job(&job).start();
        wait::until("the chain to be complete", || {
            wait::check(ready.exists(), running.facts())
        });

        Self {
            guard: processes.guard(running.pid()),
            spare: processes.spare(running.pid()),
            running,
            held,
            processes,
            store,
        }
    }

    /// Waits for a renewal, and returns how long the lease then lasts.
    fn time_left(&self) -> Duration {
        self.store.wait_for_renewal("k");
        let left = u64::try_from(self.store.left_ms("k")).expect("the lease is alive");
        Duration::from_millis(left)
    }

    #[track_caller]
    fn assert_dies_within(&self, limit: Duration) {
        wait::promised_within(limit, "the job to die", || {
            wait::check(is_dead(&self.held), format!("{:?}", self.processes.job()))
        });
    }
}

fn is_dead(held: &Path) -> bool {
    let held = File::open(held).expect("the job has created it");
    held.try_lock().is_ok()
}

#[test]
fn timing_the_guard_kills_a_job_that_keeps_forking() {
    in_own_pid_namespace(|| {
        let job = StubbornJob::forking();
        let left = job.time_left();
        job.spare.kill();
        job.running.process().kill();

        job.assert_dies_within(left);
        job.running.wait().signal(SIGKILL);
    });
}

#[test]
fn timing_the_spare_kills_a_job_that_keeps_forking() {
    in_own_pid_namespace(|| {
        let job = StubbornJob::forking();
        let left = job.time_left();
        job.running.signal(SIGSTOP);
        job.running.process().wait_until_stopped();
        job.guard.kill();

        job.assert_dies_within(left);
        job.running.signal(SIGCONT);
        job.running.wait().code(76);
    });
}

#[test]
fn timing_dblock_kills_a_job_that_keeps_forking() {
    in_own_pid_namespace(|| {
        let job = StubbornJob::forking();
        let left = job.time_left();
        job.spare.kill();
        job.guard.kill();

        job.assert_dies_within(left);
        job.running.wait().code(76).says(&["died of SIGKILL"]);
        job.store.assert_free("k");
    });
}

/// SIGSTOP would not do, because the spare continues a stopped guard.
#[test]
fn timing_dblock_kills_the_job_of_a_guard_that_a_debugger_has_frozen() {
    let job = StubbornJob::start("6s", 0, "10");
    let Some(_debugger) = freeze(job.guard, &job.store.file("freeze")) else {
        return;
    };

    let left = job.time_left();
    job.store.delete("k");

    job.assert_dies_within(left);
    job.running.wait().code(76);
}
