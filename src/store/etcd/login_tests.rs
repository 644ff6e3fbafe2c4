//! What becomes of a login when a member hangs, or the cluster is restored from a snapshot.
//!
//! No outcome here depends on the machine's speed. `token.rs` tests the rule with made-up times.

use std::io::{self, BufRead, BufReader};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Duration;

use serde_json::{Value, json};

use super::client::Gateway;
use crate::store::fixtures::PASSWORD;
use crate::store::fixtures::server::{Client, LIMIT, ScriptedServer};
use crate::store::net::{Server, UrlSyntax};
use crate::store::{Fields, Limits, Result};
use crate::system::clock;

/// The limit for a call that gets no answer.
const TIMEOUT: Duration = Duration::from_millis(200);

/// An etcd that never answers a token from before its restore.
#[derive(Default)]
struct Etcd {
    /// Whether connections outlast the restore, as those to a proxy can.
    keeps_connections: bool,
    is_restored: AtomicBool,
    ignored_requests: AtomicUsize,
    /// Whether the connection breaks at the next request with a token.
    hangs_up: AtomicBool,
    /// Whether the first member answers nothing at all.
    is_first_hung: AtomicBool,
    /// Whether the first member belongs to another cluster, which knows neither password nor token.
    is_first_foreign: bool,
    logins: AtomicUsize,
}

impl Etcd {
    fn start(self: &Arc<Self>, members: usize) -> Vec<ScriptedServer> {
        let start_member = |member| {
            let etcd = Arc::clone(self);
            ScriptedServer::on_port(move |client: &mut Client| etcd.serve(member, client))
        };
        (0..members).map(start_member).collect()
    }

    fn serve(&self, member: usize, client: &mut Client) -> io::Result<()> {
        let mut client = BufReader::new(client);
        let connection = if self.keeps_connections {
            "keep-alive"
        } else {
            "close"
        };

        loop {
            let head = read_request(&mut client)?;
            if member == 0 && self.is_first_hung.load(SeqCst) {
                continue;
            }
            if member == 0 && self.is_first_foreign {
                if head.contains("authorization") {
                    self.ignored_requests.fetch_add(1, SeqCst);
                } else {
                    let body = json!({"code": 3, "message": "etcdserver: authentication failed"});
                    respond(client.get_mut(), "400 Bad Request", connection, &body)?;
                }
                continue;
            }
            if head.contains("auth/authenticate") {
                self.logins.fetch_add(1, SeqCst);
            } else if head.contains("authorization") && self.hangs_up.swap(false, SeqCst) {
                return Ok(());
            }

            let is_restored = self.is_restored.load(SeqCst);
            if is_restored && head.contains("authorization: old") {
                self.ignored_requests.fetch_add(1, SeqCst);
                continue;
            }

            // One body serves as the answer to a login, to a range and to a watch.
            let token = if is_restored { "new" } else { "old" };
            let event = json!({"type": "DELETE", "kv": {"mod_revision": "9"}});
            let body = json!({"token": token, "header": {}, "result": {"events": [event]}});
            respond(client.get_mut(), "200 OK", connection, &body)?;
        }
    }
}

fn respond(client: &mut Client, status: &str, connection: &str, body: &Value) -> io::Result<()> {
    let body = format!("{body}\n");
    let length = body.len();
    let head = format!("HTTP/1.1 {status}\r\nconnection: {connection}\r\ncontent-length: {length}");
    client.send(format!("{head}\r\n\r\n{body}").as_bytes())
}

/// Reads a request, and returns its head.
fn read_request(client: &mut impl BufRead) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        if client.read_line(&mut head)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }

    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())
        .expect("a length");
    client.read_exact(&mut vec![0; length])?;
    Ok(head)
}

fn addresses(members: &[ScriptedServer]) -> String {
    let addresses: Vec<_> = members
        .iter()
        .map(|member| member.address().to_string())
        .collect();
    addresses.join(",")
}

fn gateway_to(addresses: &str, timeout: Duration) -> Gateway {
    let syntax = UrlSyntax {
        form: "",
        port: 1,
        place: crate::store::Places::ETCD,
    };
    let url = format!("//jobs:{PASSWORD}@{addresses}");
    let fields = Fields::of_url(syntax.read(&url).expect("a URL"));
    let server = Server::new(&fields, &syntax, false).expect("a server");
    Gateway::new(server, Limits::for_command(timeout))
}

