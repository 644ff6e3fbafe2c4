//! A line that shows the progress of a wait.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use super::Console;
use super::lines::{is_json, write_line};
use crate::output::screen::{shortened, size};
use crate::output::text::plain;
use crate::system::clock::{self, Tick};

/// Clears the line with the cursor (ECMA-48, EL).
const CLEAR_LINE: &[u8] = b"\r\x1b[2K";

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
            in_place: io::stderr().is_terminal() && !is_json(),
            shown: String::new(),
            again_at: Tick::default(),
        }
    }

    pub(crate) fn update(&mut self, line: &str) {
        if self.console.quiet {
            return;
        }

        if self.in_place {
            self.redraw(line);
        } else if clock::now() >= self.again_at {
            write_line("notice", &line);
            self.again_at = clock::now() + Self::EVERY;
        }
    }

    fn redraw(&mut self, line: &str) {
        if self.shown == line {
            return;
        }
        self.clear();

        // A wrapped line could not be cleared.
        let (width, _) = size(&io::stderr());
        let text = shortened(&plain(&format!("dblock: {line}")), width.saturating_sub(1));
        io::stderr().write_all(text.as_bytes()).ok();
        line.clone_into(&mut self.shown);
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
