//! A line of waiters for the key `k`, whose jobs note when they ran.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dblock::internal::store::{Backend, Limits, Secret, endpoint};
use nix::sys::signal::Signal::SIGTERM;
use tempfile::TempDir;

use crate::compat::hosts::Host;
use crate::support::dblock::Dblock;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::{PASSWORD, assert_in_time, cleanup, soak, wait};

/// How long a key may lie free, and how long behind dead waiters.
pub(super) const SOON: Duration = Duration::from_secs(5);
pub(super) const AFTER_THE_DEAD: Duration = Duration::from_secs(10);

/// A round trip to another region.
pub(super) const DISTANT: Duration = Duration::from_millis(40);

pub(super) struct Line<'a> {
    pub(super) host: &'a Host,
    latency: Duration,
    /// How long each waiter's job takes.
    job_time: Duration,
    files: TempDir,
}

/// What a waiter's job has noted.
pub(super) struct Run {
    pub(super) number: u64,
    start: SystemTime,
    end: SystemTime,
}

impl Run {
    fn read(line: &str) -> Self {
        let fields: Vec<u64> = line.split(' ').flat_map(str::parse).collect();
        let [start, end] = [1, 2].map(|at| UNIX_EPOCH + Duration::from_millis(fields[at]));
        Self {
            number: fields[0],
            start,
            end,
        }
    }

    pub(super) fn delay_after(&self, moment: SystemTime) -> Duration {
        self.start.duration_since(moment).unwrap_or_default()
    }
}

/// A dblock with a network link of its own.
pub(super) struct Caller {
    pub(super) dblock: Running,
    pub(super) link: Proxy,
}

impl Caller {
    /// The host falls silent, and its connections stay open on the server while the result lives.
    #[must_use]
    pub(super) fn lose_power(self) -> Proxy {
        self.link.hold();
        self.link
    }

    /// Ends a job or a wait as a person would, and returns when that began.
    pub(super) fn stop(self) -> SystemTime {
        let now = SystemTime::now();
        self.dblock.signal(SIGTERM);
        self.dblock.wait().signal(SIGTERM);
        now
    }
}

impl<'a> Line<'a> {
    pub(super) fn new(host: &'a Host, latency: Duration) -> Self {
        let files = cleanup::directory();
        Self {
            host,
            latency,
            job_time: Duration::from_millis(300),
            files,
        }
    }

    pub(super) fn with_instant_jobs(host: &'a Host) -> Self {
        Self {
            job_time: Duration::ZERO,
            ..Self::new(host, Duration::ZERO)
        }
    }

    pub(super) fn open_store(&self) -> Box<dyn Backend> {
        let password = self
            .host
            .needs_password()
            .then(|| Secret::new(PASSWORD.into()));
        let endpoint = endpoint(&self.host.url, password).expect("a URL");
        endpoint.open(Limits::for_command(wait::LIMIT))
    }

    fn run(&self, options: &str) -> (Dblock, Proxy) {
        let (url, link) = self.host.proxy();
        link.delay_answers(self.latency);
        let run = self.host.call(&format!("run --key k {options}"));
        (run.env("DBLOCK_URL", url).cwd(self.files.path()), link)
    }

    pub(super) fn hold(&self, options: &str) -> Caller {
        let (run, link) = self.run(options);
        let dblock = run.hold("exec sleep 600");
        Caller { dblock, link }
    }

    /// Starts a waiter whose job notes `number`.
    pub(super) fn start(&self, number: usize, options: &str) -> Caller {
        let (run, link) = self.run(&format!("--wait {options}"));
        let seconds = self.job_time.as_secs_f32();
        let job = format!(
            "start=$(date +%s%3N); sleep {seconds}; echo {number} $start $(date +%s%3N) >>runs"
        );
        let dblock = run.job(&job).start();
        Caller { dblock, link }
    }

    /// Does the same, and returns once `status` shows the waiter as the last.
    pub(super) fn join(&self, number: usize, options: &str) -> Caller {
        let caller = self.start(number, options);
        wait::until("the waiter to be listed", || {
            let is_last = self.listed().last() == Some(&caller.dblock.pid());
            wait::check(is_last, caller.dblock.facts())
        });
        caller
    }

    /// Returns the pids of the waiters that `status` shows.
    pub(super) fn listed(&self) -> Vec<u32> {
        let row = self.host.row("k");
        let waiters = row["waiters"].as_array().into_iter().flatten();
        waiters
            .map(|waiter| waiter["pid"].to_string().parse().expect("a pid"))
            .collect()
    }

    /// Waits until these waiters have run, and returns the runs since the last call in order of
    /// their ends.
    #[track_caller]
    pub(super) fn await_runs(&self, waiters: Vec<Caller>) -> Vec<Run> {
        for waiter in waiters {
            waiter.dblock.wait_within(Duration::from_secs(120)).code(0);
        }

        let file = self.files.path().join("runs");
        let runs = fs::read_to_string(&file).expect("a job has run");
        fs::remove_file(file).expect("it is there");
        runs.lines().map(Run::read).collect()
    }

    /// Checks that the waiters run in this order. The first has to start within `limit` of the moment
    /// when the key was `freed`, and each other one soon after the last.
    #[track_caller]
    pub(super) fn assert_served(
        &self,
        waiters: Vec<Caller>,
        order: &[u64],
        freed: SystemTime,
        limit: Duration,
    ) {
        let mut numbers = Vec::new();
        let mut gaps = Vec::new();
        let mut free_since = freed;
        for run in self.await_runs(waiters) {
            numbers.push(run.number);
            gaps.push(run.delay_after(free_since));
            free_since = run.end;
        }

        // A waiter that gets no processor for seconds is rightly taken for dead. The key then lies
        // free for a while, so a wrong order without such a gap is a fault.
        let has_stalled = gaps.iter().any(|gap| *gap >= Duration::from_secs(1));
        assert!(numbers == order || has_stalled, "{numbers:?} ran at once");
        assert_in_time!(numbers == order, "{numbers:?} ran after {gaps:?}");
        assert_in_time!(gaps[0] <= limit, "{gaps:?}");
        assert_in_time!(gaps[1..].iter().all(|gap| *gap <= SOON), "{gaps:?}");
        soak::report(&format!("the key was free for {gaps:?}"));
    }
}

/// Generates a test on each store that has a server, from each function that takes a [`Line`].
macro_rules! on_each_server {
    ($(#[$mark:meta])? $test:ident, $latency:expr) => {
        mod $test {
            use super::*;
            use crate::compat::hosts::Store;

            fn on(store: Store) {
                store.with_host(|host| super::$test(&Line::new(host, $latency)));
            }

            #[test] $(#[$mark])? fn on_server() { on(Store::MariaDb); }
            #[test] $(#[$mark])? fn on_postgres() { on(Store::Postgres); }
            #[test] $(#[$mark])? fn on_etcd() { on(Store::Etcd); }
            #[test] $(#[$mark])? fn on_redis() { on(Store::Redis); }
            #[test] $(#[$mark])? fn on_zookeeper() { on(Store::ZooKeeper); }
        }
    };
}
pub(super) use on_each_server;
