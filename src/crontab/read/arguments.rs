//! Reads the arguments that a line gives to dblock, by the definition of its command line.

use std::ffi::OsStr;
use std::ops::Range;
use std::sync::LazyLock;

use clap::FromArgMatches as _;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};
use clap_lex::RawArgs;

use super::shell::ShellToken;
use crate::cli::{self, RunOptions, UnexpandedLine};

static DBLOCK: LazyLock<Command> = LazyLock::new(|| {
    let mut command = cli::command();
    command.build();
    command
});

/// An option of `dblock run` among some tokens.
#[derive(Clone, Debug)]
pub(in crate::crontab) struct RunOption {
    /// Its long name.
    pub name: &'static str,
    pub value: Option<String>,
    /// Whether it is one of those that select the store.
    pub is_connection: bool,
    /// Its place in the text. Of several letters after one dash, the last has the whole word, and
    /// the others have none of it.
    pub span: Range<usize>,
    /// The letters of the other options in that word.
    joined: String,
}

impl RunOption {
    /// Returns it as `text` has it, but without the options that are joined to it.
    pub(in crate::crontab) fn alone(&self, text: &str) -> String {
        if self.span.is_empty() {
            return format!("--{}", self.name);
        }
        text[self.span.clone()].replacen(&format!("-{}", self.joined), "-", 1)
    }

    /// Returns what has to stand in its span for it to become `replacement`.
    pub(in crate::crontab) fn replaced_by(&self, replacement: &str) -> String {
        match &*self.joined {
            // Such an option has no value, so it is what it has to become.
            _ if self.span.is_empty() => String::new(),
            "" => replacement.to_owned(),
            joined => format!("-{joined} {replacement}"),
        }
    }
}

/// Reads the options at the beginning of some tokens. Returns them and the remaining tokens, or
/// the first option that `dblock run` does not have.
pub(super) fn run_options(
    mut tokens: &[ShellToken],
) -> Result<(Vec<RunOption>, &[ShellToken]), &ShellToken> {
    let mut options = Vec::new();
    while let [token, rest @ ..] = tokens
        && is_option(token)
    {
        tokens = rest;
        let (mut flags, mut value) = look_up_options(&token.text).ok_or(token)?;
        let definition = flags.pop().ok_or(token)?;
        let option = |definition: &'static Arg, span| RunOption {
            name: definition.get_long().unwrap_or_default(),
            value: None,
            is_connection: cli::is_connection(definition),
            span,
            joined: String::new(),
        };
        let nowhere = token.span.start..token.span.start;
        options.extend(flags.iter().map(|flag| option(flag, nowhere.clone())));
        let mut span = token.span.clone();
        if value.is_none()
            && definition.get_action().takes_values()
            && let [next, rest @ ..] = tokens
            && is_value(next)
        {
            tokens = rest;
            value = Some(next.text.clone());
            span.end = next.span.end;
        }
        options.push(RunOption {
            value,
            joined: flags.iter().filter_map(|flag| flag.get_short()).collect(),
            ..option(definition, span)
        });
    }
    Ok((options, tokens))
}

fn is_option(token: &ShellToken) -> bool {
    token.is_word() && token.text.starts_with('-') && !["-", "--"].contains(&&*token.text)
}

fn is_value(token: &ShellToken) -> bool {
    token.is_word() && !is_option(token) && token.text != "--"
}

/// Returns the options of `dblock run` that a word names, and the value of the last if the word has
/// that too. It splits the word with the lexer of clap, which parses the line when it runs.
fn look_up_options(word: &str) -> Option<(Vec<&'static Arg>, Option<String>)> {
    let run = DBLOCK.find_subcommand("run")?;
    let arguments = RawArgs::new([word]);
    let argument = arguments.next(&mut arguments.cursor())?;
    let text = |value: &OsStr| value.to_string_lossy().into_owned();
    if let Some((name, value)) = argument.to_long() {
        let definition = run
            .get_arguments()
            .find(|option| option.get_long() == name.ok())?;
        return Some((vec![definition], value.map(text)));
    }
    let mut letters = argument.to_short()?;
    let mut definitions = Vec::new();
    while let Some(letter) = letters.next_flag() {
        let letter = letter.ok()?;
        let definition = run
            .get_arguments()
            .find(|option| option.get_short() == Some(letter))?;
        definitions.push(definition);
        if definition.get_action().takes_values() {
            let value = letters.next_value_os().map(text);
            let value = value.map(|value| value.strip_prefix('=').unwrap_or(&value).to_owned());
            return Some((definitions, value));
        }
    }
    Some((definitions, None))
}

fn command_line(arguments: &[ShellToken]) -> Vec<&str> {
    let words = arguments.iter().map(|word| &*word.text);
    ["dblock"].into_iter().chain(words).collect()
}

/// Returns the error that dblock gives for a command line in which the shell replaces nothing.
fn first_error(line: &[&str]) -> Option<clap::Error> {
    let command = cli::command_for(line.get(1).copied().unwrap_or_default());
    let matches = match command.try_get_matches_from(line) {
        Ok(matches) => matches,
        Err(error) => return Some(error),
    };
    let mut run = RunOptions::from_arg_matches(matches.subcommand_matches("run")?).ok()?;
    run.check(line).err()
}

