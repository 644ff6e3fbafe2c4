//! Warns a recipient, once, that a scheduled job was interrupted, and started again for the same due
//! time. The first interruption uses up no try, so this happens even to a job with only one.
//!
//! The recovery comes in the same message as the warning. A restart is over by the time it is
//! reported, so it opens no incident in the ledger.

use super::notification::{KeyUpdate, Notification};
use crate::health::{Facts, is_recent};
use crate::lock::Key;
use crate::output::sentences;

pub(super) fn add_notifications(update: &mut KeyUpdate, facts: Facts<'_>, recipient: &Key) {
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
    update
        .notifications
        .push(Notification::Restarted { problem });

    // A recipient has one incident for each key, so the end of another trouble ends this one too.
    if update.entry.open_incident().is_none() && !update.has_recovery() {
        let due_at = last.due.taken_as_store_time();
        update.notifications.push(Notification::Recovered {
            resolution: None,
            is_service_up: false,
            from: Notification::RESTARTED.to_owned(),
            success: facts.last_success().filter(|run| run.at >= due_at),
        });
    }
}
