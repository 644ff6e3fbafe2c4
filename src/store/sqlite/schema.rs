//! The tables of a lock file.
//!
//! Each dblock that opens a file adds the tables and columns that it lacks, so that
//! several versions can use it side by side.

use rusqlite::{Connection, TransactionBehavior};

use crate::store::sql::{self, Addition, join};
use crate::store::{Finding, Initialized};

/// The file's `user_version`. A dblock refuses files with a later one: raise it with
/// a change that earlier dblocks cannot work with. A new table is not such a change,
/// nor is a new column with a default.
const VERSION: i64 = 1;

#[derive(Clone, Copy, Debug)]
struct Definition {
    name: &'static str,
    /// The name and type of each column. New columns need a default.
    columns: &'static [(&'static str, &'static str)],
    /// The rest of the statement that creates the table, after the columns.
    rest: &'static str,
}

impl Definition {
    fn create_statement(&self) -> String {
        let Self {
            name,
            columns,
            rest,
        } = self;
        let definitions = columns
            .iter()
            .map(|(column, kind)| format!("{column} {kind}"));
        format!("CREATE TABLE {name} ({}{rest}", join(definitions, ", "))
    }
}

const TABLES: [Definition; 7] = [LOCK, SCHEDULE_COPY, WAITER, HISTORY, SKIP, COUNTER, BOOT];

/// New columns come last, where an existing file gets them too.
const LOCK: Definition = Definition {
    name: "dblock_lock",
    columns: &[
        ("lock_key", "TEXT NOT NULL"),
        ("slot", "INTEGER NOT NULL DEFAULT 0"),
        ("owner_id", "TEXT NOT NULL"),
        ("token", "INTEGER NOT NULL"),
        // The boot from which the times in milliseconds since boot count.
        ("boot_id", "TEXT NOT NULL"),
        ("expire_at", "INTEGER NOT NULL"),
        // In milliseconds since 1970 UTC, as is `done_until`.
        ("acquired_at", "INTEGER NOT NULL"),
        ("granted_at", "INTEGER NOT NULL"),
        ("renewals", "INTEGER NOT NULL DEFAULT 0"),
        ("ttl_ms", "INTEGER NOT NULL"),
        ("slots", "INTEGER NOT NULL DEFAULT 1"),
        ("kind", "TEXT NOT NULL"),
        ("host", "TEXT NOT NULL"),
        ("pid", "INTEGER NOT NULL"),
        ("user_name", "TEXT NOT NULL"),
        ("command", "TEXT NOT NULL"),
        ("note", "TEXT"),
        ("state", "TEXT NOT NULL DEFAULT 'held'"),
        ("revoked_by", "TEXT"),
        ("revoke_reason", "TEXT"),
        ("delay_ms", "INTEGER NOT NULL DEFAULT 0"),
        ("keep_until", "INTEGER NOT NULL DEFAULT 0"),
        ("done_until", "INTEGER NOT NULL DEFAULT 0"),
    ],
    rest: ", PRIMARY KEY (lock_key, slot)) WITHOUT ROWID",
};

/// A copy of the schedules in [`LOCK`]. Versions up to 0.5.0 write it, because the `gc` of the first
/// release deleted the schedules there. So a schedule may be only here.
const SCHEDULE_COPY: Definition = Definition {
    name: "dblock_schedule",
    ..LOCK
};

/// The waiters, for reporting only. The file itself assigns the
/// order of arrival, `place`.
const WAITER: Definition = Definition {
    name: "dblock_waiter",
    columns: &[
        ("waiter_id", "TEXT NOT NULL UNIQUE"),
        ("lock_key", "TEXT NOT NULL"),
        ("host", "TEXT NOT NULL"),
        ("pid", "INTEGER NOT NULL"),
        ("user_name", "TEXT NOT NULL"),
        // In milliseconds since boot.
        ("since", "INTEGER NOT NULL"),
        ("seen", "INTEGER NOT NULL"),
        ("boot_id", "TEXT NOT NULL"),
    ],
    rest: ", place INTEGER PRIMARY KEY AUTOINCREMENT)",
};

