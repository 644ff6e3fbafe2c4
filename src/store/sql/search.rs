//! A page of a search that no index answers, such as one for failures or for a host. Pure.
//!
//! The server examines a fixed number of rows, so that a search for something rare cannot outlast
//! the time limit of a call. In that one pass it reports the tokens of the matching rows, and how far
//! it has come. Only the matches are then read in full.
//!
//! Each key has an index range of its own, and the page ends where the busiest key has used up its
//! share of the rows. The other keys' rows beyond that would be examined again and again. So after
//! such a pass, a search examines all keys together, in windows of time that should hold a page each.

use std::collections::BTreeMap;

use super::columns::Columns;
use crate::store::{Result, Span};

/// How many entries a store examines for one page.
pub(super) const ENTRIES_PER_PAGE: usize = 4000;

/// How many entries a window of time should hold. The rest of the page is for jobs that get busier.
const ENTRIES_PER_WINDOW: usize = ENTRIES_PER_PAGE * 3 / 4;

/// Selects the [`Examined`] rows of one index range. `rows` is a query from its FROM to its LIMIT.
pub(super) fn examine_sql(range: usize, rows: &str, filter: &str, span: Span) -> String {
    let farthest = if span.backwards { "min" } else { "max" };
    format!(
        "SELECT {range} AS index_range, hit, {farthest}(ended_at) AS edge, count(*) AS entries \
         FROM (SELECT ended_at, CASE WHEN {filter} THEN token END AS hit {rows}) AS examined \
         GROUP BY hit, CASE WHEN hit IS NOT NULL THEN ended_at END"
    )
}

/// A row that matches, or all those of an index range that do not.
#[derive(Clone, Copy, Debug)]
pub(super) struct Examined {
    range: usize,
    /// The token of a match.
    hit: Option<i128>,
    /// The end time that lies farthest in the direction of the search.
    edge: i64,
    entries: usize,
}

impl Examined {
    pub(super) fn read(row: &dyn Columns) -> Result<Self> {
        Ok(Self {
            range: row.number("index_range")?,
            hit: row.optional_number("hit")?,
            edge: row.number("edge")?,
            entries: row.number("entries")?,
        })
    }
}

/// What a pass has found.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SearchedPage {
    /// The end times and tokens of the matches, in ascending order.
    pub hits: Vec<(i64, i128)>,
    pub rest: Option<Span>,
}

impl SearchedPage {
    /// Makes a page of a pass that examined up to `share` rows in each index range. Returns `None`
    /// if one range has not got past the span's first millisecond.
    pub(super) fn from_pass(span: Span, share: usize, examined: &[Examined]) -> Option<Self> {
        let mut ranges: BTreeMap<usize, Vec<Examined>> = BTreeMap::new();
        for row in examined {
            ranges.entry(row.range).or_default().push(*row);
        }

        let edges = ranges
            .values()
            .filter(|rows| count_entries(rows) >= share)
            .filter_map(|rows| last_complete_millisecond(span, rows))
            .collect();
        let (page, rest) = span.split_off_page(edges);
        if rest == Some(span) {
            return None;
        }

        let page_length = expected_length(page, examined).filter(|_| ranges.len() > 1);
        Some(Self::new(page, rest, page_length, examined))
    }

    /// Makes a page of a pass over a whole `window`. Returns `None` if that holds too many rows.
    pub(super) fn from_window(
        window: Span,
        rest: Option<Span>,
        examined: &[Examined],
    ) -> Option<Self> {
        let is_complete = count_entries(examined) < ENTRIES_PER_PAGE;
        is_complete.then(|| Self::new(window, rest, expected_length(window, examined), examined))
    }

    fn new(
        page: Span,
        rest: Option<Span>,
        page_length: Option<i64>,
        examined: &[Examined],
    ) -> Self {
        let mut hits: Vec<_> = examined
            .iter()
            .filter(|row| page.contains(row.edge))
            .filter_map(|row| Some((row.edge, row.hit?)))
            .collect();
        hits.sort_unstable();
        // A key may have been named twice.
        hits.dedup();

        let rest = rest.map(|rest| Span {
            page_length,
            ..rest
        });
        Self { hits, rest }
    }
}

fn count_entries(rows: &[Examined]) -> usize {
    rows.iter().map(|row| row.entries).sum()
}

