//! The timeline of `history --timeline`, as text. Pure.

use std::collections::HashMap;

use jiff::{ToSpan, ZonedDateTime};

use super::failures::Failures;
use super::timeline::{Glyph, HistoryChart, Lane};
use crate::health::Overview;
use crate::lock::{Grant, millis};
use crate::output::screen::{
    Screen, Tone, max_width, quote_output_line, shortened, width, without_colors, wrapped,
};
use crate::output::text::{format_with_weekday, to_local_zone, zone_name};
use crate::output::{format_duration, sanitize};
use crate::views::job_output::last_lines;
use crate::views::status::diagnosis_paragraph;

/// Width without a terminal.
const WIDTH: usize = 100;
/// Minimum width of a lane.
const LANE_MIN: usize = 20;
/// The totals are left out if they would make a lane narrower than this.
const LANE_MIN_WITH_TOTALS: usize = 30;
const TODAY: &str = "today";
const TOTALS_HEADER: &str = "  RUNS   BAD  SKIP";
/// Maximum number of diagnoses, and of keys with failures.
const LISTED_MAX: usize = 5;
const QUOTED_LINES: usize = 2;
const QUOTED_WIDTH: usize = 200;

/// Possible distances between two labels on the axis, in minutes.
const TICK_STEPS_MINUTES: [i64; 17] = [
    1,
    2,
    5,
    10,
    15,
    30,
    60,
    120,
    180,
    360,
    720,
    MINUTES_PER_DAY,
    2880,
    10_080,
    20_160,
    40_320,
    161_280,
];
const MINUTES_PER_DAY: i64 = 1440;

/// Returns the list of problems and the chart. `outputs` are the last lines of failed jobs.
pub(crate) fn render_chart(
    chart: &HistoryChart<'_>,
    overview: &Overview,
    outputs: &HashMap<Grant, String>,
    screen: Option<Screen>,
) -> String {
    let mut problems = render_diagnoses(overview, outputs, screen);
    let mut failures = Failures::per_key(chart);
    // A diagnosis that quotes the job's output has already reported its failures.
    failures.retain(|failures| {
        let diagnosis = overview.diagnoses.get(&failures.last.grant.key);
        diagnosis.is_none_or(|diagnosis| !diagnosis.kind.policy().quotes_output)
    });
    for Failures { last, sentence, .. } in failures.iter().take(LISTED_MAX) {
        let line = format!("{}: {sentence}", last.grant.key);
        problems += &render_item(Glyph::Failed, &line, outputs.get(&last.grant), screen);
    }
    problems += &omitted_count_line(failures.len(), "dblock history --failed");

    let lanes = render_lanes(chart, screen);
    // Includes the blank line and the next prompt.
    let height = problems.lines().count() + lanes.lines().count() + 2;
    match screen {
        _ if problems.is_empty() => lanes,
        // When output scrolls, the reader sees its end first.
        Some(screen) if height > screen.height => format!("{lanes}\n{problems}"),
        _ => format!("{problems}\n{lanes}"),
    }
}

fn render_diagnoses(
    overview: &Overview,
    outputs: &HashMap<Grant, String>,
    screen: Option<Screen>,
) -> String {
    let mut text = String::new();
    for (key, diagnosis) in overview.troubles().into_iter().take(LISTED_MAX) {
        let output = if diagnosis.kind.policy().quotes_output {
            outputs
                .iter()
                .find(|(grant, _)| grant.key == *key)
                .map(|(_, output)| output)
        } else {
            None
        };
        text += &diagnosis_paragraph(key, diagnosis, output, screen);
    }
    text + &omitted_count_line(overview.diagnoses.len(), "dblock status")
}

/// Returns a list item, wrapped to the screen, with the end of a job's output below it.
fn render_item(
    glyph: Glyph,
    line: &str,
    output: Option<&String>,
    screen: Option<Screen>,
) -> String {
    let room = max_width(screen).saturating_sub(2);
    let lines = wrapped(&sanitize(line), room, 2).join("\n  ");
    let mut text = format!("{} {lines}\n", painted_symbols(glyph, 1, screen));
    for line in last_lines(output, QUOTED_LINES) {
        text += &quote_output_line(&shortened(&line, QUOTED_WIDTH), 2, screen);
    }
    text
}

