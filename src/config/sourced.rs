//! Values and errors that name their source.

use std::fmt::Display;

use crate::problem::{Problem, problem};

/// Why the settings cannot be used. The texts contain no secret.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConfigError {
    /// The command line is invalid.
    #[error("{0}")]
    Usage(Problem),
    /// No store is configured, or a variable or file is invalid.
    #[error("{0}")]
    Config(Problem),
}

impl ConfigError {
    pub(crate) fn problem(&self) -> &Problem {
        let (Self::Usage(problem) | Self::Config(problem)) = self;
        problem
    }
}

/// Returns the error for an invalid value from `origin`.
pub(super) fn invalid_value(origin: &str, why: impl Into<Problem>) -> ConfigError {
    let problem = why.into().prefixed(format!("{origin}: "));
    match origin {
        "--url" => ConfigError::Usage(problem),
        _ => ConfigError::Config(problem),
    }
}

pub(super) fn not_utf8(name: impl Display) -> ConfigError {
    ConfigError::Config(problem!("{name} is not UTF-8"))
}

/// Returns the known name that is most like `name`, if one is like it at all.
pub(super) fn most_similar_name<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let (nearest, _) = known
        .iter()
        .filter(|known| crate::cli::resembles(name, known))
        .map(|known| (known, strsim::normalized_damerau_levenshtein(known, name)))
        .max_by(|(_, a), (_, b)| a.total_cmp(b))?;
    Some(nearest)
}

/// Returns the message for a name that is not among the `known` ones.
pub(super) fn unknown_name_message(name: &str, known: &[&str]) -> Problem {
    match most_similar_name(name, known) {
        Some(nearest) => problem!("unknown name '{name}'", "did you mean '{nearest}'?"),
        None => {
            let known = known.join(", ");
            problem!("unknown name '{name}'", "the supported names are {known}")
        }
    }
}

/// A value, and the option, variable or line that it comes from.
#[derive(Clone, Debug)]
pub(super) struct Sourced<T> {
    pub(super) value: T,
    pub(super) origin: String,
}

impl<T> Sourced<T> {
    pub(super) fn new(value: T, origin: impl Into<String>) -> Self {
        let origin = origin.into();
        Self { value, origin }
    }
}
