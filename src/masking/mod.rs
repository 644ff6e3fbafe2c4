//! Hides the secrets in a job's command and output before they are stored, and again when they
//! are shown. Pure.
//!
//! It knows the usual forms, not every program's: see dblock(1). It reads a script as a shell
//! would, searches the values of its words, and traces each secret back to the text as it was
//! written. So quotes hide no secret however deeply they are nested, and all else stays as it is.
//!
//! Masking takes linear time: no code may rescan the rest of a word for each of its parts.
//!
//! | file | contents |
//! |---|---|
//! | this one | the search of a command, and of the scripts in it |
//! | `script.rs`, `ends.rs` | the words of a script; where its quotes and substitutions end |
//! | `arguments.rs`, `position.rs` | what earlier words mean for the next; which word is the program |
//! | `embedded.rs`, `logins.rs` | secrets inside a word: in a query, a form or JSON; in a URL's login |
//! | `lists.rs` | the items of a printed list, such as `['mysql', '-pSECRET']` |
//! | `names.rs`, `inner_words.rs`, `rules.rs` | which names and options stand for a secret |
//! | `variables.rs` | the values of secret environment variables |
//! | `spans.rs` | the places of secrets, and the text without them |
//! | `frozen/` | the masking by which jobs are identified, which never changes |
//! | `key_tests.rs` | the samples that pin [`has_password`] |

mod arguments;
mod embedded;
mod ends;
mod frozen;
mod inner_words;
#[cfg(test)]
mod key_tests;
mod lists;
mod logins;
mod names;
mod position;
mod rules;
mod script;
mod spans;
#[cfg(test)]
mod tests;
mod variables;

use std::mem;

use self::arguments::ArgumentContext;
use self::lists::{ListPart, confine_to_items, parts_of_lists};
use self::names::is_name_char;
use self::position::Position;
use self::rules::Rules;
use self::script::ParsedScript;
use self::spans::{Secrets, mask_spans, shifted};
use crate::system::shell;

pub(crate) use frozen::line_for_job_id;
pub(crate) use logins::{is_url, password_span_after_scheme};
pub(crate) use variables::SecretValues;

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 8;

/// Whether a text is a script.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    Certain,
    /// It is an argument with spaces: a script for `ssh`, perhaps, but perhaps JSON.
    Guessed,
}

/// How a text is searched.
#[derive(Clone, Copy)]
struct Search {
    rules: Rules,
    /// The number of scripts around the text.
    depth: u8,
    /// Whether the text comes from the store, which has spaces in place of line ends.
    is_stored: bool,
}

impl Search {
    fn new(rules: Rules) -> Self {
        Self {
            rules,
            depth: 0,
            is_stored: false,
        }
    }

    fn deeper(self) -> Self {
        let depth = self.depth + 1;
        Self { depth, ..self }
    }

    fn may_descend(self) -> bool {
        self.depth < DEPTH_MAX
    }
}

/// Returns the words of a command with `***` in place of each secret, and of each of the `values`.
pub(crate) fn mask_with_values(words: &[String], values: &SecretValues) -> Vec<String> {
    mask_words(words, values, Search::new(Rules::Current))
}

#[cfg(test)]
fn mask(words: &[String]) -> Vec<String> {
    mask_with_values(words, &SecretValues::default())
}

fn mask_words(words: &[String], values: &SecretValues, search: Search) -> Vec<String> {
    let mut arguments = ArgumentContext::new(Position::default(), search.rules);
    let mut masked = Vec::with_capacity(words.len());
    for (word, mut secrets) in words.iter().zip(values.find_in_words(words)) {
        secrets.extend(secrets_in_argument(word, word, &arguments, search));
        // A command's stored text goes into checksums, so its lists are masked only for display.
        if search.is_stored {
            secrets.extend(secrets_in_lists(word, &parts_of_lists(word)));
        }
        masked.push(mask_spans(word, secrets));
        arguments.remember_word(word, word);
    }
    masked
}

/// Returns a job's output with `***` in place of each secret, and of each of the `values`.
pub(crate) fn mask_output(text: &str, values: &SecretValues) -> String {
    let mut secrets = Vec::new();
    let mut offset = 0;
    // Each line is searched alone, so that an apostrophe does not quote the lines after it.
    for line in text.split('\n') {
        secrets.extend(shifted(secrets_in_output_line(line), offset));
        offset += line.len() + 1;
    }

    let lists = parts_of_lists(text);
    confine_to_items(&mut secrets, text, &lists);
    secrets.extend(secrets_in_lists(text, &lists));
    secrets.extend(values.find_in_text(text));
    mask_spans(text, secrets)
}

