//! The statements about the history that are particular to MySQL.

use super::link::Link;
use super::packet::Packet;
use super::schema::{HISTORY, Missing};
use super::sql::SQL;
use crate::lock::{Entry, Grant, Key};
use crate::store::StoreError;
use crate::store::sql::{Result, join};

/// The error number of ER_BAD_FIELD_ERROR.
const NO_COLUMN: u16 = 1054;

/// Records the end of a lease. The holder's report replaces those of others, but not
/// vice versa.
pub(super) fn record(entry: &Entry, missing: &Missing) -> String {
    let row = missing.without(HISTORY, SQL.entry_columns(entry));
    let replace = row.iter().map(|(name, _)| format!("{name}=VALUES({name})"));
    let changes = match entry.reported_by_others {
        true => "token=token".to_owned(),
        false => join(replace, ","),
    };
    SQL.upsert(HISTORY, "token,owner_id", &row, &changes)
}

/// Selects keys. With GROUP BY, the server jumps from one to the next in the index.
pub(super) fn keys(after: Option<&Key>, limit: u32) -> String {
    let after = SQL.text(after.map_or("", Key::as_str));
    format!(
        "SELECT lock_key FROM dblock_history WHERE lock_key>{after} \
         GROUP BY lock_key ORDER BY lock_key LIMIT {limit}"
    )
}

pub(super) fn keep_output(link: &mut Link, grant: &Grant, output: &str) -> Result<()> {
    let mut packet = Packet::default();
    let update = packet.push(SQL.keep_output(grant, output));
    let mut exchange = link.exchange(&packet);
    if exchange.failed_at(update) == Some(NO_COLUMN) {
        let text = "the tables lack dblock_history.output: run 'dblock init' as an administrator";
        return Err(StoreError::Schema(text.to_owned()));
    }
    exchange.answer(update).map(drop)
}
