//! The meaning of errors, and what to do about them. Pure.

use std::io;

use fallible_iterator::FallibleIterator as _;
use postgres_protocol::message::backend::ErrorFields;

use crate::problem::{Advice, Cause, Problem, problem};
use crate::store::StoreError::{
    self, Denied, ReadOnly, Schema, Transient, Unavailable, Unreachable,
};
use crate::store::net::{self, ConnectFailure, FailureKind, Server};
use crate::store::quotation::quote;

#[derive(Debug)]
pub(super) enum Fault {
    Io(io::Error),
    /// A message is malformed or out of place.
    Invalid,
    Sent(ServerError),
    /// A COMMIT succeeded with a warning, as after a cancelled wait for a synchronous standby.
    Unconfirmed(ServerError),
    /// dblock refuses to continue. The text follows the server's name.
    Unsuitable(Problem),
    /// dblock refuses to send the password, because others on the network could read it.
    Unprotected,
}

impl From<io::Error> for Fault {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// Converts a parse error of the library, which would otherwise look like a network error.
pub(super) fn invalid_message(_: io::Error) -> Fault {
    Fault::Invalid
}

/// An error or notice of the server.
#[derive(Debug, Default)]
pub(super) struct ServerError {
    /// The SQLSTATE.
    pub(super) code: String,
    message: String,
    /// Never shown to the user, because the detail may quote a row.
    detail: String,
    /// Whether it ends the session.
    pub(super) is_fatal: bool,
    pub(super) is_warning: bool,
}

impl ServerError {
    pub(super) fn read(mut fields: ErrorFields<'_>) -> Result<Self, Fault> {
        let mut error = Self::default();
        while let Some(field) = fields.next().map_err(invalid_message)? {
            let text = quote(&String::from_utf8_lossy(field.value_bytes()));
            match field.type_() {
                b'C' => error.code = text,
                b'M' => error.message = text,
                b'D' => error.detail = text,
                // Both fields hold the severity: `S` may be translated, and pools omit `V`.
                b'S' | b'V' => {
                    error.is_fatal |= text == "FATAL" || text == "PANIC";
                    error.is_warning |= text == "WARNING";
                }
                _ => {}
            }
        }
        Ok(error)
    }

    fn class_and_advice(&self) -> (ErrorClass, &'static str) {
        if self.code == "XX000" && OUTAGES.iter().any(|words| self.detail.contains(words)) {
            return (ErrorClass::Gone, SEE_POOL);
        }

        for &(codes, words, meaning, advice) in STATES {
            let has_code = codes.split(' ').any(|code| self.code.starts_with(code));
            if has_code && self.message.contains(words) {
                return (meaning, advice);
            }
        }
        (ErrorClass::Again, SEE_LOG)
    }

