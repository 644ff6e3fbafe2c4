//! A shell command that dblock runs for the user, with a time limit: `--on-failure` and similar
//! options, and the `--command` of `alert`.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::process::Stdio;
use std::time::Duration;

use super::child::Helper;
use crate::system::clock::{self, Tick};
use crate::system::processes::Ended;
use crate::system::signals::Sig;

/// How long a hook may take, unless it has a limit of its own.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// How often to check whether a hook has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(crate) struct RunningHook {
    helper: Helper,
    started: Tick,
    limit: Duration,
}

/// Why a hook has not succeeded. The text follows "the command".
#[derive(Debug, thiserror::Error)]
pub(crate) enum HookError {
    #[error("could not be run: {0}")]
    Io(#[from] io::Error),
    #[error("failed: {0}")]
    Failed(Ended),
    #[error("took longer than {}s and was killed", .0.as_secs())]
    TimedOut(Duration),
    #[error("was killed, because a signal asked dblock to stop")]
    Interrupted(Sig),
}

impl RunningHook {
    /// Starts a shell command without input. Removes `hidden` from its environment, and adds
    /// `variables`.
    pub(crate) fn start(
        command: &OsStr,
        hidden: &[&str],
        variables: &[(&'static str, String)],
    ) -> Result<Self, HookError> {
        Self::start_with_streams(
            Stdio::null(),
            None,
            DEFAULT_TIMEOUT,
            command,
            hidden,
            variables,
        )
    }

    /// Like `start`, but with the given input and time limit, and an optional file for the output.
    pub(crate) fn start_with_streams(
        input: Stdio,
        output: Option<&File>,
        limit: Duration,
        command: &OsStr,
        hidden: &[&str],
        variables: &[(&'static str, String)],
    ) -> Result<Self, HookError> {
        Ok(Self {
            helper: Helper::start(input, output, command, hidden, variables)?,
            started: clock::now(),
            limit,
        })
    }

    /// Returns the hook while it runs, and `None` once it has succeeded. Kills it if its time is
    /// up.
    pub(crate) fn poll(mut self) -> Result<Option<Self>, HookError> {
        match self.helper.ended()? {
            Some(Ended::Exited(0)) => Ok(None),
            Some(ended) => Err(HookError::Failed(ended)),
            None if clock::now() - self.started < self.limit => Ok(Some(self)),
            None => {
                self.helper.kill()?;
                Err(HookError::TimedOut(self.limit))
            }
        }
    }

    /// Waits until the hook has ended, and calls `meanwhile` every few milliseconds.
    pub(crate) fn wait(self, mut meanwhile: impl FnMut()) -> Result<(), HookError> {
        self.wait_with_pause(|interval| {
            meanwhile();
            clock::pause(interval);
            Ok(None)
        })
    }

    /// Like `wait`, but sleeps by calling `pause`. If `pause` returns a signal, the hook is killed.
    pub(crate) fn wait_with_pause(
        self,
        mut pause: impl FnMut(Duration) -> io::Result<Option<Sig>>,
    ) -> Result<(), HookError> {
        let mut running = self.poll()?;
        while let Some(hook) = running {
            if let Some(sig) = pause(POLL_INTERVAL)? {
                hook.helper.kill()?;
                return Err(HookError::Interrupted(sig));
            }
            running = hook.poll()?;
        }
        Ok(())
    }
}
