//! The check that the tables guarantee exclusion.

use super::definition::{
    Column, HISTORY, LOCKS, NO_COLUMN, TABLES, TableSchema, read_table_schema,
};
use crate::problem::{Advice, Problem, problem};
use crate::store::mysql::client::ReconnectingClient;
use crate::store::sql::{Assignment, Exchange, Handle, Packet, SqlClient, StatementResult};
use crate::store::{Result, StoreError};

/// The schema version. A dblock refuses a newer one: raise it with a change that
/// older dblocks must not work with.
const VERSION: u32 = 1;

/// Columns that tables of an earlier version lack, and that locks can do without.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(in crate::store::mysql) struct MissingColumns(Vec<String>);

impl MissingColumns {
    pub(in crate::store::mysql) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the columns that a table lacks from a row.
    pub(in crate::store::mysql) fn strip_from_row(
        &self,
        table: &str,
        mut row: Vec<Assignment>,
    ) -> Vec<Assignment> {
        for missing in &self.0 {
            row.retain(|(name, _)| missing.split_once('.') != Some((table, name)));
        }
        row
    }

    /// Returns advice about the missing columns, if there are any.
    pub(in crate::store::mysql) fn advice(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let names = self.0.join(", ");
        Some(format!(
            "the tables are from an earlier version and lack {names}: run 'dblock init'"
        ))
    }
}

/// The positions in a packet of the results that [`judge_schema`] needs.
#[derive(Clone, Copy, Debug)]
pub(in crate::store::mysql) struct SchemaHandles {
    version: Handle,
    shown: Handle,
}

/// Adds the queries for [`judge_schema`] to a packet. They cost a server next to nothing, while
/// its information schema would take longer than the whole attempt.
pub(in crate::store::mysql) fn push_schema_queries(packet: &mut Packet) -> SchemaHandles {
    SchemaHandles {
        version: packet.push("SELECT value FROM dblock_meta WHERE name='schema_version'"),
        shown: packet.push("SHOW CREATE TABLE dblock_lock"),
    }
}

/// Why dblock refuses the tables.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::store::mysql) enum SchemaFault {
    NewerVersion(u32),
    /// A column has another collation. The text names it.
    Collation(Problem),
    /// Any other difference from `schema.sql`.
    Other(Problem),
}

impl SchemaFault {
    /// Returns the error with its remedy. For a wrong collation, it reads the definitions of all tables.
    pub(in crate::store::mysql) fn explain(self, client: &mut ReconnectingClient) -> StoreError {
        let compare = "compare the tables with the output of 'dblock init --print-sql'";
        StoreError::Schema(match self {
            Self::NewerVersion(newer) => problem!(
                "the tables have schema version {newer}, but this dblock only supports versions \
                 up to {VERSION}: install a newer dblock"
            ),
            Self::Collation(text) => match collation_statements(client) {
                Ok(statements) if !statements.is_empty() => {
                    text.advise(Advice::RunStatements(statements))
                }
                // The connection is lost, or somebody has just mended the tables.
                Ok(_) | Err(_) => text.advise(compare),
            },
            Self::Other(text) => text.advise(compare),
        })
    }
}

/// Returns the statements that restore the collations of all tables. They are usually converted
/// together, and then `Backup` and `backup` would also share their waiters, history and skips.
fn collation_statements(client: &mut ReconnectingClient) -> Result<Vec<String>> {
    let mut statements = Vec::new();
    // The lock table comes last. If the administrator is interrupted, dblock then still refuses it,
    // and shows the remaining statements.
    for want in TABLES.iter().rev() {
        if let Some(table) = read_table_schema(client, &want.name)? {
            statements.extend(restore_collations_sql(want, &table));
        }
    }
    Ok(statements)
}

