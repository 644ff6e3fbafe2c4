//! A store's connection settings, each with its source, and the precedence of
//! the sources. The store itself interprets the values.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use super::field::Field;
use super::passwords::Passwords;
use super::url_error::UrlError;
use crate::problem::Problem;
use crate::store::contract::error::Result;

pub(in crate::store) type UrlFields = Vec<(Field, String)>;

/// Gives the current user and password for a later login.
#[derive(Clone)]
pub(crate) struct LoginSource {
    /// Whether the source is a command, which has to run for the first login too.
    pub(crate) is_command: bool,
    /// Takes a time limit if the login is urgent.
    pub(crate) read: Arc<dyn Fn(Option<Duration>) -> Result<Fields> + Send + Sync + RefUnwindSafe>,
    /// Returns what has been read ahead for this login, if anything.
    pub(crate) read_ahead: Arc<dyn Fn() -> Option<Result<Fields>> + Send + Sync + RefUnwindSafe>,
}

#[derive(Clone)]
struct FieldValue {
    text: String,
    origin: Arc<str>,
}

/// Values from one or several sources.
#[derive(Clone, Default)]
pub(crate) struct Fields {
    values: BTreeMap<Field, FieldValue>,
    /// Per-host passwords, used if none is given. Set after the sources are merged.
    pub(crate) passwords: Passwords,
    /// The fallback user and password, tried if the server refuses the login in `values`. Set after
    /// the sources are merged.
    pub(crate) other_login: Option<Box<Fields>>,
    pub(crate) login_source: Option<LoginSource>,
    pub(crate) refusal_advice: RefusalAdvice,
}

/// What to advise if the server refuses the login.
#[derive(Clone, Default)]
pub(crate) enum RefusalAdvice {
    /// The store's own advice, which is about dblock's settings.
    #[default]
    Settings,
    /// A message about a line of the configuration file that has no effect on this login.
    UnusedSetting(Problem),
    /// A program has given the URL and the password, and no settings are read.
    Library,
}

/// Shows the names of the fields, but no values, because some are secrets.
impl fmt::Debug for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set()
            .entries(self.values.keys().map(|field| field.name()))
            .finish()
    }
}

impl Fields {
    /// Sets a field. `origin` names the value's source in messages.
    pub(crate) fn set(&mut self, field: Field, text: impl Into<String>, origin: &str) {
        let value = FieldValue {
            text: text.into(),
            origin: origin.into(),
        };
        self.values.insert(field, value);
    }

    pub(crate) fn unset(&mut self, field: Field) {
        self.values.remove(&field);
    }

    /// Returns a value, even an empty one.
    pub(crate) fn get(&self, field: Field) -> Option<&str> {
        self.text_and_origin(field).map(|(text, _)| text)
    }

    /// Returns the source of a field's value.
    pub(crate) fn origin(&self, field: Field) -> Option<&str> {
        self.text_and_origin(field).map(|(_, origin)| origin)
    }

    pub(crate) fn text_and_origin(&self, field: Field) -> Option<(&str, &str)> {
        let value = self.values.get(&field)?;
        Some((&value.text, &value.origin))
    }

    /// Returns a value, unless it is empty.
    pub(crate) fn non_empty(&self, field: Field) -> Option<&str> {
        self.get(field).filter(|text| !text.is_empty())
    }

    /// Returns whether a field has a value, even an empty one.
    pub(crate) fn has(&self, field: Field) -> bool {
        self.values.contains_key(&field)
    }

    /// Returns whether a field is 1.
    pub(in crate::store) fn is_on(&self, field: Field) -> Result<bool, UrlError> {
        match self.get(field).map(str::to_ascii_lowercase).as_deref() {
            None | Some("0" | "false") => Ok(false),
            Some("1" | "true") => Ok(true),
            Some(_) => Err(self.invalid_value(field, "must be 0 or 1")),
        }
    }

    /// Returns the error for an invalid value.
    pub(in crate::store) fn invalid_value(
        &self,
        field: Field,
        why: impl Into<Problem>,
    ) -> UrlError {
        let name = field.name();
        let why = why.into();
        match self.text_and_origin(field) {
            Some((_, origin)) => {
                UrlError::with_known_source(why.prefixed(format!("{name} ({origin}): ")))
            }
            None => UrlError::new(why.prefixed(format!("{name}: "))),
        }
    }

    /// Fills the unset values from a weaker source. Only one source identifies the server,
    /// because the port of one does not belong to the host of another. `localhost` is
    /// the exception, because its socket's path often comes from another source. Likewise, a
    /// weaker source adds no authorities to those of a stronger one.
    pub(crate) fn fill(&mut self, weaker: &Self) {
        use Field::{Host, Port, Protocol, Socket};

        let has_remote_host = self.get(Host).is_some_and(|host| host != "localhost");
        let mut decided = Vec::new();
        if has_remote_host || self.has(Socket) {
            decided.extend([Host, Port, Socket, Protocol]);
        }

        let authorities = [Field::SslCa, Field::SslCapath];
        if authorities.iter().any(|&field| self.has(field)) {
            decided.extend(authorities);
        }

        for (&field, value) in &weaker.values {
            if !decided.contains(&field) {
                self.values.entry(field).or_insert_with(|| value.clone());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Fields {
        pub(in crate::store) fn of_url(found: UrlFields) -> Self {
            let mut fields = Self::default();
            for (field, text) in found {
                fields.set(field, text, "test");
            }
            fields
        }
    }

    fn fields(texts: &[(Field, &str)]) -> Fields {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.set(*field, *text, "test");
        }
        fields
    }

    #[test]
    fn address_comes_from_one_source() {
        let weaker = fields(&[
            (Field::Host, "weak"),
            (Field::Port, "3307"),
            (Field::Socket, "/s"),
            (Field::User, "u"),
        ]);
        let mut named = fields(&[(Field::Host, "strong")]);
        named.fill(&weaker);
        assert_eq!(named.get(Field::Host), Some("strong"));
        assert_eq!(named.get(Field::Port), None);
        assert_eq!(named.get(Field::Socket), None);
        assert_eq!(named.get(Field::User), Some("u"));

        let mut local = fields(&[(Field::Host, "localhost")]);
        local.fill(&weaker);
        assert_eq!(local.get(Field::Host), Some("localhost"));
        assert_eq!(local.get(Field::Socket), Some("/s"));

        let mut empty = Fields::default();
        empty.fill(&weaker);
        assert_eq!(empty.get(Field::Port), Some("3307"));
    }

    #[test]
    fn authorities_come_from_one_source() {
        let file = fields(&[(Field::SslCa, "/ca.pem")]);
        let mut directory = Fields::default();
        directory.set(Field::SslCapath, "/certs", "test");
        directory.set(Field::SslCrl, "/crl.pem", "test");

        let mut file_first = file.clone();
        file_first.fill(&directory);
        assert!(!file_first.has(Field::SslCapath));
        assert!(file_first.has(Field::SslCrl));

        directory.fill(&file);
        assert!(!directory.has(Field::SslCa));
    }

    #[test]
    fn debug_output_hides_values() {
        let fields = fields(&[(Field::Password, "s3cret"), (Field::User, "me")]);
        assert_eq!(format!("{fields:?}"), r#"{"user", "password"}"#);
    }
}
