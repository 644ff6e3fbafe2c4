//! Cron schedules. A calendar takes a host's time or the store's, and returns times on the same clock.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::iter::successors;
use std::str::FromStr;
use std::time::Duration;

use croner::parser::{CronParser, FixedTimeRule, Seconds, Year};
use croner::{Cron, CronError};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ZonedDateTime};

use crate::system::clock;
use crate::system::moment::{Clock, HostTime, Moment};
use crate::system::zones::named_zone;

/// The last moment of 2023. The choice is arbitrary, but must be the same on every host.
const SAMPLE_START: HostTime = HostTime::from_unix_millis(1_704_067_199_999);

/// The maximum length in bytes, which leaves room for a zone name in the column.
const TEXT_MAX: usize = 200;

/// The time fields of one crontab line, or of several with `;` between them, in a time zone:
/// `CRON_TZ=Europe/Berlin 0 2 * * 1-5; 0 6 * * 0,6`.
#[derive(Clone, Debug)]
pub(crate) struct Calendar {
    fields: String,
    lines: Vec<Line>,
    /// `None` means the local time zone.
    zone: Option<TimeZone>,
}

/// The time fields of one crontab line.
#[derive(Clone, Debug)]
struct Line {
    cron: Cron,
    /// Whether it has fixed times, but with a step, as in `0 1-23/4 * * *`. cron and systemd start such a job
    /// once when the clocks repeat its time. croner would have it due twice, as if it began with a star.
    has_fixed_steps: bool,
}

impl Line {
    /// Returns the first due time that `find` finds. It gets a time, and whether that itself may be the result.
    fn search(
        &self,
        from: &ZonedDateTime,
        is_inclusive: bool,
        find: fn(&Cron, &ZonedDateTime, bool) -> Result<ZonedDateTime, CronError>,
    ) -> Option<ZonedDateTime> {
        let mut due = find(&self.cron, from, is_inclusive).ok()?;
        while self.has_fixed_steps && is_repeated_time(&due) {
            due = find(&self.cron, &due, false).ok()?;
        }
        Some(due)
    }
}

/// Returns whether the clocks show this time for the second time, after they have gone back.
fn is_repeated_time(time: &ZonedDateTime) -> bool {
    let occurrences = time.time_zone().to_ambiguous_timestamp(time.datetime());
    occurrences
        .earlier()
        .is_ok_and(|first| first < time.timestamp())
}

impl Calendar {
    /// Returns the checksum of the time fields, by which the records name a crontab line.
    pub(crate) fn line_checksum(&self) -> u32 {
        crc32fast::hash(self.fields().as_bytes())
    }

    /// The error for fields such as `0 0 31 2 *`, which people write to switch a job off.
    pub(crate) const NEVER: &str = "this date never occurs";

    /// Returns the text without the zone.
    pub(crate) fn fields(&self) -> &str {
        &self.fields
    }

    /// Returns the calendar in `zone`, unless it has a zone of its own.
    pub(crate) fn with_default_zone(&self, zone: &TimeZone) -> Self {
        self.in_zone(self.zone.as_ref().unwrap_or(zone).clone())
    }

    pub(crate) fn in_zone(&self, zone: TimeZone) -> Self {
        Self {
            zone: Some(zone),
            ..self.clone()
        }
    }

    /// Returns whether the calendar has a zone with an IANA name, such as `Europe/Berlin`.
    pub(crate) fn has_named_zone(&self) -> bool {
        self.zone.as_ref().and_then(TimeZone::iana_name).is_some()
    }

    /// Removes the zone if it has the given name, and returns whether it was removed.
    pub(crate) fn remove_zone(&mut self, name: &str) -> bool {
        let removed = self.zone.take_if(|zone| zone.iana_name() == Some(name));
        removed.is_some()
    }

    pub(crate) fn zone(&self) -> TimeZone {
        self.zone.clone().unwrap_or_else(clock::zone)
    }

    /// Returns the zone's offset from UTC at a moment, in seconds.
    pub(crate) fn utc_offset<C: Clock>(&self, moment: Moment<C>) -> i32 {
        let moment = Timestamp::from_millisecond(moment.unix_millis()).unwrap_or(Timestamp::MAX);
        self.zone().to_offset(moment).seconds()
    }

