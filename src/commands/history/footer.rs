//! The lines below the table of `dblock history`: what is going on with the keys right now.

use std::cmp::Reverse;
use std::collections::HashSet;

use anyhow::Error;

use super::reader::matches_host;
use crate::cli::HistoryArgs;
use crate::commands::listing::{self, FormerKeys, RowFilter};
use crate::commands::local::destination::stdout_screen;
use crate::commands::session::Session;
use crate::health::Overview;
use crate::lock::{Holder, Key, Query, State};
use crate::output::{self, command_for_key};
use crate::system::clock;
use crate::views::history as view;
use crate::views::status::short_cards;

/// The most rows of the lock table that are shown with the history.
pub(super) const CURRENT_ROWS_MAX: usize = 10_000;
const FOOTER_KEYS_MAX: usize = 5;
/// With this many entries, the table suggests `--timeline`.
const WORTH_DRAWING: u32 = 3;

pub(super) struct Footer {
    /// May be empty.
    pub text: String,
    /// Whether `text` describes any key.
    pub has_keys: bool,
}

/// Returns the footer of a table with `count` entries.
pub(super) fn footer(
    session: &mut Session,
    args: &HistoryArgs,
    query: &Query,
    count: u32,
) -> Result<Footer, Error> {
    let mut text = if args.failed {
        describe_troubled_keys(session, query)?
    } else {
        describe_busy_keys(session, query)?
    };
    let has_keys = !text.is_empty();

    if count == 0 {
        text += &unknown_key_hints(session, query);
    }

    let suggests_chart = !args.failed && count >= WORTH_DRAWING && stdout_screen().is_some();
    if suggests_chart && let [key] = &query.keys[..] {
        let command = command_for_key("history", key);
        text += &format!("'{command} --timeline' shows this as a chart\n");
    }
    Ok(Footer { text, has_keys })
}

/// Returns a "did you mean" line for each named key that is unknown but resembles a known key.
fn unknown_key_hints(session: &mut Session, query: &Query) -> String {
    let mut text = String::new();
    for key in query.keys.iter().take(FOOTER_KEYS_MAX) {
        if let Some(near) = listing::suggestion_if_unknown(session, key) {
            text += &output::sanitize(&format!(
                "{key}: dblock has never seen this key; did you \
                mean {near}?"
            ));
            text.push('\n');
        }
    }
    text
}

/// Returns whether a row is shown with the history. A row that a finished run has left behind
/// matters only if the user names its key.
pub(super) fn is_shown(row: &Holder, query: &Query) -> bool {
    let has_ended = matches!(row.state, State::Closing | State::Done);
    if has_ended && query.keys.is_empty() {
        return false;
    }
    matches_host(&row.claimant, query)
}

/// Explains why nothing may have run lately. Returns lines for the first few keys.
fn describe_busy_keys(session: &mut Session, query: &Query) -> Result<String, Error> {
    let mut overview = Overview::default();
    listing::for_each_row(session, &RowFilter::for_keys(query.keys.clone()), |row| {
        if is_shown(&row, query) && overview.rows.len() < CURRENT_ROWS_MAX {
            overview.rows.push(row);
        }
    })?;
    overview.rows.sort_by_key(|row| Reverse(row.held));

    let busy = overview.rows.iter().map(|row| &row.grant.key);
    let mut keys: Vec<&Key> = query.keys.iter().chain(busy).collect();
    let mut seen = HashSet::new();
    keys.retain(|key| seen.insert(*key));
    let omitted = keys.len().saturating_sub(FOOTER_KEYS_MAX);
    let listed: Vec<_> = keys.into_iter().take(FOOTER_KEYS_MAX).cloned().collect();

    // Skips and schedules are not kept by host.
    if query.host.is_none() {
        overview.schedules = session.schedules(None)?;
        listing::read_runs(session, &listed, listing::Purpose::Display, &mut overview)?;
    }
    overview.now = clock::host_time();

    let mut text = String::new();
    for key in &listed {
        if let Some(state) = view::describe_current_state(key, &overview) {
            text += &format!("{key}: {state}\n");
        }
    }
    if omitted > 0 {
        text += &format!("and {omitted} more: see 'dblock status'\n");
    }
    Ok(text)
}

/// Returns the diagnoses of the keys that are named, busy or scheduled. The list is never
/// truncated, because after an outage it shows which jobs to run again.
fn describe_troubled_keys(session: &mut Session, query: &Query) -> Result<String, Error> {
    let mut filter = RowFilter::for_keys(query.keys.clone());
    filter.former_keys = FormerKeys::None;
    let mut overview = listing::read_overview(session, &filter)?;

    if query.host.is_some() {
        let keys_of_host: HashSet<&Key> = overview
            .rows
            .iter()
            .filter(|row| matches_host(&row.claimant, query))
            .map(|row| &row.grant.key)
            .collect();
        overview
            .diagnoses
            .retain(|key, _| keys_of_host.contains(key));
    }

    let cards = short_cards(&overview, stdout_screen());
    Ok(cards.trim_start().to_owned())
}
