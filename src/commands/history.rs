//! `dblock history`: past leases and how they ended. Read-only.

mod reader;

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error};
use jiff::ZonedDateTime;

use self::reader::Found;
use super::listing::{self, RowFilter};
use super::session::Session;
use crate::cli::{HistoryArgs, LanesArg, Since};
use crate::exit::Exit;
use crate::lock::{Ends, Entry, Grant, Holder, Key, Owner, Query, Skips, State, Token, millis};
use crate::output::timeline::{Grouping, HistoryChart};
use crate::output::{self, HistoryRow, HistoryTable, JsonArray, Overview, SkipsRow};
use crate::system::clock::{self, Tick};
use crate::system::shell::quote;
use crate::system::signals::Interrupt;

/// Time between two looks of `--follow`.
const EVERY: Duration = Duration::from_secs(1);
/// How long after its end an entry may come into sight: a commit may be held
/// up.
const LATE: Duration = Duration::from_secs(60);
/// How many entries of a list are kept in memory. More are read twice.
const ROOM: u32 = 5000;
/// How many rows are read at most where all are needed at once.
const MANY: u32 = 1_000_000;

/// How many entries are on a page at most, unless said otherwise: some 4 MB.
const PAGE: u32 = 5000;
/// How many leases that are held are looked at.
const HELD: usize = 10_000;
/// How many keys that are busy now are described below the table.
const BUSY: usize = 5;
/// From how many entries on a picture shows more than the table.
const WORTH_DRAWING: u32 = 3;

pub(super) fn history(session: Session, args: &HistoryArgs) -> Result<Exit, Error> {
    let pictured = args.timeline.is_some() || args.html.is_some();
    // A duration counts on the store's clock.
    let (since, from) = match args.since {
        None => (None, 0),
        Some(Since::Ago(ago)) => (Some(ago), 0),
        Some(time) => (None, time.moment(&ZonedDateTime::now()).unwrap_or(i64::MAX)),
    };
    let query = Query {
        keys: args.keys.get(),
        host: args.host.clone(),
        since,
        ends: if args.failed { Ends::Failed } else { Ends::All },
        limit: args.limit.unwrap_or(match args.since {
            _ if args.html.is_some() => PAGE,
            Some(_) if pictured || args.skips => MANY,
            Some(_) => u32::MAX,
            None if pictured => 1000,
            None => 100,
        }),
    };
    let done = if args.follow {
        follow(session, args, &query, from)
    } else if pictured {
        draw(session, args, &query, from)
    } else if args.skips {
        skips(session, args, &query, from)
    } else if args.json {
        json(session, &query, from)
    } else {
        table(session, args, &query, from)
    };
    let is_unread = |error: &io::Error| error.kind() == ErrorKind::BrokenPipe;
    match done {
        Err(error) if !error.downcast_ref().is_some_and(is_unread) => Err(error),
        _ => Ok(Exit::SUCCESS),
    }
}

fn table(mut session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let mut table = HistoryTable::new(super::screen());
    let found = Found::search(&mut session, query, from, ROOM, |page| table.measure(page))?;
    found.each_page(&mut session, |session, entries| {
        let quoted = if query.keys.is_empty() { &[] } else { entries };
        Ok(output::deliver(
            &table.page(entries, &outputs(session, quoted)?),
        )?)
    })?;
    output::deliver(table.end())?;
    let ending = match args.failed {
        true => troubles(&mut session, args)?,
        false => ending(&mut session, args, found.count)?,
    };
    if !ending.is_empty() {
        output::deliver(&format!("\n{ending}"))?;
    }
    Ok(())
}

fn json(mut session: Session, query: &Query, from: i64) -> Result<(), Error> {
    let mut array = JsonArray::default();
    let found = Found::search(&mut session, query, from, ROOM, |_| ())?;
    found.each_page(&mut session, |session, entries| {
        let outputs = outputs(session, entries)?;
        let rows = entries
            .iter()
            .map(|entry| array.element(&HistoryRow::new(entry, &outputs)));
        Ok(output::deliver(&rows.collect::<Result<String, _>>()?)?)
    })?;
    Ok(output::deliver(&array.end())?)
}

