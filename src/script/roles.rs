//! Tells the job in a shell command from what only prepares for it or reports on it.
//!
//! These are guesses, so they serve only advice. `verdict/work.rs` decides for a run.

use super::requests::transfers_file;
use super::shell::ShellToken;
use super::steps::{ShellStep, is_among};
pub(crate) use super::words::FILTERS;
use super::words::{BUILT_IN, MESSENGERS, TESTS};

const ROLES_OF_HOST: &str = "leader master primary";

/// How likely a command is to be the job itself, from the least likely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// Such as `cd`, `echo`, `date` or a test. Its status says nothing about the job.
    Incidental,
    /// A request with curl or wget that neither sends nor saves a file.
    Ping,
    /// Any other program of the system. It may be the job, unless there is a better candidate: in
    /// `rm -f old; /opt/report.sh` it is not.
    SystemProgram,
    /// One of the user's own programs.
    Job,
}

pub(crate) fn role_of_step(step: &ShellStep) -> Role {
    let is_own = !step.is_system_program() || step.script().starts_with("/usr/local/");
    // `/opt/export` only shares the name of a preparation.
    let is_of_shell = is_built_in(&step.words[0].text) || (is_preparation(&step.words) && !is_own);
    let is_filter = FILTERS.contains(&step.program());
    if is_of_shell || is_filter || step.is_one_of("break continue date seq") || is_test(step) {
        return Role::Incidental;
    }

    if step.is_one_of("curl wget") && !transfers_file(step) {
        return Role::Ping;
    }

    let is_interpreted = step.script() != step.words[0].text;
    if is_own || is_interpreted {
        Role::Job
    } else {
        Role::SystemProgram
    }
}

pub(crate) fn is_test(step: &ShellStep) -> bool {
    step.is_condition || step.is_one_of(TESTS) || has_word_in_name(step, "is")
}

/// Unlike [`is_test`], this counts any program that is named after the role of a host. That is enough to leave an
/// entry unchanged, but not to pass over its status: `backup-master` is a job.
pub(crate) fn may_be_test(step: &ShellStep) -> bool {
    is_test(step) || is_named_after_host_role(step)
}

fn is_named_after_host_role(step: &ShellStep) -> bool {
    has_word_in_name(step, ROLES_OF_HOST)
}

/// Returns whether a step is a request such as `curl URL/primary`. The role has to be the whole end of the path,
/// because `…/sync-master-data` is a job.
pub(crate) fn requests_host_role(step: &ShellStep) -> bool {
    role_of_step(&step.as_non_condition()) == Role::Ping
        && step.operands().any(url_ends_in_host_role)
}

fn url_ends_in_host_role(url: &str) -> bool {
    let address = url.split('?').next().unwrap_or_default();
    let Some((before, name)) = address.trim_end_matches('/').rsplit_once('/') else {
        return false;
    };

    // As in `http://primary`.
    let is_server = before.ends_with('/');
    let role = name.trim_start_matches("is").trim_start_matches(['-', '_']);
    !is_server && is_among(ROLES_OF_HOST, &role.to_lowercase())
}

fn has_word_in_name(step: &ShellStep, words: &str) -> bool {
    step.program()
        .split(['-', '_', '.'])
        .any(|word| is_among(words, word))
}

/// Returns whether a step does no work of its own, but at most sends a message.
pub(crate) fn at_most_sends_message(step: &ShellStep) -> bool {
    role_of_step(step) <= Role::Ping || step.is_one_of(MESSENGERS)
}

/// Returns whether a step could be the job. Unlike `cd`, `echo` or `logger`, a request could.
pub(crate) fn does_work(step: &ShellStep) -> bool {
    role_of_step(step) > Role::Incidental && !step.is_one_of(MESSENGERS) && !step.is_one_of("yes")
}

pub(crate) fn is_built_in(name: &str) -> bool {
    is_among(BUILT_IN, name)
}

/// Returns whether a simple command only prepares for the next one, or decides whether it runs.
pub(crate) fn is_preparation(command: &[ShellToken]) -> bool {
    const NAMES: &str = "cd test [ [[ sleep . source export set umask ulimit mkdir true : if then ! \
         command pgrep mountpoint";

    let program = command.iter().find(|word| !word.is_assignment());
    program.is_none_or(|program| is_among(NAMES, program.file_name()))
}
