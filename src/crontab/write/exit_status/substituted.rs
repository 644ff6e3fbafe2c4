//! A script whose only work stands in a command substitution, as in `out=$(JOB) || echo "$out"`.
//!
//! The rules take such a substitution for a mere value, and so would take a ping after it for the job.
//! In `token=$(login) && curl …` that is even right. So such a script never gets a new entry.

use super::work::{may_be_job, role_without_condition};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps, assigned_command};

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

/// Makes the rules see the user's own programs whose output is assigned to a variable, unless a request may
/// be the job. They follow a command that has `2>&1`, which changes no status.
pub(super) fn mark_as_captured(script: &mut [ShellToken]) {
    if all_steps(script).iter().any(|it| it.is_one_of("curl wget")) {
        return;
    }
    for word in script {
        let command = assigned_command(word).map(|it| it.trim_end_matches([' ', ';']));
        if let Some(command) = command.filter(|it| ends_in_own_program(it))
            && let Some((name, _)) = word.text.split_once('=')
        {
            word.text = format!("{name}=$({command} 2>&1)");
        }
    }
}

/// A command such as `JOB; echo $?` or `CHECK && echo yes` does not, and passes its result on as a text.
fn ends_in_own_program(command: &str) -> bool {
    let tokens = shell::tokens(command).unwrap_or_default();
    let last_pipeline = tokens.rsplit(|it| it.is(&[";", "&&", "||"])).next();
    all_steps(last_pipeline.unwrap_or_default())
        .iter()
        .any(is_own)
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
