//! The server's address and settings, from its URL and other sources.

use std::fmt;
use std::time::Duration;

use super::server::RedisCells;
use crate::lock::Ttl;
use crate::store::cells::{CellStore, Quorum};
use crate::store::net::{self, Defaults, Site, Tls};
use crate::store::url::UrlError;
use crate::store::{Endpoint, Feature, Field, Fields, Limits, Offers, Said, Secret, Store};

/// The form of its URLs.
const FORM: &str = "redis://HOST[:PORT]";

const DEFAULTS: Defaults = Defaults {
    port: 6379,
    form: FORM,
};

/// How long a server that may have lost leases grants none, unless the URL says otherwise.
const SETTLE: Duration = Duration::from_secs(60);

/// Longest time that one of several independent servers may take, so that those that do not
/// answer hold up the others little.
const PATIENCE: Duration = Duration::from_secs(1);

/// What it offers. A lease must be over when a server begins to grant again.
pub(in crate::store) const OFFERS: Offers = Offers {
    lacks: &[Feature::History, Feature::Sql],
    ttl: [Ttl::MIN, SETTLE],
    ..Offers::everything(&["Redis"])
};

/// Parameters of a URL, after its `?`.
const PARAMETERS: &[Field] = &[
    Field::Socket,
    Field::SslMode,
    Field::SslCa,
    Field::SslCert,
    Field::SslKey,
    Field::Settle,
    Field::Replicas,
    Field::Quorum,
];

/// How to reach a server and log in, and what to expect of it.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) site: Site,
    pub(super) tls: Tls,
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) database: u32,
    /// How long the server grants nothing when it may have lost leases.
    pub(super) settle: Duration,
    /// Number of replicas that must confirm a lease.
    pub(super) replicas: u32,
    /// Whether the hosts are independent servers, most of which have to agree.
    quorum: bool,
    /// Whether it is one host for the doctor, who also looks at those that cannot keep locks.
    pub(super) examined: bool,
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.site.fmt(f)
    }
}

/// Shows the server without its secret.
impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "redis at {self}")
    }
}

/// Parses the part of a `redis:` URL after the colon.
pub(in crate::store) fn read_url(rest: &str) -> Result<Said, UrlError> {
    net::read_url(rest, PARAMETERS, DEFAULTS)
}

/// Returns the endpoint that these fields describe.
pub(in crate::store) fn endpoint(fields: &Fields) -> Result<Box<dyn Endpoint>, UrlError> {
    Ok(Box::new(Server::new(fields)?))
}

/// Returns the number in a field, or 0.
fn number(fields: &Fields, field: Field) -> Result<u32, UrlError> {
    let text = fields.get(field).filter(|text| !text.is_empty());
    let number = text.map_or(Ok(0), str::parse);
    number.map_err(|_| fields.wrong(field, &"not a number"))
}

impl Server {
    fn new(fields: &Fields) -> Result<Self, UrlError> {
        let tls = Tls::new(fields)?;
        let settle = fields.get(Field::Settle).map(crate::cli::duration);
        let settle = settle
            .transpose()
            .map_err(|_| fields.wrong(Field::Settle, &"not a length of time, such as 60s or 0s"))?;
        let site = Site::new(fields, tls.is_required(), DEFAULTS)?;
        let quorum = fields.is_on(Field::Quorum)?;
        if quorum && site.count() < 3 {
            let why = "two servers cannot outvote one: name three or five hosts";
            return Err(fields.wrong(Field::Quorum, &why));
        }
        Ok(Self {
            site,
            tls,
            user: fields.get(Field::User).map(str::to_owned),
            password: fields
                .get(Field::Password)
                .map(|text| Secret::new(text.to_owned())),
            database: number(fields, Field::Database)?,
            settle: settle.unwrap_or(SETTLE),
            replicas: number(fields, Field::Replicas)?,
            quorum,
            examined: false,
        })
    }

    /// Returns a server for each host.
    fn each(&self) -> impl Iterator<Item = Self> {
        (0..self.site.count()).map(|host| Self {
            site: self.site.only(host),
            ..self.clone()
        })
    }
}

impl Endpoint for Server {
    fn open(&self, limits: Limits) -> Box<dyn Store> {
        let open = |server, limits| CellStore::new(RedisCells::new(server, limits));
        if !self.quorum {
            return Box::new(open(self.clone(), limits));
        }
        let each = Limits {
            connect: limits.connect.min(PATIENCE),
            call: limits.call.min(PATIENCE),
            ..limits
        };
        let servers = self.each().map(|server| open(server, each));
        Box::new(Quorum::new(servers.collect(), limits.connect))
    }

    fn offers(&self) -> Offers {
        let longest = match self.settle {
            Duration::ZERO => Ttl::MAX,
            settle => settle.clamp(Ttl::MIN, Ttl::MAX),
        };
        Offers {
            ttl: [Ttl::MIN, longest],
            ..OFFERS
        }
    }

    fn hosts(&self) -> Vec<(String, Box<dyn Endpoint>)> {
        let only = |site| Self {
            site,
            examined: true,
            ..self.clone()
        };
        match self.quorum {
            true => Vec::new(),
            false => self.site.endpoints(only),
        }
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
        let five = server("//a,b,c,d,e?quorum").expect("a URL");
        assert!(five.quorum);
        assert!(five.hosts().is_empty(), "they are one store");
        assert!(!server("//a,b,c?quorum=0").expect("a URL").quorum);
        let all = "//me:pw@a,b:7/2?settle=10s&replicas=1";
        let all = server(all).expect("a URL");
        assert_eq!(all.to_string(), "a:6379, b:7");
        assert_eq!((all.database, all.replicas), (2, 1));
        assert_eq!(all.offers().ttl[1], Duration::from_secs(10));
        assert!(!format!("{all:?}").contains("pw"));
        let plain = server("//localhost").expect("a URL");
        assert_eq!((plain.database, plain.settle), (0, SETTLE));
        assert!(!plain.tls.is_required());
        let free = server("//h?settle=0s").expect("a URL");
        assert_eq!(free.offers().ttl[1], Ttl::MAX);
        let local = server("//?socket=/run/redis.sock").expect("a URL");
        assert_eq!(local.to_string(), "the socket /run/redis.sock");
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
