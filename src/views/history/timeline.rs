//! The layout of past leases in lanes, for the charts of `history`. Pure arithmetic.
//!
//! Times are milliseconds since 1970 UTC, by the store's time of day.

use std::collections::{BTreeMap, HashSet};
use std::iter::successors;
use std::time::Duration;

use crate::cli::LanesArg;
use crate::health::{DiagnosisKind, Gravity, Overview};
use crate::lock::{
    Cause, Claimant, Ending, Entry, Grant, HOUR, Holder, Kind, Skips, State, to_millis,
};
use crate::output::screen::Tone;
use crate::records::Job;
use crate::system::moment::StoreTime;

/// The most missed due times that are drawn across a lane.
const MISSES_MAX: i64 = 300;

/// What a cell or a bar of a chart shows. Where several overlap, the greatest is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Glyph {
    Skipped,
    Blocked,
    Succeeded,
    Acquired,
    Held,
    Missed,
    Failed,
    Broken,
}

/// How a [`Glyph`] is drawn in a terminal, styled in HTML, and named in a legend.
pub(super) struct GlyphStyle {
    pub symbol: &'static str,
    pub tone: Tone,
    pub class: &'static str,
    pub name: &'static str,
}

impl Glyph {
    /// The glyphs that a [`Bar`] can have, in ascending order.
    pub(super) const BARS: [Self; 6] = [
        Self::Blocked,
        Self::Succeeded,
        Self::Acquired,
        Self::Held,
        Self::Failed,
        Self::Broken,
    ];

    pub(super) fn from_entry(entry: &Entry) -> Self {
        match entry.ending {
            Ending::Exited if entry.succeeded() => Self::Succeeded,
            Ending::Released => Self::Acquired,
            Ending::Lost | Ending::Revoked | Ending::Error | Ending::Expired => Self::Broken,
            _ => Self::Failed,
        }
    }

    /// Returns whether the lease lasted for as long as its work took.
    pub(super) fn is_completed(self) -> bool {
        matches!(self, Self::Succeeded | Self::Acquired)
    }

    pub(super) fn from_diagnosis_kind(trouble: DiagnosisKind) -> Self {
        match trouble.policy().gravity {
            Gravity::Deliberate => Self::Blocked,
            Gravity::Fault | Gravity::Over => Self::Broken,
        }
    }

    pub(super) fn style(self) -> GlyphStyle {
        let (symbol, tone, class, name) = match self {
            Self::Skipped => (".", Tone::Faint, "skipped", "skipped (lock was busy)"),
            Self::Blocked => ("=", Tone::Paused, "blocked", "blocked"),
            Self::Succeeded => ("█", Tone::Good, "well", "ok"),
            Self::Acquired => ("▒", Tone::Faint, "by-hand", "dblock acquire"),
            Self::Held => (">", Tone::Busy, "held", "still held"),
            Self::Missed => ("?", Tone::Bad, "missed", "due, but missed"),
            Self::Failed => ("x", Tone::Odd, "failed", "failed"),
            Self::Broken => ("!", Tone::Bad, "broken", "lost, revoked or expired"),
        };
        GlyphStyle {
            symbol,
            tone,
            class,
            name,
        }
    }
}

/// A lease in a lane, from its grant to its end or to the present.
pub(super) struct Bar<'a> {
    pub from: i64,
    pub to: i64,
    pub glyph: Glyph,
    /// Whether this is a failure that a person has since dealt with.
    pub is_resolved: bool,
    pub grant: &'a Grant,
    pub kind: Kind,
    pub claimant: &'a Claimant,
    pub source: BarSource<'a>,
}

