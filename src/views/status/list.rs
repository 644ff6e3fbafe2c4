//! The list of `dblock status`. A terminal gets one screen: keys in trouble, then busy keys,
//! then idle ones. A pipe gets every lock in one table.

use super::Overview;
use super::card::short_cards;
use super::locks::{self, LockLine};
use crate::health::diagnosis::{Diagnosis, Trouble};
use crate::lock::Key;
use crate::output::screen::{Screen, Tone, max_width, shortened, width, without_colors};
use crate::output::table::{WHOLE, column, table};
use crate::output::text::{moment, plain, rough};
use crate::views::tables::outcome;

/// A line without its newline, and the key that it is about.
pub(crate) type KeyedLine = (Option<Key>, String);

/// Lines reserved for the summary, the note on what was left out, a blank line and the prompt.
const FRAME: usize = 5;

/// The blank line above a table, and its header.
const HEAD: usize = 2;

/// Returns the text of `status`. With `all` it may be longer than the screen.
pub(crate) fn overview(seen: &Overview, screen: Option<Screen>, all: bool) -> String {
    let Some(terminal) = screen else {
        return piped(seen, all);
    };
    let mut sections = Sections::of(seen, all);
    let mut text = sections.summary(screen);
    let reserved = FRAME + 2 * usize::from(seen.gap.is_some());
    let mut room = terminal.height.saturating_sub(reserved);
    // Diagnoses come with their steps if all of them fit, and as a table otherwise.
    let cards = short_cards(seen, screen);
    let height = |line| width(line).div_ceil(terminal.width).max(1);
    let height: usize = without_colors(&cards).lines().map(height).sum();
    if all || height <= room {
        text += &cards;
        room = room.saturating_sub(height);
        sections.troubles.clear();
    }
    let footer = (!all).then(|| sections.fold(room));
    let tables = sections.tables(screen).into_iter();
    text.extend(tables.map(|(_, line)| line + "\n"));
    match footer {
        Some(footer) if !footer.is_empty() => format!("{text}\n{footer}"),
        _ => text,
    }
}

/// Returns the complete list, with one line for each key in trouble.
pub(crate) fn lines(seen: &Overview, screen: Option<Screen>) -> Vec<KeyedLine> {
    let sections = Sections::of(seen, false);
    let summary = sections.summary(screen);
    let summary = summary.lines().map(|line| (None, line.to_owned()));
    summary.chain(sections.tables(screen)).collect()
}

fn piped(seen: &Overview, all: bool) -> String {
    let locks = locks::of(seen);
    let table = locks::table(&locks, seen, None);
    let mut text = match (locks::counts(&locks), trouble_summary(seen)) {
        _ if locks.is_empty() => format!("{}\n", nothing(seen)),
        (counts, _) if counts.is_empty() => table,
        (counts, None) => format!("{counts}.\n{table}"),
        (counts, Some(trouble)) => format!("{counts}. {trouble}.\n{table}"),
    };
    let former: Vec<_> = former_keys(seen).collect();
    if all && !former.is_empty() {
        text += &format!("\n{}", idle_table(&former, seen, None));
    }
    text += &short_cards(seen, None);
    text.extend(gap(seen).map(|line| line + "\n"));
    text
}

/// Returns the healthy keys that appear only in the history.
fn former_keys(seen: &Overview) -> impl Iterator<Item = &Key> {
    seen.pasts.iter().filter_map(|(key, past)| {
        let has_run = past.last.is_some() || past.success.is_some();
        let is_listed = seen.has(key) || seen.free.contains(key);
        let is_well = !seen.diagnoses.contains_key(key);
        (has_run && !is_listed && is_well && seen.is_idle(key)).then_some(key)
    })
}

fn nothing(seen: &Overview) -> &'static str {
    if seen.is_filtered {
        "no lock matches the filter"
    } else {
        "no locks are held"
    }
}

fn trouble_summary(seen: &Overview) -> Option<String> {
    match seen.diagnoses.len() {
        0 => None,
        1 => Some("1 job needs attention".to_owned()),
        count => Some(format!("{count} jobs need attention")),
    }
}

fn gap(seen: &Overview) -> Option<String> {
    Some(plain(&format!("not shown: {}", seen.gap.as_ref()?)))
}

/// The keys on a screen, from top to bottom.
struct Sections<'a> {
    seen: &'a Overview,
    troubles: Vec<(&'a Key, &'a Diagnosis)>,
    busy: Vec<LockLine<'a>>,
    /// Scheduled keys first.
    idle: Vec<&'a Key>,
}

