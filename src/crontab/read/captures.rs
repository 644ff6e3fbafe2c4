//! The command in `NAME=$(COMMAND 2>&1)`. That keeps all output of a job for a report, whereas other
//! substitutions only compute a value.

use super::shell::{self, ShellToken};
use super::steps::{ShellStep, steps};

/// Returns the text of COMMAND, if a word has that form.
pub(in crate::crontab) fn captured(word: &ShellToken) -> Option<&str> {
    let (_, rest) = word.text.split_once("=$(")?;
    rest.strip_suffix("2>&1)").filter(|_| word.is_assignment())
}

/// Returns the steps of a command, with those of COMMAND in place of each such assignment. The
/// conversion has to do without them, because its choices must stay those of earlier versions.
pub(in crate::crontab) fn steps_with_captured(command: &[ShellToken]) -> Vec<ShellStep> {
    let mut tokens = Vec::new();
    for (at, word) in command.iter().enumerate() {
        // Before a program, the assignment only sets a variable for that.
        let is_prefix = command.get(at + 1).is_some_and(ShellToken::is_word);
        match captured(word).and_then(shell::tokens) {
            Some(inner) if !is_prefix => {
                // Their own spans count from the bracket, and would point at other commands.
                tokens.extend(inner.into_iter().map(|token| ShellToken {
                    span: word.span.clone(),
                    ..token
                }));
            }
            _ => tokens.push(word.clone()),
        }
    }
    steps(&tokens)
}
