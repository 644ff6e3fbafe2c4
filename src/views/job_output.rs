//! Chooses the lines of a job's kept output that a view quotes.

use crate::output::text::{sanitize, shortened_to_bytes};

/// How many lines usually reach back to the cause of a failure, and leave room for the rest on one screen.
pub(super) const LAST_LINES: usize = 10;

/// How many bytes of output an alert quotes. With the rest of its paragraph, that usually fits the
/// 2000 characters of a message on Discord.
const EXCERPT_BYTES_MAX: usize = 1200;

/// How many bytes of one line an alert quotes. With its margin, that fits a line of a mail.
const EXCERPT_LINE_BYTES_MAX: usize = 900;

/// Returns the end of a job's output, safe to print.
pub(super) fn last_lines(output: Option<&String>, count: usize) -> Vec<String> {
    let lines = output.map_or("", |output| output.trim_end()).lines();
    let earlier = lines.clone().count().saturating_sub(count);
    lines.skip(earlier).map(sanitize).collect()
}

/// Returns the last lines for an alert. The longest ones are cut until all fit, so that a long answer
/// of an API does not displace the cause above it.
pub(super) fn excerpt(output: Option<&String>) -> Vec<String> {
    let lines = last_lines(output, LAST_LINES);
    let total_if_cut_at = |limit| -> usize { lines.iter().map(|line| line.len().min(limit)).sum() };
    let limit = (0..=EXCERPT_LINE_BYTES_MAX)
        .rfind(|limit| total_if_cut_at(*limit) <= EXCERPT_BYTES_MAX)
        .unwrap_or_default();

    lines
        .iter()
        .map(|line| shortened_to_bytes(line, limit))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_do_not_displace_the_cause() {
        let long_lines = format!("{}\n", "€".repeat(140)).repeat(9);
        let lines = excerpt(Some(&format!("earlier\nthe cause\n{long_lines}")));

        assert_eq!((lines.len(), &*lines[0]), (10, "the cause"));
        assert!(lines[9].ends_with("€…"), "{lines:?}");
        assert!(lines.concat().len() <= EXCERPT_BYTES_MAX, "{lines:?}");
    }
}
