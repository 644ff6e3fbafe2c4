//! Collects the facts about a server that [`doctor`] judges.

use super::client::ReconnectingClient;
use super::doctor;
use super::facts::{
    COUNTERS, GlobalValues, Member, READ_ONLY, REQUIRED_TABLES, ServerFacts, UnusableTable,
    VARIABLES,
};
use super::schema::{self, HISTORY, LOCKS};
use crate::problem::{Advice, Cause};
use crate::store::sql::{self, SqlClient, StatementResult, Tables as _};
use crate::store::{Finding, Result, StoreError};

/// The table of sessions that every server has. MySQL cannot read it (error 3854)
/// while any session sends a four-byte character.
pub(super) const SESSIONS: &str = "information_schema.processlist";

/// The sessions according to MySQL's performance schema, which may be disabled.
pub(super) const SESSIONS_OF_MYSQL: &str = "(SELECT thread_id, processlist_id AS id, \
     processlist_user AS user, processlist_host AS host, processlist_command AS command, \
     processlist_time AS time, processlist_info AS info FROM performance_schema.threads)";

/// Selects the fields of a [`Member`].
const MEMBER: &str = "SELECT MAX(IF(member_id=@@server_uuid, member_state, NULL)), COUNT(*), \
     COUNT(IF(member_state='UNREACHABLE', 1, NULL)) \
     FROM performance_schema.replication_group_members";

const TRIGGERS: &str = "information_schema.triggers \
     WHERE event_object_schema=DATABASE() AND event_object_table='dblock_lock'";

const FOREIGN_KEYS: &str = "information_schema.referential_constraints \
     WHERE constraint_schema=DATABASE() AND table_name='dblock_lock' \
     OR unique_constraint_schema=DATABASE() AND referenced_table_name='dblock_lock'";

/// See [`Admin::examine`](crate::store::contract::Admin::examine).
pub(super) fn examine(client: &mut ReconnectingClient) -> Result<Vec<Finding>> {
    let facts = collect_facts(client)?;
    let mut findings = doctor::findings_from_facts(&facts);
    // An account that may not use a table cannot see its definition.
    if facts.has_lost_its_cluster() || !facts.can_use_required_tables() {
        return Ok(findings);
    }

    let found = schema::inspect_tables(client)
        .and_then(|_| schema::check_tokens_not_exhausted(client))
        .and_then(|()| schema::pending_upgrade(client));
    let is_usable = found.is_ok();
    findings.push(sql::schema_finding(found)?);
    if is_usable && let Some(growth) = client.growth_finding() {
        findings.push(growth);
    }
    Ok(findings)
}

/// Reads variables and status counters. A node that has lost its cluster answers nothing else.
pub(super) fn read_values(client: &mut ReconnectingClient) -> Result<GlobalValues> {
    let variables = show_global_sql("VARIABLES", &[VARIABLES, READ_ONLY]);
    let counters = show_global_sql("STATUS", &[COUNTERS]);
    Ok(parse_global_values(
        &client.exchange_all(&[variables, counters])?,
    ))
}

/// Selects global variables or status counters. Each item may hold several space-separated names.
pub(super) fn show_global_sql(kind: &str, names: &[&str]) -> String {
    let names = names.join(" ").replace(' ', "','");
    format!("SHOW GLOBAL {kind} WHERE Variable_name IN ('{names}')")
}

/// Reads the answers to [`show_global_sql`].
pub(super) fn parse_global_values(answers: &[StatementResult]) -> GlobalValues {
    let mut values = GlobalValues::new();
    for row in answers.iter().flat_map(|answer| &answer.rows) {
        if let (Some(name), Some(value)) = (row.at(0), row.at(1)) {
            values.insert(name.to_lowercase(), value.to_owned());
        }
    }
    values
}

/// Collects the facts that the account may read.
fn collect_facts(client: &mut ReconnectingClient) -> Result<ServerFacts> {
    let values = read_values(client)?;
    let has_groups = values.contains_key("group_replication_single_primary_mode");
    let mut facts = ServerFacts {
        values,
        connect_timeout: client.dialer.limits.connect,
        relies_on_cache: client.relies_on_auth_cache(),
        ..ServerFacts::default()
    };
    if facts.has_lost_its_cluster() {
        return Ok(facts);
    }

    let first_session = identify_session(client)?;
    facts.changes_sessions = identify_session(client)? != first_session;

    // An account without PROCESS sees no replicas.
    for sessions in [SESSIONS, SESSIONS_OF_MYSQL] {
        let replicas = format!("{sessions} AS sessions WHERE command LIKE 'Binlog Dump%'");
        facts.replicas = facts.replicas.max(count_rows_or_zero(client, &replicas)?);
    }
    facts.triggers = count_rows_or_zero(client, TRIGGERS)?;
    facts.foreign_keys = count_rows_or_zero(client, FOREIGN_KEYS)?;

    if has_groups && let Some(answer) = client.ask_if_possible(MEMBER)? {
        facts.member = answer.cell(0).map(|state| Member {
            state,
            members: answer.cell(1).unwrap_or(0),
            unreachable: answer.cell(2).unwrap_or(0),
        });
    }
    facts.has_source = has_replication_source(client)?;
    facts.global_privileges = global_privileges(client)?;
    find_unusable_tables(client, &mut facts)?;
    Ok(facts)
}

