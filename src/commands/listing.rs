//! Reads the data for `dblock status`: rows, schedules, waiters, and as much of each key's
//! history as its diagnosis needs.

use std::collections::{BTreeSet, HashMap};

use anyhow::Error;
use wildmatch::WildMatch;

use super::destination::screen;
use super::session::{Session, last_grant};
use crate::cli::StatusArgs;
use crate::crontab;
use crate::health::diagnosis::{Deadlock, Past, RUNS};
use crate::lock::{self, Cause, Ends, Holder, Key, Kind, Query, Skips, State, Waiter};
use crate::output;
use crate::records::Mark;
use crate::schedule::ScheduleState;
use crate::store::Recent;
use crate::views::{Overview, status};

/// Number of rows in memory at a time.
const PAGE: u32 = 1000;
/// Number of keys whose history is in memory at a time.
const KEYS: u32 = 500;
/// Number of skip counters to read at a time.
const COUNTERS: u32 = 10_000;
/// Number of failed jobs whose output is read.
const OUTPUTS: usize = 100;

/// The selection of rows to show.
#[derive(Clone, Default)]
pub(super) struct RowFilter {
    /// Sorted and unique. Empty means all keys.
    pub(super) keys: Vec<Key>,
    pattern: Option<WildMatch>,
    host: Option<String>,
    expired: bool,
    /// Whether the list may be longer than the screen.
    all: bool,
    /// Whether to leave out keys that appear only in the history, unless they are named.
    pub(super) skips_former_keys: bool,
}

impl RowFilter {
    pub(super) fn of(args: &StatusArgs) -> Self {
        Self {
            keys: args.keys.get(),
            pattern: args.r#match.as_deref().map(WildMatch::new),
            host: args.host.clone(),
            expired: args.expired,
            all: args.all,
            // They raise no alarm, and may be so many that a monitoring system would give up.
            skips_former_keys: args.check || args.expired,
        }
    }

    /// Returns the filter for these keys, or for all if there are none.
    pub(super) fn of_keys(keys: Vec<Key>) -> Self {
        Self {
            keys,
            ..Self::default()
        }
    }

    pub(super) fn matching(pattern: Option<&str>) -> Self {
        Self {
            pattern: pattern.map(WildMatch::new),
            ..Self::default()
        }
    }

    fn shows_key(&self, key: &Key) -> bool {
        let pattern = self.pattern.as_ref();
        (self.keys.is_empty() || self.keys.contains(key))
            && pattern.is_none_or(|pattern| pattern.matches(key.as_str()))
    }

    fn shows_host(&self, host: Option<&str>) -> bool {
        self.host.is_none() || self.host.as_deref() == host
    }

    fn shows(&self, row: &Holder) -> bool {
        self.shows_key(&row.grant.key)
            && self.shows_host(Some(&row.claimant.host))
            && (!self.expired || row.state == State::Expired)
    }

    fn shows_schedule(&self, schedule: &ScheduleState) -> bool {
        self.shows_key(schedule.key()) && self.shows_host(schedule.last_host()) && !self.expired
    }

    /// Applies `--host` and `--expired` to keys that were judged by all of their rows.
    fn narrow(&self, seen: &mut Overview) {
        let live = seen.rows.iter().filter(|row| row.state.is_live());
        let hidden = live.filter(|row| !self.shows(row));
        seen.held_elsewhere = hidden.map(|row| row.grant.key.clone()).collect();
        seen.rows.retain(|row| self.shows(row));
        seen.schedules.retain(|it| self.shows_schedule(it));
        let mut pasts = std::mem::take(&mut seen.pasts);
        pasts.retain(|key, past| {
            let host = past.last.as_ref().map(|last| &last.claimant.host);
            let host = host.or(past.success.as_ref().map(|run| &run.host));
            seen.has(key) || (!self.expired && self.shows_host(host.map(String::as_str)))
        });
        let mut diagnoses = std::mem::take(&mut seen.diagnoses);
        diagnoses.retain(|key, _| seen.has(key) || pasts.contains_key(key));
        (seen.pasts, seen.diagnoses, seen.is_filtered) = (pasts, diagnoses, true);
    }

    fn only_key(&self) -> Option<&Key> {
        self.keys.first().filter(|_| self.keys.len() == 1)
    }

