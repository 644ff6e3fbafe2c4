//! Turns the server's errors into store errors with advice.

use std::io;
use std::io::ErrorKind::{ConnectionReset, InvalidData, UnexpectedEof};

use serde_json::Value;

use crate::problem::{Advice, Problem, problem};
use crate::store::StoreError::{self, Denied, Transient, Unavailable, Unreachable};
use crate::store::net::{self, ConnectFailure, FailureKind, Server};
use crate::store::tls;

/// Advice for an unhealthy cluster.
const HEALTH_ADVICE: &str = "check the cluster with 'etcdctl endpoint health --cluster'";

/// Advice for a port without the gateway.
const PORT_ADVICE: &str = "use the client port (2379), or the port in etcd's --listen-client-http-urls option if that \
     is set";

/// How many characters of an unknown reason are quoted.
const MAX_QUOTED_CHARS: usize = 120;

// gRPC status codes, which etcd uses behind its gateway.
const INVALID: i32 = 3;
const NOT_FOUND: i32 = 5;
const FORBIDDEN: i32 = 7;
const EXHAUSTED: i32 = 8;
const NOT_READY: i32 = 9;
const UNAUTHENTICATED: i32 = 16;

/// A response that refuses a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct GatewayError {
    /// The HTTP status.
    status: u16,
    /// 0 if the answer is not from the gateway.
    code: i32,
    message: String,
}

/// How many bytes to keep of an answer that is not an error of etcd's own.
const MAX_QUOTED: usize = 4096;

impl GatewayError {
    /// Returns the refusal in an answer, if it is one. A stream has its error in an object
    /// on its last line, possibly after it has begun with status 200.
    pub(super) fn from_response(status: u16, body: &[u8]) -> Option<Self> {
        let last_line = body.trim_ascii().rsplit(|byte| *byte == b'\n').next()?;
        if status == 200 && !last_line.starts_with(b"{\"error\"") {
            return None;
        }

        let json: Value = serde_json::from_slice(last_line).unwrap_or_default();
        let nested = &json["error"];
        let error = if nested.is_object() { nested } else { &json };

        let code = error["code"].as_i64().or(error["grpc_code"].as_i64());
        let text = String::from_utf8_lossy(&body[..body.len().min(MAX_QUOTED)]);
        Some(Self {
            status,
            code: code.and_then(|code| code.try_into().ok()).unwrap_or(0),
            message: error["message"].as_str().unwrap_or(&text).to_owned(),
        })
    }

    fn message_contains(&self, part: &str) -> bool {
        self.message.contains(part)
    }

    /// Returns whether the request names a lease that has ended.
    pub(super) fn is_lost_lease(&self) -> bool {
        self.code == NOT_FOUND && self.message_contains("lease not found")
    }

    /// Returns whether the login is too old: its token has expired, the server has
    /// restarted, or somebody has changed the rights of accounts.
    pub(super) fn is_stale_login(&self) -> bool {
        self.code == UNAUTHENTICATED || self.message_contains("revision of auth store is old")
    }

    /// Returns whether another member of the cluster may succeed. A lagging or partitioned member
    /// returns many different codes, so this excludes only the codes that all members agree on.
    pub(super) fn is_specific_to_member(&self) -> bool {
        !matches!(self.code, INVALID | NOT_FOUND | FORBIDDEN | UNAUTHENTICATED)
    }

    /// Returns whether the server has no accounts at all.
    pub(super) fn is_auth_disabled(&self) -> bool {
        self.code == NOT_READY && self.message_contains("authentication is not enabled")
    }
}

/// Returns the error for a connection that broke during the login.
pub(super) fn login_failure(server: &Server, error: &io::Error) -> ConnectFailure {
    let scheme = if server.tls.is_required() {
        "if the server does not use TLS, change etcds:// to etcd:// in the URL"
    } else {
        "if the server requires TLS, change etcd:// to etcds:// in the URL"
    };

    let cause = FailureKind::from_io_error(error);
    let error = match error.kind() {
        UnexpectedEof | ConnectionReset => Unreachable(problem!(
            "{server} closed the connection without responding",
            "{scheme}. Otherwise, {PORT_ADVICE}"
        )),
        InvalidData if tls::explain(error).is_none() => Unreachable(not_etcd_message(server)),
        _ => net::login_error(server, error),
    };
    ConnectFailure { error, cause }
}

/// Returns the message for a response that cannot be from etcd.
pub(super) fn not_etcd_message(server: &Server) -> Problem {
    problem!("{server} doesn't look like etcd's JSON gateway: {PORT_ADVICE}")
}

/// Returns the error for a watch that the server has ended.
pub(super) fn watch_ended_error(server: &Server) -> StoreError {
    Unavailable(problem!(
        "{server} has stopped reporting changes to the key: {HEALTH_ADVICE}"
    ))
}

