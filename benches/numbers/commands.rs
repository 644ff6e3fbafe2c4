//! The time and the round trips of every command, on each store, with few and with many jobs.

use std::fs;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use comfy_table::Table;
use comfy_table::presets::ASCII_MARKDOWN;

use crate::report::{Goal, Report};
use crate::support::etcd::Etcd;
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::store::TestStore;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};
use crate::turns::{self, Program};

const LATENCY: Duration = Duration::from_millis(20);

/// The number of jobs for which a maintenance has a goal.
const FEW_JOBS: u32 = 50;

const STATUS: &str = "status";
const DECLARE: &str = "crontab --declare --format user jobs";
const BLOCK: &str = "block --match job-* --for 2h";
const UNBLOCK: &str = "unblock --match job-*";
const PAUSE: &str = "block --match * --wait 1m --quiet -- true";
const RELEASE_HOST: &str = "force-release --host HOST --yes";

/// How many locks a host holds when it is released, however many jobs the fleet has.
const LOCKS_OF_HOST: u32 = 50;

/// The commands for healthy jobs, in an order in which each has work to do.
const WHILE_HEALTHY: &[&str] = &[
    DECLARE,
    STATUS,
    "status --json",
    "status --check",
    "status job-1",
    "hosts",
    "metrics",
    "metrics job-1",
    "alert",
    "history",
    "history --summary",
    "history --since 7d --timeline",
    "run --key single true",
    "acquire --key single --ttl 1h",
    "renew --key single --owner OWNER",
    "check --key single --owner OWNER",
    "release --key single --owner OWNER",
    "acquire --key other --ttl 1h",
    "force-release other --yes",
    RELEASE_HOST,
    "block job-1",
    "unblock job-1",
    BLOCK,
    UNBLOCK,
    "retire job-2",
    "gc",
    "init",
    "doctor",
];

/// The commands whose work grows when all jobs are overdue.
const WHILE_OVERDUE: &[&str] = &[
    "status",
    "status --json",
    "alert --command true --name NAME",
    "resolve --match job-* --yes --reason done",
];

/// A store with its jobs.
struct Subject {
    name: &'static str,
    /// Has the crontab and the host's state. For a SQL store, it is also that store.
    files: TestStore<'static>,
    url: String,
    proxy: Option<Proxy>,
    /// What precedes `lock` and `history` in the names of the tables, if there are any.
    table_prefix: Option<&'static str>,
}

/// What a command has cost.
struct Cost {
    command: String,
    time: Duration,
    round_trips: usize,
}

pub(crate) fn measure(report: &mut Report) {
    let sizes = env::var("DBLOCK_BENCH_JOBS").unwrap_or_else(|_| "50 5000".to_owned());
    for size in sizes.split_whitespace() {
        let jobs = size.parse().expect("DBLOCK_BENCH_JOBS has whole numbers");
        measure_with(report, jobs);
    }
}

fn measure_with(report: &mut Report, jobs: u32) {
    let (redis, etcd, zookeeper) = (Redis::start(&[]), Etcd::start(&[]), ZooKeeper::start());
    let subjects = [
        Subject::embedded(),
        Subject::on_sql_server("MariaDB", TestStore::on_server(), "dblock_"),
        Subject::on_sql_server("PostgreSQL", TestStore::postgres(), "dblock."),
        Subject::on_key_value_server("Redis", &redis.url(0), redis.port()),
        Subject::on_key_value_server("etcd", &etcd.url(), etcd.port()),
        Subject::on_key_value_server("ZooKeeper", &zookeeper.url("bench"), zookeeper.port()),
    ];
    let servers = &subjects[1..];

    // Without latency, the stores take turns at the processor. With it, they mostly wait.
    let mut near = Vec::from_iter(subjects.iter().map(|store| store.time_healthy(jobs)));
    set_latency(servers, LATENCY);
    let mut far = at_once(servers, |store| store.time_healthy(jobs));

    set_latency(servers, Duration::ZERO);
    at_once(&subjects, |store| store.declare(jobs, "* * * * *"));
    for (costs, store) in near.iter_mut().zip(&subjects) {
        costs.extend(store.time_overdue(jobs, "near"));
    }
    set_latency(servers, LATENCY);
    for (costs, more) in far
        .iter_mut()
        .zip(at_once(servers, |store| store.time_overdue(jobs, "far")))
    {
        costs.extend(more);
    }

    print_table(&format!("{jobs} jobs"), &subjects, &near);
    print_table(&format!("{jobs} jobs, {LATENCY:?} away"), servers, &far);
    if jobs == FEW_JOBS {
        for (store, costs) in servers.iter().zip(&far) {
            report_maintenance(report, store, costs);
        }
    }
}

