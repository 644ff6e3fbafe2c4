//! The list of `dblock status`. A terminal gets one screen: keys in trouble, then busy keys,
//! then idle ones. A pipe gets every lock in one table.

use super::card::{short_cards, titles};
use super::locks::{self, LockLine};
use crate::health::{Diagnosis, DiagnosisKind, Overview};
use crate::lock::{Key, Waiter};
use crate::output::screen::{Screen, Tone, max_width, width, without_colors, wrapped};
use crate::output::table::{WHOLE, column, table};
use crate::output::text::{moment, plain, rough};
use crate::views::endings::outcome;

/// A line without its newline, and the key that it is about.
pub(crate) type KeyedLine = (Option<Key>, String);

/// Lines reserved for the summary, the note on what was left out, a blank line and the prompt.
const FRAME: usize = 5;

/// The blank line above a table, and its header.
const HEAD: usize = 2;

const WHAT_TO_DO: &str = "What to do: dblock status KEY\n";

/// Returns the text of `status`. With `all` it may be longer than the screen.
pub(crate) fn list_text(overview: &Overview, screen: Option<Screen>, all: bool) -> String {
    let Some(terminal) = screen else {
        return piped(overview, all);
    };
    let mut sections = Sections::of(overview, all);
    let mut text = sections.summary(screen);
    // Each further line of the summary, and the footer's second line if something is unread.
    let reserved = FRAME + text.lines().count() - 1 + usize::from(overview.unread.is_some());
    let mut room = terminal.height.saturating_sub(reserved);
    let height = |text: &str| -> usize {
        let wrapped_height = |line| width(line).div_ceil(terminal.width).max(1);
        without_colors(text).lines().map(wrapped_height).sum()
    };
    // Diagnoses come with their steps if all of them fit, or else without, or else as a table.
    let with_steps = short_cards(overview, screen);
    let without_steps = format!("\n{}\n{WHAT_TO_DO}", titles(overview, screen));
    let mut forms = [with_steps, without_steps].into_iter();
    if let Some(diagnoses) = forms.find(|form| all || height(form) <= room) {
        text += &diagnoses;
        room = room.saturating_sub(height(&diagnoses));
        sections.troubles.clear();
    }
    let footer = if all {
        String::new()
    } else {
        sections.fold(room)
    };
    let tables = sections.tables(screen).into_iter();
    text.extend(tables.map(|(_, line)| line + "\n"));
    if !footer.is_empty() {
        text += &format!("\n{footer}");
    }
    text
}

/// Returns the complete list, with one line for each key in trouble.
pub(crate) fn lines(overview: &Overview, screen: Option<Screen>) -> Vec<KeyedLine> {
    let sections = Sections::of(overview, false);
    let summary = sections.summary(screen);
    let summary = summary.lines().map(|line| (None, line.to_owned()));
    summary.chain(sections.tables(screen)).collect()
}

fn piped(overview: &Overview, all: bool) -> String {
    let locks = locks::of(overview);
    let table = if all {
        locks::table_with_due_times(&locks, overview)
    } else {
        locks::table(&locks, overview, None)
    };
    let mut text = match (locks::counts(&locks), trouble_summary(overview)) {
        _ if locks.is_empty() => format!("{}\n", nothing(overview)),
        (counts, _) if counts.is_empty() => table,
        (counts, None) => format!("{counts}.\n{table}"),
        (counts, Some(trouble)) => format!("{counts}. {trouble}.\n{table}"),
    };
    let former: Vec<_> = former_keys(overview).collect();
    if all && !former.is_empty() {
        text += &format!("\n{}", idle_table(&former, overview, None));
    }
    if !overview.waiters_of_host.is_empty() {
        let waiters = Vec::from_iter(&overview.waiters_of_host);
        text += &format!("\n{}", waiter_table(&waiters, None));
    }
    text += &short_cards(overview, None);
    text.extend(not_shown(overview).map(|line| line + "\n"));
    text
}

