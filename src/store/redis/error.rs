//! Turns the server's errors into store errors with advice.

use std::fmt::Display;
use std::io::{self, ErrorKind};

use redis::ServerError;

use crate::problem::{Advice, Problem, problem};
use crate::store::StoreError::{
    self, Denied, ReadOnly, Schema, Transient, Unavailable, Unreachable,
};
use crate::store::net::{self, Server};
use crate::system::guides::guide;

/// The server's words (`|` between alternatives), the kind of error, and dblock's message.
type KnownRefusal = (&'static str, fn(Problem) -> StoreError, &'static str);

/// The words may be anywhere in the message, because Redis 6 wraps a script's error in more text.
#[rustfmt::skip]
const MEANINGS: &[KnownRefusal] = &[
    // Must be first: this error quotes the command's arguments, which could match another entry.
    ("unknown command|Unknown Redis command|Unknown command", Denied,
        "lacks a command that dblock needs: use Redis 6 or newer, and do not disable commands \
         with rename-command"),
    // From `change.lua`.
    ("NOINFO", Denied,
        "does not allow INFO in scripts, so dblock cannot detect lost locks: use another server, or \
         accept that risk with settle=0s in the URL"),
    ("DENIED", Denied, "is in protected mode: set a password on the server"),
    ("without any password", Denied, "has no password, but dblock is configured with one: remove \
        the password from dblock's settings"),
    ("NOAUTH", |it| Denied(it.advise_inline(Advice::SetPassword)), "asks for a password"),
    ("WRONGPASS", |it| Denied(it.then(Advice::ShowSettings)),
        "rejected the user name or password: check "),
    ("NOPERM|ACL failure|user executing the script", Denied,
        concat!("does not allow this account to use a command or key that dblock needs: run the \
            ACL SETUSER command shown in ", guide!("reference/stores"))),
    ("MOVED|ASK |CROSSSLOT|CLUSTERDOWN|cluster mode", Denied,
        "belongs to a Redis Cluster, which dblock does not support: use a single server"),
    ("DB index", Denied, "has no database with the requested number: correct the database number \
        in the URL"),
    ("WRONGTYPE", |it| Schema(it.advise("use a different database number")),
        "holds another program's data under the key prefix 'dblock:'"),
    ("READONLY|MASTERDOWN|UNBLOCKED|replica instances", ReadOnly,
        "is a replica: put the primary in the URL"),
    ("OOM", Transient, "has reached its memory limit: raise its maxmemory setting"),
    ("MISCONF", Transient, "cannot save its data, and refuses all writes: check its disk"),
    ("NOREPLICAS", Transient, "has fewer replicas than min-replicas-to-write requires: start the \
        missing replicas"),
    ("LOADING", Transient, "is loading its data: try again later"),
    ("BUSY", Transient, "is busy with a long script: wait, or stop it with SCRIPT KILL"),
    ("max number of clients", Transient, "has no free connections: raise its maxclients setting"),
];

fn known_refusal(subject: &impl Display, error: &ServerError) -> Option<StoreError> {
    let text = format!("{} {}", error.code(), error.details().unwrap_or_default());
    for (alternatives, kind, meaning) in MEANINGS {
        if alternatives.split('|').any(|words| text.contains(words)) {
            return Some(kind(problem!("{subject} {meaning}")));
        }
    }
    None
}

/// Returns the error for a message from the server.
pub(super) fn refusal_error(server: &impl Display, error: &ServerError) -> StoreError {
    let text = error.details().unwrap_or(error.code());
    let unknown = problem!("{server} returned an unexpected error, {text:?}: see the server's log");
    known_refusal(server, error).unwrap_or(Unavailable(unknown))
}

/// Returns the error for a message during the login, which may repeat the password.
pub(super) fn login_error(server: &impl Display, error: &ServerError) -> StoreError {
    let it = format!("cannot log in to {server}: it");
    known_refusal(&it, error).unwrap_or_else(|| {
        Denied(problem!("{it} refused the login", "check ").then(Advice::ShowSettings))
    })
}

/// Returns the error for a peer that takes a connection, and does not answer the login.
pub(super) fn unanswered_login_error(server: &Server, error: &io::Error) -> StoreError {
    let advice = if server.tls.is_required() {
        "check the port, and use redis:// if the server does not use TLS"
    } else {
        "check the port, and use rediss:// if the server uses TLS"
    };
    match (net::login_error(server, error), error.kind()) {
        (lasting @ Denied(_), _) => lasting,
        (too_large, _) if net::Oversized::find(error).is_some() => too_large,
        (_, ErrorKind::InvalidData | ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => {
            Unreachable(problem!("{server} doesn't look like Redis: {advice}"))
        }
        // A Redis without TLS reads the handshake as a command, and waits for the end of the line.
        (error, _) if server.tls.is_required() => Unreachable(Problem::from(error).advise(advice)),
        (error, _) => error,
    }
}

#[cfg(test)]
mod tests {
    use redis::{Value, parse_redis_value};

    use super::*;

    fn message(text: &str) -> ServerError {
        match parse_redis_value(format!("-{text}\r\n").as_bytes()) {
            Ok(Value::ServerError(error)) => error,
            other => panic!("{other:?}"),
        }
    }

    /// Redis 6 wraps a script's error in more text.
    #[test]
    fn recognizes_replica_by_its_error() {
        for text in [
            "READONLY You can't write against a read only replica.",
            "ERR Error running script (call to f_1): @user_script:7: @user_script: 7: -READONLY \
             You can't write against a read only replica.",
        ] {
            let error = refusal_error(&"h", &message(text));
            assert!(matches!(error, StoreError::ReadOnly(_)), "{error:?}");
        }
    }

    #[test]
    fn no_message_repeats_the_password() {
        let error = "ERR unknown command 'AUTH', with args beginning with: 'me' 's3cret'";
        let error = login_error(&"h", &message(error));
        assert!(matches!(error, StoreError::Denied(_)), "{error:?}");
        assert!(!error.to_string().contains("s3cret"), "{error}");
    }
}
