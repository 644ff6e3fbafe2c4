//! The table of stores. Its rows are all that the rest of dblock knows of a store.

use super::endpoint::Endpoint;
#[cfg(feature = "etcd")]
use super::etcd;
use super::fields::{Fields, Said};
#[cfg(feature = "mysql")]
use super::mysql;
use super::offers::{Need, Offers};
#[cfg(feature = "redis")]
use super::redis;
#[cfg(feature = "sqlite")]
use super::sqlite;
use super::url::UrlError;
#[cfg(feature = "zookeeper")]
use super::zookeeper;
use crate::lock::Grant;

/// How to log in to a store, and so which sources besides its URL may contain the
/// login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Login {
    /// No login, because it is a file.
    None,
    /// A name and a password, from dblock's own sources.
    Password,
    /// The same, and also from the option files and variables of MySQL's clients,
    /// whose contents no other store may receive.
    OptionFiles,
}

/// A scheme of URLs and the store behind it.
#[derive(Debug)]
pub(super) struct Backend {
    /// Also the name of the Cargo feature.
    pub(super) scheme: &'static str,
    /// The scheme of URLs that require TLS, if there is one.
    pub(super) tls_scheme: Option<&'static str>,
    /// The form of its URLs.
    pub(super) form: &'static str,
    pub(super) login: Login,
    /// `None` if it is not in this build.
    code: Option<Code>,
}

/// The functions of a store's own module.
#[derive(Debug)]
pub(super) struct Code {
    offers: Offers,
    /// Parses the part of a URL after the scheme's colon.
    pub(super) read: fn(rest: &str) -> Result<Said, UrlError>,
    /// Returns the endpoint that the merged fields describe.
    pub(super) build: fn(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError>,
}

pub(super) const BACKENDS: &[Backend] = &[
    Backend {
        scheme: "mysql",
        tls_scheme: None,
        form: "mysql://USER@HOST[:PORT]/DATABASE",
        login: Login::OptionFiles,
        #[cfg(not(feature = "mysql"))]
        code: None,
        #[cfg(feature = "mysql")]
        code: Some(Code {
            offers: mysql::OFFERS,
            read: mysql::read_url,
            build: mysql::endpoint,
        }),
    },
    Backend {
        scheme: "sqlite",
        tls_scheme: None,
        form: "sqlite:PATH",
        login: Login::None,
        #[cfg(not(feature = "sqlite"))]
        code: None,
        #[cfg(feature = "sqlite")]
        code: Some(Code {
            offers: sqlite::OFFERS,
            read: sqlite::read_url,
            build: sqlite::endpoint,
        }),
    },
    Backend {
        scheme: "redis",
        tls_scheme: Some("rediss"),
        form: "redis://HOST[:PORT]",
        login: Login::Password,
        #[cfg(not(feature = "redis"))]
        code: None,
        #[cfg(feature = "redis")]
        code: Some(Code {
            offers: redis::OFFERS,
            read: redis::read_url,
            build: redis::endpoint,
        }),
    },
    Backend {
        scheme: "etcd",
        tls_scheme: Some("etcds"),
        form: "etcd://HOST[:PORT]",
        login: Login::Password,
        #[cfg(not(feature = "etcd"))]
        code: None,
        #[cfg(feature = "etcd")]
        code: Some(Code {
            offers: etcd::OFFERS,
            read: etcd::read_url,
            build: etcd::endpoint,
        }),
    },
    Backend {
        scheme: "zookeeper",
        tls_scheme: None,
        form: "zookeeper://HOST[:PORT]",
        login: Login::Password,
        #[cfg(not(feature = "zookeeper"))]
        code: None,
        #[cfg(feature = "zookeeper")]
        code: Some(Code {
            offers: zookeeper::OFFERS,
            read: zookeeper::read_url,
            build: zookeeper::endpoint,
        }),
    },
];

/// Returns dblock's name for a scheme of other clients. Only drivers may follow a `+`:
/// `+srv`, `+sentinel` or `+ssl` would change the meaning.
pub(super) fn own_scheme(scheme: &str) -> String {
    const DRIVERS: &str = "pymysql mysqldb mysqlconnector mariadbconnector aiomysql asyncmy";
    let scheme = scheme.to_ascii_lowercase();
    let parts = scheme.split_once('+');
    let parts = parts.filter(|(_, driver)| DRIVERS.split(' ').any(|known| known == *driver));
    let own = match parts.map_or(&*scheme, |(name, _)| name) {
        "mariadb" | "mysql2" | "trilogy" => "mysql",
        "sqlite3" => "sqlite",
        "valkey" => "redis",
        "valkeys" => "rediss",
        "zk" => "zookeeper",
        other => other,
    };
    own.to_owned()
}

impl Backend {
    pub(super) fn code(&self) -> Result<&Code, UrlError> {
        let left_out = || {
            let feature = self.scheme;
            UrlError::new(format!(
                "this dblock was built without the Cargo feature '{feature}'"
            ))
        };
        self.code.as_ref().ok_or_else(left_out)
    }
}

/// Returns the offers of all stores in this build.
#[must_use]
pub fn offers() -> Vec<Offers> {
    let codes = BACKENDS.iter().filter_map(|backend| backend.code.as_ref());
    codes.map(|code| code.offers).collect()
}

/// Returns why the store of an endpoint cannot do what is needed, if so.
#[must_use]
pub fn refusal(endpoint: &dyn Endpoint, needs: &[(&'static str, Need)]) -> Option<String> {
    let (own, all) = (endpoint.offers(), offers());
    let refusal = |(option, need): &(&str, Need)| own.refusal(option, *need, &all);
    needs.iter().find_map(refusal)
}

/// Returns [`Endpoint::fence`] for a lock table in MySQL, if this build includes that store.
#[must_use]
#[cfg_attr(
    not(feature = "mysql"),
    expect(unused_variables, reason = "only MySQL needs them")
)]
pub fn fence(table: &str, grant: &Grant) -> Option<String> {
    #[cfg(feature = "mysql")]
    return Some(mysql::fence(table, grant));
    #[cfg(not(feature = "mysql"))]
    None
}