/// Returns the statement that gives each column with another collation its definition of `schema.sql`.
/// `CONVERT TO` will not do, because a table has columns in both ASCII and UTF-8.
fn restore_collations_sql(want: &TableSchema, table: &TableSchema) -> Option<String> {
    let mut changes = Vec::new();
    for column in &want.columns {
        if let Some(found) = table.column(&column.name)
            && column.lost_collation(found, table).is_some()
        {
            changes.push(format!("MODIFY {} {}", column.name, column.definition));
        }
    }

    if changes.is_empty() {
        return None;
    }
    Some(format!("ALTER TABLE {} {}", want.name, changes.join(", ")))
}

/// Judges the results of [`push_schema_queries`], and returns the columns that the lock table
/// lacks. Returns `None` if the packet failed earlier.
pub(in crate::store::mysql) fn judge_schema(
    exchange: &Exchange,
    SchemaHandles { version, shown }: SchemaHandles,
) -> Option<Result<MissingColumns, SchemaFault>> {
    // The server's error would advise `dblock init`, which cannot add these columns.
    if exchange.error_code_at(version) == Some(NO_COLUMN) {
        let text = "the table dblock_meta must have the columns 'name' and 'value'";
        return Some(Err(SchemaFault::Other(text.into())));
    }

    let version = exchange.get(version)?;
    let shown = exchange.get(shown)?;
    Some(check_lock_table(version, shown))
}

fn check_lock_table(
    version: &StatementResult,
    shown: &StatementResult,
) -> Result<MissingColumns, SchemaFault> {
    check_version(version)?;

    let Some(table) = TableSchema::from_show_create(shown) else {
        return Err(SchemaFault::Other("dblock_lock is not a table".into()));
    };
    let want = &TABLES[0];
    check_table(want, &table)?;
    Ok(missing_columns(want, &table))
}

/// Returns the columns that a table of an earlier version lacks, and that dblock can do
/// without.
fn missing_columns(want: &TableSchema, table: &TableSchema) -> MissingColumns {
    let names = want
        .columns_missing_from(table)
        .filter(|column| column.is_nullable() && !column.is_optional())
        .map(|column| format!("{}.{}", want.name, column.name))
        .collect();
    MissingColumns(names)
}

/// Reads the definitions of the tables, judges the lock table, and returns the
/// columns that it and the history lack.
pub(in crate::store::mysql) fn inspect_tables(
    client: &mut ReconnectingClient,
) -> Result<MissingColumns> {
    let mut packet = Packet::default();
    let described = push_schema_queries(&mut packet);
    let exchange = client.exchange(&packet);
    let mut found = match judge_schema(&exchange, described) {
        Some(verdict) => verdict.map_err(|fault| fault.explain(client))?,
        None => return Err(exchange.failure()),
    };

    let history = TABLES.iter().find(|table| table.name == HISTORY);
    if let (Some(want), Some(table)) = (history, read_table_schema(client, HISTORY)?) {
        found.0.extend(missing_columns(want, &table).0);
    }
    Ok(found)
}

/// Fails if the lock table has run out of tokens. Whoever may write to the table can use
/// them up, with a single row that has the largest one.
pub(in crate::store::mysql) fn check_tokens_not_exhausted(
    client: &mut ReconnectingClient,
) -> Result<()> {
    let next_token = read_table_schema(client, LOCKS)?
        .and_then(|table| table.option("AUTO_INCREMENT=")?.parse().ok())
        .unwrap_or(0);
    if next_token < LAST_TOKEN {
        return Ok(());
    }

    Err(StoreError::Schema(
        problem!(
            "the table dblock_lock has run out of tokens, because somebody inserted a row \
            with the largest possible token: delete that row if it still exists, and "
        )
        .then(Advice::RunInit),
    ))
}

/// The counter value at which the table counts as out of tokens, because so few are left.
const LAST_TOKEN: u64 = u64::MAX - 1000;

fn check_version(found: &StatementResult) -> Result<(), SchemaFault> {
    let unsupported = "the schema version in the table dblock_meta is missing or unsupported";
    match found.cell(0) {
        Some(VERSION) => Ok(()),
        Some(newer) if newer > VERSION => Err(SchemaFault::NewerVersion(newer)),
        // `dblock init` inserts a missing version, but overwrites none.
        _ if found.rows.is_empty() => Err(SchemaFault::Other(
            Problem::from(unsupported).advise_inline(Advice::RunInit),
        )),
        _ => Err(SchemaFault::Other(unsupported.into())),
    }
}

