//! `dblock history`: past leases and how they ended. Read-only.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::io::ErrorKind;
use std::time::Duration;

use anyhow::{Context, Error};

use super::session::Session;
use crate::cli::{HistoryArgs, LanesArg};
use crate::exit::Exit;
use crate::lock::{Ends, Entry, Holder, Key, Owner, Query, Skips, State, Token};
use crate::output::timeline::{Grouping, HistoryChart};
use crate::output::{self, HistoryRow, Overview, SkipsRow};
use crate::system::clock::{self, Tick};
use crate::system::shell::quote;
use crate::system::signals::Interrupt;

/// Time between two looks of `--follow`.
const EVERY: Duration = Duration::from_secs(1);
/// How long after its end an entry may come into sight: a commit may be held
/// up.
const LATE: Duration = Duration::from_secs(60);
/// How many entries are read at most.
const MANY: u32 = 1_000_000;

/// How many entries are on a page at most, unless said otherwise: some 4 MB.
const PAGE: u32 = 5000;
/// How many leases that are held are in a picture at most.
const HELD: usize = 10_000;
/// How many keys that are busy now are described below the table.
const BUSY: usize = 5;
/// From how many entries on a picture shows more than the table.
const WORTH_DRAWING: usize = 3;

pub(super) fn history(mut session: Session, args: &HistoryArgs) -> Result<Exit, Error> {
    let pictured = args.timeline.is_some() || args.html.is_some();
    let query = Query {
        keys: args.keys.get(),
        host: args.host.clone(),
        since: args.since,
        ends: if args.failed { Ends::Failed } else { Ends::All },
        limit: args.limit.unwrap_or(match args.since {
            _ if args.html.is_some() => PAGE,
            Some(_) => MANY,
            None if pictured => 1000,
            None => 100,
        }),
    };
    if args.follow {
        return follow(session, args, query);
    }
    if pictured {
        return draw(session, args, &query);
    }
    let text = if args.skips {
        let skips = read_skips(&mut session, &query)?;
        if args.json {
            let rows = skips.iter().map(SkipsRow::new);
            output::json(&rows.collect::<Vec<_>>())?
        } else {
            output::skips_table(&skips, super::screen())
        }
    } else {
        let entries = session.ask(|store| store.history(&query))?;
        if args.json {
            let rows = entries.iter().map(HistoryRow::new);
            output::json(&rows.collect::<Vec<_>>())?
        } else {
            let table = output::history_table(&entries, super::screen());
            table + &ending(&mut session, args, entries.len())?
        }
    };
    output::print(&text)?;
    Ok(Exit::SUCCESS)
}

fn read_skips(session: &mut Session, query: &Query) -> Result<Vec<Skips>, Error> {
    session.ask(|store| store.skips(&query.keys, query.since, query.limit))
}

/// Returns what keeps keys busy now, at most [`HELD`] rows, and the jobs that are overdue.
/// What a finished run keeps closed matters only to a reader who names the key.
fn current(session: &mut Session, args: &HistoryArgs) -> Result<Overview, Error> {
    let keys = args.keys.get();
    let is_shown = |row: &Holder| {
        let ended = matches!(row.state, State::Closing | State::Done);
        let host = args.host.as_ref();
        (!ended || !keys.is_empty()) && host.is_none_or(|host| *host == row.claimant.host)
    };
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
fn ending(session: &mut Session, args: &HistoryArgs, entries: usize) -> Result<String, Error> {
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
    if !text.is_empty() {
        text.insert(0, '\n');
    }
    Ok(text)
}

/// Draws what ran when.
fn draw(mut session: Session, args: &HistoryArgs, query: &Query) -> Result<Exit, Error> {
    let entries = session.ask(|store| store.history(query))?;
    let skips = if args.host.is_some() {
        // Nobody has counted them by host.
        Vec::new()
    } else {
        read_skips(&mut session, query)?
    };
    let seen = current(&mut session, args)?;
    let rows = seen.rows.clone();
    let grouping = match args.timeline {
        Some(LanesArg::Host) => Grouping::Host,
        Some(LanesArg::Key) | None => Grouping::Key,
    };
    // Where something is left out, the picture begins behind it.
    let whole = (entries.len() as u64) < query.limit.into();
    let since = query.since.filter(|_| whole);
    let now = output::now();
    let timeline = HistoryChart::new(&entries, &rows, &skips, grouping, now, since);
    match &args.html {
        None => output::print(&output::chart(&timeline, super::screen()))?,
        Some(path) => super::replace(path, &output::page(&timeline, &skips, seen))?,
    }
    if !whole && args.limit.is_none() {
        session.console.say(&format_args!(
            "only the last {} leases are shown; --limit shows more",
            query.limit
        ));
    }
    Ok(Exit::SUCCESS)
}

/// Prints one line for each entry, and goes on with those that come.
fn follow(mut session: Session, args: &HistoryArgs, query: Query) -> Result<Exit, Error> {
    let interrupt = Interrupt::install().context("cannot install a signal handler")?;
    let console = session.console;
    let store = session.store()?;
    // What has ended since a look, or may not have been in sight then.
    let since = |look: Tick| Query {
        since: Some(clock::now() - look + LATE),
        limit: MANY,
        ..query.clone()
    };
    let mut looked = clock::now();
    // What has ended already and is not among the first was not asked for.
    let recent = store.history(&since(looked))?;
    let mut seen: HashSet<(Token, Owner)> = recent.iter().map(id).collect();
    let mut entries = store.history(&query)?;
    seen.extend(entries.iter().map(id));
    let mut failing = false;
    loop {
        for entry in &entries {
            let line = if args.json {
                output::json_line(&HistoryRow::new(entry))?
            } else {
                output::history_line(entry)
            };
            match output::deliver(&line) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(Exit::SUCCESS),
                Err(error) => return Err(error.into()),
            }
        }
        if interrupt.wait(EVERY) {
            return Ok(Exit::SUCCESS);
        }
        // Whoever watches wants to see the database come back.
        let look = clock::now();
        entries = match store.history(&since(looked)) {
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
    }
}

fn id(entry: &Entry) -> (Token, Owner) {
    (entry.grant.token, entry.grant.owner.clone())
}
