//! `dblock status` for people: all locks with trouble first, and the card of one key.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use serde::Serialize;

use super::rough;
use super::screen::{Screen, Tone};
use super::sentences::has_no_end;
use super::table::{Column, Table, column};
use super::tables::{outcome, rfc3339};
use super::text::moment_in_zone;
use crate::lock::logbook::is_usual;
use crate::lock::{
    Claimant, Entry, Holder, Key, Kind, Logbook, State, Waiter, serialize_millis, to_millis,
};
use crate::system::shell::quote;

/// The state of some locks at one moment.
#[derive(Debug, Default)]
pub(crate) struct Overview {
    /// The rows, by key and slot.
    pub rows: Vec<Holder>,
    /// The schedules, by key.
    pub schedules: Vec<Logbook>,
    /// Number of rows that were left out.
    pub more: usize,
    /// Keys that the user named, but that have neither.
    pub free: Vec<Key>,
    /// The waiters, in order of arrival.
    pub waiters: HashMap<Key, Vec<Waiter>>,
    /// How many attempts gave up since the key was last granted.
    pub skips: HashMap<Key, u64>,
    /// Earlier successes, the latest last.
    pub successes: HashMap<Key, Vec<Entry>>,
    /// This host's time of day in milliseconds since 1970 UTC.
    pub now: i64,
}

/// Number of successes that are needed to know how long a job usually takes.
const ENOUGH: usize = 3;

impl Overview {
    /// Returns how long the job of a key usually takes: the median of its earlier
    /// successes.
    pub(crate) fn usual(&self, key: &Key) -> Option<Duration> {
        let entries = self.successes.get(key)?;
        let mut lengths: Vec<_> = entries.iter().map(|entry| entry.held).collect();
        lengths.sort_unstable();
        (lengths.len() >= ENOUGH).then(|| lengths[lengths.len() / 2])
    }

    /// Returns whether somebody should look at a row.
    pub(crate) fn is_trouble(&self, row: &Holder) -> bool {
        let late = row.kind == Kind::Run && !row.is_running();
        let long = |usual| !is_usual(row.held, Some(usual));
        match row.state {
            State::Expired => true,
            State::Held => late || self.usual(&row.grant.key).is_some_and(long),
            State::Revoked | State::Closing | State::Done | State::Blocked => false,
        }
    }

    /// Returns the schedules of the keys whose rows do not say more.
    fn idle(&self) -> impl Iterator<Item = &Logbook> {
        let says_more = |row: &Holder| !matches!(row.state, State::Done | State::Blocked);
        let busy = self.rows.iter().filter(|row| says_more(row));
        let busy: HashSet<&Key> = busy.map(|row| &row.grant.key).collect();
        let schedules = self.schedules.iter();
        schedules.filter(move |book| !busy.contains(&book.schedule.key))
    }
}

/// A line of the table: the rows of a key in the same state, or its schedule.
#[derive(Default)]
struct Line<'a> {
    rows: Vec<&'a Holder>,
    book: Option<&'a Logbook>,
    trouble: bool,
}

const COLUMNS: &[Column] = &[
    column("", 1, 0),
    column("KEY", 16, 0),
    column("STATE", 7, 0),
    column("FOR", 7, 0),
    column("ALIVE", 7, 0),
    column("HOLDER", 12, 0),
    column("WAIT", 4, 2),
    column("SKIP", 4, 3),
    column("USUAL", 6, 4),
    column("COMMAND", 24, 6),
    column("NOTE", 24, 5),
];

/// A schedule in the JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct ScheduleRow<'a> {
    key: &'a Key,
    state: &'static str,
    host: Option<&'a str>,
    #[serde(serialize_with = "serialize_millis")]
    every_ms: Duration,
    last_success_at: Option<String>,
    cron: Option<String>,
    due_at: Option<String>,
    kind: &'static str,
    #[serde(flatten)]
    lease: NoLease,
}

/// The other fields of a lease, because scripts expect them in every object.
#[derive(Debug, Default, Serialize)]
struct NoLease {
    slot: (),
    slots: (),
    owner: (),
    token: (),
    pid: (),
    user: (),
    command: (),
    note: (),
    acquired_at: (),
    held_ms: u64,
    remaining_ms: u64,
    ttl_ms: u64,
    renewals: u64,
    reason: (),
    waiters: [(); 0],
}

