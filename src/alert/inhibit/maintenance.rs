//! Maintenance is a block that has an end. A job that is overdue only because of maintenance is
//! information and no alarm, during the block and until the job is next due. A block alone sends
//! nothing: `health/` says BLOCKED only once the job is overdue.

use super::restore::Restore;
use crate::alert::notification::Alert;
use crate::health::{Diagnosis, DiagnosisKind, Facts, Symptom};
use crate::lock::Holder;
use crate::output::sentences::{at_host, end_of, note};

/// Returns the diagnosis reworded as maintenance, if a block with an end is the only problem.
pub(in crate::alert) fn diagnosis(kind: DiagnosisKind, facts: Facts<'_>) -> Option<Diagnosis> {
    if kind == DiagnosisKind::Blocked {
        during_block(facts)
    } else if kind.policy().symptom == Symptom::NoRun {
        after_block(kind, facts)
    } else {
        None
    }
}

fn during_block(facts: Facts<'_>) -> Option<Diagnosis> {
    let block = facts.oldest_row(Holder::is_maintenance)?;
    let who = &block.claimant;
    let end = end_of(block, facts.now);

    let headline = format!("paused by {} until {end}{}", at_host(who), note(who));
    let step = "nothing, unless the job has to run before then";
    let unblock = facts.suggester.on_key("unblock", facts.key);
    Some(Diagnosis::new(DiagnosisKind::Blocked, &headline, step).followed_by("if so", unblock))
}

fn after_block(kind: DiagnosisKind, facts: Facts<'_>) -> Option<Diagnosis> {
    let schedule = facts.schedule?;
    let end = schedule.excusing_maintenance()?;

    let headline = format!(
        "it was due during a block that ended at {}",
        facts.time(end)
    );
    let due_again = facts.time(schedule.job.next_due(end));
    let step = format!("nothing, if its run at {due_again} is soon enough");
    Some(Diagnosis::new(kind, &headline, &step))
}

/// Turns the announcement into a warning, if a restore has also lost a success of the job.
pub(in crate::alert) fn with_restore(
    paused: Alert,
    restore: Option<Restore<'_>>,
    facts: Facts<'_>,
) -> Alert {
    let Some(restore) = restore.filter(|it| it.inhibits(DiagnosisKind::NotTried, facts)) else {
        return paused;
    };

    let mut alert = Alert::new(restore.diagnosis(paused.kind(), facts));
    alert.diagnosis.headline += &format!("; {}", paused.diagnosis.headline);
    alert
}
