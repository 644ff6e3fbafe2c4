//! The times at which schedulers start a line. Times are Unix milliseconds.

use std::ops::Range;

use jiff::Timestamp;
use jiff::tz::TimeZone;

pub(super) const SECOND: i64 = 1000;
pub(super) const MINUTE: i64 = 60 * SECOND;
pub(super) const HOUR: i64 = 60 * MINUTE;
pub(super) const DAY: i64 = 24 * HOUR;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CronDialect {
    /// Both day fields have to match if either starts with a star.
    Vixie,
    /// A star with a step counts as a list of days.
    Kubernetes,
    /// Like Vixie's, but a step in the days of the month counts from 0.
    BusyBox,
}

/// Returns the times within `span` that match five fields in a zone.
pub(super) fn ticks(
    fields: &str,
    dialect: CronDialect,
    zone: &TimeZone,
    span: Range<i64>,
) -> Vec<i64> {
    let [minutes, hours, days, _months, weekdays] = fields.split(' ').collect::<Vec<_>>()[..]
    else {
        panic!("{fields} has not five fields");
    };
    let is_star = |field: &str| match dialect {
        CronDialect::Vixie | CronDialect::BusyBox => field.starts_with('*'),
        CronDialect::Kubernetes => field == "*",
    };
    let first_day = if dialect == CronDialect::BusyBox {
        0
    } else {
        1
    };
    let minutes = Vec::from_iter((0..60).filter(|minute| matches(minutes, 0, *minute)));
    let offset = |at| zone.to_offset(Timestamp::from_millisecond(at).expect("a time"));
    let mut times = Vec::new();
    // All zones of the stories are whole hours from UTC.
    for hour in (span.start / HOUR..=span.end / HOUR).map(|number| number * HOUR) {
        let local = zone.to_datetime(Timestamp::from_millisecond(hour).expect("a time"));
        let day = matches(days, first_day, local.day());
        let weekday = matches(weekdays, 0, local.weekday().to_sunday_zero_offset());
        let is_day = if is_star(days) || is_star(weekdays) {
            day && weekday
        } else {
            day || weekday
        };
        // Vixie's cron makes up at once for a fixed time that daylight saving time has left out.
        let has_jumped = offset(hour) > offset(hour - HOUR) && !hours.starts_with('*');
        if is_day
            && dialect == CronDialect::Vixie
            && has_jumped
            && matches(hours, 0, local.hour() - 1)
        {
            times.push(hour);
        }
        if is_day && matches(hours, 0, local.hour()) {
            times.extend(minutes.iter().map(|at| hour + i64::from(*at) * MINUTE));
        }
    }
    times.retain(|at| span.contains(at));
    times.dedup();
    times
}

/// Returns whether a field contains a value. A star begins at `lowest`.
fn matches(field: &str, lowest: i8, value: i8) -> bool {
    let number = |text: &str| text.parse::<i8>().expect("a number");
    field.split(',').any(|part| {
        let (range, step) = part.split_once('/').unwrap_or((part, "1"));
        let (from, to) = match range.split_once('-') {
            _ if range == "*" => (lowest, i8::MAX),
            Some((from, to)) => (number(from), number(to)),
            None => (number(range), number(range)),
        };
        (from..=to).contains(&value) && (value - from) % number(step) == 0
    })
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn dialects_differ_in_the_day_fields() {
    // 1 January 1970 was a Thursday.
    let days = |fields, dialect| {
        let times = ticks(fields, dialect, &TimeZone::UTC, 0..14 * DAY);
        Vec::from_iter(times.iter().map(|at| at / DAY + 1))
    };
    assert_eq!(days("0 2 */4 * 1", CronDialect::Vixie), [5]);
    assert_eq!(
        days("0 2 */4 * 1", CronDialect::Kubernetes),
        [1, 5, 9, 12, 13]
    );
    assert_eq!(days("0 2 */4 * *", CronDialect::BusyBox), [4, 8, 12]);
}
