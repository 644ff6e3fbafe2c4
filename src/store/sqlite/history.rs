//! The tables of past events, for people.

use std::collections::HashMap;
use std::time::Duration;

use rusqlite::{Params, params, params_from_iter};

use super::locked::{Locked, signed};
use super::open::SPARE;
use super::schema::{Columns, HISTORY, NOT_ZERO, SKIP};
use crate::lock::{
    Cause, Ending, Ends, Entry, Grant, HOUR, Key, Kind, Query, Skip, Skips, Token, millis,
    to_millis,
};
use crate::store::history::{dispensable, lanes};
use crate::store::{HistoryPage, SWEEP, Span};

/// How many entries a release deletes at most. Each costs up to three pages in the log.
const TRIM: usize = 4;

const LATEST_FIRST: &str = "ORDER BY ended_at DESC, token DESC";

impl Locked<'_> {
    /// Records the end of a lease. The holder's report replaces those of others, but
    /// not vice versa.
    pub(super) fn record(&self, entry: &Entry) -> rusqlite::Result<()> {
        let (grant, who) = (&entry.grant, &entry.claimant);
        let held = signed(to_millis(entry.held));
        let values = params![
            grant.key.as_str(),
            grant.slot,
            grant.owner.as_str(),
            signed(grant.token.0),
            entry.kind.as_str(),
            who.host,
            who.pid,
            who.user,
            who.command,
            who.note,
            entry.ending.as_str(),
            entry.status,
            entry.signal,
            entry.reason,
            entry.waited.map(|waited| signed(to_millis(waited))),
            held,
            signed(entry.renewals),
            entry.acquired_at.unwrap_or(self.day() - held),
            entry.ended_at.unwrap_or(self.day()),
            entry.reported_by_others,
        ];
        let verb = if entry.reported_by_others {
            "INSERT OR IGNORE"
        } else {
            "REPLACE"
        };
        self.execute(&HISTORY.write(verb), values).map(drop)
    }

    /// Returns what follows the table's name in a search for entries, with a parameter for
    /// each key. Only [`Query::asks_for`] is exact.
    fn search(&self, keys: &[Key], query: &Query, span: Span) -> String {
        // Without statistics, SQLite prefers the index that saves it from sorting.
        let index = match self.is_indexed && !keys.is_empty() {
            true => "INDEXED BY dblock_history_key",
            false => "",
        };
        let ends = match query.ends {
            Ends::Failed => NOT_ZERO,
            Ends::All | Ends::Succeeded => "1",
        };
        let (from, to) = (span.from.max(self.day_before(query.since)), span.to);
        format!(
            "{index} WHERE {} AND {ends} AND ended_at BETWEEN {from} AND {to}",
            of_keys(keys)
        )
    }

    pub(super) fn history(&self, query: &Query, span: Span) -> rusqlite::Result<Vec<Entry>> {
        let limit = query.limit as usize;
        let mut found = Vec::new();
        for keys in lanes(query) {
            let which = self.search(keys, query, span);
            let sql = HISTORY.select(&format!("{which} {LATEST_FIRST}"));
            found.extend(self.select(&sql, names(keys), limit, |columns| {
                let entry = read_entry(columns)?;
                Ok(query.asks_for(&entry, Duration::ZERO).then_some(entry))
            })?);
        }
        found.sort_by_key(|entry| (entry.ended_at, entry.grant.token));
        // A key may have been named twice.
        found.dedup();
        found.drain(..found.len().saturating_sub(limit));
        Ok(found)
    }

    pub(super) fn history_page(&self, query: &Query, span: Span) -> rusqlite::Result<HistoryPage> {
        let mut edges: Vec<i64> = Vec::new();
        for keys in lanes(query) {
            let which = self.search(keys, query, span);
            let sql = format!(
                "SELECT ended_at FROM dblock_history {which} {}",
                span.edge(query)
            );
            edges.append(&mut self.select(&sql, names(keys), 1, |columns| columns.get())?);
        }
        let (page, rest) = span.split(edges);
        let entries = self.history(query, page)?;
        Ok(HistoryPage { entries, rest })
    }

    /// Reads up to `limit` entries of each key.
    pub(super) fn last(
        &self,
        keys: &[Key],
        ends: Ends,
        limit: u32,
    ) -> rusqlite::Result<Vec<Entry>> {
        let query = Query {
            ends,
            ..Query::default()
        };
        let mut found = Vec::new();
        // Without the index, each search may read the whole history.
        for keys in keys.chunks(if self.is_indexed { 1 } else { 1000 }) {
            let which = self.search(keys, &query, Span::ALL);
            let sql = HISTORY.select(&format!("{which} {LATEST_FIRST}"));
            let mut counts: HashMap<Key, u32> = HashMap::new();
            let most = keys.len() * limit as usize;
            found.extend(self.select(&sql, names(keys), most, |columns| {
                let entry = read_entry(columns)?;
                let count = counts.entry(entry.grant.key.clone()).or_default();
                let is_wanted = *count < limit && query.asks_for(&entry, Duration::ZERO);
                *count += u32::from(is_wanted);
                Ok(is_wanted.then_some(entry))
            })?);
        }
        Ok(found)
    }

    pub(super) fn known_keys(&self, after: Option<&Key>, limit: u32) -> rusqlite::Result<Vec<Key>> {
        let sql = "SELECT DISTINCT lock_key FROM dblock_history WHERE lock_key > ?1 ORDER BY 1";
        // A new search jumps over the entries of a key, where the next row would read them.
        let step = if self.is_indexed { 1 } else { limit as usize };
        let mut keys: Vec<Key> = Vec::new();
        while keys.len() < limit as usize {
            let after = keys.last().or(after).map_or("", Key::as_str);
            let next: Vec<String> = self.select(sql, [after], step, |columns| columns.get())?;
            let is_last = next.len() < step;
            keys.extend(next.into_iter().map(Key::from_store));
            if is_last {
                break;
            }
        }
        Ok(keys)
    }

    pub(super) fn keep_output(&self, grant: &Grant, text: &str) -> rusqlite::Result<()> {
        // The last empty pages of a full disk are for leases.
        if self.log.has_room(SPARE) {
            let sql = "UPDATE dblock_history SET output = ?3 WHERE token = ?1 AND owner_id = ?2";
            self.execute(
                sql,
                params![signed(grant.token.0), grant.owner.as_str(), text],
            )?;
        }
        Ok(())
    }

    pub(super) fn outputs(&self, grants: &[Grant]) -> rusqlite::Result<HashMap<Grant, String>> {
        let mut found = HashMap::new();
        // Whoever may only read cannot add the column to the file of an earlier version.
        let column = "SELECT 1 FROM pragma_table_info('dblock_history') WHERE name = 'output'";
        if !self.transaction.prepare_cached(column)?.exists([])? {
            return Ok(found);
        }
        let sql = "SELECT output FROM dblock_history WHERE token = ?1 AND owner_id = ?2";
        for grant in grants {
            if let Some(text) = self
                .select(sql, id(grant), 1, |columns| columns.get())?
                .pop()
            {
                found.insert(grant.clone(), text);
            }
        }
        Ok(found)
    }

    /// Deletes a few entries that are older than `keep`, of the key of the `latest` one.
    pub(super) fn trim(&self, latest: &Entry, keep: Duration) -> rusqlite::Result<()> {
        if !self.is_indexed {
            return Ok(());
        }
        let sql = HISTORY.select("WHERE lock_key = ?1 AND ended_at < ?2 ORDER BY ended_at, token");
        let which = params![latest.grant.key.as_str(), self.day_before(Some(keep))];
        // An entry that cannot be read must not keep a key closed.
        let old = self.select(&sql, which, TRIM, |columns| Ok(read_entry(columns).ok()))?;
        for entry in dispensable(old, latest) {
            let sql = "DELETE FROM dblock_history WHERE token = ?1 AND owner_id = ?2";
            self.execute(sql, id(&entry.grant))?;
        }
        Ok(())
    }

    /// Counts a skip. A new counter takes the place of some that are older than `keep`.
    pub(super) fn skip(&self, skip: &Skip, keep: Option<Duration>) -> rusqlite::Result<()> {
        let day = self.day();
        let hour = day - day.rem_euclid(HOUR);
        let sql = SKIP.select("WHERE lock_key = ?1 AND hour_at = ?2 AND cause = ?3");
        let place = params![skip.key.as_str(), hour, skip.cause.as_str()];
        let known = self.select(&sql, place, 1, |columns| read_skips(columns).map(Some))?;
        if known.is_empty() && keep.is_some() {
            let sql = "DELETE FROM dblock_skip WHERE lock_key = ?1 AND hour_at IN \
                       (SELECT hour_at FROM dblock_skip WHERE lock_key = ?1 AND hour_at < ?2 LIMIT ?3)";
            let before = self.day_before(keep).saturating_sub(HOUR);
            self.execute(sql, params![skip.key.as_str(), before, SWEEP])?;
        }
        let none = || Skips::none(skip, hour);
        let skips = known.into_iter().next().unwrap_or_else(none);
        let skips = skips.counted(skip, day);
        let values = params![
            skips.key.as_str(),
            skips.hour,
            skips.cause.as_str(),
            signed(skips.token.0),
            signed(skips.count),
            signed(skips.in_a_row),
            skips.last_at,
        ];
        self.execute(&SKIP.write("REPLACE"), values).map(drop)
    }

    pub(super) fn skips(
        &self,
        keys: &[Key],
        since: Option<Duration>,
        limit: u32,
    ) -> rusqlite::Result<Vec<Skips>> {
        let since = self.day_before(since).max(0);
        let sql = SKIP.select(&format!(
            "WHERE {} AND last_at >= {since} \
             ORDER BY hour_at DESC, lock_key DESC, cause DESC LIMIT {limit}",
            of_keys(keys)
        ));
        let mut found = self.select(&sql, names(keys), usize::MAX, |columns| {
            read_skips(columns).map(Some)
        })?;
        found.reverse();
        Ok(found)
    }

    /// Deletes some entries and counters that are older than `keep`. Returns their
    /// number, and whether there may be more.
    pub(super) fn sweep_history(&self, keep: Duration) -> rusqlite::Result<(u64, bool)> {
        let before = self.day_before(Some(keep));
        let entries = "DELETE FROM dblock_history WHERE (token, owner_id) IN \
                       (SELECT token, owner_id FROM dblock_history WHERE ended_at < ?1 LIMIT ?2)";
        let skips = "DELETE FROM dblock_skip WHERE (lock_key, hour_at, cause) IN \
                     (SELECT lock_key, hour_at, cause FROM dblock_skip WHERE hour_at < ?1 LIMIT ?2)";
        let entries = self.execute(entries, params![before, SWEEP])?;
        let skips = self.execute(skips, params![before.saturating_sub(HOUR), SWEEP])?;
        let more = [entries, skips].contains(&u64::from(SWEEP));
        Ok((entries + skips, more))
    }

    /// Returns the time of day `length` ago.
    fn day_before(&self, length: Option<Duration>) -> i64 {
        let length = length.map(|length| signed(to_millis(length)));
        length.map_or(i64::MIN, |length| self.day().saturating_sub(length))
    }
}

