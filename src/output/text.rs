//! Formatting of texts, durations and times, for people and for JSON.

use std::fmt::Display;
use std::time::Duration;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use serde::Serialize;

use crate::lock::to_millis;

/// Formats a duration for people: its two largest units, down to seconds, or
/// milliseconds if it is shorter.
pub(crate) fn rough(length: Duration) -> String {
    let pair = |large, unit, small, subunit| match small {
        0 => format!("{large}{unit}"),
        _ => format!("{large}{unit} {small}{subunit}"),
    };
    let seconds = length.as_secs();
    match seconds {
        0 if length.as_millis() > 0 => format!("{}ms", length.as_millis()),
        0..60 => format!("{seconds}s"),
        60..3600 => pair(seconds / 60, "m", seconds % 60, "s"),
        3600..86_400 => pair(seconds / 3600, "h", seconds / 60 % 60, "m"),
        _ => pair(seconds / 86_400, "d", seconds / 3600 % 24, "h"),
    }
}

/// Formats a time for a table whose header names the reader's [`zone`]: with the day if
/// that is not today, and with its own zone if the clocks were changed in between. Both
/// arguments are milliseconds since 1970 UTC.
pub(crate) fn moment(at: i64, now: i64) -> String {
    at_clock(at, now, false)
}

/// Formats a time like [`moment`], with its zone, for a sentence.
pub(crate) fn moment_in_zone(at: i64, now: i64) -> String {
    at_clock(at, now, true)
}

/// Formats the time this far from now, with its zone, for a sentence.
pub(crate) fn after(length: Duration) -> String {
    let now = now();
    moment_in_zone(now.saturating_add_unsigned(to_millis(length)), now)
}

fn at_clock(at: i64, now: i64, with_zone: bool) -> String {
    let (Some(at), Some(now)) = (zoned(at), zoned(now)) else {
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

/// Returns a time in the reader's zone, from milliseconds since 1970 UTC.
pub(crate) fn zoned(at: i64) -> Option<ZonedDateTime> {
    let at = Timestamp::from_millisecond(at).ok()?;
    Some(at.to_zoned_datetime(TimeZone::system()))
}

/// Returns the name of the reader's time zone at a time, such as `CET`.
pub(crate) fn zone(at: i64) -> String {
    formatted(Some(at), "%Z")
}

/// Formats a time to the second, with its zone.
pub(crate) fn local(at: Option<i64>) -> String {
    formatted(at, "%Y-%m-%d %H:%M:%S %Z")
}

/// Formats a time to the second, with its weekday and without its zone.
pub(crate) fn dated(at: i64) -> String {
    formatted(Some(at), "%a %Y-%m-%d %H:%M:%S")
}

fn formatted(at: Option<i64>, format: &str) -> String {
    let text = at.and_then(zoned).map(|at| at.strftime(format).to_string());
    text.unwrap_or_else(|| "unknown".to_owned())
}

pub(crate) fn rfc3339(millis: i64) -> Option<String> {
    let at = Timestamp::from_millisecond(millis).ok()?;
    Some(at.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string())
}

/// Formats a duration in whole microseconds.
pub(crate) fn exactly(length: Duration) -> impl Display {
    let micros = u64::try_from(length.as_micros()).unwrap_or(u64::MAX);
    humantime::format_duration(Duration::from_micros(micros))
}

/// Makes a text safe to print. Another program may have written something into the
/// table that manipulates the terminal or imitates other text. Control characters
/// become blanks, and invisible ones become escapes.
pub(crate) fn plain(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '\u{2028}' | '\u{2029}' => shown.push(' '),
            _ if letter.is_control() => shown.push(' '),
            _ if is_hidden(letter) => shown.extend(letter.escape_unicode()),
            _ => shown.push(letter),
        }
    }
    shown
}

/// Returns whether a character is invisible, such as those that change the direction
/// of text, or unassigned.
fn is_hidden(letter: char) -> bool {
    if letter.is_ascii() || letter.is_whitespace() {
        return false;
    }
    // Letters by their class, but invisible.
    const FILLERS: [char; 4] = ['\u{115f}', '\u{1160}', '\u{3164}', '\u{ffa0}'];
    // The debug form of a string escapes unprintable characters, but no accent that
    // belongs to the letter before it.
    let after_a_letter = String::from_iter(['a', letter]);
    FILLERS.contains(&letter) || after_a_letter.escape_debug().count() > 2
}

