//! The names by which a warning calls the parts of a command.

use super::main_program::position_of_work;
use super::work::{does_work, role_without_condition};
use crate::crontab::judge::roles::{Role, position_of_job, role_of_step};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::{AndOr, Command, CommandKind};

pub(super) fn name_of_work(and_or: &AndOr<'_>) -> String {
    let commands = and_or.parts().work.iter().flat_map(|it| &it.commands);
    // Of equal ones, `max_by_key` takes the last.
    let main = commands.rev().max_by_key(|command| command.role());
    main.map_or_else(|| first_program(and_or.tokens), main_program)
}

pub(super) fn main_program(command: &Command<'_>) -> String {
    match &command.kind {
        CommandKind::Braces(list) | CommandKind::Subshell(list) => {
            name_of_work(&list[position_of_job(list).unwrap_or(0)])
        }
        CommandKind::Simple => likeliest_job(command.tokens),
        CommandKind::Compound(branches) => {
            let mut bodies = branches.iter().map(|branch| &branch.body);
            let in_body = bodies.find_map(|body| body.get(position_of_work(body)?));
            in_body.map_or_else(|| likeliest_job(command.tokens), name_of_work)
        }
    }
}

/// Returns JOB for `sh -c 'cd DIR && JOB'` and for `if JOB; then curl URL; fi`.
pub(super) fn likeliest_job(tokens: &[ShellToken]) -> String {
    let rank = |step: &&ShellStep| (does_work(step), role_without_condition(step));
    // Of equal ones, `max_by_key` takes the last.
    name_of(all_steps(tokens).iter().rev().max_by_key(rank))
}

pub(super) fn first_program(tokens: &[ShellToken]) -> String {
    name_of(all_steps(tokens).first())
}

/// Returns the program whose status these steps end with. A bare `exit` only passes that on.
pub(super) fn name_of_last_status(steps: &[ShellStep]) -> String {
    name_of(steps.iter().rfind(|step| !step.is_one_of("exit")))
}

/// Returns the programs in a part of a script that may do any work, unlike `echo` or `date`. One that the
/// script has several times is numbered.
pub(super) fn names_of_work(part: &[ShellToken], script: &[ShellToken]) -> Vec<String> {
    const ORDINALS: [&str; 4] = ["first", "second", "third", "fourth"];
    let (part, all) = (all_steps(part), all_steps(script));
    let work = (part.iter()).filter(|step| role_of_step(step, false) > Role::Incidental);
    Vec::from_iter(work.map(|step| {
        let name = name_of(Some(step));
        let namesakes = Vec::from_iter(all.iter().filter(|it| name_of(Some(it)) == name));
        let place = (namesakes.iter()).position(|it| it.words[0].span == step.words[0].span);
        match place.and_then(|at| ORDINALS.get(at)) {
            Some(ordinal) if namesakes.len() > 1 => format!("the {ordinal} {name}"),
            _ => name,
        }
    }))
}

/// Returns the name of a script, or else of its interpreter. Other arguments may be secrets.
pub(super) fn name_of(step: Option<&ShellStep>) -> String {
    let Some(step) = step else {
        return "a command of the shell".to_owned();
    };
    // As in `env $(cat .env) JOB` and `$(which php) SCRIPT`. A part of that text would be no name.
    if step.program().ends_with([')', '`']) {
        return "the command with $(…)".to_owned();
    }
    let file = step.script().rsplit('/').next().unwrap_or_default();
    let is_file_name = |letter: char| letter.is_alphanumeric() || "-_.".contains(letter);
    if file.contains('.') && file.chars().all(is_file_name) {
        file.to_owned()
    } else {
        step.program().to_owned()
    }
}
