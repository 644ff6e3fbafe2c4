//! A `password-command`, which a caller can run ahead of the logins that need it.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::Result;
use super::fields::{Fields, LoginSource};

/// Clones share what was fetched ahead.
#[derive(Clone)]
pub(crate) struct PasswordCommand {
    command: LoginSource,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    fetched: Option<Result<Fields>>,
    was_needed: bool,
}

impl PasswordCommand {
    pub(crate) fn new(command: LoginSource) -> Self {
        Self {
            command,
            state: Arc::default(),
        }
    }

    /// Returns the source for logins. It runs the command, unless a result has been fetched.
    pub(crate) fn source(&self) -> LoginSource {
        let own = self.clone();
        LoginSource {
            is_command: true,
            read: Arc::new(move |limit| own.read(limit)),
        }
    }

    /// Runs the command. Logins get its result, even an error, until [`Self::discard`].
    pub(crate) fn fetch(&self) {
        let result = (self.command.read)(None);
        self.state().fetched = Some(result);
    }

    pub(crate) fn discard(&self) {
        self.state().fetched = None;
    }

    /// Returns whether a login has needed the password since the last call.
    pub(crate) fn take_was_needed(&self) -> bool {
        std::mem::take(&mut self.state().was_needed)
    }

    fn read(&self, limit: Option<Duration>) -> Result<Fields> {
        let fetched = {
            let mut state = self.state();
            state.was_needed = true;
            state.fetched.clone()
        };
        fetched.unwrap_or_else(|| (self.command.read)(limit))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for PasswordCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("password-command")
    }
}
