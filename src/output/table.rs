//! Tables that fit on the terminal: one line per row. Cells are cut before columns
//! are left out.

use std::ops::Range;

use comfy_table::presets::NOTHING;
use comfy_table::{ColumnConstraint, ContentArrangement, Row};

use super::screen::{Screen, Tone, max_width, shortened, width};
use super::text::{sanitize, zone_name};
use crate::system::moment::HostTime;

/// A value for `narrowest`: the column is truncated only as a last resort.
pub(crate) const KEEP_WHOLE: usize = usize::MAX;

/// Space between two columns.
pub(crate) const GAP: usize = 2;

pub(crate) struct TableColumn {
    header: String,
    narrowest: usize,
    rank: u8,
    is_painted: bool,
}

/// Returns a column that may be cut down to `narrowest`. If the table still does not fit,
/// the highest `rank` is dropped first. Rank 0 always stays.
pub(crate) fn column(header: &str, narrowest: usize, rank: u8) -> TableColumn {
    TableColumn {
        header: header.to_owned(),
        narrowest,
        rank,
        is_painted: false,
    }
}

impl TableColumn {
    /// Adds the reader's time zone to the header.
    pub(crate) fn with_zone_in_header(mut self, now: HostTime) -> Self {
        self.header += &format!(" ({})", zone_name(now));
        self
    }

    /// Colours this column instead of whole lines.
    pub(crate) fn painted(mut self) -> Self {
        self.is_painted = true;
        self
    }
}

/// Lays out a table, without its empty columns. If a row has fewer cells than there are
/// columns, its last cell takes the rest of the line.
pub(crate) fn table<C: IntoIterator<Item = String>>(
    columns: &[TableColumn],
    rows: impl IntoIterator<Item = (C, Tone)>,
    screen: Option<Screen>,
) -> String {
    let mut grid = Vec::new();
    let mut tails = Vec::new();
    for (cells, tone) in rows {
        let mut cells: Vec<_> = cells.into_iter().map(|cell| sanitize(&cell)).collect();
        let is_short = cells.len() < columns.len();
        let tail = if is_short { cells.pop() } else { None };
        tails.push((tail, tone));
        grid.push(cells);
    }

    let (shown, lines) = align_columns(columns, &grid, screen);
    let header = lines.first().map_or("", |line| line.trim_end());
    let layout = Layout {
        columns,
        shown,
        header,
    };
    let table_width = lines
        .iter()
        .map(|line| width(line.trim_end()))
        .max()
        .unwrap_or(0);
    let painted = screen.and(columns.iter().position(|column| column.is_painted));

    let mut text = shortened(header, max_width(screen)) + "\n";
    for ((line, cells), (tail, tone)) in lines.iter().skip(1).zip(&grid).zip(tails) {
        let mut line = line.trim_end().to_owned();
        if let Some(tail) = tail {
            let start = layout
                .column_start(cells.len())
                .unwrap_or(table_width + GAP);
            let padding = start.saturating_sub(width(&line)).max(1);
            line += &" ".repeat(padding);
            line += &tail;
        }
        line = shortened(&line, max_width(screen));

        let span = match painted {
            Some(column) => layout.byte_range(&line, column),
            None => 0..line.len(),
        };
        line.replace_range(span.clone(), &tone.paint_line(&line[span], screen));
        text += &(line + "\n");
    }
    text
}

/// The positions of a table's columns, which are found by their names in the header line.
struct Layout<'a> {
    columns: &'a [TableColumn],
    /// The visible columns, as indexes of `columns`.
    shown: Vec<usize>,
    header: &'a str,
}

impl Layout<'_> {
    /// Returns where a column starts on the screen or, if it is hidden, where the next visible
    /// column starts.
    fn column_start(&self, column: usize) -> Option<usize> {
        let mut byte = 0;
        for &index in &self.shown {
            let name = &self.columns[index].header;
            byte += self.header[byte..].find(name).unwrap_or(0);
            if index >= column {
                return Some(width(&self.header[..byte]));
            }
        }
        None
    }

    /// Returns the bytes of `line` that are in a column or in the gap after it.
    fn byte_range(&self, line: &str, column: usize) -> Range<usize> {
        self.first_byte(line, column)..self.first_byte(line, column + 1)
    }

    fn first_byte(&self, line: &str, column: usize) -> usize {
        self.column_start(column)
            .and_then(|start| byte_offset_at_width(line, start))
            .unwrap_or(line.len())
    }
}

