//! The meaning of errors.

use std::io;
use std::time::Duration;

use humantime::format_duration;

use super::endpoint::Server;
use super::wire::code;
use crate::store::StoreError;
use crate::store::net::{self, Cause, Failure, TlsFault};

/// Returns the error that a code stands for, unless it only says that a node is not as
/// expected.
pub(super) fn refused(server: &Server, number: i32) -> Option<StoreError> {
    Some(match number {
        0 | code::NO_NODE | code::BAD_VERSION | code::NODE_EXISTS | code::NOT_EMPTY => return None,
        code::NO_AUTH => StoreError::Denied(format!(
            "{server} allows no access to {}/dblock: the user in the URL needs the rights to \
             read, write, create and delete there",
            server.root
        )),
        code::AUTH_FAILED | code::LOGIN_REQUIRED => StoreError::Denied(format!(
            "cannot log in to {server}: put a user into the URL, and let the server accept the \
             scheme digest (enforce.auth.schemes); dblock has no SASL"
        )),
        code::BAD_ARGUMENTS | code::EPHEMERAL_PARENT => StoreError::Denied(format!(
            "{server} allows no nodes below the path in the URL: choose another path"
        )),
        code::LOCAL_SESSION => StoreError::Denied(format!(
            "{server} allows its sessions no ephemeral nodes: set localSessionsUpgradingEnabled=true"
        )),
        code::QUOTA => StoreError::Transient(format!(
            "{server} has reached the quota for {}/dblock: run 'dblock gc', or raise it with setquota",
            server.root
        )),
        code::SESSION_EXPIRED | code::SESSION_MOVED => {
            StoreError::Transient(format!("{server} has ended the session: try again"))
        }
        code::THROTTLED => StoreError::Transient(format!(
            "{server} has too many requests: try again, or lower its load"
        )),
        code::CONNECTION_LOSS | code::TIMEOUT => StoreError::Unavailable(format!(
            "{server} got no answer from its ensemble: more than half of the servers must run"
        )),
        _ => StoreError::Unavailable(format!(
            "{server} refuses a request: look for the error {number} in its log"
        )),
    })
}

/// Returns why a connection broke before it had a session. `was_sent` says whether the first
/// packet went out, which TLS allows only after its handshake.
pub(super) fn at_login(server: &Server, error: &io::Error, was_sent: bool) -> Failure {
    let cause = match error.kind() {
        io::ErrorKind::UnexpectedEof => Cause::Full,
        _ => Cause::of(error),
    };
    let is_closed = cause != Cause::Other;
    let error = match net::explain(error) {
        Some(TlsFault::Lasting(why)) if why.contains("ssl-cert") && !server.tls.has_identity() => {
            StoreError::Denied(format!(
                "{server} requires a client certificate: set ssl-cert and ssl-key, or \
                 ssl.clientAuth=none on the server"
            ))
        }
        None if is_closed && server.tls.is_required() && !was_sent => {
            StoreError::Transient(format!(
                "{server} does not answer with TLS: name its secureClientPort, or raise \
             maxClientCnxns if this host has that many connections"
            ))
        }
        // The server gives no reason, and has several.
        None if is_closed => StoreError::Transient(format!(
            "{server} closes connections without an answer: check the port (a secureClientPort \
             needs ssl-mode=verify-identity), that more than half of the servers run, and \
             maxClientCnxns"
        )),
        None if error.kind() == io::ErrorKind::InvalidData => StoreError::Unreachable(format!(
            "{server} does not answer like ZooKeeper: name its clientPort (2181), or its \
             secureClientPort with ssl-mode=verify-identity"
        )),
        _ => net::at_login(server, error),
    };
    Failure { error, cause }
}

/// Returns the error for sessions that are shorter than a lease.
pub(super) fn too_short(server: &Server, longest: Duration) -> StoreError {
    let longest = format_duration(longest);
    StoreError::Denied(format!(
        "{server} ends the session of a silent client after {longest}: use a --ttl of at most \
         {longest}, or raise maxSessionTimeout"
    ))
}
