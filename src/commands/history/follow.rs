//! `dblock history --follow`.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use anyhow::{Context, Error};

use super::reader::{self, Matches, Scope, Search, matches_host};
use super::{BULK_LIMIT, MAX_ENTRIES_IN_MEMORY, grants_of, read_details};
use crate::cli::HistoryArgs;
use crate::commands::session::Session;
use crate::lock::{Ending, Ends, Entry, Grant, Kind, Query, State};
use crate::output;
use crate::store::{Backend, Span, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::signals::Interrupt;
use crate::views::HistoryRow;
use crate::views::history as view;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How late an entry may become visible, because a commit can be delayed.
const MAX_COMMIT_DELAY: Duration = Duration::from_secs(60);
/// How long to look for the success of a run that has expired. A host tries to record it for half a period.
const MAX_CORRECTION_DELAY: Duration = Duration::from_secs(16 * 86_400);

/// Prints one line for each entry, then polls for new ones.
pub(super) fn follow(session: Session, args: &HistoryArgs, search: &Search) -> Result<(), Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let mut session = session.without_retries()?;

    // Recent entries that the first query excludes must not show up as new.
    let mut poller = Poller::new(&search.query, search.scope);
    let recent = poller.new_entries(session.store()?)?;

    let matches = Matches::find(&mut session, search, MAX_ENTRIES_IN_MEMORY, |page| {
        // Pages arrive newest first. Remember only the newest entries: a poll cannot return older
        // ones.
        if poller.known.len() < recent.len() + MAX_ENTRIES_IN_MEMORY as usize {
            poller.known.extend(grants_of(page));
        }
    })?;
    matches.for_each_page(&mut session, |session, entries| {
        print_lines(session, args, entries)
    })?;

    let mut is_failing = false;
    while !interrupt.wait(POLL_INTERVAL) {
        match poller.new_entries(session.store()?) {
            Ok(entries) => {
                session.warn_of_replica();
                is_failing = false;
                print_lines(&mut session, args, &entries)?;
            }
            // Keep polling: the user wants to see the database come back.
            Err(_) if is_failing => {}
            Err(error) => {
                session.console.warn(&error);
                is_failing = true;
            }
        }
    }
    Ok(())
}

/// Finds the entries that have been added since the last poll.
///
/// Most have just ended. But a success that an outage has held up is stored with its real times, which
/// may be hours ago. Its lease was there all that time, so the poller looks such entries up by their leases.
struct Poller<'a> {
    query: &'a Query,
    scope: Scope,
    last_poll: Tick,
    /// The entries that the last poll has found.
    known: HashSet<Grant>,
    /// The runs that had a lease at the last poll, and the part of the history in which each will end.
    running: HashMap<Grant, Span>,
    /// The same for runs that others have recorded as expired. Their hosts may still correct that.
    expired: HashMap<Grant, Span>,
}

impl<'a> Poller<'a> {
    fn new(query: &'a Query, scope: Scope) -> Self {
        Self {
            query,
            scope,
            last_poll: clock::now(),
            known: HashSet::new(),
            running: HashMap::new(),
            expired: HashMap::new(),
        }
    }

    fn new_entries(&mut self, store: &mut dyn Backend) -> Result<Vec<Entry>, StoreError> {
        let this_poll = clock::now();
        // The leases come first, so that a run that has lost its lease by now has its entry.
        let running = self.read_running(store)?;
        let since_last_poll = Query {
            since: Some(this_poll - self.last_poll + MAX_COMMIT_DELAY),
            limit: BULK_LIMIT,
            ..self.query.clone()
        };
        let recent = reader::read_unpaged(store, &since_last_poll, self.scope)?;
        let found: HashSet<Grant> = grants_of(&recent).collect();

        let mut awaited = self.expired.clone();
        for (grant, span) in &self.running {
            let has_entry = found.contains(grant) || self.known.contains(grant);
            if !running.contains_key(grant) && !has_entry {
                awaited.insert(grant.clone(), *span);
            }
        }
        let mut entries = read_successes(store, &awaited)?;

        self.known.extend(grants_of(&entries));
        entries.extend(
            recent
                .into_iter()
                .filter(|entry| !self.known.contains(&entry.grant)),
        );

        self.update_expired_runs(&entries);
        self.last_poll = this_poll;
        self.known = found;
        self.running = running;
        Ok(entries)
    }

    fn read_running(&self, store: &mut dyn Backend) -> Result<HashMap<Grant, Span>, StoreError> {
        if self.query.ends == Ends::Failed {
            return Ok(HashMap::new());
        }

        let keys = &self.query.keys;
        let only_key = keys.first().filter(|_| keys.len() == 1);
        let rows = match store.holders(only_key) {
            // An account that may read only the history still gets all other entries.
            Err(StoreError::Denied(_)) => Vec::new(),
            rows => rows?,
        };
        Ok(rows
            .into_iter()
            .filter(|row| row.kind == Kind::Run)
            .filter(|row| row.state.is_live() || row.state == State::Expired)
            .filter(|row| keys.is_empty() || keys.contains(&row.grant.key))
            .filter(|row| matches_host(&row.claimant, self.query))
            .map(|row| (row.grant, span_between(row.acquired_at, None)))
            .collect())
    }

    fn update_expired_runs(&mut self, entries: &[Entry]) {
        if self.query.ends == Ends::Failed {
            return;
        }

        for entry in entries {
            if entry.kind == Kind::Run && entry.ending == Ending::Expired {
                let span = span_between(entry.acquired_at, entry.ended_at);
                self.expired.insert(entry.grant.clone(), span);
            } else {
                self.expired.remove(&entry.grant);
            }
        }

        let oldest = (clock::host_time() - MAX_CORRECTION_DELAY).unix_millis();
        self.expired.retain(|_, span| span.to >= oldest);
    }
}

fn span_between(from: Option<i64>, to: Option<i64>) -> Span {
    Span {
        from: from.unwrap_or(Span::ALL.from),
        to: to.unwrap_or(Span::ALL.to),
        backwards: false,
        ..Span::ALL
    }
}

/// Returns the entries of those runs that have succeeded.
fn read_successes(
    store: &mut dyn Backend,
    runs: &HashMap<Grant, Span>,
) -> Result<Vec<Entry>, StoreError> {
    if runs.is_empty() {
        return Ok(Vec::new());
    }

    let searches: Vec<_> = runs
        .iter()
        .map(|(grant, span)| (grant.key.clone(), *span))
        .collect();
    let mut successes = store.last_entries(&searches, Ends::Succeeded, MAX_ENTRIES_IN_MEMORY)?;

    // The spans of two runs may overlap.
    let mut missing: HashSet<&Grant> = runs.keys().collect();
    successes.retain(|entry| missing.remove(&entry.grant));
    Ok(successes)
}

fn print_lines(session: &mut Session, args: &HistoryArgs, entries: &[Entry]) -> Result<(), Error> {
    let quoted = if args.json { entries } else { &[] };
    // A database that has just gone away must not end the watch.
    let details = read_details(session, quoted).unwrap_or_default();

    for entry in entries {
        let line = if args.json {
            output::json_line(&HistoryRow::new(entry, &details))?
        } else {
            view::history_line(entry)
        };
        output::print_or_fail(&line)?;
    }
    Ok(())
}
