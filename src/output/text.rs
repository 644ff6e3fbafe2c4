//! Formatting of texts, durations and times.

use std::fmt::Display;
use std::time::Duration;

use jiff::{Timestamp, ZonedDateTime};

use crate::system::clock;
use crate::system::moment::AnyTime;
use crate::system::shell::quote_for_any_shell;

/// Formats a duration for people: its two largest units, down to seconds, or
/// milliseconds if it is shorter.
pub(crate) fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match seconds {
        0 if duration.as_millis() > 0 => format!("{}ms", duration.as_millis()),
        0..60 => format!("{seconds}s"),
        60..3600 => format_two_units(seconds / 60, "m", seconds % 60, "s"),
        3600..86_400 => format_two_units(seconds / 3600, "h", seconds / 60 % 60, "m"),
        _ => format_two_units(seconds / 86_400, "d", seconds / 3600 % 24, "h"),
    }
}

/// Returns `2m 5s`, or `2m` instead of `2m 0s`.
fn format_two_units(large: u64, unit: &str, small: u64, subunit: &str) -> String {
    match small {
        0 => format!("{large}{unit}"),
        _ => format!("{large}{unit} {small}{subunit}"),
    }
}

/// Formats a time for a table whose header names the reader's [`zone_name`]: with the day if
/// that is not today, and with its own zone if the clocks were changed in between.
pub(crate) fn format_time(at: impl AnyTime, now: impl AnyTime) -> String {
    format_clock_time(at, now, false)
}

/// Formats a time like [`format_time`], with its zone, for a sentence.
pub(crate) fn format_time_with_zone(at: impl AnyTime, now: impl AnyTime) -> String {
    format_clock_time(at, now, true)
}

/// Formats the time this far from now, with its zone, for a sentence.
pub(crate) fn format_time_from_now(duration: Duration) -> String {
    let now = clock::host_time();
    format_time_with_zone(now + duration, now)
}

fn format_clock_time(at: impl AnyTime, now: impl AnyTime, with_zone: bool) -> String {
    let (Some(at), Some(now)) = (to_local_zone(at), to_local_zone(now)) else {
        return "an unknown time".to_owned();
    };

    let days = at.date().duration_since(now.date()).as_hours() / 24;
    let format = match days.abs() {
        0 => "%H:%M",
        1..=6 => "%a %H:%M",
        _ => "%Y-%m-%d %H:%M",
    };

    let with_zone = with_zone || at.offset() != now.offset();
    let zone = if with_zone { " %Z" } else { "" };
    at.strftime(&format!("{format}{zone}")).to_string()
}

/// Returns a time in the reader's zone.
pub(crate) fn to_local_zone(at: impl AnyTime) -> Option<ZonedDateTime> {
    let at = Timestamp::from_millisecond(at.to_unix_millis()).ok()?;
    Some(at.to_zoned_datetime(clock::zone()))
}

/// Returns the name of the reader's time zone at a time, such as `CET`.
pub(crate) fn zone_name(at: impl AnyTime) -> String {
    format_with_pattern(Some(at), "%Z")
}

/// Formats a time to the second, with its zone.
pub(crate) fn format_full_time(at: Option<impl AnyTime>) -> String {
    format_with_pattern(at, "%Y-%m-%d %H:%M:%S %Z")
}

/// Formats a time to the minute, with its date even if that is today.
pub(crate) fn format_date_and_time(at: impl AnyTime) -> String {
    format_with_pattern(Some(at), "%Y-%m-%d %H:%M %Z")
}

/// Formats a time to the second, with its weekday and without its zone.
pub(crate) fn format_with_weekday(at: impl AnyTime) -> String {
    format_with_pattern(Some(at), "%a %Y-%m-%d %H:%M:%S")
}

fn format_with_pattern(at: Option<impl AnyTime>, format: &str) -> String {
    match at.and_then(to_local_zone) {
        Some(at) => at.strftime(format).to_string(),
        None => "unknown".to_owned(),
    }
}

pub(crate) fn rfc3339(at: impl AnyTime) -> Option<String> {
    let at = Timestamp::from_millisecond(at.to_unix_millis()).ok()?;
    Some(at.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string())
}

