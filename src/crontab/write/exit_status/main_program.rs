//! Which command of a list is its main program.

use super::work::does_work;
use crate::crontab::judge::roles::{Role, position_of_job, reports};
use crate::crontab::read::shell::TokenKind;
use crate::crontab::read::steps::all_steps;
use crate::crontab::read::syntax::{AndOr, Command, CommandKind, Pipeline, span_of};

pub(super) fn is_work(command: &AndOr<'_>) -> bool {
    command.role() > Role::Ping && !all_steps(command.tokens).iter().all(reports)
}

/// Returns the position of the main program, unless the list only sends messages.
pub(super) fn position_of_work(list: &[AndOr<'_>]) -> Option<usize> {
    position_of_reported_job(list).filter(|_| list.iter().any(is_work))
}

/// Returns the position of the main program. A command that reads `$?` shows that it comes before.
pub(super) fn position_of_reported_job(list: &[AndOr<'_>]) -> Option<usize> {
    let report = list.iter().position(reads_status).unwrap_or(list.len());
    position_of_job(&list[..report]).or_else(|| position_of_job(list))
}

/// Returns the innermost pipeline with the main program of a command, as long as the same shell runs it.
pub(super) fn main_pipeline<'a, 't>(job: &'a AndOr<'t>) -> Option<&'a Pipeline<'t>> {
    // Of equal ones, `max_by_key` takes the last.
    let work = job.parts().work.iter().rev().max_by_key(|it| it.role())?;
    main_command_of_group(work)
        .and_then(main_pipeline)
        .or(Some(work))
}

/// Returns the command with the main program within braces, a branch or a loop, if the same shell runs that.
pub(super) fn main_command_of_group<'a, 't>(group: &'a Pipeline<'t>) -> Option<&'a AndOr<'t>> {
    let within = |list: &'a [AndOr<'t>]| Some(&list[position_of_work(list)?]);
    let [only] = &group.commands[..] else {
        return None;
    };
    match &only.kind {
        CommandKind::Braces(list) => within(list),
        CommandKind::Compound(branches) => branches.iter().find_map(|it| within(&it.body)),
        CommandKind::Simple | CommandKind::Subshell(_) => None,
    }
}

/// Returns the innermost pipelines of a list that do work, even those that are conditions.
pub(super) fn pipelines_with_work<'a, 't>(list: &'a [AndOr<'t>]) -> Vec<&'a Pipeline<'t>> {
    let mut pipelines = innermost_pipelines(list);
    pipelines.retain(|pipeline| all_steps(pipeline.tokens).iter().any(does_work));
    pipelines
}

/// Returns the simple commands and the pipes of a list, at any depth. A pipe that has a group, as in
/// `{ JOB; date; } | logger`, follows the pipelines within that.
pub(super) fn innermost_pipelines<'a, 't>(list: &'a [AndOr<'t>]) -> Vec<&'a Pipeline<'t>> {
    let mut found = Vec::new();
    for pipeline in list.iter().flat_map(|it| &it.pipelines) {
        found.extend(lists_within(pipeline).flat_map(innermost_pipelines));
        let is_only_group =
            matches!(&pipeline.commands[..], [only] if !matches!(only.kind, CommandKind::Simple));
        found.extend((!is_only_group).then_some(pipeline));
    }
    found
}

/// Returns the commands of a list, and those of the groups, branches and loops within it.
pub(super) fn and_ors_at_any_depth<'a, 't>(list: &'a [AndOr<'t>]) -> Vec<&'a AndOr<'t>> {
    let pipelines = list.iter().flat_map(|it| &it.pipelines);
    let inner = pipelines
        .flat_map(lists_within)
        .flat_map(and_ors_at_any_depth);
    Vec::from_iter(list.iter().chain(inner))
}

fn lists_within<'a, 't>(pipeline: &'a Pipeline<'t>) -> impl Iterator<Item = &'a [AndOr<'t>]> {
    (pipeline.commands.iter()).flat_map(|command| match &command.kind {
        CommandKind::Simple => Vec::new(),
        CommandKind::Braces(list) | CommandKind::Subshell(list) => vec![&list[..]],
        CommandKind::Compound(branches) => {
            let lists = branches.iter().flat_map(|it| [&it.condition, &it.body]);
            Vec::from_iter(lists.map(Vec::as_slice))
        }
    })
}

/// Returns whether one of these pipelines hides the status of a command, unless the shell has `pipefail`.
pub(super) fn is_before_pipe(command: &Command<'_>, pipelines: &[&Pipeline<'_>]) -> bool {
    let start = span_of(command.tokens).start;
    let mut writers = pipelines
        .iter()
        .flat_map(|it| it.commands.iter().rev().skip(1));
    writers.any(|writer| span_of(writer.tokens).contains(&start))
}

/// Returns whether a command reads the status of the one before it, and not of a part of its own.
pub(super) fn reads_status(command: &AndOr<'_>) -> bool {
    let mut words = (command.tokens.iter()).take_while(|it| !it.is(&[";", "&&", "||"]));
    words.any(|word| word.kind == TokenKind::Expanded && word.text.contains("$?"))
}
