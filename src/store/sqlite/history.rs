//! The history in a file, which may lack its indexes or be on a full disk.

use std::collections::HashMap;

use super::error::classify;
use super::open::{SPARE_BYTES, count_empty_pages};
use super::schema::{self, NOT_ZERO};
use super::transaction::{SQL, Transaction};
use crate::lock::{Ends, Entry, Key};
use crate::store::sql::{
    Columns, Dialect, Result, Tables, ending_filter_sql, into_clause, sort_direction,
};
use crate::store::{Retention, Span};

/// How many entries a release deletes at most. Each costs up to three pages in the log.
const MAX_TRIMMED_ENTRIES: usize = 4;

impl Tables for Transaction<'_> {
    const SQL: Dialect = SQL;

    fn execute(&mut self, statement: &str) -> Result<u64> {
        self.write(statement)
    }

    fn select<T>(
        &mut self,
        queries: &[String],
        read: impl Fn(&dyn Columns) -> Result<T>,
    ) -> Result<Vec<T>> {
        let mut found = Vec::new();
        for query in queries {
            found.extend(self.scan(query, "", usize::MAX, |row| read(row).map(Some))?);
        }
        Ok(found)
    }

    fn is_trimming_enabled(&mut self) -> bool {
        schema::is_trimming_enabled(&self.file.connection) == Ok(true)
    }

    fn search_clause(&self, keys: &[Key], ends: Ends, which: &str) -> String {
        // Without statistics, SQLite prefers the index that saves it from sorting.
        let index = if self.file.is_indexed && !keys.is_empty() {
            "INDEXED BY dblock_history_key"
        } else {
            ""
        };
        let failures = if ends == Ends::Failed { NOT_ZERO } else { "1" };
        format!("FROM dblock_history {index} WHERE {failures} AND {which}")
    }

    fn has_index_of_failures(&self) -> bool {
        self.file.is_indexed
    }

    fn latest_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        let ended = ending_filter_sql(ends);
        // Without the index, each search may read the whole history.
        let keys_per_search = if self.file.is_indexed { 1 } else { 1000 };

        let mut found = Vec::new();
        for searches in searches.chunks(keys_per_search) {
            let (keys, spans): (Vec<_>, Vec<_>) = searches.iter().cloned().unzip();
            let keys = keys.as_slice();
            let earliest = spans.iter().map(|span| span.from).fold(i64::MAX, i64::min);
            let latest = spans.iter().map(|span| span.to).fold(0, i64::max);
            let order = sort_direction(spans[0]);
            let from = match keys {
                [_] => self.search_clause(keys, ends, "lock_key=:key"),
                _ => self.search_clause(keys, ends, &SQL.matches_keys_sql(keys)),
            };
            let query = format!(
                "SELECT * {from} AND ended_at BETWEEN {earliest} AND {latest} AND {ended} \
                 ORDER BY ended_at {order}, token {order}"
            );

            let span_of: HashMap<&Key, Span> = keys.iter().zip(spans).collect();
            let mut counts: HashMap<Key, u32> = HashMap::new();
            let most = keys.len() * limit as usize;
            let entries = self.scan(&query, keys[0].as_str(), most, |row| {
                let key = row.key()?;
                let ended_at = row.number("ended_at")?;
                if !span_of
                    .get(&key)
                    .is_some_and(|span| span.contains(ended_at))
                {
                    return Ok(None);
                }

                let count = counts.entry(key).or_default();
                *count += 1;
                if *count > limit {
                    return Ok(None);
                }
                row.entry().map(Some)
            })?;
            found.extend(entries);
        }
        Ok(found)
    }
}

impl Transaction<'_> {
    /// Records the end of a lease. The holder's report replaces those of others, but
    /// not vice versa.
    pub(super) fn record(&self, entry: &Entry) -> Result<()> {
        let conflict = if entry.reported_by_others {
            "IGNORE"
        } else {
            "REPLACE"
        };
        let row = into_clause("dblock_history", &SQL.entry_columns(entry));
        self.write(&format!("INSERT OR {conflict} {row}")).map(drop)
    }

    pub(super) fn has_room_for_entry(&mut self) -> Result<bool> {
        if self.file.log.has_room(SPARE_BYTES) {
            return Ok(true);
        }
        let empty = count_empty_pages(&self.file.connection)
            .map_err(|error| classify(self.path, &error))?;
        Ok(empty > 1)
    }

    /// Records a release, and deletes a few entries of its key that are too old.
    /// An unreadable entry must not keep the key closed.
    pub(super) fn record_release(&mut self, entry: &Entry, retention: Retention) -> Result<()> {
        self.record(entry)?;

        if !self.file.is_indexed {
            return Ok(());
        }
        let Some(keep) = retention.max_age() else {
            return Ok(());
        };

        // Probe first: most releases find nothing, and `SELECT 1` compiles faster than `SELECT *`.
        let key = entry.grant.key.as_str();
        // This generated key has no character that needs escaping in SQL.
        let commands = Entry::operator_commands_key(&entry.grant.key);
        let before = SQL.time_ago_sql(keep);
        let probe = format!(
            "SELECT 1 FROM dblock_history INDEXED BY dblock_history_key \
             WHERE lock_key IN (:key,'{commands}') AND ended_at<{before}"
        );
        if self.scan(&probe, key, 1, |_| Ok(Some(())))?.is_empty() {
            return Ok(());
        }

        let mut old = Vec::new();
        for oldest in SQL.oldest_entries_queries(&entry.grant.key, keep) {
            old.extend(self.scan(&oldest, "", MAX_TRIMMED_ENTRIES, |row| Ok(row.entry().ok()))?);
        }
        old.truncate(MAX_TRIMMED_ENTRIES);
        self.trim(old, entry, retention)
    }

    pub(super) fn known_keys(&self, after: Option<&Key>, limit: usize) -> Result<Vec<Key>> {
        // With the index, one query per key skips that key's entries. With DISTINCT, SQLite would read
        // them all the same.
        let (distinct, step) = if self.file.is_indexed {
            ("", 1)
        } else {
            ("DISTINCT", limit)
        };
        let query = format!(
            "SELECT {distinct} lock_key FROM dblock_history WHERE lock_key>:key ORDER BY 1"
        );

        let mut keys = Vec::new();
        while keys.len() < limit {
            let after = keys.last().or(after).map_or("", Key::as_str);
            let next = self.scan(&query, after, step, |row| row.key().map(Some))?;
            let is_last = next.len() < step;
            keys.extend(next);
            if is_last {
                break;
            }
        }
        Ok(keys)
    }
}
