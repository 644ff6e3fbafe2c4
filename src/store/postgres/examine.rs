//! Collects the facts about a server that [`doctor`] judges. The queries read only catalogs, so
//! they need no privileges and do not wait for a locked table.

use super::client::ReconnectingClient;
use super::doctor::{self, MissingRights, OpenTransaction, Quota, ServerFacts};
use super::schema;
use crate::store::quotation::quote;
use crate::store::sql::{Columns, Result, SqlClient, Tables as _, schema_finding};
use crate::store::{Finding, ORIGIN_CHECK};

const SETTINGS: &str = "SELECT current_setting('server_version') AS version, \
    substring(replace(version(), '-YB-', 'YugabyteDB'), 'CockroachDB|YugabyteDB') AS imitation, \
    pg_is_in_recovery() AS standby, current_setting('transaction_read_only')::bool AS read_only, \
    current_setting('fsync', true)::bool AS fsync, current_setting('server_encoding') AS encoding, \
    current_setting('neon.tenant_id', true)<>'' AS neon, \
    current_setting('synchronous_standby_names', true) AS synchronous";

/// Lists the standbys. Backups and logical subscribers are never promoted, so they count only if
/// commits may wait for them.
const STANDBYS: &str = "SELECT application_name AS name FROM pg_stat_replication r \
    WHERE application_name<>'pg_basebackup' AND (current_setting('synchronous_standby_names')<>'' \
    OR application_name<>'pg_receivewal' AND NOT EXISTS \
    (SELECT FROM pg_replication_slots WHERE active_pid=r.pid AND slot_type='logical'))";

const QUOTAS: &str = "SELECT 'server' AS scope, sum(numbackends) AS used, \
    current_setting('max_connections')::int-current_setting('superuser_reserved_connections')::int\
    -COALESCE(current_setting('reserved_connections', true)::int, 0) AS most FROM pg_stat_database \
    UNION ALL SELECT 'role', (SELECT count(*) FROM pg_stat_activity WHERE usename=rolname), \
    rolconnlimit FROM pg_roles WHERE rolname=session_user AND rolconnlimit>=0 \
    UNION ALL SELECT 'database', pg_stat_get_db_numbackends(oid), datconnlimit FROM pg_database \
    WHERE datname=current_database() AND datconnlimit>=0";

/// dblock's tables. A cast to `regclass` would fail without `USAGE` on the schema.
const TABLES: &str = "WITH tables AS (SELECT c.oid, relname FROM pg_class c \
    JOIN pg_namespace n ON n.oid=relnamespace \
    WHERE nspname='dblock' AND relname IN ('lock','waiter','history','skip'))";

const TRIGGERS: &str = "SELECT tgname AS name FROM pg_trigger JOIN tables t ON t.oid=tgrelid \
    WHERE relname='lock' AND NOT tgisinternal AND tgenabled<>'D'";

const FOREIGN_KEYS: &str = "SELECT conname AS name FROM pg_constraint \
    JOIN tables t ON t.oid IN (conrelid, confrelid) WHERE relname='lock' AND contype='f'";

const MISSING_RIGHTS: &str = "SELECT *, quote_ident(current_user) AS account FROM (\
    SELECT 'USAGE' AS rights, 'SCHEMA dblock' AS object, true AS needed FROM pg_namespace \
    WHERE nspname='dblock' AND NOT has_schema_privilege(oid, 'USAGE') \
    UNION ALL SELECT string_agg(name, ', ' ORDER BY n), 'dblock.'||relname, relname='lock' \
    FROM tables, unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) WITH ORDINALITY AS r(name, n) \
    WHERE NOT has_table_privilege(oid, name) GROUP BY relname) AS missing ORDER BY object";

