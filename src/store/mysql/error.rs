//! Turns the errors of the server and the driver into messages.

use std::error::Error as _;
use std::io::{self, ErrorKind};

use mysql::{DriverError, Error, MySqlError};

use super::codes::{self, ErrorClass};
use super::session::PRESET_CLOCK;
use crate::problem::{Cause, problem};
use crate::store::StoreError::{
    self, Denied, ReadOnly, Schema, Transient, Unavailable, Unreachable,
};
use crate::store::net::{self, ConnectFailure, FailureKind, Server, ServerAddress, is_timeout};
use crate::store::quotation::quote;
use crate::store::tls::{self, TlsFault};

const ACCESS_DENIED: u16 = 1045;

/// The plugin that sends the password as it is, for tokens, PAM and LDAP.
pub(super) const CLEAR_TEXT: &str = "mysql_clear_password";

/// Returns the error if it is the server's own.
pub(super) fn as_server_error(error: &Error) -> Option<&MySqlError> {
    match error {
        Error::MySqlError(sent) => Some(sent),
        _ => None,
    }
}

/// Returns why the connection was lost. Other I/O errors are packets that cannot be parsed.
fn stream_error(error: &Error) -> Option<&io::Error> {
    match error {
        Error::CodecError(codec) => codec.source()?.downcast_ref(),
        _ => None,
    }
}

/// Where the next packet goes after an error.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recovery {
    SameConnection,
    /// The next answer on this connection might belong to an earlier statement.
    NewConnection,
    /// This host refuses to work, or is silent.
    NextHost,
    /// The connection still works, but another host may not be blocked.
    NextHostIfAny,
}

pub(super) fn recovery_for(error: &Error) -> Recovery {
    match as_server_error(error).map(|sent| codes::look_up(sent.code, &sent.message).0) {
        Some(ErrorClass::Again | ErrorClass::Denied | ErrorClass::Schema) => {
            Recovery::SameConnection
        }
        Some(ErrorClass::Held) => Recovery::NextHostIfAny,
        Some(ErrorClass::Unknown | ErrorClass::ReadOnly) => Recovery::NextHost,
        None if stream_error(error).is_some_and(is_timeout) => Recovery::NextHost,
        None => Recovery::NewConnection,
    }
}

pub(super) fn classify(error: &Error, server: &Server) -> StoreError {
    if let Some(sent) = as_server_error(error) {
        return classify_server_error(sent, server);
    }
    let Some(cause) = stream_error(error) else {
        return Unavailable(problem!(
            "{server} sent an invalid response",
            "check any proxy in front of it"
        ));
    };

    let why = match cause.kind() {
        _ if is_timeout(cause) || net::Oversized::find(cause).is_some() => {
            return net::connection_lost(server, cause);
        }
        ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe | ErrorKind::Other => {
            "connection closed \
            unexpectedly"
        }
        ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted => "connection reset by peer",
        ErrorKind::InvalidData => "TLS failed",
        _ => "the network failed",
    };
    Unavailable(problem!(
        "lost the connection to {server}: {why}",
        "check the server and the network"
    ))
}

fn classify_server_error(sent: &MySqlError, server: &Server) -> StoreError {
    let (meaning, advice) = codes::look_up(sent.code, &sent.message);
    let text = format!("{} ({})", quote(&sent.message), sent.code);
    let explained = |what: String| problem!("{what}: {text}").advise(advice.clone());
    let says = |what| explained(format!("{server} {what}"));
    let tables = |what| explained(format!("the tables {what}"));

    match (meaning, sent.code) {
        (ErrorClass::Again | ErrorClass::Held, _) => Transient(says("reports a temporary error")),
        (ErrorClass::Unknown, _) => Unavailable(says("failed")),
        (ErrorClass::ReadOnly, _) => ReadOnly(says("is read-only")),
        (ErrorClass::Denied, _) if text.contains(PRESET_CLOCK) => Denied(problem!(
            "{server} is a Galera node, and something (such as init_connect or a proxy) overrides \
             the time in each session",
            "remove that override, because dblock cannot undo it on Galera"
        )),
        // Only a view needs this privilege.
        (ErrorClass::Denied, _) if text.contains("SHOW VIEW") => Schema(problem!(
            "dblock_lock on {server} is a view, but must be a table: {text}"
        )),
        // `login_failure` adds the advice.
        (_, ACCESS_DENIED) if server.password.is_some() => {
            Denied(problem!("{server} refused the login: {text}"))
        }
        (ErrorClass::Denied, _) => Denied(says("refused the request")),
        (ErrorClass::Schema, 1146) => {
            Schema(tables(format!("are missing on {server}")).caused_by(Cause::MissingTables))
        }
        (ErrorClass::Schema, 1054) => {
            Schema(tables(format!("on {server} are from an earlier version")))
        }
        (ErrorClass::Schema, _) => {
            Schema(tables(format!("on {server} do not match dblock's schema")))
        }
    }
}

