//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::dry_run::{Effect, effect_of_failure};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::unclear::may_do_work;
use super::work::is_own_program;
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PROGRAMS_MAX: usize = 4;

/// Returns the job and the ping, as in `if JOB; then curl URL; else exit 1; fi` and `JOB || exit; curl URL`.
pub(super) fn job_with_counted_ping<'a, 't>(
    script: &'a [AndOr<'t>],
) -> Option<(&'a Pipeline<'t>, &'a Pipeline<'t>)> {
    let pipelines = innermost_pipelines(script);
    // With `curl URL || …`, the user has said what a failure of the request means.
    let is_handled = |at: usize| pipelines.get(at + 1).is_some_and(|it| it.runs_on_failure);
    let is_ping = |it: &Pipeline<'_>| it.is_ping() && !may_do_work(std::slice::from_ref(it));
    let pings = (0..pipelines.len()).filter(|at| is_ping(pipelines[*at]) && !is_handled(*at));
    let pings = Vec::from_iter(pings.map(|at| pipelines[at]));
    let last_ping = pings.last()?;

    let effect = |program: &Pipeline<'_>| effect_of_failure(script, program.tokens);
    let mut jobs = pipelines_with_work(script);
    jobs.retain(|it| start(it) < start(last_ping));
    jobs.truncate(PROGRAMS_MAX);
    // If the script succeeds without a program, that may be a check, and the request the job.
    jobs.retain(|it| effect(it) >= Effect::FailsAtOnce);
    let job = *jobs.iter().find(|it| is_own_program(it)).or(jobs.last())?;
    let later = pings.into_iter().filter(|it| start(it) > start(job));
    // A request that skips other work may be a check. But `set -e` stops at any command, so it shows no such intent.
    let fails_job = |ping: &&Pipeline<'_>| match effect(ping) {
        Effect::FailsAtEnd => true,
        Effect::FailsAtOnce => ping.is_under_errexit,
        Effect::Hidden | Effect::MayBeMeant => false,
    };
    let ping = later.take(PROGRAMS_MAX).find(fails_job)?;
    Some((job, ping))
}

fn start(pipeline: &Pipeline<'_>) -> usize {
    span_of(pipeline.tokens).start
}
