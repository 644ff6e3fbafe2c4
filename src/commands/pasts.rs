//! Reads as much of each key's history as its diagnosis needs.

use std::collections::HashMap;

use anyhow::Error;

use super::listing::RowFilter;
use super::session::{Session, last_grant};
use crate::lock::{self, Cause, Key, Logbook, Skips};
use crate::output::Overview;
use crate::output::diagnosis::{Past, RUNS};

/// Of how many keys the entries are in memory at a time.
const KEYS: u32 = 500;

/// How many counters of skips are read at a time.
const COUNTERS: u32 = 10_000;

/// Of how many failed jobs the last lines are read.
const OUTPUTS: usize = 100;

/// Adds the pasts and the skips of the wanted keys.
pub(super) fn read(
    session: &mut Session,
    wanted: &RowFilter,
    seen: &mut Overview,
) -> Result<(), Error> {
    if !wanted.keys.is_empty() {
        return study(session, &wanted.keys, seen);
    }
    let (urgent, mut quiet): (Vec<_>, Vec<_>) = seen.keys().into_iter().cloned().partition(|key| {
        seen.rows_of(key).iter().any(|row| row.state.takes_slot())
            || seen.book_of(key).is_some_and(Logbook::is_overdue)
    });
    study(session, &urgent, seen)?;
    if !wanted.skips_former_keys {
        let mut after = None;
        loop {
            let keys = session.see(|store| store.known_keys(after.as_ref(), KEYS))?;
            after = keys.get(KEYS as usize - 1).cloned();
            quiet.extend(
                keys.into_iter()
                    .filter(|key| wanted.shows_key(key) && !seen.has(key)),
            );
            if after.is_none() {
                break;
            }
        }
    }
    let suspects = glance(session, &quiet, seen)?;
    study(session, &suspects, seen)
}

/// Reads one entry of each key. Returns the keys of which it is no success.
fn glance(session: &mut Session, keys: &[Key], seen: &mut Overview) -> Result<Vec<Key>, Error> {
    let mut suspects = Vec::new();
    for keys in keys.chunks(KEYS as usize) {
        for (key, recent) in session.see(|store| store.recent(keys, 1))? {
            if recent.entries.iter().all(|entry| entry.succeeded()) {
                seen.pasts.insert(key, Past::of(&[], &recent.successes));
            } else {
                suspects.push(key);
            }
        }
    }
    Ok(suspects)
}

/// Reads the last runs of each key, and its skips.
pub(super) fn study(session: &mut Session, keys: &[Key], seen: &mut Overview) -> Result<(), Error> {
    for keys in keys.chunks(KEYS as usize) {
        let recent = session.see(|store| store.recent(keys, RUNS))?;
        for (key, recent) in &recent {
            seen.pasts
                .insert(key.clone(), Past::of(&recent.entries, &recent.successes));
        }
        for (key, counters) in counters(session, keys)? {
            let ended = recent.get(&key).map_or(&[][..], |recent| &recent.entries);
            let newest = last_grant(seen.rows_of(&key), ended);
            seen.skips
                .insert(key.clone(), lock::skipped_in_a_row(&counters, newest));
            let refusals = counters.iter().filter(|skips| skips.cause != Cause::Done);
            seen.pasts.entry(key).or_default().refused_at =
                refusals.map(|skips| skips.last_at).max();
        }
    }
    Ok(())
}

/// Returns the counters of skips by key. Keys that fill the answer are asked for in halves, so
/// that a frequent job hides no other.
fn counters(session: &mut Session, keys: &[Key]) -> Result<HashMap<Key, Vec<Skips>>, Error> {
    let found = session.see(|store| store.skips(keys, None, COUNTERS))?;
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

/// Adds the last lines of the jobs whose last run has failed, of those in trouble first.
pub(super) fn read_outputs(session: &mut Session, seen: &mut Overview) -> Result<(), Error> {
    let failed = seen.pasts.values().filter(|past| past.failures > 0);
    let mut grants: Vec<_> = failed
        .filter_map(|past| Some(past.last.as_ref()?.grant.clone()))
        .collect();
    grants.sort_by_key(|grant| !seen.diagnoses.contains_key(&grant.key));
    grants.truncate(OUTPUTS);
    if !grants.is_empty() && seen.gap.is_none() {
        let outputs = session.see(|store| store.outputs(&grants))?;
        seen.outputs = outputs
            .into_iter()
            .map(|(grant, text)| (grant.key, text))
            .collect();
    }
    Ok(())
}
