//! The store of a test. Most of dblock's guarantees hold for every store, so most tests run on each
//! of them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

use dblock::internal::lock::SCHEDULE_SLOT;
use nix::time::{ClockId, clock_gettime};
use rusqlite::types::ValueRef;
use rusqlite::{Connection, ErrorCode};
use tempfile::TempDir;

use super::database::Database;
use super::dblock::Dblock;
use super::postgres::{self, Mode, Pool, Postgres};
use super::proxy::Proxy;
use super::running::Running;
use super::server::{Rows, Server};
use super::{PASSWORD, PASSWORD_VARIABLE, cleanup, wait};

/// The clock of MySQL's leases, in milliseconds.
const SERVER_NOW: &str = "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(3)) DIV 1000";

/// The same for PostgreSQL.
const POSTGRES_NOW: &str = "(extract(epoch FROM clock_timestamp()) * 1000)::bigint";

/// A private store, and a directory for the test's files.
#[derive(Debug)]
pub(crate) struct TestStore<'server> {
    files: TempDir,
    _pool: Option<Pool>,
    kind: Kind<'server>,
}

#[derive(Debug)]
enum Kind<'server> {
    Embedded(PathBuf),
    Server(Database<'server>),
    /// With the port of the server, or of the pool in front of it.
    Postgres(postgres::Database<'server>, u16),
}

/// A row of the lock table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) owner: String,
    pub(crate) token: u64,
    pub(crate) expire_at: i64,
    pub(crate) renewals: u64,
    pub(crate) ttl_ms: u64,
    pub(crate) kind: String,
    pub(crate) pid: u32,
    pub(crate) note: String,
}

impl TestStore<'static> {
    /// Returns an embedded store, in a file that does not exist yet.
    #[track_caller]
    pub(crate) fn embedded() -> Self {
        let files = cleanup::directory();
        let kind = Kind::Embedded(files.path().join("locks.db"));
        Self {
            files,
            _pool: None,
            kind,
        }
    }

    /// Returns a database on the server that all tests share.
    #[track_caller]
    pub(crate) fn on_server() -> Self {
        TestStore::on(Server::shared())
    }

    /// Returns a database on a server that is not in a cluster; see [`Server::alone`].
    #[track_caller]
    pub(crate) fn on_one_server() -> Self {
        TestStore::on(Server::alone())
    }

    /// Returns a database on the PostgreSQL that all tests share.
    #[track_caller]
    pub(crate) fn postgres() -> Self {
        Self::on_postgres(Postgres::shared())
    }

    /// Returns the same behind a pgbouncer of its own.
    #[track_caller]
    pub(crate) fn pooled(mode: Mode) -> Self {
        let server = Postgres::shared();
        Self::behind(Some(Pool::start(server, mode)), server)
    }
}

impl<'server> TestStore<'server> {
    /// Returns a database on this PostgreSQL.
    #[track_caller]
    pub(crate) fn on_postgres(server: &'server Postgres) -> Self {
        Self::behind(None, server)
    }

    #[track_caller]
    fn behind(pool: Option<Pool>, server: &'server Postgres) -> Self {
        let port = pool.as_ref().map_or(server.port(), Pool::port);
        Self {
            files: cleanup::directory(),
            _pool: pool,
            kind: Kind::Postgres(postgres::Database::new(server), port),
        }
    }

