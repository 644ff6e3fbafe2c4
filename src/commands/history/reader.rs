//! Reads any number of history entries in bounded memory.
//!
//! A query selects the newest entries, but they are printed oldest first. So the reader scans
//! backwards to find them, and forwards again if there were too many to keep.

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::{Entry, Query, Token};
use crate::store::{Span, Store, StoreError};
use crate::system::moment::HostTime;

/// The entries that a query has found.
pub(super) struct Matches {
    query: Query,
    /// All of them in the order of their ends, or none if they were too many.
    pub(super) entries: Vec<Entry>,
    pub(super) count: u32,
    /// The first and the last of them.
    bounds: Option<(SortKey, SortKey)>,
}

type SortKey = (i64, Token);

fn sort_key(entry: &Entry) -> SortKey {
    (entry.ended_at.unwrap_or(0), entry.grant.token)
}

/// Returns the query that also finds the commands of operators on its keys.
fn with_commands(query: &Query) -> Query {
    let mut query = query.clone();
    let of_commands = Vec::from_iter(query.keys.iter().map(Entry::key_of_commands));
    query.keys.extend(of_commands);
    query
}

/// Reads the entries of a query that yields few.
pub(super) fn read(store: &mut dyn Store, query: &Query) -> Result<Vec<Entry>, StoreError> {
    let mut entries = store.history(&with_commands(query))?;
    entries.iter_mut().for_each(Entry::move_to_own_key);
    Ok(entries)
}

impl Matches {
    /// Finds the entries that ended at `from` or later, and passes each page to `inspect`.
    /// Keeps them in memory unless there are more than `room`.
    pub(super) fn search(
        session: &mut Session,
        query: &Query,
        from: HostTime,
        room: u32,
        mut inspect: impl FnMut(&[Entry]),
    ) -> Result<Self, Error> {
        let mut query = query.clone();
        let mut entries = Vec::new();
        let mut count = 0;
        let mut bounds = None;
        let from = from.taken_as_store_time().unix_millis();
        let mut rest = Some(Span { from, ..Span::ALL });
        while query.limit > 0
            && let Some(span) = rest
        {
            let mut page = session.ask(|store| store.history_page(&with_commands(&query), span))?;
            page.entries.iter_mut().for_each(Entry::move_to_own_key);
            inspect(&page.entries);
            for entry in page.entries.into_iter().rev() {
                // The scan goes backwards, so each entry is the oldest so far.
                let oldest = sort_key(&entry);
                let newest = bounds.map_or(oldest, |(_, newest)| newest);
                bounds = Some((oldest, newest));
                query.limit = query.limit.saturating_sub(1);
                count += 1;
                entries.push(entry);
            }
            if count > room {
                entries.clear();
            }
            rest = page.rest;
        }
        entries.reverse();
        // From here on the bounds decide: `since` would move while a pager holds up the output.
        query.since = None;
        query.limit = u32::MAX;
        Ok(Self {
            query,
            entries,
            count,
            bounds,
        })
    }

    /// Passes the entries to `each`, oldest first, a page at a time.
    pub(super) fn each_page(
        &self,
        session: &mut Session,
        mut each: impl FnMut(&mut Session, &[Entry]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let (first, last) = match self.bounds {
            // There were too many to keep, so they are read again.
            Some(bounds) if self.entries.is_empty() => bounds,
            _ => return each(session, &self.entries),
        };
        let mut rest = Some(Span {
            from: first.0,
            to: last.0,
            backwards: false,
        });
        while let Some(span) = rest {
            let mut page =
                session.ask(|store| store.history_page(&with_commands(&self.query), span))?;
            page.entries.iter_mut().for_each(Entry::move_to_own_key);
            page.entries
                .retain(|entry| (first..=last).contains(&sort_key(entry)));
            each(session, &page.entries)?;
            rest = page.rest;
        }
        Ok(())
    }
}
