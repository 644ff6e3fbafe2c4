//! The HTML page of `history --html`: a single file without scripts or external
//! resources, so that it can be sent by mail. Pure.

use std::collections::HashMap;
use std::fmt::Write;
use std::time::Duration;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart::{dated, last_lines, mark_of, ticks};
use super::diagnosis::is_command;
use super::status::headline;
use super::tables::{because, command, holder, outcome, reason, remark, rfc3339};
use super::text::zone;
use super::{Overview, plain, rough};
use crate::lock::{Grant, Kind, Skips, State};
use crate::output::timeline::failures::Failures;
use crate::output::timeline::{Bar, HistoryChart, Lane, Lease, Mark, Spread};

const STYLE: &str = include_str!("page.css");
/// The page must not load or execute anything, whatever its texts contain.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
/// Width of the axis, in characters, for the distance between its labels.
const COLUMNS: usize = 90;
/// Largest number of items in a list.
const WRONG: usize = 50;
/// Longest command and remark, in columns.
const LONGEST: usize = 120;
/// Number of a failed job's last lines.
const QUOTED: usize = 10;
/// Shorter times are mostly the store's round trips, and get no chart.
const WORTH_A_CHART: Duration = Duration::from_secs(1);
/// Number of labels that fit on the axis of a phone.
const NARROW: usize = 8;

/// Returns the runs whose last lines the page and the chart may show.
#[must_use]
pub(crate) fn quoted(timeline: &HistoryChart<'_>) -> Vec<Grant> {
    let listed = Failures::of(timeline).into_iter().take(WRONG);
    listed.map(|failures| failures.last.grant.clone()).collect()
}

/// Returns the page for a timeline by key, for the skip counters, and for the state of
/// the keys now. `outputs` are the last lines of failed jobs.
#[must_use]
pub(crate) fn page(
    timeline: &HistoryChart<'_>,
    skips: &[Skips],
    seen: &Overview,
    outputs: &HashMap<Grant, String>,
) -> String {
    let length = Duration::from_millis(timeline.length().unsigned_abs());
    let mut bars: Vec<&Bar<'_>> = timeline.lanes.iter().flat_map(|lane| &lane.bars).collect();
    bars.sort_by_key(|bar| std::cmp::Reverse((bar.to, bar.from)));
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
                        " (" (rough(length)) ")"
                    }
                    p class="faint" {
                        "Times are in " (zone(timeline.to))
                        ". Written by dblock " (env!("CARGO_PKG_VERSION")) "."
                    }
                }
                main {
                    (right_now(seen))
                    (what_went_wrong(timeline, outputs))
                    @if timeline.lanes.is_empty() {
                        p { "Nothing is recorded." }
                    } @else {
                        (lanes(timeline))
                        (summary(timeline))
                        (times(timeline))
                        (skipped(skips))
                        (leases(&bars))
                    }
                }
            }
        }
    };
    markup.into_string()
}

/// Returns a table that can be scrolled with the keyboard, and that a heading names.
/// Columns of numbers are marked.
fn table(heading: &str, columns: &[(&str, bool)], rows: &Markup) -> Markup {
    html! {
        div class="scroll" tabindex="0" role="region" aria-labelledby=(heading) {
            table {
                thead {
                    tr {
                        @for (name, number) in columns {
                            th scope="col" class=[number.then_some("number")] { (name) }
                        }
                    }
                }
                tbody { (rows) }
            }
        }
    }
}

