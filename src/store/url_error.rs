//! Why a URL or another setting of a store cannot be used.

use thiserror::Error;

/// An invalid URL, or one that names no store. The text never quotes what could be
/// part of a password.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("{text}")]
pub struct UrlError {
    text: String,
    is_located: bool,
}

impl UrlError {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            is_located: false,
        }
    }

    /// For a text that names the source of the wrong value.
    pub(super) fn with_known_source(text: String) -> Self {
        Self {
            text,
            is_located: true,
        }
    }

    /// Returns whether the text names the source of the wrong value. If not, the source is the URL.
    pub(crate) fn is_located(&self) -> bool {
        self.is_located
    }
}
