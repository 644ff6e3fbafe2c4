//! Tells which arguments of a command are secret, from the words before them. Pure.

use super::names::{self, Convention, Value, is_name_char};
use super::position::Position;
use super::rules::Rules;

/// What the words so far mean for the next one.
pub(super) struct ArgumentContext {
    /// The password conventions of all programs that the words may name. Which word is a program is
    /// seldom certain: `sshpass` may start `mysql`, and a host may be called `mongo1`.
    conventions: Vec<Convention>,
    previous: String,
    position: Position,
    rules: Rules,
}

impl ArgumentContext {
    pub(super) fn new(position: Position, rules: Rules) -> Self {
        Self {
            conventions: Vec::new(),
            previous: String::new(),
            position,
            rules,
        }
    }

    /// Notes what a script has between the last word and the next.
    pub(super) fn remember_separator(&mut self, separator: &str) {
        self.position.advance_past_separator(separator);
    }

    /// Notes that a line may have ended before the next word, if that may be a program with password
    /// options. A script of two lines is stored as `rm a.zip zip -P SECRET a.zip b`.
    pub(super) fn note_possible_line_end(&mut self, word: &str, written: &str) {
        let names_program = names::password_convention(word, false).is_some()
            || conventions_in_substitution(word, written).next().is_some();
        let is_test_of_find = names::is_among("-group -iname -name -user", &self.previous);
        if self.position.is_in_passwordless_program()
            && names_program
            && !is_test_of_find
            && !is_path_of_data(word)
        {
            self.position = Position::unclear();
        }
    }

    /// Notes what a word means for those that follow it. In a script, `written` has its quotes and
    /// substitutions.
    pub(super) fn remember_word(&mut self, word: &str, written: &str) {
        let is_program = self.rules != Rules::FrozenForKeys && self.position.expects_program();
        let own = names::password_convention(word, is_program);
        for convention in own
            .into_iter()
            .chain(conventions_in_substitution(word, written))
        {
            if !self.conventions.contains(&convention) {
                self.conventions.push(convention);
            }
        }

        self.position.advance_past_word(word, &self.previous);
        word.clone_into(&mut self.previous);
    }

    /// Returns whether the next word may be a script, as in `sh -c` and `bash -lc`.
    pub(super) fn expects_script(&self) -> bool {
        self.previous.starts_with('-') && self.previous.ends_with('c')
    }

    /// Returns each offset from which the next word is secret.
    pub(super) fn secret_starts(&self, word: &str, written: &str) -> Vec<usize> {
        // The dash of an option is seldom quoted, so `\-abc` and `'-abc'` count as values.
        let is_value = !is_option(word) || !written.starts_with('-');
        let mut starts = Vec::new();
        starts.extend(self.secret_start_by_option(word, is_value));
        starts.extend(self.secret_start_by_name(word));

        // The `-print` of `find /var/backups/mysql -print` is no password.
        if self.rules != Rules::FrozenForKeys && self.position.is_in_passwordless_program() {
            return starts;
        }

        for &convention in &self.conventions {
            starts.extend(self.secret_start_by_convention(word, is_value, convention));
        }
        if self.rules == Rules::Wary {
            starts.extend(start_of_likely_password(word, written));
        }
        starts
    }

    /// Returns the offset of the value of a long option such as `--password`. Programs in Go and
    /// Java write those with one dash.
    fn secret_start_by_option(&self, word: &str, is_value: bool) -> Option<usize> {
        let option = &*self.previous;
        // OpenSSL names the source of a password here, and FFmpeg counts its passes.
        if matches!(option, "-pass" | "-passin" | "-passout") && word.contains(':') {
            return word.starts_with("pass:").then_some("pass:".len());
        }

        let is_long_option = option.starts_with("--") || (has_one_dash(option) && word.len() > 1);
        if !is_long_option || !is_value {
            return None;
        }

        // In `mysqldump -pMySecret1 shop`, what looks like a name is the password itself.
        let may_have_password = option.starts_with("-p") && !option.starts_with("-pass");
        let is_secret = if may_have_password {
            names::has_secret_ending(option, Value::new(word))
        } else {
            self.rules.is_secret(option, Value::new(word))
        };
        is_secret.then_some(0)
    }

