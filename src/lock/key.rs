//! The name of a lock.

use std::fmt;
use std::str::FromStr;

use serde::Serialize;
use thiserror::Error;

/// The maximum key length, in bytes of UTF-8. Fits every store's `lock_key` column.
pub const KEY_MAX_BYTES: usize = 255;

/// How the key of a test lease begins. A UUID follows. Every version uses this form.
const TRIAL_PREFIX: &str = "dblock-doctor-";

/// The name of a lock.
///
/// 1 to 255 bytes of UTF-8, without control characters or surrounding whitespace. Keys are
/// compared byte by byte. Trailing spaces are rejected because MySQL's `utf8mb4_bin` ignores them
/// in comparisons. The other rules keep keys readable in tables and logs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub struct Key(String);

/// The error for an invalid key.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum KeyError {
    /// The text is empty.
    #[error("a key must not be empty")]
    Empty,
    /// The text is longer than [`KEY_MAX_BYTES`]. Contains its length in bytes.
    #[error("a key is limited to {KEY_MAX_BYTES} bytes of UTF-8; this one has {0}")]
    TooLong(usize),
    /// The text has a control character at this byte offset.
    #[error(
        "a key must not contain control characters, such as a Windows line ending (there is one at byte {0})"
    )]
    Control(usize),
    /// The text starts or ends with white space.
    #[error("a key must not start or end with whitespace")]
    Blank,
}

impl Key {
    /// Validates `text` as a key.
    ///
    /// # Errors
    ///
    /// Returns the first rule that `text` breaks.
    pub fn new(text: impl Into<String>) -> Result<Self, KeyError> {
        let text = text.into();
        if text.is_empty() {
            return Err(KeyError::Empty);
        }
        if text.len() > KEY_MAX_BYTES {
            return Err(KeyError::TooLong(text.len()));
        }
        if let Some((at, _)) = text.char_indices().find(|(_, c)| c.is_control()) {
            return Err(KeyError::Control(at));
        }
        if text.starts_with(char::is_whitespace) || text.ends_with(char::is_whitespace) {
            return Err(KeyError::Blank);
        }
        Ok(Self(text))
    }

    /// Wraps a stored key without validating it, so that operators can list and remove invalid
    /// keys written by other programs.
    #[must_use]
    pub(crate) fn from_store(text: String) -> Self {
        Self(text)
    }

    /// Returns a new key for the test lease of `dblock doctor`.
    pub(crate) fn for_trial() -> Self {
        Self(format!("{TRIAL_PREFIX}{}", uuid::Uuid::new_v4()))
    }

    /// Returns the key under which one command at a time places its pause. It has the form of a test
    /// lease's key, so no version shows or reports a lease that is left there.
    pub(crate) fn for_placing_pauses() -> Self {
        Self(format!("{TRIAL_PREFIX}{}", uuid::Uuid::nil()))
    }

    /// Returns whether this is the key of a test lease. An outage can leave one behind, which says
    /// nothing about any job or host.
    pub(crate) fn is_for_trial(&self) -> bool {
        self.0
            .strip_prefix(TRIAL_PREFIX)
            .is_some_and(|id| uuid::Uuid::try_parse(id).is_ok())
    }

    /// Returns the key's text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Key {
    type Err = KeyError;

    fn from_str(text: &str) -> Result<Self, KeyError> {
        Self::new(text)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn keys_at_the_limits() {
        assert!(Key::new("a").is_ok());
        assert!(Key::new("x".repeat(255)).is_ok());
        assert_eq!(Key::new("x".repeat(256)), Err(KeyError::TooLong(256)));
        // 64 emoji are 256 bytes although they are only 64 characters.
        assert_eq!(Key::new("😀".repeat(64)), Err(KeyError::TooLong(256)));
        assert!(Key::new(format!("{}abc", "😀".repeat(63))).is_ok());
        assert_eq!(Key::new(""), Err(KeyError::Empty));
        assert_eq!(Key::new("a\nb"), Err(KeyError::Control(1)));
        assert_eq!(Key::new("a\u{85}b"), Err(KeyError::Control(1)));
        assert_eq!(Key::new(" a"), Err(KeyError::Blank));
        assert_eq!(Key::new("a\u{3000}"), Err(KeyError::Blank));
        assert!(Key::new("a b").is_ok());
        assert!(Key::new("a\u{200b}").is_ok(), "zero-width is not a blank");
    }

    proptest! {
        #[test]
        fn a_key_keeps_its_bytes(text in "\\PC{0,300}") {
            if let Ok(key) = Key::new(text.clone()) {
                prop_assert_eq!(key.as_str(), &text);
                prop_assert!(!text.is_empty() && text.len() <= KEY_MAX_BYTES);
                prop_assert_eq!(text.trim(), &text);
            }
        }
    }
}
