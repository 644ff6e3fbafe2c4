//! The HTML page of `history --html`: a single file without scripts or external
//! resources, so that it can be sent by mail. Pure.

use std::collections::HashMap;
use std::time::Duration;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart::{last_lines, ticks};
use super::failures::Failures;
use super::list::{cause_text, command, holder, remark};
use super::timeline::{Bar, BarSource, Glyph, HistoryChart, Lane, spread};
use crate::health::{NextStep, Overview};
use crate::lock::{Grant, Skips, State, millis};
use crate::output::screen::shortened;
use crate::output::text::{dated, rfc3339, zone};
use crate::output::{plain, rough};
use crate::views::endings::{outcome, reason};
use crate::views::status::headline;

const STYLE: &str = include_str!("page.css");
/// The page must not load or execute anything, whatever its texts contain.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
/// Width of the axis, in characters, for the distance between its labels.
const COLUMNS: usize = 90;
const LIST_MAX: usize = 50;
/// Longest command and remark, in columns.
const LONGEST: usize = 120;
const QUOTED_LINES: usize = 10;
/// Shorter times are mostly the store's round trips, and get no chart.
const WORTH_A_CHART: Duration = Duration::from_secs(1);
/// Number of labels that fit on the axis of a phone.
const NARROW: usize = 8;

/// Returns the runs whose last lines the page and the chart may show.
pub(crate) fn quoted(timeline: &HistoryChart<'_>) -> Vec<Grant> {
    Failures::of(timeline)
        .into_iter()
        .take(LIST_MAX)
        .map(|failures| failures.last.grant.clone())
        .collect()
}

/// Returns the page for a timeline by key, for the skip counters, and for the state of
/// the keys now. `outputs` are the last lines of failed jobs.
pub(crate) fn page(
    timeline: &HistoryChart<'_>,
    skips: &[Skips],
    overview: &Overview,
    outputs: &HashMap<Grant, String>,
) -> String {
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta http-equiv="Content-Security-Policy" content=(POLICY);
                title { "dblock: what ran when" }
                style { (PreEscaped(STYLE)) }
            }
            body {
                a class="skip-link" href="#leases" { "Skip to the table of all leases" }
                header {
                    h1 { "What ran when" }
                    p {
                        (moment(timeline.from)) " to " (moment(timeline.to))
                        " (" (rough(millis(timeline.length()))) ")"
                    }
                    p class="faint" {
                        "Times are in " (zone(timeline.to))
                        ". Written by dblock " (env!("CARGO_PKG_VERSION")) "."
                    }
                }
                main {
                    (right_now(overview))
                    (what_went_wrong(timeline, outputs))
                    @if timeline.lanes.is_empty() {
                        p { "Nothing is recorded." }
                    } @else {
                        (lanes(timeline))
                        (summary(timeline))
                        (times(timeline))
                        (skipped(skips))
                        (leases(timeline))
                    }
                }
            }
        }
    };
    markup.into_string()
}

/// Returns a table with a key in each row. It scrolls with the keyboard, and is labelled by
/// the heading with this id.
fn table(heading: &str, columns: &[Markup], rows: &Markup) -> Markup {
    html! {
        div class="scroll" tabindex="0" role="region" aria-labelledby=(heading) {
            table {
                thead { tr { (texts(&["Key"])) @for headers in columns { (headers) } } }
                tbody { (rows) }
            }
        }
    }
}

fn texts(headers: &[&str]) -> Markup {
    html! { @for header in headers { th scope="col" { (header) } } }
}

fn numbers(headers: &[&str]) -> Markup {
    html! { @for header in headers { th scope="col" class="number" { (header) } } }
}

