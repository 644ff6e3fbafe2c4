//! Warns of due times that count as done, although the job has had no run for them, because an earlier
//! run was still going. No other command calls these missed.

use super::notification::{Alert, KeyUpdate, Notification};
use crate::health::{Diagnosis, DiagnosisKind, Facts, PAST_TROUBLE_RETENTION, is_recent};
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

pub(super) fn add_notifications(update: &mut KeyUpdate, facts: Facts<'_>) {
    if facts.schedule.is_none() {
        update.entry.set_last_unserved_due(None);
        return;
    }

    if let Some((due, diagnosis)) = due_skipped_by_long_run(facts, &update.entry) {
        update.entry.set_last_unserved_due(Some(due));
        let notification = Notification::Missed(Alert::new(diagnosis));
        update.notifications.push(notification);
    }
}

fn due_skipped_by_long_run(
    facts: Facts<'_>,
    entry: &LedgerEntry,
) -> Option<(StoreTime, Diagnosis)> {
    let schedule = facts.schedule?;
    let is_idle = !facts.is_held() && facts.waiters.is_empty();
    let due = schedule.skipped_due_time(is_idle)?;
    let last_sent = entry.last_unserved_due().unwrap_or_default();
    if due.since(last_sent) < PAST_TROUBLE_RETENTION || !is_recent(due, schedule) {
        return None;
    }

    let headline = format!(
        "the run due at {} was skipped, because the previous run lasted until {}. This is reported \
         at most once a week",
        facts.format_time(due),
        facts.format_time(schedule.overrun()?.ended)
    );
    let step = "make the job faster, or start it less often; if runs this long are normal, set a \
        --timeout that allows for them";
    Some((due, Diagnosis::new(DiagnosisKind::Missed, &headline, step)))
}
