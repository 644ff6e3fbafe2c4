//! Rules 3 and 5: what is called a success has been one, and a job whose runs all fail pages.

use jiff::Timestamp;

use super::truth::Truth;
use super::violations::Violations;
use crate::simulation::fleet::log::{
    Notification, Run, Severity, ShownSuccess, SimulatedRunState, Starter, overlap,
};
use crate::simulation::fleet::scenario::host_name;
use crate::simulation::fleet::scheduler::{HOUR, MINUTE, SECOND};

/// docs/reference/history.md#output: a success that is recorded after an outage keeps its real times, to within
/// a few seconds.
const TOLERANCE: i64 = 5 * SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    let mut shown = truth.log.shown_successes.iter();
    if let Some(shown) = shown.find(|it| it.job == truth.number && !is_backed(truth, it)) {
        let time = Timestamp::from_millisecond(shown.ended_at).expect("a time");
        violations.add(
            (5, "the last success is made up"),
            shown.at,
            time.to_string(),
        );
    }

    for sent in &truth.notifications {
        if let Some(kind) = fault_of_recovery(truth, sent) {
            violations.add((5, kind), sent.at, &sent.summary);
        }
    }

    let mut rounds = truth.log.rounds.iter().map(|round| round.at);
    let is_quiet = |at: i64| truth.open_incident(at) != Some(Severity::Critical);
    if let Some(at) = rounds.find(|at| keeps_failing(truth, *at) && is_quiet(*at)) {
        violations.add(
            (3, "a job whose runs all fail does not page"),
            at,
            &truth.job.key,
        );
    }
}

fn is_backed(truth: &Truth<'_>, shown: &ShownSuccess) -> bool {
    let is_stated = |at: i64| at <= shown.at && (at - shown.ended_at).abs() <= TOLERANCE;
    let mut runs = truth.runs.iter();
    // Not in the manual: unlike the history, the schedule has the time at which a success has reached the store.
    let is_its_time = |run: &Run| is_stated(run.life.end) || is_stated(run.reported_at);
    runs.any(|run| run.end == SimulatedRunState::Succeeded && is_its_time(run))
        || truth.commands("resolve").any(|it| is_stated(it.at))
}

/// `incidents.rs` judges whether the job has recovered at all.
fn fault_of_recovery(truth: &Truth<'_>, sent: &Notification) -> Option<&'static str> {
    let (now, text) = (sent.at, &sent.summary);
    if !text.contains(" succeeded at ") {
        return None;
    }

    let is_on_host = |run: &&Run| run.life.end <= now && text.contains(&host_name(run.host));
    // docs/reference/retire.md#effect: a retired key has no job, so any command's success counts.
    let counts = |run: &&Run| {
        truth.is_success_of_job(run)
            || (run.end == SimulatedRunState::Succeeded && truth.is_retired(now))
    };
    let runs = truth.runs.iter().copied();
    let successes = Vec::from_iter(runs.filter(is_on_host).filter(counts));
    if successes.is_empty() {
        return Some("a success is made up");
    }
    if !successes.iter().any(|run| states_end_of(truth, sent, run)) {
        return Some("a success gets a false time");
    }
    None
}

fn states_end_of(truth: &Truth<'_>, sent: &Notification, run: &Run) -> bool {
    let zone = truth.scenario.zone_at(sent.at);
    [run.life.end, run.life.end + TOLERANCE].iter().any(|at| {
        let time = zone.to_datetime(Timestamp::from_millisecond(*at).expect("a time"));
        sent.summary.contains(&time.strftime(" %H:%M ").to_string())
    })
}

/// Returns whether each run has failed since one that was recorded two periods and a grace ago, and nothing excuses
/// that. `critical.rs` has the exact limits for a single failure.
fn keeps_failing(truth: &Truth<'_>, now: i64) -> bool {
    let Some(due) = truth.dues.iter().rfind(|due| due.at <= now) else {
        return false;
    };
    let has_failed = |run: &&Run| run.end == SimulatedRunState::Failed;
    let long_ago = now - 2 * truth.job.period - due.grace - MINUTE;
    let own = || (truth.runs.iter().copied()).filter(|run| run.by != Starter::OtherCommand);
    let Some(first) = own()
        .filter(has_failed)
        .rfind(|run| run.is_recorded && run.reported_at < long_ago)
    else {
        return false;
    };

    let span = first.life.start - truth.job.period..now;
    let mut later = own().filter(|run| (first.life.start..now).contains(&run.life.start));
    let is_paused = truth.blocks.iter().any(|it| overlap(&it.life, &span));
    // docs/reference/alert.md#known-causes: after an outage or a restore, a job has time to recover.
    let may_recover =
        truth.has_outage_in(span.start - 2 * HOUR..now) || truth.has_restore_in(span.clone());
    later.all(|run| has_failed(&run))
        && !truth.is_dealt_with_in(span)
        && !(is_paused || may_recover || truth.removed_at() < now)
}
