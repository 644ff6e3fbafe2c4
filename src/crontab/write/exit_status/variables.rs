//! The variables that a word assigns and uses.

use crate::crontab::read::shell::ShellToken;

pub(super) fn assigned_name(word: &ShellToken) -> Option<&str> {
    let (name, _) = word.text.split_once('=')?;
    // The `=` of a comparison has none.
    (word.is_assignment() && !name.is_empty()).then_some(name)
}

/// Returns whether a word is `NAME=$?`.
pub(super) fn saves_status(word: &ShellToken) -> bool {
    word.is_assignment() && word.text.ends_with("=$?")
}

pub(super) fn uses_variable(word: &ShellToken, name: &str) -> bool {
    let ends_name = |letter: char| !is_of_name(letter);
    word.text.split('$').skip(1).any(|rest| {
        let rest = rest.trim_start_matches('{');
        // In arithmetic, a name needs no `$` of its own.
        let is_in_arithmetic =
            word.text.contains("$((") && rest.split(ends_name).any(|it| it == name);
        let after_name = rest.strip_prefix(name);
        is_in_arithmetic || after_name.is_some_and(|it| it.chars().next().is_none_or(ends_name))
    })
}

pub(super) fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}
