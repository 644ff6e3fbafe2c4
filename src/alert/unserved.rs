//! Warns of due times that count as done, although the job has had no run for them: an earlier run was
//! still going, or another command has succeeded under its key. No other command calls these missed.

use std::time::Duration;

use super::incident::REMINDER_INTERVAL;
use super::notification::{Alert, KeyUpdate, Notification};
use crate::health::{Diagnosis, DiagnosisKind, Facts, PAST_TROUBLE_RETENTION, is_recent};
use crate::lock::{Ends, Entry, Query};
use crate::masking::shown_command;
use crate::output::sentences::format_missed_times;
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

/// How many entries of a key's history are searched for a success of the job itself.
const RUNS_MAX: u32 = 1000;

/// The due times of a daily job are this far apart when the clocks go forward.
const SHORTEST_DAY: Duration = REMINDER_INTERVAL.saturating_sub(Duration::from_secs(3600));

pub(super) fn add_notifications(update: &mut KeyUpdate, facts: Facts<'_>) {
    if facts.schedule.is_none() {
        update.entry.set_last_unserved_due(None);
        return;
    }

    let entry = &update.entry;
    let found = due_covered_by_other_command(facts, entry)
        .or_else(|| due_skipped_by_long_run(facts, entry));
    if let Some((due, diagnosis)) = found {
        update.entry.set_last_unserved_due(Some(due));
        let notification = Notification::Missed(Alert::new(diagnosis));
        update.notifications.push(notification);
    }
}

/// Returns the history query that shows whether another command's success hides a lost due time, or
/// `None` if there is nothing to check.
pub(super) fn history_query(facts: Facts<'_>, entry: &LedgerEntry) -> Option<Query> {
    let from = covered_by_unscheduled_runs_since(facts, entry)?;
    Some(Query {
        since: Some(facts.schedule?.job.now.since(from)),
        limit: RUNS_MAX,
        ..Query::last(facts.key, Ends::All)
    })
}

/// Returns the moment after which due times have had only successes without `--every`, if a warning about
/// them would be the first in a day.
fn covered_by_unscheduled_runs_since(facts: Facts<'_>, entry: &LedgerEntry) -> Option<StoreTime> {
    let schedule = facts.schedule?;
    if !schedule.job.has_known_command() {
        return None;
    }

    let last_sent = entry.last_unserved_due().unwrap_or_default();
    let from = schedule.due_times_accounted_until()?.max(last_sent);
    let last_due = schedule.due_times_hidden_by_last_success(from)?.last;
    if last_due.since(last_sent) < SHORTEST_DAY || !is_recent(last_due, schedule) {
        return None;
    }
    Some(from)
}

fn due_covered_by_other_command(
    facts: Facts<'_>,
    entry: &LedgerEntry,
) -> Option<(StoreTime, Diagnosis)> {
    let schedule = facts.schedule?;
    let job = &schedule.job;
    let runs = &facts.past.since_scheduled_success;

    let last_success = runs.iter().rfind(|run| run.succeeded())?;
    let other = &last_success.claimant;
    let is_unscheduled = last_success.grant.token > job.records.last_ended_token();
    // A lease of `dblock acquire` or of the library may have no command to compare.
    if !is_unscheduled || other.command.is_empty() || !job.is_other_command(other) {
        return None;
    }

    let is_job_running = facts
        .rows
        .iter()
        .any(|row| row.is_running() && !job.is_other_command(&row.claimant));
    if is_job_running {
        return None;
    }

    let mut served = runs
        .iter()
        .rfind(|run| job.is_own_success_or_resolution(run));
    if served.is_none() && runs.len() == RUNS_MAX as usize {
        // Before the oldest entry that was read, the job may have succeeded too.
        served = runs.first();
    }
    let served_at = served.and_then(Entry::end_time).unwrap_or_default();
    let from = covered_by_unscheduled_runs_since(facts, entry)?.max(served_at);
    let missed = schedule.due_times_hidden_by_last_success(from)?;

    let headline = format!(
        "the job itself had no successful run {}, although a different command succeeded under \
         the same key: {}",
        format_missed_times(missed, facts.now),
        shown_command(&other.command)
    );
    let step = "check why the job is not running, unless that command has already done the job's \
        work";
    let diagnosis = Diagnosis::new(DiagnosisKind::Missed, &headline, step);
    Some((missed.last, diagnosis))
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
