//! Advice about keys and patterns that look like others, but name different locks.

/// Checks a pattern for keys.
pub(super) fn check_key_pattern(text: &str) -> Option<String> {
    check_invisible_characters(text).or_else(|| check_lookalike_characters(text))
}

/// Checks for characters that do not show.
pub(super) fn check_invisible_characters(text: &str) -> Option<String> {
    // Emoji and some scripts need joiners, so they are suspect only among ASCII.
    let is_plain = text.chars().all(|c| c.is_ascii() || is_joiner(c));
    let character = text.chars().find(|&c| match u32::from(c) {
        0..0x20 | 0xa0 | 0xad | 0x2000..=0x200b | 0x200e | 0x200f => true,
        0x2028..=0x202f | 0x205f..=0x206f | 0xfeff => true,
        _ => is_plain && is_joiner(c),
    })?;

    let oddity = format!("the invisible character U+{:04X}", u32::from(character));
    Some(different_key_warning(text, &oddity))
}

fn is_joiner(character: char) -> bool {
    matches!(character, '\u{200c}' | '\u{200d}' | '\u{fe0f}')
}

/// Checks for visible characters that are easy to mistake for others.
pub(super) fn check_lookalike_characters(text: &str) -> Option<String> {
    for code in text.chars().map(u32::from) {
        let kind = match code {
            0x300..=0x36f | 0x3099 | 0x309a => "combining accent",
            0x2010..=0x2013 | 0x2212 if !text.contains(' ') => "typographic dash",
            _ => continue,
        };
        return Some(different_key_warning(
            text,
            &format!("the {kind} U+{code:04X}"),
        ));
    }

    if is_quoted(text) {
        return Some(different_key_warning(text, "literal quotes"));
    }
    None
}

fn different_key_warning(key: &str, oddity: &str) -> String {
    format!(
        "'{key}' includes {oddity}, so dblock does not treat it as the key it appears to be; \
         retype the key on all hosts at the same time"
    )
}

fn is_quoted(text: &str) -> bool {
    const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];
    text.strip_prefix(QUOTES)
        .is_some_and(|rest| rest.ends_with(QUOTES))
}
