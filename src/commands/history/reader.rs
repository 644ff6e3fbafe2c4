//! Reads any number of history entries in bounded memory.
//!
//! A query selects the newest entries, but they are printed oldest first. So the reader scans
//! backwards to find them, and forwards again if there were too many to keep.

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::{Claimant, Entry, Query, Token};
use crate::output::ProgressLine;
use crate::schedule::is_name_of;
use crate::store::HostMatch;
use crate::store::{Backend, HistoryPage, Span, StoreError};
use crate::system::moment::HostTime;

/// What to look for.
pub(super) struct Search {
    pub query: Query,
    pub scope: Scope,
    /// The earliest end of an entry.
    pub from: HostTime,
}

/// The entries that a query has found.
pub(super) struct Matches {
    query: Query,
    scope: Scope,
    /// The entries, ordered by end time. Empty if there were too many to keep.
    pub(super) entries: Vec<Entry>,
    pub(super) count: u32,
    /// The sort keys of the oldest and the newest entry.
    bounds: Option<(SortKey, SortKey)>,
}

type SortKey = (i64, Token);

fn sort_key(entry: &Entry) -> SortKey {
    (entry.ended_at.unwrap_or(0), entry.grant.token)
}

/// Whether to list what `block`, `unblock` and `retire` have recorded.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// For JSON, because scripts take a key's last entry for its last lease.
    Leases,
    LeasesAndCommands,
}

impl Scope {
    /// Returns the query to send to the store, which keeps operators' commands under separate keys.
    fn query_for_store(self, query: &Query) -> Query {
        let mut stored = query.clone();
        if self == Self::LeasesAndCommands {
            let of_commands = query.keys.iter().map(Entry::operator_commands_key);
            stored.keys.extend(of_commands);
        }
        stored
    }

    /// Turns the store's entries into those to list.
    fn apply(self, query: &Query, entries: &mut Vec<Entry>) {
        entries.retain(|entry| matches_host(&entry.claimant, query));
        match self {
            Self::Leases => entries.retain(|entry| !entry.is_operator_command_entry()),
            Self::LeasesAndCommands => entries.iter_mut().for_each(Entry::move_to_target_key),
        }
    }
}

/// Returns whether `--host` selects a holder, by the same names as in `status`.
pub(super) fn matches_host(who: &Claimant, query: &Query) -> bool {
    query
        .host
        .as_deref()
        .is_none_or(|name| is_name_of(name, &who.host))
}

/// Reads a query's entries without paging. Use only for small results.
pub(super) fn read_unpaged(
    store: &mut dyn Backend,
    query: &Query,
    scope: Scope,
) -> Result<Vec<Entry>, StoreError> {
    let mut stored = scope.query_for_store(query);
    // This call compares names exactly, but a person may leave out the domain.
    stored.host = None;

    let mut entries = store.history(&stored)?;
    scope.apply(query, &mut entries);
    Ok(entries)
}

fn read_page(
    session: &mut Session,
    query: &Query,
    scope: Scope,
    span: Span,
) -> Result<HistoryPage, Error> {
    let limit = query.limit as usize;
    let mut stored = scope.query_for_store(query);
    let mut page = session.ask(|store| store.history_page(&stored, span, HostMatch::FirstLabel))?;
    let was_full = page.entries.len() >= limit;
    scope.apply(query, &mut page.entries);

    if was_full && page.entries.len() < limit {
        // Filtered-out entries have used up part of the limit, so read again without one.
        stored.limit = u32::MAX;
        page = session.ask(|store| store.history_page(&stored, span, HostMatch::FirstLabel))?;
        scope.apply(query, &mut page.entries);
        let excess = page.entries.len().saturating_sub(limit);
        page.entries.drain(..excess);
    }
    Ok(page)
}

impl Matches {
    /// Finds the entries, and passes each page to `inspect`. Keeps them in memory unless there are
    /// more than `room`.
    pub(super) fn find(
        session: &mut Session,
        search: &Search,
        room: u32,
        mut inspect: impl FnMut(&[Entry]),
    ) -> Result<Self, Error> {
        let mut query = search.query.clone();
        let scope = search.scope;
        let mut entries = Vec::new();
        let mut count = 0;
        let mut bounds = None;
        let mut progress = ProgressLine::shown_if_slow(session.console);

        let from = search.from.taken_as_store_time().unix_millis();
        let mut rest = Some(Span { from, ..Span::ALL });
        while query.limit > 0
            && let Some(span) = rest
        {
            let page = read_page(session, &query, scope, span)?;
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

            progress.update(&format!("searching the history: {count} entries so far"));
            if count > room {
                entries.clear();
            }
            rest = page.rest;
        }
        entries.reverse();

        // Later reads use `bounds` instead: `since` is relative, and would shift while a pager
        // blocks the output.
        query.since = None;
        query.limit = u32::MAX;
        Ok(Self {
            query,
            scope,
            entries,
            count,
            bounds,
        })
    }

    /// Passes the entries to `each`, oldest first, a page at a time.
    pub(super) fn for_each_page(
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
            ..Span::ALL
        });
        while let Some(span) = rest {
            let mut page = read_page(session, &self.query, self.scope, span)?;
            page.entries
                .retain(|entry| (first..=last).contains(&sort_key(entry)));
            each(session, &page.entries)?;
            rest = page.rest;
        }
        Ok(())
    }
}
