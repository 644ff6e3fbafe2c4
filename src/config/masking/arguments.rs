//! Tells which arguments of a command are secret, from the words before them. Pure.

use super::names::{self, Convention, Rules};

/// What the words so far mean for the next one.
pub(super) struct Arguments {
    rules: Rules,
    /// The name of the last program that has a short option for passwords.
    program: String,
    /// The convention of the last program that has one.
    convention: Option<Convention>,
    previous: String,
}

impl Arguments {
    pub(super) fn new(rules: Rules) -> Self {
        Self {
            rules,
            program: String::new(),
            convention: None,
            previous: String::new(),
        }
    }

    /// Notes what a word means for those that follow it.
    pub(super) fn remember(&mut self, word: &str) {
        let name = word.rsplit('/').next().unwrap_or_default();
        if !word.contains(['=', ' ']) {
            if names::short_option(name).is_some() || name.starts_with("curl") {
                name.clone_into(&mut self.program);
            }
            self.convention = names::convention(word).or(self.convention);
        }
        word.clone_into(&mut self.previous);
    }

    /// Returns whether the next word is a script, as in `sh -c` and `bash -lc`.
    pub(super) fn expects_script(&self) -> bool {
        self.previous.starts_with('-') && self.previous.ends_with('c')
    }

    /// Returns the offset from which the next word is secret, by its name or the option before it.
    pub(super) fn start_by_name(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let short = names::short_option(&self.program);
        let follows_long_option =
            previous.starts_with("--") && self.rules.is_secret(previous, word);
        let follows_option = follows_long_option || short == Some(previous);
        // To MySQL's clients, the word after a bare `-p` is the database.
        let is_mysql = self.program.starts_with("mysql") || self.program.starts_with("maria");
        if follows_option && !is_mysql && !self.rules.is_option(word) {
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

    /// Returns the offset from which the next word is secret, by the convention of the program.
    pub(super) fn start_by_convention(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let has_one_dash = |word: &str| word.starts_with('-') && !word.starts_with("--");
        // OpenSSL names the source of a password here, and FFmpeg counts its passes.
        if matches!(previous, "-pass" | "-passin" | "-passout") && word.contains(':') {
            return word.starts_with("pass:").then_some("pass:".len());
        }
        // Programs in Go and Java have long options with one dash.
        let is_value = !self.rules.is_option(word) && word.len() > 1;
        if has_one_dash(previous) && is_value && self.rules.is_secret(previous, word) {
            return Some(0);
        }
        // Short options may be combined, as in `-sSu`.
        let follows = |option: &str| {
            has_one_dash(previous) && previous.len() <= 5 && previous.ends_with(&option[1..])
        };
        match self.convention? {
            Convention::Option(option) if follows(option) => Some(0),
            Convention::Option(option) => word.starts_with(option).then_some(option.len()),
            Convention::Separate(option) => (previous == option).then_some(0),
            Convention::Login(option, separator) => {
                let start = if follows(option) || previous.ends_with("-user") {
                    0
                } else if word.starts_with("--user=") {
                    "--user=".len()
                } else {
                    let at = word
                        .find(&option[1..])
                        .filter(|&at| has_one_dash(word) && at < 5)?;
                    at + 1
                };
                let (user, password) = word[start..].split_once(separator)?;
                // Without a password, the user is a token.
                Some(if password.is_empty() {
                    start
                } else {
                    start + user.len() + 1
                })
            }
            Convention::Oracle => {
                let login = word.strip_prefix("userid=").unwrap_or(word);
                let (user, _) = login.split('@').next()?.split_once('/')?;
                let is_user = user.starts_with(char::is_alphabetic) && !user.contains('=');
                is_user.then_some(word.len() - login.len() + user.len() + 1)
            }
        }
    }

    /// Returns the offset of the value in `NAME=VALUE` or `NAME: VALUE`, if the name is a secret's.
    fn value_start(&self, word: &str) -> Option<usize> {
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        let mut separators = word.match_indices(['=', ':']).take(2);
        let (at, separator) = separators.find(|&(at, _)| {
            let name = word[..at].rsplit('=').next().unwrap_or_default();
            self.rules.is_secret(name, word[at + 1..].trim_start())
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
