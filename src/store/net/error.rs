//! Messages for network and TLS errors, and whether a retry may help.

use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::sync::Arc;

use rustls::{AlertDescription as Alert, CertificateError, Error, InvalidMessage, OtherError};

use super::server_address::ServerAddress;
use crate::store::StoreError::{self, Denied, Unavailable, Unreachable};
use crate::system::errors;

/// Longest quotation, in characters.
const LONGEST: usize = 300;

/// A failed attempt to connect.
pub(crate) struct Failure {
    pub(crate) error: StoreError,
    pub(crate) cause: FailureKind,
}

/// Whether another attempt may soon succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// The server has reset the connection. It may accept the next one.
    Forgotten,
    /// The server accepts no clients at the moment, usually because of a connection limit.
    Full,
    /// The server and dblock cannot agree on TLS, or it is a standby. That says nothing about a
    /// host that is down.
    Mismatch,
    Other,
}

impl FailureKind {
    pub(crate) fn of(error: &io::Error) -> Self {
        match error.kind() {
            ErrorKind::ConnectionReset => Self::Forgotten,
            _ if is_mismatch(error) => Self::Mismatch,
            _ => Self::Other,
        }
    }
}

impl Failure {
    /// Returns whether the same host may accept a later attempt.
    pub(super) fn is_passing(&self) -> bool {
        self.error.may_pass() && self.cause != FailureKind::Mismatch
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        let cause = FailureKind::Other;
        Self { error, cause }
    }
}

/// Returns a server's text as part of one line.
pub(crate) fn quote(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let mut line = words.join(" ");
    if let Some((end, _)) = line.char_indices().nth(LONGEST) {
        line.replace_range(end.., "...");
    }
    line
}

/// The advice after a connection has timed out. A database that sleeps when idle needs it.
const SLOW: &str = "; if it is slow to wake up, raise --connect-timeout";

/// A read from a socket that times out returns EAGAIN (socket(7), SO_RCVTIMEO).
pub(crate) fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}

/// Returns the error for a connection that broke during an exchange.
pub(crate) fn lost(server: &impl Display, error: &io::Error) -> StoreError {
    Unavailable(if is_timeout(error) {
        format!("no answer from {server} in time")
    } else {
        format!("lost the connection to {server}: {}", describe(error))
    })
}

/// Returns the error for a connection that broke during the login.
pub(crate) fn at_login(server: &impl Display, error: &io::Error) -> StoreError {
    let why = describe(error);
    let tls = format!("cannot use TLS with {server}: {why}");
    match explain(error) {
        Some(TlsFault::Passing(_)) if !is_mismatch(error) => Unreachable(tls),
        Some(_) => Denied(tls),
        None if is_timeout(error) || is_hang_up(error) => Unreachable(format!(
            "cannot reach {server}: {why}; if it is running, check the port, and whether that port \
             uses TLS{}",
            if is_timeout(error) { SLOW } else { "" }
        )),
        None => Unreachable(format!("cannot reach {server}: {why}")),
    }
}

/// Returns the error for a connection that could not be made.
pub(super) fn at_connect(address: &ServerAddress, error: &io::Error) -> StoreError {
    use ErrorKind::{InvalidFilename, NotADirectory, NotFound, PermissionDenied};
    let why = match (address, error.kind()) {
        (ServerAddress::Socket(_), PermissionDenied | NotADirectory | InvalidFilename) => {
            return Denied(format!("cannot reach {address}: {}", describe(error)));
        }
        // A server removes its socket while it restarts.
        (ServerAddress::Socket(_), NotFound) => {
            "there is no such socket; check the path, and that the server is running"
        }
        (_, PermissionDenied) => {
            "this host forbids the connection; check its firewall and security policy"
        }
        _ if is_timeout(error) => &(describe(error) + SLOW),
        _ => &describe(error),
    };
    Unreachable(format!("cannot reach {address}: {why}"))
}

/// Returns the error for a name that does not resolve. That may be temporary: a container's
/// name disappears while it restarts.
pub(super) fn at_look_up(name: &str, error: &io::Error) -> StoreError {
    let why = match error.raw_os_error() {
        Some(_) => errors::describe(error),
        None if is_timeout(error) => "no answer in time; check the name servers".to_owned(),
        None => "no address was found; check the name and the name servers".to_owned(),
    };
    Unreachable(format!("cannot look up the host {name}: {why}"))
}

fn is_hang_up(error: &io::Error) -> bool {
    use ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof, WriteZero};
    matches!(
        error.kind(),
        UnexpectedEof | ConnectionReset | ConnectionAborted | BrokenPipe | WriteZero
    )
}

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

/// Why TLS failed.
#[derive(Debug)]
pub(crate) enum TlsFault {
    /// A retry will fail too, until somebody changes something.
    Lasting(String),
    /// A retry may succeed.
    Passing(String),
}

