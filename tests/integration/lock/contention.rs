//! Many processes on one key, for as long as `DBLOCK_TEST_SECONDS` says, on
//! stores that work and on a server that dies again and again. `tests/soak`
//! takes its time; here a few seconds show that it works at all.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use crate::support::outcome::status;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::turns::{assert_in_pairs, logging_job};
use crate::support::{assert_promise, on_every_store, soak, wait};

on_every_store!(one_of_twelve_at_a_time);

/// Processes that go for the key in turn.
const PROCESSES: usize = 12;

/// Each job appends when it begins and when it ends, with its token. With one
/// at a time the file is a row of pairs, and the tokens rise.
fn one_of_twelve_at_a_time(store: &TestStore) {
    let job_log = store.file("jobs");
    let job = format!(
        "echo begin $DBLOCK_TOKEN >> '{0}'; echo end $DBLOCK_TOKEN >> '{0}'",
        job_log.display()
    );
    let limit = Instant::now() + soak::seconds().unwrap_or(Duration::from_secs(4));
    let grants: usize = thread::scope(|scope| {
        let loops: Vec<_> = (0..PROCESSES)
            .map(|_| {
                scope.spawn(|| {
                    let mut grants = 0;
                    while Instant::now() < limit {
                        let run = store.run("stress").args(["--wait", "60s", "--ttl", "5s"]);
                        run.job(&job).run().code(0).quiet();
                        grants += 1;
                    }
                    grants
                })
            })
            .collect();
        loops
            .into_iter()
            .map(|one| one.join().expect("a loop ends well"))
            .sum()
    });

    let pairs = assert_in_pairs(&job_log);
    assert_eq!(pairs, grants, "each job began and ended once");
    store.assert_free("stress");
}

/// Loops that go for the key while its server dies and comes back.
const LOOPS: usize = 8;

/// Time between two deaths of the server.
const DEATHS: Duration = Duration::from_secs(5);

/// Shortest time, in seconds, for which a lease would keep the key closed that
/// nobody knows of, and some air.
const NO_LEASE_LEFT: u64 = 25;

/// Longest pause between two calls of a loop, in which others come to it.
const PAUSE_MS: u64 = 500;

/// How long the last calls may take when the time is over.
const LAST_CALLS: Duration = Duration::from_secs(60);

/// What came of the calls under a server that dies again and again.
#[derive(Debug, Default)]
struct Tally {
    /// Calls whose job ran and succeeded.
    ran: usize,
    /// Calls that ended without a job because the database could not be used.
    refused: usize,
    /// Calls that had something to tell.
    told: usize,
}

/// Returns the longest time between the beginnings of two jobs, in seconds.
#[track_caller]
fn longest_pause(times: &Path) -> u64 {
    let times = fs::read_to_string(times).expect("the jobs wrote");
    let times: Vec<u64> = times
        .lines()
        .map(|line| line.parse().expect("a time"))
        .collect();
    let pauses = times.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
    pauses.max().unwrap_or(0)
}

/// Calls dblock in turn until the moment comes, and counts what comes of it.
fn until_the_end(store: &TestStore<'_>, files: &Path, end: Instant) -> Tally {
    let mut tally = Tally::default();
    while Instant::now() < end {
        let job = logging_job(files, fastrand::u64(200..800));
        let run = store.run("stress").args(["--wait", "--ttl", "30s"]);
        let running = run.job(&job).start();
        let limit = end.saturating_duration_since(Instant::now()) + LAST_CALLS;
        wait::within(limit, "a call to end", || {
            wait::check(!running.process().is_alive(), running.facts())
        });
        let output = running.wait();
        tally.told += usize::from(!output.stderr.is_empty());
        match status(&output) {
            0 => tally.ran += 1,
            69 => tally.refused += 1,
            other => panic!("status {other}: {}", output.stderr),
        }
        thread::sleep(Duration::from_millis(fastrand::u64(0..PAUSE_MS)));
    }
    tally
}

/// A server that is back within a second or two costs no job its lease of
/// 30 s: every job that was started comes to its end, alone.
#[test]
fn a_server_that_is_killed_again_and_again() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let files = store.file("jobs");
    fs::create_dir(&files).expect("a directory for the jobs' files");
    let end = Instant::now() + soak::seconds().unwrap_or(Duration::from_secs(13));
    let (tallies, deaths) = thread::scope(|scope| {
        let loops: Vec<_> = (0..LOOPS)
            .map(|_| scope.spawn(|| until_the_end(&store, &files, end)))
            .collect();
        let mut deaths = 0;
        while Instant::now() + DEATHS < end {
            // The pace of the storm; nothing waits for the end of it.
            thread::sleep(DEATHS);
            server.kill();
            server.start_again();
            deaths += 1;
        }
        let tallies = loops
            .into_iter()
            .map(|one| one.join().expect("a loop ends well"));
        (tallies.collect::<Vec<_>>(), deaths)
    });

    assert!(deaths >= 1, "the server was never killed");
    let overlaps = fs::read_to_string(files.join("overlaps")).unwrap_or_default();
    assert_promise!(overlaps.is_empty(), "jobs overlapped; {tallies:?}");
    let grants = assert_in_pairs(&files.join("tokens"));
    let ran: usize = tallies.iter().map(|tally| tally.ran).sum();
    assert_eq!(grants, ran, "each job is a success; {tallies:?}");
    assert!(ran > deaths, "{ran} jobs and {deaths} deaths; {tallies:?}");
    let longest = longest_pause(&files.join("times"));
    assert!(
        longest < NO_LEASE_LEFT,
        "{longest} s without a job; {tallies:?}"
    );
    store.assert_free("stress");
    soak::report(&format!(
        "{deaths} deaths of the server, {grants} grants, {longest} s without at most: {tallies:?}"
    ));
}
