//! The mapping from outcomes and errors to exit statuses, and from errors to messages.

use anyhow::Error;

use crate::commands::local::host::UnfitHost;
use crate::config::ConfigError;
use crate::exit::{Exit, Status};
use crate::health::Level;
use crate::job::outcome::{Outcome, Unstarted};
use crate::problem::Problem;
use crate::store::StoreError;
use crate::system::processes::Ended;

/// Returns the line of an error and its causes, as `{error:#}` does, but keeps their advice.
pub(in crate::commands) fn problem_of(error: &Error) -> Problem {
    error
        .chain()
        .map(problem_without_causes)
        .reduce(|line, cause| line.then(": ").then(cause))
        .unwrap_or_default()
}

fn problem_without_causes(error: &(dyn std::error::Error + 'static)) -> Problem {
    if let Some(error) = error.downcast_ref::<StoreError>() {
        error.problem().clone()
    } else if let Some(error) = error.downcast_ref::<ConfigError>() {
        error.problem().clone()
    } else if let Some(UnfitHost { problem, remedy }) = error.downcast_ref() {
        Problem::from(problem).advise(remedy)
    } else {
        Problem::from_error(error)
    }
}

impl Exit {
    /// Returns the exit status for a run with this outcome.
    #[must_use]
    pub fn after(outcome: &Outcome) -> Self {
        match outcome {
            Outcome::Ended(Ended::Exited(status)) => Self::Code(*status),
            Outcome::Ended(Ended::Signaled(number)) => Self::Signal(*number),
            Outcome::Lost(..) => Status::Lost.into(),
            Outcome::Timeout(_) => Status::Timeout.into(),
            Outcome::NotStarted(fault) => match fault.kind {
                Unstarted::NotFound => Status::NotFound.into(),
                Unstarted::NotExecutable => Status::NotExecutable.into(),
                Unstarted::NoProcess => Status::Internal.into(),
                Unstarted::TooLate | Unstarted::OutsidePeriod => Status::Unavailable.into(),
            },
            Outcome::Unseen => Status::Internal.into(),
            Outcome::Interrupted(sig) => Self::Signal(sig.number()),
            Outcome::Unproven(_) => Status::Unavailable.into(),
        }
    }

    /// Returns the status of a monitoring plug-in (Monitoring Plugins Development
    /// Guidelines, "Plugin Return Codes").
    #[must_use]
    pub fn after_alarm(level: Level) -> Self {
        Self::Own(match level {
            Level::Ok => Status::Success,
            Level::Warning => Status::Warning,
            Level::Critical => Status::Critical,
            Level::Unknown => Status::Unknown,
        })
    }

    /// Returns the exit status for an error.
    #[must_use]
    pub fn of(error: &Error) -> Self {
        if let Some(error) = error.downcast_ref::<StoreError>() {
            return Self::of_store(error);
        }
        if error.is::<UnfitHost>() {
            return Status::Config.into();
        }
        match error.downcast_ref::<ConfigError>() {
            Some(ConfigError::Usage(_)) => Status::Usage.into(),
            Some(ConfigError::Config(_)) => Status::Config.into(),
            None => Status::Internal.into(),
        }
    }

    /// Returns the exit status for an error of the store.
    #[must_use]
    pub fn of_store(error: &StoreError) -> Self {
        match error {
            StoreError::Transient(_) | StoreError::Unreachable(_) | StoreError::Unavailable(_) => {
                Status::Unavailable.into()
            }
            StoreError::ReadOnly(_) | StoreError::Denied(_) | StoreError::Schema(_) => {
                Status::Config.into()
            }
        }
    }
}
