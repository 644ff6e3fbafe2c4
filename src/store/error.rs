//! Why a call to a store failed, and whether it may have been executed.

use thiserror::Error;

pub(crate) type Result<T, E = StoreError> = std::result::Result<T, E>;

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
