//! PostgreSQL's dialect.

use super::client::ReconnectingClient;
use crate::store::sql::{Columns, Dialect, Packet, Result, SqlClient, Tables};

/// The server's clock: milliseconds since 1970 UTC. Unlike `now()`, it advances while a
/// transaction waits.
pub(super) const NOW: &str = "floor(date_part('epoch',clock_timestamp())*1000)::bigint";

pub(super) const SQL: Dialect = Dialect {
    prefix: "dblock.",
    // Not `clock_timestamp()`: an index scan needs a time that is fixed during the statement.
    now: "floor(date_part('epoch',statement_timestamp())*1000)::bigint",
    clock: NOW,
    clock_restarts: false,
    greatest: "GREATEST",
    max_integer: i64::MAX.unsigned_abs(),
    limits_deletes: false,
    orders_by_key: true,
    unhex: unhex_sql,
    on_conflict: |unique| format!("ON CONFLICT ({unique}) DO UPDATE SET"),
};

/// A text cannot contain NUL, which becomes the replacement character.
fn unhex_sql(digits: &str) -> String {
    let without_nul: String = (0..digits.len())
        .step_by(2)
        .map(|at| match &digits[at..at + 2] {
            "00" => "efbfbd",
            byte => byte,
        })
        .collect();
    format!("convert_from(decode('{without_nul}','hex'),'UTF8')")
}

pub(super) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The comment on the history table that lets runs delete old entries.
pub(super) const TRIMMING_COMMENT: &str = "'dblock: runs delete old entries'";

/// Makes a transaction give up soon if what it needs is locked.
pub(super) const SHORT_LOCK_TIMEOUT: &str = "SET LOCAL lock_timeout=200";

/// Lets a commit return before it is on disk.
pub(super) const UNFLUSHED: &str = "SET LOCAL synchronous_commit=off";

/// Begins a transaction that no lease depends on. The server answers a packet as a whole, so
/// this one waits neither for the disk nor long for a lock.
pub(super) fn begin_housekeeping(packet: &mut Packet) {
    packet.commit();
    packet.push(SHORT_LOCK_TIMEOUT);
    packet.push(UNFLUSHED);
}

impl Tables for ReconnectingClient {
    const SQL: Dialect = SQL;

    fn execute(&mut self, statement: &str) -> Result<u64> {
        Ok(self.ask(statement)?.affected)
    }

    fn is_trimming_enabled(&mut self) -> bool {
        let table = "to_regclass('dblock.history')";
        let query =
            format!("SELECT 1 WHERE obj_description({table},'pg_class')={TRIMMING_COMMENT}");
        self.ask(query).is_ok_and(|found| !found.rows.is_empty())
    }

    fn select<T>(
        &mut self,
        queries: &[String],
        read: impl Fn(&dyn Columns) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut found = Vec::new();
        for answer in self.exchange_all(queries)? {
            found.extend(answer.read(&read)?);
        }
        Ok(found)
    }
}
