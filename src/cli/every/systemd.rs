//! Translates the calendar events of systemd.time(7) into crontab fields.

use std::iter::Peekable;
use std::str::SplitWhitespace;

use crate::cli::since::WEEKDAYS;

const WEEKLY_DIFFERS: &str = "the week begins on Monday in systemd, but on Sunday in cron; use '0 \
    0 * * 1' for Monday, or @weekly for Sunday";

const HAS_NO_FIELDS: &str = "dblock can't convert this systemd OnCalendar value, because it \
    specifies seconds, a year, a day counted from the end of the month, or both a weekday and a \
    day of the month; use crontab fields instead, such as '0 2 * * MON#1' or '0 2 L * *'";

/// Translates `[WEEKDAYS] [DATE] [TIME] [ZONE]`, or a shorthand such as `daily`. The error says
/// what to write instead. Returns `None` if the text is no calendar event.
pub(super) fn translate(text: &str) -> Option<Result<String, String>> {
    let mut words = text.split_whitespace().peekable();
    let first = words.peek()?.to_ascii_lowercase();
    if first == "weekly" {
        return Some(Err(WEEKLY_DIFFERS.to_owned()));
    }

    let fields = match expand_shorthand(&first) {
        Some(fields) => {
            words.next();
            Some(fields.to_owned())
        }
        None => CalendarEvent::read(&mut words)?.crontab_fields(),
    };
    let zone = words.next();
    let has_more_words = words.next().is_some();
    if has_more_words {
        return None;
    }

    Some(match (fields, zone) {
        (Some(fields), Some(zone)) => Ok(format!("CRON_TZ={zone} {fields}")),
        (Some(fields), None) => Ok(fields),
        (None, _) => Err(HAS_NO_FIELDS.to_owned()),
    })
}

fn expand_shorthand(name: &str) -> Option<&'static str> {
    match name {
        "minutely" => Some("* * * * *"),
        "hourly" => Some("0 * * * *"),
        "daily" => Some("0 0 * * *"),
        "monthly" => Some("0 0 1 * *"),
        "quarterly" => Some("0 0 1 1,4,7,10 *"),
        "yearly" | "annually" => Some("0 0 1 1 *"),
        _ => None,
    }
}

struct CalendarEvent<'a> {
    /// The weekdays as a crontab field.
    weekdays: Option<String>,
    date: &'a str,
    time: &'a str,
}

impl<'a> CalendarEvent<'a> {
    /// Takes the words of an event, up to its zone.
    fn read(words: &mut Peekable<SplitWhitespace<'a>>) -> Option<Self> {
        let weekdays = words.peek().and_then(|word| to_cron_weekday_field(word));
        if weekdays.is_some() {
            words.next();
        }
        let date = words.next_if(|word| word.contains(['-', '~']) && !word.contains(':'));
        let time = words.next_if(|word| word.contains(':'));

        // A dash alone does not make a word a date.
        let has_wildcard_date = date.is_some_and(|date| date.contains('*'));
        let is_event = weekdays.is_some() || time.is_some() || has_wildcard_date;
        if !is_event {
            return None;
        }

        Some(Self {
            weekdays,
            date: date.unwrap_or("*-*"),
            time: time.unwrap_or("0:0"),
        })
    }

    /// Returns the five crontab fields, if they can say the same.
    fn crontab_fields(&self) -> Option<String> {
        let date: Vec<_> = self.date.split('-').collect();
        let (["*", month, day] | [month, day]) = date[..] else {
            return None;
        };
        let time: Vec<_> = self.time.split(':').collect();
        let ([hour, minute, "0" | "00"] | [hour, minute]) = time[..] else {
            return None;
        };

        let counts_from_last_day = self.date.contains('~');
        // systemd needs both the day and the weekday to match, and cron either of them.
        let has_day_and_weekday = day != "*" && self.weekdays.is_some();
        if counts_from_last_day || has_day_and_weekday {
            return None;
        }

        Some(format!(
            "{} {} {} {} {}",
            to_cron_number_field(minute, 59),
            to_cron_number_field(hour, 23),
            to_cron_number_field(day, 31),
            to_cron_number_field(month, 12),
            self.weekdays.as_deref().unwrap_or("*")
        ))
    }
}

/// Translates a list of numbers, ranges such as `6..8`, and repetitions such as `0/15`.
fn to_cron_number_field(text: &str, highest: u8) -> String {
    let parts = text.split(',').map(|part| match part.split_once('/') {
        Some((from, step)) if from.parse::<u8>().is_ok() => format!("{from}-{highest}/{step}"),
        _ => part.replace("..", "-"),
    });
    parts.collect::<Vec<_>>().join(",")
}

/// Reads `Mon..Fri` or `Sat,Sunday`, and returns a field of numbers.
fn to_cron_weekday_field(text: &str) -> Option<String> {
    let mut ranges = Vec::new();
    for range in text.replace("..", "-").split_terminator(',') {
        let numbers: Option<Vec<_>> = range.split('-').map(weekday_number).collect();
        ranges.push(numbers?.join("-"));
    }
    Some(ranges.join(","))
}

/// Returns 1 for `Monday` or `Mon`, and so on.
fn weekday_number(name: &str) -> Option<String> {
    let index = WEEKDAYS
        .iter()
        .position(|day| name.eq_ignore_ascii_case(day) || name.eq_ignore_ascii_case(&day[..3]))?;
    Some((index + 1).to_string())
}
