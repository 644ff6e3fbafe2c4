//! The differences between the databases, and the building blocks of statements.
//!
//! Values are literals, because a prepared statement costs a server a second round trip.

use std::time::Duration;

use crate::lock::{Grant, Key, Owner, Row, SERVICE_SLOT, schedule_slots, to_millis};
use crate::store::contract::history::HostMatch;

/// A database's syntax for the parts of SQL that are not portable.
#[derive(Debug)]
pub(crate) struct Dialect {
    /// The prefix of table names.
    pub prefix: &'static str,
    /// The time of day in milliseconds since 1970 UTC, constant within a statement.
    pub now: &'static str,
    /// The clock of leases and waiters, in milliseconds.
    pub clock: &'static str,
    /// Whether that clock restarts at boot, so that old rows may seem to be from the future.
    pub clock_restarts: bool,
    /// The function that returns the larger of two numbers.
    pub greatest: &'static str,
    /// The largest number that a column holds.
    pub max_integer: u64,
    /// Whether DELETE accepts ORDER BY and LIMIT.
    pub limits_deletes: bool,
    /// Whether a search in one key's history has to be ordered by the key too. PostgreSQL would take
    /// the index of all times, and read every run of every job back to that of a removed one.
    pub orders_by_key: bool,
    /// Turns hexadecimal digits into a text.
    pub unhex: fn(&str) -> String,
    /// Introduces the changes to an existing row, given the columns of its unique key.
    pub on_conflict: fn(&str) -> String,
}

/// A column and the SQL of its new value.
pub(crate) type Assignment = (&'static str, String);

/// Narrows a condition to these slots, unless there are none.
pub(crate) fn and_in_slots_sql(slots: &[u16]) -> String {
    if slots.is_empty() {
        return String::new();
    }
    format!(
        " AND slot IN ({})",
        join(slots.iter().map(u16::to_string), ",")
    )
}

pub(crate) fn join(parts: impl Iterator<Item = String>, separator: &str) -> String {
    parts.collect::<Vec<_>>().join(separator)
}

/// Returns the part of an INSERT after its verb.
pub(crate) fn into_clause(table: &str, row: &[Assignment]) -> String {
    let (names, values): (Vec<_>, Vec<_>) = row.iter().map(|(name, sql)| (*name, &**sql)).unzip();
    let names = names.join(",");
    let values = values.join(",");
    format!("INTO {table} ({names}) VALUES ({values})")
}

/// Returns the list after SET.
pub(crate) fn set_list(row: &[Assignment]) -> String {
    join(row.iter().map(|(name, to)| format!("{name}={to}")), ",")
}

/// Returns whether a byte in a literal means the same in every mode and character set of a server.
fn is_plain_literal_byte(byte: u8) -> bool {
    matches!(byte, b' '..=b'~') && byte != b'\'' && byte != b'\\'
}

impl Dialect {
    pub(crate) fn table(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// Returns a text as a literal: verbatim if all its bytes are plain, and in hexadecimal digits
    /// otherwise.
    pub(crate) fn text_literal(&self, value: &str) -> String {
        if value.bytes().all(is_plain_literal_byte) {
            format!("'{value}'")
        } else {
            let digits = join(value.bytes().map(|byte| format!("{byte:02x}")), "");
            (self.unhex)(&digits)
        }
    }

    pub(crate) fn optional_literal(&self, value: Option<&str>) -> String {
        match value {
            Some(value) => self.text_literal(value),
            None => "NULL".to_owned(),
        }
    }

    pub(crate) fn number(&self, value: u64) -> String {
        value.min(self.max_integer).to_string()
    }

    pub(crate) fn millis(&self, duration: Duration) -> String {
        self.number(to_millis(duration))
    }

    /// Returns the time of day `length` ago.
    pub(crate) fn time_ago_sql(&self, duration: Duration) -> String {
        format!("{}-{}", self.now, self.millis(duration))
    }

    pub(super) fn owner_list(&self, ids: &[Owner]) -> String {
        join(ids.iter().map(|id| self.text_literal(id.as_str())), ",")
    }

    /// Matches the rows of these keys, or of all keys if there are none.
    pub(crate) fn matches_keys_sql<'a>(&self, keys: impl IntoIterator<Item = &'a Key>) -> String {
        let literals: Vec<_> = keys
            .into_iter()
            .map(|key| self.text_literal(key.as_str()))
            .collect();
        match literals.as_slice() {
            [] => "TRUE".to_owned(),
            [key] => format!("lock_key={key}"),
            keys => format!("lock_key IN ({})", keys.join(",")),
        }
    }

    pub(crate) fn matches_slot_sql(&self, key: &Key, slot: u16) -> String {
        format!("{} AND slot={slot}", self.matches_keys_sql([key]))
    }

    /// Matches the rows that these attempts may have left under the key.
    pub(crate) fn matches_owners_sql(&self, key: &Key, ids: &[Owner]) -> String {
        let key = self.matches_keys_sql([key]);
        let ids = self.owner_list(ids);
        format!("{key} AND owner_id IN ({ids})")
    }

    /// Matches the schedule state and the service of a key, or of all keys.
    pub(crate) fn matches_declarations_sql(&self, key: Option<&Key>) -> String {
        let slots = join(schedule_slots().map(|slot| slot.to_string()), ",");
        format!(
            "slot IN ({slots},{SERVICE_SLOT}) AND {}",
            self.matches_keys_sql(key)
        )
    }

    /// Matches the history entries of a host.
    pub(super) fn matches_host_sql(&self, name: &str, how: HostMatch) -> String {
        let label = name.split('.').next().unwrap_or_default().to_lowercase();
        match how {
            HostMatch::Exact => format!("host={}", self.text_literal(name)),
            // SQLite knows the case of no other letters.
            HostMatch::FirstLabel if !label.is_ascii() => "TRUE".to_owned(),
            HostMatch::FirstLabel => {
                let alone = self.text_literal(&label);
                let with_dot = self.text_literal(&format!("{label}."));
                let length = label.len() + 1;
                format!("LOWER(SUBSTR(host,1,{length})) IN ({alone},{with_dot})")
            }
        }
    }

    /// Matches a row that has the same note as this one.
    pub(crate) fn has_same_note_sql(&self, row: &Row) -> String {
        match &row.claimant.note {
            Some(note) => format!("note={}", self.text_literal(note)),
            None => "note IS NULL".to_owned(),
        }
    }

    /// Matches the history entry of a grant by its primary key.
    pub(super) fn matches_entry_sql(&self, grant: &Grant) -> String {
        let owner = self.text_literal(grant.owner.as_str());
        format!("owner_id={owner} AND token={}", grant.token)
    }

    /// Matches the row of a grant in the lock table.
    pub(crate) fn matches_grant_sql(&self, grant: &Grant) -> String {
        let slot = self.matches_slot_sql(&grant.key, grant.slot);
        format!("{slot} AND {}", self.matches_entry_sql(grant))
    }

    /// Inserts a row, or applies `changes` to the one with the same `unique` columns.
    pub(crate) fn upsert_sql(
        &self,
        table: &str,
        unique: &str,
        row: &[Assignment],
        changes: &str,
    ) -> String {
        let on_conflict = (self.on_conflict)(unique);
        format!("INSERT {} {on_conflict} {changes}", into_clause(table, row))
    }
}
