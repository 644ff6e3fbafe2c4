//! Messages for failed connections, and whether a retry may help.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io::{self, ErrorKind};

use super::allowance::Oversized;
use super::server::Server;
use super::server_address::ServerAddress;
use crate::problem::{Advice, Problem, problem};
use crate::store::StoreError::{self, Denied, Unavailable, Unreachable};
use crate::store::tls::{TlsFault, explain, is_protocol_mismatch};
use crate::system::errors;

/// A failed attempt to connect.
pub(crate) struct ConnectFailure {
    pub(crate) error: StoreError,
    pub(crate) cause: FailureKind,
}

/// Whether another attempt may soon succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// The server has reset the connection. It may accept the next one.
    ConnectionReset,
    /// The server accepts no clients at the moment, usually because of a connection limit.
    Full,
    /// The server and dblock cannot agree on TLS. That says nothing about a host that is down.
    Mismatch,
    /// The server answers, but is a replica. That says nothing about the other hosts either.
    Replica,
    Other,
}

impl FailureKind {
    pub(crate) fn from_io_error(error: &io::Error) -> Self {
        match error.kind() {
            ErrorKind::ConnectionReset => Self::ConnectionReset,
            _ if is_protocol_mismatch(error) => Self::Mismatch,
            _ => Self::Other,
        }
    }
}

impl ConnectFailure {
    /// Returns whether the same host may accept a later attempt.
    pub(super) fn is_retryable(&self) -> bool {
        self.error.is_retryable() && self.cause != FailureKind::Mismatch
    }
}

impl From<StoreError> for ConnectFailure {
    fn from(error: StoreError) -> Self {
        Self {
            error,
            cause: FailureKind::Other,
        }
    }
}

/// Adds the advice after a connection has timed out. A database that sleeps when idle needs it.
fn with_advice_if_slow(text: Problem, error: &io::Error) -> Problem {
    if !is_timeout(error) {
        return text;
    }
    text.advise(Advice::WaitForSlowServer)
}

/// A read from a socket that times out returns EAGAIN (socket(7), SO_RCVTIMEO).
pub(crate) fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

/// Returns the error for a connection that broke during an exchange.
pub(crate) fn connection_lost(server: &impl Display, error: &io::Error) -> StoreError {
    Unavailable(if let Some(limit) = Oversized::find(error) {
        limit.message(server)
    } else if is_timeout(error) {
        problem!("no answer from {server} before the timeout")
    } else {
        describe(error).prefixed(format!("lost the connection to {server}: "))
    })
}

/// Returns the error for a connection that broke during the login.
pub(crate) fn login_error(server: &impl Display, error: &io::Error) -> StoreError {
    if let Some(limit) = Oversized::find(error) {
        return Unreachable(limit.message(server));
    }

    let why = describe(error);
    let tls = why
        .clone()
        .prefixed(format!("cannot use TLS with {server}: "));
    let unreached = why.prefixed(format!("cannot reach {server}: "));
    match explain(error) {
        Some(TlsFault::Temporary(_)) if !is_protocol_mismatch(error) => Unreachable(tls),
        Some(_) => Denied(tls),
        None if is_timeout(error) || is_hang_up(error) => {
            let text = unreached.advise(
                "if the server is running, check the port number and whether that port \
                    uses TLS",
            );
            Unreachable(with_advice_if_slow(text, error))
        }
        None => Unreachable(unreached),
    }
}

/// Returns the error for a connection that could not be made.
pub(super) fn connect_error(address: &ServerAddress, error: &io::Error) -> StoreError {
    use ErrorKind::{InvalidFilename, NotADirectory, NotFound, PermissionDenied};
    let unreached = format!("cannot reach {address}: ");
    let why = match (address, error.kind()) {
        (ServerAddress::Socket(_), PermissionDenied | NotADirectory | InvalidFilename) => {
            return Denied(describe(error).prefixed(unreached));
        }
        // A server removes its socket while it restarts.
        (ServerAddress::Socket(_), NotFound) => {
            problem!(
                "there is no such socket",
                "check that the path is correct and that the server is running"
            )
        }
        (_, PermissionDenied) => {
            problem!(
                "the connection was blocked locally",
                "check this host's firewall and security policy"
            )
        }
        _ => with_advice_if_slow(describe(error), error),
    };
    Unreachable(why.prefixed(unreached))
}

