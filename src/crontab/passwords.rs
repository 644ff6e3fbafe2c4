//! Finds a word that a job pipes into another program as a password.

use super::command::main_commands;
use super::shell::Token;
use super::steps::{is_among, steps};

/// The words in the name of an option that is about a password.
const SECRETS: &str = "pass passin passout passphrase passwd password secret token";

/// The values by which an option names standard input.
const INPUT: &str = "- stdin fd:0 /dev/stdin /dev/fd/0";

/// Programs, and their options that read a password without saying so.
const TERSE: [(&str, &str); 4] = [
    ("passwd", "--stdin"),
    ("sshpass", "-d0"),
    ("mariadb mariadb-dump mysql mysqldump", "-p --password"),
    ("gh", "--with-token"),
];

/// Returns the command that prints a password, if the job's work begins with one, and the command
/// that reads it.
pub(super) fn piped_password(tokens: &[Token]) -> Option<(&[Token], &[Token])> {
    let mut commands = main_commands(tokens);
    let (writer, reader) = (commands.next()?, commands.next()?);
    let end = writer.last()?.span.end;
    let operator = tokens.iter().find(|token| token.span.start >= end)?;
    let prints = is_among("echo printf yes", writer[0].file_name()) && writer.len() > 1;
    (prints && operator.is(&["|"]) && reads_password(reader)).then_some((writer, reader))
}

/// Returns a text that quotes a command, with `***` in place of a password that it pipes in.
pub(super) fn without_piped_password(text: &str, command: &str, tokens: &[Token]) -> String {
    let Some(([_, first, rest @ ..], _)) = piped_password(tokens) else {
        return text.to_owned();
    };
    let words = &command[first.span.start..rest.last().unwrap_or(first).span.end];
    // Within `sh -c '…'`, a quote is written differently.
    let quoted = words.replace('\'', "'\"'\"'");
    text.replace(&format!(" {quoted}"), " ***")
        .replace(&format!(" {words}"), " ***")
}

fn reads_password(command: &[Token]) -> bool {
    let mut options = command[1..]
        .iter()
        .take_while(|word| word.text.starts_with('-'));
    if command[0].file_name() == "sudo"
        && options.any(|it| is_among("-S -kS -Sk --stdin", &it.text))
    {
        return true;
    }
    steps(command).first().is_some_and(|step| {
        let words = Vec::from_iter(step.arguments());
        let has_terse_option = |(programs, options): &(&str, &str)| {
            step.is_one_of(programs) && words.iter().any(|word| is_among(options, word))
        };
        let says_so = |at: usize| {
            let next = words.get(at + 1).copied().unwrap_or_default();
            let (option, value) = words[at].split_once('=').unwrap_or((words[at], next));
            names_password_and_input(option, value)
        };
        TERSE.iter().any(has_terse_option) || (0..words.len()).any(says_so)
    })
}

fn names_password_and_input(option: &str, value: &str) -> bool {
    let is_about_secret =
        option == "--key-file" || option.split('-').any(|it| is_among(SECRETS, it));
    let names_input = option.ends_with("-stdin")
        || is_among(INPUT, value)
        || (option.ends_with("-fd") && value == "0");
    option.starts_with('-') && is_about_secret && names_input
}
