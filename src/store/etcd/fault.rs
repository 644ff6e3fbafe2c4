//! The meaning of errors.

use std::io;

use serde_json::Value;

use super::endpoint::Server;
use crate::store::{StoreError, net};

/// What to do about a cluster that is unwell.
const HEALTH: &str = "check 'etcdctl endpoint health --cluster'";

/// What to do about a port without the gateway.
const PORT: &str = "name the client port (2379), or that of --listen-client-http-urls if it is set";

/// Number of characters that are shown of a reason that dblock does not know.
const QUOTED: usize = 120;

/// Codes of gRPC, which etcd uses behind its gateway.
mod code {
    pub(super) const INVALID: i32 = 3;
    pub(super) const NOT_FOUND: i32 = 5;
    pub(super) const FORBIDDEN: i32 = 7;
    pub(super) const EXHAUSTED: i32 = 8;
    pub(super) const NOT_READY: i32 = 9;
    pub(super) const UNAUTHENTICATED: i32 = 16;
}

/// An answer that is a refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Refusal {
    /// That of HTTP.
    status: u16,
    /// 0 if the answer is not from the gateway.
    code: i32,
    message: String,
}

impl Refusal {
    /// Returns the refusal in an answer, if it is one. A stream has its error in an object
    /// on its last line, possibly after it has begun with status 200.
    pub(super) fn of(status: u16, body: &[u8]) -> Option<Self> {
        let last = body.trim_ascii().rsplit(|byte| *byte == b'\n').next()?;
        if status == 200 && !last.starts_with(b"{\"error\"") {
            return None;
        }
        let all: Value = serde_json::from_slice(last).unwrap_or_default();
        let error = all
            .get("error")
            .filter(|inner| inner.is_object())
            .unwrap_or(&all);
        let code = error["code"].as_i64().or(error["grpc_code"].as_i64());
        let text = String::from_utf8_lossy(body);
        Some(Self {
            status,
            code: code.and_then(|code| code.try_into().ok()).unwrap_or(0),
            message: error["message"].as_str().unwrap_or(&text).to_owned(),
        })
    }

    fn says(&self, part: &str) -> bool {
        self.message.contains(part)
    }

    /// Returns whether the lease on which something should hang has ended.
    pub(super) fn is_lost_lease(&self) -> bool {
        self.code == code::NOT_FOUND && self.says("lease not found")
    }

    /// Returns whether the login is too old: its token has expired, the server has
    /// started anew, or somebody has changed the rights of accounts.
    pub(super) fn is_old_login(&self) -> bool {
        self.code == code::UNAUTHENTICATED || self.says("revision of auth store is old")
    }

    /// Returns whether another member of the cluster may do better. One that lags or is cut
    /// off uses many codes, so this names those that all members would agree on.
    pub(super) fn is_of_member(&self) -> bool {
        !matches!(
            self.code,
            code::INVALID | code::NOT_FOUND | code::FORBIDDEN | code::UNAUTHENTICATED
        )
    }

    /// Returns whether the server has no accounts at all.
    pub(super) fn is_without_accounts(&self) -> bool {
        self.code == code::NOT_READY && self.says("authentication is not enabled")
    }
}

/// Returns the error for a connection that broke during the login.
pub(super) fn at_login(server: &Server, error: &io::Error) -> StoreError {
    use io::ErrorKind::{ConnectionReset, InvalidData, UnexpectedEof};
    StoreError::Unreachable(match error.kind() {
        UnexpectedEof | ConnectionReset if server.tls.is_required() => format!(
            "{server} closes connections without an answer: if it has no TLS, write etcd:// in \
             place of etcds://; otherwise {PORT}"
        ),
        UnexpectedEof | ConnectionReset => format!(
            "{server} closes connections without an answer: if it requires TLS, write etcds:// in \
             place of etcd://; otherwise {PORT}"
        ),
        InvalidData if net::explain(error).is_none() => stranger(server),
        _ => return net::at_login(server, error),
    })
}

/// Returns the text for an answer that no etcd gives.
pub(super) fn stranger(server: &Server) -> String {
    format!("{server} does not answer like etcd's JSON gateway: {PORT}")
}

