//! Why a call to a store failed, and whether it may have been executed.

use thiserror::Error;

use crate::problem::{Cause, Problem, problem};

pub(crate) type Result<T, E = StoreError> = std::result::Result<T, E>;

/// A failed call to a store. The texts never contain a secret.
#[derive(Clone, Debug, Error, Hash)]
pub enum StoreError {
    /// Not executed, but a retry makes sense soon: a deadlock, a lock wait timeout,
    /// too many clients.
    #[error("{0}")]
    Transient(Problem),
    /// No connection could be made. The call was not executed.
    #[error("{0}")]
    Unreachable(Problem),
    /// The connection was lost, or the answer is invalid: **nobody knows whether the
    /// call was executed**.
    #[error("{0}")]
    Unavailable(Problem),
    /// The server is read-only. The call was not executed.
    #[error("{0}")]
    ReadOnly(Problem),
    /// The login or a privilege was refused, or the connection cannot be made as
    /// required. The call was not executed.
    #[error("{0}")]
    Denied(Problem),
    /// The tables are missing, or do not fit this version. The call was not executed.
    #[error("{0}")]
    Schema(Problem),
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        error.problem().clone()
    }
}

impl StoreError {
    /// Returns the error for a feature that the store lacks.
    pub(in crate::store) fn not_offered(what: &str) -> Self {
        Self::Denied(problem!("the store does not support {what}"))
    }

    pub(crate) fn problem(&self) -> &Problem {
        let (Self::Transient(problem)
        | Self::Unreachable(problem)
        | Self::Unavailable(problem)
        | Self::ReadOnly(problem)
        | Self::Denied(problem)
        | Self::Schema(problem)) = self;
        problem
    }

    /// Returns whether there was no password to try, because `password-command` has failed.
    pub(crate) fn is_failed_password_command(&self) -> bool {
        matches!(self, Self::Denied(problem) if problem.is_caused_by(Cause::PasswordCommand))
    }

    /// Returns whether the call may have been executed after all.
    #[must_use]
    pub fn outcome_unknown(&self) -> bool {
        matches!(self, Self::Unavailable(_))
    }

    /// Returns whether a retry may succeed later without any change of settings.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        self.is_retryable()
    }

    /// Returns whether the store is unavailable for now. In a failover, all servers may be read-only.
    pub(crate) fn is_outage(&self) -> bool {
        self.is_retryable() || matches!(self, Self::ReadOnly(_))
    }

    /// Returns whether a retry may succeed later without any change of settings.
    pub(crate) fn is_retryable(&self) -> bool {
        matches!(
            self,
            Self::Transient(_) | Self::Unreachable(_) | Self::Unavailable(_)
        )
    }
}