fn summary(timeline: &HistoryChart<'_>) -> Markup {
    let columns = [
        numbers(&["Leases", "Ok", "Failed", "Lost", "Skipped"]),
        numbers(&["Held: median", "95 %", "longest"]),
        numbers(&["Waited: median", "longest"]),
    ];
    let rows = html! {
        @for (name, lane) in timeline.ordered() {
            tr {
                th scope="row" { (plain(name)) }
                td class="number" { (lane.bars.len()) }
                @for glyph in [Glyph::Succeeded, Glyph::Failed, Glyph::Broken] {
                    td class="number" { (lane.count(glyph)) }
                }
                td class="number" { (lane.skipped()) }
                // Only completed runs show how long a job takes.
                @let completed = lane.bars.iter().filter(|bar| bar.glyph < Glyph::Held);
                @for length in spread(completed.filter_map(held)) { (time(length)) }
                @let [median, _, longest] = spread(lane.bars.iter().filter_map(waited));
                (time(median)) (time(longest))
            }
        }
    };

    html! { h2 id="summary" { "Summary" } (table("summary", &columns, &rows)) }
}

fn time(length: Option<Duration>) -> Markup {
    html! { td class="number" { (length.map_or_else(String::new, brief)) } }
}

/// Formats a time briefly: most jobs take less than a second, or much more.
fn brief(length: Duration) -> String {
    if length < Duration::from_secs(1) {
        format!("{} ms", length.as_millis())
    } else {
        rough(length)
    }
}

fn held(bar: &Bar<'_>) -> Option<Duration> {
    Some(bar.entry()?.held)
}

fn waited(bar: &Bar<'_>) -> Option<Duration> {
    bar.entry()?.waited
}

/// Returns the position of a moment on the timeline, in percent.
fn percent(timeline: &HistoryChart<'_>, at: i64) -> f64 {
    at.saturating_sub(timeline.from).max(0) as f64 * (100.0 / timeline.length() as f64)
}

/// Returns the CSS that puts a bar between two moments.
fn position(timeline: &HistoryChart<'_>, from: i64, to: i64) -> String {
    let left = percent(timeline, from);
    let right = percent(timeline, to.min(timeline.to));
    let width = (right - left).max(0.0);
    // Keeps the narrowest bar visible at the end, too.
    format!("left:min({left:.3}%,100% - 8px);width:{width:.3}%")
}

fn lanes(timeline: &HistoryChart<'_>) -> Markup {
    let ticks = ticks(timeline, COLUMNS);
    html! {
        h2 id="timeline" { "Timeline" }
        p class="faint" { "Each bar links to its row in the table of all leases." }
        div class="lanes" {
            span {}
            div.axis.crowded[ticks.len() > NARROW] aria-hidden="true" {
                @for tick in &ticks {
                    @let left = percent(timeline, tick.at);
                    @if left < 90.0 {
                        span style={ "left:" (format!("{left:.3}")) "%" } {
                            (tick.label)
                            @if let Some(date) = &tick.date { " " small { (date) } }
                        }
                    }
                }
            }
            @for (name, lane) in timeline.ordered() {
                span.name.trouble[lane.trouble.is_some()] {
                    (plain(name))
                    @if let Some(trouble) = lane.trouble { " " small { (trouble) } }
                }
                // Screen readers find the same data in the tables.
                div class="lane" role="img" aria-label=(alt_text(name, lane)) {
                    (bars(timeline, lane))
                }
            }
        }
        ul class="legend" {
            @for glyph in Glyph::BARS {
                li { i { b class={ "bar " (glyph.style().class) } {} } (glyph.style().name) }
            }
            li { i { b class="bar failed over" {} } "failed, and resolved" }
            @for glyph in [Glyph::Missed, Glyph::Skipped] {
                li { i { b class=(glyph.style().class) {} } (glyph.style().name) }
            }
        }
    }
}

fn bars(timeline: &HistoryChart<'_>, lane: &Lane<'_>) -> Markup {
    html! {
        @if let Some(block) = &lane.block {
            span class="bar blocked" style=(position(timeline, block.from, block.to))
                title=(tooltip(block)) {}
        }
        @for at in &lane.missed {
            span class="missed" style=(position(timeline, *at, *at))
                title={ "due at " (dated(*at)) ", but missed" } {}
        }
        @for bar in &lane.bars {
            a.bar.(bar.glyph.style().class).over[bar.is_resolved] tabindex="-1"
                href={ "#t" (bar.grant.token) } style=(position(timeline, bar.from, bar.to))
                title=(tooltip(bar)) {}
        }
        // On top, because skips happen while a lease is held.
        @for skips in &lane.skips {
            span class="skipped" style=(position(timeline, skips.hour, skips.last_at))
                title={ "skipped " (skips.count) " times" } {}
        }
    }
}

