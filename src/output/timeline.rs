//! The layout of past leases in lanes, for the charts of `history`. Pure arithmetic.
//!
//! Times are milliseconds since 1970 UTC, by the store's time of day.
//!
//! This module must not know the command line, stores or terminals.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use super::screen::Tone;
use crate::lock::{
    Cause, Claimant, Ending, Entry, Grant, HOUR, Holder, Kind, Skips, State, to_millis,
};

pub(super) mod failures;

/// The look of a lease in a chart. The more important a mark, the larger its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    /// An operator has blocked the key.
    Blocked,
    /// The job ended with status 0.
    Well,
    /// The lease was held by hand, and released.
    ByHand,
    /// It is still held.
    Held,
    /// The job failed, timed out, or could not start.
    Failed,
    /// The lease was lost, revoked or never released.
    Broken,
}

impl Mark {
    /// All marks, the least important first.
    pub(crate) const ALL: [Self; 6] = [
        Self::Blocked,
        Self::Well,
        Self::ByHand,
        Self::Held,
        Self::Failed,
        Self::Broken,
    ];

    /// Returns the mark of an ended lease.
    #[must_use]
    pub(crate) fn of(entry: &Entry) -> Self {
        match entry.ending {
            Ending::Exited if entry.succeeded() => Self::Well,
            Ending::Released => Self::ByHand,
            Ending::Exited
            | Ending::Signaled
            | Ending::Timeout
            | Ending::Interrupted
            | Ending::NotStarted => Self::Failed,
            Ending::Lost | Ending::Revoked | Ending::Error | Ending::Expired => Self::Broken,
        }
    }

    /// Returns the mark's colour on a terminal.
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Blocked => Tone::Paused,
            Self::Well => Tone::Good,
            Self::ByHand => Tone::Faint,
            Self::Held => Tone::Busy,
            Self::Failed => Tone::Odd,
            Self::Broken => Tone::Bad,
        }
    }

    /// Returns the mark's name in a legend.
    #[must_use]
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Blocked => "blocked",
            Self::Well => "ok",
            Self::ByHand => "held by hand",
            Self::Held => "still held",
            Self::Failed => "failed",
            Self::Broken => "lost, revoked or expired",
        }
    }
}

/// A lease in a lane.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Bar<'a> {
    /// When it was granted.
    pub from: i64,
    /// When it ended, or the current time.
    pub to: i64,
    pub mark: Mark,
    /// The lease.
    pub lease: Lease<'a>,
}

impl<'a> Bar<'a> {
    /// Returns the bar of a row, unless its lease was released.
    fn of_row(row: &'a Holder, now: i64) -> Option<Self> {
        let from = row.acquired_at?;
        let after = |length| from.saturating_add_unsigned(length);
        let (mark, to) = match row.state {
            State::Held | State::Revoked => (Mark::Held, after(to_millis(row.held))),
            State::Blocked => (Mark::Blocked, now),
            // A store does not say when a lease expired, but `run` renews at a known pace.
            State::Expired => {
                let ttl = to_millis(row.ttl);
                let pace = if row.kind == Kind::Run { ttl / 3 } else { ttl };
                let length = pace.saturating_mul(row.renewals).saturating_add(ttl);
                (Mark::Broken, after(length).min(now))
            }
            State::Closing | State::Done => return None,
        };
        Some(Self {
            from,
            to: to.max(from),
            mark,
            lease: Lease::Held(row),
        })
    }

    /// Returns its length.
    #[must_use]
    pub(crate) fn length(&self) -> Duration {
        Duration::from_millis(self.to.abs_diff(self.from))
    }
}

/// A lease in the history, or one that still has its row.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Lease<'a> {
    Ended(&'a Entry),
    Held(&'a Holder),
}

impl<'a> Lease<'a> {
    pub(super) fn grant(self) -> &'a Grant {
        match self {
            Self::Ended(entry) => &entry.grant,
            Self::Held(row) => &row.grant,
        }
    }

    /// Returns the current or former holder.
    #[must_use]
    pub(crate) fn claimant(self) -> &'a Claimant {
        match self {
            Self::Ended(entry) => &entry.claimant,
            Self::Held(row) => &row.claimant,
        }
    }
}

/// The attempts at a key that gave up in the same hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Missed {
    /// Start of the hour.
    pub from: i64,
    /// Time of the last attempt.
    pub to: i64,
    /// Number of attempts.
    pub count: u64,
}

/// The events of one key, or on one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Lane<'a> {
    /// The key or the host.
    pub name: String,
    /// In the order of their ends, followed by those still held.
    pub bars: Vec<Bar<'a>>,
    /// The block of a key, which does not count as a lease.
    pub block: Option<Bar<'a>>,
    /// Skips that indicate trouble, in order of time. None for hosts, because skips
    /// are not counted by host.
    pub missed: Vec<Missed>,
}

