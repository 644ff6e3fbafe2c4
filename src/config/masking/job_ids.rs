//! Masks a command as version 0.2.1 does. Pure.
//!
//! Hosts of all versions identify a job by checksums of the result, so it must not change. It
//! misses many secrets, and must never be stored or shown.

use super::arguments::Arguments;
use super::names::Rules;
use super::{logins, replace};

/// How deeply scripts within scripts are searched.
const DEPTH_MAX: u8 = 4;

/// Returns the words of a command in the form that identifies its job.
pub(in crate::config) fn mask_for_job_id(words: &[String]) -> Vec<String> {
    let mut masker = Masker::new(0);
    words.iter().map(|word| masker.mask(word)).collect()
}

/// Masks the words of a command, one after another.
struct Masker {
    arguments: Arguments,
    /// How many scripts enclose the command.
    depth: u8,
}

impl Masker {
    fn new(depth: u8) -> Self {
        let arguments = Arguments::new(Rules::ForJobIds);
        Self { arguments, depth }
    }

    fn mask(&mut self, word: &str) -> String {
        let masked = self.masked(word);
        self.arguments.remember(word);
        masked
    }

    fn masked(&self, word: &str) -> String {
        let may_descend = self.depth < DEPTH_MAX;
        if self.arguments.expects_script() && may_descend {
            return mask_script(word, self.depth + 1);
        }
        let is_variable = |value: &str| self.depth > 0 && value.trim_matches('"').starts_with('$');
        if let Some(start) = self.arguments.start_by_name(word)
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
}

fn without_logins(text: &str) -> String {
    replace(text, logins::passwords(text))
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
