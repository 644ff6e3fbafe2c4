//! A password.

use std::fmt;

use crate::problem::{Problem, problem};
use crate::url::password_in_parameter;

/// A password: never shown, not even by `{:?}`.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a password.
    #[must_use]
    pub fn new(text: String) -> Self {
        Self(text)
    }

    /// Returns the password, for the login only.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Describes an empty password, or stray whitespace or quotes in it, which are easy to miss.
    pub(crate) fn describe_oddity(&self) -> Option<&'static str> {
        let text = self.reveal();
        let is_quoted = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
        if text.is_empty() {
            Some("is empty")
        } else if text.ends_with(['\r', '\n']) {
            Some("ends with a newline, which is treated as part of the password")
        } else if text.trim() != text {
            Some("begins or ends with whitespace, which is treated as part of the password")
        } else if is_quoted('"') || is_quoted('\'') {
            Some("is enclosed in quotes, which are treated as part of the password")
        } else {
            None
        }
    }

    /// Rejects a part of a URL that contains a password parameter because of a wrong separator.
    /// Messages may show that part, and would leak the password.
    pub(in crate::store) fn reject_embedded_password(text: &str) -> Result<(), Problem> {
        if password_in_parameter(text.as_bytes()).is_some() {
            return Err(problem!(
                "the URL has the wrong separator before the password",
                "put '?' before the first parameter and '&' before the others"
            ));
        }
        Ok(())
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_invisible_characters_in_a_password() {
        let oddity =
            |text: &str| Secret::describe_oddity(&Secret::new(text.to_owned())).unwrap_or_default();
        for plain in ["p", "p w", "'", "\"p'", "'p"] {
            assert_eq!(oddity(plain), "", "{plain}");
        }
        for (text, word) in [
            ("", "empty"),
            ("p\n", "newline"),
            ("p\r\n", "newline"),
            (" p", "whitespace"),
            ("\"p\"", "quotes"),
            ("'p'", "quotes"),
        ] {
            assert!(oddity(text).contains(word), "{text}");
        }
    }

    #[test]
    fn a_secret_has_no_debug_text() {
        assert_eq!(format!("{:?}", Secret::new("s3cret".into())), "***");
    }
}
