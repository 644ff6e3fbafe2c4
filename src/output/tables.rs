//! Tables, and their JSON forms. Pure.

use std::collections::HashMap;
use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use super::screen::{Screen, Tone, shortened, width};
use super::sentences::has_no_end;
use super::status::{headline, last_success};
use super::table::{Column, Table, column};
use super::text::{local, moment};
use super::{Overview, plain, rough};
use crate::config::InForce;
use crate::lock::{
    Cause, Claimant, Ending, Entry, Grant, Holder, Key, Kind, Owner, Skips, State, Token, Waiter,
    serialize_millis, to_millis,
};
use crate::output::timeline::Mark;
use crate::store::{Finding, Severity};
use crate::system::signals;

/// Returns the table of `doctor`, the worst findings last, and the advice for each
/// problem.
#[must_use]
pub(crate) fn findings(findings: &[Finding], screen: Option<Screen>) -> String {
    const COLUMNS: &[Column] = &[
        column("RESULT", 7, 0),
        column("CHECK", 12, 0),
        column("HOST", 12, 1),
        column("SEEN", 24, 0),
    ];
    let mut table = Table::new(COLUMNS);
    let mut sorted: Vec<_> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.severity);
    // A single host does not have to be named.
    let several = findings.windows(2).any(|two| two[0].host != two[1].host);
    for finding in &sorted {
        let tone = match finding.severity {
            Severity::Ok => Tone::Good,
            Severity::Warning => Tone::Odd,
            Severity::Failure => Tone::Bad,
        };
        let cells = [
            finding.severity.as_str().to_owned(),
            finding.check.to_owned(),
            if several {
                finding.host.clone()
            } else {
                String::new()
            },
            finding.seen.clone(),
        ];
        table.push(cells, tone);
    }
    let mut text = table.text(screen);
    for finding in sorted
        .iter()
        .filter(|finding| finding.severity != Severity::Ok)
    {
        let Finding { host, check, .. } = finding;
        let remedy: Vec<String> = finding.remedy.lines().map(plain).collect();
        let at = if several && !host.is_empty() {
            format!(" at {host}")
        } else {
            String::new()
        };
        text.push_str(&format!(
            "\n{}: {check}{at}\n  seen: {}\n  why:  {}\n  do:   {}\n",
            finding.severity.as_str(),
            plain(&finding.seen),
            finding.why,
            remedy.join("\n        "),
        ));
    }
    text
}

/// Returns the table of `config show`.
#[must_use]
pub(crate) fn config_table(settings: &[InForce], screen: Option<Screen>) -> String {
    const COLUMNS: &[Column] = &[
        column("NAME", 12, 0),
        column("VALUE", 24, 0),
        column("FROM", 24, 0),
    ];
    let mut table = Table::new(COLUMNS);
    for setting in settings {
        let cells = [&setting.name, &setting.value, &setting.from];
        table.push(cells.map(String::clone), Tone::Good);
    }
    table.text(screen)
}

/// A row of `status --json`, and the holder in `--report`.
#[derive(Debug, Serialize)]
pub(crate) struct StatusRow<'a> {
    key: &'a Key,
    slot: Option<u16>,
    slots: Option<u16>,
    state: State,
    kind: Kind,
    owner: &'a Owner,
    token: Token,
    host: &'a str,
    pid: u32,
    user: &'a str,
    command: Option<&'a str>,
    note: Option<&'a str>,
    acquired_at: Option<String>,
    #[serde(serialize_with = "serialize_millis")]
    held_ms: Duration,
    remaining_ms: Option<u64>,
    #[serde(serialize_with = "serialize_millis")]
    ttl_ms: Duration,
    renewals: u64,
    reason: Option<String>,
    waiters: Vec<WaiterRow<'a>>,
}

/// A waiter in [`StatusRow`].
#[derive(Debug, Serialize)]
struct WaiterRow<'a> {
    host: &'a str,
    pid: u32,
    user: &'a str,
    #[serde(serialize_with = "serialize_millis")]
    waiting_ms: Duration,
}