impl Lane<'_> {
    /// Returns the number of leases with this mark.
    #[must_use]
    pub(crate) fn count(&self, mark: Mark) -> usize {
        self.bars.iter().filter(|bar| bar.mark == mark).count()
    }

    /// Returns the number of attempts that gave up.
    #[must_use]
    pub(crate) fn skipped(&self) -> u64 {
        self.missed.iter().map(|missed| missed.count).sum()
    }

    /// Returns the most important mark in `from..to`, if there is one.
    #[must_use]
    pub(crate) fn mark_in(&self, from: i64, to: i64) -> Option<Mark> {
        // A lease without any length is visible, too.
        let ends = |bar: &Bar<'_>| bar.to.max(bar.from.saturating_add(1));
        let inside = |bar: &&Bar<'_>| bar.from < to && ends(bar) > from;
        let touching = self.bars.iter().chain(&self.block).filter(inside);
        touching.map(|bar| bar.mark).max()
    }

    /// Returns whether attempts gave up in `from..to`.
    #[must_use]
    pub(crate) fn missed_in(&self, from: i64, to: i64) -> bool {
        let inside = |missed: &Missed| missed.from < to && missed.to >= from;
        self.missed.iter().any(inside)
    }
}

/// What the lanes represent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grouping {
    /// One lane per key.
    Key,
    /// One lane per host.
    Host,
}

/// Leases in their order of time.
#[derive(Clone, Debug)]
pub(crate) struct HistoryChart<'a> {
    /// Its start.
    pub from: i64,
    /// Its end: the current time.
    pub to: i64,
    /// By name.
    pub lanes: Vec<Lane<'a>>,
}

impl<'a> HistoryChart<'a> {
    /// Arranges ended leases, current ones and skips. The timeline ends at `now`, and
    /// begins `since` before that, or with the first grant.
    #[must_use]
    pub(crate) fn new(
        entries: &'a [Entry],
        rows: &'a [Holder],
        skips: &[Skips],
        grouping: Grouping,
        now: i64,
        since: Option<Duration>,
    ) -> Self {
        let ended = entries.iter().filter_map(|entry| {
            let to = entry.ended_at?;
            Some(Bar {
                from: entry.acquired_at.unwrap_or(to).min(to),
                to,
                mark: Mark::of(entry),
                lease: Lease::Ended(entry),
            })
        });
        let since = since.map(|since| now.saturating_sub_unsigned(to_millis(since)));
        let recorded: HashSet<&Grant> = entries.iter().map(|entry| &entry.grant).collect();
        let current = rows
            .iter()
            .filter(|row| row.state.is_live() || !recorded.contains(&row.grant))
            .filter_map(|row| Bar::of_row(row, now))
            .filter(|bar| bar.mark != Mark::Broken || Some(bar.to) >= since);
        let (blocks, bars): (Vec<_>, Vec<_>) = ended
            .chain(current)
            .partition(|bar| bar.mark == Mark::Blocked);
        let counted = || skips.iter().filter(|skips| skips.cause != Cause::Done);
        let ends = bars.iter().map(|bar| bar.to);
        let to = ends.chain(counted().map(|skips| skips.last_at));
        let to = to.max().map_or(now, |last| last.max(now));
        let starts = bars.iter().map(|bar| bar.from);
        let from = since.or(starts.min()).unwrap_or(to.saturating_sub(HOUR));
        let mut lanes: BTreeMap<String, Lane<'a>> = BTreeMap::new();
        for bar in bars {
            let name = match grouping {
                Grouping::Key => bar.lease.grant().key.as_str(),
                Grouping::Host => &bar.lease.claimant().host,
            };
            lanes.entry(name.to_owned()).or_default().bars.push(bar);
        }
        for bar in blocks.into_iter().filter(|_| grouping == Grouping::Key) {
            lanes
                .entry(bar.lease.grant().key.to_string())
                .or_default()
                .block = Some(bar);
        }
        let in_sight = |skips: &&Skips| grouping == Grouping::Key && skips.last_at >= from;
        for skips in counted().filter(in_sight) {
            let lane = lanes.entry(skips.key.to_string()).or_default();
            lane.missed.push(Missed {
                from: skips.hour,
                to: skips.last_at,
                count: skips.count,
            });
        }
        Self {
            from,
            to,
            lanes: lanes
                .into_iter()
                .map(|(name, lane)| Lane { name, ..lane })
                .collect(),
        }
    }

    /// Returns its length, at least one second.
    #[must_use]
    pub(crate) fn length(&self) -> i64 {
        self.to.saturating_sub(self.from).max(1000)
    }
}

/// Statistics of the times in a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Spread {
    /// The median.
    pub median: Duration,
    /// The 95th percentile.
    pub most: Duration,
    /// The longest.
    pub longest: Duration,
}

