//! Runs a task in a process like those that cron starts: as a line's user, in that user's home,
//! without a terminal, and with the crontab's variables in place of the caller's.
//!
//! A user's settings can name a password command and a lock file, so dblock must not use those
//! settings as root.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Read as _};

use anyhow::{Context as _, Error, anyhow};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::{self, User, geteuid};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::machine::{Account, Machine};
use crate::cli::StoreArgs;
use crate::commands::session::Session;
use crate::commands::shared::exits::problem_of;
use crate::config::{ConfigError, Sources};
use crate::crontab::Launch;
use crate::exit::{Exit, Status};
use crate::output::Console;
use crate::problem::{Problem, problem};
use crate::store::StoreError;
use crate::system::{account, fork};

/// An error sent to the parent process. The variants keep enough of its type to choose the exit status.
#[derive(Serialize, Deserialize)]
enum ChildError {
    Unavailable(Problem),
    Settings(Problem),
    Internal(Problem),
}

impl From<Error> for ChildError {
    fn from(error: Error) -> Self {
        let exit = Exit::of(&error);
        let text = problem_of(&error);
        if exit == Status::Unavailable.into() {
            Self::Unavailable(text)
        } else if exit == Status::Internal.into() {
            Self::Internal(text)
        } else {
            Self::Settings(text)
        }
    }
}

impl From<ChildError> for Error {
    fn from(failure: ChildError) -> Self {
        match failure {
            ChildError::Unavailable(text) => StoreError::Unreachable(text).into(),
            ChildError::Settings(text) => ConfigError::Config(text).into(),
            ChildError::Internal(text) => anyhow!(text),
        }
    }
}

/// Runs `task` with the session that the line's dblock would have, and returns the result. Call
/// this before any thread is started.
pub(super) fn run_as_cron<T: Serialize + DeserializeOwned>(
    launch: &Launch<'_>,
    account: &Account,
    machine: &Machine,
    console: Console,
    task: impl FnOnce(&mut Session) -> Result<T, Error>,
) -> Result<T, Error> {
    let variables = account.variables(machine.variables_of(launch));
    run_with_variables(&launch.store, account, &variables, console, task)
}

/// Like [`run_as_cron`], for a line whose whole environment is known.
pub(in crate::commands) fn run_with_variables<T: Serialize + DeserializeOwned>(
    store: &StoreArgs,
    account: &Account,
    variables: &[(&str, OsString)],
    console: Console,
    task: impl FnOnce(&mut Session) -> Result<T, Error>,
) -> Result<T, Error> {
    let (reader, writer) = io::pipe()?;
    let (child, mut reader) = fork::spawn(c"dblock", reader, move |mask| {
        mask.thread_set_mask()?;
        let result = imitate_cron(account, variables).and_then(|()| {
            let mut session = Session::from_store_args(None, Sources::new(store));
            session.console = console;
            task(&mut session)
        });

        let answer = serde_json::to_vec(&result.map_err(ChildError::from))?;
        io::Write::write_all(&mut &writer, &answer)
    })?;

    let mut answer = Vec::new();
    reader.read_to_end(&mut answer)?;
    fork::join(child);

    let result: Result<T, ChildError> =
        serde_json::from_slice(&answer).context("the process that queries the store has died")?;
    Ok(result?)
}

/// Gives this process the session, user, directory and variables of a cron job.
fn imitate_cron(account: &Account, variables: &[(&str, OsString)]) -> Result<(), Error> {
    unistd::setsid()?;
    unistd::dup2_stdin(File::open("/dev/null")?)?;
    if let Some(user) = &account.user
        && user.uid != geteuid()
    {
        become_user(user)?;
    }

    // Ctrl-C no longer reaches this session, so die with the parent. This must come after switching
    // user, which clears the parent-death signal.
    set_pdeathsig(Signal::SIGKILL)?;

    enter_home(variables)?;
    account::replace_environment(variables);
    Ok(())
}

/// Changes to the directory in which cron starts a job that has these variables.
pub(in crate::commands) fn enter_home(variables: &[(&str, OsString)]) -> io::Result<()> {
    let home = match variables.iter().rfind(|(name, _)| *name == "HOME") {
        Some((_, home)) => home.clone(),
        None => OsString::new(),
    };
    // Debian's cron runs a job even if the user's home directory is missing.
    std::env::set_current_dir(home).or_else(|_| std::env::set_current_dir("/"))
}

pub(in crate::commands) fn become_user(user: &User) -> Result<(), ConfigError> {
    account::become_user(user).map_err(|error| {
        ConfigError::Config(problem!(
            "cannot switch to the job's user ({error})",
            "run this command as root"
        ))
    })
}