impl<'a> ScheduleRow<'a> {
    /// Returns the JSON form of a schedule. `now` is in milliseconds since 1970 UTC.
    #[must_use]
    pub(crate) fn new(book: &'a Logbook, now: i64) -> Self {
        let host = book.schedule.host.as_deref();
        let ended_at = host.and(Some(before(now, book.schedule.ago)));
        Self {
            key: &book.schedule.key,
            state: state(book),
            host,
            every_ms: book.schedule.every,
            last_success_at: ended_at.and_then(rfc3339),
            cron: book.calendar.as_ref().map(ToString::to_string),
            due_at: rfc3339(book.due_at()),
            kind: "schedule",
            lease: NoLease::default(),
        }
    }
}

/// The words for states, the strongest obstacle first.
const STATES: [&str; 7] = [
    "held", "revoked", "overdue", "expired", "blocked", "closing", "idle",
];

/// Returns the table of `status`.
#[must_use]
pub(crate) fn overview(seen: &Overview, screen: Option<Screen>) -> String {
    let mut lines: BTreeMap<(&Key, &str), Line<'_>> = BTreeMap::new();
    for book in seen.idle() {
        let line = lines.entry((&book.schedule.key, state(book))).or_default();
        line.book = Some(book);
        line.trouble = book.is_overdue();
    }
    let scheduled: HashSet<&Key> = lines.keys().map(|(key, _)| *key).collect();
    for row in &seen.rows {
        let key = &row.grant.key;
        if row.state == State::Done && scheduled.contains(key) {
            continue;
        }
        let line = lines.entry((key, row.state.as_str())).or_default();
        line.rows.push(row);
        line.trouble |= seen.is_trouble(row);
    }
    if lines.is_empty() && seen.free.is_empty() {
        return "no locks are held\n".to_owned();
    }
    let mut table = Table::new(COLUMNS);
    let mut lines: Vec<_> = lines.into_iter().collect();
    lines.sort_by_key(|(_, line)| !line.trouble);
    for ((key, state), line) in &mut lines {
        line.rows.sort_by_key(|row| std::cmp::Reverse(row.held));
        table.push(line.cells(key, state, seen), line.tone());
    }
    for key in &seen.free {
        let cells = ["", key.as_str(), "free", ""];
        table.push(cells.map(str::to_owned), Tone::Faint);
    }
    let lines = lines.iter().map(|((_, state), line)| (*state, line));
    let mut text = summary(lines) + &table.text(screen);
    if seen.more > 0 {
        let more = seen.more;
        text +=
            &format!("and {more} more: filter with --match or --host, or list all with --json\n");
    }
    text
}

/// Returns the number of locks in each state, and the number of lines that need a look.
fn summary<'a>(lines: impl Iterator<Item = (&'a str, &'a Line<'a>)>) -> String {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    let mut trouble = 0;
    for (state, line) in lines {
        *counts.entry(state).or_default() += line.rows.len().max(1);
        trouble += usize::from(line.trouble);
    }
    let counts = STATES.into_iter().filter_map(|state| {
        let count = counts.get(state)?;
        Some(format!("{count} {state}"))
    });
    let counts: Vec<_> = counts.collect();
    match (counts.join(", "), trouble) {
        (counts, _) if counts.is_empty() => counts,
        (counts, 0) => format!("{counts}.\n"),
        (counts, 1) => format!("{counts}. 1 needs a look.\n"),
        (counts, trouble) => format!("{counts}. {trouble} need a look.\n"),
    }
}

/// Returns the word for a key that nobody holds and whose job is due at intervals.
fn state(book: &Logbook) -> &'static str {
    if book.is_overdue() { "overdue" } else { "idle" }
}

/// Returns when a job is due: `every 1d`, or `every '0 2 * * *'`.
pub(super) fn rhythm(book: &Logbook) -> String {
    match &book.calendar {
        Some(calendar) => format!("every '{}'", calendar.fields()),
        None => format!("every {}", rough(book.schedule.every)),
    }
}

/// Returns when and where a job has succeeded last, and when it is due.
pub(super) fn last_success(book: &Logbook, now: i64) -> String {
    let at = moment_in_zone(before(now, book.schedule.ago), now);
    let every = rhythm(book);
    match &book.schedule.host {
        Some(host) => format!("last ok {at} on {host}, due {every}"),
        None => format!("no success since {at}, due {every}"),
    }
}

