//! Shares the terminal with the job, and suspends dblock along with it.

use super::Runner;
use crate::job::supervisor::Event;
use crate::system::signals::Sig;
use crate::system::terminal;
use nix::unistd::getpgrp;

impl Runner {
    pub(super) fn take_terminal_back(&self) {
        if let Some(terminal) = &self.setup.terminal {
            terminal.take_back(self.setup.guard.leader());
        }
    }

    /// Gives the job the terminal if a shell has put dblock into its
    /// foreground. Returns whether the job got it.
    pub(super) fn hand_terminal_over(&mut self) -> bool {
        let handed_over = match (&self.setup.terminal, self.setup.guard.leader()) {
            (Some(terminal), Some(leader)) => terminal.hand_over(leader),
            _ => false,
        };
        if handed_over && terminal::is_orphaned() {
            self.setup.guard.orphan_job();
        }
        handed_over
    }

    /// Orphans the job's process group if dblock's is orphaned, so that the kernel stops both or
    /// neither. The exception is a foreground pipeline, where a stop is the only sign that the job
    /// needs the terminal.
    pub(super) fn orphan_job_group_if_ours_is_orphaned(&mut self) {
        let is_foreground_pipeline = terminal::in_pipeline() && self.is_in_foreground();
        if !is_foreground_pipeline && terminal::is_orphaned() {
            self.setup.guard.orphan_job();
        }
    }

    fn is_in_foreground(&self) -> bool {
        match &self.setup.terminal {
            Some(terminal) => terminal.is_in_foreground(getpgrp()),
            None => false,
        }
    }

    /// Suspends dblock along with the job, until both are continued. If the shell that could
    /// continue them has exited, dblock keeps running and orphans the job, so that the kernel does
    /// not stop the job again.
    pub(super) fn suspend_with_job(&mut self, stop: impl FnOnce()) -> Option<Event> {
        self.take_terminal_back();
        if terminal::is_orphaned() {
            self.orphan_job_group_if_ours_is_orphaned();
        } else {
            stop();
        }
        Some(Event::Signal(Sig::Cont))
    }
}
