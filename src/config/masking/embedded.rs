//! Finds the secrets inside a word: in a URL, a form, or JSON. Pure.

use std::ops::Range;

use super::names::{Rules, is_name_char, is_secret_in_query};
use super::script::Expansion;
use crate::store::url::UrlParts;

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
pub(in crate::config) enum Syntax {
    /// One argument, as its program gets it.
    Word,
    /// One word of a script, which may still have quotes.
    WordInScript,
    /// Words that a shell has yet to split.
    Script,
}

/// Returns a text with `***` in place of each secret. A variable is no secret.
pub(super) fn mask(text: &str, syntax: Syntax, expansion: Expansion) -> String {
    let mut secrets = secrets(text, syntax);
    secrets.retain(|secret| !expansion.replaces(&text[secret.clone()]));
    replace(text, secrets)
}

/// Masks the user in each `https://TOKEN@HOST`, which is how Git takes a token.
pub(super) fn mask_token_logins(text: &str) -> String {
    let starts = ["http://", "https://"].into_iter();
    let starts = starts.flat_map(|scheme| ends_of(text, scheme));
    let mut tokens = Vec::from_iter(starts.filter_map(|start| token_as_login(text, start)));
    tokens.sort_by_key(|token| token.start);
    replace(text, tokens)
}

fn replace(text: &str, secrets: Vec<Range<usize>>) -> String {
    let mut shown = String::new();
    let mut copied_until = 0;
    for secret in secrets {
        if secret.start >= copied_until {
            shown.extend([&text[copied_until..secret.start], "***"]);
        }
        copied_until = copied_until.max(secret.end);
    }
    shown + &text[copied_until..]
}

/// Returns where the secrets are, in order. They may overlap.
pub(in crate::config) fn secrets(text: &str, syntax: Syntax) -> Vec<Range<usize>> {
    let named = text
        .match_indices(['=', ':'])
        .filter_map(|(at, _)| named_value(text, at, syntax));
    let in_paths = WEBHOOKS
        .iter()
        .flat_map(|marker| ends_of(text, marker))
        .map(|start| value_at(text, start, syntax));
    let mut all = Vec::from_iter(named.chain(in_paths));
    all.retain(|secret| !secret.is_empty());
    all.sort_by_key(|secret| secret.start);
    all
}

/// Returns the offset behind each occurrence of `marker`.
fn ends_of(text: &str, marker: &str) -> impl Iterator<Item = usize> {
    let found = text.match_indices(marker);
    found.map(|(at, marker)| at + marker.len())
}

/// Returns the value of `NAME=VALUE` or `"NAME": "VALUE"` if it is a secret. The separator is `at`
/// this offset.
fn named_value(text: &str, at: usize, syntax: Syntax) -> Option<Range<usize>> {
    let before = &text[..at];
    let (before, start) = if text[at..].starts_with('=') {
        // A form may say `user[password]=`, and a script `token\=`.
        (before.trim_end_matches([']', '\\']), at + 1)
    } else {
        let after = text[at + 1..].trim_start();
        after.strip_prefix(['"', '\'', '\\'])?;
        let unquoted = before.strip_suffix(['"', '\''])?.trim_end_matches('\\');
        (unquoted, text.len() - after.len())
    };
    let lead = before.trim_end_matches(is_name_char);
    let name = &before[lead.len()..];
    let value = value_at(text, start, syntax);
    let is_secret = if lead.ends_with(['?', '&']) || lead.ends_with("&amp;") {
        is_secret_in_query(name, &text[value.clone()])
    } else {
        Rules::Current.is_secret(name, &text[value.clone()])
    };
    is_secret.then_some(value)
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
        let ends_word = syntax != Syntax::Word && is_quote(letter);
        let ends_command = syntax == Syntax::Script && ";|)<>`".contains(letter);
        letter == '&' || letter.is_whitespace() || ends_word || ends_command
    };
    let value = rest.split(ends_value).next().unwrap_or_default();
    start..start + value.trim_end_matches('\\').len()
}

/// Returns the user of the URL whose login would begin at `start`, if it has no real password.
fn token_as_login(text: &str, start: usize) -> Option<Range<usize>> {
    let url = UrlParts::of(text[start..].split_whitespace().next()?);
    let user = url.user();
    let has_no_password = matches!(url.password(), None | Some("" | "x-oauth-basic"));
    let is_token = has_no_password && !user.is_empty() && user.chars().all(is_name_char);
    (is_token && text[start..].starts_with(user)).then(|| start..start + user.len())
}
