//! Turns the server's errors into store errors with advice.

use std::io;
use std::time::Duration;

use crate::problem::{Advice, problem};
use crate::store::StoreError::{self, Denied, Transient, Unavailable, Unreachable};
use crate::store::net::{self, ConnectFailure, FailureKind, Server};
use crate::store::tls::{self, TlsFault};

// Error codes (`KeeperException.Code`).
const CONNECTION_LOSS: i32 = -4;
const TIMEOUT: i32 = -7;
const BAD_ARGUMENTS: i32 = -8;
pub(super) const NO_NODE: i32 = -101;
const NO_AUTH: i32 = -102;
const BAD_VERSION: i32 = -103;
const EPHEMERAL_PARENT: i32 = -108;
const NODE_EXISTS: i32 = -110;
const NOT_EMPTY: i32 = -111;
pub(super) const SESSION_EXPIRED: i32 = -112;
const AUTH_FAILED: i32 = -115;
pub(super) const SESSION_MOVED: i32 = -118;
const LOCAL_SESSION: i32 = -120;
const LOGIN_REQUIRED: i32 = -124;
const QUOTA: i32 = -125;
const THROTTLED: i32 = -127;

/// Returns the error for a code, unless it only means that a node is not as expected.
pub(super) fn check_code(server: &Server, root: &str, code: i32) -> Result<(), StoreError> {
    let it = |what: &str| problem!("{server} {what}");
    Err(match code {
        0 | NO_NODE | BAD_VERSION | NODE_EXISTS | NOT_EMPTY => return Ok(()),
        NO_AUTH => Denied(problem!(
            "{server} denies access to {root}/dblock: the user in the URL needs read, write, \
             create and delete permissions on that node"
        )),
        AUTH_FAILED | LOGIN_REQUIRED => Denied(problem!(
            "cannot log in to {server}: add a user name to the URL, and make sure that the server \
             accepts the digest scheme (enforce.auth.schemes)",
            "dblock doesn't support SASL"
        )),
        BAD_ARGUMENTS | EPHEMERAL_PARENT => Denied(it(
            "does not allow creating nodes under the path in the URL: choose another path",
        )),
        LOCAL_SESSION => Denied(it(
            "does not let sessions create ephemeral nodes: set localSessionsUpgradingEnabled=true \
             on the server",
        )),
        QUOTA => Transient(problem!(
            "{server} has reached the quota for {root}/dblock: run 'dblock gc', or raise the \
             quota with setquota"
        )),
        SESSION_EXPIRED | SESSION_MOVED => Transient(it("has ended the session: try again")),
        THROTTLED => Transient(it(
            "is receiving too many requests: try again, or reduce the load on the server",
        )),
        CONNECTION_LOSS | TIMEOUT => Unavailable(it(
            "got no response from the rest of its ensemble: check that more than half of the \
             servers are up",
        )),
        _ => Unavailable(problem!(
            "{server} refused a request: look for error {code} in its log"
        )),
    })
}

/// Returns why a connection broke before it had a session. `was_sent` says whether the first
/// packet went out, which TLS allows only after its handshake.
pub(super) fn login_failure(server: &Server, error: &io::Error, was_sent: bool) -> ConnectFailure {
    let cause = match error.kind() {
        io::ErrorKind::UnexpectedEof => FailureKind::Full,
        _ => FailureKind::from_io_error(error),
    };
    let is_closed = cause != FailureKind::Other;
    let error = match tls::explain(error) {
        Some(TlsFault::ClientCertificate(_)) if !server.tls.has_identity() => Denied(problem!(
            "{server} requires a client certificate: set ssl-cert and ssl-key, or set \
             ssl.clientAuth=none on the server"
        )),
        None if is_closed && server.tls.is_required() && !was_sent => Transient(problem!(
            "{server} did not respond to the TLS handshake: connect to the server's \
             secureClientPort, or raise maxClientCnxns if this host has reached that connection \
             limit"
        )),
        // The server closes connections for several reasons, and does not say which.
        None if is_closed => Transient(problem!(
            "{server} closed the connection without responding: check that the port is correct (a \
             secureClientPort needs ssl-mode=verify-identity), that more than half of the servers \
             are up, and that this host hasn't reached maxClientCnxns"
        )),
        None if error.kind() == io::ErrorKind::InvalidData => Unreachable(problem!(
            "{server} doesn't look like ZooKeeper: connect to the server's clientPort (2181), or \
             to its secureClientPort with ssl-mode=verify-identity"
        )),
        _ => net::login_error(server, error),
    };
    ConnectFailure { error, cause }
}

/// Returns the error for sessions that are shorter than a lease.
pub(super) fn session_too_short_error(server: &Server, longest: Duration) -> StoreError {
    let advice = Advice::ShortenTtl(longest);
    let longest = humantime::format_duration(longest);
    Denied(
        problem!(
            "{server} limits the session timeout to {longest}, and a lease cannot be longer \
            than that: "
        )
        .then(advice)
        .then(", or raise maxSessionTimeout"),
    )
}
