//! `dblock history`: past leases and how they ended. Read-only.

mod reader;

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error};
use jiff::ZonedDateTime;

use self::reader::Matches;
use super::destination::{replace, screen};
use super::listing::{self, RowFilter};
use super::session::Session;
use crate::cli::{HistoryArgs, LanesArg, Since};
use crate::exit::Exit;
use crate::health::diagnosis::on_key;
use crate::lock::{Ends, Entry, Grant, Holder, Key, Query, Skips, State, millis};
use crate::output::{self, JsonArray};
use crate::system::clock::{self, Tick};
use crate::system::signals::Interrupt;
use crate::views::history::{self as view, HistoryChart, HistoryTable};
use crate::views::{Details, HistoryRow, Overview, SkipsRow};

const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);
/// How late an entry may become visible, because a commit can be delayed.
const LATE: Duration = Duration::from_secs(60);
/// Longer lists are read twice instead of being kept in memory.
const ROOM: u32 = 5000;
/// The limit for queries whose rows are all needed at once.
const MANY: u32 = 1_000_000;
/// The default limit for `--html`, which makes a page of about 4 MB.
const PAGE: u32 = 5000;
const CURRENT_ROWS_MAX: usize = 10_000;
const FOOTER_KEYS_MAX: usize = 5;
/// With this many entries, the table suggests `--timeline`.
const WORTH_DRAWING: u32 = 3;

pub(super) fn history(session: Session, args: &HistoryArgs) -> Result<Exit, Error> {
    let pictured = args.timeline.is_some() || args.html.is_some();
    // A duration is measured by the store's clock.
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
    let mut table = HistoryTable::new(screen());
    let found = Matches::search(&mut session, query, from, ROOM, |page| table.measure(page))?;
    found.each_page(&mut session, |session, entries| {
        let quoted = if query.keys.is_empty() { &[] } else { entries };
        let page = table.page(entries, &outputs(session, quoted)?);
        Ok(output::deliver(&page)?)
    })?;
    output::deliver(table.end())?;
    let (mut footer, keys) = if args.failed {
        troubled_keys(&mut session, query)?
    } else {
        busy_keys(&mut session, query)?
    };
    if keys > FOOTER_KEYS_MAX {
        footer += &format!("and {} more: see 'dblock status'\n", keys - FOOTER_KEYS_MAX);
    }
    if found.count == 0 {
        footer += &unknown_keys(&mut session, query);
    }
    let suggests_chart = !args.failed && found.count >= WORTH_DRAWING && screen().is_some();
    if suggests_chart && let [key] = &query.keys[..] {
        let command = on_key("history", key);
        footer += &format!("'{command} --timeline' shows this as a chart\n");
    }
    if !footer.is_empty() {
        output::deliver(format!("\n{footer}"))?;
    }
    Ok(())
}

/// Returns a line for each named key that is unknown, and is near to one that is known.
fn unknown_keys(session: &mut Session, query: &Query) -> String {
    let line = |key: &Key| {
        let near = listing::near_key(session, key)?;
        Some(output::plain(&format!("{key}: never seen; did you mean {near}?")) + "\n")
    };
    query
        .keys
        .iter()
        .take(FOOTER_KEYS_MAX)
        .filter_map(line)
        .collect()
}

fn json(mut session: Session, query: &Query, from: i64) -> Result<(), Error> {
    let mut array = JsonArray::default();
    let found = Matches::search(&mut session, query, from, ROOM, |_| ())?;
    found.each_page(&mut session, |session, entries| {
        let details = details(session, entries)?;
        let rows = entries
            .iter()
            .map(|entry| array.element(&HistoryRow::new(entry, &details)));
        Ok(output::deliver(&rows.collect::<Result<String, _>>()?)?)
    })?;
    Ok(output::deliver(array.end())?)
}

/// Returns the last lines of the failed jobs.
fn outputs(session: &mut Session, entries: &[Entry]) -> Result<HashMap<Grant, String>, Error> {
    let failed = entries.iter().filter(|entry| entry.failed());
    let grants: Vec<Grant> = failed.map(|entry| entry.grant.clone()).collect();
    session.optional(|store| store.outputs(&grants))
}

fn details(session: &mut Session, entries: &[Entry]) -> Result<Details, Error> {
    let grants = Vec::from_iter(entries.iter().map(|entry| entry.grant.clone()));
    Ok(Details {
        outputs: outputs(session, entries)?,
        contexts: session.optional(|store| store.contexts(&grants))?,
    })
}

