//! Hides the passwords in a job's command before it is stored. Pure.
//!
//! It knows the usual forms, not every program's: see SECURITY.md.

use std::ops::Range;

use crate::store::{Address, Secret};

/// The endings of options, variables and headers whose values are secret, without separators.
const SECRET_NAMES: [&str; 9] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "apikey",
    "secretkey",
    "secretaccesskey",
    "authorization",
];

/// The beginnings of programs' names, and their short options that take a password.
const SHORT_OPTIONS: [(&str, &str); 7] = [
    ("mysql", "-p"),
    ("maria", "-p"),
    ("mydumper", "-p"),
    ("mongo", "-p"),
    ("sshpass", "-p"),
    ("redis-cli", "-a"),
    ("valkey-cli", "-a"),
];

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 4;

/// Masks the words of a command, one after another.
#[derive(Default)]
pub(super) struct Masker {
    /// The name of the last program that has a short option for passwords.
    program: String,
    previous: String,
    depth: u8,
}

impl Masker {
    pub(super) fn mask(&mut self, word: &str) -> String {
        let is_script = self.previous.starts_with('-') && self.previous.ends_with('c');
        let start = self
            .secret_start(word)
            .filter(|_| !is_script || self.depth == DEPTH_MAX);
        // A variable of the shell that has yet to be expanded is no secret.
        let is_variable =
            |at: usize| self.depth > 0 && word[at..].trim_matches('"').starts_with('$');
        let shown = match start.filter(|&at| at < word.len() && !is_variable(at)) {
            Some(at) => format!("{}***", without_logins(&word[..at])),
            None if self.depth < DEPTH_MAX && (is_script || word.contains(char::is_whitespace)) => {
                mask_script(&without_logins(word), self.depth + 1)
            }
            None => without_logins(word),
        };
        let name = word.rsplit('/').next().unwrap_or_default();
        let mut programs = SHORT_OPTIONS.iter().map(|it| it.0).chain(["curl"]);
        if programs.any(|program| name.starts_with(program)) && !word.contains(['=', ' ']) {
            name.clone_into(&mut self.program);
        }
        word.clone_into(&mut self.previous);
        shown
    }

    /// Returns the offset from which a word is secret.
    fn secret_start(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let mut options = SHORT_OPTIONS.iter();
        let short = options.find(|(program, _)| self.program.starts_with(program));
        let short = short.map(|(_, option)| *option);
        // To MySQL's clients, the word after a bare `-p` is the database.
        let is_mysql = self.program.starts_with("mysql") || self.program.starts_with("maria");
        let takes_secret =
            previous.starts_with("--") && is_secret_name(previous) || short == Some(previous);
        if takes_secret && !is_mysql && !word.starts_with('-') {
            return Some(0);
        }
        if short.is_some_and(|option| word.starts_with(option)) {
            return Some(2);
        }
        if self.program == "curl" && matches!(previous, "-u" | "--user") {
            return word.find(':').map(|at| at + 1);
        }
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        let separators = word.match_indices(['=', ':']).take(2);
        let mut ends = separators.map(|(at, _)| at);
        let end = ends.find(|&at| {
            word[..at]
                .split('=')
                .next_back()
                .is_some_and(is_secret_name)
        })?;
        let value = &word[end + 1..];
        // In `token:refresh` the colon joins two words.
        let is_header = value.starts_with(' ') || word[..end].ends_with("ion") || previous == "-H";
        (word[end..].starts_with('=') || is_header).then(|| word.len() - value.trim_start().len())
    }
}

fn is_secret_name(name: &str) -> bool {
    let is_name = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    let name = name.to_ascii_lowercase();
    let joined = name.replace(['-', '_'], "");
    let is_switch = name.starts_with("--no-") || name.starts_with("--ask-");
    let is_secret = SECRET_NAMES.iter().any(|end| joined.ends_with(end))
        || ["_pwd", "_pass", "-pass", "cli_auth"]
            .iter()
            .any(|end| name.ends_with(end));
    is_name && is_secret && !is_switch
}

