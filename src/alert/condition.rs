//! How a key is doing, as far as a receiver of alerts is concerned.

use std::time::Duration;

use super::memory::Causes;
use super::notice::Problem;
use crate::health::{AlertSeverity, Alerting, Diagnosis, Facts, Overview, Trouble};
use crate::lock::{Holder, Key};
use crate::output::sentences::{at_host, end_of, note};
use crate::schedule::{ScheduleState, is_usual};

const SERVICE_PROVEN: Duration = Duration::from_secs(3 * 3600);

pub(super) enum KeyCondition {
    InTrouble(Problem),
    /// The job is overdue because of a block that has an end.
    InMaintenance(Problem),
    /// It is not well, but may yet be without anybody's help. Nothing begins or ends.
    Undecided,
    /// Its last run has succeeded, and the next one is in progress.
    Running,
    Well,
}

impl KeyCondition {
    pub(super) fn of(overview: &Overview, key: &Key, causes: Causes<'_>) -> Self {
        let facts = overview.facts(key);
        let diagnosis = overview.diagnoses.get(key);
        let Some(diagnosis) = diagnosis.filter(|it| is_worth_an_alert(it.kind, facts)) else {
            return Self::without_diagnosis(facts);
        };
        let kind = diagnosis.kind;
        if let Some(restore) = causes.restore.filter(|it| it.explains(kind, facts)) {
            return Self::InTrouble(Problem {
                restore_noticed: Some(restore.noticed),
                ..Problem::new(restore.diagnosis(kind, facts))
            });
        }
        let may_recover = facts
            .schedule
            .is_some_and(|state| state.job.may_recover_within_grace());
        let may_run_again = facts.host_of_only_run().is_none();
        if kind == Trouble::Failing && may_run_again && (may_recover || is_being_handed_over(facts))
        {
            return Self::Undecided;
        }
        if let Some(planned) = describe_maintenance(kind, facts) {
            let mut problem = Problem::planned(planned);
            // The block hides the diagnosis of a run that has failed before or during it.
            if facts.has_failed() {
                problem.severity = AlertSeverity::Critical;
                problem.diagnosis.headline += ", and its last run has failed";
            }
            return Self::InMaintenance(problem);
        }
        let told = match causes.outage.filter(|it| it.explains(kind, facts)) {
            Some(outage) if outage.may_recover(facts) => return Self::Undecided,
            Some(outage) => outage.restate(diagnosis, facts),
            None => diagnosis.clone(),
        };
        Self::InTrouble(Problem {
            output: overview.output_for(key, diagnosis).cloned(),
            ..Problem::new(told)
        })
    }

    pub(super) fn severity(&self) -> Option<AlertSeverity> {
        match self {
            Self::InTrouble(problem) | Self::InMaintenance(problem) => Some(problem.severity),
            Self::Undecided | Self::Running | Self::Well => None,
        }
    }

    fn without_diagnosis(facts: Facts<'_>) -> Self {
        // Version 0.2.1 calls such a run STUCK, and would contradict a recovery.
        if facts.slow_run().is_some() {
            return Self::Undecided;
        }
        if !facts.is_held() || is_running_service(facts) {
            return Self::Well;
        }
        let is_due = |schedule: &ScheduleState| schedule.job.due_at() <= schedule.job.now;
        if facts.has_failed() {
            Self::Undecided
        } else if facts.schedule.is_some_and(is_due) {
            Self::Running
        } else {
            Self::Well
        }
    }
}

/// Returns whether a scheduled run was interrupted, and the next host is about to take over.
fn is_being_handed_over(facts: Facts<'_>) -> bool {
    let was_interrupted = facts
        .schedule
        .is_some_and(|state| state.job.was_interrupted());
    was_interrupted
        && !facts.waiters.is_empty()
        && facts.obstacle().is_none()
        && !facts.is_overdue()
}

/// A job without a schedule may never end. Once it has run for hours, and for much longer than the
/// run that failed, it has got past that fault.
fn is_running_service(facts: Facts<'_>) -> bool {
    let last_length = facts.past.last.as_ref().map(|run| run.held);
    let has_lasted = |run: &Holder| run.held >= SERVICE_PROVEN && !is_usual(run.held, last_length);
    facts.schedule.is_none() && facts.oldest_row(Holder::is_running).is_some_and(has_lasted)
}

fn is_worth_an_alert(kind: Trouble, facts: Facts<'_>) -> bool {
    match kind.policy().alerting {
        Alerting::Always => true,
        Alerting::IfOverdue => facts.is_overdue(),
        Alerting::IfConfirmed => facts.has_confirmed_mismatch(),
        // Gaps are reported from the schedule, whatever the diagnosis is.
        Alerting::OncePerGap => false,
    }
}

/// Returns the diagnosis in other words, if a block with an end is all that is wrong.
fn describe_maintenance(kind: Trouble, facts: Facts<'_>) -> Option<Diagnosis> {
    if kind == Trouble::Blocked {
        let block = facts.oldest_row(Holder::is_maintenance)?;
        let who = &block.claimant;
        let end = end_of(block, facts.now);
        let headline = format!("paused by {} until {end}{}", at_host(who), note(who));
        let step = "nothing, unless the job has to run before that";
        let unblock = facts.suggester.on_key("unblock", facts.key);
        return Some(Diagnosis::new(kind, &headline, step).followed_by("if so", unblock));
    }
    if !matches!(kind, Trouble::NotTried | Trouble::Late) {
        return None;
    }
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
