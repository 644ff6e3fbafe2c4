//! The process `lock-output`: reads the job's pipes, and writes to dblock's own streams.

use std::fs::File;
use std::io::{self, PipeReader};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::errno::Errno;
use nix::libc::PIPE_BUF;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::{Pid, read, setpgid, write};

use super::backlog::{Backlog, Piece};
use super::tail::Tail;
use super::{Faults, Report, transmit};
use crate::system::origin;

/// One read of this size empties a pipe, even an enlarged one (pipe(7), pipe-max-size).
const WHOLE_PIPE: usize = 1 << 20;

/// What becomes of the output.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Course {
    Hold,
    Pass,
    Discard,
}

struct Pump {
    /// The socket to dblock, until the last report.
    socket: Option<OwnedFd>,
    has_ended: bool,
    /// By stream, as long as they are in use.
    pipes: [Option<PipeReader>; 2],
    outlets: [Option<OwnedFd>; 2],
    course: Course,
    backlog: Backlog,
    /// The piece that is being written.
    current: Option<Piece>,
    tail: Tail,
    faults: Faults,
    buffer: Vec<u8>,
}

/// Runs until the job has ended, nobody has its pipes open, and everything is written.
pub(super) fn run(
    socket: OwnedFd,
    pipes: [Option<PipeReader>; 2],
    holds_back: bool,
) -> io::Result<()> {
    // Out of the reach of a SIGKILL to dblock's group.
    setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    origin::rename(c"lock-output");
    let mut pump = Pump {
        socket: Some(socket),
        has_ended: false,
        pipes,
        outlets: take_streams()?.map(Some),
        course: if holds_back {
            Course::Hold
        } else {
            Course::Pass
        },
        backlog: Backlog::default(),
        current: None,
        tail: Tail::default(),
        faults: Faults::default(),
        buffer: vec![0; WHOLE_PIPE],
    };
    while pump.prepare() {
        pump.step()?;
    }
    Ok(())
}

/// Moves both output streams to descriptors that can be closed, because their reader waits
/// for that.
fn take_streams() -> io::Result<[OwnedFd; 2]> {
    let stdout = io::stdout().as_fd().try_clone_to_owned()?;
    let stderr = io::stderr().as_fd().try_clone_to_owned()?;
    if let Ok(nowhere) = File::open("/dev/null") {
        nix::unistd::dup2_stdin(&nowhere)?;
        nix::unistd::dup2_stdout(&nowhere)?;
        nix::unistd::dup2_stderr(&nowhere)?;
    }
    Ok([stdout, stderr])
}

impl Pump {
    /// Finds the next piece to write, and returns whether anything is left to do.
    fn prepare(&mut self) -> bool {
        while self.course == Course::Pass && self.outlet().is_none() {
            self.current = None;
            match self.backlog.pop() {
                Ok(None) => break,
                Ok(piece) => self.current = piece,
                Err(error) => self.faults.lost = Some(error.to_string()),
            }
        }
        if !self.has_ended || self.current.is_some() {
            return true;
        }
        let faults = std::mem::take(&mut self.faults);
        self.report(&Report::Done(faults));
        self.socket = None;
        // A daemon that has kept one stream must not hold up the reader of the other.
        for (pipe, outlet) in self.pipes.iter().zip(&mut self.outlets) {
            outlet.take_if(|_| pipe.is_none() || self.course == Course::Discard);
        }
        self.pipes.iter().any(Option::is_some)
    }

    /// Returns where the current piece goes.
    fn outlet(&self) -> Option<BorrowedFd<'_>> {
        let stream = usize::from(self.current.as_ref()?.stream);
        self.outlets[stream].as_ref().map(AsFd::as_fd)
    }

    /// Waits for one thing to do, and does it. Nothing is read while a piece waits, so that
    /// a slow reader slows the job down as it would without dblock.
    fn step(&mut self) -> io::Result<()> {
        let readable = |descriptor| PollFd::new(descriptor, PollFlags::POLLIN);
        let socket = self.socket.as_ref().filter(|_| !self.has_ended);
        let mut fds = Vec::from_iter(socket.map(AsFd::as_fd).map(readable));
        match self.outlet() {
            Some(outlet) => fds.push(PollFd::new(outlet, PollFlags::POLLOUT)),
            None => fds.extend(self.pipes.iter().flatten().map(AsFd::as_fd).map(readable)),
        }
        match poll(&mut fds, PollTimeout::NONE) {
            Err(Errno::EINTR) => return Ok(()),
            other => other?,
        };
        if let Some(socket) = socket.filter(|_| fds[0].any() == Some(true)) {
            // It stays false if dblock has died.
            let mut succeeded = [0];
            read(socket, &mut succeeded).ok();
            self.end(succeeded == [1]);
        } else if self.current.is_some() {
            self.write();
        } else {
            self.read();
            self.spill();
        }
        Ok(())
    }

    /// All that the job wrote is in the pipes by now. A daemon may keep them open for ever.
    fn end(&mut self, succeeded: bool) {
        self.has_ended = true;
        if self.course == Course::Hold && succeeded {
            (self.course, self.backlog) = (Course::Discard, Backlog::default());
        } else {
            self.course = Course::Pass;
        }
        self.read();
        self.report(&Report::Tail(self.tail.lines()));
    }

    fn read(&mut self) {
        for (stream, pipe) in (0..).zip(&mut self.pipes) {
            match pipe.as_ref().map(|pipe| read(pipe, &mut self.buffer)) {
                None | Some(Err(Errno::EAGAIN)) => {}
                Some(Ok(0) | Err(_)) => *pipe = None,
                Some(Ok(_)) if self.course == Course::Discard => {}
                Some(Ok(length)) => {
                    self.tail.push(&self.buffer[..length]);
                    self.backlog.push(stream, &self.buffer[..length]);
                }
            }
        }
    }

    /// Passes the output on if there is no room to hold it: a needless mail is better than
    /// a missing one.
    fn spill(&mut self) {
        if self.course != Course::Hold {
            return;
        }
        let directory = std::env::temp_dir();
        if let Err(error) = self.backlog.spill(&directory) {
            self.faults.not_held = Some(format!("{}: {error}", directory.display()));
            self.course = Course::Pass;
        }
    }

    fn write(&mut self) {
        let (Some(outlet), Some(piece)) = (self.outlet(), &self.current) else {
            return;
        };
        let stream = usize::from(piece.stream);
        let done = match write(outlet, portion(&piece.bytes)) {
            Ok(length) => length,
            Err(Errno::EAGAIN) => 0,
            // The job gets its SIGPIPE, as in `yes | head`.
            Err(Errno::EPIPE) => {
                (self.pipes[stream], self.outlets[stream]) = (None, None);
                piece.bytes.len()
            }
            Err(error) => {
                self.faults.lost = Some(io::Error::from(error).to_string());
                piece.bytes.len()
            }
        };
        self.current.take_if(|piece| {
            piece.bytes.drain(..done);
            piece.bytes.is_empty()
        });
    }

    fn report(&self, report: &Report) {
        if let (Some(socket), Ok(message)) = (&self.socket, serde_json::to_vec(report)) {
            transmit(socket, &message);
        }
    }
}

/// Returns as much as a writable pipe takes without blocking (pipe(7)), in whole lines if
/// possible, because others may write to the same log.
fn portion(bytes: &[u8]) -> &[u8] {
    let Some(most) = bytes.get(..PIPE_BUF) else {
        return bytes;
    };
    let line_end = most.iter().rposition(|byte| *byte == b'\n');
    line_end.map_or(most, |end| &most[..=end])
}
