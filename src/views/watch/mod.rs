//! The screen of `status --watch`: layout and key bindings. Pure.

use std::time::Duration;

use anstyle::Style;

use super::status::{INDENT, KeyedLine};
use crate::lock::Key;
use crate::output::screen::{Screen, Tone, fill_lines, shortened, width, without_colors, wrapped};
use crate::output::text::{format_duration, sanitize};
use crate::system::clock::Tick;
use crate::system::keyboard::Press;

/// Switches to the alternate screen, and hides the cursor.
pub(crate) const ENTER_ALTERNATE_SCREEN: &str = "\x1b[?1049h\x1b[?25l";
/// Undoes [`ENTER_ALTERNATE_SCREEN`]. The newline is for terminals without an alternate screen.
pub(crate) const LEAVE_ALTERNATE_SCREEN: &str = "\n\x1b[?25h\x1b[?1049l";

/// The age at which a snapshot is marked as out of date.
const STALE_AFTER: Duration = Duration::from_secs(3);
/// Lines that stay on top of a scrolled list: the summary and the table's header.
const PINNED_LINES: usize = 2;
/// Marks a line that continues the one above by wrapping. The sequence has no effect.
const CONTINUATION_MARK: &str = "\x1b[m";

/// The result of one poll of the store.
pub(crate) enum WatchContent {
    List(Vec<KeyedLine>),
    Card(Key, String),
}

/// The state of the screen.
#[derive(Default)]
pub(crate) struct WatchView {
    list: List,
    /// Covers the list while it is open.
    card: Option<OpenCard>,
    /// Whether letters go to the filter.
    typing: bool,
    /// The error of the last poll, or else a warning about its content.
    fault: Option<String>,
    /// How far PgUp and PgDn move.
    page: usize,
}

impl WatchView {
    /// Returns a screen that begins with the list, or with the card of a key.
    pub(crate) fn new(key: Option<Key>) -> Self {
        Self {
            card: key.map(OpenCard::new),
            ..Self::default()
        }
    }

    /// Returns the key whose card is open.
    pub(crate) fn opened_key(&self) -> Option<&Key> {
        self.card.as_ref().map(|card| &card.key)
    }

    /// Applies a snapshot requested at `at`. After a failure, the previous one stays.
    pub(crate) fn update(&mut self, snapshot: Result<WatchContent, String>, at: Tick) {
        self.fault = None;
        match snapshot {
            Ok(WatchContent::List(lines)) => self.list.update(lines, at),
            Ok(WatchContent::Card(key, text)) => {
                if let Some(card) = &mut self.card
                    && card.key == key
                {
                    card.text = text;
                    card.read_at = Some(at);
                }
            }
            Err(fault) => self.fault = Some(sanitize(&fault)),
        }
    }

    /// Shows a warning until the next update, unless there is an error to show.
    pub(crate) fn warn(&mut self, warning: &str) {
        self.fault.get_or_insert(sanitize(warning));
    }

    /// Handles a key press. Returns `false` if the user quits.
    pub(crate) fn handle_press(&mut self, press: Press) -> bool {
        use Press::{Backspace, Enter, Escape, Left, Letter, Right};
        let list = &mut self.list;
        match (press, &mut self.card) {
            (Letter(c), _) if self.typing => list.edit_filter(|filter| filter.push(c)),
            (Backspace, _) if self.typing => list.edit_filter(String::pop),
            (Enter | Right, _) if self.typing => self.typing = false,
            (Letter('q' | 'Q'), _) => return false,
            (Letter('/'), _) => {
                self.card = None;
                self.typing = true;
            }
            (Escape | Left | Backspace, Some(_)) => self.card = None,
            (Escape, None) if self.typing || !list.filter.is_empty() => {
                self.typing = false;
                list.edit_filter(String::clear);
            }
            (Enter | Right, None) => {
                self.card = list.key_at(list.selected).cloned().map(OpenCard::new)
            }
            (_, Some(card)) => card.top = position_after_press(card.top, press, self.page),
            (_, None) => list.select(position_after_press(list.selected, press, self.page)),
        }
        true
    }

    /// Returns one text for each line of the screen.
    pub(crate) fn render_frame(&mut self, screen: Screen, now: Tick) -> Vec<String> {
        let warnings = self.warnings(screen, now);
        let room = screen.height.saturating_sub(warnings.len() + 1).max(1);
        self.page = room.saturating_sub(PINNED_LINES).max(1);

        let (mut lines, below) = match &mut self.card {
            Some(card) => card.visible_lines(room, screen.width),
            None => self.list.visible_lines(room, screen.width),
        };
        lines.resize(room, String::new());
        lines.extend(warnings);
        lines.push(self.footer(below, screen));
        lines.truncate(screen.height);

        // A line may have been laid out for a wider terminal.
        for line in &mut lines {
            let bare = without_colors(line);
            if width(&bare) > screen.width {
                *line = shortened(&bare, screen.width);
            }
        }
        lines
    }

