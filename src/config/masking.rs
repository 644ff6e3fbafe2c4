//! Hides the secrets in a job's command, before it is stored and again when it is shown. Pure.
//!
//! It knows the usual forms, not every program's: see SECURITY.md. It reads a script as a shell
//! would, searches the values of its words, and traces each secret back to the text as it was
//! written. So quotes hide no secret however deeply they are nested, and all else stays as it is.

mod arguments;
mod embedded;
mod job_ids;
mod logins;
mod names;
mod script;
mod spans;
#[cfg(test)]
mod tests;

use self::arguments::Arguments;
use self::names::is_name_char;
use self::script::Script;
use self::spans::{Secrets, replace, shifted};
use crate::system::shell;

pub(super) use embedded::secrets_in_word;
pub(super) use job_ids::mask_for_job_id;
pub(super) use logins::{is_url, password_after};

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 8;

/// Whether a text is a script.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Certain,
    /// It is an argument with spaces: a script for `ssh`, perhaps, but perhaps JSON.
    Guessed,
}

/// Returns the words of a command with `***` in place of each secret.
pub(super) fn mask(words: &[String]) -> Vec<String> {
    let secrets = in_command(words.iter().map(|word| (&**word, &**word)), 0);
    let masked = words.iter().zip(secrets);
    masked
        .map(|(word, secrets)| replace(word, secrets))
        .collect()
}

/// Hides the secrets in a line of text.
pub(crate) fn without_passwords(text: &str) -> String {
    replace(text, in_script(text, Certainty::Certain, 0))
}

/// Returns a stored command as it may be shown. The version that stored it may have known fewer
/// kinds of secret.
pub(crate) fn shown_command(stored: &str) -> String {
    let words = shell::words(stored);
    let masked = mask(&words);
    if masked == words {
        return stored.to_owned();
    }
    Vec::from_iter(masked.iter().map(|word| shell::quote(word))).join(" ")
}

/// Returns the secrets in each word of a command, given its value and how it is written. `depth` is
/// the number of scripts around the command.
fn in_command<'a>(words: impl Iterator<Item = (&'a str, &'a str)>, depth: u8) -> Vec<Secrets> {
    let mut arguments = Arguments::default();
    let in_next = |(word, written)| {
        let secrets = in_argument(word, written, &arguments, depth);
        arguments.remember(word, written);
        secrets
    };
    words.map(in_next).collect()
}

fn in_argument(word: &str, written: &str, arguments: &Arguments, depth: u8) -> Secrets {
    let may_descend = depth < DEPTH_MAX;
    // In `mysqldump -c -pSECRET`, an option follows.
    if arguments.expects_script() && !word.starts_with('-') && may_descend {
        return in_script(word, Certainty::Certain, depth);
    }
    let may_be_script = word.contains(char::is_whitespace) && may_descend;
    let mut secrets = if may_be_script {
        let script = after_name(word);
        let secrets = in_script(script, Certainty::Guessed, depth);
        shifted(secrets, word.len() - script.len())
    } else {
        [embedded::secrets_in_word(word), in_logins(word)].concat()
    };
    // In `PGPASSWORD='$PW x'`, only the value is quoted.
    let is_quoted_script = may_be_script && written.starts_with(['\'', '"']);
    for start in arguments.secret_starts(word, written) {
        let is_variable = is_quoted_script && assigns_variable(word, start);
        if start < word.len() && !is_variable {
            secrets.push(start..word.len());
        }
    }
    secrets
}

/// Returns whether a script assigns a variable at this offset, as `PGPASSWORD=$PW pg_dump` does.
fn assigns_variable(script: &str, at: usize) -> bool {
    let (name, value) = script.split_at(at);
    let value = value.trim_start_matches('"');
    let is_assignment = !name.starts_with('-') && name.ends_with('=');
    is_assignment && value.starts_with('$') && is_usual_variable(value)
}

/// Returns the value of `NAME=VALUE`, or else the whole word. In `--rsh='sshpass -p SECRET ssh'`,
/// the command begins there.
fn after_name(word: &str) -> &str {
    match word.split_once('=') {
        Some((name, value)) if name.chars().all(is_name_char) => value,
        _ => word,
    }
}

fn in_script(text: &str, certainty: Certainty, depth: u8) -> Secrets {
    let script = Script::read(text);
    let is_certain = certainty == Certainty::Certain;
    // A variable that the shell has yet to expand is no secret.
    let is_variable = |at| script.expands_at(at) && (is_certain || is_usual_variable(&text[at..]));

    // A shell would tear a URL or JSON apart, so the text is also searched as a whole. What is quoted
    // is left to the search of its word, unless the quotes may be those of JSON.
    let is_searched = |at| script.is_bare_at(at) || (!is_certain && text[at..].starts_with(':'));
    let mut secrets = embedded::secrets_in_script(text, is_searched);
    secrets.retain(|secret| !is_variable(secret.start));
    secrets.extend(in_logins(text));

    for command in &script.commands {
        let words = command
            .iter()
            .map(|word| (&*word.value, &text[word.span.clone()]));
        let found = in_command(words, depth + 1);
        for (word, parts) in command.iter().zip(found) {
            let parts = parts.iter();
            let literal = parts.filter(|part| !is_variable(word.origin(part.start)));
            secrets.extend(literal.map(|part| word.span_of(part)));
        }
    }
    for inside in script.substitutions.iter().filter(|_| depth < DEPTH_MAX) {
        let found = in_script(&text[inside.clone()], certainty, depth + 1);
        secrets.extend(shifted(found, inside.start));
    }
    secrets
}

/// Returns whether an expansion at the beginning of a text is too usual to be a password, as
/// `$TOKEN`, `${token}` and `$(cat file)` are.
fn is_usual_variable(text: &str) -> bool {
    let Some(name) = text.strip_prefix('$') else {
        return true;
    };
    let is_capital = |letter: char| letter.is_ascii_uppercase() || letter == '_';
    let after =
        name.trim_start_matches(|letter: char| is_capital(letter) || letter.is_ascii_digit());
    let is_whole =
        !after.starts_with(|next: char| !next.is_whitespace() && !"\"'\\/&;|)".contains(next));
    name.starts_with(['(', '{']) || (name.starts_with(is_capital) && is_whole)
}

fn in_logins(text: &str) -> Secrets {
    [logins::passwords(text), logins::tokens(text)].concat()
}