/// Says which hosts are replicas, and what is wrong with each of the others. Hosts are given by their
/// indexes in the URL.
pub(crate) fn no_primary_message(
    server: &Server,
    replicas: &BTreeSet<usize>,
    failures: &BTreeMap<usize, StoreError>,
) -> Problem {
    let name = |host: &usize| server.with_only_host(*host).to_string();
    let replicas: Vec<_> = replicas.iter().map(name).collect();
    let mut text = match &replicas[..] {
        [one] => problem!("{one} is read-only"),
        all => problem!("{} are read-only", all.join(" and ")),
    };
    if failures.is_empty() {
        text = text.advise("wait for the failover to end, or list the primary in the URL");
    }

    // The error of a login names the whole list of hosts.
    let all_hosts = server.to_string();
    for (host, error) in failures {
        let failure = error.problem().clone().renamed(&all_hosts, &name(host));
        text = text.then(", and another host failed: ").then(failure);
    }
    text
}

/// Returns the error for a name that does not resolve. That may be temporary: a container's
/// name disappears while it restarts.
pub(super) fn resolve_error(name: &str, error: &io::Error) -> StoreError {
    let why = match error.raw_os_error() {
        Some(_) => errors::describe(error),
        None if is_timeout(error) => problem!("the lookup timed out", "check your DNS servers"),
        None => problem!(
            "no address was found",
            "check the host name and your DNS servers"
        ),
    };
    Unreachable(why.prefixed(format!("cannot look up the host {name}: ")))
}

fn is_hang_up(error: &io::Error) -> bool {
    use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof, WriteZero};
    matches!(
        error.kind(),
        UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe | WriteZero
    )
}

fn describe(error: &io::Error) -> Problem {
    if let Some(
        TlsFault::Permanent(why) | TlsFault::ClientCertificate(why) | TlsFault::Temporary(why),
    ) = explain(error)
    {
        return why;
    }
    match error.kind() {
        _ if is_timeout(error) => "timed out with no answer".into(),
        _ if is_hang_up(error) => "connection closed by the remote host".into(),
        ErrorKind::ConnectionRefused => {
            problem!(
                "connection refused",
                "check that the address is correct and that the server is running"
            )
        }
        ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable | ErrorKind::NetworkDown => {
            problem!("no route to host", "check the address and the network")
        }
        _ => errors::describe(error),
    }
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use rustls::{AlertDescription, Error, InvalidMessage};

    use super::*;

    #[test]
    fn errors_give_advice_and_are_classified() {
        let socket =
            |number: Errno| connect_error(&ServerAddress::Socket("/s".into()), &number.into());
        let tls = |error: Error| login_error(&"h", &io::Error::new(ErrorKind::InvalidData, error));
        let alert = |alert| tls(Error::AlertReceived(alert));
        for (error, is_retryable, words) in [
            (socket(Errno::ENOENT), true, "server is running"),
            (socket(Errno::ECONNREFUSED), true, "server is running"),
            (socket(Errno::EACCES), false, "give this user access"),
            (socket(Errno::ENAMETOOLONG), false, "shorter"),
            (
                tls(InvalidMessage::InvalidContentType.into()),
                false,
                "check the port",
            ),
            (alert(AlertDescription::HandshakeFailure), false, "ssl-cert"),
            (
                alert(AlertDescription::CertificateRequired),
                false,
                "ssl-key",
            ),
            (alert(AlertDescription::InternalError), true, "log"),
            (
                login_error(&"h", &Errno::ECONNRESET.into()),
                true,
                "uses TLS",
            ),
        ] {
            assert_eq!(error.is_retryable(), is_retryable, "{error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
