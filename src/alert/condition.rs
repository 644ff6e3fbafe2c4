//! What is true of a key now, whatever was sent before.

use std::time::Duration;

use super::cause::Background;
use super::memory::Causes;
use super::notification::Alert;
use crate::health::suggestions::Rerun;
use crate::health::{
    AlertSeverity, Alerting, Diagnosis, DiagnosisKind, Facts, Overview, TOLERATED_DOWNTIME,
    maintenance,
};
use crate::lock::{Holder, Key, State};
use crate::output::text::sanitize;
use crate::schedule::is_usual_duration;

const UNDECLARED_SERVICE_UPTIME: Duration = Duration::from_secs(3 * 3600);

/// How long the next host may take to begin a job that another host could not start.
const TAKEOVER_WINDOW: Duration = Duration::from_secs(60);

/// The longest period of a job whose alert is held back to see whether cron invokes it at the next
/// due time.
const NEXT_START_WAIT_MAX: Duration = Duration::from_secs(5 * 60);

/// How long `dblock block -- COMMAND` may pause a job before that is announced.
const SILENT_PAUSE: Duration = Duration::from_secs(15 * 60);

pub(super) enum KeyCondition {
    /// The key has trouble that is worth an alert.
    Firing(Alert),
    /// The key only looks troubled, because the store has lost a success. A warning.
    Restored(Alert),
    /// The job is overdue because of maintenance. That is critical only if its last run has failed
    /// or was interrupted.
    Paused(Alert),
    /// The job is not well, but may yet be without anybody's help. No incident begins or ends.
    Undecided,
    /// The last run has succeeded, and the next one is in progress.
    Running,
    Well,
}

impl KeyCondition {
    /// Returns the key's condition. The first rule that applies decides: that for services, a
    /// restore, a failure within its `--grace` or a handover, maintenance, an outage, and then the
    /// diagnosis as it is.
    pub(super) fn evaluate(overview: &Overview, key: &Key, causes: Causes<'_>) -> Self {
        let facts = overview.facts(key);
        let diagnosis = overview.diagnoses.get(key);
        if let Some(service) = facts.service
            && (facts.is_only_a_service()
                || diagnosis.is_some_and(|diagnosis| diagnosis.kind == DiagnosisKind::Down))
        {
            let disruption = causes.last_disruption();
            let is_excused =
                disruption.is_some_and(|at| service.now.since(at) < TOLERATED_DOWNTIME);
            return match diagnosis {
                None if facts.is_service_up() => Self::Well,
                Some(diagnosis) if !is_excused => Self::Firing(Alert {
                    output: overview.output_for(key, diagnosis).cloned(),
                    ..Alert::new(diagnosis.clone())
                }),
                _ => Self::Undecided,
            };
        }

        let Some(diagnosis) =
            diagnosis.filter(|diagnosis| is_worth_an_alert(diagnosis.kind, facts))
        else {
            return Self::without_diagnosis(facts);
        };
        let kind = diagnosis.kind;

        if let Some(restore) = causes.restore
            && restore.inhibits(kind, facts)
        {
            return Self::Restored(Alert {
                restore_noticed: Some(restore.noticed),
                ..Alert::new(restore.diagnosis(kind, facts))
            });
        }
        if kind == DiagnosisKind::Failing && may_recover_from_failure(facts) {
            return Self::Undecided;
        }
        if kind == DiagnosisKind::Late && awaits_takeover(facts) {
            return Self::Undecided;
        }
        if let Some(planned) = maintenance::diagnosis(kind, facts) {
            let alert = maintenance_alert(planned, facts, causes);
            if alert.severity == AlertSeverity::Info && is_in_short_pause(facts) {
                return Self::Undecided;
            }
            return Self::Paused(alert);
        }

        let mut background = Background::default();
        let mut restated = match causes.outage.filter(|outage| outage.inhibits(kind, facts)) {
            Some(outage) if outage.may_recover(facts) => return Self::Undecided,
            Some(outage) if outage.has_caused_trouble(facts) => {
                background.cause = Some(outage.as_cause(facts.now));
                outage.diagnosis_with_cause(diagnosis, facts)
            }
            _ => diagnosis.clone(),
        };
        if kind == DiagnosisKind::Stuck
            && let Some(restore) = causes.restore
            && restore.explains_stuck_run(facts)
        {
            restated.is_warning = true;
        }
        Self::Firing(Alert {
            output: overview.output_for(key, diagnosis).cloned(),
            background,
            ..Alert::new(restated)
        })
    }