    /// Returns the database of a store in PostgreSQL.
    #[track_caller]
    pub(crate) fn pg(&self) -> &postgres::Database<'server> {
        match &self.kind {
            Kind::Postgres(database, _) => database,
            Kind::Embedded(_) | Kind::Server(_) => panic!("the store is no PostgreSQL"),
        }
    }

    /// Starts a proxy in front of the server, and returns the URL that leads through it.
    #[track_caller]
    pub(crate) fn proxy(&self) -> (String, Proxy) {
        if let Kind::Postgres(database, port) = &self.kind {
            let proxy = Proxy::start(*port);
            return (database.url_at(proxy.port()), proxy);
        }
        let proxy = Proxy::start(self.database().server().port());
        (self.database().url_at(proxy.port()), proxy)
    }

    /// Returns a database on this server.
    #[track_caller]
    pub(crate) fn on(server: &'server Server) -> Self {
        Self {
            files: cleanup::directory(),
            _pool: None,
            kind: Kind::Server(Database::new(server)),
        }
    }

    /// Returns the database of a store on a server.
    #[track_caller]
    pub(crate) fn database(&self) -> &Database<'server> {
        match &self.kind {
            Kind::Server(database) => database,
            Kind::Embedded(_) | Kind::Postgres(..) => panic!("the store is no MySQL"),
        }
    }

    /// Returns dblock with this store configured in its environment.
    pub(crate) fn dblock(&self) -> Dblock {
        self.configure(Dblock::unconfigured())
    }

    /// Returns dblock with an account that may change the tables.
    pub(crate) fn administrator(&self) -> Dblock {
        let url = match &self.kind {
            Kind::Embedded(_) => self.url(),
            Kind::Server(database) => {
                format!(
                    "mysql://admin@{}/{}?get-server-public-key=1",
                    database.server().host(),
                    database.name()
                )
            }
            Kind::Postgres(database, _) => database.admin_url(),
        };
        self.dblock().env("DBLOCK_URL", url)
    }

    /// Makes the store look as if an earlier version had created it.
    pub(crate) fn remove_trimming_mark(&self) {
        self.query(match self.kind {
            Kind::Embedded(_) => "DROP TABLE dblock_trim",
            Kind::Server(_) => "DELETE FROM dblock_meta WHERE name = 'trim_history'",
            Kind::Postgres(..) => "COMMENT ON TABLE dblock_history IS NULL",
        });
    }

    /// Returns dblock with `run --key KEY`; options and `--` follow.
    pub(crate) fn run(&self, key: &str) -> Dblock {
        self.dblock().args(["run", "--key", key])
    }

    /// Returns a shell script that may call `dblock`.
    pub(crate) fn shell(&self, script: &str) -> Dblock {
        self.configure(Dblock::shell(script))
    }

    fn configure(&self, dblock: Dblock) -> Dblock {
        let dblock = dblock.env("DBLOCK_URL", self.url());
        match self.kind {
            Kind::Embedded(_) => dblock,
            Kind::Server(_) | Kind::Postgres(..) => dblock.env(PASSWORD_VARIABLE, PASSWORD),
        }
    }

    /// Returns the URL, without the password.
    pub(crate) fn url(&self) -> String {
        match &self.kind {
            Kind::Embedded(path) => format!("sqlite:{}", path.display()),
            Kind::Server(database) => database.url(),
            Kind::Postgres(database, port) => database.url_at(*port),
        }
    }

    /// Returns the path of a file of the test's, which does not exist yet.
    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.files.path().join(name)
    }

    /// Returns a new gate that keeps a job running until the test opens it.
    pub(crate) fn gate(&self) -> Gate {
        let number = GATES.fetch_add(1, Ordering::Relaxed);
        let path = self.file(&format!("gate-{number}"));
        Gate { path }
    }

    /// Executes one statement that all stores understand.
    #[track_caller]
    pub(crate) fn query(&self, sql: &str) -> Rows {
        match &self.kind {
            Kind::Embedded(path) => {
                query_file(path, sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
            }
            Kind::Server(database) => database.query(sql),
            Kind::Postgres(database, _) => database.query_as_elsewhere(sql),
        }
    }

    /// Makes the last successes of scheduled jobs older.
    pub(crate) fn age_schedules(&self, seconds: u32) {
        let earlier = match self.kind {
            Kind::Embedded(_) | Kind::Postgres(..) => format!("{seconds}000"),
            Kind::Server(_) => format!("INTERVAL {seconds} SECOND"),
        };
        self.query(&format!(
            "UPDATE dblock_lock SET acquired_at = acquired_at - {earlier} WHERE slot = {SCHEDULE_SLOT}"
        ));
    }

    /// Returns the rows of a key, by slot.
    #[track_caller]
    pub(crate) fn rows(&self, key: &str) -> Vec<Row> {
        if let Kind::Embedded(path) = &self.kind
            && !path.exists()
        {
            return Vec::new();
        }
        let rows = self.query(&format!(
            "SELECT owner_id, token, expire_at, renewals, ttl_ms, kind, pid, note \
             FROM dblock_lock WHERE lock_key = '{key}' ORDER BY slot"
        ));
        rows.into_iter().map(Row::read).collect()
    }

    /// Returns the one row of a key.
    #[track_caller]
    pub(crate) fn row(&self, key: &str) -> Row {
        let mut rows = self.rows(key);
        assert_eq!(rows.len(), 1, "rows of {key:?}: {rows:?}");
        rows.remove(0)
    }

    /// Fails unless the key is free and has no row.
    #[track_caller]
    pub(crate) fn assert_free(&self, key: &str) {
        assert_eq!(self.rows(key), [], "rows of {key:?}");
    }

    /// Waits until the key's row is there and has been renewed at least once more.
    #[track_caller]
    pub(crate) fn wait_for_renewal(&self, key: &str) -> Row {
        let before = wait::until("a lease", || {
            self.rows(key).pop().ok_or_else(|| "no row".to_owned())
        });
        wait::until("a renewal", || {
            let now = self.row(key);
            if now.renewals > before.renewals {
                Ok(now)
            } else {
                Err(format!("{now:?}"))
            }
        })
    }

    /// Returns the milliseconds that the key's row has left by the store's own
    /// clock; negative if the lease has expired.
    #[track_caller]
    pub(crate) fn left_ms(&self, key: &str) -> i64 {
        let now = match &self.kind {
            Kind::Embedded(_) => return self.row(key).expire_at - boot_time_ms(),
            Kind::Server(_) => SERVER_NOW,
            Kind::Postgres(..) => POSTGRES_NOW,
        };
        let rows = self.query(&format!(
            "SELECT expire_at - ({now}) FROM dblock_lock WHERE lock_key = '{key}'"
        ));
        rows[0][0].parse().expect("a number")
    }

    /// Ends the key's lease, as if its TTL had passed since the last renewal.
    ///
    /// A test that needs an expired lease takes a long one and calls this. A busy machine may not
    /// grant a short lease in time.
    #[track_caller]
    pub(crate) fn expire(&self, key: &str) {
        self.query(&format!(
            "UPDATE dblock_lock SET expire_at = expire_at - ttl_ms \
             WHERE lock_key = '{key}' AND slot = 0"
        ));
    }

    /// Waits until a dblock that was just started has reached this store.
    #[track_caller]
    pub(crate) fn wait_until_reached_by(&self, running: &Running) {
        wait::until("dblock to reach its store", || {
            let reached = match &self.kind {
                Kind::Embedded(path) => running.descriptors().contains(path),
                Kind::Postgres(_, port) => is_connected(running, *port),
                Kind::Server(database) => {
                    let mut ports = database.ports().into_iter();
                    ports.any(|port| is_connected(running, port))
                }
            };
            wait::check(reached, running.facts())
        });
    }

    /// Gives the key to another owner, as if the lease had expired and the
    /// next one had taken it, and returns that row.
    #[track_caller]
    pub(crate) fn steal(&self, key: &str) -> Row {
        let before = self.row(key);
        self.query(&format!(
            "UPDATE dblock_lock SET owner_id = '{THIEF}', token = token + 1, host = 'thief-host', \
             expire_at = expire_at + 600000, ttl_ms = 900000, kind = 'acquire' \
             WHERE lock_key = '{key}'"
        ));
        let after = self.row(key);
        assert_eq!(
            (after.owner.as_str(), after.token),
            (THIEF, before.token + 1)
        );
        after
    }

    /// Copies the only row to the key `n`, once for each slot below 1000.
    #[track_caller]
    pub(crate) fn copy_a_thousand_times(&self) {
        let columns = "owner_id, token, expire_at, acquired_at, ttl_ms, kind, host, pid, \
                       user_name, command";
        let extra = match self.kind {
            Kind::Embedded(_) => ", boot_id, granted_at",
            Kind::Server(_) | Kind::Postgres(..) => "",
        };
        let digits = "(SELECT 0 AS d UNION ALL SELECT 1 UNION ALL SELECT 2 UNION ALL SELECT 3 \
                      UNION ALL SELECT 4 UNION ALL SELECT 5 UNION ALL SELECT 6 \
                      UNION ALL SELECT 7 UNION ALL SELECT 8 UNION ALL SELECT 9)";
        self.query(&format!(
            "INSERT INTO dblock_lock (lock_key, slot, {columns}{extra}) \
             SELECT 'n', 100 * a.d + 10 * b.d + c.d, {columns}{extra} FROM dblock_lock, \
             {digits} AS a, {digits} AS b, {digits} AS c"
        ));
    }

    /// Deletes the key's row.
    #[track_caller]
    pub(crate) fn delete(&self, key: &str) {
        self.query(&format!("DELETE FROM dblock_lock WHERE lock_key = '{key}'"));
    }
}

