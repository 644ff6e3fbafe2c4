//! The ways in which the author of a list has settled its status, or that of a part of it.

use std::ops::Range;

use super::exit::is_exit;
use super::main_program::{is_work, position_of_reported_job, reads_status};
use super::variables::StatusVariables;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{split_reserved, steps};
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline};

/// Splits a list after each `exit` that settles the status of what precedes it, if more work follows. The one
/// in `CHECK || exit 0; JOB` does. The one in `JOB; cd DIR || exit 1; JOB2` says nothing about JOB.
pub(super) fn sections(list: &[AndOr<'_>]) -> Vec<Range<usize>> {
    let last_work = list.iter().rposition(is_work);
    let mut sections = Vec::new();
    let mut start = 0;
    for at in (0..last_work.unwrap_or(0)).filter(|at| exits(&list[*at])) {
        let section = &list[start..=at];
        let is_settled = position_of_reported_job(section)
            .is_none_or(|main| main + 1 == section.len() || sets_status_itself(&section[main..]));
        if is_settled {
            sections.push(start..at + 1);
            start = at + 1;
        }
    }
    sections.push(start..list.len());
    sections
}

/// Returns whether a command may end the shell that runs it.
pub(super) fn exits(command: &AndOr<'_>) -> bool {
    command.pipelines.iter().any(pipeline_exits)
}

fn pipeline_exits(pipeline: &Pipeline<'_>) -> bool {
    // In a pipe, each command has a shell of its own.
    let [command] = &pipeline.commands[..] else {
        return false;
    };
    match &command.kind {
        CommandKind::Simple => command.tokens[0].text == "exit",
        CommandKind::Braces(list) => list.iter().any(exits),
        CommandKind::Subshell(_) => false,
        CommandKind::Compound(_) => steps(command.tokens).iter().any(is_exit),
    }
}

/// Returns whether the last command of a list declares that no failure counts.
pub(super) fn ignores_all_failures(last: &AndOr<'_>) -> bool {
    let words = Vec::from_iter(last.tokens.iter().map(|token| &*token.text));
    matches!(&last.pipelines[..], [only] if only.is_only("true :")) || words == ["exit", "0"]
}

/// Returns whether a list that begins with the job decides by itself what becomes of the job's status.
pub(super) fn sets_status_itself(list: &[AndOr<'_>]) -> bool {
    let [job, later @ ..] = list else {
        return false;
    };
    let exits_with_number = |it: &AndOr<'_>| {
        is_only_exit(it)
            && it
                .tokens
                .get(1)
                .is_some_and(|word| word.kind == TokenKind::Literal)
    };
    exits_on_failure(job)
        || later.first().is_some_and(is_only_exit)
        || later.last().is_some_and(exits_with_number)
        || keeps_status(job, later)
}

/// Returns whether the `later` commands get their status from that of the job.
fn keeps_status(job: &AndOr<'_>, later: &[AndOr<'_>]) -> bool {
    let commands = Vec::from_iter(later.iter().map(|it| it.tokens));
    // A loop keeps the status of its rounds within itself.
    let within_job = job.tokens.iter().filter(|word| word.text.contains("$?"));
    let variables = StatusVariables::assigned_in(within_job.chain(handlers_of(job)));
    // In `rm -f old; rsync …; s=$?`, the `$?` shows that the main program was a wrong guess.
    let may_be_job =
        |it: &AndOr<'_>| job.role() < Role::Job && (is_work(it) || it.role() == job.role());
    let other_job = (later.windows(2)).position(|it| may_be_job(&it[0]) && reads_status(&it[1]));
    let last_status = StatusVariables::default().with_last_status();
    variables.with_last_status().decide_status_of(&commands)
        || other_job.is_some_and(|at| last_status.decide_status_of(&commands[at + 1..]))
}

/// Returns all that follows the first `||`, even within a group or a loop.
fn handlers_of<'t>(job: &AndOr<'t>) -> &'t [ShellToken] {
    let handlers = job.tokens.splitn(2, |token| token.is(&["||"])).nth(1);
    handlers.unwrap_or_default()
}

/// As in `JOB || failed=1`.
pub(super) fn has_assignment_for_failure(job: &AndOr<'_>) -> bool {
    let mut commands = handlers_of(job).split(ShellToken::is_control);
    commands.any(|command| matches!(split_reserved(command).1, [word] if word.is_assignment()))
}

fn exits_on_failure(job: &AndOr<'_>) -> bool {
    let parts = job.parts();
    let mut commands = parts.work.iter().filter_map(|it| match &it.commands[..] {
        [only] => Some(only),
        _ => None,
    });
    let is_left = |list: &Vec<AndOr<'_>>| {
        let main = position_of_reported_job(list);
        list.iter().any(exits) && main.is_some_and(|main| sets_status_itself(&list[main..]))
    };
    parts.handlers.iter().any(pipeline_exits)
        || commands.any(|command| match &command.kind {
            CommandKind::Braces(list) => is_left(list),
            CommandKind::Compound(bodies) => bodies.iter().any(is_left),
            CommandKind::Simple | CommandKind::Subshell(_) => false,
        })
}

fn is_only_exit(command: &AndOr<'_>) -> bool {
    command.tokens[0].text == "exit"
}

/// As in `JOB && break`.
pub(super) fn leaves_after_success(job: &AndOr<'_>) -> bool {
    let mut work = job.parts().work.iter().flat_map(|it| steps(it.tokens));
    work.any(|step| step.is_one_of("break exit"))
}
