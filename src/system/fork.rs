//! The processes that dblock forks to run its own code, and the channel to each.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io::{self, IsTerminal as _};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use nix::sys::socket::{AddressFamily, MsgFlags, SockFlag, SockType, recv, send, socketpair};
use nix::unistd::{self, ForkResult, Pid};
use serde::{Serialize, de::DeserializeOwned};

use crate::system::{origin, processes, signals};

/// How long dblock waits for a forked process to exit at the end of a run.
const EXIT_TIMEOUT: Duration = Duration::from_millis(200);

/// Runs `body` in a new process, and passes it the caller's signal mask. The child drops
/// `kept`, and the caller gets it back. Call it while there is one thread.
///
/// The child has to outlive whatever ends dblock or the job. So it blocks all signals from its
/// first instruction, and has a name of its own, so that killing dblock by name does not hit it.
#[expect(unsafe_code, reason = "fork is unsafe if there are several threads")]
pub(crate) fn spawn<T>(
    name: &CStr,
    kept: T,
    body: impl FnOnce(SigSet) -> io::Result<()>,
) -> io::Result<(Pid, T)> {
    let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;

    // SAFETY: there is no other thread that could hold a lock at the fork.
    let child = match unsafe { unistd::fork() } {
        Ok(ForkResult::Child) => {
            // None of the caller's code may run in this process afterwards.
            let result = catch_unwind(AssertUnwindSafe(|| {
                drop(kept);
                origin::rename_process(name);
                body(mask)
            }));
            let status = if matches!(result, Ok(Ok(()))) { 0 } else { 1 };
            // SAFETY: ends the process without running the caller's clean-up.
            unsafe { nix::libc::_exit(status) }
        }
        Ok(ForkResult::Parent { child }) => Ok(child),
        Err(error) => Err(error),
    };

    mask.thread_set_mask()?;
    Ok((child?, kept))
}

/// Has the kernel kill this process as soon as its parent dies, and exits if that has happened.
#[expect(
    unsafe_code,
    reason = "the parent's clean-up must not run in its child"
)]
pub(crate) fn die_with(parent: Pid) {
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).ok();
    if unistd::getppid() != parent {
        // SAFETY: _exit(2) has no preconditions.
        unsafe { nix::libc::_exit(127) }
    }
}

/// Gives a child a moment to exit, and reaps it if it does.
pub(crate) fn join(child: Pid) {
    if processes::reap(child).is_none() {
        processes::await_end(child, EXIT_TIMEOUT);
        processes::reap(child);
    }
}

/// Moves this process into its own group, out of reach of signals to dblock's group, and makes it a
/// subreaper, which inherits its orphaned descendants.
pub(crate) fn become_group_leader_and_subreaper() -> io::Result<()> {
    unistd::setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    nix::sys::prctl::set_child_subreaper(true)?;
    signals::heed_children()
}

/// Redirects the standard streams to `/dev/null`, because the reader of a pipe sees EOF only after
/// every writer has closed it.
pub(crate) fn redirect_streams_to_null() {
    if let Ok(null) = File::options().read(true).write(true).open("/dev/null") {
        unistd::dup2_stdin(&null).ok();
        unistd::dup2_stdout(&null).ok();
        unistd::dup2_stderr(&null).ok();
    }
}

/// Moves this process into a session of its own, and closes every inherited descriptor at which
/// somebody may wait for an end of file. Standard error stays if it is a file or a terminal.
pub(crate) fn detach_from_caller() -> io::Result<()> {
    unistd::setsid()?;

    let log = io::stderr().as_fd().try_clone_to_owned().map(File::from);
    redirect_streams_to_null();
    if let Ok(log) = log
        && (log.is_terminal() || log.metadata().is_ok_and(|metadata| metadata.is_file()))
    {
        unistd::dup2_stderr(&log)?;
    }

    close_inherited_descriptors();
    Ok(())
}

/// Closes every descriptor above standard error that dblock has not opened itself.
#[expect(unsafe_code, reason = "nothing in this process owns those descriptors")]
pub(crate) fn close_inherited_descriptors() {
    for number in descriptors_above_stderr() {
        // SAFETY: dblock opens everything with FD_CLOEXEC, so a descriptor without the flag is
        // inherited.
        unsafe {
            if nix::libc::fcntl(number, nix::libc::F_GETFD) == 0 {
                nix::libc::close(number);
            }
        }
    }
}

fn descriptors_above_stderr() -> Vec<i32> {
    let Ok(files) = fs::read_dir("/proc/self/fd") else {
        return Vec::new();
    };
    files
        .flatten()
        .filter_map(|file| file.file_name().to_str()?.parse().ok())
        .filter(|number| *number > 2)
        .collect()
}

/// One end of a socket that carries whole messages and never blocks.
#[derive(Debug)]
pub(crate) struct Channel(OwnedFd);

impl Channel {
    pub(crate) fn pair() -> io::Result<(Self, Self)> {
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let (one, other) = socketpair(AddressFamily::Unix, SockType::SeqPacket, None, flags)?;
        Ok((Self(one), Self(other)))
    }

    /// Returns whether the message was sent. If the other end is closed, the next
    /// [`Channel::receive`] shows that, too.
    pub(crate) fn send(&self, message: &impl Serialize) -> bool {
        serde_json::to_vec(message)
            .is_ok_and(|text| send(self.0.as_raw_fd(), &text, MsgFlags::MSG_NOSIGNAL).is_ok())
    }

    /// Returns the next message, or `None` if the other end is closed. Fails with
    /// `WouldBlock` if there is none yet.
    pub(crate) fn receive<T: DeserializeOwned>(&self) -> io::Result<Option<T>> {
        let length = self.read(&mut [], MsgFlags::MSG_PEEK | MsgFlags::MSG_TRUNC)?;
        if length == 0 {
            return Ok(None);
        }

        let mut text = vec![0; length];
        self.read(&mut text, MsgFlags::empty())?;
        Ok(Some(serde_json::from_slice(&text)?))
    }

    fn read(&self, buffer: &mut [u8], flags: MsgFlags) -> nix::Result<usize> {
        let socket = self.0.as_raw_fd();
        match recv(socket, buffer, flags) {
            // The other end was closed before it had read everything. The kernel reports
            // this once, before it delivers the messages from that end.
            Err(Errno::ECONNRESET) => recv(socket, buffer, flags),
            result => result,
        }
    }
}

impl AsFd for Channel {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
