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

pub(super) fn encode(record: &impl Serialize) -> String {
    // Only a map whose keys are not strings could fail, and no record has one.
    serde_json::to_string(record).unwrap_or_default()
}

pub(super) fn decode<T: DeserializeOwned + Default>(json: &str) -> T {
    serde_json::from_str(json).unwrap_or_default()
}

pub(super) fn fits_in_row(record: &impl Serialize) -> bool {
    encode(record).chars().count() <= ROW_CHARS
}

/// Returns whether a field can be left out of the JSON.
pub(super) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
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

/// Reads a record that belongs to a schedule. If the key has no schedule, the record reads as
/// empty, because the `retire` of earlier versions leaves it behind.
pub(super) fn read_beside_schedule<T: DeserializeOwned + Default>(rows: &Rows, slot: u16) -> T {
    match rows.get(&slot) {
        Some(row) if rows.contains_key(&SCHEDULE_SLOT) => decode_row(row),
        _ => T::default(),
    }
}

/// Writes a record that belongs to a schedule, if it has changed. An empty record has no row.
pub(super) fn write_beside_schedule<T>(rows: &mut Rows, slot: u16, record: &T, now: Now)
where
    T: Serialize + DeserializeOwned + Default + PartialEq,
{
    if !is_default(record) {
        update_beside_schedule(rows, slot, record, now);
    } else if rows.contains_key(&SCHEDULE_SLOT) {
        rows.remove(&slot);
    }
}

/// Like `write_beside_schedule`, but a record that has become empty keeps its row.
pub(super) fn update_beside_schedule<T>(rows: &mut Rows, slot: u16, record: &T, now: Now)
where
    T: Serialize + DeserializeOwned + Default + PartialEq,
{
    if let Some(schedule) = rows.get(&SCHEDULE_SLOT)
        && *record != read_beside_schedule(rows, slot)
    {
        let row = json_row(&schedule.grant.key, slot, &encode(record), now);
        rows.insert(slot, row);
    }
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