/// Returns the condition for rows of the keys in [`names`], or of all if there are none.
fn of_keys(keys: &[Key]) -> String {
    match keys.len() {
        0 => "1".to_owned(),
        count => format!("lock_key IN ({})", vec!["?"; count].join(",")),
    }
}

fn names(keys: &[Key]) -> impl Params {
    params_from_iter(keys.iter().map(Key::as_str))
}

/// Returns the primary key of a grant's entry.
fn id(grant: &Grant) -> impl Params {
    (signed(grant.token.0), grant.owner.as_str())
}

fn read_entry(columns: &mut Columns<'_>) -> rusqlite::Result<Entry> {
    Ok(Entry {
        grant: columns.grant()?,
        kind: Kind::from_store(&columns.get::<String>()?),
        claimant: columns.claimant()?,
        ending: Ending::from_store(&columns.get::<String>()?),
        status: columns.get()?,
        signal: columns.get()?,
        reason: columns.get()?,
        waited: columns.get::<Option<i64>>()?.map(millis),
        held: columns.millis()?,
        renewals: columns.count()?,
        every: None,
        acquired_at: columns.get()?,
        ended_at: columns.get()?,
        reported_by_others: columns.get()?,
    })
}

fn read_skips(columns: &mut Columns<'_>) -> rusqlite::Result<Skips> {
    Ok(Skips {
        key: Key::from_store(columns.get()?),
        hour: columns.get()?,
        cause: Cause::from_store(&columns.get::<String>()?),
        token: Token(columns.count()?),
        count: columns.count()?,
        in_a_row: columns.count()?,
        last_at: columns.get()?,
    })
}
