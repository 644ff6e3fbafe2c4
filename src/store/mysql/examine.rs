//! Queries about the server, for [`doctor`] to judge, and about the sessions that
//! block its tables.

use super::link::Link;
use super::packet::StatementResult;
use super::schema::{HISTORY, LOCKS};
use super::sql::NOW;
use super::{doctor, schema, wording};
use crate::store::{Finding, StoreError};

/// Reads variables and status counters. A node that has lost its cluster answers
/// nothing else.
pub(super) fn values(link: &mut Link) -> Result<doctor::Values, StoreError> {
    let answers = link.exchange_all(&[
        show_global("VARIABLES", doctor::VARIABLES),
        show_global("STATUS", doctor::COUNTERS),
    ])?;
    Ok(read_global(&answers))
}

/// Reads the answers to [`show_global`]. What is no text is left out.
pub(super) fn read_global(answers: &[StatementResult]) -> doctor::Values {
    let rows = answers.iter().flat_map(|answer| &answer.rows);
    let pair = |row: &mysql::Row| -> Option<(String, String)> {
        Some((row.get_opt(0)?.ok()?, row.get_opt(1)?.ok()?))
    };
    let pairs = rows.filter_map(pair);
    pairs
        .map(|(name, value)| (name.to_lowercase(), value))
        .collect()
}

/// Collects facts about the server, except those that the account may not read.
fn facts(link: &mut Link) -> Result<doctor::Facts, StoreError> {
    let mut facts = doctor::Facts {
        values: values(link)?,
        ..doctor::Facts::default()
    };
    if facts.has_lost_its_cluster() {
        return Ok(facts);
    }
    let mut session = || -> Result<_, StoreError> {
        let answer = link.ask(session_and_time())?;
        let row = answer.rows.first();
        Ok(row.map(|row| (row.get::<u64, _>(0), row.get::<String, _>(1))))
    };
    facts.changes_sessions = session()? != session()?;
    let count = |answer: StatementResult| answer.rows.first()?.get::<u64, _>(0);
    for sessions in [SESSIONS, SESSIONS_OF_MYSQL] {
        let replicas = link.ask_if_possible(replicas(sessions))?.and_then(count);
        facts.replicas = facts.replicas.max(replicas.unwrap_or(0));
    }
    facts.triggers = link
        .ask_if_possible(triggers())?
        .and_then(count)
        .unwrap_or(0);
    let foreign_keys = link.ask_if_possible(foreign_keys())?;
    facts.foreign_keys = foreign_keys.and_then(count).unwrap_or(0);
    if facts
        .values
        .contains_key("group_replication_single_primary_mode")
        && let Some(answer) = link.ask_if_possible(members())?
        && let Some(row) = answer.rows.first()
    {
        let state: Option<String> = row.get_opt(0).and_then(Result::ok);
        facts.member = state.map(|state| doctor::Member {
            state,
            members: row.get(1).unwrap_or(0),
            unreachable: row.get(2).unwrap_or(0),
        });
    }
    privileges(link, &mut facts)?;
    Ok(facts)
}

/// Finds the tables that the account may not use as required.
fn privileges(link: &mut Link, facts: &mut doctor::Facts) -> Result<(), StoreError> {
    let answer = link.ask("SELECT DATABASE(), CURRENT_USER()")?;
    let names = answer.rows.first();
    let name = |column| names.and_then(|row| row.get_opt::<String, _>(column)?.ok());
    let (database, account) = (name(0), name(1));
    for (table, statement) in privilege_checks(facts.is_mariadb()) {
        let (why, grant) = match link.ask(statement) {
            Ok(_) => continue,
            Err(StoreError::Denied(said)) => {
                let names = database.as_deref().zip(account.as_deref());
                match names.and_then(|names| grant(table, names)) {
                    Some(grant) => ("privileges are missing".to_owned(), Some(grant)),
                    None => (said, None),
                }
            }
            // The check of the schema says more.
            Err(StoreError::Schema(_) | StoreError::Transient(_))
                if doctor::NEEDED.contains(&table) =>
            {
                continue;
            }
            Err(StoreError::Schema(said)) => (said, None),
            // On a read-only server, EXPLAIN fails for every account.
            Err(StoreError::ReadOnly(_)) => break,
            // Somebody locks the tables. A later check finds out who.
            Err(StoreError::Transient(said)) => {
                facts.hindrance = Some(said);
                break;
            }
            Err(error) => return Err(error),
        };
        if facts.unusable.iter().all(|known| known.table != table) {
            facts.unusable.push(doctor::Unusable { table, why, grant });
        }
    }
    Ok(())
}

