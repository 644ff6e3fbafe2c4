//! Where the server listens: hosts and ports, or a Unix socket. Pure.

use std::fmt;
use std::net::Ipv6Addr;

use crate::store::url::{Host, UrlError, parse_hosts, parse_port};
use crate::store::{Endpoint, Field, Fields};

/// What a kind of server adds to the fields.
#[derive(Clone, Copy, Debug)]
pub(in crate::store) struct Defaults {
    /// The port, if no source has one.
    pub(in crate::store) port: u16,
    /// The form of its URLs.
    pub(in crate::store) form: &'static str,
}

/// A host and a port to connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct HostPort {
    pub(in crate::store) name: String,
    pub(in crate::store) port: u16,
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, port) = (self.name.clone(), Some(self.port));
        Host { name, port }.fmt(f)
    }
}

/// Where the server listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) enum Site {
    /// On a Unix socket of this host.
    Socket(String),
    /// On one of these hosts, to be tried in this order.
    Hosts(Vec<HostPort>),
}

impl fmt::Display for Site {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => write!(f, "the socket {path}"),
            Self::Hosts(hosts) => {
                for (number, host) in hosts.iter().enumerate() {
                    let comma = if number == 0 { "" } else { ", " };
                    write!(f, "{comma}{host}")?;
                }
                Ok(())
            }
        }
    }
}

impl Site {
    /// Follows the rules of MySQL's clients: no host, or `localhost` without a port, means
    /// the Unix socket if its path is known, unless `protocol` says otherwise. `needs_tls` is
    /// for servers that have TLS only over TCP.
    ///
    /// # Errors
    ///
    /// Returns an error if there is no host, or a value is invalid.
    pub(in crate::store) fn new(
        fields: &Fields,
        needs_tls: bool,
        defaults: Defaults,
    ) -> Result<Self, UrlError> {
        let socket = fields.get(Field::Socket).filter(|path| !path.is_empty());
        let protocol = protocol(fields)?;
        if protocol == Some(Protocol::Socket) {
            let path = socket
                .ok_or_else(|| fields.wrong(Field::Protocol, &"the socket path is missing"))?;
            if needs_tls {
                return Err(fields.wrong(
                    Field::SslMode,
                    &"this store has no TLS on a Unix socket, which needs none: set \
                      ssl-mode=preferred, or connect to a host",
                ));
            }
            return at_socket(fields, path);
        }
        let hosts = match fields.get(Field::Host).filter(|text| !text.is_empty()) {
            None => None,
            Some(text) => Some(hosts(text).map_err(|error| fields.wrong(Field::Host, &error))?),
        };
        let is_local = hosts.as_ref().is_none_or(
            |hosts| matches!(&hosts[..], [only] if only.name == "localhost" && only.port.is_none()),
        );
        if let Some(path) = socket
            && is_local
            && protocol.is_none()
            && !needs_tls
        {
            return at_socket(fields, path);
        }
        let port = match fields.get(Field::Port) {
            None => defaults.port,
            Some(text) => parse_port(text)
                .ok_or_else(|| fields.wrong(Field::Port, &"not a number from 1 to 65535"))?,
        };
        let hosts = match hosts {
            Some(hosts) => hosts,
            // With a protocol, socket or port, the host defaults to this one.
            None if protocol.is_some() || socket.is_some() || fields.get(Field::Port).is_some() => {
                hosts_of("localhost")
            }
            None => {
                let form = defaults.form;
                return Err(UrlError::new(format!(
                    "the host is missing: expected {form}"
                )));
            }
        };
        let with_port = |host: Host| HostPort {
            name: host.name,
            port: host.port.unwrap_or(port),
        };
        Ok(Self::Hosts(hosts.into_iter().map(with_port).collect()))
    }

    /// Returns the place with only this one of the hosts.
    pub(in crate::store) fn only(&self, host: usize) -> Self {
        match self {
            Self::Hosts(hosts) => Self::Hosts(hosts.get(host).cloned().into_iter().collect()),
            Self::Socket(_) => self.clone(),
        }
    }

