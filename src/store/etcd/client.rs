//! A connection that reconnects and logs in by itself. All requests go through it.

use std::cell::RefCell;
use std::collections::HashSet;
use std::io;
use std::time::Duration;

use serde_json::{Value, json};

use super::error::{self, GatewayError};
use super::http::{self, HttpResponse};
use super::json::{Body, encode_base64};
use super::moment::ServerClock;
use super::{keys, watch};
use crate::store::net::{ConnectFailure, Dial, Dialer, Peer, Server, Stream, is_timeout};
use crate::store::{Limits, Result, Secret, StoreError};
use crate::system::clock::{self, Tick};

/// A load balancer may cut a connection that is silent for longer.
const LONGEST_WATCH: Duration = Duration::from_secs(30);

/// A client of etcd's JSON gateway.
#[derive(Debug)]
pub(super) struct Gateway {
    pub(super) dialer: Dialer,
    open: Option<HttpConnection>,
    /// A waiter's watch, which has a connection of its own and outlasts the waiter's looks.
    watch: Option<OpenWatch>,
    login: RefCell<Option<Login>>,
    /// The hosts that refused the password when they were last asked. They do not get the token: such
    /// a host may belong to another cluster, which would ignore it until the time limit.
    refusing_hosts: RefCell<HashSet<usize>>,
    clock: Option<ServerClock>,
}

/// The last login. Its token serves all connections, because a login costs the server a bcrypt hash
/// and a write to its log.
///
/// A token names a position in that log, and etcd answers a request only once it has got that far.
/// After a restore from a snapshot, it may never get there. But a member that hangs is just as silent,
/// and its jobs have no time to log in all at once. So a token is dropped only if a member ignores it
/// right after answering the same request without it.
#[derive(Clone, Debug)]
struct Login {
    password: Secret,
    token: Secret,
}