fn alt_text(name: &str, lane: &Lane<'_>) -> String {
    let leases = Glyph::BARS.map(|glyph| (glyph.style().name, lane.count(glyph)));
    let others = [
        ("blocked", u64::from(lane.block.is_some())),
        ("missed", lane.missed.len() as u64),
        ("skipped", lane.skipped()),
    ];

    let mut text = plain(name);
    for (what, count) in leases.into_iter().chain(others) {
        if count > 0 {
            text += &format!("; {what}: {count}");
        }
    }
    text
}

fn tooltip(bar: &Bar<'_>) -> String {
    let how = match bar.source {
        BarSource::History(entry) => &outcome(entry),
        BarSource::Row(row) if row.state == State::Expired => row.state.as_str(),
        BarSource::Row(_) => bar.glyph.style().name,
    };
    let who = holder(bar.kind, bar.claimant);
    let length = brief(bar.length());
    format!("{how}, {} for {length}, {who}", dated(bar.from))
}

/// Plots the hold and wait times of each key.
fn times(timeline: &HistoryChart<'_>) -> Markup {
    let mut figures = Vec::new();
    for (name, lane) in &timeline.lanes {
        figures.extend(figure(timeline, &plain(name), lane, "held", held));
        figures.extend(figure(timeline, &plain(name), lane, "waited", waited));
    }

    html! {
        @if !figures.is_empty() {
            h2 { "Hold and wait times" }
            div class="figures" { @for figure in &figures { (figure) } }
        }
    }
}

fn figure(
    timeline: &HistoryChart<'_>,
    name: &str,
    lane: &Lane<'_>,
    verb: &str,
    measure: fn(&Bar<'_>) -> Option<Duration>,
) -> Option<Markup> {
    let most = lane.bars.iter().filter_map(measure).max()?;
    // A single lease has nothing to compare with.
    if lane.bars.len() < 2 || most < WORTH_A_CHART {
        return None;
    }

    let label = format!("{verb} for up to {}", brief(most));
    let stroke = |bar: &Bar<'_>| {
        let left = 2.0 + percent(timeline, bar.from) * 9.96;
        // Keeps the shortest line visible.
        let top = 98.0 - 95.0 * measure(bar)?.div_duration_f64(most);
        Some(format!("M{left:.1} 100V{top:.1}"))
    };
    Some(html! {
        div {
            h3 { (name) }
            p class="faint" { (label) }
            svg class="times" viewBox="0 0 1000 100" preserveAspectRatio="none"
                role="img" aria-label={ (name) ": " (label) } {
                @for glyph in Glyph::BARS {
                    @let bars = lane.bars.iter().filter(|bar| bar.glyph == glyph);
                    @let path = String::from_iter(bars.filter_map(stroke));
                    @if !path.is_empty() { path class=(glyph.style().class) d=(path) {} }
                }
            }
        }
    })
}

