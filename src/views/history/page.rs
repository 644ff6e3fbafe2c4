//! The HTML page of `history --html`: a single file without scripts or external
//! resources, so that it can be sent by mail. Pure.

use std::collections::HashMap;
use std::time::Duration;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart::{axis_ticks, last_lines};
use super::failures::Failures;
use super::list::{cause_text, command_cell, format_holder, reason_or_note};
use super::timeline::{Bar, BarSource, Glyph, HistoryChart, Lane, median_p95_max};
use crate::health::{NextStep, Overview};
use crate::lock::{Grant, Skips, State, millis};
use crate::output::screen::shortened;
use crate::output::text::{format_with_weekday, rfc3339, zone_name};
use crate::output::{format_duration, sanitize};
use crate::views::endings::{outcome_label, reason_without_key};
use crate::views::status::headline;

const STYLE: &str = include_str!("page.css");
/// The page must not load or execute anything, whatever its texts contain.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
/// Width of the axis, in characters, for the distance between its labels.
const AXIS_WIDTH: usize = 90;
const LIST_MAX: usize = 50;
/// Longest command and remark, in columns.
const TEXT_WIDTH_MAX: usize = 120;
const QUOTED_LINES: usize = 10;
/// Shorter times are mostly the store's round trips, and get no chart.
const WORTH_A_CHART: Duration = Duration::from_secs(1);
/// Number of labels that fit on the axis of a phone.
const PHONE_LABELS_MAX: usize = 8;

/// Returns the runs whose last lines the page and the chart may show.
pub(crate) fn runs_with_quotable_output(timeline: &HistoryChart<'_>) -> Vec<Grant> {
    Failures::per_key(timeline)
        .into_iter()
        .take(LIST_MAX)
        .map(|failures| failures.last.grant.clone())
        .collect()
}

/// Returns the page for a timeline by key, for the skip counters, and for the state of
/// the keys now. `outputs` are the last lines of failed jobs.
pub(crate) fn render_page(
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
                meta http-equiv="Content-Security-Policy" content=(CONTENT_SECURITY_POLICY);
                title { "dblock: what ran when" }
                style { (PreEscaped(STYLE)) }
            }
            body {
                a class="skip-link" href="#leases" { "Skip to the table of all leases" }
                header {
                    h1 { "What ran when" }
                    p {
                        (time_element(timeline.from)) " to " (time_element(timeline.to))
                        " (" (format_duration(millis(timeline.span_millis()))) ")"
                    }
                    p class="faint" {
                        "Times are in " (zone_name(timeline.to))
                        ". Written by dblock " (env!("CARGO_PKG_VERSION")) "."
                    }
                }
                main {
                    (current_problems_section(overview))
                    (failures_section(timeline, outputs))
                    @if timeline.lanes.is_empty() {
                        p { "Nothing is recorded." }
                    } @else {
                        (lanes_section(timeline))
                        (summary_section(timeline))
                        (durations_section(timeline))
                        (skips_section(skips))
                        (leases_section(timeline))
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
                thead { tr { (text_headers(&["Key"])) @for headers in columns { (headers) } } }
                tbody { (rows) }
            }
        }
    }
}

fn text_headers(headers: &[&str]) -> Markup {
    html! { @for header in headers { th scope="col" { (header) } } }
}

fn number_headers(headers: &[&str]) -> Markup {
    html! { @for header in headers { th scope="col" class="number" { (header) } } }
}

fn summary_section(timeline: &HistoryChart<'_>) -> Markup {
    let columns = [
        number_headers(&["Leases", "Ok", "Failed", "Lost", "Skipped"]),
        number_headers(&["Held: median", "95 %", "longest"]),
        number_headers(&["Waited: median", "longest"]),
    ];
    let rows = html! {
        @for (name, lane) in timeline.ordered_lanes() {
            tr {
                th scope="row" { (sanitize(name)) }
                td class="number" { (lane.bars.len()) }
                @for glyph in [Glyph::Succeeded, Glyph::Failed, Glyph::Broken] {
                    td class="number" { (lane.count(glyph)) }
                }
                td class="number" { (lane.skip_count()) }
                // Only completed runs show how long a job takes.
                @let completed = lane.bars.iter().filter(|bar| bar.glyph < Glyph::Held);
                @for duration in median_p95_max(completed.filter_map(time_held)) { (duration_cell(duration)) }
                @let [median, _, longest] = median_p95_max(lane.bars.iter().filter_map(time_waited));
                (duration_cell(median)) (duration_cell(longest))
            }
        }
    };

    html! { h2 id="summary" { "Summary" } (table("summary", &columns, &rows)) }
}

