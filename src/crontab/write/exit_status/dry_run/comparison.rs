//! The results of `test`, `[` and `[[`, and the patterns of `case`, as far as they compare known values.

use super::super::exit::TESTS;
use super::values::Variables;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, is_among};

/// An `&&` or `||` splits `[[ … ]]` into two steps, which together mean the same.
pub(super) fn is_comparison(step: &ShellStep) -> bool {
    step.is_one_of(TESTS) || step.arguments().last() == Some("]]")
}

/// Returns whether a comparison holds. A part that depends on anything else has the result `unknown`.
pub(super) fn result_of_comparison(step: &ShellStep, variables: &Variables, unknown: bool) -> bool {
    let is_bracket =
        |word: &&ShellToken| is_among(TESTS, &word.text) || is_among("] ]]", &word.text);
    let words = step.words.iter().filter(|word| !is_bracket(word));
    let values = Vec::from_iter(words.map(|word| variables.value_of(word)));
    let texts = Vec::from_iter(values.iter().map(Option::as_deref));
    let mut alternatives = texts.split(|word| *word == Some("-o"));
    alternatives.any(|alternative| {
        let mut parts = alternative.split(|word| *word == Some("-a"));
        parts.all(|part| compare(part).unwrap_or(unknown))
    })
}

fn compare(words: &[Option<&str>]) -> Option<bool> {
    match *words {
        [Some("!"), ref rest @ ..] if rest.len() <= 3 => compare(rest).map(|holds| !holds),
        [text] | [Some("-n"), text] => Some(!text?.is_empty()),
        [Some("-z"), text] => Some(text?.is_empty()),
        [left, Some("=" | "=="), right] => Some(left? == right?),
        [left, Some("!="), right] => Some(left? != right?),
        [left, operator, right] => {
            let order = left?.parse::<i64>().ok()?.cmp(&right?.parse().ok()?);
            match operator? {
                "-eq" => Some(order.is_eq()),
                "-ne" => Some(order.is_ne()),
                "-lt" => Some(order.is_lt()),
                "-le" => Some(order.is_le()),
                "-gt" => Some(order.is_gt()),
                "-ge" => Some(order.is_ge()),
                _ => None,
            }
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
