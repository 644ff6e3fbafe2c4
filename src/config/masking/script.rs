//! Reads a shell script as far as masking needs to: its words, its quotes and its variables. Pure.
//!
//! It accepts any text, because a command may have been cut, and a message has apostrophes.

use super::names::Rules;

/// Whether a shell will replace the variables and substitutions in a text.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Expansion {
    /// The text reaches its program as it is, so a `$` is a letter like any other.
    #[default]
    Never,
    /// The text is an argument with spaces: a script for `ssh`, perhaps, but perhaps JSON.
    Possible,
    Certain,
}

impl Expansion {
    /// Returns whether a value only names the place of a secret, as `$TOKEN` and `$(cat file)` do.
    pub(super) fn replaces(self, value: &str) -> bool {
        let value = value.trim_matches('"');
        let is_usual_name = |name: &str| {
            name.chars()
                .all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
        };
        match (self, value.strip_prefix('$')) {
            (Self::Never, _) => false,
            (_, None) => value.starts_with('`'),
            (Self::Possible, Some(rest)) => rest.starts_with(['(', '{']) || is_usual_name(rest),
            (Self::Certain, Some(_)) => true,
        }
    }
}

/// A word of a script, as a shell reads it.
pub(super) struct Word {
    /// The word without its quotes.
    pub value: String,
    /// Whether quotes or a backslash keep the shell from expanding a `$` or a backtick.
    pub prevents_expansion: bool,
    /// Whether it has spaces, and is not simply enclosed in one pair of quotes. Examples are
    /// `--header='A: b'`, and a script that has quotes and is quoted for `sh -c`.
    pub has_nested_quotes: bool,
}

impl Word {
    pub(super) fn read(written: &str) -> Self {
        let expands = |letter: char| matches!(letter, '$' | '`');
        let mut value = String::new();
        let mut prevents_expansion = false;
        let mut quote = None;
        let mut letters = written.chars().peekable();
        while let Some(letter) = letters.next() {
            match (quote, letter) {
                (None, '\'' | '"') => quote = Some(letter),
                (Some(open), _) if letter == open => quote = None,
                (None | Some('"'), '\\') => {
                    let escaped =
                        letters.next_if(|&c| quote.is_none() || expands(c) || "\"\\".contains(c));
                    prevents_expansion |= escaped.is_some_and(expands);
                    value.push(escaped.unwrap_or(letter));
                }
                // To Bash, `$'…'` is another kind of quote.
                (None, '$') if letters.peek() == Some(&'\'') => prevents_expansion = true,
                _ => {
                    prevents_expansion |= quote == Some('\'') && expands(letter);
                    value.push(letter);
                }
            }
        }
        let is_enclosed = written.get(1..written.len().saturating_sub(1)) == Some(&value);
        let has_spaces = value.contains(char::is_whitespace);
        Self {
            value,
            prevents_expansion,
            has_nested_quotes: has_spaces && quote.is_none() && !is_enclosed,
        }
    }
}

pub(super) fn is_separator(c: char) -> bool {
    c.is_whitespace() || ";|&()<>`".contains(c)
}

/// Returns the length of the first word of a script. A quote that is never closed is a letter.
pub(super) fn word_length(script: &str, rules: Rules) -> usize {
    let mut end = 0;
    while let Some(next) = script[end..].chars().next().filter(|&c| !is_separator(c)) {
        end += next.len_utf8();
        end += match next {
            '"' if matches!(rules, Rules::Current) => through_double_quote(&script[end..]),
            '\'' | '"' => script[end..].find(next).map_or(0, |at| at + 1),
            '\\' => script[end..].chars().next().map_or(0, char::len_utf8),
            _ => 0,
        };
    }
    end
}

/// Returns the length of a text up to and including its first `"` that is not escaped, or 0.
fn through_double_quote(text: &str) -> usize {
    let mut letters = text.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return at + 1,
            '\\' => _ = letters.next(),
            _ => {}
        }
    }
    0
}
