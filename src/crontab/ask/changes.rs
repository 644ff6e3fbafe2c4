//! The lines that a conversion changes, as `--install` shows them before it asks for confirmation.

use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::mentions_dblock;
use crate::crontab::read::passwords::without_piped_password;
use crate::crontab::read::table::Table;

/// A job's line as it will be installed.
pub(crate) struct ChangedLine {
    /// Its number in the old crontab.
    pub line: usize,
    pub text: String,
    /// Whether a comment governs a line that was already converted, and so may undo an edit.
    pub follows_comment: bool,
}

/// Returns the jobs whose lines differ. A conversion neither adds nor removes a job.
pub(crate) fn changed_lines(old: &Table<'_>, new: &Table<'_>) -> Vec<ChangedLine> {
    old.jobs
        .iter()
        .zip(&new.jobs)
        .filter(|(old, new)| old.command != new.command)
        .map(|(old, new)| ChangedLine {
            line: old.line,
            text: shown_line(new),
            follows_comment: old.directive.is_some()
                && !old.is_directive_stray
                && mentions_dblock(old),
        })
        .collect()
}

/// Returns a job's line without the password that it may pipe in.
pub(super) fn shown_line(job: &JobLine<'_>) -> String {
    let line = [job.head, job.command].concat();
    without_piped_password(line.trim(), job.command, &job.tokens)
}
