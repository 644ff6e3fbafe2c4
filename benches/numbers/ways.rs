//! The ways to run a job under a lock: dblock, and the tools that people use instead.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::database::Database;
use crate::support::postgres::{self, Postgres};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, etcd};

/// A shell that waits for a key in Redis, runs a job, and deletes the key if it is its own.
const SCRIPT: &str = r#"
export REDISCLI_AUTH=$1
ask() { redis-cli -p "$port" "$@"; }
port=$2
until [ "$(ask set k $$ nx px 30000)" = OK ]; do sleep 0.1; done
sh -c "$3"
ask eval "if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) end" 1 k $$
"#;

/// What `mariadb` and `psql` run while they hold their lock. Both pass it to a shell.
const SHELL_ESCAPE: &str = r#"\! eval "$JOB""#;

const PATH: &str = "/usr/bin:/bin";

/// A way to run a job under a lock, and to wait for the lock if it is not free.
pub(crate) struct Way<'a> {
    pub(crate) name: &'static str,
    /// Returns the command for a job, given as a shell command.
    pub(crate) run: Box<dyn Fn(&str) -> Command + 'a>,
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

pub(crate) fn dblock(name: &'static str, url: String) -> Way<'static> {
    dblock_at(crate::program(), name, url)
}

pub(crate) fn dblock_at(program: PathBuf, name: &'static str, url: String) -> Way<'static> {
    Way::new(name, move |job| {
        let mut run = dblock_run(&program, &url);
        run.args(["--wait", "--key", "k", "--", "sh", "-c", job]);
        run
    })
}

/// Returns `dblock run` for a store, without further options.
pub(crate) fn dblock_run(program: &Path, url: &str) -> Command {
    let mut run = command(program);
    run.arg("run")
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD);
    run
}

pub(crate) fn flock(file: &Path) -> Way<'_> {
    Way::new("flock", move |job| {
        let mut flock = tool("flock", None);
        flock.arg(file).args(["sh", "-c", job]);
        flock
    })
}

pub(crate) fn get_lock<'a>(database: &'a Database<'_>) -> Way<'a> {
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

pub(crate) fn advisory_lock<'a>(database: &'a postgres::Database<'_>) -> Way<'a> {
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

pub(crate) fn etcdctl(port: u16) -> Way<'static> {
    Way::new("etcdctl lock", move |job| {
        let mut etcdctl = tool("etcdctl", Some(etcd::ROOT));
        etcdctl.arg(format!("--endpoints=127.0.0.1:{port}"));
        etcdctl.args(["lock", "--", "k", "sh", "-c", job]);
        etcdctl.env("ETCDCTL_API", "3");
        etcdctl
    })
}

pub(crate) fn redis_cli(port: u16) -> Way<'static> {
    Way::new("a redis-cli script", move |job| {
        let mut script = tool("sh", Some("DBLOCK_TEST_REDIS"));
        script.args(["-c", SCRIPT, "sh", PASSWORD, &port.to_string(), job]);
        script
    })
}