/// Returns the error for a refusal.
pub(super) fn refusal_error(server: &Server, refusal: &GatewayError) -> StoreError {
    let says = |part| refusal.message_contains(part);
    let denied = |what: &str| Denied(problem!("{server} {what}"));
    let transient = |what: &str| Transient(problem!("{server} {what}"));
    let no_login = |why: Problem| Denied(why.prefixed(format!("cannot log in to {server}: ")));

    match refusal.code {
        UNAUTHENTICATED => no_login(problem!(
            "the server rejected a token that it had just issued",
            "start all members of the cluster with the same --auth-token setting"
        )),
        INVALID if says("authentication failed") => no_login(
            problem!("the user name or password is wrong", "check ").then(Advice::ShowSettings),
        ),
        INVALID if says("user name") => no_login(
            problem!(
                "the server requires authentication",
                "add a user name to the URL, and "
            )
            .then(Advice::SetPassword),
        ),
        FORBIDDEN => denied(
            "denied access: grant the account a role with read and write permission on the key \
             prefix dblock/",
        ),
        INVALID if says("too many operations") => denied(
            "allows too few operations in a transaction: raise etcd's --max-txn-ops option \
                to 128",
        ),
        _ if refusal.status == 404 && !says("etcdserver") => denied(
            "does not serve the /v3/ API: use the client port (2379) of etcd 3.4 or newer, and \
             make sure etcd is not started with --enable-grpc-gateway=false",
        ),
        0 if says("CommonName") => denied(
            "has authentication enabled, so its gateway refuses client certificates that have a \
             common name (CN): set ssl-cert to a certificate without a CN",
        ),
        0 if says("HTTPS") => Unreachable(problem!(
            "{server} requires TLS: change etcd:// to etcds:// in the URL"
        )),
        0 => Unavailable(problem!(
            "{server} returned HTTP {}",
            "this doesn't look like etcd. If you connect through a proxy, check the proxy. \
             Otherwise, {PORT_ADVICE}",
            refusal.status
        )),
        EXHAUSTED if says("space exceeded") => Transient(problem!(
            "{server} is full: compact and defragment it, then run 'etcdctl alarm disarm'",
            "to keep it from filling up again, start it with --auto-compaction-retention=1h"
        )),
        _ if says("no leader") => {
            transient("has no leader: more than half of the cluster's members must be up")
        }
        EXHAUSTED | NOT_FOUND | NOT_READY => Transient(administrator_message(server, refusal)),
        INVALID => Denied(administrator_message(server, refusal)),
        _ => Unavailable(administrator_message(server, refusal)),
    }
}

/// Returns the text for a refusal that only the server's administrator can fix.
fn administrator_message(server: &Server, refusal: &GatewayError) -> Problem {
    let slow = "timed out waiting for the rest of the cluster";
    let replace = "replace the member that 'etcdctl alarm list' shows";
    let known = [
        ("timed out", slow, HEALTH_ADVICE),
        ("deadline exceeded", slow, HEALTH_ADVICE),
        ("leader changed", "has a new leader", "try again"),
        (
            "too many requests",
            "is lagging behind its cluster",
            HEALTH_ADVICE,
        ),
        (
            "learner",
            "is a learner",
            "list only voting members in the URL",
        ),
        ("corrupt", "has corrupt data", replace),
    ];
    if let Some((_, what, advice)) = known
        .iter()
        .find(|(part, ..)| refusal.message_contains(part))
    {
        return problem!("{server} {what}: {advice}");
    }

    let reason: String = refusal
        .message
        .trim_start_matches("etcdserver: ")
        .chars()
        .take(MAX_QUOTED_CHARS)
        .collect();
    problem!("{server} refused a request ({reason:?}): see the server's log, and {HEALTH_ADVICE}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_error_in_each_response_format() {
        for (status, body) in [
            (
                503,
                r#"{"error":"no leader","message":"no leader","code":14}"#,
            ),
            (
                503,
                r#"{"error":{"grpc_code":14,"http_code":503,"message":"no leader"}}"#,
            ),
            (503, r#"{"error":{"code":14,"message":"no leader"}}"#),
            (
                200,
                "{\"result\":{}}\n{\"error\":{\"code\":14,\"message\":\"no leader\"}}\n",
            ),
        ] {
            let refusal = GatewayError::from_response(status, body.as_bytes()).expect(body);
            assert_eq!((refusal.code, refusal.message.as_str()), (14, "no leader"));
            assert!(refusal.is_specific_to_member());
        }
        assert_eq!(
            GatewayError::from_response(200, br#"{"result":{"TTL":"4"}}"#),
            None
        );
        assert!(
            GatewayError::from_response(502, b"")
                .is_some_and(|proxy| proxy.is_specific_to_member())
        );
    }
}
