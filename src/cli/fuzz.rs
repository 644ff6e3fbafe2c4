//! Fuzzing of the values that people type.

use jiff::{Timestamp, tz::TimeZone};

use super::{Since, values};
use crate::durations::{duration, parse_retention};
use crate::fuzz;
use crate::schedule::{Every, ScheduledStart};
use crate::system::moment::HostTime;

const NOW: i64 = 1_800_000_000_000;

#[test]
#[ignore = "not quick: see tests/levels"]
fn durations() {
    let samples = ["10s", "1m 30s", "1.5h", "90", "2mo", "1s 500ms 500ms"];
    fuzz::text(5000, &samples, "ns|ms|d|w|y|M|:|,|forever", |text| {
        values::parse_ttl(text).ok();
        parse_retention(text).ok();
        let read = duration(text).inspect(|parsed| {
            let written = format!("{}s {}ns", parsed.as_secs(), parsed.subsec_nanos());
            assert_eq!(duration(&written), Ok(*parsed));
        });
        read.is_ok()
    });
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn dates() {
    let samples = [
        "7d",
        "mon 02:00",
        "2026-12-24 02:00:59",
        "2026-12-24T02:00:00+01:00",
    ];
    fuzz::text(
        5000,
        &samples,
        "yesterday|today| ago|T|Z|:|@|9999-12-31",
        |text| {
            let now = Timestamp::from_millisecond(NOW).expect("a time");
            let now = now.to_zoned_datetime(TimeZone::UTC);
            text.parse()
                .is_ok_and(|since: Since| since.to_unix_millis(&now).is_some())
        },
    );
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn schedules() {
    let samples = [
        "1h",
        "@daily",
        "*/5 2 * * 1-5; 0 6 1,29 feb sun",
        "CRON_TZ=UTC 0 2 31 * *",
        "Mon..Fri *-*-* 02:0/15:00 UTC",
    ];
    fuzz::text(
        2000,
        &samples,
        "*|/|,|;|?|#5|L|W|+|@reboot|TZ=|~|H|..|:",
        |text| {
            let every = super::parse_every(text);
            if let Ok(Every::Calendar(calendar)) = &every {
                let again: crate::schedule::Calendar =
                    calendar.to_string().parse().expect("its own text");
                assert_eq!(again.to_string(), calendar.to_string());
                let now = HostTime::from_unix_millis(NOW);
                assert!(calendar.last_at_or_before(now) <= now && now < calendar.next_after(now));
            }
            every
                .map(|every| ScheduledStart::new(every, NOW).period())
                .is_ok()
        },
    );
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn the_longest_duration_does_not_overflow() {
    assert!(duration("18446744073709551615s 500ms 500ms").is_err());
    assert!(duration("307445734561825860m 15s 1000ms").is_err());
}