/// Returns the indexes of the columns that fit, and the lines, header first.
fn align_columns(
    columns: &[TableColumn],
    grid: &[Vec<String>],
    screen: Option<Screen>,
) -> (Vec<usize>, Vec<String>) {
    let mut shown = Vec::new();
    let mut min_widths = Vec::new();
    for (index, column) in columns.iter().enumerate() {
        let widest = grid
            .iter()
            .filter_map(|cells| cells.get(index))
            .map(|cell| width(cell))
            .max()
            .unwrap_or(0);
        if widest > 0 {
            shown.push(index);
        }
        min_widths.push(widest.min(column.narrowest).max(width(&column.header)) + GAP);
    }

    // The last column needs no gap after it.
    let room = max_width(screen).saturating_add(GAP);
    let fits = |shown: &[usize]| {
        let needed: usize = shown.iter().map(|&index| min_widths[index]).sum();
        needed <= room
    };
    while !fits(&shown)
        && let Some(rank @ 1..) = shown.iter().map(|&index| columns[index].rank).max()
    {
        shown.retain(|&index| columns[index].rank != rank);
    }

    let mut table = comfy_table::Table::new();
    table.load_style(NOTHING).set_truncation_indicator("…");
    let headers: Vec<_> = columns.iter().map(|column| column.header.clone()).collect();
    for cells in [&headers].into_iter().chain(grid) {
        let visible = shown
            .iter()
            .map(|&index| cells.get(index).map_or("", String::as_str));
        let mut row = Row::from(visible);
        row.max_height(1);
        table.add_row(row);
    }

    for (column, &index) in table.column_iter_mut().zip(&shown) {
        if columns[index].narrowest == KEEP_WHOLE && fits(&shown) {
            column.set_constraint(ColumnConstraint::ContentWidth);
        }
        column.set_padding((0, GAP as u16));
    }
    if screen.is_some() {
        table.set_content_arrangement(ContentArrangement::Dynamic);
        table.set_width(u16::try_from(room).unwrap_or(u16::MAX));
    }

    (shown, table.lines().collect())
}

/// Returns the byte at which a line has filled this many columns of the terminal.
fn byte_offset_at_width(line: &str, columns: usize) -> Option<usize> {
    line.char_indices()
        .map(|(byte, _)| byte)
        .find(|&byte| width(&line[..byte]) >= columns)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(screen: Option<Screen>) -> String {
        let columns = [
            column("KEY", 6, 0),
            column("STATE", 5, 0).painted(),
            column("EMPTY", 5, 0),
            column("WHO", 4, 1),
            column("COMMAND", 8, 2),
        ];
        let rows = [
            ("a-rather-long-key,held,,x,make\nall", Tone::Good),
            ("日本,free,,y,", Tone::Faint),
            ("b,shut,because of this", Tone::Bad),
        ];
        let rows = rows.map(|(cells, tone)| (cells.split(',').map(str::to_owned), tone));
        table(&columns, rows, screen)
    }

    fn text(width: usize) -> String {
        sample(Some(Screen {
            width,
            height: 24,
            color: false,
        }))
    }

    #[test]
    fn tails_align_behind_the_last_column() {
        let columns = [
            column("FOR", 7, 0),
            column("WHO", 4, 0),
            column("NOTE", 4, 0),
        ];
        let rows = [["19s", "idle"], ["2m 19s", "idle"]];
        let rows = rows.map(|cells| (cells.map(str::to_owned), Tone::Good));
        let expected = "FOR\n19s     idle\n2m 19s  idle\n";
        assert_eq!(table(&columns, rows, None), expected);
    }

    #[test]
    fn a_table_is_as_wide_as_its_cells() {
        let whole = "KEY                STATE  WHO  COMMAND\n\
                     a-rather-long-key  held   x    make all\n\
                     日本               free   y\n\
                     b                  shut   because of this\n";
        assert_eq!(sample(None), whole);
        assert_eq!(text(80), whole);
    }

    #[test]
    fn one_column_can_take_the_colour() {
        let screen = Some(Screen {
            width: 80,
            height: 24,
            color: true,
        });
        let line = format!(
            "\n日本               {}y\n",
            Tone::Faint.paint("free   ", screen)
        );
        assert!(sample(screen).contains(&line), "{}", sample(screen));
    }

    #[test]
    fn a_header_that_does_not_fit_displaces_no_row() {
        let text = text(8);
        let initials = text.lines().filter_map(|line| line.chars().next());
        assert_eq!(String::from_iter(initials), "Ka日b", "{text}");
    }

    #[test]
    fn cells_are_cut_before_columns_are_left_out() {
        assert_eq!(
            text(32),
            "KEY         STATE  WHO  COMMAND\n\
             a-rather-…  held   x    make all\n\
             日本        free   y\n\
             b           shut   because of t…\n"
        );
        assert_eq!(
            text(20),
            "KEY       STATE  WHO\n\
             a-rathe…  held   x\n\
             日本      free   y\n\
             b         shut   be…\n"
        );
        assert!(text(13).lines().all(|line| width(line) <= 13));
    }
}
