//! Rules 1, 2, 5 and 6 for a job with `--shared`.
//!
//! docs/reference/run-schedules.md#runs-that-may-overlap: each due time starts once and in its own period, even if
//! earlier runs are still going. If a run fails or its host dies, `alert` reports its due time.

use super::reported::AWAITS_SUMMARY;
use super::statements::{is_rerun, stated_count};
use super::truth::{Truth, is_known_success};
use super::violations::Violations;
use crate::simulation::fleet::cron::DueTime;
use crate::simulation::fleet::log::{
    Notification, Run, SimulatedRunState, Start, Starter, overlap,
};
use crate::simulation::fleet::scenario::Event;
use crate::simulation::fleet::scheduler::{DAY, MINUTE, SECOND};

/// The longest delay for the order of hosts, and a moment to ask the store.
const TIME_TO_BEGIN: i64 = 35 * SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for due in &truth.dues {
        check_period(truth, due, violations);
    }

    for start in truth.starts.iter().filter(|it| is_unhindered(truth, it)) {
        if let Some(kind) = fault_of_start(truth, start) {
            violations.add((1, kind), start.life.start, &truth.job.key);
        }
    }

    for sent in &truth.notifications {
        let advice = sent.next_step.as_deref().unwrap_or_default();
        if is_rerun(advice) && !advice.contains("/opt/migrate.sh") {
            let kind = "a rerun of an overlapping run is advised";
            violations.add((5, kind), sent.at, advice);
        }
    }

    check_losses_are_reported(truth, violations);
    check_no_loss_is_made_up(truth, violations);
    check_silence(truth, violations);
}

/// A job that reads the clock does the work of the period in which it begins, whatever its due time.
fn check_period(truth: &Truth<'_>, due: &DueTime, violations: &mut Violations) {
    let begun = truth.runs.iter().filter(|run| {
        (due.at..due.next).contains(&run.life.start)
            && run.by != Starter::OtherCommand
            && run.end != SimulatedRunState::NotExecuted
    });
    let is_asked_for = |run: &Run| {
        let mut reruns = truth.log.reruns.iter();
        reruns.any(|it| it.start == Some(run.start) && it.has("--despite-at-most-once"))
    };

    for (place, run) in begun.enumerate() {
        let (now, key) = (run.life.start, &truth.job.key);
        if place > 0 && !is_asked_for(run) {
            violations.add((2, "two runs begin in one period"), now, key);
        }
        if run.due != due.at || truth.is_in_last_seconds(due, now) {
            violations.add((2, "a run begins outside its own period"), now, key);
        }
    }
}

/// Returns for how long cron's starts for a due time stand still.
fn time_held_up(truth: &Truth<'_>, due: i64) -> i64 {
    let hold_up = truth.scenario.hold_up(truth.number, due);
    hold_up.map_or(0, |(_, by)| by)
}

/// docs/jobs.md#when-a-job-fails-or-is-interrupted: a command that could not be executed is always tried again.
fn begun_runs<'a>(truth: &Truth<'a>, due: i64) -> impl Iterator<Item = &'a Run> {
    let runs = truth.runs_for(due);
    runs.filter(|run| run.end != SimulatedRunState::NotExecuted)
}

/// Returns whether only the job's own runs could be in the way of a start by cron.
fn is_unhindered(truth: &Truth<'_>, start: &Start) -> bool {
    let held_up = time_held_up(truth, start.due);
    let span = start.due..start.life.start + held_up + TIME_TO_BEGIN;
    // A longer hold-up may cost the start its period, or its lease.
    let is_in_time = held_up <= (truth.job.period / 10).min(truth.job.effective_ttl() / 3);
    // A lease outlasts a dead host.
    let with_leases = span.start - truth.job.effective_ttl()..span.end;
    let is_key_taken = truth.blocks.iter().any(|it| overlap(&it.life, &span))
        || (truth.starts.iter())
            .any(|it| it.by == Starter::OtherCommand && overlap(&it.life, &with_leases));
    let is_host_off =
        (truth.log.downtimes.iter()).any(|it| it.host == start.host && overlap(&it.life, &span));
    let is_resolved = truth.commands("resolve").any(|it| span.contains(&it.at));
    let has_lost_reply = truth.log.lost_replies.iter().any(|at| span.contains(at));

    start.by == Starter::Cron
        && is_in_time
        && span.end < truth.scenario.end
        && !truth.log.is_cut_off(start.host, &span)
        && !(is_key_taken || is_host_off || is_resolved || has_lost_reply)
}

