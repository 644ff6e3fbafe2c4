//! The database of a replay: its clock, its faults and its backups.

use mysql::Conn;

use super::idle::ServerThreads;
use crate::support::database::Database;
use crate::support::faketime::FalseClock;
use crate::support::proxy::Proxy;
use crate::support::server::{Rows, Server, query_on};

const TABLES: [&str; 5] = [
    "dblock_lock",
    "dblock_waiter",
    "dblock_history",
    "dblock_skip",
    "dblock_meta",
];

pub(super) struct Store<'a> {
    database: Database<'a>,
    clock: &'a FalseClock,
    administrator: Conn,
    pub(super) threads: ServerThreads,
    /// Each gives the server a new address. The old ones stay, so that no port is used twice.
    proxies: Vec<Proxy>,
}

impl<'a> Store<'a> {
    pub(super) fn new(server: &'a Server, clock: &'a FalseClock, now: i64) -> Self {
        clock.stop_at_ms(now);
        // The replay before may have ended in an outage.
        server.execute("SET GLOBAL read_only=0, GLOBAL thread_cache_size=0");
        server.execute("FLUSH THREADS");
        let database = Database::new(server);
        Self {
            administrator: database.connect(),
            threads: ServerThreads::from_now_on(server.process().pid()),
            database,
            clock,
            proxies: Vec::new(),
        }
    }

    fn query(&mut self, sql: &str) -> Rows {
        query_on(&mut self.administrator, sql).unwrap_or_else(|error| panic!("{sql}: {error}"))
    }

    pub(super) fn url(&self) -> String {
        let own = self.database.server().port();
        self.database
            .url_at(self.proxies.last().map_or(own, Proxy::port))
    }

    pub(super) fn set_time(&self, now: i64) {
        self.clock.stop_at_ms(now);
    }

    pub(super) fn set_read_only(&mut self, is_read_only: bool) {
        self.query(&format!("SET GLOBAL read_only={is_read_only}"));
    }

    pub(super) fn cut_connections(&mut self) {
        self.query(&format!("KILL USER {}", self.database.user()));
    }

    /// Ends each sleep in the server's queue, which would not notice a jump of time. The waiter polls
    /// from then on. Returns whether there was one.
    pub(super) fn wake_waiters(&mut self) -> bool {
        let asleep =
            self.query("SELECT id FROM information_schema.processlist WHERE state='User lock'");
        for session in &asleep {
            self.query(&format!("KILL QUERY {}", session[0]));
        }
        !asleep.is_empty()
    }

    pub(super) fn back_up(&mut self, name: i64) {
        for table in TABLES {
            self.query(&format!(
                "CREATE OR REPLACE TABLE {table}_{name} SELECT * FROM {table}"
            ));
        }
    }

    pub(super) fn restore(&mut self, name: i64, has_new_url: bool) {
        for table in TABLES {
            self.query(&format!("DELETE FROM {table}"));
            self.query(&format!("INSERT INTO {table} SELECT * FROM {table}_{name}"));
        }
        if has_new_url {
            let proxy = Proxy::start(self.database.server().port());
            self.proxies.push(proxy);
        }
    }
}
