//! A throwaway Redis with a socket and a port of its own.

use std::borrow::Borrow;
use std::ops::Deref;
use std::path::PathBuf;

use redis::{Cmd, Connection, FromRedisValue};

use super::daemon::Daemon;
use super::further_stores::assert_test_names;
use super::ports::free_port;
use super::{PASSWORD, wait};

/// The variable that says where `tests/run` has unpacked a Redis.
const ROOT: &str = "DBLOCK_TEST_REDIS";

/// A running server.
#[derive(Debug)]
pub(crate) struct Redis {
    port: u16,
    daemon: Daemon,
}

impl Deref for Redis {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.daemon
    }
}

impl Redis {
    /// Starts a server with flags such as `--appendonly yes`, one word each.
    #[track_caller]
    pub(crate) fn start(flags: &[&str]) -> Self {
        assert_test_names("redis");

        let port = free_port();
        let number = port.to_string();
        let own = [
            "redis-server",
            "--port",
            &number,
            "--bind",
            "127.0.0.1",
            "--unixsocket",
            "socket",
            "--databases",
            "1000",
            "--requirepass",
            PASSWORD,
            "--masterauth",
            PASSWORD,
            "--repl-diskless-sync-delay",
            "0",
            "--save",
            "",
        ];
        let daemon = Daemon::start(ROOT, &[&own, flags].concat());
        let server = Self { port, daemon };
        server.wait_until_ready();
        server
    }

    /// Starts a Sentinel that watches this server under the name `locks`, as one of three.
    #[track_caller]
    pub(crate) fn sentinel(&self) -> Self {
        let port = free_port();
        let settings = format!(
            "port {port}\nbind 127.0.0.1\nunixsocket socket\nrequirepass {PASSWORD}\n\
             sentinel monitor locks 127.0.0.1 {} 2\nsentinel auth-pass locks {PASSWORD}\n\
             sentinel down-after-milliseconds locks 2000\nsentinel failover-timeout locks 4000",
            self.port
        );
        let start = r#"echo "$0" > settings && exec redis-server ./settings --sentinel"#;
        let daemon = Daemon::start(ROOT, &["sh", "-c", start, &settings]);
        let sentinel = Self { port, daemon };
        sentinel.wait_until_ready();
        sentinel
    }

    #[track_caller]
    fn wait_until_ready(&self) {
        wait::until("Redis to start", || {
            let pong: redis::RedisResult<String> = self.connect().and_then(|mut connection| {
                let ping = redis::cmd("PING");
                ping.query(&mut connection)
            });
            pong.map(drop)
                .map_err(|error| format!("{error}\n{}", self.log()))
        });
    }

    fn connect(&self) -> redis::RedisResult<Connection> {
        let path = self.socket();
        redis::Client::open(format!("unix://{}?pass={PASSWORD}", path.display()))?.get_connection()
    }

    /// Returns the port on 127.0.0.1.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the path of the Unix socket.
    pub(crate) fn socket(&self) -> PathBuf {
        self.daemon.place().join("socket")
    }

    /// Returns the URL of a database, for clients that do not wait after a restart.
    pub(crate) fn url(&self, database: u32) -> String {
        format!("redis://127.0.0.1:{}/{database}?settle=0s", self.port)
    }

    /// Returns a connection to a database.
    #[track_caller]
    pub(crate) fn database(&self, number: u32) -> Connection {
        let mut connection = self.connect().expect("a connection");
        let select = redis::cmd("SELECT").arg(number).query(&mut connection);
        let () = select.expect("there is such a database");
        connection
    }

    /// Executes a command, written as in a shell.
    #[track_caller]
    pub(crate) fn ask<T: FromRedisValue>(&self, command: &str) -> T {
        let mut words = command.split(' ');
        let mut command = Cmd::new();
        for word in &mut words {
            command.arg(word);
        }
        let answer = command.query(&mut self.connect().expect("a connection"));
        answer.unwrap_or_else(|error| panic!("{error}"))
    }

    /// Starts the killed server again, on the same data and the same port.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        self.daemon.start_again();
        self.wait_until_ready();
    }
}

/// Returns the URL of a quorum of independent servers.
pub(crate) fn quorum<S: Borrow<Redis>>(servers: &[S], database: u32, settle: &str) -> String {
    let hosts: Vec<String> = servers
        .iter()
        .map(|server| format!("127.0.0.1:{}", server.borrow().port()))
        .collect();
    format!(
        "redis://{}/{database}?quorum&settle={settle}",
        hosts.join(",")
    )
}
