//! The text of an error, with its advice as data. Pure.
//!
//! A log gets one line, and a terminal shows the advice as a hint below the problem. Code that has
//! to recognise an error, or to replace its advice, asks for an [`Advice`] or a [`Cause`], and never
//! searches the words.

#![cfg_attr(
    not(feature = "default"),
    allow(
        clippy::allow_attributes,
        dead_code,
        reason = "some stores alone do not give every kind of advice"
    )
)]

use std::error::Error;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Formats a [`Problem`]: `problem!("{} is full", "free some space", disk)`. The advice is optional,
/// and the arguments are for the first text. An argument that is a `Problem` becomes plain text, so
/// use [`Problem::prefixed`] for that.
macro_rules! problem {
    ($what:literal, $advice:literal $(, $argument:expr)* $(,)?) => {
        $crate::problem::Problem::from(format!($what $(, $argument)*)).advise(format!($advice))
    };
    ($($what:tt)*) => {
        $crate::problem::Problem::from(format!($($what)*))
    };
}
pub(crate) use problem;

/// What has gone wrong, and what to do about it. `Display` gives both in one line.
#[derive(Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Problem {
    parts: Vec<(Role, String)>,
    cause: Option<Cause>,
}

#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Role {
    Text,
    /// The punctuation before advice. A terminal begins its hint at the first one.
    BeforeHint,
    /// The colon before advice that stays in the sentence, even in a terminal.
    Colon,
    Advice(Advice),
}

/// Advice that some caller recognises or replaces. All other advice is plain text.
#[derive(Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Advice {
    /// Neither a crontab nor a program that uses the library can follow it.
    SetPassword,
    /// A crontab cannot follow it.
    SwitchUser,
    /// Only the command, to end a sentence. A program that uses the library has no settings.
    ShowSettings,
    RaiseConnectTimeout,
    /// A guess after a timeout, which is dropped if dblock keeps trying anyway.
    WaitForSlowServer,
    /// For a locked account. A move to another database ends by locking the old account, and if a
    /// host with the old URL unlocks it, each job runs once in each store.
    CheckUrlIsCurrent,
    RunInit,
    /// The longest lease that the server allows.
    ShortenTtl(Duration),
    /// The statements that repair the tables.
    RunStatements(Vec<String>),
}

/// A cause that some caller treats differently from other errors of the same kind.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Cause {
    /// There was no password to try, because `password-command` has failed.
    PasswordCommand,
    MissingTables,
}

/// Introduces the statements of [`Advice::RunStatements`].
pub(crate) const RUN_STATEMENTS: &str = "ask an administrator to run this in dblock's database:";

impl Advice {
    /// Returns the advice in other words than its usual ones.
    pub(crate) fn worded(self, text: &str) -> Problem {
        Problem::default().with_part(Role::Advice(self), text)
    }
}

impl From<Advice> for Problem {
    fn from(advice: Advice) -> Self {
        let text = match &advice {
            Advice::SetPassword => "set DBLOCK_PASSWORD",
            Advice::SwitchUser => "run dblock as that user",
            Advice::ShowSettings => "'dblock config show'",
            Advice::RaiseConnectTimeout => "raise --connect-timeout",
            Advice::WaitForSlowServer => "if it is slow to wake up, raise --connect-timeout",
            Advice::CheckUrlIsCurrent => "first check that the URL is still current",
            Advice::RunInit => "run 'dblock init'",
            Advice::ShortenTtl(longest) => &format!(
                "use a --ttl of at most {}",
                humantime::format_duration(*longest)
            ),
            Advice::RunStatements(all) => &format!("{RUN_STATEMENTS} {};", all.join("; ")),
        };
        advice.worded(text)
    }
}

impl Problem {
    /// Splits a line before its `advice`, after the line has been masked as a whole. The advice may
    /// be gone: a password without its closing quote is masked up to the end of the line.
    pub(crate) fn ending_in(line: &str, advice: &str) -> Self {
        match line.strip_suffix(advice) {
            Some(what) => Self::from(what).with_hint("", advice),
            None => line.into(),
        }
    }

