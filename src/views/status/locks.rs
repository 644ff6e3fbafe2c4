//! The table of locks: a line for each key and state.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{idle_state, state_of_service};
use crate::health::Overview;
use crate::lock::{Holder, Key, Kind, SHARED_SLOT_COUNT, State};
use crate::masking::shown_command;
use crate::output::screen::{Screen, Tone};
use crate::output::sentences::{format_end_time, format_frequency, user_at_host};
use crate::output::table::{self, KEEP_WHOLE, TableColumn, column};
use crate::output::text::{format_duration, format_time_with_zone};
use crate::records::Job;
use crate::system::moment::HostTime;

/// The rows of a key in the same state, or its schedule. A service without a lease has neither,
/// and nor has a free key.
pub(super) struct LockLine<'a> {
    pub key: &'a Key,
    state: &'static str,
    rows: Vec<&'a Holder>,
    pub schedule: Option<&'a Job>,
    pub is_in_trouble: bool,
}

/// The words for states, the strongest obstacle first.
const STATES: [&str; 9] = [
    "held", "revoked", "down", "overdue", "expired", "stopped", "blocked", "closed", "idle",
];

fn state_label(state: State) -> &'static str {
    match state {
        State::Closing | State::Done => "closed",
        other => other.as_str(),
    }
}

/// Returns all lines, those in trouble first.
pub(super) fn lock_lines(overview: &Overview) -> Vec<LockLine<'_>> {
    let new = |key, state, rows, schedule| LockLine {
        key,
        state,
        rows,
        schedule,
        is_in_trouble: overview.diagnoses.contains_key(key),
    };

    let mut lines = Vec::new();
    for key in overview.keys() {
        // While a key has a lease, that matters more than its schedule.
        let schedule = if overview.is_idle(key) {
            overview.schedule_of(key)
        } else {
            None
        };

        let mut states: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in overview.rows_of(key) {
            if row.state != State::Done || schedule.is_none() {
                states.entry(state_label(row.state)).or_default().push(row);
            }
        }
        for (state, mut rows) in states {
            rows.sort_by_key(|row| Reverse(row.held));
            lines.push(new(key, state, rows, None));
        }

        if let Some(schedule) = schedule {
            lines.push(new(key, idle_state(schedule), vec![], Some(schedule)));
        } else if overview.services.contains_key(key) && overview.is_idle(key) {
            let state = state_of_service(overview.diagnoses.contains_key(key));
            lines.push(new(key, state, vec![], None));
        }
    }
    for key in &overview.free {
        lines.push(new(key, "free", vec![], None));
    }

    lines.sort_by_key(|line| !line.is_in_trouble);
    lines
}

