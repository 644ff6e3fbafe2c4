//! Two hosts with different versions of dblock, and the store that they share.

use std::env;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use serde_json::Value;

use crate::support::database::Database;
use crate::support::dblock::{Dblock, Output, PROGRAM};
use crate::support::etcd::Etcd;
use crate::support::postgres::{self, Postgres};
use crate::support::proxy::Proxy;
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup, wait};

/// Shared by all tests, because Java is slow to start.
pub(super) static ZOOKEEPER: LazyLock<ZooKeeper> = LazyLock::new(ZooKeeper::start);

/// Returns the released commits, the oldest first.
pub(super) fn releases() -> impl Iterator<Item = &'static str> {
    include_str!("releases.txt").lines()
}

/// Returns the program of a released commit.
pub(super) fn released(commit: &str) -> PathBuf {
    let cache = env::var_os("DBLOCK_TEST_RELEASES").expect("tests/compat names the programs");
    Path::new(&cache).join(commit)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Store {
    Sqlite,
    MariaDb,
    RowLock,
    Postgres,
    SessionLock,
    Etcd,
    Redis,
    RedisQuorum,
    ZooKeeper,
}

impl Store {
    /// Runs a case with this version alone.
    pub(crate) fn with_host(self, case: impl Fn(&Host)) {
        let (release, store) = ("", self);
        let programs = [PROGRAM.into(), PROGRAM.into()];
        Pairing { release, store }.on_fresh_store(programs, |host, _| case(host));
    }

    pub(super) fn is_sql_server(self) -> bool {
        matches!(
            self,
            Self::MariaDb | Self::RowLock | Self::Postgres | Self::SessionLock
        )
    }

    pub(crate) fn has_history(self) -> bool {
        self.is_sql_server() || self == Self::Sqlite
    }
}

/// A release, and the kind of store on which it meets the new program.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pairing {
    pub(super) release: &'static str,
    pub(super) store: Store,
}

impl Pairing {
    /// Returns whether the release is the latest, which alone has to run beside the new program.
    pub(super) fn is_latest(self) -> bool {
        releases().last() == Some(self.release)
    }

    /// Runs a case with an old and a new host, on a store that the old one has set up.
    pub(super) fn old_then_new(self, case: impl Fn(&Host, &Host)) {
        self.on_fresh_store([released(self.release), PROGRAM.into()], case);
    }

    /// Runs a case as [`Self::old_then_new`] does, and again with the roles swapped.
    pub(super) fn both_ways(self, case: impl Fn(&Host, &Host)) {
        self.old_then_new(&case);
        self.on_fresh_store([PROGRAM.into(), released(self.release)], case);
    }

    fn on_fresh_store(self, programs: [PathBuf; 2], case: impl Fn(&Host, &Host)) {
        let set_up = |url: &str, admin_url: &str| {
            let hosts = programs.clone().map(|program| Host {
                program,
                store: self.store,
                url: url.to_owned(),
                admin_url: admin_url.to_owned(),
            });
            hosts[0].init();
            hosts
        };
        let run_on = |url: &str| {
            let [first, second] = set_up(url, url);
            case(&first, &second);
        };
        match self.store {
            Store::MariaDb | Store::RowLock => {
                let database = Database::without_tables(Server::alone());
                let (host, name) = (database.server().host(), database.name());
                let query = if self.store == Store::RowLock {
                    "?lock=row"
                } else if self.release.is_empty() {
                    // For a real MySQL, on which only this version is run.
                    "?get-server-public-key=1"
                } else {
                    ""
                };
                let url = |user: &str| format!("mysql://{user}@{host}/{name}{query}");
                let [first, second] = set_up(&url(database.user()), &url("admin"));
                grant_by_table(&database);
                case(&first, &second);
            }
            Store::Postgres | Store::SessionLock => {
                let database = postgres::Database::without_tables(Postgres::shared());
                let query = if self.store == Store::SessionLock {
                    "?lock=session"
                } else {
                    ""
                };
                let [first, second] = set_up(&(database.url() + query), &database.admin_url());
                database.grant();
                case(&first, &second);
            }
            Store::Sqlite => {
                let files = cleanup::directory();
                run_on(&format!("sqlite:{}/locks.db", files.path().display()));
            }
            Store::Etcd => run_on(&Etcd::start(&[]).url()),
            Store::Redis => run_on(&Redis::start(&[]).url(0)),
            Store::RedisQuorum => {
                let servers = [(); 3].map(|()| Redis::start(&[]));
                run_on(&quorum(&servers, 0, "0s"));
            }
            Store::ZooKeeper => run_on(&ZOOKEEPER.url(&fastrand::u64(..).to_string())),
        }
    }
}

