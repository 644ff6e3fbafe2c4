//! Quoting for a shell.

/// Quotes a word for a shell, if necessary.
#[must_use]
pub fn quote(word: &str) -> String {
    let plain = |c: char| c.is_alphanumeric() || "_-./:=@%+,".contains(c);
    // zsh replaces `=name` by the path of that program.
    let is_expanded = word.starts_with('=') && word.len() > 1;
    if !word.is_empty() && word.chars().all(plain) && !is_expanded {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
