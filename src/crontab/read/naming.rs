//! The key for a command: its program and first arguments, and a checksum. The checksum keeps it
//! apart from the jobs of other crontabs, and makes it independent of the other lines.
//!
//! Hosts that convert their crontabs with different versions must get the same keys.

use super::command::main_commands;
use super::passwords::password_writer_and_reader;
use crate::masking::without_passwords;
use crate::script::shell::{self, ShellToken, TokenKind};
use crate::script::steps::is_among;
use crate::script::syntax::span_of;

/// Programs that start another one, which says more about the job.
const LAUNCHERS: &str = "bash bundle chronic cronic dash env exec flock ionice java nice node nohup \
     npx perl php poetry python ruby run-one runuser setsid sh sudo time timeout uv zsh {";

const NAME_MAX: usize = 40;
const CHECKSUM_DIGITS: usize = 4;

/// Returns a key without its checksum.
fn job_name(tokens: &[ShellToken]) -> String {
    name_of_command(naming_command(tokens))
}

/// Returns the simple command after which a job is named.
fn naming_command(tokens: &[ShellToken]) -> &[ShellToken] {
    match password_writer_and_reader(tokens) {
        Some((_, reader)) if legacy_name_with_password(tokens).is_some() => reader,
        _ => main_commands(tokens).next().unwrap_or(tokens),
    }
}

/// Returns whether a job's `name` is made from a part of its `command` that dblock masks. Keys never
/// change, so the naming doesn't know the newer kinds of secret, such as `?secret_key_base=X`.
pub(in crate::crontab) fn reveals_secret(name: &str, command: &str, tokens: &[ShellToken]) -> bool {
    let written = &command[span_of(naming_command(tokens))];
    let masked = without_passwords(written);
    if masked == written {
        return false;
    }

    // The name is harmless if the masked command would get it too, with or without its queries.
    let masked_tokens = shell::tokenize(&masked).unwrap_or_default();
    let without_queries: Vec<_> = masked_tokens
        .iter()
        .map(|token| without_secret_query(token, |_| true))
        .collect();
    name != name_of_command(&masked_tokens) && name != name_of_command(&without_queries)
}

/// Returns the name that version 0.2.1 gave to a job, if it has a word that the job pipes into
/// another program as a password.
pub(in crate::crontab) fn legacy_name_with_password(tokens: &[ShellToken]) -> Option<String> {
    let (writer, _) = password_writer_and_reader(tokens)?;
    let name = name_of_command(writer);
    let has_argument = name != writer[0].file_name();
    has_argument.then_some(name)
}

/// Returns a job's name and, if the name had to change because of a secret, the name that version
/// 0.2.1 gave the job.
pub(in crate::crontab) fn current_and_legacy_name(
    tokens: &[ShellToken],
    has_password: fn(&str) -> bool,
) -> (String, Option<String>) {
    let safe_tokens: Vec<_> = tokens
        .iter()
        .map(|token| without_secret_query(token, has_password))
        .collect();
    let name = job_name(&safe_tokens);
    let name_with_query = job_name(tokens);

    let former = match legacy_name_with_password(tokens) {
        Some(former) => Some(former),
        None if name_with_query != name => Some(name_with_query),
        None => None,
    };
    (name, former)
}

/// Cuts the query off a word that has a password. In `php cron.php?key=SECRET`, the query would
/// otherwise be part of the program's name.
fn without_secret_query(token: &ShellToken, has_password: fn(&str) -> bool) -> ShellToken {
    match token.text.split_once('?') {
        Some((path, _)) if has_password(&token.text) => ShellToken {
            text: path.to_owned(),
            ..token.clone()
        },
        _ => token.clone(),
    }
}

/// Returns a generated key. The checksum covers everything that distinguishes the job from others.
pub(in crate::crontab) fn generated_key(name: &str, checksum: u32) -> String {
    format!("{name}-{:0CHECKSUM_DIGITS$x}", checksum & 0xffff)
}