/// Returns the healthy keys that appear only in the history.
fn former_keys(overview: &Overview) -> impl Iterator<Item = &Key> {
    overview.pasts.iter().filter_map(|(key, past)| {
        let has_run = past.last.is_some() || past.success.is_some();
        let is_listed = overview.has(key) || overview.free.contains(key);
        let is_well = !overview.diagnoses.contains_key(key);
        (has_run && !is_listed && is_well && overview.is_idle(key)).then_some(key)
    })
}

fn nothing(overview: &Overview) -> &'static str {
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

fn not_shown(overview: &Overview) -> Option<String> {
    Some(plain(&format!("not shown: {}", overview.unread.as_ref()?)))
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
    fn of(overview: &'a Overview, all: bool) -> Self {
        let lines = locks::of(overview).into_iter();
        let (idle, mut busy): (Vec<_>, Vec<_>) = lines.partition(|line| line.schedule.is_some());
        busy.retain(|line| all || !line.is_in_trouble);
        let scheduled = if all {
            Vec::from_iter(overview.schedules.iter().map(|state| state.job.key()))
        } else {
            let well = idle.iter().filter(|line| !line.is_in_trouble);
            well.map(|line| line.key).collect()
        };
        let is_retired = |key: &Key| overview.facts(key).past.is_retired();
        Self {
            overview,
            troubles: overview.troubles(),
            busy,
            waiters: overview.waiters_of_host.iter().collect(),
            idle: scheduled
                .into_iter()
                .chain(former_keys(overview).filter(|key| all || !is_retired(key)))
                .collect(),
        }
    }

    fn summary(&self, screen: Option<Screen>) -> String {
        let overview = self.overview;
        let most = max_width(screen);
        let kinds = DiagnosisKind::ALL.into_iter().filter_map(|kind| {
            let count = overview.count(kind);
            (count > 0).then(|| format!("{count} {kind}"))
        });
        let verdict = match (trouble_summary(overview), overview.schedules.len()) {
            (Some(total), _) => Some(format!("{total}: {}.", Vec::from_iter(kinds).join(", "))),
            (None, 0) if self.busy.is_empty() && self.waiters.is_empty() => {
                Some(nothing(overview).to_owned())
            }
            (None, 0) => None,
            (None, _) => Some(self.good_news()),
        };
        let counts = locks::counts(&self.busy);
        let mut sentences = Vec::from_iter(verdict);
        if self.troubles.is_empty() && !counts.is_empty() {
            sentences.push(counts + ".");
        }
        if !self.waiters.is_empty() {
            sentences.push(format!("{} waiting.", self.waiters.len()));
        }
        let mut lines = wrapped(&sentences.join(" "), most, 0);
        if self.troubles.is_empty() && !overview.schedules.is_empty() {
            lines = Vec::from_iter(lines.iter().map(|line| Tone::Good.paint(line, screen)));
        }
        lines.extend(
            not_shown(overview)
                .iter()
                .flat_map(|line| wrapped(line, most, 2)),
        );
        lines.join("\n") + "\n"
    }

    /// Returns the verdict on scheduled jobs of which none is in trouble.
    fn good_news(&self) -> String {
        let schedules = &self.overview.schedules;
        let new = schedules
            .iter()
            .filter(|it| self.is_new(it.job.key()))
            .count();
        let on_time = match schedules.len() - new {
            0 => None,
            1 => Some("1 job is on time.".to_owned()),
            count if new == 0 => Some(format!("All {count} jobs are on time.")),
            count => Some(format!("{count} jobs are on time.")),
        };
        let waiting = match new {
            0 => None,
            1 => Some("1 job has not run yet.".to_owned()),
            count => Some(format!("{count} jobs have not run yet.")),
        };
        Vec::from_iter(on_time.into_iter().chain(waiting)).join(" ")
    }

    /// Returns whether a job is only declared, and has never run.
    fn is_new(&self, key: &Key) -> bool {
        let facts = self.overview.facts(key);
        facts.success().is_none() && facts.past.last.is_none() && facts.rows.is_empty()
    }

    /// Keeps what fits into `room` lines, and returns a footer that counts the rest.
    fn fold(&mut self, mut room: usize) -> String {
        fn keep<T>(items: &mut Vec<T>, room: &mut usize) -> Vec<T> {
            let rest = items.split_off(room.saturating_sub(HEAD).min(items.len()));
            if !items.is_empty() {
                *room -= items.len() + HEAD;
            }
            rest
        }
        let mut text = String::new();
        if !self.troubles.is_empty() {
            let more = keep(&mut self.troubles, &mut room).len();
            if more > 0 {
                text += &format!("{more} more in trouble. ");
            }
            text += WHAT_TO_DO;
        }
        let busy = keep(&mut self.busy, &mut room);
        let waiters = keep(&mut self.waiters, &mut room);
        if !self.overview.diagnoses.is_empty() {
            room = 0;
        }
        let idle = keep(&mut self.idle, &mut room);
        let mut rest = Vec::new();
        if !busy.is_empty() {
            rest.push(locks::counts(&busy));
        }
        if !waiters.is_empty() {
            rest.push(format!("{} waiting", waiters.len()));
        }
        if !idle.is_empty() {
            rest.push(format!("{} idle", idle.len()));
            if idle
                .iter()
                .all(|key| self.overview.schedule_of(key).is_some() && !self.is_new(key))
            {
                rest.push("all on time".to_owned());
            }
        }
        if self.overview.omits_old_keys {
            rest.push("older keys".to_owned());
        }
        match (rest.join(", "), self.overview.is_filtered) {
            (rest, _) if rest.is_empty() => text,
            (rest, true) => format!("{text}Also {rest}: add --all\n"),
            (rest, false) => format!("{text}Also {rest}: dblock status --all\n"),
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
            let keys = keys.iter().map(|&key| Some(key.clone()));
            let texts = [""].into_iter().chain(table.lines()).map(str::to_owned);
            lines.extend(std::iter::repeat_n(None, HEAD).chain(keys).zip(texts));
        }
        lines
    }
}

