//! The tables of a lock file, and the order of their columns.
//!
//! Each dblock that opens a file adds the tables and columns that it lacks, so that
//! several versions can use it side by side.

use std::collections::BTreeMap;
use std::time::Duration;

use rusqlite::types::FromSql;
use rusqlite::{Connection, Row, TransactionBehavior};

use crate::lock::{Claimant, Grant, Key, Owner, Token};
use crate::store::Initialized;

/// The file's `user_version`. A dblock refuses files with a later one: raise it with
/// a change that earlier dblocks cannot work with. A new table is not such a change,
/// nor is a new column with a default.
const VERSION: i64 = 1;

/// A table, with its columns in the order in which they are read and written.
#[derive(Clone, Copy, Debug)]
pub(super) struct Table {
    name: &'static str,
    /// Each with its type. New columns need a default.
    columns: &'static [(&'static str, &'static str)],
    /// The rest of the statement that creates the table, after the columns.
    rest: &'static str,
}

const TABLES: [Table; 7] = [
    LOCK,
    SCHEDULE_COPY,
    WAITER,
    HISTORY_WITH_OUTPUT,
    SKIP,
    COUNTER,
    BOOT,
];

/// Earlier versions rely on this order, so new columns come last.
pub(super) const LOCK: Table = Table {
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

/// A copy of the schedules in [`LOCK`]. The `gc` of the first release knows no schedules,
/// and deletes them there.
pub(super) const SCHEDULE_COPY: Table = Table {
    name: "dblock_schedule",
    ..LOCK
};

/// The waiters, for people. No row here decides anything. The file itself assigns the
/// order of arrival, `place`.
pub(super) const WAITER: Table = Table {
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

/// The end of each lease, for people. No row here decides anything.
const HISTORY_WITH_OUTPUT: Table = Table {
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
    ],
    rest: ", PRIMARY KEY (token, owner_id)) WITHOUT ROWID; \
           CREATE INDEX dblock_history_ended_at ON dblock_history (ended_at)",
};

/// The columns of an entry, which the files of all versions have.
pub(super) const HISTORY: Table = Table {
    columns: HISTORY_WITH_OUTPUT.columns.split_at(20).0,
    ..HISTORY_WITH_OUTPUT
};

/// The condition of the index of failures, which a query has to repeat in order to use it.
pub(super) const NOT_ZERO: &str = "(outcome NOT IN ('exited', 'released') OR status <> 0)";

/// Returns whether the history has the indexes of [`index`].
pub(super) fn is_indexed(known: &Known) -> bool {
    known.contains_key("dblock_history_key")
}

/// Indexes the history by key, and its failures by time.
pub(super) fn index(connection: &mut Connection) -> rusqlite::Result<()> {
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    transaction.execute_batch(&format!(
        "CREATE INDEX IF NOT EXISTS dblock_history_key ON dblock_history (lock_key, ended_at); \
         CREATE INDEX IF NOT EXISTS dblock_history_failed ON dblock_history (ended_at) \
         WHERE {NOT_ZERO}"
    ))?;
    transaction.commit()
}

/// How many attempts gave up because a key was busy, for people.
pub(super) const SKIP: Table = Table {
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
const BOOT: Table = Table {
    name: "dblock_boot",
    columns: &[("boot_id", "TEXT NOT NULL")],
    rest: "); INSERT INTO dblock_boot VALUES ('')",
};

/// The last granted token. Tokens start at the current time in microseconds, so that they
/// stay above all earlier ones if the file is removed and created again. The `init` of the
/// first release fails if this table has a second column.
const COUNTER: Table = Table {
    name: "dblock_counter",
    columns: &[("token", "INTEGER NOT NULL")],
    rest: "); INSERT INTO dblock_counter (token) SELECT CAST(unixepoch('subsec') * 1000000 AS INTEGER)",
};

impl Table {
    fn names(&self) -> String {
        let names: Vec<&str> = self.columns.iter().map(|(name, _)| *name).collect();
        names.join(", ")
    }

    /// Returns the statement that reads rows; `which` follows the table's name.
    pub(super) fn select(&self, which: &str) -> String {
        format!("SELECT {} FROM {} {which}", self.names(), self.name)
    }

    /// Returns the statement that writes a row. `verb` is `REPLACE`, or `INSERT` with
    /// its modifiers.
    pub(super) fn write(&self, verb: &str) -> String {
        let values = vec!["?"; self.columns.len()].join(", ");
        format!(
            "{verb} INTO {} ({}) VALUES ({values})",
            self.name,
            self.names()
        )
    }
}

/// The existing tables of a file, with their columns, and its indexes.
pub(super) type Known = BTreeMap<String, Vec<String>>;

pub(super) fn known(connection: &Connection) -> rusqlite::Result<Known> {
    let mut known = Known::new();
    let mut statement = connection.prepare(
        "SELECT t.name, c.name FROM sqlite_schema AS t LEFT JOIN pragma_table_info(t.name) AS c \
         WHERE t.name LIKE 'dblock%'",
    )?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let column: Option<String> = row.get(1)?;
        known.entry(row.get(0)?).or_default().extend(column);
    }
    Ok(known)
}

/// Returns whether a schedule counts that only [`SCHEDULE_COPY`] has. It does not once the
/// second release has used the file, whose `retire` leaves the copy behind. That release is
/// the only one that adds a column to [`COUNTER`].
pub(super) fn trusts_copies(known: &Known) -> bool {
    known.contains_key(SCHEDULE_COPY.name)
        && known
            .get(COUNTER.name)
            .is_some_and(|columns| columns.len() == 1)
}

fn version(connection: &Connection) -> rusqlite::Result<i64> {
    connection.query_row("PRAGMA user_version", [], |row| row.get(0))
}

/// Returns why a file cannot hold locks, if so.
pub(super) fn refusal(connection: &Connection, found: &Known) -> rusqlite::Result<Option<String>> {
    let all = "SELECT count(*) FROM sqlite_schema";
    let count = || connection.query_row(all, [], |row| row.get::<_, i64>(0));
    // Another process may have created the tables since they were looked for.
    if found.is_empty() && count()? > 0 && known(connection)?.is_empty() {
        return Ok(Some("belongs to another program".to_owned()));
    }
    let version = version(connection)?;
    Ok((version > VERSION).then(|| {
        format!(
            "has schema version {version}, and this dblock supports versions up to {VERSION}: \
             install a newer dblock"
        )
    }))
}

/// Creates the tables and columns that a file lacks, and returns whether there were
/// any.
pub(super) fn complete(
    connection: &mut Connection,
    found: &Known,
) -> rusqlite::Result<Initialized> {
    if missing(found, &TABLES).is_empty() {
        return Ok(Initialized::Unchanged);
    }
    // Another process may be doing the same. The write lock decides.
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let steps = missing(&known(&transaction)?, &TABLES);
    transaction.execute_batch(&steps.join(";"))?;
    if version(&transaction)? == 0 {
        transaction.pragma_update(None, "user_version", VERSION)?;
    }
    transaction.commit()?;
    Ok(if steps.is_empty() {
        Initialized::Unchanged
    } else {
        Initialized::Created
    })
}

/// Returns the statements that create the missing parts of these tables.
fn missing(known: &Known, tables: &[Table]) -> Vec<String> {
    let mut steps = Vec::new();
    for table in tables {
        let name = table.name;
        let columns = table.columns.iter();
        let Some(known) = known.get(name) else {
            let columns: Vec<String> = columns
                .map(|(name, kind)| format!("{name} {kind}"))
                .collect();
            steps.push(format!(
                "CREATE TABLE {name} ({}{}",
                columns.join(", "),
                table.rest
            ));
            continue;
        };
        let missing = columns.filter(|(column, _)| !known.iter().any(|known| known == column));
        steps.extend(
            missing.map(|(column, kind)| format!("ALTER TABLE {name} ADD COLUMN {column} {kind}")),
        );
    }
    steps
}

/// Reads a row from left to right.
pub(super) struct Columns<'a> {
    row: &'a Row<'a>,
    next: usize,
}