/// The end of each lease, for reporting only.
const HISTORY: Definition = Definition {
    name: "dblock_history",
    columns: &[
        ("lock_key", "TEXT NOT NULL"),
        ("slot", "INTEGER NOT NULL"),
        ("owner_id", "TEXT NOT NULL"),
        ("token", "INTEGER NOT NULL"),
        ("kind", "TEXT NOT NULL"),
        ("host", "TEXT NOT NULL"),
        ("pid", "INTEGER NOT NULL"),
        ("user_name", "TEXT NOT NULL"),
        ("command", "TEXT NOT NULL"),
        ("note", "TEXT"),
        ("outcome", "TEXT NOT NULL"),
        ("status", "INTEGER"),
        ("signal_no", "INTEGER"),
        ("reason", "TEXT"),
        ("waited_ms", "INTEGER"),
        ("held_ms", "INTEGER NOT NULL"),
        ("renewals", "INTEGER NOT NULL"),
        // In milliseconds since 1970 UTC.
        ("acquired_at", "INTEGER"),
        ("ended_at", "INTEGER NOT NULL"),
        ("hearsay", "INTEGER NOT NULL"),
        ("output", "TEXT"),
        ("due", "TEXT"),
        ("directory", "TEXT"),
        ("details", "TEXT"),
    ],
    rest: ", PRIMARY KEY (token, owner_id)) WITHOUT ROWID; \
           CREATE INDEX dblock_history_ended_at ON dblock_history (ended_at)",
};

/// The condition of the index of failures, which a query has to repeat in order to use it.
pub(super) const NOT_ZERO: &str = "(outcome NOT IN ('exited', 'released') OR status <> 0)";

/// Returns whether the history has the indexes of [`create_indexes`].
pub(super) fn is_indexed(connection: &Connection) -> rusqlite::Result<bool> {
    let query = "PRAGMA index_info(dblock_history_key)";
    connection.prepare(query)?.exists([])
}

/// Indexes the history by key, and its failures by time.
pub(super) fn create_indexes(connection: &mut Connection) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    transaction.execute_batch(&format!(
        "CREATE INDEX IF NOT EXISTS dblock_history_key ON dblock_history (lock_key, ended_at); \
         CREATE INDEX IF NOT EXISTS dblock_history_failed ON dblock_history (ended_at) \
         WHERE {NOT_ZERO}"
    ))?;
    transaction.commit()
}

/// How many attempts gave up because a key was busy, for reporting only.
const SKIP: Definition = Definition {
    name: "dblock_skip",
    columns: &[
        ("lock_key", "TEXT NOT NULL"),
        // In milliseconds since 1970 UTC, like `last_at`.
        ("hour_at", "INTEGER NOT NULL"),
        ("cause", "TEXT NOT NULL"),
        ("token", "INTEGER NOT NULL"),
        ("skips", "INTEGER NOT NULL"),
        ("in_a_row", "INTEGER NOT NULL"),
        ("last_at", "INTEGER NOT NULL"),
    ],
    rest: ", PRIMARY KEY (lock_key, hour_at, cause)) WITHOUT ROWID",
};

/// The boot in which the last token was granted.
const BOOT: Definition = Definition {
    name: "dblock_boot",
    columns: &[("boot_id", "TEXT NOT NULL")],
    rest: "); INSERT INTO dblock_boot VALUES ('')",
};

/// The last granted token. Tokens start at the current time in microseconds, so that they
/// stay above all earlier ones if the file is removed and created again. A second column has a
/// meaning: see [`trusts_schedule_copies`].
const COUNTER: Definition = Definition {
    name: "dblock_counter",
    columns: &[("token", "INTEGER NOT NULL")],
    rest: "); INSERT INTO dblock_counter (token) SELECT CAST(unixepoch('subsec') * 1000000 AS INTEGER)",
};

/// The mark that lets runs delete old history: a table without rows, because SQLite keeps the
/// schema in memory. A new file has it.
pub(super) const ENABLE_TRIMMING: &str = "CREATE TABLE IF NOT EXISTS dblock_trim (unused)";

pub(super) fn is_trimming_enabled(connection: &Connection) -> rusqlite::Result<bool> {
    connection.table_exists(None, "dblock_trim")
}

/// Returns whether the file has all tables and columns.
pub(super) fn is_complete(connection: &Connection) -> rusqlite::Result<bool> {
    Ok(find_missing(connection, &TABLES)?.is_empty())
}

/// See [`Admin::pending_upgrade`](crate::store::contract::Admin::pending_upgrade). Only a user who may not
/// write to the file finds columns missing.
pub(super) fn pending_upgrade(connection: &Connection) -> rusqlite::Result<Option<Finding>> {
    let remedy = "run 'dblock init' as a user who can write to the file".to_owned();
    if let Some(finding) =
        sql::incomplete_schema_finding(&find_missing(connection, &TABLES)?, remedy)
    {
        return Ok(Some(finding));
    }
    if is_indexed(connection)? {
        return Ok(None);
    }

    Ok(Some(Finding::warning(
        "history",
        "the history has no index on keys",
        "'dblock status' is slow, and runs don't delete old history",
        "run 'dblock init' as a user who can write to the file. Do this while no job is running, \
         because it locks the file for a few seconds",
    )))
}

/// Returns whether to trust a schedule that only [`SCHEDULE_COPY`] has. The copy may be stale once
/// the second release has used the file, because its `retire` leaves the copy behind. That release
/// is the only one that adds a column to [`COUNTER`].
pub(super) fn trusts_schedule_copies(connection: &Connection) -> rusqlite::Result<bool> {
    Ok(connection.table_exists(None, SCHEDULE_COPY.name)?
        && !connection.column_exists(None, COUNTER.name, "boot_id")?)
}

