//! How a record becomes JSON, and how that is spread over the text columns of a row.
//!
//! Reading never fails. A missing field is empty and an unknown one is ignored, so that versions
//! can read each other's records. A text that cannot be parsed is an empty record.

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::lock::rules::Rows;
use crate::lock::{Claimant, Grant, Key, Now, Owner, Row, SCHEDULE_SLOT, TEXT_MAX_CHARS, Token};

/// The room in a row's four text columns, in characters.
pub(super) const ROW_CHARS: usize = 4 * TEXT_MAX_CHARS;

pub(in crate::records) fn encode(record: &impl Serialize) -> String {
    // Only a map whose keys are not strings could fail, and no record has one.
    serde_json::to_string(record).unwrap_or_default()
}

pub(in crate::records) fn decode<T: DeserializeOwned + Default>(json: &str) -> T {
    serde_json::from_str(json).unwrap_or_default()
}

pub(in crate::records) fn fits_in_row(record: &impl Serialize) -> bool {
    encode(record).chars().count() <= ROW_CHARS
}

/// Returns whether a field can be left out of the JSON.
pub(in crate::records) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Returns a row that holds JSON of at most [`ROW_CHARS`] characters. The row has a new owner id,
/// which makes a concurrent change of the slot fail.
pub(super) fn json_row(key: &Key, slot: u16, json: &str, now: Now) -> Row {
    let mut rest = json.chars();
    let mut next_column = || rest.by_ref().take(TEXT_MAX_CHARS).collect::<String>();
    let claimant = Claimant {
        host: next_column(),
        user: next_column(),
        command: next_column(),
        note: Some(next_column()),
        pid: 0,
    };

    let grant = Grant {
        key: key.clone(),
        slot,
        owner: Owner::generate(),
        token: Token(1),
    };
    Row::released(grant, claimant, now)
}

/// Reads the record in a row that [`json_row`] has made.
pub(super) fn decode_row<T: DeserializeOwned + Default>(row: &Row) -> T {
    let columns = &row.claimant;
    let note = columns.note.as_deref().unwrap_or_default();
    decode(&[&*columns.host, &columns.user, &columns.command, note].concat())
}

/// JSON that has to fit into one row.
pub(in crate::records) trait Record: Serialize + Sized {
    /// Removes the one fact that can best be spared. Returns `false` if none is left.
    fn drop_least_important(&mut self) -> bool {
        false
    }

    /// Drops facts until the record fits. Returns whether it does.
    fn fit(&mut self) -> bool {
        while !fits_in_row(self) {
            if !self.drop_least_important() {
                return false;
            }
        }
        true
    }
}

/// A record in a slot beside a job's schedule.
pub(in crate::records) trait JobRecord:
    Record + DeserializeOwned + Default + PartialEq
{
    const SLOT: u16;

    /// Deleting a row costs a run another commit, so a record that is often empty for a while keeps it.
    const IS_DELETED_IF_EMPTY: bool = false;

    fn read(rows: &Rows) -> Self {
        rows.get(&Self::SLOT).map(decode_row).unwrap_or_default()
    }

    /// Writes as much as fits, unless that is stored already, or the key has no schedule.
    fn write(mut self, rows: &mut Rows, now: Now) {
        let Some(schedule) = rows.get(&SCHEDULE_SLOT) else {
            return;
        };

        let fits = self.fit();
        if Self::IS_DELETED_IF_EMPTY && is_default(&self) {
            rows.remove(&Self::SLOT);
        } else if self != Self::read(rows) {
            let json = if fits { encode(&self) } else { "{}".into() };
            let row = json_row(&schedule.grant.key, Self::SLOT, &json, now);
            rows.insert(Self::SLOT, row);
        }
    }
}

/// Removes the oldest entry of a list. Returns whether there was one.
pub(super) fn drop_first<T>(list: &mut Vec<T>) -> bool {
    list.drain(..list.len().min(1)).count() > 0
}

/// Removes the oldest entries of a list, so that at most `count` remain.
pub(crate) fn keep_last<T>(list: &mut Vec<T>, count: usize) {
    list.drain(..list.len().saturating_sub(count));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_filled_by_characters_and_not_by_bytes() {
        let text = "é".repeat(ROW_CHARS - 2);
        let key = Key::from_store("k".into());
        let row = json_row(&key, 1000, &encode(&text), Now::default());
        assert_eq!(row.claimant.host.chars().count(), TEXT_MAX_CHARS);
        assert_eq!(decode_row::<String>(&row), text);
    }

    #[test]
    fn a_damaged_record_reads_as_empty() {
        assert_eq!(decode::<Vec<u8>>("[1,2"), [0; 0]);
    }
}
