//! Takes each key through the stages that may notify.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::condition::KeyCondition;
use super::incident::Incident;
use super::memory::{Causes, HostMemory};
use super::missed::NewGap;
use super::notification::{KeyUpdate, Notification};
use super::short_outage::ShortOutages;
use super::{background, hosts, restarts, unserved};
use crate::health::{AlertSeverity, Facts, Overview, mismatch};
use crate::lock::Key;
use crate::records::{Ledger, LedgerEntry};
use crate::system::moment::StoreTime;

/// Compares the keys that have a schedule, a service or trouble, and those that the recipient knows of. Returns
/// the updates without a notification, and then the others with the most severe first. Those with one
/// cause are next to each other, so that they fall into as few batches as possible.
pub(super) fn updates_for(
    recipient: &Key,
    known: &BTreeMap<Key, LedgerEntry>,
    overview: &Overview,
    memory: &HostMemory,
    short_outages: &ShortOutages,
    now: StoreTime,
) -> Vec<KeyUpdate> {
    let forgotten: Vec<_> = memory.incidents.forgotten_keys().collect();
    let mut keys: BTreeSet<_> = overview.schedules.iter().map(|state| &state.key).collect();
    keys.extend(overview.services.keys());
    keys.extend(overview.diagnoses.keys());
    keys.extend(known.keys());
    keys.extend(&forgotten);

    let mut host_notices = hosts::notices_by_key(overview, recipient, known, now);
    let mut updates = Vec::new();
    keys.retain(|key| is_job_key(key));
    for key in keys {
        let facts = overview.facts(key);
        let stored = known.get(key).cloned().unwrap_or_default();
        let before = memory.incidents.reopen_if_forgotten(facts, stored);

        let causes = memory.causes(facts, &before);
        let mut update = advance_incident(overview, key, &before, causes, now);
        unserved::add_notifications(&mut update, facts);
        restarts::add_notifications(&mut update, facts, recipient, short_outages);
        background::add_to(&mut update, facts, short_outages);
        add_suspicion(&mut update, facts, recipient);
        let notices = host_notices.remove(key).unwrap_or_default();
        update
            .notifications
            .extend(notices.into_iter().map(Notification::Host));

        if update.entry != before || !update.notifications.is_empty() || update.has_unnoted_block {
            updates.push(update);
        }
    }

    updates.sort_by_cached_key(|update| {
        let gravest = update.notifications.iter().max_by_key(|it| it.severity())?;
        Some((Reverse(gravest.severity()), gravest.background().cloned()))
    });
    updates
}

fn add_suspicion(update: &mut KeyUpdate, facts: Facts<'_>, recipient: &Key) {
    if let Some(state) = facts.schedule
        && let Some(suspicion) = state.advice().suspicion()
        && suspicion.is_unsent_to(recipient)
    {
        let (problem, step) = mismatch::describe_suspicion(suspicion);
        update
            .notifications
            .push(Notification::Suspected { problem, step });
    }
}

/// Runs the stages whose state is in the ledger: the incident, and then the missed due times.
pub(super) fn advance_incident(
    overview: &Overview,
    key: &Key,
    before: &LedgerEntry,
    causes: Causes<'_>,
    now: StoreTime,
) -> KeyUpdate {
    let mut incident = Incident {
        facts: overview.facts(key),
        causes,
        retired_at: overview.retirements.get(key).copied(),
        now,
        entry: before.clone(),
        notifications: Vec::new(),
    };
    incident.entry.undo_keep_open_for_old_versions();
    // Forget an old incident before new trouble is compared with it. If a job has recovered at 02:00,
    // and the first round after 14:00 finds it failing, that is a new incident and not flapping.
    incident.forget_if_finished();

    // A gap is observed before `advance`, because it may put off the recovery of a flapping job. It is
    // sent afterwards, because it may join a notification that `advance` adds.
    let gap = NewGap::observe(&mut incident);
    let condition =
        KeyCondition::evaluate(overview, key, causes).defer_if_next_start_is_near(incident.facts);
    incident.advance(condition, gap.is_some());
    let last_miss = gap.and_then(|gap| gap.notify(&mut incident));

    // `advance` may just have ended an incident that need not be remembered, as when the job was retired.
    // Its details then go with the write that records the recovery, and not a round later.
    incident.forget_if_finished();

    let begun_or_ended = incident
        .notifications
        .iter()
        .find_map(Notification::kind_opened_or_closed);
    let entry_before_delivery = begun_or_ended.map(|diagnosis| {
        let mut entry = before.clone();
        entry.set_unconfirmed_kind(Some(diagnosis));
        entry
    });

    KeyUpdate {
        key: key.clone(),
        entry_before_delivery,
        entry: incident.entry.without_stale_time(),
        last_miss,
        last_restart: None,
        has_unnoted_block: incident.facts.has_unnoted_block(),
        notifications: incident.notifications,
    }
}

/// Returns the severity with which a key's trouble would be sent to a new recipient, by a host that
/// remembers no outage and no restore. Missed due times and restarts are past, and have none.
pub(crate) fn severity_of(overview: &Overview, key: &Key) -> Option<AlertSeverity> {
    if !is_job_key(key) {
        return None;
    }
    KeyCondition::evaluate(overview, key, Causes::default()).severity()
}

/// Excludes the keys of ledgers. A host that dies during a delivery leaves a lease there, which
/// would look like a job in trouble.
fn is_job_key(key: &Key) -> bool {
    !Ledger::is_key(key)
}