fn version(connection: &Connection) -> rusqlite::Result<i64> {
    connection.query_row("PRAGMA user_version", [], |row| row.get(0))
}

/// Returns why a file cannot hold locks, if so.
pub(super) fn unfit_reason(
    connection: &Connection,
    complete: bool,
) -> rusqlite::Result<Option<String>> {
    // One query, because another process may be creating the tables.
    let is_foreign = "SELECT max(name LIKE 'dblock%') IS 0 FROM sqlite_schema";
    if !complete && connection.query_row(is_foreign, [], |row| row.get(0))? {
        return Ok(Some("belongs to another program".to_owned()));
    }

    let version = version(connection)?;
    if version > VERSION {
        return Ok(Some(format!(
            "has schema version {version}, but this dblock only supports versions up to \
             {VERSION}: install a newer dblock"
        )));
    }
    Ok(None)
}

/// Creates the tables and columns that a file lacks, and returns whether there were
/// any.
pub(super) fn create_missing(connection: &mut Connection) -> rusqlite::Result<Initialized> {
    // Another process may be creating them too. The write lock serialises the two.
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    // Only a query makes SQLite notice that its copy of the schema is out of date.
    transaction.query_row("SELECT count(*) FROM sqlite_schema", [], |_| Ok(()))?;

    let is_new = !transaction.table_exists(None, "dblock_lock")?;
    let mut steps: Vec<_> = find_missing(&transaction, &TABLES)?
        .into_iter()
        .map(|addition| addition.statement)
        .collect();
    if !transaction.table_exists(None, HISTORY.name)? {
        steps.push(ENABLE_TRIMMING.to_owned());
    }

    transaction.execute_batch(&steps.join(";"))?;
    if version(&transaction)? == 0 {
        transaction.pragma_update(None, "user_version", VERSION)?;
    }
    transaction.commit()?;

    Ok(if steps.is_empty() {
        Initialized::Unchanged
    } else if is_new {
        Initialized::Created
    } else {
        Initialized::Upgraded
    })
}

/// Returns the missing parts of these tables. It consults the
/// schema in SQLite's memory: to compile a query would take longer than opening the file.
fn find_missing(connection: &Connection, tables: &[Definition]) -> rusqlite::Result<Vec<Addition>> {
    let mut steps = Vec::new();
    for table in tables {
        let name = table.name;
        if !connection.table_exists(None, name)? {
            steps.push(Addition {
                name: name.to_owned(),
                statement: table.create_statement(),
            });
            continue;
        }

        for &(column, kind) in table.columns {
            if !connection.column_exists(None, name, column)? {
                steps.push(Addition {
                    name: format!("{name}.{column}"),
                    statement: format!("ALTER TABLE {name} ADD COLUMN {column} {kind}"),
                });
            }
        }
    }
    Ok(steps)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_has_the_optional_columns() {
        sql::assert_ends_with_optional_columns(HISTORY.columns.iter().map(|(name, _)| *name));
    }

    #[test]
    fn tables_that_another_process_has_just_created_are_noticed() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = || Connection::open(folder.path().join("locks.db")).expect("a file");
        let mut late = open();
        assert_eq!(is_complete(&late), Ok(false));
        assert_eq!(create_missing(&mut open()), Ok(Initialized::Created));
        assert_eq!(create_missing(&mut late), Ok(Initialized::Unchanged));
    }

    #[test]
    fn upgrades_file_of_an_earlier_version() {
        let mut file = Connection::open_in_memory().expect("a database");
        assert_eq!(create_missing(&mut file), Ok(Initialized::Created));
        assert_eq!(create_missing(&mut file), Ok(Initialized::Unchanged));
        file.execute_batch(
            "DROP TABLE dblock_skip; INSERT INTO dblock_waiter VALUES (1, 2, 3, 4, 5, 6, 7, 8, 9)",
        )
        .expect("an earlier version");
        let columns = [WAITER.columns, &[("later", "TEXT NOT NULL DEFAULT 'none'")]].concat();
        let later = Definition {
            columns: columns.leak(),
            ..WAITER
        };
        let steps = find_missing(&file, &[later, SKIP]).expect("columns");
        assert_eq!(steps.len(), 2, "{steps:?}");
        for step in steps {
            file.execute_batch(&step.statement).expect("an upgrade");
        }
        let rows = "SELECT * FROM dblock_waiter WHERE later = 'none'";
        assert!(file.prepare(rows).and_then(|mut rows| rows.exists([])) == Ok(true));
        assert_eq!(create_missing(&mut file), Ok(Initialized::Unchanged));
    }
}
