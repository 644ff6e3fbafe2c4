//! `dblock status`: locks and their holders. Read-only.

use std::collections::BTreeSet;

use anyhow::Error;

use super::listing::{self, RowFilter, read, schedules, waiters};
use super::session::Session;
use super::{versions, watch};
use crate::cli::StatusArgs;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Ends, Key, Query, State, foremost};
use crate::output::alarm::{Level, Obstacle, Success, Verdict};
use crate::output::{self, ScheduleRow, StatusRow};

pub(super) fn status(mut session: Session, args: &StatusArgs) -> Result<Exit, Error> {
    let wanted = RowFilter::of(args);
    if args.check {
        return check(session, args, &wanted);
    }
    if args.watch {
        return watch::watch(session, &wanted);
    }
    let all_held = if args.only_keys {
        print_keys(&mut session, &wanted)?
    } else if args.json {
        print_json(&mut session, &wanted)?
    } else {
        let (text, all_held) = listing::text(&mut session, &wanted)?;
        output::print(&text)?;
        all_held
    };
    if session.console.verbose {
        versions::log(&mut session, &wanted)?;
    }
    Ok(if all_held {
        Exit::SUCCESS
    } else {
        Status::NotHeld.into()
    })
}

/// Prints the array as it comes, so that it may be of any length.
fn print_json(session: &mut Session, wanted: &RowFilter) -> Result<bool, Error> {
    let waiters = waiters(session, wanted)?;
    let none = Vec::new();
    let mut array = output::JsonArray::default();
    let all_held = read(session, wanted, |rows| {
        let mut text = String::new();
        for row in &rows {
            let waiters = waiters.get(&row.grant.key).unwrap_or(&none);
            text += &array.element(&StatusRow::new(row, waiters))?;
        }
        Ok(output::print(&text)?)
    })?;
    let now = output::now();
    for book in schedules(session, wanted)? {
        output::print(&array.element(&ScheduleRow::new(&book, now))?)?;
    }
    output::print(&array.end())?;
    Ok(all_held)
}

/// Prints the keys, also those that only have a schedule.
fn print_keys(session: &mut Session, wanted: &RowFilter) -> Result<bool, Error> {
    let mut keys = BTreeSet::new();
    let all_held = read(session, wanted, |rows| {
        keys.extend(rows.into_iter().map(|row| row.grant.key));
        Ok(())
    })?;
    let schedules = schedules(session, wanted)?;
    keys.extend(schedules.into_iter().map(|book| book.schedule.key));
    let lines = keys.iter().map(|key| format!("{key}\n"));
    output::print(&lines.collect::<String>())?;
    Ok(all_held)
}

/// Prints the line of a monitoring plug-in. Whatever goes wrong is unknown to
/// it, and said where it looks.
fn check(session: Session, args: &StatusArgs, wanted: &RowFilter) -> Result<Exit, Error> {
    let verdict =
        judge(session, args, wanted).unwrap_or_else(|error| Verdict::unknown(format!("{error:#}")));
    if args.store.quiet && verdict.level() == Level::Ok {
        return Ok(Exit::SUCCESS);
    }
    // What follows a bar is performance data to a monitoring system.
    let line = output::plain(&verdict.to_string()).replace('|', "\u{a6}");
    output::print(&format!("{line}{}\n", verdict.performance()))?;
    Ok(Exit::after_alarm(verdict.level()))
}

/// Returns what keeps the job of a key from running, if anything does.
fn why(session: &mut Session, key: &Key) -> Result<Option<Obstacle>, Error> {
    let mut rows = session.rows(key)?;
    rows.retain(|row| row.state != State::Done);
    let Some(row) = foremost(&rows).cloned() else {
        return Ok(None);
    };
    let skipped = session.skipped_in_a_row(key)?;
    Ok(Some(Obstacle { row, skipped }))
}

fn judge(mut session: Session, args: &StatusArgs, wanted: &RowFilter) -> Result<Verdict, Error> {
    let mut verdict = Verdict::default();
    let seen = listing::survey(&mut session, wanted)?;
    verdict.add_rows(&seen, args.max_held);
    // A check that runs as a scheduled job fails with each alarm, and would then keep
    // reporting itself.
    let own = config::surrounding_lease()
        .ok()
        .map(|(key, _)| key)
        .filter(|_| wanted.keys.is_empty());
    for (key, diagnosis) in seen.troubles() {
        // With a limit of its own, the key is judged below.
        if Some(key) == own.as_ref() || args.max_age.is_some() {
            continue;
        }
        match seen.book_of(key).filter(|book| book.is_overdue()) {
            Some(book) => verdict.add_overdue(book, diagnosis),
            None => verdict.mention(key, diagnosis),
        }
    }
    if let Some(max_age) = args.max_age {
        for key in &wanted.keys {
            let mut last = |since| {
                let query = Query {
                    since,
                    ..Query::last(key, Ends::Succeeded)
                };
                session.ask(|store| store.history(&query))
            };
            let mut found = last(Some(max_age))?;
            let recent = !found.is_empty();
            if !recent {
                found = last(None)?;
            }
            let success = found.first().map(|entry| Success {
                recent,
                ended_at: entry.ended_at,
            });
            let why = match recent {
                true => None,
                false => why(&mut session, key)?,
            };
            verdict.add_success(key, success, max_age, why, seen.diagnoses.get(key));
        }
    }
    if let Some(most) = args.max_skips {
        for key in &wanted.keys {
            let in_a_row = session.skipped_in_a_row(key)?;
            verdict.add_skips(key, in_a_row, most);
        }
    }
    Ok(verdict)
}
