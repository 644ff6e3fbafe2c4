//! Locks on replicated servers whose members are lost, cut off, or lagging.
//!
//! `tests/matrix` fetches the servers and runs these tests.

mod asynchronous;
mod galera;
mod group;
mod nodes;
pub(crate) mod pair;
mod pairs_of_users;
mod percona;
mod router;
mod stale_replica;
mod switchovers;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use mysql::prelude::Queryable as _;

use crate::commands::doctor::{Findings, findings};
use crate::support::cluster::{Cluster, MEMBERS, TIMEOUT};
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::outcome::status;
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_in_time, assert_promise, soak, wait};

/// How many jobs have to run.
const GRANTS: usize = 500;

/// Time between two kills.
const DEATHS: Duration = Duration::from_secs(10);

/// The time limit for a whole test.
const LONGEST: Duration = Duration::from_secs(600);

/// A directory in which jobs log when they ran, and whether they overlapped.
struct JobLog {
    _store: TestStore<'static>,
    files: PathBuf,
}

impl JobLog {
    #[track_caller]
    fn new() -> Self {
        let store = TestStore::embedded();
        let files = store.file("jobs");
        fs::create_dir(&files).expect("a directory");
        Self {
            _store: store,
            files,
        }
    }

    /// Returns a job that logs its token and any overlap, and then does `work`. It detects overlaps
    /// with a lock that the kernel frees when its last process exits.
    fn job(&self, work: &str) -> String {
        format!(
            "cd '{}' || exit 1; exec 9>alone; flock -n 9 || echo $DBLOCK_TOKEN >> overlaps; \
             echo \"$DBLOCK_TOKEN $(date +%s%3N)\" >> grants; {work}",
            self.files.display()
        )
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.files.join(name)).unwrap_or_default()
    }

    /// Returns the tokens and the times, in milliseconds since 1970 UTC, at
    /// which the jobs began.
    fn grants(&self) -> Vec<(u64, u64)> {
        let number = |text: &str| text.parse().expect("a number");
        let pair = |line: &str| {
            let (token, time) = line.split_once(' ').expect("two numbers");
            (number(token), number(time))
        };
        self.read("grants").lines().map(pair).collect()
    }

    /// Fails if two jobs overlapped, or if tokens did not rise.
    #[track_caller]
    fn assert_one_at_a_time(&self) {
        assert_promise!(self.read("overlaps").is_empty(), "jobs overlapped");
        for pair in self.grants().windows(2) {
            assert_promise!(pair[0].0 < pair[1].0, "tokens do not rise: {pair:?}");
        }
    }

    /// Returns the longest time between two job starts, in milliseconds.
    fn longest_pause(&self) -> u64 {
        let grants = self.grants();
        let pauses = grants
            .windows(2)
            .map(|pair| pair[1].1.saturating_sub(pair[0].1));
        pauses.max().unwrap_or(0)
    }
}

/// Returns dblock on a host that tries the members in turn, from this one.
fn dblock(cluster: &Cluster, database: &Database<'_>, first: usize) -> Dblock {
    at(database, &cluster.hosts_from(first))
}

/// Returns dblock on a host that knows these hosts of the database.
fn at(database: &Database<'_>, hosts: &str) -> Dblock {
    Dblock::unconfigured()
        .env("DBLOCK_URL", database.url_of(hosts))
        .env(PASSWORD_VARIABLE, PASSWORD)
}

/// Runs `doctor` with a privileged account, and returns the result of one check on each host.
#[track_caller]
fn diagnose(database: &Database<'_>, hosts: &str, check: &str, status: i32) -> Findings {
    let url = database.url_of(hosts).replace(database.user(), "admin");
    let call = at(database, hosts).env("DBLOCK_URL", url);
    let call = call.args(["doctor", "--json", "--connect-timeout", "5s"]);
    let found = findings(call, status);
    assert!(found.iter().any(|one| one.0 == check), "{found:?}");
    found.into_iter().filter(|one| one.0 == check).collect()
}

/// Returns whether any host has a finding of this severity.
fn any(findings: &Findings, severity: &str) -> bool {
    findings.iter().any(|one| one.1 == severity)
}

/// Waits for the end of a call that may take long.
#[track_caller]
fn end(run: Running) -> crate::support::dblock::Output {
    wait::within(TIMEOUT, "a call to end", || {
        wait::check(!run.process().is_alive(), run.facts())
    });
    run.wait()
}

/// The outcomes of calls.
#[derive(Debug, Default)]
struct Tally {
    granted: AtomicUsize,
    unreachable: AtomicUsize,
    lost: AtomicUsize,
}

impl Tally {
    #[track_caller]
    fn count(&self, output: &crate::support::dblock::Output) {
        let of = match status(output) {
            0 => &self.granted,
            69 => &self.unreachable,
            76 => &self.lost,
            other => panic!("status {other}: {}", output.stderr_text()),
        };
        of.fetch_add(1, Ordering::Relaxed);
    }

    fn granted(&self) -> usize {
        self.granted.load(Ordering::Relaxed)
    }
}

/// Like [`stress_at`], with one host for each member, which tries that member first.
#[track_caller]
fn stress(name: &str, cluster: &Cluster, victim: impl Fn(usize) -> usize) {
    stress_at(name, cluster, |number| cluster.hosts_from(number), victim);
}

