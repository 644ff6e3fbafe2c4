//! The settings of a database in MySQL.

use super::public_key::ServerKey;
use crate::store::net::{Server, ServerAddress, UrlSyntax, parse_port};
use crate::store::{Field, Fields, Places, UrlError};

pub(super) const URL: UrlSyntax = UrlSyntax {
    form: "mysql://USER@HOST[:PORT]/DATABASE",
    port: 3306,
    place: Places::MYSQL,
};

/// The sockets of Debian's packages, Red Hat's, and the vendors' archives.
const USUAL_SOCKETS: [&str; 3] = [
    "/run/mysqld/mysqld.sock",
    "/var/lib/mysql/mysql.sock",
    "/tmp/mysql.sock",
];

#[derive(Clone, Debug)]
pub(super) struct Database {
    pub(super) server: Server,
    pub(super) name: String,
    /// The sockets that `localhost` may mean to MySQL's clients.
    pub(super) sockets: Vec<String>,
    /// The fallback port if TLS is required on a socket.
    pub(super) port: Option<LocalPort>,
    pub(super) public_key: ServerKey,
    /// Whether a user-level lock protects each lease.
    pub(super) locks_row: bool,
}

/// A TCP port of `localhost`.
#[derive(Clone, Copy, Debug)]
pub(super) struct LocalPort {
    pub(super) number: u16,
    /// Whether the settings name it, as opposed to the default.
    pub(super) is_named: bool,
}

impl Database {
    pub(super) fn new(fields: &Fields) -> Result<Self, UrlError> {
        let name = fields
            .get(Field::Database)
            .ok_or_else(|| URL.missing_field_error(Field::Database))?;
        let locks_row = match fields.get(Field::Lock) {
            None => false,
            Some("row") => true,
            Some(_) => {
                return Err(fields.invalid_value(Field::Lock, "the only valid value is 'row'"));
            }
        };

        let is_localhost =
            fields.get(Field::Host) == Some("localhost") && fields.get(Field::Protocol).is_none();
        let sockets = match fields.get(Field::Socket) {
            _ if !is_localhost => Vec::new(),
            Some(named) => vec![named.to_owned()],
            None => USUAL_SOCKETS.map(str::to_owned).into(),
        };

        // Debian's files name a socket even on hosts without a server, and released versions
        // reach `localhost` over TCP if TLS is required.
        let tls_on_socket = !is_localhost
            || field_source(fields, Field::Host) == field_source(fields, Field::Socket);
        let server = Server::new(&without_unneeded_tls(fields), &URL, tls_on_socket)?;

        Ok(Self {
            port: fallback_port(fields, &server),
            server,
            name: name.to_owned(),
            sockets,
            public_key: ServerKey::new(fields)?,
            locks_row,
        })
    }
}

/// Returns where a field was set. Two lines of one file count as the same source.
fn field_source(fields: &Fields, field: Field) -> Option<&str> {
    fields.origin(field)?.split(", line ").next()
}

/// A socket needs no TLS, so TLS settings that are meant for other servers must not turn it on.
fn without_unneeded_tls(fields: &Fields) -> Fields {
    let has_socket = matches!(
        ServerAddress::new(fields, false, &URL),
        Ok(ServerAddress::Socket(_))
    );
    let asks_for_tls = fields.has(Field::SslMode) || fields.has(Field::SslCa);

    let mut relevant = fields.clone();
    if has_socket && !asks_for_tls {
        for field in [Field::SslCapath, Field::SslFp, Field::SslFplist] {
            relevant.unset(field);
        }
    }
    relevant
}

/// See [`Database::port`].
fn fallback_port(fields: &Fields, server: &Server) -> Option<LocalPort> {
    let is_tls_on_socket = matches!(server.address, ServerAddress::Socket(_))
        && server.tls.is_required()
        && fields.get(Field::Protocol).is_none();
    if !is_tls_on_socket {
        return None;
    }

    let named = fields.get(Field::Port).and_then(parse_port);
    Some(LocalPort {
        number: named.unwrap_or(URL.port),
        is_named: named.is_some(),
    })
}
