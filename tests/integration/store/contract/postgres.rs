//! The benches of PostgreSQL: direct, with odd defaults, and behind pgbouncer.

use std::any::Any;
use std::sync::LazyLock;
use std::time::Duration;

use dblock::store::Store;

use super::{Setup, StoreFixture, open};
use crate::support::postgres::{Database, Mode, Pool, Postgres};
use crate::support::wait;

struct OnPostgres<'server> {
    database: Database<'server>,
    url: String,
}

impl<'server> OnPostgres<'server> {
    fn ready(server: &'server Postgres, pool: Option<&Pool>) -> Self {
        let database = Database::new(server);
        let url = database.url_at(pool.map_or(server.port(), Pool::port));
        Self { database, url }
    }
}

impl StoreFixture for OnPostgres<'_> {
    fn open(&self) -> Box<dyn Store> {
        self.open_within(wait::LIMIT)
    }

    fn open_within(&self, call: Duration) -> Box<dyn Store> {
        open(&self.url, call)
    }

    fn query(&self, sql: &str) {
        self.database.query_as_elsewhere(sql);
    }

    fn obstruct(&self) -> Option<Box<dyn Any>> {
        let mut other = self.database.connect();
        other.query("BEGIN; LOCK dblock.lock IN EXCLUSIVE MODE");
        Some(Box::new(other))
    }

    fn restart(&self) {
        let server = self.database.server();
        server.kill();
        server.start_again();
    }
}

/// How clients get to which server.
pub(super) trait Route {
    const POOL: Option<Mode> = None;
    const SETTINGS: &[&str] = &[];

    fn shared() -> &'static Postgres {
        Postgres::shared()
    }
}

impl<R: Route> Setup for R {
    /// The role owns the database, and is no superuser.
    fn bare(test: fn(&dyn StoreFixture)) {
        let database = Database::without_tables(R::shared());
        let (name, user) = (database.name(), database.user());
        database.query(&format!("ALTER DATABASE {name} OWNER TO {user}"));
        let pool = R::POOL.map(|mode| Pool::start(R::shared(), mode));
        let url = database.url_at(pool.as_ref().map_or(R::shared().port(), Pool::port));
        test(&OnPostgres { database, url });
    }

    fn ready(test: fn(&dyn StoreFixture)) {
        let pool = R::POOL.map(|mode| Pool::start(R::shared(), mode));
        test(&OnPostgres::ready(R::shared(), pool.as_ref()));
    }

    fn alone(test: fn(&dyn StoreFixture)) {
        let server = Postgres::start_with(R::SETTINGS);
        let pool = R::POOL.map(|mode| Pool::start(&server, mode));
        test(&OnPostgres::ready(&server, pool.as_ref()));
    }
}

pub(super) struct Direct;

impl Route for Direct {}

/// A server on which every default is changed that could give a statement, a text, a clock or a
/// commit another meaning.
pub(super) struct OddDefaults;

impl Route for OddDefaults {
    const SETTINGS: &[&str] = &[
        "default_transaction_isolation=serializable",
        "synchronous_commit=off",
        "standard_conforming_strings=off",
        "backslash_quote=off",
        "transform_null_equals=on",
        "array_nulls=off",
        "quote_all_identifiers=on",
        "search_path=nowhere",
        "client_encoding=LATIN1",
        "client_min_messages=debug1",
        "timezone=<+0545>-05:45",
        "datestyle=German",
        "extra_float_digits=-15",
    ];

    fn shared() -> &'static Postgres {
        static ODD: LazyLock<Postgres> =
            LazyLock::new(|| Postgres::start_shared(OddDefaults::SETTINGS));
        &ODD
    }
}

pub(super) struct SessionPool;

impl Route for SessionPool {
    const POOL: Option<Mode> = Some(Mode::Session);
}

pub(super) struct TransactionPool;

impl Route for TransactionPool {
    const POOL: Option<Mode> = Some(Mode::Transaction);
}

pub(super) struct StatementPool;

impl Route for StatementPool {
    const POOL: Option<Mode> = Some(Mode::Statement);
}
