//! Sessions, and the connections that keep them alive.

use std::fmt;
use std::io::{self, Read as _, Write as _};
use std::time::Duration;

use super::endpoint::Server;
use super::fault;
use super::wire::{self, EVENT, Reply, Request, Welcome, code};
use crate::lock::millis;
use crate::store::net::{self, Cause, Failure, Opener, Operation, Peer, Stream, is_timeout};
use crate::store::{Limits, StoreError};
use crate::system::clock::{self, Tick};

/// How long a client tries to say that it has gone.
const FAREWELL: Duration = Duration::from_millis(100);

/// A server, and the current operation.
pub(super) struct Link {
    pub(super) server: Server,
    pub(super) operation: Operation,
    /// The number of the host that all sessions use, until it fails one of them.
    host: usize,
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.server.fmt(f)
    }
}

/// A session. It outlives its connections, and its ephemeral nodes are deleted with it.
pub(super) struct Session {
    /// The length that was asked for. The server has limits.
    asked: Duration,
    known: Option<Welcome>,
    open: Option<Connection>,
    /// The lease that it keeps, if any.
    pub(super) lease: Option<Kept>,
    /// Whether the server has stopped knowing it since a key was last read.
    pub(super) was_lost: bool,
}

/// A lease whose node belongs to a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Kept {
    /// The path of its cell.
    pub(super) cell: String,
    /// The version of the cell when the node was last known to be there.
    pub(super) version: u64,
}

impl fmt::Debug for Session {
    /// Omits the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session of {:?} for {:?}", self.asked, self.lease)
    }
}

impl Session {
    /// Returns a session of this length, which begins with the first request.
    pub(super) fn new(asked: Duration) -> Self {
        Self {
            asked,
            known: None,
            open: None,
            lease: None,
            was_lost: false,
        }
    }

    /// Returns whether it keeps a lease of this length, no shorter and no longer.
    pub(super) fn fits(&self, length: Duration) -> bool {
        self.asked == length
    }

    /// Returns the length that the server has given.
    pub(super) fn length(&self) -> Duration {
        millis(self.known.as_ref().map_or(0, |known| known.timeout.into()))
    }

    fn forget(&mut self) {
        (self.known, self.open, self.lease) = (None, None, None);
        self.was_lost = true;
    }
}

impl Drop for Session {
    /// Ends the session. The server counts one that keeps a lease to its end, also if no
    /// process renews the lease.
    fn drop(&mut self) {
        if self.lease.is_none()
            && let Some(open) = &mut self.open
        {
            open.stream.set_deadline(clock::now() + FAREWELL);
            // Otherwise the server ends it later.
            open.send(&wire::close()).ok();
        }
    }
}

/// A connection, and what was read of the next packet.
struct Connection {
    stream: Stream,
    /// The number of its host.
    host: usize,
    read: Vec<u8>,
    /// The number of the last request.
    last: i32,
    /// Whether a watched event has come.
    has_event: bool,
}

fn odd() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "an answer makes no sense")
}

impl Connection {
    fn send(&mut self, packets: &[u8]) -> io::Result<()> {
        self.stream.write_all(packets)?;
        self.stream.flush()
    }

    fn receive(&mut self) -> io::Result<()> {
        let mut buffer = [0; 16 * 1024];
        match self.stream.read(&mut buffer)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            length => self.read.extend(&buffer[..length]),
        }
        Ok(())
    }

    /// Returns the next packet. A part of it is kept if time is up.
    fn packet(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if let Some(packet) = wire::take_packet(&mut self.read).map_err(|()| odd())? {
                return Ok(packet);
            }
            self.receive()?;
        }
    }

    /// Reads the first packet, which is short. What another service says looks like the
    /// length of a long one, whose rest would never come.
    fn welcome(&mut self) -> io::Result<Welcome> {
        self.receive()?;
        if self.read.iter().take(3).any(|byte| *byte != 0) {
            return Err(odd());
        }
        Welcome::read(&self.packet()?).ok_or_else(odd)
    }

    fn reply(&mut self) -> io::Result<Reply> {
        let reply = Reply::read(&self.packet()?).ok_or_else(odd)?;
        self.has_event |= reply.number == EVENT;
        Ok(reply)
    }

    /// Sends requests, and returns an answer to each.
    fn exchange(&mut self, requests: &[Request], has_login: bool) -> io::Result<Vec<Reply>> {
        let first = self.last;
        let mut packets = Vec::new();
        for request in requests {
            // The negative numbers have other meanings.
            self.last = self.last.checked_add(1).unwrap_or(1);
            packets.extend(request.packet(self.last, has_login));
        }
        self.send(&packets)?;
        let mut replies = Vec::new();
        let mut next = first.checked_add(1).unwrap_or(1);
        while replies.len() < requests.len() {
            let reply = self.reply()?;
            // Events and signs of life come in between.
            if reply.number < 0 {
                continue;
            }
            if reply.number != next {
                return Err(odd());
            }
            next = next.checked_add(1).unwrap_or(1);
            replies.push(reply);
        }
        Ok(replies)
    }

    /// Returns after an event or a limit, and keeps the session alive.
    fn sleep(&mut self, end: Tick, sign: Duration) -> io::Result<()> {
        while !self.has_event && clock::now() < end {
            self.stream.set_deadline(end.min(clock::now() + sign));
            match self.reply() {
                Err(error) if !is_timeout(&error) => return Err(error),
                Ok(_) => {}
                Err(_) => {
                    self.stream.set_deadline(clock::now() + sign);
                    self.send(&wire::ping())?;
                }
            }
        }
        Ok(())
    }
}