    /// Holds back the alert about a frequent job that no host has tried at one due time, until the
    /// next due time and the same grace have passed. A short restart of the store can cost one
    /// invocation of the job, without `dblock alert` seeing an outage.
    pub(super) fn defer_if_next_start_is_near(self, facts: Facts<'_>) -> Self {
        let (Self::Firing(alert), Some(schedule)) = (&self, facts.schedule) else {
            return self;
        };

        let lost = schedule.first_open_due_time();
        let period = schedule.next_due(lost).since(lost);
        // The next due time's own grace can be far longer: with `*/5 9-17 * * *`, that of 17:55
        // follows from the whole night.
        let has_waited = schedule.now.since(lost) > period + schedule.grace(lost)
            || schedule.was_due_after(lost);
        if period > NEXT_START_WAIT_MAX || has_waited {
            return self;
        }

        // Hosts wait for half a period, so a run that has begun later is that of the next due time.
        let halfway = (lost + period / 2).unix_millis();
        let is_next_run = |row: &Holder| row.is_running() && row.acquired_at > Some(halfway);
        let was_not_started = match alert.kind() {
            DiagnosisKind::NotTried => true,
            DiagnosisKind::Late => {
                facts.blocking_row().is_some_and(is_next_run) && !facts.has_failed()
            }
            _ => false,
        };
        if was_not_started {
            return Self::Undecided;
        }
        self
    }

    pub(super) fn severity(&self) -> Option<AlertSeverity> {
        match self {
            Self::Firing(alert) | Self::Restored(alert) | Self::Paused(alert) => {
                Some(alert.severity)
            }
            Self::Undecided | Self::Running | Self::Well => None,
        }
    }

    fn without_diagnosis(facts: Facts<'_>) -> Self {
        // A run that has been revoked is about to end without a success.
        let is_stopping = facts.rows.iter().any(|row| row.state == State::Revoked);
        // A host with 0.6.0 may have reported the wait for a leader, and would do so again after a recovery.
        let awaits_leader = facts.schedule.is_some_and(|job| job.progress.awaits_leader);
        if is_stopping || awaits_leader {
            return Self::Undecided;
        }
        if !facts.is_held() || looks_like_undeclared_service(facts) {
            return Self::Well;
        }

        if facts.has_failed() {
            Self::Undecided
        } else if facts.is_due() || was_edited_during_run(facts) {
            Self::Running
        } else {
            Self::Well
        }
    }
}

/// Returns whether a job that has failed may still succeed within its `--grace`, or on the next host.
fn may_recover_from_failure(facts: Facts<'_>) -> bool {
    let may_recover_within_grace = facts
        .schedule
        .is_some_and(|state| state.may_recover_within_grace());
    // Only `--at-most-once` forbids another run; `--tries` allows one after an interruption.
    let may_run_again = facts.host_of_at_most_once_run().is_none();
    let may_be_taken_over = is_being_handed_over(facts) || has_just_failed_to_start(facts);
    may_run_again && (may_recover_within_grace || may_be_taken_over)
}

fn is_in_short_pause(facts: Facts<'_>) -> bool {
    facts
        .oldest_row(Holder::is_pause)
        .is_some_and(|pause| pause.held < SILENT_PAUSE)
}

