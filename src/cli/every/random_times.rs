//! Crontab fields that let each host choose a time: cronie's `~` and Jenkins' `H`.

use std::time::Duration;

/// What the numbers of a field count.
#[derive(Clone, Copy)]
struct Unit {
    highest: u32,
    duration: Duration,
}

const MINUTES: Unit = Unit {
    highest: 59,
    duration: Duration::from_secs(60),
};

const HOURS: Unit = Unit {
    highest: 23,
    duration: Duration::from_secs(3600),
};

/// The unit of each of the five fields, if the field may be random.
const UNITS: [Option<Unit>; 5] = [Some(MINUTES), Some(HOURS), None, None, None];

/// Returns whether a field has cronie's `~` or Jenkins' `H`.
pub(super) fn is_random(field: &str) -> bool {
    field.contains('~') || field.starts_with('H')
}

/// Replaces the random minutes and hours in five fields by their earliest values. Returns the
/// fields, and how much later a start may come.
pub(crate) fn replace_random_with_earliest(fields: &str) -> Result<(String, Duration), String> {
    let mut earliest = Vec::new();
    let mut total_spread = Duration::ZERO;
    for (field, unit) in fields.split_whitespace().zip(UNITS) {
        let (field, spread) = earliest_field_and_spread(field, unit)?;
        earliest.push(field);
        total_spread += spread;
    }
    Ok((earliest.join(" "), total_spread))
}

/// Does the same for one field, which may be a list.
fn earliest_field_and_spread(
    field: &str,
    unit: Option<Unit>,
) -> Result<(String, Duration), &'static str> {
    let mut parts = Vec::new();
    let mut spread = Duration::ZERO;
    for part in field.split(',') {
        if !is_random(part) {
            parts.push(part.to_owned());
            continue;
        }

        let unit = unit.ok_or("a random day would differ between hosts; choose a fixed day")?;
        let (earliest, width) = earliest_value_and_spread(part, unit.highest)
            .ok_or("invalid range for a random time; use a form such as 10~40 or H(10-40)")?;
        parts.push(earliest);
        spread = spread.max(unit.duration * width);
    }
    Ok((parts.join(","), spread))
}

/// Reads `~`, `10~40`, `H` or `H(10-40)`, each with an optional step. Returns the earliest choice,
/// and by how many units the latest one differs from it.
fn earliest_value_and_spread(part: &str, highest: u32) -> Option<(String, u32)> {
    let (range, step) = match part.split_once('/') {
        Some((range, step)) => (range, Some(step)),
        None => (part, None),
    };

    let range = range.trim_matches(['H', '(', ')']);
    let (low, high) = range.split_once(['~', '-']).unwrap_or((range, ""));
    let low = number_or(low, 0)?;
    let high = number_or(high, highest)?;
    if low > high || high > highest {
        return None;
    }

    let width = high - low;
    let Some(step) = step else {
        return Some((low.to_string(), width));
    };
    let largest_offset = step.parse::<u32>().ok()?.checked_sub(1)?;
    Some((format!("{low}-{high}/{step}"), largest_offset.min(width)))
}

fn number_or(text: &str, if_empty: u32) -> Option<u32> {
    match text {
        "" => Some(if_empty),
        _ => text.parse().ok(),
    }
}
