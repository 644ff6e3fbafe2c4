//! A process that is not a child of this one, identified so that a later process with the same
//! pid is never taken for it.

use std::fs;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;

use crate::system::clock;
use crate::system::processes::{self, Entry};

/// How often to poll a process that has no pidfd.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A process that was alive, and could be signalled, when it was found.
#[derive(Debug)]
pub(crate) struct WatchedProcess {
    pid: Pid,
    identity: Identity,
}

#[derive(Debug)]
enum Identity {
    /// A pidfd, which becomes readable when the process ends (pidfd_open(2)).
    Pinned(OwnedFd),
    /// Its start time, where the kernel is older than 5.3 or a filter forbids pidfds.
    Listed(Entry),
}

impl WatchedProcess {
    /// Finds the process with this positive pid. Fails with ESRCH if there is none or it is
    /// dead, and with EPERM if it may not be signalled.
    pub(crate) fn find(pid: Pid) -> Result<Self, Errno> {
        let identity = match processes::open_pidfd(pid) {
            Ok(pinned) => Identity::Pinned(pinned),
            // EINVAL and ENOENT mean that the id belongs to a thread.
            Err(Errno::ESRCH | Errno::EINVAL | Errno::ENOENT) => return Err(Errno::ESRCH),
            Err(_) => Identity::Listed(Entry::of(pid).ok_or(Errno::ESRCH)?),
        };
        kill(pid, None)?;
        let process = Self { pid, identity };
        if process.has_ended() {
            return Err(Errno::ESRCH);
        }
        Ok(process)
    }

    pub(crate) fn pid(&self) -> Pid {
        self.pid
    }

    /// Returns the name of its program or script. Its arguments might be secret.
    pub(crate) fn name(&self) -> Option<String> {
        let name = fs::read_to_string(format!("/proc/{}/comm", self.pid)).ok()?;
        Some(name.trim_end().to_owned())
    }

    /// Returns a descriptor that is readable once the process has ended. If there is none, poll
    /// every [`POLL_INTERVAL`].
    pub(crate) fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        match &self.identity {
            Identity::Pinned(pinned) => Some(pinned.as_fd()),
            Identity::Listed(_) => None,
        }
    }

    /// Returns whether the process is dead, reaped or not.
    pub(crate) fn has_ended(&self) -> bool {
        match &self.identity {
            Identity::Pinned(pinned) => {
                clock::await_readable(&[pinned.as_fd()], Duration::ZERO) == Ok(true)
            }
            Identity::Listed(entry) => entry.reread().is_none(),
        }
    }

    pub(crate) fn await_end(&self) {
        while !self.has_ended() {
            let has_waited = match self.descriptor() {
                Some(pidfd) => clock::await_readable(&[pidfd], Duration::from_secs(3600)).is_ok(),
                None => false,
            };
            if !has_waited {
                clock::pause(POLL_INTERVAL);
            }
        }
    }

    /// Signals the process, unless it has ended.
    pub(crate) fn signal(&self, number: i32) -> io::Result<()> {
        match &self.identity {
            Identity::Pinned(pinned) => processes::send_by_pidfd(pinned, number),
            Identity::Listed(entry) => processes::signal(entry, number),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test needs a process")]
    fn a_process_is_followed_with_and_without_a_pidfd() {
        let cat = Command::new("cat").stdin(Stdio::piped()).spawn();
        let mut cat = cat.expect("cat starts");
        let pid = Pid::from_raw(cat.id().cast_signed());
        let pinned = WatchedProcess::find(pid).expect("it is alive");
        let identity = Identity::Listed(Entry::of(pid).expect("an entry"));
        let listed = WatchedProcess { pid, identity };
        assert!(!pinned.has_ended() && !listed.has_ended());

        listed.signal(nix::libc::SIGKILL).expect("it is ours");
        listed.await_end();
        pinned.await_end();
        assert_eq!(
            WatchedProcess::find(pid).err(),
            Some(Errno::ESRCH),
            "a zombie"
        );
        cat.wait().expect("it is reaped");
        assert!(pinned.has_ended() && listed.has_ended());
    }
}
