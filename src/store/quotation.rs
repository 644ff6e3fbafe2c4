//! A server's text in a message.

/// Longest quotation, in characters.
const MAX_QUOTED_CHARS: usize = 300;

/// Returns a server's text as part of one line.
pub(super) fn quote(text: &str) -> String {
    let words: Vec<_> = text
        .split(|c: char| c.is_whitespace() || c.is_control())
        .filter(|word| !word.is_empty())
        .collect();

    let mut line = words.join(" ");
    if let Some((end, _)) = line.char_indices().nth(MAX_QUOTED_CHARS) {
        line.replace_range(end.., "...");
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quotation_is_one_short_line() {
        assert_eq!(quote(" UPDATE t\r\n\tSET\x1b a\n"), "UPDATE t SET a");
        assert_eq!(
            quote(&"ä".repeat(999)),
            "ä".repeat(MAX_QUOTED_CHARS) + "..."
        );
    }
}
