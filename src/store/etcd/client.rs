//! A connection that reconnects and logs in by itself. All requests go through it.

use std::cell::RefCell;
use std::io;
use std::time::Duration;

use serde_json::{Value, json};

use super::error::{self, GatewayError};
use super::http::{self, HttpResponse};
use super::json::{Body, encode_base64};
use super::moment::ServerClock;
use super::token::TokenCache;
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
    /// In a cell, because the dialer calls [`log_in`] through a shared reference.
    tokens: RefCell<TokenCache>,
    clock: Option<ServerClock>,
}

impl Gateway {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(server, limits),
            open: None,
            watch: None,
            tokens: RefCell::default(),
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
            .reuse_or_connect(kept, |dial| log_in(dial, &self.tokens))?;
        let answer = open
            .ask(path, request)
            .map_err(|error| self.dialer.leave_broken_host(&error))?;
        self.clock = open.clock.or(self.clock);

        match &answer {
            // Retry on a new connection, which logs in again.
            Err(refusal) if refusal.is_stale_login() && !is_new => {
                self.tokens.get_mut().note_rejected_token();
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

    /// Sleeps until an event for `keys` after `revision` wakes the waiter, or for `limit`. A new
    /// watch returns at once if it may have missed such an event.
    pub(super) fn watch(&mut self, keys: Value, revision: i64, limit: Duration) -> Result<()> {
        let end = clock::now() + limit;
        let host = self.dialer.host_index();
        self.watch
            .take_if(|watch| end - watch.opened_at > LONGEST_WATCH);
        let mut watch = match self.watch.take() {
            Some(watch) if watch.keys == keys && watch.host == host => watch,
            _ => OpenWatch {
                connection: self
                    .dialer
                    .reuse_or_connect(None, |dial| log_in(dial, &self.tokens))?,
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
            Some(Wakeup::Event | Wakeup::TimedOut) if watch.response.is_some() => {
                self.watch = Some(watch);
            }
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
            None => self.connection.post("watch", &watch::request(&self.keys))?,
        };
        let response = self.response.insert(response);
        let stream = &mut self.connection.stream;
        stream.set_deadline(end);

        while response.read_piece(stream, &mut self.unread)? {
            while let Some(length) = self.unread.iter().position(|byte| *byte == b'\n') {
                match watch::should_wake(self.unread.drain(..=length).as_slice(), revision) {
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

/// The answer to a request. The body is `None` if it is not etcd's JSON.
type Answer = io::Result<Result<Option<Body>, GatewayError>>;

impl HttpConnection {
    fn open(dial: &Dial<'_>) -> Result<Self, ConnectFailure> {
        Ok(Self {
            stream: dial.open()?,
            origin: origin_url(&dial.peer),
            headers: Vec::new(),
            clock: None,
            stays: true,
        })
    }

    fn set_token(&mut self, token: Secret) {
        self.headers.push(("authorization", token));
    }

    /// Sends a read that costs the server next to nothing.
    fn probe(&mut self) -> Answer {
        self.ask("kv/range", &json!({"key": encode_base64(keys::PREFIX)}))
    }

    fn post(&mut self, path: &str, request: &Value) -> io::Result<HttpResponse> {
        let url = format!("{}/v3/{path}", self.origin);
        http::post(&mut self.stream, &url, &self.headers, &request.to_string())
    }

    fn ask(&mut self, path: &str, json: &Value) -> Answer {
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
fn log_in(dial: &Dial<'_>, tokens: &RefCell<TokenCache>) -> Result<HttpConnection, ConnectFailure> {
    let tokens = &mut *tokens.borrow_mut();
    let login = dial.server.user_and_password();

    if let Some((_, password)) = login
        && let Some(token) = tokens.token_for(dial.host, password)
        && let Some(open) = connect_with_token(dial, token, tokens)?
    {
        return Ok(open);
    }

    let mut open = HttpConnection::open(dial)?;
    if let Some((name, password)) = login
        && let Some(token) = authenticate(&mut open, dial, name, password, tokens)?
    {
        open.set_token(token);
    }
    let answer = open.probe();
    finish_login(open, dial, answer)
}

/// Connects with the token of an earlier login. Returns `None` if the member rejects it.
fn connect_with_token(
    dial: &Dial<'_>,
    token: Secret,
    tokens: &mut TokenCache,
) -> Result<Option<HttpConnection>, ConnectFailure> {
    let mut open = HttpConnection::open(dial)?;

    // A member refuses a read without a token, but only once it has heard from its cluster.
    let began = clock::now();
    open.probe()
        .map_err(|error| error::login_failure(dial.server, &error))?
        .ok();

    open.set_token(token);
    let sent = clock::now();
    let answer = open.probe();

    let is_unanswered = match &answer {
        Ok(Ok(_)) => false,
        // The member's own time limit may run out first.
        Ok(Err(refusal)) if refusal.is_specific_to_member() && !refusal.is_stale_login() => true,
        // The token has expired, or this member has restarted and forgotten it.
        Ok(Err(_)) => {
            tokens.note_rejected_token();
            return Ok(None);
        }
        Err(error) => is_timeout(error),
    };
    if is_unanswered {
        tokens.note_silence(sent - began, clock::now() - sent);
    }
    finish_login(open, dial, answer).map(Some)
}

/// Sends the password, and returns the token. A server without accounts gives none.
fn authenticate(
    open: &mut HttpConnection,
    dial: &Dial<'_>,
    name: &str,
    password: &str,
    tokens: &mut TokenCache,
) -> Result<Option<Secret>, ConnectFailure> {
    let answer = open
        .ask(
            "auth/authenticate",
            &json!({"name": name, "password": password}),
        )
        .map_err(|error| error::login_failure(dial.server, &error))?;

    let token = match answer {
        Ok(body) => body.and_then(|body| body.token).map(Secret::new),
        Err(refusal) if refusal.is_auth_disabled() => None,
        Err(refusal) => {
            let error = refusal_during_login(dial, &refusal);
            if matches!(error, StoreError::Denied(_)) {
                tokens.note_refused_password(dial.host);
            }
            return Err(error.into());
        }
    };
    tokens.note_login(dial.host, password, token.clone());
    Ok(token)
}

/// Returns the connection if the `answer` to its probe shows a working member of etcd.
fn finish_login(
    mut open: HttpConnection,
    dial: &Dial<'_>,
    answer: Answer,
) -> Result<HttpConnection, ConnectFailure> {
    let body = answer
        .map_err(|error| error::login_failure(dial.server, &error))?
        .map_err(|refusal| refusal_during_login(dial, &refusal))?;
    if body.is_none_or(|body| body.header.is_none()) {
        return Err(StoreError::Unreachable(error::not_etcd_message(dial.server)).into());
    }

    // With this header, a member without a leader refuses at once and ends its watches, which
    // leaves time to try other members. The login omits the header, to wait out an election.
    let header = ("grpc-metadata-hasleader", Secret::new("true".to_owned()));
    open.headers.push(header);
    open.stream.set_logged_in();
    Ok(open)
}

/// The caller's request has not been sent yet, so this reports that it was not executed.
fn refusal_during_login(dial: &Dial<'_>, refusal: &GatewayError) -> StoreError {
    match error::refusal_error(dial.server, refusal) {
        StoreError::Unavailable(text) => StoreError::Unreachable(text),
        error => error,
    }
}

fn origin_url(peer: &Peer) -> String {
    match peer {
        Peer::Address(name, address) if name.contains(':') => format!("http://{address}"),
        Peer::Address(name, address) => format!("http://{name}:{}", address.port()),
        Peer::Socket(_) => "http://localhost".to_owned(),
    }
}