fn summary(timeline: &HistoryChart<'_>) -> Markup {
    let columns = [
        ("Key", false),
        ("Leases", true),
        ("Ok", true),
        ("Failed", true),
        ("Lost", true),
        ("Skipped", true),
        ("Held: median", true),
        ("95 %", true),
        ("longest", true),
        ("Waited: median", true),
        ("longest", true),
    ];
    let rows = html! {
        @for lane in &timeline.lanes {
            tr {
                th scope="row" { (plain(&lane.name)) }
                td class="number" { (lane.bars.len()) }
                @for mark in [Mark::Well, Mark::Failed, Mark::Broken] {
                    td class="number" { (lane.count(mark)) }
                }
                td class="number" { (lane.skipped()) }
                // How long a job takes is told by those that got to their end.
                @let whole = lane.bars.iter()
                    .filter(|bar| matches!(bar.mark, Mark::Well | Mark::ByHand));
                @let held = Spread::of(whole.filter_map(held));
                (time(held.map(|held| held.median)))
                (time(held.map(|held| held.most)))
                (time(held.map(|held| held.longest)))
                @let waited = Spread::of(lane.bars.iter().filter_map(waited));
                (time(waited.map(|waited| waited.median)))
                (time(waited.map(|waited| waited.longest)))
            }
        }
    };
    html! {
        h2 id="summary" { "In short" }
        (table("summary", &columns, &rows))
    }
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

/// Returns how long an ended lease was held.
fn held(bar: &Bar<'_>) -> Option<Duration> {
    match bar.lease {
        Lease::Ended(entry) => Some(entry.held),
        Lease::Held(_) => None,
    }
}

fn waited(bar: &Bar<'_>) -> Option<Duration> {
    match bar.lease {
        Lease::Ended(entry) => entry.waited,
        Lease::Held(_) => None,
    }
}

/// Returns a part of the timeline in percent.
fn percent(timeline: &HistoryChart<'_>, from: i64, to: i64) -> (f64, f64) {
    let scale = 100.0 / millis(timeline.length());
    let (from, to) = (from.max(timeline.from), to.min(timeline.to));
    let left = millis(from.saturating_sub(timeline.from)) * scale;
    (left, millis(to.saturating_sub(from).max(0)) * scale)
}

#[expect(
    clippy::cast_precision_loss,
    reason = "the result is a place in a picture"
)]
fn millis(number: i64) -> f64 {
    number as f64
}

fn lanes(timeline: &HistoryChart<'_>) -> Markup {
    let place = |from: i64, to: i64| {
        let (left, width) = percent(timeline, from, to);
        // Keeps the narrowest bar visible at the end, too.
        format!("left:min({left:.3}%,100% - 3px);width:{width:.3}%")
    };
    let ticks = ticks(timeline, COLUMNS);
    html! {
        h2 id="timeline" { "Timeline" }
        p class="faint" { "A bar leads to its line in the table of all leases." }
        div class="lanes" {
            span {}
            div.axis.crowded[ticks.len() > NARROW] aria-hidden="true" {
                @for tick in &ticks {
                    @let (left, _) = percent(timeline, tick.at, tick.at);
                    @if left < 90.0 {
                        span style={ "left:" (format!("{left:.3}")) "%" } {
                            (tick.label)
                            @if let Some(date) = &tick.date { " " small { (date) } }
                        }
                    }
                }
            }
            @for lane in &timeline.lanes {
                span class="name" { (plain(&lane.name)) }
                // The tables contain the same, for those who cannot see the chart.
                div class="lane" role="img" aria-label=(spoken(lane)) {
                    @if let Some(block) = &lane.block {
                        span class="bar blocked" style=(place(block.from, block.to))
                            title=(told(block)) {}
                    }
                    @for bar in &lane.bars {
                        a class={ "bar " (class(bar.mark)) } tabindex="-1"
                            href={ "#" (anchor(bar.lease.grant())) } style=(place(bar.from, bar.to))
                            title=(told(bar)) {}
                    }
                    // On top, because skips happen while a lease is held.
                    @for missed in &lane.missed {
                        span class="missed" style=(place(missed.from, missed.to))
                            title={ "skipped " (missed.count) " times" } {}
                    }
                }
            }
        }
        ul class="legend" {
            @for mark in Mark::ALL {
                li { i { b class={ "bar " (class(mark)) } {} } (mark.as_str()) }
            }
            li { i { b class="missed" {} } "skipped, because it was busy" }
        }
    }
}

fn class(mark: Mark) -> &'static str {
    match mark {
        Mark::Blocked => "blocked",
        Mark::Well => "well",
        Mark::ByHand => "by-hand",
        Mark::Held => "held",
        Mark::Failed => "failed",
        Mark::Broken => "broken",
    }
}

/// Describes a lane in words.
fn spoken(lane: &Lane<'_>) -> String {
    let marks = Mark::ALL.into_iter();
    let counts = marks.map(|mark| (lane.count(mark) as u64, mark.as_str()));
    let counts = counts.chain([
        (lane.block.is_some().into(), "blocked"),
        (lane.skipped(), "skipped"),
    ]);
    let counts = counts.filter(|(count, _)| *count > 0);
    let counts: Vec<String> = counts
        .map(|(count, what)| format!("{what}: {count}"))
        .collect();
    format!("{}; {}", plain(&lane.name), counts.join("; "))
}

/// Returns the anchor of a lease in the table.
fn anchor(grant: &Grant) -> String {
    format!("t{}", grant.token)
}

fn told(bar: &Bar<'_>) -> String {
    let how = match bar.lease {
        Lease::Ended(entry) => outcome(entry),
        Lease::Held(row) if row.state == State::Expired => row.state.as_str().to_owned(),
        Lease::Held(_) => bar.mark.as_str().to_owned(),
    };
    let who = who(bar);
    format!(
        "{how}, {} for {}, {who}",
        dated(bar.from),
        brief(bar.length())
    )
}

