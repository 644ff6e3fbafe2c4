//! Cron's rule for `%`: the first one ends the command, and further ones end the lines of its input. A backslash
//! protects it.

/// Splits a text before its first unprotected `%`.
pub(in crate::crontab) fn split(text: &str) -> (&str, &str) {
    let mut is_escaped = false;
    for (at, c) in text.char_indices() {
        if c == '%' && !is_escaped {
            return text.split_at(at);
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    (text, "")
}

/// Returns the input that cron makes of the second part of [`split`].
pub(in crate::crontab) fn input(mut rest: &str) -> String {
    let mut input = String::new();
    while let Some(lines) = rest.strip_prefix('%').filter(|it| !it.is_empty()) {
        let (line, later_lines) = split(lines);
        input += &(unescape(line) + "\n");
        rest = later_lines;
    }
    input
}

pub(in crate::crontab) fn escape(text: &str) -> String {
    text.replace('%', "\\%")
}

pub(in crate::crontab) fn unescape(text: &str) -> String {
    text.replace("\\%", "%")
}
