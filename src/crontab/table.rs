//! The lines of a crontab: crontab(5) of Debian's cron and of cronie, and BusyBox's crond.

use std::rc::Rc;

use super::comments::{self, Marker, Markers, SKIP};
use super::shell::{self, Token};
use super::variables::{Assignments, Variables};
use crate::cli::CrontabFormat as Format;

/// What cron gives to a job unless the crontab sets them.
pub(crate) const DEFAULT_SHELL: &str = "/bin/sh";
pub(crate) const DEFAULT_PATH: &str = "/usr/bin:/bin";

const BLANKS: [char; 2] = [' ', '\t'];

/// What it takes to tell a user from a program.
pub(crate) trait Names {
    fn has_user(&self, name: &str) -> bool;

    /// Returns whether a shell with this `PATH` can start a program.
    fn finds(&self, program: &str, path: &str) -> bool;
}

/// Something to say about a line.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Note {
    /// Counted from 1.
    pub line: usize,
    pub text: String,
}

#[derive(Debug)]
pub(crate) struct Table<'a> {
    /// With their line ends.
    pub(super) lines: Vec<&'a str>,
    pub(super) jobs: Vec<Job<'a>>,
    pub(crate) format: Format,
    /// What cron does not read as it was meant.
    pub(crate) flaws: Vec<Note>,
    /// What was probably meant otherwise, such as a comment for dblock that has no effect.
    pub(crate) slips: Vec<Note>,
}

/// A line with a job. It consists of `head`, `command` and `tail`.
#[derive(Debug)]
pub(super) struct Job<'a> {
    pub line: usize,
    pub format: Format,
    /// Five fields, or a name such as `@daily`, with single spaces.
    pub fields: String,
    pub user: Option<&'a str>,
    pub head: &'a str,
    /// What the shell runs, as it is written.
    pub command: &'a str,
    pub tokens: Vec<Token>,
    /// Blanks, a comment, standard input and the line end.
    pub tail: &'a str,
    /// What a `%` cuts in two, if it does.
    pub cut: Option<&'static str>,
    pub variables: Variables<'a>,
    /// What follows `# dblock:` above it, and the line of that comment.
    pub directive: Option<&'a str>,
    pub directive_line: Option<usize>,
    /// The marker of the program that has written it.
    pub marker: Option<Marker>,
}

impl Job<'_> {
    pub(super) fn note(&self, text: impl Into<String>) -> Note {
        Note {
            line: self.line,
            text: text.into(),
        }
    }

    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).filter(|it| !it.is_empty())
    }

    pub(super) fn is_skipped(&self) -> bool {
        self.directive == Some(SKIP)
    }

    /// Protects the `%` in a new part of its command from cron.
    pub(super) fn escaped(&self, text: &str) -> String {
        match self.format {
            Format::Busybox => text.to_owned(),
            Format::User | Format::System => text.replace('%', "\\%"),
        }
    }

    pub(super) fn shell(&self) -> &str {
        self.variable("SHELL").unwrap_or(DEFAULT_SHELL)
    }

    pub(super) fn path(&self) -> &str {
        self.variable("PATH").unwrap_or(DEFAULT_PATH)
    }

    /// Returns the text after a `%`, which cron gives to the job as its input.
    pub(super) fn input(&self) -> &str {
        let input = self.tail.split_once('%').map_or("", |(_, input)| input);
        input.trim_end_matches(['\r', '\n'])
    }

    pub(super) fn written(&self, token: &Token) -> &str {
        &self.command[token.span.clone()]
    }

    pub(super) fn warning_of_cut(&self) -> Option<Note> {
        let what = self.cut?;
        Some(self.note(format!(
            "cron ends the command at a % within {what}; write \\%"
        )))
    }
}

impl<'a> Table<'a> {
    /// Without a format, it finds out whether the lines have a user field.
    pub(crate) fn read(
        text: &'a str,
        format: Option<Format>,
        host: &dyn Names,
    ) -> Result<Self, Note> {
        let table = Self::parse(text, format.unwrap_or(Format::User))?;
        if format.is_none() && table.has_user_field(host) {
            return Self::parse(text, Format::System);
        }
        Ok(table)
    }

