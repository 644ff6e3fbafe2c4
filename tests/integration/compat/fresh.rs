//! A store that a release has just set up, and direct access to it.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use rusqlite::Connection;
use rusqlite::types::Value;
use tempfile::TempDir;

use super::hosts::ZOOKEEPER;
use crate::support::certificates::Authority;
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::etcd::Etcd;
use crate::support::postgres::{self, Postgres};
use crate::support::redis::Redis;
use crate::support::server::{Rows, Server};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup};

/// A MariaDB that offers TLS, and the directory with its certificates.
static WITH_TLS: LazyLock<(Server, TempDir)> = LazyLock::new(|| {
    let files = cleanup::directory();
    let authority = Authority::new("the tests");
    authority.write(files.path(), "ca.pem");
    Authority::new("a stranger").write(files.path(), "other-ca.pem");
    let certificate = authority.issue("server", &["localhost", "127.0.0.1"]);
    certificate.write(files.path(), "server");
    let place = files.path().display();
    let server = Server::start_with(&[
        &format!("--ssl-cert={place}/server.pem"),
        &format!("--ssl-key={place}/server-key.pem"),
    ]);
    (server, files)
});

/// Further accounts on MariaDB: the suffix of the name, and the only host that may use it.
const NARROW_ACCOUNTS: [(&str, &str); 2] = [("tcp", "127.0.0.1"), ("socket", "localhost")];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Sqlite,
    MariaDb,
    MariaDbWithTls,
    Postgres,
    Redis,
    Etcd,
    ZooKeeper,
}

impl Kind {
    pub(super) fn needs_init(self) -> bool {
        matches!(self, Self::MariaDb | Self::MariaDbWithTls | Self::Postgres)
    }
}

