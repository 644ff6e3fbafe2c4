//! The structures in which dblock cannot tell the job from a check that precedes it. A check may fail
//! on a good day, so a command that kept its status would report failures that are none.

use super::main_program::reads_status;
use super::substituted::has_assigned_program;
use crate::crontab::judge::requests::{arguments_beside_url, names_file};
use crate::crontab::judge::roles::{Parts, Role, is_test, reports, role_of_step};
use crate::crontab::read::shell::{ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::{AndOr, Pipeline};

/// Returns whether what fails before a `||` may be only a check.
pub(super) fn may_handle_check(parts: &Parts<'_, '_>) -> bool {
    parts.is_guarded() || is_chain(parts.work) || !only_report(parts.handlers)
}

/// Returns whether one command decides whether the next runs, as in `/opt/is-primary && JOB`. That
/// may also be within a group or a script.
fn is_chain(work: &[Pipeline<'_>]) -> bool {
    let programs = work.iter().filter(|it| it.role() > Role::Incidental);
    let is_condition = |step: ShellStep| {
        step.operator_after == "&&" && (is_test(&step) || role_of(&step) > Role::Incidental)
    };
    programs.count() > 1 || steps_of(work).any(is_condition)
}

/// Returns whether handlers do nothing but say that something has failed. Any other may be the job, as
/// in `/opt/healthy || service app restart`.
pub(super) fn only_report(handlers: &[Pipeline<'_>]) -> bool {
    steps_of(handlers).all(|step| reports(&step))
        && !may_do_work(handlers)
        && !has_assigned_program(handlers)
}

pub(super) fn logs_ping(pipeline: &Pipeline<'_>) -> bool {
    pipeline.commands[0].role() == Role::Ping && only_report(std::slice::from_ref(pipeline))
}

/// Returns the user's own program in `find … -exec JOB … \;`. Its status is only a test to find.
pub(super) fn job_of_find(command: &[ShellToken]) -> Option<ShellStep> {
    let find = all_steps(command)
        .pop()
        .filter(|step| step.is_one_of("find"))?;
    let mut words = find.words.iter();
    let start = words.position(|word| word.text.starts_with("-exec"))? + 1;
    let length = words.position(|word| word.text == ";")?;
    let mut inner = all_steps(&find.words[start..start + length]).into_iter();
    inner.find(|step| role_of(step) == Role::Job)
}

/// Returns whether a request may well be more than a ping: it has a URL such as `…/cron.php`, or sends what
/// another program prints.
pub(super) fn may_do_work(pipelines: &[Pipeline<'_>]) -> bool {
    let sends_output = |word: &str| {
        let mut inner = substitutions(word)
            .into_iter()
            .flat_map(|it| all_steps(&it));
        inner.any(|step| role_of(&step) > Role::Incidental)
    };
    let mut requests = steps_of(pipelines).filter(|step| role_of(step) == Role::Ping);
    requests.any(|step| {
        step.arguments().any(names_file) || arguments_beside_url(&step).any(sends_output)
    })
}

/// Returns whether the main program of a list stands out from the later ones. `rm -f old; rsync …`
/// and `rsync …; rm -f old` look alike.
pub(super) fn is_clearly_the_job(job: &AndOr<'_>, later: &[AndOr<'_>]) -> bool {
    job.role() == Role::Job
        || later.iter().all(|it| it.role() == Role::Incidental)
        || later.first().is_some_and(reads_status)
}

/// Returns whether a test among these commands decides whether a program runs, as in
/// `CHECK; [ $? = 0 ] && JOB`.
pub(super) fn tests_before_program(commands: &[AndOr<'_>]) -> bool {
    let mut conditional = commands.iter().filter(|command| is_conditional(command));
    conditional.any(|command| !only_report(&command.pipelines))
}

/// Returns whether the commands after a job tell one of its failures from the others, as in `[ $? = 24 ]`
/// and `case $? in 0|24)`.
pub(super) fn single_out_status<'t>(commands: impl Iterator<Item = &'t [ShellToken]>) -> bool {
    let words = Vec::from_iter(commands.flatten().map(|word| &*word.text));
    let is_special = |word: &str| word.parse::<u8>().is_ok_and(|status| status > 1);
    let is_variable = |word: &str| word.starts_with('$') && !word.starts_with("$(");
    let has_case = words.contains(&"case");
    let is_comparison = |words: &[&str]| match *words {
        [variable, "-le" | "-gt", "1"] => is_variable(variable),
        [
            variable,
            "=" | "==" | "!=" | "-eq" | "-ne" | "-lt" | "-le" | "-gt" | "-ge",
            status,
        ] => is_variable(variable) && is_special(status),
        [_, pattern, ")" | "|"] => has_case && is_special(pattern),
        _ => false,
    };
    words.iter().any(|word| word.contains("$?")) && words.windows(3).any(is_comparison)
}

pub(super) fn is_conditional(command: &AndOr<'_>) -> bool {
    all_steps(command.tokens).iter().any(is_test) || command.tokens[0].text == "case"
}

fn steps_of<'a>(pipelines: &'a [Pipeline<'_>]) -> impl Iterator<Item = ShellStep> + 'a {
    pipelines.iter().flat_map(|it| all_steps(it.tokens))
}

fn role_of(step: &ShellStep) -> Role {
    role_of_step(step, false)
}
