//! Whether the pings after a job would do the same as a hook. A hook has dblock's directory and
//! variables, runs in /bin/sh, and follows each success.

use crate::crontab::judge::roles::Parts;
use crate::crontab::read::command::is_built_in;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{is_among, split_reserved};
use crate::crontab::read::syntax::AndOr;

/// `before` are the commands before those with these parts, and `shell` is the name of their shell.
pub(super) fn can_replace_pings(parts: &Parts<'_, '_>, before: &[AndOr<'_>], shell: &str) -> bool {
    // In `JOB && PING || HANDLER`, a handler that succeeds would bring the hook about.
    if !parts.handlers.is_empty() {
        return false;
    }
    let pipelines = parts.preparation.iter().chain(parts.work);
    let earlier = (before.iter().map(|it| it.tokens)).chain(pipelines.map(|it| it.tokens));
    let commands = earlier.flat_map(|tokens| tokens.split(ShellToken::is_control));
    let commands = commands.map(|command| split_reserved(command).1);
    let commands = Vec::from_iter(commands.filter(|command| !command.is_empty()));
    let has_moved = commands.iter().any(|command| command[0].text == "cd");
    let is_of_sh = is_among("dash sh", shell);
    // In `NAME=$(curl URL 2>&1)`, the first word has the arguments.
    let mut arguments = parts.pings.iter().flat_map(|ping| match ping.tokens {
        [program, arguments @ ..] if !program.is_assignment() => arguments,
        words => words,
    });
    !commands.iter().any(|command| may_set_variables(command))
        && !arguments
            .any(|it| (has_moved && may_use_directory(it)) || (!is_of_sh && may_need_bash(it)))
}

fn may_set_variables(command: &[ShellToken]) -> bool {
    let name = &command[0].text;
    command.iter().all(ShellToken::is_assignment)
        || (is_built_in(name) && !is_among("cd echo printf", name))
}

fn may_use_directory(token: &ShellToken) -> bool {
    let text = &token.text;
    let asks_shell = ["$(", "`", "PWD"].iter().any(|form| text.contains(form));
    let is_no_relative_path =
        text.starts_with(['-', '/', '$']) || text.contains("://") || text.parse::<u32>().is_ok();
    token.is_word() && (asks_shell || !is_no_relative_path)
}

fn may_need_bash(token: &ShellToken) -> bool {
    token.has_substitution() || token.text.starts_with("&>") || token.text == "<<<"
}