fn trouble_table(troubles: &[(&Key, &Diagnosis)], screen: Option<Screen>) -> String {
    let columns = [
        column("KEY", WHOLE, 0),
        column("TROUBLE", WHOLE, 0).painted(),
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
        column("KEY", WHOLE, 0),
        column("STATE", 7, 0),
        column("FOR", 7, 0),
        column("WAITER", WHOLE, 0),
        column("PID", WHOLE, 1),
    ];
    let rows = waiters.iter().map(|waiter| {
        let cells = [
            waiter.key.to_string(),
            "waiting".to_owned(),
            rough(waiter.waiting),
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
        column("KEY", WHOLE, 0),
        column("LAST OK", WHOLE, u8::from(has_due_times)).in_zone(overview.now),
        column("HOST", WHOLE, 3),
        column("TOOK", WHOLE, 4),
        column("NEXT DUE", WHOLE, 0),
        column("LAST RUN", WHOLE, 2),
    ];
    let rows = keys.iter().map(|key| {
        let facts = overview.facts(key);
        let run = facts.success();
        let failure = facts.past.last.as_deref().filter(|last| !last.succeeded());
        let ending = failure.map(|run| facts.past.resolution.as_deref().unwrap_or(run));
        let last_ok = match &run {
            Some(run) => Some(moment(run.at, overview.now)),
            // In a pipe, the columns are for programs.
            None => screen.and(facts.schedule).map(|_| "never".to_owned()),
        };
        let cells = [
            Some(key.to_string()),
            last_ok,
            run.as_ref().map(|run| run.host.clone()),
            run.and_then(|run| run.took).map(rough),
            facts.next_due().map(|at| moment(at, overview.now)),
            ending.map(outcome),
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
