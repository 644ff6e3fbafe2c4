//! Output capture. The `lock-output` process relays the job's output, keeps its last lines, and
//! can withhold it unless the job fails.
//!
//! It is a separate process outside the guard's tree, so a slow reader or disk cannot delay a
//! renewal or a kill, the output survives if dblock is killed, and a daemon that inherited the
//! job's descriptors can keep writing.
//!
//! The job gets pipes and not a file, which `echo >/dev/stderr` would truncate.

mod backlog;
mod pump;
mod tail;

use std::io::{self, PipeReader, PipeWriter};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::socket::{Shutdown, shutdown};
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{Pid, dup2_stderr, dup2_stdout};

pub(crate) use self::pump::{Faults, OutputReport};
use crate::masking::SecretValues;
use crate::system::fork::{self, Channel};

/// dblock's end of `lock-output`.
#[derive(Debug)]
pub(crate) struct Capture {
    process: Pid,
    channel: Channel,
}

/// The job's ends of the pipes.
#[derive(Debug)]
pub(crate) struct Pipes {
    stdout: PipeWriter,
    stderr: PipeWriter,
}

impl Pipes {
    /// Installs the pipes as this process's stdout and stderr, for the job to inherit.
    pub(crate) fn install(self) {
        // This cannot fail with open descriptors in a single thread (dup(2)).
        dup2_stdout(self.stdout).ok();
        dup2_stderr(self.stderr).ok();
    }
}

impl Capture {
    /// Forks `lock-output`. Call it while there is one thread, and before the guard is
    /// forked, so that it does not count as a process of the job.
    pub(crate) fn fork(holds_back: bool, secrets: &SecretValues) -> io::Result<(Self, Pipes)> {
        let (stdout_reader, stdout) = pipe()?;
        // Only a single pipe keeps the order of both streams.
        let (stderr_reader, stderr) = if stdout_and_stderr_are_same_file() {
            (None, stdout.try_clone()?)
        } else {
            let (reader, writer) = pipe()?;
            (Some(reader), writer)
        };
        let pipes = Pipes { stdout, stderr };

        let (channel, theirs) = Channel::pair()?;
        let (process, (channel, pipes)) = fork::spawn(c"lock-output", (channel, pipes), |_| {
            pump::run(
                theirs,
                [Some(stdout_reader), stderr_reader],
                holds_back,
                secrets,
            )
        })?;
        Ok((Self { process, channel }, pipes))
    }

    /// Reports the job's result. Without this call it counts as failed.
    pub(crate) fn send_result(&self, succeeded: bool) {
        self.channel.send(&succeeded);
    }

    /// Returns the next report, if it has arrived.
    pub(crate) fn try_receive_report(&self) -> Option<OutputReport> {
        match self.channel.receive() {
            Ok(Some(report)) => Some(report),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => None,
            Ok(None) | Err(_) => Some(OutputReport::Done(Faults {
                lost: Some("the lock-output process died".to_owned()),
                ..Faults::default()
            })),
        }
    }
}

impl AsFd for Capture {
    /// Readable when the capture process has something to report.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.channel.as_fd()
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        shutdown(self.as_fd().as_raw_fd(), Shutdown::Write).ok();
        // The process keeps running while a daemon holds the pipes open.
        fork::join(self.process);
    }
}

fn pipe() -> io::Result<(PipeReader, PipeWriter)> {
    let (reader, writer) = io::pipe()?;
    fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    // Lets a job open /dev/stderr after it has changed its user. Others have no path to
    // the pipe (proc_pid_fd(5)).
    fchmod(&writer, Mode::from_bits_truncate(0o622)).ok();
    Ok((reader, writer))
}

fn stdout_and_stderr_are_same_file() -> bool {
    match (fstat(io::stdout()), fstat(io::stderr())) {
        (Ok(out), Ok(err)) => (out.st_dev, out.st_ino) == (err.st_dev, err.st_ino),
        _ => false,
    }
}
