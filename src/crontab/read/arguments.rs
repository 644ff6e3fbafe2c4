//! Reads the arguments that a line gives to dblock, by the definition of its command line.

use std::ops::Range;
use std::sync::LazyLock;

use clap::FromArgMatches as _;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, Command};

use super::shell::ShellToken;
use crate::cli;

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
    /// Its place in the text.
    pub span: Range<usize>,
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
        let (definition, mut value) = look_up_option(&token.text).ok_or(token)?;
        let mut span = token.span.clone();
        if value.is_none()
            && definition.get_action().takes_values()
            && let [next, rest @ ..] = tokens
            && is_value(next)
        {
            tokens = rest;
            value = Some(&next.text);
            span.end = next.span.end;
        }
        options.push(RunOption {
            name: definition.get_long().unwrap_or_default(),
            value: value.map(str::to_owned),
            is_connection: cli::is_connection(definition),
            span,
        });
    }
    Ok((options, tokens))
}

fn is_option(token: &ShellToken) -> bool {
    token.is_word() && token.text.starts_with('-') && token.text != "--"
}

fn is_value(token: &ShellToken) -> bool {
    token.is_word() && !token.text.starts_with('-')
}

/// Returns the option of `dblock run` that a word names, and its value if the word has that too.
fn look_up_option(word: &str) -> Option<(&'static Arg, Option<&str>)> {
    let mut definitions = DBLOCK.find_subcommand("run")?.get_arguments();
    if let Some(long) = word.strip_prefix("--") {
        let (name, value) = match long.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (long, None),
        };
        let definition = definitions.find(|option| option.get_long() == Some(name))?;
        return Some((definition, value));
    }
    let mut letters = word.strip_prefix('-')?.chars();
    let letter = letters.next()?;
    let definition = definitions.find(|option| option.get_short() == Some(letter))?;
    let value = Some(letters.as_str()).filter(|rest| !rest.is_empty());
    Some((definition, value))
}

/// Returns the usage error that dblock is certain to give for these arguments, if there is one.
pub(in crate::crontab) fn refusal(arguments: &[ShellToken]) -> Option<String> {
    let words = arguments.iter().map(|word| &*word.text);
    let command = cli::command_for(words.clone().next().unwrap_or_default());
    let error = match command.try_get_matches_from(["dblock"].into_iter().chain(words)) {
        Ok(matches) => {
            let run = cli::RunOptions::from_arg_matches(matches.subcommand_matches("run")?).ok()?;
            clap::Error::raw(ErrorKind::ArgumentConflict, run.mistake()?)
        }
        Err(error) if error.use_stderr() => error,
        Err(_) => return None,
    };
    // A substitution may stand for any number of words. So where there is one, only a mistake
    // in a word that is written out is certain.
    let mut before_job = arguments.iter().take_while(|word| word.text != "--");
    if before_job.any(ShellToken::has_substitution) && !blames_literal_word(&error) {
        return None;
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