impl Gateway {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(server, limits),
            open: None,
            watch: None,
            login: RefCell::default(),
            refusing_hosts: RefCell::default(),
            clock: None,
        }
    }

    /// Returns the time by the server's clock, which every answer shows.
    pub(super) fn now(&self) -> i64 {
        self.clock.map_or_else(clock::time_of_day, ServerClock::now)
    }

    /// Sends a request, and returns the answer.
    pub(super) fn ask(&mut self, path: &str, request: &Value) -> Result<Body> {
        self.try_ask(path, request)?
            .map_err(|refusal| error::refusal_error(&self.dialer.server, &refusal))
    }

    /// Sends a request, and returns the answer or the server's refusal.
    pub(super) fn try_ask(
        &mut self,
        path: &str,
        request: &Value,
    ) -> Result<Result<Body, GatewayError>> {
        let kept = self.open.take().filter(|open| !open.stream.is_closed());
        let is_new = kept.is_none();
        let mut open = self
            .dialer
            .reuse_or_connect(kept, |dial| log_in(dial, &self.login, &self.refusing_hosts))?;
        let answer = open
            .ask(path, request)
            .map_err(|error| self.dialer.leave_broken_host(&error))?;
        self.clock = open.clock.or(self.clock);

        match &answer {
            // Retry on a new connection, which logs in again.
            Err(refusal) if refusal.is_stale_login() && !is_new => {
                self.login.take();
                return self.try_ask(path, request);
            }
            Err(refusal) if refusal.is_specific_to_member() => self.dialer.move_to_next_host(),
            _ if open.stays => self.open = Some(open),
            _ => drop(open),
        }

        match answer {
            Ok(Some(body)) => Ok(Ok(body)),
            Ok(None) => Err(StoreError::Unavailable(error::not_etcd_message(
                &self.dialer.server,
            ))),
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    /// Sleeps until an event for `keys` after `revision` wakes the waiter, or for `limit`.
    pub(super) fn watch(&mut self, keys: Value, revision: i64, limit: Duration) -> Result<()> {
        let end = clock::now() + limit;
        let host = self.dialer.host_index();
        self.watch
            .take_if(|watch| end - watch.opened_at > LONGEST_WATCH);
        let mut watch = match self.watch.take() {
            Some(watch) if watch.keys == keys && watch.host == host => watch,
            _ => OpenWatch {
                connection: self.dialer.reuse_or_connect(None, |dial| {
                    log_in(dial, &self.login, &self.refusing_hosts)
                })?,
                host: self.dialer.host_index(),
                opened_at: clock::now(),
                keys,
                response: None,
                unread: Vec::new(),
            },
        };

        let sleep = |watch: &mut OpenWatch| match watch.next_wakeup(revision, end) {
            Err(error) if is_timeout(&error) && clock::now() >= end => Ok(Wakeup::TimedOut),
            outcome => outcome,
        };
        match self.dialer.sleep(&mut watch, sleep)? {
            Some(Wakeup::TimedOut) if watch.response.is_some() => self.watch = Some(watch),
            Some(Wakeup::EndedByServer) => {
                self.dialer.move_to_next_host();
                return Err(error::watch_ended_error(&self.dialer.server));
            }
            _ => {}
        }
        Ok(())
    }

    /// Closes the connection of the watch, which is the only way to cancel it.
    pub(super) fn end_watch(&mut self) {
        self.watch = None;
    }
}

#[derive(Debug)]
struct OpenWatch {
    connection: HttpConnection,
    host: usize,
    opened_at: Tick,
    keys: Value,
    /// `None` until the request has been answered.
    response: Option<HttpResponse>,
    unread: Vec<u8>,
}

enum Wakeup {
    Event,
    TimedOut,
    EndedByServer,
}

impl AsMut<Stream> for OpenWatch {
    fn as_mut(&mut self) -> &mut Stream {
        &mut self.connection.stream
    }
}

impl OpenWatch {
    /// Reads messages, a line each, until one of them wakes the waiter.
    fn next_wakeup(&mut self, revision: i64, end: Tick) -> io::Result<Wakeup> {
        let response = match self.response.take() {
            Some(response) => response,
            None => self
                .connection
                .post("watch", &watch::request(&self.keys, revision))?,
        };
        let response = self.response.insert(response);
        let stream = &mut self.connection.stream;
        stream.set_deadline(end);

        while response.read_piece(stream, &mut self.unread)? {
            while let Some(length) = self.unread.iter().position(|byte| *byte == b'\n') {
                match watch::should_wake(self.unread.drain(..=length).as_slice()) {
                    Some(true) => return Ok(Wakeup::Event),
                    Some(false) => {}
                    None => return Ok(Wakeup::EndedByServer),
                }
            }
        }
        Ok(Wakeup::EndedByServer)
    }
}

#[derive(Debug)]
struct HttpConnection {
    stream: Stream,
    /// The scheme and host of all URLs.
    origin: String,
    /// Sent with each request. One of them is the token of the login.
    headers: Vec<(&'static str, Secret)>,
    /// From the last response: the server's time, and whether it keeps the connection.
    clock: Option<ServerClock>,
    stays: bool,
}

impl AsMut<Stream> for HttpConnection {
    fn as_mut(&mut self) -> &mut Stream {
        &mut self.stream
    }
}

impl HttpConnection {
    fn post(&mut self, path: &str, request: &Value) -> io::Result<HttpResponse> {
        let url = format!("{}/v3/{path}", self.origin);
        http::post(&mut self.stream, &url, &self.headers, &request.to_string())
    }

    /// Sends a request. The body is `None` if it is not etcd's JSON.
    fn ask(&mut self, path: &str, json: &Value) -> io::Result<Result<Option<Body>, GatewayError>> {
        let sent = clock::now();
        let response = self.post(path, json)?;
        let status = response.status;
        self.clock = response
            .date
            .as_deref()
            .and_then(|date| ServerClock::from_date_header(date, sent));

        let (body, stays) = response.read_body(&mut self.stream)?;
        self.stays = stays;

        if let Some(refusal) = GatewayError::from_response(status, &body) {
            return Ok(Err(refusal));
        }
        Ok(Ok(serde_json::from_slice(&body).ok()))
    }
}

/// Logs in to a peer, and makes sure that it can answer: a member that has lost its
/// cluster accepts connections, too.
fn log_in(
    dial: &Dial<'_>,
    last: &RefCell<Option<Login>>,
    refusing_hosts: &RefCell<HashSet<usize>>,
) -> Result<HttpConnection, ConnectFailure> {
    let mut open = HttpConnection {
        stream: dial.open()?,
        origin: origin_url(&dial.peer),
        headers: Vec::new(),
        clock: None,
        stays: true,
    };

    let broken = |error| error::login_failure(dial.server, &error);
    // The caller's request has not been sent yet, so report that it was not executed.
    let refused = |refusal| match error::refusal_error(dial.server, &refusal) {
        StoreError::Unavailable(text) => StoreError::Unreachable(text),
        error => error,
    };

    let mut login = None;
    let mut reuses_token = false;
    if let Some((name, password)) = dial.server.user_and_password() {
        last.borrow_mut()
            .take_if(|last| last.password.reveal() != password);
        if !refusing_hosts.borrow().contains(&dial.host) {
            login = last.borrow().clone();
        }
        reuses_token = login.is_some();
        if !reuses_token {
            let request = json!({"name": name, "password": password});
            let token = match open.ask("auth/authenticate", &request).map_err(broken)? {
                Ok(body) => body.and_then(|body| body.token),
                Err(refusal) if refusal.is_auth_disabled() => None,
                Err(refusal) => {
                    let error = refused(refusal);
                    if matches!(error, StoreError::Denied(_)) {
                        refusing_hosts.borrow_mut().insert(dial.host);
                    }
                    return Err(error.into());
                }
            };
            refusing_hosts.borrow_mut().remove(&dial.host);
            login = token.map(|token| Login {
                password: Secret::new(password.to_owned()),
                token: Secret::new(token),
            });
            last.replace(login.clone());
        }
    }

    // A member refuses a read without a token, but only once it has heard from its cluster.
    let request = json!({"key": encode_base64(keys::PREFIX)});
    let began = clock::now();
    if reuses_token {
        open.ask("kv/range", &request).map_err(broken)?.ok();
    }

    if let Some(login) = login {
        open.headers.push(("authorization", login.token));
    }
    let sent = clock::now();
    let answer = open.ask("kv/range", &request);

    // The member's own time limit may run out first. A member that is merely slow has taken about as
    // long without the token.
    let is_unanswered = match &answer {
        Ok(answer) => answer
            .as_ref()
            .is_err_and(GatewayError::is_specific_to_member),
        Err(error) => is_timeout(error),
    };
    if reuses_token && is_unanswered && clock::now() - sent > 2 * (sent - began) {
        last.take();
    }

    let probe = match answer.map_err(broken)? {
        // The token has expired, or this member has restarted and forgotten it.
        Err(refusal)
            if reuses_token && (refusal.is_stale_login() || !refusal.is_specific_to_member()) =>
        {
            last.take();
            return log_in(dial, last, refusing_hosts);
        }
        answer => answer.map_err(refused)?,
    };
    if probe.is_none_or(|body| body.header.is_none()) {
        return Err(StoreError::Unreachable(error::not_etcd_message(dial.server)).into());
    }

    // With this header, a member without a leader refuses at once and ends its watches, which
    // leaves time to try other members. The login omits the header, to wait out an election.
    let header = ("grpc-metadata-hasleader", Secret::new("true".to_owned()));
    open.headers.push(header);
    open.stream.set_logged_in();
    Ok(open)
}

fn origin_url(peer: &Peer) -> String {
    match peer {
        Peer::Address(name, address) if name.contains(':') => format!("http://{address}"),
        Peer::Address(name, address) => format!("http://{name}:{}", address.port()),
        Peer::Socket(_) => "http://localhost".to_owned(),
    }
}