/// Returns the current time of day, for people only.
pub(crate) fn time_of_day() -> String {
    rfc3339(now()).unwrap_or_default()
}

/// Returns this host's time of day in milliseconds since 1970 UTC, for people.
pub(crate) fn now() -> i64 {
    Timestamp::now().as_millisecond()
}

/// Returns `value` as indented JSON with a final newline.
pub(crate) fn json(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string_pretty(value).map(|text| visible(text) + "\n")
}

/// A JSON array that is written one element at a time, formatted like [`json`].
#[derive(Debug, Default)]
pub(crate) struct JsonArray {
    begun: bool,
}

impl JsonArray {
    /// Returns the text of the next element, with the separator before it.
    pub(crate) fn element(&mut self, value: &impl Serialize) -> serde_json::Result<String> {
        let before = if self.begun { "," } else { "[" };
        self.begun = true;
        // JSON strings never contain a raw newline.
        let text = visible(serde_json::to_string_pretty(value)?).replace('\n', "\n  ");
        Ok(format!("{before}\n  {text}"))
    }

    /// Returns the end of the array.
    pub(crate) fn end(self) -> String {
        String::from(if self.begun { "\n]\n" } else { "[]\n" })
    }
}

/// Returns `value` as a single line of JSON.
pub(crate) fn json_line(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string(value).map(|text| visible(text) + "\n")
}

/// Escapes the characters in a JSON text that [`plain`] would not print. The value
/// stays the same.
fn visible(json: String) -> String {
    let is_shown = |letter: char| match letter {
        '\n' => true,
        '\u{2028}' | '\u{2029}' => false,
        _ => !letter.is_control() && !is_hidden(letter),
    };
    if json.chars().all(is_shown) {
        return json;
    }
    let mut text = String::with_capacity(json.len());
    for letter in json.chars() {
        if is_shown(letter) {
            text.push(letter);
            continue;
        }
        for unit in letter.encode_utf16(&mut [0; 2]) {
            text.push_str(&format!("\\u{unit:04x}"));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_array_in_parts_is_the_same_as_whole() {
        for elements in [&[][..], &["a"], &["a\nb", "c"]] {
            let rows: Vec<_> = elements.iter().map(|text| [text, "x"]).collect();
            let mut array = JsonArray::default();
            let parts = rows.iter().map(|row| array.element(row).expect("JSON"));
            let mut text: String = parts.collect();
            text += &array.end();
            assert_eq!(text, json(&rows).expect("JSON"));
        }
    }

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
            assert_eq!(plain(text), shown);
        }
    }

    #[test]
    fn escaped_json_keeps_its_meaning() {
        let value = ["a\u{9b}\u{202e}\u{7f}\u{e0041}é", "b\nc"];
        for text in [
            json(&value),
            json_line(&value),
            JsonArray::default().element(&value),
        ] {
            let text = text.expect("JSON");
            assert!(
                !text.contains(['\u{9b}', '\u{202e}', '\u{7f}', '\u{e0041}']),
                "{text}"
            );
            assert!(
                text.contains("\\u009b\\u202e\\u007f\\udb40\\udc41é"),
                "{text}"
            );
        }
        let text = json(&value).expect("JSON");
        let read: Vec<String> = serde_json::from_str(&text).expect("JSON");
        assert_eq!(read, value);
    }

    #[test]
    fn durations_as_people_say_them() {
        let shown = |seconds| rough(Duration::from_secs(seconds));
        assert_eq!(shown(0), "0s");
        assert_eq!(shown(8), "8s");
        assert_eq!(shown(60), "1m");
        assert_eq!(shown(125), "2m 5s");
        assert_eq!(shown(3_600 + 5), "1h");
        assert_eq!(shown(3 * 86_400 + 4 * 3600 + 59), "3d 4h");
        assert_eq!(rough(Duration::from_millis(999)), "999ms");
        assert_eq!(rough(Duration::from_micros(999)), "0s");
    }
}