    /// Returns the offset from UTC, if the zone has no name by which another host could find it.
    pub(crate) fn offset_of_unnamed_zone(&self, moment: HostTime) -> Option<i32> {
        match self.zone().iana_name() {
            Some(_) => None,
            None => Some(self.utc_offset(moment)),
        }
    }

    /// Gives a calendar without a zone the fixed `offset` that was recorded for `moment`. Keeps the local
    /// zone if it has the same offset then, because a real zone also knows when the clocks change.
    pub(crate) fn with_default_offset(self, offset: Option<i32>, moment: HostTime) -> Self {
        if self.zone.is_none()
            && let Some(seconds) = offset
            && seconds != self.utc_offset(moment)
            && let Ok(offset) = Offset::from_seconds(seconds)
        {
            return self.in_zone(TimeZone::fixed(offset));
        }
        self
    }

    /// Returns the last due time at or before `moment`.
    pub(crate) fn last_at_or_before<C: Clock>(&self, moment: Moment<C>) -> Moment<C> {
        let of_each_line = self.search_each_line(moment, |line, from| {
            line.search(from, true, Cron::find_previous_occurrence)
        });
        of_each_line.max().unwrap_or(moment)
    }

    /// Returns the first due time after `moment`.
    pub(crate) fn next_after<C: Clock>(&self, moment: Moment<C>) -> Moment<C> {
        let of_each_line = self.search_each_line(moment, |line, from| {
            line.search(from, false, Cron::find_next_occurrence)
        });
        of_each_line.min().unwrap_or(Moment::MAX)
    }

    /// Returns the shortest and the longest time between two due times, without changes of clocks.
    pub(crate) fn min_and_max_period(&self) -> (Duration, Duration) {
        let times = self.in_zone(TimeZone::UTC).sample_due_times();
        let gaps = times.windows(2).map(|pair| pair[1].since(pair[0]));
        let shortest = gaps.clone().min().unwrap_or_default();
        let longest = gaps.max().unwrap_or_default();
        (shortest, longest)
    }

    /// Like [`Self::min_and_max_period`] without the longest, which takes far longer to find.
    pub(crate) fn min_period(&self) -> Duration {
        self.min_period_down_to(Duration::from_secs(60))
    }

    /// Returns the shortest time between two due times, or `floor` if that is longer. Each start
    /// asks for this, so the search ends as soon as the answer is certain.
    pub(crate) fn min_period_down_to(&self, floor: Duration) -> Duration {
        let calendar = self.in_zone(TimeZone::UTC);

        let mut times = calendar.sample();
        let Some(first) = times.next() else {
            return floor;
        };

        let (mut previous, mut shortest) = (first, Duration::MAX);
        for time in times {
            shortest = shortest.min(time.since(previous));
            previous = time;

            // A single line has the same times on each of its days.
            let has_seen_all =
                self.lines.len() == 1 && time.since(first) == Duration::from_secs(86_400);
            if has_seen_all || shortest <= floor {
                break;
            }
        }
        shortest.max(floor)
    }

