//! The list of `dblock status`. A terminal gets one screen: trouble, then what runs, then
//! what is idle. A pipe gets every lock in one table.

use super::Overview;
use super::card::{Card, INDENT};
use super::locks::{self, Line};
use crate::lock::Key;
use crate::output::diagnosis::{Diagnosis, Trouble};
use crate::output::screen::{Screen, Tone, shortened, width};
use crate::output::table::{Column, Table, WHOLE, column};
use crate::output::tables::outcome;
use crate::output::text::{moment, plain, rough};

/// Lines without their ends, each with the key that it is about.
type Lines = Vec<(Option<Key>, String)>;

/// Lines of a screen that are not for keys: the summary, what was left out, a blank line
/// and the prompt.
const FRAME: usize = 5;

/// The blank line above a table, and its header.
const HEAD: usize = 2;

/// Returns the text of `status`. With `all` it may be longer than the screen.
#[must_use]
pub(crate) fn overview(seen: &Overview, screen: Option<Screen>, all: bool) -> String {
    let Some(screen) = screen else {
        return piped(seen, all);
    };
    let mut parts = Parts::of(seen, all);
    let mut room = match all {
        true => usize::MAX,
        false => screen
            .height
            .saturating_sub(FRAME + 2 * usize::from(seen.gap.is_some())),
    };
    let mut text = parts.summary(Some(screen));
    if let Some((cards, height)) = cards(seen, screen, room) {
        text += &cards;
        room -= height;
        parts.troubles.clear();
    }
    let left_out = if all { String::new() } else { parts.fold(room) };
    text.extend(
        parts
            .tables(Some(screen))
            .into_iter()
            .map(|(_, line)| line + "\n"),
    );
    text + &left_out
}

/// Returns the complete list, with one line for each key in trouble.
#[must_use]
pub(crate) fn lines(seen: &Overview, screen: Option<Screen>) -> Lines {
    let parts = Parts::of(seen, false);
    let summary = parts.summary(screen);
    let summary = summary.lines().map(|line| (None, line.to_owned()));
    summary.chain(parts.tables(screen)).collect()
}

fn piped(seen: &Overview, all: bool) -> String {
    let locks = locks::of(seen);
    let mut text = match (locks::counts(&locks), need_a_look(seen)) {
        _ if locks.is_empty() => format!("{}\n", nothing(seen)),
        (counts, _) if counts.is_empty() => counts,
        (counts, None) => format!("{counts}.\n"),
        (counts, Some(trouble)) => format!("{counts}. {trouble}.\n"),
    };
    if !locks.is_empty() {
        text += &locks::table(&locks, seen, None);
    }
    if all {
        let mut others = Parts::of(seen, all).idle;
        others.retain(|key| !seen.has(key));
        if !others.is_empty() {
            text += &format!("\n{}", idle_table(&others, seen, None));
        }
    }
    text.extend(
        seen.troubles()
            .into_iter()
            .map(|trouble| short_card(trouble, seen, None)),
    );
    text.extend(gap(seen).map(|line| line + "\n"));
    text
}

fn nothing(seen: &Overview) -> &'static str {
    match seen.is_filtered {
        true => "no lock matches the filter",
        false => "no locks are held",
    }
}

fn need_a_look(seen: &Overview) -> Option<String> {
    match seen.diagnoses.len() {
        0 => None,
        1 => Some("1 needs a look".to_owned()),
        count => Some(format!("{count} need a look")),
    }
}

fn gap(seen: &Overview) -> Option<String> {
    Some(plain(&format!("left out: {}", seen.gap.as_ref()?)))
}

/// Returns a diagnosis with its steps, below a blank line.
fn short_card(
    (key, diagnosis): (&Key, &Diagnosis),
    seen: &Overview,
    screen: Option<Screen>,
) -> String {
    let mut card = Card::new(screen);
    card.trouble(key, diagnosis);
    let output = seen
        .outputs
        .get(key)
        .filter(|_| diagnosis.word == Trouble::Failing);
    if let Some(line) = output.and_then(|text| text.trim_end().lines().last()) {
        let room = screen.map_or(usize::MAX, |screen| screen.width.saturating_sub(INDENT));
        card.verbatim("", &shortened(&plain(&format!("| {line}")), room));
    }
    card.steps(diagnosis);
    format!("\n{}", card.text)
}

/// Returns all diagnoses with their steps, and their height, if they fit into `room` lines.
fn cards(seen: &Overview, screen: Screen, room: usize) -> Option<(String, usize)> {
    let (mut text, mut height) = (String::new(), 0);
    for trouble in seen.troubles() {
        let bare = short_card(
            trouble,
            seen,
            Some(Screen {
                color: false,
                ..screen
            }),
        );
        let heights = bare
            .lines()
            .map(|line| width(line).div_ceil(screen.width).max(1));
        height += heights.sum::<usize>();
        if height > room {
            return None;
        }
        text += &short_card(trouble, seen, Some(screen));
    }
    Some((text, height))
}

/// The keys of a screen, in its order.
struct Parts<'a> {
    seen: &'a Overview,
    troubles: Vec<(&'a Key, &'a Diagnosis)>,
    busy: Vec<Line<'a>>,
    /// Those with a schedule first.
    idle: Vec<&'a Key>,
}

