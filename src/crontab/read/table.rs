//! The lines of a crontab: crontab(5) of Debian's cron and of cronie, and BusyBox's crond.

use std::rc::Rc;

use super::comments::{self, Markers, SKIP, SkipOwner};
use super::job_line::{BLANKS, JobLine};
use super::variables::{Assignments, Variables};
use crate::cli::CrontabFormat as Format;
use crate::crontab::note::LineNote;
use crate::problem::{Problem, problem};
use crate::script::shell::TokenKind;

/// The longest line, in bytes. Cron passes a command to the shell as one argument, and this is
/// Linux's limit for that: see execve(2).
const LINE_MAX: usize = 128 << 10;

/// What it takes to tell a user from a program.
pub(crate) trait NameLookup {
    fn has_user(&self, name: &str) -> bool;

    /// Returns whether a shell with this `PATH` can start a program.
    fn finds_program(&self, program: &str, path: &str) -> bool;
}

#[derive(Debug)]
pub(crate) struct Table<'a> {
    /// With their line ends.
    pub(in crate::crontab) lines: Vec<&'a str>,
    pub(in crate::crontab) jobs: Vec<JobLine<'a>>,
    pub(crate) format: Format,
    /// The variables that are in force at its end.
    pub(in crate::crontab) variables: Variables<'a>,
    /// What cron does not read as it was meant.
    pub(crate) errors: Vec<LineNote>,
    /// What was probably meant otherwise, such as a comment for dblock that has no effect.
    pub(crate) warnings: Vec<LineNote>,
}

impl<'a> Table<'a> {
    /// Parses a crontab. If `format` is `None`, detects whether the lines have a user field.
    pub(crate) fn read(
        text: &'a str,
        format: Option<Format>,
        host: &dyn NameLookup,
    ) -> Result<Self, LineNote> {
        let table = Self::parse(text, format.unwrap_or(Format::User))?;
        if format.is_none() && table.has_user_field(host) {
            return Self::parse(text, Format::System);
        }
        Ok(table)
    }

    fn has_user_field(&self, host: &dyn NameLookup) -> bool {
        if self.jobs.iter().any(begins_with_root) {
            return true;
        }
        !self.jobs.is_empty() && self.jobs.iter().all(|job| begins_with_user(job, host))
    }

    fn parse(text: &'a str, format: Format) -> Result<Self, LineNote> {
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        check_line_lengths(&lines)?;
        let assignments = Rc::new(parse_assignments(&lines, format));

        let mut reader = TableReader::default();
        for (line, whole) in (1..).zip(&lines) {
            if whole.contains('\0') {
                return Err(LineNote::new(
                    line,
                    problem!(
                        "this is not a text file (it contains a NUL byte)",
                        "save the file as UTF-8"
                    ),
                ));
            }

            let content = trim_line(whole);
            if let Some(comment) = content.strip_prefix('#') {
                reader.add_comment(line, comment)?;
            } else if !content.is_empty() && parse_variable(content).is_none() {
                let variables = Variables::at(line, &assignments);
                let job = JobLine::parse(line, whole, format, variables)
                    .map_err(|why| note_on_unreadable_job(line, whole, why))?;
                reader.add_job(job);
            }
        }

        if let Some((line, _)) = reader.directive {
            let text = match reader.skip_owner {
                SkipOwner::Missing(_) => {
                    problem!(
                        "the entry that this comment belongs to is gone",
                        "remove the comment"
                    )
                }
                _ => problem!(
                    "this comment has no effect, because no job follows it",
                    "move it above its job"
                ),
            };
            reader.add_warning(line, text);
        }

        Ok(Self {
            errors: syntax_errors(&lines),
            variables: Variables::at(usize::MAX, &assignments),
            lines,
            jobs: reader.jobs,
            format,
            warnings: reader.warnings,
        })
    }
}

fn check_line_lengths(lines: &[&str]) -> Result<(), LineNote> {
    let is_too_long = |line: &&str| line.trim_end_matches('\n').len() > LINE_MAX;
    let Some(index) = lines.iter().position(is_too_long) else {
        return Ok(());
    };

    let text = problem!(
        "this line is longer than the limit of {} KiB",
        "if it is a job, move its command into a script",
        LINE_MAX >> 10
    );
    Err(LineNote::new(index + 1, text))
}

/// A no-break space from a web page is invisible in most editors, so name it.
fn note_on_unreadable_job(line: usize, text: &str, why: &str) -> LineNote {
    if text.contains('\u{a0}') {
        let hint = "the line contains a no-break space, so replace that with an ordinary space";
        return LineNote::new(line, format!("{why}; {hint}"));
    }
    LineNote::new(line, why)
}

fn begins_with_root(job: &JobLine<'_>) -> bool {
    job.tokens.first().is_some_and(|word| word.text == "root")
}

fn begins_with_user(job: &JobLine<'_>, host: &dyn NameLookup) -> bool {
    let [first, second, ..] = &job.tokens[..] else {
        return false;
    };

    // Debian has users named mail, sync and backup, which may be programs as well.
    host.has_user(&first.text)
        && !host.finds_program(&first.text, job.path())
        && second.kind != TokenKind::Redirection
        && !second.text.starts_with('-')
}

/// Collects the jobs of a crontab, and gives each the comments that are about it.
#[derive(Default)]
struct TableReader<'a> {
    jobs: Vec<JobLine<'a>>,
    warnings: Vec<LineNote>,
    /// The line and the text of a `# dblock:` comment that waits for its job.
    directive: Option<(usize, &'a str)>,
    /// Whether a commented-out entry has followed that comment.
    is_directive_stray: bool,
    skip_owner: SkipOwner<'a>,
    markers: Markers,
}

