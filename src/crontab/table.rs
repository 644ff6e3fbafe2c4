//! The lines of a crontab: crontab(5) of Debian's cron and of cronie, and BusyBox's crond.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::shell::{self, Token};
use crate::cli::CrontabFormat as Format;

const BLANKS: [char; 2] = [' ', '\t'];

/// The beginning of a comment that is about the next job.
const DIRECTIVE: &str = "dblock:";

/// What a conversion or a check needs to know about the machine.
pub(crate) trait Host {
    fn has_user(&self, name: &str) -> bool;

    /// Returns whether a shell with this `PATH` can start a program.
    fn finds(&self, program: &str, path: &str) -> bool;

    /// Returns why a user cannot read the password file, given the variables `DBLOCK_PASSWORD_FILE`
    /// and `DBLOCK_CONFIG`. `None` is the user who asks.
    fn password_fault(&self, user: Option<&str>, files: [Option<&str>; 2]) -> Option<String>;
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
    pub(super) flaws: Vec<Note>,
}

pub(super) type Variables<'a> = BTreeMap<&'a str, &'a str>;

/// A line with a job. It consists of `head`, `command` and `tail`.
#[derive(Debug)]
pub(super) struct Job<'a> {
    pub line: usize,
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
    pub variables: Rc<Variables<'a>>,
    /// What follows `# dblock:` above it.
    pub directive: Option<&'a str>,
}

impl Job<'_> {
    pub(super) fn note(&self, text: impl Into<String>) -> Note {
        Note {
            line: self.line,
            text: text.into(),
        }
    }

    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.variables
            .get(name)
            .copied()
            .filter(|it| !it.is_empty())
    }

    pub(super) fn shell(&self) -> &str {
        self.variable("SHELL").unwrap_or("/bin/sh")
    }

    pub(super) fn path(&self) -> &str {
        self.variable("PATH").unwrap_or("/usr/bin:/bin")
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
        host: &dyn Host,
    ) -> Result<Self, Note> {
        let table = Self::parse(text, format.unwrap_or(Format::User))?;
        if format.is_none() && table.has_user_field(host) {
            return Self::parse(text, Format::System);
        }
        Ok(table)
    }

    fn has_user_field(&self, host: &dyn Host) -> bool {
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
        let (mut jobs, mut variables, mut directive) =
            (Vec::new(), Rc::new(Variables::new()), None);
        for (line, whole) in (1..).zip(&lines) {
            let fail = |text: &str| Note {
                line,
                text: text.to_owned(),
            };
            let content = whole.trim_matches([' ', '\t', '\r', '\n', '\u{feff}']);
            if whole.contains('\0') {
                return Err(fail("this is not text; save the file as UTF-8"));
            } else if let Some(comment) = content.strip_prefix('#') {
                let rest = comment.trim_start().strip_prefix(DIRECTIVE);
                if rest.is_some() && std::mem::replace(&mut directive, rest).is_some() {
                    return Err(fail("a job can have only one '# dblock:' comment"));
                }
            } else if let Some((name, value)) = variable(content) {
                Rc::make_mut(&mut variables).insert(name, value);
            } else if !content.is_empty() {
                let job = Job::parse(line, whole, format, variables.clone()).map_err(fail)?;
                jobs.push(Job {
                    directive: directive.take().map(str::trim),
                    ..job
                });
            }
        }
        Ok(Self {
            flaws: flaws(&lines),
            lines,
            jobs,
            format,
        })
    }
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
        variables: Rc<Variables<'a>>,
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
            fields,
            user,
            head,
            command,
            tokens,
            tail,
            cut,
            variables,
            directive: None,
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