fn duration_cell(duration: Option<Duration>) -> Markup {
    html! { td class="number" { (duration.map_or_else(String::new, format_brief_duration)) } }
}

/// Formats a time briefly: most jobs take less than a second, or much more.
fn format_brief_duration(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        format!("{} ms", duration.as_millis())
    } else {
        format_duration(duration)
    }
}

fn time_held(bar: &Bar<'_>) -> Option<Duration> {
    Some(bar.entry()?.held)
}

fn time_waited(bar: &Bar<'_>) -> Option<Duration> {
    bar.entry()?.waited
}

/// Returns the position of a moment on the timeline, in percent.
fn position_percent(timeline: &HistoryChart<'_>, at: i64) -> f64 {
    at.saturating_sub(timeline.from).max(0) as f64 * (100.0 / timeline.span_millis() as f64)
}

/// Returns the CSS that puts a bar between two moments.
fn position_css(timeline: &HistoryChart<'_>, from: i64, to: i64) -> String {
    let left = position_percent(timeline, from);
    let right = position_percent(timeline, to.min(timeline.to));
    let width = (right - left).max(0.0);
    // Keeps the narrowest bar visible at the end, too.
    format!("left:min({left:.3}%,100% - 8px);width:{width:.3}%")
}

fn lanes_section(timeline: &HistoryChart<'_>) -> Markup {
    let ticks = axis_ticks(timeline, AXIS_WIDTH);
    html! {
        h2 id="timeline" { "Timeline" }
        p class="faint" { "Each bar links to its row in the table of all leases." }
        div class="lanes" {
            span {}
            div.axis.crowded[ticks.len() > PHONE_LABELS_MAX] aria-hidden="true" {
                @for tick in &ticks {
                    @let left = position_percent(timeline, tick.at);
                    @if left < 90.0 {
                        span style={ "left:" (format!("{left:.3}")) "%" } {
                            (tick.label)
                            @if let Some(date) = &tick.date { " " small { (date) } }
                        }
                    }
                }
            }
            @for (name, lane) in timeline.ordered_lanes() {
                span.name.trouble[lane.trouble.is_some()] {
                    (sanitize(name))
                    @if let Some(trouble) = lane.trouble { " " small { (trouble) } }
                }
                // Screen readers find the same data in the tables.
                div class="lane" role="img" aria-label=(alt_text(name, lane)) {
                    (render_bars(timeline, lane))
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

fn render_bars(timeline: &HistoryChart<'_>, lane: &Lane<'_>) -> Markup {
    html! {
        @if let Some(block) = &lane.block {
            span class="bar blocked" style=(position_css(timeline, block.from, block.to))
                title=(tooltip(block)) {}
        }
        @for at in &lane.missed {
            span class="missed" style=(position_css(timeline, *at, *at))
                title={ "due at " (format_with_weekday(*at)) ", but missed" } {}
        }
        @for bar in &lane.bars {
            a.bar.(bar.glyph.style().class).over[bar.is_resolved] tabindex="-1"
                href={ "#t" (bar.grant.token) } style=(position_css(timeline, bar.from, bar.to))
                title=(tooltip(bar)) {}
        }
        // On top, because skips happen while a lease is held.
        @for skips in &lane.skips {
            span class="skipped" style=(position_css(timeline, skips.hour, skips.last_at))
                title={ "skipped " (skips.count) " times" } {}
        }
    }
}

fn alt_text(name: &str, lane: &Lane<'_>) -> String {
    let leases = Glyph::BARS.map(|glyph| (glyph.style().name, lane.count(glyph)));
    let others = [
        ("blocked", u64::from(lane.block.is_some())),
        ("missed", lane.missed.len() as u64),
        ("skipped", lane.skip_count()),
    ];

    let mut text = sanitize(name);
    for (what, count) in leases.into_iter().chain(others) {
        if count > 0 {
            text += &format!("; {what}: {count}");
        }
    }
    text
}

fn tooltip(bar: &Bar<'_>) -> String {
    let how = match bar.source {
        BarSource::History(entry) => &outcome_label(entry),
        BarSource::Row(row) if row.state == State::Expired => row.state.as_str(),
        BarSource::Row(_) => bar.glyph.style().name,
    };
    let who = format_holder(bar.kind, bar.claimant);
    let length = format_brief_duration(bar.duration());
    format!(
        "{how}, {} for {length}, {who}",
        format_with_weekday(bar.from)
    )
}

/// Plots the hold and wait times of each key.
fn durations_section(timeline: &HistoryChart<'_>) -> Markup {
    let mut figures = Vec::new();
    for (name, lane) in &timeline.lanes {
        figures.extend(duration_plot(
            timeline,
            &sanitize(name),
            lane,
            "held",
            time_held,
        ));
        figures.extend(duration_plot(
            timeline,
            &sanitize(name),
            lane,
            "waited",
            time_waited,
        ));
    }

    html! {
        @if !figures.is_empty() {
            h2 { "Hold and wait times" }
            div class="figures" { @for figure in &figures { (figure) } }
        }
    }
}

fn duration_plot(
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

    let label = format!("{verb} for up to {}", format_brief_duration(most));
    let stroke = |bar: &Bar<'_>| {
        let left = 2.0 + position_percent(timeline, bar.from) * 9.96;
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
                    @let path: String = bars.filter_map(stroke).collect();
                    @if !path.is_empty() { path class=(glyph.style().class) d=(path) {} }
                }
            }
        }
    })
}