    /// Returns the offset of the value in `NAME=VALUE` or `NAME: VALUE`, if the name is a secret's.
    fn secret_start_by_name(&self, word: &str) -> Option<usize> {
        // The second name is for forms like `--env=PGPASSWORD=x` and `--header=Authorization: x`.
        for (at, separator) in word.match_indices(['=', ':']).take(2) {
            let name = word[..at].rsplit('=').next().unwrap_or_default();
            let rest = &word[at + 1..];
            let value = Value::new(rest.trim_start());
            if !self.rules.is_secret(name, value) {
                continue;
            }

            // In `token:refresh` the colon joins two words. `Authorization` is always a header.
            let is_authorization = name.ends_with("ion") && names::has_secret_ending(name, value);
            let is_header = rest.starts_with(' ')
                || is_authorization
                || self.follows_option("-H")
                || self.previous == "--header"
                || word.starts_with("--header=");
            if separator == ":" && !is_header {
                return None;
            }
            return Some(word.len() - value.text.len());
        }
        None
    }

    fn secret_start_by_convention(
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
            Convention::Combinable(option) if self.follows_option(option) => Some(0),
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
        if self.follows_option(option) || self.previous.ends_with("-user") {
            return Some(0);
        }
        if word.starts_with("--user=") {
            return Some("--user=".len());
        }
        let at = word.find(&option[1..])?;
        are_short_options(&word[..=at]).then_some(at + 1)
    }

    /// Returns whether the previous word ends with a short option, as `-fsSLu` does with `-u`.
    fn follows_option(&self, option: &str) -> bool {
        are_short_options(&self.previous) && self.previous.ends_with(&option[1..])
    }
}

/// Returns the conventions of the programs in a word such as `$(which mysqldump)` or `"${CURL}"`.
fn conventions_in_substitution(word: &str, written: &str) -> impl Iterator<Item = Convention> {
    let expansion = if word.starts_with('$') { written } else { "" };
    expansion
        .split(|c| !is_name_char(c))
        .filter_map(|name| names::password_convention(&name.to_ascii_lowercase(), false))
}

/// Returns the offset of the value in `-pVALUE`, unless that looks like further options, a port or a path.
fn start_of_likely_password(word: &str, written: &str) -> Option<usize> {
    let value = word.strip_prefix("-p")?;
    let is_quoted = written.starts_with("-p'") || written.starts_with("-p\"");

    let name = value.split('=').next().unwrap_or_default();
    let is_harmless = value.len() < 4
        || name.chars().all(|c| c.is_ascii_lowercase() || c == '-')
        || value.split(':').all(|port| port.parse::<u16>().is_ok())
        || value.starts_with('/');

    (is_quoted || !is_harmless).then_some("-p".len())
}

/// Returns whether a word is a path that does not look like a program's.
fn is_path_of_data(word: &str) -> bool {
    let Some((directory, name)) = word.rsplit_once('/') else {
        return false;
    };
    let is_of_oracle = names::password_convention(word, false) == Some(Convention::Oracle);
    !directory.ends_with("bin") && directory != "." && !name.ends_with(".sh") && !is_of_oracle
}

/// Returns the offset of the password in `USER/PASSWORD@SERVICE`, which may be a keyword's value.
fn start_of_oracle_password(word: &str) -> Option<usize> {
    let login = match word.split_once('=') {
        Some((keyword, login)) if takes_oracle_login(keyword) => login,
        _ => word,
    };
    let login = login.trim_start_matches(['"', '\'']);

    let (user, _) = login.split('@').next()?.split_once('/')?;
    let is_user = user.starts_with(char::is_alphabetic) && !user.contains('=');
    is_user.then_some(word.len() - login.len() + user.len() + 1)
}

fn takes_oracle_login(keyword: &str) -> bool {
    matches!(
        keyword.to_ascii_lowercase().as_str(),
        "userid" | "target" | "catalog" | "auxiliary"
    )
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