fn painted_symbols(glyph: Glyph, count: usize, screen: Option<Screen>) -> String {
    let style = glyph.style();
    style.tone.paint(&style.symbol.repeat(count), screen)
}

fn omitted_count_line(count: usize, command: &str) -> String {
    match count.saturating_sub(LISTED_MAX) {
        0 => String::new(),
        more => format!("  and {more} more; see '{command}'\n"),
    }
}

/// Returns the chart, with times in the reader's zone.
fn render_lanes(chart: &HistoryChart<'_>, screen: Option<Screen>) -> String {
    let Some(widest) = chart.lanes.keys().map(|name| width(&sanitize(name))).max() else {
        return "no history found\n".to_owned();
    };

    let full = screen.map_or(WIDTH, |screen| screen.width);
    let margin = widest.min(full / 3) + 2;
    let room = full.saturating_sub(margin);
    let has_totals = room >= LANE_MIN_WITH_TOTALS + TOTALS_HEADER.len();
    let totals = if has_totals { TOTALS_HEADER } else { "" };
    let columns = (room - totals.len()).max(LANE_MIN);

    let to = chart.to;
    let length = format_duration(millis(chart.span_millis()));
    let end = format!("{} {} ({length})", format_with_weekday(to), zone_name(to));
    let [labels, dates] = axis_lines(chart, columns);
    let axis: String = [dates, labels + totals]
        .iter()
        .filter(|line| !line.trim().is_empty())
        .map(|line| format!("{:margin$}{}\n", "", line.trim_end()))
        .collect();
    let mut text =
        join_or_stack(&[format_with_weekday(chart.from) + " to", end], " ", full) + &axis;

    let mut used_glyphs = Vec::new();
    for (name, lane) in chart.ordered_lanes() {
        let name = shortened(&sanitize(name), margin - 2);
        let tone = if lane.trouble.is_some() {
            Tone::Bad
        } else {
            Tone::Good
        };
        let mut line = tone.paint_line(&name, screen) + &" ".repeat(margin - width(&name));
        for run in lane_cells(chart, lane, columns).chunk_by(PartialEq::eq) {
            match run[0] {
                Some(glyph) => {
                    used_glyphs.push(glyph);
                    line += &painted_symbols(glyph, run.len(), screen);
                }
                None => line += &" ".repeat(run.len()),
            }
        }
        if has_totals {
            let bad = lane.count(Glyph::Failed) + lane.count(Glyph::Broken);
            line += &format!("{:>6}{bad:>6}{:>6}", lane.bars.len(), lane.skip_count());
        }
        text += line.trim_end();
        text += "\n";
    }

    // The first axis may scroll out of sight.
    if screen.is_some_and(|screen| chart.lanes.len() > screen.height / 2) {
        text += &axis;
    }
    if !used_glyphs.is_empty() {
        text += "\n";
        text += &legend(&used_glyphs, full, screen);
    }
    text
}

fn legend(used: &[Glyph], room: usize, screen: Option<Screen>) -> String {
    let entries: Vec<_> = Glyph::BARS
        .into_iter()
        .chain([Glyph::Missed, Glyph::Skipped])
        .filter(|glyph| used.contains(glyph))
        .map(|glyph| {
            format!(
                "{} {}",
                painted_symbols(glyph, 1, screen),
                glyph.style().name
            )
        })
        .collect();
    join_or_stack(&entries, "   ", room)
}

/// Joins parts on one line if they fit, and otherwise gives each its own.
fn join_or_stack(parts: &[String], separator: &str, room: usize) -> String {
    let fits = width(&without_colors(&parts.join(separator))) <= room;
    parts.join(if fits { separator } else { "\n" }) + "\n"
}

fn lane_cells(chart: &HistoryChart<'_>, lane: &Lane<'_>, columns: usize) -> Vec<Option<Glyph>> {
    let edge = |column: usize| {
        let offset = i128::from(chart.span_millis()) * column as i128 / columns as i128;
        // The last column includes the present moment.
        chart.from + offset as i64 + i64::from(column == columns)
    };
    (0..columns)
        .map(|column| lane.glyph_in(edge(column), edge(column + 1)))
        .collect()
}

