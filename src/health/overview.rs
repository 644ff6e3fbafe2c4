//! The facts about a set of keys, as one command has read them, and their diagnoses.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::deadlock::Deadlock;
use super::diagnosis::Diagnosis;
use super::facts::Facts;
use super::kind::DiagnosisKind;
use super::past::Past;
use super::rules::diagnose;
use crate::lock::{Holder, Key, State, Waiter};
use crate::output::Suggester;
use crate::records::{Job, Ledger, Mark, Service};
use crate::schedule::Leaders;
use crate::system::moment::{HostTime, StoreTime};

/// The state of some locks at one moment.
#[derive(Debug, Default)]
pub(crate) struct Overview {
    /// The rows, sorted by key and slot.
    pub rows: Vec<Holder>,
    /// The schedules, sorted by key.
    pub schedules: Vec<Job>,
    /// The last start of each host among the jobs that are not selected.
    pub other_sightings: HashMap<String, StoreTime>,
    /// The jobs that those follow, even if they are not selected.
    pub leaders: Leaders,
    pub services: BTreeMap<Key, Service>,
    /// Keys that the user named, but that have no row, no schedule and no service.
    pub free: Vec<Key>,
    /// Whether the user has asked for some of the locks only.
    pub is_filtered: bool,
    /// Whether healthy history-only keys may have been left out, because there are too many.
    pub omits_old_keys: bool,
    /// Keys that are held by a host that the filter leaves out.
    pub held_elsewhere: HashSet<Key>,
    /// The waiters, in order of arrival.
    pub waiters: HashMap<Key, Vec<Waiter>>,
    /// The waiters on the host given with `--host`, sorted by key.
    pub waiters_of_host: Vec<Waiter>,
    pub deadlocks: HashMap<Key, Deadlock>,
    /// How many attempts gave up since the key was last granted.
    pub skips: HashMap<Key, u64>,
    pub pasts: BTreeMap<Key, Past>,
    /// The last lines of a key's last run, if it failed.
    pub outputs: HashMap<Key, String>,
    /// The marks of `--once` and `--order`, if one key is shown.
    pub marks: Vec<Mark>,
    /// When jobs were retired, for those keys about which the command has asked.
    pub retirements: HashMap<Key, StoreTime>,
    /// What could not be read, and why: the waiters or the history.
    pub unread: Option<String>,
    pub diagnoses: BTreeMap<Key, Diagnosis>,
    /// Writes the commands that the diagnoses suggest.
    pub suggester: Suggester,
    /// This host's time of day.
    pub now: HostTime,
}

impl Overview {
    /// Builds an overview from the store's rows and schedules. Sorts them again, because the server
    /// may use a different collation.
    pub(crate) fn from_lock_table(mut rows: Vec<Holder>, mut schedules: Vec<Job>) -> Self {
        rows.sort_unstable_by(|a, b| {
            (&a.grant.key, a.grant.slot).cmp(&(&b.grant.key, b.grant.slot))
        });
        schedules.sort_unstable_by(|a, b| a.key.cmp(&b.key));

        let mut overview = Self {
            rows,
            ..Self::default()
        };
        for state in schedules {
            let holders = overview.rows_of(&state.key);
            overview.schedules.push(state.with_holders(holders));
        }
        overview
    }

    /// Returns every key that has a row, a schedule, a service or a history.
    pub(crate) fn keys(&self) -> BTreeSet<&Key> {
        let held = self.rows.iter().map(|row| &row.grant.key);
        let scheduled = self.schedules.iter().map(|state| &state.key);
        held.chain(scheduled)
            .chain(self.services.keys())
            .chain(self.pasts.keys())
            .collect()
    }

    pub(crate) fn rows_of(&self, key: &Key) -> &[Holder] {
        let first = self.rows.partition_point(|row| row.grant.key < *key);
        let rest = &self.rows[first..];
        let count = rest.iter().take_while(|row| row.grant.key == *key).count();
        &rest[..count]
    }

    pub(crate) fn schedule_of(&self, key: &Key) -> Option<&Job> {
        let index = self
            .schedules
            .binary_search_by_key(&key, |schedule| &schedule.key)
            .ok()?;
        self.schedules.get(index)
    }

    /// Returns whether the lock table has a row, a schedule or a service of a key.
    pub(crate) fn has_key(&self, key: &Key) -> bool {
        !self.rows_of(key).is_empty()
            || self.schedule_of(key).is_some()
            || self.services.contains_key(key)
    }

    pub(crate) fn facts<'a>(&'a self, key: &'a Key) -> Facts<'a> {
        Facts {
            key,
            rows: self.rows_of(key),
            schedule: self.schedule_of(key),
            leaders: &self.leaders,
            service: self.services.get(key),
            past: self.pasts.get(key).unwrap_or(Past::NONE),
            waiters: self.waiters.get(key).map_or(&[], Vec::as_slice),
            deadlock: self.deadlocks.get(key),
            suggester: self.suggester,
            now: self.now,
        }
    }

