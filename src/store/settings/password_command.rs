//! A `password-command`, which a caller can run ahead of the logins that need it.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::fields::{Fields, LoginSource};
use crate::store::Result;

/// Clones share what was fetched ahead.
#[derive(Clone)]
pub(crate) struct PasswordCommand {
    command: LoginSource,
    state: Arc<Mutex<CommandState>>,
}

#[derive(Default)]
struct CommandState {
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

    /// Returns the source for logins.
    pub(crate) fn source(&self) -> LoginSource {
        let own = self.clone();
        LoginSource {
            read_ahead: Arc::new(move || own.prefetched()),
            ..self.command.clone()
        }
    }

    /// Runs the command. Logins get its result, even an error, until [`Self::discard`].
    pub(crate) fn prefetch(&self) {
        let result = (self.command.read)(None);
        self.state().fetched = Some(result);
    }

    pub(crate) fn discard(&self) {
        self.state().fetched = None;
    }

    /// Returns whether a login has needed the password since the last call.
    pub(crate) fn take_password_needed_flag(&self) -> bool {
        std::mem::take(&mut self.state().was_needed)
    }

    fn prefetched(&self) -> Option<Result<Fields>> {
        let mut state = self.state();
        state.was_needed = true;
        state.fetched.clone()
    }

    fn state(&self) -> MutexGuard<'_, CommandState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for PasswordCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("password-command")
    }
}