/// Lists the keys in trouble with their next steps, and the blocks.
fn current_problems_section(overview: &Overview) -> Markup {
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
            p { "Not shown: " (sanitize(unread)) }
        } @else if overview.diagnoses.is_empty() {
            p { "No job needs attention." }
        }
        ul class="notes" {
            @for (key, diagnosis) in overview.troubles().into_iter().take(LIST_MAX) {
                @let class = Glyph::from_diagnosis_kind(diagnosis.kind).style().class;
                li class=(class) {
                    strong { (sanitize(key.as_str())) } " "
                    span class={ "outcome " (class) } { (diagnosis.kind) } " " (diagnosis.headline)
                    p { "Do now: " (render_step(&diagnosis.step)) }
                    @if let Some(effect) = &diagnosis.effect { p class="faint" { (effect) } }
                    @for next in &diagnosis.follow_ups {
                        p { span class="label" { (next.label) } ": " (render_step(&next.step)) }
                        @if let Some(effect) = &next.effect { p class="faint" { (effect) } }
                    }
                }
            }
            @for row in blocks.iter().take(LIST_MAX) {
                li class="blocked" {
                    strong { (sanitize(row.grant.key.as_str())) } " " (sanitize_and_shorten(&headline(row, overview)))
                    @if let Some(reason) = &row.claimant.note { " (" (sanitize_and_shorten(reason)) ")" }
                }
            }
        }
        @if more > 0 { p { "And " (more) " more: " code { "dblock status" } } }
    }
}

/// Sets a command apart from advice in words.
fn render_step(step: &NextStep) -> Markup {
    match step {
        NextStep::Command(command) => html! { code { (command) } },
        NextStep::Sentence(sentence) => html! { (sentence) },
    }
}

