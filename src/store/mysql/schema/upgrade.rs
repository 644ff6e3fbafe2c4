//! Creating the tables, and adding what those of an earlier version lack.

use super::check::{check_tokens_not_exhausted, inspect_tables};
use super::definition::{SCHEMA, TABLES, quote_identifier, read_table_schema};
use crate::store::mysql::client::ReconnectingClient;
use crate::store::sql::{self, Addition, SqlClient, split_statements};
use crate::store::{Finding, Initialized, Result, StoreError};

/// The mark that lets runs delete old history. `schema.sql` sets it in a new database.
pub(in crate::store::mysql) const ENABLE_TRIMMING: &str = "INSERT INTO dblock_meta (name, value) \
     VALUES ('trim_history', '1') ON DUPLICATE KEY UPDATE value='1'";

/// A session that waits for a table blocks all later ones, including renewals.
const SHORT_LOCK_TIMEOUT: &str = "SET SESSION lock_wait_timeout=1";

/// How the tables differ from `schema.sql`.
struct Comparison {
    /// The tables that do not exist, or that the account cannot see.
    unseen: Vec<&'static str>,
    /// The missing columns that can be added.
    additions: Vec<Addition>,
    /// Whether nothing is missing but optional columns of the history.
    suffices: bool,
}

fn compare_with_expected_schema(client: &mut ReconnectingClient) -> Result<Comparison> {
    let mut found = Comparison {
        unseen: Vec::new(),
        additions: Vec::new(),
        suffices: true,
    };
    for want in TABLES.iter() {
        let Some(table) = read_table_schema(client, &want.name)? else {
            found.unseen.push(&want.name);
            continue;
        };

        for column in want.columns_missing_from(&table) {
            found.suffices &= column.is_optional();
            if column.can_be_left_out() {
                let table = &want.name;
                let name = &column.name;
                let definition = &column.definition;
                found.additions.push(Addition {
                    name: format!("{table}.{name}"),
                    // Both servers add a column without touching a row.
                    statement: format!("ALTER TABLE {table} ADD COLUMN {name} {definition}"),
                });
            }
        }
    }
    Ok(found)
}

/// See [`Admin::pending_upgrade`](crate::store::contract::Admin::pending_upgrade).
pub(in crate::store::mysql) fn pending_upgrade(
    client: &mut ReconnectingClient,
) -> Result<Option<Finding>> {
    let found = compare_with_expected_schema(client)?;
    if found.additions.is_empty() {
        return Ok(sql::partly_checked_finding(&found.unseen));
    }

    let database: Option<String> = client.ask("SELECT DATABASE()")?.cell(0);
    let mut preamble = Vec::new();
    if let Some(name) = database {
        preamble.push(format!("USE {}", quote_identifier(&name)));
    }
    preamble.push(SHORT_LOCK_TIMEOUT.to_owned());

    let remedy = sql::administrator_advice(&preamble, &found.additions);
    Ok(sql::incomplete_schema_finding(&found.additions, remedy))
}

/// Brings the tables up to date: creates missing tables, and adds missing columns one
/// after the other.
pub(in crate::store::mysql) fn init(client: &mut ReconnectingClient) -> Result<Initialized> {
    let Comparison {
        unseen,
        additions,
        suffices,
    } = compare_with_expected_schema(client)?;
    let all_exist = unseen.is_empty();

    let mut steps = split_statements(SCHEMA);
    let mut changed = Initialized::Created;
    if !additions.is_empty() {
        steps.push(SHORT_LOCK_TIMEOUT.to_owned());
        steps.extend(additions.iter().map(|addition| addition.statement.clone()));
        changed = Initialized::Upgraded;
    }

    // Correct tables are left alone, so that an account without the privilege to
    // create tables can repeat `dblock init`.
    let state = match inspect_tables(client) {
        Ok(_) if all_exist && additions.is_empty() => Initialized::Unchanged,
        Ok(_) if all_exist && suffices => match client.exchange_all(&steps) {
            Ok(_) => changed,
            Err(StoreError::Denied(_) | StoreError::ReadOnly(_)) => Initialized::Unchanged,
            Err(other) => return Err(other),
        },
        Ok(_) | Err(StoreError::Schema(_)) => {
            client.exchange_all(&steps)?;
            inspect_tables(client)?;
            changed
        }
        Err(other) => return Err(other),
    };

    match check_tokens_not_exhausted(client) {
        Ok(()) => Ok(state),
        Err(StoreError::Schema(_)) => {
            // This sets the counter to the number after the largest token in the table.
            client.ask("ALTER TABLE dblock_lock AUTO_INCREMENT=1")?;
            check_tokens_not_exhausted(client)?;
            Ok(Initialized::Repaired)
        }
        Err(other) => Err(other),
    }
}