/// See [`Store::examine`](crate::store::Store::examine).
pub(super) fn examine(link: &mut Link) -> Result<Vec<Finding>, StoreError> {
    let facts = facts(link)?;
    let mut findings = doctor::judge(&facts);
    if link.relies_on_cache() {
        findings.push(Finding::warning(
            "password",
            "the login works only while the server has the password cached",
            "after a restart of the server, running jobs are stopped and no new one starts",
            "use TLS, or set server-public-key-path to a copy of its public_key.pem;\n\
             on a trusted network, set get-server-public-key = true in config.toml",
        ));
    }
    if facts.has_lost_its_cluster() {
        return Ok(findings);
    }
    if !facts.can_lock() {
        // Whoever may not use a table does not see how it is made.
        return Ok(findings);
    }
    let looked = schema::look(link);
    let looked = looked.and_then(|missing| schema::check_tokens(link).map(|()| missing.advice()));
    findings.push(match looked {
        Ok(None) => Finding::fine("schema", "the tables are up to date"),
        Ok(Some(said)) => Finding::warning(
            "schema",
            said,
            "locks work without these columns, but their data is not recorded",
            "run 'dblock init' with an account that may alter tables",
        ),
        Err(StoreError::Schema(said)) => Finding::failure(
            "schema",
            said,
            "dblock refuses all locks, because they might not exclude",
            "run 'dblock init' with an account that may create and alter tables",
        ),
        Err(error) if error.may_pass() => Finding::warning(
            "schema",
            error.to_string(),
            "the tables could not be checked",
            "see the other findings, and run 'dblock doctor' again",
        ),
        Err(error) => return Err(error),
    });
    Ok(findings)
}

/// See [`Store::blockers`](crate::store::Store::blockers).
pub(super) fn blockers(link: &mut Link) -> Result<Vec<String>, StoreError> {
    let version = link.ask("SELECT VERSION()")?;
    let version: Option<String> = version.rows.first().and_then(|row| row.get(0));
    let is_mysql = version.is_some_and(|version| !version.contains("MariaDB"));
    let whole_tables = if is_mysql {
        "SELECT on performance_schema"
    } else {
        "the plugin metadata_lock_info (INSTALL SONAME 'metadata_lock_info')"
    };
    let mut lines = Vec::new();
    let mut lacking = Vec::new();
    for (statement, needs) in [
        (row_blockers(is_mysql), "the PROCESS privilege"),
        (table_blockers(is_mysql), whole_tables),
    ] {
        let Some(answer) = link.ask_if_possible(statement)? else {
            lacking.push(needs);
            continue;
        };
        for row in answer.rows {
            let text = |column: usize| {
                let text = row.get_opt::<String, _>(column).and_then(Result::ok);
                wording::quote(text.as_deref().unwrap_or("?"))
            };
            lines.push(format!(
                "thread {} of {}@{}, for {} s: {}",
                text(0),
                text(1),
                text(2),
                text(3),
                text(4)
            ));
        }
    }
    if lines.is_empty() && !lacking.is_empty() {
        let lacking = lacking.join(" and ");
        return Err(StoreError::Denied(format!(
            "to see them, the account needs {lacking}"
        )));
    }
    Ok(lines)
}

/// Returns the server's clock.
pub(super) fn time(link: &mut Link) -> Result<Option<i64>, StoreError> {
    let answer = link.ask(session_and_time())?;
    Ok(answer.rows.first().and_then(|row| row.get(3)))
}

/// Selects global variables or status counters by their names.
pub(super) fn show_global(kind: &str, names: &[&str]) -> String {
    let names: Vec<_> = names.iter().map(|name| format!("'{name}'")).collect();
    let names = names.join(",");
    format!("SHOW GLOBAL {kind} WHERE Variable_name IN ({names})")
}

/// Selects the session's id, the server that answers, and its time.
fn session_and_time() -> String {
    format!("SELECT CONNECTION_ID(), @@hostname, @@port, {NOW}")
}

/// The table of sessions that every server has. MySQL cannot read it (error 3854)
/// while any session sends a four-byte character.
const SESSIONS: &str = "information_schema.processlist";

/// The same from MySQL's performance schema, which may be disabled.
const SESSIONS_OF_MYSQL: &str = "(SELECT thread_id, processlist_id AS id, \
     processlist_user AS user, processlist_host AS host, processlist_command AS command, \
     processlist_time AS time, processlist_info AS info FROM performance_schema.threads)";

/// Counts the connected replicas. An account without PROCESS sees none.
fn replicas(sessions: &str) -> String {
    format!("SELECT COUNT(*) FROM {sessions} AS sessions WHERE command LIKE 'Binlog Dump%'")
}

/// Selects the state of this member of a replication group, the number of members,
/// and the number of those that it cannot reach.
fn members() -> String {
    "SELECT MAX(IF(member_id=@@server_uuid, member_state, NULL)), COUNT(*), \
     COUNT(IF(member_state='UNREACHABLE', 1, NULL)) \
     FROM performance_schema.replication_group_members"
        .to_owned()
}

/// Counts the triggers on the lock table.
fn triggers() -> String {
    "SELECT COUNT(*) FROM information_schema.triggers \
     WHERE event_object_schema=DATABASE() AND event_object_table='dblock_lock'"
        .to_owned()
}

