//! The one rule for a key with `--service`: it must not be down for long.

use std::time::Duration;

use super::diagnosis::{Diagnosis, FollowUp, NextStep};
use super::facts::Facts;
use super::kind::DiagnosisKind;
use crate::lock::{Holder, State};
use crate::output::sentences::{describe_obstacle, note_suffix, user_at_host};
use crate::output::text::format_duration;
use crate::records::{MIN_UPTIME, MIN_UPTIME_IF_CLEAN, Service, ServiceRun};

/// How long a service may be down. That allows for a deployment, or a takeover and the minute after it.
pub(crate) const TOLERATED_DOWNTIME: Duration = Duration::from_secs(5 * 60);

impl Facts<'_> {
    /// Returns whether the key's service is up, or is just between two good runs. A worker that exits
    /// every 55 s is never seen to be up, and yet its incident has to end.
    pub(crate) fn is_service_up(&self) -> bool {
        let Some(service) = self.service else {
            return false;
        };

        let longest_gap = match (
            service.is_running(self.rows),
            service.has_failed_since_good_run(),
        ) {
            (true, false) => TOLERATED_DOWNTIME,
            // One broken host may crash between the good runs of another.
            (true, true) | (false, false) => MIN_UPTIME,
            (false, true) => Duration::ZERO,
        };
        service.is_up(self.rows)
            || service
                .time_since_good_run()
                .is_some_and(|gap| gap < longest_gap)
    }

    /// Returns whether a diagnosis of the key is the one for a service that is not up.
    pub(crate) fn is_about_downtime(&self, diagnosis: &Diagnosis) -> bool {
        diagnose(*self).is_some_and(|of_service| of_service.kind == diagnosis.kind)
    }

    /// Returns whether the key's service is up or starting.
    pub(crate) fn is_service_alive(&self) -> bool {
        self.is_service_up()
            || self
                .service
                .is_some_and(|service| service.is_running(self.rows))
    }
}

/// Diagnoses a service. Returns `None` if it is up, may be up again in time, or is in maintenance.
pub(super) fn diagnose(facts: Facts<'_>) -> Option<Diagnosis> {
    let service = facts.service?;
    if service.is_up(facts.rows) || facts.rows.iter().any(Holder::is_maintenance) {
        return None;
    }

    let block = facts.oldest_row(|row| row.state == State::Blocked);
    let excused_until = service.block_end().filter(|_| block.is_none());
    let counts_from = service.down_since().max(excused_until.unwrap_or_default());
    if service.now.since(counts_from) < TOLERATED_DOWNTIME {
        return None;
    }

    Some(match block {
        Some(block) => diagnose_blocked(facts, service, block),
        None => diagnose_down(facts, service),
    })
}

fn diagnose_blocked(facts: Facts<'_>, service: &Service, block: &Holder) -> Diagnosis {
    let since = facts.format_time(service.down_since());
    let who = &block.claimant;
    let headline = format!(
        "down since {since}; the key has been blocked for {}{}",
        format_duration(block.held),
        note_suffix(who)
    );
    let step = format!("ask {} whether the service may run", user_at_host(who));

    let unblock = facts.suggester.command_for_key("unblock", facts.key);
    Diagnosis::new(DiagnosisKind::Blocked, &headline, &step).with_card_command("if so", unblock)
}

fn diagnose_down(facts: Facts<'_>, service: &Service) -> Diagnosis {
    // A run that has only just begun says nothing about the cause.
    let is_starting = service.is_running(facts.rows);
    let run = match service.previous_run() {
        Some(previous) if is_starting => previous,
        _ => service.last_run(),
    };

    let since = facts.format_time(service.down_since());
    let mut headline = format!(
        "it has not been up since {since}; {}",
        describe_run(facts, service, run)
    );
    let mut step = if has_exited_at_once(run) {
        format!(
            "check the service's command on {}: a job that exits when its work is done needs \
             --every, and a daemon has to stay in the foreground",
            run.host
        )
    } else {
        format!(
            "check the service manager and its log on each host, starting with {}",
            run.host
        )
    };

    if is_starting {
        headline += &format!("; {} has just started it again", service.last_run().host);
    } else if let Some(row) = facts.blocking_row() {
        headline += &format!("; the key is {}", describe_obstacle(row));
        if service.is_holder_late_to_report(row) {
            headline += "; the run that holds it has not registered as a service";
            step = format!(
                "look at the log of that run, which was started by {}",
                user_at_host(&row.claimant)
            );
        }
    }

    let retire = NextStep::Command(facts.suggester.command_for_key("retire", facts.key));
    let gone = FollowUp::new("removed?", "if the service was removed", retire);
    Diagnosis::new(DiagnosisKind::Down, &headline, &step).with_follow_up(gone)
}

/// Returns whether a run exited with 0 by itself, too soon to count.
fn has_exited_at_once(run: &ServiceRun) -> bool {
    run.end.as_ref().is_some_and(|(ended_at, how)| {
        how == "exit 0" && ended_at.since(run.started_at) < MIN_UPTIME_IF_CLEAN
    })
}

fn describe_run(facts: Facts<'_>, service: &Service, run: &ServiceRun) -> String {
    let host = &run.host;
    let Some((ended_at, how)) = &run.end else {
        if service.has_expired(run, facts.rows) {
            return format!("it last ran on {host}, which then died or could not reach the store");
        }
        let start = facts.format_time(run.started_at);
        return format!("{host} started it at {start}, and has not reported an exit");
    };

    let until = facts.format_time(*ended_at);
    let lasted = ended_at.since(run.started_at);
    if lasted < MIN_UPTIME {
        format!("it last ran on {host} at {until}, for less than a minute ({how})")
    } else {
        format!("it last ran on {host}, until {until} ({how})")
    }
}

/// Replaces the advice for an overdue job whose key a service has taken over. Nothing but
/// `dblock retire` removes the old schedule, and that removes the service too.
pub(super) fn with_advice_on_old_schedule(diagnosis: Diagnosis, facts: Facts<'_>) -> Diagnosis {
    let has_other_cause = matches!(
        diagnosis.kind,
        DiagnosisKind::Blocked | DiagnosisKind::Stuck
    );
    if !facts.is_service_alive() || !facts.is_overdue() || has_other_cause {
        return diagnosis;
    }

    let headline = format!(
        "{}; it now runs as a service, but its old schedule is still in the store",
        diagnosis.headline
    );
    let retire = facts.suggester.command_for_key("retire", facts.key);
    let restart =
        NextStep::Sentence("restart the service so that it registers itself again".to_owned());
    Diagnosis::with_command_step(diagnosis.kind, &headline, &retire)
        .with_follow_up(FollowUp::new("then", "then", restart))
        .warning_if(diagnosis.is_warning)
}