    /// Returns why the screen is out of date, and by how much.
    fn warnings(&self, screen: Screen, now: Tick) -> Vec<String> {
        let (what, read_at) = match &self.card {
            Some(card) => ("page", card.read_at),
            None => ("list", self.list.read_at),
        };

        let mut lines = match &self.fault {
            Some(fault) => wrapped(fault, screen.width, 0),
            None => Vec::new(),
        };
        lines.truncate(screen.height / 4);

        match read_at.map(|at| now - at) {
            None => lines.push("Waiting for the store".to_owned()),
            Some(age) if age >= STALE_AFTER => {
                let text = format!(
                    "This {what} was last updated {} ago; waiting for the store",
                    format_duration(age)
                );
                lines.push(Tone::Bad.paint(&text, Some(screen)));
            }
            Some(_) => {}
        }
        lines
    }

    fn footer(&self, below: usize, screen: Screen) -> String {
        let filter = sanitize(&self.list.filter);
        let (mut left, keys) = match &self.card {
            Some(_) => (String::new(), "↑↓ scroll  Esc back  q quit"),
            None if self.typing => (format!("/{filter}_  "), "Enter apply  Esc clear"),
            None if filter.is_empty() => {
                (String::new(), "↑↓ select  Enter details  / filter  q quit")
            }
            None => (format!("/{filter}  "), "Enter details  Esc clear  q quit"),
        };
        if below > 0 {
            left += &format!("{below} more below  ");
        }

        let padding = " ".repeat(screen.width.saturating_sub(width(&left) + width(keys)));
        left + &padding + &Tone::Faint.paint(keys, Some(screen))
    }
}

/// Returns the position after a key press. The letters are those of less(1).
fn position_after_press(place: usize, press: Press, page: usize) -> usize {
    match press {
        Press::Up | Press::Letter('k') => place.saturating_sub(1),
        Press::Down | Press::Letter('j') => place.saturating_add(1),
        Press::PageUp | Press::Letter('b') => place.saturating_sub(page),
        Press::PageDown | Press::Letter(' ') => place.saturating_add(page),
        Press::Home | Press::Letter('g') => 0,
        Press::End | Press::Letter('G') => usize::MAX,
        _ => place,
    }
}

/// Returns the output that turns one frame into the next (ECMA-48: CUP, EL). Unchanged lines are
/// not written again, so that the mouse can select a command.
pub(crate) fn frame_diff(before: &[String], after: &[String]) -> String {
    let mut text = String::new();
    let mut rows = 0..0;
    for lines in after.chunk_by(|_, next| next.starts_with(CONTINUATION_MARK)) {
        rows = rows.end..rows.end + lines.len();
        if before.get(rows.clone()) != Some(lines) {
            for row in rows.clone().rev() {
                text += &erase_row(row);
            }
            text += &lines.concat();
        }
    }
    text
}

/// Returns the output that moves the cursor to a row, counted from 0, and erases it.
fn erase_row(row: usize) -> String {
    format!("\x1b[{}H\x1b[K", row + 1)
}

/// Returns the output that replaces the whole screen with a text (ECMA-48: CUP, EL, ED).
pub(crate) fn full_redraw(text: &str, screen: Screen) -> String {
    let lines: String = text
        .lines()
        .take(screen.height - 1)
        .map(|line| format!("{line}\x1b[K\n"))
        .collect();
    format!("\x1b[H{lines}\x1b[J")
}

/// Breaks a line of a card. A command breaks where the terminal wraps it, because a copy
/// with a newline in it would run half of the command.
fn wrap_card_line(line: &str, columns: usize) -> Vec<String> {
    let is_command = line
        .get(INDENT..)
        .is_some_and(|value| value.starts_with("dblock ") || value.starts_with("cd "));
    if !is_command {
        return wrapped(line, columns, INDENT);
    }

    let mut lines = fill_lines(line.split_inclusive(|_| true), columns, "", width);
    for continuation in &mut lines[1..] {
        continuation.insert_str(0, CONTINUATION_MARK);
    }
    lines
}

#[derive(Default)]
struct List {
    lines: Vec<KeyedLine>,
    read_at: Option<Tick>,
    filter: String,
    /// The lines that pass the filter.
    shown: Vec<KeyedLine>,
    /// The shown lines that have a key, as indexes of `shown`.
    rows: Vec<usize>,
    /// An index of `rows`.
    selected: usize,
    /// The first line on the screen, as an index of `shown`.
    top: usize,
}

impl List {
    fn key_at(&self, row: usize) -> Option<&Key> {
        let place = *self.rows.get(row)?;
        let (key, _) = &self.shown[place];
        key.as_ref()
    }

    fn select(&mut self, row: usize) {
        self.selected = row.min(self.rows.len().saturating_sub(1));
    }

