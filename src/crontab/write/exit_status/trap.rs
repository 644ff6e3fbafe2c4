//! The commands that a script leaves for the end of its shell, as in `trap 'curl URL/$?' EXIT`.

use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellStep, is_among};
use crate::crontab::read::syntax::{self, AndOr};

/// A trap for EXIT.
pub(super) struct Trap {
    /// They are placed within the word that holds them, so each has an offset that no other token of the script has.
    tokens: Vec<ShellToken>,
}

impl Trap {
    /// Returns the trap that a step sets. It has no commands if the step removes the trap.
    pub(super) fn set_by(step: &ShellStep) -> Option<Self> {
        let mut operands = step.words[1..].iter().filter(|word| word.text != "--");
        let is_for_exit = |word: &ShellToken| is_among("0 EXIT exit", &word.text);
        if step.words[0].text != "trap" || !operands.clone().any(is_for_exit) {
            return None;
        }
        let handler = operands.next()?;
        let mut tokens = Vec::new();
        if handler.text != "-" && !is_for_exit(handler) {
            tokens = shell::tokens(&handler.text).unwrap_or_default();
        }
        let offset = handler.span.start;
        for token in &mut tokens {
            token.span = token.span.start + offset..token.span.end + offset;
        }
        Some(Self { tokens })
    }

    /// Returns its commands, for a shell that has `set -e` at its end or not.
    pub(super) fn commands(&self, has_errexit: bool) -> Vec<AndOr<'_>> {
        let mut commands = syntax::parse(&self.tokens).unwrap_or_default();
        mark_errexit(&mut commands, has_errexit);
        commands
    }
}