/// Hosts run short jobs under one key until enough have run, while members are killed. `hosts`
/// returns the database hosts that each one knows, and `victim` maps the number of kills so far to
/// the next member to kill.
#[track_caller]
fn stress_at(
    name: &str,
    cluster: &Cluster,
    hosts: impl Fn(usize) -> String,
    victim: impl Fn(usize) -> usize,
) {
    let database = Database::on_cluster(cluster);
    let job_log = JobLog::new();
    let tally = Tally::default();
    let over = AtomicBool::new(false);
    let begun = Instant::now();
    let deaths = thread::scope(|scope| {
        for number in 0..MEMBERS {
            let (database, job_log, tally, over) = (&database, &job_log, &tally, &over);
            let hosts = hosts(number);
            scope.spawn(move || {
                while !over.load(Ordering::Relaxed) {
                    let run = at(database, &hosts)
                        .args([
                            "run",
                            "--key",
                            "k",
                            "--wait",
                            "60s",
                            "--ttl",
                            "6s",
                            "--connect-timeout",
                            "45s",
                        ])
                        .job(&job_log.job("sleep 0.05"))
                        .start();
                    tally.count(&end(run));
                }
            });
        }
        let _over = soak::Over(&over);
        let mut deaths = 0;
        while tally.granted() < GRANTS || deaths < 2 {
            assert_in_time!(
                begun.elapsed() < LONGEST,
                "too slow: {tally:?}, {deaths} deaths"
            );
            thread::sleep(DEATHS);
            cluster.lose(victim(deaths));
            deaths += 1;
        }
        deaths
    });
    job_log.assert_one_at_a_time();
    assert!(job_log.grants().len() >= GRANTS);
    assert_no_row_is_left(cluster, &database);
    soak::report(&format!(
        "{name}: {} grants, {deaths} deaths, {tally:?}; nobody was granted the key for {} ms at most",
        job_log.grants().len(),
        job_log.longest_pause()
    ));
}

/// A transaction is fenced on one member, and the lease expires before the commit. Somebody else
/// gets the key on another member, which does not know of the transaction. Returns the server's
/// response to the COMMIT.
#[track_caller]
fn commit_after_a_takeover_elsewhere(cluster: &Cluster) -> mysql::Result<()> {
    let database = Database::on_cluster(cluster);
    let [here, there] = [0, 1].map(|number| cluster.members()[number].host());
    let key = ["--key", "k", "--ttl", "3s"];
    let owner = at(&database, &here).arg("acquire").args(key).run().code(0);
    let ask = ["check", "--print-sql", "--key", "k", "--owner"];
    let fence = at(&database, &here).args(ask).arg(owner.text().trim_end());
    let fence = fence.run().code(0).text().to_owned();
    let mut job = database.connect();
    for sql in [
        "CREATE TABLE account (id INT PRIMARY KEY, amount INT) ENGINE=InnoDB",
        "INSERT INTO account VALUES (1, 0)",
        "START TRANSACTION",
        "UPDATE account SET amount=7 WHERE id=1",
        &fence,
    ] {
        job.query_drop(sql).expect(sql);
    }
    let next = at(&database, &there).arg("acquire").args(key);
    next.args(["--wait", "20s"]).run().code(0);
    job.query_drop("COMMIT")
}

/// Any lease that could not be released during an outage has been taken over and released by a
/// later call.
#[track_caller]
fn assert_no_row_is_left(cluster: &Cluster, database: &Database<'_>) {
    wait::within(TIMEOUT, "no row to be left", || {
        let count = format!("SELECT COUNT(*) FROM {}.dblock_lock", database.name());
        let rows = cluster.writer().try_query(&count);
        match rows.map(|rows| rows[0][0].clone()) {
            Ok(rows) if rows == "0" => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

/// Waits until a writable member has renewed a lease once more.
#[track_caller]
fn wait_for_renewal(cluster: &Cluster, database: &Database<'_>, key: &str, run: &Running) {
    let renewals = || {
        let name = database.name();
        let sql = format!("SELECT renewals FROM {name}.dblock_lock WHERE lock_key='{key}'");
        let rows = cluster.writer().try_query(&sql);
        rows.map_err(|error| error.to_string())
            .and_then(|rows| rows.first().map(|row| row[0].clone()).ok_or(run.facts()))
    };
    let before = wait::within(TIMEOUT, "the lease", renewals);
    wait::within(TIMEOUT, "a renewal", || match renewals()? {
        same if same == before => Err(run.facts()),
        _ => Ok(()),
    });
    run.assert_running();
}

/// Waits until a job has begun.
#[track_caller]
fn wait_for_job(job_log: &JobLog, run: &Running) {
    wait::within(TIMEOUT, "a job to begin", || {
        wait::check(!job_log.grants().is_empty(), run.facts())
    });
}

/// Returns the path of a file that ends the job of [`until`].
fn gate(job_log: &JobLog) -> PathBuf {
    job_log.files.join("go")
}

/// Returns a script that runs until [`gate`] exists.
fn until(gate: &Path) -> String {
    format!("until [ -e '{}' ]; do sleep 0.05; done", gate.display())
}
