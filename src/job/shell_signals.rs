//! Decides which stops and interruptions of the job dblock passes on to its shell. Pure.

use std::mem;
use std::time::Duration;

use crate::job::outcome::Outcome;
use crate::system::clock::Tick;
use crate::system::processes::Ended;
use crate::system::signals::Sig;

/// How long a forwarded stop signal may take to stop the job.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct ShellSignals {
    /// Whether the terminal has stopped the job, and dblock with it.
    is_suspended: bool,
    /// The keyboard's signal that ended the job.
    pub interrupted: Option<i32>,
    /// When SIGTSTP last reached dblock itself.
    stop_forwarded_at: Option<Tick>,
}

impl ShellSignals {
    pub(crate) fn is_suspended(&self) -> bool {
        self.is_suspended
    }

    pub(crate) fn note_forwarded(&mut self, sig: Sig, now: Tick) {
        if sig == Sig::Tstp {
            self.stop_forwarded_at = Some(now);
        }
    }

    /// Notes that the job has stopped, and returns whether dblock has to stop too. If another process
    /// paused the job, the terminal is not involved, and dblock carries on.
    pub(crate) fn begin_suspension(&mut self, by_terminal: Option<i32>, now: Tick) -> bool {
        let forwarded_at = self.stop_forwarded_at.take();
        let must_stop =
            by_terminal.is_some() || forwarded_at.is_some_and(|at| now - at < STOP_TIMEOUT);
        self.is_suspended |= must_stop;
        must_stop
    }

    /// Returns whether dblock was suspended.
    pub(crate) fn end_suspension(&mut self) -> bool {
        mem::take(&mut self.is_suspended)
    }

    /// Returns the keyboard's signal if that has ended the job. The rest of dblock's process group
    /// was in the background, and has missed it.
    pub(crate) fn missed_by_group(&self, outcome: &Outcome) -> Option<i32> {
        self.interrupted
            .filter(|number| *outcome == Outcome::Ended(Ended::Signaled(*number)))
    }
}
