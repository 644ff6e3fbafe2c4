//! The sessions that block dblock's tables.

use super::client::ReconnectingClient;
use super::examine::{SESSIONS, SESSIONS_OF_MYSQL};
use crate::store::StoreError;
use crate::store::quotation::quote;
use crate::store::sql::{SqlClient, TextRow};

/// The views of a server's row locks, table locks and global lock (FLUSH TABLES WITH READ
/// LOCK). In the SQL, `b` is the blocking transaction, and `p` its session.
struct LockViews {
    sessions: &'static str,
    rows: &'static str,
    tables: &'static str,
    tables_need: &'static str,
}

const MYSQL: LockViews = LockViews {
    sessions: SESSIONS_OF_MYSQL,
    rows: "performance_schema.data_lock_waits w ON b.trx_id=w.blocking_engine_transaction_id \
        JOIN performance_schema.data_locks l ON l.engine_lock_id=w.blocking_engine_lock_id \
        AND l.object_schema=DATABASE() AND l.object_name LIKE 'dblock\\_%'",
    tables: "performance_schema.metadata_locks m ON p.thread_id=m.owner_thread_id \
        WHERE m.lock_status='GRANTED' AND (m.object_type='GLOBAL' AND m.lock_type='SHARED' \
        OR m.object_schema=DATABASE() AND m.object_name LIKE 'dblock\\_%' AND m.lock_type IN \
        ('EXCLUSIVE','SHARED_NO_WRITE','SHARED_NO_READ_WRITE','SHARED_READ_ONLY'))",
    tables_need: "SELECT on performance_schema",
};

const MARIADB: LockViews = LockViews {
    sessions: SESSIONS,
    rows: "information_schema.innodb_lock_waits w ON b.trx_id=w.blocking_trx_id \
        JOIN information_schema.innodb_locks l ON l.lock_id=w.blocking_lock_id \
        AND l.lock_table LIKE CONCAT('`', DATABASE(), '`.`dblock\\_%')",
    tables: "information_schema.metadata_lock_info m ON p.id=m.thread_id \
        WHERE m.lock_mode LIKE 'MDL_BACKUP_FTWRL_' OR m.table_schema=DATABASE() \
        AND m.table_name LIKE 'dblock\\_%' AND m.lock_mode IN ('MDL_EXCLUSIVE',\
        'MDL_SHARED_NO_WRITE','MDL_SHARED_NO_READ_WRITE','MDL_SHARED_READ_ONLY')",
    tables_need: "the metadata_lock_info plugin (INSTALL SONAME 'metadata_lock_info')",
};

/// See [`Admin::blockers`](crate::store::contract::Admin::blockers).
pub(super) fn find(client: &mut ReconnectingClient) -> Result<Vec<String>, StoreError> {
    let views = match client.ask("SELECT VERSION()")?.cell::<String>(0) {
        Some(version) if !version.contains("MariaDB") => MYSQL,
        _ => MARIADB,
    };

    let doing = "p.info, CONCAT('(', LOWER(p.command), ')')";
    let rows = format!(
        "SELECT DISTINCT b.trx_mysql_thread_id, p.user, p.host, \
         TIMESTAMPDIFF(SECOND, b.trx_started, NOW()), COALESCE(b.trx_query, {doing}) \
         FROM information_schema.innodb_trx b JOIN {} LEFT JOIN {} p ON p.id=b.trx_mysql_thread_id",
        views.rows, views.sessions
    );
    let tables = format!(
        "SELECT DISTINCT p.id, p.user, p.host, p.time, COALESCE({doing}) FROM {} p JOIN {}",
        views.sessions, views.tables
    );

    let mut lines = Vec::new();
    let mut lacking = Vec::new();
    for (query, needs) in [(rows, "the PROCESS privilege"), (tables, views.tables_need)] {
        match client.ask_if_possible(query)? {
            Some(answer) => lines.extend(answer.rows.iter().map(describe)),
            None => lacking.push(needs),
        }
    }

    if lines.is_empty() && !lacking.is_empty() {
        let text = format!(
            "dblock cannot detect such sessions without {}",
            lacking.join(" and ")
        );
        return Err(StoreError::Denied(text.into()));
    }
    Ok(lines)
}

fn describe(row: &TextRow) -> String {
    let [thread, user, host, seconds, statement] =
        std::array::from_fn(|column| quote(row.at(column).unwrap_or("?")));
    format!("thread {thread} of {user}@{host} (running for {seconds}s): {statement}")
}
