//! The statements about the history that are particular to MySQL.

use super::schema::{HISTORY, MissingColumns};
use super::sql::SQL;
use crate::lock::{Entry, Key};
use crate::store::sql::{Assignment, join};

/// Records the end of a lease. The holder's report replaces those of others, but not
/// vice versa.
pub(super) fn insert_entry_sql(
    entry: &Entry,
    context: Option<&[Assignment]>,
    missing: &MissingColumns,
) -> String {
    let mut row = missing.strip_from_row(HISTORY, SQL.entry_columns(entry));
    if let Some(context) = context {
        row.extend_from_slice(context);
    }

    let changes = if entry.reported_by_others {
        "token=token".to_owned()
    } else {
        let replacements = row.iter().map(|(name, _)| format!("{name}=VALUES({name})"));
        join(replacements, ",")
    };
    SQL.upsert_sql(HISTORY, "token,owner_id", &row, &changes)
}

/// Selects keys. With GROUP BY, the server jumps from one to the next in the index.
pub(super) fn select_keys_sql(after: Option<&Key>, limit: u32) -> String {
    let after = SQL.text_literal(after.map_or("", Key::as_str));
    format!(
        "SELECT lock_key FROM dblock_history WHERE lock_key>{after} \
         GROUP BY lock_key ORDER BY lock_key LIMIT {limit}"
    )
}