/// Returns the number of locks in each state: `2 held, 1 idle`.
pub(super) fn format_state_counts(lines: &[LockLine<'_>]) -> String {
    let mut counts = Vec::new();
    for state in STATES {
        let count: usize = lines
            .iter()
            .filter(|line| line.state == state)
            .map(|line| line.rows.len().max(1))
            .sum();
        if count > 0 {
            counts.push(format!("{count} {state}"));
        }
    }
    counts.join(", ")
}

pub(super) fn table(lines: &[LockLine<'_>], overview: &Overview, screen: Option<Screen>) -> String {
    let rows = lines.iter().map(|line| row(line, overview));
    table::table(&columns(), rows, screen)
}

/// Returns the table for a pipe, with each job's next due time. That comes last in its line, because
/// scripts count the columns and the lines.
pub(super) fn table_with_due_times(lines: &[LockLine<'_>], overview: &Overview) -> String {
    let mut columns = columns();
    let full_length = columns.len();
    columns.push(column("NEXT DUE", KEEP_WHOLE, 0));

    let rows = lines.iter().map(|line| {
        let (mut cells, tone) = row(line, overview);
        let next = next_due(line, overview);
        if cells.len() == full_length {
            cells.push(next.unwrap_or_default());
        } else if let (Some(next), Some(rest_of_line)) = (next, cells.last_mut()) {
            *rest_of_line += &format!(" (next due {next})");
        }
        (cells, tone)
    });
    table::table(&columns, rows, None)
}

fn next_due(line: &LockLine<'_>, overview: &Overview) -> Option<String> {
    // A blocked job has two lines. The due time goes on that of its schedule, not of its block.
    if line.schedule.is_none() && overview.is_idle(line.key) {
        return None;
    }
    let at = overview.facts(line.key).next_due()?;
    Some(format_time_with_zone(at, overview.now))
}

fn columns() -> Vec<TableColumn> {
    vec![
        column("", 1, 0),
        column("KEY", KEEP_WHOLE, 0),
        column("STATE", 7, 0),
        column("FOR", 7, 0),
        column("ALIVE", 7, 0),
        column("HOLDER", KEEP_WHOLE, 0),
        column("WAIT", 4, 2),
        column("SKIP", 4, 3),
        column("USUAL", 6, 4),
        column("COMMAND", 24, 6),
        column("NOTE", 24, 5),
    ]
}

fn row(line: &LockLine<'_>, overview: &Overview) -> (Vec<String>, Tone) {
    let mark = if line.is_in_trouble { "!" } else { "" };
    let tone = if line.is_in_trouble {
        Tone::Bad
    } else {
        Tone::Good
    };
    let name = match line.rows.first().map_or(0, |row| row.slots) {
        0 | 1 => line.key.to_string(),
        SHARED_SLOT_COUNT => format!("{} ({} shared)", line.key, line.rows.len()),
        slots => format!("{} {}/{slots}", line.key, line.rows.len()),
    };

    let mut cells = vec![mark.to_owned(), name, line.state.to_owned()];
    cells.extend(detail_cells(line, overview));
    (cells, tone)
}

/// Returns when and where a job last succeeded, and how often it is due.
pub(crate) fn describe_last_success(schedule: &Job, now: HostTime) -> String {
    let every = format_frequency(schedule);
    if let Some(resolution) = &schedule.done.resolution {
        let at = format_time_with_zone(resolution.at, now);
        return format!("resolved {at}, due {every}");
    }

    match schedule.last_success() {
        Some((host, at)) => {
            let at = format_time_with_zone(at, now);
            format!("last ok {at} on {host}, due {every}")
        }
        None => {
            let at = format_time_with_zone(schedule.done.since, now);
            format!("no success since {at}, due {every}")
        }
    }
}

/// Returns the cells after the state. Without a holder, the last one takes the rest of the line.
fn detail_cells(line: &LockLine<'_>, overview: &Overview) -> Vec<String> {
    if let Some(schedule) = line.schedule {
        let age = schedule
            .overdue_by()
            .unwrap_or(schedule.time_since_done_or_created());
        let is_new = overview.facts(line.key).has_never_started()
            && !schedule.is_overdue()
            && schedule.done.resolution.is_none();
        let last_run = if is_new {
            format!("not run yet, due {}", format_frequency(schedule))
        } else {
            describe_last_success(schedule, overview.now)
        };
        return vec![format_duration(age), last_run];
    }
    let [row, others @ ..] = &line.rows[..] else {
        let Some(service) = overview.services.get(line.key) else {
            return vec![String::new()];
        };
        let down_for = format_duration(service.now.since(service.down_since()));
        return vec![
            down_for,
            format!("service last ran on {}", service.last_run().host),
        ];
    };

    let who = user_at_host(&row.claimant);
    let note = row.claimant.note.clone();
    let until = |why| {
        vec![format!(
            "until {} ({why})",
            format_end_time(row, overview.now)
        )]
    };
    let silence = line.rows.iter().map(|row| row.time_since_renewal()).max();
    let alive = match row.state {
        State::Blocked if row.has_no_end() => return vec![note.unwrap_or(format!("by {who}"))],
        State::Blocked => return until(note.unwrap_or(format!("by {who}"))),
        State::Closing | State::Done => return until(format!("last run by {who}")),
        State::Expired => "silent".to_owned(),
        _ if row.kind == Kind::Acquire => "manual".to_owned(),
        _ => format!("{} ago", format_duration(silence.unwrap_or_default())),
    };

    let holders = match others.len() {
        0 => who,
        more => format!("{who} +{more}"),
    };
    let facts = overview.facts(line.key);
    let waiting = blank_if_zero(facts.waiters.len() as u64);
    let skipped = blank_if_zero(overview.skips.get(line.key).copied().unwrap_or(0));
    let usual = match facts.service {
        Some(_) => "always".to_owned(),
        None => facts
            .usual_duration()
            .map(format_duration)
            .unwrap_or_default(),
    };
    let command = match row.kind {
        Kind::Run => shown_command(&row.claimant.command),
        Kind::Acquire | Kind::Block => String::new(),
    };
    // A revocation matters more than the holder's note.
    let remark = match &row.revocation {
        Some(revocation) => revocation.to_string(),
        None => note.unwrap_or_default(),
    };

    vec![
        format_duration(row.held),
        alive,
        holders,
        waiting,
        skipped,
        usual,
        command,
        remark,
    ]
}

fn blank_if_zero(count: u64) -> String {
    match count {
        0 => String::new(),
        _ => count.to_string(),
    }
}
