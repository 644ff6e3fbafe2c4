//! Commands on a connection, and the login.

use std::io::{self, BufReader, Write as _};

use redis::{Cmd, Value, cmd};

use super::health::{self, RedisOptions};
use super::{answer, error};
use crate::store::StoreError;
use crate::store::net::{ConnectFailure, Dial, FailureKind, Server, Stream};

/// Sends commands, and returns an answer to each.
pub(super) fn exchange(stream: &mut Stream, commands: &[Cmd]) -> io::Result<Vec<Value>> {
    let mut packed = Vec::new();
    for command in commands {
        command.write_packed_command(&mut packed);
    }
    stream.write_all(&packed)?;
    stream.flush()?;

    let mut input = BufReader::new(stream);
    commands.iter().map(|_| answer::read(&mut input)).collect()
}

/// Connects to a peer, and refuses one that cannot keep locks. Also returns its `INFO`.
pub(super) fn log_in(
    dial: &Dial<'_>,
    options: RedisOptions,
) -> Result<(Stream, String), ConnectFailure> {
    let server = dial.server;
    let mut stream = dial.open()?;
    let answers = exchange(&mut stream, &login_commands(server, options))
        .map_err(|error| login_failure(error::unanswered_login_error(server, &error)))?;
    let info = match answers.last() {
        Some(Value::BulkString(info)) => String::from_utf8_lossy(info),
        _ => "".into(),
    };

    // Check `INFO` before the other answers, because a Sentinel also refuses `AUTH` and `SELECT`.
    health::check_can_keep_locks(dial, &info).map_err(|error| match error {
        StoreError::Unreachable(_) if health::is_replica(&info) => ConnectFailure {
            error,
            cause: FailureKind::Replica,
        },
        error => login_failure(error),
    })?;

    // A user name without a password was sent as the password. Ignore its rejection if the server
    // has answered `INFO`, because such a server needs no password.
    let ignores_auth = server.user.is_some() && server.password.is_none() && !info.is_empty();
    for answer in answers.iter().skip(usize::from(ignores_auth)) {
        if let Value::ServerError(error) = answer {
            return Err(login_failure(error::login_error(server, error)));
        }
    }

    stream.set_logged_in();
    Ok((stream, info.into_owned()))
}

/// Returns `AUTH` and `SELECT` if they are needed, and then `INFO`.
fn login_commands(server: &Server, options: RedisOptions) -> Vec<Cmd> {
    let mut commands = Vec::new();
    if server.user.is_some() || server.password.is_some() {
        // As with redis-cli, a single word before the `@` serves as the password.
        commands.push(cmd("AUTH").arg(&server.user).arg(server.password()).clone());
    }
    if options.database != 0 {
        commands.push(cmd("SELECT").arg(options.database).clone());
    }
    commands.push(cmd("INFO"));
    commands
}

fn login_failure(error: StoreError) -> ConnectFailure {
    let cause = match error {
        StoreError::Transient(_) => FailureKind::Full,
        _ => FailureKind::Other,
    };
    ConnectFailure { error, cause }
}
