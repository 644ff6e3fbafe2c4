//! The diagnosis of a key: what is wrong, and what to do next.

use std::fmt;

use super::kind::DiagnosisKind;
use crate::output::text::sanitize;

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NextStep {
    /// A command for the user to copy, so it must not be truncated or wrapped.
    Command(String),
    Sentence(String),
}

impl fmt::Display for NextStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Command(text) | Self::Sentence(text)) = self;
        f.write_str(text)
    }
}

/// What to do after the first step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FollowUp {
    /// A word or two that introduce the step.
    pub label: &'static str,
    /// The label as a clause, for one-line messages. If `None`, those messages omit the step.
    condition: Option<&'static str>,
    pub step: NextStep,
    pub effect: Option<String>,
}

impl FollowUp {
    pub(crate) fn new(label: &'static str, condition: &'static str, step: NextStep) -> Self {
        Self {
            label,
            condition: Some(condition),
            step,
            effect: None,
        }
    }

    /// Returns a follow-up command that is shown on the key's card, but not in one-line messages.
    pub(super) fn only_on_card(label: &'static str, command: String) -> Self {
        Self {
            label,
            condition: None,
            step: NextStep::Command(command),
            effect: None,
        }
    }

    pub(super) fn with_effect(self, effect: &str) -> Self {
        let effect = Some(sanitize(effect));
        Self { effect, ..self }
    }

    /// Returns the follow-up as a part of a one-line message, or `None` if such messages omit it.
    fn one_line_text(&self) -> Option<String> {
        let condition = self.condition?;
        let step = &self.step;
        Some(match &self.effect {
            Some(effect) => format!("{condition}: {step} ({effect})"),
            None => format!("{condition}: {step}"),
        })
    }
}

/// The trouble of one key. Its texts are safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub kind: DiagnosisKind,
    /// A summary of the problem, without the key and the kind.
    pub headline: String,
    pub step: NextStep,
    /// The effect of the step, or the host and user to run it as.
    pub effect: Option<String>,
    pub follow_ups: Vec<FollowUp>,
    /// Whether it is only a warning, because the job may well be all right.
    pub is_warning: bool,
}

impl Diagnosis {
    /// Returns a diagnosis whose next step is a sentence.
    pub(crate) fn new(kind: DiagnosisKind, headline: &str, step: &str) -> Self {
        Self {
            kind,
            headline: sanitize(headline),
            step: NextStep::Sentence(sanitize(step)),
            effect: None,
            follow_ups: Vec::new(),
            is_warning: false,
        }
    }

    /// Returns a diagnosis whose next step is a command.
    pub(crate) fn with_command_step(kind: DiagnosisKind, headline: &str, command: &str) -> Self {
        Self {
            step: NextStep::Command(sanitize(command)),
            ..Self::new(kind, headline, "")
        }
    }

    pub(super) fn with_effect(self, effect: &str) -> Self {
        let effect = Some(sanitize(effect));
        Self { effect, ..self }
    }

    pub(crate) fn warning_if(self, is_warning: bool) -> Self {
        Self { is_warning, ..self }
    }

    /// Adds a command that only a card has room for.
    pub(crate) fn with_card_command(self, label: &'static str, command: String) -> Self {
        self.with_follow_up(FollowUp::only_on_card(label, command))
    }

    pub(crate) fn with_follow_up(mut self, follow_up: FollowUp) -> Self {
        self.follow_ups.push(follow_up);
        self
    }

    /// Returns the step and its effect, for a one-line message. The effect is in parentheses, so a
    /// shell reports a syntax error if the user pastes it along with the command.
    pub(crate) fn advice(&self) -> String {
        let mut remarks: Vec<_> = self.effect.iter().cloned().collect();
        remarks.extend(self.follow_ups.iter().filter_map(FollowUp::one_line_text));

        let aside = remarks.join("; ");
        if aside.is_empty() {
            self.step.to_string()
        } else {
            format!("{} ({aside})", self.step)
        }
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.headline)
    }
}
