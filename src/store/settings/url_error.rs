//! Why a URL or another setting of a store cannot be used.

use thiserror::Error;

use crate::problem::Problem;

/// An invalid URL, or one that names no store. The text never quotes what could be
/// part of a password.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{problem}")]
pub struct UrlError {
    problem: Problem,
    is_located: bool,
}

impl From<UrlError> for Problem {
    fn from(error: UrlError) -> Self {
        error.problem
    }
}

impl UrlError {
    pub(in crate::store) fn new(problem: impl Into<Problem>) -> Self {
        Self {
            problem: problem.into(),
            is_located: false,
        }
    }

    /// For a text that names the source of the wrong value.
    pub(in crate::store) fn with_known_source(problem: Problem) -> Self {
        Self {
            problem,
            is_located: true,
        }
    }

    /// Returns whether the text names the source of the wrong value. If not, the source is the URL.
    pub(crate) fn is_located(&self) -> bool {
        self.is_located
    }
}
