//! The timeline of `history --timeline`, as text. Pure.

use std::collections::HashMap;
use std::time::Duration;

use jiff::ToSpan;
use jiff::ZonedDateTime;

use super::diagnosis::is_command;
use super::screen::{Screen, Tone, shortened, width, wrapped};
use super::text::{zone, zoned};
use super::{Overview, Trouble, plain, rough};
use crate::lock::Grant;
use crate::output::timeline::failures::Failures;
use crate::output::timeline::{HistoryChart, Lane, Mark};

/// Width without a terminal.
const WIDTH: usize = 100;
/// Smallest width of the chart itself, alone and next to the numbers.
const FEWEST: (usize, usize) = (20, 30);
/// The header of the numbers after each lane.
const NUMBERS: &str = "  RUNS   BAD  SKIP";
/// The symbol for skipped attempts.
const MISSED: char = '.';
/// Largest number of diagnoses, and of keys with failures.
const LISTED: usize = 5;
/// Number of a failed job's last lines.
const QUOTED: usize = 2;

/// Possible distances between two labels on the axis, in minutes.
const STEPS: [i64; 17] = [
    1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880, 10_080, 20_160, 40_320, 161_280,
];
/// Minutes of a day.
const DAY: i64 = 1440;

fn symbol(mark: Mark) -> char {
    match mark {
        Mark::Blocked => '=',
        Mark::Well => '█',
        Mark::ByHand => '▒',
        Mark::Held => '>',
        Mark::Failed => 'x',
        Mark::Broken => '!',
    }
}

/// Returns what went wrong, and the chart. `outputs` are the last lines of failed jobs.
#[must_use]
pub(crate) fn chart(
    timeline: &HistoryChart<'_>,
    seen: &Overview,
    outputs: &HashMap<Grant, String>,
    screen: Option<Screen>,
) -> String {
    let wrong = diagnoses(seen, outputs, screen) + &failures(timeline, seen, outputs, screen);
    let lanes = lanes(timeline, screen);
    // With the blank line and the next prompt.
    let height = wrong.lines().count() + lanes.lines().count() + 2;
    match screen {
        _ if wrong.is_empty() => lanes,
        // Of a text that scrolls, the reader sees the end first.
        Some(screen) if height > screen.height => format!("{lanes}\n{wrong}"),
        _ => format!("{wrong}\n{lanes}"),
    }
}

/// Returns a text behind the symbol of a mark, wrapped to the screen.
fn item(mark: Mark, text: &str, screen: Option<Screen>) -> String {
    let room = screen.map_or(usize::MAX, |screen| screen.width.saturating_sub(2));
    let lines = wrapped(&plain(text), room, 2);
    let symbol = mark.tone().paint(&symbol(mark).to_string(), screen);
    format!("{symbol} {}\n", lines.join("\n  "))
}

/// Returns the mark whose colour a diagnosis has.
pub(super) fn mark_of(trouble: Trouble) -> Mark {
    match trouble {
        Trouble::Blocked => Mark::Blocked,
        _ => Mark::Broken,
    }
}

fn diagnoses(seen: &Overview, outputs: &HashMap<Grant, String>, screen: Option<Screen>) -> String {
    let mut text = String::new();
    for (key, diagnosis) in seen.troubles().into_iter().take(LISTED) {
        text += &item(
            mark_of(diagnosis.word),
            &format!("{key}: {diagnosis}"),
            screen,
        );
        if diagnosis.word == Trouble::Failing {
            let output = outputs.iter().find(|(grant, _)| grant.key == *key);
            text += &quotation(output.map(|(_, text)| text), screen);
        }
        let steps = [
            ("do now:", Some(&diagnosis.step)),
            ("", diagnosis.effect.as_ref()),
        ];
        for (label, step) in steps {
            let Some(step) = step else { continue };
            let screen = screen.filter(|_| !is_command(step));
            let room = screen.map_or(usize::MAX, |screen| screen.width);
            text += &wrapped(&format!("  {label:8}{step}"), room, 10).join("\n");
            text.push('\n');
        }
    }
    text + &more(seen.diagnoses.len(), "dblock status")
}

