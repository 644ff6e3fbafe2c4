//! Rule 2: no due time is started more often than its entry allows.

use super::truth::{Truth, is_known_success};
use super::violations::Violations;
use crate::simulation::fleet::log::{Run, SimulatedRunState, Starter};
use crate::simulation::fleet::scheduler::SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for (place, run) in truth.runs.iter().enumerate() {
        // Rule 5 judges the advice, and `reruns.rs` a rerun.
        if run.by.obeys_limits()
            && let Some(kind) = fault(truth, run, &truth.runs[..place])
        {
            violations.add((2, kind), run.life.start, &truth.job.key);
        }
    }
}

/// Returns whether `--at-most-once` certainly applies to a run: from its own line, or because a
/// declaration or cron has stored it with the job.
pub(super) fn has_at_most_once(truth: &Truth<'_>, run: &Run) -> bool {
    let (job, now) = (truth.job, run.life.start);
    // A person pastes the line of the first host.
    let has_option = |by: Starter, host| {
        let line_of = if by.has_terminal() { 0 } else { host };
        job.at_most_once && line_of >= job.hosts_without_option
    };
    if has_option(run.by, run.host) {
        return true;
    }
    if !job.at_most_once || truth.removed_at() < now {
        return false;
    }

    let is_kept = |at: i64| at < now && !truth.is_forgotten(at, now);
    let is_declared = truth.log.commands.iter().any(|command| {
        command.name == "crontab" && command.status == Some(0) && is_kept(command.at)
    });
    let is_started = truth.starts.iter().any(|start| {
        // An outage may have kept any other start from the store.
        let has_checked_in = start.has_run || start.status == Some(0);
        start.by == Starter::Cron
            && has_option(start.by, start.host)
            && has_checked_in
            && is_kept(start.life.start)
            && is_kept(start.life.end)
    });
    is_declared || is_started
}

/// docs/reference/run-schedules.md#jobs-that-must-not-start-twice: once new times are declared, they share a run with
/// those of a stale host, if the two are within half a period.
fn should_be_shared(truth: &Truth<'_>, first: &Run, second: &Run) -> bool {
    let Some(stale) = truth.scenario.stale_span() else {
        return false;
    };
    let is_stale = |run: &Run| truth.scenario.is_stale(run.host, run.due);
    has_at_most_once(truth, second)
        && is_stale(first) != is_stale(second)
        && first.host != second.host
        && stale.contains(&first.due)
        && (second.due - first.due).abs() < truth.job.period / 2
}

fn fault(truth: &Truth<'_>, run: &Run, before: &[&Run]) -> Option<&'static str> {
    let (job, now) = (truth.job, run.life.start);
    // docs/operating.md#after-a-restore: a run that the store has forgotten may be repeated, even under
    // --at-most-once.
    // docs/jobs.md#when-a-job-fails-or-is-interrupted: a command that could not be executed is always tried again.
    let counts = |it: &&&Run| {
        it.due == run.due
            && it.by != Starter::OtherCommand
            && it.end != SimulatedRunState::NotExecuted
            && !truth.is_forgotten(it.life.start, now)
            && !truth.is_forgotten(it.life.end, now)
    };
    let earlier = Vec::from_iter(before.iter().filter(counts));
    // docs/at-most-once.md#the-entry: once a job has the option, no entry and no pasted line starts it again.
    if !earlier.is_empty() && has_at_most_once(truth, run) {
        return Some("a second start under --at-most-once");
    }
    if before.iter().any(|it| should_be_shared(truth, it, run)) {
        return Some("a start at both the old and the new time under --at-most-once");
    }
    // docs/troubleshooting.md#the-clock-on-host-is-ahead-of-the-stores-clock-or-behind-it: a wrong clock may
    // cost one extra run.
    if truth.clock_error(now) > 0 && truth.removed_at() >= now {
        let successes = earlier
            .iter()
            .filter(|it| is_known_success(it) && it.by == Starter::Cron);
        return (successes.count() > 1).then_some("a wrong clock causes several extra runs");
    }
    // docs/reference/retire.md#dblock-retire: the next run of a retired job starts afresh.
    // docs/schedules.md#which-day-a-run-is-for: with an interval, a run is due when it is started.
    let is_own_due_time =
        job.is_interval && (run.by == Starter::Terminal || truth.is_held_up_by_script(run));
    if truth.removed_at() < now || is_own_due_time {
        return None;
    }
    // docs/reference/run-schedules.md#interrupted-runs: a job runs again if the store was down for too long
    // to record its success.
    if earlier.iter().any(|it| is_known_success(it)) {
        return Some("a run after a success");
    }
    if job
        .wait
        .is_some_and(|wait| now > run.due + wait + 2 * SECOND)
        && !job.is_interval
    {
        return Some("a run begins later than --wait allows");
    }
    let due = truth.dues.iter().find(|due| due.at == run.due)?;
    // A resolution does nothing to a due time that has had its success.
    let has_effect = |at: i64| {
        let has_succeeded = |it: &&Run| it.end == SimulatedRunState::Succeeded && it.life.end <= at;
        !earlier.iter().copied().any(has_succeeded)
    };
    if truth
        .certainly_resolved_at(due)
        .is_some_and(|at| at < now && !truth.is_forgotten(at, now) && has_effect(at))
    {
        return Some("a run after its due time was resolved");
    }
    let tries = usize::from(job.effective_tries()?);
    let limited = || earlier.iter().filter(|it| it.by.obeys_limits());
    let failures = limited()
        .filter(|it| it.end == SimulatedRunState::Failed && it.is_recorded)
        .count();
    // docs/reference/run-schedules.md#interrupted-runs: only the first interruption of a due time costs no try.
    (failures >= tries || limited().count() > tries).then_some("more runs than --tries allows")
}