    fn explain(&self, server: &Server) -> StoreError {
        let (meaning, advice) = self.class_and_advice();
        let advice = match meaning {
            ErrorClass::Locked => Advice::CheckUrlIsCurrent.worded(advice),
            ErrorClass::OtherUser => Advice::SwitchUser.worded(advice),
            ErrorClass::Missing | ErrorClass::Outdated => Advice::RunInit.worded(advice),
            _ => advice.into(),
        };
        let explained = |what: String| {
            problem!("{what}: {} ({})", self.message, self.code).advise(advice.clone())
        };
        let says = |what| explained(format!("{server} {what}"));

        match meaning {
            ErrorClass::Again => Transient(says("reports a temporary error")),
            ErrorClass::Full => Transient(says("has no free connections")),
            ErrorClass::Gone => Unavailable(says("is unavailable")),
            ErrorClass::ReadOnly => ReadOnly(says("is read-only")),
            ErrorClass::Denied | ErrorClass::Locked | ErrorClass::OtherUser => {
                Denied(says("refused the request"))
            }
            ErrorClass::Missing => Schema(
                explained(format!("the tables are missing on {server}"))
                    .caused_by(Cause::MissingTables),
            ),
            ErrorClass::Outdated | ErrorClass::Unfit => Schema(explained(format!(
                "the tables on {server} do not match dblock's schema"
            ))),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ErrorClass {
    Again,
    Full,
    Gone,
    ReadOnly,
    Denied,
    /// The role may not log in.
    Locked,
    /// The server admits only another user of this host.
    OtherUser,
    Missing,
    Outdated,
    Unfit,
}

const SEE_LOG: &str = "see the server's log";
const SEE_POOL: &str = "check the server and any connection pool in front of it";
const LOGIN: &str = "check the user name and password";

/// Pgpool-II reports every failed login as an authentication failure. These texts in the error's
/// detail identify an outage.
const OUTAGES: [&str; 3] = [
    "all backends are down",
    "backend response with no data",
    "unable to read data from socket",
];

/// SQLSTATEs or their classes, words of the message, meaning and advice. The first match counts.
/// Pools have one code for most errors, and do not translate them: pgbouncer has 08P01, and Pgpool-II and
/// Supavisor have XX000.
#[rustfmt::skip]
const STATES: &[(&str, &str, ErrorClass, &str)] = &[
    ("08P01", "no more connections", ErrorClass::Full, "raise the pool's max_client_conn"),
    ("08P01", "client connections exceeded", ErrorClass::Full, "raise that limit in the pool's settings"),
    ("XX000", "(EMAXCONN", ErrorClass::Full, "raise that limit in the pool's settings"),
    ("42704", "idle_session_timeout", ErrorClass::Denied, "lock=session needs PostgreSQL 14 or newer"),
    ("08P01", "authentication failed", ErrorClass::Denied, LOGIN),
    ("08P01", "login rejected", ErrorClass::Denied, "check the user name and the pool's \
        auth_hba_file"),
    ("08P01", "no authentication method", ErrorClass::Denied, "check the user name and the pool's \
        auth_hba_file"),
    // The pool could not look up the password, so the password may well be right.
    ("XX000", "authentication query failed", ErrorClass::Gone, SEE_POOL),
    ("XX000", "failed to retrieve authentication", ErrorClass::Gone, SEE_POOL),
    ("XX000", "authentication timeout", ErrorClass::Gone, SEE_POOL),
    ("XX000", "temporarily blocked", ErrorClass::Again, "see the pool's log"),
    ("XX000", "authenticat", ErrorClass::Denied, LOGIN),
    ("XX000", "user not found in the database", ErrorClass::Denied, LOGIN),
    ("XX000", "(ESSLREQUIRED)", ErrorClass::Denied, "set sslmode=require"),
    ("XX000", "(EADDRNOTALLOWED)", ErrorClass::Denied, "add this host's address to the pool's \
        allowlist"),
    ("08P01", "no such", ErrorClass::Denied, "check that the user and the database in the URL are \
        configured in the pool"),
    ("08P01", "does not exist", ErrorClass::Denied, "check the database name in the URL, or \
        create the database"),
    ("08P01", "SSL required", ErrorClass::Denied, "set sslmode=require"),
    ("08P01", "startup parameter", ErrorClass::Denied, "remove that parameter from the URL"),
    ("08", "", ErrorClass::Gone, SEE_POOL),
    ("25006", "", ErrorClass::ReadOnly, "put the primary in the URL, or list every host that can \
        become primary"),
    ("28P01", "", ErrorClass::Denied, LOGIN),
    ("28", "not permitted to log in", ErrorClass::Locked, "first check that the URL is still \
        current, because after a move the old role must stay locked out; if the URL is right, let \
        the role log in with ALTER ROLE ... LOGIN"),
    ("28", "role \"", ErrorClass::Denied, "log in as another user, or create this role with the \
        SQL from 'dblock init --print-sql'"),
    ("28", "Peer", ErrorClass::OtherUser, "run dblock as that user, or name a host to use a password"),
    ("28", "certificate", ErrorClass::Denied, "set sslcert and sslkey to this user's certificate and key"),
    ("28", "", ErrorClass::Denied, "check the user name, the sslmode setting, and the server's \
        pg_hba.conf"),
    ("3D000", "", ErrorClass::Denied, "check the database name in the URL, or create the database"),
    ("3F000 42P01", "", ErrorClass::Missing, "run 'dblock init'"),
    ("40", "", ErrorClass::Again, "try again"),
    ("42501", "row-level", ErrorClass::Unfit, "disable row-level security on dblock's tables"),
    ("42501", "", ErrorClass::Denied, "check the URL, or have an administrator run the SQL from \
        'dblock init --print-sql'"),
    ("42703", "", ErrorClass::Outdated, "run 'dblock init' to upgrade them"),
    ("53100", "", ErrorClass::Again, "free some space on the server's disk"),
    ("53300", "", ErrorClass::Full, "raise max_connections or the CONNECTION LIMIT, or use a pool"),
    ("55P03 57014", "", ErrorClass::Again, "run 'dblock doctor' to see what is blocking the tables"),
    ("55000", "replica identity", ErrorClass::Unfit, "restore the primary keys of dblock's tables"),
    ("57P", "", ErrorClass::Gone, "try again, or list every database host in the URL so that \
        dblock can fail over"),
    ("0A 21 22 23 42 P0", "", ErrorClass::Unfit, "run 'dblock doctor'"),
];

impl Fault {
    pub(super) fn code(&self) -> Option<&str> {
        match self {
            Self::Sent(error) => Some(&error.code),
            _ => None,
        }
    }

    /// Explains a failed packet. Only an ordinary error `before_commit` proves a rollback: a
    /// session that ends may take unsent results with it.
    pub(super) fn exchange_error(&self, server: &Server, before_commit: bool) -> StoreError {
        match self {
            Self::Io(error) => net::connection_lost(server, error),
            Self::Invalid => Unavailable(problem!(
                "{server} sent an invalid response",
                "check any proxy in front of it"
            )),
            Self::Sent(error) if before_commit && !error.is_fatal => error.explain(server),
            Self::Sent(error) => Unavailable(error.explain(server).into()),
            Self::Unconfirmed(ServerError { message, code, .. }) => Unavailable(problem!(
                "{server} has not confirmed a commit: {message} ({code})",
                "check its synchronous standbys"
            )),
            Self::Unsuitable(why) => Denied(why.clone().prefixed(format!("{server} "))),
            Self::Unprotected => Denied(problem!(
                "{server} asks for the password in plain text without TLS",
                "use TLS (sslmode=verify-full), or switch to scram-sha-256 in the server's \
                 pg_hba.conf"
            )),
        }
    }

    /// Explains a failed login. Whatever the error is, nothing was changed.
    pub(super) fn login_failure(&self, server: &Server) -> ConnectFailure {
        let error = match self {
            Self::Io(error) => net::login_error(server, error),
            Self::Invalid | Self::Unconfirmed(_) => Unreachable(problem!(
                "the service at {server} does not speak the PostgreSQL protocol",
                "check the port, which is usually 5432"
            )),
            Self::Sent(error @ ServerError { message, code, .. }) => match error.explain(server) {
                Unavailable(text) => Unreachable(text),
                Schema(_) => Denied(problem!(
                    "{server} refused the login: {message} ({code})",
                    "check the URL"
                )),
                other => other,
            },
            Self::Unsuitable(_) | Self::Unprotected => self.exchange_error(server, true),
        };

        let cause = match self {
            Self::Io(error) => FailureKind::from_io_error(error),
            Self::Sent(error) if error.class_and_advice().0 == ErrorClass::Full => {
                FailureKind::Full
            }
            _ => FailureKind::Other,
        };
        ConnectFailure { error, cause }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The code, the message and the detail that a pool sends, and what they mean.
    const OF_POOLS: &str = "\
        XX000 | (EAUTHQUERY) authentication query failed: connection to database not available | | gone
        XX000 | (EAUTHSECRETS) failed to retrieve authentication secrets: :timeout | | gone
        XX000 | (EAUTHQUERY) auth_query secret check timed out | | again
        XX000 | (ECIRCUITBREAKER) too many authentication failures, new connections are temporarily blocked | | again
        XX000 | (EMAXCONN) max client connections reached, limit: 200 | | full
        XX000 | (EAUTHQUERY) user not found in the database | | denied
        XX000 | (ESSLREQUIRED) SSL connection is required for user: jobs | | denied
        XX000 | authentication failed | pool_do_auth: all backends are down | gone
        XX000 | failed to authenticate | unable to read data from socket | gone
        XX000 | authentication timeout | | gone
        XX000 | md5 authentication failed | password does not match | denied
        08P01 | client connections exceeded (max_db_client_connections) | | full
        08P01 | no authentication method is found | | denied
        08P01 | SASL authentication failed | | denied
        08P01 | client_login_timeout (server down) | | gone";

    #[test]
    fn an_outage_behind_a_pool_is_no_wrong_password() {
        for line in OF_POOLS.lines() {
            let cells = Vec::from_iter(line.split('|').map(str::trim));
            let error = ServerError {
                code: cells[0].to_owned(),
                message: cells[1].to_owned(),
                detail: cells[2].to_owned(),
                ..ServerError::default()
            };
            let meaning = format!("{:?}", error.class_and_advice().0);
            assert_eq!(meaning.to_lowercase(), cells[3], "{line}");
        }
    }
}