/// Lists the failures that no diagnosis reports.
fn failures(
    timeline: &HistoryChart<'_>,
    seen: &Overview,
    outputs: &HashMap<Grant, String>,
    screen: Option<Screen>,
) -> String {
    let mut all = Failures::of(timeline);
    all.retain(|failures| {
        let diagnosis = seen.diagnoses.get(&failures.last.grant.key);
        diagnosis.is_none_or(|diagnosis| diagnosis.word != Trouble::Failing)
    });
    let mut text = String::new();
    for Failures { last, sentence, .. } in all.iter().take(LISTED) {
        let key = &last.grant.key;
        text += &item(Mark::Failed, &format!("{key}: {sentence}"), screen);
        text += &quotation(outputs.get(&last.grant), screen);
    }
    text + &more(all.len(), "dblock history --failed")
}

fn quotation(output: Option<&String>, screen: Option<Screen>) -> String {
    let room = screen.map_or(WIDTH, |screen| screen.width);
    let lines = last_lines(output, QUOTED).into_iter();
    lines
        .map(|line| shortened(&format!("  | {line}"), room) + "\n")
        .collect()
}

/// Returns the end of a job's output, safe to print.
pub(super) fn last_lines(output: Option<&String>, count: usize) -> Vec<String> {
    let lines = output.map_or("", |output| output.trim_end()).lines();
    let earlier = lines.clone().count().saturating_sub(count);
    lines.skip(earlier).map(plain).collect()
}

fn more(count: usize, command: &str) -> String {
    match count.saturating_sub(LISTED) {
        0 => String::new(),
        more => format!("  and {more} more: {command}\n"),
    }
}

/// Returns the chart, with times in the reader's zone.
fn lanes(timeline: &HistoryChart<'_>, screen: Option<Screen>) -> String {
    if timeline.lanes.is_empty() {
        return "nothing is recorded\n".to_owned();
    }
    let full = screen.map_or(WIDTH, |screen| screen.width);
    let names = timeline.lanes.iter().map(|lane| width(&plain(&lane.name)));
    let name = names.max().unwrap_or(0).min(full / 3);
    let mut room = full.saturating_sub(name + 2);
    let numbers = room >= FEWEST.1 + NUMBERS.len();
    if numbers {
        room -= NUMBERS.len();
    }
    let columns = room.max(FEWEST.0);

    let length = Duration::from_millis(timeline.length().unsigned_abs());
    let span = [
        format!("{} to", dated(timeline.from)),
        format!(
            "{} {} ({})",
            dated(timeline.to),
            zone(timeline.to),
            rough(length)
        ),
    ];
    let mut text = joined(&span, " ", width(&span.join(" ")) <= full);
    let [labels, dates] = axis(timeline, columns);
    let behind = if numbers { NUMBERS } else { "" };
    let axis: String = [dates, labels + behind]
        .iter()
        .filter(|line| !line.trim().is_empty())
        .map(|line| format!("{:name$}  {}\n", "", line.trim_end()))
        .collect();
    text += &axis;
    let mut used: Vec<Mark> = Vec::new();
    let mut missed = false;
    for lane in &timeline.lanes {
        let label = shortened(&plain(&lane.name), name);
        let space = " ".repeat(name - width(&label) + 2);
        let cells = cells(timeline, lane, columns);
        used.extend(cells.iter().filter_map(|cell| cell.mark()));
        missed |= cells.contains(&Cell::Missed);
        let mut line = label + &space + &painted(&cells, screen);
        if numbers {
            let bad = lane.count(Mark::Failed) + lane.count(Mark::Broken);
            line += &format!("{:>6}{bad:>6}{:>6}", lane.bars.len(), lane.skipped());
        }
        text += line.trim_end();
        text.push('\n');
    }
    // The first one may scroll out of sight.
    if screen.is_some_and(|screen| timeline.lanes.len() > screen.height / 2) {
        text += &axis;
    }
    let used = Mark::ALL.into_iter().filter(|mark| used.contains(mark));
    let mut legend: Vec<(char, Option<Tone>, &str)> = used
        .map(|mark| (symbol(mark), Some(mark.tone()), mark.as_str()))
        .collect();
    if missed {
        legend.push((MISSED, None, "skipped, because it was busy"));
    }
    if !legend.is_empty() {
        // A symbol, a blank, a word, and the space between two of these.
        let between = "   ";
        let widths = legend.iter().map(|(.., word)| 2 + width(word));
        let needed = widths.sum::<usize>() + between.len() * (legend.len() - 1);
        let part = |(symbol, tone, word): (char, Option<Tone>, &str)| {
            let symbol = symbol.to_string();
            let symbol = tone.map_or(symbol.clone(), |tone| tone.paint(&symbol, screen));
            format!("{symbol} {word}")
        };
        let parts: Vec<String> = legend.into_iter().map(part).collect();
        text.push('\n');
        text += &joined(&parts, between, needed <= full);
    }
    text
}