impl Spread {
    /// Returns the statistics of these times, if there are any.
    #[must_use]
    pub(crate) fn of(times: impl Iterator<Item = Duration>) -> Option<Self> {
        let mut times: Vec<Duration> = times.collect();
        times.sort();
        // The smallest time that so many percent do not exceed.
        let rank = |percent: usize| times.get((times.len() * percent).div_ceil(100).max(1) - 1);
        Some(Self {
            median: *rank(50)?,
            most: *rank(95)?,
            longest: *times.last()?,
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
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
            let timeline = HistoryChart::new(entries, &rows, &[], grouping, HOUR, since);
            let bars = timeline.lanes.iter().flat_map(|lane| &lane.bars);
            bars.map(|bar| (bar.mark, bar.to)).collect::<Vec<_>>()
        };
        for grouping in [Grouping::Key, Grouping::Host] {
            assert_eq!(bars(&[], grouping, None), [(Mark::Broken, 630_000)]);
        }
        assert_eq!(bars(&[], Grouping::Key, Some(Duration::from_secs(60))), []);
        let mut lost = entry("a", "web-3", 0, 5, Ending::Lost);
        lost.grant = rows[0].grant.clone();
        assert_eq!(bars(&[lost], Grouping::Key, None), [(Mark::Broken, 5)]);
    }

    #[test]
    fn a_block_is_neither_a_run_nor_a_fault() {
        let rows = [row("a", State::Blocked, 0)];
        let lanes = |grouping| HistoryChart::new(&[], &rows, &[], grouping, HOUR, None).lanes;
        let lane = &lanes(Grouping::Key)[0];
        assert_eq!(lane.mark_in(HOUR - 1, HOUR), Some(Mark::Blocked));
        assert!(lane.bars.is_empty() && lanes(Grouping::Host).is_empty());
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
            let timeline = HistoryChart::new(&entries, &[], &skips, grouping, 10_000, None);
            assert_eq!((timeline.from, timeline.to), (1000, 60_000));
            let lanes = timeline.lanes.iter();
            let lane = |lane: &Lane<'_>| (lane.name.clone(), lane.bars.len(), lane.skipped());
            lanes.map(lane).collect::<Vec<_>>()
        };
        let named = |name: &str, bars, skipped| (name.to_owned(), bars, skipped);
        assert_eq!(
            layout(Grouping::Key),
            [named("a", 1, 0), named("b", 2, 0), named("c", 0, 7)]
        );
        assert_eq!(
            layout(Grouping::Host),
            [named("web-1", 2, 0), named("web-2", 1, 0)]
        );
    }

    #[test]
    fn it_ends_now_and_begins_where_it_is_to() {
        let entries = [entry("a", "h", 1000, 2000, Ending::Exited)];
        let span = |now, since: Option<u64>| {
            let since = since.map(Duration::from_millis);
            let timeline = HistoryChart::new(&entries, &[], &[], Grouping::Key, now, since);
            (timeline.from, timeline.to)
        };
        assert_eq!(span(9000, None), (1000, 9000));
        assert_eq!(span(9000, Some(8500)), (500, 9000));
        // By a host's clock that is late.
        assert_eq!(span(1500, None), (1000, 2000));
        let nothing = HistoryChart::new(&[], &[], &[], Grouping::Key, HOUR, None);
        assert_eq!((nothing.from, nothing.length()), (0, HOUR));
    }

    #[test]
    fn a_cell_shows_what_matters_most_in_it() {
        let entries = [
            entry("a", "h", 100, 200, Ending::Exited),
            entry("a", "h", 250, 250, Ending::Lost),
            entry("a", "h", 300, 400, Ending::Released),
        ];
        let timeline = HistoryChart::new(&entries, &[], &[], Grouping::Key, 1000, None);
        let lane = &timeline.lanes[0];
        for (from, to, mark) in [
            (0, 100, None),
            (0, 101, Some(Mark::Well)),
            (199, 210, Some(Mark::Well)),
            (200, 250, None),
            (200, 251, Some(Mark::Broken)),
            (250, 300, Some(Mark::Broken)),
            (251, 300, None),
            (100, 400, Some(Mark::Broken)),
            (390, 500, Some(Mark::ByHand)),
            (400, 500, None),
        ] {
            assert_eq!(lane.mark_in(from, to), mark, "{from}..{to}");
        }
        for (number, mark) in Mark::ALL.into_iter().enumerate() {
            assert!(Mark::ALL[..number].iter().all(|less| *less < mark));
        }
    }

    #[test]
    fn times_are_told_by_rank() {
        let spread = |times: &[u64]| {
            let times = times.iter().map(|ms| Duration::from_millis(*ms));
            let spread = Spread::of(times)?;
            let all = [spread.median, spread.most, spread.longest];
            Some(all.map(|time| time.as_millis()))
        };
        assert_eq!(spread(&[]), None);
        assert_eq!(spread(&[5]), Some([5, 5, 5]));
        assert_eq!(spread(&[9, 1, 5]), Some([5, 9, 9]));
        let many: Vec<u64> = (1..=100).collect();
        assert_eq!(spread(&many), Some([50, 95, 100]));
    }
}
