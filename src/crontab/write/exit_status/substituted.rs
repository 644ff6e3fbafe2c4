//! A job that stands in a command substitution, as in `out=$(JOB) || echo "$out"`.
//!
//! The rules take such a substitution for a mere value, and so would take a ping after it for the job.
//! In `token=$(login) && curl …` that is even right. So a script without other work never gets a new entry,
//! and the remark about a substitution comes only if there is no other.

use super::dry_run::failure_is_always_lost;
use super::hidden_failure::{PROGRAMS_MAX, is_status_saved};
use super::main_program::{and_ors_at_any_depth, innermost_pipelines, pipelines_with_work};
use super::work::{is_own, may_be_job};
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps, assigned_command, last_pipeline};
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

pub(super) fn may_have_substituted_job(script: &[ShellToken]) -> bool {
    // The `$(hostname)` in an argument is no job.
    let has_work = |word: &ShellToken| {
        let is_work = if word.is_assignment() {
            may_be_job
        } else {
            is_own
        };
        steps_in(word).iter().any(is_work)
    };
    script.iter().any(has_work) && !all_steps(script).iter().any(may_be_job)
}

/// Returns whether any work follows an assignment in a good run, and so may need its value.
pub(super) fn precedes_work(assignment: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    let follows = |it: &&Pipeline<'_>| span_of(it.tokens).start >= span_of(assignment.tokens).end;
    let and_ors = and_ors_at_any_depth(script).into_iter();
    let later = and_ors.flat_map(|it| &it.pipelines).filter(follows);
    let handlers = later.filter(|it| it.runs_on_failure);
    let handlers = Vec::from_iter(handlers.map(|it| span_of(it.tokens)));
    let is_in_handler =
        |it: &Pipeline<'_>| (handlers.iter()).any(|span| span.contains(&span_of(it.tokens).start));
    let mut later = innermost_pipelines(script).into_iter().filter(follows);
    later.any(|it| all_steps(it.tokens).iter().any(may_be_job) && !is_in_handler(it))
}

/// Returns the user's own program in `NAME=$(PROGRAM)`, if no other work follows it in a good run, and the
/// script succeeds although that program has failed.
pub(super) fn assigned_program_with_hidden_failure(script: &[AndOr<'_>]) -> Option<ShellStep> {
    let pipelines = innermost_pipelines(script).into_iter();
    let assignments = pipelines.filter_map(|it| Some((it, assigned_program(it)?)));
    let mut assignments = Vec::from_iter(assignments.take(PROGRAMS_MAX));
    assignments.retain(|(assignment, _)| !precedes_work(assignment, script));
    // In `JOB; s=$?; n=$(COUNT); …; exit $s`, the author has chosen the job.
    let work = pipelines_with_work(script);
    if assignments.is_empty() || work.last().is_some_and(|it| is_status_saved(it, script)) {
        return None;
    }
    let mut first = None;
    for (assignment, program) in assignments {
        // If one failure counts, that program is the job, and the others compute values.
        if !failure_is_always_lost(script, assignment.tokens) {
            return None;
        }
        first.get_or_insert(program);
    }
    first
}

/// Only the last pipeline of the substitution counts: `$(JOB; echo $?)` passes the result on as a text.
fn assigned_program(pipeline: &Pipeline<'_>) -> Option<ShellStep> {
    if !all_steps(pipeline.tokens).is_empty() {
        return None;
    }
    let word = pipeline.tokens.iter().rfind(|it| it.is_assignment())?;
    let tokens = shell::tokens(last_pipeline(assigned_command(word)?))?;
    all_steps(&tokens).into_iter().find(is_own)
}

fn steps_in(word: &ShellToken) -> Vec<ShellStep> {
    if !word.has_substitution() {
        return Vec::new();
    }
    let commands = substitutions(&word.text);
    commands.iter().flat_map(|it| all_steps(it)).collect()
}
