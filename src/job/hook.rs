//! A hook that runs with a time limit, and the words for its failures.

use std::ffi::OsStr;
use std::io;
use std::time::Duration;

use super::child::Helper;
use crate::system::clock::{self, Tick};
use crate::system::processes::Ended;

/// How long a hook may take.
const LIMIT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct RunningHook {
    helper: Helper,
    deadline: Tick,
}

/// Why a hook has not succeeded. The text follows "the command".
#[derive(Debug, thiserror::Error)]
pub(crate) enum HookError {
    #[error("could not be run: {0}")]
    Io(#[from] io::Error),
    #[error("failed: {0}")]
    Failed(Ended),
    #[error("took longer than {}s and was killed", LIMIT.as_secs())]
    TimedOut,
}

impl RunningHook {
    /// Starts a shell command without the `hidden` variables, and with these others.
    pub(crate) fn start(
        command: &OsStr,
        hidden: &[&str],
        variables: &[(&'static str, String)],
    ) -> Result<Self, HookError> {
        Ok(Self {
            helper: Helper::start(command, hidden, variables)?,
            deadline: clock::now() + LIMIT,
        })
    }

    /// Returns the hook while it runs, and `None` once it has succeeded. Kills it if its time is
    /// up.
    pub(crate) fn poll(mut self) -> Result<Option<Self>, HookError> {
        match self.helper.ended()? {
            Some(Ended::Exited(0)) => Ok(None),
            Some(ended) => Err(HookError::Failed(ended)),
            None if clock::now() < self.deadline => Ok(Some(self)),
            None => {
                self.kill()?;
                Err(HookError::TimedOut)
            }
        }
    }

    pub(crate) fn kill(self) -> io::Result<()> {
        self.helper.kill()
    }
}
