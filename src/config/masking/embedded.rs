//! Finds the secrets inside a word: in a URL, a form, or JSON. Pure.

use std::ops::Range;

use super::names::{is_name_char, is_secret, is_secret_in_query};
use super::spans::Secrets;

/// What precedes the secret part of the path in well-known URLs.
const WEBHOOKS: [&str; 9] = [
    "hooks.slack.com/",
    "discord.com/api/",
    "discordapp.com/api/",
    "webhook.office.com/",
    "outlook.office.com/webhook/",
    "api.telegram.org/bot",
    "hc-ping.com/",
    "hchk.io/",
    "healthchecks.io/ping/",
];

/// How a text is read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    /// One argument, as its program gets it.
    Word,
    /// Words that a shell has yet to split.
    Script,
}

/// Returns the secrets in one argument, as its program gets it.
pub(in crate::config) fn secrets_in_word(word: &str) -> Secrets {
    secrets(word, Syntax::Word, |_| true)
}

/// Returns the secrets in a script. `is_searched` selects them by the offset of what announces
/// them, such as the `=`.
pub(super) fn secrets_in_script(script: &str, is_searched: impl Fn(usize) -> bool) -> Secrets {
    secrets(script, Syntax::Script, is_searched)
}

fn secrets(text: &str, syntax: Syntax, is_searched: impl Fn(usize) -> bool) -> Secrets {
    let named = text
        .match_indices(['=', ':'])
        .filter(|&(at, _)| is_searched(at))
        .filter_map(|(at, _)| named_value(text, at, syntax));
    let in_paths = WEBHOOKS
        .iter()
        .flat_map(|marker| text.match_indices(marker))
        .filter(|&(at, _)| is_searched(at))
        .map(|(at, marker)| value_at(text, at + marker.len(), syntax));
    let all = named.chain(in_paths);
    all.filter(|secret| !secret.is_empty()).collect()
}

/// Returns the value of `NAME=VALUE` or `"NAME": "VALUE"` if it is a secret. The separator is `at`
/// this offset.
fn named_value(text: &str, at: usize, syntax: Syntax) -> Option<Range<usize>> {
    let (before, value) = if text[at..].starts_with('=') {
        // A form may say `user[password]=`, and a script `token\=`.
        let before = text[..at].trim_end_matches([']', '\\']);
        (
            before.trim_end_matches("%5D"),
            value_at(text, at + 1, syntax),
        )
    } else {
        let before = text[..at].trim_end().strip_suffix(['"', '\''])?;
        (
            before.trim_end_matches('\\'),
            json_value(text, at + 1, syntax)?,
        )
    };
    let lead = before.trim_end_matches(is_name_char);
    let name = &before[lead.len()..];
    let has_secret = if lead.ends_with(['?', '&']) || lead.ends_with("&amp;") {
        is_secret_in_query(name, &text[value.clone()])
    } else {
        is_secret(name, &text[value.clone()])
    };
    has_secret.then_some(value)
}

/// Returns the string or the number that follows this offset.
fn json_value(text: &str, at: usize, syntax: Syntax) -> Option<Range<usize>> {
    let rest = text[at..].trim_start();
    let start = text.len() - rest.len();
    if rest.starts_with(['"', '\'', '\\']) {
        return Some(value_at(text, start, syntax));
    }
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    (digits > 0).then_some(start..start + digits)
}

/// Returns the value that begins at `start`, without its quotes.
fn value_at(text: &str, start: usize, syntax: Syntax) -> Range<usize> {
    let rest = &text[start..];
    let is_quote = |letter| letter == '"' || letter == '\'';
    let unescaped = rest.strip_prefix('\\').unwrap_or(rest);
    if let Some(quote) = unescaped.chars().next().filter(|&it| is_quote(it)) {
        let inside = &unescaped[1..];
        let start = text.len() - inside.len();
        let is_escaped =
            |at: &usize| inside[..*at].ends_with('\\') && unescaped.len() == rest.len();
        let mut quotes = inside.match_indices(quote).map(|(at, _)| at);
        return match quotes.find(|at| !is_escaped(at)) {
            // The value is empty, and the quote ends the word around it.
            _ if inside.starts_with(char::is_whitespace) => start..start,
            Some(end) => start..start + inside[..end].trim_end_matches('\\').len(),
            None => start..start + inside.split(char::is_whitespace).next().map_or(0, str::len),
        };
    }
    let ends_value = |letter: char| {
        let ends_word = syntax == Syntax::Script && (is_quote(letter) || ";|)<>`".contains(letter));
        letter == '&' || letter.is_whitespace() || ends_word
    };
    let value = rest.split(ends_value).next().unwrap_or_default();
    start..start + value.trim_end_matches('\\').len()
}
