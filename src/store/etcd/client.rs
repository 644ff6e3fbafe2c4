//! A connection that reconnects and logs in by itself. All requests go through it.

use std::io;
use std::time::Duration;

use serde_json::{Value, json};

use super::error::{self, GatewayError};
use super::http::{self, HttpResponse};
use super::json::{Body, encoded};
use super::moment::ServerClock;
use super::{keys, watch};
use crate::store::net::{Dial, Dialer, Failure, Peer, Server, Stream, is_timeout};
use crate::store::{Limits, Result, Secret, StoreError};
use crate::system::clock::{self, Tick};

/// A client of etcd's JSON gateway.
#[derive(Debug)]
pub(super) struct Gateway {
    pub(super) dialer: Dialer,
    open: Option<HttpConnection>,
    clock: Option<ServerClock>,
}

impl Gateway {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(server, limits),
            open: None,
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
            .map_err(|refusal| error::refused(&self.dialer.server, &refusal))
    }

    /// Sends a request, and returns the answer or the server's refusal.
    pub(super) fn try_ask(
        &mut self,
        path: &str,
        request: &Value,
    ) -> Result<Result<Body, GatewayError>> {
        let kept = self.open.take().filter(|open| !open.stream.is_closed());
        let is_new = kept.is_none();
        let mut open = self.dialer.resume(kept, log_in)?;
        let answer = open
            .ask(path, request)
            .map_err(|error| self.dialer.lost(&error))?;
        self.clock = open.clock.or(self.clock);

        match &answer {
            // Retry on a new connection, which logs in again.
            Err(refusal) if refusal.is_old_login() && !is_new => {
                return self.try_ask(path, request);
            }
            Err(refusal) if refusal.is_of_member() => self.dialer.leave(),
            _ if open.stays => self.open = Some(open),
            _ => drop(open),
        }

        match answer {
            Ok(Some(body)) => Ok(Ok(body)),
            Ok(None) => Err(StoreError::Unavailable(error::not_etcd(
                &self.dialer.server,
            ))),
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    /// Watches keys until an event wakes the waiter, or for `limit`. The connection is then closed,
    /// because that is the only way to cancel the watch.
    pub(super) fn watch(&mut self, request: &Value, limit: Duration) -> Result<()> {
        let mut open = self.dialer.resume(self.open.take(), log_in)?;
        let end = clock::now() + limit;
        let watch = |open: &mut HttpConnection| match open.watch(request, end) {
            Err(error) if is_timeout(&error) && clock::now() >= end => Ok(true),
            watched => watched,
        };

        let is_ended_by_server = self.dialer.sleep(&mut open, watch)? == Some(false);
        if is_ended_by_server {
            self.dialer.leave();
            return Err(error::watch_ended(&self.dialer.server));
        }
        Ok(())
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
            .and_then(|date| ServerClock::of(date, sent));

        let (body, stays) = response.read(&mut self.stream)?;
        self.stays = stays;

        if let Some(refusal) = GatewayError::of(status, &body) {
            return Ok(Err(refusal));
        }
        Ok(Ok(serde_json::from_slice(&body).ok()))
    }

    /// Reads messages, a line each, until one of them wakes the waiter. Returns `false` if the
    /// server ends the watch instead.
    fn watch(&mut self, request: &Value, end: Tick) -> io::Result<bool> {
        let mut response = self.post("watch", request)?;
        self.stream.set_deadline(end);

        let mut unread = Vec::new();
        while response.piece(&mut self.stream, &mut unread)? {
            while let Some(length) = unread.iter().position(|byte| *byte == b'\n') {
                match watch::wakes(unread.drain(..=length).as_slice()) {
                    Some(true) => return Ok(true),
                    Some(false) => {}
                    None => return Ok(false),
                }
            }
        }
        Ok(false)
    }
}

/// Logs in to a peer, and makes sure that it can answer: a member that has lost its
/// cluster accepts connections, too.
fn log_in(dial: &Dial<'_>) -> Result<HttpConnection, Failure> {
    let mut open = HttpConnection {
        stream: dial.open()?,
        origin: origin(&dial.peer),
        headers: Vec::new(),
        clock: None,
        stays: true,
    };

    let broken = |error| error::at_login(dial.server, &error);
    // The caller's request has not been sent yet, so report that it was not executed.
    let refused = |refusal| match error::refused(dial.server, &refusal) {
        StoreError::Unavailable(text) => StoreError::Unreachable(text),
        error => error,
    };

    if let Some((name, password)) = dial.server.login() {
        let login = json!({"name": name, "password": password});
        let token = match open.ask("auth/authenticate", &login).map_err(broken)? {
            Err(refusal) if refusal.is_without_accounts() => None,
            answer => answer.map_err(refused)?.and_then(|body| body.token),
        };
        if let Some(token) = token {
            open.headers.push(("authorization", Secret::new(token)));
        }
    }

    let probe = open
        .ask("kv/range", &json!({"key": encoded(keys::PREFIX)}))
        .map_err(broken)?
        .map_err(refused)?;
    if probe.is_none_or(|body| body.header.is_none()) {
        return Err(StoreError::Unreachable(error::not_etcd(dial.server)).into());
    }

    // With this header, a member without a leader refuses at once and ends its watches, which
    // leaves time to try other members. The login omits the header, to wait out an election.
    let header = ("grpc-metadata-hasleader", Secret::new("true".to_owned()));
    open.headers.push(header);
    open.stream.set_logged_in();
    Ok(open)
}

fn origin(peer: &Peer) -> String {
    match peer {
        Peer::Address(name, address) if name.contains(':') => format!("http://{address}"),
        Peer::Address(name, address) => format!("http://{name}:{}", address.port()),
        Peer::Socket(_) => "http://localhost".to_owned(),
    }
}
