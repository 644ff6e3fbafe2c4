//! The two forms of a message: one line for logs and mail, and several for a person at a terminal. Pure.

use std::fmt;

use super::screen::{fill_lines, width};
use super::text::sanitize;
use crate::problem::Problem;

/// The prefixes that identify an unquoted command after a colon at the end of advice, as in
/// `do this: dblock init`.
const COMMANDS: [&str; 4] = ["cd ", "GRANT ", "ALTER ", "CREATE "];

/// The commands of dblock that advice names. A sentence may begin with "dblock" too.
const SUBCOMMANDS: [&str; 15] = [
    "acquire",
    "alert",
    "block",
    "config",
    "crontab",
    "doctor",
    "force-release",
    "history",
    "init",
    "rerun",
    "resolve",
    "retire",
    "run",
    "status",
    "unblock",
];

/// What went wrong, and what to do about it.
pub(crate) struct ErrorMessage {
    problem: Problem,
    /// Advice that only a terminal gets.
    hint: Option<String>,
}

impl ErrorMessage {
    pub(crate) fn new(problem: impl Into<Problem>) -> Self {
        Self {
            problem: problem.into(),
            hint: None,
        }
    }

    /// Gives a message that has no advice of its own a hint for the terminal.
    pub(crate) fn or_hint(self, hint: String) -> Self {
        let hint = self.problem.hint().is_empty().then_some(hint);
        Self { hint, ..self }
    }

    /// Returns the lines for a terminal. Only a command or a single word can be wider than `columns`.
    pub(super) fn lines(&self, columns: usize) -> String {
        let mut text = wrap_paragraph("dblock:", &sanitize(&self.problem.what()), columns);

        let advice = sanitize(&self.hint.clone().unwrap_or_else(|| self.problem.hint()));
        let advice = advice.trim_start_matches([';', ':', '.', ' ']);
        if !advice.is_empty() {
            text += &wrap_keeping_command_whole("hint:", advice, columns);
        }
        text
    }
}

impl fmt::Display for ErrorMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem.fmt(f)
    }
}

/// Returns the lines of a message that is no error, for a terminal.
pub(super) fn wrap_notice(message: &str, columns: usize) -> String {
    let line = format!("dblock: {message}");
    if width(&line) <= columns {
        return line + "\n";
    }
    wrap_keeping_command_whole("dblock:", message, columns)
}

/// Wraps a text. A command at its end stays whole, on a line of its own.
fn wrap_keeping_command_whole(label: &str, text: &str, columns: usize) -> String {
    match split_off_command(text) {
        (sentence, "") => wrap_paragraph(label, sentence, columns),
        (sentence, command) => format!("{} {command}\n", wrap_paragraph(label, sentence, columns)),
    }
}

/// Returns whether a text begins like a command, or like an entry of a crontab.
fn looks_like_command(text: &str) -> bool {
    let is_time_field =
        |word: &str| word.starts_with(|c: char| c.is_ascii_digit() || "*~".contains(c));
    let time_fields = text
        .split_whitespace()
        .take_while(|word| is_time_field(word));
    let after_dblock = text
        .strip_prefix("dblock ")
        .and_then(|rest| rest.split(' ').next());

    // The month and the day of the week may be names.
    time_fields.count() >= 3
        || text.starts_with('@')
        || after_dblock.is_some_and(|word| SUBCOMMANDS.contains(&word))
        || COMMANDS.iter().any(|prefix| text.starts_with(prefix))
}

/// Returns whether a sentence ends in a command, which punctuation must not follow.
pub(crate) fn ends_in_command(sentence: &str) -> bool {
    !split_off_command(sentence).1.is_empty()
}

