//! The console: the only module that writes to standard output and standard error.
//!
//! Standard output contains only the data that the user asked for. Messages go to
//! standard error, one line each, written at once so that the lines of several
//! processes do not mix.

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::Serialize;

use super::screen::{shortened, size, wrapped};
use super::text::{exactly, json_line, plain, rough, time_of_day};
use crate::job::supervisor::{Naming, Note};
use crate::lock::Key;
use crate::store::Connected;
use crate::system::clock::{self, Tick};
use crate::system::origin;

/// The writer of messages, with its verbosity.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Console {
    /// Do not report a busy key.
    pub quiet: bool,
    /// Print progress messages.
    pub verbose: bool,
    /// Whether cron mails the output, so that only lines that call for action are printed.
    pub mailed: bool,
    /// Whether the command exists to find mistakes, so that it prints all advice.
    pub reviews_input: bool,
}

/// The fields that all JSON log lines share.
#[derive(Debug)]
pub(crate) struct JsonLog {
    /// Identifies this process in all of its lines.
    pub run: String,
    pub key: Option<Key>,
}

/// Set at startup if the user wants JSON. Global, because the panic handler needs it.
static JSON_LOG: OnceLock<JsonLog> = OnceLock::new();

/// The advice that nobody was there to read.
static WITHHELD: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// Writes all further lines as JSON objects.
pub(crate) fn log_as_json(log: JsonLog) {
    JSON_LOG.get_or_init(|| log);
}

/// A line as a JSON object.
#[derive(Serialize)]
struct JsonLine<'a> {
    time: String,
    level: &'a str,
    run: &'a str,
    pid: u32,
    key: Option<&'a Key>,
    message: &'a str,
}

impl JsonLine<'_> {
    /// Returns the line, with the message cut to fit.
    fn text(mut self) -> Option<String> {
        loop {
            let line = json_line(&self).ok()?;
            if line.len() <= LINE_MAX || self.message.is_empty() {
                return Some(line);
            }
            self.message = up_to(self.message, self.message.len() / 2);
        }
    }
}

