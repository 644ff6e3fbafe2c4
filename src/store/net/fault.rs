//! The errors of broken connections.

use std::fmt::Display;
use std::io::{self, ErrorKind};

use super::place::Site;
use super::stream::is_timeout;
use super::tls::{TlsFault, explain, is_mismatch};
use crate::store::StoreError;
use crate::system::errors;

/// Returns the error for a connection that broke during an exchange.
pub(in crate::store) fn lost(server: &impl Display, error: &io::Error) -> StoreError {
    StoreError::Unavailable(match is_timeout(error) {
        true => format!("no answer from {server} in time"),
        false => format!("lost the connection to {server}: {}", describe(error)),
    })
}

/// Returns the error for a connection that broke during the login.
pub(in crate::store) fn at_login(server: &impl Display, error: &io::Error) -> StoreError {
    match explain(error) {
        Some(TlsFault::Lasting(why)) => {
            StoreError::Denied(format!("cannot use TLS with {server}: {why}"))
        }
        Some(TlsFault::Passing(why)) if is_mismatch(error) => {
            StoreError::Denied(format!("cannot use TLS with {server}: {why}"))
        }
        Some(TlsFault::Passing(why)) => {
            StoreError::Unreachable(format!("cannot use TLS with {server}: {why}"))
        }
        None if is_timeout(error) || is_hang_up(error) => StoreError::Unreachable(format!(
            "cannot reach {server}: {}; if it is running, check the port, and whether that port \
             uses TLS",
            describe(error)
        )),
        None => StoreError::Unreachable(format!("cannot reach {server}: {}", describe(error))),
    }
}

/// Returns the error for a connection that could not be made.
pub(super) fn at_connect(site: &Site, error: &io::Error) -> StoreError {
    use ErrorKind::{InvalidFilename, NotADirectory, NotFound, PermissionDenied};
    let text = |why: &str| format!("cannot reach {site}: {why}");
    match (site, error.kind()) {
        (Site::Socket(_), PermissionDenied | NotADirectory | InvalidFilename) => {
            StoreError::Denied(text(&describe(error)))
        }
        // A server removes its socket while it restarts.
        (Site::Socket(_), NotFound) => StoreError::Unreachable(text(
            "there is no such socket; check the path, and that the server is running",
        )),
        (_, PermissionDenied) => StoreError::Unreachable(text(
            "this host forbids the connection; check its firewall and security policy",
        )),
        _ => StoreError::Unreachable(text(&describe(error))),
    }
}

/// Returns the error for a name without an address. It may pass: the name of a container
/// is gone while that restarts.
pub(super) fn at_look_up(name: &str, error: &io::Error) -> StoreError {
    let why = match error.raw_os_error() {
        Some(_) => errors::describe(error),
        None if is_timeout(error) => "no answer in time; check the name servers".to_owned(),
        None => "no address was found; check the name and the name servers".to_owned(),
    };
    StoreError::Unreachable(format!("cannot look up the host {name}: {why}"))
}

fn is_hang_up(error: &io::Error) -> bool {
    use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof, WriteZero};
    matches!(
        error.kind(),
        UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe | WriteZero
    )
}

/// Returns the error of a stream in words for people.
fn describe(error: &io::Error) -> String {
    if let Some(TlsFault::Lasting(why) | TlsFault::Passing(why)) = explain(error) {
        return why;
    }
    match error.kind() {
        _ if is_timeout(error) => "no answer in time",
        _ if is_hang_up(error) => "it hung up",
        ErrorKind::ConnectionRefused => {
            "connection refused; check the address, and that the server is running"
        }
        ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable | ErrorKind::NetworkDown => {
            "there is no route to it; check the address and the network"
        }
        _ => return errors::describe(error),
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use rustls::{AlertDescription, Error, InvalidMessage};

    use super::*;

    #[test]
    fn errors_say_what_to_do_and_whether_they_last() {
        let socket = |number: Errno| at_connect(&Site::Socket("/s".into()), &number.into());
        let tls = |error: Error| at_login(&"h", &io::Error::new(ErrorKind::InvalidData, error));
        let alert = |alert| tls(Error::AlertReceived(alert));
        for (error, may_pass, words) in [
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
            (at_login(&"h", &Errno::ECONNRESET.into()), true, "uses TLS"),
        ] {
            assert_eq!(error.may_pass(), may_pass, "{error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