/// The owner to whom [`TestStore::steal`] gives a lock, on the host `thief-host`.
pub(crate) const THIEF: &str = "7ea5e000-0000-4000-8000-000000000001";

impl Row {
    #[track_caller]
    fn read(values: Vec<String>) -> Self {
        let number = |at: usize| values[at].parse().expect("a number that is not negative");
        Self {
            owner: values[0].clone(),
            token: number(1),
            expire_at: values[2].parse().expect("a number"),
            renewals: number(3),
            ttl_ms: number(4),
            kind: values[5].clone(),
            pid: u32::try_from(number(6)).expect("a pid"),
            note: values[7].clone(),
        }
    }
}

static GATES: AtomicU32 = AtomicU32::new(0);

/// Keeps jobs running until it is opened.
#[derive(Debug)]
pub(crate) struct Gate {
    path: PathBuf,
}

impl Gate {
    /// Returns the shell command that waits at the gate.
    pub(crate) fn wait(&self) -> String {
        format!(
            "until [ -e '{}' ]; do sleep 0.05; done",
            self.path.display()
        )
    }

    /// Opens the gate.
    #[track_caller]
    pub(crate) fn open(&self) {
        fs::write(&self.path, "").expect("the gate can be opened");
    }
}

fn boot_time_ms() -> i64 {
    let now = clock_gettime(ClockId::CLOCK_BOOTTIME).expect("there is a boot-time clock");
    now.tv_sec() * 1000 + now.tv_nsec() / 1_000_000
}

