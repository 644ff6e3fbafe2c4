//! The rules that exist only because hosts of earlier versions may share the recipient's ledger.
//!
//! Version 0.2.1 sends a recovery whenever it sees no diagnosis, and trouble whenever the diagnosis
//! differs from the recorded name. So a rule may stay silent where 0.2.1 notifies, but must not record
//! what 0.2.1 would correct: the hosts would take turns at sending trouble and recovery.

use super::notification::Alert;
use super::sent::Sent;
use crate::health::{AlertSeverity, DiagnosisKind, Facts, Symptom};
use crate::records::LedgerEntry;

/// Version 0.2.1 calls every run STUCK that takes much longer than usual, and would contradict a
/// recovery during such a run.
pub(super) fn would_report_stuck(facts: Facts<'_>) -> bool {
    facts.slow_run().is_some()
}

/// Returns the diagnosis that version 0.2.1 has to find in the ledger.
pub(super) fn compatible_kind(kind: DiagnosisKind, facts: Facts<'_>) -> DiagnosisKind {
    if would_report_stuck(facts) {
        DiagnosisKind::Stuck
    } else if kind.policy().symptom == Symptom::NoRun && facts.has_stopped_with_mismatch() {
        DiagnosisKind::Mismatch
    } else {
        kind
    }
}

/// Once STUCK was sent about a slow run, version 0.2.1 would take back any other diagnosis. It also
/// insists on NOT TRIED for new times of an overdue job, which it counts from the last success.
pub(super) fn would_contradict_change(sent: Sent, facts: Facts<'_>) -> bool {
    match (sent.kind(), facts.schedule) {
        (Some(DiagnosisKind::Stuck), _) => would_report_stuck(facts),
        (Some(DiagnosisKind::NotTried), Some(state)) => {
            let Some(edit) = state.job.records.overdue_edit() else {
                return false;
            };
            let failed_before_edit = state.job.failed_at().is_some_and(|at| at <= edit.at);
            failed_before_edit && !facts.is_held()
        }
        _ => false,
    }
}

/// Before 0.2.3, a lease loss that is recorded late counts as the latest run. Such a host would answer
/// a recovery with FAILING again.
pub(super) fn would_contradict_recovery(sent: Sent, facts: Facts<'_>) -> bool {
    sent.kind() == Some(DiagnosisKind::Failing)
        && facts.past.earlier_view.has_failed
        && facts.service.is_none()
}

/// Version 0.2.2 takes a resolution for a success at that moment. So it overlooks a due time that
/// `dblock resolve` has left open, and sees no trouble until the next one is overdue too.
pub(super) fn overlooks_open_due_time(facts: Facts<'_>) -> bool {
    let Some(job) = facts.schedule.map(|state| &state.job) else {
        return false;
    };
    let Some(resolution) = &job.records.resolution else {
        return false;
    };
    job.first_open_due_time() <= resolution.at
        && job.is_overdue()
        && !job.was_due_after(resolution.at)
}

/// A critical incident never becomes a warning, because version 0.2.2 would raise it again each time.
pub(super) fn keep_critical(sent: Sent, alert: &mut Alert) {
    if alert.diagnosis.is_warning && sent.is_critical() {
        alert.diagnosis.is_warning = false;
        alert.severity = AlertSeverity::Critical;
    }
}

/// Version 0.2.2 drops the mark of a restore from the ledger. So any notification since the restore
/// was noticed counts as the warning about it, except one about a block.
pub(super) fn may_have_sent_restore(entry: &LedgerEntry, alert: &Alert) -> bool {
    Some(entry.sent_at()) >= alert.restore_noticed
        && Sent::from_entry(entry).kind() != Some(DiagnosisKind::Blocked)
}

/// The `block` and `unblock` of earlier versions leave no trace in the job's records.
pub(super) fn has_unnoted_block(facts: Facts<'_>) -> bool {
    let Facts {
        schedule,
        service,
        rows,
        ..
    } = facts;
    schedule.is_some_and(|state| state.has_unnoted_block(rows))
        || service.is_some_and(|service| service.has_unnoted_block(rows))
}
