//! A fresh database on a PostgreSQL, for one test.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};

use super::{Postgres, SUPERUSER, Session};
use crate::support::dblock::Dblock;
use crate::support::server::Rows;
use crate::support::turns;

static NUMBER: AtomicU32 = AtomicU32::new(0);

/// The password of the tests, hashed 16 times instead of 4096, because a debug build
/// is slow at that.
const VERIFIER: &str = "SCRAM-SHA-256$16:c2FsdCBvZiB0aGUgdGVzdA==$\
                        PktzGPTHbzjaquQIAddnB+KExpq/eJM5uUbkJKF1KVc=:\
                        Gy6kn8tA7eDX8gOo9jRCG6z/qT3nVqKRW1XYy0oq3uo=";

/// A database, and a role with a password and minimal privileges.
#[derive(Debug)]
pub(crate) struct Database<'server> {
    server: &'server Postgres,
    name: String,
    user: String,
    /// Tests poll, and each login costs the server a process.
    session: Mutex<Option<Session>>,
}

impl<'server> Database<'server> {
    /// Creates a database, and the tables in it the way an administrator does.
    #[track_caller]
    pub(crate) fn new(server: &'server Postgres) -> Self {
        let database = Self::without_tables(server);
        database.init();
        database
    }

    /// Creates a database without tables.
    #[track_caller]
    pub(crate) fn without_tables(server: &'server Postgres) -> Self {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let (name, user) = (format!("locks_{number}"), format!("user_{number}"));
        let mut session = server.connect();
        session.query(&format!("CREATE DATABASE {name} TEMPLATE template0"));
        session.query(&format!("CREATE ROLE {user} LOGIN PASSWORD '{VERIFIER}'"));
        Self {
            server,
            name,
            user,
            session: Mutex::default(),
        }
    }

    /// Creates the tables by `dblock init`, and gives the role its rights.
    #[track_caller]
    pub(crate) fn init(&self) {
        // This login works whatever a test has done to the others.
        let socket = self.server.place().to_string_lossy().replace('/', "%2F");
        let (port, name) = (self.server.port(), &self.name);
        let url = format!("postgres://{SUPERUSER}@{socket}:{port}/{name}");
        turns::dblock(&url).arg("init").run().code(0);
        self.grant();
    }

    /// Grants the role minimal privileges on the existing tables.
    #[track_caller]
    pub(crate) fn grant(&self) {
        self.query(&format!(
            "GRANT USAGE ON SCHEMA dblock TO {0}; \
             GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA dblock TO {0}",
            self.user
        ));
    }

    /// Returns the server.
    pub(crate) fn server(&self) -> &'server Postgres {
        self.server
    }

    /// Returns the database's name.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the name of the role with minimal privileges.
    pub(crate) fn user(&self) -> &str {
        &self.user
    }

    /// Returns the URL for the role with minimal privileges.
    pub(crate) fn url(&self) -> String {
        self.url_of(&self.server.host())
    }

    /// Returns the URL with another port, that of a pool or a proxy.
    pub(crate) fn url_at(&self, port: u16) -> String {
        self.url_over(&[port])
    }

    /// Returns the URL with several ports, in this order.
    pub(crate) fn url_over(&self, ports: &[u16]) -> String {
        let hosts: Vec<_> = ports.iter().map(|p| format!("127.0.0.1:{p}")).collect();
        self.url_of(&hosts.join(","))
    }

    /// Returns the URL with a different list of hosts.
    pub(crate) fn url_of(&self, hosts: &str) -> String {
        format!("postgres://{}@{hosts}/{}", self.user, self.name)
    }

    /// Returns the URL for a superuser.
    pub(crate) fn admin_url(&self) -> String {
        format!("postgres://admin@{}/{}", self.server.host(), self.name)
    }

    /// Returns a dblock that knows the URL and the password.
    pub(crate) fn dblock(&self) -> Dblock {
        turns::dblock(&self.url())
    }

    /// Connects to this database as the superuser.
    #[track_caller]
    pub(crate) fn connect(&self) -> Session {
        self.server.connect_to(&self.name)
    }

    /// Connects as the role with minimal privileges.
    #[track_caller]
    pub(crate) fn connect_as_user(&self) -> Session {
        self.server
            .log_in(&self.user, &self.name)
            .expect("the role can connect")
    }

    /// Executes statements in a new session of the superuser.
    #[track_caller]
    pub(crate) fn query(&self, sql: &str) -> Rows {
        self.try_query(sql).expect(sql)
    }

    /// The same, but the statements or the login may fail.
    pub(crate) fn try_query(&self, sql: &str) -> Result<Rows, String> {
        self.server.log_in(SUPERUSER, &self.name)?.try_query(sql)
    }

    /// Executes a statement that was written for the other stores, whose tables have other names
    /// and no row for a free slot.
    #[track_caller]
    pub(crate) fn query_as_elsewhere(&self, sql: &str) -> Rows {
        let taken =
            "FROM (SELECT * FROM dblock.lock WHERE state <> 'released' OR expire_at > 0) AS taken";
        let mut sql = sql.to_owned();
        if !sql.starts_with("DELETE") {
            sql = sql.replace("FROM dblock_lock", taken);
        }
        let sql = sql.replace(" dblock_", " dblock.");
        // Tests with a server of their own end it, or count its connections.
        if !self.server.is_shared {
            return self.query(&sql);
        }
        let mut session = self.session.lock().unwrap_or_else(PoisonError::into_inner);
        session.get_or_insert_with(|| self.connect()).query(&sql)
    }
}

impl Drop for Database<'_> {
    fn drop(&mut self) {
        self.session = Mutex::default();
        // Each takes 8 MB, possibly of memory.
        if self.server.is_shared {
            let drop = format!("DROP DATABASE {} WITH (FORCE)", self.name);
            self.server.try_query(&drop).ok();
        }
    }
}