fn maintenance_alert(planned: Diagnosis, facts: Facts<'_>, causes: Causes<'_>) -> Alert {
    let mut alert = Alert::for_maintenance(planned);

    // A restored backup may still contain the lease of a run that later succeeded.
    if let Some(restore) = causes.restore
        && restore.inhibits(DiagnosisKind::HostDied, facts)
    {
        return alert;
    }

    // The block hides the diagnosis of a run that has ended badly before or during the block.
    if facts.has_dead_run() {
        alert.diagnosis.headline += ", and its last run was interrupted";
        if let Some(run) = facts.cut_off_run() {
            alert.diagnosis.headline += &format!(" on {}", sanitize(&run.host));
        }
        alert.severity = AlertSeverity::Critical;
    } else if facts.has_failed() {
        alert.diagnosis.headline += ", and its last run failed";
        if alert.kind() == DiagnosisKind::Blocked {
            let rerun = Rerun::after_a_fix(facts.last_runner());
            alert.diagnosis = rerun.diagnosis(facts, alert.kind(), &alert.diagnosis.headline);
        }
        alert.severity = AlertSeverity::Critical;
    }
    alert
}

/// Returns whether the schedule was edited during the current run. The job then has no open due
/// time, but the run for the old due time has yet to succeed.
fn was_edited_during_run(facts: Facts<'_>) -> bool {
    let edited_at = facts.schedule.and_then(|state| state.times.edited_at());
    let began = facts
        .oldest_row(Holder::is_running)
        .and_then(Holder::grant_time);
    began.is_some() && edited_at > began
}

/// Returns whether a scheduled run was interrupted, and the next host is about to take over.
fn is_being_handed_over(facts: Facts<'_>) -> bool {
    let was_interrupted = facts
        .schedule
        .is_some_and(|state| state.has_recorded_interruption());
    was_interrupted
        && !facts.waiters.is_empty()
        && facts.blocking_row().is_none()
        && !facts.is_overdue()
}

/// Returns whether a run that was on time has stopped renewing its lease, and another host stands
/// by to take over. A long run is past its grace by then, and the lease needs up to a third of its
/// TTL to expire.
fn awaits_takeover(facts: Facts<'_>) -> bool {
    let was_on_time = match (facts.schedule, facts.oldest_row(Holder::is_silent)) {
        (Some(state), Some(run)) => state.was_timely_until_silent(run),
        _ => false,
    };
    was_on_time && !facts.waiters.is_empty() && facts.host_of_at_most_once_run().is_none()
}

/// Returns whether a host has just failed to find or execute the job's program. The key's queue
/// does not show the other hosts while they let a preferred host go first.
fn has_just_failed_to_start(facts: Facts<'_>) -> bool {
    let Some(job) = facts.schedule else {
        return false;
    };
    let Some(failure) = job.last_failure() else {
        return false;
    };

    // If `alert` always starts together with the job, every failure that it sees is new. So an
    // overdue job does not count.
    failure.was_not_executed() && job.now.since(failure.at) < TAKEOVER_WINDOW && !job.is_overdue()
}

/// Returns whether a job without a schedule runs like a service, although it lacks `--service`.
/// Once it has run for hours, and for much longer than the run that failed, it counts as recovered.
fn looks_like_undeclared_service(facts: Facts<'_>) -> bool {
    if facts.schedule.is_some() {
        return false;
    }

    let last_length = facts.past.last.as_ref().map(|run| run.held);
    facts.oldest_row(Holder::is_running).is_some_and(|run| {
        run.held >= UNDECLARED_SERVICE_UPTIME && !is_usual_duration(run.held, last_length)
    })
}

fn is_worth_an_alert(kind: DiagnosisKind, facts: Facts<'_>) -> bool {
    match kind.policy().alerting {
        Alerting::Always => true,
        Alerting::IfOverdue => facts.is_overdue(),
        Alerting::IfConfirmed => facts.has_confirmed_mismatch(),
        // `missed.rs` finds gaps in the schedule, whatever the diagnosis is.
        Alerting::OncePerGap => false,
    }
}