/// Returns the beginning of a text, at most `limit` bytes.
fn up_to(text: &str, limit: usize) -> &str {
    let end = (0..=limit.min(text.len())).rfind(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

impl Console {
    /// Prints a line at any verbosity: an error, a warning or an unexpected result.
    pub(crate) fn warn(self, line: &dyn Display) {
        write_line("warning", line);
    }

    /// Points out input that is valid but doubtful, if somebody is looking. Cron would mail the
    /// line after every run, and the input may well be right.
    pub(crate) fn advise(self, advice: &dyn Display) {
        let line = format!("warning: {advice}");
        if self.verbose || self.reviews_input || io::stderr().is_terminal() {
            self.warn(&line);
        } else if let Ok(mut withheld) = WITHHELD.lock() {
            withheld.push(line);
        }
    }

    /// Prints the advice that was withheld, because it may explain a configuration error.
    pub(crate) fn print_withheld_advice(self) {
        if let Ok(mut withheld) = WITHHELD.lock() {
            withheld.drain(..).for_each(|line| self.warn(&line));
        }
    }

    /// Prints an expected result, such as a busy key, unless `--quiet` is given.
    pub(crate) fn notice(self, line: &dyn Display) {
        if !self.quiet {
            write_line("notice", line);
        }
    }

    /// Reports why a job does not run yet, or not here.
    pub(crate) fn waiting(self, line: &dyn Display) {
        if self.mailed {
            self.info(line);
        } else {
            self.notice(line);
        }
    }

    /// Prints a line under `--verbose`.
    pub(crate) fn info(self, line: &dyn Display) {
        if self.verbose {
            write_line("info", line);
        }
    }

    /// Reports a new connection, if there is one.
    pub(crate) fn connected(self, connected: Option<&Connected>) {
        let Some(new) = connected else { return };
        let (to, took) = (&new.to, exactly(new.took));
        let how = if new.encrypted { " with TLS" } else { "" };
        self.info(&format_args!("connected to {to}{how} in {took}"));
        if let Some(advice) = &new.advice {
            self.warn(&format_args!("warning: {advice}"));
        }
    }

    /// Reports the remaining processes of a job.
    pub(crate) fn survivors(self, key: &Key, why: Naming, pids: &[i32]) {
        if pids.is_empty() {
            return;
        }
        let pids: Vec<String> = pids.iter().map(ToString::to_string).collect();
        let pids = pids.join(", ");
        match why {
            Naming::Leftovers => self.warn(&format_args!(
                "the job has ended, but some of its processes are still running and hold \
                 \"{key}\": pid {pids}"
            )),
            Naming::Unkillable => self.warn(&format_args!(
                "warning: processes of the job under \"{key}\" cannot be killed: pid {pids}"
            )),
        }
    }

    /// Prints a note of the supervisor.
    pub(crate) fn note(self, key: &Key, note: &Note) {
        let line = match note {
            Note::Renewed(took) => format!("\"{key}\" renewed in {}", exactly(*took)),
            Note::RenewalFailed(why) => format!("renewing \"{key}\" failed: {why}"),
            Note::RenewalsFailing(why, left) => format!(
                "cannot renew \"{key}\", still trying; the job will be stopped in {}: {why}",
                rough(*left)
            ),
            Note::Recovered => format!("renewing \"{key}\" works again"),
            Note::Stopping(loss) => format!("\"{key}\" is lost ({loss}), stopping the job"),
            Note::Killing => {
                format!(
                    "the job under \"{key}\" did not end in time after SIGTERM, killing it; \
                     --kill-after gives it longer"
                )
            }
            Note::LostBefore => format!(
                "warning: \"{key}\" was already lost when the job ended; another job may have run \
                 at the same time"
            ),
            Note::NotReleased(why, Duration::ZERO) => format!(
                "warning: \"{key}\" could not be released before it expired, so another host may \
                 repeat the job: {why}"
            ),
            Note::NotReleased(why, left) => format!(
                "warning: \"{key}\" could not be released and expires in {}: {why}",
                rough(*left)
            ),
        };
        match note {
            Note::Renewed(_) | Note::RenewalFailed(_) | Note::Stopping(_) => self.info(&line),
            // Trouble that may be transient is not worth an email.
            Note::RenewalsFailing(..) | Note::Recovered if self.mailed => self.info(&line),
            _ => self.warn(&line),
        }
    }
}

/// A progress line: updated in place on a terminal, and repeated periodically elsewhere.
pub(crate) struct ProgressLine {
    console: Console,
    in_place: bool,
    /// The text on the terminal.
    shown: String,
    again_at: Tick,
}

impl ProgressLine {
    const EVERY: Duration = Duration::from_secs(10);

    pub(crate) fn new(console: Console) -> Self {
        Self {
            console,
            in_place: io::stderr().is_terminal() && JSON_LOG.get().is_none(),
            shown: String::new(),
            again_at: Tick::default(),
        }
    }

    pub(crate) fn update(&mut self, line: &str) {
        if self.console.quiet {
            return;
        }
        if self.in_place {
            if self.shown != line {
                self.clear();
                // A wrapped line could not be cleared.
                let columns = size(&io::stderr()).0.saturating_sub(1);
                let text = shortened(&plain(&format!("dblock: {line}")), columns);
                io::stderr().write_all(text.as_bytes()).ok();
                line.clone_into(&mut self.shown);
            }
        } else if clock::now() >= self.again_at {
            write_line("notice", &line);
            self.again_at = clock::now() + Self::EVERY;
        }
    }

    /// Clears the line to make room for another one.
    pub(crate) fn clear(&mut self) {
        if !self.shown.is_empty() {
            io::stderr().write_all(CLEAR_LINE).ok();
            self.shown.clear();
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Clears the line with the cursor (ECMA-48, EL).
const CLEAR_LINE: &[u8] = b"\r\x1b[2K";

/// Longest line, in bytes including its end. If poll(2) reports a pipe as writable,
/// it takes this much at once, without blocking (pipe(7), PIPE_BUF).
const LINE_MAX: usize = 4000;
/// How long to wait for a slow reader, in milliseconds. A slower one misses the line,
/// because a log must not delay a renewal.
const SLOW_READER: u8 = 50;

fn write_line(level: &str, line: &dyn Display) {
    let message = plain(&line.to_string());
    let text = JSON_LOG.get().and_then(|log| {
        let line = JsonLine {
            time: time_of_day(),
            level,
            run: &log.run,
            pid: std::process::id(),
            key: log.key.as_ref(),
            message: &message,
        };
        line.text()
    });
    let text = text.unwrap_or_else(|| {
        let line = format!("dblock: {message}");
        up_to(&line, LINE_MAX).to_owned() + "\n"
    });
    // A closed or broken stderr must not change anything else.
    if is_stderr_ready() {
        io::stderr().write_all(text.as_bytes()).ok();
    }
}

/// Prints a text for a person to standard error, as it is.
pub(crate) fn explain(text: &str) {
    io::stderr().write_all(text.as_bytes()).ok();
}

fn is_stderr_ready() -> bool {
    let stderr = io::stderr();
    let mut fds = [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)];
    loop {
        match poll(&mut fds, PollTimeout::from(SLOW_READER)) {
            Ok(0) => return false,
            // SIGCHLD does not mean that the reader is slow.
            Err(Errno::EINTR) => {}
            // A descriptor that poll(2) rejects, such as a closed one, does not block.
            Ok(_) | Err(_) => return true,
        }
    }
}

/// Writes data to standard output. A broken pipe, as with `| head`, is not an error.
pub(crate) fn print(text: &str) -> io::Result<()> {
    match deliver(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

/// Writes data to standard output that must not get lost. A closed output is an error.
pub(crate) fn deliver(text: impl AsRef<[u8]>) -> io::Result<()> {
    if origin::was_closed(1) {
        return Err(io::Error::other("standard output is closed"));
    }
    let mut out = io::stdout().lock();
    out.write_all(text.as_ref())?;
    out.flush()
}

/// Returns whether a person has started dblock in a terminal.
pub(crate) fn is_attended() -> bool {
    can_ask() || io::stderr().is_terminal()
}

/// Returns whether there is a terminal to ask on.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal()
}

/// Prints a paragraph for a person on standard error, wrapped at words.
pub(crate) fn paragraph(text: &str, indent: usize) {
    let line = " ".repeat(indent) + &plain(text);
    explain(&(wrapped(&line, size(&io::stderr()).0, indent).join("\n") + "\n"));
}

/// Asks a question on the terminal. Returns the answer, or `None` at the end of the input.
pub(crate) fn ask(question: &str) -> io::Result<Option<String>> {
    for line in question.split_inclusive('\n') {
        let end = if line.ends_with('\n') { "\n" } else { "" };
        io::stderr().write_all((plain(line.trim_end_matches('\n')) + end).as_bytes())?;
    }
    let mut answer = String::new();
    let length = io::stdin().read_line(&mut answer)?;
    Ok((length > 0).then(|| answer.trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_json_line_fits_and_is_whole() {
        let message = "\"é\"".repeat(4000);
        let line = JsonLine {
            time: time_of_day(),
            level: "warning",
            run: "a run",
            pid: 1,
            key: None,
            message: &message,
        };
        let text = line.text().expect("a line");
        assert!(text.len() <= LINE_MAX && text.len() > LINE_MAX / 4);
        let value: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        assert!(message.starts_with(value["message"].as_str().expect("a text")));
    }
}
