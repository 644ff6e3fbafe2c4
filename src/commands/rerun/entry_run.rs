//! Runs an entry's line to its end.
//!
//! The line gets a session of its own and a pipe for its output. So it has no terminal, as under cron, and
//! a job of another user cannot type into the caller's.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, PipeReader, Read as _, Seek as _, Write as _};
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStringExt as _;
use std::time::Duration;

use anyhow::{Context as _, Error};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::prctl::set_child_subreaper;
use nix::unistd::Pid;

use super::environment::variables_of;
use super::report::{LineEnd, ReportFile};
use super::search::Found;
use crate::commands::crontab::as_cron::enter_home;
use crate::config::ConfigError;
use crate::job::child;
use crate::problem::problem;
use crate::system::processes::{self, Entry, Fate};
use crate::system::signals::{self, Relay, Sig};
use crate::system::{clock, fork};

/// How often to look for the report of a dblock that has outlived its shell.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How much of the output is read at a time, and how much of its end is kept.
const CHUNK_BYTES: usize = 64 << 10;

/// Runs the entry with further options for `dblock run`. Call it as the entry's user.
pub(super) fn run_entry(
    found: &Found,
    options: &[String],
    report: Option<&ReportFile>,
) -> Result<LineEnd, Error> {
    let mut relay = Relay::install().context("cannot install signal handlers")?;
    // The shell may end before dblock does: after a signal, or if the line ends with `&`.
    set_child_subreaper(true)?;
    let (shell, mut output) = start(found, options)?;

    let (mut shell_end, mut signal) = (None, None);
    let shell_end = loop {
        let mut sources = vec![relay.as_fd()];
        sources.extend(output.pipe.as_ref().map(PipeReader::as_fd));
        clock::await_readable(&sources, POLL_INTERVAL)?;
        output.pass_on_chunk();

        for sig in relay.pending().into_iter().filter(|sig| sig.asks_to_stop()) {
            signal = Some(sig);
            // A shell starts a command that ends with `&` with SIGINT ignored.
            let is_in_background = shell_end.is_some() && sig == Sig::Int;
            forward(if is_in_background { Sig::Term } else { sig }, shell);
        }

        while let Some(child) = processes::dead_child() {
            match processes::reap(child) {
                Some(Fate::Ended(ended)) if child == shell => shell_end = Some(ended),
                _ => {}
            }
        }
        // Without a report, only the end of all processes shows that a job which was told to stop has done so.
        let awaits_dblock = match report {
            Some(report) if !report.is_complete() => true,
            // The failure hook comes after the report.
            Some(_) => signal.is_some() && processes::descendants(&[]).iter().any(is_dblock),
            None => signal.is_some(),
        };
        if let Some(ended) = shell_end
            && !(awaits_dblock && processes::has_living_child(None))
        {
            break ended;
        }
    };

    Ok(LineEnd {
        shell: shell_end,
        signal,
        last_output: output.finish(),
    })
}

fn start(found: &Found, options: &[String]) -> Result<(Pid, Output), Error> {
    let variables = variables_of(found)?;
    let variables: Vec<_> = variables
        .iter()
        .map(|(name, value)| (name.as_str(), value.clone()))
        .collect();
    let shell = variables.iter().rfind(|(name, _)| *name == "SHELL");
    let shell = shell.map_or(OsStr::new(""), |(_, path)| path);

    let (script, input) = found.entry.script_and_input(found.cron, options);
    let script = OsString::from_vec(found.crontab.input.encode(&script)?);
    let mut stdin = File::from(memfd_create("input", MFdFlags::MFD_CLOEXEC)?);
    stdin.write_all(&found.crontab.input.encode(&input)?)?;
    stdin.rewind()?;

    enter_home(&variables)?;
    let (reader, writer) = io::pipe()?;
    let pid =
        child::start_like_cron(shell, &script, &variables, stdin, writer).map_err(|error| {
            ConfigError::Config(problem!(
                "cannot start the crontab's shell {}: {error}",
                shell.display()
            ))
        })?;

    let output = Output {
        pipe: Some(reader),
        last: Vec::new(),
    };
    Ok((pid, output))
}

/// Sends a signal to the line and to dblock, but not to the job: dblock passes it on.
fn forward(sig: Sig, shell: Pid) {
    // This also reaches a process that the shell is just starting.
    signals::send(Pid::from_raw(-shell.as_raw()), sig.number()).ok();

    let all = processes::descendants(&[]);
    let dblocks: Vec<_> = all.iter().filter(|it| is_dblock(it)).collect();
    let others = processes::descendants(&Vec::from_iter(dblocks.iter().map(|it| it.pid)));
    // A launcher such as timeout(1) starts another group. The first dblock is the line's, and not the job's.
    for process in others.iter().chain(dblocks.first().copied()) {
        if process.group != shell {
            signals::send(process.pid, sig.number()).ok();
        }
    }
}

fn is_dblock(process: &Entry) -> bool {
    process.has_name(c"dblock")
}

/// What the line prints on either stream.
struct Output {
    /// `None` once every process has closed it.
    pipe: Option<PipeReader>,
    last: Vec<u8>,
}

impl Output {
    /// Returns whether there was anything to pass on.
    fn pass_on_chunk(&mut self) -> bool {
        let Some(pipe) = &mut self.pipe else {
            return false;
        };
        if clock::await_readable(&[pipe.as_fd()], Duration::ZERO) != Ok(true) {
            return false;
        }

        let mut chunk = vec![0; CHUNK_BYTES];
        let length = pipe.read(&mut chunk).unwrap_or(0);
        if length == 0 {
            self.pipe = None;
            return false;
        }

        // If the terminal is gone, the job must still be able to write.
        let mut stdout = io::stdout();
        stdout
            .write_all(&chunk[..length])
            .and_then(|()| stdout.flush())
            .ok();
        self.last.extend_from_slice(&chunk[..length]);
        self.last
            .drain(..self.last.len().saturating_sub(CHUNK_BYTES));
        true
    }

    /// Passes on what is left in the pipe, and returns the end of the output.
    fn finish(mut self) -> String {
        // A pipe holds one chunk. The second read finds its end.
        for _ in 0..2 {
            self.pass_on_chunk();
        }

        // Cron would go on reading from the processes that the job has left behind, which must not get SIGPIPE.
        if let Some(mut pipe) = self.pipe {
            let discard = move |_| {
                fork::redirect_streams_to_null();
                nix::unistd::setsid()?;
                io::copy(&mut pipe, &mut io::sink()).map(drop)
            };
            fork::spawn(c"lock-output", (), discard).ok();
        }
        String::from_utf8_lossy(&self.last).into_owned()
    }
}
