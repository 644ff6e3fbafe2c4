//! Writes dblock's comments above a job.

use crate::crontab::read::comments::{DIRECTIVE, SKIP_OWNER, entry_name};
use crate::crontab::read::job_line::JobLine;

/// Puts `words` into the comment above a job. A new comment line is prepended to the element of
/// `lines` that follows it, and that element's line number is returned.
pub(in crate::crontab) fn add_to_comment(
    lines: &mut [String],
    job: &JobLine<'_>,
    words: &str,
) -> Option<usize> {
    let directive = format!("{DIRECTIVE} {words}");
    if let Some(line) = job.directive_line {
        lines[line - 1] = lines[line - 1].replacen(DIRECTIVE, &directive, 1);
        return None;
    }

    // A program finds its job directly below its marker, so nothing may come between them.
    let line = match job.marker {
        Some(marker) if marker.covers_only_next_job() => marker.line,
        _ => job.line,
    };
    lines[line - 1].insert_str(0, &format!("# {directive}\n"));
    Some(line)
}

/// Says that the skip above a marker belongs to that marker's entry. The program removes only its
/// own lines, so the skip would otherwise pass to the next job.
///
/// Like [`add_to_comment`], it prepends the new line to an element of `lines`.
pub(in crate::crontab) fn name_owner_of_skip(lines: &mut [String], marker_line: usize) {
    let marker = &mut lines[marker_line - 1];
    let comment = format!("# {SKIP_OWNER} {}\n", entry_name(marker));
    marker.insert_str(0, &comment);
}
