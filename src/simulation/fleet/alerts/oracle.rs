//! What has to be true of the messages, judged only by the plan and by the runs that were lost.

use std::ops::Range;

use super::message::{Event, Message};
use super::plan::{DAY, HOUR, Incident, Mishap, Plan};
use super::play::Outcome;
use super::recipient::Recipient;
use crate::health::AlertSeverity;

/// Returns the rules that are broken.
pub(super) fn judge(plan: &Plan, outcome: &Outcome) -> Vec<String> {
    let mut broken = Vec::new();
    let recipients = [
        ("a receiver", &outcome.current, 0),
        (
            "an unreliable receiver",
            &outcome.unreliable,
            Recipient::DOWN_FOR,
        ),
        ("a recipient of both versions", &outcome.mixed, 0),
    ];
    for (name, recipient, down_for) in recipients {
        let faults = open_times(&recipient.messages).err().into_iter();
        let faults = faults.chain(unreported_loss(
            plan,
            outcome,
            &recipient.messages,
            down_for,
        ));
        broken.extend(faults.map(|fault| format!("{name}: {fault}")));
    }

    for (number, incident) in plan.incidents.iter().enumerate() {
        let next = plan.incidents.get(number + 1);
        let minutes = incident.minutes.start..next.map_or(plan.minutes, |next| next.minutes.start);
        let messages = during(&outcome.current.messages, &minutes);
        let mails = outcome.mail.iter().filter(|at| minutes.contains(at));
        if let Some(fault) = judge_incident(plan, incident, messages, mails.count()) {
            broken.push(format!(
                "{incident:?}, every {}: {fault}: {messages:?}",
                plan.period
            ));
        }
        let [alone, mixed] =
            [&outcome.earlier, &outcome.mixed].map(|it| during(&it.messages, &minutes));
        // Where `alert` always meets a run, that version never sends a recovery.
        let ends_its_incidents = open_times(alone).is_ok() && !plan.alert_meets_job;
        // Nor does it warn of a slow run within its grace before that becomes critical.
        let warnings = usize::from(incident.mishap == Mishap::Hangs);
        if incident.mishap == Mishap::StoreIsUnavailable
            && ends_its_incidents
            && messages.len() > alone.len()
        {
            broken.push(format!(
                "{incident:?}: {messages:?} by this version, {alone:?} by 0.2.1"
            ));
        }
        if ends_its_incidents && mixed.len() > alone.len() + warnings {
            broken.push(format!(
                "{incident:?}: {mixed:?} by both versions, {alone:?} by 0.2.1"
            ));
        }
    }
    let first_incident = plan
        .incidents
        .first()
        .map_or(plan.minutes, |it| it.minutes.start);
    if let Some(message) = during(&outcome.current.messages, &(0..first_incident)).first() {
        broken.push(format!("{message:?} while all is well"));
    }
    broken
}

fn during<'a>(messages: &'a [Message], minutes: &Range<u32>) -> &'a [Message] {
    let place = |minute| messages.partition_point(|message| message.minute < minute);
    &messages[place(minutes.start)..place(minutes.end)]
}

/// Returns the time from each beginning to its end.
fn open_times(messages: &[Message]) -> Result<Vec<Range<u32>>, String> {
    let mut open_times = Vec::new();
    let mut began = None;
    for message in messages {
        for event in &message.events {
            match (event, began) {
                (Event::Trouble, None) => began = Some(message.minute),
                (Event::Recovered, Some(minute)) => {
                    open_times.push(minute..message.minute);
                    began = None;
                }
                (Event::Reminder | Event::Recovered, None) => {
                    return Err(format!("{message:?} has no beginning"));
                }
                (Event::Trouble | Event::Reminder, Some(_)) | (Event::Missed, _) => {}
            }
        }
    }
    match began {
        Some(minute) => Err(format!("the trouble since minute {minute} has no end")),
        None => Ok(open_times),
    }
}

/// Finds a due time without a success, after which no message has come in time.
fn unreported_loss(
    plan: &Plan,
    outcome: &Outcome,
    messages: &[Message],
    down_for: u32,
) -> Option<String> {
    let is_reported = |minute: &u32| {
        let Some(incident) = plan.incident_at(*minute) else {
            return false;
        };
        // The job is not overdue before that.
        let noticed = minute + plan.grace.unwrap_or(HOUR) + plan.period;
        let deadline = match incident.mishap {
            // A single failure is mended within the grace.
            _ if plan.grace.is_some() && incident.is_flapping() => return true,
            // It may be retired before its grace has passed.
            Mishap::FailsAndIsRetired if plan.grace.is_some() => return true,
            Mishap::Maintenance { .. } | Mishap::StoreIsUnavailable => {
                noticed.max(incident.minutes.end) + DAY
            }
            _ => noticed + DAY,
        };
        !during(messages, &(*minute..deadline + down_for)).is_empty()
    };
    let unreported = outcome.lost.iter().find(|minute| !is_reported(minute))?;
    Some(format!(
        "nobody was notified of minute {unreported}, in {:?}",
        plan.incident_at(*unreported)
    ))
}

fn judge_incident(
    plan: &Plan,
    incident: &Incident,
    messages: &[Message],
    mails: usize,
) -> Option<&'static str> {
    let Ok(open_times) = open_times(messages) else {
        return Some("the incident does not end before the next mishap");
    };
    let is_too_many = |five: &[Message]| five[4].minute - five[0].minute < DAY;
    match incident.mishap {
        Mishap::Maintenance { .. } => {
            let is_alarm = |message: &Message| message.severity > AlertSeverity::Info;
            let is_noisy = messages.len() > 2 || mails > 1 || messages.iter().any(is_alarm);
            is_noisy.then_some("maintenance causes more than a quiet beginning and end")
        }
        _ if incident.is_flapping() => {
            let is_noisy = messages.windows(5).any(is_too_many);
            is_noisy.then_some("there are more than four messages in a day")
        }
        // Such a job recovers by itself, and only the gap that it leaves is sent.
        Mishap::StoreIsUnavailable if plan.period <= HOUR && incident.minutes.len() >= 5 => {
            (!open_times.is_empty() || messages.len() > 1)
                .then_some("the end of an outage is a trouble")
        }
        Mishap::StoreIsUnavailable => (open_times.len() > 1).then_some("it has several beginnings"),
        _ => {
            let must_be_seen =
                plan.grace.is_none() && !plan.alert_meets_job && !incident.minutes.is_empty();
            let is_one_incident = open_times.len() == 1 || (open_times.is_empty() && !must_be_seen);
            (!is_one_incident).then_some("it is not one incident")
        }
    }
}
