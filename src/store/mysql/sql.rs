//! Values in statements and rows.
//!
//! All statements use the text protocol, because prepared ones need a second round trip.
//! Columns are read by name, because tables of an earlier version may lack some.

use std::fmt::Write;
use std::time::Duration;

use mysql::Row;
use mysql::prelude::FromValue;

use super::packet::StatementResult;
use crate::lock::{Claimant, Grant, Key, Kind, Owner, Token};
use crate::store::StoreError;

/// The server's clock: milliseconds since 1970 UTC. It is the same in every session
/// time zone, unaffected by DST, and constant within a statement.
pub(super) const NOW: &str = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)";

/// Returns a text as a literal: as it is if it means the same in every `sql_mode` and
/// character set, and in hexadecimal digits otherwise.
pub(super) fn text(value: &str) -> String {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'\'' && byte != b'\\';
    match value.bytes().all(is_plain) {
        true => format!("'{value}'"),
        false => format!("_utf8mb4 x'{}'", hex(value)),
    }
}

pub(super) fn optional(value: Option<&str>) -> String {
    value.map_or_else(|| "NULL".to_owned(), text)
}

pub(super) fn owner(value: &Owner) -> String {
    text(value.as_str())
}

pub(super) fn owners(all: &[Owner]) -> String {
    let all: Vec<_> = all.iter().map(owner).collect();
    all.join(",")
}

fn hex(value: &str) -> String {
    let mut digits = String::with_capacity(value.len() * 2);
    for byte in value.bytes() {
        let written = write!(digits, "{byte:02x}");
        debug_assert!(written.is_ok(), "a string takes everything");
    }
    digits
}

/// Returns the condition for rows of these keys, or of all keys if there are none.
pub(super) fn of_keys(keys: &[Key]) -> String {
    if keys.is_empty() {
        return "1".to_owned();
    }
    let keys: Vec<_> = keys.iter().map(|key| text(key.as_str())).collect();
    format!("lock_key IN ({})", keys.join(","))
}

/// Returns the name of a user-level lock for a key. It contains a hash, because names are
/// short, MySQL ignores their case, and all databases of a server share them. Without the
/// cast, MySQL would convert the key to the character set of `DATABASE()`, and fail at
/// characters that this set lacks.
pub(super) fn lock_name(prefix: &str, key: &Key) -> String {
    format!(
        "CONCAT('{prefix}:',LEFT(SHA2(CONCAT(CAST(DATABASE() AS BINARY),0x00,{}),256),32))",
        text(key.as_str())
    )
}

/// A column and its new value.
pub(super) type ColumnValue = (&'static str, String);

/// Returns the columns of a claimant, which [`Columns::claimant`] reads.
pub(super) fn claimant(claimant: &Claimant) -> [ColumnValue; 5] {
    [
        ("host", text(&claimant.host)),
        ("pid", claimant.pid.to_string()),
        ("user_name", text(&claimant.user)),
        ("command", text(&claimant.command)),
        ("note", optional(claimant.note.as_deref())),
    ]
}

/// Inserts a row, or applies the changes if it exists.
pub(super) fn upsert(table: &str, row: &[ColumnValue], changes: &[String]) -> String {
    let names: Vec<_> = row.iter().map(|(name, _)| *name).collect();
    let values: Vec<_> = row.iter().map(|(_, value)| value.as_str()).collect();
    format!(
        "INSERT INTO {table} ({}) VALUES ({}) ON DUPLICATE KEY UPDATE {}",
        names.join(","),
        values.join(","),
        changes.join(",")
    )
}

/// Reads the rows of a result.
pub(super) fn read<T>(
    answer: &StatementResult,
    read: impl Fn(&Columns<'_>) -> Result<T, StoreError>,
) -> Result<Vec<T>, StoreError> {
    answer.rows.iter().map(|row| read(&Columns(row))).collect()
}

/// Reads the columns of a row. An unexpected value is an error, never a panic.
pub(super) struct Columns<'a>(pub(super) &'a Row);

impl Columns<'_> {
    fn find<T: FromValue>(&self, name: &str) -> Option<Result<T, StoreError>> {
        let mut columns = self.0.columns_ref().iter();
        let is_it = |column: &mysql::Column| {
            let found = column.name_ref();
            found.eq_ignore_ascii_case(name.as_bytes())
        };
        let value = self.0.get_opt(columns.position(is_it)?)?;
        let strange = |_| {
            let text = format!("a row has an invalid value in the column {name}");
            StoreError::Schema(text)
        };
        Some(value.map_err(strange))
    }

    pub(super) fn get<T: FromValue>(&self, name: &str) -> Result<T, StoreError> {
        self.find(name).unwrap_or_else(|| {
            let text = format!("a row has no column {name}: run 'dblock init'");
            Err(StoreError::Schema(text))
        })
    }

    /// Returns `None` also if the table does not have the column yet.
    pub(super) fn optional<T: FromValue>(&self, name: &str) -> Result<Option<T>, StoreError> {
        self.find::<Option<T>>(name).unwrap_or(Ok(None))
    }

    /// Reads text as bytes, because a row of another program may contain anything.
    pub(super) fn text(&self, name: &str) -> Result<String, StoreError> {
        Ok(lossy(&self.get::<Vec<u8>>(name)?))
    }

    pub(super) fn optional_text(&self, name: &str) -> Result<Option<String>, StoreError> {
        let bytes: Option<Vec<u8>> = self.optional(name)?;
        Ok(bytes.as_deref().map(lossy))
    }

    pub(super) fn millis(&self, name: &str) -> Result<Duration, StoreError> {
        Ok(Duration::from_millis(self.get(name)?))
    }

    pub(super) fn grant(&self) -> Result<Grant, StoreError> {
        Ok(Grant {
            key: Key::from_store(self.text("lock_key")?),
            slot: self.get("slot")?,
            owner: Owner::from_store(self.text("owner_id")?),
            token: Token(self.get("token")?),
        })
    }

    pub(super) fn kind(&self) -> Result<Kind, StoreError> {
        Ok(Kind::from_store(&self.text("kind")?))
    }

    pub(super) fn claimant(&self) -> Result<Claimant, StoreError> {
        Ok(Claimant {
            host: self.text("host")?,
            pid: self.get("pid")?,
            user: self.text("user_name")?,
            command: self.text("command")?,
            note: self.optional_text("note")?,
        })
    }
}

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
