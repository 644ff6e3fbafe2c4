//! Which keys and rows a command shows.

use super::former_keys::FormerKeys;
use super::patterns::KeyPatterns;
use crate::cli::StatusArgs;
use crate::commands::local::destination::stdout_screen;
use crate::health::{Overview, Past};
use crate::lock::{Holder, Key, State, Waiter};
use crate::records::{Job, Service};
use crate::schedule::is_name_of;

/// What the runs are read for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::commands) enum Purpose {
    /// Each key's last success is shown.
    #[default]
    Display,
    /// Only the diagnoses are used. That of a service needs no success, which may lie behind weeks
    /// of crashes.
    Diagnosis,
}

/// The selection of rows to show.
#[derive(Clone, Default)]
pub(in crate::commands) struct RowFilter {
    /// Sorted and unique. Empty means all keys.
    pub(in crate::commands) keys: Vec<Key>,
    patterns: KeyPatterns,
    host: Option<String>,
    expired: bool,
    /// Whether the list may be longer than the screen.
    pub(super) all: bool,
    /// Which history-only keys to include. Ignored if the user names keys.
    pub(in crate::commands) former_keys: FormerKeys,
    /// Additional history-only keys that the caller needs.
    pub(in crate::commands) watched_keys: Vec<Key>,
    pub(in crate::commands) purpose: Purpose,
}

impl RowFilter {
    pub(in crate::commands) fn from_args(args: &StatusArgs) -> Self {
        // A search on a terminal must also find healthy history-only keys.
        let is_search =
            (!args.patterns.is_empty() || args.host.is_some()) && stdout_screen().is_some();
        let former_keys = if args.check || args.expired {
            // Reading all history-only keys could make a monitoring check time out.
            FormerKeys::None
        } else if args.all || is_search {
            FormerKeys::All
        } else {
            FormerKeys::Relevant
        };

        Self {
            keys: args.keys.get(),
            patterns: KeyPatterns::new(&args.patterns),
            host: args.host.clone(),
            expired: args.expired,
            all: args.all,
            former_keys,
            watched_keys: Vec::new(),
            purpose: if args.check {
                Purpose::Diagnosis
            } else {
                Purpose::Display
            },
        }
    }

    /// Returns the filter for these keys, or for all if there are none.
    pub(in crate::commands) fn for_keys(keys: Vec<Key>) -> Self {
        Self {
            keys,
            ..Self::default()
        }
    }

    pub(in crate::commands) fn matching(patterns: &KeyPatterns) -> Self {
        Self {
            patterns: patterns.clone(),
            ..Self::default()
        }
    }

    pub(in crate::commands) fn shows_key(&self, key: &Key) -> bool {
        let is_other_key = !self.keys.is_empty() && !self.keys.contains(key);
        if is_other_key || key.is_for_trial() {
            return false;
        }
        self.patterns.selects(key)
    }

    fn shows_host(&self, host: Option<&str>) -> bool {
        match &self.host {
            Some(wanted) => host.is_some_and(|host| is_name_of(wanted, host)),
            None => true,
        }
    }

    /// Returns whether a waiter gets its own line. Without `--host`, waiters are only counted on the
    /// key's line.
    fn lists_waiter(&self, waiter: &Waiter) -> bool {
        self.host.is_some()
            && self.shows_host(Some(&waiter.host))
            && self.shows_key(&waiter.key)
            && !self.expired
    }

    pub(in crate::commands) fn shows(&self, row: &Holder) -> bool {
        self.shows_key(&row.grant.key)
            && self.shows_host(Some(&row.claimant.host))
            && (!self.expired || row.state == State::Expired)
    }

    pub(in crate::commands) fn shows_schedule(&self, schedule: &Job) -> bool {
        self.shows_key(&schedule.key) && self.shows_host(schedule.last_host()) && !self.expired
    }

    pub(in crate::commands) fn shows_service(&self, service: &Service) -> bool {
        self.shows_key(&service.key)
            && self.shows_host(Some(&service.last_run().host))
            && !self.expired
    }

    fn shows_past_runs(&self, past: &Past) -> bool {
        let of_last_run = past.last.as_ref().map(|run| run.claimant.host.as_str());
        let of_last_success = past.success.as_ref().map(|run| run.host.as_str());
        !self.expired && self.shows_host(of_last_run.or(of_last_success))
    }

    /// Applies `--host` and `--expired` to keys that were judged by all of their rows.
    pub(in crate::commands) fn remove_hidden_rows(&self, overview: &mut Overview) {
        overview.held_elsewhere = overview
            .rows
            .iter()
            .filter(|row| row.state.is_live() && !self.shows(row))
            .map(|row| row.grant.key.clone())
            .collect();
        overview.rows.retain(|row| self.shows(row));
        overview
            .schedules
            .retain(|schedule| self.shows_schedule(schedule));
        overview
            .services
            .retain(|_, service| self.shows_service(service));

        overview.waiters_of_host = overview
            .waiters
            .values()
            .flatten()
            .filter(|waiter| self.lists_waiter(waiter))
            .cloned()
            .collect();
        overview.waiters_of_host.sort_by(|a, b| a.key.cmp(&b.key));

        let mut pasts = std::mem::take(&mut overview.pasts);
        pasts.retain(|key, past| overview.has_key(key) || self.shows_past_runs(past));
        let mut diagnoses = std::mem::take(&mut overview.diagnoses);
        diagnoses.retain(|key, _| overview.has_key(key) || pasts.contains_key(key));

        overview.pasts = pasts;
        overview.diagnoses = diagnoses;
        overview.is_filtered = true;
    }

    pub(in crate::commands) fn are_named_keys_held(&self, overview: &Overview) -> bool {
        let is_held = |key| overview.held_elsewhere.contains(key) || overview.facts(key).is_held();
        self.keys.iter().all(is_held)
    }

    /// Returns this filter without `--host` and `--expired`, so that it shows all rows of its keys.
    pub(in crate::commands) fn with_all_rows(&self) -> Self {
        Self {
            host: None,
            expired: false,
            ..self.clone()
        }
    }

    pub(super) fn has_pattern(&self) -> bool {
        !self.patterns.is_empty()
    }

    pub(in crate::commands) fn only_key(&self) -> Option<&Key> {
        match &self.keys[..] {
            [key] => Some(key),
            _ => None,
        }
    }

    /// Returns the key whose card is shown instead of a list.
    pub(in crate::commands) fn card_key(&self) -> Option<&Key> {
        if self.hides_rows() {
            None
        } else {
            self.only_key()
        }
    }

    /// Returns whether `--host` or `--expired` may hide some rows of a selected key.
    pub(in crate::commands) fn hides_rows(&self) -> bool {
        self.host.is_some() || self.expired
    }
}