impl<'a> StatusRow<'a> {
    /// Returns the JSON form of a row, with the key's waiters. A block has no slot.
    #[must_use]
    pub(crate) fn new(row: &'a Holder, waiters: &'a [Waiter]) -> Self {
        let who = &row.claimant;
        let has_slot = row.kind != Kind::Block;
        Self {
            key: &row.grant.key,
            slot: has_slot.then_some(row.grant.slot),
            slots: has_slot.then_some(row.slots),
            state: row.state,
            kind: row.kind,
            owner: &row.grant.owner,
            token: row.grant.token,
            host: &who.host,
            pid: who.pid,
            user: &who.user,
            command: Some(who.command.as_str()).filter(|command| !command.is_empty()),
            note: who.note.as_deref(),
            acquired_at: row.acquired_at.and_then(rfc3339),
            held_ms: row.held,
            remaining_ms: (!has_no_end(row)).then(|| to_millis(row.remaining)),
            ttl_ms: row.ttl,
            renewals: row.renewals,
            reason: row.revocation.as_ref().map(ToString::to_string),
            waiters: waiters
                .iter()
                .map(|waiter| WaiterRow {
                    host: &waiter.host,
                    pid: waiter.pid,
                    user: &waiter.user,
                    waiting_ms: waiter.waiting,
                })
                .collect(),
        }
    }
}

/// A row of `history --json`.
#[derive(Debug, Serialize)]
pub(crate) struct HistoryRow<'a> {
    key: &'a Key,
    slot: u16,
    kind: Kind,
    owner: &'a Owner,
    token: Token,
    host: &'a str,
    pid: u32,
    user: &'a str,
    command: Option<&'a str>,
    note: Option<&'a str>,
    outcome: Ending,
    status: Option<u8>,
    signal: Option<i32>,
    reason: Option<&'a str>,
    acquired_at: Option<String>,
    ended_at: Option<String>,
    waited_ms: Option<u64>,
    held_ms: u64,
    renewals: u64,
    output: Option<&'a str>,
}

impl<'a> HistoryRow<'a> {
    /// Returns the JSON form of an entry.
    #[must_use]
    pub(crate) fn new(entry: &'a Entry, outputs: &'a HashMap<Grant, String>) -> Self {
        let who = &entry.claimant;
        Self {
            key: &entry.grant.key,
            slot: entry.grant.slot,
            kind: entry.kind,
            owner: &entry.grant.owner,
            token: entry.grant.token,
            host: &who.host,
            pid: who.pid,
            user: &who.user,
            command: Some(who.command.as_str()).filter(|command| !command.is_empty()),
            note: who.note.as_deref(),
            outcome: entry.ending,
            status: entry.status,
            signal: entry.signal,
            reason: entry.reason.as_deref(),
            acquired_at: entry.acquired_at.and_then(rfc3339),
            ended_at: entry.ended_at.and_then(rfc3339),
            waited_ms: entry.waited.map(to_millis),
            held_ms: to_millis(entry.held),
            renewals: entry.renewals,
            output: outputs.get(&entry.grant).map(String::as_str),
        }
    }
}

/// Returns the table of `history`.
#[must_use]
pub(crate) fn history_table(entries: &[Entry], screen: Option<Screen>) -> String {
    let mut table = HistoryTable::new(screen);
    table.measure(entries);
    table.page(entries, &HashMap::new()) + table.end()
}

/// The table of `history`, a page at a time. Pages line up if all were measured first.
pub(crate) struct HistoryTable {
    screen: Option<Screen>,
    now: i64,
    /// The widest cell of each column.
    widest: [String; 9],
    begun: bool,
}

impl HistoryTable {
    const COLUMNS: &[Column] = &[
        column("ENDED", 16, 0),
        column("KEY", 12, 0),
        column("SLOT", 4, 5),
        column("HOLDER", 16, 2),
        column("WAITED", 6, 6),
        column("HELD", 6, 0),
        column("OUTCOME", 10, 0),
        column("COMMAND", 16, 3),
        column("NOTE", 16, 4),
    ];
    const SLOT: usize = 2;
    /// How many lines of output a terminal shows of a failure that is not the latest.
    const EARLIER_LINES: usize = 3;

    pub(crate) fn new(screen: Option<Screen>) -> Self {
        Self {
            screen,
            now: super::now(),
            widest: Default::default(),
            begun: false,
        }
    }

    fn cells(&self, entry: &Entry) -> [String; 9] {
        let has_slots = entry.grant.slot > 0 || !self.widest[Self::SLOT].is_empty();
        let slot = has_slots.then(|| entry.grant.slot.to_string());
        [
            entry
                .ended_at
                .map_or_else(|| "?".to_owned(), |at| moment(at, self.now)),
            entry.grant.key.to_string(),
            slot.unwrap_or_default(),
            holder(entry.kind, &entry.claimant),
            entry.waited.map_or_else(|| "?".to_owned(), rough),
            rough(entry.held),
            outcome(entry),
            command(entry),
            remark(entry).unwrap_or_default(),
        ]
    }

    /// Makes room for these entries.
    pub(crate) fn measure(&mut self, entries: &[Entry]) {
        let mut widths = self.widest.each_ref().map(|cell| width(cell));
        for entry in entries {
            for (column, cell) in self.cells(entry).iter().map(|cell| plain(cell)).enumerate() {
                if width(&cell) > widths[column] {
                    (widths[column], self.widest[column]) = (width(&cell), cell);
                }
            }
        }
    }