pub(super) enum BarSource<'a> {
    History(&'a Entry),
    Row(&'a Holder),
}

impl<'a> Bar<'a> {
    fn from_entry(entry: &'a Entry) -> Option<Self> {
        let to = entry.ended_at?;
        Some(Self {
            from: entry.acquired_at.unwrap_or(to).min(to),
            to,
            glyph: Glyph::from_entry(entry),
            is_resolved: false,
            grant: &entry.grant,
            kind: entry.kind,
            claimant: &entry.claimant,
            source: BarSource::History(entry),
        })
    }

    /// Returns the bar of a row, unless its lease was released.
    fn from_row(row: &'a Holder, now: i64) -> Option<Self> {
        let from = row.acquired_at?;
        let after = |millis| from.saturating_add_unsigned(millis);
        let (glyph, to) = match row.state {
            State::Held | State::Revoked => (Glyph::Held, after(to_millis(row.held))),
            State::Blocked => (Glyph::Blocked, now),
            // Stores do not report when a lease expired, but `run` renews at a known pace.
            State::Expired => {
                let ttl = to_millis(row.ttl);
                let pace = if row.kind == Kind::Run { ttl / 3 } else { ttl };
                let lifetime_millis = pace.saturating_mul(row.renewals).saturating_add(ttl);
                (Glyph::Broken, after(lifetime_millis).min(now))
            }
            State::Closing | State::Done => return None,
        };

        Some(Self {
            from,
            to: to.max(from),
            glyph,
            is_resolved: false,
            grant: &row.grant,
            kind: row.kind,
            claimant: &row.claimant,
            source: BarSource::Row(row),
        })
    }

    pub(super) fn entry(&self) -> Option<&'a Entry> {
        match self.source {
            BarSource::History(entry) => Some(entry),
            BarSource::Row(_) => None,
        }
    }

    /// Returns whether the run has failed only in that it was a service, and was asked to stop.
    pub(super) fn is_stopped_service(&self) -> bool {
        self.glyph == Glyph::Succeeded && self.entry().is_some_and(Entry::is_failure)
    }

    pub(super) fn duration(&self) -> Duration {
        Duration::from_millis(self.to.abs_diff(self.from))
    }

    /// Returns whether the bar is visible in `from..to`, as even one of zero length can be.
    fn overlaps(&self, from: i64, to: i64) -> bool {
        self.from < to && (self.to > from || self.from >= from)
    }
}

/// The events of one key or host.
#[derive(Default)]
pub(super) struct Lane<'a> {
    /// Ordered by their ends, followed by those still held.
    pub bars: Vec<Bar<'a>>,
    /// The block of a key, which does not count as a lease.
    pub block: Option<Bar<'a>>,
    /// Skips that indicate trouble. Hosts have none, because skips are not counted by host.
    pub skips: Vec<&'a Skips>,
    /// Due times without a success. Those too close to tell apart are left out.
    pub missed: Vec<i64>,
    /// The first and the last due time of each series of missed due times.
    pub gaps: Vec<(i64, i64)>,
    pub trouble: Option<DiagnosisKind>,
}

impl Lane<'_> {
    pub(super) fn count(&self, glyph: Glyph) -> u64 {
        self.bars.iter().filter(|bar| bar.glyph == glyph).count() as u64
    }

    pub(super) fn skip_count(&self) -> u64 {
        self.skips.iter().map(|skips| skips.count).sum()
    }

    /// Returns the most important glyph in `from..to`.
    pub(super) fn glyph_in(&self, from: i64, to: i64) -> Option<Glyph> {
        let mut glyph = self
            .bars
            .iter()
            .chain(&self.block)
            .filter(|bar| bar.overlaps(from, to))
            .map(|bar| bar.glyph)
            .max();

        let has_skips = self
            .skips
            .iter()
            .any(|skips| skips.hour < to && skips.last_at >= from);
        if has_skips {
            glyph = glyph.max(Some(Glyph::Skipped));
        }
        if self.missed.iter().any(|at| (from..to).contains(at)) {
            glyph = glyph.max(Some(Glyph::Missed));
        }
        glyph
    }
}

/// A span of time up to the present, with a lane for each key or host.
pub(crate) struct HistoryChart<'a> {
    pub(super) from: i64,
    pub(super) to: i64,
    pub(super) lanes: BTreeMap<&'a str, Lane<'a>>,
    /// The entries with which `resolve` and `retire` have ended failures. They are no leases.
    pub(super) ends_of_failures: Vec<&'a Entry>,
}

