//! A job that stands in a command substitution, as in `out=$(JOB) || echo "$out"`.
//!
//! The rules take such a substitution for a mere value, and so would take a ping after it for the job.
//! In `token=$(login) && curl …` that is even right. So a script without other work never gets a new entry,
//! and the remark about a substitution comes only if there is no other.

use super::dry_run::{PROGRAMS_MAX, failure_fails_script, failure_gets_lost, reactions_to_failure};
use super::main_program::innermost_pipelines;
use super::pipefail::sets_pipefail;
use super::settled::ignores_failure_at;
use super::variables::saves_status;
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

/// Returns whether any work follows an assignment, and so may need its value. Work that only handles its
/// failure does not count.
pub(super) fn precedes_work(assignment: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    let reactions = reactions_to_failure(script, assignment.tokens);
    innermost_pipelines(script).into_iter().any(|pipeline| {
        let span = span_of(pipeline.tokens);
        span.start >= span_of(assignment.tokens).end
            && all_steps(pipeline.tokens).iter().any(may_be_job)
            && !reactions.iter().any(|(start, _)| span.contains(start))
    })
}

/// Returns the user's own program in `NAME=$(PROGRAM)`, if it is probably a job, and the script succeeds
/// although it has failed.
pub(super) fn assigned_program_with_hidden_failure(
    script: &[AndOr<'_>],
    has_pipefail: bool,
) -> Option<ShellStep> {
    let pipelines = innermost_pipelines(script).into_iter();
    let assignments = pipelines.filter_map(|it| Some((it, assigned_program(it.tokens)?)));
    let mut first = None;
    for (assignment, program) in assignments.take(PROGRAMS_MAX) {
        if precedes_work(assignment, script) {
            continue;
        }
        let is_lost_in_pipe = program.operator_after == "|"
            && !has_pipefail
            && !sets_pipefail_within(assignment)
            && !ignores_failure_at(script, span_of(assignment.tokens).start);
        let is_lost = is_lost_in_pipe || failure_gets_lost(script, assignment.tokens);
        // If one failure counts, that program is the job, and the others compute values.
        if !is_lost || follows_saved_status(assignment, script) {
            return None;
        }
        first.get_or_insert(program);
    }
    first
}

/// Returns whether one of these pipelines has such an assignment, even within a group.
pub(super) fn has_assigned_program(pipelines: &[Pipeline<'_>]) -> bool {
    let mut commands = (pipelines.iter()).flat_map(|it| it.tokens.split(ShellToken::is_control));
    commands.any(|command| assigned_program(command).is_some())
}

/// Returns whether these commands have `NAME=$(PROGRAM); s=$?`, and the script acts on that status. That program
/// is then the job, whatever follows it.
pub(super) fn keeps_status_of_assigned_program(
    commands: &[AndOr<'_>],
    script: &[AndOr<'_>],
) -> bool {
    let saved = commands
        .windows(2)
        .filter(|pair| saves_status(&pair[1].tokens[0]));
    let mut assignments = saved
        .filter_map(|pair| pair[0].pipelines.last())
        .take(PROGRAMS_MAX);
    assignments
        .any(|it| assigned_program(it.tokens).is_some() && failure_fails_script(script, it.tokens))
}

fn sets_pipefail_within(assignment: &Pipeline<'_>) -> bool {
    let mut scripts = assignment
        .tokens
        .iter()
        .flat_map(|it| substitutions(&it.text));
    scripts.any(|script| sets_pipefail(&script))
}

/// In `JOB; s=$?; n=$(COUNT); …; exit $s`, the author has chosen the job.
fn follows_saved_status(assignment: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    let start = span_of(assignment.tokens).start;
    let words = script.iter().flat_map(|it| it.tokens);
    words
        .take_while(|it| it.span.start < start)
        .any(saves_status)
}

/// Only the last pipeline of the substitution counts: `$(JOB; echo $?)` passes the result on as a text.
fn assigned_program(command: &[ShellToken]) -> Option<ShellStep> {
    if !all_steps(command).is_empty() {
        return None;
    }
    let word = command.iter().rfind(|it| it.is_assignment())?;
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
