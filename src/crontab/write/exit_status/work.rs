//! Whether a step does work of its own, even if it is the condition of an `if`.

use crate::crontab::judge::requests::names_file;
use crate::crontab::judge::roles::{Role, reports, role_of_step};
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::Pipeline;

pub(super) fn may_be_job(step: &ShellStep) -> bool {
    !reports(&step.without_condition())
}

/// Unlike [`may_be_job`], this counts a request such as that for `…/cron.php`.
pub(super) fn does_work(step: &ShellStep) -> bool {
    let is_request_for_file =
        role_without_condition(step) == Role::Ping && step.arguments().any(names_file);
    (may_be_job(step) && !step.is_one_of("false")) || is_request_for_file
}

pub(super) fn role_without_condition(step: &ShellStep) -> Role {
    role_of_step(&step.without_condition(), false)
}

/// Returns whether a step is a program of the user's, and not one of the system.
pub(super) fn is_own(step: &ShellStep) -> bool {
    role_without_condition(step) == Role::Job
}

pub(super) fn is_own_program(pipeline: &Pipeline<'_>) -> bool {
    all_steps(pipeline.tokens).iter().any(is_own)
}

pub(super) fn is_likely_job(pipeline: &Pipeline<'_>) -> bool {
    pipeline.role() == Role::Job || is_own_program(pipeline)
}

/// Returns the programs and the arguments of a pipeline. Another try of it has the same.
pub(super) fn words(pipeline: &Pipeline<'_>) -> Vec<String> {
    let steps = all_steps(pipeline.tokens).into_iter();
    Vec::from_iter(steps.flat_map(|step| step.words).map(|word| word.text))
}
