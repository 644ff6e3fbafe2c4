//! What `dblock alert` of version 0.2.1 sends and records. `tests/compat` runs the real program.

use std::time::Duration;

use super::message::Event;
use crate::health::{Facts, Overview, Trouble};
use crate::records::LedgerEntry;
use crate::schedule::{ScheduleState, is_usual};
use crate::simulation::world::key;
use crate::system::moment::StoreTime;

pub(super) fn alert(
    overview: &Overview,
    before: LedgerEntry,
    now: StoreTime,
) -> (LedgerEntry, Vec<Event>) {
    let key = key();
    let facts = overview.facts(&key);
    let mut entry = before.clone();
    let mut events = Vec::new();
    if let Some(kind) = trouble(overview, facts) {
        let is_change = |sent| kind != Trouble::Late && sent != kind.name();
        if entry.open_incident().is_none_or(is_change) {
            events.push(Event::Trouble);
        } else if now.since(entry.sent_at()) >= Duration::from_secs(86_400) {
            events.push(Event::Reminder);
        }
        if !events.is_empty() {
            entry.open(kind.name(), now);
        }
    } else if entry.open_incident().is_some() && !is_being_retried(facts) {
        entry.close();
        events.push(Event::Recovered);
    }

    let missed = facts.schedule.and_then(ScheduleState::missed);
    entry.set_sent_misses(missed.map(|gap| (gap.last, gap.total)));
    if missed.is_some() && entry.sent_misses() != before.sent_misses() {
        events.push(Event::Missed);
    }
    // Version 0.2.1 knows no details, and keeps no entry that has nothing else.
    if entry != before || (entry.open_incident().is_none() && missed.is_none()) {
        entry.forget_details();
    }
    (entry.tidied(), events)
}

fn trouble(overview: &Overview, facts: Facts<'_>) -> Option<Trouble> {
    let is_overdue = facts.schedule.is_some_and(|state| state.job.is_overdue());
    // It goes by the usual length of a run, and not by the longest.
    let run = facts.rows.iter().find(|row| row.is_running());
    let is_slow = run.is_some_and(|run| !is_usual(run.held, facts.usual()));
    if is_slow && (facts.usual().is_some() || is_overdue) {
        return Some(Trouble::Stuck);
    }
    match overview.diagnoses.get(facts.key)?.kind {
        Trouble::Missed => None,
        Trouble::Late if !is_overdue => None,
        kind => Some(kind),
    }
}

fn is_being_retried(facts: Facts<'_>) -> bool {
    let lacks_a_success = |schedule: &ScheduleState| {
        schedule.job.failed_at().is_some() || schedule.job.due_at() <= schedule.job.now
    };
    facts.is_held() && (facts.past.failures > 0 || facts.schedule.is_some_and(lacks_a_success))
}