/// Returns parts in one line if they fit, and otherwise in one line each.
fn joined(parts: &[String], between: &str, fit: bool) -> String {
    parts.join(if fit { between } else { "\n" }) + "\n"
}

/// The content of one column of a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cell {
    Nothing,
    Missed,
    Lease(Mark),
}

impl Cell {
    fn mark(self) -> Option<Mark> {
        match self {
            Self::Lease(mark) => Some(mark),
            Self::Nothing | Self::Missed => None,
        }
    }
}

fn cells(timeline: &HistoryChart<'_>, lane: &Lane<'_>, columns: usize) -> Vec<Cell> {
    let edge = |column: usize| timeline.from + share(timeline.length(), column, columns);
    let cell = |column: usize| {
        // Includes what ends at this moment.
        let last = i64::from(column + 1 == columns);
        let (from, to) = (edge(column), edge(column + 1) + last);
        match lane.mark_in(from, to) {
            Some(mark) => Cell::Lease(mark),
            None if lane.missed_in(from, to) => Cell::Missed,
            None => Cell::Nothing,
        }
    };
    (0..columns).map(cell).collect()
}

/// Returns `whole * part / parts`.
fn share(whole: i64, part: usize, parts: usize) -> i64 {
    let [part, parts] = [part, parts].map(|number| i128::try_from(number).unwrap_or(1));
    i64::try_from(i128::from(whole) * part / parts.max(1)).unwrap_or(whole)
}

/// Returns the cells of a lane as text. Equal neighbours are painted together.
fn painted(cells: &[Cell], screen: Option<Screen>) -> String {
    let mut text = String::new();
    for run in cells.chunk_by(|one, other| one == other) {
        let (symbol, tone) = match run[0] {
            Cell::Nothing => (' ', None),
            Cell::Missed => (MISSED, Some(Tone::Faint)),
            Cell::Lease(mark) => (symbol(mark), Some(mark.tone())),
        };
        let symbols = String::from(symbol).repeat(run.len());
        text += &match tone {
            Some(tone) => tone.paint(&symbols, screen),
            None => symbols,
        };
    }
    text
}

/// Returns the line with the weekdays or times, and the line with the dates.
fn axis(timeline: &HistoryChart<'_>, columns: usize) -> [String; 2] {
    let (mut labels, mut dates) = (String::new(), String::new());
    for Tick { at, label, date } in ticks(timeline, columns) {
        let behind = at - timeline.from;
        let place = i128::from(behind) * columns as i128 / i128::from(timeline.length());
        let Ok(place) = usize::try_from(place) else {
            continue;
        };
        let is_free = |line: &str| line.is_empty() || line.len() < place;
        if !is_free(&labels) || place + label.len() >= columns {
            continue;
        }
        labels = format!("{labels:place$}|{label}");
        if let Some(date) = date.filter(|date| is_free(&dates) && place + date.len() <= columns) {
            dates = format!("{dates:place$}{date}");
        }
    }
    [labels, dates].map(|line| format!("{line:columns$}"))
}

/// A round time on the axis.
#[derive(Debug)]
pub(super) struct Tick {
    pub at: i64,
    /// The time of day, or the weekday at midnight.
    pub label: String,
    /// Month and day, at midnight.
    pub date: Option<String>,
}