    /// Returns the key whose card is shown instead of a list.
    pub(super) fn card_key(&self) -> Option<&Key> {
        self.only_key().filter(|_| !self.hides_rows())
    }

    fn hides_rows(&self) -> bool {
        self.host.is_some() || self.expired
    }
}

/// Passes the selected rows to `each`, a page at a time. Returns whether every named key is held.
pub(super) fn each_page(
    session: &mut Session,
    filter: &RowFilter,
    mut each: impl FnMut(Vec<Holder>) -> Result<(), Error>,
) -> Result<bool, Error> {
    let mut all_held = true;
    for key in &filter.keys {
        let mut rows = session.rows(key)?;
        all_held &= rows.iter().any(|row| row.state.is_live());
        rows.retain(|row| filter.shows(row));
        each(rows)?;
    }
    let (mut has_more, mut after) = (filter.keys.is_empty(), None);
    while has_more {
        let mut page = session.ask(|store| store.page(after.as_ref(), PAGE))?;
        page.rows
            .retain(|row| filter.shows(row) && !row.is_intent());
        each(page.rows)?;
        after = page.next;
        has_more = after.is_some();
    }
    Ok(all_held)
}

/// Like [`each_page`], a row at a time.
pub(super) fn each_row(
    session: &mut Session,
    filter: &RowFilter,
    mut each: impl FnMut(Holder),
) -> Result<bool, Error> {
    each_page(session, filter, |rows| {
        rows.into_iter().for_each(&mut each);
        Ok(())
    })
}

