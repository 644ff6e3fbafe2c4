//! Rule 8: a job with `--after` starts only after its leaders' success and on their host, and then it does.

use std::ops::Range;

use super::truth::{Truth, is_known_success};
use super::violations::Violations;
use crate::simulation::fleet::log::{Run, SimulatedRunState, Start, Starter, overlap};
use crate::simulation::fleet::scenario::host_name;
use crate::simulation::fleet::scheduler::MINUTE;

/// docs/reference/run-schedules.md#jobs-that-follow-others: a waiting host looks about twice a minute.
const TIME_TO_NOTICE: i64 = 2 * MINUTE;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    let leaders = leaders(truth);
    for run in &truth.runs {
        for leader in &leaders {
            if let Some(kind) = obstacle(leader, run.host, run.due, run.life.start) {
                let detail = format!("{} after {}", truth.job.key, leader.job.key);
                violations.add((8, kind), run.life.start, detail);
            }
        }
    }

    for start in &truth.starts {
        if has_missed_its_turn(truth, start) {
            let kind = "a follower does not start although its leaders have succeeded";
            let detail = format!("{} on {}", truth.job.key, host_name(start.host));
            violations.add((8, kind), start.life.end, detail);
        }
    }
}

fn leaders<'a>(truth: &Truth<'a>) -> Vec<Truth<'a>> {
    (0..truth.scenario.jobs.len())
        .map(|job| Truth::of(truth.scenario, truth.log, job))
        .filter(|other| truth.job.after.contains(&&*other.job.key))
        .collect()
}

/// Returns what would be wrong if a follower began its run for `due` on this host `now`.
fn obstacle(leader: &Truth<'_>, host: usize, due: i64, now: i64) -> Option<&'static str> {
    const OUTDATED: &str = "a follower starts after an outdated leader";
    let needed = leader.dues.iter().rfind(|it| it.at <= due);
    let Some(last) = last_run(leader, now) else {
        return needed.map(|_| OUTDATED);
    };

    if leader
        .runs
        .iter()
        .any(|run| run.life.start < now && now < run.life.end)
    {
        Some("a follower starts while its leader is running")
    } else if last.end != SimulatedRunState::Succeeded {
        Some("a follower starts after a failed leader")
    } else if needed.is_some_and(|it| last.due < it.at && !leader.covers(last, it)) {
        Some(OUTDATED)
    } else if last.host != host {
        Some("a follower starts on another host than its leader")
    } else {
        None
    }
}

fn last_run<'a>(leader: &Truth<'a>, now: i64) -> Option<&'a Run> {
    leader.runs.iter().copied().rfind(|it| it.life.start < now)
}

/// Returns whether a due time has had no run, although nothing was in this start's way at the end of its wait.
fn has_missed_its_turn(truth: &Truth<'_>, start: &Start) -> bool {
    let has_given_up = start.by == Starter::Cron && start.status.is_some();
    if !has_given_up || truth.runs_for(start.due).next().is_some() {
        return false;
    }

    let end_of_wait = end_of_wait(truth, start.due);
    let chance = end_of_wait - TIME_TO_NOTICE..end_of_wait;
    let wait = start.due..end_of_wait;
    let mut downtimes = truth.log.downtimes.iter();
    let is_hindered = start.life.start > chance.start
        || downtimes.any(|it| it.host == start.host && overlap(&it.life, &wait))
        || truth.log.is_cut_off(start.host, &chance)
        || truth.blocks.iter().any(|it| overlap(&it.life, &chance))
        || truth.runs.iter().any(|it| overlap(&it.life, &wait))
        || truth.is_dealt_with_in(wait);

    !is_hindered && are_leaders_ready(truth, start.host, start.due, &chance)
}

/// Returns whether the store has known throughout a span that the job's leaders, if any, let it start on a host.
pub(super) fn are_leaders_ready(
    truth: &Truth<'_>,
    host: usize,
    due: i64,
    span: &Range<i64>,
) -> bool {
    leaders(truth).iter().all(|leader| {
        let Some(last) = last_run(leader, span.end) else {
            return false;
        };
        let mut resolutions = leader.commands("resolve");
        is_known_success(last)
            && last.reported_at < span.start
            && !resolutions.any(|it| (last.life.end..span.end).contains(&it.at))
            && obstacle(leader, host, due, span.end).is_none()
    })
}

/// docs/reference/run-schedules.md#jobs-that-follow-others: while the hosts wait, the job is not overdue if one before
/// it is running, is paused, or has succeeded within the last minute.
pub(super) fn may_await_leader(truth: &Truth<'_>, due: i64, now: i64) -> bool {
    now <= end_of_wait(truth, due) && leaders(truth).iter().any(|it| is_on_its_way(it, now))
}

fn is_on_its_way(leader: &Truth<'_>, now: i64) -> bool {
    // A host that has died looks alive until its lease has expired.
    let may_look_alive = |run: &&Run| {
        !run.is_recorded && overlap(&run.life, &(now - leader.job.effective_ttl()..now))
    };
    let mut successes = leader.successes();
    leader.run_at(now).is_some()
        || leader.runs.iter().any(may_look_alive)
        || leader.has_maintenance_in(now..now)
        || successes.any(|run| (now - MINUTE..=now).contains(&run.reported_at))
        || leaders(leader).iter().any(|it| is_on_its_way(it, now))
}

fn end_of_wait(truth: &Truth<'_>, due: i64) -> i64 {
    due + truth.job.wait.unwrap_or(truth.job.period / 2)
}
