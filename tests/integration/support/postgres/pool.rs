//! A throwaway pgbouncer in front of all databases of a server.

use std::io::Write as _;
use std::sync::OnceLock;

use super::{Postgres, not_as_root};
use crate::support::daemon::Daemon;
use crate::support::ports::free_port;
use crate::support::{PASSWORD, wait};

/// How long a client keeps a server connection to itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Session,
    Transaction,
    Statement,
}

impl Mode {
    pub(crate) const ALL: [Self; 3] = [Self::Session, Self::Transaction, Self::Statement];
}

/// A running pgbouncer.
#[derive(Debug)]
pub(crate) struct Pool {
    port: u16,
    daemon: Daemon,
}

impl Pool {
    /// Returns the pool in front of the server that all tests share.
    #[track_caller]
    pub(crate) fn shared(mode: Mode) -> &'static Self {
        static POOLS: [OnceLock<Pool>; Mode::ALL.len()] = [const { OnceLock::new() }; _];
        POOLS[mode as usize].get_or_init(|| Self::start(Postgres::shared(), mode))
    }

    /// Starts a private pool.
    #[track_caller]
    pub(crate) fn start(server: &Postgres, mode: Mode) -> Self {
        let port = free_port();
        // Few connections, used in rotation, so that clients see what others have left in a
        // session.
        let (mode, size) = match mode {
            Mode::Session => ("session", 100),
            Mode::Transaction => ("transaction", 8),
            Mode::Statement => ("statement", 8),
        };
        let settings = format!(
            "[databases]\n* = host=127.0.0.1 port={} auth_user=admin\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n\
             auth_type = scram-sha-256\nauth_file = users\npool_mode = {mode}\n\
             default_pool_size = {size}\nserver_round_robin = 1\nserver_login_retry = 1\n\
             max_client_conn = 500\nlog_connections = 0\nlog_disconnections = 0",
            server.port()
        );
        let users = format!(r#""admin" "{PASSWORD}""#);
        let start = r#"echo "$0" > settings && echo "$1" > users &&
            exec $2 "${DBLOCK_TEST_PGBOUNCER:?use tests/run}" settings"#;
        let daemon = Daemon::start("", &["sh", "-c", start, &settings, &users, not_as_root()]);
        let pool = Self { port, daemon };
        pool.wait_until_ready();
        pool
    }

    #[track_caller]
    fn wait_until_ready(&self) {
        wait::until("pgbouncer to start", || {
            let log = self.log();
            wait::check(log.contains("process up"), log)
        });
    }

    /// Returns the port on 127.0.0.1.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns what it has logged.
    pub(crate) fn log(&self) -> String {
        self.daemon.log()
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        if std::thread::panicking() {
            writeln!(std::io::stderr(), "pgbouncer's log:\n{}", self.log()).ok();
        }
    }
}
