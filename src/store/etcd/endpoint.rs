//! The settings of etcd.

use super::server::EtcdBackend;
use crate::store::contract::endpoint::Driver;
use crate::store::kv::KvStore;
use crate::store::net::{Server, ServerEndpoint, UrlSyntax};
use crate::store::{Capabilities, Endpoint, Feature, Field, Fields, Places, UrlError, UrlFields};

pub(in crate::store) const DRIVER: Driver = Driver {
    capabilities: Capabilities {
        lacks: &[Feature::History, Feature::Sql],
        ..Capabilities::everything(&["etcd"])
    },
    read_url,
    endpoint: build_endpoint,
};

const URL: UrlSyntax = UrlSyntax {
    form: "etcd://HOST[:PORT]",
    port: 2379,
    place: Places::ETCD,
};

fn read_url(rest: &str) -> Result<UrlFields, UrlError> {
    let found = URL.read(rest)?;
    if found.iter().any(|(field, _)| *field == Field::Database) {
        Err(UrlError::new(
            "etcd has no databases: remove the path from the URL",
        ))
    } else {
        Ok(found)
    }
}

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let server = Server::new(fields, &URL, false)?;
    let endpoint = ServerEndpoint::new("etcd", server, DRIVER.capabilities, |server, limits| {
        Box::new(KvStore::new(EtcdBackend::new(server, limits)))
    });
    Ok(endpoint)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(rest: &str) -> Result<Server, UrlError> {
        Server::new(&Fields::of_url(read_url(rest)?), &URL, false)
    }

    #[test]
    fn urls() {
        let all = server("//me:pw@a,b:7").expect("a URL");
        assert_eq!(all.to_string(), "a:2379, b:7");
        let endpoint = crate::store::endpoint("etcd://me:pw@a,b:7", None).expect("a URL");
        assert_eq!(endpoint.hosts().len(), 2);
        assert!(!format!("{all:?} {endpoint:?}").contains("pw"));
        assert_eq!(all.user_and_password(), Some(("me", "pw")));
        let plain = server("//localhost").expect("a URL");
        assert!(plain.user_and_password().is_none() && !plain.tls.is_required());
        for wrong in ["//h/x", "//h?x=1", "//h?settle=1s", "//"] {
            assert!(server(wrong).is_err(), "{wrong}");
        }
    }
}