    /// Replaces the lines. The selection follows its key, except from the first row: a
    /// screen that nobody touches has to stay where new trouble appears.
    fn update(&mut self, lines: Vec<KeyedLine>, at: Tick) {
        let before = self.selected;
        let key = if before > 0 {
            self.key_at(before).cloned()
        } else {
            None
        };

        self.lines = lines;
        self.read_at = Some(at);
        self.apply_filter();

        let nearest = (0..self.rows.len())
            .filter(|row| self.key_at(*row) == key.as_ref())
            .min_by_key(|row| row.abs_diff(before));
        self.select(nearest.unwrap_or(before));
    }

    fn edit_filter<T>(&mut self, change: impl FnOnce(&mut String) -> T) {
        change(&mut self.filter);
        self.apply_filter();
        self.selected = 0;
    }

    /// Applies the filter. A table without a match loses its header, too.
    fn apply_filter(&mut self) {
        let filter = self.filter.to_lowercase();
        let matches = |key: &Key| key.as_str().to_lowercase().contains(&filter);
        // A new table begins where a line without a key follows one with a key.
        let tables = self
            .lines
            .chunk_by(|(key, _), (next_key, _)| key.is_none() || next_key.is_some());

        self.shown.clear();
        self.rows.clear();
        for (number, table) in tables.enumerate() {
            let has_keys = table.iter().any(|(key, _)| key.is_some());
            let has_match = table
                .iter()
                .any(|(key, _)| key.as_ref().is_some_and(matches));
            let keeps_header = has_match || !has_keys;

            for (place, line) in table.iter().enumerate() {
                let is_summary = number == 0 && place == 0;
                match line {
                    (Some(key), _) if matches(key) => {
                        self.rows.push(self.shown.len());
                        self.shown.push(line.clone());
                    }
                    (None, _) if keeps_header || is_summary => self.shown.push(line.clone()),
                    _ => {}
                }
            }
        }
    }

    /// Scrolls to the selection. Returns the visible lines, and the number of rows below.
    fn visible_lines(&mut self, room: usize, columns: usize) -> (Vec<String>, usize) {
        let selected = self.rows.get(self.selected).copied();
        let pinned = if room > PINNED_LINES { PINNED_LINES } else { 0 };
        self.scroll_to(selected.unwrap_or(0), room, pinned);

        let end = self.shown.len().min(self.top + room);
        let mut places: Vec<usize> = (self.top..end).collect();
        if self.top > 0 && pinned > 0 {
            // The summary and the nearest header cover the first two lines.
            let header = (1..=places[1]).rfind(|place| self.shown[*place].0.is_none());
            places[0] = 0;
            places[1] = header.unwrap_or(places[1]);
        }

        let mut lines = Vec::new();
        for place in places {
            let (_, text) = &self.shown[place];
            if Some(place) == selected {
                lines.push(highlighted(text, columns));
            } else {
                lines.push(text.clone());
            }
        }
        if selected.is_none() && !self.filter.is_empty() {
            lines.push(format!("No key contains \"{}\".", sanitize(&self.filter)));
        }

        let below = self.rows.iter().filter(|place| **place >= end).count();
        (lines, below)
    }

    /// Moves `top` so that the selected line, `shown[place]`, is visible below the pinned lines.
    fn scroll_to(&mut self, place: usize, room: usize, pinned: usize) {
        let last_top = self.shown.len().saturating_sub(room);
        let preferred_top = match self.selected {
            0 => 0,
            row if row + 1 == self.rows.len() => last_top,
            _ => self.top.min(last_top),
        };

        let min_top = (place + 1).saturating_sub(room);
        let max_top = place.saturating_sub(pinned);
        self.top = preferred_top.clamp(min_top, max_top);
    }
}

/// Returns a line in reverse video, which needs no colours.
fn highlighted(line: &str, columns: usize) -> String {
    let line = shortened(&without_colors(line), columns);
    let rest = " ".repeat(columns.saturating_sub(width(&line)));
    let style = Style::new().invert();
    format!("{style}{line}{rest}{style:#}")
}

struct OpenCard {
    key: Key,
    text: String,
    read_at: Option<Tick>,
    top: usize,
}

impl OpenCard {
    fn new(key: Key) -> Self {
        Self {
            text: sanitize(key.as_str()),
            key,
            read_at: None,
            top: 0,
        }
    }

    /// Returns the visible lines, and the number of lines below.
    fn visible_lines(&mut self, room: usize, columns: usize) -> (Vec<String>, usize) {
        let lines: Vec<String> = self
            .text
            .lines()
            .flat_map(|line| wrap_card_line(line, columns))
            .collect();
        let hidden = lines.len().saturating_sub(room);
        self.top = self.top.min(hidden);

        let visible = lines.into_iter().skip(self.top).take(room).collect();
        (visible, hidden - self.top)
    }
}

#[cfg(test)]
mod tests;
