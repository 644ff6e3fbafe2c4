//! Why a call to a store failed, and whether it may have been executed.

use thiserror::Error;

pub(crate) type Result<T, E = StoreError> = std::result::Result<T, E>;

/// How the text of a failed `password-command` begins. [`StoreError`] is public and exhaustive, so
/// that error cannot have a variant of its own.
const PASSWORD_COMMAND: &str = "password-command (";

/// A failed call to a store. The texts never contain a secret.
#[derive(Clone, Debug, Error, Hash)]
pub enum StoreError {
    /// Not executed, but a retry makes sense soon: a deadlock, a lock wait timeout,
    /// too many clients.
    #[error("{0}")]
    Transient(String),
    /// No connection could be made. The call was not executed.
    #[error("{0}")]
    Unreachable(String),
    /// The connection was lost, or the answer is invalid: **nobody knows whether the
    /// call was executed**.
    #[error("{0}")]
    Unavailable(String),
    /// The server is read-only. The call was not executed.
    #[error("{0}")]
    ReadOnly(String),
    /// The login or a privilege was refused, or the connection cannot be made as
    /// required. The call was not executed.
    #[error("{0}")]
    Denied(String),
    /// The tables are missing, or do not fit this version. The call was not executed.
    #[error("{0}")]
    Schema(String),
}

impl StoreError {
    /// Returns the error for a feature that the store lacks.
    pub(super) fn not_offered(what: &str) -> Self {
        Self::Denied(format!("the store does not support {what}"))
    }

    /// Returns the text for a `password-command` that was set in `origin` and has gone wrong.
    pub(crate) fn about_password_command(origin: &str, what: &str) -> String {
        format!("{PASSWORD_COMMAND}{origin}) {what}")
    }

    /// Returns whether there was no password to try, because `password-command` has failed.
    pub(crate) fn is_failed_password_command(&self) -> bool {
        matches!(self, Self::Denied(text) if text.contains(PASSWORD_COMMAND))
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
