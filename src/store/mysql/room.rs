//! How many of a server's connections are in use.

use super::packet::StatementResult;

/// Shows the number of connections. Needs no privilege.
pub(super) const CONNECTED: &str = "SHOW GLOBAL STATUS LIKE 'Threads_connected'";
pub(super) const LIMIT: &str = "SELECT @@max_connections";

/// Reads the number in the last column of the answer's only row.
pub(super) fn number(answer: &StatementResult) -> Option<u64> {
    let row = answer.rows.first()?;
    row.get_opt(row.len().checked_sub(1)?)?.ok()
}
