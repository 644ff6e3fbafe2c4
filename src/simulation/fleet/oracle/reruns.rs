//! Rules 2 and 5 for `dblock rerun`: it repeats no success unasked, uses up no later due time, asks before it runs
//! for an earlier day, and tells the truth about its result.

use jiff::Timestamp;

use super::followers::are_leaders_ready;
use super::repeats::has_at_most_once;
use super::truth::{Truth, is_known_success};
use super::violations::{Kind, Violations};
use crate::simulation::fleet::log::{Rerun, Run, SimulatedRunState, Starter, overlap};
use crate::simulation::fleet::scheduler::{MINUTE, SECOND};

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for rerun in truth.log.reruns.iter().filter(|it| it.job == truth.number) {
        let mut runs = truth.runs.iter().copied();
        let run = runs.find(|run| Some(run.start) == rerun.start);
        let faults = [
            run.and_then(|run| unasked_repeat(truth, rerun, run)),
            run.and_then(|run| wrong_due_time(truth, rerun, run)),
            fault_of_question(truth, rerun, run),
            false_result(truth, rerun, run),
        ];
        for kind in faults.into_iter().flatten() {
            let detail = format!("{} says: {}", rerun.command, rerun.output.join(" / "));
            violations.add(kind, rerun.at, detail);
        }
    }
}

/// Returns whether the hosts and the store may disagree about the job's due times, or it has none any more.
fn has_uncertain_times(truth: &Truth<'_>, now: i64) -> bool {
    truth.clock_error(now) > 0 || truth.has_edit_in(0..now) || truth.removed_at() < now
}

/// docs/reference/rerun.md#never-twice-by-accident has these rules.
fn unasked_repeat(truth: &Truth<'_>, rerun: &Rerun, run: &Run) -> Option<Kind> {
    let (job, now) = (truth.job, run.life.start);
    // docs/reference/retire.md#dblock-retire: the next run of a retired job starts afresh.
    // docs/troubleshooting.md#the-clock-on-host-is-ahead-of-the-stores-clock-or-behind-it: a wrong clock may
    // cost one extra run.
    if truth.removed_at() < now || (truth.clock_error(now) > 0 && !job.at_most_once) {
        return None;
    }

    // docs/reference/run-schedules.md#intervals: after a success, a manual run is skipped for at least half the interval.
    let is_for_same_time = |it: &Run| {
        if job.is_interval {
            rerun.at - truth.log.starts[it.start].life.start < job.period / 2
        } else {
            it.due == run.due
        }
    };
    // docs/operating.md#after-a-restore: a run that the store has forgotten may be repeated.
    let counts = |it: &&Run| {
        it.start != run.start
            && it.life.start <= now
            && it.by != Starter::OtherCommand
            && it.end != SimulatedRunState::NotExecuted
            && is_for_same_time(it)
            && !truth.is_forgotten(it.life.start, now)
            && !truth.is_forgotten(it.life.end, now)
    };
    let earlier = Vec::from_iter(truth.runs.iter().copied().filter(counts));
    let has_succeeded = earlier
        .iter()
        .any(|it| is_known_success(it) && it.reported_at <= now);
    let must_not_start_twice = job.is_shared || has_at_most_once(truth, run);

    if has_succeeded && (must_not_start_twice || !rerun.has("--force")) {
        Some((2, "a rerun repeats a success unasked"))
    } else if must_not_start_twice && !earlier.is_empty() && !rerun.has("--despite-at-most-once") {
        Some((2, "a rerun repeats a start unasked"))
    } else if earlier.iter().any(|it| it.life.end > now) {
        Some((2, "a rerun joins a run for its due time"))
    } else {
        None
    }
}

/// docs/reference/rerun.md#how-it-runs: the run counts for the latest due time.
fn wrong_due_time(truth: &Truth<'_>, rerun: &Rerun, run: &Run) -> Option<Kind> {
    if has_uncertain_times(truth, run.life.start) || truth.job.is_interval {
        return None;
    }
    let latest = truth.dues.iter().rfind(|due| due.at <= rerun.at)?;

    // docs/schedules.md#which-day-a-run-is-for: a start that is only seconds early counts for the coming due time.
    // A job with --shared reads the clock, and would then do the work of the wrong period.
    let may_be_early = !truth.job.is_shared && truth.is_in_last_seconds(latest, rerun.at);
    if run.due > latest.at && !(may_be_early && run.due == latest.next) {
        return Some((2, "a rerun uses up a later due time"));
    }
    (run.due < latest.at).then_some((5, "a rerun counts for an earlier due time"))
}

