//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::dry_run::{Effect, effect_of_failure, is_sent_in_good_run};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::names::{first_program, main_program};
use super::trap::Trap;
use super::unclear::may_do_work;
use super::work::is_own_program;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PROGRAMS_MAX: usize = 4;

/// The names of the two programs.
pub(super) struct CountedPing {
    pub job: String,
    pub ping: String,
}

/// Returns a ping that fails a finished job, as in `if JOB; then curl URL; else exit 1; fi`,
/// `JOB || exit; curl URL` and `set -e; trap 'curl URL/$?' EXIT; JOB`.
pub(super) fn counted_ping(script: &[AndOr<'_>], has_pipefail: bool) -> Option<CountedPing> {
    let mut pipelines = innermost_pipelines(script);
    let steps = pipelines.iter().flat_map(|it| steps(it.tokens));
    let traps = Vec::from_iter(steps.filter_map(|step| Trap::set_by(&step)));
    // Only the dry run knows whether `set -e` is still on when a trap runs.
    let handlers = Vec::from_iter(traps.iter().map(|trap| trap.commands(true)));
    pipelines.extend(handlers.iter().flat_map(|it| innermost_pipelines(it)));

    // With `curl URL || …`, the user has said what a failure of the request means.
    let is_handled = |at: usize| pipelines.get(at + 1).is_some_and(|it| it.runs_on_failure);
    let is_ping = |it: &Pipeline<'_>| may_be_ping(it) && (has_pipefail || it.commands.len() == 1);
    let pings = (0..pipelines.len()).filter(|at| is_ping(pipelines[*at]) && !is_handled(*at));
    let pings = Vec::from_iter(pings);
    let job = job_among(&pipelines[..*pings.last()?], script)?;

    // In `curl URL || curl OTHER`, the second request stands in for the first.
    let follows_success = |&at: &usize| {
        let is_second_try = pipelines[at].runs_on_failure && pipelines[at - 1].is_ping();
        let first_try = pipelines[at - usize::from(is_second_try)];
        is_sent_in_good_run(script, pipelines[job].tokens, first_try.tokens)
    };
    let later = pings.into_iter().filter(|at| *at > job);
    let ping = (later.take(PROGRAMS_MAX))
        .filter(follows_success)
        .find(|at| counts(pipelines[*at], script))?;
    Some(CountedPing {
        job: main_program(&pipelines[job].commands[0]),
        ping: first_program(pipelines[ping].tokens),
    })
}

/// Returns a ping whose failure only a pipe hides. Even one before the job matters, as in `curl URL | ts && JOB`.
pub(super) fn ping_that_pipefail_would_count(script: &[AndOr<'_>]) -> Option<String> {
    // Without other work, the request is the job.
    let work = pipelines_with_work(script);
    let has_job = work.iter().any(|it| !may_be_ping(it));
    let mut pings = innermost_pipelines(script);
    pings.retain(|it| has_job && it.commands.len() > 1 && may_be_ping(it));
    let ping = pings
        .iter()
        .take(PROGRAMS_MAX)
        .find(|it| counts(it, script))?;
    Some(first_program(ping.tokens))
}

/// Returns whether a pipeline is a request that does no work of its own, with whatever logs its output.
fn may_be_ping(pipeline: &Pipeline<'_>) -> bool {
    let request = &pipeline.commands[0];
    matches!(request.kind, CommandKind::Simple)
        && request.role() == Role::Ping
        && (Role::Ping..Role::Job).contains(&pipeline.role())
        && !may_do_work(std::slice::from_ref(pipeline))
}

fn counts(program: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    effect_of_failure(script, program.tokens) >= Effect::FailsAtOnce
}

/// Returns the position of the job among some pipelines of a script.
fn job_among(pipelines: &[&Pipeline<'_>], script: &[AndOr<'_>]) -> Option<usize> {
    let position_of = |job: &&Pipeline<'_>| {
        (pipelines.iter()).position(|it| span_of(it.tokens) == span_of(job.tokens))
    };
    let work = pipelines_with_work(script);
    let mut jobs = Vec::from_iter(work.iter().take(PROGRAMS_MAX).filter_map(position_of));
    // If the script succeeds without a program, that may be a check, and the request the job.
    jobs.retain(|at| counts(pipelines[*at], script));
    let own = jobs.iter().find(|at| is_own_program(pipelines[**at]));
    own.or(jobs.last()).copied()
}