pub(super) enum Fresh {
    /// The lock file, which does not exist yet.
    Sqlite(PathBuf),
    MariaDb(Database<'static>),
    Postgres(postgres::Database<'static>),
    Redis(Redis),
    Etcd(Etcd),
    /// The name of the node above the locks.
    ZooKeeper(String),
}

impl Fresh {
    /// Has `release` set up a store. A lock file goes into `directory`.
    pub(super) fn new(kind: Kind, release: &Path, directory: &Path) -> Self {
        let store = match kind {
            Kind::Sqlite => Self::Sqlite(directory.join("store.db")),
            Kind::MariaDb => Self::mariadb(Server::alone()),
            Kind::MariaDbWithTls => Self::mariadb(&WITH_TLS.0),
            Kind::Postgres => {
                Self::Postgres(postgres::Database::without_tables(Postgres::shared()))
            }
            Kind::Redis => Self::Redis(Redis::start(&[])),
            Kind::Etcd => Self::Etcd(Etcd::start(&[])),
            Kind::ZooKeeper => Self::ZooKeeper(format!("locks_{}", fastrand::u64(..))),
        };
        if kind.needs_init() {
            store.init(release);
        }
        if let Self::Postgres(database) = &store {
            database.grant();
        }
        store
    }

    fn mariadb(server: &'static Server) -> Self {
        let database = Database::without_tables(server);
        let (user, name) = (database.user(), database.name());
        let accounts = NARROW_ACCOUNTS
            .map(|(suffix, host)| format!("{user}_{suffix}@'{host}' IDENTIFIED BY '{PASSWORD}'"));
        server.execute(&format!(
            "GRANT SELECT, INSERT, UPDATE, DELETE ON {name}.* TO {}",
            accounts.join(", ")
        ));
        Self::MariaDb(database)
    }

    fn url(&self) -> String {
        match self {
            Self::Sqlite(path) => format!("sqlite:{}", path.display()),
            Self::MariaDb(database) => mysql_url(database, database.user()),
            Self::Postgres(database) => database.url(),
            Self::Redis(server) => server.url(0),
            Self::Etcd(server) => server.url(),
            Self::ZooKeeper(root) => ZOOKEEPER.url(root),
        }
    }

    fn admin_url(&self) -> String {
        match self {
            Self::MariaDb(database) => mysql_url(database, "admin"),
            Self::Postgres(database) => database.admin_url(),
            _ => self.url(),
        }
    }

    /// Returns a call of `program` whose environment selects this store.
    pub(super) fn call(&self, program: &Path) -> Dblock {
        let call = Dblock::program(program).env("DBLOCK_URL", self.url());
        match self {
            Self::Sqlite(_) | Self::Etcd(_) | Self::ZooKeeper(_) => call,
            _ => call.env(PASSWORD_VARIABLE, PASSWORD),
        }
    }

    /// Runs `init` as the administrator.
    pub(super) fn init(&self, program: &Path) {
        let init = self.call(program).env("DBLOCK_URL", self.admin_url());
        init.arg("init").run().code(0);
    }

    /// Returns the parts from which a script can build its own URL for this store.
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        let text = |path: &Path| path.display().to_string();
        let mut variables = vec![
            ("URL", self.url()),
            ("ADMIN_URL", self.admin_url()),
            ("PASSWORD", PASSWORD.to_owned()),
        ];
        let mut add = |name, value: &dyn ToString| variables.push((name, value.to_string()));
        match self {
            Self::Sqlite(_) => {}
            Self::MariaDb(database) => {
                add("PORT", &database.server().port());
                add("SOCKET", &text(&database.server().socket()));
                add("ACCOUNT", &database.user());
                add("NAME", &database.name());
                add("CERTIFICATES", &text(WITH_TLS.1.path()));
            }
            Self::Postgres(database) => {
                add("PORT", &database.server().port());
                add("SOCKET", &text(database.server().place()));
                add("ACCOUNT", &database.user());
                add("NAME", &database.name());
            }
            Self::Redis(server) => {
                add("PORT", &server.port());
                add("SOCKET", &text(&server.socket()));
            }
            Self::Etcd(server) => add("PORT", &server.port()),
            Self::ZooKeeper(root) => {
                add("PORT", &ZOOKEEPER.port());
                add("NAME", root);
            }
        }
        variables
    }

    /// Executes a statement behind dblock's back. Tables have their MySQL names.
    #[track_caller]
    pub(super) fn query(&self, sql: &str) -> Rows {
        match self {
            Self::Sqlite(path) => query_file(path, sql),
            Self::MariaDb(database) => database.query(sql),
            Self::Postgres(database) => database.query_as_elsewhere(sql),
            _ => panic!("the store has no tables"),
        }
    }

    /// Has `release` record a run and a skip of the key `k`, and copies both into the past,
    /// once for each age in hours. A copy has its age in `note` or `skips`.
    pub(super) fn fill_history(&self, release: &Path, ages: &[u64]) {
        for (line, status) in [
            ("run -k k --note original true", 0),
            ("block k", 0),
            ("run -k k true", 75),
            ("unblock k", 0),
        ] {
            self.call(release).args(line.split(' ')).run().code(status);
        }
        // SQLite joins at most 500 queries.
        for ages in ages.chunks(400) {
            let rows = ages.iter().map(|hours| {
                format!(
                    "SELECT {hours} AS hours, {} AS ms, '{hours}h ago' AS label, \
                     '00000000-0000-4000-8000-{hours:012}' AS id",
                    hours * 3_600_000
                )
            });
            let ages = rows.collect::<Vec<_>>().join(" UNION ALL ");
            let same = "lock_key, slot, kind, host, pid, user_name, command, outcome, status, \
                        waited_ms, held_ms, renewals, hearsay";
            self.query(&format!(
                "INSERT INTO dblock_history (token, owner_id, note, acquired_at, ended_at, {same}) \
                 SELECT 1000000 - hours, id, label, acquired_at - ms, ended_at - ms, {same} \
                 FROM dblock_history, ({ages}) AS ages WHERE note = 'original'"
            ));
            let same = "lock_key, cause, token, in_a_row";
            self.query(&format!(
                "INSERT INTO dblock_skip (hour_at, last_at, skips, {same}) \
                 SELECT hour_at - ms, last_at - ms, hours, {same} \
                 FROM dblock_skip, ({ages}) AS ages WHERE skips = 1"
            ));
        }
    }
}

fn mysql_url(database: &Database<'_>, user: &str) -> String {
    let (host, name) = (database.server().host(), database.name());
    format!("mysql://{user}@{host}/{name}")
}

/// Executes a statement in a lock file.
#[track_caller]
pub(super) fn query_file(path: &Path, sql: &str) -> Rows {
    let show = |value| match value {
        Value::Integer(number) => number.to_string(),
        Value::Text(text) => text,
        other => format!("{other:?}"),
    };
    let connection = Connection::open(path).expect("a lock file");
    let mut statement = connection.prepare(sql).expect(sql);
    let columns = statement.column_count();
    let rows = statement.query_map([], |row| {
        (0..columns).map(|at| row.get(at).map(show)).collect()
    });
    rows.and_then(Iterator::collect).expect(sql)
}
