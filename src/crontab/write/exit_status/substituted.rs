//! A script whose only work stands in a command substitution, as in `out=$(JOB) || echo "$out"`.
//!
//! The rules take such a substitution for a mere value, and so would take a ping after it for the job.
//! In `token=$(login) && curl …` that is even right. So such a script never gets a new entry, and its
//! own remark comes only if there is no other.

use super::dry_run::failure_is_always_lost;
use super::hidden_failure::PROGRAMS_MAX;
use super::main_program::innermost_pipelines;
use super::work::{may_be_job, role_without_condition};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps, assigned_command, last_pipeline};
use crate::crontab::read::syntax::{AndOr, Pipeline};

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

/// Returns the user's own program in `NAME=$(PROGRAM)`, if the script does no other work in a good run, and
/// succeeds although that program has failed.
pub(super) fn assigned_program_with_hidden_failure(script: &[AndOr<'_>]) -> Option<ShellStep> {
    let pipelines = script.iter().flat_map(|it| &it.pipelines);
    let mut of_good_run = pipelines.filter(|it| !it.runs_on_failure);
    if of_good_run.any(|it| all_steps(it.tokens).iter().any(may_be_job)) {
        return None;
    }
    let pipelines = innermost_pipelines(script).into_iter();
    let assignments = pipelines.filter_map(|it| Some((it, assigned_program(it)?)));
    let mut first = None;
    for (assignment, program) in assignments.take(PROGRAMS_MAX) {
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

fn is_own(step: &ShellStep) -> bool {
    role_without_condition(step) == Role::Job
}

fn steps_in(word: &ShellToken) -> Vec<ShellStep> {
    if !word.has_substitution() {
        return Vec::new();
    }
    let commands = substitutions(&word.text);
    commands.iter().flat_map(|it| all_steps(it)).collect()
}
