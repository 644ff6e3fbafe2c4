//! Rule 2: no due time is started more often than its entry allows.

use super::truth::{Truth, is_known_success};
use super::violations::Violations;
use crate::simulation::fleet::log::{Run, SimulatedRunState, Starter};
use crate::simulation::fleet::scheduler::SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for (place, run) in truth.runs.iter().enumerate() {
        // docs/schedules.md#run-a-job-by-hand: `--trigger manual` overrides the limits. Rule 5 judges the
        // advice that has it.
        if matches!(run.by, Starter::Cron | Starter::Terminal)
            && let Some(kind) = fault(truth, run, &truth.runs[..place])
        {
            violations.add((2, kind), run.life.start, &truth.job.key);
        }
    }
}

fn fault(truth: &Truth<'_>, run: &Run, before: &[&Run]) -> Option<&'static str> {
    let (job, now) = (truth.job, run.life.start);
    // docs/operating.md#after-a-restore: a run that the store has forgotten may be repeated, even under
    // --at-most-once.
    // docs/jobs.md#a-job-that-must-not-run-twice: a command that could not be executed is always tried again.
    let counts = |it: &&&Run| {
        it.due == run.due
            && it.by != Starter::OtherCommand
            && it.end != SimulatedRunState::NotExecuted
            && !truth.is_forgotten(it.life.start, now)
            && !truth.is_forgotten(it.life.end, now)
    };
    let earlier = Vec::from_iter(before.iter().filter(counts));
    if job.at_most_once && !earlier.is_empty() {
        return Some("a second start under --at-most-once");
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
    // docs/reference/run.md#interrupted-runs: a job runs again if the store was down for too long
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
    // docs/schedules.md#run-a-job-by-hand: a run in a terminal ignores --tries.
    let tries = usize::from(job.effective_tries().filter(|_| run.by == Starter::Cron)?);
    let by_cron = || earlier.iter().filter(|it| it.by == Starter::Cron);
    let failures = by_cron()
        .filter(|it| it.end == SimulatedRunState::Failed && it.is_recorded)
        .count();
    // docs/reference/run.md#interrupted-runs: only the first interruption of a due time costs no try.
    (failures >= tries || by_cron().count() > tries).then_some("more runs than --tries allows")
}
