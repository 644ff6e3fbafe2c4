//! A connection that reconnects and logs in by itself. All requests go through it.

use std::fmt;
use std::io;
use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::endpoint::Server;
use super::fault::{self, Refusal};
use super::http::{self, Answer};
use super::keys::encoded;
use super::moment::Moment;
use crate::store::net::{self, Cause, Failure, Opener, Operation, Peer, Stream, is_timeout};
use crate::store::{Limits, StoreError};
use crate::system::clock::{self, Tick};

/// A server, and the connection to it if there is one.
pub(super) struct Link {
    server: Server,
    pub(super) operation: Operation,
    open: Option<Connection>,
    /// The number of the host to connect to first.
    first: usize,
    moment: Option<Moment>,
}

impl fmt::Debug for Link {
    /// Omits the connection, which contains secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.server.fmt(f)
    }
}

impl Link {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            server,
            operation: Operation::new(limits),
            open: None,
            first: 0,
            moment: None,
        }
    }

    /// Returns the time by the server's clock, which every answer shows.
    pub(super) fn now(&self) -> i64 {
        self.moment.map_or_else(clock::time_of_day, Moment::now)
    }

    /// Sends a request, and returns the answer.
    pub(super) fn ask<T: DeserializeOwned>(
        &mut self,
        path: &str,
        request: &Value,
    ) -> Result<T, StoreError> {
        let answer = self.try_to(path, request)?;
        let answer = answer.map_err(|refusal| self.refused(&refusal))?;
        self.read(&answer)
    }

    /// Sends a request, and returns the answer or why the server refuses it.
    pub(super) fn try_to(
        &mut self,
        path: &str,
        request: &Value,
    ) -> Result<Result<Vec<u8>, Refusal>, StoreError> {
        loop {
            let is_new = !self.is_open();
            let mut connection = self.connection()?;
            let reply = connection.ask(path, request);
            let reply = reply.map_err(|error| self.lost(&connection, &error))?;
            self.moment = reply.moment.or(self.moment);
            match &reply.answer {
                // The next connection has a new login.
                Err(refusal) if refusal.is_old_login() && !is_new => continue,
                Err(refusal) if refusal.is_of_member() => self.first = connection.host + 1,
                _ if reply.stays => self.open = Some(connection),
                _ => {}
            }
            return Ok(reply.answer);
        }
    }

    /// Watches keys until `wakes` says so of a message, or for `limit`. Only the end of the
    /// connection ends a watch.
    pub(super) fn watch(
        &mut self,
        request: &Value,
        limit: Duration,
        wakes: impl Fn(&[u8]) -> Option<bool>,
    ) -> Result<(), StoreError> {
        let mut connection = self.connection()?;
        let end = clock::now() + limit;
        if !self.operation.sleeper().begin(&connection.stream) {
            return Ok(());
        }
        let watched = connection.watch(request, end, wakes);
        let was_cancelled = self.operation.sleeper().end();
        match watched {
            Ok(true) => Ok(()),
            Ok(false) => {
                self.first = connection.host + 1;
                Err(fault::unwatched(&self.server))
            }
            Err(_) if was_cancelled => Ok(()),
            Err(error) if is_timeout(&error) && clock::now() >= end => Ok(()),
            Err(error) => Err(self.lost(&connection, &error)),
        }
    }

    /// Reads an answer.
    pub(super) fn read<T: DeserializeOwned>(&self, answer: &[u8]) -> Result<T, StoreError> {
        serde_json::from_slice(answer)
            .map_err(|_| StoreError::Unavailable(fault::stranger(&self.server)))
    }

    pub(super) fn refused(&self, refusal: &Refusal) -> StoreError {
        fault::refused(&self.server, refusal)
    }

    /// Returns the error for a broken connection. Another host may do better.
    fn lost(&mut self, connection: &Connection, error: &io::Error) -> StoreError {
        self.first = connection.host + 1;
        net::lost(&self.server, error)
    }

    /// A server closes connections that are idle for long.
    fn is_open(&self) -> bool {
        let open = self.open.as_ref();
        open.is_some_and(|open| !open.stream.is_closed())
    }

    fn connection(&mut self) -> Result<Connection, StoreError> {
        let open = self.open.take().filter(|open| !open.stream.is_closed());
        let mut connection = match open {
            Some(open) => open,
            None => {
                let Server { site, tls, .. } = &self.server;
                let log_in = |open: &Opener<'_>, peer: &Peer, host| {
                    log_in(&self.server, open()?, peer, host)
                };
                self.operation.connect(site, tls, self.first, log_in)?
            }
        };
        self.first = connection.host;
        connection.stream.set_deadline(self.operation.deadline());
        Ok(connection)
    }
}

