//! The advice on a variable for which cron ignores the whole crontab.
//!
//! Earlier versions have accepted these lines, so they are not among the table's errors.

use crate::cli::CrontabFormat as Format;
use crate::crontab::note::LineNote;
use crate::crontab::read::table::{Table, written_variables};

pub(super) fn check_refused_variables<'a>(
    table: &'a Table<'_>,
) -> impl Iterator<Item = LineNote> + 'a {
    written_variables(&table.lines).filter_map(|(line, _, value)| {
        let remedy = remedy_for_value(value, table.format)?;
        let text = format!(
            "Debian's cron cannot read this variable, and refuses the whole crontab; {remedy}"
        );
        Some(LineNote::new(line, text))
    })
}

fn remedy_for_value(value: &str, format: Format) -> Option<&'static str> {
    if format == Format::Busybox {
        return None;
    }

    match value.chars().next() {
        // Some crons accept an empty value. In a user's crontab it cannot go unnoticed, because
        // crontab(1) refuses it.
        None if format == Format::System => Some("use \"\" for an empty value"),
        Some(quote @ ('"' | '\'')) if !ends_at_closing_quote(value, quote) => Some(
            "put the whole value inside one pair of quotes, and put any comment on a line of its own",
        ),
        _ => None,
    }
}

/// For a value that begins with `quote`: true for `"a b"`, false for `"a b` and `"a" # b`.
fn ends_at_closing_quote(value: &str, quote: char) -> bool {
    value[1..]
        .split_once(quote)
        .is_some_and(|(_, rest)| rest.is_empty())
}