/// Returns the likely mistakes in the arguments of dblock. It warns about them in a terminal, which
/// an entry of a crontab never has.
pub(in crate::crontab) fn likely_mistakes(arguments: &[ShellToken]) -> Vec<String> {
    let line = UnexpandedLine::parse(&command_line(arguments));
    line.map(|line| line.advice()).unwrap_or_default()
}

/// Returns the usage error that dblock is certain to give for these arguments, if there is one.
pub(in crate::crontab) fn refusal(arguments: &[ShellToken]) -> Option<String> {
    let line = command_line(arguments);
    let mut error = first_error(&line).filter(clap::Error::use_stderr)?;
    // A substitution may stand for any number of words. So where there is one, only a mistake
    // in a word that is written out is certain.
    let mut before_job = arguments.iter().take_while(|word| word.text != "--");
    if before_job.any(ShellToken::has_substitution) && !blames_literal_word(&error) {
        let later_error = UnexpandedLine::parse(&line)?.mistake();
        error = later_error.filter(blames_literal_word)?;
    }
    let text = error.to_string();
    let first_paragraph = text.split("\n\n").next().unwrap_or_default();
    let words = Vec::from_iter(
        first_paragraph
            .trim_start_matches("error: ")
            .split_whitespace(),
    );
    Some(words.join(" "))
}

/// Returns whether a usage error is about one word, in which the shell replaces nothing.
fn blames_literal_word(error: &clap::Error) -> bool {
    let culprit = match error.kind() {
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            error.get(ContextKind::InvalidValue)
        }
        _ => None,
    };
    culprit.is_some_and(|word| !word.to_string().contains(['$', '`', '{']))
}

/// Returns whether arguments are meant for dblock, and not for a script that has its name.
pub(in crate::crontab) fn are_for_dblock(arguments: &[ShellToken]) -> bool {
    let Some(first) = arguments.first() else {
        return false;
    };
    let is_near =
        |command: &Command| strsim::damerau_levenshtein(command.get_name(), &first.text) <= 1;
    first.text.starts_with('-') || DBLOCK.get_subcommands().any(is_near)
}

/// Returns the position of dblock in a command that starts it, for whatever purpose.
pub(in crate::crontab) fn position_of_dblock(tokens: &[ShellToken]) -> Option<usize> {
    (0..tokens.len()).find(|&at| match &tokens[at..] {
        // A conversion writes this, whatever the name of the program.
        [_, run, every, ..] if run.text == "run" && every.text == "--every" => true,
        [program, command, ..] => {
            program.file_name() == "dblock" && DBLOCK.find_subcommand(&command.text).is_some()
        }
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crontab::read::shell;

    #[test]
    fn true_behind_a_switch_is_refused_where_that_is_certain() {
        for (line, is_refused) in [
            ("run -k k --at-most-once true -- job", true),
            ("run -k k -qn false job", true),
            ("run -k $KEY -q true -- job", true),
            ("run -k k --ttl $TTL -q true -- job", true),
            ("run -k k --order $(date +%s) -q true -- job", true),
            ("run -k k --ttl $TTL -q true $MORE", false),
            ("run -k k --ttl $TTL $JOB -q true x", false),
            ("run -k k -q true $MORE", false),
            ("run -k k -q true", false),
            ("run -k k -q -- true job", false),
        ] {
            let why = refusal(&shell::tokens(line).expect(line));
            let names_it = why.map(|why| why.contains("takes no value"));
            assert_eq!(names_it, is_refused.then_some(true), "{line}");
        }
    }

    #[test]
    fn each_spelling_is_read_as_run_reads_it() {
        for options in [
            "-k a",
            "-ka",
            "-k=a",
            "-k==a",
            "-qk a",
            "-nqka -t5",
            "--key=a=b -qw 3",
            "-k - -w=1m",
            "-kq -qn",
        ] {
            let line = format!("dblock run {options} -- job");
            let matches = cli::command()
                .try_get_matches_from(line.split(' '))
                .expect(options);
            let matches = matches.subcommand_matches("run").expect("a run");
            let tokens = shell::tokens(options).expect(options);
            let (read, rest) = run_options(&tokens).expect(options);
            assert!(rest.is_empty(), "{options}");
            for name in ["key", "ttl", "wait"] {
                let is_given =
                    matches.value_source(name) == Some(clap::parser::ValueSource::CommandLine);
                let raw = matches
                    .get_raw(name)
                    .filter(|_| is_given)
                    .and_then(Iterator::last);
                let value = read
                    .iter()
                    .find(|option| option.name == name)
                    .and_then(|it| it.value.as_deref());
                assert_eq!(value, raw.and_then(OsStr::to_str), "{options}");
            }
            assert_eq!(
                read.iter().any(|option| option.name == "quiet"),
                matches.get_flag("quiet"),
                "{options}"
            );
        }
    }
}
