//! Reads that several commands share: the rows, schedules and skip counters of keys.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Error;

use super::Session;
use crate::lock::{self, Ends, Entry, Holder, Key, Kind, Query, Token};
use crate::records::Job;
use crate::system::clock;

impl Session {
    /// Returns the rows of a key, except those of writers that wait for shared holders. Such
    /// writers are shown as waiters.
    pub(in crate::commands) fn rows(&mut self, key: &Key) -> Result<Vec<Holder>, Error> {
        let mut rows = self.ask(|store| store.holders(Some(key)))?;
        rows.retain(|row| !row.is_intent());
        Ok(rows)
    }

    /// Returns the schedule state of a key, or of all keys. Only for overdue jobs does this also
    /// read the run in progress.
    pub(in crate::commands) fn schedules(&mut self, key: Option<&Key>) -> Result<Vec<Job>, Error> {
        let schedules = self.ask(|store| store.schedules(key))?;
        let overdue: Vec<Key> = schedules
            .iter()
            .filter(|state| state.is_overdue())
            .map(|state| state.key.clone())
            .collect();
        let rows = self.rows_by_key(&overdue)?;

        let with_holders = |state: Job| match rows.get(&state.key) {
            Some(rows) => state.with_holders(rows),
            None => state,
        };
        Ok(schedules.into_iter().map(with_holders).collect())
    }

    /// Returns the [rows](Self::rows) of each of these keys. For more than a few keys, it is quicker
    /// to page through all rows than to ask for each key.
    pub(in crate::commands) fn rows_by_key(
        &mut self,
        keys: &[Key],
    ) -> Result<HashMap<Key, Vec<Holder>>, Error> {
        if keys.len() <= FEW_KEYS {
            let read = |key: &Key| Ok((key.clone(), self.rows(key)?));
            return keys.iter().map(read).collect();
        }

        let mut by_key: HashMap<_, _> = keys.iter().map(|key| (key.clone(), Vec::new())).collect();
        self.for_each_page(|page| {
            for row in page {
                if let Some(rows) = by_key.get_mut(&row.grant.key) {
                    rows.push(row);
                }
            }
        })?;
        Ok(by_key)
    }

    /// Passes the [rows](Self::rows) of all keys to `each`, a page at a time.
    pub(in crate::commands) fn for_each_page(
        &mut self,
        mut each: impl FnMut(Vec<Holder>),
    ) -> Result<(), Error> {
        let mut after = None;
        loop {
            let mut page = self.ask(|store| store.page(after.as_ref(), ROWS_PER_PAGE))?;
            page.rows.retain(|row| !row.is_intent());
            each(page.rows);

            after = page.next;
            let Some((key, _)) = &after else {
                return Ok(());
            };
            self.show_progress(&format!("reading the locks after \"{key}\""));
        }
    }

    /// Returns how many attempts found a key busy since it was last granted.
    pub(in crate::commands) fn skipped_in_a_row(&mut self, key: &Key) -> Result<u64, Error> {
        let keys = [key.clone()];
        let last = Query::last(key, Ends::All);
        let ended = self.ask_if_permitted(|store| store.history(&last))?;
        let held = self.rows(key)?;

        let reach = skip_counter_lookback(&held, &ended);
        let counters = self.ask(|store| store.skips(&keys, reach, MAX_SKIP_COUNTERS))?;
        Ok(lock::skipped_in_a_row(
            &counters,
            last_grant_token(&held, &ended),
        ))
    }
}

/// Returns the token of a key's last grant, from its rows and its history. Blocks do not count.
pub(in crate::commands) fn last_grant_token<'a>(
    rows: impl IntoIterator<Item = &'a Holder>,
    ended: &[Entry],
) -> Option<Token> {
    let of_rows = rows
        .into_iter()
        .filter(|row| row.kind != Kind::Block)
        .map(|row| row.grant.token);
    let of_history = ended.iter().map(|entry| entry.grant.token);
    of_rows.chain(of_history).max()
}

/// Returns how far back to read a key's skip counters: at least to the key's last grant, if known.
/// The result is rounded up to a power of two in hours, so that many keys can share a query.
pub(in crate::commands) fn skip_counter_lookback(
    rows: &[Holder],
    ended: &[Entry],
) -> Option<Duration> {
    let now = clock::host_time().taken_as_store_time();
    let of_rows = rows
        .iter()
        .filter(|row| row.kind != Kind::Block)
        .map(|row| (row.grant.token, Some(row.held)));
    let of_history = ended.iter().map(|entry| {
        let age = entry.grant_time().map(|granted| now.since(granted));
        (entry.grant.token, age)
    });
    let (_last_token, age) = of_rows.chain(of_history).max()?;

    // One more hour allows for a host whose clock is behind.
    let hours = (age?.as_secs() / 3600 + 2).checked_next_power_of_two()?;
    Some(Duration::from_secs(hours.checked_mul(3600)?))
}

/// How many skip counters to read for one key: enough for months of constant contention.
const MAX_SKIP_COUNTERS: u32 = 10_000;

/// How many rows are in memory at a time.
const ROWS_PER_PAGE: u32 = 1000;

/// How many keys are read one by one.
pub(in crate::commands) const FEW_KEYS: usize = 8;