fn fault_of_question(truth: &Truth<'_>, rerun: &Rerun, run: Option<&Run>) -> Option<Kind> {
    let is_forbidden = rerun.has("--dry-run") || (rerun.was_asked() && !rerun.agrees);
    if is_forbidden && rerun.start.is_some() {
        return Some((2, "a rerun starts its line against the person's will"));
    }
    if rerun.was_asked() && (rerun.has("--yes") || rerun.has("--dry-run")) {
        return Some((5, "a rerun asks despite its options"));
    }
    if rerun.is_advised && rerun.has("--yes") {
        return Some((5, "--yes is advised"));
    }
    if has_uncertain_times(truth, rerun.at) {
        return None;
    }

    let latest = truth.dues.iter().rfind(|due| due.at <= rerun.at)?;
    let zone = truth.scenario.zone_at(rerun.at);
    let date = |at| {
        zone.to_datetime(Timestamp::from_millisecond(at).expect("a time"))
            .date()
    };
    let is_earlier_day =
        date(latest.at) < date(rerun.at) && !truth.is_in_last_seconds(latest, rerun.at);
    if is_earlier_day && run.is_some() && !rerun.was_asked() && !rerun.has("--yes") {
        return Some((5, "a rerun counts for an earlier day without asking"));
    }
    // An outage may hold up the forecast until the next day.
    let is_same_day = date(latest.at) == date(rerun.at + MINUTE);
    (rerun.was_asked() && is_same_day && !truth.job.at_most_once)
        .then_some((5, "a rerun asks without a reason"))
}

/// docs/reference/rerun.md#exit-status: 0 means that the job has succeeded, now or earlier for this due time.
fn false_result(truth: &Truth<'_>, rerun: &Rerun, run: Option<&Run>) -> Option<Kind> {
    let status = rerun.status?;
    let last_line = rerun.output.last().map_or("", String::as_str);
    if let Some(run) = run {
        let says_success = status == 0 || last_line.ends_with("\" succeeded");
        return match run.end {
            SimulatedRunState::Succeeded if run.is_recorded && status != 0 => {
                Some((5, "a rerun denies its success"))
            }
            SimulatedRunState::Succeeded => None,
            _ => says_success.then_some((5, "a rerun calls a failure a success")),
        };
    }

    let ended_at = rerun
        .start
        .map_or(rerun.at, |id| truth.log.starts[id].life.end);
    if last_line.contains("was held until a moment ago") && truth.run_at(ended_at).is_some() {
        return Some((5, "a rerun says that a run in progress is over"));
    }
    let is_declined = rerun.has("--dry-run") || (rerun.was_asked() && !rerun.agrees);
    if is_declined || has_uncertain_times(truth, ended_at) {
        return None;
    }
    let latest = truth.dues.iter().rfind(|due| due.at <= rerun.at)?;
    // With an interval, the success may be that of a late run for the due time before.
    let since = if truth.job.is_interval {
        rerun.at - truth.job.period
    } else {
        latest.at - MINUTE
    };
    let is_done = truth.is_dealt_with_in(since..ended_at);
    if status == 0 {
        return (!is_done)
            .then_some((5, "a rerun exits with 0 although the job has not succeeded"));
    }

    let span = rerun.at - truth.job.effective_ttl() - SECOND..ended_at + MINUTE;
    let due = if truth.is_in_last_seconds(latest, rerun.at) {
        latest.next
    } else {
        latest.at
    };
    let is_hindered = truth.log.is_cut_off(rerun.host, &span)
        || !are_leaders_ready(truth, rerun.host, due, &span)
        || truth.log.lost_replies.iter().any(|at| span.contains(at))
        || truth.blocks.iter().any(|it| overlap(&it.life, &span))
        || truth.runs.iter().any(|it| overlap(&it.life, &span))
        || truth
            .log
            .downtimes
            .iter()
            .any(|it| overlap(&it.life, &span))
        || truth.scenario.hold_up(truth.number, latest.at).is_some()
        || (truth.job.is_shared && truth.is_in_last_seconds(latest, rerun.at));
    let is_protected = truth.job.at_most_once || truth.job.is_shared;
    let is_allowed = if is_done {
        rerun.has("--force") && !is_protected
    } else {
        !is_protected
            || rerun.has("--despite-at-most-once")
            || truth.runs_for(latest.at).next().is_none()
    };
    if is_hindered || !truth.scenario.has_entries || !is_allowed {
        return None;
    }
    Some((5, "a rerun does nothing although it may run"))
}