/// Splits `do this: dblock init` after its colon. The second part is empty if there is no command.
fn split_off_command(advice: &str) -> (&str, &str) {
    let first_colon = unbreakable_words(advice)
        .into_iter()
        .filter(|(_, word)| word.ends_with(':'))
        .map(|(start, word)| start + word.len() - 1)
        .find(|colon| looks_like_command(advice[colon + 1..].trim_start()));
    match first_colon {
        Some(colon) => advice.split_at(colon + 1),
        None => (advice, ""),
    }
}

fn wrap_paragraph(label: &str, text: &str, columns: usize) -> String {
    let mut pieces: Vec<_> = unbreakable_words(text)
        .iter()
        .map(|(_, word)| format!(" {word}"))
        .collect();
    if let Some(first) = pieces.first_mut() {
        first.insert_str(0, label);
    }
    fill_lines(pieces.iter().map(String::as_str), columns, " ", width).join("\n") + "\n"
}

/// Returns the words with their offsets. What a person would copy counts as one word: a text in quotes,
/// or a setting such as `url = "…"`.
fn unbreakable_words(text: &str) -> Vec<(usize, &str)> {
    const QUOTES: [char; 2] = ['\'', '"'];

    let mut words = Vec::new();
    let mut start = 0;
    let mut end = 0;
    // A count, because a command in quotes may have a key in quotes.
    let mut open_quotes: usize = 0;
    for part in text.split(' ') {
        end += part.len();

        let bare = part
            .trim_start_matches('(')
            .trim_end_matches([',', ';', ':', '.', ')']);
        let opened = bare.len() - bare.trim_start_matches(QUOTES).len();
        let closed = bare.len() - bare.trim_end_matches(QUOTES).len();
        open_quotes = (open_quotes + opened).saturating_sub(closed);

        let goes_on = open_quotes > 0 || part == "=" || text[end..].starts_with(" = ");
        if !goes_on || end == text.len() {
            words.push((start, &text[start..end]));
            start = end + 1;
        }
        end += 1;
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_gets_a_line_of_its_own_only_in_a_terminal() {
        let line = "\"a; b\" isn't free; wait for it, or see 'dblock status 'a; b''";
        let problem = Problem::from("\"a; b\" isn't free")
            .advise("wait for it, or see 'dblock status 'a; b''");
        let message = ErrorMessage::new(problem).or_hint("unused".to_owned());
        assert_eq!(message.to_string(), line);
        assert_eq!(
            message.lines(36),
            "dblock: \"a; b\" isn't free\nhint: wait for it, or see\n  'dblock status 'a; b''\n"
        );
    }

    #[test]
    fn a_semicolon_of_the_user_begins_no_hint() {
        let problem = Problem::from("cannot read /a; rm b: it is missing").advise("create it");
        let message = ErrorMessage::new(problem);
        assert_eq!(
            message.lines(80),
            "dblock: cannot read /a; rm b: it is missing\nhint: create it\n"
        );
    }

    #[test]
    fn a_notice_wraps_between_words_and_has_no_hint() {
        let notice = "it is resolved; it is due again tomorrow";
        assert_eq!(
            wrap_notice(notice, 30),
            "dblock: it is resolved; it is\n  due again tomorrow\n"
        );
    }

    #[test]
    fn a_sentence_about_dblock_is_not_taken_for_a_command() {
        assert_eq!(
            wrap_notice("line 3: dblock would not start this job", 30),
            "dblock: line 3: dblock would\n  not start this job\n"
        );
    }

    #[test]
    fn nothing_that_has_to_be_copied_is_broken() {
        for command in [
            "cd /srv && dblock run -- a; b",
            "'dblock init'",
            "0 2 * * mon  job  --all",
            "@daily job --all",
            "url = \"x\"",
        ] {
            let problem = Problem::from("it has failed").advise(format!("do this: {command}"));
            let line = problem.to_string();
            for columns in 0..60 {
                let lines = ErrorMessage::new(problem.clone()).lines(columns);
                assert!(lines.contains(command), "{lines}");
                assert!(wrap_notice(&line, columns).contains(command));
            }
        }
    }
}
