//! Writes one message to standard error, as text or as JSON, without ever blocking for long.

use std::fmt::Display;
use std::io::{self, IsTerminal as _, Write};
use std::os::fd::AsFd;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::Serialize;

use crate::lock::Key;
use crate::output::error_message::{ErrorMessage, wrap_notice};
use crate::output::json_text::json_line;
use crate::output::screen::terminal_size;
use crate::output::text::{now_in_rfc3339, sanitize};

/// Longest line, in bytes including its end. If poll(2) reports a pipe as writable,
/// it takes this much at once, without blocking (pipe(7), PIPE_BUF).
const LINE_MAX: usize = 4000;
/// How long to wait for a slow reader, in milliseconds. A slower one misses the line,
/// because a log must not delay a renewal.
const SLOW_READER_TIMEOUT_MS: u8 = 50;

/// Clears the line with the cursor (ECMA-48, EL).
const CLEAR_LINE: &[u8] = b"\r\x1b[2K";

/// Whether the terminal shows a progress line. Global, because any warning may interrupt it.
static HAS_PROGRESS_LINE: AtomicBool = AtomicBool::new(false);

/// The fields that all JSON log lines share.
#[derive(Debug)]
pub(crate) struct JsonLog {
    /// Identifies this process in all of its lines.
    pub run: String,
    pub key: Option<Key>,
}

/// Set at startup if the user wants JSON. Global, because the panic handler needs it.
static JSON_LOG: OnceLock<JsonLog> = OnceLock::new();

/// Writes all further lines as JSON objects.
pub(crate) fn log_as_json(log: JsonLog) {
    JSON_LOG.get_or_init(|| log);
}

pub(super) fn is_json() -> bool {
    JSON_LOG.get().is_some()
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
            self.message = truncate_to_bytes(self.message, self.message.len() / 2);
        }
    }
}

/// Returns the beginning of a text, at most `limit` bytes.
fn truncate_to_bytes(text: &str, limit: usize) -> &str {
    let end = (0..=limit.min(text.len())).rfind(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or(0)]
}

pub(super) fn write_line(level: &str, line: &dyn Display) {
    let message = sanitize(&line.to_string());
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.printed.push(message.clone()));

    if let Some(json) = as_json(level, &message) {
        write(&json);
    } else if io::stderr().is_terminal() {
        write_for_terminal(|columns| wrap_notice(&message, columns));
    } else {
        let line = format!("dblock: {message}");
        write(&(truncate_to_bytes(&line, LINE_MAX).to_owned() + "\n"));
    }
}

/// Returns the message as a line of JSON, if the user wants JSON.
fn as_json(level: &str, message: &str) -> Option<String> {
    let log = JSON_LOG.get()?;
    let line = JsonLine {
        time: now_in_rfc3339(),
        level,
        run: &log.run,
        pid: std::process::id(),
        key: log.key.as_ref(),
        message,
    };
    line.text()
}

pub(super) fn write_error(level: &str, message: &ErrorMessage) {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.printed.push(message.to_string()));

    if is_json() || !io::stderr().is_terminal() {
        return write_line(level, message);
    }
    write_for_terminal(|columns| message.lines(columns));
}

fn write_for_terminal(lay_out: impl FnOnce(usize) -> String) {
    let (columns, _) = terminal_size(&io::stderr());
    let lines = lay_out(columns);
    write(&(truncate_to_bytes(lines.trim_end(), LINE_MAX).to_owned() + "\n"));
}

/// Writes a line without its end, which the next message replaces.
pub(super) fn draw_progress_line(text: &str) {
    clear_progress_line();
    io::stderr().write_all(text.as_bytes()).ok();
    HAS_PROGRESS_LINE.store(true, Ordering::Relaxed);
}

pub(super) fn clear_progress_line() {
    if HAS_PROGRESS_LINE.swap(false, Ordering::Relaxed) {
        io::stderr().write_all(CLEAR_LINE).ok();
    }
}

fn write(text: &str) {
    // A closed or broken stderr must not change anything else.
    if is_stderr_ready() {
        clear_progress_line();
        io::stderr().write_all(text.as_bytes()).ok();
    }
}

fn is_stderr_ready() -> bool {
    let stderr = io::stderr();
    let mut fds = [PollFd::new(stderr.as_fd(), PollFlags::POLLOUT)];
    loop {
        match poll(&mut fds, PollTimeout::from(SLOW_READER_TIMEOUT_MS)) {
            Ok(0) => return false,
            // SIGCHLD does not mean that the reader is slow.
            Err(Errno::EINTR) => {}
            // A descriptor that poll(2) rejects, such as a closed one, does not block.
            Ok(_) | Err(_) => return true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_json_line_fits_and_is_whole() {
        let message = "\"é\"".repeat(4000);
        let line = JsonLine {
            time: now_in_rfc3339(),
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
