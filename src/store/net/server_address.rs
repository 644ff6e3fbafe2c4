//! Where a server listens: hosts and ports, or a Unix socket. Pure.

use std::fmt;
use std::net::{Ipv6Addr, SocketAddr};

use super::url::{Host, UrlSyntax, parse_hosts, parse_port};
use crate::problem::{Problem, problem};
use crate::store::{Field, Fields, UrlError};

/// Longest path of a Unix socket in bytes, without the final zero (unix(7), `sun_path`).
const SOCKET_MAX: usize = 107;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerAddress {
    Socket(String),
    /// In the order in which they are tried.
    Hosts(Vec<Host>),
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => write!(f, "the socket {path}"),
            Self::Hosts(hosts) => f.write_str(&Host::join(hosts, ", ")),
        }
    }
}

impl ServerAddress {
    /// Follows the rules of MySQL's clients: no host, or `localhost` without a port, means
    /// the Unix socket if its path is known, unless `protocol` says otherwise. `needs_tcp` is
    /// for TLS with a server that has none on its socket.
    pub(crate) fn new(fields: &Fields, needs_tcp: bool, url: &UrlSyntax) -> Result<Self, UrlError> {
        let host = fields.non_empty(Field::Host);
        let socket = fields.non_empty(Field::Socket);
        let protocol = fields.get(Field::Protocol).map(str::to_ascii_lowercase);
        let is_local = host.is_none_or(|host| host == "localhost");

        let wrong = |field, why: Problem| Err(fields.invalid_value(field, why));
        match (protocol.as_deref(), socket) {
            (Some("socket"), None) => wrong(Field::Protocol, "no socket path is specified".into()),
            (Some("socket"), _) if needs_tcp => wrong(
                Field::SslMode,
                problem!(
                    "this store does not support TLS over a Unix socket",
                    "a local socket needs no encryption, so set ssl-mode=preferred, or connect \
                     over TCP instead"
                ),
            ),
            (Some("socket"), Some(path)) => Self::from_socket_path(fields, path),
            (None, Some(path)) if is_local && !needs_tcp => Self::from_socket_path(fields, path),
            (None, None) if host.is_none() && fields.get(Field::Port).is_none() => {
                Err(url.missing_field_error(Field::Host))
            }
            (None | Some("tcp"), _) => {
                Self::from_host_list(fields, host.unwrap_or("localhost"), url.port)
            }
            _ => wrong(Field::Protocol, "must be tcp or socket".into()),
        }
    }

    fn from_socket_path(fields: &Fields, path: &str) -> Result<Self, UrlError> {
        let length = path.len();
        if length > SOCKET_MAX {
            let why = format!(
                "the path is {length} bytes long, but the limit for a Unix socket is \
                 {SOCKET_MAX}: use a shorter path, for example through a symbolic link to the \
                 socket's directory"
            );
            return Err(fields.invalid_value(Field::Socket, why));
        }
        Ok(Self::Socket(path.to_owned()))
    }

    fn from_host_list(fields: &Fields, list: &str, default_port: u16) -> Result<Self, UrlError> {
        let port = match fields.get(Field::Port) {
            Some(digits) => parse_port(digits).ok_or_else(|| {
                fields.invalid_value(Field::Port, "must be a number from 1 to 65535")
            })?,
            None => default_port,
        };

        // Option files contain IPv6 addresses without brackets.
        let hosts = match list.parse::<Ipv6Addr>() {
            Ok(_) => parse_hosts(&format!("[{list}]"), port),
            Err(_) => parse_hosts(list, port),
        };
        hosts
            .map(Self::Hosts)
            .map_err(|why| fields.invalid_value(Field::Host, why))
    }

    /// Returns the number of hosts to choose from.
    pub(crate) fn host_count(&self) -> usize {
        match self {
            Self::Socket(_) => 1,
            Self::Hosts(hosts) => hosts.len(),
        }
    }
}

/// The other end of a connection: one exact server, not just a host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Peer {
    Socket(String),
    /// The name of the host, for its certificate, and one of its addresses.
    Address(String, SocketAddr),
}

impl Peer {
    /// Returns the name that its certificate must be for.
    pub(crate) fn host_name(&self) -> &str {
        match self {
            Self::Socket(_) => "localhost",
            Self::Address(host, _) => host,
        }
    }

    /// Returns whether what is sent to it stays on this host.
    pub(crate) fn is_local(&self) -> bool {
        match self {
            Self::Socket(_) => true,
            Self::Address(_, address) => address.ip().to_canonical().is_loopback(),
        }
    }
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => f.write_str(path),
            Self::Address(_, address) => address.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(texts: &[(Field, &str)], needs_tls: bool) -> String {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.set(*field, *text, "test");
        }
        let syntax = UrlSyntax {
            place: crate::store::Places::ETCD,
            port: 3306,
            form: "x://HOST",
        };
        match ServerAddress::new(&fields, needs_tls, &syntax) {
            Ok(address) => address.to_string(),
            Err(error) => format!("error: {error}"),
        }
    }

    #[test]
    fn localhost_follows_mysql_conventions() {
        use Field::{Host, Port, Protocol, Socket};
        let socket = (Socket, "/s");
        let cases: &[(&[(Field, &str)], &str)] = &[
            (&[(Host, "localhost")], "localhost:3306"),
            (&[(Host, "localhost"), socket], "the socket /s"),
            (&[(Host, "localhost:3306"), socket], "localhost:3306"),
            (
                &[(Host, "localhost"), socket, (Port, "33")],
                "the socket /s",
            ),
            (&[(Host, "localhost"), (Port, "33")], "localhost:33"),
            (
                &[(Host, "localhost"), socket, (Protocol, "TCP")],
                "localhost:3306",
            ),
            (&[(Host, "127.0.0.1"), socket], "127.0.0.1:3306"),
            (&[(Host, "::1"), (Port, "33")], "[::1]:33"),
            (&[(Host, "a,b:7"), (Port, "33")], "a:33, b:7"),
            (&[socket], "the socket /s"),
            (&[(Port, "33")], "localhost:33"),
            (&[(Protocol, "tcp")], "localhost:3306"),
            (
                &[(Host, "db"), socket, (Protocol, "socket")],
                "the socket /s",
            ),
        ];
        for (fields, expected) in cases {
            assert_eq!(address(fields, false), *expected, "{fields:?}");
        }
        assert_eq!(
            address(&[(Host, "localhost"), socket], true),
            "localhost:3306"
        );
        for (fields, needs_tls) in [
            (&[][..], false),
            (&[(Protocol, "socket")], false),
            (&[(Protocol, "pipe")], false),
            (&[(Host, "a"), (Port, "0")], false),
            (&[(Host, "a b")], false),
            (&[(Protocol, "socket"), socket], true),
        ] {
            let shown = address(fields, needs_tls);
            assert!(shown.starts_with("error: "), "{fields:?}: {shown}");
        }
        let [fits, long] = [107, 108].map(|length| "/".repeat(length));
        assert_eq!(
            address(&[(Socket, &fits)], false),
            format!("the socket {fits}")
        );
        let shown = address(&[(Socket, &long)], false);
        assert!(
            shown.contains("108 bytes") && shown.contains("107"),
            "{shown}"
        );
        // The path of an unused socket is not validated.
        assert_eq!(address(&[(Host, "a"), (Socket, &long)], false), "a:3306");
    }
}
