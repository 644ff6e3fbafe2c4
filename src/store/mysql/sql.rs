//! MySQL's dialect.

use super::client::ReconnectingClient;
use crate::lock::Key;
use crate::store::sql::{Columns, Dialect, Result, SqlClient, Tables};

/// The server's clock: milliseconds since 1970 UTC. It is the same in every session
/// time zone, unaffected by DST, and constant within a statement.
pub(super) const NOW: &str = "(TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000)";

pub(super) const BEGIN: &str = "START TRANSACTION";
pub(super) const COMMIT: &str = "COMMIT";

pub(super) const SQL: Dialect = Dialect {
    prefix: "dblock_",
    now: NOW,
    clock: NOW,
    clock_restarts: false,
    greatest: "GREATEST",
    max_integer: u64::MAX,
    limits_deletes: true,
    orders_by_key: false,
    unhex: |digits| format!("_utf8mb4 x'{digits}'"),
    on_conflict: |_| "ON DUPLICATE KEY UPDATE".to_owned(),
};

/// Returns the name of a user-level lock for a key.
pub(super) fn lock_name(prefix: &str, key: &Key) -> String {
    format!("CONCAT('{prefix}:',{})", lock_name_suffix(key))
}

/// Returns the part of a lock's name that stands for the key. It is a hash, because names are
/// short, MySQL ignores their case, and all databases of a server share them. Without the
/// cast, MySQL would convert the key to the character set of `DATABASE()`, and fail at
/// characters that this set lacks.
pub(super) fn lock_name_suffix(key: &Key) -> String {
    format!(
        "LEFT(SHA2(CONCAT(CAST(DATABASE() AS BINARY),0x00,{}),256),32)",
        SQL.text_literal(key.as_str())
    )
}

/// The error number of a failed [`assertion_sql`]: ER_SUBQUERY_NO_1_ROW.
pub(super) const ASSERTION_FAILED: &str = "1242";

/// Returns a statement that fails if `query` yields 0 and not 1, because a subquery then
/// has two rows. A plain condition is not enough: a server may skip what it does not need.
pub(super) fn assertion_sql(name: &str, query: &str) -> String {
    format!(
        "SELECT (SELECT n FROM (SELECT 1 AS n UNION ALL SELECT 0) AS one_or_two \
         WHERE n>=({query})) AS {name}"
    )
}

impl Tables for ReconnectingClient {
    const SQL: Dialect = SQL;

    fn execute(&mut self, statement: &str) -> Result<u64> {
        Ok(self.ask(statement)?.affected)
    }

    fn is_trimming_enabled(&mut self) -> bool {
        self.ask("SELECT 1 FROM dblock_meta WHERE name='trim_history' AND value='1'")
            .is_ok_and(|found| !found.rows.is_empty())
    }

    fn select<T>(
        &mut self,
        queries: &[String],
        read: impl Fn(&dyn Columns) -> Result<T>,
    ) -> Result<Vec<T>> {
        let query = match queries {
            [one] => one.clone(),
            all => format!("({})", all.join(") UNION ALL (")),
        };
        self.ask(query)?.read(read)
    }
}
