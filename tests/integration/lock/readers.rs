//! Shared holders and writers that compete for one key, while some of them are killed.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use nix::sys::signal::Signal::SIGKILL;

use crate::compat::hosts::Host;
use crate::support::outcome::status;
use crate::support::{assert_promise, cleanup, soak, wait};

#[derive(Debug, Default)]
pub(crate) struct Tally {
    reads: usize,
    writes: usize,
    old_writes: usize,
    kills: usize,
    longest_wait_of_a_writer: Duration,
}

/// flock(1) detects overlaps: a job that is granted its lock can always take the same kind of lock
/// on a file.
fn job(mode: &str, name: &str) -> String {
    format!(
        "exec 9>>lock; flock -n {mode} 9 || echo {name} $DBLOCK_TOKEN >> overlaps; \
         echo {name} $DBLOCK_TOKEN >> grants; echo started; sleep 0.2"
    )
}

/// Runs the contest, and checks that no writer had company and that tokens rise.
pub(crate) fn contend(new: &Host, old: Option<&Host>) -> Tally {
    let directory = cleanup::directory();
    let files = directory.path();
    let end = Instant::now() + soak::seconds().unwrap_or(Duration::from_secs(4));
    let mut tally = Tally::default();
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| compete(new, "--shared --wait 90s", &job("-s", "read"), files, end));
        }
        // A reader that does not wait must not starve a writer either.
        scope.spawn(|| compete(new, "--shared", &job("-s", "read"), files, end));
        let old = old.map(|old| scope.spawn(|| compete(old, "", &job("-x", "old"), files, end)));
        let write = || compete(new, "--wait 90s", &job("-x", "write"), files, end);
        let writers = [scope.spawn(write), scope.spawn(write)];
        while Instant::now() < end {
            let (options, job) = match tally.kills % 2 {
                0 => ("--shared", job("-s", "read")),
                _ => ("", job("-x", "write")),
            };
            let run = new.call(&format!("run -k k -t 3s --wait 90s {options}"));
            let running = run.cwd(files).job(&job).start();
            // It dies while it waits, runs or releases.
            thread::sleep(Duration::from_millis(fastrand::u64(50..800)));
            if running.process().is_alive() {
                running.signal(SIGKILL);
            }
            running.wait();
            tally.kills += 1;
            thread::sleep(end.saturating_duration_since(Instant::now()).min(KILLS));
        }
        let waits = writers.map(|writer| writer.join().expect("a loop ends well"));
        tally.longest_wait_of_a_writer = waits.into_iter().max().unwrap_or_default();
        old.map(|old| old.join().expect("a loop ends well"));
    });
    let overlaps = fs::read_to_string(files.join("overlaps")).unwrap_or_default();
    assert_promise!(overlaps.is_empty(), "jobs overlapped: {overlaps}");
    let (mut highest, mut last_write) = (0, 0);
    let grants = fs::read_to_string(files.join("grants")).expect("the jobs wrote");
    for (name, token) in grants.lines().filter_map(|line| line.split_once(' ')) {
        let token: u64 = token.parse().expect("a token");
        let floor = if name == "read" { last_write } else { highest };
        assert_promise!(token > floor, "{name} with token {token} after {floor}");
        highest = highest.max(token);
        *match name {
            "read" => &mut tally.reads,
            "write" => &mut tally.writes,
            _ => &mut tally.old_writes,
        } += 1;
        if name != "read" {
            last_write = token;
        }
    }
    assert!(tally.reads > 0 && tally.writes > 0, "{tally:?}");
    tally
}

/// The pause between two kills.
const KILLS: Duration = Duration::from_secs(5);

/// More than the `--wait` of the callers.
const LONGEST_CALL: Duration = Duration::from_secs(100);

/// Runs a job again and again, and returns the longest time that a run took.
fn compete(host: &Host, options: &str, job: &str, files: &Path, end: Instant) -> Duration {
    let mut longest = Duration::ZERO;
    while Instant::now() < end {
        let start = Instant::now();
        let run = host.call(&format!("run -k k -t 10s {options}"));
        let running = run.cwd(files).job(job).start();
        wait::within(LONGEST_CALL, "the call to end", || {
            wait::check(!running.process().is_alive(), running.facts())
        });
        let output = running.wait();
        longest = longest.max(start.elapsed());
        let is_refused = !options.contains("--wait") && status(&output) == 75;
        if !is_refused {
            output.code(0);
        }
        thread::sleep(Duration::from_millis(fastrand::u64(0..300)));
    }
    longest
}