/// Compares a pause during a command with a block and an unblock.
pub(crate) fn measure_pause(report: &mut Report) {
    const JOBS: u32 = 500;
    const TURNS: u32 = 9;

    let (mariadb, redis) = (TestStore::on_server(), Redis::start(&[]));
    for store in [
        Subject::without_proxy("MariaDB", mariadb.url()),
        Subject::without_proxy("Redis", redis.url(0)),
    ] {
        store.declare(JOBS, &half_a_day_from_now());
        let store = &store;
        let lines = [
            PAUSE.to_owned(),
            format!("{BLOCK} --quiet"),
            format!("{UNBLOCK} --quiet"),
        ];
        let programs = lines.map(|line| Box::new(move |_| store.dblock(&line)) as Program<'_>);

        let taken = turns::take(programs.into(), TURNS);
        let (pause, by_hand) = (taken[0].median(), taken[1].median() + taken[2].median());
        report.row(
            &format!("a pause of {JOBS} jobs / block and unblock, {}", store.name),
            Goal::Times(1.3),
            &format!("{pause:.0} ms / {by_hand:.0} ms"),
            pause / by_hand,
        );
    }
}

/// Returns the fields of a daily job that does not fall due during the benchmark.
fn half_a_day_from_now() -> String {
    let hour = (jiff::Timestamp::now().as_second() / 3600 + 12) % 24;
    format!("0 {hour} * * *")
}

fn set_latency(stores: &[Subject], latency: Duration) {
    for proxy in stores.iter().flat_map(|store| &store.proxy) {
        proxy.delay_answers(latency);
    }
}

fn at_once<T: Send>(stores: &[Subject], work: impl Fn(&Subject) -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let threads = Vec::from_iter(stores.iter().map(|store| scope.spawn(|| work(store))));
        let results = threads.into_iter().map(|thread| thread.join());
        results.map(|result| result.expect("a result")).collect()
    })
}

fn print_table(title: &str, stores: &[Subject], costs: &[Vec<Cost>]) {
    let mut table = Table::new();
    let names = stores.iter().map(|store| store.name);
    table
        .load_style(ASCII_MARKDOWN)
        .set_header([title].into_iter().chain(names));

    for (row, first) in costs[0].iter().enumerate() {
        let cells = costs.iter().map(|costs| match &costs[row] {
            cost if cost.time.is_zero() => "-".to_owned(),
            cost if cost.round_trips == 0 => format!("{:.2} s", cost.time.as_secs_f64()),
            cost => format!("{:.2} s, {}", cost.time.as_secs_f64(), cost.round_trips),
        });
        table.add_row([first.command.clone()].into_iter().chain(cells));
    }
    println!("{table}\nseconds, and round trips on all connections\n");
}

fn report_maintenance(report: &mut Report, store: &Subject, costs: &[Cost]) {
    let seconds = |command: &str| {
        let cost = costs.iter().find(|cost| cost.command == command);
        cost.expect("it was measured").time.as_secs_f64()
    };
    for (name, command) in [("block", BLOCK), ("unblock", UNBLOCK)] {
        let (time, status) = (seconds(command), seconds(STATUS));
        report.row(
            &format!("{name} --match / status, distant {}", store.name),
            Goal::Times(10.0),
            &format!("{time:.2} s / {status:.2} s"),
            time / status,
        );
    }
}

impl Subject {
    fn embedded() -> Self {
        let files = TestStore::embedded();
        Self {
            name: "embedded",
            url: files.url(),
            files,
            proxy: None,
            table_prefix: Some("dblock_"),
        }
    }

    fn on_sql_server(name: &'static str, files: TestStore<'static>, prefix: &'static str) -> Self {
        let (url, proxy) = files.proxy();
        Self {
            name,
            files,
            url,
            proxy: Some(proxy),
            table_prefix: Some(prefix),
        }
    }

    fn on_key_value_server(name: &'static str, url: &str, port: u16) -> Self {
        let proxy = Proxy::start(port);
        Self {
            name,
            files: TestStore::embedded(),
            url: url.replace(&format!(":{port}"), &format!(":{}", proxy.port())),
            proxy: Some(proxy),
            table_prefix: None,
        }
    }

    fn without_proxy(name: &'static str, url: String) -> Self {
        Self {
            name,
            files: TestStore::embedded(),
            url,
            proxy: None,
            table_prefix: None,
        }
    }

