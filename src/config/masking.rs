//! Hides the passwords in a job's command before it is stored. Pure.
//!
//! It knows the usual forms, not every program's: see SECURITY.md.

use std::ops::Range;

use crate::store::Address;
use crate::store::url::{self, AFTER_SCHEME};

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
    fn at_depth(depth: u8) -> Self {
        Self {
            depth,
            ..Self::default()
        }
    }

    pub(super) fn mask(&mut self, word: &str) -> String {
        let shown = self.masked(word);
        self.remember(word);
        shown
    }

    fn masked(&self, word: &str) -> String {
        let may_descend = self.depth < DEPTH_MAX;
        // As in `sh -c` and `bash -lc`.
        let is_script = self.previous.starts_with('-') && self.previous.ends_with('c');
        if is_script && may_descend {
            return mask_script(&without_logins(word), self.depth + 1);
        }
        if let Some(start) = self.secret_start(word)
            && self.is_worth_hiding(&word[start..])
        {
            return format!("{}***", without_logins(&word[..start]));
        }
        if word.contains(char::is_whitespace) && may_descend {
            return mask_script(&without_logins(word), self.depth + 1);
        }
        without_logins(word)
    }

    fn is_worth_hiding(&self, value: &str) -> bool {
        // A variable of the shell that has yet to be expanded is no secret.
        let is_variable = self.depth > 0 && value.trim_matches('"').starts_with('$');
        !value.is_empty() && !is_variable
    }

    /// Notes what a word means for those that follow it.
    fn remember(&mut self, word: &str) {
        let name = word.rsplit('/').next().unwrap_or_default();
        let mut programs = SHORT_OPTIONS
            .iter()
            .map(|(program, _)| *program)
            .chain(["curl"]);
        if programs.any(|program| name.starts_with(program)) && !word.contains(['=', ' ']) {
            name.clone_into(&mut self.program);
        }
        word.clone_into(&mut self.previous);
    }

    /// Returns the offset from which a word is secret.
    fn secret_start(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let short = self.short_option();
        let follows_long_option = previous.starts_with("--") && is_secret_name(previous);
        let follows_option = follows_long_option || short == Some(previous);
        // To MySQL's clients, the word after a bare `-p` is the database.
        let is_mysql = self.program.starts_with("mysql") || self.program.starts_with("maria");
        if follows_option && !is_mysql && !word.starts_with('-') {
            return Some(0);
        }
        if let Some(option) = short
            && word.starts_with(option)
        {
            return Some(option.len());
        }
        if self.program == "curl" && matches!(previous, "-u" | "--user") {
            return word.find(':').map(|at| at + 1);
        }
        self.value_start(word)
    }

    /// Returns the short option with which the current program takes a password.
    fn short_option(&self) -> Option<&'static str> {
        let mut options = SHORT_OPTIONS.into_iter();
        let (_, option) = options.find(|(program, _)| self.program.starts_with(program))?;
        Some(option)
    }

    /// Returns the offset of the value in `NAME=VALUE` or `NAME: VALUE`, if the name is a secret's.
    fn value_start(&self, word: &str) -> Option<usize> {
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        let mut separators = word.match_indices(['=', ':']).take(2);
        let (at, separator) = separators.find(|&(at, _)| {
            let name = word[..at].rsplit('=').next().unwrap_or_default();
            is_secret_name(name)
        })?;
        let value = &word[at + 1..];
        // In `token:refresh` the colon joins two words. `Authorization` is always a header.
        let is_header =
            value.starts_with(' ') || word[..at].ends_with("ion") || self.previous == "-H";
        if separator == ":" && !is_header {
            return None;
        }
        Some(word.len() - value.trim_start().len())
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
    let mut shown = String::new();
    let mut masker = Masker::at_depth(depth);
    while let Some(first) = rest.chars().next() {
        let (word, after) = rest.split_at(word_length(rest).max(first.len_utf8()));
        match word.as_bytes() {
            [b';' | b'|' | b'&' | b'\n'] => {
                masker = Masker::at_depth(depth);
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
pub(super) fn is_url(front: &str) -> bool {
    let before_scheme = front.trim_end_matches(|c| is_scheme_char(c) || c == ':');
    ["", "--url=", "DBLOCK_URL="].contains(&before_scheme.trim_end_matches(Address::is_padding))
}

/// Returns where a password may be in the `rest` of a URL. `front` is what precedes its `://`.
pub(super) fn password_after(front: &str, rest: &[u8]) -> Option<Range<usize>> {
    let scheme = front.rsplit(|c| !is_scheme_char(c)).next()?;
    url::password_span(rest, Address::takes_password_alone(scheme))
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
