//! Tables that fit on the terminal: one line per row. Cells are cut before columns
//! are left out.

use comfy_table::presets::NOTHING;
use comfy_table::{ColumnConstraint, ContentArrangement, Row};

use super::plain;
use super::screen::{Screen, Tone, shortened, width};
use super::text::zone;

/// A column of a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct Column {
    header: &'static str,
    /// Smallest width to which it may be cut.
    narrowest: usize,
    /// If the table does not fit, the column with the highest rank is left out first.
    /// Rank 0 stays.
    rank: u8,
}

pub(super) const fn column(header: &'static str, narrowest: usize, rank: u8) -> Column {
    Column {
        header,
        narrowest,
        rank,
    }
}

/// The smallest width of a column that is cut only if nothing else can give way.
pub(super) const WHOLE: usize = usize::MAX;

/// Space between two columns.
const GAP: usize = 2;

/// A table. Empty columns are left out.
#[derive(Debug)]
pub(super) struct Table {
    columns: &'static [Column],
    headers: Vec<String>,
    rows: Vec<(Vec<String>, Tone)>,
    /// The only column that takes the tone of its row.
    painted: Option<usize>,
}

impl Table {
    pub(super) fn new(columns: &'static [Column]) -> Self {
        let headers = columns.iter().map(|column| column.header.to_owned());
        Self {
            columns,
            headers: headers.collect(),
            rows: Vec::new(),
            painted: None,
        }
    }

    /// Names the time zone of the first column in its header.
    pub(super) fn name_zone(&mut self, now: i64) {
        self.name_zone_of(0, now);
    }

    pub(super) fn name_zone_of(&mut self, column: usize, now: i64) {
        self.headers[column] += &format!(" ({})", zone(now));
    }

    /// Colours one column instead of whole lines.
    pub(super) fn paint_only(&mut self, header: &'static str) {
        self.painted = self
            .columns
            .iter()
            .position(|column| column.header == header);
    }

    /// Adds a row. If it has fewer cells than the table has columns, the last cell
    /// takes the rest of the line.
    pub(super) fn push(&mut self, cells: impl IntoIterator<Item = String>, tone: Tone) {
        let cells = cells.into_iter().map(|cell| plain(&cell));
        self.rows.push((cells.collect(), tone));
    }