    fn time_healthy(&self, jobs: u32) -> Vec<Cost> {
        self.write_crontab(jobs, &half_a_day_from_now());
        let host = nix::unistd::gethostname().expect("a host name");
        let mut owner = String::new();
        let mut costs = Vec::new();
        for &command in WHILE_HEALTHY {
            if command == RELEASE_HOST {
                for lock in 1..=LOCKS_OF_HOST {
                    self.time(&format!("acquire --key held-{lock} --ttl 1h"));
                }
            }

            let line = command.replace("OWNER", &owner);
            let (cost, output) = self.time(&line.replace("HOST", &host.to_string_lossy()));
            let command = command.to_owned();
            if command == DECLARE {
                self.add_history();
            } else if command.starts_with("acquire") {
                owner = find_owner(&output);
            }
            costs.push(Cost { command, ..cost });
        }
        costs
    }

    /// `recipient` has to be new, so that the alert has every job to report.
    fn time_overdue(&self, jobs: u32, recipient: &str) -> Vec<Cost> {
        // Keys are declared and resolved in byte order, so this one is the last to fall due.
        let last = (1..=jobs).map(|job| format!("job-{job}")).max();
        // An alert overlooks a single missed start, so it speaks later than `status` does.
        let alert = format!(
            "alert --match {} --name {recipient}",
            last.expect("there are jobs")
        );

        let deadline = Instant::now() + Duration::from_secs(300);
        while !self.time(&alert).1.contains("NOT TRIED") {
            assert!(Instant::now() < deadline, "{}: not overdue", self.name);
            thread::sleep(Duration::from_secs(5));
        }

        let time = |command: &&str| Cost {
            command: format!("overdue: {command}"),
            ..self.time(&command.replace("NAME", recipient)).0
        };
        WHILE_OVERDUE.iter().map(time).collect()
    }

    fn declare(&self, jobs: u32, schedule: &str) {
        self.write_crontab(jobs, schedule);
        self.time(DECLARE);
    }

    fn write_crontab(&self, jobs: u32, schedule: &str) {
        let entry = |job| {
            format!("{schedule} dblock run --every '{schedule}' --grace 1s -k job-{job} true\n")
        };
        let crontab: String = (1..=jobs).map(entry).collect();
        fs::write(self.files.file("jobs"), crontab).expect("a file");
    }

    /// Gives each job a success of an hour ago, and four that are old enough for `gc`.
    fn add_history(&self) {
        let Some(prefix) = self.table_prefix else {
            return;
        };
        let now = jiff::Timestamp::now().as_millisecond();
        for hours in [1, 3000, 4000, 5000, 6000] {
            let end = now - hours * 3_600_000;
            self.files.query(&format!(
                "INSERT INTO {prefix}history (token, owner_id, lock_key, slot, kind, host, pid, \
                 user_name, command, outcome, status, acquired_at, ended_at, held_ms, renewals, \
                 hearsay) SELECT {end}000 + ROW_NUMBER() OVER (), owner_id, lock_key, 0, 'run', \
                 'web-1', 7, 'deploy', 'true', 'exited', 0, {end} - 1000, {end}, 1000, 0, '0' \
                 FROM {prefix}lock WHERE slot = 65534"
            ));
        }
    }

    /// Returns the cost of a command and its standard output. One that the store lacks costs nothing.
    fn time(&self, line: &str) -> (Cost, String) {
        let mut cost = Cost {
            command: line.to_owned(),
            time: Duration::ZERO,
            round_trips: 0,
        };
        if line.starts_with("history") && self.table_prefix.is_none() {
            return (cost, String::new());
        }

        let round_trips = || self.proxy.as_ref().map_or(0, Proxy::round_trips);
        let mut command = self.dblock(line);
        let (before, start) = (round_trips(), Instant::now());
        let output = command.output().expect("the program can be started");
        cost.time = start.elapsed();
        cost.round_trips = round_trips() - before;

        // These commands report what they find in their status.
        let is_verdict = line.starts_with("status") || line == "doctor";
        let said = String::from_utf8_lossy(&output.stderr);
        let has_worked = output.status.success() || (is_verdict && !output.stdout.is_empty());
        assert!(has_worked, "{}: {line}: {said}", self.name);
        (cost, String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn dblock(&self, line: &str) -> Command {
        let home = self.files.file("");
        let mut command = Command::new(crate::program());
        command
            .args(line.split(' '))
            .current_dir(&home)
            .stdin(Stdio::null())
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", &home)
            .env("DBLOCK_URL", &self.url);
        if ["MariaDB", "PostgreSQL", "Redis"].contains(&self.name) {
            command.env(PASSWORD_VARIABLE, PASSWORD);
        }
        command
    }
}

/// Returns the owner id in the output of `dblock acquire`.
fn find_owner(output: &str) -> String {
    let mut words = output.split(|c: char| !c.is_ascii_hexdigit() && c != '-');
    let owner = words.find(|word| word.len() == 36);
    owner.expect("acquire prints an owner id").to_owned()
}