impl<'a> HistoryChart<'a> {
    /// Arranges ended leases, current ones and skips. The timeline ends at `now`, and
    /// begins `since` before that, or with the first grant.
    pub(crate) fn new(
        entries: &'a [Entry],
        rows: &'a [Holder],
        skips: &'a [Skips],
        grouping: LanesArg,
        now: i64,
        since: Option<Duration>,
    ) -> Self {
        let since = since.map(|since| now.saturating_sub_unsigned(to_millis(since)));

        let mut lanes: BTreeMap<&str, Lane<'a>> = BTreeMap::new();
        for bar in collect_bars(entries, rows, now, since) {
            let key = bar.grant.key.as_str();
            let host = &bar.claimant.host;
            match (grouping, bar.glyph) {
                (LanesArg::Key, Glyph::Blocked) => lanes.entry(key).or_default().block = Some(bar),
                (LanesArg::Key, _) => lanes.entry(key).or_default().bars.push(bar),
                (LanesArg::Host, Glyph::Blocked) => {}
                (LanesArg::Host, _) => lanes.entry(host).or_default().bars.push(bar),
            }
        }

        let bars = lanes.values().flat_map(|lane| &lane.bars);
        let skips = skips.iter().filter(|skips| skips.cause != Cause::Done);
        let to = bars
            .clone()
            .map(|bar| bar.to)
            .chain(skips.clone().map(|skips| skips.last_at))
            .fold(now, i64::max);
        let first_grant = bars.map(|bar| bar.from).min();
        let from = since.or(first_grant).unwrap_or(to.saturating_sub(HOUR));

        if grouping == LanesArg::Key {
            for hour in skips.filter(|hour| hour.last_at >= from) {
                lanes.entry(hour.key.as_str()).or_default().skips.push(hour);
            }
        }

        let ends_of_failures = entries
            .iter()
            .filter(|entry| entry.is_by_operator() && entry.kind != Kind::Block)
            .collect();
        Self {
            from,
            to,
            lanes,
            ends_of_failures,
        }
    }

    /// Returns the runs of services that look like failures, but may have been asked to stop.
    pub(crate) fn failed_runs_of_services(&self, overview: &Overview) -> Vec<Grant> {
        self.bars()
            .filter(|bar| bar.glyph == Glyph::Failed)
            .filter(|bar| overview.facts(&bar.grant.key).is_only_a_service())
            .map(|bar| bar.grant.clone())
            .collect()
    }

    /// Draws these runs as good ones. A service never ends by itself, so a stop is its normal end.
    pub(crate) fn mark_as_normal_stops(&mut self, stopped: &HashSet<Grant>) {
        let bars = self.lanes.values_mut().flat_map(|lane| &mut lane.bars);
        for bar in bars.filter(|bar| stopped.contains(bar.grant)) {
            bar.glyph = Glyph::Succeeded;
            bar.is_resolved = false;
        }
    }

    /// Adds the diagnoses and the missed due times to the lanes of keys.
    pub(crate) fn add_troubles(&mut self, overview: &'a Overview) {
        for schedule in &overview.schedules {
            let rows = overview.facts(&schedule.key).rows;
            let running_since = rows
                .iter()
                .filter(|row| row.is_running())
                .filter_map(|row| row.acquired_at)
                .min();
            for (first, last) in schedule.gaps() {
                self.add_missed_due_times(
                    schedule,
                    first.unix_millis(),
                    last.unix_millis(),
                    running_since,
                );
            }
        }

        for (key, diagnosis) in &overview.diagnoses {
            self.lanes.entry(key.as_str()).or_default().trouble = Some(diagnosis.kind);
        }
    }

