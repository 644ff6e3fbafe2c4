//! The line of one job: its time fields, its user, and the command that cron gives to the shell.

use super::comments::{Marker, SKIP, SkipOwner};
use super::percent;
use super::variables::Variables;
use crate::cli::CrontabFormat as Format;
use crate::crontab::note::LineNote;
use crate::problem::{Problem, problem};
use crate::script::shell::{self, ShellToken};

/// The `SHELL` and `PATH` that cron gives to a job unless the crontab sets them.
pub(crate) const DEFAULT_SHELL: &str = "/bin/sh";
pub(crate) const DEFAULT_PATH: &str = "/usr/bin:/bin";

/// The `PATH` that init systems and container images usually give to a daemon.
pub(crate) const SYSTEM_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The longest command that Debian's cron accepts, in bytes.
pub(in crate::crontab) const COMMAND_MAX: usize = 998;

pub(super) const BLANKS: [char; 2] = [' ', '\t'];

/// A line with a job. It consists of `head`, `command` and `tail`.
#[derive(Clone, Debug)]
pub(in crate::crontab) struct JobLine<'a> {
    pub line: usize,
    pub format: Format,
    /// Five fields, or a name such as `@daily`, with single spaces.
    pub fields: String,
    pub user: Option<&'a str>,
    /// All that comes before the command.
    pub head: &'a str,
    /// What the shell runs, as it is written.
    pub command: &'a str,
    pub tokens: Vec<ShellToken>,
    /// Blanks, a comment, standard input and the line end.
    pub tail: &'a str,
    /// What an unescaped `%` cuts in two, if anything: "a word" or "a quotation".
    pub cut: Option<&'static str>,
    pub variables: Variables<'a>,
    /// What follows `# dblock:` above it, and the line of that comment.
    pub directive: Option<&'a str>,
    pub directive_line: Option<usize>,
    /// Whether the `# dblock:` comment was probably meant for another entry: one that is commented
    /// out below it, or a managed entry that its program has removed.
    pub is_directive_stray: bool,
    pub skip_owner: SkipOwner<'a>,
    /// The marker of the program that manages this line, such as Ansible.
    pub marker: Option<Marker>,
}

impl JobLine<'_> {
    pub(in crate::crontab) fn note(&self, text: impl Into<Problem>) -> LineNote {
        LineNote::new(self.line, text)
    }

    /// Returns the line as it would be with another command. Returns `None` if that is empty or
    /// has an unclosed quote.
    pub(in crate::crontab) fn with_command<'b>(&'b self, command: &'b str) -> Option<JobLine<'b>> {
        Some(JobLine {
            command,
            tokens: shell::tokenize(command).filter(|tokens| !tokens.is_empty())?,
            ..self.clone()
        })
    }

    pub(in crate::crontab) fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).filter(|value| !value.is_empty())
    }

    /// Returns the time zone in a variable. BusyBox's crond neither obeys one nor passes it on.
    pub(in crate::crontab) fn zone(&self, variable: &str) -> Option<&str> {
        if self.format == Format::Busybox {
            return None;
        }
        self.variable(variable)
    }

    /// Returns the value of `CRON_TZ`, if that has no effect.
    pub(in crate::crontab) fn ignored_cron_tz(&self) -> Option<&str> {
        if self.zone("CRON_TZ").is_some() {
            return None;
        }
        self.variable("CRON_TZ")
    }

    pub(in crate::crontab) fn is_skipped(&self) -> bool {
        self.directive == Some(SKIP)
    }

    /// Returns whether it has a skip comment that was not meant for another entry.
    pub(in crate::crontab) fn has_own_skip_comment(&self) -> bool {
        self.is_skipped() && !self.is_directive_stray
    }

    /// Protects the `%` in a new part of its command from cron.
    pub(in crate::crontab) fn escape_percent(&self, text: &str) -> String {
        match self.format {
            Format::Busybox => text.to_owned(),
            Format::User | Format::System => percent::escape(text),
        }
    }

    pub(in crate::crontab) fn shell(&self) -> &str {
        self.variable("SHELL").unwrap_or(DEFAULT_SHELL)
    }

    pub(in crate::crontab) fn path(&self) -> &str {
        self.variable("PATH").unwrap_or(DEFAULT_PATH)
    }

    /// Returns the text after a `%`, which cron gives to the job as its input.
    pub(in crate::crontab) fn stdin_text(&self) -> &str {
        match self.tail.split_once('%') {
            Some((_, input)) => input.trim_end_matches(['\r', '\n']),
            None => "",
        }
    }

    /// Returns a token as the line has it, with its quotes.
    pub(in crate::crontab) fn source_text(&self, token: &ShellToken) -> &str {
        &self.command[token.span.clone()]
    }

    pub(in crate::crontab) fn percent_cut_warning(&self) -> Option<LineNote> {
        let what = self.cut?;
        Some(self.note(problem!(
            "cron truncates the command at the unescaped % within {what}",
            "escape it as \\%"
        )))
    }
}

