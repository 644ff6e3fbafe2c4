//! The table of locks: a line for each key and state.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Overview, ends_at, rhythm, state};
use crate::lock::{Holder, Key, Kind, Logbook, State};
use crate::output::diagnosis::at_host;
use crate::output::screen::{Screen, Tone};
use crate::output::sentences::has_no_end;
use crate::output::table::{Column, Table, WHOLE, column};
use crate::output::text::{moment_in_zone, rough};

/// The rows of a key in the same state, or its schedule, or neither if it is free.
pub(super) struct Line<'a> {
    pub key: &'a Key,
    state: &'static str,
    rows: Vec<&'a Holder>,
    pub book: Option<&'a Logbook>,
    pub trouble: bool,
}

const COLUMNS: &[Column] = &[
    column("", 1, 0),
    column("KEY", WHOLE, 0),
    column("STATE", 7, 0),
    column("FOR", 7, 0),
    column("ALIVE", 7, 0),
    column("HOLDER", WHOLE, 0),
    column("WAIT", 4, 2),
    column("SKIP", 4, 3),
    column("USUAL", 6, 4),
    column("COMMAND", 24, 6),
    column("NOTE", 24, 5),
];

/// The words for states, the strongest obstacle first.
const STATES: [&str; 7] = [
    "held", "revoked", "overdue", "expired", "blocked", "closing", "idle",
];

/// Returns all lines, those in trouble first.
pub(super) fn of(seen: &Overview) -> Vec<Line<'_>> {
    let new = |key, state| Line {
        key,
        state,
        rows: Vec::new(),
        book: None,
        trouble: seen.diagnoses.contains_key(key),
    };
    let mut lines = Vec::new();
    for key in seen.keys() {
        let book = seen.book_of(key).filter(|_| seen.is_idle(key));
        let mut states: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in seen.rows_of(key) {
            if row.state != State::Done || book.is_none() {
                states.entry(row.state.as_str()).or_default().push(row);
            }
        }
        for (state, mut rows) in states {
            rows.sort_by_key(|row| Reverse(row.held));
            lines.push(Line {
                rows,
                ..new(key, state)
            });
        }
        lines.extend(book.map(|own| Line {
            book,
            ..new(key, state(own))
        }));
    }
    lines.extend(seen.free.iter().map(|key| new(key, "free")));
    lines.sort_by_key(|line| !line.trouble);
    lines
}

/// Returns the number of locks in each state: `2 held, 1 idle`.
pub(super) fn counts(lines: &[Line<'_>]) -> String {
    let counts = STATES.into_iter().filter_map(|state| {
        let own = lines.iter().filter(|line| line.state == state);
        let count: usize = own.map(|line| line.rows.len().max(1)).sum();
        (count > 0).then(|| format!("{count} {state}"))
    });
    counts.collect::<Vec<_>>().join(", ")
}

pub(super) fn table(lines: &[Line<'_>], seen: &Overview, screen: Option<Screen>) -> String {
    let mut table = Table::new(COLUMNS);
    for line in lines {
        let tone = if line.trouble { Tone::Bad } else { Tone::Good };
        table.push(line.cells(seen), tone);
    }
    table.text(screen)
}

/// Returns when and where a job has succeeded last, and when it is due.
pub(crate) fn last_success(book: &Logbook, now: i64) -> String {
    let at = moment_in_zone(book.since(), now);
    let every = rhythm(book);
    match &book.schedule.host {
        Some(host) => format!("last ok {at} on {host}, due {every}"),
        None => format!("no success since {at}, due {every}"),
    }
}

impl Line<'_> {
    /// Returns the cells. If the rows have no living holder, the last cell takes the
    /// rest of the line.
    fn cells(&self, seen: &Overview) -> Vec<String> {
        let Self { key, state, .. } = *self;
        let mark = if self.trouble { "!" } else { "" };
        let name = match self.rows.first().map_or(0, |row| row.slots) {
            0 | 1 => key.to_string(),
            slots => format!("{key} {}/{slots}", self.rows.len()),
        };
        let mut cells = vec![mark.to_owned(), name, state.to_owned()];
        if let Some(book) = self.book {
            let age = book.late().unwrap_or(book.schedule.ago);
            cells.extend([rough(age), last_success(book, seen.now)]);
            return cells;
        }
        let Some(row) = self.rows.first() else {
            cells.push(String::new());
            return cells;
        };
        let who = at_host(&row.claimant);
        let until = || format!("until {}", moment_in_zone(ends_at(row, seen.now), seen.now));
        match row.state {
            State::Blocked => {
                let why = row.claimant.note.clone();
                let why = why.unwrap_or_else(|| format!("by {who}"));
                cells.push(match has_no_end(row) {
                    true => why,
                    false => format!("{}, {why}", until()),
                });
                return cells;
            }
            State::Closing | State::Done => {
                cells.push(format!("{}, after a run of {who}", until()));
                return cells;
            }
            State::Held | State::Revoked | State::Expired => {}
        }
        let oldest = self.rows.iter().map(|row| row.silent()).max();
        let alive = match row.state {
            State::Expired => "silent".to_owned(),
            _ if row.kind == Kind::Acquire => "by hand".to_owned(),
            _ => format!("{} ago", rough(oldest.unwrap_or_default())),
        };
        let others = match self.rows.len() {
            1 => who,
            count => format!("{who} +{}", count - 1),
        };
        let count = |count: u64| match count {
            0 => String::new(),
            count => count.to_string(),
        };
        let waiting = seen.waiters.get(key).map_or(0, Vec::len);
        cells.extend([
            rough(row.held),
            alive,
            others,
            count(waiting as u64),
            count(seen.skips.get(key).copied().unwrap_or(0)),
            seen.facts(key).usual().map(rough).unwrap_or_default(),
            match row.kind {
                Kind::Run => row.claimant.command.clone(),
                Kind::Acquire | Kind::Block => String::new(),
            },
            // A revocation matters more than the holder's note.
            match &row.revocation {
                Some(revocation) => revocation.to_string(),
                None => row.claimant.note.clone().unwrap_or_default(),
            },
        ]);
        cells
    }
}
