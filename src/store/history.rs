//! What the stores with a history share: its pages, the recent past of keys, and what a
//! release deletes.

use std::collections::HashMap;
use std::slice;

use crate::lock::{Ending, Ends, Entry, Key, Query};

/// How many entries a store looks at for one page.
const PAGE: usize = 4000;

/// The part of the history that a reader has yet to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Span {
    /// The earliest end of an entry, in milliseconds since 1970 UTC.
    pub from: i64,
    /// The latest one.
    pub to: i64,
    /// Whether the latest page comes first.
    pub backwards: bool,
}

impl Span {
    /// The whole history, the latest page first.
    pub const ALL: Self = Self {
        from: 0,
        to: i64::MAX,
        backwards: true,
    };

    /// Splits off a page that ends at the nearest of `edges`, and returns it with the rest.
    /// Entries of the same millisecond stay together.
    pub(super) fn split(self, edges: Vec<i64>) -> (Self, Option<Self>) {
        let (mut page, mut rest) = (self, self);
        if self.backwards {
            page.from = edges.into_iter().fold(self.from, i64::max);
            rest.to = page.from.saturating_sub(1);
        } else {
            page.to = edges.into_iter().fold(self.to, i64::min);
            rest.from = page.to.saturating_add(1);
        }
        (page, (page != self).then_some(rest))
    }

    /// Returns the end of the SQL statement that finds the edge of a page in one of
    /// [`lanes`].
    pub(super) fn edge(self, query: &Query) -> String {
        let order = if self.backwards { "DESC" } else { "ASC" };
        let share = PAGE.div_ceil(query.keys.len().max(1));
        format!("ORDER BY ended_at {order} LIMIT 1 OFFSET {share}")
    }
}

/// Returns the parts of a query that an index has in the order of time: each key, or all.
pub(super) fn lanes(query: &Query) -> impl Iterator<Item = &[Key]> {
    let all = query.keys.is_empty().then_some(&query.keys[..]);
    query.keys.iter().map(slice::from_ref).chain(all)
}

/// A page of the history.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct HistoryPage {
    /// The entries, in the order of their ends. An empty page need not be the last.
    pub entries: Vec<Entry>,
    /// What is left to read.
    pub rest: Option<Span>,
}

/// The recent past of a key. Both lists are in the order of their ends.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Recent {
    /// The last entries.
    pub entries: Vec<Entry>,
    /// The last successes, which may be older.
    pub successes: Vec<Entry>,
}

/// Collects the recent past of keys from `last`, which returns up to `per_key` entries of
/// each key that it is given.
pub(super) fn recent<E>(
    keys: &[Key],
    per_key: u32,
    mut last: impl FnMut(&[Key], Ends) -> Result<Vec<Entry>, E>,
) -> Result<HashMap<Key, Recent>, E> {
    let mut in_order = |keys: &[Key], ends| -> Result<_, E> {
        let mut entries = last(keys, ends)?;
        entries.sort_by_key(|entry| (entry.ended_at, entry.grant.token));
        Ok(entries)
    };
    let mut found: HashMap<Key, Recent> = HashMap::new();
    for entry in in_order(keys, Ends::All)? {
        let past = found.entry(entry.grant.key.clone()).or_default();
        past.entries.reserve_exact(1);
        past.entries.push(entry);
    }
    let mut incomplete = Vec::new();
    for (key, past) in &mut found {
        let entries = || past.entries.iter();
        // A search would read the whole past of a key that is only ever held by hand.
        let is_job = entries().any(|entry| entry.ending != Ending::Released);
        if is_job && entries().len() == per_key as usize && !entries().all(Entry::succeeded) {
            incomplete.push(key.clone());
        } else {
            past.successes = past.entries.clone();
            past.successes.retain(Entry::succeeded);
        }
    }
    for entry in in_order(&incomplete, Ends::Succeeded)? {
        let past = found.entry(entry.grant.key.clone()).or_default();
        past.successes.push(entry);
    }
    Ok(found)
}

/// Returns which of a key's `old` entries, the oldest first, to delete after `latest` was
/// recorded: all but the one that may be its last success.
pub(super) fn dispensable(mut old: Vec<Entry>, latest: &Entry) -> Vec<Entry> {
    old.retain(|entry| entry.grant != latest.grant);
    if !latest.succeeded()
        && let Some(place) = old.iter().rposition(Entry::succeeded)
    {
        old.remove(place);
    }
    old
}
