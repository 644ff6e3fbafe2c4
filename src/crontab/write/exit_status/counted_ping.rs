//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::cause::Cause;
use super::dry_run::{Effect, effect_of_failure, is_sent_in_good_run};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::names::{first_program, main_program};
use super::unclear::may_do_work;
use super::work::is_own_program;
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellCall, is_among};
use crate::crontab::read::syntax::{self, AndOr, Pipeline, span_of};

/// Each job and each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PROGRAMS_MAX: usize = 4;

/// Returns the cause if a ping fails a finished job, either in the script or in its trap for EXIT.
pub(super) fn counted_ping(script: &[AndOr<'_>], call: &ShellCall) -> Option<Cause> {
    job_with_counted_ping(script)
        .map(cause)
        .or_else(|| ping_in_trap(script, call))
}

/// Returns the job and the ping, as in `if JOB; then curl URL; else exit 1; fi` and `JOB || exit; curl URL`.
fn job_with_counted_ping<'a, 't>(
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
    // In `curl URL || curl OTHER`, the second request stands in for the first.
    let follows_success = |ping: &&Pipeline<'_>| {
        let previous = pipelines.iter().rfind(|it| start(it) < start(ping));
        let first_try = previous.filter(|it| ping.runs_on_failure && it.is_ping());
        is_sent_in_good_run(script, job.tokens, first_try.unwrap_or(ping).tokens)
    };
    let ping = (later.take(PROGRAMS_MAX))
        .filter(follows_success)
        .find(fails_job)?;
    Some((job, ping))
}

/// As in `set -e; trap 'curl URL/$?' EXIT; JOB`. The handler runs as if it stood at the end of the script, but
/// its failure counts only under `set -e`.
fn ping_in_trap(script: &[AndOr<'_>], call: &ShellCall) -> Option<Cause> {
    let mut from_end = innermost_pipelines(script).into_iter().rev();
    let handler = from_end.find_map(|it| handler_of_exit(it.tokens))?;
    let commands = call.script.text.trim_end_matches([';', ' ']);
    let tokens = shell::tokens(&format!("{commands}; {handler}"))?;
    let mut with_handler = syntax::parse(&tokens)?;
    mark_errexit(&mut with_handler, call.has_errexit());
    let found = job_with_counted_ping(&with_handler);
    found.filter(|(_, ping)| ping.is_under_errexit).map(cause)
}

fn cause((job, ping): (&Pipeline<'_>, &Pipeline<'_>)) -> Cause {
    Cause::Ping {
        job: main_program(&job.commands[0]),
        by: first_program(ping.tokens),
    }
}

fn handler_of_exit(command: &[ShellToken]) -> Option<&str> {
    let [program, handler, conditions @ ..] = command else {
        return None;
    };
    let is_for_exit = conditions
        .iter()
        .any(|it| is_among("0 EXIT exit", &it.text));
    (program.text == "trap" && is_for_exit).then_some(&handler.text)
}

fn start(pipeline: &Pipeline<'_>) -> usize {
    span_of(pipeline.tokens).start
}
