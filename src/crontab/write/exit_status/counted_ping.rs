//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::cause::Cause;
use super::dry_run::{Effect, effect_of_failure, is_sent_in_good_run};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::names::{first_program, main_program};
use super::trap::Trap;
use super::unclear::logs_ping;
use super::work::is_own_program;
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PROGRAMS_MAX: usize = 4;

/// Returns the cause if a ping fails a finished job, as in `if JOB; then curl URL; else exit 1; fi`,
/// `JOB || exit; curl URL` and `set -e; trap 'curl URL/$?' EXIT; JOB`.
pub(super) fn counted_ping(script: &[AndOr<'_>], has_pipefail: bool) -> Option<Cause> {
    let mut pipelines = innermost_pipelines(script);
    let steps = pipelines.iter().flat_map(|it| steps(it.tokens));
    let traps = Vec::from_iter(steps.filter_map(|step| Trap::set_by(&step)));
    // Only the dry run knows whether `set -e` is still on when a trap runs.
    let handlers = Vec::from_iter(traps.iter().map(|trap| trap.commands(true)));
    pipelines.extend(handlers.iter().flat_map(|it| innermost_pipelines(it)));

    // With `curl URL || …`, the user has said what a failure of the request means.
    let is_handled = |at: usize| pipelines.get(at + 1).is_some_and(|it| it.runs_on_failure);
    let is_ping = |it: &Pipeline<'_>| (it.is_ping() || has_pipefail) && logs_ping(it);
    let pings = (0..pipelines.len()).filter(|at| is_ping(pipelines[*at]) && !is_handled(*at));
    let pings = Vec::from_iter(pings);
    let job = job_among(&pipelines[..*pings.last()?], script)?;

    // A request that skips other work may be a check. But `set -e` stops at any command, so it shows no such intent.
    let fails_job = |&at: &usize| match effect_of_failure(script, pipelines[at].tokens) {
        Effect::FailsAtEnd => true,
        Effect::FailsAtOnce => pipelines[at].is_under_errexit,
        Effect::Hidden | Effect::MayBeMeant => false,
    };
    // In `curl URL || curl OTHER`, the second request stands in for the first.
    let follows_success = |&at: &usize| {
        let is_second_try = pipelines[at].runs_on_failure && pipelines[at - 1].is_ping();
        let first_try = pipelines[at - usize::from(is_second_try)];
        // Of a pipe, the dry run plays only the last command.
        (first_try.commands.last())
            .is_some_and(|it| is_sent_in_good_run(script, pipelines[job].tokens, it.tokens))
    };
    let later = pings.into_iter().filter(|at| *at > job);
    let ping = (later.take(PROGRAMS_MAX))
        .filter(follows_success)
        .find(fails_job)?;
    Some(Cause::Ping {
        job: main_program(&pipelines[job].commands[0]),
        by: first_program(pipelines[ping].tokens),
    })
}

/// Returns the position of the job among some pipelines of a script.
fn job_among(pipelines: &[&Pipeline<'_>], script: &[AndOr<'_>]) -> Option<usize> {
    let position_of = |job: &&Pipeline<'_>| {
        (pipelines.iter()).position(|it| span_of(it.tokens) == span_of(job.tokens))
    };
    let work = pipelines_with_work(script);
    let mut jobs = Vec::from_iter(work.iter().take(PROGRAMS_MAX).filter_map(position_of));
    // If the script succeeds without a program, that may be a check, and the request the job.
    jobs.retain(|at| effect_of_failure(script, pipelines[*at].tokens) >= Effect::FailsAtOnce);
    let own = jobs.iter().find(|at| is_own_program(pipelines[**at]));
    own.or(jobs.last()).copied()
}