/// Returns the connection id and the host name of the session that answers.
fn identify_session(client: &mut ReconnectingClient) -> Result<[Option<String>; 2]> {
    let answer = client.ask("SELECT CONNECTION_ID(), @@hostname")?;
    Ok([answer.cell(0), answer.cell(1)])
}

/// Counts rows. Returns 0 if that is not possible, for example without the privilege.
fn count_rows_or_zero(client: &mut ReconnectingClient, rows: &str) -> Result<u64> {
    let answer = client.ask_if_possible(format!("SELECT COUNT(*) FROM {rows}"))?;
    Ok(answer.and_then(|answer| answer.cell(0)).unwrap_or(0))
}

/// Returns whether the server applies another's commits, if the account may see that.
fn has_replication_source(client: &mut ReconnectingClient) -> Result<bool> {
    // MySQL 5.7 has only the old word, and 8.4 only the new one.
    for word in ["slave", "replica"] {
        if let Some(status) = client.ask_if_possible(format!("SHOW {word} STATUS"))? {
            let column = format!("{word}_sql_running");
            return Ok(status
                .rows
                .iter()
                .any(|row| row.get(&column) == Some("Yes")));
        }
    }
    Ok(false)
}

/// Returns the privileges that the account and its active roles have on the whole server.
fn global_privileges(client: &mut ReconnectingClient) -> Result<Vec<String>> {
    let grants = client.ask_if_possible("SHOW GRANTS")?.unwrap_or_default();
    let mut privileges = Vec::new();
    for row in &grants.rows {
        if let Some(grant) = row.at(0).and_then(|text| text.strip_prefix("GRANT "))
            && let Some((names, _)) = grant.split_once(" ON *.* TO ")
        {
            privileges.extend(names.split(',').map(|name| name.trim().to_owned()));
        }
    }
    Ok(privileges)
}

/// Finds the tables that the account may not use as required.
fn find_unusable_tables(client: &mut ReconnectingClient, facts: &mut ServerFacts) -> Result<()> {
    let login = client.ask("SELECT DATABASE(), CURRENT_USER()")?;
    for (table, statement) in privilege_probe_statements(facts.is_mariadb()) {
        let (why, grant) = match client.ask(statement) {
            Ok(_) => continue,
            Err(StoreError::Denied(text)) => match grant_statement(table, &login) {
                Some(grant) => ("privileges are missing".into(), Some(grant)),
                None => (text, None),
            },
            // The schema check gives a better message.
            Err(StoreError::Schema(_) | StoreError::Transient(_))
                if REQUIRED_TABLES.contains(&table) =>
            {
                continue;
            }
            Err(StoreError::Schema(text)) if text.is_caused_by(Cause::MissingTables) => {
                (text, None)
            }
            // The checks name no other column, and `dblock init` cannot add this one.
            Err(StoreError::Schema(text)) if text.advises(Advice::RunInit) => {
                ("the column lock_key is missing".into(), None)
            }
            Err(StoreError::Schema(text)) => (text, None),
            // On a read-only server, EXPLAIN fails for every account.
            Err(StoreError::ReadOnly(_)) => {
                facts.hides_rights = true;
                break;
            }
            // The tables are locked. A later check names the session.
            Err(StoreError::Transient(text)) => {
                facts.hindrance = Some(text.to_string());
                break;
            }
            Err(error) => return Err(error),
        };

        if facts.unusable.iter().all(|known| known.table != table) {
            facts.unusable.push(UnusableTable { table, why, grant });
        }
    }
    Ok(())
}

/// Returns statements that fail unless the account has a privilege on a table. EXPLAIN changes
/// nothing, but waits for a locked table. Only MariaDB can be told not to, so MySQL is not asked
/// about the lock table.
fn privilege_probe_statements(is_mariadb: bool) -> Vec<(&'static str, String)> {
    let tables = [LOCKS, "dblock_waiter", HISTORY, "dblock_skip"];
    let (tables, at_once) = if is_mariadb {
        (&tables[..], "SET STATEMENT lock_wait_timeout=0 FOR ")
    } else {
        (&tables[1..], "")
    };

    let mut checks = Vec::new();
    for &table in tables {
        let statements = [
            format!("SELECT * FROM {table}"),
            format!("INSERT INTO {table} SELECT * FROM {table}"),
            format!("UPDATE {table} SET lock_key=lock_key WHERE lock_key=''"),
            format!("DELETE FROM {table} WHERE lock_key=''"),
        ];
        for statement in statements {
            checks.push((table, format!("{at_once}EXPLAIN {statement}")));
        }
    }

    let meta = format!("{at_once}EXPLAIN SELECT * FROM dblock_meta");
    checks.push(("dblock_meta", meta));
    checks
}

/// Returns the GRANT on a table for the account that the server has matched to the login.
fn grant_statement(table: &str, login: &StatementResult) -> Option<String> {
    let database: String = login.cell(0)?;
    let account: String = login.cell(1)?;
    let (user, host) = account.rsplit_once('@')?;

    let on_table = format!(".{table} TO ");
    schema::script(&database, Some(user), host)
        .lines()
        .find(|line| line.starts_with("GRANT ") && line.contains(&on_table))
        .map(str::to_owned)
}
