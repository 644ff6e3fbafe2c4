//! The server's address and settings, from its URL and other sources.

use std::fmt;

use super::server::ZooKeeperCells;
use crate::store::cells::CellStore;
use crate::store::net::{self, Defaults, Site, Tls};
use crate::store::url::UrlError;
use crate::store::{Endpoint, Feature, Field, Fields, Limits, Offers, Said, Secret, Store};

const DEFAULTS: Defaults = Defaults {
    port: 2181,
    form: "zookeeper://HOST[:PORT]",
};

/// What it offers. Only the server knows its longest lease.
pub(in crate::store) const OFFERS: Offers = Offers {
    lacks: &[Feature::History, Feature::Sql],
    ..Offers::everything(&["ZooKeeper"])
};

/// Parameters of a URL, after its `?`.
const PARAMETERS: &[Field] = &[Field::SslMode, Field::SslCa, Field::SslCert, Field::SslKey];

/// How to reach a server and log in.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) site: Site,
    pub(super) tls: Tls,
    pub(super) login: Option<(String, Secret)>,
    /// The node below which everything is: empty, or `/` and a path.
    pub(super) root: String,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.site.fmt(f)
    }
}

/// Shows the server without its secret.
impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ZooKeeper at {self}")
    }
}

/// Parses the part of a `zookeeper:` URL after the colon.
pub(in crate::store) fn read_url(rest: &str) -> Result<Said, UrlError> {
    // Unlike a database, the path has several parts.
    let (place, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    let parts: Vec<&str> = place.splitn(4, '/').collect();
    let rest = match parts[..] {
        ["", "", hosts, path] => format!("//{hosts}/{}{query}", path.replace('/', "%2F")),
        _ => rest.to_owned(),
    };
    net::read_url(&rest, PARAMETERS, DEFAULTS)
}

/// Returns the endpoint that these fields describe.
pub(in crate::store) fn endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    Ok(Box::new(Server::new(fields)?))
}

/// Returns the node with this path.
fn root(fields: &Fields) -> Result<String, UrlError> {
    let path = fields.get(Field::Database).unwrap_or_default();
    let path = path.trim_matches('/');
    let is_name = |name: &str| !matches!(name, "" | "." | "..");
    match path {
        "" => Ok(String::new()),
        // What was meant as a password is not shown.
        _ if path.contains('@') || !path.split('/').all(is_name) => {
            let why = "the path after the host is not the path of a node";
            Err(fields.wrong(Field::Database, &why))
        }
        _ => Ok(format!("/{path}")),
    }
}

impl Server {
    fn new(fields: &Fields) -> Result<Self, UrlError> {
        let tls = Tls::new(fields)?;
        let password = fields.get(Field::Password).unwrap_or_default();
        let login = |user: &str| (user.to_owned(), Secret::new(password.to_owned()));
        Ok(Self {
            site: Site::new(fields, tls.is_required(), DEFAULTS)?,
            tls,
            login: fields.get(Field::User).map(login),
            root: root(fields)?,
        })
    }
}

impl Endpoint for Server {
    fn open(&self, limits: Limits) -> Box<dyn Store> {
        Box::new(CellStore::new(ZooKeeperCells::new(self.clone(), limits)))
    }

    fn offers(&self) -> Offers {
        OFFERS
    }

    fn hosts(&self) -> Vec<(String, Box<dyn Endpoint>)> {
        let only = |site| Self {
            site,
            ..self.clone()
        };
        self.site.endpoints(only)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(rest: &str) -> Result<Server, UrlError> {
        let mut fields = Fields::default();
        for (field, text) in read_url(rest)? {
            fields.set(field, text, "test");
        }
        Server::new(&fields)
    }

    #[test]
    fn urls() {
        let all = server("//me:pw@a,b:7/apps/locks?ssl-mode=disabled").expect("a URL");
        assert_eq!(all.to_string(), "a:2181, b:7");
        assert_eq!(all.root, "/apps/locks");
        assert_eq!(
            all.login.as_ref().map(|(user, _)| user.as_str()),
            Some("me")
        );
        assert!(!format!("{all:?}").contains("pw"));
        for plain in ["//localhost", "//localhost/"] {
            let plain = server(plain).expect("a URL");
            assert_eq!((plain.root.as_str(), plain.login), ("", None));
        }
        for wrong in [
            "//a/x,b/x",
            "//h/a//b",
            "//h/../b",
            "//h?settle=1s",
            "//",
            "//u:1/pw@h",
        ] {
            let error = server(wrong).expect_err(wrong);
            assert!(!error.to_string().contains("pw"), "{error}");
        }
    }
}