/// Returns a key for a line that people write by hand. It outlasts a new release directory, and
/// does not look generated, so that no conversion takes the line for its own.
pub(in crate::crontab) fn fixed_key(name: &str, command: &str) -> String {
    let without_dates: String = command
        .split_inclusive(['/', ' '])
        .filter(|part| !has_date(part))
        .collect();
    let checksum = crc32fast::hash(without_dates.as_bytes());
    format!("{name}.{:0CHECKSUM_DIGITS$x}", checksum & 0xffff)
}

/// Returns whether a name has a date such as 20270105 or 2027-01-05 in it.
pub(in crate::crontab) fn has_date(name: &str) -> bool {
    name.replace(['-', '_', '.'], "")
        .split(|c: char| !c.is_ascii_digit())
        .any(|digits| digits.len() >= 8 && digits.starts_with("20"))
}

pub(in crate::crontab) fn looks_generated(key: &str) -> bool {
    without_checksum(key) != key
}

/// Returns the name in a generated key, and any other key as it is.
pub(crate) fn without_checksum(key: &str) -> &str {
    match key.rsplit_once('-') {
        Some((name, checksum)) if is_checksum(checksum) => name,
        _ => key,
    }
}

fn is_checksum(text: &str) -> bool {
    text.len() == CHECKSUM_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns the name for a simple command: that of its program, and up to two of its arguments.
fn name_of_command(command: &[ShellToken]) -> String {
    let word_count = command.iter().take_while(|token| token.is_word()).count();
    let words = &command[..word_count];
    let start = (0..words.len()).find(|&at| !only_starts_program(&words[at], &words[..at]));
    let Some((program, arguments)) = words[start.unwrap_or(0)..].split_first() else {
        return "job".to_owned();
    };

    let safe_arguments = arguments
        .iter()
        .take_while(|word| is_safe_in_name(word))
        .take(2)
        .map(|word| &*word.text);
    let parts: Vec<_> = [stem(&program.text)]
        .into_iter()
        .chain(safe_arguments)
        .flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
        .filter(|part| !part.is_empty())
        .collect();

    let mut name = parts.join("-");
    name.truncate(NAME_MAX);
    match name.trim_end_matches('-') {
        "" => "job".to_owned(),
        name => name.to_ascii_lowercase(),
    }
}

/// Returns whether a word is a variable, a launcher, or an argument of a launcher.
fn only_starts_program(word: &ShellToken, before: &[ShellToken]) -> bool {
    // This comes first, so that a long row of options is searched only once.
    if is_option(word) {
        return true;
    }

    let previous_operand = before.iter().rfind(|earlier| !is_option(earlier));
    let is_lock_file = previous_operand.is_some_and(|operand| operand.file_name() == "flock");
    // As in `uv run` and `poetry run`.
    let is_verb = word.text == "run" && before.last().is_some_and(is_launcher);
    word.is_assignment() || is_launcher(word) || is_lock_file || is_verb
}

/// What follows an option may be a password, and so may a path or a number.
fn is_safe_in_name(word: &ShellToken) -> bool {
    let is_letter = |c: char| c.is_ascii_alphabetic() || "_-:".contains(c);
    word.kind == TokenKind::Literal && !is_option(word) && word.text.chars().all(is_letter)
}

/// Returns the name of a program without its directory and its ending.
fn stem(program: &str) -> &str {
    // After `sh -c`, the word is a whole script.
    let path = program.split(' ').next().unwrap_or_default();
    let file = path.rsplit('/').next().unwrap_or_default();
    match file.rsplit_once('.') {
        // A longer ending is the last part of a module's name.
        Some((stem, ending)) if ending.len() <= 4 => stem,
        _ => file,
    }
}

/// Returns whether a word is an option, or a number that belongs to one.
fn is_option(word: &ShellToken) -> bool {
    let unit = word.text.trim_start_matches(|c: char| c.is_ascii_digit());
    let has_digits = unit.len() < word.text.len();
    let is_number = has_digits && unit.len() <= 1;
    word.text.starts_with('-') || is_number
}

fn is_launcher(word: &ShellToken) -> bool {
    let name = word
        .file_name()
        .trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    is_among(LAUNCHERS, name)
}