    /// Adds the due times from `first` to `last` as missed, as far as they are on the chart.
    fn add_missed_due_times(
        &mut self,
        schedule: &'a Job,
        mut first: i64,
        last: i64,
        running_since: Option<i64>,
    ) {
        let end = last.min(self.to);
        // A run in progress may yet succeed for its own due time, and for all later ones.
        let is_missed = |&at: &i64| {
            at <= end && running_since.is_none_or(|since| next_due(schedule, at) <= since)
        };

        if first < self.from {
            first = next_due(schedule, self.from);
        }
        let step = self.span_millis() / MISSES_MAX;
        let drawn: Vec<i64> = successors(Some(first), |at| Some(next_due(schedule, at + step)))
            .take_while(is_missed)
            .collect();
        let Some(&last_drawn) = drawn.last() else {
            return;
        };

        // The steps may have jumped over the last missed due times.
        let last_missed = successors(Some(last_drawn), |at| Some(next_due(schedule, *at)))
            .take_while(is_missed)
            .last()
            .unwrap_or(last_drawn);

        let lane = self.lanes.entry(schedule.key.as_str()).or_default();
        lane.gaps.push((first, last_missed));
        lane.missed.extend(drawn);
    }

    /// Lets the chart begin with its first run, missed due time or skip, if that is later than its
    /// beginning. A job that is a day old would otherwise fill only the edge of a month.
    pub(crate) fn trim_empty_beginning(&mut self) {
        let mut starts = Vec::new();
        for lane in self.lanes.values() {
            starts.extend(lane.bars.iter().map(|bar| bar.from));
            starts.extend(&lane.missed);
            starts.extend(lane.skips.iter().map(|skips| skips.hour));
        }

        if let Some(first) = starts.into_iter().min() {
            self.from = self.from.max(first);
        }
    }

    /// Returns the lanes, those in trouble first.
    pub(super) fn ordered_lanes(&self) -> Vec<(&'a str, &Lane<'a>)> {
        let mut lanes: Vec<_> = self
            .lanes
            .iter()
            .map(|(name, lane)| (*name, lane))
            .collect();
        lanes.sort_by_key(|(_, lane)| (lane.trouble.is_none(), lane.trouble));
        lanes
    }

    pub(super) fn bars(&self) -> impl Iterator<Item = &Bar<'a>> {
        self.lanes.values().flat_map(|lane| &lane.bars)
    }

    /// Returns its length, at least one second.
    pub(super) fn span_millis(&self) -> i64 {
        self.to.saturating_sub(self.from).max(1000)
    }
}

/// Returns the bars of the ended leases, followed by those of the current rows.
fn collect_bars<'a>(
    entries: &'a [Entry],
    rows: &'a [Holder],
    now: i64,
    since: Option<i64>,
) -> Vec<Bar<'a>> {
    let ended = entries
        .iter()
        .filter(|entry| !entry.is_by_operator())
        .filter_map(Bar::from_entry);
    let recorded: HashSet<&Grant> = entries.iter().map(|entry| &entry.grant).collect();
    let current = rows
        .iter()
        .filter(|row| row.state.is_live() || !recorded.contains(&row.grant))
        .filter_map(|row| Bar::from_row(row, now))
        .filter(|bar| bar.glyph != Glyph::Broken || since.is_none_or(|since| bar.to >= since));
    let mut bars: Vec<_> = ended.chain(current).collect();

    let resolutions: BTreeMap<_, _> = entries
        .iter()
        .filter(|entry| entry.resolution_reason().is_some())
        .map(|entry| (&entry.grant.key, entry.ended_at))
        .collect();
    for bar in &mut bars {
        let resolved_at = resolutions.get(&bar.grant.key).copied().flatten();
        bar.is_resolved = bar.glyph >= Glyph::Failed && resolved_at.is_some_and(|at| at >= bar.to);
    }
    bars
}

