//! The settings at the start of each packet, and the end of a session.

use super::group::{GroupMembership, GroupNeed};
use super::primary::{IS_READ_ONLY, NEEDS_PRIMARY};

/// Number of statements of [`session_statements`].
pub(super) const SESSION_STATEMENT_COUNT: usize = 2;

/// Returns the settings that the other statements of a packet rely on. They only
/// limit waits, undo presets of the server, and fix the character set of results.
/// They are part of each packet, because a preset could change the meaning of a
/// statement: without `autocommit` nothing would be committed, `sql_select_limit` and
/// `max_join_size` would truncate results, and some modes treat an empty text as
/// null, or the assignments of an UPDATE as simultaneous.
///
/// The session may also have an open transaction, from `init_connect`, a pool, a
/// COMMIT with `completion_type=CHAIN`, or an attempt that has failed. A grant in it would
/// be undone when the connection ends, and turning on `autocommit` would commit it, so it
/// is rolled back first. Without the comment in front, ProxySQL would answer the ROLLBACK
/// itself and drop the rest of the packet.
pub(super) fn session_statements(
    lock_wait_seconds: u64,
    idle_seconds: u64,
    unsupported: UnsupportedSettings,
    node: NodeState,
    need: GroupNeed,
    needs_primary: bool,
) -> [String; SESSION_STATEMENT_COUNT] {
    let clock = if unsupported.clock {
        ""
    } else {
        "timestamp=DEFAULT, "
    };
    // A Galera node may be behind the others. It must apply their commits before it
    // answers reads (1), UPDATE and DELETE (2), and INSERT (4). Elsewhere the
    // variable has no effect.
    let sync = unsupported.wsrep.wrap_galera_only(", wsrep_sync_wait=7");

    let (mut mode, consistency) = unsupported
        .group
        .sql_mode_and_settings(need, sql_mode_with_galera_checks(unsupported));
    if needs_primary {
        mode = format!("IF({IS_READ_ONLY},'{NEEDS_PRIMARY}',{mode})");
    }

    let settings = format!(
        "SET SESSION autocommit=1, completion_type='NO_CHAIN', {clock}character_set_results=utf8mb4, \
         sql_mode={mode}, sql_select_limit=18446744073709551615, \
         sql_safe_updates=0, sql_big_selects=1, \
         innodb_lock_wait_timeout={lock_wait_seconds}, lock_wait_timeout={lock_wait_seconds}, \
         wait_timeout={idle_seconds}{sync}{consistency}"
    );
    let undo = match node {
        NodeState::Ready => ROLLBACK,
        NodeState::Unready => "SET SESSION autocommit=1",
    };
    [undo.to_owned(), settings]
}

/// Returns an expression for `sql_mode`. It yields the strict mode, or a mode that does not exist
/// and so makes the settings fail.
fn sql_mode_with_galera_checks(unsupported: UnsupportedSettings) -> String {
    let mut mode = "'STRICT_ALL_TABLES'".to_owned();

    // A Galera node reads its clock once for a packet, before the packet can reset a preset time.
    // In that case, the settings have to fail. (With --sysdate-is-now there is nothing to compare.)
    if !unsupported.clock {
        let is_preset = "@@wsrep_on AND ABS(TIMESTAMPDIFF(SECOND,SYSDATE(),NOW()))>1";
        let or_is_preset = unsupported
            .wsrep
            .wrap_galera_only(&format!("OR {is_preset}"));
        mode = format!("IF(0{or_is_preset},'{PRESET_CLOCK}',{mode})");
    }

    // Likewise, the settings fail on a MySQL with Galera, before it can return stale data. A
    // separate query would cost every other MySQL a round trip.
    if unsupported.wsrep == Wsrep::IfMariadb {
        mode = format!("IF({MYSQL_WITH_GALERA},'{HAS_GALERA}',{mode})");
    }
    mode
}

/// Ends any transaction that the session already has.
pub(super) const ROLLBACK: &str = "/* dblock */ ROLLBACK AND NO CHAIN NO RELEASE";

/// Whether a server executes more than SET and SHOW.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeState {
    /// The server executes all statements, as far as is known.
    Ready,
    /// It is a node that has lost its Galera cluster, and refuses even ROLLBACK.
    Unready,
}

/// Marks the error with which [`session_statements`] fails if the session's time is not the server's. Send
/// [`OWN_CLOCK`] before retrying.
pub(super) const PRESET_CLOCK: &str = "THE_TIME_OF_THE_SERVER";

/// Gives a session the server's time, from the next packet on.
pub(super) const OWN_CLOCK: &str = "SET SESSION timestamp=DEFAULT";

/// Settings that a server refuses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct UnsupportedSettings {
    /// Setting the session's time. On a server that forbids this, no session has a preset time.
    pub(super) clock: bool,
    /// The check of whether the server is read-only.
    pub(super) read_only: bool,
    /// User-level locks that a waiter can check quickly. The greeting shows this for TiDB.
    pub(super) user_locks: bool,
    pub(super) wsrep: Wsrep,
    pub(super) group: GroupMembership,
}

/// Whether a server has the variables of Galera. Naming one that it lacks is an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Wsrep {
    /// Assumed until a server rejects the settings: MariaDB has the variables, and MySQL does not.
    #[default]
    IfMariadb,
    Present,
    Absent,
}

impl Wsrep {
    /// Returns a part of a statement that only servers with the variables read.
    fn wrap_galera_only(self, part: &str) -> String {
        match self {
            Self::IfMariadb => format!(" /*M!100100 {part} */"),
            Self::Present => format!(" {part}"),
            Self::Absent => String::new(),
        }
    }
}

/// The condition for Percona's and Codership's builds of MySQL with Galera.
const MYSQL_WITH_GALERA: &str = "@@version_comment LIKE '%XtraDB Cluster%' \
     OR @@version_comment LIKE '%wsrep%' OR @@version_comment LIKE '%Galera%'";

/// Marks the error with which [`session_statements`] fails on MySQL with Galera. Retry with
/// [`Wsrep::Present`].
pub(super) const HAS_GALERA: &str = "THE_SETTINGS_OF_GALERA";

/// Returns an expression that is null on a Galera node, and `call` elsewhere.
pub(super) fn unless_galera_sql(call: &str, unsupported: UnsupportedSettings) -> String {
    let is_on = unsupported.wsrep.wrap_galera_only("OR @@wsrep_on");
    format!("IF({MYSQL_WITH_GALERA}{is_on},NULL,{call})")
}

/// Selects 0 if MariaDB has no open transaction. When a Galera node aborts one between two statements
/// of a packet, it may report no error: the rest then runs without a transaction, and COMMIT succeeds.
pub(super) const IS_IN_TRANSACTION: &str = "SELECT 1 /*M! AND @@in_transaction */";

/// Shows the server's sessions and their statements. An account always sees its own.
pub(super) const SHOW_SESSIONS: &str = "SHOW FULL PROCESSLIST";

/// Shows the sessions again, a moment later.
pub(super) fn delayed_processlist_sql() -> String {
    format!("DO SLEEP(0.002);\n{SHOW_SESSIONS}")
}

/// Ends a connection with the statement that it waits for, and shows the remaining
/// sessions a moment later. An account may always end its own connections.
pub(super) fn kill_sql(connection: u32) -> String {
    format!("KILL {connection};\n{}", delayed_processlist_sql())
}
