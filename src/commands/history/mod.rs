//! `dblock history`: past leases and how they ended. Read-only.

mod follow;
mod footer;
mod reader;
mod summary;

use std::collections::{HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::Error;

use self::footer::{CURRENT_ROWS_MAX, footer, is_shown};
use self::reader::{Matches, Scope, Search};
use super::listing::{self, RowFilter};
use super::local::destination::{replace_atomically, stdout_screen};
use super::session::Session;
use crate::cli::{HistoryArgs, LanesArg, Since};
use crate::exit::Exit;
use crate::lock::{Ends, Entry, Grant, Key, Query, Skips};
use crate::output::{self, JsonArray, ProgressLine};
use crate::store::RunContext;
use crate::system::clock;
use crate::system::moment::HostTime;
use crate::views::history::{self as view, HistoryChart, HistoryTable};
use crate::views::{Details, HistoryRow, SkipsRow};

/// Longer lists are read twice instead of being kept in memory.
const MAX_ENTRIES_IN_MEMORY: u32 = 5000;
/// The limit for queries whose rows are all needed at once.
const BULK_LIMIT: u32 = 1_000_000;
/// The default limit for `--html`, which makes a page of about 4 MB.
const HTML_LIMIT: u32 = 5000;

pub(super) fn history(session: Session, args: &HistoryArgs) -> Result<Exit, Error> {
    // A duration is measured by the store's clock.
    let (since, from) = match args.since {
        None => (None, HostTime::EPOCH),
        Some(Since::Ago(ago)) => (Some(ago), HostTime::EPOCH),
        Some(time) => {
            let from = time.to_unix_millis(&clock::local_time());
            (None, from.map_or(HostTime::MAX, HostTime::from_unix_millis))
        }
    };
    let query = Query {
        keys: args.keys.get(),
        host: args.host.clone(),
        since,
        ends: if args.failed { Ends::Failed } else { Ends::All },
        limit: args.limit.unwrap_or(default_limit(args)),
    };
    let scope = scope(args);
    let search = Search { query, scope, from };

    let result = if args.follow {
        follow::follow(session, args, &search)
    } else if args.summary {
        summary::print_summary(session, &search.query, lookback(&search), args.json)
    } else if wants_chart(args) {
        draw_chart(session, args, &search)
    } else if args.skips {
        print_skips(session, args, &search)
    } else if args.json {
        print_json(session, &search)
    } else {
        print_table(session, args, &search)
    };

    match result {
        Ok(()) => Ok(Exit::SUCCESS),
        // A reader that has gone away, as with `| head`, is not an error.
        Err(error) if is_broken_pipe(&error) => Ok(Exit::SUCCESS),
        Err(error) => Err(error),
    }
}

fn is_broken_pipe(error: &Error) -> bool {
    error
        .downcast_ref::<io::Error>()
        .is_some_and(|error| error.kind() == ErrorKind::BrokenPipe)
}

fn wants_chart(args: &HistoryArgs) -> bool {
    args.timeline.is_some() || args.html.is_some()
}

fn scope(args: &HistoryArgs) -> Scope {
    if args.json {
        Scope::Leases
    } else {
        Scope::LeasesAndCommands
    }
}

/// Returns how many entries to show without `--limit`.
fn default_limit(args: &HistoryArgs) -> u32 {
    if args.html.is_some() {
        return HTML_LIMIT;
    }
    match args.since {
        Some(_) if wants_chart(args) || args.skips => BULK_LIMIT,
        Some(_) => u32::MAX,
        None if wants_chart(args) => 1000,
        None => 100,
    }
}

fn print_table(mut session: Session, args: &HistoryArgs, search: &Search) -> Result<(), Error> {
    let query = &search.query;
    let mut table = HistoryTable::new(stdout_screen());
    let matches = Matches::find(&mut session, search, MAX_ENTRIES_IN_MEMORY, |page| {
        table.widen_columns(page);
    })?;

    matches.for_each_page(&mut session, |session, entries| {
        let quoted = if query.keys.is_empty() { &[] } else { entries };
        let details = Details {
            outputs: read_failure_outputs(session, quoted)?,
            contexts: read_contexts(session, entries)?,
        };
        Ok(output::print_or_fail(table.render_page(entries, &details))?)
    })?;

    let footer = footer(&mut session, args, query, matches.count)?;
    // A run that lost its connection to the store cannot record its end, so only the footer shows
    // it.
    if matches.count == 0 && args.failed && footer.has_keys {
        return Ok(output::print_or_fail(&footer.text)?);
    }

    output::print_or_fail(table.closing_text())?;
    if !footer.text.is_empty() {
        output::print_or_fail(format!("\n{}", footer.text))?;
    }
    Ok(())
}

fn print_json(mut session: Session, search: &Search) -> Result<(), Error> {
    let mut array = JsonArray::default();
    let matches = Matches::find(&mut session, search, MAX_ENTRIES_IN_MEMORY, |_| ())?;
    matches.for_each_page(&mut session, |session, entries| {
        let details = read_details(session, entries)?;
        let mut text = String::new();
        for entry in entries {
            text += &array.format_element(&HistoryRow::new(entry, &details))?;
        }
        Ok(output::print_or_fail(&text)?)
    })?;
    Ok(output::print_or_fail(array.closing_text())?)
}

/// Returns the last lines of the failed jobs.
fn read_failure_outputs(
    session: &mut Session,
    entries: &[Entry],
) -> Result<HashMap<Grant, String>, Error> {
    let grants: Vec<Grant> = entries
        .iter()
        .filter(|entry| entry.is_failure())
        .map(|entry| entry.grant.clone())
        .collect();
    listing::read_outputs(session, &grants)
}

fn read_contexts(
    session: &mut Session,
    entries: &[Entry],
) -> Result<HashMap<Grant, RunContext>, Error> {
    let grants: Vec<Grant> = grants_of(entries).collect();
    session.ask_if_permitted(|store| store.contexts(&grants))
}

fn grants_of(entries: &[Entry]) -> impl Iterator<Item = Grant> {
    entries.iter().map(|entry| entry.grant.clone())
}

fn read_details(session: &mut Session, entries: &[Entry]) -> Result<Details, Error> {
    Ok(Details {
        outputs: read_failure_outputs(session, entries)?,
        contexts: read_contexts(session, entries)?,
    })
}

fn print_skips(mut session: Session, args: &HistoryArgs, search: &Search) -> Result<(), Error> {
    let skips = read_skips(&mut session, search)?;
    let text = if args.json {
        output::pretty_json(&skips.iter().map(SkipsRow::new).collect::<Vec<_>>())?
    } else {
        view::skips_table(&skips, stdout_screen())
    };
    Ok(output::print_or_fail(&text)?)
}

fn read_skips(session: &mut Session, search: &Search) -> Result<Vec<Skips>, Error> {
    session.ask(|store| store.skips(&search.query.keys, lookback(search), search.query.limit))
}

/// Returns how far back `--since` reaches.
fn lookback(search: &Search) -> Option<Duration> {
    if search.query.since.is_none() && search.from > HostTime::EPOCH {
        Some(clock::host_time().since(search.from))
    } else {
        search.query.since
    }
}

/// Prints the timeline, or writes the HTML page.
fn draw_chart(mut session: Session, args: &HistoryArgs, search: &Search) -> Result<(), Error> {
    let query = &search.query;
    let mut progress = ProgressLine::shown_if_slow(session.console);
    let entries = Matches::find(&mut session, search, u32::MAX, |_| ())?.entries;

    let skips = if args.host.is_some() {
        // Skips are not counted by host.
        Vec::new()
    } else {
        read_skips(&mut session, search)?
    };

    let mut overview =
        listing::read_overview(&mut session, &RowFilter::for_keys(query.keys.clone()))?;
    let mut rows = overview.rows.clone();
    rows.retain(|row| is_shown(row, query));
    rows.truncate(CURRENT_ROWS_MAX);
    if query.host.is_some() {
        let ended = entries.iter().map(|entry| &entry.grant.key);
        let current = rows.iter().map(|row| &row.grant.key);
        let keys_of_host: HashSet<&Key> = ended.chain(current).collect();
        overview
            .diagnoses
            .retain(|key, _| keys_of_host.contains(key));
    }

    progress.update(&format!("drawing {} history entries", entries.len()));
    let grouping = args.timeline.unwrap_or(LanesArg::Key);
    // If the limit has cut off older entries, the chart starts after them.
    let is_whole = (entries.len() as u64) < query.limit.into();
    let since = if is_whole { lookback(search) } else { None };
    let now = clock::host_time().taken_as_store_time().unix_millis();
    let mut chart = HistoryChart::new(&entries, &rows, &skips, grouping, now, since);
    let failed = chart.failed_runs_of_services(&overview);
    chart.mark_as_normal_stops(&runs_asked_to_stop(&mut session, &failed)?);
    // A due time belongs to no host.
    if grouping == LanesArg::Key && query.host.is_none() {
        chart.add_troubles(&overview);
    }
    if args.html.is_some() {
        chart.trim_empty_beginning();
    }

    let outputs = listing::read_outputs(&mut session, &view::runs_with_quotable_output(&chart))?;
    let text = match &args.html {
        None => view::render_chart(&chart, &overview, &outputs, stdout_screen()),
        Some(_) => view::render_page(&chart, &skips, &overview, &outputs),
    };

    progress.clear();
    match &args.html {
        None => output::print(&text)?,
        Some(path) => replace_atomically(path, &text)?,
    }

    if !is_whole && args.limit.is_none() {
        session.console.warn(&format_args!(
            "only the last {} leases are shown; use --limit to show more",
            query.limit
        ));
    }
    Ok(())
}

/// Returns those of the runs that dblock was asked to stop.
fn runs_asked_to_stop(session: &mut Session, runs: &[Grant]) -> Result<HashSet<Grant>, Error> {
    if runs.is_empty() {
        return Ok(HashSet::new());
    }

    let contexts = session.ask_if_permitted(|store| store.contexts(runs))?;
    Ok(contexts
        .into_iter()
        .filter(|(_, context)| context.details.stopped_by.is_some())
        .map(|(grant, _)| grant)
        .collect())
}
