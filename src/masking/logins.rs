//! Finds the passwords and tokens in the logins of URLs. Pure.

use std::ops::Range;

use super::names::is_name_char;
use super::spans::Secrets;
use crate::url::{self, UrlParts};

/// Returns the passwords in URLs.
pub(super) fn url_passwords(argument: &str) -> Secrets {
    let mut passwords = Vec::new();
    let mut rest = argument;
    while let Some((front, after)) = url::split_scheme(rest) {
        // A password may contain spaces if the URL is the whole argument, and quotes anywhere.
        let is_whole_argument = rest.len() == argument.len() && is_url(front);
        let (url, behind) = if is_whole_argument {
            (after, "")
        } else {
            let (word, behind) = split_first_word(after);
            (before_closing_quote(word), behind)
        };

        if let Some(span) = password_span_after_scheme(front, url.as_bytes()) {
            let offset = argument.len() - after.len();
            passwords.push(offset + span.start..offset + span.end);
        }
        rest = behind;
    }
    passwords
}

/// Returns the user of each `https://TOKEN@HOST`, which is how Git takes a token.
pub(super) fn url_tokens(text: &str) -> Secrets {
    ["http://", "https://"]
        .into_iter()
        .flat_map(|scheme| text.match_indices(scheme))
        .filter_map(|(at, scheme)| token_in_login_span(text, at + scheme.len()))
        .collect()
}

/// Returns the user of the URL whose login would begin at `start`, if it has no real password.
fn token_in_login_span(text: &str, start: usize) -> Option<Range<usize>> {
    // Stop at the end of the authority, or each URL would rescan all the URLs that follow.
    let authority = text[start..]
        .split(|c: char| c == '/' || c == '?' || c.is_whitespace())
        .next()?;
    let url = UrlParts::parse(authority);

    let user = url.user();
    let has_no_password = matches!(url.password(), None | Some("" | "x-oauth-basic"));
    let is_token = has_no_password && !user.is_empty() && user.chars().all(is_name_char);
    is_token.then(|| start..start + user.len())
}

fn split_first_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(char::is_whitespace).unwrap_or(text.len()))
}

/// Cuts the `rest` of a URL at the first quote that cannot be part of its login.
fn before_closing_quote(rest: &str) -> &str {
    let login_end = url::longest_login(rest.as_bytes()).map_or(0, <[u8]>::len);
    match rest[login_end..].find(['\'', '"']) {
        Some(quote) => &rest[..login_end + quote],
        None => rest,
    }
}

/// Returns whether an argument is a URL and nothing else, judging by what precedes its `://`.
pub(crate) fn is_url(front: &str) -> bool {
    let before_scheme = front.trim_end_matches(|c| is_scheme_char(c) || c == ':');
    ["", "--url=", "DBLOCK_URL="].contains(&before_scheme.trim_end_matches(url::is_padding))
}

/// Returns where a password may be in the `rest` of a URL. `front` is what precedes its `://`.
pub(crate) fn password_span_after_scheme(front: &str, rest: &[u8]) -> Option<Range<usize>> {
    let scheme = front.rsplit(|c| !is_scheme_char(c)).next()?;
    url::password_span(rest, url::takes_password_alone(scheme))
}

/// Returns whether a URL's scheme may contain the character (RFC 3986, 3.1).
fn is_scheme_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "+-.".contains(c)
}