/// Gives the jobs' account the documented rights, which do not extend to tables that
/// a later version adds.
fn grant_by_table(database: &Database<'_>) {
    let user = database.user();
    database.query(&format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM {user}"));
    for table in database.query("SHOW TABLES").concat() {
        let rights = match table.as_str() {
            "dblock_meta" => "SELECT",
            _ => "SELECT, INSERT, UPDATE, DELETE",
        };
        database.query(&format!("GRANT {rights} ON {table} TO {user}"));
    }
}

/// One version of dblock, configured for a store.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    pub(super) program: PathBuf,
    pub(super) store: Store,
    pub(crate) url: String,
    admin_url: String,
}

impl Host {
    /// Returns a call with the words of `line` as its arguments.
    pub(crate) fn call(&self, line: &str) -> Dblock {
        self.configure(Dblock::program(&self.program).args(line.split_whitespace()))
    }

    /// Returns a shell script in which `$0` is this host's program.
    pub(super) fn shell(&self, script: &str) -> Dblock {
        self.configure(Dblock::shell(script).arg(&self.program))
    }

    fn configure(&self, call: Dblock) -> Dblock {
        let mut dblock = call.env("DBLOCK_URL", &self.url);
        if self.needs_password() {
            dblock = dblock.env(PASSWORD_VARIABLE, PASSWORD);
        }
        dblock
    }

    pub(crate) fn needs_password(&self) -> bool {
        !matches!(self.store, Store::Sqlite | Store::Etcd | Store::ZooKeeper)
    }

    /// Starts a proxy in front of the store's only server, and returns the URL that leads through it.
    pub(crate) fn proxy(&self) -> (String, Proxy) {
        let (host, rest) = self.url.rsplit_once(':').expect("a port");
        let (port, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let proxy = Proxy::start(port.parse().expect("a port"));
        (format!("{host}:{}{path}", proxy.port()), proxy)
    }

    /// Makes a call that has to succeed.
    #[track_caller]
    pub(crate) fn ok(&self, line: &str) -> Output {
        self.call(line).run().code(0)
    }

    /// Checks that a run with these options finds its key busy.
    #[track_caller]
    pub(crate) fn assert_busy(&self, options: &str) {
        self.call(&format!("run {options} echo ran"))
            .run()
            .code(75)
            .stdout("");
    }

    /// Checks that a run with these options starts its job, and gives cron nothing to mail.
    #[track_caller]
    pub(crate) fn assert_runs(&self, options: &str) {
        self.ok(&format!("run {options} echo ran"))
            .stdout("ran\n")
            .quiet();
    }

    /// Runs `init` as the administrator.
    #[track_caller]
    pub(super) fn init(&self) {
        self.call("init")
            .env("DBLOCK_URL", &self.admin_url)
            .run()
            .code(0);
    }

    /// Returns what `status` says about the first row of a key.
    #[track_caller]
    pub(crate) fn row(&self, key: &str) -> Value {
        self.call("status --json").arg(key).run().json()[0].clone()
    }

    /// Waits until this host sees `count` waiters for a key.
    #[track_caller]
    pub(crate) fn await_waiters(&self, key: &str, count: usize) {
        wait::until("the waiters", || {
            let row = self.row(key);
            wait::check(row["waiters"][count - 1].is_object(), row.to_string())
        });
    }
}