/// Returns the ticks for an axis of this width.
pub(super) fn ticks(timeline: &HistoryChart<'_>, columns: usize) -> Vec<Tick> {
    let minutes = timeline.length() / 60_000;
    let fits = |step: &&i64| {
        // Single days may stand closer, so that a week has all of its names.
        let each = if **step == DAY { 5 } else { 10 };
        minutes * each <= **step * i64::try_from(columns).unwrap_or(1)
    };
    let step = STEPS
        .iter()
        .find(fits)
        .copied()
        .unwrap_or(STEPS[STEPS.len() - 1]);
    let mut ticks = Vec::new();
    let Some(mut day) = begin_of_day(timeline.from) else {
        return ticks;
    };
    let (days, within) = ((step / DAY).max(1), step.min(DAY));
    while day.timestamp().as_millisecond() <= timeline.to {
        let Ok(next) = day.checked_add(days.days()) else {
            break;
        };
        let mut tick = day.clone();
        let mut passed = 0;
        while passed < DAY && tick < next {
            let moment = tick.timestamp().as_millisecond();
            if (timeline.from..=timeline.to).contains(&moment) {
                let format = if passed == 0 { "%a" } else { "%H:%M" };
                ticks.push(Tick {
                    at: moment,
                    label: tick.strftime(format).to_string(),
                    date: (passed == 0).then(|| tick.strftime("%m-%d").to_string()),
                });
            }
            passed += within;
            let Ok(later) = tick.checked_add(within.minutes()) else {
                break;
            };
            tick = later;
        }
        day = next;
    }
    ticks
}

fn begin_of_day(at: i64) -> Option<ZonedDateTime> {
    zoned(at)?.start_of_day().ok()
}

