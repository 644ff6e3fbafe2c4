//! The list of `dblock status`. A terminal gets one screen: keys in trouble, then busy keys,
//! then idle ones. A pipe gets every lock in one table.

use super::card::{diagnosis_titles, short_cards};
use super::locks::{self, LockLine};
use crate::health::{Diagnosis, DiagnosisKind, Overview};
use crate::lock::{Key, Waiter};
use crate::output::screen::{Screen, Tone, max_width, width, without_colors, wrapped};
use crate::output::table::{KEEP_WHOLE, column, table};
use crate::output::text::{format_duration, format_time, sanitize};
use crate::views::endings::outcome_label;

/// A line without its newline, and the key that it is about.
pub(crate) type KeyedLine = (Option<Key>, String);

/// Lines reserved for the summary, the note on what was left out, a blank line and the prompt.
const RESERVED_LINES: usize = 5;

/// The blank line above a table, and its header.
const TABLE_HEADER_LINES: usize = 2;

const WHAT_TO_DO: &str = "What to do: dblock status KEY\n";

/// Returns the text of `status`. With `all` it may be longer than the screen.
pub(crate) fn list_text(overview: &Overview, screen: Option<Screen>, all: bool) -> String {
    let Some(terminal) = screen else {
        return text_for_pipe(overview, all);
    };

    let mut sections = Sections::new(overview, all);
    let mut text = sections.summary(screen);
    // Each further line of the summary, and the footer's second line if something is unread.
    let reserved =
        RESERVED_LINES + text.lines().count() - 1 + usize::from(overview.unread.is_some());
    let mut room = terminal.height.saturating_sub(reserved);

    // Diagnoses come with their steps if all of them fit, or else without, or else as a table.
    let with_steps = short_cards(overview, screen);
    let without_steps = format!("\n{}\n{WHAT_TO_DO}", diagnosis_titles(overview, screen));
    let fitting = [with_steps, without_steps]
        .into_iter()
        .find(|form| all || wrapped_height(form, terminal) <= room);
    if let Some(diagnoses) = fitting {
        text += &diagnoses;
        room = room.saturating_sub(wrapped_height(&diagnoses, terminal));
        sections.troubles.clear();
    }

    let footer = if all {
        String::new()
    } else {
        sections.truncate_to_fit(room)
    };
    for (_, line) in sections.tables(screen) {
        text += &(line + "\n");
    }
    if !footer.is_empty() {
        text += &format!("\n{footer}");
    }
    text
}

/// Returns how many lines a text fills once the terminal has wrapped it.
fn wrapped_height(text: &str, terminal: Screen) -> usize {
    without_colors(text)
        .lines()
        .map(|line| width(line).div_ceil(terminal.width).max(1))
        .sum()
}

/// Returns the complete list, with one line for each key in trouble.
pub(crate) fn keyed_lines(overview: &Overview, screen: Option<Screen>) -> Vec<KeyedLine> {
    let sections = Sections::new(overview, false);
    sections
        .summary(screen)
        .lines()
        .map(|line| (None, line.to_owned()))
        .chain(sections.tables(screen))
        .collect()
}

fn text_for_pipe(overview: &Overview, all: bool) -> String {
    let locks = locks::lock_lines(overview);
    let table = if all {
        locks::table_with_due_times(&locks, overview)
    } else {
        locks::table(&locks, overview, None)
    };

    let counts = locks::format_state_counts(&locks);
    let mut text = if locks.is_empty() {
        format!("{}\n", empty_list_text(overview))
    } else if counts.is_empty() {
        table
    } else if let Some(trouble) = trouble_summary(overview) {
        format!("{counts}. {trouble}.\n{table}")
    } else {
        format!("{counts}.\n{table}")
    };

    let former: Vec<_> = history_only_keys(overview).collect();
    if all && !former.is_empty() {
        text += &format!("\n{}", idle_table(&former, overview, None));
    }
    if !overview.waiters_of_host.is_empty() {
        let waiters: Vec<_> = overview.waiters_of_host.iter().collect();
        text += &format!("\n{}", waiter_table(&waiters, None));
    }

    text += &short_cards(overview, None);
    if let Some(line) = note_on_missing_data(overview) {
        text += &(line + "\n");
    }
    text
}

/// Returns the healthy keys that appear only in the history.
fn history_only_keys(overview: &Overview) -> impl Iterator<Item = &Key> {
    overview.pasts.iter().filter_map(|(key, past)| {
        let has_run = past.last.is_some() || past.success.is_some();
        let is_listed = overview.has_key(key) || overview.free.contains(key);
        let is_well = !overview.diagnoses.contains_key(key);
        (has_run && !is_listed && is_well && overview.is_idle(key)).then_some(key)
    })
}

fn empty_list_text(overview: &Overview) -> &'static str {
    if overview.is_filtered {
        "no lock matches the filter"
    } else {
        "no locks are held"
    }
}

fn trouble_summary(overview: &Overview) -> Option<String> {
    match overview.diagnoses.len() {
        0 => None,
        1 => Some("1 job needs attention".to_owned()),
        count => Some(format!("{count} jobs need attention")),
    }
}

