//! Finds a hidden failure that no construct of a script explains, such as in `rc=0; JOB; exit $rc`.

use super::conditions::{may_be_job, role_without_condition};
use super::dry_run::failure_is_hidden;
use super::settled::ignores_failure_at;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline, span_of};

/// Returns the job of a script that succeeds although this has failed, unless its author has said that it should.
pub(super) fn job_with_hidden_failure<'a, 't>(script: &'a [AndOr<'t>]) -> Option<&'a Pipeline<'t>> {
    let tokens = || script.iter().flat_map(|it| it.tokens);
    // A dry run does not follow a status through `wait`.
    if tokens().any(|token| token.text == "wait") {
        return None;
    }
    let mut work = innermost_pipelines(script);
    work.retain(|pipeline| steps(pipeline.tokens).iter().any(may_be_job));
    let is_own_program = |pipeline: &&Pipeline<'_>| {
        (steps(pipeline.tokens).iter()).any(|step| role_without_condition(step) == Role::Job)
    };
    // In `rsync …; s=$?; /opt/notify $s`, the variable shows that the job has come before.
    let first_status = tokens().find(|it| it.has_substitution() && it.text.contains("$?"));
    work.retain(|it| first_status.is_none_or(|word| span_of(it.tokens).end <= word.span.start));
    let job = match work[..] {
        [only] => only,
        _ => work.iter().copied().find(is_own_program)?,
    };
    let is_declared = ignores_failure_at(script, job.tokens[0].span.start);
    let is_retried = work.iter().filter(|it| words(it) == words(job)).count() > 1;
    (!is_declared && !is_retried && failure_is_hidden(script, job.tokens)).then_some(job)
}

fn words(pipeline: &Pipeline<'_>) -> Vec<String> {
    let steps = steps(pipeline.tokens).into_iter();
    Vec::from_iter(steps.flat_map(|step| step.words).map(|word| word.text))
}

fn innermost_pipelines<'a, 't>(list: &'a [AndOr<'t>]) -> Vec<&'a Pipeline<'t>> {
    let within = |pipeline: &'a Pipeline<'t>| match &pipeline.commands[..] {
        [only] => match &only.kind {
            CommandKind::Simple => vec![pipeline],
            CommandKind::Braces(list) | CommandKind::Subshell(list) => innermost_pipelines(list),
            CommandKind::Compound(branches) => {
                let lists = branches.iter().flat_map(|it| [&it.condition, &it.body]);
                Vec::from_iter(lists.flat_map(|list| innermost_pipelines(list)))
            }
        },
        _ => vec![pipeline],
    };
    Vec::from_iter(list.iter().flat_map(|it| &it.pipelines).flat_map(within))
}
