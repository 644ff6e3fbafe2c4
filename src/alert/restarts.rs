//! Warns a recipient, once, that a scheduled job was interrupted, and started again for the same due
//! time. The first interruption uses up no try, so this happens even to a job with only one.
//!
//! The recovery comes in the same message as the warning. A restart is over by the time it is
//! reported, so it opens no incident in the ledger.

use super::cause::{Background, SharedCause};
use super::notification::{KeyUpdate, Notification};
use super::short_outage::ShortOutages;
use crate::health::{Facts, is_recent};
use crate::lock::{Holder, Key};
use crate::output::sentences;
use crate::records::Job;
use crate::system::moment::StoreTime;

pub(super) fn add_notifications(
    update: &mut KeyUpdate,
    facts: Facts<'_>,
    recipient: &Key,
    outages: &ShortOutages,
) {
    let Some(schedule) = facts.schedule else {
        return;
    };

    let mut restarts = schedule.restarts();
    restarts.retain(|restart| {
        restart.is_unsent_to(recipient) && is_recent(restart.due.taken_as_store_time(), schedule)
    });
    let Some(last) = restarts.last() else {
        return;
    };

    update.last_restart = Some(last.due);
    let problem = restarts
        .iter()
        .map(|restart| sentences::describe_restart(restart, facts.now))
        .collect::<Vec<_>>()
        .join("; ");

    let due_at = last.due.taken_as_store_time();
    let have_one_host = restarts.iter().all(|restart| restart.from == last.from);
    let host = last.from.as_deref().filter(|_| have_one_host);
    let background = Background {
        short_outage: outages.during(due_at, latest_time_of_restart(due_at, schedule, facts)),
        cause: host.map(SharedCause::cut_off_on),
    };
    update.notifications.push(Notification::Restarted {
        problem,
        background,
    });

    // A recipient has one incident for each key, so the end of another trouble ends this one too.
    if update.entry.open_incident().is_none() && !update.has_recovery() {
        update.notifications.push(Notification::Recovered {
            resolution: None,
            is_service_up: false,
            is_retired: false,
            background: Background::default(),
            from: Notification::RESTARTED.to_owned(),
            success: facts.last_success().filter(|run| run.at >= due_at),
        });
    }
}

/// The record of a restart has no time. But it has come before the next due time, and no later than
/// the last run.
fn latest_time_of_restart(due: StoreTime, job: &Job, facts: Facts<'_>) -> StoreTime {
    let of_success = facts
        .last_success()
        .map(|run| run.at - run.took.unwrap_or_default());
    let of_running = facts
        .oldest_row(Holder::is_running)
        .and_then(Holder::grant_time);

    [of_success, of_running, job.failed_at()]
        .into_iter()
        .flatten()
        .filter(|at| *at > due)
        .fold(job.next_due(due).min(job.now), StoreTime::min)
}
