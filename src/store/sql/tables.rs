//! The operations that are the same in every SQL store.

use std::collections::HashMap;
use std::slice;
use std::time::Duration;

use super::columns::Columns;
use super::dialect::{Dialect, join};
use super::optional_columns::read_context;
use super::search::{ENTRIES_PER_PAGE, Examined, SearchedPage, examine_sql};
use crate::lock::{Ends, Entry, Grant, HOUR, Key, Now, Query, Row, Skips, Waiter};
use crate::store::contract::history::{HostMatch, sorted_entries};
use crate::store::{
    Finding, GROWTH_CHECK, HistoryPage, Page, Result, Retention, RunContext, RunCounts,
    SWEEP_BATCH_SIZE, Span, Swept, TRIMMING_CHECK,
};

/// How many keys or grants one statement names.
const BATCH_SIZE: usize = 100;

/// How many keys one transaction changes.
pub(crate) const KEYS_PER_CALL: usize = 100;

/// How many entries make a history large: about 16 MB.
const LARGE_HISTORY: u32 = 50_000;

/// Access to dblock's tables: a connection, or a transaction.
pub(crate) trait Tables {
    const SQL: Dialect;

    /// Executes a statement, and returns the number of rows that it changed.
    fn execute(&mut self, statement: &str) -> Result<u64>;

    /// Reads the rows of one or more queries with the same columns, in one round trip.
    /// Only the rows of a single query keep their order.
    fn select<T>(
        &mut self,
        queries: &[String],
        read: impl Fn(&dyn Columns) -> Result<T>,
    ) -> Result<Vec<T>>;

    /// Returns whether runs may delete old history. In doubt, they may not.
    fn is_trimming_enabled(&mut self) -> bool;

    /// Returns whether this client may delete old history. It may take a query to know.
    fn may_trim(&mut self, retention: Retention) -> bool {
        match retention {
            Retention::Forever => false,
            Retention::Limited(_) => true,
            Retention::IfEnabled(_) => self.is_trimming_enabled(),
        }
    }

    /// Returns the FROM and WHERE of a search in the history. A store may steer it to an index.
    fn search_clause(&self, _keys: &[Key], _ends: Ends, which: &str) -> String {
        let table = Self::SQL.table("history");
        format!("FROM {table} WHERE {which}")
    }

    /// Returns whether the store has an index of the failures of all keys.
    fn has_index_of_failures(&self) -> bool {
        false
    }

