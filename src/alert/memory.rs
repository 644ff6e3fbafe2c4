//! What `dblock alert` remembers on its host, because the store cannot: when the store was
//! unavailable, which maintenance was announced, and what a restore would remove: the last success
//! of each scheduled job, when each service was last up, and the open incidents.
//!
//! The JSON is a stored format. Without this memory, `dblock alert` knows no causes, and takes each
//! diagnosis at face value.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::forgotten::OpenIncidents;
use super::inhibit::outage::Outage;
use super::inhibit::restore::{Restore, SeenSuccess};
use super::inhibit::service::SeenService;
use super::lineage::Lineage;
use crate::health::{Facts, Overview};
use crate::lock::Key;
use crate::records::{LedgerEntry, SentAs};
use crate::system::moment::{HostTime, StoreTime};

/// How much later than its end a run may appear in the history.
const HISTORY_DELAY_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HostMemory {
    /// When `dblock alert` last found that the recipient was up to date.
    pub(super) last_report: Option<StoreTime>,
    /// Until when all watched jobs were blocked, as of the last read of the store.
    pub(super) maintenance_end: Option<HostTime>,
    /// Whether the present outage has been sent only as a part of that maintenance.
    pub(super) is_outage_planned: bool,
    /// The last outage that has ended.
    pub(super) outage: Option<Outage>,
    successes: BTreeMap<String, SeenSuccess>,
    pub(super) incidents: OpenIncidents,
    #[serde(skip_serializing_if = "Lineage::is_empty")]
    lineage: Lineage,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    services: BTreeMap<String, SeenService>,
}

/// What may inhibit the alarm about one key.
#[derive(Clone, Copy, Default)]
pub(super) struct Causes<'a> {
    pub outage: Option<&'a Outage>,
    pub restore: Option<Restore<'a>>,
}

impl Causes<'_> {
    /// Returns when this host last found the store back after an outage, or restored.
    pub(super) fn last_disruption(&self) -> Option<StoreTime> {
        let outage = self.outage.map(|outage| outage.ended);
        outage.max(self.restore.map(|restore| restore.noticed))
    }
}

impl HostMemory {
    /// Returns the memory to inherit from among the `others`, which were saved for other store
    /// addresses. It must recognize this store, and `self` must never have seen a job. So a copy of
    /// a store that is refreshed from production keeps its own memory.
    pub(crate) fn find_predecessor<T>(
        &self,
        overview: &Overview,
        others: impl FnOnce() -> Vec<(T, Self)>,
    ) -> Option<(T, Self)> {
        if !self.lineage.is_empty() || !self.successes.is_empty() {
            return None;
        }

        others()
            .into_iter()
            .filter(|(_, other)| other.lineage.recognizes_store(overview))
            .max_by_key(|(_, other)| other.last_report)
    }

    /// Records what the store shows now. If this read ends an outage, `down_since` is when the
    /// outage began.
    pub(super) fn observe(
        &mut self,
        overview: &Overview,
        known: &BTreeMap<Key, LedgerEntry>,
        down_since: Option<HostTime>,
        now: StoreTime,
    ) {
        if let (Some(noticed), Some(last_seen)) = (down_since, self.last_report) {
            let outage = Outage::new(overview, known, (last_seen, noticed), now);
            self.outage = Some(outage.merged_with(self.outage.take()));
        }

        self.lineage.record_fingerprints(overview);

        let known_restore = self.last_restore();
        self.update_seen_successes(overview, known);
        let has_service_gone_back = self.update_seen_services(overview);
        let is_restore_new = self.last_restore() > known_restore || has_service_gone_back;
        self.incidents
            .sync_with_ledger(overview, known, is_restore_new);
    }

    fn update_seen_successes(&mut self, overview: &Overview, known: &BTreeMap<Key, LedgerEntry>) {
        // A job without a schedule has been retired, and is forgotten.
        let mut before = std::mem::take(&mut self.successes);
        for state in &overview.schedules {
            let key = &state.key;
            let seen_before = before.remove(key.as_str());
            if let Some(seen) = SeenSuccess::updated(seen_before, state, known.get(key)) {
                self.successes.insert(key.to_string(), seen);
            }
        }
    }