/// Returns stored output as it may be shown or sent. The version that stored it may have known fewer
/// kinds of secret, or masked none.
pub(crate) fn shown_output(stored: &str) -> String {
    mask_output(stored, &SecretValues::default())
}

/// Returns the secrets in the printed lists of a text, each of which is read as a command.
fn secrets_in_lists(text: &str, lists: &[ListPart]) -> Secrets {
    let search = Search::new(Rules::Current);
    let new_command = || ArgumentContext::new(Position::default(), search.rules);

    let mut arguments = new_command();
    let mut secrets = Vec::new();
    for part in lists {
        match part {
            ListPart::Start => arguments = new_command(),
            ListPart::InnerStart => arguments.remember_separator("("),
            ListPart::InnerEnd => arguments.remember_separator(")"),
            ListPart::Item(span) => {
                let item = &text[span.clone()];
                let mut found = secrets_in_argument(item, item, &arguments, search);
                found.retain(|secret| !is_usual_variable(&item[secret.start..]));
                secrets.extend(shifted(found, span.start));
                arguments.remember_word(item, item);
            }
        }
    }
    secrets
}

fn is_usual_variable(text: &str) -> bool {
    text.starts_with('$') && starts_with_usual_expansion(text)
}

/// Returns the secrets in a line that may be a message, a command, JSON or a header.
fn secrets_in_output_line(line: &str) -> Secrets {
    let search = Search::new(Rules::Current);
    let mut secrets =
        secrets_in_parsed_script(line, Certainty::Guessed, Position::default(), search);

    // A command has a header in one argument. `curl -v` prints it as `> Authorization: Bearer X`.
    let header = line.trim_start_matches(|c: char| !c.is_alphanumeric());
    let is_header = header
        .split_once(':')
        .is_some_and(|(name, _)| name.chars().all(is_name_char));
    if is_header {
        let arguments = ArgumentContext::new(Position::default(), search.rules);
        let found = secrets_in_argument(header, header, &arguments, search);
        secrets.extend(shifted(found, line.len() - header.len()));
    }
    secrets
}

/// Hides the secrets in a line of text.
pub(crate) fn without_passwords(text: &str) -> String {
    mask_line(text, Rules::Current)
}

/// Hides the secrets in a line of text, and anything that looks like a secret. The reader has the
/// original at hand, so a false positive costs little.
pub(crate) fn without_likely_passwords(text: &str) -> String {
    mask_line(text, Rules::Wary)
}

/// Returns whether version 0.2.2 finds a secret in a line of text. This is for decisions in which
/// all versions have to agree, above all the keys of `dblock crontab`.
///
/// The answer must never change, but a frozen copy would repeat most of this layer. So it shares the
/// search, with the newer rules switched off, and `key_tests.rs` pins it. If a test there fails,
/// restrict the change to [`Rules::Current`].
pub(crate) fn has_password(text: &str) -> bool {
    mask_line(text, Rules::FrozenForKeys) != text
}

fn mask_line(text: &str, rules: Rules) -> String {
    let secrets = secrets_in_parsed_script(
        text,
        Certainty::Certain,
        Position::default(),
        Search::new(rules),
    );
    mask_spans(text, secrets)
}

/// Returns the secrets inside one argument: in a URL, a form, or JSON.
pub(crate) fn secrets_in_word(word: &str) -> Secrets {
    embedded::secrets_in_word(word, Rules::Current)
}

