//! A line that starts `dblock run`.

use std::collections::HashSet;
use std::ops::Range;
use std::sync::LazyLock;

use clap::Command;
use clap::error::{ContextKind, ErrorKind};

use super::command::{is_preparation, random_delay, simple_commands};
use super::comments::SKIP;
use super::naming::looks_generated;
use super::shell::{self, Kind, Token};
use super::table::{Job, Note, Table};
use crate::cli;

static DBLOCK: LazyLock<Command> = LazyLock::new(|| {
    let mut command = cli::command();
    command.build();
    command
});

/// An option of `dblock run` among some tokens.
#[derive(Clone, Debug)]
pub(super) struct RunOption {
    /// Its long name.
    pub name: &'static str,
    pub value: Option<String>,
    /// Whether it is one of those that select the store.
    pub is_connection: bool,
    /// Its place in the text.
    pub span: Range<usize>,
}

/// Reads the options at the beginning of some tokens. Returns them and the number of their tokens,
/// or the first option that `dblock run` does not have.
pub(super) fn options(tokens: &[Token]) -> Result<(Vec<RunOption>, usize), &Token> {
    let is_option = |it: &&Token| it.is_word() && it.text.starts_with('-') && it.text != "--";
    let known = || {
        DBLOCK
            .find_subcommand("run")
            .into_iter()
            .flat_map(Command::get_arguments)
    };
    let (mut found, mut at) = (Vec::new(), 0);
    while let Some(token) = tokens.get(at).filter(is_option) {
        let (option, attached) = match token.text.strip_prefix("--") {
            Some(long) => {
                let (name, value) = long
                    .split_once('=')
                    .map_or((long, None), |(a, b)| (a, Some(b)));
                (known().find(|it| it.get_long() == Some(name)), value)
            }
            None => {
                let mut letters = token.text[1..].chars();
                let short = letters.next();
                let value = Some(letters.as_str()).filter(|rest| !rest.is_empty());
                (
                    known().find(|it| short.is_some() && it.get_short() == short),
                    value,
                )
            }
        };
        let option = option.ok_or(token)?;
        let takes_next = attached.is_none() && option.get_action().takes_values();
        let is_value = |next: &&Token| takes_next && next.is_word() && !next.text.starts_with('-');
        let next = tokens.get(at + 1).filter(is_value);
        found.push(RunOption {
            name: option.get_long().unwrap_or_default(),
            value: attached.or(next.map(|it| &*it.text)).map(str::to_owned),
            is_connection: cli::is_connection(option),
            span: token.span.start..next.unwrap_or(token).span.end,
        });
        at += 1 + usize::from(next.is_some());
    }
    Ok((found, at))
}

/// Returns the usage error that dblock is certain to give for these arguments, if there is one.
pub(super) fn refusal(arguments: &[Token]) -> Option<String> {
    let words = arguments.iter().map(|word| &*word.text);
    let command = cli::command_for(words.clone().next().unwrap_or_default());
    let error = command
        .try_get_matches_from(["dblock"].into_iter().chain(words))
        .err()
        .filter(clap::Error::use_stderr)?;
    // A substitution may stand for any number of words. So where there is one, only a mistake
    // in a word that is written out is certain.
    let own = arguments.iter().take_while(|word| word.text != "--");
    if own.into_iter().any(Token::has_substitution) {
        let culprit = match error.kind() {
            ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg)?,
            ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
                error.get(ContextKind::InvalidValue)?
            }
            _ => return None,
        };
        if culprit.to_string().contains(['$', '`', '{']) {
            return None;
        }
    }
    let text = error.to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    let words = Vec::from_iter(first.trim_start_matches("error: ").split_whitespace());
    Some(words.join(" "))
}

/// Returns whether arguments are meant for dblock, and not for a script that has its name.
pub(super) fn are_for_dblock(arguments: &[Token]) -> bool {
    let Some(first) = arguments.first() else {
        return false;
    };
    let is_near =
        |command: &Command| strsim::damerau_levenshtein(command.get_name(), &first.text) <= 1;
    first.text.starts_with('-') || DBLOCK.get_subcommands().any(is_near)
}

/// Returns the place of dblock in a command that starts it, for whatever purpose.
pub(super) fn place_of_dblock(tokens: &[Token]) -> Option<usize> {
    (0..tokens.len()).find(|&at| match &tokens[at..] {
        // A conversion writes this, whatever the name of the program.
        [_, run, every, ..] if run.text == "run" && every.text == "--every" => true,
        [program, command, ..] => {
            program.file_name() == "dblock" && DBLOCK.find_subcommand(&command.text).is_some()
        }
        _ => false,
    })
}

/// Returns whether a command starts dblock, if only within a script.
pub(super) fn mentions_dblock(job: &Job<'_>) -> bool {
    place_of_dblock(&job.tokens).is_some() || job.command.contains("dblock run ")
}

#[derive(Debug)]
pub(super) struct Locked<'a> {
    pub before: &'a [Token],
    pub program: &'a Token,
    pub options: Vec<RunOption>,
    /// The words that dblock runs.
    pub command: &'a [Token],
    /// Redirections and further commands.
    pub after: &'a [Token],
}

