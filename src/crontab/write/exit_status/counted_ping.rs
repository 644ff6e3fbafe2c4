//! Finds a ping whose failure fails a finished job, in whatever way the script says `JOB && curl URL`.

use super::dry_run::{Effect, effect_of_failure};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::unclear::may_do_work;
use super::work::is_own_program;
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

/// Each ping takes dry runs of its own, so a script with very many must not be tried to its end.
const PINGS_MAX: usize = 4;

/// Returns the job and the ping, as in `if JOB; then curl URL; else exit 1; fi` and `JOB || exit; curl URL`.
pub(super) fn job_with_counted_ping<'a, 't>(
    script: &'a [AndOr<'t>],
    has_errexit: bool,
) -> Option<(&'a Pipeline<'t>, &'a Pipeline<'t>)> {
    let work = pipelines_with_work(script);
    let job = *work.iter().find(|it| is_own_program(it)).or(work.last())?;
    // If the script succeeds without that program, it may be a check, and the request the job.
    if !has_errexit && effect_of_failure(script, job.tokens) < Effect::FailsAtOnce {
        return None;
    }
    let mut later = innermost_pipelines(script);
    later.retain(|it| span_of(it.tokens).start > span_of(job.tokens).start);
    // With `curl URL || …`, the user has said what a failure of the request means.
    let is_handled = |at: usize| later.get(at + 1).is_some_and(|next| next.runs_on_failure);
    let pings = later.iter().enumerate().filter(|(at, it)| {
        it.is_ping() && !may_do_work(std::slice::from_ref(**it)) && !is_handled(*at)
    });
    let (_, ping) = pings
        .take(PINGS_MAX)
        .find(|(_, ping)| effect_of_failure(script, ping.tokens) == Effect::FailsAtEnd)?;
    Some((job, ping))
}
