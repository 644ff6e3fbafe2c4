//! What `dblock status` knows of the locks, read page by page.

use std::collections::{BTreeSet, HashMap};

use anyhow::Error;
use wildmatch::WildMatch;

use super::session::{Session, last_grant};
use crate::cli::StatusArgs;
use crate::lock::{self, Ends, Entry, Holder, Key, Logbook, Query, State, Waiter};
use crate::output::{self, Overview};

/// Most rows of a table: nobody reads more, and its columns must be known as a
/// whole.
const TABLE: usize = 1000;
/// Of how many keys the earlier runs are read, and how many runs of each.
const JUDGED: usize = 100;
const RUNS: u32 = 20;
/// How many counters of skips are read for all of these keys.
const COUNTERS: u32 = 10_000;

/// Which rows are shown.
pub(super) struct RowFilter {
    /// In their order, each once; all of them if there is none.
    pub(super) keys: Vec<Key>,
    pattern: Option<WildMatch>,
    host: Option<String>,
    expired: bool,
}

impl RowFilter {
    pub(super) fn of(args: &StatusArgs) -> Self {
        Self {
            keys: args.keys.get(),
            pattern: args.r#match.as_deref().map(WildMatch::new),
            host: args.host.clone(),
            expired: args.expired,
        }
    }

    fn shows(&self, row: &Holder) -> bool {
        let key = row.grant.key.as_str();
        let (pattern, host) = (self.pattern.as_ref(), self.host.as_ref());
        pattern.is_none_or(|pattern| pattern.matches(key))
            && host.is_none_or(|host| *host == row.claimant.host)
            && (!self.expired || row.state == State::Expired)
    }

    fn shows_schedule(&self, book: &Logbook) -> bool {
        let key = &book.schedule.key;
        let pattern = self.pattern.as_ref();
        (self.keys.is_empty() || self.keys.contains(key))
            && pattern.is_none_or(|pattern| pattern.matches(key.as_str()))
            && (self.host.is_none() || self.host == book.schedule.host)
            && !self.expired
    }

    /// Returns the key whose card is shown, if it is a single one.
    fn single(&self) -> Option<&Key> {
        match &self.keys[..] {
            [key] if self.host.is_none() && !self.expired => Some(key),
            _ => None,
        }
    }
}

/// Reads rows and gives those that are wanted to `each`, a page at a time.
/// Returns whether every named key is held.
pub(super) fn read(
    session: &mut Session,
    wanted: &RowFilter,
    mut each: impl FnMut(Vec<Holder>) -> Result<(), Error>,
) -> Result<bool, Error> {
    let mut all_held = true;
    for key in &wanted.keys {
        let mut rows = session.rows(key)?;
        all_held &= rows.iter().any(|row| row.state.is_live());
        rows.retain(|row| wanted.shows(row));
        each(rows)?;
    }
    if wanted.keys.is_empty() {
        session.each_page(|mut rows| {
            rows.retain(|row| wanted.shows(row));
            each(rows)
        })?;
    }
    Ok(all_held)
}

/// Returns those who wait, by key.
pub(super) fn waiters(
    session: &mut Session,
    wanted: &RowFilter,
) -> Result<HashMap<Key, Vec<Waiter>>, Error> {
    let mut waiters: HashMap<Key, Vec<Waiter>> = HashMap::new();
    let keys = match wanted.keys.as_slice() {
        [] => vec![None],
        keys => keys.iter().map(Some).collect(),
    };
    for key in keys {
        for waiter in session.see(|store| store.waiters(key))? {
            waiters.entry(waiter.key.clone()).or_default().push(waiter);
        }
    }
    Ok(waiters)
}

/// Returns the schedules of the wanted keys.
pub(super) fn schedules(session: &mut Session, wanted: &RowFilter) -> Result<Vec<Logbook>, Error> {
    let key = match &wanted.keys[..] {
        [key] => Some(key),
        _ => None,
    };
    let mut schedules = session.logbooks(key)?;
    schedules.retain(|book| wanted.shows_schedule(book));
    Ok(schedules)
}

