//! Processes, identified so that a reused pid is never mistaken for the old process.

use std::fs;

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;

use super::wait;

/// One process: its pid and its start time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Process {
    pid: i32,
    started: u64,
}

/// What `/proc/PID/stat` says.
struct Stat {
    state: char,
    group: i32,
    started: u64,
}

fn stat(pid: i32) -> Option<Stat> {
    let text = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The command's name is in parentheses and may contain anything.
    let (_, rest) = text.rsplit_once(')')?;
    let fields: Vec<&str> = rest.split_whitespace().collect();
    Some(Stat {
        state: fields.first()?.chars().next()?,
        group: fields.get(2)?.parse().ok()?,
        started: fields.get(19)?.parse().ok()?,
    })
}

impl Process {
    /// Returns the process that has this pid now.
    pub(crate) fn of(pid: i32) -> Option<Self> {
        let started = stat(pid)?.started;
        Some(Self { pid, started })
    }

    /// Returns the living process whose pid a job has printed.
    #[track_caller]
    pub(crate) fn printed(line: &str) -> Self {
        let pid = line
            .trim()
            .parse()
            .unwrap_or_else(|_| panic!("{line:?} is not a pid"));
        Self::of(pid).unwrap_or_else(|| panic!("process {pid} is gone already"))
    }

    /// Returns the pid.
    pub(crate) fn pid(self) -> i32 {
        self.pid
    }

    fn stat(self) -> Option<Stat> {
        stat(self.pid).filter(|now| now.started == self.started)
    }

    /// Returns whether the process can still execute. A zombie cannot.
    pub(crate) fn is_alive(self) -> bool {
        self.stat()
            .is_some_and(|now| !matches!(now.state, 'Z' | 'X'))
    }

    /// Returns the process's group, if the process is still there.
    pub(crate) fn group(self) -> Option<i32> {
        self.stat().map(|now| now.group)
    }

    /// Waits until the process is stopped, as by SIGSTOP.
    #[track_caller]
    pub(crate) fn wait_until_stopped(self) {
        wait::until("the process to be stopped", || match self.stat() {
            Some(now) if now.state == 'T' => Ok(()),
            Some(now) => Err(format!("{self:?} is in state {}", now.state)),
            None => Err(format!("{self:?} is gone")),
        });
    }

    /// Sends a signal to the process alone.
    #[track_caller]
    pub(crate) fn signal(self, signal: Signal) {
        assert!(self.stat().is_some(), "{self:?} is gone before {signal}");
        kill(Pid::from_raw(self.pid), signal).expect("the process can be signalled");
    }

    /// Kills the process alone, and waits until it is dead.
    #[track_caller]
    pub(crate) fn kill(self) {
        self.signal(Signal::SIGKILL);
        wait::until("the process to die", || {
            wait::check(!self.is_alive(), format!("{self:?} is alive"))
        });
    }

    /// Kills the process and its group, if it still exists. This is the cleanup after a failed
    /// test, so errors are ignored.
    pub(crate) fn destroy(self) {
        if let Some(now) = self.stat() {
            if now.group == self.pid {
                killpg(Pid::from_raw(self.pid), Signal::SIGKILL).ok();
            }
            kill(Pid::from_raw(self.pid), Signal::SIGKILL).ok();
        }
    }
}
