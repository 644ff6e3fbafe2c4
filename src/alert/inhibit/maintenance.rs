//! Maintenance is a block that has an end. A job that is overdue only because of maintenance is
//! information and no alarm, during the block and until the job is next due. A block alone sends
//! nothing: `health/` says BLOCKED only once the job is overdue.

use super::restore::Restore;
use crate::alert::notification::Alert;
use crate::health::{Diagnosis, DiagnosisKind, Facts, Symptom};
use crate::lock::Holder;
use crate::output::sentences::{format_end_time, note_suffix, user_at_host};

/// Returns the diagnosis reworded as maintenance, if a block with an end is the only problem.
pub(in crate::alert) fn diagnosis(kind: DiagnosisKind, facts: Facts<'_>) -> Option<Diagnosis> {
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
    let step = "nothing, unless the job has to run before then";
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
    let due_again = facts.format_time(schedule.job.next_due(end));
    let step = format!("nothing, if the job can wait for its next run at {due_again}");
    Some(Diagnosis::new(kind, &headline, &step))
}

/// Turns the announcement into a warning, if a restore has also lost a success of the job.
pub(in crate::alert) fn with_restore_warning(
    paused: Alert,
    restore: Option<Restore<'_>>,
    facts: Facts<'_>,
) -> Alert {
    let Some(restore) = restore.filter(|restore| restore.inhibits(DiagnosisKind::NotTried, facts))
    else {
        return paused;
    };

    let mut alert = Alert::new(restore.diagnosis(paused.kind(), facts));
    alert.diagnosis.headline += &format!("; {}", paused.diagnosis.headline);
    alert
}
