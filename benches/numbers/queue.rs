//! How fast a long queue is served, beside the servers' own locks and another version of dblock.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use crate::report::{Goal, Report};
use crate::stores::hand_off;
use crate::support::cleanup;
use crate::support::database::Database;
use crate::support::etcd::Etcd;
use crate::support::postgres::{self, Postgres};
use crate::support::redis::Redis;
use crate::support::server::Server;
use crate::support::wait;
use crate::support::zookeeper::ZooKeeper;
use crate::turns::Turns;
use crate::ways::{Way, advisory_lock, dblock, dblock_at, etcdctl, flock, get_lock};

const WAITERS: usize = 100;
const FEW_WAITERS: usize = 6;
const ROUNDS: usize = 3;
const ROUNDS_OF_TURNS: usize = 5;
const HAND_OFFS: u32 = 21;

/// How long the last program gets to start waiting, because not every tool reports that.
const SETTLING: Duration = Duration::from_secs(1);

pub(crate) fn measure(report: &mut Report) {
    let files = cleanup::directory();
    let mariadb = Database::new(Server::shared());
    let postgres = postgres::Database::new(Postgres::shared());
    let etcd = Etcd::start(&["--unsafe-no-fsync=false"]);
    let redis = Redis::start(&[]);
    let zookeeper = ZooKeeper::start();
    let other = env::var_os("DBLOCK_BENCH_OTHER");

    let lock = files.path().join("lock");
    let lock_file = format!("sqlite:{}", files.path().join("locks.db").display());

    for (store, url, baseline) in [
        ("embedded store", lock_file, Some(flock(&lock))),
        ("MariaDB", mariadb.url(), Some(get_lock(&mariadb))),
        ("PostgreSQL", postgres.url(), Some(advisory_lock(&postgres))),
        ("etcd", etcd.url(), Some(etcdctl(etcd.port()))),
        ("Redis", redis.url(0), None),
        ("ZooKeeper", zookeeper.url("bench"), None),
    ] {
        let mut ways = vec![dblock("dblock", url.clone())];
        if let Some(other) = &other {
            ways.push(dblock_at(other.into(), "the other dblock", url));
            let taken = hand_off(&ways, files.path(), HAND_OFFS);
            report.row(
                &format!("job to job / the other dblock ({store})"),
                Goal::Times(1.5),
                &format!("{} / {}", taken[0], taken[1]),
                taken[0].median() / taken[1].median(),
            );
        }

        compare_queue_lengths(report, store, &ways, files.path());

        let has_baseline = baseline.is_some();
        ways.extend(baseline);
        let taken = in_rotation(&ways, |way| serve(way, files.path(), WAITERS, "sleep 0.01"));
        let name = format!("{WAITERS} waiters with a job of 10 ms ({store})");
        let each = ways.iter().zip(&taken);
        let times = Vec::from_iter(each.map(|(way, taken)| format!("{}: {taken}", way.name)));
        if has_baseline {
            let ratio = taken[0].median() / taken[ways.len() - 1].median();
            report.row(&name, Goal::Times(1.2), &times.join("; "), ratio);
        } else {
            report.note(&name, &times.join("; "));
        }
    }
}

/// Reports whether a long queue slows down each of its jobs.
fn compare_queue_lengths(report: &mut Report, store: &str, ways: &[Way<'_>], files: &Path) {
    // The lengths alternate, because a machine's speed drifts by more than the goal allows.
    let mut taken = vec![(Vec::new(), Vec::new()); ways.len()];
    for _ in 0..ROUNDS_OF_TURNS {
        for (way, (long, short)) in ways.iter().zip(&mut taken) {
            short.push(time_per_job(way, files, FEW_WAITERS));
            long.push(time_per_job(way, files, WAITERS));
            short.push(time_per_job(way, files, FEW_WAITERS));
        }
    }
    let (long, short): (Vec<_>, Vec<_>) = taken
        .into_iter()
        .map(|(long, short)| (Turns::of(long), Turns::of(short)))
        .unzip();

    let each = ways.iter().zip(long.iter().zip(&short));
    let times = each.map(|(way, (long, short))| format!("{}: {long} / {short}", way.name));
    report.row(
        &format!("a turn among {WAITERS} waiters / among {FEW_WAITERS} ({store})"),
        Goal::Times(1.2),
        &Vec::from_iter(times).join("; "),
        long[0].median() / short[0].median(),
    );
}

fn in_rotation(ways: &[Way<'_>], measure: impl Fn(&Way<'_>) -> Duration) -> Vec<Turns> {
    let mut taken = vec![Vec::new(); ways.len()];
    for _ in 0..ROUNDS {
        for (way, taken) in ways.iter().zip(&mut taken) {
            taken.push(measure(way));
        }
    }
    taken.into_iter().map(Turns::of).collect()
}

/// Returns the mean time from one waiter's job to the next, if they only note the time.
fn time_per_job(way: &Way<'_>, files: &Path, waiters: usize) -> Duration {
    serve(way, files, waiters, "date +%s%N >>stamps");

    let stamps = files.join("stamps");
    let text = fs::read_to_string(&stamps).expect("the jobs wrote");
    fs::remove_file(stamps).expect("it is there");
    let moments: Vec<u64> = text
        .lines()
        .map(|line| line.parse().expect("a time"))
        .collect();
    let last = waiters - 1;
    Duration::from_nanos((moments[last] - moments[0]) / last as u64)
}

/// Returns the time from the end of the holder's job until the last waiter has exited.
fn serve(way: &Way<'_>, files: &Path, waiters: usize, job: &str) -> Duration {
    let start = |job: &str| {
        let mut command = (way.run)(job);
        command.current_dir(files).stdout(Stdio::null());
        command.spawn().expect("the program can be started")
    };
    let held = files.join("held");

    let mut programs = vec![start(">held; while [ -e held ]; do sleep 0.02; done")];
    wait::until("the job to begin", || {
        wait::check(held.exists(), way.name.to_owned())
    });
    for _ in 0..waiters {
        programs.push(start(job));
        thread::sleep(Duration::from_millis(20));
    }
    thread::sleep(SETTLING);

    let begin = Instant::now();
    fs::remove_file(held).expect("it is there");
    for mut program in programs {
        assert!(program.wait().expect("it ends").success(), "{}", way.name);
    }
    begin.elapsed()
}
