//! What a lock costs on each store, beside the tools that people use there.

use std::env;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::report::{Goal, Report};
use crate::setting;
use crate::support::database::Database;
use crate::support::dblock::PROGRAM;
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

const MARIADB: &str = "dblock, MariaDB";
const ETCDCTL: &str = "etcdctl lock";

/// A way to run a job under a lock, and to wait for the lock if it is not free.
struct Way<'a> {
    name: &'static str,
    /// Returns the command for a job, given as a shell command.
    run: Box<dyn Fn(&str) -> Command + 'a>,
}

fn dblock(name: &'static str, url: String) -> Way<'static> {
    let run = move |job: &str| {
        let mut run = Command::new(PROGRAM);
        run.args(["run", "--wait", "--key", "k", "--", "sh", "-c", job]);
        run.env("DBLOCK_URL", &url).env(PASSWORD_VARIABLE, PASSWORD);
        run
    };
    Way {
        name,
        run: Box::new(run),
    }
}

/// Returns a command with the programs of the folder to which `variable` leads.
fn unpacked(program: &str, variable: &str) -> Command {
    let mut command = Command::new("env");
    if let Some(root) = env::var(variable).ok().filter(|root| !root.is_empty()) {
        let path = env::var("PATH").unwrap_or_default();
        command.arg(format!("PATH={root}/usr/bin:{path}"));
        let machine = env::consts::ARCH;
        command.arg(format!(
            "LD_LIBRARY_PATH={root}/usr/lib/{machine}-linux-gnu"
        ));
    }
    command.arg(program);
    command
}

/// A run with a job that does nothing, and the time from job to job.
pub(crate) fn measure(report: &mut Report) {
    let files = cleanup::directory();
    let database = Database::new(Server::shared());
    let postgres = postgres::Database::new(Postgres::shared());
    // Logins must have their real cost; the tests use a cheaper hash.
    let user = postgres.user();
    postgres.query(&format!("ALTER ROLE {user} PASSWORD '{PASSWORD}'"));
    let pool = Pool::shared(Mode::Transaction);
    let redis: Vec<Redis> = (0..3).map(|_| Redis::start(&[])).collect();
    // The tests do without it; MariaDB waits for the disk as well.
    let etcd = etcd::Etcd::start(&["--unsafe-no-fsync=false"]);
    let zookeeper = ZooKeeper::start();
    let lock = files.path().join("lock");
    let flock = |job: &str| {
        let mut flock = Command::new("flock");
        flock.arg(&lock).args(["sh", "-c", job]);
        flock
    };
    let etcdctl = |job: &str| {
        let mut etcdctl = unpacked("etcdctl", etcd::ROOT);
        let place = format!("--endpoints=127.0.0.1:{}", etcd.port());
        etcdctl.args([&place, "lock", "--", "k", "sh", "-c", job]);
        etcdctl.env("ETCDCTL_API", "3");
        etcdctl
    };
    let script = |job: &str| {
        let mut script = unpacked("sh", "DBLOCK_TEST_REDIS");
        let port = redis[0].port().to_string();
        script.args(["-c", SCRIPT, "sh", PASSWORD, &port, job]);
        script
    };
    let by = |name, run| Way { name, run };
    let file = format!("sqlite:{}", files.path().join("locks.db").display());
    let ways = [
        by("flock", Box::new(flock)),
        dblock("dblock, embedded store", file),
        dblock(MARIADB, database.url()),
        dblock(
            "dblock, MariaDB with lock=row",
            format!("{}&lock=row", database.url()),
        ),
        dblock("dblock, PostgreSQL", postgres.url()),
        dblock(
            "dblock, PostgreSQL through pgbouncer",
            postgres.url_at(pool.port()),
        ),
        by("redis-cli in a script", Box::new(script)),
        dblock("dblock, Redis", redis[0].url(0)),
        dblock("dblock, three Redis (quorum)", quorum(&redis, 1, "0s")),
        by(ETCDCTL, Box::new(etcdctl)),
        dblock("dblock, etcd", etcd.url()),
        dblock("dblock, ZooKeeper", zookeeper.url("bench")),
    ];
    let count = setting("DBLOCK_BENCH_TURNS", 300).max(1);
    let runs = turns::take(ways.iter().map(|way| (way.run)("true")).collect(), count);
    let waits: Vec<Turns> = hand_off(&ways, files.path(), count.div_ceil(20));
    for ((way, run), wait) in ways.iter().zip(&runs).zip(&waits) {
        report.row(
            &format!("{}: a run / that of flock", way.name),
            Goal::None,
            &format!("{run}; from job to job {wait}"),
            run.median() / runs[0].median(),
        );
    }
    let median = |name: &str| {
        let run = ways.iter().zip(&runs).find(|(way, _)| way.name == name);
        run.map_or(f64::NAN, |(_, run)| run.median())
    };
    report.row(
        "dblock run (MariaDB) / etcdctl lock",
        Goal::Times(1.0),
        "see above",
        median(MARIADB) / median(ETCDCTL),
    );
}

/// Measures how long after the end of a job the next one begins that waits for the lock.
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