    /// Returns the next rows, each with the output of its job below it.
    pub(crate) fn page(&mut self, entries: &[Entry], outputs: &HashMap<Grant, String>) -> String {
        let mut table = Table::new(Self::COLUMNS);
        table.name_zone(self.now);
        table.paint_only("OUTCOME");
        for entry in entries {
            table.push(self.cells(entry), Mark::of(entry).tone());
        }
        // This row only sets the widths.
        table.push(self.widest.clone(), Tone::Good);
        let rows = table.text(self.screen);
        let mut rows = rows.split_inclusive('\n');
        let header = rows.next().filter(|_| !self.begun && !entries.is_empty());
        self.begun |= header.is_some();
        let mut text = header.unwrap_or_default().to_owned();
        let latest = entries
            .iter()
            .rfind(|entry| outputs.contains_key(&entry.grant));
        for (entry, row) in entries.iter().zip(rows) {
            text += row;
            if let Some(output) = outputs.get(&entry.grant) {
                text += &Self::quote(output, self.screen.filter(|_| Some(entry) != latest));
            }
        }
        text
    }

    /// Returns the output of a job: whole, or its end cut to a screen.
    fn quote(output: &str, screen: Option<Screen>) -> String {
        let surplus = output.lines().count().saturating_sub(Self::EARLIER_LINES);
        let (omitted, room) = screen.map_or((0, usize::MAX), |screen| (surplus, screen.width));
        let lines = (omitted > 0)
            .then_some("…")
            .into_iter()
            .chain(output.lines().skip(omitted));
        lines
            .map(|line| shortened(&format!("  | {}", plain(line)), room) + "\n")
            .collect()
    }

    /// Returns what follows the last page.
    pub(crate) fn end(self) -> &'static str {
        if self.begun {
            ""
        } else {
            "nothing is recorded\n"
        }
    }
}

/// Returns the command that held an entry's lease.
pub(super) fn command(entry: &Entry) -> String {
    match entry.kind {
        Kind::Run => entry.claimant.command.clone(),
        Kind::Acquire | Kind::Block => "(held by hand)".to_owned(),
    }
}

/// Returns the table of `history --skips`.
#[must_use]
pub(crate) fn skips_table(skips: &[Skips], screen: Option<Screen>) -> String {
    if skips.is_empty() {
        return "nothing was skipped\n".to_owned();
    }
    const COLUMNS: &[Column] = &[
        column("HOUR", 16, 0),
        column("KEY", 12, 0),
        column("SKIPPED", 7, 0),
        column("BECAUSE", 9, 1),
        column("LAST", 16, 2),
    ];
    let mut table = Table::new(COLUMNS);
    let now = super::now();
    table.name_zone(now);
    for hour in skips {
        let cells = [
            moment(hour.hour, now),
            hour.key.to_string(),
            hour.count.to_string(),
            because(hour.cause).to_owned(),
            moment(hour.last_at, now),
        ];
        table.push(cells, Tone::Good);
    }
    table.text(screen)
}

/// Returns the cause of a skip in words.
pub(super) fn because(cause: Cause) -> &'static str {
    match cause {
        Cause::Held => "held",
        Cause::Closing => "kept shut",
        Cause::Done => "done already",
        Cause::Blocked => "blocked",
    }
}

/// A row of `history --skips --json`.
#[derive(Debug, Serialize)]
pub(crate) struct SkipsRow<'a> {
    key: &'a Key,
    hour: Option<String>,
    cause: Cause,
    count: u64,
    last_at: Option<String>,
}

impl<'a> SkipsRow<'a> {
    /// Returns the JSON form of a counter.
    #[must_use]
    pub(crate) fn new(skips: &'a Skips) -> Self {
        Self {
            key: &skips.key,
            hour: rfc3339(skips.hour),
            cause: skips.cause,
            count: skips.count,
            last_at: rfc3339(skips.last_at),
        }
    }
}

/// Returns a line of `history --follow`.
#[must_use]
pub(crate) fn history_line(entry: &Entry) -> String {
    let note = remark(entry).map_or(String::new(), |note| format!(" ({note})"));
    let line = format!(
        "{} \"{}\" of {}: {} after {}{note}",
        local(entry.ended_at),
        entry.grant.key,
        holder(entry.kind, &entry.claimant),
        outcome(entry),
        rough(entry.held),
    );
    plain(&line) + "\n"
}

