//! Passwords by host, port, database and user, in the format of `~/.pgpass`. Pure.

/// The text of a password file. It has no `Debug`.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Passwords(pub(crate) String);

impl Passwords {
    /// Returns the password of the first line that matches host, port, database and user.
    pub(crate) fn find(&self, login: [&str; 4]) -> Option<String> {
        let rest = self
            .0
            .lines()
            .filter(|line| !line.starts_with('#'))
            .find_map(|line| rest_of_matching_line(line, login))?;

        let password = first_field(rest);
        if password.is_empty() {
            return None;
        }
        Some(password)
    }
}

/// Returns the rest of a line if its first four fields match.
fn rest_of_matching_line<'a>(line: &'a str, login: [&str; 4]) -> Option<&'a str> {
    login.into_iter().try_fold(line, rest_after_matching_field)
}

/// Returns what follows the first field, if that is `wanted` or `*`. As in libpq, a colon ends the
/// field only once all of `wanted` has matched, so `::1` needs no escapes.
fn rest_after_matching_field<'a>(line: &'a str, wanted: &str) -> Option<&'a str> {
    if let Some(rest) = line.strip_prefix("*:") {
        return Some(rest);
    }

    let mut rest = line;
    for c in wanted.chars() {
        let unescaped = rest.strip_prefix('\\').unwrap_or(rest);
        rest = unescaped.strip_prefix(c)?;
    }
    rest.strip_prefix(':')
}

/// Returns the first field without its escapes.
fn first_field(line: &str) -> String {
    let mut text = String::new();
    let mut rest = line.chars();
    loop {
        match rest.next() {
            None | Some(':') => return text,
            Some('\\') => text.push(rest.next().unwrap_or('\\')),
            Some(other) => text.push(other),
        }
    }
}