/// Returns the error for a watch that the server has ended.
pub(super) fn unwatched(server: &Server) -> StoreError {
    StoreError::Unavailable(format!(
        "{server} has stopped reporting changes of the key: {HEALTH}"
    ))
}

/// Returns the error for a refusal.
pub(super) fn refused(server: &Server, refusal: &Refusal) -> StoreError {
    let says = |part| refusal.says(part);
    let denied = |what: &str| StoreError::Denied(format!("{server} {what}"));
    let no_login = |why| StoreError::Denied(format!("cannot log in to {server}: {why}"));
    match refusal.code {
        code::UNAUTHENTICATED => no_login(
            "it rejects the token that it has just issued; give all members the same --auth-token",
        ),
        code::INVALID if says("authentication failed") => {
            no_login("the user or the password is wrong; check 'dblock config show'")
        }
        code::INVALID if says("user name") => {
            no_login("it requires an account; put a user into the URL, and set DBLOCK_PASSWORD")
        }
        code::FORBIDDEN => denied(
            "denies access: grant the account a role that may read and write keys with the prefix \
             dblock/",
        ),
        code::INVALID if says("too many operations") => {
            denied("allows too few operations in a transaction: raise --max-txn-ops to 128")
        }
        _ if refusal.status == 404 && !says("etcdserver") => denied(
            "does not answer under /v3/: name the client port (2379) of an etcd 3.4 or newer, \
             started without --enable-grpc-gateway=false",
        ),
        0 if says("CommonName") => denied(
            "has accounts, so its gateway refuses a client certificate with a common name: use \
             one without (ssl-cert)",
        ),
        0 if says("HTTPS") => StoreError::Unreachable(format!(
            "{server} requires TLS: write etcds:// in place of etcd://"
        )),
        0 => StoreError::Unavailable(format!(
            "{server} answers with HTTP status {}, and not like etcd: check the proxy if there is \
             one, or {PORT}",
            refusal.status
        )),
        code::EXHAUSTED if says("space exceeded") => StoreError::Transient(format!(
            "{server} is full: compact and defragment it, then run 'etcdctl alarm disarm'"
        )),
        _ if says("no leader") => StoreError::Transient(format!(
            "{server} has no leader: more than half of the cluster's members must run"
        )),
        code::EXHAUSTED | code::NOT_FOUND | code::NOT_READY => {
            StoreError::Transient(trouble(server, refusal))
        }
        code::INVALID => StoreError::Denied(trouble(server, refusal)),
        _ => StoreError::Unavailable(trouble(server, refusal)),
    }
}

/// Returns the text for a refusal that only the server's administrator can cure.
fn trouble(server: &Server, refusal: &Refusal) -> String {
    let known = [
        (
            "timed out",
            "got no answer from its cluster in time",
            HEALTH,
        ),
        (
            "deadline exceeded",
            "got no answer from its cluster in time",
            HEALTH,
        ),
        ("leader changed", "has a new leader", "try again"),
        ("too many requests", "lags behind its cluster", HEALTH),
        ("learner", "is a learner", "name voting members in the URL"),
        (
            "corrupt",
            "has corrupt data",
            "replace the member that 'etcdctl alarm list' names",
        ),
    ];
    if let Some((_, what, advice)) = known.iter().find(|(part, ..)| refusal.says(part)) {
        return format!("{server} {what}: {advice}");
    }
    let reason = refusal.message.trim_start_matches("etcdserver: ");
    let reason: String = reason.chars().take(QUOTED).collect();
    format!("{server} refuses a request with the reason {reason:?}: see its log, and {HEALTH}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_found_wherever_the_gateway_puts_it() {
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
            let refusal = Refusal::of(status, body.as_bytes()).expect(body);
            assert_eq!((refusal.code, refusal.message.as_str()), (14, "no leader"));
            assert!(refusal.is_of_member());
        }
        assert_eq!(Refusal::of(200, br#"{"result":{"TTL":"4"}}"#), None);
        assert!(Refusal::of(502, b"").is_some_and(|proxy| proxy.is_of_member()));
    }
}
