//! Reads an overview of the selected keys, with all that their diagnoses need.

use std::collections::HashMap;

use anyhow::Error;

use super::filter::RowFilter;
use super::rows::{for_each_row, waiters};
use super::runs::{read_runs, read_runs_of_all_keys};
use crate::commands::session::Session;
use crate::health::{Deadlock, Overview, last_sightings};
use crate::lock::{Grant, Key};
use crate::masking::shown_output;
use crate::output::Suggester;
use crate::records::Job;
use crate::schedule::Leaders;
use crate::store::Declarations;
use crate::system::clock;

/// Number of failed jobs whose output is read.
const MAX_OUTPUTS: usize = 100;

/// Reads the state of the selected keys, and diagnoses each of them.
pub(in crate::commands) fn read_overview(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Overview, Error> {
    session.with_progress(|session| read_and_diagnose(session, filter))
}

fn read_and_diagnose(session: &mut Session, filter: &RowFilter) -> Result<Overview, Error> {
    let mut overview = Overview {
        now: clock::host_time(),
        suggester: Suggester::current(),
        is_filtered: filter.has_pattern(),
        ..read_lock_table(session, filter)?
    };
    // The locks and the alarm do not depend on the other tables.
    if let Err(error) = read_waiters_runs_and_skips(session, filter, &mut overview) {
        overview.unread = Some(format!("earlier runs ({error:#})"));
    }

    overview.diagnose_all();
    if filter.hides_rows() {
        filter.remove_hidden_rows(&mut overview);
    } else {
        overview.free = filter
            .keys
            .iter()
            .filter(|key| !overview.has_key(key))
            .cloned()
            .collect();
    }
    Ok(overview)
}

/// Like [`read_overview`], with the output of jobs whose last run failed. Keys in trouble come first.
pub(in crate::commands) fn read_overview_with_output(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Overview, Error> {
    let mut overview = read_overview(session, filter)?;

    let mut failed_runs: Vec<_> = overview
        .pasts
        .values()
        .filter(|past| past.failures > 0)
        .filter_map(|past| past.last.as_ref())
        .map(|run| run.grant.clone())
        .collect();
    failed_runs.sort_by_key(|grant| !overview.diagnoses.contains_key(&grant.key));
    failed_runs.truncate(MAX_OUTPUTS);

    if !failed_runs.is_empty() && overview.unread.is_none() {
        overview.outputs = read_outputs(session, &failed_runs)?
            .into_iter()
            .map(|(grant, text)| (grant.key, text))
            .collect();
    }
    Ok(overview)
}

/// Returns the kept output of runs, as it may be shown or sent.
pub(in crate::commands) fn read_outputs(
    session: &mut Session,
    runs: &[Grant],
) -> Result<HashMap<Grant, String>, Error> {
    let mut outputs = session.ask_if_permitted(|store| store.outputs(runs))?;
    for text in outputs.values_mut() {
        *text = shown_output(text);
    }
    Ok(outputs)
}

/// Reads the rows, the schedules, the services and the waiters, and diagnoses nothing.
pub(in crate::commands) fn read_overview_without_history(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Overview, Error> {
    session.with_progress(|session| {
        let locks = read_lock_table(session, filter)?;
        session.show_progress("reading the waiters");
        Ok(Overview {
            now: clock::host_time(),
            suggester: Suggester::current(),
            waiters: waiters(session, filter)?,
            ..locks
        })
    })
}

/// Reads the rows, the schedules and the services. A key is judged by all of its rows, even those that are not shown.
pub(in crate::commands) fn read_lock_table(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Overview, Error> {
    let mut rows = Vec::new();
    for_each_row(session, &filter.with_all_rows(), |row| rows.push(row))?;

    session.show_progress("reading the schedules");
    let Declarations {
        mut schedules,
        mut services,
    } = session.ask(|store| store.declarations(filter.only_key()))?;
    let leaders = read_leaders(session, filter, &schedules)?;
    let other_sightings =
        last_sightings(schedules.iter().filter(|job| !filter.shows_key(&job.key)));
    schedules.retain(|schedule| filter.shows_key(&schedule.key));
    services.retain(|service| filter.shows_key(&service.key));

    let mut overview = Overview {
        services: services
            .into_iter()
            .map(|service| (service.key.clone(), service))
            .collect(),
        other_sightings,
        ..Overview::from_lock_table(rows, schedules)
    };
    add_leaders(session, leaders, &mut overview)?;
    Ok(overview)
}

/// Returns the jobs that the selected ones follow. `jobs` are all in the store, unless the filter has a single key.
fn read_leaders(session: &mut Session, filter: &RowFilter, jobs: &[Job]) -> Result<Leaders, Error> {
    let followers = jobs.iter().filter(|job| filter.shows_key(&job.key));
    let keys = followers.flat_map(|job| job.options.after.iter().cloned());

    let by_key: HashMap<_, _> = jobs.iter().map(|job| (&job.key, job)).collect();
    Leaders::read(keys, |key| match by_key.get(key) {
        Some(&job) => Ok(Some(job.clone())),
        None if filter.only_key().is_none() => Ok(None),
        None => Ok(session.ask(|store| store.schedules(Some(key)))?.pop()),
    })
}

fn add_leaders(
    session: &mut Session,
    mut leaders: Leaders,
    overview: &mut Overview,
) -> Result<(), Error> {
    let (selected, others): (Vec<_>, Vec<_>) = leaders
        .keys()
        .cloned()
        .partition(|key| overview.schedule_of(key).is_some());
    for key in selected {
        leaders.add_rows(&key, overview.rows_of(&key).to_vec());
    }
    for (key, rows) in session.rows_by_key(&others)? {
        leaders.add_rows(&key, rows);
    }

    overview.leaders = leaders;
    overview.note_waits_for_leaders();
    Ok(())
}

/// Adds the waiters, the earlier runs and the skips.
fn read_waiters_runs_and_skips(
    session: &mut Session,
    filter: &RowFilter,
    overview: &mut Overview,
) -> Result<(), Error> {
    session.show_progress("reading the waiters");
    overview.waiters = waiters(session, filter)?;
    if !overview.waiters.is_empty() {
        overview.deadlocks = find_deadlocks(session, filter, overview)?;
    }

    if filter.keys.is_empty() {
        read_runs_of_all_keys(session, filter, overview)
    } else {
        read_runs(session, &filter.keys, filter.purpose, overview)
    }
}

/// Finds the runs that wait for each other, among all keys.
fn find_deadlocks(
    session: &mut Session,
    filter: &RowFilter,
    overview: &Overview,
) -> Result<HashMap<Key, Deadlock>, Error> {
    let has_all_keys = filter.keys.is_empty() && !filter.has_pattern();
    if has_all_keys {
        return Ok(Deadlock::find(&overview.rows, &overview.waiters));
    }

    let waiters = waiters(session, &RowFilter::default())?;
    let keys: Vec<_> = waiters.keys().cloned().collect();
    let rows: Vec<_> = session
        .rows_by_key(&keys)?
        .into_values()
        .flatten()
        .collect();
    Ok(Deadlock::find(&rows, &waiters))
}