/// Other sessions, and prepared transactions, whose process id is 0 as in `pg_blocking_pids`.
/// Of another role's session, an ordinary account sees neither host, time nor statement.
const OTHERS: &str = "SELECT *, extract(epoch FROM clock_timestamp()-since)::bigint AS seconds FROM (\
    SELECT pid, datname, backend_xid AS xid, xact_start AS since, \
    GREATEST(age(backend_xid), age(backend_xmin), 0) AS age, \
    concat('process ', pid, ' of '||usename, '@'||host(client_addr), \
    ' ('||NULLIF(application_name, '')||')') AS who, \
    CASE WHEN wait_event='SyncRep' THEN 'waiting for a synchronous standby' \
    WHEN state='active' THEN query ELSE state END AS doing, \
    format('SELECT pg_terminate_backend(%s);', pid) AS ending \
    FROM pg_stat_activity WHERE pid<>pg_backend_pid() \
    UNION ALL SELECT 0, database, transaction, prepared, age(transaction), \
    format('prepared transaction %L of %s', gid, owner), NULL, format('ROLLBACK PREPARED %L;', gid) \
    FROM pg_prepared_xacts) AS others";

/// Every snapshot is as old as the oldest writer in any database, so that writer comes first.
const HOLDING_BACK: &str = "WHERE age>0 AND (datname=current_database() OR xid IS NOT NULL) \
    AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum) \
    ORDER BY age DESC, age(xid) DESC NULLS LAST LIMIT 100";

/// `ours` are the locks on dblock's tables. `waits` leaves out the short waits of ordinary
/// handovers; servers before version 14 do not say when a wait began.
const LOCKS: &str = "locks AS (SELECT * FROM pg_locks), \
    ours AS (SELECT * FROM locks WHERE relation IN (SELECT oid FROM tables) \
    AND database=(SELECT oid FROM pg_database WHERE datname=current_database())), \
    waits AS (SELECT pid, locktype FROM locks WHERE NOT granted AND pid IN (SELECT pid FROM ours) \
    AND ((to_jsonb(locks)->>'waitstart')::timestamptz>clock_timestamp()-interval '0.2 s') IS NOT TRUE)";

/// The sessions at the head of a queue for a row lock.
const ROW_BLOCKERS: &str = "SELECT unnest(pg_blocking_pids(pid)) FROM waits \
    WHERE locktype='transactionid' INTERSECT SELECT COALESCE(pid, 0) FROM ours \
    EXCEPT SELECT pid FROM locks WHERE NOT granted";

/// The sessions that hold or await a table lock that stops writers, and their own blockers.
const TABLE_BLOCKERS: &str = "SELECT unnest(COALESCE(pid, 0)||pg_blocking_pids(pid)) FROM ours \
    WHERE locktype='relation' \
    AND mode IN ('ShareLock','ShareRowExclusiveLock','ExclusiveLock','AccessExclusiveLock')";

/// See [`Admin::examine`](crate::store::contract::Admin::examine).
pub(super) fn examine(client: &mut ReconnectingClient) -> Result<Vec<Finding>> {
    let mut findings = doctor::findings_from_facts(&collect_facts(client)?);
    let query = "SELECT 'system identifier '||system_identifier AS name FROM pg_control_system()";
    if let Some(origin) = read_if_visible(client, query, read_name)?.pop() {
        findings.push(Finding::fine(ORIGIN_CHECK, origin));
    }

    let found = schema::check_lock_table(client).and_then(|()| schema::pending_upgrade(client));
    let is_usable = found.is_ok();
    findings.push(schema_finding(found)?);

    if is_usable && let Some(growth) = client.growth_finding() {
        findings.push(growth);
    }
    Ok(findings)
}

/// Identifies the running server. The system identifier would hide a split brain, because a
/// promoted standby keeps that of its old primary.
pub(super) fn cluster_id(client: &mut ReconnectingClient) -> Result<Option<String>> {
    let id = "current_database()||' '||extract(epoch FROM pg_postmaster_start_time())";
    Ok(client
        .ask(format!("SELECT {id} AS name"))?
        .read(read_name)?
        .pop())
}

