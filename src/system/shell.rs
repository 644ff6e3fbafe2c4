//! Shells: lists of words, telling dash from the others, quoting, and finding the end of what is quoted.

use std::iter::Peekable;
use std::path::Path;
use std::str::CharIndices;

/// How deeply quotes and substitutions may be nested.
const DEPTH_MAX: usize = 50;

type IndexedChars<'a> = Peekable<CharIndices<'a>>;

/// Returns whether a list of words, with spaces between them, has this one.
pub(crate) fn is_among(list: &str, word: &str) -> bool {
    // Most words are in no list, and a search is much faster than splitting it.
    list.contains(word) && list.split_ascii_whitespace().any(|known| known == word)
}

/// Returns whether a file is dash, or a link to it, as Debian's `/bin/sh` is.
pub(crate) fn is_dash(file: &Path) -> bool {
    file.canonicalize().is_ok_and(|real| real.ends_with("dash"))
}

/// Quotes a word for a shell, if necessary.
#[must_use]
pub(crate) fn quote(word: &str) -> String {
    let is_plain = word
        .chars()
        .all(|c| c.is_alphanumeric() || "_-./:=@%+,".contains(c));
    // zsh replaces `=name` by the path of that program.
    let is_expanded = word.starts_with('=') && word.len() > 1;

    if !word.is_empty() && is_plain && !is_expanded {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Quotes a word so that fish reads it as the POSIX shells do. [`quote`] itself cannot change,
/// because its output is stored and goes into checksums.
pub(crate) fn quote_for_any_shell(word: &str) -> String {
    // fish replaces this word by its pid.
    if word == "%self" {
        return format!("'{word}'");
    }

    let quoted = quote(word);
    if quoted == word {
        return quoted;
    }

    let mut inside = String::new();
    let mut letters = word.chars().peekable();
    while let Some(c) = letters.next() {
        match (c, letters.peek()) {
            ('\'', _) => inside += r"'\''",
            // Within single quotes, fish treats `\\` and `\'` as escapes.
            ('\\', None | Some('\\' | '\'')) => inside += r"'\\'",
            _ => inside.push(c),
        }
    }
    format!("'{inside}'")
}

/// Splits a line of words that [`quote`] has quoted. For any other line the result is meaningless.
pub(crate) fn split_quoted_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut is_quoted = false;
    let mut letters = line.chars();
    while let Some(c) = letters.next() {
        match c {
            '\'' => is_quoted = !is_quoted,
            '\\' if !is_quoted => word.extend(letters.next()),
            ' ' if !is_quoted => words.push(std::mem::take(&mut word)),
            _ => word.push(c),
        }
    }
    words.push(word);
    words
}

/// Skips what follows a `$` or a backtick, if that begins a substitution.
pub(crate) fn skip_substitution(
    first: char,
    letters: &mut IndexedChars<'_>,
    depth: usize,
) -> Option<()> {
    if first == '`' {
        return skip_until('`', letters, depth);
    }
    let bracket = letters.next_if(|(_, next)| matches!(next, '(' | '{'));
    match bracket {
        Some((_, '(')) => skip_until(')', letters, depth),
        Some(_) => skip_until('}', letters, depth),
        None => Some(()),
    }
}

/// Skips past `end`, and past all that is nested before it. Returns `None` if `end` does not come.
fn skip_until(end: char, letters: &mut IndexedChars<'_>, depth: usize) -> Option<()> {
    let depth = depth + 1;
    if depth > DEPTH_MAX {
        return None;
    }

    loop {
        // The order of the arms matters: within single quotes nothing is special, within backticks
        // only a backslash, and within double quotes also a substitution.
        match (end, letters.next()?.1) {
            (_, c) if c == end => return Some(()),
            ('\'', _) => {}
            (_, '\\') => drop(letters.next()),
            ('`', _) => {}
            (_, first @ ('$' | '`')) => skip_substitution(first, letters, depth)?,
            ('"', _) => {}
            (_, quote @ ('\'' | '"')) => skip_until(quote, letters, depth)?,
            (')', '(') => skip_until(')', letters, depth)?,
            _ => {}
        }
    }
}
