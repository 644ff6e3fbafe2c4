//! Sessions, and the connections that keep them alive.

use std::fmt;
use std::io::{self, Read as _, Write as _};
use std::time::Duration;

use super::error::{self, SESSION_EXPIRED, SESSION_MOVED};
use super::wire::{self, EVENT, Op, OpResult, Welcome};
use crate::lock::millis;
use crate::store::Result;
use crate::store::net::{self, ConnectFailure, Dial, Dialer, Oversized, Stream, is_timeout};
use crate::system::clock::{self, Tick};

/// The time limit for closing a session.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(100);

/// A session. It begins with its first request and outlives its connections. When it ends, the
/// server deletes its ephemeral nodes.
#[derive(Default)]
pub(super) struct ZkSession {
    /// The requested session timeout, which the server clamps to its own limits.
    pub(super) asked: Duration,
    known: Option<Welcome>,
    open: Option<ZkConnection>,
    /// The lease whose node it owns: the path of the cell, and the cell's version when that node
    /// was last known to exist.
    pub(super) lease: Option<(String, u64)>,
    /// Whether the server has forgotten the session since a key was last read.
    pub(super) was_lost: bool,
}

impl fmt::Debug for ZkSession {
    /// Omits the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "session of {:?} for {:?}", self.asked, self.lease)
    }
}

impl ZkSession {
    /// Returns the session timeout that the server has granted.
    pub(super) fn granted_timeout(&self) -> Duration {
        millis(self.known.as_ref().map_or(0, |known| known.timeout.into()))
    }

    fn forget(&mut self) {
        self.known = None;
        self.open = None;
        self.lease = None;
        self.was_lost = true;
    }

    /// Connects if necessary, and resumes the session unless it has expired. All sessions use the
    /// dialer's current host, because a lease has no time to wait twice for a host that hangs.
    pub(super) fn connect(&mut self, dialer: &mut Dialer, root: &str) -> Result<()> {
        if let Some(open) = &self.open
            && (open.host != dialer.host_index() || open.stream.is_closed())
        {
            self.open = None;
        }
        if let Some(open) = &mut self.open {
            open.has_event = false;
            return Ok(());
        }

        let known = self.known.as_ref();
        let (open, welcome) =
            dialer.connect(|dial| match self.open_session(dial, root, known)? {
                (_, expired) if expired.timeout <= 0 => self.open_session(dial, root, None),
                resumed => Ok(resumed),
            })?;

        if known.is_some_and(|known| known.session != welcome.session) {
            self.forget();
        }
        self.open = Some(open);
        self.known = Some(welcome);
        Ok(())
    }

    fn open_session(
        &self,
        dial: &Dial<'_>,
        root: &str,
        known: Option<&Welcome>,
    ) -> Result<(ZkConnection, Welcome), ConnectFailure> {
        let mut open = ZkConnection {
            stream: dial.open()?,
            host: dial.host,
            read: Vec::new(),
            last: 0,
            has_event: false,
        };

        let timeout = i32::try_from(self.asked.as_millis()).unwrap_or(i32::MAX);
        let mut hello = wire::hello_packet(timeout, known);

        // Send the previous login too: ZooKeeper accepts any password, and the nodes' ACLs may
        // still require the previous password.
        let previous = dial.server.with_accepted_credentials();
        let mut logins: Vec<_> = dial
            .server
            .user_and_password()
            .into_iter()
            .chain(previous.user_and_password())
            .collect();
        logins.dedup();
        for (user, password) in &logins {
            hello.extend(wire::login_packet(user, password));
        }
        open.send(&hello)
            .map_err(|error| error::login_failure(dial.server, &error, false))?;

        let unanswered = |error| error::login_failure(dial.server, &error, true);
        let welcome = open.read_welcome().map_err(unanswered)?;
        if welcome.timeout > 0 {
            for _ in &logins {
                let reply = open.read_reply().map_err(unanswered)?;
                error::check_code(dial.server, root, reply.code)?;
            }
        }

        open.stream.set_logged_in();
        Ok((open, welcome))
    }

