//! Asks the kernel about the children of this process, with waitid(2). Nothing here blocks.
//!
//! The option `__WALL`, which Linux refuses before 4.7, is not needed: a process that is handed to a
//! subreaper becomes an ordinary child, however it was cloned.

use std::{fmt, io};

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpid};
use serde::{Deserialize, Serialize};

use crate::system::signals;

/// How a process ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Ended {
    /// It exited with this status.
    Exited(u8),
    /// It was killed by this signal.
    Signaled(i32),
}

impl Ended {
    pub(crate) fn is_by_sigkill(self) -> bool {
        self == Self::Signaled(libc::SIGKILL)
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exited(status) => write!(f, "it exited with {status}"),
            Self::Signaled(number) => write!(f, "it died of {}", signals::name(*number)),
        }
    }
}

/// Returns whether this process has a living child, or one in this process group. Assumes so if
/// waitid(2) fails.
///
/// The check is atomic with respect to forks and exits. In a subreaper, `false` means that no
/// descendant is alive, because orphans are reparented to it immediately.
#[must_use]
pub(crate) fn has_living_child(group: Option<Pid>) -> bool {
    let which = match group {
        Some(group) => (libc::P_PGID, group),
        None => ALL_CHILDREN,
    };
    !matches!(wait_id(which, IS_ALIVE), Err(Errno::ECHILD))
}

/// Returns whether this process has a dead child that waits to be reaped.
#[must_use]
pub(crate) fn has_dead_child() -> bool {
    dead_child().is_some()
}

/// Returns a dead child that has not been reaped, if there is one.
pub(crate) fn dead_child() -> Option<Pid> {
    let (pid, ..) = wait_id(ALL_CHILDREN, libc::WEXITED | libc::WNOWAIT).ok()?;
    (pid != 0).then(|| Pid::from_raw(pid))
}

/// Returns whether this process has no child, living or dead.
pub(super) fn has_no_children() -> bool {
    wait_id(ALL_CHILDREN, EXISTS) == Err(Errno::ECHILD)
}

/// Checks that the kernel accepts each kind of waitid(2) call that this module makes. No child is
/// affected.
pub(in crate::system) fn check_waitid_support() -> Result<(), Errno> {
    let own = (libc::P_PID, getpid());
    let own_group = (libc::P_PGID, getpid());
    let questions = [
        (ALL_CHILDREN, EXISTS),
        (own_group, IS_ALIVE),
        (own, libc::WEXITED),
    ];

    for (which, options) in questions {
        match wait_id(which, options) {
            Ok(_) | Err(Errno::ECHILD) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// A change in the state of a child.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The signal with this number stopped it.
    Stopped(i32),
    /// It was continued.
    Continued,
    /// It ended.
    Ended(Ended),
}

/// The state change to check a child for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Question {
    /// Was it stopped since the last call?
    Stopped,
    /// Was it continued since the last call?
    Continued,
    /// Has it ended? It stays a zombie, which keeps its pid reserved.
    Ended,
    /// Has it ended? Another process may get its pid after that.
    Reap,
}

/// Checks the state of a child without waiting for it. Returns `None` if the change has not
/// happened or there is no such child.
///
/// # Errors
///
/// Returns the error of waitid(2).
pub(crate) fn ask(child: Pid, question: Question) -> io::Result<Option<Fate>> {
    let options = match question {
        Question::Stopped => libc::WSTOPPED,
        Question::Continued => libc::WCONTINUED,
        Question::Ended => libc::WEXITED | libc::WNOWAIT,
        Question::Reap => libc::WEXITED,
    };
    let (_, code, status) = match wait_id((libc::P_PID, child), options) {
        Ok((0, ..)) | Err(Errno::ECHILD) => return Ok(None),
        answer => answer?,
    };

    Ok(Some(match code {
        libc::CLD_STOPPED | libc::CLD_TRAPPED => Fate::Stopped(status),
        libc::CLD_CONTINUED => Fate::Continued,
        libc::CLD_EXITED => Fate::Ended(Ended::Exited(u8::try_from(status).unwrap_or(u8::MAX))),
        _ => Fate::Ended(Ended::Signaled(status)),
    }))
}

/// Returns whether a child has ended, and leaves it unreaped.
pub(crate) fn has_ended(child: Pid) -> bool {
    matches!(ask(child, Question::Ended), Ok(Some(_)))
}

/// Reaps a child if it has ended.
pub(crate) fn reap(child: Pid) -> Option<Fate> {
    ask(child, Question::Reap).ok()?
}

/// With these options, [`wait_id`] succeeds for any child that has not been reaped.
const EXISTS: i32 = libc::WEXITED | libc::WSTOPPED | libc::WNOWAIT;
/// With these options, `wait_id` succeeds only for a living child: a dead child cannot be stopped
/// or continued.
const IS_ALIVE: i32 = libc::WSTOPPED | libc::WCONTINUED | libc::WNOWAIT;
const ALL_CHILDREN: (libc::idtype_t, Pid) = (libc::P_ALL, Pid::from_raw(0));

/// Returns the pid, code and status of a child whose state has changed, without
/// waiting. The pid is 0 if there is none.
#[expect(
    unsafe_code,
    reason = "nix cannot report a death by a real-time signal"
)]
fn wait_id((kind, id): (libc::idtype_t, Pid), options: i32) -> Result<(i32, i32, i32), Errno> {
    let id = libc::id_t::try_from(id.as_raw()).unwrap_or(libc::id_t::MAX);
    loop {
        // SAFETY: `info` is zeroed, which is a valid value, and outlives the call;
        // its union holds a child's state, as waitid(2) says, if a pid was set.
        unsafe {
            let mut info: libc::siginfo_t = std::mem::zeroed();
            if libc::waitid(kind, id, &raw mut info, options | libc::WNOHANG) == 0 {
                return Ok((info.si_pid(), info.si_code, info.si_status()));
            }
        }
        match Errno::last() {
            Errno::EINTR => {}
            error => return Err(error),
        }
    }
}