/// Returns how a lease ended, in a word or two.
pub(super) fn outcome(entry: &Entry) -> String {
    match (entry.ending, entry.status, entry.signal) {
        (Ending::Exited, Some(0), _) => "ok".to_owned(),
        (_, Some(status), _) if entry.succeeded() => format!("ok ({status})"),
        (Ending::Exited, Some(status), _) => format!("failed ({status})"),
        (Ending::Signaled | Ending::Interrupted, _, Some(signal)) => {
            format!("{} ({})", entry.ending.as_str(), signals::name(signal))
        }
        (ending, ..) => ending.as_str().to_owned(),
    }
}

/// Returns the remark on an entry: the reason for its end, if there is one, and
/// otherwise the holder's note.
pub(super) fn remark(entry: &Entry) -> Option<String> {
    reason(entry).or_else(|| entry.claimant.note.clone())
}

/// Returns the reason for the end of a lease, without the key, which stands next to it.
pub(super) fn reason(entry: &Entry) -> Option<String> {
    let key = format!("\"{}\"", entry.grant.key);
    let text = entry.reason.as_ref()?;
    let text = text.replace(&format!(" under {key}"), "");
    let text = text.replace(&format!(" on {key}"), "");
    let bare = text.strip_prefix(&format!("{key} was "));
    Some(bare.unwrap_or(&text).to_owned())
}

/// Describes what keeps a key busy now, and how many attempts were skipped since its
/// last grant. Returns `None` if there is nothing to say.
#[must_use]
pub(crate) fn at_present(key: &Key, seen: &Overview) -> Option<String> {
    let rows = seen.rows.iter().filter(|row| row.grant.key == *key);
    let more = rows.clone().count().saturating_sub(1);
    let skipped = seen.skips.get(key).copied().unwrap_or(0);
    let mut text = match rows.max_by_key(|row| (row.state == State::Blocked, row.held)) {
        Some(row) => match &row.claimant.note {
            Some(reason) if row.state == State::Blocked => {
                format!("{} ({reason})", headline(row, seen))
            }
            _ => headline(row, seen),
        },
        None => {
            let mut schedules = seen.schedules.iter();
            let book = schedules.find(|book| book.schedule.key == *key);
            match book.filter(|book| book.is_overdue()) {
                Some(book) => format!("overdue; {}", last_success(book, seen.now)),
                None if skipped == 0 => return None,
                None => "free".to_owned(),
            }
        }
    };
    if more > 0 {
        text += &format!(", and {more} more");
    }
    match skipped {
        0 => {}
        1 => text += "; 1 attempt skipped since the last grant",
        many => text += &format!("; {many} attempts skipped since the last grant"),
    }
    Some(plain(&text))
}

/// Returns a holder as `user@host:pid`.
pub(super) fn holder(kind: Kind, who: &Claimant) -> String {
    plain(&match kind {
        Kind::Run => format!("{}@{}:{}", who.user, who.host, who.pid),
        // The process that did it has ended long ago.
        Kind::Acquire | Kind::Block => format!("{}@{}", who.user, who.host),
    })
}

/// The object that `acquire --json` prints.
#[derive(Debug, Serialize)]
pub(crate) struct AcquiredReport<'a> {
    /// The key.
    pub key: &'a Key,
    /// The slot.
    pub slot: u16,
    /// The owner id.
    pub owner: &'a Owner,
    /// The fencing token.
    pub token: Token,
    /// Length of the lease.
    pub ttl_ms: u64,
    /// The rest of it, counted from the request.
    pub remaining_ms: u64,
}

/// The object that `run --report` writes.
#[derive(Debug, Serialize)]
pub(crate) struct RunReport<'a> {
    /// The outcome, in a word.
    pub outcome: &'static str,
    /// dblock's exit status; `None` if it died of a signal.
    pub status: Option<u8>,
    /// The signal that dblock died of.
    pub signal: Option<i32>,
    /// The key.
    pub key: &'a Key,
    /// The slot, if it was granted.
    pub slot: Option<u16>,
    /// The owner id, if it was granted.
    pub owner: Option<&'a Owner>,
    /// The fencing token, if it was granted.
    pub token: Option<Token>,
    /// Time of the grant by this host's clock, RFC 3339 in UTC.
    pub acquired_at: Option<String>,
    /// Time from the start to the grant, or to the end without a grant.
    pub waited_ms: u64,
    /// Time from the grant to the end.
    pub held_ms: Option<u64>,
    /// Number of renewals.
    pub renewals: u64,
    /// The reason for the outcome, in words.
    pub reason: Option<String>,
    /// The first holder, if the key was busy.
    pub holder: Option<StatusRow<'a>>,
}

pub(super) fn rfc3339(millis: i64) -> Option<String> {
    let at = Timestamp::from_millisecond(millis).ok()?;
    Some(at.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string())
}