impl Line<'_> {
    fn tone(&self) -> Tone {
        if self.trouble {
            return Tone::Bad;
        }
        let Some(row) = self.rows.first() else {
            return Tone::Faint;
        };
        match row.state {
            State::Held | State::Revoked | State::Expired | State::Blocked => Tone::Good,
            State::Closing | State::Done => Tone::Faint,
        }
    }

    /// Returns the cells. If the rows have no living holder, the last cell takes the
    /// rest of the line.
    fn cells(&self, key: &Key, state: &str, seen: &Overview) -> Vec<String> {
        let mark = if self.trouble { "!" } else { "" };
        let name = match self.rows.first().map_or(0, |row| row.slots) {
            0 | 1 => key.to_string(),
            slots => format!("{key} {}/{slots}", self.rows.len()),
        };
        let mut cells = vec![mark.to_owned(), name, state.to_owned()];
        if let Some(book) = self.book {
            let age = book.late().unwrap_or(book.schedule.ago);
            cells.extend([rough(age), last_success(book, seen.now)]);
        }
        let Some(row) = self.rows.first() else {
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
            seen.usual(key).map(rough).unwrap_or_default(),
            match row.kind {
                Kind::Run => row.claimant.command.clone(),
                Kind::Acquire | Kind::Block => "(held by hand)".to_owned(),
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

fn at_host(who: &Claimant) -> String {
    format!("{}@{}", who.user, who.host)
}

/// Returns the moment `length` before `now`.
fn before(now: i64, length: Duration) -> i64 {
    now.saturating_sub_unsigned(to_millis(length))
}

fn ends_at(row: &Holder, now: i64) -> i64 {
    let left = i64::try_from(row.remaining.as_millis()).unwrap_or(i64::MAX);
    now.saturating_add(left)
}

/// Returns everything that is known about one key. `last` is the end of its last
/// lease. `similar` is a key with nearly the same name, if this one was never seen.
#[must_use]
pub(crate) fn card(
    key: &Key,
    seen: &Overview,
    last: Option<&Entry>,
    similar: Option<&str>,
) -> String {
    let mut text = String::new();
    for row in &seen.rows {
        text += &format!("{key}{}: {}\n", slot(row), headline(row, seen));
        for (name, value) in details(row) {
            text += &labelled(name, &value);
        }
    }
    let book = seen.schedules.iter().find(|book| book.schedule.key == *key);
    if seen.rows.is_empty() {
        text = match (last, similar) {
            _ if book.is_some_and(Logbook::is_overdue) => format!("{key}: overdue\n"),
            _ if book.is_some() => format!("{key}: free\n"),
            (None, Some(similar)) => {
                format!("{key}: never seen; did you mean {similar}?\n")
            }
            (None, None) => format!("{key}: never seen\n"),
            (Some(_), _) => format!("{key}: free\n"),
        };
    }
    let waiters = seen.waiters.get(key).map_or(&[][..], Vec::as_slice);
    if !waiters.is_empty() {
        let names = waiters.iter().take(3).map(|waiter| {
            let Waiter { user, host, .. } = waiter;
            format!("{user}@{host} for {}", rough(waiter.waiting))
        });
        let names: Vec<_> = names.collect();
        let more = match waiters.len() - names.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        text += &labelled("waiting", &(names.join(", ") + &more));
    }
    match seen.skips.get(key) {
        None | Some(0) => {}
        Some(1) => text += &labelled("skipped", "1 attempt since the last grant"),
        Some(count) => {
            text += &labelled("skipped", &format!("{count} attempts since the last grant"))
        }
    }
    let success = seen.successes.get(key).and_then(|entries| entries.last());
    if let Some(entry) = last.filter(|entry| !entry.succeeded()) {
        text += &labelled("last run", &ended(entry, seen.now));
    }
    if let Some(entry) = success {
        text += &labelled("last ok", &ended(entry, seen.now));
    }
    if let Some(book) = book {
        text += &due(book);
    }
    for row in &seen.rows {
        if let Some((remedy, effect)) = remedy(key, row, waiters) {
            text += &labelled("to end it", &remedy);
            text += &labelled("", &effect);
            break;
        }
    }
    text
}

/// Returns when a job is due, and what to do if it is overdue for good.
fn due(book: &Logbook) -> String {
    let every = rhythm(book);
    let Some(late) = book.late() else {
        let next = moment_in_zone(book.due_at(), book.now);
        return labelled("due", &format!("{next}, {every}"));
    };
    let key = quote(book.schedule.key.as_str());
    labelled("due", &format!("{every}; overdue for {}", rough(late)))
        + &labelled("to end it", &format!("dblock retire {key}"))
        + &labelled("", "if the job is no longer wanted")
}

fn labelled(name: &str, value: &str) -> String {
    format!("  {name:<10}{}\n", super::plain(value))
}

fn slot(row: &Holder) -> String {
    match row.slots {
        0 | 1 => String::new(),
        slots => format!(" (slot {} of {slots})", row.grant.slot + 1),
    }
}

/// Describes a row in a sentence without the key.
pub(super) fn headline(row: &Holder, seen: &Overview) -> String {
    let who = at_host(&row.claimant);
    let who = match row.kind {
        Kind::Run => format!("{who} (pid {})", row.claimant.pid),
        Kind::Acquire => format!("{who}, by hand"),
        Kind::Block => who,
    };
    let until = || moment_in_zone(ends_at(row, seen.now), seen.now);
    match row.state {
        State::Held | State::Revoked => {
            let usual = seen.usual(&row.grant.key).map(rough);
            let usual =
                usual.map_or_else(String::new, |usual| format!("; it usually takes {usual}"));
            format!("held for {} by {who}{usual}", rough(row.held))
        }
        State::Expired => format!(
            "expired; acquired {} ago by {who}, and no longer renewed",
            rough(row.held)
        ),
        State::Closing => format!("closed until {} after a run of {who}", until()),
        // Its logbook knows when a scheduled job is due.
        State::Done
            if seen
                .schedules
                .iter()
                .any(|book| book.schedule.key == row.grant.key) =>
        {
            format!("done by {who}")
        }
        State::Done => format!("done by {who}; not due before {}", until()),
        State::Blocked if has_no_end(row) => format!("blocked by {who}"),
        State::Blocked => format!("blocked until {} by {who}", until()),
    }
}

fn details(row: &Holder) -> Vec<(&'static str, String)> {
    let mut details = Vec::new();
    if row.state.is_live() {
        let ago = rough(row.silent());
        let event = if row.renewals == 0 {
            "granted"
        } else {
            "renewed"
        };
        details.push((
            "alive",
            format!(
                "{event} {ago} ago; the lease has {} left",
                rough(row.remaining)
            ),
        ));
    }
    let who = &row.claimant;
    if !who.command.is_empty() {
        details.push(("command", who.command.clone()));
    }
    if let Some(note) = &who.note {
        details.push(("note", note.clone()));
    }
    if let Some(revocation) = &row.revocation {
        details.push(("revoked", revocation.to_string()));
    }
    details
}

/// Returns how and where a lease ended.
fn ended(entry: &Entry, now: i64) -> String {
    let at = entry.ended_at.map_or_else(
        || "at an unknown time".to_owned(),
        |at| moment_in_zone(at, now),
    );
    let how = if entry.succeeded() {
        String::new()
    } else {
        format!("{}: ", outcome(entry))
    };
    format!(
        "{how}{at} on {}, after {}",
        entry.claimant.host,
        rough(entry.held)
    )
}

/// Returns the command that frees a key, and its effect.
fn remedy(key: &Key, row: &Holder, waiters: &[Waiter]) -> Option<(String, String)> {
    let next = match waiters {
        [] => "nobody waits for it".to_owned(),
        [first, ..] => format!("{} is next", first.host),
    };
    let key = quote(key.as_str());
    let force = format!("dblock force-release {key}");
    Some(match (row.state, row.kind) {
        (State::Held, Kind::Run) => {
            let (host, left) = (&row.claimant.host, rough(row.remaining));
            (
                force,
                format!("stops the job on {host} within {left}; {next}"),
            )
        }
        (State::Held, _) => (force, format!("frees it at once; {next}")),
        (State::Blocked, _) => (format!("dblock unblock {key}"), next),
        (State::Expired, _) => return None,
        (State::Revoked | State::Closing | State::Done, _) => return None,
    })
}

#[cfg(test)]
mod tests;
