//! Jobs that compete for a key while its server suffers faults.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use super::daemon::Daemon;
use super::dblock::Dblock;
use super::outcome::status;
use super::running::Running;
use super::{PASSWORD, PASSWORD_VARIABLE, assert_promise, cleanup, soak, wait};

/// Returns a dblock that knows the store and the password.
pub(crate) fn dblock(url: &str) -> Dblock {
    let dblock = Dblock::unconfigured().env("DBLOCK_URL", url);
    dblock.env(PASSWORD_VARIABLE, PASSWORD)
}

/// Returns a run that wants the one key, with a short lease.
pub(crate) fn run(url: &str, options: &[&str]) -> Dblock {
    let run = dblock(url).args(["run", "--key", "k", "--ttl", "4s"]);
    run.args(options)
}

/// Starts a job that lasts until [`let_go`], and waits until it runs.
pub(crate) fn hold(url: &str, files: &Path) -> Running {
    hold_with_ttl(url, files, "4s")
}

pub(crate) fn hold_with_ttl(url: &str, files: &Path, ttl: &str) -> Running {
    let gate = files.join("gate");
    let job = format!("until [ -e '{}' ]; do sleep 0.05; done", gate.display());
    let run = dblock(url).args(["run", "--key", "k", "--ttl", ttl, "--wait", "20s"]);
    run.hold(&job)
}

/// Ends the job of [`hold`], which must have kept its lease.
#[track_caller]
pub(crate) fn let_go(holder: Running, files: &Path) {
    fs::write(files.join("gate"), "").expect("a file");
    holder.wait().code(0);
}

/// Checks that a job is dead before its lease expires if its server stops answering.
#[track_caller]
pub(crate) fn assert_stops_with(server: &Daemon, url: &str) {
    let mut running = run(url, &[]).job("echo $$; exec sleep 60").start();
    let job = running.job();
    server.freeze();
    // The lease lasts 4 s, and a busy machine needs some time to notice.
    wait::promised_within(Duration::from_secs(5), "the job to die", || {
        wait::check(!job.is_alive(), running.facts())
    });
    server.thaw();
    running.wait().code(76);
}

/// Returns a job that logs its start, its token, its end and any overlap in `files`. It takes 0.2 s
/// to 0.8 s.
pub(crate) fn logging_job(files: &Path, length_ms: u64) -> String {
    format!(
        "cd '{}' || exit 1; mkdir alone || echo $DBLOCK_TOKEN >> overlaps; \
         echo begin $DBLOCK_TOKEN >> tokens; date +%s >> times; sleep 0.{length_ms}; \
         echo end $DBLOCK_TOKEN >> tokens; rmdir alone || echo $DBLOCK_TOKEN >> overlaps",
        files.display()
    )
}

/// Checks that the jobs which wrote this log ran one at a time, with rising tokens. Returns their
/// number.
#[track_caller]
pub(crate) fn assert_in_pairs(job_log: &Path) -> usize {
    let job_log = fs::read_to_string(job_log).expect("the jobs wrote");
    let lines: Vec<&str> = job_log.lines().collect();
    let mut last = 0;
    for pair in lines.chunks(2) {
        let token = pair[0].strip_prefix("begin ").unwrap_or_default();
        let end = format!("end {token}");
        assert_promise!(
            pair.get(1) == Some(&end.as_str()),
            "jobs overlapped: {pair:?}"
        );
        let token: u64 = token.parse().expect("a token");
        assert_promise!(token > last, "token {token} after {last}");
        last = token;
    }
    lines.len() / 2
}

/// The number of competing processes.
const PROCESSES: usize = 12;

/// The least time between two faults.
const PACE: Duration = Duration::from_secs(6);

/// How long a busy machine may need to restart a server and run a job on it.
const RECOVERY: Duration = Duration::from_secs(120);

/// Lets processes compete for the key while `disturb` is called repeatedly for about `length`.
/// After each fault, a new job must start and a run must succeed.
#[track_caller]
pub(crate) fn stress(url: &str, length: Duration, mut disturb: impl FnMut()) {
    let files = cleanup::directory();
    // Even the shortest test has a fault.
    let end = Instant::now() + length.max(2 * PACE);
    let (ran, over) = (AtomicUsize::new(0), AtomicBool::new(false));
    let progress = || {
        let tokens = fs::read_to_string(files.path().join("tokens")).unwrap_or_default();
        (tokens.matches("begin").count(), ran.load(Ordering::Relaxed))
    };
    thread::scope(|scope| {
        let _over = soak::Over(&over);
        for _ in 0..PROCESSES {
            scope.spawn(|| {
                while !over.load(Ordering::Relaxed) {
                    let job = logging_job(files.path(), 200);
                    let output = run(url, &["--wait", "10s"]).job(&job).run();
                    ran.fetch_add(usize::from(status(&output) == 0), Ordering::Relaxed);
                }
            });
        }
        let mut next_fault = Instant::now() + PACE;
        while next_fault < end {
            thread::sleep(next_fault.saturating_duration_since(Instant::now()));
            disturb();
            next_fault = Instant::now() + PACE;
            let before = progress();
            wait::within(RECOVERY, "a job after the fault", || {
                let now = progress();
                let facts = format!("starts and successes went from {before:?} to {now:?}");
                wait::check(now.0 > before.0 && now.1 > before.1, facts)
            });
        }
    });
    let ran = ran.into_inner();
    let overlaps = fs::read_to_string(files.path().join("overlaps")).unwrap_or_default();
    assert_promise!(overlaps.is_empty(), "jobs overlapped: {overlaps}");
    let grants = assert_in_pairs(&files.path().join("tokens"));
    assert!(grants >= ran && ran > 0, "{grants} grants, {ran} successes");
    soak::report(&format!("{grants} grants, {ran} successes"));
}