fn tls_error(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// Returns whether the peer speaks no TLS, or none that suits dblock. At the start of a
/// connection, a retry does not help.
fn is_mismatch(error: &io::Error) -> bool {
    match tls_error(error) {
        Some(Error::AlertReceived(Alert::HandshakeFailure | Alert::InsufficientSecurity)) => true,
        other => other == Some(&InvalidMessage::InvalidContentType.into()),
    }
}

/// Returns why TLS failed and what to do, if it caused a stream's error.
pub(crate) fn explain(error: &io::Error) -> Option<TlsFault> {
    let lasting = |why: &str| TlsFault::Lasting(why.to_owned());
    let passing = |why: &str| TlsFault::Passing(why.to_owned());
    let rejects =
        |why| TlsFault::Lasting(format!("it rejects the client certificate (ssl-cert){why}"));
    Some(match tls_error(error)? {
        Error::InvalidCertificate(why) => {
            lasting(&format!("its certificate {}", certificate_problem(why)))
        }
        Error::AlertReceived(Alert::ProtocolVersion) | Error::PeerIncompatible(_) => {
            lasting("it offers no TLS version that dblock supports (1.2 or newer)")
        }
        Error::AlertReceived(alert) => match alert {
            Alert::CertificateRequired => {
                lasting("it requires a client certificate; set ssl-cert and ssl-key")
            }
            Alert::UnknownCA => rejects("; use one from an authority that the server trusts"),
            Alert::CertificateExpired | Alert::CertificateRevoked => {
                rejects(", which is no longer valid; get a new one")
            }
            Alert::BadCertificate | Alert::CertificateUnknown | Alert::UnsupportedCertificate => {
                rejects(", or the lack of one; set ssl-cert and ssl-key to one that it trusts")
            }
            Alert::HandshakeFailure | Alert::InsufficientSecurity => passing(
                "it refuses the handshake; set ssl-cert and ssl-key if it requires a client \
                 certificate, or let it offer ECDHE with AES-GCM",
            ),
            other => passing(&format!(
                "it aborted with TLS alert {}; see the server's log",
                u8::from(*other)
            )),
        },
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            passing("its answer is not TLS; check the port, and that the server has TLS on it")
        }
        Error::FailedToGetRandomBytes => {
            lasting("this host provides no random numbers; allow the system call getrandom")
        }
        _ => passing("its TLS messages are invalid; check the server and any proxy in between"),
    })
}

/// What dblock itself has found wrong with a certificate. The text follows "its certificate".
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Rejection(String);

pub(super) fn rejection(text: String) -> Error {
    CertificateError::Other(OtherError(Arc::new(Rejection(text)))).into()
}

/// Returns what is wrong with the server's certificate, and what to do.
fn certificate_problem(why: &CertificateError) -> String {
    use CertificateError as Wrong;
    // The library does not export the type of some reasons.
    let is = |name| format!("{why:?}").contains(name);
    let replace = |what| format!("{what}; give the server a new certificate");
    match why {
        Wrong::Other(OtherError(own)) if own.is::<Rejection>() => return own.to_string(),
        // The latter if another authority has the same name, such as that of another MySQL.
        Wrong::UnknownIssuer | Wrong::BadSignature => {
            "comes from an unknown authority; set ssl-ca to the certificate of that authority, or \
             to the server's own if it is self-signed"
        }
        Wrong::ApplicationVerificationFailure => {
            "is self-signed, and it did not prove that it knows the password; use an account with \
             mysql_native_password or ed25519, or set ssl-ca"
        }
        Wrong::Expired | Wrong::ExpiredContext { .. } => {
            "has expired (or this host's clock is wrong)"
        }
        Wrong::NotValidYet | Wrong::NotValidYetContext { .. } => {
            "is not valid yet (or this host's clock is wrong)"
        }
        Wrong::NotValidForNameContext {
            expected,
            presented,
        } => return wrong_name(&expected.to_str(), presented),
        Wrong::NotValidForName => "is for another host",
        Wrong::InvalidPurpose | Wrong::InvalidPurposeContext { .. } => {
            "is not a server certificate"
        }
        _ if is("CaUsedAsEndEntity") => return replace("belongs to an authority (CA:TRUE)"),
        _ if is("EndEntityUsedAsCa") => return replace("has an issuer that is no authority"),
        _ if is("SignatureAlgorithm") => return replace("has an unsupported kind of signature"),
        _ if is("CriticalExtension") => return replace("has an unknown critical extension"),
        _ if is("Constraint") => return replace("is not one that its authority may issue"),
        _ => return replace("cannot be verified"),
    }
    .to_owned()
}

fn wrong_name(host: &str, presented: &[String]) -> String {
    let names = quote(&presented.join(", "));
    let problem = match presented {
        [] => format!(
            "has no subjectAltName to compare with {host}; give the server a new certificate"
        ),
        _ => format!("is for {names}, not for {host}; connect by a name in it"),
    };
    format!("{problem}, or set ssl-mode=verify-ca")
}

#[cfg(test)]
mod tests {
    use nix::errno::Errno;
    use rustls::AlertDescription;

    use super::*;

    #[test]
    fn errors_give_advice_and_are_classified() {
        let socket =
            |number: Errno| at_connect(&ServerAddress::Socket("/s".into()), &number.into());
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

    #[test]
    fn a_quotation_is_one_short_line() {
        assert_eq!(quote(" UPDATE t\r\n\tSET\x1b a\n"), "UPDATE t SET a");
        assert_eq!(quote(&"ä".repeat(999)), "ä".repeat(LONGEST) + "...");
    }
}