fn note_on_missing_data(overview: &Overview) -> Option<String> {
    let unread = overview.unread.as_ref()?;
    Some(sanitize(&format!("not shown: {unread}")))
}

/// The keys on a screen, from top to bottom.
struct Sections<'a> {
    overview: &'a Overview,
    troubles: Vec<(&'a Key, &'a Diagnosis)>,
    busy: Vec<LockLine<'a>>,
    waiters: Vec<&'a Waiter>,
    /// Scheduled keys first.
    idle: Vec<&'a Key>,
}

impl<'a> Sections<'a> {
    /// With `all`, the locks of keys in trouble are listed as well as their diagnoses. And every
    /// scheduled key is among the idle ones, whose table has the next due time.
    fn new(overview: &'a Overview, all: bool) -> Self {
        let (scheduled, mut busy): (Vec<_>, Vec<_>) = locks::lock_lines(overview)
            .into_iter()
            .partition(|line| line.schedule.is_some());
        busy.retain(|line| all || !line.is_in_trouble);

        let mut idle = if all {
            overview
                .schedules
                .iter()
                .map(|state| &state.key)
                .collect::<Vec<_>>()
        } else {
            scheduled
                .iter()
                .filter(|line| !line.is_in_trouble)
                .map(|line| line.key)
                .collect()
        };
        for key in history_only_keys(overview) {
            if all || !overview.facts(key).past.is_retired() {
                idle.push(key);
            }
        }

        Self {
            overview,
            troubles: overview.troubles(),
            busy,
            waiters: overview.waiters_of_host.iter().collect(),
            idle,
        }
    }

    fn summary(&self, screen: Option<Screen>) -> String {
        let mut sentences = Vec::new();
        if let Some(verdict) = self.verdict() {
            sentences.push(verdict);
        }
        let counts = locks::format_state_counts(&self.busy);
        if self.troubles.is_empty() && !counts.is_empty() {
            sentences.push(counts + ".");
        }
        if !self.waiters.is_empty() {
            sentences.push(format!("{} waiting.", self.waiters.len()));
        }

        let mut lines = wrapped(&sentences.join(" "), max_width(screen), 0);
        if self.troubles.is_empty() && !self.overview.schedules.is_empty() {
            for line in &mut lines {
                *line = Tone::Good.paint(line, screen);
            }
        }

        if let Some(line) = note_on_missing_data(self.overview) {
            lines.extend(wrapped(&line, max_width(screen), 2));
        }
        lines.join("\n") + "\n"
    }

    /// Returns the beginning of the summary, such as `1 job needs attention: 1 FAILING.`
    fn verdict(&self) -> Option<String> {
        if let Some(total) = trouble_summary(self.overview) {
            let mut kinds = Vec::new();
            for kind in DiagnosisKind::ALL {
                let count = self.overview.count(kind);
                if count > 0 {
                    kinds.push(format!("{count} {kind}"));
                }
            }
            Some(format!("{total}: {}.", kinds.join(", ")))
        } else if !self.overview.schedules.is_empty() {
            Some(self.healthy_verdict())
        } else if self.busy.is_empty() && self.waiters.is_empty() {
            Some(empty_list_text(self.overview).to_owned())
        } else {
            None
        }
    }

    /// Returns the verdict on scheduled jobs of which none is in trouble.
    fn healthy_verdict(&self) -> String {
        let schedules = &self.overview.schedules;
        let new = schedules
            .iter()
            .filter(|schedule| self.overview.facts(&schedule.key).has_never_started())
            .count();
        let on_time = schedules.len() - new;

        let mut sentences = Vec::new();
        match on_time {
            0 => {}
            1 => sentences.push("1 job is on time.".to_owned()),
            _ if new == 0 => sentences.push(format!("All {on_time} jobs are on time.")),
            _ => sentences.push(format!("{on_time} jobs are on time.")),
        }
        match new {
            0 => {}
            1 => sentences.push("1 job has not run yet.".to_owned()),
            _ => sentences.push(format!("{new} jobs have not run yet.")),
        }
        sentences.join(" ")
    }

    /// Keeps what fits into `room` lines, and returns a footer that counts the rest.
    fn truncate_to_fit(&mut self, mut room: usize) -> String {
        let mut text = String::new();
        if !self.troubles.is_empty() {
            let more = cut_to_fit(&mut self.troubles, &mut room).len();
            if more > 0 {
                text += &format!("{more} more with problems. ");
            }
            text += WHAT_TO_DO;
        }

        let busy = cut_to_fit(&mut self.busy, &mut room);
        let waiters = cut_to_fit(&mut self.waiters, &mut room);
        if !self.overview.diagnoses.is_empty() {
            room = 0;
        }
        let idle = cut_to_fit(&mut self.idle, &mut room);

        let mut rest = Vec::new();
        if !busy.is_empty() {
            rest.push(locks::format_state_counts(&busy));
        }
        if !waiters.is_empty() {
            rest.push(format!("{} waiting", waiters.len()));
        }
        if !idle.is_empty() {
            rest.push(format!("{} idle", idle.len()));
            let all_on_time = idle
                .iter()
                .map(|key| self.overview.facts(key))
                .all(|facts| facts.schedule.is_some() && !facts.has_never_started());
            if all_on_time {
                rest.push("all on time".to_owned());
            }
        }
        if self.overview.omits_old_keys {
            rest.push("older keys".to_owned());
        }

        let rest = rest.join(", ");
        if rest.is_empty() {
            text
        } else {
            format!("{text}Not shown: {rest} (use --all)\n")
        }
    }