fn failures_section(timeline: &HistoryChart<'_>, outputs: &HashMap<Grant, String>) -> Markup {
    let all = Failures::per_key(timeline);
    let losses: Vec<_> = timeline
        .ordered_lanes()
        .into_iter()
        .filter_map(|(name, lane)| Some((name, describe_unrecorded_runs(lane)?)))
        .collect();

    html! {
        h2 { "What went wrong" }
        @if all.is_empty() && losses.is_empty() { p { "No failure is recorded." } }
        ul class="notes" {
            @for Failures { last, sentence, recovered } in all.iter().take(LIST_MAX) {
                li.(Glyph::from_entry(last).style().class).over[*recovered] {
                    strong { (sanitize(last.grant.key.as_str())) } ": "
                    a href={ "#t" (last.grant.token) } { (sentence) }
                    @if let Some(reason) = reason_without_key(last) { p class="faint" { (sanitize_and_shorten(&reason)) } }
                    @let lines = last_lines(outputs.get(&last.grant), QUOTED_LINES);
                    @if !lines.is_empty() { pre { (lines.join("\n")) } }
                }
            }
            @for (name, sentence) in losses.iter().take(LIST_MAX) {
                li class=(Glyph::Broken.style().class) { strong { (sanitize(name)) } ": " (sentence) }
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
fn describe_unrecorded_runs(lane: &Lane<'_>) -> Option<String> {
    let mut parts = Vec::new();
    for &(first, last) in &lane.gaps {
        if first == last {
            parts.push(format!(
                "no success for the due time {}",
                format_with_weekday(first)
            ));
        } else {
            parts.push(format!(
                "no success for the due times from {} to {}",
                format_with_weekday(first),
                format_with_weekday(last)
            ));
        }
    }

    for bar in &lane.bars {
        if bar.glyph == Glyph::Broken && bar.entry().is_none() {
            let host = sanitize(&bar.claimant.host);
            let start = format_with_weekday(bar.from);
            parts.push(format!(
                "the lease of the run that began at {start} on {host} has expired"
            ));
        }
    }

    if parts.is_empty() {
        return None;
    }
    Some(parts.join("; "))
}

fn skips_section(skips: &[Skips]) -> Markup {
    let columns = [
        text_headers(&["Hour"]),
        number_headers(&["Skipped"]),
        text_headers(&["Reason", "Last"]),
    ];
    let rows = html! {
        @for hour in skips.iter().rev() {
            tr {
                th scope="row" { (sanitize(hour.key.as_str())) }
                td class="moment" { (time_element(hour.hour)) }
                td class="number" { (hour.count) }
                td { (cause_text(hour.cause)) }
                td class="moment" { (time_element(hour.last_at)) }
            }
        }
    };

    html! {
        h2 id="skips" { "Skipped attempts" }
        @if skips.is_empty() { p { "None." } } @else { (table("skips", &columns, &rows)) }
    }
}

fn leases_section(timeline: &HistoryChart<'_>) -> Markup {
    let columns = [
        text_headers(&["Outcome", "Granted", "Ended"]),
        number_headers(&["Slot"]),
        text_headers(&["Holder"]),
        number_headers(&["Waited", "Held"]),
        text_headers(&["Command", "Note"]),
    ];

    let mut bars: Vec<_> = timeline.bars().collect();
    bars.sort_by_key(|bar| std::cmp::Reverse((bar.to, bar.from)));
    let rows = html! { @for bar in bars { (lease_row(bar)) } };
    html! { h2 id="leases" { "All leases, newest first" } (table("leases", &columns, &rows)) }
}

fn lease_row(bar: &Bar<'_>) -> Markup {
    let how = match bar.source {
        BarSource::History(entry) => outcome_label(entry),
        BarSource::Row(row) if row.state == State::Expired => row.state.as_str().to_owned(),
        BarSource::Row(row) => format!(
            "{}, {} left",
            row.state.as_str(),
            format_duration(row.remaining)
        ),
    };
    let note = match bar.entry() {
        Some(entry) => reason_or_note(entry),
        None => bar.claimant.note.clone(),
    };
    let held_for = match bar.entry() {
        Some(entry) => Some(entry.held),
        None if bar.glyph == Glyph::Held => Some(bar.duration()),
        None => None,
    };

    html! {
        tr id={ "t" (bar.grant.token) } {
            th scope="row" { (sanitize(bar.grant.key.as_str())) }
            td.outcome.(bar.glyph.style().class).over[bar.is_resolved] { (how) }
            td class="moment" { (time_element(bar.from)) }
            td class="moment" { @if bar.entry().is_some() { (time_element(bar.to)) } }
            td class="number" { (bar.grant.slot) }
            td class="holder" { (format_holder(bar.kind, bar.claimant)) }
            (duration_cell(time_waited(bar)))
            (duration_cell(held_for))
            td { (sanitize_and_shorten(&command_cell(bar.kind, bar.claimant))) }
            td { (sanitize_and_shorten(&note.unwrap_or_default())) }
        }
    }
}

fn sanitize_and_shorten(text: &str) -> String {
    shortened(&sanitize(text), TEXT_WIDTH_MAX)
}

fn time_element(at: i64) -> Markup {
    html! { time datetime=[rfc3339(at)] { (format_with_weekday(at)) } }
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
        let outputs = runs_with_quotable_output(&timeline)
            .into_iter()
            .map(|grant| (grant, "<no> API\n".to_owned()));
        render_page(&timeline, &[], &overview, &outputs.collect())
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
