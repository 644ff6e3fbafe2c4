//! The one rule for a key with `--service`: it must not be down for long. Exit statuses play no part.

use std::time::Duration;

use super::diagnosis::{Diagnosis, FollowUp, NextStep};
use super::facts::Facts;
use super::kind::DiagnosisKind;
use crate::lock::{Holder, State};
use crate::output::sentences::{at_host, note, obstacle};
use crate::output::text::rough;
use crate::records::{PROVEN, Service, ServiceRun};

/// How long a service may be down. That allows for a deployment, or a takeover and the minute after it.
pub(crate) const TOLERATED_DOWNTIME: Duration = Duration::from_secs(5 * 60);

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
        Some(block) => blocked(facts, service, block),
        None => down(facts, service),
    })
}

fn blocked(facts: Facts<'_>, service: &Service, block: &Holder) -> Diagnosis {
    let since = facts.time(service.down_since());
    let who = &block.claimant;
    let headline = format!(
        "down since {since}, blocked for {}{}",
        rough(block.held),
        note(who)
    );
    let step = format!("ask {} whether the service may run", at_host(who));

    let unblock = facts.suggester.on_key("unblock", facts.key);
    Diagnosis::new(DiagnosisKind::Blocked, &headline, &step).followed_by("if so", unblock)
}

fn down(facts: Facts<'_>, service: &Service) -> Diagnosis {
    // A run that has only just begun says nothing about the cause.
    let is_starting = service.is_running(facts.rows);
    let run = match service.previous_run() {
        Some(previous) if is_starting => previous,
        _ => service.last_run(),
    };

    let since = facts.time(service.down_since());
    let mut headline = format!("not up since {since}; {}", describe(facts, run));
    let mut step = format!(
        "check the service manager and its log, starting with {}",
        run.host
    );
    if is_starting {
        headline += &format!("; {} has just started it again", service.last_run().host);
    } else if let Some(row) = facts.obstacle() {
        headline += &format!("; the key is {}", obstacle(row));
        if service.is_stranger(row) {
            headline += ", without --service";
            step = format!(
                "ask {} when that run will end; if it is the service, add --service to it",
                at_host(&row.claimant)
            );
        }
    }

    let retire = NextStep::Command(facts.suggester.on_key("retire", facts.key));
    let gone = FollowUp::new("removed?", "if the service was removed", retire);
    Diagnosis::new(DiagnosisKind::Down, &headline, &step).and(gone)
}

fn describe(facts: Facts<'_>, run: &ServiceRun) -> String {
    let host = &run.host;
    let Some((ended_at, how)) = &run.end else {
        return format!("it last ran on {host}, which then died or could not reach the store");
    };

    let until = facts.time(*ended_at);
    let lasted = ended_at.since(run.started_at);
    if lasted < PROVEN {
        format!("it last ran on {host} at {until}, for less than a minute ({how})")
    } else {
        format!("it last ran on {host}, until {until} ({how})")
    }
}
