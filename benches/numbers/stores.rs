//! What a lock costs on each store, beside the tools that people use there.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::report::{Goal, Report};
use crate::support::database::Database;
use crate::support::postgres::{self, Mode, Pool, Postgres};
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup, etcd, wait};
use crate::turns::{self, Turns};

/// A shell that waits for a key in Redis, runs a job, and deletes the key if it is its own.
const SCRIPT: &str = r#"
export REDISCLI_AUTH=$1
ask() { redis-cli -p "$port" "$@"; }
port=$2
until [ "$(ask set k $$ nx px 30000)" = OK ]; do sleep 0.1; done
sh -c "$3"
ask eval "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end" 1 k $$
"#;

/// How long a program gets to start waiting, because not every tool reports that.
const WAITS: Duration = Duration::from_millis(300);

/// What `mariadb` and `psql` run while they hold their lock. Both pass it to a shell.
const SHELL_ESCAPE: &str = r#"\! eval "$JOB""#;

const PATH: &str = "/usr/bin:/bin";

/// Faster than the baseline.
const AHEAD: Goal = Goal::Times(1.0);

/// A way to run a job under a lock, and to wait for the lock if it is not free.
struct Way<'a> {
    name: &'static str,
    /// Returns the command for a job, given as a shell command.
    run: Box<dyn Fn(&str) -> Command + 'a>,
}

impl<'a> Way<'a> {
    fn new(name: &'static str, run: impl Fn(&str) -> Command + 'a) -> Self {
        let run = Box::new(run);
        Self { name, run }
    }
}

/// Returns a command with no variable but `PATH`. All programs are started by their path,
/// because std would use the slower fork(2) to search for one.
fn command(program: impl Into<PathBuf>) -> Command {
    let mut command = Command::new(program.into());
    command.env_clear().env("PATH", PATH);
    command
}

/// Returns the command for a program that is installed, or unpacked below `root`.
fn tool(name: &str, root: Option<&str>) -> Command {
    let installed = env::var("PATH").unwrap_or_default();
    let root = root.and_then(|variable| env::var(variable).ok());
    let root = root.filter(|root| !root.is_empty());
    let unpacked = root.iter().map(|root| format!("{root}/usr/bin:"));
    let path = unpacked.collect::<String>() + PATH + ":" + &installed;
    let mut files = env::split_paths(&path).map(|folder| folder.join(name));
    let file = files.find(|file| file.is_file());
    let mut command = command(file.unwrap_or_else(|| panic!("{name} is not installed")));
    command.env("PATH", path);
    if let Some(root) = root {
        let libraries = format!("{root}/usr/lib/{}-linux-gnu", env::consts::ARCH);
        command.env("LD_LIBRARY_PATH", libraries);
    }
    command
}

fn dblock(name: &'static str, url: String) -> Way<'static> {
    Way::new(name, move |job| {
        let mut run = command(crate::program());
        run.args(["run", "--wait", "--key", "k", "--", "sh", "-c", job]);
        run.env("DBLOCK_URL", &url).env(PASSWORD_VARIABLE, PASSWORD);
        run
    })
}

fn flock(file: &Path) -> Way<'_> {
    Way::new("flock", move |job| {
        let mut flock = tool("flock", None);
        flock.arg(file).args(["sh", "-c", job]);
        flock
    })
}

fn get_lock<'a>(database: &'a Database<'_>) -> Way<'a> {
    Way::new("GET_LOCK in mariadb", move |job| {
        let mut client = tool("mariadb", None);
        client.args(["--no-defaults", "--host=127.0.0.1"]);
        client.arg(format!("--port={}", database.server().port()));
        client.args(["--user", database.user(), database.name(), "--execute"]);
        client.arg(format!("SELECT GET_LOCK('k', 60);\n{SHELL_ESCAPE}"));
        client.env("MYSQL_PWD", PASSWORD).env("JOB", job);
        client
    })
}

fn advisory_lock<'a>(database: &'a postgres::Database<'_>) -> Way<'a> {
    Way::new("an advisory lock in psql", move |job| {
        let mut psql = command(Postgres::program("psql"));
        psql.args(["--no-psqlrc", "--host=127.0.0.1"]);
        psql.arg(format!("--port={}", database.server().port()));
        psql.args(["--username", database.user(), "--dbname", database.name()]);
        psql.args(["-c", "SELECT pg_advisory_lock(1)", "-c", SHELL_ESCAPE]);
        psql.env("PGPASSWORD", PASSWORD).env("JOB", job);
        psql
    })
}

fn etcdctl(port: u16) -> Way<'static> {
    Way::new("etcdctl lock", move |job| {
        let mut etcdctl = tool("etcdctl", Some(etcd::ROOT));
        etcdctl.arg(format!("--endpoints=127.0.0.1:{port}"));
        etcdctl.args(["lock", "--", "k", "sh", "-c", job]);
        etcdctl.env("ETCDCTL_API", "3");
        etcdctl
    })
}

