//! The diagnosis of a key: what is wrong, and what to do next.

use std::fmt;

use super::trouble::Trouble;
use crate::output::text::plain;

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NextStep {
    /// It is meant to be copied, and so must not be cut or wrapped.
    Command(String),
    Sentence(String),
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Command(text) | Self::Sentence(text)) = self;
        f.write_str(text)
    }
}

/// A command to run after a step that is a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FollowUp {
    /// A word or two that lead from the step to the command.
    pub label: &'static str,
    pub command: String,
}

/// The trouble of one key. Its texts are safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub kind: Trouble,
    /// A summary of the problem, without the key and the kind.
    pub headline: String,
    pub step: NextStep,
    /// The effect of the step, or the host and user to run it as.
    pub effect: Option<String>,
    pub follow_up: Option<FollowUp>,
    /// The command for a job that was moved, renamed or removed.
    pub retire: Option<String>,
}

impl Diagnosis {
    /// Returns a diagnosis whose next step is a sentence.
    pub(super) fn new(kind: Trouble, headline: &str, step: &str) -> Self {
        Self {
            kind,
            headline: plain(headline),
            step: NextStep::Sentence(plain(step)),
            effect: None,
            follow_up: None,
            retire: None,
        }
    }

    /// Returns a diagnosis whose next step is a command.
    pub(super) fn of_command(kind: Trouble, headline: &str, command: &str) -> Self {
        Self {
            step: NextStep::Command(plain(command)),
            ..Self::new(kind, headline, "")
        }
    }

    pub(super) fn with_effect(self, effect: &str) -> Self {
        let effect = Some(plain(effect));
        Self { effect, ..self }
    }

    pub(super) fn followed_by(self, label: &'static str, command: String) -> Self {
        let follow_up = Some(FollowUp { label, command });
        Self { follow_up, ..self }
    }

    /// Returns the step and its effect, for a message of one line. A shell refuses the
    /// parentheses if they are copied with a command.
    pub(crate) fn advice(&self) -> String {
        let mut remarks = Vec::from_iter(self.effect.clone());
        if let Some(command) = &self.retire {
            remarks.push(format!("if it was moved, renamed or removed: {command}"));
        }
        let remarks = remarks.join("; ");
        if remarks.is_empty() {
            self.step.to_string()
        } else {
            format!("{} ({remarks})", self.step)
        }
    }

    /// Returns the commands that follow the step, each with a short label.
    pub(crate) fn further_commands(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let follow_up = self.follow_up.iter();
        let follow_up = follow_up.map(|next| (next.label, next.command.as_str()));
        let retire = self.retire.as_deref().map(|command| ("if gone", command));
        follow_up.chain(retire)
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.headline)
    }
}