    /// Reads the latest matching entries of a span, in the order of their ends.
    fn history(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<Vec<Entry>> {
        // For several keys at once, a server would read the entries of all keys in order of time.
        let queries: Vec<_> = index_ranges(query)
            .map(|keys| select_entries_sql(self, keys, query, span, host, "DESC"))
            .collect();

        let mut entries = sorted_entries(self.select(&queries, |row| row.entry())?);
        // A key may have been named twice.
        entries.dedup();
        keep_last(&mut entries, query.limit);
        Ok(entries)
    }

    /// Reads a page. Its size counts the rows that are examined, not those that match:
    /// a search for something rare would otherwise outlast the time limit of a call.
    fn history_page(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<HistoryPage> {
        if needs_search(self, query)
            && let Some(page) = search_page(self, query, span, host)?
        {
            return Ok(page);
        }

        // Find the end of the page in an index alone, which costs little beside reading the rows.
        let share = share_of_page(query);
        let edge_queries: Vec<_> = index_ranges(query)
            .map(|keys| in_order_of_time_sql(self, keys, query, span))
            .map(|rows| format!("SELECT ended_at {rows} LIMIT 1 OFFSET {share}"))
            .collect();
        let edges = self.select(&edge_queries, |row| row.number("ended_at"))?;

        let (page, rest) = span.split_off_page(edges);
        let entries = self.history(query, page, host)?;
        Ok(HistoryPage { entries, rest })
    }

    /// See [`History::starts_of_last_entries`](crate::store::contract::History::starts_of_last_entries).
    fn starts_of_last_entries(&mut self, keys: &[Key], count: u32) -> Result<HashMap<Key, i64>> {
        let offset = count.saturating_sub(1);
        let mut starts = HashMap::new();
        for batch in keys.chunks(BATCH_SIZE) {
            let queries: Vec<_> = batch
                .chunks(1)
                .map(|key| {
                    let rows = in_order_of_time_sql(self, key, &Query::default(), Span::ALL);
                    format!("SELECT lock_key, ended_at {rows} LIMIT 1 OFFSET {offset}")
                })
                .collect();
            starts.extend(self.select(&queries, |row| Ok((row.key()?, row.number("ended_at")?)))?);
        }
        Ok(starts)
    }

    /// See [`History::count_runs`](crate::store::contract::History::count_runs).
    fn count_runs(&mut self, keys: &[Key], since: Duration) -> Result<HashMap<Key, RunCounts>> {
        let query = Query {
            since: Some(since),
            ..Query::default()
        };
        let failed = ending_filter_sql(Ends::Failed);

        let mut counts = HashMap::new();
        for batch in keys.chunks(BATCH_SIZE) {
            let from = indexed_search_sql(self, batch, &query, Span::ALL);
            let select = format!(
                "SELECT lock_key, count(*) AS runs, count(CASE WHEN {failed} THEN 1 END) AS failures \
                 {from} AND outcome<>'released' GROUP BY lock_key"
            );
            counts.extend(self.select(&[select], |row| {
                let runs = row.count("runs")?;
                let failures = row.count("failures")?;
                Ok((row.key()?, RunCounts { runs, failures }))
            })?);
        }
        Ok(counts)
    }

    /// See [`History::last_entries`](crate::store::contract::History::last_entries).
    fn latest_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        let query = Query {
            ends,
            limit,
            ..Query::default()
        };

        let mut entries = Vec::new();
        for batch in searches.chunks(BATCH_SIZE) {
            let queries: Vec<_> = batch
                .iter()
                .map(|(key, span)| {
                    let keys = slice::from_ref(key);
                    select_entries_sql(
                        self,
                        keys,
                        &query,
                        *span,
                        HostMatch::Exact,
                        sort_direction(*span),
                    )
                })
                .collect();
            entries.extend(self.select(&queries, |row| row.entry())?);
        }
        Ok(entries)
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        let table = Self::SQL.table("history");
        let mut found = HashMap::new();
        for grants in grants.chunks(BATCH_SIZE) {
            let which = join(
                grants
                    .iter()
                    .map(|grant| Self::SQL.matches_entry_sql(grant)),
                " OR ",
            );
            // The table of an earlier version has no column for the output.
            let query = format!("SELECT * FROM {table} WHERE {which}");
            let rows = self.select(&[query], |row| {
                Ok((row.grant()?, row.optional_text("output")?))
            })?;

            for (grant, output) in rows {
                if let Some(output) = output {
                    found.insert(grant, output);
                }
            }
        }
        Ok(found)
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        let table = Self::SQL.table("history");
        let mut found = HashMap::new();
        for grants in grants.chunks(ENTRIES_PER_PAGE) {
            let tokens = join(
                grants.iter().map(|grant| Self::SQL.number(grant.token.0)),
                ",",
            );
            // The table of an earlier version lacks some of the columns.
            let query = format!("SELECT * FROM {table} WHERE token IN ({tokens})");
            let rows = self.select(&[query], |row| Ok((row.grant()?, read_context(row)?)))?;
            found.extend(rows);
        }
        Ok(found)
    }

    /// Deletes what [`Dialect::oldest_entries_queries`] found after `latest` was recorded, except the entry
    /// that may be the key's last success. It uses the primary key, so that it locks no gap that
    /// others insert into.
    fn trim(&mut self, mut old: Vec<Entry>, latest: &Entry, retention: Retention) -> Result<()> {
        let table = Self::SQL.table("history");
        old.retain(|entry| entry.grant != latest.grant);
        if !latest.succeeded()
            && let Some(last_success) = old.iter().rposition(Entry::succeeded)
        {
            old.remove(last_success);
        }

        if !old.is_empty() && self.may_trim(retention) {
            let which = join(
                old.iter()
                    .map(|old| Self::SQL.matches_entry_sql(&old.grant)),
                " OR ",
            );
            self.execute(&format!("DELETE FROM {table} WHERE {which}"))?;
        }
        Ok(())
    }

    /// Reports a history that runs do not trim. One that cannot be read is not reported.
    fn growth_finding(&mut self) -> Option<Finding> {
        let table = Self::SQL.table("history");
        let query = format!("SELECT ended_at FROM {table} LIMIT 1 OFFSET {LARGE_HISTORY}");
        let is_large = !self.select(&[query], |_| Ok(())).ok()?.is_empty();
        if self.is_trimming_enabled() {
            return None;
        }

        let why = "the history keeps growing until 'dblock gc' deletes old entries";
        let remedy = "to automatically delete entries older than history-keep (default: two \
            years),\n\
            run this as an administrator: dblock init --trim-history";
        if is_large {
            let seen = format!("the history has more than {LARGE_HISTORY} entries");
            Some(Finding::warning(GROWTH_CHECK, seen, why, remedy))
        } else {
            let seen = "old history entries are not deleted automatically";
            Some(Finding::warning(TRIMMING_CHECK, seen, why, remedy))
        }
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        let table = Self::SQL.table("skip");
        // The order is the same, but for one key only this form leads the servers to the primary key.
        let (mut which, order) = match keys {
            [key] => (
                Self::SQL.matches_keys_sql([key, key]),
                "lock_key DESC, hour_at DESC",
            ),
            _ => (
                Self::SQL.matches_keys_sql(keys),
                "hour_at DESC, lock_key DESC",
            ),
        };
        if let Some(age) = since {
            let since = Self::SQL.time_ago_sql(age);
            // The hour has an index.
            which += &format!(" AND last_at>={since} AND hour_at>={since}-{HOUR}");
        }

        let query = format!(
            "SELECT * FROM {table} WHERE {which} ORDER BY {order}, cause DESC LIMIT {limit}"
        );
        let mut counters = self.select(&[query], |row| row.skips())?;
        counters.reverse();
        Ok(counters)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.select(&[Self::SQL.select_waiters_sql(key)], |row| row.waiter())
    }
}

/// Returns whether a query has a condition that no index answers.
fn needs_search<T: Tables + ?Sized>(tables: &T, query: &Query) -> bool {
    let are_failures_indexed = query.keys.is_empty() && tables.has_index_of_failures();
    query.host.is_some() || (query.ends == Ends::Failed && !are_failures_indexed)
}

/// Reads a page of [a search](super::search). Returns `None` if the page would lie within one
/// millisecond.
fn search_page<T: Tables + ?Sized>(
    tables: &mut T,
    query: &Query,
    span: Span,
    host: HostMatch,
) -> Result<Option<HistoryPage>> {
    let filter = filter_sql(&T::SQL, query, host);
    let page = match search_window(tables, query, span, &filter)? {
        None => search_each_range(tables, query, span, &filter)?,
        page => page,
    };
    let Some(SearchedPage { mut hits, rest }) = page else {
        return Ok(None);
    };

    keep_last(&mut hits, query.limit);
    let entries = read_hits(tables, &hits, query, &filter)?;
    Ok(Some(HistoryPage { entries, rest }))
}

/// Examines all keys together in the span's next window of time, if it has one.
fn search_window<T: Tables + ?Sized>(
    tables: &mut T,
    query: &Query,
    span: Span,
    filter: &str,
) -> Result<Option<SearchedPage>> {
    let Some((window, rest)) = span.split_off_expected_page() else {
        return Ok(None);
    };

    let from = indexed_search_sql(tables, &query.keys, query, window);
    let pass = examine_sql(0, &format!("{from} LIMIT {ENTRIES_PER_PAGE}"), filter, span);
    let examined = tables.select(&[pass], Examined::read)?;
    Ok(SearchedPage::from_window(window, rest, &examined))
}

/// Examines the next rows of each [index range](index_ranges).
fn search_each_range<T: Tables + ?Sized>(
    tables: &mut T,
    query: &Query,
    span: Span,
    filter: &str,
) -> Result<Option<SearchedPage>> {
    // One more, because the last row is left to the next page.
    let share = share_of_page(query) + 1;

    let mut passes = Vec::new();
    for (range, keys) in index_ranges(query).enumerate() {
        let rows = rows_to_examine_sql(tables, keys, query, span);
        let rows = format!("{rows} LIMIT {share}");
        passes.push(examine_sql(range, &rows, filter, span));
    }
    let examined = tables.select(&passes, Examined::read)?;
    Ok(SearchedPage::from_pass(span, share, &examined))
}

/// Like [`in_order_of_time_sql`], for a query that needs more columns than the index has.
fn rows_to_examine_sql<T: Tables + ?Sized>(
    tables: &T,
    keys: &[Key],
    query: &Query,
    span: Span,
) -> String {
    let [key] = keys else {
        return in_order_of_time_sql(tables, keys, query, span);
    };

    // Given a single key with many entries, MariaDB would start every page at the key's newest entry.
    // With a second key, it starts at the span. No real key is empty.
    let keys = [key.clone(), Key::from_store(String::new())];
    let from = indexed_search_sql(tables, &keys, query, span);
    let order = sort_direction(span);
    format!("{from} ORDER BY lock_key {order}, ended_at {order}")
}

/// Reads the entries of [`SearchedPage::hits`].
fn read_hits<T: Tables + ?Sized>(
    tables: &mut T,
    hits: &[(i64, i128)],
    query: &Query,
    filter: &str,
) -> Result<Vec<Entry>> {
    let (Some(&(first_end, _)), Some(&(last_end, _))) = (hits.first(), hits.last()) else {
        return Ok(Vec::new());
    };
    let table = T::SQL.table("history");
    let keys = T::SQL.matches_keys_sql(&query.keys);
    let tokens = join(hits.iter().map(|(_, token)| token.to_string()), ",");
    // Entries may share a token. And for thousands of tokens alone, PostgreSQL would scan the table.
    let select = format!(
        "SELECT * FROM {table} WHERE token IN ({tokens}) \
         AND {keys} AND ended_at BETWEEN {first_end} AND {last_end} AND {filter}"
    );

    let mut entries = sorted_entries(tables.select(&[select], |row| row.entry())?);
    keep_last(&mut entries, query.limit);
    Ok(entries)
}

fn keep_last<T>(items: &mut Vec<T>, count: u32) {
    let excess = items.len().saturating_sub(count as usize);
    items.drain(..excess);
}

/// Returns how many rows of each [index range](index_ranges) a page examines.
fn share_of_page(query: &Query) -> usize {
    ENTRIES_PER_PAGE.div_ceil(query.keys.len().max(1))
}

/// Returns the parts of a query that an index keeps in time order: `[a]` and `[b]` for a query of
/// these two keys. A query without keys has the single part `[]`, which stands for all keys.
fn index_ranges(query: &Query) -> impl Iterator<Item = &[Key]> {
    let all = query.keys.is_empty().then_some(&query.keys[..]);
    query.keys.iter().map(slice::from_ref).chain(all)
}

/// Returns the part of a search that an index answers.
fn indexed_search_sql<T: Tables + ?Sized>(
    tables: &T,
    keys: &[Key],
    query: &Query,
    span: Span,
) -> String {
    let sql = T::SQL;
    let Span { from, to, .. } = span;
    // Combine the two lower bounds, because SQLite would use only one of them for the index seek.
    let from = match query.since {
        Some(since) => format!("{}({from},{})", sql.greatest, sql.time_ago_sql(since)),
        None => from.to_string(),
    };
    let which = format!(
        "{} AND ended_at BETWEEN {from} AND {to}",
        sql.matches_history_keys_sql(keys)
    );
    tables.search_clause(keys, query.ends, &which)
}

/// Returns [`indexed_search_sql`] with an ORDER BY in the direction of the span.
fn in_order_of_time_sql<T: Tables + ?Sized>(
    tables: &T,
    keys: &[Key],
    query: &Query,
    span: Span,
) -> String {
    let from = indexed_search_sql(tables, keys, query, span);
    let by_time = T::SQL.order_by_time_sql(keys, sort_direction(span));
    format!("{from} ORDER BY {by_time}")
}

/// Returns the part of a search that no index answers.
fn filter_sql(sql: &Dialect, query: &Query, host: HostMatch) -> String {
    let ended = ending_filter_sql(query.ends);
    match &query.host {
        Some(name) => format!("{} AND {ended}", sql.matches_host_sql(name, host)),
        None => ended,
    }
}

/// Selects the entries of `keys` that match the rest of a query: the latest if `order` is `DESC`.
fn select_entries_sql<T: Tables + ?Sized>(
    tables: &T,
    keys: &[Key],
    query: &Query,
    span: Span,
    host: HostMatch,
    order: &str,
) -> String {
    let from = indexed_search_sql(tables, keys, query, span);
    let filter = filter_sql(&T::SQL, query, host);
    let limit = query.limit;
    let by_time = T::SQL.order_by_time_sql(keys, order);
    format!("SELECT * {from} AND {filter} ORDER BY {by_time}, token {order} LIMIT {limit}")
}

/// Returns the direction of a span in SQL.
pub(crate) fn sort_direction(span: Span) -> &'static str {
    if span.backwards { "DESC" } else { "ASC" }
}