    /// Returns the text of any error, with its advice if it is a `Problem`.
    pub(crate) fn from_error(error: &(dyn Error + 'static)) -> Self {
        let inner = error.downcast_ref().and_then(std::io::Error::get_ref);
        match inner.map_or(error, |inner| inner).downcast_ref::<Self>() {
            Some(problem) => problem.clone(),
            None => error.to_string().into(),
        }
    }

    fn with_part(mut self, role: Role, text: &str) -> Self {
        self.parts.push((role, text.to_owned()));
        self
    }

    /// Continues the line, without any punctuation.
    pub(crate) fn then(mut self, rest: impl Into<Self>) -> Self {
        let rest = rest.into();
        self.parts.extend(rest.parts);
        self.cause = self.cause.or(rest.cause);
        self
    }

    pub(crate) fn prefixed(self, start: impl Into<Self>) -> Self {
        start.into().then(self)
    }

    /// Adds advice after a semicolon.
    pub(crate) fn advise(self, advice: impl Into<Self>) -> Self {
        self.with_hint("; ", advice)
    }

    /// Adds advice after other punctuation.
    pub(crate) fn with_hint(self, punctuation: &str, advice: impl Into<Self>) -> Self {
        self.with_part(Role::BeforeHint, punctuation).then(advice)
    }

    /// Adds advice after a colon, as a part of the sentence.
    pub(crate) fn advise_inline(self, advice: impl Into<Self>) -> Self {
        self.with_part(Role::Colon, ": ").then(advice)
    }

    pub(crate) fn caused_by(mut self, cause: Cause) -> Self {
        self.cause = Some(cause);
        self
    }

    pub(crate) fn is_caused_by(&self, cause: Cause) -> bool {
        self.cause == Some(cause)
    }

    /// Returns the line up to the hint.
    pub(crate) fn what(&self) -> String {
        text_of(&self.parts[..self.hint_position()])
    }

    /// Returns the rest of the line, beginning with its punctuation.
    pub(crate) fn hint(&self) -> String {
        text_of(&self.parts[self.hint_position()..])
    }

    fn hint_position(&self) -> usize {
        self.position(&Role::BeforeHint).unwrap_or(self.parts.len())
    }

    fn position(&self, wanted: &Role) -> Option<usize> {
        self.parts.iter().position(|(role, _)| role == wanted)
    }

    pub(crate) fn advises(&self, advice: Advice) -> bool {
        self.position(&Role::Advice(advice)).is_some()
    }

    /// Returns the statements of [`Advice::RunStatements`].
    pub(crate) fn statements(&self) -> Option<&[String]> {
        self.parts.iter().find_map(|(role, _)| match role {
            Role::Advice(Advice::RunStatements(all)) => Some(&all[..]),
            _ => None,
        })
    }

    /// Returns the limit of [`Advice::ShortenTtl`].
    pub(crate) fn ttl_limit(&self) -> Option<Duration> {
        self.parts.iter().find_map(|(role, _)| match role {
            Role::Advice(Advice::ShortenTtl(longest)) => Some(*longest),
            _ => None,
        })
    }

    /// Returns all that precedes this advice, for a caller that has better advice.
    pub(crate) fn before(&self, advice: Advice) -> Option<Self> {
        let mut start = self.clone();
        start.parts.truncate(self.position(&Role::Advice(advice))?);
        Some(start)
    }

    /// Like [`Self::before`] without the punctuation, if the advice begins a clause.
    pub(crate) fn before_clause(&self, advice: Advice) -> Option<Self> {
        let mut start = self.before(advice)?;
        start.pop_punctuation()?;
        Some(start)
    }

    fn pop_punctuation(&mut self) -> Option<(Role, String)> {
        self.parts
            .pop_if(|(role, _)| matches!(role, Role::BeforeHint | Role::Colon))
    }

    /// Drops this advice and its punctuation, and keeps what follows.
    pub(crate) fn without(mut self, advice: Advice) -> Self {
        let unwanted = Role::Advice(advice);
        for part in std::mem::take(&mut self.parts) {
            if part.0 == unwanted {
                self.pop_punctuation();
            } else {
                self.parts.push(part);
            }
        }
        self
    }

    /// Replaces a name wherever it occurs.
    pub(crate) fn renamed(mut self, old: &str, new: &str) -> Self {
        for (_, text) in &mut self.parts {
            *text = text.replace(old, new);
        }
        self
    }

    /// Replaces advice about the command's settings, which `Client::open` does not read.
    pub(crate) fn for_library(mut self) -> Self {
        if let Some(start) = self.before(Advice::SetPassword) {
            return start.then("pass the password to Client::open_with_password");
        }
        if let Some(at) = self.position(&Role::Advice(Advice::ShowSettings)) {
            self.parts[at] = (Role::Text, "the URL and the password".to_owned());
        }
        self
    }
}

fn text_of(parts: &[(Role, String)]) -> String {
    parts.iter().map(|(_, text)| text.as_str()).collect()
}

impl<T: AsRef<str>> From<T> for Problem {
    fn from(text: T) -> Self {
        Self::default().with_part(Role::Text, text.as_ref())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        text_of(&self.parts).fmt(f)
    }
}

impl fmt::Debug for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.to_string())
    }
}

impl Error for Problem {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_begins_at_the_first_advice_whatever_the_text_contains() {
        let problem = problem!("{} is missing", "create it", "a/b; c")
            .prefixed("cannot start; ")
            .advise("or try again");

        assert_eq!(problem.what(), "cannot start; a/b; c is missing");
        assert_eq!(problem.hint(), "; create it; or try again");
        assert_eq!(problem.to_string(), problem.what() + &problem.hint());
    }

    #[test]
    fn quoted_words_are_not_taken_for_advice() {
        let real = Problem::from("refused").advise(Advice::SetPassword);
        let quoted = Problem::from(real.to_string());

        assert!(real.advises(Advice::SetPassword));
        assert!(!quoted.advises(Advice::SetPassword));
        assert_eq!(quoted.clone().for_library(), quoted);
        assert_eq!(
            real.for_library().hint(),
            "; pass the password to Client::open_with_password"
        );
    }

    #[test]
    fn dropped_advice_takes_its_punctuation_along() {
        let problem = Problem::from("timed out")
            .advise(Advice::WaitForSlowServer)
            .advise("check the port");

        let shorter = problem.without(Advice::WaitForSlowServer);
        assert_eq!(shorter.to_string(), "timed out; check the port");
    }

    #[test]
    fn a_cause_survives_a_longer_message() {
        let failed = Problem::from("no password").caused_by(Cause::PasswordCommand);
        let longer = failed.prefixed("2 of 3 servers have failed: ");
        assert!(longer.is_caused_by(Cause::PasswordCommand));
    }
}
