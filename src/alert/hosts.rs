//! Tells a recipient about the problems of hosts. These notices open no incident, and have no end.
//!
//! A notice may be about thousands of jobs. It is recorded in the roster of only one of them, and
//! looked for in all.

use std::collections::BTreeMap;
use std::time::Duration;

use super::incident::REMINDER_INTERVAL;
use super::notification::HostNotice;
use super::sent::Sent;
use crate::health::{DiagnosisKind, HostProblem, HostProblemKind, Overview, host_problems_among};
use crate::lock::Key;
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

/// The first host may be switched off each night, and is then replaced each night.
const LOST_HOST_INTERVAL: Duration = REMINDER_INTERVAL.saturating_mul(7);

/// Returns the notices to send, by the key in whose roster each will be recorded.
pub(super) fn notices_by_key(
    overview: &Overview,
    recipient: &Key,
    known: &BTreeMap<Key, LedgerEntry>,
    now: StoreTime,
) -> BTreeMap<Key, Vec<HostNotice>> {
    let mut last_sent: BTreeMap<u32, StoreTime> = BTreeMap::new();
    for &(id, at) in overview
        .schedules
        .iter()
        .flat_map(|state| &state.roster.notices)
    {
        let last = last_sent.entry(id).or_insert(at);
        *last = at.max(*last);
    }

    // A job's MISMATCH already says that a host has the old time, and has its own reminders.
    let is_news = |key: &Key, kind| {
        kind != HostProblemKind::Stale || !has_open_mismatch(key, overview, known)
    };

    let mut notices: BTreeMap<Key, Vec<HostNotice>> = BTreeMap::new();
    for problem in host_problems_among(overview, is_news) {
        let id = notice_id(recipient, &problem);
        let last_sent = last_sent.get(&id).copied();
        if !is_due(&problem, last_sent, now) {
            continue;
        }

        // A notice that cannot be recorded is not sent, because it would be sent again and again.
        let has_room = |key: &&Key| {
            overview
                .schedule_of(key)
                .is_some_and(|state| state.has_room_for_notice(id))
        };
        if let Some(key) = problem.keys.iter().find(has_room) {
            notices.entry(key.clone()).or_default().push(HostNotice {
                id,
                last_sent,
                problem,
            });
        }
    }
    notices
}

/// Returns whether the recipient has been told of a job's MISMATCH, or is about to be.
fn has_open_mismatch(key: &Key, overview: &Overview, known: &BTreeMap<Key, LedgerEntry>) -> bool {
    let mismatch = Some(DiagnosisKind::Mismatch);
    let sent = known
        .get(key)
        .and_then(|entry| Sent::from_entry(entry).kind());
    let diagnosed = overview.diagnoses.get(key).map(|diagnosis| diagnosis.kind);
    sent == mismatch || (diagnosed == mismatch && overview.facts(key).has_confirmed_mismatch())
}

fn notice_id(recipient: &Key, problem: &HostProblem) -> u32 {
    let text = format!("{recipient}\0{}\0{}", problem.kind.name(), problem.host);
    crc32fast::hash(text.as_bytes())
}

/// A notice is repeated only if the host has started the job since. So a lost host is reported once
/// for each absence, and the other problems at most once a day until they are fixed.
fn is_due(problem: &HostProblem, last_sent: Option<StoreTime>, now: StoreTime) -> bool {
    let Some(last_sent) = last_sent else {
        return true;
    };
    let interval = match problem.kind {
        HostProblemKind::Lost => LOST_HOST_INTERVAL,
        HostProblemKind::Stale | HostProblemKind::TwoUsers => REMINDER_INTERVAL,
    };
    problem.seen_at > last_sent && now.since(last_sent) >= interval
}