    /// Sends requests on the existing connection, and returns an answer to each. An error code in
    /// an answer only means that a node was not as expected.
    pub(super) fn send(
        &mut self,
        dialer: &mut Dialer,
        root: &str,
        requests: &[Op],
    ) -> Result<Vec<OpResult>> {
        let Some(mut open) = self.open.take() else {
            return Err(net::connection_lost(
                &dialer.server,
                &io::ErrorKind::NotConnected.into(),
            ));
        };

        open.stream.set_deadline(dialer.deadline());
        let has_login = dialer.server.user_and_password().is_some();
        let replies = open
            .exchange(requests, has_login)
            .map_err(|error| dialer.leave_broken_host(&error))?;

        for reply in &replies {
            if let Err(error) = error::check_code(&dialer.server, root, reply.code) {
                match reply.code {
                    SESSION_EXPIRED => self.forget(),
                    SESSION_MOVED => {}
                    _ if error.is_retryable() => dialer.move_to_next_host(),
                    _ => self.open = Some(open),
                }
                return Err(error);
            }
        }

        self.open = Some(open);
        Ok(replies)
    }

    /// Sleeps until a watch fires, or for `limit`.
    pub(super) fn sleep(&mut self, dialer: &mut Dialer, limit: Duration) -> Result<()> {
        let end = clock::now() + limit;
        let heartbeat = self.granted_timeout() / 3;
        if let Some(mut open) = self.open.take() {
            let slept = dialer.sleep(&mut open, |open| open.sleep(end, heartbeat))?;
            if slept.is_some() {
                self.open = Some(open);
            }
        }
        Ok(())
    }
}

impl Drop for ZkSession {
    /// Closes the session, unless it owns a lease: that has to run its full time, even if no
    /// process renews it.
    fn drop(&mut self) {
        if self.lease.is_none()
            && let Some(open) = &mut self.open
        {
            open.stream.set_deadline(clock::now() + CLOSE_TIMEOUT);
            // If this fails, the session expires on the server later.
            open.send(&wire::close_packet()).ok();
        }
    }
}

/// A connection, and what was read of the next packet.
struct ZkConnection {
    stream: Stream,
    /// The number of its host.
    host: usize,
    read: Vec<u8>,
    /// The number of the last request.
    last: i32,
    /// Whether a watched event has come.
    has_event: bool,
}

fn invalid_packet() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it sent an invalid response")
}

impl ZkConnection {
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

    /// Returns the next packet. A partial packet survives a timeout.
    fn read_packet(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if wire::is_too_long(&self.read) {
                return Err(Oversized::Bytes(wire::MAX_PACKET).into());
            }
            if let Some(packet) =
                wire::take_packet(&mut self.read).map_err(|()| invalid_packet())?
            {
                return Ok(packet);
            }
            self.receive()?;
        }
    }

    /// Reads the first packet, which is short. Rejects a large length at once: another service's
    /// greeting parses as the length of a long packet, whose rest would never come.
    fn read_welcome(&mut self) -> io::Result<Welcome> {
        self.receive()?;
        if self.read.iter().take(3).any(|byte| *byte != 0) {
            return Err(invalid_packet());
        }
        Welcome::read(&self.read_packet()?).ok_or_else(invalid_packet)
    }

    fn read_reply(&mut self) -> io::Result<OpResult> {
        let reply = OpResult::read(&self.read_packet()?).ok_or_else(invalid_packet)?;
        self.has_event |= reply.number == EVENT;
        Ok(reply)
    }

    /// Sends requests, and returns an answer to each.
    fn exchange(&mut self, requests: &[Op], has_login: bool) -> io::Result<Vec<OpResult>> {
        let mut packets = Vec::new();
        let mut numbers = Vec::new();
        for request in requests {
            // The negative numbers have other meanings.
            self.last = self.last.checked_add(1).unwrap_or(1);
            numbers.push(self.last);
            packets.extend(request.packet(self.last, has_login));
        }
        self.send(&packets)?;

        let mut replies = Vec::new();
        while let Some(next) = numbers.get(replies.len()) {
            match self.read_reply()? {
                // Events and heartbeats come in between.
                reply if reply.number < 0 => {}
                reply if reply.number == *next => {
                    let count = reply.element_count(&requests[replies.len()]);
                    self.stream.allowance().add_elements(count)?;
                    replies.push(reply);
                }
                _ => return Err(invalid_packet()),
            }
        }
        Ok(replies)
    }

    /// Returns after an event or a limit, and keeps the session alive.
    fn sleep(&mut self, end: Tick, heartbeat: Duration) -> io::Result<()> {
        while !self.has_event && clock::now() < end {
            self.stream.set_deadline(end.min(clock::now() + heartbeat));
            match self.read_reply() {
                Ok(_) => {}
                Err(error) if is_timeout(&error) => {
                    self.stream.set_deadline(clock::now() + heartbeat);
                    self.send(&wire::ping_packet())?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl AsMut<Stream> for ZkConnection {
    fn as_mut(&mut self) -> &mut Stream {
        &mut self.stream
    }
}