fn who(bar: &Bar<'_>) -> String {
    let kind = match bar.lease {
        Lease::Ended(entry) => entry.kind,
        Lease::Held(row) => row.kind,
    };
    holder(kind, bar.lease.claimant())
}

/// Draws how long leases were held and waited for, one picture per key.
fn times(timeline: &HistoryChart<'_>) -> Markup {
    // A single lease has nothing to compare with.
    let lanes = timeline.lanes.iter().filter(|lane| lane.bars.len() > 1);
    let both = |lane| {
        [
            figure(timeline, lane, "held", held),
            figure(timeline, lane, "waited", waited),
        ]
    };
    let figures: Vec<Markup> = lanes.flat_map(both).flatten().collect();
    html! {
        @if !figures.is_empty() {
            h2 { "Hold and wait times" }
            div class="figures" { @for figure in &figures { (figure) } }
        }
    }
}

fn figure(
    timeline: &HistoryChart<'_>,
    lane: &Lane<'_>,
    verb: &str,
    which: fn(&Bar<'_>) -> Option<Duration>,
) -> Option<Markup> {
    let most = lane.bars.iter().filter_map(which).max();
    let most = most.filter(|most| *most >= WORTH_A_CHART)?;
    let (name, label) = (
        plain(&lane.name),
        format!("{verb} for up to {}", brief(most)),
    );
    Some(html! {
        div {
            h3 { (name) }
            p class="faint" { (label) }
            svg class="times" viewBox="0 0 1000 100" preserveAspectRatio="none"
                role="img" aria-label={ (name) ": " (label) } {
                @for mark in Mark::ALL {
                    @let of_mark = lane.bars.iter().filter(|bar| bar.mark == mark);
                    @let path = path(timeline, of_mark, which, most);
                    @if !path.is_empty() {
                        path class=(class(mark)) d=(path) {}
                    }
                }
            }
        }
    })
}

/// Returns a vertical line for each time, as the path of an SVG picture.
fn path<'a>(
    timeline: &HistoryChart<'_>,
    bars: impl Iterator<Item = &'a Bar<'a>>,
    which: fn(&Bar<'_>) -> Option<Duration>,
    most: Duration,
) -> String {
    let mut path = String::new();
    for bar in bars {
        let Some(length) = which(bar) else {
            continue;
        };
        let (left, _) = percent(timeline, bar.from, bar.from);
        // Keeps the shortest line visible.
        let part = length.as_secs_f64() / most.as_secs_f64().max(f64::MIN_POSITIVE);
        let top = 98.0 - 95.0 * part.clamp(0.0, 1.0);
        let written = write!(path, "M{:.1} 100V{top:.1}", 2.0 + left * 9.96);
        debug_assert!(written.is_ok());
    }
    path
}

/// Lists the keys in trouble with their next steps, and the blocks.
fn right_now(seen: &Overview) -> Markup {
    let blocks = seen
        .rows
        .iter()
        .filter(|row| row.state == State::Blocked && !seen.diagnoses.contains_key(&row.grant.key));
    let blocks: Vec<_> = blocks.collect();
    let more = seen.diagnoses.len().saturating_sub(WRONG) + blocks.len().saturating_sub(WRONG);
    html! {
        h2 { "Right now" }
        @if seen.diagnoses.is_empty() { p { "No key needs a look." } }
        ul class="notes" {
            @for (key, diagnosis) in seen.troubles().into_iter().take(WRONG) {
                @let class = class(mark_of(diagnosis.word));
                li class=(class) {
                    strong { (plain(key.as_str())) } " "
                    span class={ "outcome " (class) } { (diagnosis.word) } " " (diagnosis.headline)
                    p { "Do now: " (step(&diagnosis.step)) }
                    @if let Some(effect) = &diagnosis.effect { p class="faint" { (effect) } }
                    @if let Some(then) = &diagnosis.then { p { "Run it: " (step(then)) } }
                }
            }
            @for row in blocks.iter().take(WRONG) {
                li class="blocked" {
                    strong { (plain(row.grant.key.as_str())) } " " (cut(&headline(row, seen)))
                    @if let Some(reason) = &row.claimant.note { " (" (cut(reason)) ")" }
                }
            }
        }
        @if more > 0 { p { "And " (more) " more: " code { "dblock status" } } }
    }
}

/// Sets a command apart from advice in words.
fn step(text: &str) -> Markup {
    html! { @if is_command(text) { code { (text) } } @else { (text) } }
}

fn what_went_wrong(timeline: &HistoryChart<'_>, outputs: &HashMap<Grant, String>) -> Markup {
    let all = Failures::of(timeline);
    html! {
        h2 { "What went wrong" }
        @if all.is_empty() { p { "No failure is recorded." } }
        ul class="notes" {
            @for Failures { last, sentence, .. } in all.iter().take(WRONG) {
                li class=(class(Mark::of(last))) {
                    strong { (plain(last.grant.key.as_str())) } ": "
                    a href={ "#" (anchor(&last.grant)) } { (sentence) }
                    @if let Some(reason) = reason(last) { p class="faint" { (cut(&reason)) } }
                    @let lines = last_lines(outputs.get(&last.grant), QUOTED);
                    @if !lines.is_empty() { pre { (lines.join("\n")) } }
                }
            }
        }
        @if all.len() > WRONG {
            p { "And " (all.len() - WRONG) " more, in the table of all leases." }
        }
    }
}

fn skipped(skips: &[Skips]) -> Markup {
    let columns = [
        ("Key", false),
        ("Hour", false),
        ("Skipped", true),
        ("Reason", false),
        ("Last", false),
    ];
    let rows = html! {
        @for hour in skips.iter().rev() {
            tr {
                th scope="row" { (plain(hour.key.as_str())) }
                td class="moment" { (moment(hour.hour)) }
                td class="number" { (hour.count) }
                td { (because(hour.cause)) }
                td class="moment" { (moment(hour.last_at)) }
            }
        }
    };
    html! {
        h2 id="skips" { "Skipped attempts" }
        @if skips.is_empty() {
            p { "None." }
        } @else {
            (table("skips", &columns, &rows))
        }
    }
}

fn leases(bars: &[&Bar<'_>]) -> Markup {
    let columns = [
        ("Key", false),
        ("Outcome", false),
        ("Granted", false),
        ("Ended", false),
        ("Slot", true),
        ("Holder", false),
        ("Waited", true),
        ("Held", true),
        ("Command", false),
        ("Note", false),
    ];
    let rows = html! {
        @for bar in bars {
            (lease(bar))
        }
    };
    html! {
        h2 id="leases" { "All leases, the latest first" }
        (table("leases", &columns, &rows))
    }
}

fn lease(bar: &Bar<'_>) -> Markup {
    let Grant { key, slot, .. } = bar.lease.grant();
    let (how, what, note) = match bar.lease {
        Lease::Ended(entry) => (outcome(entry), command(entry), remark(entry)),
        Lease::Held(row) => (
            match row.state {
                State::Expired => row.state.as_str().to_owned(),
                state => format!("{}, {} left", state.as_str(), rough(row.remaining)),
            },
            match row.kind {
                Kind::Run => row.claimant.command.clone(),
                Kind::Acquire | Kind::Block => "(held by hand)".to_owned(),
            },
            row.claimant.note.clone(),
        ),
    };
    html! {
        tr id=(anchor(bar.lease.grant())) {
            th scope="row" { (plain(key.as_str())) }
            td class={ "outcome " (class(bar.mark)) } { (how) }
            td class="moment" { (moment(bar.from)) }
            td class="moment" {
                @if let Lease::Ended(_) = bar.lease { (moment(bar.to)) }
            }
            td class="number" { (slot) }
            td class="holder" { (who(bar)) }
            (time(waited(bar)))
            (time(held(bar).or((bar.mark == Mark::Held).then(|| bar.length()))))
            td { (cut(&what)) }
            td { (note.as_deref().map_or_else(String::new, cut)) }
        }
    }
}

fn cut(text: &str) -> String {
    super::screen::shortened(&plain(text), LONGEST)
}

fn moment(at: i64) -> Markup {
    html! {
        time datetime=[rfc3339(at)] { (dated(at)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Ending, Entry, HOUR};
    use crate::output::timeline::Grouping;
    use crate::output::timeline::tests::{entry, row};

    /// Returns the page of a block, and of two failures that waited so many milliseconds.
    fn sample(waited: u64) -> String {
        let runs = [5000, 9000].map(|to| Entry {
            waited: Some(Duration::from_millis(waited)),
            ..entry("a", "web-1", 0, to, Ending::Timeout)
        });
        let rows = vec![row("b", State::Blocked, 0)];
        let seen = Overview {
            rows,
            ..Overview::default()
        };
        let timeline = HistoryChart::new(&runs, &seen.rows, &[], Grouping::Key, HOUR, None);
        let outputs = quoted(&timeline)
            .into_iter()
            .map(|grant| (grant, "<no> API\n".to_owned()));
        page(&timeline, &[], &seen, &outputs.collect())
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
