//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::dry_run::{failure_fails_script, is_sent_in_good_run};
use super::main_program::{innermost_pipelines, is_before_pipe, pipelines_with_work};
use super::names::{first_program, main_program};
use super::trap::Trap;
use super::unclear::may_do_work;
use super::work::is_own_program;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::steps::{ShellStep, steps};
use crate::crontab::read::syntax::{AndOr, Command, CommandKind, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PROGRAMS_MAX: usize = 4;

/// The names of the two programs.
pub(super) struct CountedPing {
    pub job: String,
    pub ping: String,
}

/// A request that may be only a ping.
struct Ping<'a, 't> {
    /// The position of its pipeline among all.
    at: usize,
    request: &'a Command<'t>,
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
    let mut pings = pings_among(&pipelines);
    pings.retain(|it| {
        (has_pipefail || !is_before_pipe(it.request, &pipelines)) && !is_handled(it.at)
    });
    let job = job_among(&pipelines[..pings.last()?.at], script)?;

    // In `curl URL || curl OTHER`, the second request stands in for the first.
    let follows_success = |&&Ping { at, .. }: &&Ping<'_, '_>| {
        let is_second_try = pipelines[at].runs_on_failure && pipelines[at - 1].is_ping();
        let first_try = pipelines[at - usize::from(is_second_try)];
        is_sent_in_good_run(script, pipelines[job].tokens, first_try.commands[0].tokens)
    };
    let later = pings.iter().filter(|it| it.at > job);
    let ping = (later.take(PROGRAMS_MAX))
        .filter(follows_success)
        .find(|it| failure_fails_script(script, pipelines[it.at].tokens))?;
    Some(CountedPing {
        job: main_program(&pipelines[job].commands[0]),
        ping: first_program(ping.request.tokens),
    })
}

/// Returns a ping whose failure only a pipe hides. Even one before the job matters, as in `curl URL | ts && JOB`.
pub(super) fn ping_that_pipefail_would_count(script: &[AndOr<'_>]) -> Option<String> {
    let pipelines = innermost_pipelines(script);
    let mut pings = pings_among(&pipelines);
    let has_ping = |work: &&Pipeline<'_>| {
        (pings.iter()).any(|it| span_of(work.tokens).contains(&span_of(it.request.tokens).start))
    };
    // Without other work, the request is the job.
    if pipelines_with_work(script).iter().all(has_ping) {
        return None;
    }
    pings.retain(|it| is_before_pipe(it.request, &pipelines));
    let mut first_ones = pings.iter().take(PROGRAMS_MAX);
    let ping = first_ones.find(|it| failure_fails_script(script, pipelines[it.at].tokens))?;
    Some(first_program(ping.request.tokens))
}

fn pings_among<'a, 't>(pipelines: &[&'a Pipeline<'t>]) -> Vec<Ping<'a, 't>> {
    let pings = pipelines.iter().enumerate().filter_map(|(at, pipeline)| {
        let request = request_of_ping(pipeline)?;
        Some(Ping { at, request })
    });
    Vec::from_iter(pings)
}

/// Returns the request of a pipeline that does no work of its own, as in `echo done | curl -d @- URL | ts`.
fn request_of_ping<'a, 't>(pipeline: &'a Pipeline<'t>) -> Option<&'a Command<'t>> {
    let at = (pipeline.commands.iter()).position(|it| it.role() > Role::Incidental)?;
    let request = &pipeline.commands[at];
    let posts_message = |step: &ShellStep| {
        at > 0 && step.is_one_of("curl") && step.arguments().any(|it| it.ends_with("@-"))
    };
    let is_ping = matches!(request.kind, CommandKind::Simple)
        && (request.role() == Role::Ping || steps(request.tokens).iter().any(posts_message))
        && (Role::Ping..Role::Job).contains(&pipeline.role())
        && !may_do_work(std::slice::from_ref(pipeline));
    is_ping.then_some(request)
}

/// Returns the position of the job among some pipelines of a script.
fn job_among(pipelines: &[&Pipeline<'_>], script: &[AndOr<'_>]) -> Option<usize> {
    let position_of = |job: &&Pipeline<'_>| {
        (pipelines.iter()).position(|it| span_of(it.tokens) == span_of(job.tokens))
    };
    let is_likely_job = |it: &&Pipeline<'_>| it.role() == Role::Job || is_own_program(it);
    let work = pipelines_with_work(script).into_iter();
    let (likely, others): (Vec<_>, Vec<_>) = work.partition(is_likely_job);
    // In `docker start db && curl URL/health && JOB`, the first program only prepares for the job.
    let jobs = [likely, others].into_iter().find_map(|mut programs| {
        programs.truncate(PROGRAMS_MAX);
        // If the script succeeds without a program, that may be a check, and the request the job.
        programs.retain(|it| failure_fails_script(script, it.tokens));
        Some(programs).filter(|it| !it.is_empty())
    })?;
    let jobs = Vec::from_iter(jobs.iter().filter_map(position_of));
    let own = jobs.iter().find(|at| is_own_program(pipelines[**at]));
    own.or(jobs.last()).copied()
}