    /// Returns an endpoint for each host, with its name, from a function that returns the
    /// server with only this place. A Unix socket has no hosts to choose from.
    pub(in crate::store) fn endpoints<E: Endpoint + fmt::Display + 'static>(
        &self,
        only: impl Fn(Self) -> E,
    ) -> Vec<(String, Box<dyn Endpoint>)> {
        let Self::Hosts(hosts) = self else {
            return Vec::new();
        };
        let all = (0..hosts.len()).map(|host| only(self.only(host)));
        all.map(|server| (server.to_string(), Box::new(server) as Box<dyn Endpoint>))
            .collect()
    }

    /// Returns the number of hosts to choose from.
    pub(in crate::store) fn count(&self) -> usize {
        match self {
            Self::Socket(_) => 1,
            Self::Hosts(hosts) => hosts.len(),
        }
    }
}

/// Longest path of a Unix socket, in bytes, without the zero at its end (unix(7),
/// `sun_path`).
const SOCKET_MAX: usize = 107;

fn at_socket(fields: &Fields, path: &str) -> Result<Site, UrlError> {
    let length = path.len();
    if length > SOCKET_MAX {
        let why = format!(
            "the path has {length} bytes, and a Unix socket allows {SOCKET_MAX}: create a \
             symbolic link to its directory"
        );
        return Err(fields.wrong(Field::Socket, &why));
    }
    Ok(Site::Socket(path.to_owned()))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Tcp,
    Socket,
}

fn protocol(fields: &Fields) -> Result<Option<Protocol>, UrlError> {
    let Some(name) = fields.get(Field::Protocol) else {
        return Ok(None);
    };
    match name.to_ascii_lowercase().as_str() {
        "tcp" => Ok(Some(Protocol::Tcp)),
        "socket" => Ok(Some(Protocol::Socket)),
        _ => Err(fields.wrong(Field::Protocol, &"must be tcp or socket")),
    }
}

fn hosts_of(name: &str) -> Vec<Host> {
    let (name, port) = (name.to_owned(), None);
    vec![Host { name, port }]
}

/// Parses a list of hosts. Option files contain IPv6 addresses without brackets.
fn hosts(text: &str) -> Result<Vec<Host>, UrlError> {
    if text.parse::<Ipv6Addr>().is_ok() {
        return Ok(hosts_of(text));
    }
    parse_hosts(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(texts: &[(Field, &str)], needs_tls: bool) -> String {
        let mut fields = Fields::default();
        for (field, text) in texts {
            fields.set(*field, *text, "test");
        }
        let defaults = Defaults {
            port: 3306,
            form: "x://HOST",
        };
        match Site::new(&fields, needs_tls, defaults) {
            Ok(site) => site.to_string(),
            Err(error) => format!("error: {error}"),
        }
    }

    #[test]
    fn localhost_is_what_mysql_users_mean() {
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
            assert_eq!(site(fields, false), *expected, "{fields:?}");
        }
        assert_eq!(site(&[(Host, "localhost"), socket], true), "localhost:3306");
        for (fields, needs_tls) in [
            (&[][..], false),
            (&[(Protocol, "socket")], false),
            (&[(Protocol, "pipe")], false),
            (&[(Host, "a"), (Port, "0")], false),
            (&[(Host, "a b")], false),
            (&[(Protocol, "socket"), socket], true),
        ] {
            let shown = site(fields, needs_tls);
            assert!(shown.starts_with("error: "), "{fields:?}: {shown}");
        }
        let [fits, long] = [107, 108].map(|length| "/".repeat(length));
        assert_eq!(
            site(&[(Socket, &fits)], false),
            format!("the socket {fits}")
        );
        let shown = site(&[(Socket, &long)], false);
        assert!(
            shown.contains("108 bytes") && shown.contains("107"),
            "{shown}"
        );
        // One that is not used may be anything.
        assert_eq!(site(&[(Host, "a"), (Socket, &long)], false), "a:3306");
    }
}