/// Lists the keys in trouble with their next steps, and the blocks.
fn right_now(overview: &Overview) -> Markup {
    let blocks: Vec<_> = overview
        .rows
        .iter()
        .filter(|row| row.state == State::Blocked)
        .filter(|row| !overview.diagnoses.contains_key(&row.grant.key))
        .collect();
    let more =
        overview.diagnoses.len().saturating_sub(LIST_MAX) + blocks.len().saturating_sub(LIST_MAX);

    html! {
        h2 { "Right now" }
        @if let Some(unread) = &overview.unread {
            p { "Not shown: " (plain(unread)) }
        } @else if overview.diagnoses.is_empty() {
            p { "No job needs attention." }
        }
        ul class="notes" {
            @for (key, diagnosis) in overview.troubles().into_iter().take(LIST_MAX) {
                @let class = Glyph::of_trouble(diagnosis.kind).style().class;
                li class=(class) {
                    strong { (plain(key.as_str())) } " "
                    span class={ "outcome " (class) } { (diagnosis.kind) } " " (diagnosis.headline)
                    p { "Do now: " (step(&diagnosis.step)) }
                    @if let Some(effect) = &diagnosis.effect { p class="faint" { (effect) } }
                    @for next in &diagnosis.follow_ups {
                        p { span class="label" { (next.label) } ": " (step(&next.step)) }
                        @if let Some(effect) = &next.effect { p class="faint" { (effect) } }
                    }
                }
            }
            @for row in blocks.iter().take(LIST_MAX) {
                li class="blocked" {
                    strong { (plain(row.grant.key.as_str())) } " " (cut(&headline(row, overview)))
                    @if let Some(reason) = &row.claimant.note { " (" (cut(reason)) ")" }
                }
            }
        }
        @if more > 0 { p { "And " (more) " more: " code { "dblock status" } } }
    }
}

/// Sets a command apart from advice in words.
fn step(step: &NextStep) -> Markup {
    match step {
        NextStep::Command(command) => html! { code { (command) } },
        NextStep::Sentence(sentence) => html! { (sentence) },
    }
}

fn what_went_wrong(timeline: &HistoryChart<'_>, outputs: &HashMap<Grant, String>) -> Markup {
    let all = Failures::of(timeline);
    let losses: Vec<_> = timeline
        .ordered()
        .into_iter()
        .filter_map(|(name, lane)| Some((name, lost_runs(lane)?)))
        .collect();

    html! {
        h2 { "What went wrong" }
        @if all.is_empty() && losses.is_empty() { p { "No failure is recorded." } }
        ul class="notes" {
            @for Failures { last, sentence, recovered } in all.iter().take(LIST_MAX) {
                li.(Glyph::of(last).style().class).over[*recovered] {
                    strong { (plain(last.grant.key.as_str())) } ": "
                    a href={ "#t" (last.grant.token) } { (sentence) }
                    @if let Some(reason) = reason(last) { p class="faint" { (cut(&reason)) } }
                    @let lines = last_lines(outputs.get(&last.grant), QUOTED_LINES);
                    @if !lines.is_empty() { pre { (lines.join("\n")) } }
                }
            }
            @for (name, sentence) in losses.iter().take(LIST_MAX) {
                li class=(Glyph::Broken.style().class) { strong { (plain(name)) } ": " (sentence) }
            }
        }
        @if all.len() > LIST_MAX {
            p { "And " (all.len() - LIST_MAX) " more, in the table of all leases." }
        }
        @if losses.len() > LIST_MAX {
            p { "And " (losses.len() - LIST_MAX) " more jobs with lost runs, in the timeline." }
        }
    }
}

/// Describes what has left no entry in the history, as in an outage of the store: due times without a
/// success, and a run that could not record its end.
fn lost_runs(lane: &Lane<'_>) -> Option<String> {
    let mut parts = Vec::new();
    for &(first, last) in &lane.gaps {
        if first == last {
            parts.push(format!("no success for the due time {}", dated(first)));
        } else {
            parts.push(format!(
                "no success for the due times from {} to {}",
                dated(first),
                dated(last)
            ));
        }
    }

    for bar in &lane.bars {
        if bar.glyph == Glyph::Broken && bar.entry().is_none() {
            let host = plain(&bar.claimant.host);
            let start = dated(bar.from);
            parts.push(format!(
                "the lease of the run of {start} on {host} has expired"
            ));
        }
    }

    if parts.is_empty() {
        return None;
    }
    Some(parts.join("; "))
}

fn skipped(skips: &[Skips]) -> Markup {
    let columns = [
        texts(&["Hour"]),
        numbers(&["Skipped"]),
        texts(&["Reason", "Last"]),
    ];
    let rows = html! {
        @for hour in skips.iter().rev() {
            tr {
                th scope="row" { (plain(hour.key.as_str())) }
                td class="moment" { (moment(hour.hour)) }
                td class="number" { (hour.count) }
                td { (cause_text(hour.cause)) }
                td class="moment" { (moment(hour.last_at)) }
            }
        }
    };

    html! {
        h2 id="skips" { "Skipped attempts" }
        @if skips.is_empty() { p { "None." } } @else { (table("skips", &columns, &rows)) }
    }
}