impl<'a> TableReader<'a> {
    /// The comment is given without its `#`.
    fn add_comment(&mut self, line: usize, comment: &'a str) -> Result<(), LineNote> {
        if let Some(text) = comments::parse_directive(comment) {
            // A skip whose entry is gone gives way to the next job's own comment.
            if self.directive.is_some() && !self.skip_owner.is_missing() {
                return Err(LineNote::new(
                    line,
                    "a job can have only one '# dblock:' comment",
                ));
            }
            self.directive = Some((line, text.trim()));
            self.is_directive_stray = false;
            self.skip_owner = SkipOwner::None;
        } else if let Some(name) = comments::parse_skip_owner(comment) {
            if self.has_pending_skip_directive() {
                self.skip_owner = SkipOwner::Missing(name);
            }
        } else if comments::resembles_directive(comment) {
            self.add_warning(
                line,
                "this comment has no effect, because it does not start with '# dblock:'",
            );
        } else {
            self.markers.read_comment(line, comment);
            self.look_for_skip_owner(line, comment);
            self.is_directive_stray |= comments::is_commented_out_entry(comment);
        }
        Ok(())
    }

    fn has_pending_skip_directive(&self) -> bool {
        self.directive.is_some_and(|(_, text)| text == SKIP)
    }

    /// Notes if a comment is the marker of the entry to which the waiting skip belongs.
    fn look_for_skip_owner(&mut self, line: usize, comment: &str) {
        if !self.has_pending_skip_directive() || !self.markers.has_removable_entry_at(line) {
            return;
        }

        match self.skip_owner {
            SkipOwner::None if !self.is_directive_stray => {
                self.skip_owner = SkipOwner::Unnamed { marker_line: line };
            }
            SkipOwner::Missing(name) if name == comments::entry_name(comment) => {
                self.skip_owner = SkipOwner::Named;
            }
            _ => {}
        }
    }

    fn add_job(&mut self, mut job: JobLine<'a>) {
        if let Some((line, text)) = self.directive.take() {
            job.directive_line = Some(line);
            job.directive = Some(text);
            job.is_directive_stray = self.is_directive_stray || self.skip_owner.is_missing();
            job.skip_owner = self.skip_owner;
        }
        job.marker = self.markers.take_for_next_job();

        let trailing_comment = job.tail.trim_start().strip_prefix('#');
        if trailing_comment.is_some_and(comments::resembles_directive) {
            let text = problem!(
                "the comment at the end of this line has no effect",
                "put it on a line above the job"
            );
            self.add_warning(job.line, text);
        }
        // Debian's crontab(1) lists a carriage return in this way.
        if job.command.ends_with("\\r") {
            let text = problem!(
                "this line seems to have a Windows line ending",
                "save the crontab with Unix (LF) line endings"
            );
            self.add_warning(job.line, text);
        }

        self.jobs.push(job);
    }

    fn add_warning(&mut self, line: usize, text: impl Into<Problem>) {
        self.warnings.push(LineNote::new(line, text));
    }
}

fn trim_line(line: &str) -> &str {
    line.trim_matches([' ', '\t', '\r', '\n', '\u{feff}'])
}

fn parse_assignments<'a>(lines: &[&'a str], format: Format) -> Assignments<'a> {
    let mut assignments = Assignments::default();
    for (line, name, value) in written_variables(lines) {
        // BusyBox's crond does not recognise `MAILTO = ADDRESS`.
        let is_ignored = format == Format::Busybox
            && name == "MAILTO"
            && !trim_line(lines[line - 1]).starts_with("MAILTO=");
        if is_ignored {
            continue;
        }
        assignments.add(line, without_quotes(name), without_quotes(value));
    }
    assignments
}

/// Returns the number, the name and the value of each line that sets a variable, with any quotes.
pub(in crate::crontab) fn written_variables<'a>(
    lines: &[&'a str],
) -> impl Iterator<Item = (usize, &'a str, &'a str)> {
    (1..).zip(lines).filter_map(|(line, whole)| {
        let (name, value) = parse_variable(trim_line(whole))?;
        if name.starts_with('#') {
            return None;
        }
        Some((line, name, value))
    })
}

fn syntax_errors(lines: &[&str]) -> Vec<LineNote> {
    let mut errors = Vec::new();
    if let Some(first) = lines.first()
        && first.starts_with('\u{feff}')
    {
        let text = problem!(
            "cron cannot read the byte-order mark",
            "save the file without it"
        );
        errors.push(LineNote::new(1, text));
    }
    if let Some(index) = lines.iter().position(|line| line.ends_with("\r\n")) {
        let text = problem!(
            "cron treats a Windows line ending as part of the line",
            "save the file with Unix (LF) line endings"
        );
        errors.push(LineNote::new(index + 1, text));
    }
    if lines.last().is_some_and(|last| !last.ends_with('\n')) {
        let text = "Debian's cron refuses a file without a final newline";
        errors.push(LineNote::new(lines.len(), text));
    }
    errors
}

/// Reads `NAME = value`, either of which may be in quotes.
fn parse_variable(line: &str) -> Option<(&str, &str)> {
    let (name, value) = line.split_once('=')?;
    let name = name.trim_matches(BLANKS);
    let value = value.trim_matches(BLANKS);

    let is_one_word = !name.contains(BLANKS) || name.starts_with(['"', '\'']);
    is_one_word.then_some((name, value))
}

fn without_quotes(text: &str) -> &str {
    let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
    inside('"').or_else(|| inside('\'')).unwrap_or(text)
}
