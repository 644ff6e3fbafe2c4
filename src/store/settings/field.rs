//! The table of connection settings: their names, and where each may be given.

use crate::url::normalise_parameter_name;

/// Where a setting may be given by its name.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Places(u8);

impl Places {
    /// The query of a MySQL URL, and likewise for the other stores.
    pub(crate) const MYSQL: Self = Self(1);
    pub(crate) const POSTGRES: Self = Self(1 << 1);
    pub(crate) const REDIS: Self = Self(1 << 2);
    pub(crate) const ETCD: Self = Self(1 << 3);
    pub(crate) const ZOOKEEPER: Self = Self(1 << 4);
    const ANY_URL: Self = Self((1 << 5) - 1);
    pub(crate) const CONFIG_FILE: Self = Self(1 << 5);
    /// An option file of MySQL's clients.
    pub(crate) const OPTION_FILE: Self = Self(1 << 6);

    fn includes(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }
}

macro_rules! places {
    ($($place:ident),*) => { Places(0 $(| Places::$place.0)*) };
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Basic,
    /// 0 or 1. In a URL its name alone means 1.
    Switch,
    /// Rarely needed, so `dblock config show` lists it last. In a URL its value may contain any
    /// character, as in `application_name=job#1`.
    Advanced,
}

macro_rules! fields {
    ($($field:ident $name:literal $kind:ident [$($place:ident),*])*) => {
        /// A part of a store's address or login.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Field { $($field),* }

        const TABLE: &[(Field, &str, Kind, Places)] =
            &[$((Field::$field, $name, Kind::$kind, places![$($place),*])),*];
    };
}

// Messages list the names in this order.
fields! {
    Path                  "path"                     Basic    []
    Host                  "host"                     Basic    [POSTGRES, OPTION_FILE]
    Port                  "port"                     Basic    [POSTGRES, OPTION_FILE]
    Socket                "socket"                   Basic    [MYSQL, REDIS, OPTION_FILE]
    Protocol              "protocol"                 Basic    [OPTION_FILE]
    Database              "database"                 Basic    [OPTION_FILE]
    User                  "user"                     Basic    [CONFIG_FILE, OPTION_FILE]
    Password              "password"                 Basic    [CONFIG_FILE, OPTION_FILE]
    SslMode               "ssl-mode"                 Basic    [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslCa                 "ssl-ca"                   Basic    [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslCapath             "ssl-capath"               Advanced [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslCrl                "ssl-crl"                  Advanced [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslCrlpath            "ssl-crlpath"              Advanced [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslFp                 "ssl-fp"                   Advanced [ANY_URL, OPTION_FILE]
    SslFplist             "ssl-fplist"               Advanced [ANY_URL, OPTION_FILE]
    TlsVersion            "tls-version"              Advanced [ANY_URL, OPTION_FILE]
    SslCert               "ssl-cert"                 Basic    [ANY_URL, CONFIG_FILE, OPTION_FILE]
    SslKey                "ssl-key"                  Basic    [ANY_URL, CONFIG_FILE, OPTION_FILE]
    ServerPublicKeyPath   "server-public-key-path"   Basic    [MYSQL, CONFIG_FILE, OPTION_FILE]
    GetServerPublicKey    "get-server-public-key"    Switch   [MYSQL, CONFIG_FILE, OPTION_FILE]
    Settle                "settle"                   Basic    [REDIS]
    Replicas              "replicas"                 Basic    [REDIS]
    Quorum                "quorum"                   Switch   [REDIS]
    Lock                  "lock"                     Basic    [MYSQL, POSTGRES, OPTION_FILE]
    ApplicationName       "application-name"         Advanced [POSTGRES]
    ChannelBinding        "channel-binding"          Advanced [POSTGRES]
    ConnectTimeout        "connect-timeout"          Advanced [POSTGRES]
    Options               "options"                  Advanced [POSTGRES]
    Passfile              "passfile"                 Advanced [POSTGRES]
    RequireAuth           "require-auth"             Advanced [POSTGRES]
    Requirepeer           "requirepeer"              Advanced [POSTGRES]
    SslMinProtocolVersion "ssl-min-protocol-version" Advanced [POSTGRES]
    SslNegotiation        "sslnegotiation"           Advanced [POSTGRES]
}

/// What other clients write, which dblock accepts but does not advertise.
#[rustfmt::skip]
const ALIASES: &[(&str, Field, Places)] = &[
    ("user username", Field::User, places![ANY_URL]),
    ("password", Field::Password, places![ANY_URL]),
    ("db database", Field::Database, places![ANY_URL]),
    ("unixsocket socketpath", Field::Socket, places![MYSQL, REDIS]),
    ("sslrootcert", Field::SslCa, places![ANY_URL]),
    ("sslcacerts cacert", Field::SslCa, places![MYSQL, REDIS, ETCD, ZOOKEEPER]),
    ("sslcrldir", Field::SslCrlpath, places![ANY_URL, OPTION_FILE]),
    ("allowpublickeyretrieval", Field::GetServerPublicKey, places![MYSQL]),
];

impl Field {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        TABLE.iter().map(|(field, ..)| *field)
    }

    pub(crate) fn allowed_in(place: Places) -> impl Iterator<Item = Self> {
        Self::all().filter(move |field| field.is_allowed_in(place))
    }

    /// Returns the field with this name, unless it is an advanced one. `-` and `_` are the same, as
    /// in MySQL's own files.
    pub(crate) fn from_basic_name(name: &str) -> Option<Self> {
        let name = name.replace('_', "-");
        Self::all().find(|field| field.name() == name && !field.is_advanced())
    }

    /// Returns the field that a name means in this place, in any client's spelling.
    pub(crate) fn from_any_spelling(name: &str, place: Places) -> Option<Self> {
        let name = normalise_parameter_name(name);
        for (aliases, field, places) in ALIASES {
            if places.includes(place) && aliases.split(' ').any(|alias| alias == name) {
                return Some(*field);
            }
        }
        Self::allowed_in(place).find(|field| normalise_parameter_name(field.name()) == name)
    }

    /// Returns the field's name in files and URLs.
    pub(crate) fn name(self) -> &'static str {
        TABLE[self as usize].1
    }

    pub(crate) fn is_switch(self) -> bool {
        TABLE[self as usize].2 == Kind::Switch
    }

    pub(crate) fn is_advanced(self) -> bool {
        TABLE[self as usize].2 == Kind::Advanced
    }

    pub(crate) fn is_allowed_in(self, place: Places) -> bool {
        TABLE[self as usize].3.includes(place)
    }
}