    /// Returns whether each due time of `other` is also one of this calendar, ignoring zones.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        other.is_never_later_than(self, Duration::ZERO)
    }

    /// Returns whether each due time of `self` is at most `delay` after one of `other`, ignoring
    /// zones.
    pub(crate) fn is_never_later_than(&self, other: &Self, delay: Duration) -> bool {
        if self.fields == other.fields {
            return true;
        }
        let own = self.in_zone(TimeZone::UTC);
        let other = other.in_zone(TimeZone::UTC);

        // A line has the same times on each of its days, and four years include every kind of day.
        let days =
            (0..1461).map(|day| own.next_after(SAMPLE_START + Duration::from_secs(day * 86_400)));
        own.sample_due_times()
            .into_iter()
            .chain(days)
            .all(|time| other.next_after((time - delay).just_before()) <= time)
    }

    /// Returns whether the times come in series that last at most `length`, with more than `pause` between them.
    pub(crate) fn comes_in_bursts(&self, max_duration: Duration, pause: Duration) -> bool {
        let times = self.in_zone(TimeZone::UTC).sample_due_times();
        times
            .chunk_by(|one, next| next.since(*one) <= pause)
            .all(|burst| burst[burst.len() - 1].since(burst[0]) <= max_duration)
    }

    /// Returns 25 due times in a row, or more if they lie within eight days.
    fn sample_due_times(&self) -> Vec<HostTime> {
        self.sample().collect()
    }

    /// Like [`Self::sample_due_times`], but finds each time only when it is needed.
    fn sample(&self) -> impl Iterator<Item = HostTime> {
        let end = SAMPLE_START + Duration::from_secs(8 * 86_400);

        successors(Some(SAMPLE_START), |time| Some(self.next_after(*time)))
            .skip(1)
            .take(1500)
            .enumerate()
            .take_while(move |(count, time)| *count < 25 || *time < end)
            .map(|(_, time)| time)
    }

    /// Returns the due time that `find` finds from `moment` in each line.
    fn search_each_line<C: Clock>(
        &self,
        moment: Moment<C>,
        find: impl Fn(&Line, &ZonedDateTime) -> Option<ZonedDateTime>,
    ) -> impl Iterator<Item = Moment<C>> {
        let from = Timestamp::from_second(moment.unix_millis().div_euclid(1000))
            .ok()
            .map(|second| second.to_zoned_datetime(self.zone()));

        self.lines
            .iter()
            .filter_map(move |line| find(line, from.as_ref()?))
            .map(|due| Moment::from_unix_millis(due.timestamp().as_millisecond()))
    }
}

impl FromStr for Calendar {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = text
            .strip_prefix("CRON_TZ=")
            .and_then(|rest| rest.split_once(' '));
        let (zone, text) = match named {
            Some((name, rest)) => {
                let zone = named_zone(name).ok_or_else(|| format!("unknown time zone {name}"))?;
                (Some(zone), rest)
            }
            None => (None, text),
        };

        let split_lines: Vec<Vec<&str>> = text
            .split(';')
            .map(|line| line.split_whitespace().collect())
            .collect();
        let fields = split_lines
            .iter()
            .map(|line| line.join(" "))
            .collect::<Vec<_>>()
            .join("; ");
        if fields.len() > TEXT_MAX {
            return Err(format!("longer than {TEXT_MAX} characters"));
        }

        let lines = split_lines
            .iter()
            .map(|line| parse_line(line))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            fields,
            lines,
            zone,
        })
    }
}

fn parse_line(fields: &[&str]) -> Result<Line, String> {
    let needs_both_days = match fields {
        [name] if name.starts_with('@') => false,
        // The two day fields are ORed only if neither starts with `*` (crontab(5)).
        [_, _, day, _, weekday] => day.starts_with('*') || weekday.starts_with('*'),
        _ => {
            return Err(
                "expected the five time fields of a crontab line, such as '0 2 * * 1-5'".to_owned(),
            );
        }
    };

    let parser = CronParser::builder()
        .seconds(Seconds::Disallowed)
        .year(Year::Disallowed)
        .dom_and_dow(needs_both_days)
        .sloppy_ranges(true)
        .fixed_time_rule(FixedTimeRule::NoWildcard)
        .build();
    let cron = parser.parse(&fields.join(" ")).map_err(|_| {
        "expected minute (0-59), hour (0-23), day (1-31), month (1-12) and weekday (0-7), or a \
         name such as @daily"
    })?;

    let start = Timestamp::UNIX_EPOCH.to_zoned_datetime(TimeZone::UTC);
    cron.find_next_occurrence(&start, true)
        .map_err(|_| Calendar::NEVER)?;

    let time_of_day = fields.get(..2).unwrap_or_default();
    let has_fixed_steps = time_of_day.iter().any(|field| field.contains(['/', '*']))
        && !time_of_day.iter().any(|field| field.starts_with('*'));
    Ok(Line {
        cron,
        has_fixed_steps,
    })
}

impl fmt::Display for Calendar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(name) = self.zone.as_ref().and_then(TimeZone::iana_name) {
            write!(f, "CRON_TZ={name} ")?;
        }
        f.write_str(&self.fields)
    }
}

