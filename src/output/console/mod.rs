//! The console: the only module that writes to standard output and standard error.
//!
//! Standard output contains only the data that the user asked for. Messages go to
//! standard error, one line each, written at once so that the lines of several
//! processes do not mix. Only in a terminal can a message have several lines.

mod lines;
mod progress;

use std::fmt::Display;
use std::io::{self, Write};
use std::sync::Mutex;

pub(crate) use self::lines::{JsonLog, log_as_json};
use self::lines::{write_error, write_line};
pub(crate) use self::progress::ProgressLine;
use super::error_message::ErrorMessage;
use super::screen::is_attended;
use super::screen::{terminal_size, wrapped};
use super::text::{format_exact_duration, sanitize};
use crate::store::Connected;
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

/// Advice that was not printed, because dblock runs unattended.
static WITHHELD_ADVICE: Mutex<Vec<String>> = Mutex::new(Vec::new());

impl Console {
    /// Prints a line at any verbosity: an error, a warning or an unexpected result.
    pub(crate) fn warn(self, line: &dyn Display) {
        write_line("warning", line);
    }

    /// Prints why a command has failed, at any verbosity.
    pub(crate) fn error(self, message: &ErrorMessage) {
        write_error("warning", message);
    }

    /// Prints why a key cannot be acquired, unless `--quiet` is given.
    pub(crate) fn report_refusal(self, message: &ErrorMessage) {
        if !self.quiet {
            write_error("notice", message);
        }
    }

    /// Returns whether nobody is looking, so that cron would mail whatever is printed.
    pub(crate) fn is_unattended(self) -> bool {
        !is_interactive() && !self.verbose
    }

    /// Returns whether somebody reads the messages as they are printed, or has asked for all of them.
    pub(super) fn is_watched(self) -> bool {
        self.verbose || self.reviews_input || prints_to_terminal()
    }

    /// Points out input that is valid but doubtful, if somebody is looking. Cron would mail the
    /// line after every run, and the input may well be right.
    pub(crate) fn advise(self, advice: &dyn Display) {
        let line = format!("warning: {advice}");
        if self.is_watched() {
            self.warn(&line);
        } else if let Ok(mut withheld) = WITHHELD_ADVICE.lock() {
            withheld.push(line);
        }
    }

    /// Prints the advice that was withheld, because it may explain a configuration error.
    pub(crate) fn print_withheld_advice(self) {
        if let Ok(mut withheld) = WITHHELD_ADVICE.lock() {
            for line in withheld.drain(..) {
                self.warn(&line);
            }
        }
    }

    /// Prints an expected result, such as a busy key, unless `--quiet` is given.
    pub(crate) fn notice(self, line: &dyn Display) {
        if !self.quiet {
            write_line("notice", line);
        }
    }

    /// Reports why a job does not run yet, or not here.
    pub(crate) fn report_waiting(self, line: &dyn Display) {
        if self.mailed {
            self.info(line);
        } else {
            self.notice(line);
        }
    }

    /// Returns whether a person sees the lines of [`Self::report_waiting`] as they are printed.
    pub(crate) fn shows_waiting_to_a_person(self) -> bool {
        !self.quiet && !self.mailed && prints_to_terminal()
    }

    /// Prints a line under `--verbose`.
    pub(crate) fn info(self, line: &dyn Display) {
        if self.verbose {
            write_line("info", line);
        }
    }

    /// Reports a new connection, if there is one.
    pub(crate) fn report_connection(self, connected: Option<&Connected>) {
        let Some(new) = connected else { return };

        let to = &new.to;
        let took = format_exact_duration(new.took);
        let how = if new.encrypted { " with TLS" } else { "" };
        self.info(&format_args!("connected to {to}{how} in {took}"));

        if let Some(advice) = &new.advice {
            self.warn(&format_args!("warning: {advice}"));
        }
    }
}

/// Prints a text for a person to standard error, as it is.
pub(crate) fn print_to_stderr(text: &str) {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.printed.push(text.to_owned()));
    io::stderr().write_all(text.as_bytes()).ok();
}

/// Writes data to standard output. A broken pipe, as with `| head`, is not an error.
pub(crate) fn print(text: &str) -> io::Result<()> {
    match print_or_fail(text) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

/// Writes data to standard output that must not get lost. A closed output is an error.
pub(crate) fn print_or_fail(text: impl AsRef<[u8]>) -> io::Result<()> {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| {
        host.printed
            .push(String::from_utf8_lossy(text.as_ref()).into_owned());
        Ok(())
    });

    if origin::was_closed(1) {
        return Err(io::Error::other("standard output is closed"));
    }
    let mut out = io::stdout().lock();
    out.write_all(text.as_ref())?;
    out.flush()
}

/// Returns whether a person has started dblock in a terminal.
pub(crate) fn is_interactive() -> bool {
    can_ask() || prints_to_terminal()
}

fn prints_to_terminal() -> bool {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.has_terminal);
    is_attended(&io::stderr())
}

/// Returns whether there is a terminal to ask on.
pub(crate) fn can_ask() -> bool {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.has_terminal);
    is_attended(&io::stdin())
}

/// Prints a paragraph for a person on standard error, wrapped at words.
pub(crate) fn print_paragraph(text: &str, indent: usize) {
    let line = " ".repeat(indent) + &sanitize(text);
    print_wrapped(&line, indent);
}

/// Prints an item of a list on standard error, wrapped at words.
pub(crate) fn print_list_item(label: &str, text: &str) {
    let line = format!("{label}{}", sanitize(text));
    print_wrapped(&line, label.len());
}

fn print_wrapped(line: &str, indent: usize) {
    let (width, _) = terminal_size(&io::stderr());
    let lines = wrapped(line, width, indent);
    print_to_stderr(&(lines.join("\n") + "\n"));
}

/// Asks a question on the terminal. Returns the answer, or `None` at the end of the input.
pub(crate) fn ask(question: &str) -> io::Result<Option<String>> {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| {
        host.printed.push(question.to_owned());
        Ok(Some(host.answer.to_owned()))
    });

    for line in question.split_inclusive('\n') {
        let end = if line.ends_with('\n') { "\n" } else { "" };
        let shown = sanitize(line.trim_end_matches('\n')) + end;
        io::stderr().write_all(shown.as_bytes())?;
    }

    let mut answer = String::new();
    if io::stdin().read_line(&mut answer)? == 0 {
        return Ok(None);
    }
    Ok(Some(answer.trim().to_owned()))
}

/// Asks for confirmation. Any answer other than `y` or `yes` means no.
pub(crate) fn confirm(question: &str) -> io::Result<bool> {
    let answer = ask(&format!("{question} Type yes to confirm: "))?.unwrap_or_default();
    Ok(matches!(answer.to_lowercase().as_str(), "y" | "yes"))
}