/// Lets a call succeed before a restore, and checks that it succeeds again after it, by a new login.
fn assert_recovers_from_a_restore(
    etcd: Etcd,
    members: usize,
    call: impl Fn(&mut Gateway) -> Result<()>,
) {
    let etcd = Arc::new(etcd);
    let members = etcd.start(members);
    let mut gateway = gateway_to(&addresses(&members), LIMIT);
    call(&mut gateway).expect("an answer");

    etcd.is_restored.store(true, SeqCst);
    gateway.dialer.limits = Limits::for_command(TIMEOUT);
    let deadline = clock::now() + LIMIT;
    while let Err(error) = call(&mut gateway) {
        assert!(clock::now() < deadline, "{error}");
    }

    drop(gateway);
    finish(members);
    // If it logged in at once, a short disconnection would cost the server a bcrypt hash for each
    // running job, within the time for its renewal.
    assert_ne!(
        etcd.ignored_requests.load(SeqCst),
        0,
        "the old token was never tried"
    );
    assert!(etcd.logins.load(SeqCst) > 1);
}

fn finish(members: Vec<ScriptedServer>) {
    for member in members {
        member.finish();
    }
}

fn read(gateway: &mut Gateway, is_holding: bool) -> Result<()> {
    gateway.dialer.begin_operation(is_holding);
    gateway.ask("kv/range", &json!({})).map(drop)
}

#[test]
fn waiters_and_holders_recover_from_a_restore_also_behind_a_proxy() {
    for members in [1, 3] {
        for keeps_connections in [false, true] {
            for is_holding in [false, true] {
                let etcd = Etcd {
                    keeps_connections,
                    ..Etcd::default()
                };
                assert_recovers_from_a_restore(etcd, members, |gateway| read(gateway, is_holding));
            }
        }
    }
}

#[test]
fn a_watch_drops_a_token_that_gets_no_answer() {
    assert_recovers_from_a_restore(Etcd::default(), 1, |gateway| {
        gateway.dialer.begin_operation(false);
        gateway.watch(json!({}), 0, LIMIT)
    });
}

/// Behind a load balancer, even the only address may lead to another member next time.
#[test]
fn a_holder_keeps_its_token_when_a_member_hangs() {
    let etcd = Arc::new(Etcd {
        keeps_connections: true,
        ..Etcd::default()
    });
    let members = etcd.start(1);
    let mut gateway = gateway_to(&addresses(&members), LIMIT);
    read(&mut gateway, true).expect("an answer");

    etcd.is_first_hung.store(true, SeqCst);
    gateway.dialer.limits = Limits::for_command(TIMEOUT);
    read(&mut gateway, true).expect_err("no answer on the open connection");
    read(&mut gateway, true).expect_err("no answer on a new one");

    etcd.is_first_hung.store(false, SeqCst);
    gateway.dialer.limits = Limits::for_command(LIMIT);
    read(&mut gateway, true).expect("an answer");
    assert_eq!(etcd.logins.load(SeqCst), 1);

    drop(gateway);
    finish(members);
}

#[test]
fn a_host_that_has_refused_the_password_does_not_get_the_token() {
    let etcd = Arc::new(Etcd {
        is_first_foreign: true,
        ..Etcd::default()
    });
    let members = etcd.start(2);
    let mut gateway = gateway_to(&addresses(&members), LIMIT);

    for _ in 0..2 {
        // Otherwise the dialer would skip that host for the next ten seconds.
        gateway.dialer.server.forget_refusals();
        gateway.dialer.set_first_host(0);
        read(&mut gateway, true).expect("an answer");
    }
    assert_eq!(etcd.ignored_requests.load(SeqCst), 0);
    assert_eq!(etcd.logins.load(SeqCst), 1);

    drop(gateway);
    finish(members);
}

#[test]
fn a_token_outlasts_a_connection_that_breaks_during_the_login() {
    let etcd = Arc::new(Etcd::default());
    let members = etcd.start(1);
    let mut gateway = gateway_to(&addresses(&members), LIMIT);
    read(&mut gateway, false).expect("an answer");

    etcd.hangs_up.store(true, SeqCst);
    let outcomes = [read(&mut gateway, false), read(&mut gateway, false)];
    assert!(outcomes[1].is_ok(), "{outcomes:?}");
    assert!(!etcd.hangs_up.load(SeqCst));
    assert_eq!(etcd.logins.load(SeqCst), 1);

    drop(gateway);
    finish(members);
}
