//! A line that shows the progress of a wait.

use std::io::{self, IsTerminal};
use std::time::Duration;

use super::Console;
use super::lines::{clear_progress_line, draw_progress_line, is_json, write_line};
use crate::output::screen::{shortened, terminal_size};
use crate::output::text::sanitize;
use crate::system::clock::{self, Tick};

/// A progress line: updated in place on a terminal, and repeated periodically elsewhere.
pub(crate) struct ProgressLine {
    console: Console,
    in_place: bool,
    /// The text on the terminal.
    shown: String,
    again_at: Tick,
}

impl ProgressLine {
    const REPEAT_INTERVAL: Duration = Duration::from_secs(10);
    const SHOW_AFTER: Duration = Duration::from_millis(500);

    pub(crate) fn new(console: Console) -> Self {
        Self {
            console,
            in_place: io::stderr().is_terminal() && !is_json(),
            shown: String::new(),
            again_at: Tick::default(),
        }
    }

    /// Returns a line for work that is usually quick. It appears only on a terminal, and after a moment.
    pub(crate) fn shown_if_slow(mut console: Console) -> Self {
        console.quiet |= !Self::new(console).in_place;
        let mut line = Self::new(console);
        line.again_at = clock::now() + Self::SHOW_AFTER;
        line
    }

    pub(crate) fn update(&mut self, line: &str) {
        if self.console.quiet || clock::now() < self.again_at {
            return;
        }

        if self.in_place {
            self.redraw(line);
        } else {
            write_line("notice", &line);
            self.again_at = clock::now() + Self::REPEAT_INTERVAL;
        }
    }

    fn redraw(&mut self, line: &str) {
        if self.shown == line {
            return;
        }

        // A wrapped line could not be cleared.
        let (width, _) = terminal_size(&io::stderr());
        let text = shortened(
            &sanitize(&format!("dblock: {line}")),
            width.saturating_sub(1),
        );
        draw_progress_line(&text);
        line.clone_into(&mut self.shown);
    }

    /// Clears the line to make room for another one.
    pub(crate) fn clear(&mut self) {
        if !self.shown.is_empty() {
            clear_progress_line();
            self.shown.clear();
        }
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        self.clear();
    }
}