impl<'a> Locked<'a> {
    pub(super) fn of(job: &'a Job<'_>) -> Option<Self> {
        let (before, rest) = job.tokens.split_at(place_of_dblock(&job.tokens)?);
        let [program, run, rest @ ..] = rest else {
            return None;
        };
        let (options, length) = options(rest).ok().filter(|_| run.text == "run")?;
        let has_separator = rest.get(length).is_some_and(|it| it.text == "--");
        let rest = &rest[length + usize::from(has_separator)..];
        let (command, after) = rest.split_at(rest.iter().take_while(|it| it.is_word()).count());
        (!command.is_empty()).then_some(Self {
            before,
            program,
            options,
            command,
            after,
        })
    }

    pub(super) fn option(&self, name: &str) -> Option<&RunOption> {
        self.options.iter().find(|option| option.name == name)
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.option(name)?.value.as_deref()
    }

    /// Returns the words of its job, for comparison.
    pub(super) fn identity(&self) -> Vec<&'a str> {
        self.command.iter().map(|word| &*word.text).collect()
    }

    /// Returns whether each start of the line reaches dblock.
    pub(super) fn is_unconditional(&self) -> bool {
        let is_test =
            |command: &[Token]| ["test", "[", "[[", "if", "!"].contains(&command[0].file_name());
        !simple_commands(self.before).any(is_test)
    }

    /// Returns whether a conversion has written the line.
    pub(super) fn is_converted(&self, job: &Job<'_>, named_keys: &NamedKeys) -> bool {
        let delay = random_delay(&job.tokens).map_or(0, |delay| delay.length);
        let is_own = |key| looks_generated(key) || named_keys.contains(key);
        let has_own_key = job.directive.is_some() || self.value("key").is_some_and(is_own);
        has_own_key
            && self.option("every").is_some()
            && [0, delay].contains(&self.before.len())
            && self.after.is_empty()
    }

    /// Returns whether a `# dblock: skip` takes the job out of the lock. Where a person has decided
    /// about each line, a lock that dblock may not have written stays.
    pub(super) fn yields_to_skip(&self, job: &Job<'_>, is_cautious: bool) -> bool {
        let is_own = self.value("key").is_some_and(looks_generated) && job.marker.is_none();
        job.is_skipped() && self.is_converted(job, &NamedKeys::new()) && (is_own || !is_cautious)
    }

    pub(super) fn warning_of_gap(&self, job: &Job<'_>) -> Option<Note> {
        let operator = job.written(self.unprotected()?);
        Some(job.note(format!(
            "the {operator} is outside the lock, so it acts on every host; put the whole command \
             into sh -c '…' after --"
        )))
    }

    /// Returns the first operator with an effect on the hosts that do not run the job.
    fn unprotected(&self) -> Option<&'a Token> {
        let mut start = 0;
        for (at, token) in self.before.iter().enumerate() {
            if token.kind == Kind::Control {
                if token.is(&["|", "|&"]) || !is_preparation(&self.before[start..at]) {
                    return Some(token);
                }
                start = at + 1;
            }
        }
        let rest = (0..self.after.len()).map(|at| &self.after[at..]);
        rest.filter(|rest| !rest[0].is_word())
            .find(|rest| !is_harmless(rest))
            .map(|rest| &rest[0])
    }
}

/// Judges the operator at the beginning of some tokens by what follows it.
fn is_harmless(tokens: &[Token]) -> bool {
    let next = tokens.get(1).map_or("", |it| &*it.text);
    let program = tokens.get(1).map_or("", Token::file_name);
    match &*tokens[0].text {
        ">" | ">|" | "&>" | ">&" => {
            next.starts_with("/dev/")
                || next.starts_with("/proc/")
                || next == "-"
                || next.parse::<u8>().is_ok()
        }
        "|" | "|&" => ["logger", "systemd-cat", "ts"].contains(&program),
        "&&" | "||" | ";" | "&" => ["", "true", ":", "fi", "}"].contains(&program),
        _ => true,
    }
}

/// Returns the key that the comment above a job names.
pub(super) fn named_key(job: &Job<'_>) -> Option<String> {
    let (options, _) = options(&shell::tokens(job.directive?)?).ok()?;
    options.into_iter().find(|it| it.name == "key")?.value
}

/// The keys that the comments of a crontab name.
pub(super) type NamedKeys = HashSet<String>;

pub(super) fn named_keys(table: &Table<'_>) -> NamedKeys {
    table.jobs.iter().filter_map(named_key).collect()
}

/// Returns the options in the comment above a job, each as it is to be written.
pub(super) fn directed(job: &Job<'_>) -> Result<Vec<(&'static str, String)>, Note> {
    let text = job.directive.filter(|_| !job.is_skipped());
    let text = text.unwrap_or_default();
    let fail = |what: &str| {
        job.note(format!(
            "its comment has {what}; write '# dblock: {SKIP}', or options of 'dblock run'"
        ))
    };
    let tokens = shell::tokens(text).ok_or_else(|| fail("an open quotation"))?;
    let (options, length) = options(&tokens).map_err(|word| fail(&word.text))?;
    if let Some(word) = tokens.get(length) {
        return Err(fail(&word.text));
    }
    let written = |span: Range<usize>| job.escaped(&text[span].replace("\\%", "%"));
    Ok(options
        .into_iter()
        .map(|it| (it.name, written(it.span)))
        .collect())
}
