//! The question before a run that only a person can judge. dblock cannot see whether a job reads the clock, or
//! whether it has run before the store knew it.

use anyhow::Error;

use super::due_day::DueDay;
use super::forecast::Forecast;
use crate::config::ConfigError;
use crate::lock::Key;
use crate::output;
use crate::problem::problem;
use crate::system::moment::HostTime;

/// Returns what a person has to agree to before the entry starts, if anything.
pub(super) fn find_risk(day: &DueDay, forecast: &Forecast, now: HostTime) -> Option<String> {
    if forecast.runs_nothing() {
        return None;
    }

    let earlier_day = day.format_if_earlier_day(now);
    let mut risks = Vec::new();
    if earlier_day.is_some() {
        risks.push("a job that reads the clock will do today's work");
    }
    risks.extend(forecast.doubt_about_at_most_once(day.due_at));
    if risks.is_empty() {
        return None;
    }

    let due = earlier_day.unwrap_or_else(|| day.format());
    Some(format!(
        "the run will count for {due}, but {}",
        risks.join(", and ")
    ))
}

/// Returns whether the person agrees. Without a terminal, that is a usage error.
pub(super) fn confirm(key: &Key, entry: &str, risk: &str) -> Result<bool, Error> {
    if !output::can_ask() {
        let why = problem!(
            "\"{key}\" needs confirmation, so nothing ran: {risk}",
            "to run it anyway, add --yes"
        );
        return Err(ConfigError::Usage(why).into());
    }

    output::print_paragraph(&format!("Found {entry}"), 0);
    output::print_paragraph(&format!("Careful: {risk}."), 0);
    Ok(output::confirm(&format!("Run \"{key}\" now?"))?)
}