/// Counts the foreign keys from and to the lock table.
fn foreign_keys() -> String {
    "SELECT COUNT(*) FROM information_schema.referential_constraints \
     WHERE constraint_schema=DATABASE() AND table_name='dblock_lock' \
     OR unique_constraint_schema=DATABASE() AND referenced_table_name='dblock_lock'"
        .to_owned()
}

/// Returns statements that fail unless the account has a privilege on a table. EXPLAIN
/// changes nothing. It waits for whoever locks the table, unless MariaDB is told not to,
/// so that other servers are not asked about the table of locks.
fn privilege_checks(is_mariadb: bool) -> Vec<(&'static str, String)> {
    let tables = [LOCKS, "dblock_waiter", HISTORY, "dblock_skip"];
    let tables = tables
        .into_iter()
        .filter(|table| is_mariadb || *table != LOCKS);
    let at_once = if is_mariadb {
        "SET STATEMENT lock_wait_timeout=0 FOR "
    } else {
        ""
    };
    let checks = tables.flat_map(|table| {
        let statements = [
            format!("SELECT * FROM {table}"),
            format!("INSERT INTO {table} SELECT * FROM {table}"),
            format!("UPDATE {table} SET lock_key=lock_key WHERE lock_key=''"),
            format!("DELETE FROM {table} WHERE lock_key=''"),
        ];
        statements.map(|statement| (table, format!("{at_once}EXPLAIN {statement}")))
    });
    let meta = format!("{at_once}EXPLAIN SELECT * FROM dblock_meta");
    checks.chain([("dblock_meta", meta)]).collect()
}

/// Returns the statement that grants an account its privileges on a table. `account` is
/// the one that the server has chosen for the login.
fn grant(table: &str, (database, account): (&str, &str)) -> Option<String> {
    let (user, host) = account.rsplit_once('@')?;
    let script = schema::script(database, Some(user), host);
    let name = format!(".{table} TO ");
    let mut lines = script.lines();
    let line = lines.find(|line| line.starts_with("GRANT ") && line.contains(&name));
    line.map(str::to_owned)
}

/// Selects the sessions that block rows of dblock's tables: thread, user, host,
/// seconds since the transaction began, and current statement. MySQL and MariaDB keep
/// InnoDB's locks in different tables.
fn row_blockers(is_mysql: bool) -> String {
    let (sessions, waits, on, locks) = if is_mysql {
        (
            SESSIONS_OF_MYSQL,
            "performance_schema.data_lock_waits w",
            "b.trx_id=w.blocking_engine_transaction_id",
            "performance_schema.data_locks l ON l.engine_lock_id=w.blocking_engine_lock_id \
             AND l.object_schema=DATABASE() AND l.object_name LIKE 'dblock\\_%'",
        )
    } else {
        (
            SESSIONS,
            "information_schema.innodb_lock_waits w",
            "b.trx_id=w.blocking_trx_id",
            "information_schema.innodb_locks l ON l.lock_id=w.blocking_lock_id \
             AND l.lock_table LIKE CONCAT('`', DATABASE(), '`.`dblock\\_%')",
        )
    };
    format!(
        "SELECT DISTINCT b.trx_mysql_thread_id, p.user, p.host, \
         TIMESTAMPDIFF(SECOND, b.trx_started, NOW()), \
         COALESCE(b.trx_query, p.info, CONCAT('(', LOWER(p.command), ')')) \
         FROM {waits} JOIN information_schema.innodb_trx b ON {on} JOIN {locks} \
         LEFT JOIN {sessions} p ON p.id=b.trx_mysql_thread_id"
    )
}

/// Selects the sessions that lock a whole table of dblock, or all tables of the
/// server (FLUSH TABLES WITH READ LOCK), in the same form.
fn table_blockers(is_mysql: bool) -> String {
    let locks = if is_mysql {
        format!(
            "performance_schema.metadata_locks m \
             JOIN {SESSIONS_OF_MYSQL} p ON p.thread_id=m.owner_thread_id \
             WHERE m.lock_status='GRANTED' AND (m.object_type='GLOBAL' AND m.lock_type='SHARED' \
             OR m.object_schema=DATABASE() AND m.object_name LIKE 'dblock\\_%' AND m.lock_type IN \
             ('EXCLUSIVE','SHARED_NO_WRITE','SHARED_NO_READ_WRITE','SHARED_READ_ONLY'))"
        )
    } else {
        format!(
            "information_schema.metadata_lock_info m JOIN {SESSIONS} p ON p.id=m.thread_id \
             WHERE m.lock_mode LIKE 'MDL_BACKUP_FTWRL_' OR m.table_schema=DATABASE() \
             AND m.table_name LIKE 'dblock\\_%' AND m.lock_mode IN ('MDL_EXCLUSIVE',\
             'MDL_SHARED_NO_WRITE','MDL_SHARED_NO_READ_WRITE','MDL_SHARED_READ_ONLY')"
        )
    };
    format!(
        "SELECT DISTINCT p.id, p.user, p.host, p.time, \
         COALESCE(p.info, CONCAT('(', LOWER(p.command), ')')) FROM {locks}"
    )
}
