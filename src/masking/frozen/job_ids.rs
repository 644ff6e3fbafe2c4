//! Masks the words of a command, and the scripts among them. Frozen.

use super::logins::without_logins;
use super::names::is_secret_name;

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

/// Returns a command as the one line that identifies its job.
pub(crate) fn line_for_job_id(words: &[String]) -> String {
    Vec::from_iter(mask_for_job_id(words).iter().map(|word| quote(word))).join(" ")
}

fn quote(word: &str) -> String {
    let is_plain = |c: char| c.is_alphanumeric() || "_-./:=@%+,".contains(c);
    let is_expanded_by_zsh = word.starts_with('=') && word.len() > 1;
    if !word.is_empty() && word.chars().all(is_plain) && !is_expanded_by_zsh {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Returns the masked words that `line_for_job_id` quotes and joins.
pub(crate) fn mask_for_job_id(words: &[String]) -> Vec<String> {
    let mut masker = Masker::new(0);
    words.iter().map(|word| masker.mask(word)).collect()
}

/// Masks the words of a command, one after another.
#[derive(Default)]
struct Masker {
    /// The name of the last program that has a short option for passwords.
    program: String,
    previous: String,
    /// How many scripts enclose the command.
    depth: u8,
}

impl Masker {
    fn new(depth: u8) -> Self {
        Self {
            depth,
            ..Self::default()
        }
    }

    fn mask(&mut self, word: &str) -> String {
        let masked = self.masked(word);
        let name = word.rsplit('/').next().unwrap_or_default();
        if (short_option(name).is_some() || name.starts_with("curl")) && !word.contains(['=', ' '])
        {
            name.clone_into(&mut self.program);
        }
        word.clone_into(&mut self.previous);
        masked
    }

    fn masked(&self, word: &str) -> String {
        let may_descend = self.depth < DEPTH_MAX;
        let is_script = self.previous.starts_with('-') && self.previous.ends_with('c');
        if is_script && may_descend {
            return mask_script(word, self.depth + 1);
        }
        let is_variable = |value: &str| self.depth > 0 && value.trim_matches('"').starts_with('$');
        if let Some(start) = self.secret_start(word)
            && start < word.len()
            && !is_variable(&word[start..])
        {
            return format!("{}***", without_logins(&word[..start]));
        }
        if word.contains(char::is_whitespace) && may_descend {
            return mask_script(word, self.depth + 1);
        }
        without_logins(word)
    }

    /// Returns the offset from which a word is secret.
    fn secret_start(&self, word: &str) -> Option<usize> {
        let previous = &*self.previous;
        let short = short_option(&self.program);
        let follows_option =
            (previous.starts_with("--") && is_secret_name(previous)) || short == Some(previous);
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
        let mut separators = word.match_indices(['=', ':']).take(2);
        let (at, separator) = separators
            .find(|&(at, _)| word[..at].rsplit('=').next().is_some_and(is_secret_name))?;
        let value = &word[at + 1..];
        let is_header = value.starts_with(' ') || word[..at].ends_with("ion") || previous == "-H";
        (separator == "=" || is_header).then(|| word.len() - value.trim_start().len())
    }
}

fn short_option(program: &str) -> Option<&'static str> {
    let mut options = SHORT_OPTIONS.into_iter();
    let (_, option) = options.find(|(beginning, _)| program.starts_with(beginning))?;
    Some(option)
}

/// Masks each word of a shell script, and keeps all else as it is.
fn mask_script(script: &str, depth: u8) -> String {
    let mut rest = &*without_logins(script);
    let mut masked = String::new();
    let mut masker = Masker::new(depth);
    while let Some(first) = rest.chars().next() {
        let (word, after) = rest.split_at(word_length(rest).max(first.len_utf8()));
        match word.as_bytes() {
            [b';' | b'|' | b'&' | b'\n'] => {
                masker = Masker::new(depth);
                masked += word;
            }
            _ if is_separator(first) => masked += word,
            [quote @ (b'\'' | b'"'), .., last] if quote == last => {
                let inside = masker.mask(&word[1..word.len() - 1]);
                masked.extend([&word[..1], &inside, &word[..1]]);
            }
            _ => masked += &masker.mask(word),
        }
        rest = after;
    }
    masked
}

fn is_separator(letter: char) -> bool {
    letter.is_whitespace() || ";|&()<>`".contains(letter)
}

/// Returns the length of a script's first word. An unclosed quote counts as an ordinary character.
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
