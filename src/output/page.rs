//! The HTML page of `history --html`: a single file without scripts or external
//! resources, so that it can be sent by mail. Pure.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::Duration;

use maud::{DOCTYPE, Markup, PreEscaped, html};

use super::chart::ticks;
use super::tables::{at_present, because, command, holder, outcome, reason, remark, rfc3339};
use super::text::{to_the_second, zone};
use super::{Overview, plain, rough};
use crate::lock::{Entry, Key, Kind, Skips, State};
use crate::output::timeline::{Bar, HistoryChart, Lane, Lease, Mark, Spread};

const STYLE: &str = include_str!("page.css");
/// The page must not load or execute anything, whatever its texts contain.
const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'";
/// Width of the axis, in characters, for the distance between its labels.
const COLUMNS: usize = 90;
/// Largest number of problems in the list.
const WRONG: usize = 50;
/// Longest command and remark, in columns.
const LONGEST: usize = 120;

/// Returns the page for a timeline by key, for the skip counters, and for the state of
/// the keys now.
#[must_use]
pub(crate) fn page(timeline: &HistoryChart<'_>, skips: &[Skips], seen: Overview) -> String {
    let length = Duration::from_millis(timeline.length().unsigned_abs());
    let mut bars: Vec<&Bar<'_>> = timeline.lanes.iter().flat_map(|lane| &lane.bars).collect();
    bars.sort_by_key(|bar| std::cmp::Reverse((bar.to, bar.from)));
    let wrong = |bar: &&&Bar<'_>| matches!(bar.mark, Mark::Failed | Mark::Broken);
    let wrong: Vec<&Bar<'_>> = bars.iter().filter(wrong).copied().collect();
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
                    (what_went_wrong(&wrong, &trouble_now(timeline, seen)))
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
    html! {
        h2 id="timeline" { "Timeline" }
        p class="faint" { "A bar leads to its line in the table of all leases." }
        div class="lanes" {
            span {}
            div class="axis" aria-hidden="true" {
                @for (at, label) in ticks(timeline, COLUMNS) {
                    @let (left, _) = percent(timeline, at, at);
                    @if left < 92.0 {
                        span style={ "left:" (format!("{left:.3}")) "%" } { (label) }
                    }
                }
            }
            @for lane in &timeline.lanes {
                span class="name" { (plain(&lane.name)) }
                // The tables contain the same, for those who cannot see the chart.
                div class="lane" role="img" aria-label=(spoken(lane)) {
                    @for bar in &lane.bars {
                        a class={ "bar " (class(bar.mark)) } tabindex="-1"
                            href={ "#" (anchor(bar)) } style=(place(bar.from, bar.to))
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
    let counts = counts.chain([(lane.skipped(), "skipped")]);
    let counts = counts.filter(|(count, _)| *count > 0);
    let counts: Vec<String> = counts
        .map(|(count, what)| format!("{what}: {count}"))
        .collect();
    format!("{}; {}", plain(&lane.name), counts.join("; "))
}

/// Returns the anchor of a lease in the table.
fn anchor(bar: &Bar<'_>) -> String {
    let grant = match bar.lease {
        Lease::Ended(entry) => &entry.grant,
        Lease::Held(row) => &row.grant,
    };
    format!("t{}", grant.token)
}

fn told(bar: &Bar<'_>) -> String {
    let how = match bar.lease {
        Lease::Ended(entry) => outcome(entry),
        Lease::Held(_) => Mark::Held.as_str().to_owned(),
    };
    let who = who(bar);
    format!(
        "{how}, {} for {}, {who}",
        to_the_second(bar.from),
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
    html! {
        h2 { "Hold and wait times" }
        @for lane in &timeline.lanes {
            @let held_most = lane.bars.iter().filter_map(held).max();
            @let waited_most = lane.bars.iter().filter_map(waited).max();
            // A single lease has nothing to compare with.
            @let several = lane.bars.len() > 1;
            @if let Some(most) = held_most.filter(|_| several) {
                h3 { (plain(&lane.name)) }
                @let label = format!("held for up to {}", brief(most));
                p class="faint" { (label) }
                svg class="times" viewBox="0 0 1000 100" preserveAspectRatio="none"
                    role="img" aria-label={ (plain(&lane.name)) ": " (label) } {
                    @for mark in Mark::ALL {
                        @let of_mark = lane.bars.iter().filter(|bar| bar.mark == mark);
                        @let path = path(timeline, of_mark, held, most);
                        @if !path.is_empty() {
                            path class=(class(mark)) d=(path) {}
                        }
                    }
                }
            }
            @if let Some(most) = waited_most.filter(|most| several && !most.is_zero()) {
                @let label = format!("waited for up to {}", brief(most));
                p class="faint" { (label) }
                svg class="times" viewBox="0 0 1000 100" preserveAspectRatio="none"
                    role="img" aria-label={ (plain(&lane.name)) ": " (label) } {
                    path class="waited" d=(path(timeline, lane.bars.iter(), waited, most)) {}
                }
            }
        }
    }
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

/// Returns the keys that are overdue, blocked, held too long or expired now, with their
/// states.
fn trouble_now(timeline: &HistoryChart<'_>, mut seen: Overview) -> Vec<(Key, String)> {
    let rows = seen.rows.iter().map(|row| &row.grant.key);
    let overdue = seen.schedules.iter().filter(|book| book.is_overdue());
    let overdue: Vec<&Key> = overdue.map(|book| &book.schedule.key).collect();
    let keys: BTreeSet<Key> = rows.chain(overdue.iter().copied()).cloned().collect();
    for bar in timeline.lanes.iter().flat_map(|lane| &lane.bars) {
        if let Lease::Ended(entry) = bar.lease
            && entry.succeeded()
            && keys.contains(&entry.grant.key)
        {
            let successes = seen.successes.entry(entry.grant.key.clone());
            successes.or_default().push(entry.clone());
        }
    }
    let troubled = |key: &Key| {
        let mut rows = seen.rows.iter().filter(|row| row.grant.key == *key);
        overdue.contains(&key)
            || rows.any(|row| row.state == State::Blocked || seen.is_trouble(row))
    };
    let keys = keys.into_iter().filter(troubled);
    keys.filter_map(|key| at_present(&key, &seen).map(|state| (key, state)))
        .collect()
}

fn what_went_wrong(wrong: &[&Bar<'_>], now: &[(Key, String)]) -> Markup {
    html! {
        h2 { "What went wrong" }
        @if !now.is_empty() {
            ul {
                @for (key, state) in now {
                    li {
                        span class="outcome broken" { "now" } " "
                        strong { (plain(key.as_str())) } " " (cut(state))
                    }
                }
            }
        }
        @if wrong.is_empty() && now.is_empty() {
            p { "Nothing." }
        } @else {
            ul {
                @for bar in wrong.iter().take(WRONG) {
                    @if let Lease::Ended(entry) = bar.lease {
                        li {
                            a href={ "#" (anchor(bar)) } { (moment(bar.to)) }
                            " " strong { (plain(entry.grant.key.as_str())) } " "
                            span class={ "outcome " (class(bar.mark)) } { (outcome(entry)) }
                            " on " (plain(&entry.claimant.host))
                            @if let Some(reason) = reason(entry) {
                                ": " (cut(&reason))
                            }
                        }
                    }
                }
            }
            @if wrong.len() > WRONG {
                p { "And " (wrong.len() - WRONG) " more, in the table of all leases." }
            }
        }
    }
}

fn skipped(skips: &[Skips]) -> Markup {
    let columns = [
        ("Hour", false),
        ("Key", false),
        ("Skipped", true),
        ("Reason", false),
        ("Last", false),
    ];
    let rows = html! {
        @for hour in skips.iter().rev() {
            tr {
                td class="moment" { (moment(hour.hour)) }
                th scope="row" { (plain(hour.key.as_str())) }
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
        ("Granted", false),
        ("Ended", false),
        ("Key", false),
        ("Slot", true),
        ("Holder", false),
        ("Waited", true),
        ("Held", true),
        ("Outcome", false),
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
    let (key, slot) = match bar.lease {
        Lease::Ended(Entry { grant, .. }) => (&grant.key, grant.slot),
        Lease::Held(row) => (&row.grant.key, row.grant.slot),
    };
    let (how, what, note) = match bar.lease {
        Lease::Ended(entry) => (outcome(entry), command(entry), remark(entry)),
        Lease::Held(row) => (
            format!("{}, {} left", row.state.as_str(), rough(row.remaining)),
            match row.kind {
                Kind::Run => row.claimant.command.clone(),
                Kind::Acquire | Kind::Block => "(held by hand)".to_owned(),
            },
            row.claimant.note.clone(),
        ),
    };
    html! {
        tr id=(anchor(bar)) {
            td class="moment" { (moment(bar.from)) }
            td class="moment" {
                @if let Lease::Ended(_) = bar.lease { (moment(bar.to)) }
            }
            th scope="row" { (plain(key.as_str())) }
            td class="number" { (slot) }
            td { (who(bar)) }
            (time(waited(bar)))
            (time(Some(held(bar).unwrap_or(bar.length()))))
            td class={ "outcome " (class(bar.mark)) } { (how) }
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
        time datetime=[rfc3339(at)] { (to_the_second(at)) }
    }
}