    fn has_user_field(&self, host: &dyn Names) -> bool {
        // Debian has users named mail, sync and backup, which may be programs as well.
        let is_user = |job: &Job<'_>| match &job.tokens[..] {
            [first, second, ..] => {
                host.has_user(&first.text)
                    && !host.finds(&first.text, job.path())
                    && second.kind != shell::Kind::Redirection
                    && !second.text.starts_with('-')
            }
            _ => false,
        };
        let is_root = |job: &Job<'_>| job.tokens.first().is_some_and(|it| it.text == "root");
        self.jobs.iter().any(is_root) || !self.jobs.is_empty() && self.jobs.iter().all(is_user)
    }

    fn parse(text: &'a str, format: Format) -> Result<Self, Note> {
        let lines = Vec::from_iter(text.split_inclusive('\n'));
        let assignments = Rc::new(assignments(&lines));
        let (mut jobs, mut slips) = (Vec::new(), Vec::new());
        let (mut directive, mut markers) = (None, Markers::default());
        for (line, whole) in (1..).zip(&lines) {
            let note = |text: &str| Note {
                line,
                text: text.to_owned(),
            };
            let content = content(whole);
            if whole.contains('\0') {
                return Err(note("this is not text; save the file as UTF-8"));
            } else if let Some(comment) = content.strip_prefix('#') {
                if let Some(text) = comments::directive(comment) {
                    if directive.replace((line, text.trim())).is_some() {
                        return Err(note("a job can have only one '# dblock:' comment"));
                    }
                } else if comments::resembles_directive(comment) {
                    slips.push(note(
                        "this comment has no effect; begin it with '# dblock:'",
                    ));
                } else {
                    markers.read(line, comment);
                }
            } else if !content.is_empty() && variable(content).is_none() {
                let variables = Variables::at(line, &assignments);
                let mut job = Job::parse(line, whole, format, variables).map_err(note)?;
                (job.directive_line, job.directive) = directive.take().unzip();
                job.marker = markers.take();
                let remark = job.tail.trim_start().strip_prefix('#');
                if remark.is_some_and(comments::resembles_directive) {
                    let text =
                        "the comment at its end has no effect; put it on a line above the job";
                    slips.push(note(text));
                }
                // Debian's crontab(1) lists a carriage return in this way.
                if job.command.ends_with("\\r") {
                    slips.push(note(
                        "it seems to have a Windows line end; save the crontab with LF",
                    ));
                }
                jobs.push(job);
            }
        }
        slips.extend(directive.map(|(line, _)| Note {
            line,
            text: "this comment has no effect; put it above its job".to_owned(),
        }));
        Ok(Self {
            flaws: flaws(&lines),
            lines,
            jobs,
            format,
            slips,
        })
    }
}

fn content(line: &str) -> &str {
    line.trim_matches([' ', '\t', '\r', '\n', '\u{feff}'])
}

fn assignments<'a>(lines: &[&'a str]) -> Assignments<'a> {
    let mut assignments = Assignments::default();
    for (line, whole) in (1..).zip(lines) {
        let content = content(whole);
        if !content.starts_with('#')
            && let Some((name, value)) = variable(content)
        {
            assignments.add(line, name, value);
        }
    }
    assignments
}

fn flaws(lines: &[&str]) -> Vec<Note> {
    let marked = lines.first().filter(|first| first.starts_with('\u{feff}'));
    let windows = lines.iter().position(|line| line.ends_with("\r\n"));
    let open = lines.last().filter(|last| !last.ends_with('\n'));
    let found = [
        marked.map(|_| {
            (
                1,
                "cron cannot read the byte-order mark; save the file without it",
            )
        }),
        windows.map(|at| {
            (
                at + 1,
                "cron takes a Windows line end for text; save the file with LF",
            )
        }),
        open.map(|_| {
            (
                lines.len(),
                "Debian's cron refuses a file without a last line end",
            )
        }),
    ];
    let note = |(line, text): (usize, &str)| Note {
        line,
        text: text.to_owned(),
    };
    found.into_iter().flatten().map(note).collect()
}