/// Hides the passwords in a line of text.
pub(crate) fn without_passwords(text: &str) -> String {
    mask_script(&without_logins(text), 1)
}

/// Masks each word of a shell script, and keeps all else as it is.
fn mask_script(mut rest: &str, depth: u8) -> String {
    let (mut shown, mut masker) = (
        String::new(),
        Masker {
            depth,
            ..Masker::default()
        },
    );
    while let Some(first) = rest.chars().next() {
        let (word, after) = rest.split_at(word_length(rest).max(first.len_utf8()));
        match word.as_bytes() {
            [b';' | b'|' | b'&' | b'\n'] => {
                masker = Masker {
                    depth,
                    ..Masker::default()
                };
                shown += word;
            }
            _ if is_separator(first) => shown += word,
            [quote @ (b'\'' | b'"'), .., last] if quote == last => {
                shown.extend([
                    &word[..1],
                    &masker.mask(&word[1..word.len() - 1]),
                    &word[..1],
                ]);
            }
            _ => shown += &masker.mask(word),
        }
        rest = after;
    }
    shown
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || ";|&()<>`".contains(c)
}

/// Returns the length of the first word of a script. A quote that is never closed is a letter.
fn word_length(script: &str) -> usize {
    let mut end = 0;
    while let Some(next) = script[end..].chars().next().filter(|&c| !is_separator(c)) {
        end += next.len_utf8();
        end += match next {
            '\'' | '"' => script[end..].find(next).map_or(0, |at| at + 1),
            '\\' => script[end..].chars().next().map_or(0, char::len_utf8),
            _ => 0,
        };
    }
    end
}

/// Hides the passwords in URLs.
fn without_logins(argument: &str) -> String {
    let mut shown = String::new();
    let mut rest = argument;
    while let Some(scheme) = rest.find("://") {
        let (before, url) = rest.split_at(scheme + 3);
        // A password may contain spaces if the URL is the whole argument, and quotes anywhere.
        let is_whole = shown.is_empty() && is_url(before);
        let word = url.split(|c: char| !is_whole && c.is_whitespace()).next();
        let word = word.unwrap_or_default();
        let login = word.rfind('@').unwrap_or(0);
        let quote = word[login..].find(['\'', '"']).filter(|_| !is_whole);
        let url = &word[..quote.map_or(word.len(), |at| login + at)];
        shown.push_str(before);
        match password_after(before, url.as_bytes()) {
            Some(place) => shown.extend([&word[..place.start], "***", &word[place.end..]]),
            None => shown.push_str(word),
        }
        rest = &rest[before.len() + word.len()..];
    }
    shown + rest
}

/// Returns whether an argument is a URL and nothing else, judging by the part up to `://`.
pub(super) fn is_url(front: &str) -> bool {
    let front = front
        .trim_end_matches("://")
        .trim_end_matches(|c| is_scheme_char(c) || c == ':');
    ["", "--url=", "DBLOCK_URL="].contains(&front.trim_end_matches(Address::is_padding))
}

/// Returns where a password may be in the `rest` of a URL, whose `front` ends with `://`.
pub(super) fn password_after(front: &str, rest: &[u8]) -> Option<Range<usize>> {
    let scheme = front
        .trim_end_matches("://")
        .rsplit(|c| !is_scheme_char(c))
        .next()?;
    let login = rest.iter().rposition(|&byte| byte == b'@').and_then(|end| {
        let colon = rest[..end].iter().position(|&byte| byte == b':');
        let alone = Address::takes_password_alone(scheme).then_some(0);
        Some(colon.map(|colon| colon + 1).or(alone)?..end)
    });
    // There is no telling where an unencoded password ends.
    let parameter = Secret::in_parameter(rest).map(|start| start..rest.len());
    let places = login
        .into_iter()
        .chain(parameter)
        .filter(|place| !place.is_empty());
    places.reduce(|login, parameter| login.start.min(parameter.start)..parameter.end)
}

