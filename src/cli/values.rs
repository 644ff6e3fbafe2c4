//! Parsers for the values of options.

use std::time::Duration;

use crate::lock::{Key, SLOTS_MAX, Ttl};

pub(super) fn key(text: &str) -> Result<Key, crate::lock::KeyError> {
    Key::new(text)
}

pub(super) fn exit_status(text: &str) -> Result<u8, String> {
    text.trim()
        .parse()
        .map_err(|_| "not a number from 0 to 255".to_owned())
}

pub(super) fn slots(text: &str) -> Result<u16, String> {
    text.trim()
        .parse()
        .ok()
        .filter(|slots| (1..=SLOTS_MAX).contains(slots))
        .ok_or_else(|| format!("not a number from 1 to {SLOTS_MAX}"))
}

pub(super) fn up_to_a_month(text: &str) -> Result<Duration, String> {
    up_to(30, text)
}

pub(super) fn up_to_a_year(text: &str) -> Result<Duration, String> {
    positive_duration(text).and_then(|_| up_to(366, text))
}

fn up_to(days: u64, text: &str) -> Result<Duration, String> {
    let length = duration(text)?;
    if length > Duration::from_secs(days * 24 * 3600) {
        return Err(format!("must be at most {days}d"));
    }
    Ok(length)
}

pub(super) fn ttl(text: &str) -> Result<Ttl, String> {
    Ttl::new(duration(text)?).map_err(|error| error.to_string())
}

/// Parses a duration as [`duration`] does, and refuses zero.
pub fn positive_duration(text: &str) -> Result<Duration, String> {
    let length = duration(text)?;
    if length.is_zero() {
        return Err("must be more than 0s".to_owned());
    }
    Ok(length)
}

/// Longer than any history, but short enough for stores to subtract from their clocks.
pub(crate) const FOREVER: Duration = Duration::from_secs(365_000 * 86_400);

/// Parses how long to keep the history.
pub(crate) fn retention(text: &str) -> Result<Duration, String> {
    if text.trim().eq_ignore_ascii_case("forever") {
        return Ok(FOREVER);
    }
    Ok(positive_duration(text)?.min(FOREVER))
}

/// Returns whether a retention is a bare number that does not look like seconds, as whole
/// hours and anything from a day on do. Someone who writes `90` probably means days.
pub(crate) fn lacks_unit(text: &str) -> bool {
    let number = text.trim().parse::<f64>();
    number.is_ok_and(|number| number < 86_400.0 && number % 3600.0 != 0.0)
}

/// Returns whether a duration has the unit `M`, which is easy to take for minutes.
pub(crate) fn has_months(text: &str) -> bool {
    let mut units = text.split(|c: char| !c.is_alphabetic());
    units.any(|unit| unit == "M")
}

/// Parses a duration such as `10s`, `1m 30s` or `500ms`. A bare number is
/// seconds, as for `flock -w`. One number may have a fraction, as for
/// `timeout`: `.5`, `1.5m`.
pub fn duration(text: &str) -> Result<Duration, String> {
    // Case matters only for M.
    let lowercase = text.to_ascii_lowercase();
    let text = if has_months(text) { text } else { &lowercase }.trim();
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit = match &text[number.len()..] {
        "" | "s" => Some(1.0),
        "m" => Some(60.0),
        "h" => Some(3600.0),
        "d" => Some(86_400.0),
        _ => None,
    };
    let is_one_number = number.chars().all(|c| c.is_ascii_digit() || c == '.');
    // humantime panics on some sums that overflow, so it gets one term at a time.
    let sum = |text: &str| {
        text.as_bytes()
            .chunk_by(|a, b| !a.is_ascii_alphabetic() || b.is_ascii_alphabetic())
            .map(|term| humantime::parse_duration(str::from_utf8(term).ok()?).ok())
            .reduce(|a, b| a?.checked_add(b?))?
    };
    let read = match (unit, number.parse::<f64>()) {
        (Some(unit), Ok(number)) if is_one_number => {
            Duration::try_from_secs_f64(number * unit).ok()
        }
        _ if text.ends_with("mo") => sum(&format!("{number}months")),
        _ => sum(text),
    };
    read.ok_or_else(|| "not a duration, such as 10s, '1m 30s' or 500ms".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations() {
        let millis = |text| duration(text).map(|d| d.as_millis());
        assert_eq!(millis("10"), Ok(10_000));
        assert_eq!(millis("1.5"), Ok(1500));
        assert_eq!(millis(".5"), Ok(500));
        assert_eq!(millis("5."), Ok(5000));
        assert_eq!(millis("1.5m"), Ok(90_000));
        assert_eq!(millis("0.1s"), Ok(100));
        assert_eq!(millis("30d"), Ok(30 * 86_400_000));
        assert_eq!(millis("0"), Ok(0));
        assert_eq!(millis("1m 30s"), Ok(90_000));
        assert_eq!(millis("500ms"), Ok(500));
        for text in [
            "",
            " ",
            "-1",
            "-1s",
            ".",
            "1.2.3",
            "1H30M",
            "s",
            "1e3",
            "inf",
            "999999999999999999999h",
        ] {
            assert!(duration(text).is_err(), "{text}");
        }
    }
}
