//! The settings of Redis.

use std::time::Duration;

use super::health::{self, RedisOptions};
use super::server::RedisBackend;
use crate::durations::duration;
use crate::lock::Ttl;
use crate::store::Field::{Database, Replicas, Settle};
use crate::store::contract::endpoint::Driver;
use crate::store::kv::{KvStore, Quorum};
use crate::store::net::{Server, ServerEndpoint, UrlSyntax};
use crate::store::{
    Backend, Capabilities, Endpoint, Feature, Field, Fields, Limits, Places, UrlError,
};

pub(in crate::store) const DRIVER: Driver = Driver {
    capabilities: Capabilities {
        lacks: &[Feature::History, Feature::Sql],
        ttl: [Ttl::MIN, SETTLE],
        ..Capabilities::everything(&["Redis"])
    },
    read_url: |rest| URL.read(rest),
    endpoint: build_endpoint,
};

const URL: UrlSyntax = UrlSyntax {
    form: "redis://HOST[:PORT]",
    port: 6379,
    place: Places::REDIS,
};

/// How long a server that may have lost leases grants none, unless the URL says otherwise.
const SETTLE: Duration = Duration::from_secs(60);

/// The time limit for each server of a quorum, so that a silent one hardly delays the others.
const QUORUM_LIMIT: Duration = Duration::from_secs(1);

fn build_endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    let server = Server::new(fields, &URL, false)?;
    let options = parse_options(fields, server.address.host_count())?;
    if options.is_quorum && server.address.host_count() < 3 {
        let why = "a quorum needs at least three servers to survive a failure: list three or five \
            hosts";
        return Err(fields.invalid_value(Field::Quorum, why));
    }

    let mut capabilities = DRIVER.capabilities;
    if options.is_quorum {
        capabilities.lacks = &[Feature::History, Feature::Sql, Feature::OverlappingRuns];
    }
    // Limit the TTL to `settle`, so that a lost lease has expired when the server grants again.
    capabilities.ttl[1] = match options.settle {
        Duration::ZERO => Ttl::MAX,
        settle => settle.clamp(Ttl::MIN, Ttl::MAX),
    };

    let open = move |server, limits| open(server, options, limits);
    let mut endpoint = ServerEndpoint::new("redis", server, capabilities, open);
    endpoint.is_quorum = options.is_quorum;
    Ok(endpoint)
}

fn parse_options(fields: &Fields, hosts: usize) -> Result<RedisOptions, UrlError> {
    let settle = match fields.get(Settle) {
        Some(text) => duration(text)
            .map_err(|_| fields.invalid_value(Settle, "must be a duration, such as 60s or 0s"))?,
        None => SETTLE,
    };
    let is_quorum = fields.is_on(Field::Quorum)?;
    let replicas = match parse_number(fields, Replicas)? {
        Some(count) => health::Replicas::Given(count),
        None if is_quorum => health::Replicas::Default(0),
        None => health::Replicas::for_hosts(hosts),
    };

    Ok(RedisOptions {
        settle,
        database: parse_number(fields, Database)?.unwrap_or(0),
        replicas,
        is_quorum,
    })
}

fn parse_number(fields: &Fields, field: Field) -> Result<Option<u32>, UrlError> {
    fields
        .non_empty(field)
        .map(str::parse)
        .transpose()
        .map_err(|_| fields.invalid_value(field, "must be a whole number, 0 or greater"))
}

fn open(server: Server, options: RedisOptions, limits: Limits) -> Box<dyn Backend> {
    if !options.is_quorum {
        return Box::new(KvStore::new(RedisBackend::new(server, options, limits)));
    }

    let per_server = Limits {
        connect: limits.connect.min(QUORUM_LIMIT),
        call: limits.call.min(QUORUM_LIMIT),
        ..limits
    };
    let stores = (0..server.address.host_count())
        .map(|host| {
            KvStore::new(RedisBackend::new(
                server.with_only_host(host),
                options,
                per_server,
            ))
        })
        .collect();
    Box::new(Quorum::new(stores, limits.connect))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_default_to_a_majority_of_the_hosts() {
        use health::Replicas::{Default, Given, Undecided};
        for (query, hosts, expected) in [
            ("", 1, Default(0)),
            ("", 2, Undecided),
            ("replicas=", 2, Undecided),
            ("replicas=0", 2, Given(0)),
            ("", 3, Default(1)),
            ("quorum=0", 3, Default(1)),
            ("replicas=0", 3, Given(0)),
            ("quorum", 3, Default(0)),
            ("", 4, Default(2)),
            ("", 5, Default(2)),
            ("", 6, Default(3)),
        ] {
            let fields = Fields::of_url(URL.read(&format!("//h?{query}")).expect("a URL"));
            let options = parse_options(&fields, hosts).expect("options");
            assert_eq!(options.replicas, expected, "{hosts} hosts, {query:?}");
        }
    }

    #[test]
    fn urls() {
        let fields = |rest| URL.read(rest).map(Fields::of_url);
        let server = |rest| build_endpoint(&fields(rest)?);
        let options = |rest| parse_options(&fields(rest).expect("a URL"), 1).expect("options");
        let five = server("//a,b,c,d,e?quorum").expect("a URL");
        assert!(five.hosts().is_empty(), "they are one store");
        assert_eq!(server("//a,b,c?quorum=0").expect("a URL").hosts().len(), 3);
        let url = "//me:pw@a,b:7/2?settle=10s&replicas=1";
        let all = server(url).expect("a URL");
        assert_eq!(format!("{all:?}"), "redis at a:6379, b:7");
        assert_eq!(
            (options(url).database, options(url).replicas.count()),
            (2, 1)
        );
        assert_eq!(all.offers().ttl[1], Duration::from_secs(10));
        let plain = options("//localhost");
        assert_eq!((plain.database, plain.settle), (0, SETTLE));
        let plain = Server::new(&fields("//localhost").expect("a URL"), &URL, false);
        assert!(!plain.expect("a server").tls.is_required());
        let free = server("//h?settle=0s").expect("a URL");
        assert_eq!(free.offers().ttl[1], Ttl::MAX);
        let local = server("//?socket=/run/redis.sock").expect("a URL");
        assert_eq!(format!("{local:?}"), "redis at the socket /run/redis.sock");
        for wrong in [
            "//h/x",
            "//h?settle=x",
            "//h?replicas=-1",
            "//h?x=1",
            "//",
            "//a,b?quorum",
        ] {
            assert!(server(wrong).is_err(), "{wrong}");
        }
    }
}
