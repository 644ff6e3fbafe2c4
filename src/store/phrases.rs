//! The phrases by which dblock recognises its own errors. Pure.
//!
//! [`StoreError`] is public and exhaustive, and holds only a text. So is `ConfigError`, which also
//! reaches a store when a login reads the settings again. A cause that has to be recognised after
//! it has passed through either is worded with a phrase from here, and recognised only here.

use std::time::Duration;

use super::error::StoreError;

/// How the text of a failed `password-command` begins.
const PASSWORD_COMMAND: &str = "password-command (";

/// Returns the text for a `password-command` that was set in `origin` and has gone wrong.
pub(crate) fn password_command_message(origin: &str, what: &str) -> String {
    format!("{PASSWORD_COMMAND}{origin}) {what}")
}

/// Returns whether there was no password to try, because `password-command` has failed.
pub(crate) fn is_failed_password_command(error: &StoreError) -> bool {
    matches!(error, StoreError::Denied(text) if text.contains(PASSWORD_COMMAND))
}

/// How the advice begins if a server allows only shorter leases. A comma follows the length.
const USE_SHORTER_TTL: &str = "use a --ttl of at most ";

#[cfg(feature = "zookeeper")]
pub(super) fn advice_to_shorten_ttl(longest: Duration) -> String {
    format!("{USE_SHORTER_TTL}{}", humantime::format_duration(longest))
}

/// Returns the longest lease that a server allows, if it has refused a longer one.
pub(crate) fn ttl_limit_in(error: &StoreError) -> Option<Duration> {
    let StoreError::Denied(text) = error else {
        return None;
    };
    let (_, advice) = text.split_once(USE_SHORTER_TTL)?;
    let (longest, _) = advice.split_once(',')?;
    humantime::parse_duration(longest).ok()
}

/// The advice if connecting has taken too long.
pub(crate) const RAISE_CONNECT_TIMEOUT: &str = "raise --connect-timeout";

pub(crate) fn with_advice_for_slow_server(text: &str) -> String {
    format!("{text}; if it is slow to wake up, {RAISE_CONNECT_TIMEOUT}")
}

pub(crate) fn without_advice_for_slow_server(text: &str) -> String {
    text.replace(&with_advice_for_slow_server(""), "")
}

pub(crate) fn advises_connect_timeout(text: &str) -> bool {
    text.contains(RAISE_CONNECT_TIMEOUT)
}

/// The advice for a missing password. The longer forms are for tables, which cannot format a text.
pub(super) const SET_PASSWORD: &str = "set DBLOCK_PASSWORD";
pub(super) const SET_PASSWORD_OR_FILE: &str = "set DBLOCK_PASSWORD or DBLOCK_PASSWORD_FILE";
pub(super) const ASKS_FOR_PASSWORD: &str = "asks for a password: set DBLOCK_PASSWORD";

/// Drops that advice if it is a clause of its own.
#[cfg(feature = "net")]
pub(super) fn without_advice_to_set_password(text: &str) -> &str {
    text.split_once(&format!(" {SET_PASSWORD}"))
        .and_then(|(problem, _)| problem.strip_suffix([';', ':']))
        .unwrap_or(text)
}

/// Replaces advice about the command's settings, which `Client::open` does not read.
pub(super) fn with_advice_for_library(text: &str) -> String {
    match text.split_once(SET_PASSWORD) {
        Some((problem, _)) => format!("{problem}pass the password to Client::open_with_password"),
        None => text.replace("'dblock config show'", "the URL and the password"),
    }
}

/// How the advice begins if a password file is root's.
pub(crate) const IF_JOBS_RUN_AS_ANOTHER_USER: &str = "if the jobs run as another user";

/// The advice if only another user has access, and its longer forms.
pub(crate) const SWITCH_USER: &str = "run dblock as that user";
pub(super) const SWITCH_USER_OR_NAME_HOST: &str =
    "run dblock as that user, or name a host to use a password";
pub(super) const USE_PASSWORD_OR_SWITCH_USER: &str =
    "use an account with a password, or run dblock as that user through the socket";