/// Matches entries by their ending, like [`Entry::succeeded`] and [`Entry::is_failure`].
pub(crate) fn ending_filter_sql(ends: Ends) -> String {
    // A stored format: this text marks the successes in existing histories, so it cannot change.
    let accepted = Entry::ACCEPTED;
    let succeeded = format!("outcome='exited' AND (status=0 OR COALESCE(reason,'')='{accepted}')");
    match ends {
        Ends::All => "TRUE".to_owned(),
        Ends::Succeeded => succeeded,
        Ends::Failed => format!("outcome<>'released' AND NOT ({succeeded})"),
    }
}

/// Makes a page of the rows that a query with this limit has found.
pub(crate) fn page_from_rows(rows: Vec<(Row, Now)>, limit: u32) -> Page {
    let is_full = rows.len() >= limit as usize;
    let next = match rows.last() {
        Some((last, _)) if is_full => Some((last.grant.key.clone(), last.grant.slot)),
        _ => None,
    };

    let rows = rows
        .into_iter()
        .filter_map(|(row, now)| row.holder(now))
        .collect();
    Page { rows, next }
}

impl Swept {
    /// Sums up the counts of [`Dialect::sweep_statements`], and the `deleted` ones among the `found`
    /// rows of the lock table.
    pub(crate) fn from_counts(
        counts: &[u64],
        found: usize,
        deleted: impl Iterator<Item = (Row, Now)>,
    ) -> Self {
        let mut swept = Self {
            waiters: counts[0],
            entries: counts[1] + counts[2],
            more: found == SWEEP_BATCH_SIZE as usize || counts.contains(&SWEEP_BATCH_SIZE.into()),
            ..Self::default()
        };
        for (row, now) in deleted {
            match row.holder(now) {
                Some(lease) if lease.is_abandoned() => swept.expired.push(lease),
                _ => swept.closed += 1,
            }
        }
        swept
    }
}