/// Formats a time to the second, with its weekday and without its zone.
pub(super) fn dated(at: i64) -> String {
    let text = zoned(at).map(|at| at.strftime("%a %Y-%m-%d %H:%M:%S").to_string());
    text.unwrap_or_else(|| "unknown".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{
        Cause, Claimant, Ending, Entry, Grant, HOUR, Key, Kind, Owner, Skips, Token,
    };
    use crate::output::diagnosis::Diagnosis;
    use crate::output::screen::without_colors;
    use crate::output::timeline::Grouping;

    fn timeline(from: i64, to: i64) -> HistoryChart<'static> {
        HistoryChart {
            from,
            to,
            lanes: Vec::new(),
        }
    }

    #[test]
    fn ticks_are_round_and_have_room() {
        let minute = 60_000;
        for length in [
            0,
            minute,
            17 * minute,
            HOUR,
            26 * HOUR,
            800 * HOUR,
            5000 * HOUR,
        ] {
            for columns in [20, 60, 200] {
                let begin = 1_790_000_123_456;
                let timeline = timeline(begin, begin + length);
                let ticks = ticks(&timeline, columns);
                assert!(
                    ticks.len() <= columns / 5 + 2,
                    "{length} {columns}: {ticks:?}"
                );
                assert!(ticks.is_sorted_by_key(|tick| tick.at), "{ticks:?}");
                for Tick { at: moment, .. } in &ticks {
                    assert_eq!(moment.rem_euclid(minute), 0, "{length} {columns}");
                    assert!((begin..=begin + length).contains(moment));
                }
                assert_eq!(
                    axis(&timeline, columns).map(|line| line.len()),
                    [columns; 2]
                );
            }
        }
    }

    #[test]
    fn a_week_has_its_weekdays_and_dates() {
        let monday = begin_of_day(1_797_847_200_000).expect("a day");
        let from = monday.timestamp().as_millisecond();
        let [labels, dates] = axis(&timeline(from, from + 7 * 24 * HOUR), 42);
        assert!(labels.contains("|Tue  |Wed  |Thu  |Fri  |Sat"), "{labels}");
        assert_eq!(dates.find("12-22"), labels.find("|Tue"), "{dates}");
    }

    #[test]
    fn failures_and_their_last_lines_stay_on_the_screen() {
        let runs = [entry(0, Ending::Timeout), entry(1, Ending::Timeout)];
        let outputs = HashMap::from([(runs[1].grant.clone(), "a\nb\nc\x1bd\n".to_owned())]);
        let timeline = HistoryChart::new(&runs, &[], &[], Grouping::Key, HOUR, None);
        let drawn = |height| {
            let screen = Screen {
                width: 80,
                height,
                color: false,
            };
            chart(&timeline, &Overview::default(), &outputs, Some(screen))
        };
        assert!(drawn(24).starts_with("x k: failed 2 times since "));
        assert!(drawn(6).ends_with("(timeout)\n  | b\n  | c d\n"));
    }

    #[test]
    fn chart_and_page_begin_with_the_diagnosis() {
        let runs = [entry(0, Ending::Timeout)];
        let timeline = HistoryChart::new(&runs, &[], &[], Grouping::Key, HOUR, None);
        let diagnosis = Diagnosis {
            word: Trouble::Failing,
            headline: "again".to_owned(),
            step: "dblock run".to_owned(),
            effect: Some("on web-1".to_owned()),
            then: None,
        };
        let mut seen = Overview::default();
        seen.diagnoses.insert(runs[0].grant.key.clone(), diagnosis);
        let outputs = HashMap::from([(runs[0].grant.clone(), "why".to_owned())]);
        let text = chart(&timeline, &seen, &outputs, None);
        let start = "! k: FAILING: again\n  | why\n  do now: dblock run\n          on web-1\n\n";
        assert!(text.starts_with(start), "{text}");
        let page = crate::output::page(&timeline, &[], &seen, &HashMap::new());
        let first = page.split("<h2").nth(1).expect("a section");
        assert!(first.contains("<code>dblock run</code>"), "{first}");
    }

    #[test]
    fn colours_change_nothing_but_the_colour() {
        let skips = [Skips {
            key: Key::new("k").expect("a key"),
            hour: 0,
            cause: Cause::Held,
            token: Token(1),
            count: 9,
            in_a_row: 9,
            last_at: HOUR / 2,
        }];
        let rows: Vec<_> = [Ending::Exited, Ending::Released, Ending::Lost]
            .into_iter()
            .enumerate()
            .map(|(number, ending)| entry(i64::try_from(number).expect("few"), ending))
            .collect();
        let timeline = HistoryChart::new(&rows, &[], &skips, Grouping::Key, HOUR, None);
        for columns in [30, 60, 100, 120] {
            let drawn = |color| {
                let screen = Screen {
                    width: columns,
                    height: 24,
                    color,
                };
                lanes(&timeline, Some(screen))
            };
            let (bare, colored) = (drawn(false), drawn(true));
            assert_ne!(bare, colored);
            assert_eq!(bare, without_colors(&colored), "{columns}");
        }
    }

    fn entry(number: i64, ending: Ending) -> Entry {
        let at = HOUR / 2 + number * HOUR / 8;
        Entry {
            grant: Grant {
                key: Key::new("k").expect("a key"),
                slot: 0,
                owner: Owner::generate(),
                token: Token(number.unsigned_abs()),
            },
            kind: Kind::Run,
            claimant: Claimant::default(),
            ending,
            status: (ending == Ending::Exited).then_some(0),
            signal: None,
            reason: None,
            waited: None,
            held: Duration::ZERO,
            renewals: 0,
            every: None,
            acquired_at: Some(at),
            ended_at: Some(at + HOUR / 10),
            reported_by_others: false,
        }
    }

    #[test]
    fn a_lane_is_as_wide_as_the_screen_and_no_wider() {
        let key = "a key with rather a long name, longer than a third of it";
        let skips = [Skips {
            key: Key::new(key).expect("a key"),
            hour: 0,
            cause: Cause::Held,
            token: Token(1),
            count: 9,
            in_a_row: 9,
            last_at: HOUR / 2,
        }];
        let timeline = HistoryChart::new(&[], &[], &skips, Grouping::Key, HOUR, None);
        for columns in [40, 80, 200] {
            let screen = Some(Screen {
                width: columns,
                height: 24,
                color: false,
            });
            let text = lanes(&timeline, screen);
            assert!(text.lines().all(|line| width(line) <= columns), "{text}");
            let lane = text.lines().find(|line| line.starts_with("a key"));
            let lane = lane.expect("the lane is there");
            let dots = lane.matches(MISSED).count();
            assert!(dots * 5 > columns && dots * 2 < columns, "{text}");
            assert_eq!(
                lane.ends_with("     0     0     9"),
                columns >= 80,
                "{text}"
            );
            assert!(text.contains(". skipped"), "{text}");
        }
    }
}