    /// Returns the cells that belong to a column, without one that takes the rest of
    /// the line.
    fn cells<'a>(&self, row: &'a [String]) -> &'a [String] {
        if row.len() < self.columns.len() {
            &row[..row.len() - 1]
        } else {
            row
        }
    }

    /// Returns the indexes of the visible columns, and whether they fit.
    fn shown(&self, screen: Option<Screen>) -> (Vec<usize>, bool) {
        let widest = |column: usize| {
            let cells = self.rows.iter().map(|(row, _)| self.cells(row));
            let widths = cells.filter_map(|cells| cells.get(column).map(|cell| width(cell)));
            widths.max().unwrap_or(0)
        };
        let mut shown: Vec<(usize, usize)> = (0..self.columns.len())
            .map(|column| (column, widest(column)))
            .filter(|(_, widest)| *widest > 0)
            .collect();
        let Some(screen) = screen else {
            return (shown.into_iter().map(|(column, _)| column).collect(), true);
        };
        let least = |(column, widest): &(usize, usize)| {
            let narrowest = self.columns[*column].narrowest;
            (*widest).min(narrowest).max(width(&self.headers[*column])) + GAP
        };
        let fit = |shown: &[_]| shown.iter().map(least).sum::<usize>() <= screen.width + GAP;
        while !fit(&shown) {
            let rank = |(column, _): &(usize, usize)| self.columns[*column].rank;
            let last = shown.iter().map(rank).max().unwrap_or(0);
            if last == 0 {
                break;
            }
            shown.retain(|one| rank(one) != last);
        }
        (
            shown.iter().map(|(column, _)| *column).collect(),
            fit(&shown),
        )
    }

    /// Returns the lines, each with a line end.
    pub(super) fn text(&self, screen: Option<Screen>) -> String {
        let (shown, fit) = self.shown(screen);
        let mut table = comfy_table::Table::new();
        table.load_style(NOTHING).set_truncation_indicator("…");
        table.set_header(shown.iter().map(|column| &self.headers[*column]));
        for (row, _) in &self.rows {
            let cells = self.cells(row);
            let cells = shown
                .iter()
                .map(|column| cells.get(*column).map_or("", |cell| cell));
            let mut line = Row::from(cells);
            line.max_height(1);
            table.add_row(line);
        }
        for (column, number) in table.column_iter_mut().zip(&shown) {
            if fit && self.columns[*number].narrowest == WHOLE {
                column.set_constraint(ColumnConstraint::ContentWidth);
            }
            column.set_padding((0, GAP as u16));
        }
        if let Some(screen) = screen {
            // The last column needs no space after it.
            let columns = u16::try_from(screen.width + GAP).unwrap_or(u16::MAX);
            table.set_content_arrangement(ContentArrangement::Dynamic);
            table.set_width(columns);
        }
        let painted = self.painted.filter(|_| screen.is_some());
        let lines: Vec<String> = table.lines().collect();
        let header = lines.first().map_or("", |line| line.trim_end());
        let mut text = shortened(header, screen.map_or(usize::MAX, |screen| screen.width)) + "\n";
        for (line, (row, tone)) in lines.iter().skip(1).zip(&self.rows) {
            let mut line = line.trim_end().to_owned();
            if row.len() < self.columns.len() {
                let rest = row.last().map_or("", String::as_str);
                let begin = self.begin(header, &shown, row.len() - 1);
                let begin = begin.max(width(&line) + 1);
                line.extend(std::iter::repeat_n(' ', begin - width(&line)));
                line += rest;
            }
            let line = shortened(&line, screen.map_or(usize::MAX, |screen| screen.width));
            let (from, to) = painted.map_or((0, line.len()), |column| {
                let place = |column| offset(&line, self.begin(header, &shown, column));
                let is_last = shown.last() == Some(&column);
                (
                    place(column),
                    if is_last {
                        line.len()
                    } else {
                        place(column + 1)
                    },
                )
            });
            text.extend([
                &line[..from],
                &tone.paint_line(&line[from..to], screen),
                &line[to..],
            ]);
            text.push('\n');
        }
        text
    }

    /// Returns where a column begins, or the next one if it is hidden.
    fn begin(&self, header: &str, shown: &[usize], column: usize) -> usize {
        let mut place = 0;
        for number in shown {
            let name = self.columns[*number].header;
            place += header[place..].find(name).unwrap_or(0);
            if *number >= column {
                return width(&header[..place]);
            }
        }
        header.len() + GAP
    }
}

/// Returns the byte at which a line has filled this many columns of the terminal.
fn offset(line: &str, columns: usize) -> usize {
    let mut places = line.char_indices().map(|(place, _)| place);
    places
        .find(|place| width(&line[..*place]) >= columns)
        .unwrap_or(line.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: &[Column] = &[
        column("KEY", 6, 0),
        column("STATE", 5, 0),
        column("EMPTY", 5, 0),
        column("WHO", 4, 1),
        column("COMMAND", 8, 2),
    ];

    fn table() -> Table {
        let mut table = Table::new(COLUMNS);
        let cells = |cells: [&str; 5]| cells.map(str::to_owned);
        let row = ["a-rather-long-key", "held", "", "x", "make\nall"];
        table.push(cells(row), Tone::Good);
        table.push(cells(["日本", "free", "", "y", ""]), Tone::Faint);
        let rest = ["b", "shut", "because of this"].map(str::to_owned);
        table.push(rest, Tone::Bad);
        table
    }

    fn text(width: usize) -> String {
        let (height, color) = (24, false);
        table().text(Some(Screen {
            width,
            height,
            color,
        }))
    }

    #[test]
    fn a_table_is_as_wide_as_its_cells() {
        let whole = "KEY                STATE  WHO  COMMAND\n\
                     a-rather-long-key  held   x    make all\n\
                     日本               free   y\n\
                     b                  shut   because of this\n";
        assert_eq!(table().text(None), whole);
        assert_eq!(text(80), whole);
    }

    #[test]
    fn one_column_can_take_the_colour() {
        let mut table = table();
        table.paint_only("STATE");
        let screen = Some(Screen {
            width: 80,
            height: 24,
            color: true,
        });
        let line = format!(
            "\n日本               {}y\n",
            Tone::Faint.paint("free   ", screen)
        );
        assert!(table.text(screen).contains(&line), "{}", table.text(screen));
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