/// See [`Admin::blockers`](crate::store::contract::Admin::blockers).
pub(super) fn blockers(client: &mut ReconnectingClient) -> Result<Vec<String>> {
    let answer = client.ask(select_blockers_sql(&format!(
        "{ROW_BLOCKERS} UNION {TABLE_BLOCKERS}"
    )))?;
    answer.read(|row| Ok(read_transaction(row)?.description))
}

fn select_blockers_sql(pids: &str) -> String {
    format!(
        "{TABLES}, {LOCKS} {OTHERS} WHERE datname=current_database() AND pid IN ({pids}) \
         ORDER BY since, pid LIMIT 10"
    )
}

fn collect_facts(client: &mut ReconnectingClient) -> Result<ServerFacts> {
    let settings = client.ask(SETTINGS)?;
    let get = |name| settings.rows.first()?.get(name).map(quote);
    let is = |name| get(name).is_some_and(|value| value == "1");
    let on_tables = |query| format!("{TABLES} {query}");

    Ok(ServerFacts {
        version: get("version").unwrap_or_default(),
        imitation: get("imitation"),
        is_standby: is("standby"),
        is_read_only: is("read_only"),
        is_pooled: client.is_pooled()?,
        is_pgpool: client.is_pgpool()?,
        has_fsync: is("fsync"),
        is_neon: is("neon"),
        encoding: get("encoding").unwrap_or_default(),
        synchronous: get("synchronous").unwrap_or_default(),
        standbys: match client.ask_if_possible(STANDBYS)? {
            Some(answer) => Some(answer.read(read_name)?),
            None => None,
        },
        quotas: read_if_visible(client, QUOTAS, read_quota)?,
        transactions: read_if_visible(
            client,
            &format!("{OTHERS} {HOLDING_BACK}"),
            read_transaction,
        )?,
        blockers: read_if_visible(client, &select_blockers_sql(ROW_BLOCKERS), read_transaction)?,
        triggers: client.ask(on_tables(TRIGGERS))?.read(read_name)?,
        foreign_keys: client.ask(on_tables(FOREIGN_KEYS))?.read(read_name)?,
        missing_rights: client
            .ask(on_tables(MISSING_RIGHTS))?
            .read(read_missing_rights)?,
    })
}

/// Reads statistics, which a provider or an administrator may have hidden from ordinary accounts.
fn read_if_visible<T>(
    client: &mut ReconnectingClient,
    query: &str,
    read: fn(&dyn Columns) -> Result<T>,
) -> Result<Vec<T>> {
    match client.ask_if_possible(query)? {
        Some(answer) => answer.read(read),
        None => Ok(Vec::new()),
    }
}

fn read_name(row: &dyn Columns) -> Result<String> {
    Ok(quote(&row.text("name")?))
}

fn read_quota(row: &dyn Columns) -> Result<Quota> {
    Ok(Quota {
        scope: row.text("scope")?,
        used: row.count("used")?,
        limit: row.count("most")?,
    })
}

fn read_transaction(row: &dyn Columns) -> Result<OpenTransaction> {
    let seconds = row.count("seconds").ok();
    let mut description = row.text("who")?;
    if let Some(seconds) = seconds {
        description += &format!(", whose transaction has been open for {seconds} s");
    }
    if let Ok(doing) = row.text("doing") {
        description += &format!(" (current activity: {doing})");
    }

    Ok(OpenTransaction {
        description: quote(&description),
        ending: row.text("ending")?,
        seconds,
        age: row.count("age")?,
    })
}

fn read_missing_rights(row: &dyn Columns) -> Result<MissingRights> {
    let rights = row.text("rights")?;
    let object = row.text("object")?;
    Ok(MissingRights {
        description: format!("the account lacks {rights} on {object}"),
        grant: format!("GRANT {rights} ON {object} TO {};", row.text("account")?),
        prevents_locks: row.count("needed")? == 1,
    })
}