/// Returns whether a URL's scheme may contain the character (RFC 3986, 3.1).
fn is_scheme_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+-.".contains(letter)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(words: &[&str]) -> String {
        let mut masker = Masker::default();
        Vec::from_iter(words.iter().map(|word| masker.mask(word))).join("|")
    }

    #[test]
    fn usual_forms_of_passwords_are_masked() {
        for (command, stored) in [
            (
                "/bin/mysqldump|-uroot|-pX|db",
                "/bin/mysqldump|-uroot|-p***|db",
            ),
            ("docker|exec|c|mariadb|-pX", "docker|exec|c|mariadb|-p***"),
            (
                "a|--password=X Y|--api-key|X",
                "a|--password=***|--api-key|***",
            ),
            (
                "env|PGPASSWORD=X|MYSQL_PWD=X",
                "env|PGPASSWORD=***|MYSQL_PWD=***",
            ),
            ("a|--env=DB_PASS=X", "a|--env=DB_PASS=***"),
            ("a|-H|Authorization: Bearer X", "a|-H|Authorization: ***"),
            ("a|--header=X-Api-Key: X", "a|--header=X-Api-Key: ***"),
            ("curl|-u|me:X", "curl|-u|me:***"),
            ("redis-cli|-a|X|save", "redis-cli|-a|***|save"),
            ("a|--uri=pg://u:it's@h/d", "a|--uri=pg://u:***@h/d"),
            (
                "psql|host=h password=X port=1",
                "psql|host=h password=*** port=1",
            ),
            (
                "sh|-c|PGPASSWORD='X Y' a; mysql -pX",
                "sh|-c|PGPASSWORD=*** a; mysql -p***",
            ),
            (
                r#"sh|-c|ssh h "curl -H 'Authorization: X' u""#,
                r#"sh|-c|ssh h "curl -H 'Authorization: ***' u""#,
            ),
        ] {
            assert_eq!(masked(&Vec::from_iter(command.split('|'))), stored);
        }
    }

    #[test]
    fn other_words_stay() {
        for command in [
            "mkdir|-pv|a",
            "mysql|-p|db",
            "pg_dump|--no-password|db",
            "a|--password-file=/p|token:refresh|PWD=/",
            "sh|-c|mysql db; mkdir -pv a",
            r#"sh|-c|a --token="$DBLOCK_TOKEN" it's é"#,
        ] {
            assert_eq!(masked(&Vec::from_iter(command.split('|'))), command);
        }
    }

    #[test]
    fn stored_commands_have_no_passwords() {
        for (argument, stored) in [
            ("mysql://u:p w@x@h/d", "mysql://u:***@h/d"),
            ("--url=mysql://u:p@h/d", "--url=mysql://u:***@h/d"),
            (
                "dblock run --url 'mysql://u:p@h/d' -k k -- mail a@b",
                "dblock run --url 'mysql://u:***@h/d' -k k -- mail a@b",
            ),
            ("mysql://u@h:3306/d", "mysql://u@h:3306/d"),
            (
                "redis-cli -u redis://p@h ping",
                "redis-cli -u redis://***@h ping",
            ),
            ("mysql://u@h/d?pwd=p@w", "mysql://u@h/d?pwd=***"),
            ("https://u:p@h/", "https://u:***@h/"),
            (
                "curl rediss://:p@h ftp://a:b@c",
                "curl rediss://:***@h ftp://a:***@c",
            ),
            ("DBLOCK_PASSWORD=a b", "DBLOCK_PASSWORD=***"),
            (
                "cd x; DBLOCK_PASSWORD='a b' dblock",
                "cd x; DBLOCK_PASSWORD=*** dblock",
            ),
        ] {
            assert_eq!(masked(&[argument]), stored);
        }
    }
}
