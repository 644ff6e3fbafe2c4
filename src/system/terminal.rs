//! The terminal's foreground process group. While the job runs, this is the job's
//! group, if it was dblock's before.
//!
//! A process group in the background is stopped when it reads the terminal (SIGTTIN),
//! so the job's group must be in the foreground. The keyboard's signals then reach
//! the job and not dblock. In a pipeline, the job gets the foreground only when it
//! needs it, because other members may need it, too.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::OpenOptionsExt;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::killpg;
use nix::sys::stat::{SFlag, fstat};
use nix::unistd::{Pid, getpgid, getpgrp, getppid, getsid, tcgetpgrp, tcsetpgrp};

use crate::system::processes::Entry;

/// The controlling terminal.
#[derive(Debug)]
pub(crate) struct Terminal {
    tty: File,
}

impl Terminal {
    /// Returns the controlling terminal, if there is one.
    #[must_use]
    pub(crate) fn open() -> Option<Self> {
        let tty = OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(libc::O_CLOEXEC | libc::O_NOCTTY)
            .open("/dev/tty")
            .ok()?;
        Some(Self { tty })
    }

    /// Returns whether a process group is in the foreground.
    #[must_use]
    pub(crate) fn is_in_foreground(&self, group: Pid) -> bool {
        tcgetpgrp(&self.tty) == Ok(group)
    }

    /// Puts a group in the foreground if this process's own group is there. Returns
    /// whether it was.
    pub(crate) fn hand_over(&self, group: Pid) -> bool {
        // This fails only if the terminal is gone, and then it does not matter.
        self.is_in_foreground(getpgrp()) && tcsetpgrp(&self.tty, group).is_ok()
    }

    /// Takes the foreground back from a job's group, or from a group that no longer
    /// exists, such as one that the job has created. If a shell has put dblock in the
    /// background, the shell keeps the foreground. This works from the background,
    /// because SIGTTOU is ignored.
    pub(crate) fn take_back(&self, job: Option<Pid>) {
        let Ok(group) = tcgetpgrp(&self.tty) else {
            return;
        };
        if Some(group) == job || killpg(group, None) == Err(Errno::ESRCH) {
            tcsetpgrp(&self.tty, getpgrp()).ok();
        }
    }
}

/// Returns whether this process is in a pipeline, where another member may read the
/// terminal: a pager after it, or a menu before it.
#[must_use]
pub(crate) fn in_pipeline() -> bool {
    is_pipe(io::stdin().as_fd()) || is_pipe(io::stdout().as_fd())
}

fn is_pipe(stream: BorrowedFd<'_>) -> bool {
    let Ok(stat) = fstat(stream) else {
        return false;
    };
    let kind = SFlag::from_bits_truncate(stat.st_mode) & SFlag::S_IFMT;
    // Some shells use sockets as pipes.
    kind == SFlag::S_IFIFO || kind == SFlag::S_IFSOCK
}

/// Returns whether standard input is a file or a pipe with text in it, as after a `%` in a crontab.
pub(crate) fn stdin_has_text() -> bool {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| false);
    let input = io::stdin();
    let Ok(stat) = fstat(&input) else {
        return false;
    };

    match SFlag::from_bits_truncate(stat.st_mode) & SFlag::S_IFMT {
        SFlag::S_IFREG => stat.st_size > 0,
        SFlag::S_IFIFO => {
            // An empty pipe that was closed reports only POLLHUP (poll(2)).
            let mut polled = [PollFd::new(input.as_fd(), PollFlags::POLLIN)];
            poll(&mut polled, PollTimeout::ZERO).ok();
            polled[0]
                .revents()
                .is_some_and(|events| events.contains(PollFlags::POLLIN))
        }
        _ => false,
    }
}

/// Returns whether this process's group is orphaned (setpgid(2)): nobody in the session could
/// continue it, so the kernel does not stop it when it uses the terminal. This is the case under
/// cron and sshd, and for the first process of a container.
///
/// This checks only the parents, and not the other members of the group, which matter
/// if the parents have ended.
#[must_use]
pub(crate) fn is_orphaned() -> bool {
    let group = getpgrp();
    let session = getsid(None);

    let mut parent = getppid();
    loop {
        // A parent in another pid namespace has the pid 0, which would mean this
        // process itself.
        if parent.as_raw() == 0 || getsid(Some(parent)) != session {
            return true;
        }
        if getpgid(Some(parent)) != Ok(group) {
            return false;
        }
        // The parent of a session's leader is outside the session. This spares a run
        // below cron, systemd or sshd the walk through `/proc`.
        if session == Ok(group) {
            return true;
        }
        match Entry::of(parent) {
            Some(entry) => parent = entry.parent,
            None => return false,
        }
    }
}

impl AsFd for Terminal {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.tty.as_fd()
    }
}
