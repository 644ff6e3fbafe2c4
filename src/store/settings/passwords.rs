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

        let (password, _) = split_field(rest);
        if password.is_empty() {
            return None;
        }
        Some(password)
    }
}

/// Returns the rest of a line if its first four fields match. The field `*` matches anything.
fn rest_of_matching_line<'a>(mut line: &'a str, login: [&str; 4]) -> Option<&'a str> {
    for wanted in login {
        let (text, rest) = split_field(line);
        if text != wanted && !line.starts_with("*:") {
            return None;
        }
        line = rest?;
    }
    Some(line)
}

/// Returns the first field without its escapes, and what follows its colon.
fn split_field(line: &str) -> (String, Option<&str>) {
    let mut text = String::new();
    let mut rest = line.chars();
    loop {
        match rest.next() {
            None => return (text, None),
            Some(':') => return (text, Some(rest.as_str())),
            Some('\\') => text.push(rest.next().unwrap_or('\\')),
            Some(other) => text.push(other),
        }
    }
}