    pub(crate) fn note_waits_for_leaders(&mut self) {
        for job in &mut self.schedules {
            job.progress.awaits_leader = self.leaders.excuse_delay_of(job);
        }
    }

    /// Diagnoses every key.
    pub(crate) fn diagnose_all(&mut self) {
        let mut schedules = std::mem::take(&mut self.schedules);
        for state in &mut schedules {
            let key = &state.key;
            let longest = self.pasts.get(key).and_then(|past| past.longest);
            let holders = self.rows_of(key);
            state.reassess_run_duration(longest, holders);
            self.leaders.update_progress(state);
        }
        self.schedules = schedules;
        self.note_waits_for_leaders();

        let mut diagnoses = BTreeMap::new();
        for key in self.keys().into_iter().filter(|key| !key.is_for_trial()) {
            if let Some(diagnosis) = diagnose(self.facts(key)) {
                diagnoses.insert(key.clone(), diagnosis);
            }
        }
        self.diagnoses = diagnoses;
    }

    /// Returns the keys in trouble whose last run has ended at `moment` or later.
    pub(crate) fn troubled_keys_with_end_since(&self, moment: StoreTime) -> Vec<Key> {
        self.diagnoses
            .keys()
            .filter(|key| self.facts(key).last_end() >= Some(moment))
            .cloned()
            .collect()
    }

    /// Replaces all that is known about some keys by a `newer` overview of those keys.
    pub(crate) fn replace_keys(&mut self, keys: &[Key], mut newer: Self) {
        let replaced: HashSet<_> = keys.iter().collect();
        self.rows.retain(|row| !replaced.contains(&row.grant.key));
        self.rows.append(&mut newer.rows);
        self.schedules
            .retain(|schedule| !replaced.contains(&schedule.key));
        self.schedules.append(&mut newer.schedules);
        self.rows.sort_by(|a, b| a.grant.key.cmp(&b.grant.key));
        self.schedules.sort_by(|a, b| a.key.cmp(&b.key));

        for key in keys {
            self.services.remove(key);
            self.waiters.remove(key);
            self.deadlocks.remove(key);
            self.skips.remove(key);
            self.pasts.remove(key);
            self.outputs.remove(key);
            self.diagnoses.remove(key);
        }
        self.leaders.replace_with(newer.leaders);
        self.services.extend(newer.services);
        self.waiters.extend(newer.waiters);
        self.deadlocks.extend(newer.deadlocks);
        self.skips.extend(newer.skips);
        self.pasts.extend(newer.pasts);
        self.outputs.extend(newer.outputs);
        self.diagnoses.extend(newer.diagnoses);
        self.unread = self.unread.take().or(newer.unread);
    }

    /// Returns the diagnoses, the most urgent first.
    pub(crate) fn troubles(&self) -> Vec<(&Key, &Diagnosis)> {
        let mut troubles: Vec<_> = self.diagnoses.iter().collect();
        troubles.sort_by_key(|(_, diagnosis)| diagnosis.kind);
        troubles
    }

    /// Returns the last lines of a key's job, if they explain its diagnosis.
    pub(crate) fn output_for(&self, key: &Key, diagnosis: &Diagnosis) -> Option<&String> {
        if diagnosis.kind.policy().quotes_output {
            self.outputs.get(key)
        } else {
            None
        }
    }

    /// Returns the number of keys with this kind of trouble.
    pub(crate) fn count(&self, kind: DiagnosisKind) -> usize {
        self.diagnoses
            .values()
            .filter(|diagnosis| diagnosis.kind == kind)
            .count()
    }

    pub(crate) fn is_blocked(&self, key: &Key) -> bool {
        self.rows_of(key)
            .iter()
            .any(|row| row.state == State::Blocked)
    }

    /// Returns when the first block expires, if every service and every scheduled or running job is blocked.
    pub(crate) fn end_of_general_block(&self) -> Option<HostTime> {
        let held = self
            .rows
            .iter()
            .filter(|row| row.state.is_live())
            .map(|row| &row.grant.key);
        let scheduled = self.schedules.iter().map(|state| &state.key);
        let are_all_blocked = held
            .chain(scheduled)
            .chain(self.services.keys())
            .all(|key| self.is_blocked(key) || Ledger::is_key(key));
        if !are_all_blocked {
            return None;
        }

        self.rows
            .iter()
            .filter(|row| row.is_maintenance())
            .map(|block| self.now + block.remaining)
            .min()
    }

    /// Returns whether a key has no lease on any host. Rows for successes and blocks do not count.
    pub(crate) fn is_idle(&self, key: &Key) -> bool {
        let is_marker = |row: &Holder| matches!(row.state, State::Done | State::Blocked);
        self.rows_of(key).iter().all(is_marker) && !self.held_elsewhere.contains(key)
    }
}
