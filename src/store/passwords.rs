//! Passwords by host, port, database and user, in the format of `~/.pgpass`. Pure.

/// The text of a password file. It has no `Debug`.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Passwords(pub(crate) String);

impl Passwords {
    /// Returns the password of the first line that matches host, port, database and user.
    pub(crate) fn find(&self, login: [&str; 4]) -> Option<String> {
        let mut lines = self.0.lines().filter(|line| !line.starts_with('#'));
        let found = lines.find_map(|line| login.into_iter().try_fold(line, after));
        Some(field(found?).0).filter(|password| !password.is_empty())
    }
}

/// Returns the rest of a line if its first field matches.
fn after<'a>(line: &'a str, wanted: &str) -> Option<&'a str> {
    let (text, rest) = field(line);
    let is_match = text == wanted || line.starts_with("*:");
    if is_match { rest } else { None }
}

/// Returns the first field without its escapes, and what follows its colon.
fn field(line: &str) -> (String, Option<&str>) {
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
