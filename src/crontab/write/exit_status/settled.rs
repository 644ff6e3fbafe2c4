//! The ways in which the author of a list has settled its status, or that of a part of it.

use std::ops::Range;

use super::dry_run::failure_counts_after;
use super::exit::is_exit;
use super::main_program::{
    is_work, main_command_of_group, main_pipeline, pipelines_with_work, position_of_reported_job,
    reads_status,
};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{all_steps, split_reserved};
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline, span_of};

/// Splits a list after each `exit` that settles the status of what precedes it, if more work follows. The one
/// in `CHECK || exit 0; JOB` does. The one in `JOB; cd DIR || exit 1; JOB2` says nothing about JOB.
/// Under `set -e`, `JOB; JOB2` means `JOB || exit; JOB2`, which matters if both are the user's own programs.
pub(super) fn sections(list: &[AndOr<'_>], script: &[AndOr<'_>]) -> Vec<Range<usize>> {
    let last_work = list.iter().rposition(is_work);
    let mut sections = Vec::new();
    let mut start = 0;
    let last_job = list.iter().rposition(|it| it.role() == Role::Job);
    let may_end_shell = |&at: &usize| {
        let precedes_other_job = list[at].role() == Role::Job && Some(at) < last_job;
        exits(&list[at]) || (precedes_other_job && errexit_stops_at(&list[at]))
    };
    for at in (0..last_work.unwrap_or(0)).filter(may_end_shell) {
        let section = &list[start..=at];
        let is_settled = position_of_reported_job(section).is_none_or(|main| {
            main + 1 == section.len() || sets_status_itself(&section[main..], script)
        });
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
    command.ampersand.is_none() && command.pipelines.iter().any(pipeline_exits)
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
        CommandKind::Compound(_) => all_steps(command.tokens).iter().any(is_exit),
    }
}

/// Returns whether `set -e` ends the shell after a failure of the job, or else of its last handler.
pub(super) fn errexit_stops_at(job: &AndOr<'_>) -> bool {
    if job.ampersand.is_some() {
        return false;
    }
    let parts = job.parts();
    if let Some(last) = parts.handlers.last() {
        return last.is_under_errexit;
    }
    let ([work], []) = (parts.work, parts.pings) else {
        return false;
    };
    main_command_of_group(work).map_or(work.is_under_errexit, errexit_stops_at)
}

/// Returns whether the last command of a list declares that no failure counts.
pub(super) fn ignores_all_failures(last: &AndOr<'_>) -> bool {
    let words = Vec::from_iter(last.tokens.iter().map(|token| &*token.text));
    matches!(&last.pipelines[..], [only] if only.is_only("true :")) || words == ["exit", "0"]
}

/// Returns whether a list declares that the failure of the command at an offset does not count: with `|| true`
/// after something that encloses it, or with a `true` at the end.
pub(super) fn ignores_failure_at(list: &[AndOr<'_>], offset: usize) -> bool {
    let encloses = |tokens: &[ShellToken]| span_of(tokens).contains(&offset);
    let Some(enclosing) = list.iter().find(|it| encloses(it.tokens)) else {
        return false;
    };
    let mut commands = enclosing.pipelines.iter().flat_map(|it| &it.commands);
    let ends_in_true = |list: &[AndOr<'_>]| list.last().is_some_and(ignores_all_failures);
    let is_ignored_within = commands.any(|command| match &command.kind {
        CommandKind::Braces(list) | CommandKind::Subshell(list) => ignores_failure_at(list, offset),
        CommandKind::Compound(branches) if command.tokens[0].span.start == offset => {
            branches.iter().any(|it| ends_in_true(&it.body))
        }
        CommandKind::Compound(branches) => {
            (branches.iter()).any(|it| ignores_failure_at(&it.body, offset))
        }
        CommandKind::Simple => false,
    });
    is_ignored_within || enclosing.ignores_failure() || ends_in_true(list)
}

/// Returns whether a list that begins with the job decides by itself what becomes of the job's status. The
/// whole `script` shows what its variables hold at that point.
pub(super) fn sets_status_itself(list: &[AndOr<'_>], script: &[AndOr<'_>]) -> bool {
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
    exits_on_failure(job, script)
        || (later.first().is_some_and(is_only_exit) && !has_assignment_for_failure(job))
        || later.last().is_some_and(exits_with_number)
        || (uses_any_variable(later) && keeps_status(list, script))
}

/// Commands without a variable know nothing of an earlier status, so they need not be played through.
pub(super) fn uses_any_variable(commands: &[AndOr<'_>]) -> bool {
    (commands.iter().flat_map(|it| it.tokens)).any(ShellToken::has_substitution)
}

/// Returns whether a list that begins with the job fails if that does. What goes wrong within the job is
/// judged elsewhere, so it may show its failure by its own status, or in a variable.
fn keeps_status(list: &[AndOr<'_>], script: &[AndOr<'_>]) -> bool {
    let job = &list[0];
    // In `rm -f old; rsync …; s=$?`, the `$?` shows that the main program was a wrong guess.
    let may_be_job =
        |it: &AndOr<'_>| job.role() < Role::Job && (is_work(it) || it.role() == job.role());
    let mut pairs = list[1..].windows(2);
    let other_job = pairs.find(|pair| may_be_job(&pair[0]) && reads_status(&pair[1]));
    let failures = [
        (job.pipelines.last()).filter(|_| !has_assignment_for_failure(job)),
        main_pipeline(job),
        // As in `CHECK && { JOB; s=$?; }`.
        pipelines_with_work(&list[..1])
            .pop()
            .filter(|_| job.parts().handlers.is_empty() && job.parts().work.len() > 1),
        other_job.and_then(|pair| pair[0].pipelines.last()),
    ];
    // That `set -e` stops at the second program in `JOB && JOB2` says nothing about the first.
    (failures.into_iter().flatten())
        .filter(|failure| !failure.is_under_errexit)
        .any(|failure| failure_counts_after(list, script, failure.tokens))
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

fn exits_on_failure(job: &AndOr<'_>, script: &[AndOr<'_>]) -> bool {
    let parts = job.parts();
    let mut commands = parts.work.iter().filter_map(|it| match &it.commands[..] {
        [only] => Some(only),
        _ => None,
    });
    let is_left = |list: &[AndOr<'_>]| {
        let main = position_of_reported_job(list);
        list.iter().any(exits) && main.is_some_and(|main| sets_status_itself(&list[main..], script))
    };
    parts.handlers.iter().any(pipeline_exits)
        || commands.any(|command| match &command.kind {
            CommandKind::Braces(list) => is_left(list),
            CommandKind::Compound(branches) => branches.iter().any(|it| is_left(&it.body)),
            CommandKind::Simple | CommandKind::Subshell(_) => false,
        })
}

fn is_only_exit(command: &AndOr<'_>) -> bool {
    command.tokens[0].text == "exit"
}

/// As in `JOB && break`.
pub(super) fn leaves_after_success(job: &AndOr<'_>) -> bool {
    let mut work = job.parts().work.iter().flat_map(|it| all_steps(it.tokens));
    work.any(|step| step.is_one_of("break exit"))
}