/// Formats a duration in whole microseconds.
pub(crate) fn format_exact_duration(duration: Duration) -> impl Display {
    let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
    humantime::format_duration(Duration::from_micros(micros))
}

/// Makes a text safe to print. Another program may have written something into the
/// table that manipulates the terminal or imitates other text. Control characters
/// become blanks, and invisible ones become escapes.
pub(crate) fn sanitize(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\u{2028}' | '\u{2029}' => shown.push(' '),
            _ if c.is_control() => shown.push(' '),
            _ if is_invisible_or_unassigned(c) => shown.extend(c.escape_unicode()),
            _ => shown.push(c),
        }
    }
    shown
}

/// Splits a text at the last boundary of a character within its first `bytes`.
pub(crate) fn split_within(text: &str, bytes: usize) -> (&str, &str) {
    (0..=bytes.min(text.len()))
        .rev()
        .find_map(|at| text.split_at_checked(at))
        .unwrap_or(("", text))
}

/// Cuts a text to this number of bytes, including the mark of the cut.
pub(crate) fn shortened_to_bytes(text: &str, bytes: usize) -> String {
    if text.len() <= bytes {
        return text.to_owned();
    }
    let (kept, _) = split_within(text, bytes.saturating_sub('…'.len_utf8()));
    format!("{kept}…")
}

/// Returns whether a character is invisible, such as those that change the direction
/// of text, or unassigned.
pub(super) fn is_invisible_or_unassigned(c: char) -> bool {
    if c.is_ascii() || c.is_whitespace() {
        return false;
    }

    // Unicode classifies these Hangul fillers as letters, but they are invisible.
    const FILLERS: [char; 4] = ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'];
    // The debug form of a string escapes unprintable characters, but no accent that
    // belongs to the letter before it.
    let after_a_letter = format!("a{c}");
    FILLERS.contains(&c) || after_a_letter.escape_debug().count() > 2
}

/// Quotes a text for any shell. If it is not safe to print, its bytes are spelled out for printf(1).
pub(super) fn shell_word(text: &str) -> String {
    if sanitize(text) == text {
        return quote_for_any_shell(text);
    }

    let bytes = text.bytes().map(|byte| match byte {
        b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    });
    format!("\"$(printf '{}')\"", bytes.collect::<String>())
}

/// Formats this host's time of day for a log or a report.
pub(crate) fn now_in_rfc3339() -> String {
    rfc3339(clock::host_time()).unwrap_or_default()
}

/// Formats a version of dblock.
pub(crate) fn format_version([major, minor, patch]: [u8; 3]) -> String {
    format!("{major}.{minor}.{patch}")
}

/// Lists the first ten names, and counts the others.
pub(crate) fn list_first_names(names: &[impl ToString]) -> String {
    const NAMED_MAX: usize = 10;
    let mut named: Vec<_> = names
        .iter()
        .take(NAMED_MAX)
        .map(ToString::to_string)
        .collect();
    if names.len() > NAMED_MAX {
        named.push(format!("and {} more", names.len() - NAMED_MAX));
    }
    named.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invisible_characters_are_escaped() {
        for (text, shown) in [
            ("a\u{1b}[2J\n\u{9b}b\u{2028}c", "a [2J  b c"),
            ("a\u{202e}b", "a\\u{202e}b"),
            ("a\u{200b}\u{3164}", "a\\u{200b}\\u{3164}"),
            (
                "Zoë e\u{301} 日本\u{3000}語 'a' \"b\" \\",
                "Zoë e\u{301} 日本\u{3000}語 'a' \"b\" \\",
            ),
        ] {
            assert_eq!(sanitize(text), shown);
        }
    }

    #[test]
    fn durations_as_people_say_them() {
        let shown = |seconds| format_duration(Duration::from_secs(seconds));
        assert_eq!(shown(0), "0s");
        assert_eq!(shown(8), "8s");
        assert_eq!(shown(60), "1m");
        assert_eq!(shown(125), "2m 5s");
        assert_eq!(shown(3_600 + 5), "1h");
        assert_eq!(shown(3 * 86_400 + 4 * 3600 + 59), "3d 4h");
        assert_eq!(format_duration(Duration::from_millis(999)), "999ms");
        assert_eq!(format_duration(Duration::from_micros(999)), "0s");
    }
}
