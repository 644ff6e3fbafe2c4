//! What `dblock status` knows of the locks, and its forms: a list, a card, JSON.

mod card;
mod json;
mod list;
mod locks;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::LazyLock;

pub(crate) use self::card::{card, headline};
pub(crate) use self::json::ScheduleRow;
pub(crate) use self::list::{lines, overview};
pub(super) use self::locks::last_success;
use super::diagnosis::{Diagnosis, Facts, Past, diagnose};
use super::rough;
use crate::lock::{Holder, Key, Logbook, State, Waiter, to_millis};

/// The state of some locks at one moment.
#[derive(Debug, Default)]
pub(crate) struct Overview {
    /// The rows, sorted by key and slot.
    pub rows: Vec<Holder>,
    /// The schedules, sorted by key.
    pub schedules: Vec<Logbook>,
    /// Keys that the user named, but that have neither.
    pub free: Vec<Key>,
    /// Whether the user has asked for some of the locks only.
    pub is_filtered: bool,
    /// Keys that are held by a host that the filter leaves out.
    pub held_elsewhere: HashSet<Key>,
    /// The waiters, in order of arrival.
    pub waiters: HashMap<Key, Vec<Waiter>>,
    /// How many attempts gave up since the key was last granted.
    pub skips: HashMap<Key, u64>,
    pub pasts: BTreeMap<Key, Past>,
    /// The last lines of a key's last run, if it failed.
    pub outputs: HashMap<Key, String>,
    /// Why waiters or the history could not be read.
    pub gap: Option<String>,
    pub diagnoses: BTreeMap<Key, Diagnosis>,
    /// This host's time of day in milliseconds since 1970 UTC.
    pub now: i64,
}

impl Overview {
    /// Returns every key of which something is known.
    pub(crate) fn keys(&self) -> BTreeSet<&Key> {
        let held = self.rows.iter().map(|row| &row.grant.key);
        let scheduled = self.schedules.iter().map(|book| &book.schedule.key);
        held.chain(scheduled).chain(self.pasts.keys()).collect()
    }

    pub(crate) fn rows_of(&self, key: &Key) -> &[Holder] {
        let rest = &self.rows[self.rows.partition_point(|row| row.grant.key < *key)..];
        &rest[..rest.iter().take_while(|row| row.grant.key == *key).count()]
    }

    pub(crate) fn book_of(&self, key: &Key) -> Option<&Logbook> {
        let place = self
            .schedules
            .binary_search_by_key(&key, |book| &book.schedule.key);
        self.schedules.get(place.ok()?)
    }

    /// Returns whether the lock table has a row or a schedule of a key.
    pub(crate) fn has(&self, key: &Key) -> bool {
        !self.rows_of(key).is_empty() || self.book_of(key).is_some()
    }

    pub(crate) fn facts<'a>(&'a self, key: &'a Key) -> Facts<'a> {
        static NO_PAST: LazyLock<Past> = LazyLock::new(Past::default);
        Facts {
            key,
            rows: self.rows_of(key),
            book: self.book_of(key),
            past: self.pasts.get(key).unwrap_or(&NO_PAST),
            waiters: self.waiters.get(key).map_or(&[], Vec::as_slice),
            now: self.now,
        }
    }

    /// Makes the diagnoses.
    pub(crate) fn judge(&mut self) {
        let of = |key: &Key| diagnose(self.facts(key)).map(|found| (key.clone(), found));
        self.diagnoses = self.keys().into_iter().filter_map(of).collect();
    }

    /// Returns the diagnoses, the most urgent first.
    pub(crate) fn troubles(&self) -> Vec<(&Key, &Diagnosis)> {
        let mut troubles: Vec<_> = self.diagnoses.iter().collect();
        troubles.sort_by_key(|(_, diagnosis)| diagnosis.word);
        troubles
    }

    /// Returns whether the rows of a key say less than its schedule.
    fn is_idle(&self, key: &Key) -> bool {
        let says_less = |row: &Holder| matches!(row.state, State::Done | State::Blocked);
        self.rows_of(key).iter().all(says_less) && !self.held_elsewhere.contains(key)
    }
}

/// Returns the word for a key that nobody holds and whose job is due at intervals.
fn state(book: &Logbook) -> &'static str {
    if book.is_overdue() { "overdue" } else { "idle" }
}

/// Returns when a job is due: `every 1d`, or `every '0 2 * * *'`.
pub(super) fn rhythm(book: &Logbook) -> String {
    match &book.calendar {
        Some(calendar) => format!("every '{}'", calendar.fields()),
        None => format!("every {}", rough(book.schedule.every)),
    }
}

fn ends_at(row: &Holder, now: i64) -> i64 {
    now.saturating_add_unsigned(to_millis(row.remaining))
}

#[cfg(test)]
mod tests;
