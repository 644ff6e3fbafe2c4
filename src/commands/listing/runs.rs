//! Reads as much of each key's history as its diagnosis needs.

use std::collections::HashMap;

use anyhow::Error;

use super::filter::RowFilter;
use crate::commands::session::{Session, last_grant};
use crate::health::{Overview, Past, RUNS};
use crate::lock::{self, Cause, Key, Skips};
use crate::schedule::ScheduleState;

/// Number of keys whose history is in memory at a time.
const KEYS: u32 = 500;
/// Number of skip counters to read at a time.
const COUNTERS: u32 = 10_000;

/// Adds the runs of every key that passes the filter. Most keys are neither busy nor overdue, and
/// for those one entry is enough if it is a success.
pub(super) fn read_runs_of_all_keys(
    session: &mut Session,
    filter: &RowFilter,
    overview: &mut Overview,
) -> Result<(), Error> {
    let keys = overview.keys().into_iter().cloned();
    let (urgent, mut quiet): (Vec<_>, Vec<_>) =
        keys.partition(|key| is_busy_or_overdue(overview, key));
    read_runs(session, &urgent, overview)?;
    if !filter.skips_former_keys {
        quiet.extend(former_keys(session, filter, overview)?);
    }
    let mut failed = Vec::new();
    for keys in quiet.chunks(KEYS as usize) {
        for (key, recent) in session.optional(|store| store.recent(keys, 1))? {
            if recent.entries.iter().all(|entry| entry.succeeded()) {
                overview.pasts.insert(key, Past::of(&[], &recent.successes));
            } else {
                failed.push(key);
            }
        }
    }
    read_runs(session, &failed, overview)
}

fn is_busy_or_overdue(overview: &Overview, key: &Key) -> bool {
    let is_busy = overview
        .rows_of(key)
        .iter()
        .any(|row| row.state.takes_slot());
    is_busy
        || overview
            .schedule_of(key)
            .is_some_and(ScheduleState::is_overdue)
}

/// Returns the selected keys that appear only in the history.
fn former_keys(
    session: &mut Session,
    filter: &RowFilter,
    overview: &Overview,
) -> Result<Vec<Key>, Error> {
    let mut former = Vec::new();
    let mut after = None;
    loop {
        let mut page = session.optional(|store| store.known_keys(after.as_ref(), KEYS))?;
        // Only a full page can be followed by another.
        after = page.get(KEYS as usize - 1).cloned();
        page.retain(|key| filter.shows_key(key) && !overview.has(key));
        former.extend(page);
        if after.is_none() {
            return Ok(former);
        }
    }
}

/// Adds the last runs and the skips of each key.
pub(in crate::commands) fn read_runs(
    session: &mut Session,
    keys: &[Key],
    overview: &mut Overview,
) -> Result<(), Error> {
    for keys in keys.chunks(KEYS as usize) {
        let recent = session.optional(|store| store.recent(keys, RUNS))?;
        let mut pasts = Vec::new();
        for (key, runs) in &recent {
            pasts.push((key.clone(), Past::of(&runs.entries, &runs.successes)));
        }
        add_directories(session, &mut pasts)?;
        overview.pasts.extend(pasts);
        for (key, counters) in counters(session, keys)? {
            let ended = recent.get(&key).map_or(&[][..], |runs| &runs.entries);
            let last_grant = last_grant(overview.rows_of(&key), ended);
            let skipped = lock::skipped_in_a_row(&counters, last_grant);
            overview.skips.insert(key.clone(), skipped);
            let refusals = counters.iter().filter(|skips| skips.cause != Cause::Done);
            let refused_at = refusals.map(|skips| skips.last_time()).max();
            overview.pasts.entry(key).or_default().refused_at = refused_at;
        }
    }
    Ok(())
}

/// Adds the working directory of each key's last run.
fn add_directories(session: &mut Session, pasts: &mut [(Key, Past)]) -> Result<(), Error> {
    let last_runs = pasts.iter().filter_map(|(_, past)| past.last.as_ref());
    let grants = Vec::from_iter(last_runs.map(|run| run.grant.clone()));
    let mut contexts = session.optional(|store| store.contexts(&grants))?;
    for (_, past) in pasts {
        if let Some(run) = &past.last
            && let Some(context) = contexts.remove(&run.grant)
        {
            past.directory = context.directory;
        }
    }
    Ok(())
}

/// Returns the skip counters by key. If they hit the limit, the keys are split in half, so
/// that a frequent job cannot crowd out another.
fn counters(session: &mut Session, keys: &[Key]) -> Result<HashMap<Key, Vec<Skips>>, Error> {
    let all = session.optional(|store| store.skips(keys, None, COUNTERS))?;
    let mut by_key: HashMap<Key, Vec<Skips>> = HashMap::new();
    let has_hit_limit = all.len() == COUNTERS as usize;
    if has_hit_limit && keys.len() > 1 {
        for half in keys.chunks(keys.len().div_ceil(2)) {
            by_key.extend(counters(session, half)?);
        }
    } else {
        for skips in all {
            by_key.entry(skips.key.clone()).or_default().push(skips);
        }
    }
    Ok(by_key)
}
