//! The statements about the history that are particular to PostgreSQL.

use super::sql::SQL;
use crate::lock::{Entry, Key};
use crate::store::sql::{Assignment, into_clause, join};

const HISTORY: &str = "dblock.history";

/// Records the end of a lease. The holder's report replaces those of others, but not
/// vice versa.
pub(super) fn insert_entry_sql(entry: &Entry) -> String {
    insert_entry_with_context_sql(entry, None)
}

pub(super) fn insert_entry_with_context_sql(
    entry: &Entry,
    context: Option<&[Assignment]>,
) -> String {
    let mut row = SQL.entry_columns(entry);
    if let Some(context) = context {
        row.extend_from_slice(context);
    }

    if entry.reported_by_others {
        format!(
            "INSERT {} ON CONFLICT DO NOTHING",
            into_clause(HISTORY, &row)
        )
    } else {
        let replacements = row
            .iter()
            .map(|(name, _)| format!("{name}=excluded.{name}"));
        SQL.upsert_sql(HISTORY, "token,owner_id", &row, &join(replacements, ","))
    }
}

/// Selects keys by jumping from one to the next in the index. DISTINCT would read every entry.
pub(super) fn select_keys_sql(after: Option<&Key>, limit: u32) -> String {
    let first = next_key_sql(&SQL.text_literal(after.map_or("", Key::as_str)));
    let next = next_key_sql("name");
    format!(
        "WITH RECURSIVE known(name) AS \
         ({first} UNION ALL SELECT ({next}) FROM known WHERE name IS NOT NULL) \
         SELECT name AS lock_key FROM known WHERE name IS NOT NULL LIMIT {limit}"
    )
}

/// Selects the key that follows `after`, which is a literal or a column.
fn next_key_sql(after: &str) -> String {
    format!("SELECT min(lock_key) FROM {HISTORY} WHERE lock_key>{after}")
}
