//! A store's connection settings, each with its source, and the precedence of
//! the sources. The store itself interprets the values.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use thiserror::Error;

use super::error::Result;
use super::passwords::Passwords;

pub(super) type UrlFields = Vec<(Field, String)>;

/// Normalises the name of a URL parameter, which clients spell in many ways.
pub(super) fn normalise(name: &str) -> String {
    name.to_ascii_lowercase().replace(['-', '_'], "")
}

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

    /// Describes stray whitespace or quotes in the password, which are easy to miss.
    pub(crate) fn oddity(&self) -> Option<&'static str> {
        let text = self.reveal();
        let is_quoted = |quote| text.len() > 1 && text.starts_with(quote) && text.ends_with(quote);
        if text.ends_with(['\r', '\n']) {
            Some("ends with a line end, which is part of it")
        } else if text.trim() != text {
            Some("begins or ends with a blank, which is part of it")
        } else if is_quoted('"') || is_quoted('\'') {
            Some("has quotes around it, which are part of it")
        } else {
            None
        }
    }

    /// Refuses a part of a URL that has swallowed a password, because messages may show it.
    pub(super) fn reject_in(text: &str) -> Result<(), &'static str> {
        let advice = "write '?' before the first parameter, and '&' before the others";
        Self::in_parameter(text.as_bytes()).map_or(Ok(()), |_| Err(advice))
    }

    /// Returns the offset of a password that follows its name, as in `?password=`.
    pub(crate) fn in_parameter(text: &[u8]) -> Option<usize> {
        let text = text.to_ascii_lowercase();
        let names = ["password=", "passwd=", "pass=", "pwd=", "auth="];
        let names = names.map(str::as_bytes);
        (0..=text.len()).find(|&at| names.iter().any(|name| text[..at].ends_with(name)))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("***")
    }
}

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
    pub(super) fn located(text: String) -> Self {
        let is_located = true;
        Self { text, is_located }
    }

    /// Returns whether the text names the source of the wrong value. Otherwise it is
    /// the URL.
    #[must_use]
    pub fn is_located(&self) -> bool {
        self.is_located
    }
}

/// A part of a store's address or login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the man page describes them")]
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
}

/// A setting beyond [`Field`], which is public and cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Extra {
    SslCapath,
    SslCrl,
    SslCrlpath,
    SslFp,
    SslFplist,
    TlsVersion,
    ApplicationName,
    ChannelBinding,
    ConnectTimeout,
    Options,
    Passfile,
    RequireAuth,
    Requirepeer,
    SslMinProtocolVersion,
}

impl Extra {
    /// Those of every store on a server.
    pub(crate) const TLS: [Self; 6] = [
        Self::SslCapath,
        Self::SslCrl,
        Self::SslCrlpath,
        Self::SslFp,
        Self::SslFplist,
        Self::TlsVersion,
    ];

    /// Those of PostgreSQL.
    pub(crate) const LIBPQ: [Self; 8] = [
        Self::ApplicationName,
        Self::ChannelBinding,
        Self::ConnectTimeout,
        Self::Options,
        Self::Passfile,
        Self::RequireAuth,
        Self::Requirepeer,
        Self::SslMinProtocolVersion,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::SslCapath => "ssl-capath",
            Self::SslCrl => "ssl-crl",
            Self::SslCrlpath => "ssl-crlpath",
            Self::SslFp => "ssl-fp",
            Self::SslFplist => "ssl-fplist",
            Self::TlsVersion => "tls-version",
            Self::ApplicationName => "application-name",
            Self::ChannelBinding => "channel-binding",
            Self::ConnectTimeout => "connect-timeout",
            Self::Options => "options",
            Self::Passfile => "passfile",
            Self::RequireAuth => "require-auth",
            Self::Requirepeer => "requirepeer",
            Self::SslMinProtocolVersion => "ssl-min-protocol-version",
        }
    }

    /// Returns the one of `known` with this name, however clients spell it.
    pub(crate) fn named(name: &str, known: &[Self]) -> Option<Self> {
        let name = normalise(name).replace("sslcrldir", "sslcrlpath");
        known
            .iter()
            .copied()
            .find(|it| normalise(it.name()) == name)
    }
}

/// Gives the current user and password for a later login.
#[derive(Clone)]
pub(crate) struct LoginSource {
    /// Whether the first login needs it, too.
    pub(crate) is_command: bool,
    /// Takes a time limit if the login is urgent.
    pub(crate) read: Arc<dyn Fn(Option<Duration>) -> Result<Fields> + Send + Sync + RefUnwindSafe>,
}

#[derive(Clone)]
struct FieldValue {
    text: String,
    origin: Arc<str>,
}

