//! `dblock status`: locks and their holders. Read-only.

mod watch;

mod monitoring;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Error;

use super::listing::{self, FormerKeys, RowFilter, for_each_row, waiters};
use super::session::Session;
use super::status::watch::watch;
use crate::cli::StatusArgs;
use crate::exit::{Exit, Status};
use crate::health::Fleet;
use crate::lock::Query;
use crate::output;
use crate::output::text::format_version;
use crate::system::clock;
use crate::system::moment::StoreTime;
use crate::views::StatusRow;
use crate::views::status::{Diagnosed, ScheduleJson, ServiceJson};

pub(super) fn status(mut session: Session, args: &StatusArgs) -> Result<Exit, Error> {
    let filter = RowFilter::from_args(args);
    if args.check {
        return monitoring::check(session, args, &filter);
    }
    if args.watch {
        return watch(session, &filter);
    }

    let all_held = if args.only_keys {
        print_keys(&mut session, args, &filter)?
    } else if args.json {
        print_json(&mut session, &filter)?
    } else {
        let (text, all_held) = listing::status_text(&mut session, &filter)?;
        output::print(&text)?;
        all_held
    };
    if session.console.verbose {
        log_versions(&mut session, &filter)?;
    }

    if all_held {
        Ok(Exit::SUCCESS)
    } else {
        Ok(Status::NotHeld.into())
    }
}

/// Prints the array, and returns whether every named key is held.
fn print_json(session: &mut Session, filter: &RowFilter) -> Result<bool, Error> {
    let mut listed = filter.clone();
    listed.former_keys = FormerKeys::None;
    let mut overview = listing::read_overview(session, &listed)?;
    if let Some(unread) = &overview.unread {
        // The JSON array has no field for this warning.
        let advice = format_args!(
            "some diagnoses may be missing, because dblock cannot read \
            {unread}"
        );
        session.console.advise(&advice);
        // Nor can it say that the waiters are unknown.
        overview.waiters = waiters(session, filter)?;
    }

    let mut array = output::JsonArray::default();
    for row in &overview.rows {
        let key = &row.grant.key;
        let waiters = overview.waiters.get(key).map_or(&[][..], Vec::as_slice);
        let row = Diagnosed::new(StatusRow::new(row, waiters), key, &overview);
        output::print(&array.format_element(&row)?)?;
    }

    let now = clock::host_time();
    for schedule in &overview.schedules {
        let row = Diagnosed::new(ScheduleJson::new(schedule, now), &schedule.key, &overview);
        output::print(&array.format_element(&row)?)?;
    }

    // A service that has a lease is in the array already.
    for (key, service) in &overview.services {
        if overview.is_idle(key) {
            let diagnosis = overview.diagnoses.get(key);
            let row = Diagnosed::new(ServiceJson::new(service, diagnosis), key, &overview);
            output::print(&array.format_element(&row)?)?;
        }
    }

    output::print(&array.closing_text())?;
    Ok(filter.are_named_keys_held(&overview))
}

/// Prints the keys, including those that only have a schedule or a service. `--all` appends the history-only keys.
fn print_keys(session: &mut Session, args: &StatusArgs, filter: &RowFilter) -> Result<bool, Error> {
    let mut keys = BTreeSet::new();
    let all_held = for_each_row(session, filter, |row| {
        keys.insert(row.grant.key);
    })?;
    let mut declared = session.ask(|store| store.declarations(filter.only_key()))?;
    declared
        .schedules
        .retain(|schedule| filter.shows_schedule(schedule));
    declared
        .services
        .retain(|service| filter.shows_service(service));
    keys.extend(declared.keys().cloned());

    let lines: String = keys.iter().map(|key| format!("{key}\n")).collect();
    output::print(&lines)?;

    let wants_former_keys =
        args.all && filter.keys.is_empty() && args.host.is_none() && !args.expired;
    if wants_former_keys {
        // Print each batch immediately: shell completion times out after a second and uses what has arrived.
        listing::for_each_batch_of_keys(session, |batch| {
            let mut lines = String::new();
            for key in batch {
                if filter.shows_key(&key) && keys.insert(key.clone()) {
                    lines += &format!("{key}\n");
                }
            }
            Ok(output::print(&lines)?)
        })?;
    }
    Ok(all_held)
}

/// Logs each version of dblock, with the hosts that were last seen using it.
fn log_versions(session: &mut Session, filter: &RowFilter) -> Result<(), Error> {
    let mut latest_by_host = BTreeMap::new();
    let mut note = |host: &str, version: Option<[u8; 3]>, at: Option<StoreTime>| {
        if let Some(version) = version {
            let latest = latest_by_host
                .entry(host.to_owned())
                .or_insert((at, version));
            *latest = (at, version).max(*latest);
        }
    };

    let recent = Query {
        keys: filter.keys.clone(),
        limit: 1000,
        ..Query::default()
    };
    for entry in session.ask_if_permitted(|store| store.history(&recent))? {
        note(
            &entry.claimant.host,
            entry.grant.owner.dblock_version(),
            entry.grant_time(),
        );
    }
    let overview = listing::read_overview_without_history(session, filter)?;
    for row in overview.rows.iter().filter(|row| filter.shows(row)) {
        note(
            &row.claimant.host,
            row.grant.owner.dblock_version(),
            row.grant_time(),
        );
    }
    for host in &Fleet::from_overview(&overview).hosts {
        note(host.name, host.version, Some(host.last_seen));
    }

    let mut hosts_by_version: BTreeMap<[u8; 3], Vec<String>> = BTreeMap::new();
    for (host, (_, version)) in latest_by_host {
        hosts_by_version.entry(version).or_default().push(host);
    }

    for (version, hosts) in hosts_by_version {
        let line = format!(
            "version {} on {}",
            format_version(version),
            hosts.join(", ")
        );
        session.console.info(&line);
    }
    Ok(())
}