impl<'a> Parts<'a> {
    /// With `all`, the locks of keys in trouble are listed besides their diagnoses.
    fn of(seen: &'a Overview, all: bool) -> Self {
        let lines = locks::of(seen).into_iter();
        let (idle, mut busy): (Vec<_>, Vec<_>) = lines.partition(|line| line.book.is_some());
        busy.retain(|line| all || !line.trouble);
        let others = seen.pasts.iter().filter(|(key, past)| {
            let has_run = past.last.is_some() || past.success.is_some();
            has_run && !seen.has(key) && seen.is_idle(key) && !seen.free.contains(key)
        });
        let idle = idle
            .iter()
            .map(|line| line.key)
            .chain(others.map(|(key, _)| key));
        Self {
            seen,
            troubles: seen.troubles(),
            busy,
            idle: idle
                .filter(|key| !seen.diagnoses.contains_key(key))
                .collect(),
        }
    }

    fn summary(&self, screen: Option<Screen>) -> String {
        let seen = self.seen;
        let verdict = match (need_a_look(seen), seen.schedules.len()) {
            (Some(trouble), _) => {
                let kinds = Trouble::ALL.into_iter().filter_map(|word| {
                    let count = seen
                        .diagnoses
                        .values()
                        .filter(|one| one.word == word)
                        .count();
                    (count > 0).then(|| format!("{count} {word}"))
                });
                Some(format!(
                    "{trouble}: {}.",
                    kinds.collect::<Vec<_>>().join(", ")
                ))
            }
            (None, 0) if self.busy.is_empty() => Some(nothing(seen).to_owned()),
            (None, 0) => None,
            (None, 1) => Some("1 job is on time.".to_owned()),
            (None, count) => Some(format!("All {count} jobs are on time.")),
        };
        let counts = locks::counts(&self.busy);
        let counts = (self.troubles.is_empty() && !counts.is_empty()).then(|| counts + ".");
        let most = screen.map_or(usize::MAX, |screen| screen.width);
        let sentences: Vec<_> = verdict.into_iter().chain(counts).collect();
        let mut text = shortened(&sentences.join(" "), most);
        if self.troubles.is_empty() && !seen.schedules.is_empty() {
            text = Tone::Good.paint(&text, screen);
        }
        text.extend(gap(seen).map(|line| format!("\n{}", shortened(&line, most))));
        text + "\n"
    }

    /// Keeps what fits into `room` lines, and returns the lines that account for the rest.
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
            if idle.iter().all(|key| self.seen.book_of(key).is_some()) {
                rest.push("all on time".to_owned());
            }
        }
        if !rest.is_empty() {
            let how = if self.seen.is_filtered {
                "add"
            } else {
                "dblock status"
            };
            text += &format!("Another {}: {how} --all\n", rest.join(", "));
        }
        if text.is_empty() {
            text
        } else {
            format!("\n{text}")
        }
    }

    fn tables(&self, screen: Option<Screen>) -> Lines {
        let mut lines = Lines::new();
        let mut add = |keys: Vec<&Key>, table: String| {
            if !keys.is_empty() {
                let keys = [None; HEAD].into_iter().chain(keys.into_iter().map(Some));
                let texts = [""].into_iter().chain(table.lines());
                lines.extend(
                    keys.zip(texts)
                        .map(|(key, text)| (key.cloned(), text.to_owned())),
                );
            }
        };
        let keys = self.troubles.iter().map(|(key, _)| *key);
        add(keys.collect(), trouble_table(&self.troubles, screen));
        let keys = self.busy.iter().map(|line| line.key);
        add(keys.collect(), locks::table(&self.busy, self.seen, screen));
        add(self.idle.clone(), idle_table(&self.idle, self.seen, screen));
        lines
    }
}

fn trouble_table(troubles: &[(&Key, &Diagnosis)], screen: Option<Screen>) -> String {
    const COLUMNS: &[Column] = &[
        column("KEY", WHOLE, 0),
        column("TROUBLE", WHOLE, 0),
        column("WHY", 16, 1),
    ];
    let mut table = Table::new(COLUMNS);
    table.paint_only("TROUBLE");
    for (key, Diagnosis { word, headline, .. }) in troubles {
        table.push(
            [key.to_string(), word.to_string(), headline.clone()],
            Tone::Bad,
        );
    }
    table.text(screen)
}

fn idle_table(keys: &[&Key], seen: &Overview, screen: Option<Screen>) -> String {
    const COLUMNS: &[Column] = &[
        column("KEY", WHOLE, 0),
        column("LAST OK", WHOLE, 0),
        column("HOST", WHOLE, 3),
        column("TOOK", WHOLE, 4),
        column("NEXT DUE", WHOLE, 1),
        column("LAST RUN", WHOLE, 2),
    ];
    let mut table = Table::new(COLUMNS);
    table.name_zone_of(1, seen.now);
    for key in keys {
        let facts = seen.facts(key);
        let run = facts.success();
        let last = facts.past.last.as_deref().filter(|last| !last.succeeded());
        let cells = [
            Some(key.to_string()),
            run.as_ref().map(|run| moment(run.at, seen.now)),
            run.as_ref().map(|run| run.host.clone()),
            run.and_then(|run| run.took).map(rough),
            facts.book.map(|book| moment(book.due_at(), seen.now)),
            last.map(outcome),
        ];
        table.push(cells.map(Option::unwrap_or_default), Tone::Good);
    }
    table.text(screen)
}