/// Reads `NAME = value`, either of which may be in quotes.
fn variable(line: &str) -> Option<(&str, &str)> {
    fn bare(text: &str) -> &str {
        let text = text.trim_matches(BLANKS);
        let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
        inside('"').or_else(|| inside('\'')).unwrap_or(text)
    }
    let (name, value) = line.split_once('=')?;
    let is_one_word = !name.trim_matches(BLANKS).contains(BLANKS) || name.starts_with(['"', '\'']);
    is_one_word.then(|| (bare(name), bare(value)))
}

fn next_word<'a>(rest: &mut &'a str) -> &'a str {
    let text = rest.trim_start_matches(BLANKS);
    let (word, after) = text.split_at(text.find(BLANKS).unwrap_or(text.len()));
    *rest = after.trim_start_matches(BLANKS);
    word
}

impl<'a> Job<'a> {
    fn parse(
        line: usize,
        whole: &'a str,
        format: Format,
        variables: Variables<'a>,
    ) -> Result<Self, &'static str> {
        let content = whole.trim_end_matches(['\r', '\n']);
        // With a dash, cronie does not log the job.
        let mut rest = content.trim_start_matches([' ', '\t', '\u{feff}', '-']);
        if !rest.starts_with(|c: char| c.is_ascii_digit() || "*@~".contains(c)) {
            return Err("this is neither a job, a variable nor a comment");
        }
        let count = if rest.starts_with('@') { 1 } else { 5 };
        let fields = Vec::from_iter((0..count).map(|_| next_word(&mut rest))).join(" ");
        let user = (format == Format::System).then(|| next_word(&mut rest));
        // With this option, cronie sends mail only after a failure.
        if let Some(after) = rest.strip_prefix("-n").filter(|it| it.starts_with(BLANKS)) {
            rest = after.trim_start_matches(BLANKS);
        }
        let (tokens, cut) = read_command(rest, format)?;
        let end = tokens.last().ok_or("the job has no command")?.span.end;
        if rest.starts_with('*') {
            return Err("a job has five time fields, and this one has more");
        }
        let (head, after) = whole.split_at(content.len() - rest.len());
        let (command, tail) = after.split_at(end);
        Ok(Self {
            line,
            format,
            fields,
            user,
            head,
            command,
            tokens,
            tail,
            cut,
            variables,
            directive: None,
            directive_line: None,
            marker: None,
        })
    }
}

/// Returns the tokens that cron gives to the shell, and what a `%` cuts in two.
fn read_command(
    text: &str,
    format: Format,
) -> Result<(Vec<Token>, Option<&'static str>), &'static str> {
    let unclosed = "a quotation or a substitution is not closed";
    if format == Format::Busybox {
        // BusyBox knows no `%`, and ends the line at any `#`.
        let command = text.split('#').next().unwrap_or_default();
        return Ok((shell::tokens(command).ok_or(unclosed)?, None));
    }
    let mut is_escaped = false;
    let percent = text.find(|letter| {
        let was_escaped = is_escaped;
        is_escaped = letter == '\\' && !was_escaped;
        letter == '%' && !was_escaped
    });
    let (command, input) = text.split_at(percent.unwrap_or(text.len()));
    let Some(tokens) = shell::tokens(command) else {
        // Such a line works only under BusyBox. Taken whole, it goes on working there.
        return Ok((shell::tokens(text).ok_or(unclosed)?, Some("a quotation")));
    };
    let ends_in_word = tokens
        .last()
        .is_some_and(|it| it.is_word() && it.span.end == command.len());
    // A closing quote ends a word, unless it is one that a conversion has put after `date +`.
    let is_open = !command.ends_with(['\'', '"']) || command.ends_with("+'");
    let goes_on = input
        .chars()
        .nth(1)
        .is_some_and(|next| !BLANKS.contains(&next));
    Ok((
        tokens,
        (ends_in_word && is_open && goes_on).then_some("a word"),
    ))
}
