//! Ends the incidents that a restore has removed from the ledger. Nothing else would, and a pager would
//! keep them open for ever.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::health::facts::Facts;
use crate::lock::Key;
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

/// The troubles that the receiver has been told of, and not of their end, by key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OpenIncidents(BTreeMap<String, Incident>);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Incident {
    trouble: String,
    /// When the receiver last heard of it.
    at: StoreTime,
    /// Whether the ledger has lost it in a restore.
    is_forgotten: bool,
}

impl OpenIncidents {
    /// Follows the ledger. Only if a restore has just been noticed does a missing incident count as
    /// forgotten: otherwise another host has ended it.
    pub(super) fn follow(&mut self, known: &BTreeMap<Key, LedgerEntry>, is_restore_new: bool) {
        self.0.retain(|_, incident| {
            incident.is_forgotten |= is_restore_new;
            incident.is_forgotten
        });
        for (key, entry) in known {
            self.note(key, entry);
        }
    }

    /// Notes what the ledger has about a key.
    pub(super) fn note(&mut self, key: &Key, entry: &LedgerEntry) {
        let remembered = self.0.get(key.as_str());
        let is_older = remembered.is_some_and(|it| it.is_forgotten && entry.at < it.at);
        match &entry.trouble {
            Some(trouble) => {
                let incident = Incident {
                    trouble: trouble.clone(),
                    at: entry.at,
                    is_forgotten: false,
                };
                self.0.insert(key.to_string(), incident);
            }
            None if is_older => {}
            None => drop(self.0.remove(key.as_str())),
        }
    }

    pub(super) fn forgotten_keys(&self) -> impl Iterator<Item = Key> {
        let forgotten = self.0.iter().filter(|(_, incident)| incident.is_forgotten);
        forgotten.map(|(key, _)| Key::from_store(key.clone()))
    }

    /// Puts a forgotten incident back into a key's entry, once it can end. The store has also forgotten
    /// the failures behind it, so only a later success or `resolve` shows that the job is well.
    pub(super) fn recall(&self, facts: Facts<'_>, mut entry: LedgerEntry) -> LedgerEntry {
        let incident = self.0.get(facts.key.as_str());
        let succeeded_at = facts.success().map(|run| run.at);
        let settled_at = succeeded_at.max(facts.resolution().map(|(at, _)| at));
        if let Some(incident) = incident.filter(|it| it.is_forgotten && settled_at > Some(it.at)) {
            entry.trouble = Some(incident.trouble.clone());
            entry.at = incident.at;
        }
        entry
    }
}
