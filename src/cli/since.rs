//! The value of `--since`: a duration, or a date or time such as `monday 02:00`.

use std::str::FromStr;
use std::time::Duration;

use jiff::ZonedDateTime;
use jiff::civil::{Date, Time};

use crate::durations::{duration, positive_duration};
use crate::lock::to_millis;

pub(super) const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];

#[derive(Clone, Copy, Debug)]
pub(crate) enum Since {
    Ago(Duration),
    /// Milliseconds since 1970 UTC.
    Exactly(i64),
    On(Date, Time),
    DaysAgo(usize, Time),
    /// The latest occurrence of this time, on any day or on a weekday (0 is Monday).
    Last(Option<i8>, Time),
}

impl FromStr for Since {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(at) = text.trim().parse::<jiff::Timestamp>() {
            return Ok(Self::Exactly(at.as_millisecond()));
        }

        match Self::parse_civil_time(&text.trim().to_ascii_lowercase()) {
            Some(since) => Ok(since),
            None if duration(text).is_ok() => positive_duration(text)
                .map(Self::Ago)
                .map_err(|why| why.to_string()),
            None => Err(
                "not a duration or a time; use a value such as 7d, yesterday, monday, 02:00 or \
                 '2026-12-24 02:00'"
                    .to_owned(),
            ),
        }
    }
}

impl Since {
    fn parse_civil_time(text: &str) -> Option<Self> {
        if let Some(time) = parse_time_of_day(text) {
            return Some(Self::Last(None, time));
        }

        // Any other eight digits are seconds.
        let is_date = text.starts_with("20") || text.contains('-');
        let (day, time) = text
            .split_once(|c| c == ' ' || (is_date && c == 't'))
            .unwrap_or((text, "00:00"));
        let time = parse_time_of_day(time)?;

        Some(match day {
            "today" => Self::DaysAgo(0, time),
            "yesterday" => Self::DaysAgo(1, time),
            _ if is_date => Self::On(day.parse().ok()?, time),
            _ => Self::Last(Some(weekday_number(day)?), time),
        })
    }

    /// Resolves the value relative to `now`, in milliseconds since 1970 UTC.
    pub(crate) fn to_unix_millis(self, now: &ZonedDateTime) -> Option<i64> {
        let mut days = std::iter::successors(Some(now.date()), |day| day.yesterday().ok());
        let civil = match self {
            Self::Ago(ago) => {
                let now = now.timestamp().as_millisecond();
                return Some(now.saturating_sub_unsigned(to_millis(ago)));
            }
            Self::Exactly(at) => return Some(at),
            Self::On(day, time) => day.to_datetime(time),
            Self::DaysAgo(count, time) => days.nth(count)?.to_datetime(time),
            Self::Last(weekday, time) => days
                .filter(|day| {
                    weekday.is_none_or(|wanted| wanted == day.weekday().to_monday_zero_offset())
                })
                .map(|day| day.to_datetime(time))
                .find(|at| *at <= now.datetime())?,
        };

        let zoned = civil.to_zoned_datetime(now.time_zone().clone()).ok()?;
        Some(zoned.timestamp().as_millisecond())
    }
}

/// Reads `02:00` or `02:00:30`.
fn parse_time_of_day(text: &str) -> Option<Time> {
    let text = text.trim();
    Time::strptime("%H:%M", text)
        .or_else(|_| Time::strptime("%H:%M:%S", text))
        .ok()
}

/// Returns 0 for `monday`, and so on. The first three letters are enough.
fn weekday_number(word: &str) -> Option<i8> {
    if word.len() < 3 {
        return None;
    }
    let index = WEEKDAYS.iter().position(|name| name.starts_with(word))?;
    i8::try_from(index).ok()
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn times_are_read_as_people_type_them() {
        let thursday: ZonedDateTime = "2026-12-24T03:00+01:00[+01:00]".parse().expect("a time");
        for (text, meant) in [
            ("7d", "17T03:00"),
            ("3600", "24T02:00"),
            ("20h 30m", "23T06:30"),
            ("2026-12-20", "20T00:00"),
            ("20261220", "20T00:00"),
            ("2026-12-20 02:00", "20T02:00"),
            ("2026-12-20T02:00:30", "20T02:00:30"),
            ("2026-12-20T02:00:00.000Z", "20T03:00"),
            ("today", "24T00:00"),
            ("yesterday 18:00", "23T18:00"),
            ("monday", "21T00:00"),
            ("Tue 04:04", "22T04:04"),
            ("thursday", "24T00:00"),
            ("thursday 09:00", "17T09:00"),
            ("2:00", "24T02:00"),
            ("22:00", "23T22:00"),
        ] {
            let meant: Timestamp = format!("2026-12-{meant}+01:00").parse().expect(meant);
            let read = text.parse::<Since>().expect(text).to_unix_millis(&thursday);
            assert_eq!(read, Some(meant.as_millisecond()), "{text}");
        }
        for text in ["", "0", "t", "25:00", "2026-02-30", "monday noon"] {
            assert!(text.parse::<Since>().is_err(), "{text}");
        }
    }
}