/// Returns how long the window after a page should be, unless that page was empty or open-ended.
fn expected_length(page: Span, examined: &[Examined]) -> Option<i64> {
    let length = page.to.checked_sub(page.from)?.checked_add(1)?;
    length
        .checked_mul(ENTRIES_PER_WINDOW as i64)?
        .checked_div(count_entries(examined) as i64)
}

/// Returns how far a range is known after its share of rows. More rows may have ended in the same
/// millisecond as the last one, so that one is left to the next page.
fn last_complete_millisecond(span: Span, rows: &[Examined]) -> Option<i64> {
    let edges = rows.iter().map(|row| row.edge);
    Some(if span.backwards {
        edges.min()?.saturating_add(1)
    } else {
        edges.max()?.saturating_sub(1)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(from: i64, to: i64, backwards: bool) -> Span {
        Span {
            from,
            to,
            backwards,
            ..Span::ALL
        }
    }

    fn hit(range: usize, token: i128, edge: i64) -> Examined {
        Examined {
            hit: Some(token),
            ..misses(range, 1, edge)
        }
    }

    fn misses(range: usize, entries: usize, edge: i64) -> Examined {
        Examined {
            range,
            hit: None,
            edge,
            entries,
        }
    }

    #[test]
    fn a_pass_that_runs_out_of_rows_is_the_last() {
        let rows = [hit(0, 8, 70), misses(0, 7, 20), hit(0, 9, 10)];
        let page = SearchedPage::from_pass(span(0, 100, true), 10, &rows).expect("a page");
        assert_eq!((page.hits, page.rest), (vec![(10, 9), (70, 8)], None));
    }

    #[test]
    fn the_millisecond_in_which_a_pass_stops_is_left_to_the_next_page() {
        let rows = [hit(0, 1, 20), misses(0, 8, 50), hit(0, 2, 70)];
        for (backwards, hits, rest) in [
            (true, vec![(70, 2)], span(0, 20, true)),
            (false, vec![(20, 1)], span(70, 100, false)),
        ] {
            let page = SearchedPage::from_pass(span(0, 100, backwards), 10, &rows);
            let rest = Some(rest);
            assert_eq!(page, Some(SearchedPage { hits, rest }));
        }
    }

    #[test]
    fn the_busiest_key_ends_the_page() {
        let rows = [
            misses(0, 10, 60),
            hit(1, 1, 80),
            hit(1, 2, 40),
            misses(1, 8, 5),
        ];
        let page = SearchedPage::from_pass(span(0, 100, true), 10, &rows).expect("a page");
        assert_eq!(page.hits, [(80, 1)]);
        let rest = page.rest.expect("a rest");
        assert_eq!((rest.from, rest.to), (0, 60));
        assert!(rest.page_length.is_some(), "a window comes next");
    }

    fn page_in_window(backwards: bool, examined: &[Examined]) -> Option<SearchedPage> {
        let span = Span {
            page_length: Some(99),
            ..span(0, 1000, backwards)
        };
        let (window, rest) = span.split_off_expected_page()?;
        SearchedPage::from_window(window, rest, examined)
    }

    #[test]
    fn a_half_empty_window_is_followed_by_one_twice_as_long() {
        for (backwards, edge, next) in [(true, 950, (700, 900)), (false, 50, (100, 300))] {
            let rows = [misses(0, ENTRIES_PER_WINDOW / 2 - 1, edge), hit(0, 1, edge)];
            let page = page_in_window(backwards, &rows).expect("a page");
            assert_eq!(page.hits, [(edge, 1)]);

            let rest = page.rest.and_then(Span::split_off_expected_page);
            let (window, _) = rest.expect("a window");
            assert_eq!((window.from, window.to), next);
        }
    }

    #[test]
    fn an_empty_window_is_followed_by_a_pass_over_each_key() {
        let page = page_in_window(true, &[]).expect("a page");
        assert_eq!(page.rest, Some(span(0, 900, true)));
    }

    #[test]
    fn a_window_with_too_many_rows_makes_no_page() {
        let rows = [misses(0, ENTRIES_PER_PAGE, 950)];
        assert_eq!(page_in_window(true, &rows), None);
    }

    #[test]
    fn a_pass_within_one_millisecond_makes_no_page() {
        for (backwards, edge) in [(true, 100), (false, 0)] {
            let rows = [misses(0, 10, edge)];
            let page = SearchedPage::from_pass(span(0, 100, backwards), 10, &rows);
            assert_eq!(page, None);
        }
    }
}
