//! Tells a job that the shell reads with `.` or `source` from a file of settings.

use crate::crontab::judge::requests::names_file;
use crate::crontab::judge::roles::{Role, reports, role_of_step, writes_file};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, all_steps, is_among, split_reserved};

/// Returns the position of the `.` or `source` that reads the job, if one does.
pub(super) fn position_of_sourced_job(tokens: &[ShellToken]) -> Option<usize> {
    let commands = Vec::from_iter(tokens.split_inclusive(ShellToken::is_control));
    // The files before the last have settings for it.
    let place = commands.iter().rposition(|command| is_sourcing(command))?;
    let (before, command, later) = (&commands[..place], commands[place], &commands[place + 1..]);
    // Settings would get lost there, because the file is read by a shell of its own.
    let has_own_shell = ends_in(command, &["|", "|&", "&"]);
    let is_job = has_own_shell
        || later
            .iter()
            .all(|it| only_prints(it) || (is_plain_ping(it) && !is_profile(command)))
        || (has_result(command, later) && later.iter().all(|it| all_steps(it).iter().all(reports)));
    let start = before.iter().map(|it| it.len()).sum::<usize>();
    is_job.then(|| start + split_reserved(command).0.len())
}

fn is_sourcing(command: &[ShellToken]) -> bool {
    matches!(split_reserved(command).1, [name, file, ..]
        if is_among(". source", &name.text) && file.is_word())
}

fn ends_in(command: &[ShellToken], operators: &[&str]) -> bool {
    command.last().is_some_and(|last| last.is(operators))
}

fn only_prints(command: &[ShellToken]) -> bool {
    let name = split_reserved(command).1.first().filter(|it| it.is_word());
    name.is_none_or(|name| is_among("date echo printf", &name.text)) && !writes_file(command)
}

/// Returns whether a command is a request that has no use for settings.
fn is_plain_ping(command: &[ShellToken]) -> bool {
    let is_ping = |step: &ShellStep| role_of_step(step, writes_file(command)) == Role::Ping;
    let needs_more = |word: &ShellToken| word.has_substitution() || names_file(&word.text);
    all_steps(command).iter().any(is_ping) && !command.iter().any(needs_more)
}

/// People read `.profile` or `.env` before any job, whether it needs that or not.
fn is_profile(command: &[ShellToken]) -> bool {
    let file = split_reserved(command).1[1].file_name();
    file.starts_with('.') || file == "profile"
}

/// Returns whether the user keeps the output of a command, or looks at its status. Otherwise a request or a
/// mail after it may be the job that needs the settings.
fn has_result(command: &[ShellToken], later: &[&[ShellToken]]) -> bool {
    let is_log =
        |pair: &[ShellToken]| pair[0].redirects_output() && !pair[1].text.starts_with("/dev/");
    let mut next = later.iter().take(1).copied().flatten();
    command.windows(2).any(is_log)
        || ends_in(command, &["||"])
        || next.any(|word| word.text.contains("$?"))
}
