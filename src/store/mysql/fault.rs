//! The classification of errors from the server and the driver.

use std::error::Error;
use std::io;

use mysql::DriverError;

use super::protocol::NEEDS_PROTECTION;
use super::server::Server;
use super::session::{HAS_GALERA, Lacks, PRESET_CLOCK, Wsrep};
use super::wording::{ending, quote, remedy};
use crate::store::net::{self, Cause, Site, TlsFault, is_timeout};
use crate::store::{Secret, StoreError};

/// What a server's error code says about the statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Meaning {
    /// Not executed, but a retry may succeed soon.
    Again,
    /// The same, because something else blocks it. This may be permanent, on a member
    /// that has lost its group and cannot commit.
    Held,
    /// Nobody knows whether it was carried out.
    Unknown,
    /// The node is read-only.
    ReadOnly,
    /// An option of the server forbids it. The text names the option.
    Option,
    /// The account or the server's configuration does not allow it.
    Denied,
    /// The tables are missing or wrong.
    Schema,
}

/// The codes with a known meaning. All others are [`Meaning::Unknown`], such as those
/// of a server shutdown (1053), a killed statement (1317, 1927, 1969, 3024), a failed
/// commit (1180), a cluster node that is not ready (1047), a full disk (1021, 1114),
/// and a proxy's own (9001). The names are those of the MySQL and MariaDB error
/// references.
const CODES: &[(u16, Meaning)] = &[
    (1020, Meaning::Again), // ER_CHECKREAD: record has changed (snapshot isolation)
    (1040, Meaning::Again), // ER_CON_COUNT_ERROR
    (1044, Meaning::Denied), // ER_DBACCESS_DENIED_ERROR
    (1045, Meaning::Denied), // ER_ACCESS_DENIED_ERROR
    (1046, Meaning::Denied), // ER_NO_DB_ERROR
    (1048, Meaning::Schema), // ER_BAD_NULL_ERROR
    (1049, Meaning::Denied), // ER_BAD_DB_ERROR
    (1054, Meaning::Schema), // ER_BAD_FIELD_ERROR
    (1059, Meaning::Denied), // ER_TOO_LONG_IDENT: the database's name
    (1060, Meaning::Again), // ER_DUP_FIELDNAME: another 'dblock init' was faster
    (1062, Meaning::Schema), // ER_DUP_ENTRY: only a foreign unique key can say this
    (1064, Meaning::Schema), // ER_PARSE_ERROR: a server too old for the statements
    (1071, Meaning::Denied), // ER_TOO_LONG_KEY
    (1102, Meaning::Denied), // ER_WRONG_DB_NAME
    (1129, Meaning::Denied), // ER_HOST_IS_BLOCKED
    (1130, Meaning::Denied), // ER_HOST_NOT_PRIVILEGED
    (1142, Meaning::Denied), // ER_TABLEACCESS_DENIED_ERROR
    (1143, Meaning::Denied), // ER_COLUMNACCESS_DENIED_ERROR
    (1146, Meaning::Schema), // ER_NO_SUCH_TABLE
    (1193, Meaning::Again), // ER_UNKNOWN_SYSTEM_VARIABLE: a server without the part it belongs to
    (1203, Meaning::Again), // ER_TOO_MANY_USER_CONNECTIONS
    (1205, Meaning::Held),  // ER_LOCK_WAIT_TIMEOUT
    (1213, Meaning::Again), // ER_LOCK_DEADLOCK
    (1226, Meaning::Again), // ER_USER_LIMIT_REACHED
    (1227, Meaning::Denied), // ER_SPECIFIC_ACCESS_DENIED_ERROR
    (1231, Meaning::Denied), // ER_WRONG_VALUE_FOR_VAR: what `session::session` says
    (1242, Meaning::Again), // ER_SUBQUERY_NO_1_ROW: what `queue::unless_waited_for` says
    (1251, Meaning::Denied), // ER_NOT_SUPPORTED_AUTH_MODE
    (1264, Meaning::Schema), // ER_WARN_DATA_OUT_OF_RANGE
    (1265, Meaning::Schema), // WARN_DATA_TRUNCATED
    (1288, Meaning::Schema), // ER_NON_UPDATABLE_TABLE: a view in place of the table
    (1290, Meaning::Option), // ER_OPTION_PREVENTS_STATEMENT: read_only, secure_timestamp
    (1292, Meaning::Schema), // ER_TRUNCATED_WRONG_VALUE: a column of another type
    (1345, Meaning::Schema), // ER_VIEW_NO_EXPLAIN: a view in place of the table
    (1364, Meaning::Schema), // ER_NO_DEFAULT_FOR_FIELD
    (1366, Meaning::Schema), // ER_TRUNCATED_WRONG_VALUE_FOR_FIELD
    (1370, Meaning::Denied), // ER_PROCACCESS_DENIED_ERROR
    (1406, Meaning::Schema), // ER_DATA_TOO_LONG
    (1451, Meaning::Schema), // ER_ROW_IS_REFERENCED_2: a foreign key to a lock
    (1452, Meaning::Schema), // ER_NO_REFERENCED_ROW_2: one from a lock
    (1467, Meaning::Again), // ER_AUTOINC_READ_FAILED: see `locks::NO_TOKEN`
    (1471, Meaning::Schema), // ER_NON_INSERTABLE_TABLE: a view in place of the table
    (1524, Meaning::Denied), // ER_PLUGIN_IS_NOT_LOADED: the one that the account logs in with
    (1665, Meaning::Denied), // ER_BINLOG_STMT_MODE_AND_ROW_ENGINE: STATEMENT and READ COMMITTED
    (1698, Meaning::Denied), // ER_ACCESS_DENIED_NO_PASSWORD_ERROR
    (1709, Meaning::Denied), // ER_INDEX_COLUMN_TOO_LONG
    (1792, Meaning::ReadOnly), // ER_CANT_EXECUTE_IN_READ_ONLY_TRANSACTION
    (1820, Meaning::Denied), // ER_MUST_CHANGE_PASSWORD
    (1836, Meaning::ReadOnly), // ER_READ_ONLY_MODE
    (1862, Meaning::Denied), // ER_MUST_CHANGE_PASSWORD_LOGIN
    (3058, Meaning::Again), // ER_USER_LOCK_DEADLOCK
    (3098, Meaning::Schema), // ER_BEFORE_DML_VALIDATION_ERROR: no table for Group Replication
    (3101, Meaning::Again), // ER_TRANSACTION_ROLLBACK_DURING_COMMIT
    (3118, Meaning::Denied), // ER_ACCOUNT_HAS_BEEN_LOCKED
    (3159, Meaning::Denied), // ER_SECURE_TRANSPORT_REQUIRED
    (3572, Meaning::Again), // ER_LOCK_NOWAIT
    (3819, Meaning::Schema), // ER_CHECK_CONSTRAINT_VIOLATED: MySQL's number for it
    (3955, Meaning::Denied), // ER_USER_ACCESS_DENIED_FOR_USER_ACCOUNT_BLOCKED_BY_PASSWORD_LOCK
    (4025, Meaning::Schema), // ER_CONSTRAINT_FAILED: MariaDB's
    (4150, Meaning::Denied), // ER_USER_IS_BLOCKED: MariaDB's, after too many wrong passwords
    (4151, Meaning::Denied), // ER_ACCOUNT_HAS_BEEN_LOCKED: MariaDB's
    (4501, Meaning::Denied), // MySQL Router with connection_sharing: several statements in a packet
];

