//! Parsers for the values of options.

use std::time::Duration;

use clap::Arg;

use crate::durations::{duration, positive_duration};
use crate::lock::{Key, SLOTS_MAX, Ttl};
use crate::problem::{Problem, problem};

/// What the help calls a value that is, or may be, a duration.
pub(super) const DURATION_NAMES: [&str; 2] = ["D", "WHEN"];

/// Returns whether the value of an option is, or may be, a duration.
pub(crate) fn takes_duration(option: &Arg) -> bool {
    has_value_named(option, &DURATION_NAMES)
}

/// Returns whether the value of an option is a shell command, as that of a hook is.
pub(crate) fn takes_command(option: &Arg) -> bool {
    has_value_named(option, &["CMD"])
}

/// Returns whether the value of an option is a shell command or other free text.
pub(super) fn takes_text(option: &Arg) -> bool {
    takes_command(option) || has_value_named(option, &["TEXT"])
}

fn has_value_named(option: &Arg, wanted: &[&str]) -> bool {
    let names = option.get_value_names().unwrap_or_default();
    names.iter().any(|name| wanted.contains(&name.as_str()))
}

pub(super) fn parse_key(text: &str) -> Result<Key, crate::lock::KeyError> {
    Key::new(text)
}

pub(crate) fn parse_exit_status(text: &str) -> Result<u8, String> {
    text.trim()
        .parse()
        .map_err(|_| "not a number from 0 to 255".to_owned())
}

pub(crate) fn parse_slots(text: &str) -> Result<u16, String> {
    text.trim()
        .parse()
        .ok()
        .filter(|slots| (1..=SLOTS_MAX).contains(slots))
        .ok_or_else(|| format!("not a number from 1 to {SLOTS_MAX}"))
}

pub(super) fn parse_up_to_a_month(text: &str) -> Result<Duration, Problem> {
    parse_up_to_days(30, text)
}

pub(super) fn parse_up_to_a_year(text: &str) -> Result<Duration, Problem> {
    positive_duration(text)?;
    parse_up_to_days(366, text)
}

fn parse_up_to_days(days: u64, text: &str) -> Result<Duration, Problem> {
    let parsed = duration(text)?;
    if parsed > Duration::from_secs(days * 24 * 3600) {
        return Err(problem!("must be at most {days}d"));
    }
    Ok(parsed)
}

pub(super) fn parse_ttl(text: &str) -> Result<Ttl, Problem> {
    Ttl::new(duration(text)?).map_err(|error| error.to_string().into())
}