impl<'a> Sections<'a> {
    /// With `all`, the locks of keys in trouble are listed as well as their diagnoses.
    fn of(seen: &'a Overview, all: bool) -> Self {
        let lines = locks::of(seen).into_iter();
        let (idle, mut busy): (Vec<_>, Vec<_>) = lines.partition(|line| line.schedule.is_some());
        busy.retain(|line| all || !line.trouble);
        let idle = idle.iter().filter(|line| !line.trouble);
        Self {
            seen,
            troubles: seen.troubles(),
            busy,
            idle: idle.map(|line| line.key).chain(former_keys(seen)).collect(),
        }
    }

    fn summary(&self, screen: Option<Screen>) -> String {
        let (seen, most) = (self.seen, max_width(screen));
        let kinds = Trouble::ALL.into_iter().filter_map(|kind| {
            let count = seen.count(kind);
            (count > 0).then(|| format!("{count} {kind}"))
        });
        let verdict = match (trouble_summary(seen), seen.schedules.len()) {
            (Some(total), _) => Some(format!("{total}: {}.", Vec::from_iter(kinds).join(", "))),
            (None, 0) if self.busy.is_empty() => Some(nothing(seen).to_owned()),
            (None, 0) => None,
            (None, 1) => Some("1 job is on time.".to_owned()),
            (None, count) => Some(format!("All {count} jobs are on time.")),
        };
        let counts = locks::counts(&self.busy);
        let counts = (self.troubles.is_empty() && !counts.is_empty()).then(|| counts + ".");
        let sentences: Vec<_> = verdict.into_iter().chain(counts).collect();
        let mut text = shortened(&sentences.join(" "), most);
        if self.troubles.is_empty() && !seen.schedules.is_empty() {
            text = Tone::Good.paint(&text, screen);
        }
        text.extend(gap(seen).map(|line| format!("\n{}", shortened(&line, most))));
        text + "\n"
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
            text += "What to do: dblock status KEY\n";
        }
        let busy = keep(&mut self.busy, &mut room);
        if !self.seen.diagnoses.is_empty() {
            room = 0;
        }
        let idle = keep(&mut self.idle, &mut room);
        let mut rest = Vec::new();
        if !busy.is_empty() {
            rest.push(locks::counts(&busy));
        }
        if !idle.is_empty() {
            rest.push(format!("{} idle", idle.len()));
            if idle.iter().all(|key| self.seen.schedule_of(key).is_some()) {
                rest.push("all on time".to_owned());
            }
        }
        match (rest.join(", "), self.seen.is_filtered) {
            (rest, _) if rest.is_empty() => text,
            (rest, true) => format!("{text}Also {rest}: add --all\n"),
            (rest, false) => format!("{text}Also {rest}: dblock status --all\n"),
        }
    }

    fn tables(&self, screen: Option<Screen>) -> Vec<KeyedLine> {
        let troubled = self.troubles.iter().map(|(key, _)| *key).collect();
        let busy = self.busy.iter().map(|line| line.key).collect();
        let tables: [(&Vec<&Key>, String); 3] = [
            (&troubled, trouble_table(&self.troubles, screen)),
            (&busy, locks::table(&self.busy, self.seen, screen)),
            (&self.idle, idle_table(&self.idle, self.seen, screen)),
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
    let rows = troubles.iter().map(|(key, found)| {
        let (kind, why) = (found.kind.to_string(), found.headline.clone());
        ([key.to_string(), kind, why], Tone::Bad)
    });
    table(&columns, rows, screen)
}

fn idle_table(keys: &[&Key], seen: &Overview, screen: Option<Screen>) -> String {
    let columns = [
        column("KEY", WHOLE, 0),
        column("LAST OK", WHOLE, 0).in_zone(seen.now),
        column("HOST", WHOLE, 3),
        column("TOOK", WHOLE, 4),
        column("NEXT DUE", WHOLE, 1),
        column("LAST RUN", WHOLE, 2),
    ];
    let rows = keys.iter().map(|key| {
        let facts = seen.facts(key);
        let (run, last) = (facts.success(), facts.past.last.as_deref());
        let cells = [
            Some(key.to_string()),
            run.as_ref().map(|run| moment(run.at, seen.now)),
            run.as_ref().map(|run| run.host.clone()),
            run.and_then(|run| run.took).map(rough),
            facts.schedule.map(|it| moment(it.due_at(), seen.now)),
            last.filter(|last| !last.succeeded()).map(outcome),
        ];
        (cells.map(Option::unwrap_or_default), Tone::Good)
    });
    table(&columns, rows, screen)
}
