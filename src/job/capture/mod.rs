//! The job's output on its way through `lock-output`, which remembers the last lines and can
//! hold everything back until the job has failed.
//!
//! That is a process of its own, beside the guard and not below it. So a slow reader or disk
//! delays no renewal and no kill, the output survives a killed dblock, and a daemon that has
//! kept the job's descriptors can go on writing.
//!
//! The job gets pipes and not a file, which `echo >/dev/stderr` would truncate.

mod backlog;
mod pump;
mod tail;

use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::libc;
use nix::sys::signal::{SigSet, SigmaskHow};
use nix::sys::socket::{
    AddressFamily, MsgFlags, Shutdown, SockFlag, SockType, recv, send, shutdown, socketpair,
};
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{ForkResult, Pid, dup2_stderr, dup2_stdout, fork};
use serde::{Deserialize, Serialize};

use crate::system::processes::{self, Question};

/// How long dblock waits for `lock-output` to end. It stays as long as a daemon needs it.
const FAREWELL: Duration = Duration::from_millis(200);

/// What `lock-output` reports after the job's end, in this order.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Report {
    /// The last lines, fit to be stored.
    Tail(String),
    /// Everything that the job wrote has been dealt with.
    Done(Faults),
}

/// What went wrong with the output.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Faults {
    /// Why it was passed on although it was to be held back.
    pub(crate) not_held: Option<String>,
    /// Why some of it did not arrive.
    pub(crate) lost: Option<String>,
}

/// dblock's end of `lock-output`.
#[derive(Debug)]
pub(crate) struct Capture {
    process: Pid,
    socket: OwnedFd,
}

/// The job's ends of the pipes.
#[derive(Debug)]
pub(crate) struct Pipes {
    stdout: PipeWriter,
    stderr: PipeWriter,
}

impl Pipes {
    /// Makes them the output of this process, for the job to inherit.
    pub(crate) fn install(self) {
        // This cannot fail with open descriptors in a single thread (dup(2)).
        dup2_stdout(self.stdout).ok();
        dup2_stderr(self.stderr).ok();
    }
}

impl Capture {
    /// Forks `lock-output`. Call it while there is one thread, and before the guard is
    /// forked, so that it does not count as a process of the job.
    #[expect(
        unsafe_code,
        reason = "fork is unsafe where there are several threads, and here is one"
    )]
    pub(crate) fn fork(holds_back: bool) -> io::Result<(Self, Pipes)> {
        let (first, stdout) = pipe()?;
        // Only a single pipe keeps the order of both streams.
        let (second, stderr) = match have_one_destination() {
            true => (None, stdout.try_clone()?),
            false => pipe().map(|(reader, writer)| (Some(reader), writer))?,
        };
        let pipes = Pipes { stdout, stderr };
        let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
        let (socket, theirs) = socketpair(AddressFamily::Unix, SockType::SeqPacket, None, flags)?;
        // The child keeps this mask: it has to outlive the signals that end the job.
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        // SAFETY: there is no other thread whose locks the child could miss.
        let forked = match unsafe { fork() } {
            Ok(ForkResult::Child) => {
                drop((socket, pipes));
                let run = || pump::run(theirs, [Some(first), second], holds_back);
                let failed = !matches!(catch_unwind(AssertUnwindSafe(run)), Ok(Ok(())));
                // SAFETY: ends the process without running dblock's clean-up.
                unsafe { libc::_exit(failed.into()) }
            }
            Ok(ForkResult::Parent { child }) => Ok(child),
            Err(error) => Err(error),
        };
        mask.thread_set_mask()?;
        let process = forked?;
        Ok((Self { process, socket }, pipes))
    }

    /// Tells how the job has ended. Without this call it counts as failed.
    pub(crate) fn conclude(&self, succeeded: bool) {
        transmit(&self.socket, &[succeeded.into()]);
    }

    /// Returns the next report, if it has arrived.
    pub(crate) fn report(&self) -> Option<Report> {
        // JSON may double the length of the last lines.
        let mut message = vec![0; 3 * tail::KEPT];
        let length = match recv(self.socket.as_raw_fd(), &mut message, MsgFlags::empty()) {
            Err(Errno::EAGAIN) => return None,
            other => other.unwrap_or(0),
        };
        let died = Report::Done(Faults {
            lost: Some("the process lock-output has died".to_owned()),
            not_held: None,
        });
        Some(serde_json::from_slice(&message[..length]).unwrap_or(died))
    }
}

impl AsFd for Capture {
    /// Readable when [`Capture::report`] has something to return.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        shutdown(self.socket.as_raw_fd(), Shutdown::Write).ok();
        processes::await_end(self.process, FAREWELL);
        processes::ask(self.process, Question::Reap).ok();
    }
}

/// Sends a message. If the other side is gone, the next read shows it.
fn transmit(socket: &OwnedFd, message: &[u8]) {
    send(socket.as_raw_fd(), message, MsgFlags::MSG_NOSIGNAL).ok();
}

fn pipe() -> io::Result<(PipeReader, PipeWriter)> {
    let (reader, writer) = io::pipe()?;
    fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    // Lets a job open /dev/stderr after it has changed its user. Others have no path to
    // the pipe (proc_pid_fd(5)).
    fchmod(&writer, Mode::from_bits_truncate(0o622)).ok();
    Ok((reader, writer))
}

fn have_one_destination() -> bool {
    match (fstat(io::stdout()), fstat(io::stderr())) {
        (Ok(out), Ok(err)) => (out.st_dev, out.st_ino) == (err.st_dev, err.st_ino),
        _ => false,
    }
}
