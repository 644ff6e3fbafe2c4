//! The results of history queries, and the limit on the history's age.

use std::collections::HashMap;
use std::time::Duration;

use super::error::Result;
use crate::lock::{Ending, Ends, Entry, Key};
use crate::records::RunDetails;
use crate::system::moment::HostTime;

/// Whether runs delete old history.
#[derive(Clone, Copy, Debug, Default)]
pub enum Retention {
    /// Runs delete nothing.
    #[default]
    Forever,
    /// Runs delete history that is older than this.
    Limited(Duration),
    /// Like `Limited`, but only in a store that has trimming enabled. Earlier versions promised
    /// that entries stay until `dblock gc`.
    IfEnabled(Duration),
}

impl Retention {
    /// Returns the age at which entries are old.
    pub(in crate::store) fn max_age(self) -> Option<Duration> {
        match self {
            Self::Forever => None,
            Self::Limited(keep) | Self::IfEnabled(keep) => Some(keep),
        }
    }
}

/// How [`Query::host`](crate::lock::Query::host) selects entries.
#[derive(Clone, Copy, Debug)]
pub enum HostMatch {
    Exact,
    /// By the part of the name before its first dot, in any case.
    FirstLabel,
}

/// The part of the history that a reader has yet to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Span {
    /// The earliest end of an entry, in milliseconds since 1970 UTC.
    pub from: i64,
    /// The latest end of an entry, in milliseconds since 1970 UTC.
    pub to: i64,
    /// Whether the latest page comes first.
    pub backwards: bool,
    /// For a search among several keys: how many milliseconds its next page can be expected to cover.
    pub(crate) page_length: Option<i64>,
}

impl Span {
    /// The whole history, the latest page first.
    pub const ALL: Self = Self {
        from: 0,
        to: i64::MAX,
        backwards: true,
        page_length: None,
    };

    /// Returns whether an entry with this end is within the span.
    pub(in crate::store) fn contains(self, ended_at: i64) -> bool {
        (self.from..=self.to).contains(&ended_at)
    }

    /// Splits off a page of the expected length, if that is known.
    pub(in crate::store) fn split_off_expected_page(self) -> Option<(Self, Option<Self>)> {
        let length = self.page_length?;
        let edge = if self.backwards {
            self.to.saturating_sub(length)
        } else {
            self.from.saturating_add(length)
        };
        Some(self.split_off_page(vec![edge]))
    }

    /// Splits off a page that ends at the nearest of `edges`, and returns it with the rest.
    /// Entries of the same millisecond stay together.
    pub(in crate::store) fn split_off_page(self, edges: Vec<i64>) -> (Self, Option<Self>) {
        let mut page = self;
        let mut rest = self;
        if self.backwards {
            page.from = edges.into_iter().fold(self.from, i64::max);
            rest.to = page.from.saturating_sub(1);
        } else {
            page.to = edges.into_iter().fold(self.to, i64::min);
            rest.from = page.to.saturating_add(1);
        }

        if page == self {
            (page, None)
        } else {
            (page, Some(rest))
        }
    }
}

/// A page of the history.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct HistoryPage {
    /// The entries, sorted by end time. An empty page need not be the last.
    pub entries: Vec<Entry>,
    /// What is left to read.
    pub rest: Option<Span>,
}

/// How many runs of a key have ended in some time, and how many of those have failed.
#[derive(Clone, Copy, Debug, Default)]
pub struct RunCounts {
    pub(crate) runs: u64,
    pub(crate) failures: u64,
}

/// The recent history of a key. Both lists are sorted by end time.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Recent {
    /// The last entries.
    pub entries: Vec<Entry>,
    /// The last successes, which may be older.
    pub successes: Vec<Entry>,
}

impl Recent {
    /// Reads the last `per_key` entries and successes of each key that has any. `last_entries` is the
    /// store's method of that name. `successes_in` says where a key's older successes can be, so that
    /// the search can skip a year of failures. If it returns `None`, they are not needed.
    pub fn read(
        keys: &[Key],
        per_key: u32,
        successes_in: impl Fn(&Key) -> Option<Span>,
        mut last_entries: impl FnMut(&[(Key, Span)], Ends) -> Result<Vec<Entry>>,
    ) -> Result<HashMap<Key, Self>> {
        let whole: Vec<_> = keys.iter().map(|key| (key.clone(), Span::ALL)).collect();
        let mut found: HashMap<Key, Self> = HashMap::new();
        for entry in sorted_entries(last_entries(&whole, Ends::All)?) {
            let past = found.entry(entry.grant.key.clone()).or_default();
            past.entries.reserve_exact(1);
            past.entries.push(entry);
        }

        let mut searches = Vec::new();
        for (key, past) in &mut found {
            let span = if needs_search_for_successes(&past.entries, per_key) {
                successes_in(key)
            } else {
                None
            };

            match span {
                // That success may be newer than what the caller knows.
                Some(_) if past.entries.iter().any(Entry::succeeded) => {
                    searches.push((key.clone(), Span::ALL));
                }
                Some(span) => searches.push((key.clone(), span)),
                None => {
                    past.successes = past.entries.clone();
                    past.successes.retain(Entry::succeeded);
                }
            }
        }

        for entry in sorted_entries(last_entries(&searches, Ends::Succeeded)?) {
            let past = found.entry(entry.grant.key.clone()).or_default();
            past.successes.push(entry);
        }
        Ok(found)
    }
}

/// Returns whether a key's last successes have to be looked for beyond its last `entries`.
fn needs_search_for_successes(entries: &[Entry], per_key: u32) -> bool {
    // A search would read the whole history of a key that is only ever held by hand.
    let is_job = entries.iter().any(|entry| entry.ending != Ending::Released);
    let may_have_more = entries.len() == per_key as usize;
    is_job && may_have_more && !entries.iter().all(Entry::succeeded)
}

pub(in crate::store) fn sorted_entries(mut entries: Vec<Entry>) -> Vec<Entry> {
    entries.sort_by_key(|entry| (entry.ended_at, entry.grant.token));
    entries
}

/// Extra facts about a run, stored with its history entry if the table has columns for them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct RunContext {
    /// The due time of a scheduled run, as in RFC 3339.
    pub(crate) due: Option<String>,
    /// The working directory, which a command to repeat the run needs.
    pub(crate) directory: Option<String>,
    pub(crate) details: RunDetails,
}

impl RunContext {
    pub(crate) fn due_time(&self) -> Option<HostTime> {
        let due: jiff::Timestamp = self.due.as_ref()?.parse().ok()?;
        Some(HostTime::from_unix_millis(due.as_millisecond()))
    }
}
