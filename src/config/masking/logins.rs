//! Finds the passwords in the logins of URLs. Pure.

use std::ops::Range;

use crate::store::Address;
use crate::store::url::{self, AFTER_SCHEME};

/// Hides the passwords in URLs.
pub(super) fn without_logins(argument: &str) -> String {
    let mut shown = String::new();
    let mut rest = argument;
    while let Some((front, after)) = url::split_scheme(rest) {
        // A password may contain spaces if the URL is the whole argument, and quotes anywhere.
        let is_whole_argument = shown.is_empty() && is_url(front);
        let (url, behind) = if is_whole_argument {
            (after, "")
        } else {
            split_first_word(after)
        };
        let searched = if is_whole_argument {
            url
        } else {
            before_closing_quote(url)
        };
        shown.extend([front, AFTER_SCHEME]);
        match password_after(front, searched.as_bytes()) {
            Some(span) => shown.extend([&url[..span.start], "***", &url[span.end..]]),
            None => shown.push_str(url),
        }
        rest = behind;
    }
    shown + rest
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
pub(in crate::config) fn is_url(front: &str) -> bool {
    let before_scheme = front.trim_end_matches(|c| is_scheme_char(c) || c == ':');
    ["", "--url=", "DBLOCK_URL="].contains(&before_scheme.trim_end_matches(Address::is_padding))
}

/// Returns where a password may be in the `rest` of a URL. `front` is what precedes its `://`.
pub(in crate::config) fn password_after(front: &str, rest: &[u8]) -> Option<Range<usize>> {
    let scheme = front.rsplit(|c| !is_scheme_char(c)).next()?;
    url::password_span(rest, Address::takes_password_alone(scheme))
}

/// Returns whether a URL's scheme may contain the character (RFC 3986, 3.1).
fn is_scheme_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+-.".contains(letter)
}