/// Returns the last lines of those jobs that failed.
fn outputs(session: &mut Session, entries: &[Entry]) -> Result<HashMap<Grant, String>, Error> {
    let failed = entries.iter().filter(|entry| entry.failed());
    let grants: Vec<Grant> = failed.map(|entry| entry.grant.clone()).collect();
    session.see(|store| store.outputs(&grants))
}

fn skips(mut session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let skips = read_skips(&mut session, query, from)?;
    let text = match args.json {
        true => output::json(&skips.iter().map(SkipsRow::new).collect::<Vec<_>>())?,
        false => output::skips_table(&skips, super::screen()),
    };
    Ok(output::deliver(&text)?)
}

fn read_skips(session: &mut Session, query: &Query, from: i64) -> Result<Vec<Skips>, Error> {
    session.ask(|store| store.skips(&query.keys, reach(query, from), query.limit))
}

/// Returns how far back `--since` reaches.
fn reach(query: &Query, from: i64) -> Option<Duration> {
    query
        .since
        .or((from > 0).then(|| millis(output::now() - from)))
}

/// Returns whether a row belongs beside the history. What a finished run keeps closed
/// matters only to a reader who names the key.
fn is_shown(row: &Holder, keys: &[Key], host: Option<&String>) -> bool {
    let ended = matches!(row.state, State::Closing | State::Done);
    (!ended || !keys.is_empty()) && host.is_none_or(|host| *host == row.claimant.host)
}

/// Returns what keeps keys busy now, at most [`HELD`] rows, and the jobs that are overdue.
fn current(session: &mut Session, args: &HistoryArgs) -> Result<Overview, Error> {
    let keys = args.keys.get();
    let is_shown = |row: &Holder| is_shown(row, &keys, args.host.as_ref());
    let mut rows = Vec::new();
    let mut add = |some: Vec<Holder>| {
        let room = HELD.saturating_sub(rows.len());
        rows.extend(some.into_iter().filter(is_shown).take(room));
    };
    for key in &keys {
        add(session.rows(key)?);
    }
    if keys.is_empty() {
        session.each_page(|some| {
            add(some);
            Ok(())
        })?;
    }
    let mut schedules = session.logbooks(None)?;
    schedules.retain(|book| {
        let is_asked_for = keys.is_empty() || keys.contains(&book.schedule.key);
        is_asked_for && args.host.is_none() && book.is_overdue()
    });
    Ok(Overview {
        rows,
        schedules,
        now: output::now(),
        ..Overview::default()
    })
}

/// Returns the end of the table: why nothing may have run lately, and how to see more.
fn ending(session: &mut Session, args: &HistoryArgs, entries: u32) -> Result<String, Error> {
    let mut seen = current(session, args)?;
    seen.rows.sort_by_key(|row| Reverse(row.held));
    let named = args.keys.get();
    let mut keys: Vec<Key> = Vec::new();
    for key in named
        .iter()
        .chain(seen.rows.iter().map(|row| &row.grant.key))
    {
        if !keys.contains(key) {
            keys.push(key.clone());
        }
    }
    let mut text = String::new();
    for key in keys.iter().take(BUSY) {
        // Nobody has counted them by host.
        if args.host.is_none() {
            let skipped = session.skipped_in_a_row(key)?;
            seen.skips.insert(key.clone(), skipped);
        }
        if let Some(state) = output::at_present(key, &seen) {
            text += &format!("{key}: {state}\n");
        }
    }
    if keys.len() > BUSY {
        text += &format!("and {} more: see 'dblock status'\n", keys.len() - BUSY);
    }
    if let ([key], Some(_)) = (&named[..], super::screen())
        && entries >= WORTH_DRAWING
    {
        let key = quote(key.as_str());
        text += &format!("'dblock history {key} --timeline' draws this\n");
    }
    Ok(text)
}

/// Returns the end of the table of failures: the keys that need a look, among those that
/// are named, busy or scheduled.
fn troubles(session: &mut Session, args: &HistoryArgs) -> Result<String, Error> {
    let mut wanted = RowFilter::of_keys(args.keys.get());
    wanted.skips_former_keys = true;
    let mut seen = listing::survey(session, &wanted)?;
    if let Some(host) = &args.host {
        let rows = seen.rows.iter().filter(|row| row.claimant.host == *host);
        let own: HashSet<&Key> = rows.map(|row| &row.grant.key).collect();
        seen.diagnoses.retain(|key, _| own.contains(key));
    }
    let mut text = String::new();
    for (key, diagnosis) in seen.diagnoses.iter().take(BUSY) {
        let key = output::plain(key.as_str());
        text += &format!("{key}: {diagnosis}\n  do now    {}\n", diagnosis.step);
    }
    if seen.diagnoses.len() > BUSY {
        text += &format!(
            "and {} more: see 'dblock status'\n",
            seen.diagnoses.len() - BUSY
        );
    }
    Ok(text)
}

