//! The views of `dblock status`: a list, a card, JSON.

mod card;
mod json;
mod list;
mod locks;

pub(crate) use self::card::{
    INDENT, diagnosis_paragraph, diagnosis_paragraph_with_facts, headline, render_card,
    render_remark, render_restated, short_cards,
};
pub(crate) use self::json::{Diagnosed, ScheduleJson, ServiceJson};
pub(crate) use self::list::{KeyedLine, keyed_lines, list_text};
pub(super) use self::locks::describe_last_success;
use crate::records::Job;

/// Returns the state of a scheduled key that nobody holds.
fn idle_state(schedule: &Job) -> &'static str {
    if schedule.is_overdue() {
        "overdue"
    } else {
        "idle"
    }
}

/// Returns the state of a service that nobody holds.
fn state_of_service(is_in_trouble: bool) -> &'static str {
    if is_in_trouble { "down" } else { "stopped" }
}

#[cfg(test)]
mod tests;