impl Link {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        let operation = Operation::new(limits);
        Self {
            server,
            operation,
            host: 0,
        }
    }

    /// Turns to the next host. A lease has no time to wait twice for one that hangs.
    fn leave(&mut self, open: &Connection) {
        self.host = (open.host + 1) % self.server.site.count();
    }

    /// Returns the error for a broken connection.
    fn lost(&mut self, open: &Connection, error: &io::Error) -> StoreError {
        self.leave(open);
        net::lost(&self.server, error)
    }

    /// Sends requests, and returns an answer to each. The only errors among them are those
    /// of nodes that are not as expected.
    pub(super) fn exchange(
        &mut self,
        session: &mut Session,
        requests: &[Request],
    ) -> Result<Vec<Reply>, StoreError> {
        self.connect(session)?;
        self.send(session, requests)
    }

    /// The same on the connection that there is, for requests that fit only this session.
    pub(super) fn send(
        &mut self,
        session: &mut Session,
        requests: &[Request],
    ) -> Result<Vec<Reply>, StoreError> {
        let Some(mut open) = session.open.take() else {
            return Err(net::lost(&self.server, &io::ErrorKind::NotConnected.into()));
        };
        open.stream.set_deadline(self.operation.deadline());
        let has_login = self.server.login.is_some();
        let replies = open.exchange(requests, has_login);
        let replies = replies.map_err(|error| self.lost(&open, &error))?;
        for reply in &replies {
            if let Some(error) = fault::refused(&self.server, reply.code) {
                match reply.code {
                    code::SESSION_EXPIRED => session.forget(),
                    code::SESSION_MOVED => {}
                    _ if error.may_pass() => self.leave(&open),
                    _ => session.open = Some(open),
                }
                return Err(error);
            }
        }
        session.open = Some(open);
        Ok(replies)
    }

    /// Sleeps until something happens that a request has asked to watch, or for `limit`.
    pub(super) fn sleep(
        &mut self,
        session: &mut Session,
        limit: Duration,
    ) -> Result<(), StoreError> {
        let sign = session.length() / 3;
        let Some(mut open) = session.open.take() else {
            return Ok(());
        };
        if !self.operation.sleeper().begin(&open.stream) {
            return Ok(());
        }
        let slept = open.sleep(clock::now() + limit, sign);
        match (self.operation.sleeper().end(), slept) {
            (true, _) => Ok(()),
            (false, Ok(())) => {
                session.open = Some(open);
                Ok(())
            }
            (false, Err(error)) => Err(self.lost(&open, &error)),
        }
    }

    /// Connects unless there is a connection. The session goes on if it has not expired.
    pub(super) fn connect(&mut self, session: &mut Session) -> Result<(), StoreError> {
        if let Some(open) = &mut session.open
            && open.host == self.host
            && !open.stream.is_closed()
        {
            open.has_event = false;
            return Ok(());
        }
        session.open = None;
        let Server { site, tls, .. } = &self.server;
        let log_in = |open: &Opener<'_>, _: &Peer, host| {
            let greet = |known| greet(&self.server, session.asked, known, open()?, host);
            let (connection, welcome) = greet(session.known.as_ref())?;
            match welcome.timeout {
                ..=0 => greet(None),
                _ => Ok((connection, welcome)),
            }
        };
        let (open, welcome) = self.operation.connect(site, tls, self.host, log_in)?;
        self.host = open.host;
        let known = session.known.as_ref();
        if known.is_some_and(|known| known.session != welcome.session) {
            session.forget();
        }
        (session.open, session.known) = (Some(open), Some(welcome));
        Ok(())
    }
}

/// Opens a session, or takes up a known one.
fn greet(
    server: &Server,
    asked: Duration,
    known: Option<&Welcome>,
    stream: Stream,
    host: usize,
) -> Result<(Connection, Welcome), Failure> {
    let mut open = Connection {
        stream,
        host,
        read: Vec::new(),
        last: 0,
        has_event: false,
    };
    let failed = |error| fault::at_login(server, &error, true);
    let timeout = i32::try_from(asked.as_millis()).unwrap_or(i32::MAX);
    let mut hello = match known {
        Some(known) => wire::hello(timeout, known.session, &known.password),
        None => wire::hello(timeout, 0, &[]),
    };
    if let Some((user, password)) = &server.login {
        hello.extend(wire::login(user, password.reveal()));
    }
    let sent = open.send(&hello);
    sent.map_err(|error| fault::at_login(server, &error, false))?;
    let welcome = open.welcome().map_err(failed)?;
    if server.login.is_some() && welcome.timeout > 0 {
        let reply = open.reply().map_err(failed)?;
        if let Some(error) = fault::refused(server, reply.code) {
            let cause = Cause::Other;
            return Err(Failure { error, cause });
        }
    }
    open.stream.set_logged_in();
    Ok((open, welcome))
}
