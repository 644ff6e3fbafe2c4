//! The values that say where a store is, each with its source, and the precedence of
//! the sources. The store itself interprets the values.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::url::{Secret, UrlError};

/// The fields of a URL.
pub(super) type Said = Vec<(Field, String)>;

/// A part of a store's address or login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the names say it; the man page tells more")]
pub enum Field {
    Path,
    Host,
    Port,
    Socket,
    Protocol,
    Database,
    User,
    Password,
    SslMode,
    SslCa,
    SslCert,
    SslKey,
    ServerPublicKeyPath,
    GetServerPublicKey,
    Settle,
    Replicas,
    Quorum,
    Lock,
}

impl Field {
    /// All fields.
    pub const ALL: [Self; 18] = [
        Self::Path,
        Self::Host,
        Self::Port,
        Self::Socket,
        Self::Protocol,
        Self::Database,
        Self::User,
        Self::Password,
        Self::SslMode,
        Self::SslCa,
        Self::SslCert,
        Self::SslKey,
        Self::ServerPublicKeyPath,
        Self::GetServerPublicKey,
        Self::Settle,
        Self::Replicas,
        Self::Quorum,
        Self::Lock,
    ];

    /// Returns the field's name in files and URLs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Path => "path",
            Self::Host => "host",
            Self::Port => "port",
            Self::Socket => "socket",
            Self::Protocol => "protocol",
            Self::Database => "database",
            Self::User => "user",
            Self::Password => "password",
            Self::SslMode => "ssl-mode",
            Self::SslCa => "ssl-ca",
            Self::SslCert => "ssl-cert",
            Self::SslKey => "ssl-key",
            Self::ServerPublicKeyPath => "server-public-key-path",
            Self::GetServerPublicKey => "get-server-public-key",
            Self::Settle => "settle",
            Self::Replicas => "replicas",
            Self::Quorum => "quorum",
            Self::Lock => "lock",
        }
    }

    /// Returns the field with this name, in which `-` and `_` are the same, as in
    /// MySQL's own files.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.replace('_', "-");
        Self::ALL.into_iter().find(|field| field.name() == name)
    }

    /// Returns whether the field is 0 or 1. In a URL its name alone means 1.
    pub(super) fn is_switch(self) -> bool {
        matches!(self, Self::GetServerPublicKey | Self::Quorum)
    }

    /// Returns whether the field identifies the server. These fields belong together.
    fn is_place(self) -> bool {
        matches!(
            self,
            Self::Host | Self::Port | Self::Socket | Self::Protocol
        )
    }
}

/// The value of a field, and its source.
#[derive(Clone)]
struct Value {
    text: Secret,
    origin: Arc<str>,
}

/// Values from one or several sources.
#[derive(Clone, Default)]
pub struct Fields(BTreeMap<Field, Value>);

/// Shows the names, but no values, because some are secrets.
impl fmt::Debug for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set()
            .entries(self.0.keys().map(|field| field.name()))
            .finish()
    }
}

impl Fields {
    /// Sets a field. `origin` names the source of the value for people.
    pub fn set(&mut self, field: Field, text: impl Into<String>, origin: &str) {
        let value = Value {
            text: Secret::new(text.into()),
            origin: origin.into(),
        };
        self.0.insert(field, value);
    }

    /// Removes the value of a field.
    pub fn unset(&mut self, field: Field) {
        self.0.remove(&field);
    }

    /// Returns the value of a field.
    #[must_use]
    pub fn get(&self, field: Field) -> Option<&str> {
        self.0.get(&field).map(|value| value.text.reveal())
    }

    /// Returns the source of a field's value.
    #[must_use]
    pub fn origin(&self, field: Field) -> Option<&str> {
        self.0.get(&field).map(|value| &*value.origin)
    }

    /// Returns whether a field is 1.
    pub(super) fn is_on(&self, field: Field) -> Result<bool, UrlError> {
        match self.get(field).map(str::to_ascii_lowercase).as_deref() {
            None | Some("0" | "false") => Ok(false),
            Some("1" | "true") => Ok(true),
            Some(_) => Err(self.wrong(field, &"must be 0 or 1")),
        }
    }

    /// Returns the error for an invalid value.
    pub(super) fn wrong(&self, field: Field, why: &dyn fmt::Display) -> UrlError {
        let name = field.name();
        match self.origin(field) {
            Some(origin) => UrlError::located(format!("{name} ({origin}): {why}")),
            None => UrlError::new(format!("{name}: {why}")),
        }
    }

    /// Fills the gaps from a weaker source. Only one source identifies the server,
    /// because the port of one does not belong to the host of another. `localhost` is
    /// the exception, because its socket's path often comes from another source.
    pub fn fill(&mut self, weaker: &Self) {
        let placed = self.0.contains_key(&Field::Host) || self.0.contains_key(&Field::Socket);
        let open =
            self.get(Field::Host) == Some("localhost") && !self.0.contains_key(&Field::Socket);
        for (&field, value) in &weaker.0 {
            if !field.is_place() || !placed || (open && field != Field::Host) {
                self.0.entry(field).or_insert_with(|| value.clone());
            }
        }
    }

    /// Takes over the values of a stronger source.
    pub fn overrule(&mut self, stronger: &Self) {
        self.0.extend(
            stronger
                .0
                .iter()
                .map(|(field, value)| (*field, value.clone())),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(texts: &[(Field, &str)]) -> Fields {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.set(*field, *text, "test");
        }
        fields
    }

    #[test]
    fn each_field_has_a_name_of_its_own() {
        for field in Field::ALL {
            assert_eq!(Field::named(field.name()), Some(field));
        }
        assert_eq!(Field::named("ssl_ca"), Some(Field::SslCa));
        assert_eq!(Field::named("ssl"), None);
    }

    #[test]
    fn the_place_comes_from_one_source() {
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
    fn a_debug_text_has_no_value() {
        let fields = fields(&[(Field::Password, "s3cret"), (Field::User, "me")]);
        assert_eq!(format!("{fields:?}"), r#"{"user", "password"}"#);
    }
}
