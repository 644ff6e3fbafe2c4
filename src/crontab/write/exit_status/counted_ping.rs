//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::dry_run::{Rounds, commands_that_run, failure_fails_script};
use super::exit::is_exit;
use super::main_program::{
    and_ors_at_any_depth, innermost_pipelines, is_before_pipe, pipelines_with_work,
};
use super::names::{first_program, main_program};
use super::trap::Trap;
use super::unclear::may_do_work;
use super::work::{does_work, is_likely_job, is_own_program};
use crate::crontab::judge::roles::{Role, is_test};
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::{AndOr, Command, CommandKind, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const JOBS_MAX: usize = 4;
const PINGS_MAX: usize = 8;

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
    /// Whether its failure may rightly count, as that of a request for `…/cron.php` may.
    may_do_work: bool,
}

impl Ping<'_, '_> {
    fn start(&self) -> usize {
        span_of(self.request.tokens).start
    }
}

/// Returns a ping that fails a finished job, as in `if JOB; then curl URL; else exit 1; fi`,
/// `JOB || exit; curl URL` and `set -e; trap 'curl URL/$?' EXIT; JOB`.
pub(super) fn counted_ping(script: &[AndOr<'_>], has_pipefail: bool) -> Option<CountedPing> {
    let mut pipelines = innermost_pipelines(script);
    let steps = pipelines.iter().flat_map(|it| all_steps(it.tokens));
    let traps = Vec::from_iter(steps.filter_map(|step| Trap::set_by(&step)));
    // Only the dry run knows whether `set -e` is still on when a trap runs.
    let handlers = Vec::from_iter(traps.iter().map(|trap| trap.commands(true)));
    pipelines.extend(handlers.iter().flat_map(|it| innermost_pipelines(it)));

    let lists = handlers.iter().map(Vec::as_slice).chain([script]);
    let and_ors = Vec::from_iter(lists.flat_map(and_ors_at_any_depth));
    // With `curl URL || …`, the user has said what a failure of the request means.
    let may_count = |ping: &Ping<'_, '_>| {
        ping.may_do_work || (and_ors.iter()).any(|it| handles_ping_alone(it, ping, &pipelines))
    };
    let mut pings = pings_among(&pipelines);
    pings.retain(|it| has_pipefail || !is_before_pipe(it.request, &pipelines));
    let last = pings.iter().rfind(|it| !may_count(it))?;
    let job = job_among(&pipelines[..last.at], script)?;

    let mut after_success = commands_that_run(script, pipelines[job].tokens, None);
    for ping in pings.iter().filter(|it| it.at > job).take(PINGS_MAX) {
        let follows_success = (after_success.iter()).any(|(start, _)| *start == ping.start());
        if !follows_success {
            continue;
        }
        let tokens = pipelines[ping.at].tokens;
        if !failure_fails_script(script, tokens) {
            // The second try in `curl URL || { sleep 5; curl URL; }` follows a success too, and may fail as well.
            after_success.extend(commands_that_run(script, tokens, Some(Rounds::All)));
        } else if !may_count(ping) {
            return Some(CountedPing {
                job: main_program(&pipelines[job].commands[0]),
                ping: first_program(ping.request.tokens),
            });
        }
    }
    None
}

/// Returns whether a `||` follows a ping in this command, and is there for nothing but requests. In
/// `JOB && curl URL || exit 1` and `[ $? = 0 ] && curl URL || exit 1`, it is there for the job.
fn handles_ping_alone(command: &AndOr<'_>, ping: &Ping<'_, '_>, all: &[&Pipeline<'_>]) -> bool {
    let next = (command.pipelines.iter()).find(|it| span_of(it.tokens).start > ping.start());
    let Some(handler) = next.filter(|it| it.runs_on_failure) else {
        return false;
    };
    let before = span_of(command.tokens).start..span_of(handler.tokens).start;
    let mut tried = (all.iter()).filter(|it| before.contains(&span_of(it.tokens).start));
    let may_fail_too = |step: &ShellStep| does_work(step) || is_test(step) || is_exit(step);
    before.contains(&ping.start())
        && tried.all(|it| {
            request_of_ping(it).is_some()
                || !(is_likely_job(it) || all_steps(it.tokens).iter().any(may_fail_too))
        })
}

/// Returns a ping whose failure only a pipe hides. Even one before the job matters, as in `curl URL | ts && JOB`.
pub(super) fn ping_that_pipefail_would_count(script: &[AndOr<'_>]) -> Option<String> {
    let pipelines = innermost_pipelines(script);
    let mut pings = pings_among(&pipelines);
    pings.retain(|it| !it.may_do_work);
    let has_ping =
        |work: &&Pipeline<'_>| (pings.iter()).any(|it| span_of(work.tokens).contains(&it.start()));
    // Without other work, the request is the job.
    if pipelines_with_work(script).iter().all(has_ping) {
        return None;
    }
    pings.retain(|it| is_before_pipe(it.request, &pipelines));
    let mut first_ones = pings.iter().take(PINGS_MAX);
    let ping = first_ones.find(|it| failure_fails_script(script, pipelines[it.at].tokens))?;
    Some(first_program(ping.request.tokens))
}

fn pings_among<'a, 't>(pipelines: &[&'a Pipeline<'t>]) -> Vec<Ping<'a, 't>> {
    let pings = pipelines.iter().enumerate().filter_map(|(at, pipeline)| {
        Some(Ping {
            at,
            request: request_of_ping(pipeline)?,
            may_do_work: may_do_work(std::slice::from_ref(*pipeline)),
        })
    });
    Vec::from_iter(pings)
}

/// Returns the request of a pipeline that has no other work, as in `echo done | curl -d @- URL | ts`.
fn request_of_ping<'a, 't>(pipeline: &'a Pipeline<'t>) -> Option<&'a Command<'t>> {
    let at = (pipeline.commands.iter()).position(|it| it.role() > Role::Incidental)?;
    let request = &pipeline.commands[at];
    let posts_message = |step: &ShellStep| {
        at > 0 && step.is_one_of("curl") && step.arguments().any(|it| it.ends_with("@-"))
    };
    let is_ping = matches!(request.kind, CommandKind::Simple)
        && (request.role() == Role::Ping || all_steps(request.tokens).iter().any(posts_message))
        && (Role::Ping..Role::Job).contains(&pipeline.role());
    is_ping.then_some(request)
}

/// Returns the position of the job among some pipelines of a script.
fn job_among(pipelines: &[&Pipeline<'_>], script: &[AndOr<'_>]) -> Option<usize> {
    let position_of = |job: &&Pipeline<'_>| {
        (pipelines.iter()).position(|it| span_of(it.tokens) == span_of(job.tokens))
    };
    let all = innermost_pipelines(script).into_iter();
    let (likely, mut others): (Vec<_>, Vec<_>) = all.partition(|it| is_likely_job(it));
    others.retain(|it| all_steps(it.tokens).iter().any(does_work));
    // In `docker start db && curl URL/health && JOB`, the first program only prepares for the job.
    let jobs = [likely, others].into_iter().find_map(|mut programs| {
        programs.truncate(JOBS_MAX);
        // If the script succeeds without a program, that may be a check, and the request the job.
        programs.retain(|it| failure_fails_script(script, it.tokens));
        Some(programs).filter(|it| !it.is_empty())
    })?;
    let jobs = Vec::from_iter(jobs.iter().filter_map(position_of));
    let own = jobs.iter().find(|at| is_own_program(pipelines[**at]));
    own.or(jobs.last()).copied()
}
