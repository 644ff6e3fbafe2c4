//! Reads the arguments that a line gives to dblock, by the definition of its command line.

use std::ffi::OsStr;
use std::ops::Range;
use std::sync::LazyLock;

use clap::{Arg, Command};
use clap_lex::RawArgs;

use crate::cli;
use crate::script::shell::ShellToken;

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
    /// The option's position in the text. In a cluster such as `-qn`, the last option spans the
    /// whole word, and the others have empty spans.
    pub span: Range<usize>,
    /// The letters of the other options in that word.
    joined: String,
}

impl RunOption {
    fn without_value(definition: &'static Arg, span: Range<usize>) -> Self {
        Self {
            name: definition.get_long().unwrap_or_default(),
            value: None,
            is_connection: cli::is_connection_option(definition),
            span,
            joined: String::new(),
        }
    }

    /// Returns the option as written in `text`, without the rest of its cluster: `-k a` for
    /// `-qk a`.
    pub(in crate::crontab) fn text_without_cluster(&self, text: &str) -> String {
        if self.span.is_empty() {
            return format!("--{}", self.name);
        }
        text[self.span.clone()].replacen(&format!("-{}", self.joined), "-", 1)
    }

    /// Returns the text for this option's span that replaces the option and keeps the rest of its
    /// cluster.
    pub(in crate::crontab) fn replaced_by(&self, replacement: &str) -> String {
        if self.span.is_empty() {
            // An option with an empty span is a flag without a value, so it needs no change.
            String::new()
        } else if self.joined.is_empty() {
            replacement.to_owned()
        } else {
            format!("-{} {replacement}", self.joined)
        }
    }
}

/// Reads the options at the beginning of some tokens. Returns them and the remaining tokens, or
/// the first option that `dblock run` does not have.
pub(in crate::crontab) fn parse_run_options(
    mut tokens: &[ShellToken],
) -> Result<(Vec<RunOption>, &[ShellToken]), &ShellToken> {
    let mut options = Vec::new();
    while let [token, rest @ ..] = tokens
        && is_option(token)
    {
        tokens = rest;
        let (mut flags, mut value) = look_up_options(&token.text).ok_or(token)?;
        let definition = flags.pop().ok_or(token)?;
        for flag in &flags {
            let empty_span = token.span.start..token.span.start;
            options.push(RunOption::without_value(flag, empty_span));
        }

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
            ..RunOption::without_value(definition, span)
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
    while let Some(c) = letters.next_flag() {
        let c = c.ok()?;
        let definition = run
            .get_arguments()
            .find(|option| option.get_short() == Some(c))?;
        definitions.push(definition);

        if definition.get_action().takes_values() {
            let value = letters
                .next_value_os()
                .map(text)
                .map(|value| value.strip_prefix('=').unwrap_or(&value).to_owned());
            return Some((definitions, value));
        }
    }
    Some((definitions, None))
}

/// Returns whether arguments are meant for dblock, and not for a script that has its name.
pub(in crate::crontab) fn are_for_dblock(arguments: &[ShellToken]) -> bool {
    let Some(first) = arguments.first() else {
        return false;
    };
    first.text.starts_with('-') || resembles_subcommand(&first.text)
}

/// Returns whether a word is one of dblock's commands, with at most one typo.
fn resembles_subcommand(word: &str) -> bool {
    DBLOCK
        .get_subcommands()
        .any(|command| strsim::damerau_levenshtein(command.get_name(), word) <= 1)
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
    use crate::script::shell;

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
            let tokens = shell::tokenize(options).expect(options);
            let (read, rest) = parse_run_options(&tokens).expect(options);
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
                    .and_then(|option| option.value.as_deref());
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