fn meaning(code: u16, message: &str) -> Meaning {
    let known = CODES.iter().find(|(known, _)| *known == code);
    match known.map_or(Meaning::Unknown, |(_, meaning)| *meaning) {
        // The server names its option in every language.
        Meaning::Option if message.contains("read-only") || message.contains("read_only") => {
            Meaning::ReadOnly
        }
        Meaning::Option => Meaning::Denied,
        // A server that refuses user-level locks is healthy, and waiters do without them:
        // ER_UNKNOWN_ERROR (Percona), ER_NOT_SUPPORTED_YET, ER_SP_DOES_NOT_EXIST.
        _ if matches!(code, 1105 | 1235 | 1305) && message.contains("_LOCK") => Meaning::Again,
        other => other,
    }
}

/// An error, and the state of the connection after it.
#[derive(Debug)]
pub(super) struct Fault {
    pub(super) error: StoreError,
    /// Whether the connection is still in step with the server. It is only after an
    /// error that the server itself sent. Otherwise the next answer may belong to an
    /// earlier statement.
    pub(super) in_step: bool,
    /// Whether another host of the server may do better, because this one refuses its
    /// work or does not answer.
    pub(super) other_host: bool,
}

impl Fault {
    fn lost(error: StoreError) -> Self {
        Self {
            error,
            in_step: false,
            other_host: false,
        }
    }