    /// Returns whether the record of any service has just been found to have gone back in time.
    fn update_seen_services(&mut self, overview: &Overview) -> bool {
        let before = std::mem::take(&mut self.services);
        let mut has_gone_back = false;
        for (key, service) in &overview.services {
            let seen_before = before.get(key.as_str()).copied().unwrap_or_default();
            let seen = SeenService::updated(seen_before, service);
            has_gone_back |= seen.restore_noticed != seen_before.restore_noticed;
            self.services.insert(key.to_string(), seen);
        }
        has_gone_back
    }

    /// Returns when the store was last found to have lost a success that still matters.
    fn last_restore(&self) -> Option<StoreTime> {
        self.successes
            .values()
            .filter_map(SeenSuccess::detected_restore)
            .map(|restore| restore.noticed)
            .max()
    }

    /// Returns how far back to look for failures that the recipient does not know of.
    pub(super) fn failure_lookback(&self, now: StoreTime) -> Duration {
        match self.last_report {
            Some(reported) if reported <= now => now.since(reported) + HISTORY_DELAY_MAX,
            // The store's clock may have been set back.
            _ => Duration::MAX,
        }
    }

    pub(super) fn causes(&self, facts: Facts<'_>, entry: &LedgerEntry) -> Causes<'_> {
        Causes {
            outage: self.outage.as_ref(),
            restore: self.restore_affecting(facts, entry),
        }
    }

    fn restore_affecting(&self, facts: Facts<'_>, entry: &LedgerEntry) -> Option<Restore<'_>> {
        if facts.is_only_a_service() {
            let by_services = self
                .services
                .values()
                .filter_map(|seen| seen.restore_noticed);
            let noticed = by_services.chain(self.last_restore()).max();
            return noticed.map(Restore::noticed_by_other_host);
        }

        if let Some(seen) = self.successes.get(facts.key.as_str())
            && let Some(restore) = seen.detected_restore()
        {
            return Some(restore);
        }
        if let Some((_, SentAs::Restore(noticed))) = entry.last_sent() {
            return Some(Restore::noticed_by_other_host(noticed));
        }
        // A job without a schedule has no success to lose, so only other jobs can reveal a restore.
        if facts.schedule.is_none() {
            return self.last_restore().map(Restore::noticed_by_other_host);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::tests::overview_of;

    #[test]
    fn the_stored_format_stays() {
        let text = concat!(
            r#"{"last_report":1,"maintenance_end":2,"is_outage_planned":true,"#,
            r#""outage":{"last_seen":3,"noticed":4,"ended":5,"jobs":["a","b"],"unscheduled":["b"]},"#,
            r#""successes":{"a":{"at":6,"host":"web-1","last_miss":7,"lost_since":8}},"#,
            r#""incidents":{"b":{"trouble":"FAILING","at":9,"is_forgotten":true,"has_had_schedule":true}}}"#
        );
        let memory: HostMemory = serde_json::from_str(text).expect("JSON");
        assert_eq!(serde_json::to_string(&memory).expect("JSON"), text);
    }

    #[test]
    fn the_lineage_is_stored_by_job() {
        let memory: HostMemory = serde_json::from_str(r#"{"lineage":{"a":[1,2]}}"#).expect("JSON");
        let text = serde_json::to_string(&memory).expect("JSON");
        assert!(text.ends_with(r#","lineage":{"a":[1,2]}}"#), "{text}");
    }

    #[test]
    fn a_restored_store_is_recognized_and_another_with_the_same_jobs_is_not() {
        let [backup, later, unrelated] = [(); 3].map(|()| overview_of(&[("k", "daily, ok 1h")]));
        let mut old = HostMemory::default();
        for overview in [&backup, &later] {
            old.observe(overview, &BTreeMap::new(), None, StoreTime::EPOCH);
        }
        let goes_on = |own: &HostMemory, overview| {
            own.find_predecessor(overview, || vec![((), old.clone())])
                .is_some()
        };
        assert!(goes_on(&HostMemory::default(), &backup));
        assert!(!goes_on(&HostMemory::default(), &unrelated));
        assert!(!goes_on(&old, &backup));
        let mut of_staging = HostMemory::default();
        of_staging.observe(&unrelated, &BTreeMap::new(), None, StoreTime::EPOCH);
        assert!(!goes_on(&of_staging, &backup));
    }
}