pub(super) fn waiters(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<HashMap<Key, Vec<Waiter>>, Error> {
    let mut waiters: HashMap<Key, Vec<Waiter>> = HashMap::new();
    let keys = match filter.keys.as_slice() {
        [] => vec![None],
        keys => keys.iter().map(Some).collect(),
    };
    for key in keys {
        for waiter in session.optional(|store| store.waiters(key))? {
            waiters.entry(waiter.key.clone()).or_default().push(waiter);
        }
    }
    Ok(waiters)
}

/// Returns the schedules of the selected keys.
pub(super) fn schedules(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Vec<ScheduleState>, Error> {
    let mut schedules = session.schedules(filter.only_key())?;
    schedules.retain(|schedule| filter.shows_schedule(schedule));
    Ok(schedules)
}

/// Reads the state of the selected keys, and diagnoses each of them.
pub(super) fn survey(session: &mut Session, filter: &RowFilter) -> Result<Overview, Error> {
    let mut seen = Overview {
        now: output::now(),
        is_filtered: filter.pattern.is_some(),
        ..Overview::default()
    };
    let mut whole_keys = filter.clone();
    (whole_keys.host, whole_keys.expired) = (None, false);
    each_row(session, &whole_keys, |row| seen.rows.push(row))?;
    // A server may sort by other rules.
    seen.rows
        .sort_unstable_by(|a, b| (&a.grant.key, a.grant.slot).cmp(&(&b.grant.key, b.grant.slot)));
    let mut schedules = session.ask(|store| store.logbooks(filter.only_key()))?;
    schedules.retain(|schedule| filter.shows_key(schedule.key()));
    schedules.sort_unstable_by(|a, b| a.key().cmp(b.key()));
    for schedule in &mut schedules {
        let mut rows = seen.rows_of(schedule.key()).iter();
        schedule.running = rows.find(|row| row.is_running()).map(|row| row.held);
    }
    seen.schedules = schedules;
    // The locks and the alarm do not depend on the other tables.
    let rest = read_background(session, filter, &mut seen);
    seen.gap = rest.err().map(|error| format!("earlier runs ({error:#})"));
    seen.judge();
    if filter.hides_rows() {
        filter.narrow(&mut seen);
    } else {
        let free = filter.keys.iter().filter(|key| !seen.has(key));
        seen.free = free.cloned().collect();
    }
    Ok(seen)
}

/// Adds the waiters, the earlier runs and the skips.
fn read_background(
    session: &mut Session,
    filter: &RowFilter,
    seen: &mut Overview,
) -> Result<(), Error> {
    seen.waiters = waiters(session, filter)?;
    if !seen.waiters.is_empty() {
        seen.deadlocks = deadlocks(session, filter, seen)?;
    }
    if !filter.keys.is_empty() {
        return read_runs(session, &filter.keys, seen);
    }
    let (urgent, mut quiet): (Vec<_>, Vec<_>) = seen.keys().into_iter().cloned().partition(|key| {
        seen.rows_of(key).iter().any(|row| row.state.takes_slot())
            || seen.schedule_of(key).is_some_and(ScheduleState::is_overdue)
    });
    read_runs(session, &urgent, seen)?;
    let (mut has_more, mut after) = (!filter.skips_former_keys, None);
    while has_more {
        let mut keys = session.optional(|store| store.known_keys(after.as_ref(), KEYS))?;
        after = keys.get(KEYS as usize - 1).cloned();
        has_more = after.is_some();
        keys.retain(|key| filter.shows_key(key) && !seen.has(key));
        quiet.extend(keys);
    }
    // One entry is enough for a quiet key, if it is a success.
    let mut failed = Vec::new();
    for keys in quiet.chunks(KEYS as usize) {
        for (key, recent) in session.optional(|store| store.recent(keys, 1))? {
            if recent.entries.iter().all(|entry| entry.succeeded()) {
                seen.pasts.insert(key, Past::of(&[], &recent.successes));
            } else {
                failed.push(key);
            }
        }
    }
    read_runs(session, &failed, seen)
}

/// Finds the runs that wait for each other, among all keys.
fn deadlocks(
    session: &mut Session,
    filter: &RowFilter,
    seen: &Overview,
) -> Result<HashMap<Key, Deadlock>, Error> {
    if filter.keys.is_empty() && filter.pattern.is_none() {
        return Ok(Deadlock::find(&seen.rows, &seen.waiters));
    }
    let waiters = waiters(session, &RowFilter::default())?;
    let mut rows = Vec::new();
    for key in waiters.keys() {
        rows.extend(session.rows(key)?);
    }
    Ok(Deadlock::find(&rows, &waiters))
}

/// Adds the last runs and the skips of each key.
pub(super) fn read_runs(
    session: &mut Session,
    keys: &[Key],
    seen: &mut Overview,
) -> Result<(), Error> {
    for keys in keys.chunks(KEYS as usize) {
        let recent = session.optional(|store| store.recent(keys, RUNS))?;
        let past = |recent: &Recent| Past::of(&recent.entries, &recent.successes);
        let pasts = Vec::from_iter(recent.iter().map(|(key, runs)| (key.clone(), past(runs))));
        let last = pasts.iter().filter_map(|(_, past)| past.last.as_ref());
        let last = Vec::from_iter(last.map(|run| run.grant.clone()));
        let mut contexts = session.optional(|store| store.contexts(&last))?;
        for (key, mut past) in pasts {
            let context = past
                .last
                .as_ref()
                .and_then(|run| contexts.remove(&run.grant));
            past.directory = context.and_then(|context| context.directory);
            seen.pasts.insert(key, past);
        }
        for (key, counters) in counters(session, keys)? {
            let ended = recent.get(&key).map_or(&[][..], |recent| &recent.entries);
            let skipped = lock::skipped_in_a_row(&counters, last_grant(seen.rows_of(&key), ended));
            seen.skips.insert(key.clone(), skipped);
            let refusals = counters.iter().filter(|skips| skips.cause != Cause::Done);
            seen.pasts.entry(key).or_default().refused_at = refusals.map(|one| one.last_at).max();
        }
    }
    Ok(())
}

/// Returns the skip counters by key. If they hit the limit, the keys are split in half, so
/// that a frequent job cannot crowd out another.
fn counters(session: &mut Session, keys: &[Key]) -> Result<HashMap<Key, Vec<Skips>>, Error> {
    let found = session.optional(|store| store.skips(keys, None, COUNTERS))?;
    let mut by_key: HashMap<Key, Vec<Skips>> = HashMap::new();
    if found.len() == COUNTERS as usize && keys.len() > 1 {
        for half in keys.chunks(keys.len().div_ceil(2)) {
            by_key.extend(counters(session, half)?);
        }
    } else {
        for skips in found {
            by_key.entry(skips.key.clone()).or_default().push(skips);
        }
    }
    Ok(by_key)
}

/// Like [`survey`], with the output of jobs whose last run failed. Keys in trouble come first.
pub(super) fn survey_with_output(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Overview, Error> {
    let mut seen = survey(session, filter)?;
    let failed = seen.pasts.values().filter(|past| past.failures > 0);
    let runs = failed.filter_map(|past| past.last.as_ref());
    let mut grants: Vec<_> = runs.map(|run| run.grant.clone()).collect();
    grants.sort_by_key(|grant| !seen.diagnoses.contains_key(&grant.key));
    grants.truncate(OUTPUTS);
    if !grants.is_empty() && seen.gap.is_none() {
        let outputs = session
            .optional(|store| store.outputs(&grants))?
            .into_iter();
        seen.outputs = outputs.map(|(grant, text)| (grant.key, text)).collect();
    }
    Ok(seen)
}

/// Returns the text of `status`, and whether every named key is held.
pub(super) fn text(session: &mut Session, filter: &RowFilter) -> Result<(String, bool), Error> {
    let mut seen = survey_with_output(session, filter)?;
    if let Some(key) = filter.card_key() {
        seen.marks = Mark::latest(session.optional(|store| store.marks(key))?);
    }
    let is_new = seen.keys().is_empty() && seen.marks.is_empty() && seen.gap.is_none();
    let text = match filter.card_key() {
        Some(key) if is_new => {
            status::card(key, &seen, similar(session, key)?.as_deref(), screen())
        }
        Some(key) => status::card(key, &seen, None, screen()),
        None => status::overview(&seen, screen(), filter.all || !filter.keys.is_empty()),
    };
    let is_held = |key| {
        seen.held_elsewhere.contains(key) || seen.rows_of(key).iter().any(|row| row.state.is_live())
    };
    Ok((text, filter.keys.iter().all(is_held)))
}

/// Returns a scheduled or recently used key with a similar name.
pub(super) fn similar(session: &mut Session, key: &Key) -> Result<Option<String>, Error> {
    let recent = Query {
        limit: 10_000,
        ..Query::default()
    };
    let ended = session.optional(|store| store.history(&recent))?;
    let mut keys: BTreeSet<Key> = ended.into_iter().map(|entry| entry.grant.key).collect();
    each_row(session, &RowFilter::default(), |row| {
        keys.insert(row.grant.key);
    })?;
    let schedules = session.ask(|store| store.logbooks(None))?;
    keys.extend(schedules.iter().map(ScheduleState::key).cloned());
    keys.remove(key);
    let likeness = |other: &Key| likeness(key.as_str(), other.as_str());
    let keys = keys.iter().map(|other| (likeness(other), other));
    let best = keys.max_by(|one, other| one.0.total_cmp(&other.0));
    let best = best.filter(|(likeness, _)| *likeness > 0.8);
    Ok(best.map(|(_, key)| key.to_string()))
}

/// Returns a number from 0 to 1. People leave out the checksum of a generated key, and its prefix.
fn likeness(typed: &str, key: &str) -> f64 {
    let name = crontab::without_checksum(key);
    let prefix = name.strip_suffix(typed);
    if name != key && prefix.is_some_and(|it| it.ends_with(['-', '_', '.', '/', ':'])) {
        return 0.99;
    }
    strsim::jaro_winkler(typed, key).max(strsim::jaro_winkler(typed, name))
}

/// Returns whether the store knows of no job with this key.
pub(super) fn is_unknown(session: &mut Session, key: &Key) -> Result<bool, Error> {
    let last = Query::last(key, Ends::All);
    Ok(session.rows(key)?.iter().all(|row| row.kind == Kind::Block)
        && session.ask(|store| store.logbooks(Some(key)))?.is_empty()
        && session.optional(|store| store.history(&last))?.is_empty())
}

/// Returns a similar key for one that is unknown. This is only a hint, so an error yields none.
pub(super) fn near_key(session: &mut Session, key: &Key) -> Option<String> {
    if is_unknown(session, key).ok()? {
        similar(session, key).ok()?
    } else {
        None
    }
}

/// Returns the end of a message that names the [`near_key`], or an empty text.
pub(super) fn did_you_mean(session: &mut Session, key: &Key) -> String {
    let near = near_key(session, key);
    near.map_or(String::new(), |near| format!("; did you mean {near}?"))
}