/// Draws what ran when.
fn draw(mut session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let entries = Found::search(&mut session, query, from, u32::MAX, |_| ())?.entries;
    let skips = if args.host.is_some() {
        // Nobody has counted them by host.
        Vec::new()
    } else {
        read_skips(&mut session, query, from)?
    };
    let mut seen = listing::survey(&mut session, &RowFilter::of_keys(query.keys.clone()))?;
    let mut rows = seen.rows.clone();
    rows.retain(|row| is_shown(row, &query.keys, query.host.as_ref()));
    rows.truncate(HELD);
    if query.host.is_some() {
        let ended = entries.iter().map(|entry| &entry.grant.key);
        let own: HashSet<&Key> = ended.chain(rows.iter().map(|row| &row.grant.key)).collect();
        seen.diagnoses.retain(|key, _| own.contains(key));
    }
    let grouping = match args.timeline {
        Some(LanesArg::Host) => Grouping::Host,
        Some(LanesArg::Key) | None => Grouping::Key,
    };
    // Where something is left out, the picture begins behind it.
    let whole = (entries.len() as u64) < query.limit.into();
    let since = reach(query, from).filter(|_| whole);
    let now = output::now();
    let timeline = HistoryChart::new(&entries, &rows, &skips, grouping, now, since);
    let outputs = session.see(|store| store.outputs(&output::quoted(&timeline)))?;
    match &args.html {
        None => output::print(&output::chart(&timeline, &seen, &outputs, super::screen()))?,
        Some(path) => super::replace(path, &output::page(&timeline, &skips, &seen, &outputs))?,
    }
    if !whole && args.limit.is_none() {
        session.console.say(&format_args!(
            "only the last {} leases are shown; --limit shows more",
            query.limit
        ));
    }
    Ok(())
}

/// Prints one line for each entry, and goes on with those that come.
fn follow(session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let console = session.console;
    let mut session = session.without_retries()?;
    // What has ended since a look, or may not have been in sight then.
    let since = |look: Tick| Query {
        since: Some(clock::now() - look + LATE),
        limit: MANY,
        ..query.clone()
    };
    let mut looked = clock::now();
    // What has ended already and is not among the first was not asked for.
    let recent = session.store()?.history(&since(looked))?;
    let mut seen: HashSet<(Token, Owner)> = recent.iter().map(id).collect();
    let print = |session: &mut Session, entries: &[Entry]| -> Result<(), Error> {
        let quoted = if args.json { entries } else { &[] };
        // A database that has just gone away must not end the watch.
        let outputs = outputs(session, quoted).unwrap_or_default();
        for entry in entries {
            output::deliver(&match args.json {
                true => output::json_line(&HistoryRow::new(entry, &outputs))?,
                false => output::history_line(entry),
            })?;
        }
        Ok(())
    };
    let found = Found::search(&mut session, query, from, ROOM, |page| {
        // The latest come first, and only those can be found again.
        if seen.len() < recent.len() + ROOM as usize {
            seen.extend(page.iter().map(id));
        }
    })?;
    found.each_page(&mut session, print)?;
    let mut failing = false;
    while !interrupt.wait(EVERY) {
        // Whoever watches wants to see the database come back.
        let look = clock::now();
        let entries = match session.store()?.history(&since(looked)) {
            Ok(recent) => {
                looked = look;
                failing = false;
                let ids: HashSet<_> = recent.iter().map(id).collect();
                let new = recent
                    .into_iter()
                    .filter(|entry| !seen.contains(&id(entry)));
                let new: Vec<Entry> = new.collect();
                seen = ids;
                new
            }
            Err(error) => {
                if !failing {
                    console.say(&error);
                }
                failing = true;
                Vec::new()
            }
        };
        print(&mut session, &entries)?;
    }
    Ok(())
}

fn id(entry: &Entry) -> (Token, Owner) {
    (entry.grant.token, entry.grant.owner.clone())
}