impl<'a> JobLine<'a> {
    /// Reads a line. The caller adds what the comments above it say.
    pub(super) fn parse(
        line: usize,
        whole: &'a str,
        format: Format,
        variables: Variables<'a>,
    ) -> Result<Self, &'static str> {
        let content = whole.trim_end_matches(['\r', '\n']);
        // With a dash, cronie does not log the job.
        let mut rest = content.trim_start_matches([' ', '\t', '\u{feff}', '-']);
        if !rest.starts_with(|c: char| c.is_ascii_digit() || "*@~".contains(c)) {
            return Err("this line is not a job, a variable or a comment");
        }

        let field_count = if rest.starts_with('@') { 1 } else { 5 };
        let fields = (0..field_count)
            .map(|_| next_word(&mut rest))
            .collect::<Vec<_>>()
            .join(" ");
        let user = match format {
            Format::System => Some(next_word(&mut rest)),
            Format::User | Format::Busybox => None,
        };

        // With this option, cronie sends mail only after a failure.
        if let Some(after) = rest.strip_prefix("-n")
            && after.starts_with(BLANKS)
        {
            rest = after.trim_start_matches(BLANKS);
        }

        let (tokens, cut) = read_command(rest, format)?;
        let end = tokens.last().ok_or("the job has no command")?.span.end;
        if rest.starts_with('*') {
            return Err("this line has more than five time fields");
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
            is_directive_stray: false,
            skip_owner: SkipOwner::None,
            marker: None,
        })
    }
}

/// Takes the next word, and the blanks around it, off a text.
fn next_word<'a>(rest: &mut &'a str) -> &'a str {
    let text = rest.trim_start_matches(BLANKS);
    let (word, after) = text.split_at(text.find(BLANKS).unwrap_or(text.len()));
    *rest = after.trim_start_matches(BLANKS);
    word
}

/// Returns the tokens that cron gives to the shell, and what a `%` cuts in two.
fn read_command(
    text: &str,
    format: Format,
) -> Result<(Vec<ShellToken>, Option<&'static str>), &'static str> {
    let unclosed = "a quote or a substitution is not closed";
    if format == Format::Busybox {
        // BusyBox knows no `%`, and ends the line at any `#`.
        let command = text.split('#').next().unwrap_or_default();
        return Ok((shell::tokenize(command).ok_or(unclosed)?, None));
    }

    let (command, input) = percent::split(text);
    let Some(tokens) = shell::tokenize(command) else {
        // Such a line works only under BusyBox. Taken whole, it goes on working there.
        return Ok((
            shell::tokenize(text).ok_or(unclosed)?,
            Some("a quoted string or a command substitution"),
        ));
    };
    let cut = percent_cuts_a_word(command, &tokens, input).then_some("a word");
    Ok((tokens, cut))
}

/// Returns whether the `%` at the beginning of `input` stands within a word, as in `date +%F`.
fn percent_cuts_a_word(command: &str, tokens: &[ShellToken], input: &str) -> bool {
    let touches_word = tokens
        .last()
        .is_some_and(|last| last.is_word() && last.span.end == command.len());
    // A closing quote ends a word, unless it is one that a conversion has put after `date +`.
    let is_closed = command.ends_with(['\'', '"']) && !command.ends_with("+'");
    let after_percent = input.chars().nth(1);
    let goes_on = after_percent.is_some_and(|next| !BLANKS.contains(&next));
    touches_word && !is_closed && goes_on
}
