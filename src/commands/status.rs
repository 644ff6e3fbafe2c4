//! `dblock status`: locks and their holders. Read-only.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Error;

use super::listing::{self, RowFilter, each_page, each_row, schedules, waiters};
use super::session::Session;
use super::watch::watch;
use crate::cli::StatusArgs;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Claimant, Ends, Grant, Key, Query, State, foremost};
use crate::output::{self, sentences};
use crate::views::StatusRow;
use crate::views::check::{LastSuccess, Level, Verdict};
use crate::views::status::{Diagnosed, ScheduleRow};

pub(super) fn status(mut session: Session, args: &StatusArgs) -> Result<Exit, Error> {
    let filter = RowFilter::of(args);
    if args.check {
        return check(session, args, &filter);
    }
    if args.watch {
        return watch(session, &filter);
    }
    let all_held = if args.only_keys {
        print_keys(&mut session, &filter)?
    } else if args.json {
        print_json(&mut session, &filter)?
    } else {
        let (text, all_held) = listing::text(&mut session, &filter)?;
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

/// Streams the array, so that it may be of any length.
fn print_json(session: &mut Session, filter: &RowFilter) -> Result<bool, Error> {
    let mut listed = filter.clone();
    listed.skips_former_keys = true;
    let diagnoses = listing::survey(session, &listed)?.diagnoses;
    let waiters = waiters(session, filter)?;
    let mut array = output::JsonArray::default();
    let all_held = each_page(session, filter, |rows| {
        let mut text = String::new();
        for row in &rows {
            let waiters = waiters.get(&row.grant.key).map_or(&[][..], Vec::as_slice);
            let found = diagnoses.get(&row.grant.key);
            text += &array.element(&Diagnosed::new(StatusRow::new(row, waiters), found))?;
        }
        Ok(output::print(&text)?)
    })?;
    let now = output::now();
    for schedule in schedules(session, filter)? {
        let found = diagnoses.get(schedule.key());
        let row = Diagnosed::new(ScheduleRow::new(&schedule, now), found);
        output::print(&array.element(&row)?)?;
    }
    output::print(&array.end())?;
    Ok(all_held)
}

/// Prints the keys, including those that only have a schedule.
fn print_keys(session: &mut Session, filter: &RowFilter) -> Result<bool, Error> {
    let mut keys = BTreeSet::new();
    let all_held = each_row(session, filter, |row| keys.extend([row.grant.key]))?;
    let schedules = schedules(session, filter)?;
    keys.extend(schedules.iter().map(|schedule| schedule.key()).cloned());
    let lines = keys.iter().map(|key| format!("{key}\n"));
    output::print(&lines.collect::<String>())?;
    Ok(all_held)
}

/// Logs each version of dblock, with the hosts that used it for their latest lease.
fn log_versions(session: &mut Session, filter: &RowFilter) -> Result<(), Error> {
    let mut latest = BTreeMap::new();
    let mut note = |who: Claimant, grant: Grant, acquired_at: Option<i64>| {
        if let Some(version) = grant.owner.dblock_version() {
            let known = latest.entry(who.host).or_insert((acquired_at, version));
            *known = (acquired_at, version).max(*known);
        }
    };
    let recent = Query {
        keys: filter.keys.clone(),
        limit: 1000,
        ..Query::default()
    };
    for entry in session.optional(|store| store.history(&recent))? {
        note(entry.claimant, entry.grant, entry.acquired_at);
    }
    each_row(session, filter, |row| {
        note(row.claimant, row.grant, row.acquired_at)
    })?;
    let mut hosts: BTreeMap<[u8; 3], Vec<String>> = BTreeMap::new();
    for (host, (_, version)) in latest {
        hosts.entry(version).or_default().push(host);
    }
    for ([major, minor, patch], hosts) in hosts {
        let line = format!("version {major}.{minor}.{patch} on {}", hosts.join(", "));
        session.console.info(&line);
    }
    Ok(())
}

/// Acts as a monitoring plug-in. Errors become UNKNOWN on standard output, because that is
/// all a monitoring system reads.
fn check(session: Session, args: &StatusArgs, filter: &RowFilter) -> Result<Exit, Error> {
    let verdict =
        judge(session, args, filter).unwrap_or_else(|error| Verdict::unknown(format!("{error:#}")));
    if args.store.quiet && verdict.level() == Level::Ok {
        return Ok(Exit::SUCCESS);
    }
    // Monitoring systems parse the text after `|` as performance data.
    let line = output::plain(&verdict.to_string()).replace('|', "\u{a6}");
    output::print(&format!("{line}{}\n", verdict.performance()))?;
    Ok(Exit::after_alarm(verdict.level()))
}

fn judge(mut session: Session, args: &StatusArgs, filter: &RowFilter) -> Result<Verdict, Error> {
    let mut verdict = Verdict::default();
    let seen = listing::survey(&mut session, filter)?;
    verdict.add_rows(&seen, args.max_held);
    if let Some(max_age) = args.max_age {
        for key in &filter.keys {
            let last = last_success(&mut session, key, max_age)?;
            let obstacle = match last {
                LastSuccess::Recent(_) => None,
                _ => obstacle(&mut session, key)?,
            };
            verdict.add_success(key, last, obstacle, seen.diagnoses.get(key));
        }
    } else {
        // A check that runs as a scheduled job fails with each alarm, and would then keep
        // reporting itself.
        let own = config::surrounding_lease().ok().map(|(key, _)| key);
        verdict.add_troubles(&seen, own.as_ref().filter(|_| filter.keys.is_empty()));
    }
    if let Some(limit) = args.max_skips {
        for key in &filter.keys {
            verdict.add_skips(key, session.skipped_in_a_row(key)?, limit);
        }
    }
    Ok(verdict)
}

fn last_success(session: &mut Session, key: &Key, max_age: Duration) -> Result<LastSuccess, Error> {
    let mut query = Query::last(key, Ends::Succeeded);
    query.since = Some(max_age);
    if let Some(run) = session.ask(|store| store.history(&query))?.first() {
        return Ok(LastSuccess::Recent(run.ended_at));
    }
    query.since = None;
    Ok(match session.ask(|store| store.history(&query))?.first() {
        Some(run) => LastSuccess::OlderThan(max_age, run.ended_at),
        None => LastSuccess::Never,
    })
}

/// Describes what keeps a job from running, if anything does.
fn obstacle(session: &mut Session, key: &Key) -> Result<Option<String>, Error> {
    let mut rows = session.rows(key)?;
    rows.retain(|row| row.state != State::Done);
    let Some(text) = foremost(&rows).map(sentences::obstacle) else {
        return Ok(None);
    };
    Ok(Some(match session.skipped_in_a_row(key)? {
        0 => text,
        skipped => format!("{text}, {skipped} skipped"),
    }))
}