    fn interrupted(server: &Server, cause: &io::Error) -> Self {
        let silent = is_timeout(cause);
        let text = if silent {
            format!("no answer from {server} in time")
        } else {
            let why = ending(cause);
            format!("lost the connection to {server}: {why}; check the server and the network")
        };
        Self {
            other_host: silent,
            ..Self::lost(StoreError::Unavailable(text))
        }
    }
}

/// Returns what the server lacks, if the error to a session's settings reveals more
/// than was known.
pub(super) fn lacks(error: &mysql::Error, known: Lacks) -> Option<Lacks> {
    let mysql::Error::MySqlError(sent) = error else {
        return None;
    };
    let mut lacks = known;
    match sent.code {
        1290 if sent.message.contains("secure-timestamp") => lacks.clock = true,
        1193 if sent.message.contains("wsrep") => lacks.wsrep = Wsrep::Absent,
        1231 if sent.message.contains(HAS_GALERA) => lacks.wsrep = Wsrep::Present,
        _ => {}
    }
    (lacks != known).then_some(lacks)
}

/// Returns whether a session's settings were refused because its time is not the
/// server's.
pub(super) fn is_preset_clock(error: &mysql::Error) -> bool {
    matches!(error, mysql::Error::MySqlError(sent) if sent.message.contains(PRESET_CLOCK))
}

/// Returns whether a Galera node is not ready, and executes nothing but SET and SHOW.
pub(super) fn is_unready(error: &mysql::Error) -> bool {
    matches!(error, mysql::Error::MySqlError(sent) if sent.code == 1047)
}

pub(super) fn classify(error: &mysql::Error, server: &Server) -> Fault {
    match error {
        mysql::Error::MySqlError(sent) => {
            let meaning = meaning(sent.code, &sent.message);
            Fault {
                error: sent_error(sent, meaning, server),
                in_step: !matches!(meaning, Meaning::Unknown | Meaning::ReadOnly),
                other_host: matches!(
                    meaning,
                    Meaning::Unknown | Meaning::ReadOnly | Meaning::Held
                ),
            }
        }
        mysql::Error::DriverError(DriverError::TlsNotSupported) => Fault::lost(StoreError::Denied(
            format!("{server} offers no TLS, but ssl-mode requires it; no password was sent"),
        )),
        mysql::Error::DriverError(DriverError::UnknownAuthPlugin(plugin)) => {
            Fault::lost(unknown_plugin(server, &quote(plugin)))
        }
        other => match stream_error(other) {
            Some(cause) => Fault::interrupted(server, cause),
            None => Fault::lost(StoreError::Unavailable(format!(
                "{server} sent an invalid answer; check any proxy in between"
            ))),
        },
    }
}

/// Returns the error for an account that dblock cannot log in to. To hide whether an
/// account exists, MySQL names one of its plugins for a missing one, too.
fn unknown_plugin(server: &Server, plugin: &str) -> StoreError {
    let account = server.user.as_ref();
    let account = account.map_or_else(String::new, |name| format!(" '{name}'"));
    StoreError::Denied(format!(
        "cannot log in to {server}: the account{account} does not exist, or uses the \
         authentication plugin '{plugin}', which dblock does not support; it supports \
         caching_sha2_password, mysql_native_password, client_ed25519 and parsec"
    ))
}

