//! Whether the failures of the commands after `JOB;` count, once the list exits with the job's status.

use super::main_program::reads_status;
use super::unclear::{is_conditional, may_do_work, only_report};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline};

pub(super) enum Fate {
    /// Its failure does not count, and never has.
    Ignored,
    /// It only reports, although it is the last command or looks like a job.
    OnlyReports,
    /// It is a further job, or the last command, whose failure has always counted.
    Counts,
}

/// `later` are all commands after the job.
pub(super) fn fate_of_status(later: &[AndOr<'_>], at: usize) -> Fate {
    let (command, is_last) = (&later[at], at + 1 == later.len());
    if command.ampersand.is_some() || command.ignores_failure() {
        return Fate::Ignored;
    }
    let has_variable = command.tokens.iter().any(|word| word.text.contains('$'));
    let tests_status =
        later[..at].iter().any(reads_status) && is_conditional(command) && has_variable;
    let only_reports = reads_status(command) || tests_status || is_message(command);
    let is_job = command.role() == Role::Job && !is_conditional(command);
    match (is_last || is_job, only_reports) {
        (true, true) => Fate::OnlyReports,
        (true, false) => Fate::Counts,
        (false, _) => Fate::Ignored,
    }
}

/// Returns whether the status of a test would count. That in `[ -s FILE ] && mail ops` may check the job's work, or
/// fail in each good run.
pub(super) fn counts_test(later: &[AndOr<'_>]) -> bool {
    later.iter().enumerate().any(|(at, command)| {
        let depends_on_test = is_conditional(command) && command.pipelines.len() > 1;
        depends_on_test && matches!(fate_of_status(later, at), Fate::Counts)
    })
}

/// Returns whether a command only prints, or is a ping with messages about it.
fn is_message(command: &AndOr<'_>) -> bool {
    let pipelines = &command.pipelines;
    let first_work = command.parts().work.first();
    let begins_with_ping = first_work.is_some_and(|it| it.commands[0].role() == Role::Ping);
    (pipelines.iter().all(Pipeline::is_message) && !may_do_work(pipelines))
        || (begins_with_ping && !command.parts().is_guarded() && only_report(pipelines))
}

/// Returns whether `|| s=$?` after a command changes nothing else. It would change the `$?` of the `rest`,
/// and a group or a handler would have to keep a status of its own.
pub(super) fn can_add_status(command: &AndOr<'_>, rest: &[AndOr<'_>]) -> bool {
    let mut parts = command.pipelines.iter().flat_map(|it| &it.commands);
    parts.all(|part| matches!(part.kind, CommandKind::Simple) && part.tokens[0].text != "exec")
        && command.parts().handlers.is_empty()
        && !rest.first().is_some_and(reads_status)
}