    fn tables(&self, screen: Option<Screen>) -> Vec<KeyedLine> {
        let troubled = self.troubles.iter().map(|(key, _)| *key).collect();
        let busy = self.busy.iter().map(|line| line.key).collect();
        let awaited = self.waiters.iter().map(|waiter| &waiter.key).collect();
        let tables: [(&Vec<&Key>, String); 4] = [
            (&troubled, trouble_table(&self.troubles, screen)),
            (&busy, locks::table(&self.busy, self.overview, screen)),
            (&awaited, waiter_table(&self.waiters, screen)),
            (&self.idle, idle_table(&self.idle, self.overview, screen)),
        ];

        let mut lines = Vec::new();
        for (keys, table) in tables.iter().filter(|(keys, _)| !keys.is_empty()) {
            let mut rows = table.lines();
            // `TABLE_HEADER_LINES` counts these two lines.
            lines.push((None, String::new()));
            if let Some(header) = rows.next() {
                lines.push((None, header.to_owned()));
            }
            for (&key, row) in keys.iter().zip(rows) {
                lines.push((Some(key.clone()), row.to_owned()));
            }
        }
        lines
    }
}

/// Keeps the rows of a table that fit into `room`, and subtracts the table's height from it.
/// Returns the rows that were cut off.
fn cut_to_fit<T>(rows: &mut Vec<T>, room: &mut usize) -> Vec<T> {
    let fitting = room.saturating_sub(TABLE_HEADER_LINES).min(rows.len());
    let rest = rows.split_off(fitting);
    if !rows.is_empty() {
        *room -= rows.len() + TABLE_HEADER_LINES;
    }
    rest
}

fn trouble_table(troubles: &[(&Key, &Diagnosis)], screen: Option<Screen>) -> String {
    let columns = [
        column("KEY", KEEP_WHOLE, 0),
        column("TROUBLE", KEEP_WHOLE, 0).painted(),
        column("WHY", 16, 1),
    ];
    let rows = troubles.iter().map(|(key, diagnosis)| {
        let cells = [
            key.to_string(),
            diagnosis.kind.to_string(),
            diagnosis.headline.clone(),
        ];
        (cells, Tone::Bad)
    });
    table(&columns, rows, screen)
}

fn waiter_table(waiters: &[&Waiter], screen: Option<Screen>) -> String {
    let columns = [
        column("KEY", KEEP_WHOLE, 0),
        column("STATE", 7, 0),
        column("FOR", 7, 0),
        column("WAITER", KEEP_WHOLE, 0),
        column("PID", KEEP_WHOLE, 1),
    ];
    let rows = waiters.iter().map(|waiter| {
        let cells = [
            waiter.key.to_string(),
            "waiting".to_owned(),
            format_duration(waiter.waiting),
            format!("{}@{}", waiter.user, waiter.host),
            waiter.pid.to_string(),
        ];
        (cells, Tone::Good)
    });
    table(&columns, rows, screen)
}

fn idle_table(keys: &[&Key], overview: &Overview, screen: Option<Screen>) -> String {
    // When long keys leave little room, the next due time is the last column to be dropped.
    let has_due_times = keys.iter().any(|key| overview.schedule_of(key).is_some());
    let columns = [
        column("KEY", KEEP_WHOLE, 0),
        column("LAST OK", KEEP_WHOLE, u8::from(has_due_times)).with_zone_in_header(overview.now),
        column("HOST", KEEP_WHOLE, 3),
        column("TOOK", KEEP_WHOLE, 4),
        column("NEXT DUE", KEEP_WHOLE, 0),
        column("LAST RUN", KEEP_WHOLE, 2),
    ];

    let rows = keys.iter().map(|key| {
        let facts = overview.facts(key);
        let run = facts.last_success();
        let failure = facts.past.last.as_deref().filter(|last| !last.succeeded());
        let ending = failure.map(|run| facts.past.resolution.as_deref().unwrap_or(run));
        let last_ok = match &run {
            Some(run) => Some(format_time(run.at, overview.now)),
            // In a pipe, the columns are for programs.
            None if screen.is_some() && facts.schedule.is_some() => Some("never".to_owned()),
            None => None,
        };

        let cells = [
            Some(key.to_string()),
            last_ok,
            run.as_ref().map(|run| run.host.clone()),
            run.and_then(|run| run.took).map(format_duration),
            facts.next_due().map(|at| format_time(at, overview.now)),
            ending.map(outcome_label),
        ];
        let tone = if overview.diagnoses.contains_key(*key) {
            Tone::Bad
        } else {
            Tone::Good
        };
        (cells.map(Option::unwrap_or_default), tone)
    });
    table(&columns, rows, screen)
}