/// Fails if a table does not guarantee mutual exclusion, or would refuse a lease.
pub(super) fn check_table(want: &TableSchema, table: &TableSchema) -> Result<(), SchemaFault> {
    let engine = table.option("ENGINE=").unwrap_or_default();
    if !engine.eq_ignore_ascii_case("InnoDB") {
        return Err(SchemaFault::Other(problem!(
            "the table dblock_lock uses the engine '{engine}', but locks need InnoDB"
        )));
    }

    for column in &want.columns {
        let name = &column.name;
        match table.column(name) {
            Some(found) => check_column(column, found, table)?,
            None if column.can_be_left_out() => {}
            None => {
                let text = format!("the table dblock_lock has no column {name}");
                return Err(SchemaFault::Other(text.into()));
            }
        }
    }

    if let Some(extra) = table
        .columns_missing_from(want)
        .find(|column| !column.can_be_left_out())
    {
        return Err(SchemaFault::Other(problem!(
            "the column dblock_lock.{} needs a default value, because it is not part of dblock's \
             schema and dblock never sets it",
            extra.name
        )));
    }
    check_key(&table.keys).map_err(|why| SchemaFault::Other(why.into()))?;

    // Last, because `dblock init` would add a dropped `slot`, but not put it into the primary key.
    match want
        .columns_missing_from(table)
        .find(|column| !column.is_nullable())
    {
        Some(Column { name, .. }) => Err(SchemaFault::Other(
            problem!(
                "the table dblock_lock is from an earlier version and lacks the column \
                {name}"
            )
            .advise_inline(Advice::RunInit),
        )),
        None => Ok(()),
    }
}

fn check_column(want: &Column, found: &Column, table: &TableSchema) -> Result<(), SchemaFault> {
    let name = &want.name;
    let shown = &found.definition;
    let describe = |must: &str| {
        problem!(
            "the column dblock_lock.{name} is defined as '{shown}', but must \
            {must}"
        )
    };

    let has_other_type = found.base_type() != want.base_type()
        || found.has_words("UNSIGNED") != want.has_words("UNSIGNED");

    let must = if has_other_type {
        let unsigned = if want.has_words("UNSIGNED") {
            " unsigned"
        } else {
            ""
        };
        format!("be {}{unsigned}", want.base_type()).to_ascii_lowercase()
    } else if let Some(width) = want.width()
        && found.width().is_some_and(|found| found < width)
    {
        format!("hold at least {width} characters")
    } else if let Some(collation) = want.lost_collation(found, table) {
        let must = format!("have the collation {}", collation.to_ascii_lowercase());
        return Err(SchemaFault::Collation(describe(&must)));
    } else if found.is_nullable() != want.is_nullable() {
        let not = if want.is_nullable() { "" } else { "not " };
        format!("{not}allow NULL")
    } else if want.has_words("AUTO_INCREMENT") && !found.has_words("AUTO_INCREMENT") {
        "be AUTO_INCREMENT".to_owned()
    } else {
        return Ok(());
    };
    Err(SchemaFault::Other(describe(&must)))
}

/// The primary key must be exactly (lock_key, slot), without any other unique key:
/// otherwise a grant could fail because of the row of another lock.
pub(super) fn check_key(keys: &[String]) -> Result<(), String> {
    let has_primary_key = keys
        .iter()
        .any(|key| key.starts_with("PRIMARYKEY(lock_key,slot)"));
    if !has_primary_key {
        return Err(
            "the primary key of the table dblock_lock must be (lock_key, slot), because otherwise \
             locks are not exclusive"
                .to_owned(),
        );
    }

    if let Some(key) = keys.iter().find_map(|key| key.strip_prefix("UNIQUEKEY")) {
        return Err(format!(
            "the table dblock_lock has the unique key {key}, but the primary key must be its only \
             unique key"
        ));
    }
    Ok(())
}