/// Returns the text of `status`, and whether every named key is held.
pub(super) fn text(session: &mut Session, wanted: &RowFilter) -> Result<(String, bool), Error> {
    let mut seen = Overview {
        now: output::now(),
        ..Overview::default()
    };
    let all_held = read(session, wanted, |mut some| {
        let room = TABLE - seen.rows.len();
        seen.more += some.len().saturating_sub(room);
        some.truncate(room);
        seen.rows.append(&mut some);
        Ok(())
    })?;
    seen.waiters = waiters(session, wanted)?;
    seen.schedules = schedules(session, wanted)?;
    let last = match wanted.single() {
        Some(key) => session.see(|store| store.history(&Query::last(key, Ends::All)))?,
        None => Vec::new(),
    };
    judge(session, wanted, &last, &mut seen)?;
    if let Some(key) = wanted.single() {
        let similar = if last.is_empty() && seen.rows.is_empty() {
            similar(session, key)?
        } else {
            None
        };
        let text = output::card(key, &seen, last.first(), similar.as_deref());
        return Ok((text, all_held));
    }
    if wanted.host.is_none() && !wanted.expired {
        let keys = seen.rows.iter().map(|row| &row.grant.key);
        let keys = keys.chain(seen.schedules.iter().map(|book| &book.schedule.key));
        let used: BTreeSet<&Key> = keys.collect();
        let free = wanted.keys.iter().filter(|key| !used.contains(key));
        seen.free = free.cloned().collect();
    }
    Ok((output::overview(&seen, super::screen()), all_held))
}

/// Adds what says whether all is well: how long the jobs took before, and how many
/// attempts were given up since the last grant.
fn judge(
    session: &mut Session,
    wanted: &RowFilter,
    last: &[Entry],
    seen: &mut Overview,
) -> Result<(), Error> {
    let held = seen.rows.iter().filter(|row| row.state.takes_slot());
    let keys: BTreeSet<&Key> = held
        .map(|row| &row.grant.key)
        .chain(wanted.single())
        .collect();
    let keys: Vec<Key> = keys.into_iter().take(JUDGED).cloned().collect();
    if keys.is_empty() {
        return Ok(());
    }
    let query = Query {
        ends: Ends::Succeeded,
        limit: RUNS * u32::try_from(keys.len()).unwrap_or(u32::MAX),
        keys,
        ..Query::default()
    };
    let mut successes: HashMap<Key, Vec<Entry>> = HashMap::new();
    for entry in session.see(|store| store.history(&query))? {
        let entries = successes.entry(entry.grant.key.clone()).or_default();
        entries.push(entry);
    }
    let counters = session.see(|store| store.skips(&query.keys, None, COUNTERS))?;
    for key in query.keys {
        let rows = seen.rows.iter().filter(|row| row.grant.key == key);
        let newest = last_grant(rows, last);
        let own: Vec<_> = counters
            .iter()
            .filter(|skips| skips.key == key)
            .cloned()
            .collect();
        seen.skips.insert(key, lock::skipped_in_a_row(&own, newest));
    }
    seen.successes = successes;
    Ok(())
}

/// Returns a key that somebody has used lately and that reads nearly like this one.
fn similar(session: &mut Session, key: &Key) -> Result<Option<String>, Error> {
    let recent = Query {
        limit: 10_000,
        ..Query::default()
    };
    let ended = session.see(|store| store.history(&recent))?;
    let mut keys: BTreeSet<Key> = ended.into_iter().map(|entry| entry.grant.key).collect();
    session.each_page(|rows| {
        keys.extend(rows.into_iter().map(|row| row.grant.key));
        Ok(())
    })?;
    let likeness = |other: &Key| strsim::jaro_winkler(key.as_str(), other.as_str());
    let keys = keys.iter().map(|other| (likeness(other), other));
    let best = keys.max_by(|one, other| one.0.total_cmp(&other.0));
    let best = best.filter(|(likeness, _)| *likeness > 0.8);
    Ok(best.map(|(_, key)| key.to_string()))
}
