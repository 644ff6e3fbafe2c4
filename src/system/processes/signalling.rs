//! Signals processes, and waits for their end.
//!
//! The pid of a child stays reserved until this process waits for it. Any other pid
//! from `/proc` may belong to another process by the time a signal is sent. So a
//! pidfd pins the process first (pidfd_open(2)). Then its start time is compared,
//! and the signal goes through the pidfd.

use std::io;
use std::os::fd::{AsFd, AsRawFd, FromRawFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;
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

#[expect(unsafe_code, reason = "nix has no pidfds")]
pub(in crate::system) fn open_pidfd(pid: Pid) -> Result<OwnedFd, Errno> {
    // SAFETY: pidfd_open takes two numbers and returns a new descriptor, which
    // nobody else owns.
    unsafe {
        let result = libc::syscall(libc::SYS_pidfd_open, pid.as_raw(), 0);
        let number = i32::try_from(Errno::result(result)?).map_err(|_| Errno::EBADF)?;
        Ok(OwnedFd::from_raw_fd(number))
    }
}

#[expect(unsafe_code, reason = "nix has no pidfds")]
pub(in crate::system) fn send_by_pidfd(pinned: &OwnedFd, number: i32) -> io::Result<()> {
    let pidfd = pinned.as_raw_fd();
    let info = std::ptr::null::<libc::siginfo_t>();
    // SAFETY: the descriptor is open, and a null pointer for the information
    // makes the kernel fill it in.
    let result = unsafe { libc::syscall(libc::SYS_pidfd_send_signal, pidfd, number, info, 0) };
    match Errno::result(result) {
        Ok(_) | Err(Errno::ESRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}
