//! The table of stores. Its rows are all that the rest of dblock knows of a store.

use super::contract::capabilities::{Capabilities, Requirement};
use super::contract::endpoint::{Driver, Endpoint};
use super::settings::url_error::UrlError;
use crate::problem::Problem;

/// How to log in to a store, and so which sources besides its URL may contain the
/// login.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Login {
    /// No login, because it is a file.
    None,
    /// A name and a password, from dblock's own sources. For PostgreSQL, the program also
    /// reads those of libpq.
    Password,
    /// A name and a password, from dblock's own sources or from the option files and variables of
    /// MySQL's clients, whose contents no other store may receive.
    OptionFiles,
}

/// A URL scheme and the store behind it.
#[derive(Debug)]
pub(super) struct StoreKind {
    /// Also the name of the Cargo feature.
    pub(super) scheme: &'static str,
    /// The scheme of URLs that require TLS, if there is one.
    pub(super) tls_scheme: Option<&'static str>,
    /// The form of its URLs.
    pub(super) form: &'static str,
    pub(super) login: Login,
    /// `None` if it is not in this build.
    driver: Option<Driver>,
}

pub(super) const BACKENDS: &[StoreKind] = &[
    StoreKind {
        scheme: "mysql",
        form: "mysql://USER@HOST[:PORT]/DATABASE",
        login: Login::OptionFiles,
        #[cfg(feature = "mysql")]
        driver: Some(super::mysql::DRIVER),
        ..StoreKind::DEFAULT
    },
    StoreKind {
        scheme: "postgres",
        form: "postgres://USER@HOST[:PORT]/DATABASE",
        #[cfg(feature = "postgres")]
        driver: Some(super::postgres::DRIVER),
        ..StoreKind::DEFAULT
    },
    StoreKind {
        scheme: "sqlite",
        form: "sqlite:PATH",
        login: Login::None,
        #[cfg(feature = "sqlite")]
        driver: Some(super::sqlite::DRIVER),
        ..StoreKind::DEFAULT
    },
    StoreKind {
        scheme: "redis",
        tls_scheme: Some("rediss"),
        form: "redis://HOST[:PORT]",
        #[cfg(feature = "redis")]
        driver: Some(super::redis::DRIVER),
        ..StoreKind::DEFAULT
    },
    StoreKind {
        scheme: "etcd",
        tls_scheme: Some("etcds"),
        form: "etcd://HOST[:PORT]",
        #[cfg(feature = "etcd")]
        driver: Some(super::etcd::DRIVER),
        ..StoreKind::DEFAULT
    },
    StoreKind {
        scheme: "zookeeper",
        form: "zookeeper://HOST[:PORT]",
        #[cfg(feature = "zookeeper")]
        driver: Some(super::zookeeper::DRIVER),
        ..StoreKind::DEFAULT
    },
];

impl StoreKind {
    const DEFAULT: Self = Self {
        scheme: "",
        tls_scheme: None,
        form: "",
        login: Login::Password,
        driver: None,
    };

    pub(super) fn has_scheme(&self, scheme: &str) -> bool {
        self.scheme == scheme || self.tls_scheme == Some(scheme)
    }

    pub(super) fn driver(&self) -> Result<&Driver, UrlError> {
        self.driver.as_ref().ok_or_else(|| {
            let feature = self.scheme;
            UrlError::new(format!(
                "this build of dblock does not support that store: it was built without the Cargo \
                 feature '{feature}'"
            ))
        })
    }
}

/// Returns the capabilities of all stores in this build.
#[must_use]
pub(crate) fn offers() -> Vec<Capabilities> {
    BACKENDS
        .iter()
        .filter_map(|backend| backend.driver.as_ref())
        .map(|driver| driver.capabilities)
        .collect()
}

/// Returns why the store of an endpoint cannot do what is needed, if so.
#[must_use]
pub(crate) fn refusal(
    endpoint: &dyn Endpoint,
    needs: &[(&'static str, Requirement)],
) -> Option<Problem> {
    let own = endpoint.offers();
    let all = offers();
    needs
        .iter()
        .find_map(|(option, need)| own.unsupported_reason(option, *need, &all))
}
