//! The value of `--every`: an interval, or crontab fields.

mod other_schedulers;
mod random_times;
mod systemd;

use std::time::Duration;

use self::other_schedulers::translate;
pub(crate) use self::random_times::replace_random_with_earliest;
use super::values::parse_up_to_a_year;
use crate::durations::duration;
use crate::schedule::Every;

/// Parses a schedule in dblock's own form, or else in that of another scheduler.
pub(crate) fn parse_every(text: &str) -> Result<Every, String> {
    parse_cron_or_interval(text).or_else(|why| match translate(text.trim()) {
        Some(translation) => parse_cron_or_interval(&translation?),
        None => Err(why),
    })
}

fn parse_cron_or_interval(text: &str) -> Result<Every, String> {
    if looks_like_cron_fields(text) {
        text.trim().parse().map(Every::Calendar)
    } else {
        parse_interval(text).map(Every::Interval)
    }
}

fn looks_like_cron_fields(text: &str) -> bool {
    let starts_with_number = text.split_whitespace().next().is_some_and(is_numeric);
    text.contains(['*', '@', '=']) || (starts_with_number && duration(text).is_err())
}

/// Returns whether a word looks like `15`, `1-5` or `0,30`.
fn is_numeric(word: &str) -> bool {
    word.chars()
        .all(|c| c.is_ascii_digit() || "-,/".contains(c))
}

fn parse_interval(text: &str) -> Result<Duration, String> {
    let interval = duration(text).map_err(|why| {
        format!(
            "{why}; for a cron schedule, use five \
        crontab fields in quotes"
        )
    })?;
    if interval < Duration::from_secs(10) {
        return Err(
            "must be an interval of at least 10s, or five crontab fields in quotes".to_owned(),
        );
    }

    // Whoever writes 15 probably means minutes.
    let lacks_unit = text.trim().ends_with(|c: char| c.is_ascii_digit());
    if lacks_unit && interval < Duration::from_secs(60) {
        return Err(format!("needs a unit: {0}s or {0}m", text.trim()));
    }

    parse_up_to_a_year(text).map_err(|why| why.to_string())
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use jiff::tz::TimeZone;

    use super::*;
    use crate::system::moment::HostTime;

    /// Returns the first due times of a schedule from a year on, as `due_times.txt` has them.
    fn first_due_times(text: &str, year: i16, count: usize) -> String {
        let Ok(Every::Calendar(calendar)) = parse_every(text) else {
            return "refused".to_owned();
        };
        let calendar = calendar.with_default_zone(&TimeZone::UTC);
        let start: Timestamp = format!("{year}-01-01T00:00Z").parse().expect("a time");

        let mut time = HostTime::from_unix_millis(start.as_millisecond());
        let mut times = Vec::new();
        for _ in 0..count {
            time = calendar.next_after(time);
            // A start at a due time has to find it too.
            assert_eq!(calendar.last_at_or_before(time), time, "{text}");

            let due = Timestamp::from_millisecond(time.unix_millis()).expect("a time");
            times.push(
                due.strftime("%Y-%m-%d %H:%M")
                    .to_string()
                    .replace(&format!("{year}-"), ""),
            );
        }
        times.join(", ")
    }

    #[track_caller]
    fn assert_due_times(table: &str, year: i16) {
        let samples = table
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'));

        let mut changes = Vec::new();
        for sample in samples {
            let (text, expected) = sample.split_once("| ").expect(sample);
            let found = first_due_times(text.trim(), year, expected.split(',').count());
            if found != expected {
                changes.push(format!("{sample}\n    is now {found}"));
            }
        }
        assert!(changes.is_empty(), "{}", changes.join("\n"));
    }

    /// An update of croner or jiff can change these.
    #[test]
    fn each_form_of_a_schedule_keeps_its_due_times() {
        assert_due_times(include_str!("due_times.txt"), 2027);
    }

    #[test]
    fn a_schedule_keeps_its_due_times_when_the_clocks_change() {
        assert_due_times(include_str!("clock_changes.txt"), 2021);
    }

    #[test]
    fn form_of_another_scheduler_is_accepted_or_named() {
        let table = "\
            TZ=Europe/London 0 2 * * *   | CRON_TZ=Europe/London 0 2 * * *
            @every 1h30m                 | 5400s
            @midnight                    | @midnight
            daily                        | 0 0 * * *
            Mon..Fri 02:00               | 00 02 * * 1-5
            OnCalendar=*-*-* 02:30:00    | 30 02 * * *
            Sat,Sunday *:0/15 UTC        | CRON_TZ=UTC 0-59/15 * * * 6,7
            *-01,07-01 6..8:00           | 00 6-8 01 01,07 *
            weekly                       | use '0 0 * * 1' for Monday
            Mon *-*-1..7 02:00           | systemd OnCalendar value
            2027-*-* 02:00:30            | systemd OnCalendar value
            10~40 2 * * *                | cronie's ~ picks a random time, but all hosts must use the same time; use '10 2 * * *' and add --grace 35m
            H H(0-3) * * *               | use '0 0 * * *' and add --grace 244m
            TZ=UTC H/15 * * * *          | use '0-59/15 * * * *' and add --grace 19m
            0 2 * * H                    | a random day
            0 0 2 * * ?                  | use '0 2 * * *'
            0 2 * *                      | five time fields
            soon                         | not a duration";
        for line in table.lines() {
            let (text, expected) = line.split_once('|').expect(line);
            match parse_every(text.trim()) {
                Ok(Every::Calendar(calendar)) => assert_eq!(calendar.to_string(), expected.trim()),
                Ok(Every::Interval(length)) => assert_eq!(format!("{length:?}"), expected.trim()),
                Err(why) => assert!(why.contains(expected.trim()), "{line}: {why}"),
            }
        }
    }
}
