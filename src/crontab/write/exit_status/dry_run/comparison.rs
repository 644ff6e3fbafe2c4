//! The results of `test`, `[` and `[[`, and the patterns of `case`, as far as they compare known values.

use super::super::exit::TESTS;
use super::arithmetic::apply;
use super::values::Variables;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, is_among};

/// Returns whether a comparison holds, or `None` if the command is none. A part that depends on anything
/// else has the result `unknown`.
pub(super) fn result_of_comparison(
    command: &[ShellToken],
    step: &ShellStep,
    variables: &Variables,
    unknown: bool,
) -> Option<bool> {
    // An `&&` or `||` splits `[[ … ]]` into two commands, which together mean the same. A `>` is no redirection there.
    let end = command.iter().position(|word| word.text == "]]");
    let words = match end {
        Some(end) => &command[..end],
        None if step.is_one_of(TESTS) => &step.words[1..],
        None => return None,
    };
    let operands = (words.iter()).filter(|word| !is_among(r"[[ ] ( ) \( \)", &word.text));
    let values = Vec::from_iter(operands.filter_map(|word| {
        let value = variables.value_of(word);
        // Without quotes, an empty variable is no word at all, except within `[[ … ]]`.
        let has_quotes = word.span.len() > word.text.len();
        (has_quotes || end.is_some() || value.as_deref() != Some("")).then_some(value)
    }));
    let texts = Vec::from_iter(values.iter().map(Option::as_deref));
    let mut alternatives = texts.split(|word| *word == Some("-o"));
    Some(alternatives.any(|alternative| {
        let mut parts = alternative.split(|word| *word == Some("-a"));
        parts.all(|part| compare(part).unwrap_or(unknown))
    }))
}

fn compare(words: &[Option<&str>]) -> Option<bool> {
    match *words {
        // The latter is a syntax error, as in `[ $unset != 0 ]`.
        []
        | [
            Some("=" | "!=" | "-eq" | "-ne" | "-gt" | "-ge" | "-lt" | "-le"),
            _,
        ] => Some(false),
        [Some("!"), ref rest @ ..] if rest.len() <= 3 => compare(rest).map(|holds| !holds),
        [text] | [Some("-n"), text] => Some(!text?.is_empty()),
        [Some("-z"), text] => Some(text?.is_empty()),
        [left, Some("=" | "=="), right] => Some(left? == right?),
        [left, Some("!="), right] => Some(left? != right?),
        [left, operator, right] => {
            Some(apply(left?.parse().ok()?, operator?, right?.parse().ok()?)? != 0)
        }
        _ => None,
    }
}

/// Returns whether the branch of a `case` with this header is for the `subject`.
pub(super) fn matches_pattern(subject: &str, header: &[ShellToken]) -> bool {
    let words = header
        .rsplit(|word| word.text == "in")
        .next()
        .unwrap_or(header);
    let mut patterns = words.iter().filter(|it| it.is_word()).map(|it| &*it.text);
    patterns.any(|pattern| match pattern {
        "*" => true,
        // As in `[1-9]*`. Nobody needs a pattern for 0.
        _ if pattern.contains(['*', '?', '[']) => !["", "0"].contains(&subject),
        _ => pattern == subject,
    })
}
