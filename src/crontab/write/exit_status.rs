//! Finds the commands whose exit status is not that of their job, and rewrites them so that it is.
//!
//! Cron never looks at the status, so people end their entries in anything. dblock records it as
//! the job's result. The conversion itself never applies these changes: they are only suggested.

mod cause;
mod conditions;
mod context;
mod counted_ping;
mod curl;
mod dry_run;
mod exit;
mod hidden_failure;
mod hook;
mod host_check;
mod http_error;
mod later;
mod loop_list;
mod lost_in_substitutions;
mod main_program;
mod names;
mod pipefail;
mod script;
mod settled;
mod sourced;
mod substituted;
mod trap;
mod unclear;
mod variables;
mod verification;
mod work;

pub(in crate::crontab) use self::cause::{Assumptions, Cause, Obstacle};
use self::context::Context;
pub(in crate::crontab) use self::host_check::host_check;
use self::http_error::hidden_http_error;
use self::lost_in_substitutions::lost_in_substitutions;
use self::script::Script;
use crate::crontab::host::{CronHost, need_of_shell};
use crate::crontab::judge::doubts::is_dispatcher;
use crate::crontab::read::command::{are_plain_words, script_of_conversion};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::Locked;
use crate::crontab::read::passwords::without_piped_password;
use crate::crontab::read::shell::{self, quoted, unquoted};
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::span_of;
use crate::masking::without_likely_passwords;

#[derive(Debug)]
pub(in crate::crontab) struct WrongStatus {
    /// The first of its causes that hides a failure, or else the first of all.
    pub cause: Cause,
    /// The entry that has none of them, with the same key and with its secrets masked.
    pub entry: Result<String, Obstacle>,
    pub assumptions: Assumptions,
    pub needs_on_success: bool,
}

/// Returns what is wrong with the status of an entry under the lock, if anything is.
pub(in crate::crontab) fn wrong_status(
    job: &JobLine<'_>,
    locked: &Locked<'_>,
    host: &dyn CronHost,
) -> Option<WrongStatus> {
    // With that option, the user has declared that dblock only starts the job.
    if locked.value("leftovers") == Some("leave") || job.cut.is_some() {
        return None;
    }
    // Until a comment settles it, a dispatcher is advised to use that option. Two entries would conflict.
    if job.directive.is_none() && is_dispatcher(job, &steps(locked.command)) {
        return None;
    }
    let span = span_of(locked.command);
    let mut context = Context::new(job, host, locked.option("on-success").is_none());
    let command = Script::rewrite_outermost(&job.command[span.clone()], &mut context);
    // These have no entry to write instead, so they wait until the rest has its new one.
    if context.cause.is_none() {
        let list = (context.program_behind_list.take()).map(|job| Cause::ListOfLoop { job });
        let request = || hidden_http_error(locked.command);
        let assigned = (context.assigned_program.take()).map(|job| Cause::Assigned { job });
        context.cause = list.or_else(request).or(assigned);
        context.obstacle = Some(Obstacle::UnclearIntent);
    }
    let cause = context.cause.take()?;
    if context.obstacle.is_none() {
        match still_hidden(&command, &context) {
            Ok(programs) => context.assumptions.stay_hidden = programs,
            Err(obstacle) => context.obstacle = Some(obstacle),
        }
    }
    let needs_on_success = context.hook.is_some() && context.obstacle.is_none();
    let entry = match context.obstacle {
        Some(obstacle) => Err(obstacle),
        None => {
            let options = job.command[..span.start].trim_end();
            let mut start = options.trim_end_matches("--").trim_end().to_owned();
            if let Some(hook) = &context.hook {
                start += &format!(" --on-success {}", quoted(&without_likely_passwords(hook)));
            }
            let command = with_masked_script(&without_needless_shell(job, command, host));
            let after = &job.command[span.end..];
            Ok(entry(job, &format!("{start} -- {command}{after}")))
        }
    };
    Some(WrongStatus {
        cause,
        entry,
        assumptions: context.assumptions,
        needs_on_success,
    })
}

/// Returns the programs whose failures a new `command` still hides, or why it must not be offered.
///
/// The rules take a substitution for a mere value. But in `JOB; out=$(JOB2) || echo "$out"` it is a second job, and
/// a command that keeps only the status of the first would look like a cure.
fn still_hidden(command: &str, context: &Context<'_>) -> Result<Vec<String>, Obstacle> {
    if let Some(job) = context.assigned_program.clone() {
        return Err(Obstacle::StillHidden { job });
    }
    let lost = lost_in_substitutions(command, context.hook.as_deref())?;
    let mut hidden = context.assumptions.stay_hidden.clone();
    for program in lost.into_iter().chain(context.program_behind_list.clone()) {
        if !hidden.contains(&program) {
            hidden.push(program);
        }
    }
    Ok(hidden)
}

/// Returns the command as a conversion would write it, which may no longer need a shell.
fn without_needless_shell(job: &JobLine<'_>, command: String, host: &dyn CronHost) -> String {
    let plain_script = script_of_conversion(job, &command).filter(|script| {
        let tokens = shell::tokens(script).unwrap_or_default();
        tokens.first().is_some_and(|program| {
            are_plain_words(&tokens) && need_of_shell(job, &program.text, host).is_none()
        })
    });
    plain_script.unwrap_or(command)
}

/// Masks the script at the end of a command by itself, so that a mask stands for a secret together
/// with its quotes, and not for a part of them.
fn with_masked_script(command: &str) -> String {
    let last = shell::tokens(command).and_then(|mut tokens| tokens.pop());
    let start = last.map_or(0, |word| word.span.start);
    match unquoted(&command[start..]) {
        Some(script) => command[..start].to_owned() + &quoted(&without_likely_passwords(&script)),
        None => command.to_owned(),
    }
}

fn entry(job: &JobLine<'_>, command: &str) -> String {
    let entry = [job.head.trim_start(), command, job.tail.trim_end()].concat();
    let tokens = shell::tokens(command).unwrap_or_default();
    without_likely_passwords(&without_piped_password(&entry, command, &tokens))
}
