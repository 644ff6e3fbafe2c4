//! The server's address and login.

use std::fmt;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::public_key::ServerKey;
use crate::store::net::{self, Defaults, Site, Tls};
use crate::store::{Field, Fields, Said, Secret, UrlError};
use crate::system::clock::Tick;

/// The form of its URLs.
const FORM: &str = "mysql://USER@HOST[:PORT]/DATABASE";

const DEFAULTS: Defaults = Defaults {
    port: 3306,
    form: FORM,
};

/// The sockets of Debian's packages, Red Hat's, and the vendors' archives.
const USUAL_SOCKETS: [&str; 3] = [
    "/run/mysqld/mysqld.sock",
    "/var/lib/mysql/mysql.sock",
    "/tmp/mysql.sock",
];

/// How to reach the server and log in.
#[derive(Clone)]
pub(super) struct Server {
    pub(super) user: Option<String>,
    pub(super) password: Option<Secret>,
    pub(super) site: Site,
    /// The sockets that MySQL's clients may take `localhost` for.
    pub(super) sockets: Vec<String>,
    pub(super) database: String,
    pub(super) tls: Tls,
    pub(super) public_key: ServerKey,
    /// Whether a user-level lock protects each lease.
    pub(super) locks_row: bool,
    pub(super) last_login: Arc<Mutex<Option<Range<Tick>>>>,
}

impl Server {
    /// Returns the server that these fields describe.
    ///
    /// # Errors
    ///
    /// Returns an error if a field is missing or invalid, or if a file cannot be
    /// read.
    pub(super) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let database = fields
            .get(Field::Database)
            .ok_or_else(|| UrlError::new(format!("the database is missing: expected {FORM}")))?;
        let tls = Tls::new(fields)?;
        let locks_row = match fields.get(Field::Lock) {
            None => false,
            Some("row") => true,
            Some(_) => return Err(fields.wrong(Field::Lock, &"must be 'row', if it is given")),
        };
        let is_localhost =
            fields.get(Field::Host) == Some("localhost") && fields.get(Field::Protocol).is_none();
        // Debian's files name a socket even on hosts without a server, and released versions
        // keep the locks of `localhost` with TLS behind its port.
        let source = |field| fields.origin(field)?.split(", line ").next();
        let keeps_tcp =
            is_localhost && tls.is_required() && source(Field::Host) != source(Field::Socket);
        let sockets = match fields.get(Field::Socket) {
            _ if !is_localhost => Vec::new(),
            Some(named) => vec![named.to_owned()],
            None => USUAL_SOCKETS.map(str::to_owned).into(),
        };
        Ok(Self {
            user: fields.get(Field::User).map(str::to_owned),
            password: fields
                .get(Field::Password)
                .map(|text| Secret::new(text.to_owned())),
            site: Site::new(fields, keeps_tcp, DEFAULTS)?,
            sockets,
            database: database.to_owned(),
            tls,
            public_key: ServerKey::new(fields)?,
            locks_row,
            last_login: Arc::default(),
        })
    }

    /// Returns when the latest login of any clone began and ended, once it has succeeded.
    pub(super) fn last_login(&self) -> MutexGuard<'_, Option<Range<Tick>>> {
        self.last_login
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the same server with only this one of its hosts.
    pub(super) fn only(&self, host: usize) -> Self {
        Self {
            site: self.site.only(host),
            ..self.clone()
        }
    }
}

/// Shows the server without its secret.
impl fmt::Display for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.site.fmt(f)
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "mysql at {self}")
    }
}

/// Parameters of a URL, after its `?`.
const PARAMETERS: &[Field] = &[
    Field::Socket,
    Field::SslMode,
    Field::SslCa,
    Field::SslCert,
    Field::SslKey,
    Field::ServerPublicKeyPath,
    Field::GetServerPublicKey,
    Field::Lock,
];

/// Parses the part of a `mysql:` URL after the colon.
pub(in crate::store) fn read_url(rest: &str) -> Result<Said, UrlError> {
    net::read_url(rest, PARAMETERS, DEFAULTS)
}
