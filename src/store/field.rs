//! The names of a store's connection settings.

use crate::url::normalise_parameter_name;

/// The name of any setting. [`Field`] is public and cannot grow, so later settings are an
/// [`Extra`]. [`Fields`](super::Fields) takes either, and treats both alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AnyField {
    Public(Field),
    Extra(Extra),
}

impl AnyField {
    /// Returns all settings, in the order of `dblock config show`.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let public = Field::ALL.into_iter().map(Self::Public);
        let extras = Extra::TLS.into_iter().chain(Extra::LIBPQ);
        public.chain(extras.map(Self::Extra))
    }

    /// Returns the setting with this name, unless it is a PostgreSQL-only extra.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        if let Some(field) = Field::named(name) {
            return Some(Self::Public(field));
        }
        Extra::from_name(name, &Extra::TLS).map(Self::Extra)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Public(field) => field.name(),
            Self::Extra(extra) => extra.name(),
        }
    }
}

impl From<Extra> for AnyField {
    fn from(extra: Extra) -> Self {
        Self::Extra(extra)
    }
}

impl From<Field> for AnyField {
    fn from(field: Field) -> Self {
        Self::Public(field)
    }
}

/// A part of a store's address or login.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Field {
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
    pub(crate) const ALL: [Self; 18] = [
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
    pub(crate) fn name(self) -> &'static str {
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
    pub(crate) fn named(name: &str) -> Option<Self> {
        let name = name.replace('_', "-");
        Self::ALL.into_iter().find(|field| field.name() == name)
    }

    /// Returns whether the field is 0 or 1. In a URL its name alone means 1.
    pub(super) fn is_switch(self) -> bool {
        matches!(self, Self::GetServerPublicKey | Self::Quorum)
    }
}

/// A setting that is not among the public ones.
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
    SslNegotiation,
}

impl Extra {
    /// The TLS settings, which every store on a server accepts.
    pub(crate) const TLS: [Self; 6] = [
        Self::SslCapath,
        Self::SslCrl,
        Self::SslCrlpath,
        Self::SslFp,
        Self::SslFplist,
        Self::TlsVersion,
    ];

    /// The settings that only PostgreSQL accepts.
    pub(crate) const LIBPQ: [Self; 9] = [
        Self::ApplicationName,
        Self::ChannelBinding,
        Self::ConnectTimeout,
        Self::Options,
        Self::Passfile,
        Self::RequireAuth,
        Self::Requirepeer,
        Self::SslMinProtocolVersion,
        Self::SslNegotiation,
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
            Self::SslNegotiation => "sslnegotiation",
        }
    }

    /// Finds the setting with this name in `known`, accepting other clients' spellings.
    pub(crate) fn from_name(name: &str, known: &[Self]) -> Option<Self> {
        let name = normalise_parameter_name(name).replace("sslcrldir", "sslcrlpath");
        known
            .iter()
            .copied()
            .find(|extra| normalise_parameter_name(extra.name()) == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_names_are_unique() {
        for field in Field::ALL {
            assert_eq!(Field::named(field.name()), Some(field));
        }
        assert_eq!(Field::named("ssl_ca"), Some(Field::SslCa));
        assert_eq!(Field::named("ssl"), None);
    }
}
