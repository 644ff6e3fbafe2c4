//! Signals processes, and waits for their end.
//!
//! The pid of a child stays reserved until this process waits for it. Any other pid
//! from `/proc` may belong to another process by the time a signal is sent. So a
//! pidfd pins the process first (pidfd_open(2)). Then its start time is compared,
//! and the signal goes through the pidfd.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::unistd::Pid;
use rustix::process::{PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use serde::{Deserialize, Serialize};

use super::tree::{Entry, is_alive, is_same_process};
use crate::system::{clock, signals};

/// The processes to terminate or kill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Scope {
    /// The job's process group.
    Group,
    /// Every process of the job.
    Tree,
}

/// Sends a signal to a process, unless its pid has been reused.
///
/// # Errors
///
/// Returns the error of pidfd_send_signal(2), except for a process that is gone.
/// EPERM means that it has changed its user.
pub fn signal(entry: &Entry, number: i32) -> io::Result<()> {
    signal_if(entry.pid, number, || is_same_process(entry))
}

/// Sends a signal if `is_the_one` confirms that the pid still belongs to the right process.
pub(super) fn signal_if(pid: Pid, number: i32, is_the_one: impl Fn() -> bool) -> io::Result<()> {
    match open_pidfd(pid) {
        Err(Errno::ESRCH) => Ok(()),
        _ if !is_the_one() => Ok(()),
        Ok(pinned) => send_by_pidfd(&pinned, number),
        // Kernels before 5.3 have no pidfds, and system call filters forbid them in
        // several ways.
        Err(_) => signals::send(pid, number),
    }
}

/// Signals each process, ignoring errors.
pub(crate) fn signal_all<'a>(entries: impl IntoIterator<Item = &'a Entry>, number: i32) {
    for entry in entries {
        signal(entry, number).ok();
    }
}

/// Waits up to `limit` for the end of a process, and returns whether it has ended. A
/// dead process that is not reaped counts as ended, and so does one that is gone.
pub fn await_end(pid: Pid, limit: Duration) -> bool {
    if let Ok(pinned) = open_pidfd(pid) {
        return clock::await_readable(&[pinned.as_fd()], limit) == Ok(true);
    }

    // It is gone, or the kernel is older than 5.3.
    let until = clock::now() + limit;
    while is_alive(pid) && clock::now() < until {
        clock::pause(Duration::from_millis(1));
    }
    !is_alive(pid)
}

pub(in crate::system) fn open_pidfd(pid: Pid) -> Result<OwnedFd, Errno> {
    // The kernel has the same answer for a pid that is not positive.
    let pid = rustix::process::Pid::from_raw(pid.as_raw().max(0)).ok_or(Errno::EINVAL)?;
    pidfd_open(pid, PidfdFlags::empty()).map_err(|error| Errno::from_raw(error.raw_os_error()))
}

/// Sends a signal, which must not be a real-time one. A process that has exited is not an error.
pub(in crate::system) fn send_by_pidfd(pinned: &OwnedFd, number: i32) -> io::Result<()> {
    let signal = Signal::from_named_raw(number).ok_or(Errno::EINVAL)?;
    match pidfd_send_signal(pinned, signal) {
        Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
