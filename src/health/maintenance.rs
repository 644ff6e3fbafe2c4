//! Maintenance is a block that has an end. A job that is overdue only because of maintenance is
//! information and no alarm, during the block and until the job is next due.

use super::diagnosis::Diagnosis;
use super::facts::Facts;
use super::kind::{DiagnosisKind, Symptom};
use crate::lock::Holder;
use crate::output::sentences::{format_end_time, note_suffix, user_at_host};

/// The advice after a block, for a job with overlapping runs. Each of those does different work.
pub(super) const CHECK_BLOCKED_TASKS: &str =
    "check whether a task was due during the block, because it will not be made up";

/// Returns the diagnosis reworded as maintenance, if a block with an end is the only problem.
pub(crate) fn diagnosis(kind: DiagnosisKind, facts: Facts<'_>) -> Option<Diagnosis> {
    if kind == DiagnosisKind::Blocked {
        diagnosis_during_block(facts)
    } else if kind.policy().symptom == Symptom::NoRun {
        diagnosis_after_block(kind, facts)
    } else {
        None
    }
}

fn diagnosis_during_block(facts: Facts<'_>) -> Option<Diagnosis> {
    let block = facts.oldest_row(Holder::is_maintenance)?;
    let who = &block.claimant;
    let end = format_end_time(block, facts.now);

    let headline = format!(
        "paused by {} until {end}{}",
        user_at_host(who),
        note_suffix(who)
    );
    let step = if facts.has_overlapping_runs() {
        "check whether a task is due during the block, because it will not be made up"
    } else {
        "nothing, unless the job has to run before then"
    };
    let unblock = facts.suggester.command_for_key("unblock", facts.key);
    Some(
        Diagnosis::new(DiagnosisKind::Blocked, &headline, step).with_card_command("if so", unblock),
    )
}

fn diagnosis_after_block(kind: DiagnosisKind, facts: Facts<'_>) -> Option<Diagnosis> {
    let schedule = facts.schedule?;
    let end = schedule.end_of_excusing_maintenance()?;

    let headline = format!(
        "it was due during a block that ended at {}",
        facts.format_time(end)
    );
    if facts.has_overlapping_runs() {
        return Some(Diagnosis::new(kind, &headline, CHECK_BLOCKED_TASKS));
    }
    let due_again = facts.format_time(schedule.next_due(end));
    let step = format!("nothing, if the job can wait for its next run at {due_again}");
    Some(Diagnosis::new(kind, &headline, &step))
}

/// Returns whether a job is overdue only for runs that maintenance has skipped. That excuses neither a
/// run that was missed before the block, nor one that has failed.
pub(super) fn has_skipped_the_open_runs(facts: Facts<'_>) -> bool {
    let is_excused = facts.schedule.is_some_and(|state| {
        state.end_of_excusing_maintenance().is_some() && !state.is_overdue_by_replaced_times()
    });
    is_excused && !facts.has_failed() && !facts.has_dead_run()
}