fn skips(mut session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let skips = read_skips(&mut session, query, from)?;
    let text = if args.json {
        output::json(&skips.iter().map(SkipsRow::new).collect::<Vec<_>>())?
    } else {
        view::skips_table(&skips, screen())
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

/// Returns whether a row is shown with the history. A row that a finished run has left behind
/// matters only if the user names its key.
fn is_shown(row: &Holder, Query { keys, host, .. }: &Query) -> bool {
    let ended = matches!(row.state, State::Closing | State::Done);
    (!ended || !keys.is_empty()) && host.iter().all(|host| *host == row.claimant.host)
}

/// Explains why nothing may have run lately. Returns lines for the first few keys, and the
/// number of keys.
fn busy_keys(session: &mut Session, query: &Query) -> Result<(String, usize), Error> {
    let mut seen = Overview::default();
    listing::each_row(session, &RowFilter::of_keys(query.keys.clone()), |row| {
        if is_shown(&row, query) && seen.rows.len() < CURRENT_ROWS_MAX {
            seen.rows.push(row);
        }
    })?;
    seen.rows.sort_by_key(|row| Reverse(row.held));
    let busy = seen.rows.iter().map(|row| &row.grant.key);
    let mut keys: Vec<&Key> = query.keys.iter().chain(busy).collect();
    let mut unique = HashSet::new();
    keys.retain(|key| unique.insert(*key));
    let count = keys.len();
    let listed = Vec::from_iter(keys.into_iter().take(FOOTER_KEYS_MAX).cloned());
    // Skips and schedules are not kept by host.
    if query.host.is_none() {
        seen.schedules = session.schedules(None)?;
        listing::read_runs(session, &listed, &mut seen)?;
    }
    seen.now = output::now();
    let line = |key| Some(format!("{key}: {}\n", view::current_state(key, &seen)?));
    Ok((listed.iter().filter_map(line).collect(), count))
}

/// Like [`busy_keys`], for the diagnoses of the keys that are named, busy or scheduled.
fn troubled_keys(session: &mut Session, query: &Query) -> Result<(String, usize), Error> {
    let mut filter = RowFilter::of_keys(query.keys.clone());
    filter.skips_former_keys = true;
    let mut seen = listing::survey(session, &filter)?;
    if let Some(host) = &query.host {
        let rows = seen.rows.iter().filter(|row| row.claimant.host == *host);
        let own: HashSet<&Key> = rows.map(|row| &row.grant.key).collect();
        seen.diagnoses.retain(|key, _| own.contains(key));
    }
    let lines = seen.diagnoses.iter().map(|(key, diagnosis)| {
        let key = output::plain(key.as_str());
        format!("{key}: {diagnosis}\n  do now    {}\n", diagnosis.step)
    });
    Ok((lines.take(FOOTER_KEYS_MAX).collect(), seen.diagnoses.len()))
}

/// Prints the timeline, or writes the HTML page.
fn draw(mut session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let entries = Matches::search(&mut session, query, from, u32::MAX, |_| ())?.entries;
    let skips = if args.host.is_some() {
        // Skips are not counted by host.
        Vec::new()
    } else {
        read_skips(&mut session, query, from)?
    };
    let mut seen = listing::survey(&mut session, &RowFilter::of_keys(query.keys.clone()))?;
    let mut rows = seen.rows.clone();
    rows.retain(|row| is_shown(row, query));
    rows.truncate(CURRENT_ROWS_MAX);
    if query.host.is_some() {
        let ended = entries.iter().map(|entry| &entry.grant.key);
        let own: HashSet<&Key> = ended.chain(rows.iter().map(|row| &row.grant.key)).collect();
        seen.diagnoses.retain(|key, _| own.contains(key));
    }
    let grouping = args.timeline.unwrap_or(LanesArg::Key);
    // If the limit has cut off older entries, the chart starts after them.
    let whole = (entries.len() as u64) < query.limit.into();
    let since = reach(query, from).filter(|_| whole);
    let now = output::now();
    let mut timeline = HistoryChart::new(&entries, &rows, &skips, grouping, now, since);
    // A due time belongs to no host.
    if grouping == LanesArg::Key && query.host.is_none() {
        timeline.add_troubles(&seen);
    }
    let outputs = session.optional(|store| store.outputs(&view::quoted(&timeline)))?;
    match &args.html {
        None => output::print(&view::chart(&timeline, &seen, &outputs, screen()))?,
        Some(path) => replace(path, &view::page(&timeline, &skips, &seen, &outputs))?,
    }
    if !whole && args.limit.is_none() {
        session.console.warn(&format_args!(
            "only the last {} leases are shown; --limit shows more",
            query.limit
        ));
    }
    Ok(())
}

/// Prints one line for each entry, then polls for new ones.
fn follow(session: Session, args: &HistoryArgs, query: &Query, from: i64) -> Result<(), Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let mut session = session.without_retries()?;
    // Entries that have ended since a poll, or may not have been visible to it.
    let since = |poll: Tick| Query {
        since: Some(clock::now() - poll + LATE),
        limit: MANY,
        ..query.clone()
    };
    let mut polled = clock::now();
    let id = |entry: &Entry| entry.grant.clone();
    // Recent entries that the first query excludes must not show up as new.
    let recent = session.store()?.history(&since(polled))?;
    let mut seen: HashSet<Grant> = recent.iter().map(id).collect();
    let print = |session: &mut Session, entries: &[Entry]| -> Result<(), Error> {
        let quoted = if args.json { entries } else { &[] };
        // A database that has just gone away must not end the watch.
        let details = details(session, quoted).unwrap_or_default();
        for entry in entries {
            output::deliver(&if args.json {
                output::json_line(&HistoryRow::new(entry, &details))?
            } else {
                view::history_line(entry)
            })?;
        }
        Ok(())
    };
    let found = Matches::search(&mut session, query, from, ROOM, |page| {
        // The latest come first, and only those can be found again.
        if seen.len() < recent.len() + ROOM as usize {
            seen.extend(page.iter().map(id));
        }
    })?;
    found.each_page(&mut session, print)?;
    let mut failing = false;
    while !interrupt.wait(FOLLOW_INTERVAL) {
        let poll = clock::now();
        match session.store()?.history(&since(polled)) {
            Ok(mut entries) => {
                (polled, failing) = (poll, false);
                let printed = std::mem::replace(&mut seen, entries.iter().map(id).collect());
                entries.retain(|entry| !printed.contains(&entry.grant));
                print(&mut session, &entries)?;
            }
            // Keep polling: the user wants to see the database come back.
            Err(_) if failing => {}
            Err(error) => {
                session.console.warn(&error);
                failing = true;
            }
        }
    }
    Ok(())
}
