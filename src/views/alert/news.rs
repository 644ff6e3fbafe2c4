//! What has changed since a receiver was last told.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;

use crate::health::diagnosis::{Diagnosis, Facts, Trouble};
use crate::lock::{Holder, Key, millis};
use crate::output::text::{moment_in_zone, plain};
use crate::records::Told;
use crate::schedule::ScheduleState;
use crate::views::status::{Overview, paragraph};

/// How long trouble may last before it is told again.
const REMINDER: Duration = Duration::from_secs(86_400);

/// The kinds of change, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Event {
    StoreDown,
    StoreUp,
    Trouble,
    Reminder,
    Recovered,
    Missed,
}

#[derive(Clone, Debug, Serialize)]
pub(super) struct Change {
    event: Event,
    key: Option<Key>,
    diagnosis: Option<String>,
    /// One line.
    summary: String,
    next_step: Option<String>,
    /// The last lines of a failed job.
    output: Option<String>,
    /// Its paragraph in the message.
    #[serde(skip)]
    pub(super) text: String,
}

impl Change {
    pub(super) fn of_store(event: Event, summary: &str, step: Option<&str>) -> Self {
        let (summary, step) = (plain(summary), step.map(plain));
        let advice = step.as_ref().map(|step| format!("  do now    {step}\n"));
        Self {
            event,
            key: None,
            diagnosis: None,
            text: format!("{summary}\n{}", advice.unwrap_or_default()),
            summary,
            next_step: step,
            output: None,
        }
    }

    fn of_diagnosis(event: Event, key: &Key, found: &Diagnosis, output: Option<&String>) -> Self {
        let output = output.filter(|_| found.kind == Trouble::Failing);
        let still = if event == Event::Reminder {
            "Reminder: "
        } else {
            ""
        };
        Self {
            event,
            key: Some(key.clone()),
            diagnosis: Some(found.kind.to_string()),
            summary: plain(&format!("{key}: {found}")),
            next_step: Some(found.advice()),
            output: output.cloned(),
            text: format!("{still}{}", paragraph(key, found, output, None)),
        }
    }

    fn of_recovery(facts: Facts<'_>, was: &str, told_at: i64) -> Self {
        let success = facts.success().filter(|run| run.at >= told_at);
        let how = match success {
            Some(run) => {
                let at = moment_in_zone(run.at, facts.now);
                format!("It succeeded at {at} on {}", run.host)
            }
            None => "It no longer needs attention".to_owned(),
        };
        let summary = format!("{}: RECOVERED from {was}. {how}", facts.key);
        Self {
            key: Some(facts.key.clone()),
            diagnosis: Some(was.to_owned()),
            ..Self::of_store(Event::Recovered, &summary, None)
        }
    }

    /// Returns a few words for a subject or a list.
    pub(super) fn title(&self) -> String {
        let what = match (self.event, &self.diagnosis) {
            (Event::StoreDown, _) => "the store is down",
            (Event::StoreUp, _) => "the store is back",
            (Event::Recovered, _) | (_, None) => "RECOVERED",
            (_, Some(diagnosis)) => diagnosis,
        };
        let key = self.key.as_ref().map(|key| format!("{key} "));
        plain(&(key.unwrap_or_default() + what))
    }
}

/// The changes, and what the receiver knows once it has been told of them.
#[derive(Debug, Default)]
pub(crate) struct News {
    pub(super) changes: Vec<Change>,
    pub known: BTreeMap<Key, Told>,
    /// The keys whose misses are among the changes, each with its last one.
    pub misses: Vec<(Key, i64)>,
}

impl News {
    /// Compares the state of the keys with what is `known`. `now` is the store's time.
    pub(crate) fn of(seen: &Overview, known: &BTreeMap<Key, Told>, now: i64) -> Self {
        let schedules = seen.schedules.iter().filter(|it| it.missed().is_some());
        let keys = schedules.map(ScheduleState::key);
        let keys = BTreeSet::from_iter(keys.chain(seen.diagnoses.keys()).chain(known.keys()));
        let mut news = Self::default();
        for key in keys {
            let mut told = known.get(key).cloned().unwrap_or_default();
            news.add_trouble(seen, key, &mut told, now);
            news.add_misses(seen.facts(key), &mut told);
            if told.trouble.is_some() || told.missed.is_some() {
                news.known.insert(key.clone(), told);
            }
        }
        news.changes.sort_by_key(|change| change.event);
        news
    }

    fn add_trouble(&mut self, seen: &Overview, key: &Key, told: &mut Told, now: i64) {
        let facts = seen.facts(key);
        let Some(found) = seen.diagnoses.get(key).filter(|it| is_alarming(it, facts)) else {
            if let Some(was) = told.trouble.take_if(|_| !is_being_retried(facts)) {
                self.changes.push(Change::of_recovery(facts, &was, told.at));
            }
            return;
        };
        let kind = found.kind.to_string();
        let event = match &told.trouble {
            None => Event::Trouble,
            // A job in trouble is LATE during each retry.
            Some(known) if *known != kind && found.kind != Trouble::Late => Event::Trouble,
            Some(_) if millis(now.saturating_sub(told.at)) >= REMINDER => Event::Reminder,
            Some(_) => return,
        };
        (told.trouble, told.at) = (Some(kind), now);
        let output = seen.outputs.get(key);
        self.changes
            .push(Change::of_diagnosis(event, key, found, output));
    }

    fn add_misses(&mut self, facts: Facts<'_>, told: &mut Told) {
        let missed = facts.schedule.and_then(ScheduleState::missed);
        let known = std::mem::replace(&mut told.missed, missed.map(|it| (it.last, it.total)));
        let (last, total) = known.unwrap_or_default();
        let Some(missed) = missed.filter(|missed| missed.last != last) else {
            return;
        };
        let earlier = missed
            .total
            .saturating_sub(total)
            .saturating_sub(missed.count);
        let mut found = facts.describe_misses(missed);
        if earlier > 0 {
            found.headline += &format!(", and at {earlier} before that");
        }
        self.misses.push((facts.key.clone(), missed.last));
        let change = Change::of_diagnosis(Event::Missed, facts.key, &found, None);
        self.changes.push(change);
    }
}

/// Returns whether a diagnosis is worth a message. Misses are told on their own.
fn is_alarming(found: &Diagnosis, facts: Facts<'_>) -> bool {
    match found.kind {
        Trouble::Missed => false,
        // One late renewal, or one start out of turn, is not.
        Trouble::Late => facts.schedule.is_some_and(ScheduleState::is_overdue),
        Trouble::Mismatch => facts.schedule.is_some_and(|it| it.mismatch().is_some()),
        _ => true,
    }
}

/// Returns whether a key has no diagnosis only because it is not known yet how its run will end.
fn is_being_retried(facts: Facts<'_>) -> bool {
    let has_failed = facts.past.failures > 0
        || facts.schedule.is_some_and(|schedule| {
            schedule.failed_at().is_some() || schedule.due_at() <= schedule.now
        });
    let is_held = |row: &Holder| row.state.is_live();
    has_failed && facts.rows.iter().any(is_held)
}
