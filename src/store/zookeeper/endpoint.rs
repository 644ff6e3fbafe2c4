//! The settings of ZooKeeper.

use super::server::ZooKeeperBackend;
use crate::store::contract::endpoint::Driver;
use crate::store::kv::KvStore;
use crate::store::net::{Server, ServerEndpoint, UrlSyntax};
use crate::store::{Capabilities, Endpoint, Feature, Field, Fields, Places, UrlError, UrlFields};
use crate::url::UrlParts;

pub(in crate::store) const DRIVER: Driver = Driver {
    // No TTL limit is set here, because only the server knows its `maxSessionTimeout`.
    capabilities: Capabilities {
        lacks: &[Feature::History, Feature::Sql],
        ..Capabilities::everything(&["ZooKeeper"])
    },
    read_url,
    endpoint: build_endpoint,
};

const URL: UrlSyntax = UrlSyntax {
    form: "zookeeper://HOST[:PORT]",
    port: 2181,
    place: Places::ZOOKEEPER,
};

fn read_url(rest: &str) -> Result<UrlFields, UrlError> {
    match rest.strip_prefix("//").map(UrlParts::parse) {
        // Unlike a database name, the path may contain slashes, so escape them for the parser.
        Some(parts) if parts.relative_path().contains('/') => {
            let path = parts.relative_path().replace('/', "%2F");
            URL.read(&format!("//{}/{path}?{}", parts.authority, parts.query))
        }
        _ => URL.read(rest),
    }
}

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let server = Server::new(fields, &URL, false)?;
    let root = root_path(fields)?;
    let endpoint = ServerEndpoint::new(
        "ZooKeeper",
        server,
        DRIVER.capabilities,
        move |server, limits| {
            let backend = ZooKeeperBackend::new(server, root.clone(), limits);
            Box::new(KvStore::new(backend))
        },
    );
    Ok(endpoint)
}

/// Returns the parent of all of dblock's nodes: empty, or `/` and a path.
fn root_path(fields: &Fields) -> Result<String, UrlError> {
    let path = fields
        .get(Field::Database)
        .unwrap_or_default()
        .trim_matches('/');
    if path.is_empty() {
        return Ok(String::new());
    }

    let has_invalid_name = path.split('/').any(|name| matches!(name, "" | "." | ".."));
    if path.contains('@') || has_invalid_name {
        // The path is not quoted, because it may be part of a password.
        let why = "the path after the host is not a valid ZooKeeper node path";
        return Err(fields.invalid_value(Field::Database, why));
    }
    Ok(format!("/{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(rest: &str) -> Result<(Server, String), UrlError> {
        let fields = Fields::of_url(read_url(rest)?);
        Ok((Server::new(&fields, &URL, false)?, root_path(&fields)?))
    }

    #[test]
    fn urls() {
        let (all, root) = server("//me:pw@a,b:7/apps/locks?ssl-mode=disabled").expect("a URL");
        assert_eq!(all.to_string(), "a:2181, b:7");
        assert_eq!(root, "/apps/locks");
        assert_eq!(all.user_and_password(), Some(("me", "pw")));
        assert!(!format!("{all:?}").contains("pw"));
        for plain in ["//localhost", "//localhost/"] {
            let (plain, root) = server(plain).expect("a URL");
            assert_eq!((root.as_str(), plain.user_and_password()), ("", None));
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
