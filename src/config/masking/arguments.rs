//! Tells which arguments of a command are secret, from the words before them. Pure.

use super::names::{self, Convention, is_name_char};

/// What the words so far mean for the next one.
#[derive(Default)]
pub(super) struct Arguments {
    /// Those of all the programs that the words may name. Which word is a program cannot be known:
    /// `sshpass` may start `mysql`, and a host may be called `mongo1`.
    conventions: Vec<Convention>,
    previous: String,
}

impl Arguments {
    /// Notes what a word means for those that follow it. In a script, `written` has its quotes and
    /// substitutions.
    pub(super) fn remember(&mut self, word: &str, written: &str) {
        self.note_program(word);
        // As in `$(which mysqldump)` and `"${CURL}"`.
        if word.starts_with('$') {
            for name in written.split(|letter| !is_name_char(letter)) {
                self.note_program(&name.to_ascii_lowercase());
            }
        }
        word.clone_into(&mut self.previous);
    }

    fn note_program(&mut self, word: &str) {
        let convention = names::convention(word);
        self.conventions
            .extend(convention.filter(|new| !self.conventions.contains(new)));
    }

    /// Returns whether the next word may be a script, as in `sh -c` and `bash -lc`.
    pub(super) fn expects_script(&self) -> bool {
        self.previous.starts_with('-') && self.previous.ends_with('c')
    }

    /// Returns each offset from which the next word is secret.
    pub(super) fn secret_starts(&self, word: &str, written: &str) -> impl Iterator<Item = usize> {
        // The dash of an option is seldom quoted, so `\-abc` and `'-abc'` count as values.
        let is_value = !is_option(word) || !written.starts_with('-');
        let by_name = [
            self.start_by_option(word, is_value),
            self.start_by_name(word),
        ];
        let conventions = self.conventions.iter();
        let by_convention =
            conventions.map(move |&it| self.start_by_convention(word, is_value, it));
        by_name.into_iter().chain(by_convention).flatten()
    }

    /// Returns the offset of the value of a long option such as `--password`. Programs in Go and
    /// Java write those with one dash.
    fn start_by_option(&self, word: &str, is_value: bool) -> Option<usize> {
        let option = &*self.previous;
        // OpenSSL names the source of a password here, and FFmpeg counts its passes.
        if matches!(option, "-pass" | "-passin" | "-passout") && word.contains(':') {
            return word.starts_with("pass:").then_some("pass:".len());
        }
        let is_long_option = option.starts_with("--") || (has_one_dash(option) && word.len() > 1);
        (is_long_option && is_value && names::is_secret(option, word)).then_some(0)
    }

    /// Returns the offset of the value in `NAME=VALUE` or `NAME: VALUE`, if the name is a secret's.
    fn start_by_name(&self, word: &str) -> Option<usize> {
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        let mut separators = word.match_indices(['=', ':']).take(2);
        let (at, separator) = separators.find(|&(at, _)| {
            let name = word[..at].rsplit('=').next().unwrap_or_default();
            names::is_secret(name, word[at + 1..].trim_start())
        })?;
        let value = &word[at + 1..];
        // In `token:refresh` the colon joins two words. `Authorization` is always a header.
        let is_header = value.starts_with(' ')
            || word[..at].ends_with("ion")
            || self.follows("-H")
            || self.previous == "--header"
            || word.starts_with("--header=");
        (separator == "=" || is_header).then(|| word.len() - value.trim_start().len())
    }

    fn start_by_convention(
        &self,
        word: &str,
        is_value: bool,
        convention: Convention,
    ) -> Option<usize> {
        let attached = |option: &str| word.starts_with(option).then_some(option.len());
        match convention {
            Convention::Attached(option) => attached(option),
            Convention::Separate(option) => (self.previous == option).then_some(0),
            Convention::Single(option) if self.previous == option && is_value => Some(0),
            Convention::Combinable(option) if self.follows(option) => Some(0),
            Convention::Single(option) | Convention::Combinable(option) => attached(option),
            Convention::Login(option, separator) => {
                let start = self.start_of_login(word, option)?;
                let (user, password) = word[start..].split_once(separator)?;
                // Without a password, the user is a token.
                Some(if password.is_empty() {
                    start
                } else {
                    start + user.len() + 1
                })
            }
            Convention::Oracle => start_of_oracle_password(word),
        }
    }

    /// Returns the offset of the value of a short option or of `--user`.
    fn start_of_login(&self, word: &str, option: &str) -> Option<usize> {
        if self.follows(option) || self.previous.ends_with("-user") {
            return Some(0);
        }
        if word.starts_with("--user=") {
            return Some("--user=".len());
        }
        let at = word.find(&option[1..])?;
        are_short_options(&word[..=at]).then_some(at + 1)
    }

    /// Returns whether the previous word ends with a short option, as `-fsSLu` does with `-u`.
    fn follows(&self, option: &str) -> bool {
        are_short_options(&self.previous) && self.previous.ends_with(&option[1..])
    }
}

/// Returns the offset of the password in `USER/PASSWORD@SERVICE`, which may be a keyword's value.
fn start_of_oracle_password(word: &str) -> Option<usize> {
    let takes_login = |keyword: &str| {
        ["userid", "target", "catalog", "auxiliary"].contains(&&*keyword.to_ascii_lowercase())
    };
    let login = match word.split_once('=') {
        Some((keyword, login)) if takes_login(keyword) => login,
        _ => word,
    };
    let login = login.trim_start_matches(['"', '\'']);
    let (user, _) = login.split('@').next()?.split_once('/')?;
    let is_user = user.starts_with(char::is_alphabetic) && !user.contains('=');
    is_user.then_some(word.len() - login.len() + user.len() + 1)
}

/// Returns whether a word is an option, and not a password that begins with a dash.
fn is_option(word: &str) -> bool {
    let name = word.split('=').next().unwrap_or_default();
    word.starts_with('-') && name.chars().all(is_name_char)
}

/// Returns whether a word may be a few short options behind one dash.
fn are_short_options(word: &str) -> bool {
    has_one_dash(word) && word.len() <= 8
}

fn has_one_dash(word: &str) -> bool {
    word.starts_with('-') && !word.starts_with("--")
}