fn leases(timeline: &HistoryChart<'_>) -> Markup {
    let columns = [
        texts(&["Outcome", "Granted", "Ended"]),
        numbers(&["Slot"]),
        texts(&["Holder"]),
        numbers(&["Waited", "Held"]),
        texts(&["Command", "Note"]),
    ];

    let mut bars: Vec<_> = timeline.bars().collect();
    bars.sort_by_key(|bar| std::cmp::Reverse((bar.to, bar.from)));
    let rows = html! { @for bar in bars { (lease(bar)) } };
    html! { h2 id="leases" { "All leases, newest first" } (table("leases", &columns, &rows)) }
}

fn lease(bar: &Bar<'_>) -> Markup {
    let how = match bar.source {
        BarSource::History(entry) => outcome(entry),
        BarSource::Row(row) if row.state == State::Expired => row.state.as_str().to_owned(),
        BarSource::Row(row) => format!("{}, {} left", row.state.as_str(), rough(row.remaining)),
    };
    let note = match bar.entry() {
        Some(entry) => remark(entry),
        None => bar.claimant.note.clone(),
    };
    let held_for = match bar.entry() {
        Some(entry) => Some(entry.held),
        None if bar.glyph == Glyph::Held => Some(bar.length()),
        None => None,
    };

    html! {
        tr id={ "t" (bar.grant.token) } {
            th scope="row" { (plain(bar.grant.key.as_str())) }
            td.outcome.(bar.glyph.style().class).over[bar.is_resolved] { (how) }
            td class="moment" { (moment(bar.from)) }
            td class="moment" { @if bar.entry().is_some() { (moment(bar.to)) } }
            td class="number" { (bar.grant.slot) }
            td class="holder" { (holder(bar.kind, bar.claimant)) }
            (time(waited(bar)))
            (time(held_for))
            td { (cut(&command(bar.kind, bar.claimant))) }
            td { (cut(&note.unwrap_or_default())) }
        }
    }
}

fn cut(text: &str) -> String {
    shortened(&plain(text), LONGEST)
}

fn moment(at: i64) -> Markup {
    html! { time datetime=[rfc3339(at)] { (dated(at)) } }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::LanesArg;
    use crate::lock::{Ending, Entry, HOUR};
    use crate::views::history::timeline::tests::entry;
    use crate::views::history::timeline::tests::row;

    /// Returns the page of a block, and of two failures that waited so many milliseconds.
    fn sample(waited: u64) -> String {
        let runs = [5000, 9000].map(|to| Entry {
            waited: Some(Duration::from_millis(waited)),
            ..entry("a", "web-1", 0, to, Ending::Timeout)
        });
        let rows = vec![row("b", State::Blocked, 0)];
        let overview = Overview {
            rows,
            ..Overview::default()
        };
        let timeline = HistoryChart::new(&runs, &overview.rows, &[], LanesArg::Key, HOUR, None);
        let outputs = quoted(&timeline)
            .into_iter()
            .map(|grant| (grant, "<no> API\n".to_owned()));
        page(&timeline, &[], &overview, &outputs.collect())
    }

    #[test]
    fn tiny_waits_get_no_chart() {
        assert_eq!(sample(9).matches("<svg").count(), 1);
        assert_eq!(sample(2000).matches("<svg").count(), 2);
    }

    #[test]
    fn failures_and_blocks_are_listed_once() {
        let page = sample(0);
        for part in [
            "failed 2 times since",
            "<pre>&lt;no&gt; API</pre>",
            "<li class=\"blocked\">",
        ] {
            assert_eq!(page.matches(part).count(), 1, "{part} in {page}");
        }
    }

    #[test]
    fn tables_begin_with_the_key() {
        assert_eq!(sample(0).matches("<tr><th scope=\"col\">Key<").count(), 2);
    }
}
