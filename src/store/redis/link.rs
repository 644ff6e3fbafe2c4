//! A connection that reconnects by itself. All commands go through it.

use std::fmt;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::slice;
use std::time::Duration;

use redis::{Cmd, Parser, Value, cmd};

use super::endpoint::Server;
use super::{fault, health};
use crate::store::net::{self, Cause, Failure, Opener, Operation, Peer, Stream};
use crate::store::{Limits, StoreError};

/// A server, and the connection to it if there is one.
pub(super) struct Link {
    pub(super) server: Server,
    pub(super) operation: Operation,
    open: Option<Stream>,
    /// The number of the host in use, or of the one to try first.
    host: usize,
    /// The `run_id` of the server at the last login.
    pub(super) process: Option<String>,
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
            host: 0,
            process: None,
        }
    }

    /// Gives up a host that has failed. Trying it first again would use up a lease's time.
    pub(super) fn leave(&mut self, error: StoreError) -> StoreError {
        (self.open, self.host) = (None, self.host + 1);
        error
    }

    /// Sends commands, and returns an answer to each.
    pub(super) fn exchange(&mut self, commands: &[Cmd]) -> Result<Vec<Value>, StoreError> {
        let mut stream = self.stream()?;
        let answers = exchange(&mut stream, commands);
        let answers = answers.map_err(|error| self.leave(net::lost(&self.server, &error)))?;
        for (place, answer) in answers.iter().enumerate() {
            if let Value::ServerError(error) = answer {
                let error = fault::refused(&self.server, error);
                // A server that became a replica stays one for a while.
                if !matches!(error, StoreError::ReadOnly(_)) {
                    self.open = Some(stream);
                }
                return Err(match place {
                    0 => error,
                    // The first command has done its work.
                    _ => StoreError::Unavailable(error.to_string()),
                });
            }
        }
        self.open = Some(stream);
        Ok(answers)
    }

    /// Sends a command that the server answers when something happens, or after `limit`.
    pub(super) fn sleep(&mut self, command: &Cmd, limit: Duration) -> Result<(), StoreError> {
        let mut stream = self.stream()?;
        stream.set_deadline(self.operation.deadline() + limit);
        if !self.operation.sleeper().begin(&stream) {
            return Ok(());
        }
        let slept = exchange(&mut stream, slice::from_ref(command));
        match (self.operation.sleeper().end(), slept) {
            (true, _) => Ok(()),
            (false, Ok(_)) => {
                self.open = Some(stream);
                Ok(())
            }
            (false, Err(error)) => Err(self.leave(net::lost(&self.server, &error))),
        }
    }

    /// Returns the connection, or a new one. A server closes those that are idle for long.
    fn stream(&mut self) -> Result<Stream, StoreError> {
        let open = self.open.take().filter(|open| !open.is_closed());
        let mut stream = match open {
            Some(open) => open,
            None => {
                let Server { site, tls, .. } = &self.server;
                let log_in = |open: &Opener<'_>, peer: &Peer, host| {
                    Ok((log_in(&self.server, open, peer)?, host))
                };
                let ((stream, process), host) =
                    self.operation.connect(site, tls, self.host, log_in)?;
                (self.host, self.process) = (host, process);
                stream
            }
        };
        stream.set_deadline(self.operation.deadline());
        Ok(stream)
    }
}

fn exchange(stream: &mut Stream, commands: &[Cmd]) -> io::Result<Vec<Value>> {
    let packed: Vec<u8> = commands.iter().flat_map(Cmd::get_packed_command).collect();
    stream.write_all(&packed)?;
    stream.flush()?;
    // The parser would hide the cause of an error, such as a refused certificate.
    let mut stream = BufReader::new(stream);
    stream.fill_buf()?;
    // The parser may read ahead, so that one has to read all answers.
    let mut parser = Parser::new();
    let answers = commands.iter().map(|_| parser.parse_value(&mut stream));
    let answers: Result<_, redis::RedisError> = answers.collect();
    answers.map_err(|error| match (error.is_timeout(), error.is_io_error()) {
        (true, _) => ErrorKind::TimedOut.into(),
        (_, true) => io::Error::new(ErrorKind::UnexpectedEof, "the server has closed it"),
        _ => io::Error::new(ErrorKind::InvalidData, "the answer is not that of a Redis"),
    })
}

/// Connects to a peer, and refuses one that cannot keep locks. Also returns its `run_id`.
fn log_in(
    server: &Server,
    open: &Opener<'_>,
    peer: &Peer,
) -> Result<(Stream, Option<String>), Failure> {
    let mut stream = open()?;
    let failed = |error| Failure {
        cause: match error {
            StoreError::Transient(_) => Cause::Full,
            _ => Cause::Other,
        },
        error,
    };
    let answers = exchange(&mut stream, &login(server));
    let answers = answers.map_err(|error| failed(fault::unanswered(server, &error)))?;
    let info = match answers.last() {
        Some(Value::BulkString(info)) => String::from_utf8_lossy(info),
        _ => "".into(),
    };
    // First, because a Sentinel also refuses the password and the database.
    health::admit(server, peer, &info).map_err(failed)?;
    // A server that answers INFO needs no password, whatever it says of a name taken for one.
    let is_name = server.user.is_some() && server.password.is_none() && !info.is_empty();
    for answer in answers.iter().skip(is_name.into()) {
        if let Value::ServerError(error) = answer {
            return Err(failed(fault::at_login(server, error)));
        }
    }
    stream.set_logged_in();
    Ok((stream, health::entry(&info, "run_id").map(str::to_owned)))
}

/// Returns the commands that log in. The last one asks what kind of server it is.
fn login(server: &Server) -> Vec<Cmd> {
    let mut commands = Vec::new();
    if let Some(password) = &server.password {
        commands.push(cmd("AUTH").arg(&server.user).arg(password.reveal()).clone());
    } else if let Some(word) = &server.user {
        // redis-cli takes a single word before the `@` for the password.
        commands.push(cmd("AUTH").arg(word).clone());
    }
    if server.database != 0 {
        commands.push(cmd("SELECT").arg(server.database).clone());
    }
    commands.push(cmd("INFO"));
    commands
}
