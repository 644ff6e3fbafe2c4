//! What `dblock status` knows of the locks, read page by page.

use std::collections::{BTreeSet, HashMap};

use anyhow::Error;
use wildmatch::WildMatch;

use super::pasts;
use super::session::Session;
use crate::cli::StatusArgs;
use crate::lock::{Holder, Key, Logbook, Query, State, Waiter};
use crate::output::{self, Overview};

/// Which rows are shown.
#[derive(Clone, Default)]
pub(super) struct RowFilter {
    /// In their order, each once; all of them if there is none.
    pub(super) keys: Vec<Key>,
    pattern: Option<WildMatch>,
    host: Option<String>,
    expired: bool,
    /// Whether the list may be longer than the screen.
    all: bool,
    /// Whether to leave out the keys that only the history knows, unless they are named.
    pub(super) skips_former_keys: bool,
}

impl RowFilter {
    pub(super) fn of(args: &StatusArgs) -> Self {
        Self {
            keys: args.keys.get(),
            pattern: args.r#match.as_deref().map(WildMatch::new),
            host: args.host.clone(),
            expired: args.expired,
            all: args.all,
            // They raise no alarm, and may be so many that a monitoring system would give up.
            skips_former_keys: args.check || args.expired,
        }
    }

    /// Returns the filter for these keys, or for all if there are none.
    pub(super) fn of_keys(keys: Vec<Key>) -> Self {
        Self {
            keys,
            ..Self::default()
        }
    }

    pub(super) fn shows_key(&self, key: &Key) -> bool {
        let pattern = self.pattern.as_ref();
        (self.keys.is_empty() || self.keys.contains(key))
            && pattern.is_none_or(|pattern| pattern.matches(key.as_str()))
    }

    fn shows_host(&self, host: Option<&String>) -> bool {
        self.host.is_none() || self.host.as_ref() == host
    }

    fn shows(&self, row: &Holder) -> bool {
        self.shows_key(&row.grant.key)
            && self.shows_host(Some(&row.claimant.host))
            && (!self.expired || row.state == State::Expired)
    }

    fn shows_schedule(&self, book: &Logbook) -> bool {
        self.shows_key(&book.schedule.key)
            && self.shows_host(book.schedule.host.as_ref())
            && !self.expired
    }

    /// Applies `--host` and `--expired` to keys that were judged by all of their rows.
    fn narrow(&self, seen: &mut Overview) {
        let hidden = seen
            .rows
            .iter()
            .filter(|row| row.state.is_live() && !self.shows(row));
        seen.held_elsewhere = hidden.map(|row| row.grant.key.clone()).collect();
        seen.rows.retain(|row| self.shows(row));
        seen.schedules.retain(|book| self.shows_schedule(book));
        let mut pasts = std::mem::take(&mut seen.pasts);
        pasts.retain(|key, past| {
            let host = past.last.as_ref().map(|last| &last.claimant.host);
            let host = host.or(past.success.as_ref().map(|run| &run.host));
            seen.has(key) || (!self.expired && self.shows_host(host))
        });
        let mut diagnoses = std::mem::take(&mut seen.diagnoses);
        diagnoses.retain(|key, _| seen.has(key) || pasts.contains_key(key));
        (seen.pasts, seen.diagnoses, seen.is_filtered) = (pasts, diagnoses, true);
    }

    /// Returns the key whose card is shown, if it is a single one.
    pub(super) fn single(&self) -> Option<&Key> {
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

/// Reads what is known of the wanted keys, and judges each of them.
pub(super) fn survey(session: &mut Session, wanted: &RowFilter) -> Result<Overview, Error> {
    let mut seen = Overview {
        now: output::now(),
        is_filtered: wanted.pattern.is_some(),
        ..Overview::default()
    };
    let whole_keys = RowFilter {
        host: None,
        expired: false,
        ..wanted.clone()
    };
    read(session, &whole_keys, |rows| {
        seen.rows.extend(rows);
        Ok(())
    })?;
    // A server may sort by other rules.
    seen.rows
        .sort_unstable_by(|a, b| (&a.grant.key, a.grant.slot).cmp(&(&b.grant.key, b.grant.slot)));
    let mut books = session.ask(|store| store.logbooks(whole_keys.single()))?;
    books.retain(|book| wanted.shows_key(&book.schedule.key));
    books.sort_unstable_by(|a, b| a.schedule.key.cmp(&b.schedule.key));
    for book in &mut books {
        let mut rows = seen.rows_of(&book.schedule.key).iter();
        book.running = rows.find(|row| row.is_running()).map(|row| row.held);
    }
    seen.schedules = books;
    // The locks and the alarm do not depend on the other tables.
    let rest = waiters(session, wanted).and_then(|waiters| {
        seen.waiters = waiters;
        pasts::read(session, wanted, &mut seen)
    });
    seen.gap = rest.err().map(|error| format!("earlier runs ({error:#})"));
    seen.judge();
    if wanted.host.is_some() || wanted.expired {
        wanted.narrow(&mut seen);
    } else {
        seen.free = wanted
            .keys
            .iter()
            .filter(|key| !seen.has(key))
            .cloned()
            .collect();
    }
    Ok(seen)
}

/// Returns the text of `status`, and whether every named key is held.
pub(super) fn text(session: &mut Session, wanted: &RowFilter) -> Result<(String, bool), Error> {
    let mut seen = survey(session, wanted)?;
    pasts::read_outputs(session, &mut seen)?;
    let screen = super::screen();
    let text = match wanted.single() {
        Some(key) => {
            let is_new = seen.keys().is_empty() && seen.gap.is_none();
            let similar = if is_new { similar(session, key)? } else { None };
            output::card(key, &seen, similar.as_deref(), screen)
        }
        None => output::overview(&seen, screen, wanted.all || !wanted.keys.is_empty()),
    };
    let is_held = |key| {
        seen.held_elsewhere.contains(key) || seen.rows_of(key).iter().any(|row| row.state.is_live())
    };
    Ok((text, wanted.keys.iter().all(is_held)))
}

/// Returns the card of a key, without colours and with lines of any length.
pub(super) fn card(session: &mut Session, key: &Key) -> Result<String, Error> {
    let mut seen = survey(session, &RowFilter::of_keys(vec![key.clone()]))?;
    pasts::read_outputs(session, &mut seen)?;
    Ok(output::card(key, &seen, None, None))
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