/// Returns a stored command as it may be shown. The version that stored it may have known fewer
/// kinds of secret.
pub(crate) fn shown_command(stored: &str) -> String {
    let words = shell::split_quoted_words(stored);
    let search = Search {
        is_stored: true,
        ..Search::new(Rules::Current)
    };
    let masked = mask_words(&words, &SecretValues::default(), search);
    if masked == words {
        return stored.to_owned();
    }
    masked
        .iter()
        .map(|word| shell::quote(word))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Returns the secrets in a word of a command, given its value and how it is written.
fn secrets_in_argument(
    word: &str,
    written: &str,
    arguments: &ArgumentContext,
    search: Search,
) -> Secrets {
    // In `mysqldump -c -pSECRET`, an option follows.
    if arguments.expects_script() && !word.starts_with('-') && search.may_descend() {
        return secrets_in_parsed_script(word, Certainty::Certain, Position::default(), search);
    }

    let may_be_script = word.contains(char::is_whitespace) && search.may_descend();
    let mut secrets = if may_be_script {
        secrets_in_guessed_script(word, search)
    } else {
        let mut secrets = embedded::secrets_in_word(word, search.rules);
        secrets.extend(secrets_in_logins(word));
        secrets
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

/// Returns the secrets in an argument with spaces, which is read as a script.
fn secrets_in_guessed_script(word: &str, search: Search) -> Secrets {
    let script = without_name_prefix(word);
    let offset = word.len() - script.len();
    // In `COMPRESS=gzip mysqldump`, what follows the name is no program.
    let position = if offset > 0 {
        Position::unclear()
    } else {
        Position::default()
    };

    let secrets = secrets_in_parsed_script(script, Certainty::Guessed, position, search);
    shifted(secrets, offset)
}

/// Returns whether a script assigns a variable at this offset, as `PGPASSWORD=$PW pg_dump` does.
fn assigns_variable(script: &str, at: usize) -> bool {
    let (name, value) = script.split_at(at);
    let value = value.trim_start_matches('"');
    let is_assignment = !name.starts_with('-') && name.ends_with('=');
    is_assignment && is_usual_variable(value)
}

/// Returns the value of `NAME=VALUE`, or else the whole word. In `--rsh='sshpass -p SECRET ssh'`,
/// the command begins there.
fn without_name_prefix(word: &str) -> &str {
    match word.split_once('=') {
        Some((name, value)) if name.chars().all(is_name_char) => value,
        _ => word,
    }
}

/// Returns the secrets in a script, whose first word is at `position`.
fn secrets_in_parsed_script(
    text: &str,
    certainty: Certainty,
    mut position: Position,
    search: Search,
) -> Secrets {
    let script = ParsedScript::read(text);
    let is_certain = certainty == Certainty::Certain;
    // A variable that the shell has yet to expand is no secret.
    let is_variable = |at| {
        script.has_expansion_at(at) && (is_certain || starts_with_usual_expansion(&text[at..]))
    };

    // A shell would tear a URL or JSON apart, so the text is also searched as a whole. What is quoted
    // is left to the search of its word, unless the quotes may be those of JSON.
    let is_searched =
        |at| script.is_unquoted_at(at) || (!is_certain && text[at..].starts_with(':'));
    let mut secrets = embedded::secrets_in_script(text, search.rules, is_searched);
    secrets.retain(|secret| !is_variable(secret.start));
    secrets.extend(secrets_in_logins(text));

    let mut read_until = 0;
    for command in &script.commands {
        let mut arguments = ArgumentContext::new(mem::take(&mut position), search.rules);
        for word in command {
            let written = &text[word.span.clone()];
            arguments.remember_separator(&text[read_until..word.span.start]);

            for part in secrets_in_argument(&word.value, written, &arguments, search.deeper()) {
                if !is_variable(word.offset_in_script(part.start)) {
                    secrets.push(word.span_of(&part));
                }
            }

            if search.is_stored {
                arguments.note_possible_line_end(&word.value, written);
            }
            arguments.remember_word(&word.value, written);
            read_until = word.span.end;
        }
    }

    if search.may_descend() {
        for inside in &script.substitutions {
            let inner = &text[inside.clone()];
            let found =
                secrets_in_parsed_script(inner, certainty, Position::default(), search.deeper());
            secrets.extend(shifted(found, inside.start));
        }
    }
    secrets
}

/// Returns whether an expansion at the beginning of a text is too usual to be a password, as
/// `$TOKEN`, `${token}` and `$(cat file)` are.
fn starts_with_usual_expansion(text: &str) -> bool {
    let Some(name) = text.strip_prefix('$') else {
        return true;
    };
    if name.starts_with(['(', '{']) {
        return true;
    }

    let is_capital = |c: char| c.is_ascii_uppercase() || c == '_';
    let after_name = name
        .chars()
        .find(|&c| !is_capital(c) && !c.is_ascii_digit());
    let is_whole =
        after_name.is_none_or(|next| next.is_whitespace() || "\"'\\/&;|)".contains(next));
    name.starts_with(is_capital) && is_whole
}

fn secrets_in_logins(text: &str) -> Secrets {
    // Most words have no colon, and a command may have very many.
    if !text.contains(':') {
        return Vec::new();
    }
    [logins::url_passwords(text), logins::url_tokens(text)].concat()
}