/// Returns the line with the weekdays or times, and the line with the dates.
fn axis_lines(chart: &HistoryChart<'_>, columns: usize) -> [String; 2] {
    let mut labels = String::new();
    let mut dates = String::new();
    for AxisTick { at, label, date } in axis_ticks(chart, columns) {
        let offset = i128::from(at - chart.from);
        let place = (offset * columns as i128 / i128::from(chart.span_millis())) as usize;
        let is_free = |line: &str| line.is_empty() || line.len() < place;
        if !is_free(&labels) || place >= columns {
            continue;
        }

        if place + label.len() < columns {
            labels = format!("{labels:place$}|{label}");
            if let Some(date) = date
                && is_free(&dates)
                && place + date.len() <= columns
            {
                dates = format!("{dates:place$}{date}");
            }
        } else if date.is_some() && start_of_day(at) == start_of_day(chart.to) {
            // The last day has only just begun. Its name goes to the left of its tick, above it.
            labels = format!("{labels:place$}|");
            dates = with_today_label(&dates, place);
        }
    }

    [labels, dates].map(|line| format!("{line:columns$}"))
}

/// Returns the line of dates with "today" ending at `place`. Dates that are in its way are dropped.
fn with_today_label(mut dates: &str, place: usize) -> String {
    let start = (place + 1).saturating_sub(TODAY.len());
    while !dates.is_empty() && dates.len() >= start {
        dates = match dates.rsplit_once(' ') {
            Some((earlier, _last)) => earlier.trim_end(),
            None => "",
        };
    }
    format!("{dates:start$}{TODAY}")
}

/// A round time on the axis.
#[derive(Debug)]
pub(super) struct AxisTick {
    pub at: i64,
    /// The time of day, or the weekday at midnight.
    pub label: String,
    /// Month and day, at midnight.
    pub date: Option<String>,
}

/// Returns the ticks for an axis of this width.
pub(super) fn axis_ticks(chart: &HistoryChart<'_>, columns: usize) -> Vec<AxisTick> {
    let step = minutes_between_ticks(chart, columns);

    let mut ticks = Vec::new();
    let mut next = start_of_day(chart.from);
    while let Some(day) = next
        && day.timestamp().as_millisecond() <= chart.to
    {
        next = day.checked_add((step / MINUTES_PER_DAY).max(1).days()).ok();
        for minute in (0..MINUTES_PER_DAY).step_by(step as usize) {
            let time = day.saturating_add(minute.minutes());
            let at = time.timestamp().as_millisecond();
            let is_before_next = next.as_ref().is_some_and(|next| time < *next);
            if !is_before_next || !(chart.from..=chart.to).contains(&at) {
                continue;
            }

            let is_midnight = minute == 0;
            let format = if is_midnight { "%a" } else { "%H:%M" };
            ticks.push(AxisTick {
                at,
                label: time.strftime(format).to_string(),
                date: is_midnight.then(|| time.strftime("%m-%d").to_string()),
            });
        }
    }
    ticks
}

/// Returns the shortest of [`TICK_STEPS_MINUTES`] that leaves room for the labels, or else the longest.
fn minutes_between_ticks(chart: &HistoryChart<'_>, columns: usize) -> i64 {
    let minutes = chart.span_millis() / 60_000;
    for step in TICK_STEPS_MINUTES {
        // Single days may be closer together, so that a week shows all of its names.
        let spacing = if step == MINUTES_PER_DAY { 5 } else { 10 };
        if minutes * spacing <= step * columns as i64 {
            return step;
        }
    }

    let [.., longest] = TICK_STEPS_MINUTES;
    longest
}

