//! Ends the incidents that a restore has removed from the ledger. Nothing else would, and a pager would
//! keep them open for ever.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::notification::KeyUpdate;
use crate::health::{Facts, Overview};
use crate::lock::Key;
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

/// The incidents whose beginning was sent, and not their end, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenIncidents(BTreeMap<String, OpenIncident>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct OpenIncident {
    trouble: String,
    /// When the incident was last sent.
    at: StoreTime,
    /// Whether a restore has removed the incident from the ledger.
    is_forgotten: bool,
    /// Whether the job has had a schedule since the restore. Only `retire` removes a schedule.
    has_had_schedule: bool,
}

impl OpenIncidents {
    /// Follows the ledger. Only if a restore has just been noticed does a missing incident count as
    /// forgotten: otherwise another host has ended it.
    pub(super) fn sync_with_ledger(
        &mut self,
        overview: &Overview,
        known: &BTreeMap<Key, LedgerEntry>,
        is_restore_new: bool,
    ) {
        self.0.retain(|key, incident| {
            let key = Key::from_store(key.clone());
            incident.is_forgotten |= is_restore_new;
            incident.has_had_schedule |= overview.schedule_of(&key).is_some();

            let is_known = known
                .get(&key)
                .is_some_and(|entry| entry.sent_at() >= incident.at);
            incident.is_forgotten && !is_known
        });

        for (key, entry) in known {
            self.remember_if_open(key, entry);
        }
    }

    /// Notes what this host has sent.
    pub(super) fn note_sent(&mut self, update: &KeyUpdate) {
        if update.has_recovery() {
            self.0.remove(update.key.as_str());
        }
        self.remember_if_open(&update.key, &update.entry);
    }

    fn remember_if_open(&mut self, key: &Key, entry: &LedgerEntry) {
        if let Some(trouble) = entry.open_incident() {
            let incident = OpenIncident {
                trouble: trouble.to_owned(),
                at: entry.sent_at(),
                ..OpenIncident::default()
            };
            self.0.insert(key.to_string(), incident);
        }
    }

    pub(super) fn forgotten_keys(&self) -> impl Iterator<Item = Key> {
        self.0
            .iter()
            .filter(|(_, incident)| incident.is_forgotten)
            .map(|(key, _)| Key::from_store(key.clone()))
    }

    /// Puts a forgotten incident back into a key's entry, once it can end.
    pub(super) fn reopen_if_forgotten(
        &self,
        facts: Facts<'_>,
        mut entry: LedgerEntry,
    ) -> LedgerEntry {
        if let Some(incident) = self.0.get(facts.key.as_str())
            && incident.is_forgotten
            && incident.is_over(facts)
        {
            entry.open_incident_as(&incident.trouble, incident.at);
        }
        entry
    }
}

impl OpenIncident {
    /// The restore has also erased the failures that caused the incident, so a job that merely
    /// looks well may not have recovered.
    fn is_over(&self, facts: Facts<'_>) -> bool {
        let succeeded_at = facts.last_success().map(|run| run.at);
        let resolved_at = facts.resolution().map(|(at, _)| at);
        let is_retired = self.has_had_schedule && facts.schedule.is_none();
        succeeded_at.max(resolved_at) > Some(self.at) || is_retired || facts.is_service_up()
    }
}
