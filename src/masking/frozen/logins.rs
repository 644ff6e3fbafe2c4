//! Masks the passwords in URLs. Frozen.

use std::ops::Range;

/// The names of the parameters that hold a password.
const PARAMETERS: [&str; 5] = ["password=", "passwd=", "pass=", "pwd=", "auth="];

/// What may follow a `+` in a scheme without changing its meaning.
const DRIVERS: &str = "pymysql mysqldb mysqlconnector mariadbconnector aiomysql asyncmy \
                       psycopg psycopg2 asyncpg pg8000";

/// Returns a text with `***` in place of the password of each URL.
pub(super) fn without_logins(text: &str) -> String {
    let mut masked = String::new();
    let mut copied_until = 0;
    for password in passwords(text) {
        masked.extend([&text[copied_until..password.start], "***"]);
        copied_until = password.end;
    }
    masked + &text[copied_until..]
}

/// Returns where the passwords are, in order. They do not overlap.
fn passwords(text: &str) -> Vec<Range<usize>> {
    let mut passwords = Vec::new();
    let mut rest = text;
    while let Some((front, after)) = rest.split_once("://") {
        // A password may contain spaces if the URL is the whole text, and quotes anywhere.
        let is_whole_text = rest.len() == text.len() && is_url(front);
        let (url, behind) = if is_whole_text {
            (after, "")
        } else {
            let (word, behind) = split_first_word(after);
            (before_closing_quote(word), behind)
        };
        let scheme = front.rsplit(|c| !is_scheme_char(c)).next();
        let offset = text.len() - after.len();
        if let Some(span) = password_span(scheme.unwrap_or_default(), url) {
            passwords.push(offset + span.start..offset + span.end);
        }
        rest = behind;
    }
    passwords
}

/// Returns whether a text is a URL and nothing else, judging by what precedes its `://`.
fn is_url(front: &str) -> bool {
    let before_scheme = front.trim_end_matches(|c| is_scheme_char(c) || c == ':');
    let is_padding = |c: char| c.is_whitespace() || c == '\u{feff}';
    ["", "--url=", "DBLOCK_URL="].contains(&before_scheme.trim_end_matches(is_padding))
}

fn is_scheme_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+-.".contains(letter)
}

fn split_first_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(char::is_whitespace).unwrap_or(text.len()))
}

/// Cuts the `rest` of a URL at the first quote that cannot be part of its login.
fn before_closing_quote(rest: &str) -> &str {
    let login_end = rest.rfind('@').unwrap_or(0);
    match rest[login_end..].find(['\'', '"']) {
        Some(quote) => &rest[..login_end + quote],
        None => rest,
    }
}

/// Returns where a password may be in the text after `://`: in the login, in a parameter, or from
/// one to the other.
fn password_span(scheme: &str, rest: &str) -> Option<Range<usize>> {
    [in_login(scheme, rest), in_parameter(rest)]
        .into_iter()
        .flatten()
        .filter(|span| !span.is_empty())
        .reduce(|login, parameter| login.start.min(parameter.start)..parameter.end)
}

fn in_login(scheme: &str, rest: &str) -> Option<Range<usize>> {
    let (login, _) = rest.rsplit_once('@')?;
    match login.find(':') {
        Some(colon) => Some(colon + 1..login.len()),
        None => takes_password_alone(scheme).then_some(0..login.len()),
    }
}

/// There is no telling where an unencoded password ends, so it takes all the rest.
fn in_parameter(rest: &str) -> Option<Range<usize>> {
    let lowercase = rest.to_ascii_lowercase();
    let end_of = |name: &&str| lowercase.find(name).map(|at| at + name.len());
    let start = PARAMETERS.iter().filter_map(end_of).min()?;
    Some(start..rest.len())
}

/// Returns whether a login without a colon is a password, as for redis-cli(1).
fn takes_password_alone(scheme: &str) -> bool {
    let scheme = scheme.to_ascii_lowercase();
    let name = match scheme.split_once('+') {
        Some((name, driver)) if DRIVERS.split(' ').any(|known| known == driver) => name,
        _ => &scheme,
    };
    name.starts_with("redis") || matches!(name, "valkey" | "valkeys")
}
