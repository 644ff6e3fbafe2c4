//! Which keys a command pauses.

use std::collections::BTreeMap;

use anyhow::Error;

use super::plan::Role;
use crate::cli::{BlockOptions, PatternArgs, WithPattern};
use crate::commands::block::known_keys::{read_known_keys, unknown_key_hint};
use crate::commands::listing::{KeyPatterns, RowFilter, read_lock_table};
use crate::commands::session::Session;
use crate::config;
use crate::health::Overview;
use crate::lock::Key;
use crate::records::{Job, Ledger};

pub(super) fn select(
    session: &mut Session,
    args: &WithPattern<BlockOptions>,
) -> Result<BTreeMap<Key, Role>, Error> {
    let mut selected = match args.rest.block.key.get() {
        Some(key) => select_by_name(session, key)?,
        None => select_by_patterns(session, &args.patterns)?,
    };

    // The enclosing run would be waited for, and cannot end before this command does.
    for outer in config::outer_leases()? {
        selected.remove(&outer.key);
    }
    if selected.is_empty() {
        session
            .console
            .warn(&"warning: there is no job to pause, so the command runs without a pause");
    }
    Ok(selected)
}

fn select_by_name(session: &mut Session, key: &Key) -> Result<BTreeMap<Key, Role>, Error> {
    let overview = read_lock_table(session, &RowFilter::for_keys(vec![key.clone()]))?;
    let hint = unknown_key_hint(session, key).unwrap_or_default();
    if !hint.is_empty() {
        session
            .console
            .warn(&format_args!("warning: \"{key}\" will be paused{hint}"));
    }
    Ok([(key.clone(), role_of(&overview, key))].into())
}

/// `*` stands only for the scheduled jobs. The other keys include the command's own locks, such as
/// that of a migration.
fn select_by_patterns(
    session: &mut Session,
    args: &PatternArgs,
) -> Result<BTreeMap<Key, Role>, Error> {
    let patterns = KeyPatterns::new(args);
    let narrower = PatternArgs {
        r#match: args
            .r#match
            .iter()
            .filter(|pattern| *pattern != "*")
            .cloned()
            .collect(),
        except: Vec::new(),
    };
    let (overview, by_narrower) = if narrower.is_empty() {
        (
            read_lock_table(session, &RowFilter::matching(&patterns))?,
            None,
        )
    } else {
        (
            read_known_keys(session, &patterns)?,
            Some(RowFilter::matching(&KeyPatterns::new(&narrower))),
        )
    };

    let mut selected = BTreeMap::new();
    for key in overview.keys() {
        let role = role_of(&overview, key);
        let is_job = overview.schedule_of(key).is_some() && role != Role::Service;
        let is_named = by_narrower
            .as_ref()
            .is_some_and(|filter| filter.shows_key(key));
        if (is_job || is_named) && !Ledger::is_key(key) {
            selected.insert(key.clone(), role);
        }
    }
    Ok(selected)
}

fn role_of(overview: &Overview, key: &Key) -> Role {
    if overview.services.contains_key(key) {
        Role::Service
    } else if overview
        .schedule_of(key)
        .is_some_and(Job::has_overlapping_runs)
    {
        Role::SharedJob
    } else {
        Role::Ordinary
    }
}
