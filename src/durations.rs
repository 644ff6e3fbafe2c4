//! Durations as people write them, in options, configuration files and URLs.

use std::time::Duration;

use crate::problem::{Problem, problem};

/// Longer than any history, but short enough for stores to subtract from their clocks.
pub(crate) const FOREVER: Duration = Duration::from_secs(365_000 * 86_400);

/// Parses a duration such as `10s`, `1m 30s` or `500ms`. A bare number is
/// seconds, as for `flock -w`. One number may have a fraction, as for
/// `timeout`: `.5`, `1.5m`.
pub(crate) fn duration(text: &str) -> Result<Duration, Problem> {
    // Case matters only for M.
    let lowercase = text.to_ascii_lowercase();
    let text = if has_months(text) {
        text.trim()
    } else {
        lowercase.trim()
    };

    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let unit_in_seconds = match &text[number.len()..] {
        "" | "s" => Some(1.0),
        "m" => Some(60.0),
        "h" => Some(3600.0),
        "d" => Some(86_400.0),
        _ => None,
    };

    let is_one_number = number.chars().all(|c| c.is_ascii_digit() || c == '.');
    let parsed = match (unit_in_seconds, number.parse::<f64>()) {
        (Some(unit), Ok(number)) if is_one_number => {
            Duration::try_from_secs_f64(number * unit).ok()
        }
        _ if text.ends_with("mo") => sum_of_terms(&format!("{number}months")),
        _ => sum_of_terms(text),
    };
    parsed.ok_or_else(|| {
        problem!(
            "not a duration",
            "expected a value such as 10s, '1m 30s' or 500ms"
        )
    })
}

/// Adds up terms such as `1m 30s`. humantime panics on some sums that overflow, so it gets one
/// term at a time.
fn sum_of_terms(text: &str) -> Option<Duration> {
    if text.is_empty() {
        return None;
    }

    let terms = text.as_bytes().chunk_by(|byte, next| {
        let ends_term = byte.is_ascii_alphabetic() && !next.is_ascii_alphabetic();
        !ends_term
    });

    let mut sum = Duration::ZERO;
    for term in terms {
        let duration = humantime::parse_duration(str::from_utf8(term).ok()?).ok()?;
        sum = sum.checked_add(duration)?;
    }
    Some(sum)
}

/// Parses a duration as [`duration`] does, and refuses zero.
pub(crate) fn positive_duration(text: &str) -> Result<Duration, Problem> {
    let parsed = duration(text)?;
    if parsed.is_zero() {
        return Err("must be more than 0s".into());
    }
    Ok(parsed)
}

/// How long history entries are kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HistoryKeep {
    Unset,
    For(Duration),
    /// A large number without a unit. `dblock gc` reads it as seconds, but runs delete nothing,
    /// because the unit is in doubt.
    Doubtful(Duration),
    /// A bare number that is far likelier to mean days than seconds. Nothing acts on it.
    Ambiguous,
}

impl HistoryKeep {
    /// Two years, so that last year's runs of a monthly job are all there when somebody asks.
    const DEFAULT: Duration = Duration::from_secs(731 * 86_400);

    pub(crate) fn parse(text: &str) -> Result<Self, Problem> {
        let keep = parse_retention(text)?;
        Ok(if is_ambiguous_retention(text) {
            Self::Ambiguous
        } else if lacks_unit(text) {
            Self::Doubtful(keep)
        } else {
            Self::For(keep)
        })
    }

    /// Returns the age at which runs delete entries.
    pub(crate) fn max_age_for_runs(&self) -> Duration {
        match self {
            Self::Unset => Self::DEFAULT,
            Self::For(keep) => *keep,
            Self::Doubtful(_) | Self::Ambiguous => FOREVER,
        }
    }

    /// Returns the age at which `dblock gc` deletes entries.
    pub(crate) fn max_age_for_gc(&self) -> Duration {
        match self {
            Self::Unset => Self::DEFAULT,
            Self::For(keep) | Self::Doubtful(keep) => *keep,
            Self::Ambiguous => FOREVER,
        }
    }
}

/// Returns whether a retention is [`HistoryKeep::Ambiguous`].
pub(crate) fn is_ambiguous_retention(text: &str) -> bool {
    text.trim()
        .parse::<f64>()
        .is_ok_and(|number| number < 1000.0)
}

/// Parses how long to keep the history.
pub(crate) fn parse_retention(text: &str) -> Result<Duration, Problem> {
    if text.trim().eq_ignore_ascii_case("forever") {
        return Ok(FOREVER);
    }
    Ok(positive_duration(text)?.min(FOREVER))
}

/// Returns whether a retention is a bare number that does not look like seconds, as whole
/// hours and anything from a day on do. Someone who writes `90` probably means days.
pub(crate) fn lacks_unit(text: &str) -> bool {
    text.trim()
        .parse::<f64>()
        .is_ok_and(|number| number < 86_400.0 && number % 3600.0 != 0.0)
}

/// Returns advice if the text is a duration with the unit `M`, which is easy to take for minutes.
/// The advice begins with the text.
pub(crate) fn advice_on_months(text: &str) -> Option<String> {
    let text = text.trim();
    if !has_months(text) || duration(text).is_err() {
        return None;
    }
    Some(format!(
        "{text} is read as months: use m for minutes, or mo if you really mean months"
    ))
}

fn has_months(text: &str) -> bool {
    text.split(|c: char| !c.is_alphabetic())
        .any(|unit| unit == "M")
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
