//! Finds the key that the user may have meant.

use std::collections::BTreeSet;

use anyhow::Error;

use super::filter::RowFilter;
use super::rows::for_each_row;
use crate::commands::session::Session;
use crate::crontab;
use crate::lock::{Ends, Key, Kind, Query};

/// The [`likeness`] above which a key is suggested.
const MIN_LIKENESS: f64 = 0.8;

/// Returns a scheduled or recently used key with a similar name.
pub(in crate::commands) fn find_similar_key(
    session: &mut Session,
    key: &Key,
) -> Result<Option<String>, Error> {
    let mut others = known_keys(session)?;
    others.remove(key);

    let closest = others
        .iter()
        .map(|other| (likeness(key.as_str(), other.as_str()), other))
        .max_by(|(a, _), (b, _)| a.total_cmp(b));
    match closest {
        Some((score, other)) if score > MIN_LIKENESS => Ok(Some(other.to_string())),
        _ => Ok(None),
    }
}

/// Returns the keys that have a recent lease in the history, a row in the lock table, a schedule or a service.
fn known_keys(session: &mut Session) -> Result<BTreeSet<Key>, Error> {
    let recent = Query {
        limit: 10_000,
        ..Query::default()
    };
    let mut keys: BTreeSet<Key> = session
        .ask_if_permitted(|store| store.history(&recent))?
        .into_iter()
        .filter(|entry| entry.kind != Kind::Block)
        .map(|entry| entry.grant.key)
        .collect();

    for_each_row(session, &RowFilter::default(), |row| {
        keys.insert(row.grant.key);
    })?;

    keys.extend(
        session
            .ask(|store| store.declarations(None))?
            .keys()
            .cloned(),
    );
    Ok(keys)
}

/// Returns a similarity from 0 to 1. Allows for people leaving out a generated key's checksum and
/// prefix, as in `report` for `web-report-5bb2`.
fn likeness(typed: &str, key: &str) -> f64 {
    let name = crontab::without_checksum(key);
    let has_checksum = name != key;
    let is_last_part = name
        .strip_suffix(typed)
        .is_some_and(|prefix| prefix.ends_with(['-', '_', '.', '/', ':']));
    if has_checksum && is_last_part {
        return 0.99;
    }

    strsim::jaro_winkler(typed, key).max(strsim::jaro_winkler(typed, name))
}

/// Returns whether the store has no record of a job with this key.
pub(in crate::commands) fn is_unknown(session: &mut Session, key: &Key) -> Result<bool, Error> {
    let last = Query::last(key, Ends::All);
    Ok(session.rows(key)?.iter().all(|row| row.kind == Kind::Block)
        && session
            .ask(|store| store.declarations(Some(key)))?
            .keys()
            .next()
            .is_none()
        && session
            .ask_if_permitted(|store| store.history(&last))?
            .is_empty())
}

/// Suggests a similar key if `key` is unknown. This is only a hint, so errors return `None`.
pub(in crate::commands) fn suggestion_if_unknown(
    session: &mut Session,
    key: &Key,
) -> Option<String> {
    if is_unknown(session, key).ok()? {
        find_similar_key(session, key).ok()?
    } else {
        None
    }
}

/// Returns "; did you mean KEY?" with the [`suggestion_if_unknown`], or an empty string if there is none.
pub(in crate::commands) fn did_you_mean(session: &mut Session, key: &Key) -> String {
    match suggestion_if_unknown(session, key) {
        Some(near) => format!("; did you mean {near}?"),
        None => String::new(),
    }
}