fn start_of_day(at: i64) -> Option<ZonedDateTime> {
    to_local_zone(at)?.start_of_day().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::LanesArg;
    use crate::health::{Diagnosis, DiagnosisKind, NextStep};
    use crate::lock::{Cause, Ending, Entry, HOUR, Key, Skips, Token};
    use crate::views::history::timeline::tests;

    fn chart(from: i64, to: i64) -> HistoryChart<'static> {
        HistoryChart {
            from,
            to,
            lanes: Default::default(),
            ends_of_failures: Vec::new(),
        }
    }

    #[test]
    fn a_day_that_has_just_begun_is_labelled() {
        let midnight = start_of_day(1_800_000_000_000).expect("a day");
        let to = midnight.timestamp().as_millisecond() + 2 * HOUR;
        let [labels, dates] = axis_lines(&chart(to - 7 * 24 * HOUR, to), 42);
        assert!(
            labels.ends_with('|') && dates.ends_with(" today"),
            "{dates}\n{labels}"
        );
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
                let chart = chart(begin, begin + length);
                let ticks = axis_ticks(&chart, columns);
                assert!(
                    ticks.len() <= columns / 5 + 2,
                    "{length} {columns}: {ticks:?}"
                );
                assert!(ticks.is_sorted_by_key(|tick| tick.at), "{ticks:?}");
                for AxisTick { at: moment, .. } in &ticks {
                    assert_eq!(moment.rem_euclid(minute), 0, "{length} {columns}");
                    assert!((begin..=begin + length).contains(moment));
                }
                assert_eq!(
                    axis_lines(&chart, columns).map(|line| line.len()),
                    [columns; 2]
                );
            }
        }
    }

    #[test]
    fn a_week_has_its_weekdays_and_dates() {
        let monday = start_of_day(1_797_847_200_000).expect("a day");
        let from = monday.timestamp().as_millisecond();
        let [labels, dates] = axis_lines(&chart(from, from + 7 * 24 * HOUR), 42);
        assert!(labels.contains("|Tue  |Wed  |Thu  |Fri  |Sat"), "{labels}");
        assert_eq!(dates.find("12-22"), labels.find("|Tue"), "{dates}");
    }

    #[test]
    fn failures_and_their_last_lines_stay_on_the_screen() {
        let runs = [entry(0, Ending::Timeout), entry(1, Ending::Timeout)];
        let outputs = HashMap::from([(runs[1].grant.clone(), "a\nb\nc\x1bd\n".to_owned())]);
        let chart = HistoryChart::new(&runs, &[], &[], LanesArg::Key, HOUR, None);
        let drawn = |height| {
            let screen = Screen {
                width: 80,
                height,
                color: false,
            };
            render_chart(&chart, &Overview::default(), &outputs, Some(screen))
        };
        assert!(drawn(24).starts_with("x k: failed 2 times since "));
        assert!(drawn(6).ends_with("(timeout)\n  | b\n  | c d\n"));
    }

    #[test]
    fn chart_and_page_begin_with_the_diagnosis() {
        let runs = [entry(0, Ending::Timeout)];
        let chart = HistoryChart::new(&runs, &[], &[], LanesArg::Key, HOUR, None);
        let diagnosis = Diagnosis {
            kind: DiagnosisKind::Failing,
            headline: "again".to_owned(),
            step: NextStep::Command("dblock run".to_owned()),
            effect: Some("on web-1".to_owned()),
            follow_ups: Vec::new(),
            is_warning: false,
        };
        let mut overview = Overview::default();
        overview
            .diagnoses
            .insert(runs[0].grant.key.clone(), diagnosis);
        let outputs = HashMap::from([(runs[0].grant.clone(), "why".to_owned())]);
        let text = render_chart(&chart, &overview, &outputs, None);
        let start = "k: FAILING. Again
            | why
  do now    dblock run
            on web-1

";
        assert!(text.starts_with(start), "{text}");
        let page = crate::views::history::render_page(&chart, &[], &overview, &HashMap::new());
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
        let chart = HistoryChart::new(&rows, &[], &skips, LanesArg::Key, HOUR, None);
        for columns in [30, 60, 100, 120] {
            let drawn = |color| {
                let screen = Screen {
                    width: columns,
                    height: 24,
                    color,
                };
                render_lanes(&chart, Some(screen))
            };
            let (bare, colored) = (drawn(false), drawn(true));
            assert_ne!(bare, colored);
            assert_eq!(bare, without_colors(&colored), "{columns}");
        }
    }

    fn entry(number: i64, ending: Ending) -> Entry {
        let at = HOUR / 2 + number * HOUR / 8;
        tests::entry("k", "", at, at + HOUR / 10, ending)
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
        let chart = HistoryChart::new(&[], &[], &skips, LanesArg::Key, HOUR, None);
        for columns in [40, 80, 200] {
            let screen = Some(Screen {
                width: columns,
                height: 24,
                color: false,
            });
            let text = render_lanes(&chart, screen);
            assert!(text.lines().all(|line| width(line) <= columns), "{text}");
            let lane = text.lines().find(|line| line.starts_with("a key"));
            let lane = lane.expect("the lane is there");
            let dots = lane.matches('.').count();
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
