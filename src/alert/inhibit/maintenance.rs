//! The announcement of maintenance, which `health/maintenance.rs` recognises. A block alone sends
//! nothing: `health/` says BLOCKED only once the job is overdue.

use super::restore::Restore;
use crate::alert::notification::Alert;
use crate::health::{DiagnosisKind, Facts};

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