/// Returns whether the process has an established connection to a port of the loopback address; see
/// proc_net_tcp in the kernel's documentation.
fn is_connected(running: &Running, port: u16) -> bool {
    let connections = fs::read_to_string("/proc/net/tcp").expect("the kernel shows connections");
    let remote = format!("0100007F:{port:04X}");
    let mut sockets = connections.lines().filter_map(|line| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let established = fields.get(2) == Some(&remote.as_str()) && fields.get(3) == Some(&"01");
        established.then(|| PathBuf::from(format!("socket:[{}]", fields[9])))
    });
    let own = running.descriptors();
    sockets.any(|socket| own.contains(&socket))
}

fn query_file(path: &Path, sql: &str) -> rusqlite::Result<Rows> {
    let connection = Connection::open(path)?;
    connection.busy_timeout(wait::LIMIT)?;
    let answer = connection.prepare(sql).and_then(|mut statement| {
        let columns = statement.column_count();
        statement
            .query_map([], |row| {
                (0..columns).map(|at| row.get_ref(at).map(show)).collect()
            })?
            .collect()
    });
    match answer {
        // The tables are about to be created.
        Err(rusqlite::Error::SqliteFailure(error, Some(text)))
            if error.code == ErrorCode::Unknown && text.starts_with("no such table") =>
        {
            Ok(Vec::new())
        }
        answer => answer,
    }
}

fn show(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => number.to_string(),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
            String::from_utf8_lossy(bytes).into_owned()
        }
    }
}