/// Returns the error for a message from the server.
fn sent_error(sent: &mysql::MySqlError, meaning: Meaning, server: &Server) -> StoreError {
    let (said, code) = (quote(&sent.message), sent.code);
    let advised = |usual| format!("{said} ({code}); {}", remedy(code).unwrap_or(usual));
    match meaning {
        Meaning::Again => StoreError::Transient(format!(
            "{server} reports a temporary error: {}",
            advised("try again")
        )),
        Meaning::Held => StoreError::Transient(format!(
            "{server} reports a temporary error: {said} ({code}); something locks dblock's \
             tables, such as a backup, perhaps the job itself: run 'dblock doctor'"
        )),
        Meaning::Unknown => {
            StoreError::Unavailable(format!("{server} failed: {}", advised("see its error log")))
        }
        Meaning::ReadOnly => StoreError::ReadOnly(format!(
            "{server} is read-only: {}",
            advised("list the primary in the URL")
        )),
        Meaning::Denied | Meaning::Option if code == 1045 && server.password.is_none() => {
            StoreError::Denied(format!(
                "{server} refuses: {said} ({code}); set DBLOCK_PASSWORD or DBLOCK_PASSWORD_FILE"
            ))
        }
        Meaning::Denied if said.contains(PRESET_CLOCK) => StoreError::Denied(format!(
            "{server} is a Galera node, and something (such as init_connect or a proxy) sets \
             another time for each session, which dblock cannot reset there"
        )),
        // Only a view needs this privilege.
        Meaning::Denied if said.contains("SHOW VIEW") => StoreError::Schema(format!(
            "dblock_lock on {server} is a view and must be a table: {said} ({code})"
        )),
        // `at_login` knows enough to give advice.
        Meaning::Denied if code == 1045 => {
            StoreError::Denied(format!("{server} refuses: {said} ({code})"))
        }
        Meaning::Denied | Meaning::Option => StoreError::Denied(format!(
            "{server} refuses: {}",
            advised("ask its administrator")
        )),
        Meaning::Schema if code == 1146 => StoreError::Schema(format!(
            "the tables are missing on {server}: {said} ({code}); create them with 'dblock init'"
        )),
        Meaning::Schema if code == 1054 => StoreError::Schema(format!(
            "the tables on {server} are from an earlier version: {said} ({code}); run 'dblock \
             init'"
        )),
        Meaning::Schema => StoreError::Schema(format!(
            "the tables on {server} do not fit dblock's schema: {}",
            advised("compare with 'dblock init --print-sql'")
        )),
    }
}

/// Returns the meaning of an error while connecting. Whatever it is, no statement was
/// sent. `encrypted` says whether the connection had TLS.
pub(super) fn at_login(error: &mysql::Error, server: &Server, encrypted: bool) -> StoreError {
    // Only here: on a connection in use, the same fault does not show what the server
    // has done.
    match stream_error(error).and_then(net::explain) {
        Some(TlsFault::Lasting(why)) => {
            return StoreError::Denied(format!("cannot use TLS with {server}: {why}"));
        }
        Some(TlsFault::Passing(why)) => {
            return StoreError::Unreachable(format!("cannot use TLS with {server}: {why}"));
        }
        None => {}
    }
    if wants_password(error) {
        return StoreError::Denied(format!(
            "{server} asks for the password in plain text, which dblock sends only if it is \
             protected: use TLS (ssl-mode=required), or give a copy of the server's public key \
             (server-public-key-path)"
        ));
    }
    if is_foreign(error) {
        return StoreError::Unreachable(format!(
            "the service at {server} does not speak the classic MySQL protocol, whose port is \
             usually 3306"
        ));
    }
    match classify(error, server).error {
        StoreError::Unavailable(said) => StoreError::Unreachable(said),
        StoreError::Denied(said) if server.password.is_some() && is_access_denied(error) => {
            if let Some(wrong) = server.password.as_ref().and_then(Secret::oddity) {
                return StoreError::Denied(format!("{said}; the given password {wrong}"));
            }
            // The server reports the same for a wrong password.
            let demand = match (&server.site, encrypted) {
                (Site::Hosts(_), false) => "TLS (ssl-mode)",
                (Site::Socket(_), false) => "TLS (ssl-mode=required)",
                (_, true) if !server.tls.has_identity() => {
                    "a client certificate (ssl-cert, ssl-key)"
                }
                _ => return StoreError::Denied(format!("{said}; check the user and the password")),
            };
            let hint = "if the password is right, the account may require";
            StoreError::Denied(format!("{said}; {hint} {demand}"))
        }
        other => other,
    }
}

/// Returns whether the server wants a password that nothing would protect.
fn wants_password(error: &mysql::Error) -> bool {
    matches!(error, mysql::Error::MySqlError(sent) if sent.code == NEEDS_PROTECTION)
}

