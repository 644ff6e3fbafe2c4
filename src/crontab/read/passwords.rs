//! Finds a word that a job pipes into another program as a password.

use super::command::main_commands;
use super::key_words::STARTERS;
use crate::script::shell::{self, ShellToken};
use crate::script::steps::{ShellStep, is_among, parse_steps_behind};

/// The words in the name of an option that is about a password.
const SECRETS: &str = "pass passin passout passphrase passwd password secret token";

/// The values by which an option names standard input.
const INPUT: &str = "- stdin fd:0 /dev/stdin /dev/fd/0";

/// Programs, and their options that read a password without saying so.
const IMPLICIT_OPTIONS: [(&str, &str); 4] = [
    ("passwd", "--stdin"),
    ("sshpass", "-d0"),
    ("mariadb mariadb-dump mysql mysqldump", "-p --password"),
    ("gh", "--with-token"),
];

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 16;

/// The most passwords that are hidden one by one. Each takes a search of the whole text, so a text
/// with more is hidden as a whole.
const PASSWORDS_MAX: usize = 32;

/// Returns the command that prints a password, if the job's work begins with one, and the command
/// that reads it.
pub(super) fn password_writer_and_reader(
    tokens: &[ShellToken],
) -> Option<(&[ShellToken], &[ShellToken])> {
    let mut commands = main_commands(tokens);
    let writer = commands.next()?;
    let reader = commands.next()?;
    let end = writer.last()?.span.end;
    let operator = tokens.iter().find(|token| token.span.start >= end)?;

    let prints = is_among("echo printf yes", writer[0].file_name()) && writer.len() > 1;
    if prints && operator.is_operator_in(&["|"]) && reads_password(reader) {
        Some((writer, reader))
    } else {
        None
    }
}

/// Returns a text that quotes a command, with `***` in place of a password that it pipes in.
pub(in crate::crontab) fn without_piped_password(
    text: &str,
    command: &str,
    tokens: &[ShellToken],
) -> String {
    let mut passwords = Vec::new();
    collect_passwords(command, tokens, 0, &mut passwords);
    if passwords.len() > PASSWORDS_MAX {
        return "***".to_owned();
    }

    let mut text = text.to_owned();
    for words in passwords {
        // Within `sh -c '…'`, a quote is written differently.
        let quoted = words.replace('\'', "'\"'\"'");
        text = text
            .replace(&format!(" {quoted}"), " ***")
            .replace(&format!(" {words}"), " ***");
    }
    text
}

/// Adds the passwords that a command and the scripts in it pipe in, as they are written.
fn collect_passwords(command: &str, tokens: &[ShellToken], depth: u8, passwords: &mut Vec<String>) {
    if let Some(([_, first, rest @ ..], _)) = password_writer_and_reader(tokens) {
        let end = rest.last().unwrap_or(first).span.end;
        passwords.push(command[first.span.start..end].to_owned());
    }

    // Under the lock, the whole pipe is one word: the argument of `sh -c`.
    for script in tokens {
        if depth < DEPTH_MAX
            && script.text.len() < command.len()
            && let Some(inner_tokens) = shell::tokenize(&script.text)
        {
            collect_passwords(&script.text, &inner_tokens, depth + 1, passwords);
        }
    }
}

/// Returns whether a command reads a password from its standard input.
fn reads_password(command: &[ShellToken]) -> bool {
    if is_sudo_reading_input(command) {
        return true;
    }
    parse_steps_behind(&STARTERS, command)
        .first()
        .is_some_and(|step| has_option_implying_stdin(step) || has_option_naming_stdin(step))
}

fn is_sudo_reading_input(command: &[ShellToken]) -> bool {
    let mut options = command[1..]
        .iter()
        .take_while(|word| word.text.starts_with('-'));
    command[0].file_name() == "sudo"
        && options.any(|option| is_among("-S -kS -Sk --stdin", &option.text))
}

fn has_option_implying_stdin(step: &ShellStep) -> bool {
    IMPLICIT_OPTIONS.iter().any(|(programs, options)| {
        step.is_one_of(programs) && step.arguments().any(|word| is_among(options, word))
    })
}

fn has_option_naming_stdin(step: &ShellStep) -> bool {
    let words: Vec<_> = step.arguments().collect();
    words.iter().enumerate().any(|(at, word)| {
        let next = words.get(at + 1).copied().unwrap_or_default();
        let (option, value) = word.split_once('=').unwrap_or((word, next));
        is_password_from_stdin_option(option, value)
    })
}

fn is_password_from_stdin_option(option: &str, value: &str) -> bool {
    let is_about_secret =
        option == "--key-file" || option.split('-').any(|part| is_among(SECRETS, part));
    let names_input = option.ends_with("-stdin")
        || is_among(INPUT, value)
        || (option.ends_with("-fd") && value == "0");
    option.starts_with('-') && is_about_secret && names_input
}