/// The advice for a locked account, and its longer forms. A move to another database ends by locking
/// the old account. If a host with the old URL unlocks it, each job runs once in each store.
const CHECK_URL_IS_CURRENT: &str = "first check that the URL is still current";
pub(super) const CHECK_URL_OR_UNLOCK: &str = "first check that the URL is still current, because after \
    a move the old account must stay locked; if the URL is right, make sure the account has a \
    password, and unlock it with ALTER USER ... ACCOUNT UNLOCK";
pub(super) const CHECK_URL_OR_ALLOW_LOGIN: &str = "first check that the URL is still current, because \
    after a move the old role must stay locked out; if the URL is right, let the role log in with \
    ALTER ROLE ... LOGIN";

pub(crate) fn is_locked_account(error: &StoreError) -> bool {
    matches!(error, StoreError::Denied(text) if text.contains(CHECK_URL_IS_CURRENT))
}

/// Advice that a person at a shell can follow, but a line of a crontab cannot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShellAdvice {
    SetPassword,
    SwitchUser,
}

/// Returns the advice for a shell that a text has, and what comes before it.
pub(crate) fn shell_advice(text: &str) -> Option<(&str, ShellAdvice)> {
    if let Some((problem, _)) = text.split_once(SET_PASSWORD) {
        return Some((problem, ShellAdvice::SetPassword));
    }

    let (problem, _) = text
        .split_once(SWITCH_USER)
        .or_else(|| text.split_once(IF_JOBS_RUN_AS_ANOTHER_USER))?;
    Some((problem, ShellAdvice::SwitchUser))
}

/// The advice for a fault of the tables that `dblock init` mends, in its three forms.
pub(super) const RUN_INIT: &str = "run 'dblock init'";
pub(super) const RUN_INIT_TO_UPGRADE: &str = "run 'dblock init' to upgrade them";
pub(super) const CREATE_WITH_INIT: &str = "create them with 'dblock init'";

pub(super) fn advises_init(text: &str) -> bool {
    text.contains(RUN_INIT) || text.contains(CREATE_WITH_INIT)
}

/// What comes before the statements that mend the tables.
const RUN_STATEMENTS: &str = "ask an administrator to run this in dblock's database:";

/// Returns the text for a fault of the tables that these statements mend.
pub(super) fn with_statements(problem: &str, statements: &[String]) -> String {
    format!("{problem}; {RUN_STATEMENTS} {};", statements.join("; "))
}

/// Splits a text of [`with_statements`] into the problem and the remedy of a finding, in which each
/// statement has a line of its own.
pub(crate) fn split_off_statements(text: &str) -> Option<(&str, String)> {
    let (problem, statements) = text.split_once(&format!("; {RUN_STATEMENTS} "))?;
    let lines = statements.replace("; ", ";\n");
    Some((problem, format!("{RUN_STATEMENTS}\n{lines}")))
}

/// How an error begins if the server says that a table is missing.
pub(super) const TABLES_ARE_MISSING: &str = "the tables are missing";

/// What follows the name of a table that is not in the server's catalog.
pub(super) const DOES_NOT_EXIST: &str = "does not exist";

/// Returns whether an error of the schema is about a missing table.
pub(super) fn lacks_tables(text: &str) -> bool {
    text.contains(TABLES_ARE_MISSING) || text.contains(DOES_NOT_EXIST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longer_forms_are_recognised() {
        for (text, expected) in [
            (SET_PASSWORD_OR_FILE, ShellAdvice::SetPassword),
            (ASKS_FOR_PASSWORD, ShellAdvice::SetPassword),
            (SWITCH_USER_OR_NAME_HOST, ShellAdvice::SwitchUser),
            (USE_PASSWORD_OR_SWITCH_USER, ShellAdvice::SwitchUser),
        ] {
            let found = shell_advice(text).map(|(_, advice)| advice);
            assert_eq!(found, Some(expected), "{text}");
        }
        assert!(advises_init(RUN_INIT_TO_UPGRADE));
        for text in [CHECK_URL_OR_UNLOCK, CHECK_URL_OR_ALLOW_LOGIN] {
            assert!(is_locked_account(&StoreError::Denied(text.to_owned())));
        }
    }
}