/// Returns whether the answer is not from MySQL's classic protocol, but from the X
/// Protocol of port 33060, or another service.
fn is_foreign(error: &mysql::Error) -> bool {
    match error {
        mysql::Error::DriverError(fault) => matches!(
            fault,
            DriverError::PacketOutOfSync
                | DriverError::Protocol41NotSet
                | DriverError::UnexpectedPacket
        ),
        // A packet that cannot be parsed.
        mysql::Error::IoError(_) => true,
        mysql::Error::CodecError(codec) => codec.source().is_none(),
        _ => false,
    }
}

/// Returns whether this is `ER_ACCESS_DENIED_ERROR`.
fn is_access_denied(error: &mysql::Error) -> bool {
    matches!(error, mysql::Error::MySqlError(sent) if sent.code == 1045)
}

/// Returns why the connection was lost. Other I/O errors are packets that cannot be
/// parsed.
pub(super) fn stream_error(error: &mysql::Error) -> Option<&io::Error> {
    match error {
        mysql::Error::CodecError(codec) => codec.source()?.downcast_ref(),
        _ => None,
    }
}

/// Returns what a failed login says about the next one.
pub(super) fn cause(error: &mysql::Error) -> Cause {
    match error {
        // ER_CON_COUNT_ERROR, ER_TOO_MANY_USER_CONNECTIONS, ER_USER_LIMIT_REACHED
        mysql::Error::MySqlError(sent) if matches!(sent.code, 1040 | 1203 | 1226) => Cause::Full,
        _ => stream_error(error).map_or(Cause::Other, Cause::of),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_code_stands_once_and_in_order() {
        assert!(CODES.windows(2).all(|pair| pair[0].0 < pair[1].0));
    }

    #[test]
    fn what_nobody_knows_is_unknown() {
        for code in [
            1021, 1030, 1047, 1053, 1114, 1180, 1317, 1927, 1969, 3024, 9001,
        ] {
            assert_eq!(meaning(code, ""), Meaning::Unknown, "{code}");
        }
        for code in [2006, 2013, 4031, 1158, 1159, 1160, 1161, 65535] {
            assert_eq!(meaning(code, ""), Meaning::Unknown, "{code}");
        }
    }

    #[test]
    fn each_known_code_has_its_class() {
        for code in [
            1020, 1040, 1060, 1193, 1203, 1213, 1226, 1467, 3058, 3101, 3572,
        ] {
            assert_eq!(meaning(code, ""), Meaning::Again, "{code}");
        }
        assert_eq!(meaning(1205, ""), Meaning::Held);
        for code in [1792, 1836] {
            assert_eq!(meaning(code, ""), Meaning::ReadOnly, "{code}");
        }
        for code in [
            1044, 1045, 1049, 1059, 1102, 1129, 1130, 1142, 1143, 1227, 1251, 1370, 1524, 1665,
            1698, 1820, 1862, 3118, 3159, 3955, 4150, 4151, 4501,
        ] {
            assert_eq!(meaning(code, ""), Meaning::Denied, "{code}");
        }
        for code in [
            1048, 1054, 1062, 1064, 1146, 1264, 1265, 1288, 1292, 1364, 1366, 1406, 1451, 1452,
            1471, 3098, 3819, 4025,
        ] {
            assert_eq!(meaning(code, ""), Meaning::Schema, "{code}");
        }
    }

    #[test]
    fn what_cannot_be_seen_of_a_password_is_named() {
        let oddity = |text: &str| Secret::oddity(&Secret::new(text.to_owned())).unwrap_or_default();
        for plain in ["", "p", "p w", "'", "\"p'", "'p"] {
            assert_eq!(oddity(plain), "", "{plain}");
        }
        for (text, word) in [
            ("p\n", "line end"),
            ("p\r\n", "line end"),
            (" p", "blank"),
            ("\"p\"", "quotes"),
            ("'p'", "quotes"),
        ] {
            assert!(oddity(text).contains(word), "{text}");
        }
    }

    #[test]
    fn an_option_that_forbids_is_not_always_read_only() {
        let said = |option: &str| {
            let text = format!("The server is running with the --{option} option so it cannot");
            meaning(1290, &text)
        };
        assert_eq!(said("read-only"), Meaning::ReadOnly);
        assert_eq!(said("super-read-only"), Meaning::ReadOnly);
        assert_eq!(said("innodb_read_only"), Meaning::ReadOnly);
        assert_eq!(said("secure-timestamp"), Meaning::Denied);
        assert_eq!(said("skip-grant-tables"), Meaning::Denied);
    }
}