/// Explains a failed login. Whatever the error is, no statement was sent.
pub(super) fn login_failure(error: &Error, server: &Server, encrypted: bool) -> ConnectFailure {
    let code = as_server_error(error).map(|sent| sent.code);
    let cause = match code {
        // ER_CON_COUNT_ERROR, ER_TOO_MANY_USER_CONNECTIONS, ER_USER_LIMIT_REACHED
        Some(1040 | 1203 | 1226) => FailureKind::Full,
        _ => stream_error(error).map_or(FailureKind::Other, FailureKind::from_io_error),
    };

    let error = match handshake_error(error, server).unwrap_or_else(|| classify(error, server)) {
        Unavailable(text) => Unreachable(text),
        Denied(text) if code == Some(ACCESS_DENIED) => match password_advice(server, encrypted) {
            Some(advice) => Denied(text.advise(advice)),
            None => Denied(text),
        },
        other => other,
    };
    ConnectFailure { error, cause }
}

/// Explains why no greeting has come. MySQL speaks first, whereas other servers wait for the client.
pub(super) fn greeting_failure(error: &Error, server: &Server) -> ConnectFailure {
    let mut failure = login_failure(error, server, false);
    if stream_error(error).is_some_and(is_timeout)
        && let ServerAddress::Hosts(_) = server.address
        && let Unreachable(text) = &mut failure.error
    {
        *text = text
            .clone()
            .advise("if the server is running, check the port");
    }
    failure
}

/// Explains errors whose meaning is clear only during a login. On an established connection, they
/// do not show what the server has executed.
fn handshake_error(error: &Error, server: &Server) -> Option<StoreError> {
    use DriverError::{PacketOutOfSync, Protocol41NotSet, UnexpectedPacket};
    // Such as the X Protocol on port 33060.
    let foreign = Unreachable(problem!(
        "the service at {server} does not speak the classic MySQL protocol",
        "check the port, which is usually 3306"
    ));

    Some(match error {
        Error::DriverError(PacketOutOfSync | Protocol41NotSet | UnexpectedPacket) => foreign,
        Error::IoError(_) => foreign,
        Error::CodecError(codec) if codec.source().is_none() => foreign,
        Error::DriverError(DriverError::TlsNotSupported) => Denied(problem!(
            "{server} offers no TLS, but ssl-mode requires it",
            "no password was sent"
        )),
        Error::DriverError(DriverError::CleartextPluginDisabled) => Denied(problem!(
            "{server} asks for the password in plain text, but dblock does not send it \
             unencrypted: use TLS (ssl-mode=required), or set server-public-key-path to a copy of \
             the server's public key"
        )),
        Error::DriverError(DriverError::UnknownAuthPlugin(plugin)) if plugin == CLEAR_TEXT => {
            Denied(problem!(
                "{server} asks for the password in clear text ({CLEAR_TEXT}), but dblock only \
                 allows this over a Unix socket or with a verified server certificate: set ssl-ca"
            ))
        }
        // To hide whether an account exists, MySQL names a plugin even for an unknown account.
        Error::DriverError(DriverError::UnknownAuthPlugin(plugin)) => {
            let account = match &server.user {
                Some(name) => format!(" '{name}'"),
                None => String::new(),
            };
            let plugin = quote(plugin);
            Denied(problem!(
                "cannot log in to {server}: the account{account} does not exist, or uses the \
                 authentication plugin '{plugin}', which dblock does not support",
                "it supports caching_sha2_password, mysql_native_password, client_ed25519, parsec \
                 and {CLEAR_TEXT}"
            ))
        }
        _ => match tls::explain(stream_error(error)?)? {
            TlsFault::Permanent(why) | TlsFault::ClientCertificate(why) => {
                Denied(why.prefixed(format!("cannot use TLS with {server}: ")))
            }
            TlsFault::Temporary(why) => {
                Unreachable(why.prefixed(format!("cannot use TLS with {server}: ")))
            }
        },
    })
}

/// Returns advice after "access denied". The server sends that error for a wrong password, for an
/// account of another host, and for an unmet requirement of the account, such as TLS.
fn password_advice(server: &Server, encrypted: bool) -> Option<String> {
    const USUAL_CAUSES: &str = "check that the password is correct and that the account exists \
        for this host";

    if let Some(oddity) = server.password.as_ref()?.describe_oddity() {
        return Some(format!("the given password {oddity}"));
    }

    let requirement = match server.address {
        ServerAddress::Hosts(_) if !encrypted => "TLS (ssl-mode)",
        ServerAddress::Socket(_) if !encrypted => "TLS (ssl-mode=required)",
        _ if !server.tls.has_identity() => "a client certificate (ssl-cert, ssl-key)",
        _ => return Some(USUAL_CAUSES.to_owned()),
    };
    Some(format!(
        "{USUAL_CAUSES}; if both are true, the account may require {requirement}"
    ))
}
