//! Shares the terminal with the job, and suspends dblock along with it.

use nix::unistd::{Pid, getpgrp};

use crate::job::guard::{Guard, Report};
use crate::system::signals::{self, Sig};
use crate::system::terminal::{self, Terminal};

pub(crate) struct JobControl<'a> {
    pub guard: &'a mut Guard,
    pub terminal: Option<&'a Terminal>,
}

impl JobControl<'_> {
    /// Moves the terminal as a report of the guard requires. Returns the report, unless that has settled it.
    pub(crate) fn follow(&mut self, report: Report) -> Option<Report> {
        match report {
            // Signals such as Ctrl-C now reach dblock, which forwards them to the job's remaining processes.
            Report::NotStarted(_) | Report::Left | Report::Gone => {
                self.take_terminal_back(self.guard.leader());
            }
            // The job is in another session now, so the keyboard's signals have to reach dblock.
            Report::Detached { former, .. } => self.take_terminal_back(Some(Pid::from_raw(former))),
            // The job stopped because it needs the terminal, which dblock now has. This happens
            // after `fg`, because a shell sends no signal to a background job that is running.
            Report::Stopped(Some(number))
                if signals::lacks_terminal(number) && self.hand_terminal_over() =>
            {
                self.guard.forward(Sig::Cont);
                return None;
            }
            _ => {}
        }
        Some(report)
    }

    pub(crate) fn continue_job(&mut self) {
        self.hand_terminal_over();
        self.guard.forward(Sig::Cont);
    }

    fn take_terminal_back(&self, group: Option<Pid>) {
        if let Some(terminal) = self.terminal {
            terminal.take_back(group);
        }
    }

    /// Gives the job the terminal if a shell has put dblock into its
    /// foreground. Returns whether the job got it.
    fn hand_terminal_over(&mut self) -> bool {
        let handed_over = match (self.terminal, self.guard.leader()) {
            (Some(terminal), Some(leader)) => terminal.hand_over(leader),
            _ => false,
        };
        if handed_over && terminal::is_orphaned() {
            self.guard.orphan_job();
        }
        handed_over
    }

    /// Orphans the job's process group if dblock's is orphaned, so that the kernel stops both or
    /// neither. The exception is a foreground pipeline, where a stop is the only sign that the job
    /// needs the terminal.
    pub(crate) fn orphan_job_group_if_ours_is_orphaned(&mut self) {
        let is_foreground_pipeline = terminal::in_pipeline() && self.is_in_foreground();
        if !is_foreground_pipeline && terminal::is_orphaned() {
            self.guard.orphan_job();
        }
    }

    fn is_in_foreground(&self) -> bool {
        match self.terminal {
            Some(terminal) => terminal.is_in_foreground(getpgrp()),
            None => false,
        }
    }

    /// Suspends dblock along with the job, until dblock is continued. If the terminal has stopped the
    /// job with a signal, dblock's whole group gets that.
    ///
    /// If the shell that could continue them has exited, dblock keeps running and orphans the job, so
    /// that the kernel does not stop the job again.
    pub(crate) fn suspend_with_job(&mut self, by_terminal: Option<i32>) {
        self.take_terminal_back(self.guard.leader());
        if terminal::is_orphaned() {
            self.orphan_job_group_if_ours_is_orphaned();
        } else if let Some(number) = by_terminal {
            signals::stop_group(number);
        } else {
            signals::stop_self(Sig::Tstp.number());
        }
    }
}
