//! A throwaway etcd with a port of its own, alone or as a member of a cluster.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::ops::Deref;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use super::daemon::Daemon;
use super::further_stores::assert_test_names;
use super::ports::free_port;
use super::wait;

/// The variable that says where `tests/run` has unpacked an etcd.
pub(crate) const ROOT: &str = "DBLOCK_TEST_ETCD";

/// How long a start may take on a busy machine. Many tests share one server.
pub(crate) const START: Duration = Duration::from_secs(180);

/// A running server.
#[derive(Debug)]
pub(crate) struct Etcd {
    port: u16,
    daemon: Daemon,
}

impl Deref for Etcd {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.daemon
    }
}

impl Etcd {
    /// Starts a server with flags, one word each.
    #[track_caller]
    pub(crate) fn start(flags: &[&str]) -> Self {
        let server = Self::start_unready(flags);
        server.wait_until_ready();
        server
    }

    /// Starts a server that may refuse the tests' own requests.
    #[track_caller]
    pub(crate) fn start_unready(flags: &[&str]) -> Self {
        Self::member("alone", free_port(), &[("alone", free_port())], flags)
    }

    /// Starts a cluster of three.
    #[track_caller]
    pub(crate) fn cluster() -> [Self; 3] {
        Self::cluster_with(&[])
    }

    #[track_caller]
    pub(crate) fn cluster_with(flags: &[&str]) -> [Self; 3] {
        let members = ["one", "two", "three"].map(|name| (name, free_port()));
        let cluster = members.map(|(name, _)| Self::member(name, free_port(), &members, flags));
        cluster.iter().for_each(Self::wait_until_ready);
        cluster
    }

    /// Starts one of several members, each of which has a name and a peer port.
    fn member(name: &str, port: u16, members: &[(&str, u16)], flags: &[&str]) -> Self {
        assert_test_names("etcd");

        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let own = members.iter().find(|(member, _)| *member == name);
        let [clients, peers] = [port, own.expect("a member").1].map(url);
        let all = members
            .iter()
            .map(|(name, port)| format!("{name}={}", url(*port)));
        let all = all.collect::<Vec<_>>().join(",");
        // Short intervals, as on a fast network, allow leases of one second.
        let own = [
            "etcd",
            "--name",
            name,
            "--data-dir",
            "data",
            "--unsafe-no-fsync",
            "--bcrypt-cost=4",
            "--heartbeat-interval",
            "10",
            "--election-timeout",
            "100",
            "--listen-client-urls",
            &clients,
            "--advertise-client-urls",
            &clients,
            "--listen-peer-urls",
            &peers,
            "--initial-advertise-peer-urls",
            &peers,
            "--initial-cluster",
            &all,
        ];
        let daemon = Daemon::start(ROOT, &[&own, flags].concat());
        Self { port, daemon }
    }

    #[track_caller]
    fn wait_until_ready(&self) {
        wait::within(START, "etcd to start", || {
            let answer = self.post("kv/range", &json!({"key": "AA=="}));
            let answer = answer.map_err(|error| error.to_string())?;
            // A server with accounts refuses to answer.
            let is_ready = answer.get("header").is_some() || answer["code"] == 3;
            wait::check(is_ready, answer.to_string())
        });
    }

    /// Returns the port on 127.0.0.1.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    pub(crate) fn url(&self) -> String {
        format!("etcd://127.0.0.1:{}", self.port)
    }

    fn post(&self, path: &str, request: &Value) -> io::Result<Value> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port))?;
        stream.set_read_timeout(Some(wait::LIMIT))?;
        let text = request.to_string();
        // With HTTP/1.0, the response ends with the connection.
        let head = format!("POST /v3/{path} HTTP/1.0\r\nContent-Length: {}", text.len());
        write!(stream, "{head}\r\n\r\n{text}")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let body = answer.split_once("\r\n\r\n").unwrap_or_default().1;
        Ok(serde_json::from_str(body).unwrap_or(Value::Null))
    }

    /// Sends a request to the JSON gateway, and returns the answer.
    #[track_caller]
    pub(crate) fn ask(&self, path: &str, request: &Value) -> Value {
        let answer = self.post(path, request).expect("an answer");
        assert!(answer.get("error").is_none(), "{path}: {answer}");
        answer
    }

    /// Returns the keys with this prefix, as the server shows them.
    #[track_caller]
    pub(crate) fn pairs(&self, prefix: &str) -> Vec<Value> {
        let end = format!("{prefix}\u{7f}");
        let range = json!({"key": encoded(prefix), "range_end": encoded(&end)});
        let answer = self.ask("kv/range", &range);
        answer["kvs"].as_array().cloned().unwrap_or_default()
    }

    /// Starts the killed server again, on the same data and the same port.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        self.daemon.start_again();
        self.wait_until_ready();
    }
}

/// Returns a text as etcd expects it.
pub(crate) fn encoded(text: &str) -> String {
    BASE64_STANDARD.encode(text)
}

/// Reads a key or a value.
pub(crate) fn decoded(text: &Value) -> String {
    let bytes = BASE64_STANDARD.decode(text.as_str().unwrap_or_default());
    String::from_utf8(bytes.expect("base64")).expect("UTF-8")
}
