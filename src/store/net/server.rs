//! A server's hosts, TLS and login, and the endpoint of every store that has them.

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::credentials::{Credentials, Keyring, RefusedLogins};
use super::server_address::{Peer, ServerAddress};
use super::url::UrlSyntax;
use crate::lock::Grant;
use crate::store::tls::Tls;
use crate::store::{
    Backend, Capabilities, Endpoint, Field, Fields, Limits, Passwords, ReplicaReads, Secret,
    UrlError,
};
use crate::system::clock::Tick;

/// How to reach a server and log in.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) address: ServerAddress,
    pub(crate) tls: Tls,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<Secret>,
    /// The passwords to use if none is given.
    pub(crate) per_host: Passwords,
    pub(super) keyring: Keyring,
    /// Shared by all connections of one store.
    pub(super) refusals: RefusedLogins,
    /// Whether `doctor` is examining this one host. If so, the connection also accepts some servers
    /// that cannot keep locks, such as a Redis replica.
    pub(crate) is_examined: bool,
    pub(crate) replica_reads: ReplicaReads,
    last_login: Arc<Mutex<Option<Range<Tick>>>>,
}

impl Server {
    /// With `tls_on_socket`, requiring TLS does not rule out a Unix socket.
    pub(crate) fn new(
        fields: &Fields,
        url: &UrlSyntax,
        tls_on_socket: bool,
    ) -> Result<Self, UrlError> {
        let tls = Tls::new(fields)?;
        let text = |field| fields.get(field).map(str::to_owned);
        Ok(Self {
            address: ServerAddress::new(fields, tls.is_required() && !tls_on_socket, url)?,
            tls,
            user: text(Field::User),
            password: text(Field::Password).map(Secret::new),
            per_host: fields.passwords.clone(),
            keyring: Keyring::new(fields),
            refusals: RefusedLogins::default(),
            is_examined: false,
            replica_reads: ReplicaReads::Never,
            last_login: Arc::default(),
        })
    }

    pub(super) fn with_credentials(&self, credentials: &Credentials) -> Self {
        let user = credentials.user.clone().filter(|user| !user.is_empty());
        Self {
            // The store may have filled in a default.
            user: user.or_else(|| self.user.clone()),
            password: credentials.password.clone(),
            per_host: credentials.per_host.clone(),
            ..self.clone()
        }
    }

    /// Returns the same server with the credentials of its last successful login, if any.
    pub(crate) fn with_accepted_credentials(&self) -> Self {
        match self.keyring.accepted() {
            Some(credentials) => self.with_credentials(&credentials),
            None => self.clone(),
        }
    }

    /// Lets the next login send passwords that were refused a moment ago.
    pub(crate) fn forget_refusals(&self) {
        self.refusals.forget();
    }

    /// Returns whether to use TLS if this peer offers it. Nobody can eavesdrop on a Unix socket.
    pub(crate) fn wants_tls(&self, peer: &Peer) -> bool {
        match peer {
            Peer::Socket(_) => self.tls.is_required(),
            Peer::Address(..) => !self.tls.is_disabled(),
        }
    }

    pub(crate) fn password(&self) -> Option<&str> {
        self.password.as_ref().map(Secret::reveal)
    }

    /// Returns user and password, if there is a user.
    pub(crate) fn user_and_password(&self) -> Option<(&str, &str)> {
        Some((self.user.as_deref()?, self.password().unwrap_or_default()))
    }

    /// Returns the same server with only one of its hosts.
    pub(crate) fn with_only_host(&self, host: usize) -> Self {
        let mut server = self.clone();
        if let ServerAddress::Hosts(hosts) = &mut server.address {
            *hosts = vec![hosts.swap_remove(host)];
        }
        server
    }

    /// Returns the start and end of the latest login, which all clones of this `Server` share.
    /// Holds `None` until that login has succeeded.
    pub(super) fn last_login(&self) -> MutexGuard<'_, Option<Range<Tick>>> {
        self.last_login
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.address.fmt(f)
    }
}

/// Omits the login: for Redis, even the user may be a password.
impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

#[derive(Clone)]
pub(crate) struct ServerEndpoint {
    name: &'static str,
    server: Server,
    capabilities: Capabilities,
    open: Arc<dyn Fn(Server, Limits) -> Box<dyn Backend> + Send + Sync>,
    /// Whether the store uses all hosts at once instead of choosing one.
    pub(crate) is_quorum: bool,
    pub(crate) sql: Option<SqlAccess>,
}

/// The statements that an SQL store prints for administrators and jobs.
#[derive(Clone)]
pub(crate) struct SqlAccess {
    pub(crate) database: String,
    pub(crate) table: String,
    pub(crate) schema: fn(&Server, database: &str) -> String,
    pub(crate) fence: fn(table: &str, &Grant) -> String,
}

impl ServerEndpoint {
    pub(crate) fn new(
        name: &'static str,
        server: Server,
        capabilities: Capabilities,
        open: impl Fn(Server, Limits) -> Box<dyn Backend> + Send + Sync + 'static,
    ) -> Box<Self> {
        Box::new(Self {
            name,
            server,
            capabilities,
            open: Arc::new(open),
            is_quorum: false,
            sql: None,
        })
    }
}

impl fmt::Debug for ServerEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.identity())
    }
}

impl Endpoint for ServerEndpoint {
    fn open(&self, limits: Limits) -> Box<dyn Backend> {
        self.open_with(limits, ReplicaReads::Never)
    }

    fn open_with(&self, limits: Limits, replica_reads: ReplicaReads) -> Box<dyn Backend> {
        let server = Server {
            replica_reads,
            refusals: RefusedLogins::default(),
            ..self.server.clone()
        };
        (self.open)(server, limits)
    }

    fn identity(&self) -> String {
        format!("{} at {}", self.name, self.server)
    }

    fn hosts(&self) -> Vec<(String, Box<dyn Endpoint>)> {
        let ServerAddress::Hosts(hosts) = &self.server.address else {
            return Vec::new();
        };
        if self.is_quorum {
            return Vec::new();
        }

        let mut endpoints: Vec<(String, Box<dyn Endpoint>)> = Vec::new();
        for host in 0..hosts.len() {
            let mut endpoint = self.clone();
            endpoint.server = self.server.with_only_host(host);
            endpoint.server.is_examined = true;
            endpoints.push((endpoint.server.to_string(), Box::new(endpoint)));
        }
        endpoints
    }

    fn overdue_at(&self, asked: Tick, timeout: Duration) -> Option<Tick> {
        if self.sql.is_none() {
            return Some(asked + timeout);
        }

        // A login takes about three round trips, and a call one or two.
        let login = self.server.last_login().clone()?;
        let login_took = login.end - login.start;
        Some(asked.max(login.end) + timeout.max(login_took))
    }

    fn offers(&self) -> Capabilities {
        self.capabilities
    }

    fn schema(&self) -> Option<String> {
        let sql = self.sql.as_ref()?;
        Some((sql.schema)(&self.server, &sql.database))
    }

    fn table(&self) -> Option<String> {
        self.sql.as_ref().map(|sql| sql.table.clone())
    }

    fn fence(&self, grant: &Grant) -> Option<String> {
        self.sql.as_ref().map(|sql| (sql.fence)(&sql.table, grant))
    }
}