impl<'a> Columns<'a> {
    pub(super) fn of(row: &'a Row<'a>) -> Self {
        Self { row, next: 0 }
    }

    pub(super) fn get<T: FromSql>(&mut self) -> rusqlite::Result<T> {
        self.next += 1;
        self.row.get(self.next - 1)
    }

    pub(super) fn grant(&mut self) -> rusqlite::Result<Grant> {
        Ok(Grant {
            key: Key::from_store(self.get()?),
            slot: self.get()?,
            owner: Owner::from_store(self.get()?),
            token: Token(self.count()?),
        })
    }

    pub(super) fn claimant(&mut self) -> rusqlite::Result<Claimant> {
        Ok(Claimant {
            host: self.get()?,
            pid: self.get()?,
            user: self.get()?,
            command: self.get()?,
            note: self.get()?,
        })
    }

    pub(super) fn millis(&mut self) -> rusqlite::Result<Duration> {
        self.count().map(Duration::from_millis)
    }

    /// Reads a number that cannot be negative. A negative one is invalid, and counts
    /// as zero.
    pub(super) fn count(&mut self) -> rusqlite::Result<u64> {
        self.get()
            .map(|number: i64| u64::try_from(number).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_gets_what_later_versions_add() {
        let mut file = Connection::open_in_memory().expect("a database");
        let complete_again = |file: &mut Connection| {
            let found = known(file)?;
            complete(file, &found)
        };
        assert_eq!(complete_again(&mut file), Ok(Initialized::Created));
        assert_eq!(complete_again(&mut file), Ok(Initialized::Unchanged));
        file.execute_batch(
            "DROP TABLE dblock_skip; INSERT INTO dblock_waiter VALUES (1, 2, 3, 4, 5, 6, 7, 8, 9)",
        )
        .expect("an earlier version");
        let columns = [WAITER.columns, &[("later", "TEXT NOT NULL DEFAULT 'none'")]].concat();
        let later = Table {
            columns: columns.leak(),
            ..WAITER
        };
        let steps = missing(&known(&file).expect("columns"), &[later, SKIP]);
        assert_eq!(steps.len(), 2, "{steps:?}");
        file.execute_batch(&steps.join(";")).expect("an upgrade");
        let rows = later.select("WHERE later = 'none'");
        assert!(file.prepare(&rows).and_then(|mut rows| rows.exists([])) == Ok(true));
        assert_eq!(complete_again(&mut file), Ok(Initialized::Unchanged));
    }
}
