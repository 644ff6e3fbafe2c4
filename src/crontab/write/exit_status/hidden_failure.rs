//! Finds a hidden failure that no construct of a script explains, such as in `rc=0; JOB; exit $rc`.

use super::dry_run::{Effect, PROGRAMS_MAX, effect_of_failure, failure_fails_script};
use super::main_program::{innermost_pipelines, pipelines_with_work};
use super::settled::ignores_failure_at;
use super::substituted::keeps_status_of_assigned_program;
use super::variables::saves_status;
use super::work::{is_own_program, words};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::shell::{ShellToken, substitutions};
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

/// Returns the job of a script that succeeds although this has failed, unless its author has said that it should.
pub(super) fn job_with_hidden_failure<'a, 't>(script: &'a [AndOr<'t>]) -> Option<&'a Pipeline<'t>> {
    if script.iter().any(has_status_from_elsewhere) {
        return None;
    }
    let work = pipelines_with_work(script);
    let has_own_program = work.iter().any(|it| is_own_program(it));
    for (at, &program) in work.iter().enumerate().take(PROGRAMS_MAX) {
        let is_retried = work.iter().filter(|it| words(it) == words(program)).count() > 1;
        if is_retried || ignores_failure_at(script, program.tokens[0].span.start) {
            continue;
        }
        let start = span_of(program.tokens).start;
        let before = &script[..script.partition_point(|it| span_of(it.tokens).end < start)];
        if keeps_status_of_assigned_program(before, script) {
            return None;
        }
        let may_be_job = is_own_program(program) || (!has_own_program && at + 1 == work.len());
        match effect_of_failure(script, program.tokens) {
            Effect::Hidden if may_be_job => return Some(program),
            // A program whose status is kept is the job, and what follows it only cleans up.
            Effect::FailsAtEnd => return None,
            Effect::FailsAtOnce if !has_own_program || is_status_saved(program, script) => {
                return None;
            }
            Effect::Hidden | Effect::FailsAtOnce | Effect::LikeCheck | Effect::Meant => {}
        }
    }
    None
}

/// Returns a pipe that hides the failure of a job, although the script acts on the status of that pipe.
pub(super) fn pipe_with_hidden_failure<'a, 't>(
    script: &'a [AndOr<'t>],
) -> Option<&'a Pipeline<'t>> {
    let hides_job = |pipe: &&Pipeline<'_>| {
        let mut earlier = pipe.commands.iter().rev().skip(1);
        earlier.any(|command| command.role() == Role::Job) && !pipe.has_test()
    };
    let pipes = innermost_pipelines(script).into_iter().filter(hides_job);
    (pipes.take(PROGRAMS_MAX)).find(|it| failure_fails_script(script, it.tokens))
}

/// As in `JOB; s=$?`.
fn is_status_saved(program: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    let end = span_of(program.tokens).end;
    let mut later = (script.iter().flat_map(|it| it.tokens)).skip_while(|it| it.span.start < end);
    later.find(|it| it.is_word()).is_some_and(saves_status)
}

/// A dry run does not follow a status through `s=$(JOB; echo $?)`.
fn has_status_from_elsewhere(command: &AndOr<'_>) -> bool {
    let prints_status = |word: &ShellToken| {
        let mut inner = substitutions(&word.text).into_iter().flatten();
        word.is_assignment() && inner.any(|it| it.text == "$?")
    };
    command.tokens.iter().any(prints_status)
}