struct Connection {
    stream: Stream,
    /// The number of its host.
    host: usize,
    /// What all addresses begin with.
    url: String,
    /// What each request says, such as the proof of the login.
    headers: Vec<(&'static str, String)>,
}

struct Reply {
    answer: Result<Vec<u8>, Refusal>,
    moment: Option<Moment>,
    /// Whether the server keeps the connection.
    stays: bool,
}

impl Connection {
    fn post(&mut self, path: &str, request: &Value) -> io::Result<Answer> {
        let url = format!("{}/v3/{path}", self.url);
        http::post(&mut self.stream, &url, &self.headers, &request.to_string())
    }

    fn ask(&mut self, path: &str, request: &Value) -> io::Result<Reply> {
        let sent = clock::now();
        let answer = self.post(path, request)?;
        let date = answer.date.as_deref();
        let moment = date.and_then(|date| Moment::of(date, sent));
        let status = answer.status;
        let (body, stays) = answer.read(&mut self.stream)?;
        Ok(Reply {
            answer: Refusal::of(status, &body).map_or(Ok(body), Err),
            moment,
            stays,
        })
    }

    /// Reads messages, a line each, until one of them wakes. Returns `false` if the server
    /// ends the watch instead.
    fn watch(
        &mut self,
        request: &Value,
        end: Tick,
        wakes: impl Fn(&[u8]) -> Option<bool>,
    ) -> io::Result<bool> {
        let mut answer = self.post("watch", request)?;
        self.stream.set_deadline(end);
        let mut unread = Vec::new();
        loop {
            let piece = answer.piece(&mut self.stream)?;
            if piece.is_empty() {
                return Ok(false);
            }
            unread.extend(piece);
            while let Some(length) = unread.iter().position(|byte| *byte == b'\n') {
                let line: Vec<u8> = unread.drain(..=length).collect();
                match wakes(&line) {
                    Some(false) => {}
                    woken => return Ok(woken.is_some()),
                }
            }
        }
    }
}

/// Logs in to a peer, and makes sure that it can answer: a member that has lost its
/// cluster accepts connections, too.
fn log_in(
    server: &Server,
    stream: Stream,
    peer: &Peer,
    host: usize,
) -> Result<Connection, Failure> {
    #[derive(Deserialize)]
    struct Login {
        token: String,
    }

    let failed = |error| Failure {
        cause: Cause::Other,
        error,
    };
    let url = match peer {
        Peer::Address(name, address) if name.contains(':') => format!("http://{address}"),
        Peer::Address(name, address) => format!("http://{name}:{}", address.port()),
        _ => "http://localhost".to_owned(),
    };
    let mut connection = Connection {
        stream,
        host,
        url,
        headers: Vec::new(),
    };
    let ask = |connection: &mut Connection, path, request| {
        let reply = connection.ask(path, &request).map_err(|error| Failure {
            cause: Cause::of(&error),
            error: fault::at_login(server, &error),
        })?;
        Ok::<_, Failure>(reply.answer)
    };
    // Nothing was asked for yet.
    let refused = |refusal| {
        failed(match fault::refused(server, &refusal) {
            StoreError::Unavailable(text) => StoreError::Unreachable(text),
            error => error,
        })
    };
    if let Some((name, password)) = &server.login {
        let login = json!({"name": name, "password": password.reveal()});
        match ask(&mut connection, "auth/authenticate", login)? {
            Ok(answer) => {
                let login: Option<Login> = serde_json::from_slice(&answer).ok();
                let proof = login.map(|login| ("authorization", login.token));
                connection.headers.extend(proof);
            }
            Err(refusal) if refusal.is_without_accounts() => {}
            Err(refusal) => return Err(refused(refusal)),
        }
    }
    let look = json!({"key": encoded("dblock/")});
    let seen = ask(&mut connection, "kv/range", look)?.map_err(refused)?;
    if !serde_json::from_slice(&seen).is_ok_and(|seen: Value| seen["header"].is_object()) {
        return Err(failed(StoreError::Unreachable(fault::stranger(server))));
    }
    // From now on a member without a leader refuses at once and ends its watches, which
    // leaves time for the others. The login does without, so that it waits out an election.
    connection
        .headers
        .push(("grpc-metadata-hasleader", "true".to_owned()));
    connection.stream.set_logged_in();
    Ok(connection)
}
