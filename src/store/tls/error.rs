//! Messages for TLS errors, and whether a retry may help.

use std::io;
use std::sync::Arc;

use rustls::{AlertDescription as Alert, CertificateError, Error, InvalidMessage, OtherError};

use crate::problem::{Problem, problem};
use crate::store::quotation::quote;

/// Why TLS failed.
#[derive(Debug)]
pub(crate) enum TlsFault {
    /// A retry will fail too, until somebody changes something.
    Permanent(Problem),
    /// Like `Permanent`: the server wants a client certificate, or another one.
    ClientCertificate(Problem),
    /// A retry may succeed.
    Temporary(Problem),
}

fn tls_error(error: &io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}

/// Returns whether the peer speaks no TLS, or none that suits dblock. At the start of a
/// connection, a retry does not help.
pub(crate) fn is_protocol_mismatch(error: &io::Error) -> bool {
    matches!(
        tls_error(error),
        Some(
            Error::AlertReceived(Alert::HandshakeFailure | Alert::InsufficientSecurity)
                | Error::InvalidMessage(InvalidMessage::InvalidContentType)
        )
    )
}

/// Returns why TLS failed and what to do, if it caused a stream's error.
pub(crate) fn explain(error: &io::Error) -> Option<TlsFault> {
    Some(match tls_error(error)? {
        Error::InvalidCertificate(why) => {
            TlsFault::Permanent(certificate_problem(why).prefixed("its certificate "))
        }
        Error::AlertReceived(Alert::ProtocolVersion) | Error::PeerIncompatible(_) => {
            TlsFault::Permanent(
                "it offers no TLS version that dblock supports (1.2 or newer)".into(),
            )
        }
        Error::AlertReceived(alert) => explain_alert(*alert),
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => TlsFault::Temporary(problem!(
            "its response is not TLS",
            "check the port, and make sure that TLS is enabled on that port"
        )),
        Error::FailedToGetRandomBytes => TlsFault::Permanent(problem!(
            "this host cannot generate random numbers",
            "allow the getrandom system call"
        )),
        _ => TlsFault::Temporary(problem!(
            "its TLS messages are invalid",
            "check the server and any proxy in between"
        )),
    })
}

fn explain_alert(alert: Alert) -> TlsFault {
    let rejected = Problem::from("the server rejected the client certificate (ssl-cert)");
    match alert {
        Alert::CertificateRequired => TlsFault::ClientCertificate(problem!(
            "it requires a client certificate",
            "set ssl-cert and ssl-key"
        )),
        Alert::UnknownCA => TlsFault::ClientCertificate(
            rejected.advise("use one issued by a CA that the server trusts"),
        ),
        Alert::CertificateExpired | Alert::CertificateRevoked => TlsFault::ClientCertificate(
            problem!("{rejected}, which is no longer valid", "get a new one"),
        ),
        Alert::BadCertificate | Alert::CertificateUnknown | Alert::UnsupportedCertificate => {
            TlsFault::ClientCertificate(problem!(
                "{rejected}, or it requires one and none was sent",
                "set ssl-cert to a certificate that the server trusts, and ssl-key to the \
                 matching private key"
            ))
        }
        Alert::HandshakeFailure | Alert::InsufficientSecurity => TlsFault::Temporary(problem!(
            "the server refused the handshake",
            "possible causes are that it requires a client certificate (set ssl-cert and \
             ssl-key), that it does not support ECDHE with AES-GCM (enable those ciphers on the \
             server), that it accepts none of the key exchange groups P-256, X25519 and P-384 \
             (enable one on the server), or that it uses a P-521 key (replace the server's key)"
        )),
        other => TlsFault::Temporary(problem!(
            "the server aborted the connection with TLS alert {}",
            "see the server's log",
            u8::from(other)
        )),
    }
}

/// Returns the error for what dblock itself has found wrong. The text follows "its certificate".
pub(super) fn rejection(text: Problem) -> Error {
    CertificateError::Other(OtherError(Arc::new(text))).into()
}

/// Returns what is wrong with the server's certificate, and what to do.
fn certificate_problem(why: &CertificateError) -> Problem {
    use CertificateError as Wrong;

    match why {
        Wrong::Other(OtherError(own)) if own.is::<Problem>() => Problem::from_error(&**own),
        // `BadSignature` occurs if two authorities share a name, such as those of two MySQL
        // servers.
        Wrong::UnknownIssuer | Wrong::BadSignature => {
            problem!(
                "comes from an unknown authority",
                "set ssl-ca to the CA certificate, or to the server's certificate if it is \
                 self-signed"
            )
        }
        Wrong::ApplicationVerificationFailure => {
            problem!(
                "is self-signed, and the server did not prove that it knows the password",
                "use an account with mysql_native_password or ed25519, or set ssl-ca"
            )
        }
        Wrong::Expired | Wrong::ExpiredContext { .. } => {
            "has expired (or this host's clock is wrong)".into()
        }
        Wrong::NotValidYet | Wrong::NotValidYetContext { .. } => {
            "is not valid yet (or this host's clock is wrong)".into()
        }
        Wrong::NotValidForNameContext {
            expected,
            presented,
        } => wrong_name_message(&expected.to_str(), presented),
        Wrong::NotValidForName => "is for another host".into(),
        Wrong::InvalidPurpose | Wrong::InvalidPurposeContext { .. } => {
            "is not a server certificate".into()
        }
        _ => problem!(
            "{}",
            "install a new certificate on the server",
            other_problem(why)
        ),
    }
}

/// Recognises a reason by its name in the debug output, because the library does not export the
/// type of some reasons.
fn other_problem(why: &CertificateError) -> &'static str {
    let debug = format!("{why:?}");
    if debug.contains("CaUsedAsEndEntity") {
        "is for a certificate authority (CA:TRUE), not for a server"
    } else if debug.contains("EndEntityUsedAsCa") {
        "has an issuer that is not a certificate authority"
    } else if debug.contains("SignatureAlgorithm") {
        "uses an unsupported signature algorithm"
    } else if debug.contains("CriticalExtension") {
        "has an unknown critical extension"
    } else if debug.contains("Constraint") {
        "violates the constraints of the authority that issued it"
    } else {
        "cannot be verified"
    }
}

fn wrong_name_message(host: &str, presented: &[String]) -> Problem {
    let names = quote(&presented.join(", "));
    let problem = match presented {
        [] => problem!(
            "has no subjectAltName to compare with {host}",
            "install a new certificate on the server"
        ),
        _ => problem!(
            "is for {names}, not for {host}",
            "connect using a name from the certificate"
        ),
    };
    problem.then(", or set ssl-mode=verify-ca")
}