impl Hash for Calendar {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fields.hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_due_times_before_and_after_a_moment() {
        let berlin = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone");
        let table = "\
            0 2 * * *              | 01-08 02:00:00+01 | 01-08 02:00+01 | 01-09 02:00+01
            0 2 * * *              | 01-08 01:59:59+01 | 01-07 02:00+01 | 01-08 02:00+01
            0 2 * * 1-5            | 01-10 12:00:00+01 | 01-08 02:00+01 | 01-11 02:00+01
            */15 8-18 * * mon-fri  | 01-08 18:45:01+01 | 01-08 18:45+01 | 01-11 08:00+01
            0 3 1 * *              | 02-20 00:00:00+01 | 02-01 03:00+01 | 03-01 03:00+01
            0 2 * * 1-5; 0 6 * * 7 | 01-09 12:00:00+01 | 01-08 02:00+01 | 01-10 06:00+01
            0 0 13 * 5             | 01-14 00:00:00+01 | 01-13 00:00+01 | 01-15 00:00+01
            0 0 */2 * 5            | 01-09 00:00:00+01 | 01-01 00:00+01 | 01-15 00:00+01
            @daily                 | 01-08 12:00:00+01 | 01-08 00:00+01 | 01-09 00:00+01
            CRON_TZ=UTC 0 2 * * *  | 01-08 12:00:00+01 | 01-08 03:00+01 | 01-09 03:00+01
            30 2 * * *             | 03-28 03:00:00+02 | 03-28 03:00+02 | 03-29 02:30+02
            30 2 * * *             | 03-28 03:00:05+02 | 03-28 03:00+02 | 03-29 02:30+02
            30 2 * * *             | 10-31 02:30:01+02 | 10-31 02:30+02 | 11-01 02:30+01
            30 2 * * *             | 10-31 02:10:00+01 | 10-31 02:30+02 | 11-01 02:30+01
            30 2 * * *             | 10-31 02:30:01+01 | 10-31 02:30+02 | 11-01 02:30+01
            30 2,14 * * *          | 10-31 02:30:01+01 | 10-31 02:30+02 | 10-31 14:30+01
            0 2-22/4 * * *         | 10-31 02:00:01+02 | 10-31 02:00+02 | 10-31 06:00+01
            0 2-22/4 * * *         | 10-31 02:00:01+01 | 10-31 02:00+02 | 10-31 06:00+01
            0 2-22/4 * * *         | 03-28 03:00:01+02 | 03-27 22:00+01 | 03-28 06:00+02
            0-59/20 2 * * *        | 10-31 02:30:00+01 | 10-31 02:40+02 | 11-01 02:00+01
            0-59/20 * * * *        | 10-31 02:30:00+01 | 10-31 02:20+01 | 10-31 02:40+01
            0 */2 * * *            | 10-31 02:00:01+02 | 10-31 02:00+02 | 10-31 02:00+01
            */30 * * * *           | 10-31 02:30:01+02 | 10-31 02:30+02 | 10-31 02:00+01
            */30 * * * *           | 10-31 02:00:01+01 | 10-31 02:00+01 | 10-31 02:30+01";
        for line in table.lines() {
            let cells: Vec<&str> = line.split('|').map(str::trim).collect();
            let calendar: Calendar = cells[0].parse().expect(line);
            let calendar = calendar.with_default_zone(&berlin);
            let [start, last, next] = [1, 2, 3].map(|cell| {
                let moment: Timestamp = format!("2027-{}", cells[cell]).parse().expect(line);
                HostTime::from_unix_millis(moment.as_millisecond())
            });
            assert_eq!(
                (
                    calendar.last_at_or_before(start),
                    calendar.next_after(start)
                ),
                (last, next),
                "{line}"
            );
        }
    }

    #[test]
    fn rejects_schedules_that_are_never_due() {
        for text in [
            "",
            "0 2 * *",
            "0 0 2 * * *",
            "60 2 * * *",
            "0 0 30 2 *",
            "@reboot",
            "@daily;",
            "CRON_TZ=Nowhere @daily",
        ] {
            assert!(text.parse::<Calendar>().is_err(), "{text}");
        }
    }
}