fn next_due(schedule: &Job, after: i64) -> i64 {
    let after = StoreTime::from_unix_millis(after);
    schedule.next_due(after).unix_millis()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::health::tests::overview_of;
    use crate::lock::{Key, Owner, Token};

    pub(crate) fn entry(key: &str, host: &str, from: i64, to: i64, ending: Ending) -> Entry {
        Entry {
            grant: Grant {
                key: Key::new(key).expect("a key"),
                slot: 0,
                owner: Owner::generate(),
                token: Token(1),
            },
            kind: Kind::Run,
            claimant: Claimant {
                host: host.to_owned(),
                ..Claimant::default()
            },
            ending,
            status: (ending == Ending::Exited).then_some(0),
            signal: None,
            reason: None,
            waited: None,
            held: Duration::from_millis((to - from).unsigned_abs()),
            renewals: 0,
            every: None,
            acquired_at: Some(from),
            ended_at: Some(to),
            age: Duration::ZERO,
            reported_by_others: false,
        }
    }

    /// Returns a row with a lease of 30 s that was renewed for ten minutes.
    pub(crate) fn row(key: &str, state: State, from: i64) -> Holder {
        let Entry {
            grant,
            kind,
            claimant,
            ..
        } = entry(key, "web-3", from, from, Ending::Expired);
        Holder {
            grant,
            state,
            kind,
            claimant,
            slots: 1,
            acquired_at: Some(from),
            held: Duration::ZERO,
            remaining: Duration::ZERO,
            ttl: Duration::from_secs(30),
            renewals: 60,
            revocation: None,
        }
    }

    #[test]
    fn the_run_of_a_dead_host_is_drawn_once_and_ends_with_its_lease() {
        let rows = [row("a", State::Expired, 0)];
        let bars = |entries: &[Entry], grouping, since| {
            let chart = HistoryChart::new(entries, &rows, &[], grouping, HOUR, since);
            let bars = chart.bars();
            bars.map(|bar| (bar.glyph, bar.to)).collect::<Vec<_>>()
        };
        for grouping in [LanesArg::Key, LanesArg::Host] {
            assert_eq!(bars(&[], grouping, None), [(Glyph::Broken, 630_000)]);
        }
        assert_eq!(bars(&[], LanesArg::Key, Some(Duration::from_secs(60))), []);
        let mut lost = entry("a", "web-3", 0, 5, Ending::Lost);
        lost.grant = rows[0].grant.clone();
        assert_eq!(bars(&[lost], LanesArg::Key, None), [(Glyph::Broken, 5)]);
    }

    #[test]
    fn a_due_time_is_not_missed_while_its_run_goes_on() {
        let missed = |scenario| {
            let mut overview = overview_of(&[("k", scenario)]);
            let now = overview.now.unix_millis();
            for row in &mut overview.rows {
                row.acquired_at = Some(now - 6 * HOUR);
            }
            let week = Some(Duration::from_secs(7 * 86_400));
            let mut chart = HistoryChart::new(&[], &[], &[], LanesArg::Key, now, week);
            chart.add_troubles(&overview);
            chart.lanes.get("k").map_or(0, |lane| lane.missed.len())
        };
        // It is 08:00, and the job is due at 02:00.
        assert_eq!(missed("cron, ok 54h"), 2);
        assert_eq!(missed("cron, ok 54h, held 6h"), 1);
    }

    #[test]
    fn a_block_is_neither_a_run_nor_a_fault() {
        let rows = [row("a", State::Blocked, 0)];
        let lanes = |grouping| HistoryChart::new(&[], &rows, &[], grouping, HOUR, None).lanes;
        let lane = &lanes(LanesArg::Key)["a"];
        assert_eq!(lane.glyph_in(HOUR - 1, HOUR), Some(Glyph::Blocked));
        assert!(lane.bars.is_empty() && lanes(LanesArg::Host).is_empty());
    }

    fn skips(key: &str, hour: i64, cause: Cause, count: u64) -> Skips {
        Skips {
            key: Key::new(key).expect("a key"),
            hour,
            cause,
            token: Token(1),
            count,
            in_a_row: count,
            last_at: hour + 60_000,
        }
    }

    #[test]
    fn lanes_are_keys_or_hosts() {
        let entries = [
            entry("b", "web-1", 1000, 2000, Ending::Exited),
            entry("a", "web-1", 3000, 5000, Ending::Lost),
            entry("b", "web-2", 6000, 9000, Ending::Exited),
        ];
        let skips = [
            skips("c", 0, Cause::Held, 7),
            skips("c", 0, Cause::Done, 100),
        ];
        let layout = |grouping| {
            let chart = HistoryChart::new(&entries, &[], &skips, grouping, 10_000, None);
            assert_eq!((chart.from, chart.to), (1000, 60_000));
            let lanes = chart.lanes.iter();
            let lane = |(name, lane): (&&str, &Lane<'_>)| {
                (name.to_string(), lane.bars.len(), lane.skip_count())
            };
            lanes.map(lane).collect::<Vec<_>>()
        };
        let named = |name: &str, bars, skipped| (name.to_owned(), bars, skipped);
        assert_eq!(
            layout(LanesArg::Key),
            [named("a", 1, 0), named("b", 2, 0), named("c", 0, 7)]
        );
        assert_eq!(
            layout(LanesArg::Host),
            [named("web-1", 2, 0), named("web-2", 1, 0)]
        );
    }

    #[test]
    fn spans_from_the_requested_start_to_now() {
        let entries = [entry("a", "h", 1000, 2000, Ending::Exited)];
        let span = |now, since: Option<u64>| {
            let since = since.map(Duration::from_millis);
            let chart = HistoryChart::new(&entries, &[], &[], LanesArg::Key, now, since);
            (chart.from, chart.to)
        };
        assert_eq!(span(9000, None), (1000, 9000));
        assert_eq!(span(9000, Some(8500)), (500, 9000));
        // The host's clock is behind.
        assert_eq!(span(1500, None), (1000, 2000));
        let nothing = HistoryChart::new(&[], &[], &[], LanesArg::Key, HOUR, None);
        assert_eq!((nothing.from, nothing.span_millis()), (0, HOUR));
    }

    #[test]
    fn a_trimmed_chart_begins_with_its_first_run_or_missed_due_time() {
        let overview = overview_of(&[("k", "cron, ok 54h")]);
        let now = overview.now.unix_millis();
        let entries = [entry("a", "h", now - HOUR, now, Ending::Exited)];
        let start = |days: u64, has_troubles| {
            let since = Some(Duration::from_secs(days * 86_400));
            let mut chart = HistoryChart::new(&entries, &[], &[], LanesArg::Key, now, since);
            if has_troubles {
                chart.add_troubles(&overview);
            }
            chart.trim_empty_beginning();
            chart.from
        };

        assert_eq!(start(30, false), now - HOUR);
        // It is 08:00, and the job was due at 02:00 yesterday.
        assert_eq!(start(30, true), now - 30 * HOUR);
        assert_eq!(start(0, false), now);
    }

    #[test]
    fn a_cell_shows_what_matters_most_in_it() {
        let entries = [
            entry("a", "h", 100, 200, Ending::Exited),
            entry("a", "h", 250, 250, Ending::Lost),
            entry("a", "h", 300, 400, Ending::Released),
        ];
        let chart = HistoryChart::new(&entries, &[], &[], LanesArg::Key, 1000, None);
        let lane = &chart.lanes["a"];
        for (from, to, glyph) in [
            (0, 100, None),
            (0, 101, Some(Glyph::Succeeded)),
            (199, 210, Some(Glyph::Succeeded)),
            (200, 250, None),
            (200, 251, Some(Glyph::Broken)),
            (250, 300, Some(Glyph::Broken)),
            (251, 300, None),
            (100, 400, Some(Glyph::Broken)),
            (390, 500, Some(Glyph::Acquired)),
            (400, 500, None),
        ] {
            assert_eq!(lane.glyph_in(from, to), glyph, "{from}..{to}");
        }
        for (number, glyph) in Glyph::BARS.into_iter().enumerate() {
            assert!(Glyph::BARS[..number].iter().all(|less| *less < glyph));
        }
    }
}