fn redis_cli(port: u16) -> Way<'static> {
    Way::new("a redis-cli script", move |job| {
        let mut script = tool("sh", Some("DBLOCK_TEST_REDIS"));
        script.args(["-c", SCRIPT, "sh", PASSWORD, &port.to_string(), job]);
        script
    })
}

/// A run with a job that does nothing, and the time from job to job.
pub(crate) fn measure(report: &mut Report) {
    let files = cleanup::directory();
    let lock = files.path().join("lock");
    let file = format!("sqlite:{}", files.path().join("locks.db").display());
    let mariadb = Database::new(Server::shared());
    let postgres = postgres::Database::new(Postgres::shared());
    // Logins must have their real cost; the tests use a cheaper hash.
    let user = postgres.user();
    postgres.query(&format!("ALTER ROLE {user} PASSWORD '{PASSWORD}'"));
    let pool = Pool::shared(Mode::Transaction);
    let redis: Vec<Redis> = (0..3).map(|_| Redis::start(&[])).collect();
    // The tests turn it off, but MariaDB also waits for the disk.
    let etcd = etcd::Etcd::start(&["--unsafe-no-fsync=false"]);
    let zookeeper = ZooKeeper::start();

    for (goal, ways) in [
        (
            Goal::Times(3.0),
            [dblock("embedded store", file), flock(&lock)],
        ),
        (
            AHEAD,
            [dblock("MariaDB", mariadb.url()), get_lock(&mariadb)],
        ),
        (
            AHEAD,
            [
                dblock("PostgreSQL", postgres.url()),
                advisory_lock(&postgres),
            ],
        ),
        (AHEAD, [dblock("etcd", etcd.url()), etcdctl(etcd.port())]),
        (
            AHEAD,
            [dblock("Redis", redis[0].url(0)), redis_cli(redis[0].port())],
        ),
    ] {
        let (runs, waits) = time(&ways, files.path());
        report.row(
            &format!("{} / {}", ways[0].name, ways[1].name),
            goal,
            &format!(
                "{} / {}; job to job {} / {}",
                runs[0], runs[1], waits[0], waits[1]
            ),
            runs[0].median() / runs[1].median(),
        );
    }

    let ways = [
        dblock(
            "MariaDB with lock=row",
            format!("{}&lock=row", mariadb.url()),
        ),
        dblock("PostgreSQL through pgbouncer", postgres.url_at(pool.port())),
        dblock("three Redis (quorum)", quorum(&redis, 1, "0s")),
        dblock("ZooKeeper", zookeeper.url("bench")),
    ];
    let (runs, waits) = time(&ways, files.path());
    for ((way, run), wait) in ways.iter().zip(runs).zip(waits) {
        report.note(way.name, &format!("{run}; job to job {wait}"));
    }
}

/// Returns the durations of each way's runs, and of its hand-offs.
fn time(ways: &[Way<'_>], files: &Path) -> (Vec<Turns>, Vec<Turns>) {
    let count = env::var("DBLOCK_BENCH_TURNS").map_or(300, |text| {
        let count: u32 = text.parse().expect("DBLOCK_BENCH_TURNS is a whole number");
        count.max(1)
    });
    let runs = turns::take(ways.iter().map(|way| (way.run)("true")).collect(), count);
    (runs, hand_off(ways, files, count.div_ceil(20)))
}

/// Measures the time from the end of one job to the start of the next one, which waits for the
/// lock.
fn hand_off(ways: &[Way<'_>], files: &Path, turns: u32) -> Vec<Turns> {
    let mut taken: Vec<Vec<Duration>> = vec![Vec::new(); ways.len()];
    for _ in 0..turns {
        for (way, taken) in ways.iter().zip(&mut taken) {
            let path = |name: &str| files.join(name).display().to_string();
            let [up, gate, stamps] = ["up", "gate", "stamps"].map(path);
            let stamp = format!("date +%s%N >> '{stamps}'");
            let job = format!("> '{up}'; until [ -e '{gate}' ]; do sleep 0.01; done; {stamp}");
            let start = |job: &str| {
                let mut command = (way.run)(job);
                command.stdout(std::process::Stdio::null());
                command.spawn().expect("the program can be started")
            };
            let mut holder = start(&job);
            wait::until("the job to begin", || {
                wait::check(Path::new(&up).exists(), way.name.to_owned())
            });
            let mut next = start(&stamp);
            thread::sleep(WAITS);
            fs::write(&gate, "").expect("a file");
            for program in [&mut holder, &mut next] {
                assert!(program.wait().expect("it ends").success(), "{}", way.name);
            }
            let text = fs::read_to_string(&stamps).expect("both jobs wrote");
            let moments = text.lines().map(|line| line.parse().expect("a time"));
            let moments: Vec<u64> = moments.collect();
            taken.push(Duration::from_nanos(moments[1] - moments[0]));
            for file in [up, gate, stamps] {
                fs::remove_file(file).expect("it is there");
            }
        }
    }
    taken.into_iter().map(Turns::of).collect()
}