fn fault_of_start(truth: &Truth<'_>, start: &Start) -> Option<&'static str> {
    let limit = start.life.start + time_held_up(truth, start.due) + TIME_TO_BEGIN;
    if !truth.runs_for(start.due).any(|run| run.life.start <= limit) {
        return Some("a due time gets no run although nothing is in its way");
    }

    let has_stood_by = start.life.end > limit || start.status != Some(0);
    let is_served = begun_runs(truth, start.due).next().is_some();
    if is_served && !start.has_run && has_stood_by {
        return Some("a host does not leave with 0 when another has begun the run");
    }
    None
}

/// Returns from when the store can know that a due time has no success, unless it has one or may yet get it.
fn lost_at(truth: &Truth<'_>, due: &DueTime) -> Option<i64> {
    let mut first_end = None;
    for run in begun_runs(truth, due.at) {
        if matches!(
            run.end,
            SimulatedRunState::Running | SimulatedRunState::Succeeded
        ) {
            return None;
        }
        first_end.get_or_insert(run.life.end);
    }
    Some(first_end.unwrap_or(due.at))
}

/// Returns how many due times a message calls missed.
fn count_in(sent: &Notification) -> usize {
    let earlier = sent.summary.split_once(", nor at ").and_then(|(_, rest)| {
        let (count, _) = rest.split_once(' ')?;
        count.parse().ok()
    });
    stated_count(&sent.summary).unwrap_or(0) + earlier.unwrap_or(0)
}

/// A message names only the last gap and counts the earlier ones. So the messages from each loss on have to
/// count at least the losses from then on.
fn check_losses_are_reported(truth: &Truth<'_>, violations: &mut Violations) {
    // A gap is known once a dead host's lease has expired and the job has succeeded again.
    let time_to_report = truth.job.effective_ttl() + 2 * truth.job.period + 5 * MINUTE;
    let mut losses = Vec::from_iter(truth.dues.iter().filter_map(|due| {
        let at = lost_at(truth, due)?;
        // docs/reference/resolve.md#effect: a resolution settles the due times before it.
        let is_resolved = truth.commands("resolve").any(|it| it.at >= due.at);
        let has_had_time = at + time_to_report < truth.scenario.end;
        let counts = has_had_time && !is_resolved && truth.is_expected(due, truth.scenario.end);
        counts.then_some(at)
    }));
    losses.sort_unstable();

    // docs/reference/alert.md#what-is-left-out: only the first two gaps are reported at once, and none while
    // the job fails on and off.
    let is_report = |it: &&&Notification| it.event == "missed" || it.is_trouble();
    let may_await_summary = truth.notifications.iter().filter(is_report).count() >= 2;

    for (place, &at) in losses.iter().enumerate() {
        let later = truth.notifications.iter().filter(|it| it.at >= at);
        let reported: usize = later.map(|it| count_in(it)).sum();
        // Due times become a gap only after the next success. Until then, the incident stands for them.
        let is_still_broken = truth.open_incident(truth.scenario.end).is_some()
            && !truth.successes().any(|run| run.life.start > at);
        if reported >= losses.len() - place || is_still_broken {
            continue;
        }

        let kind = if may_await_summary && truth.scenario.end < truth.scenario.last_event() + DAY {
            AWAITS_SUMMARY
        } else {
            (1, "a due time is lost in silence under --shared")
        };
        return violations.add(kind, at, &truth.job.key);
    }
}

fn check_no_loss_is_made_up(truth: &Truth<'_>, violations: &mut Violations) {
    // docs/reference/alert.md#recipients: a message may be repeated if the record of its delivery fails.
    if !truth.log.lost_replies.is_empty() {
        return;
    }

    let mut reported = 0;
    for sent in truth.notifications.iter().filter(|it| it.event == "missed") {
        reported += count_in(sent);
        let may_be_lost = |due: &&&DueTime| {
            let is_settled = |run: &Run| {
                // docs/reference/run-schedules.md#runs-that-may-overlap: even a success is MISSED if the store was down
                // until the next due time.
                let is_too_late = truth.log.is_cut_off(run.host, &(due.next..due.next));
                (is_known_success(run) || run.life.end > sent.at) && !is_too_late
            };
            // A rerun may come after the report.
            due.at < sent.at && !begun_runs(truth, due.at).next().is_some_and(is_settled)
        };
        if reported > truth.dues.iter().filter(may_be_lost).count() {
            let kind = "more due times are called missed than were lost";
            violations.add((5, kind), sent.at, &sent.summary);
        }
    }
}

/// A long run is no trouble, as long as it keeps to its `--timeout`.
fn check_silence(truth: &Truth<'_>, violations: &mut Violations) {
    let mut events = truth.scenario.events.iter();
    let first_mishap = events.find(|(_, event)| {
        !matches!(
            event,
            Event::NextRunTakes { .. } | Event::Rerun { .. } | Event::FollowStatus { .. }
        )
    });
    let healthy_until = first_mishap.map_or(truth.scenario.end, |(at, _)| *at);

    let mails = truth.mails.iter().map(|(mail, _)| (mail.at, &mail.text));
    let alerts = truth.notifications.iter().map(|it| (it.at, &it.summary));
    if let Some((at, text)) = mails.chain(alerts).find(|(at, _)| *at < healthy_until) {
        violations.add((6, "a long run causes a message under --shared"), at, text);
    }
}
