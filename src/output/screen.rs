//! The terminal's size and colours, and how to fit text to its width.

use std::io::{self, IsTerminal};
use std::os::fd::AsFd;

use anstyle::{AnsiColor, Style};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use super::text::sanitize;
use crate::system::processes;

/// The terminal on standard output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Screen {
    pub width: usize,
    pub height: usize,
    pub color: bool,
}

impl Screen {
    /// Returns the terminal on standard output, if there is one.
    pub(crate) fn from_stdout(color: bool) -> Option<Self> {
        #[cfg(test)]
        crate::system::simulated::answer!(|_| None);
        if !is_attended(&io::stdout()) {
            return None;
        }
        let (width, height) = terminal_size(&io::stdout());
        Some(Self {
            width,
            height,
            color,
        })
    }
}

/// Returns whether a stream is a terminal at which a person may be sitting.
pub(super) fn is_attended(stream: &impl IsTerminal) -> bool {
    stream.is_terminal() && !processes::has_terminal_from_cron()
}

/// Returns the width and height of a terminal, or 80 by 24 if it does not report them.
pub(crate) fn terminal_size(terminal: &impl AsFd) -> (usize, usize) {
    match terminal_size::terminal_size_of(terminal) {
        Some((width, height)) => (width.0.into(), height.0.into()),
        None => (80, 24),
    }
}

/// Returns how wide a line may be. A pipe has no limit.
pub(crate) fn max_width(screen: Option<Screen>) -> usize {
    screen.map_or(usize::MAX, |screen| screen.width)
}

/// The meaning of a colour. The text always says the same without colours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tone {
    Good,
    /// In progress.
    Busy,
    /// Stopped on purpose.
    Paused,
    /// Worth a look.
    Odd,
    Bad,
    /// Unimportant.
    Faint,
}

impl Tone {
    /// Paints a line of a table. Lines without a problem stay plain, so that the
    /// others stand out on light and dark screens.
    pub(crate) fn paint_line(self, line: &str, screen: Option<Screen>) -> String {
        match self {
            Self::Good | Self::Busy => line.to_owned(),
            Self::Paused | Self::Odd | Self::Bad | Self::Faint => self.paint(line, screen),
        }
    }

    pub(crate) fn paint(self, text: &str, screen: Option<Screen>) -> String {
        if text.is_empty() || !screen.is_some_and(|screen| screen.color) {
            return text.to_owned();
        }

        let style = match self {
            Self::Good => AnsiColor::Green.on_default(),
            Self::Busy => AnsiColor::Cyan.on_default(),
            Self::Paused => AnsiColor::Magenta.on_default(),
            // Yellow is hard to read on white.
            Self::Odd => AnsiColor::Red.on_default(),
            Self::Bad => AnsiColor::Red.on_default().bold(),
            Self::Faint => Style::new().dimmed(),
        };
        format!("{style}{text}{style:#}")
    }
}

/// Returns the width of a text on a terminal, in columns.
pub(crate) fn width(text: &str) -> usize {
    UnicodeWidthStr::width(text)
}

/// Cuts a text to this number of columns, and marks the cut.
pub(crate) fn shortened(text: &str, columns: usize) -> String {
    if width(text) <= columns {
        return text.to_owned();
    }

    let mut used = 0;
    let kept = text.chars().take_while(|c| {
        used += c.width().unwrap_or(0);
        used <= columns.saturating_sub(1)
    });
    kept.chain(['…']).collect()
}

/// Breaks a line that is too wide, at spaces if possible, and indents the continuations.
/// Such a line loses its colours.
pub(crate) fn wrapped(line: &str, columns: usize, indent: usize) -> Vec<String> {
    let bare = without_colors(line);
    if width(&bare) <= columns {
        return vec![line.to_owned()];
    }

    let margin = " ".repeat(indent.min(columns / 2));
    let pieces = bare.split_inclusive(' ').flat_map(|word| {
        let is_long = margin.len() + width(word.trim_end()) > columns;
        // A word that fits on no line may break after any letter.
        word.split_inclusive(move |_| is_long)
    });
    fill_lines(pieces, columns, &margin, |piece| width(piece.trim_end()))
        .iter()
        .map(|line| line.trim_end().to_owned())
        .collect()
}

/// Puts as many pieces on each line as fit, and at least one. Each line after the first begins with
/// `margin`. `room_for` returns how many columns a piece needs at the end of a line.
pub(crate) fn fill_lines<'a>(
    pieces: impl IntoIterator<Item = &'a str>,
    columns: usize,
    margin: &str,
    room_for: fn(&str) -> usize,
) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for piece in pieces {
        let room = room_for(piece);
        if room > 0 && !line.is_empty() && width(&line) + room > columns {
            lines.push(std::mem::replace(&mut line, margin.to_owned()));
        }
        line += piece;
    }
    lines.push(line);
    lines
}

/// Quotes a line of a job's output behind a margin and a bar, wrapped to the screen.
pub(crate) fn quote_output_line(line: &str, margin: usize, screen: Option<Screen>) -> String {
    let room = max_width(screen).saturating_sub(margin + 2).max(10);
    wrapped(&sanitize(line), room, 2)
        .into_iter()
        .map(|part| format!("{:margin$}| {part}\n", ""))
        .collect()
}

/// Removes the sequences of [`Tone::paint`].
pub(crate) fn without_colors(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let mut bare = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        bare += part.split_once('m').map_or(part, |(_style, rest)| rest);
    }
    bare
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_for_terminals_that_want_them() {
        let screen = |color| {
            Some(Screen {
                width: 80,
                height: 24,
                color,
            })
        };
        let colored = Tone::Bad.paint("lost", screen(true));
        assert_eq!(colored, "\u{1b}[1m\u{1b}[31mlost\u{1b}[0m");
        assert_eq!(without_colors(&colored), "lost");
        for screen in [screen(false), None] {
            assert_eq!(Tone::Bad.paint("lost", screen), "lost");
        }
        assert_eq!(Tone::Good.paint_line("held", screen(true)), "held");
    }

    #[test]
    fn wrapping_loses_no_letter() {
        assert_eq!(wrapped("one two three", 7, 2), ["one two", "  three"]);
        assert_eq!(wrapped("a 日本語日本", 7, 1), ["a 日本", " 語日本"]);
    }

    #[test]
    fn each_part_of_a_quoted_line_has_the_bar() {
        let narrow = Screen {
            width: 18,
            height: 24,
            color: false,
        };
        let line = "no connection to the warehouse";
        assert_eq!(
            quote_output_line(line, 2, Some(narrow)),
            "  | no connection\n  |   to the\n  |   warehouse\n"
        );
        assert_eq!(quote_output_line(line, 2, None), format!("  | {line}\n"));
    }

    #[test]
    fn texts_are_shortened_by_columns() {
        assert_eq!(shortened("abc", 3), "abc");
        assert_eq!(shortened("abcd", 3), "ab…");
        assert_eq!(shortened("日本語", 5), "日本…");
        assert_eq!(shortened("日本語", 4), "日…");
        assert_eq!(shortened("abc", 0), "…");
    }
}