/// Values from one or several sources.
#[derive(Clone, Default)]
pub struct Fields {
    values: BTreeMap<Field, FieldValue>,
    extras: BTreeMap<Extra, FieldValue>,
    /// Per-host passwords, used if none is given. Set after the sources are merged.
    pub(crate) passwords: Passwords,
    /// The user and password to try if the server refuses these. Set after the merge, too.
    pub(crate) other_login: Option<Box<Fields>>,
    pub(crate) login_source: Option<LoginSource>,
}

/// Shows the names, but no values, because some are secrets.
impl fmt::Debug for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.values.keys().map(|field| field.name());
        f.debug_set().entries(names).finish()
    }
}

impl Fields {
    /// Sets a field. `origin` names the value's source in messages.
    pub fn set(&mut self, field: Field, text: impl Into<String>, origin: &str) {
        let (text, origin) = (text.into(), origin.into());
        self.values.insert(field, FieldValue { text, origin });
    }

    pub(crate) fn set_extra(&mut self, extra: Extra, text: &str, origin: &str) {
        let (text, origin) = (text.into(), origin.into());
        self.extras.insert(extra, FieldValue { text, origin });
    }

    /// Returns a value and its source.
    pub(crate) fn extra(&self, extra: Extra) -> Option<(&str, &str)> {
        self.extras.get(&extra).map(|it| (&*it.text, &*it.origin))
    }

    /// Returns a value, unless it is empty.
    pub(crate) fn filled_extra(&self, extra: Extra) -> Option<&str> {
        Some(self.extra(extra)?.0).filter(|text| !text.is_empty())
    }

    pub(crate) fn unset_extra(&mut self, extra: Extra) {
        self.extras.remove(&extra);
    }

    /// Returns the error for an invalid value.
    pub(super) fn wrong_extra(&self, extra: Extra, why: &dyn fmt::Display) -> UrlError {
        let (_, origin) = self.extra(extra).unwrap_or_default();
        UrlError::located(format!("{} ({origin}): {why}", extra.name()))
    }

    /// Removes the value of a field.
    pub fn unset(&mut self, field: Field) {
        self.values.remove(&field);
    }

    /// Returns the value of a field.
    #[must_use]
    pub fn get(&self, field: Field) -> Option<&str> {
        self.values.get(&field).map(|value| &*value.text)
    }

    /// Returns the value of a field, unless it is empty.
    pub(super) fn filled(&self, field: Field) -> Option<&str> {
        self.get(field).filter(|text| !text.is_empty())
    }

    /// Returns the source of a field's value.
    #[must_use]
    pub fn origin(&self, field: Field) -> Option<&str> {
        self.values.get(&field).map(|value| &*value.origin)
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
    /// the exception, because its socket's path often comes from another source. Likewise, a
    /// weaker source adds no authorities to those of a stronger one.
    pub fn fill(&mut self, weaker: &Self) {
        use Field::{Host, Port, Protocol, Socket};
        let settled: &[Field] = match (self.get(Host), self.get(Socket)) {
            (None, None) | (Some("localhost"), None) => &[],
            _ => &[Host, Port, Socket, Protocol],
        };
        let has_authorities =
            self.get(Field::SslCa).is_some() || self.extra(Extra::SslCapath).is_some();
        for (&extra, value) in &weaker.extras {
            if extra != Extra::SslCapath || !has_authorities {
                self.extras.entry(extra).or_insert_with(|| value.clone());
            }
        }
        for (&field, value) in &weaker.values {
            if !settled.contains(&field) && (field != Field::SslCa || !has_authorities) {
                self.values.entry(field).or_insert_with(|| value.clone());
            }
        }
    }

    /// Overwrites values with those of a stronger source.
    pub fn overrule(&mut self, stronger: &Self) {
        self.values.extend(stronger.values.clone());
        self.extras.extend(stronger.extras.clone());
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

    #[test]
    fn reports_invisible_characters_in_a_password() {
        let oddity = |text: &str| Secret::oddity(&Secret::new(text.to_owned())).unwrap_or_default();
        for plain in ["", "p", "p w", "'", "\"p'", "'p"] {
            assert_eq!(oddity(plain), "", "{plain}");
        }
        for (text, word) in [
            ("p\n", "line end"),
            ("p\r\n", "line end"),
            (" p", "blank"),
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

    fn fields(texts: &[(Field, &str)]) -> Fields {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.set(*field, *text, "test");
        }
        fields
    }

    #[test]
    fn field_names_are_unique() {
        for field in Field::ALL {
            assert_eq!(Field::named(field.name()), Some(field));
        }
        assert_eq!(Field::named("ssl_ca"), Some(Field::SslCa));
        assert_eq!(Field::named("ssl"), None);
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
    fn debug_output_hides_values() {
        let fields = fields(&[(Field::Password, "s3cret"), (Field::User, "me")]);
        assert_eq!(format!("{fields:?}"), r#"{"user", "password"}"#);
    }
}
