//! The settings of a database in PostgreSQL, with the meaning that libpq gives them.

use std::path::Path;

use nix::unistd::{User, geteuid};

use super::url::URL;
use crate::problem::problem;
use crate::store::Field::{self, Host, Port, SslCa, SslCert, SslKey, SslMode};
use crate::store::net::{Dial, Peer, Server, parse_port};
use crate::store::{Fields, UrlError};

/// Where the packages of Debian and Red Hat put the socket. Not /tmp, where anybody can listen.
const SOCKETS: &str = "/var/run/postgresql";
const SOCKET_NAME: &str = "/.s.PGSQL.";

/// The system's CA bundles on Debian and Red Hat.
const CA_BUNDLES: [&str; 2] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
];

/// Whether the proof of the password covers the server's certificate: `channel_binding`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BindingMode {
    Disable,
    Prefer,
    Require,
}

#[derive(Clone, Debug)]
pub(super) struct Database {
    pub(super) server: Server,
    pub(super) name: String,
    /// Whether an advisory lock protects each lease.
    pub(super) locks_session: bool,
    pub(super) binding: BindingMode,
    fields: Fields,
}

impl Database {
    pub(super) fn new(fields: &Fields) -> Result<Self, UrlError> {
        // libpq's default, the user's name, would give each user their own locks.
        let name = fields
            .non_empty(Field::Database)
            .ok_or_else(|| URL.missing_field_error(Field::Database))?
            .to_owned();
        let locks_session = match fields.get(Field::Lock) {
            None => false,
            Some("session" | "row") => true,
            Some(_) => {
                return Err(fields.invalid_value(
                    Field::Lock,
                    "must be 'session' or left \
                unset",
                ));
            }
        };
        let binding = match fields.text_and_origin(Field::ChannelBinding) {
            None | Some(("prefer", _)) => BindingMode::Prefer,
            Some(("disable", _)) => BindingMode::Disable,
            Some(("require", _)) => BindingMode::Require,
            Some((_, origin)) => {
                return Err(UrlError::with_known_source(problem!(
                    "channel_binding ({origin}): must be disable, prefer or require"
                )));
            }
        };

        let mut fields = fields.clone();
        translate_tls(&mut fields)?;
        translate_host_and_port(&mut fields)?;
        let mut server = Server::new(&fields, &URL, false)?;
        server.tls.adopt_libpq_rules();

        let user = server
            .user
            .filter(|user| !user.is_empty())
            .or_else(login_name)
            .ok_or_else(|| URL.missing_field_error(Field::User))?;
        server.user = Some(user);

        Ok(Self {
            server,
            name,
            locks_session,
            binding,
            fields,
        })
    }

    /// Returns the user whose process must be behind a socket: `requirepeer`.
    pub(super) fn server_user(&self) -> Option<&str> {
        self.fields.non_empty(Field::Requirepeer)
    }

    /// Returns whether the URL says to begin with the TLS handshake. dblock always asks for TLS first,
    /// which every server accepts, but not every proxy.
    pub(super) fn asks_for_direct_tls(&self) -> bool {
        self.fields.get(Field::SslNegotiation) == Some("direct")
    }

    /// Returns whether `require_auth` admits a login method. It lists either those that it
    /// admits, or with `!` those that it forbids.
    pub(super) fn allows_auth_method(&self, method: &str) -> bool {
        let Some(list) = self.fields.non_empty(Field::RequireAuth) else {
            return true;
        };

        let is_listed = list
            .split(',')
            .any(|entry| entry.trim_start_matches('!') == method);
        if list.starts_with('!') {
            !is_listed
        } else {
            is_listed
        }
    }

    /// Returns the given password, or else the one that the password file has for the peer.
    pub(super) fn password(&self, Dial { server, peer, .. }: &Dial<'_>) -> Option<String> {
        if let Some(given) = server.password()
            && !given.is_empty()
        {
            return Some(given.to_owned());
        }

        let (host, port) = match peer {
            Peer::Address(host, address) => (&**host, address.port().to_string()),
            Peer::Socket(path) => match path.rsplit_once(SOCKET_NAME)? {
                (SOCKETS, port) => ("localhost", port.to_owned()),
                (folder, port) => (folder, port.to_owned()),
            },
        };
        server
            .per_host
            .find([host, &port, &self.name, user(server)])
    }

    /// Returns the parameters that open a session.
    pub(super) fn startup_parameters<'a>(
        &'a self,
        server: &'a Server,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let application = self.fields.get(Field::ApplicationName).unwrap_or("dblock");
        let options = self
            .fields
            .get(Field::Options)
            .map(|text| ("options", text));
        let always = [
            ("user", user(server)),
            ("database", &self.name),
            ("client_encoding", "UTF8"),
            ("application_name", application),
        ];
        always.into_iter().chain(options)
    }
}

pub(super) fn user(server: &Server) -> &str {
    server.user.as_deref().unwrap_or_default()
}

fn login_name() -> Option<String> {
    let user = User::from_uid(geteuid()).ok().flatten()?;
    Some(user.name)
}

/// Sets a field to a value that follows from `source`.
fn set_derived_field(fields: &mut Fields, field: Field, text: &str, source: Field) {
    let origin = fields.origin(source).unwrap_or("default").to_owned();
    fields.set(field, text, &origin);
}

fn translate_tls(fields: &mut Fields) -> Result<(), UrlError> {
    let authority = fields
        .non_empty(SslCa)
        .or(fields.non_empty(Field::SslCapath));
    let given = fields
        .get(SslMode)
        .map(|name| name.to_ascii_lowercase().replace('_', "-"));

    let mode = match (given.as_deref(), authority) {
        (Some("verify-full" | "verify-identity"), _) | (None, Some(_)) => "verify-identity",
        // Anybody can get some certificate from a public authority.
        (_, Some("system")) => {
            return Err(fields.invalid_value(
                SslMode,
                "must be verify-full when \
                sslrootcert=system is set",
            ));
        }
        (Some("disable" | "disabled"), _) => "disabled",
        (Some("allow" | "prefer" | "preferred") | None, _) => "preferred",
        (Some("require" | "required"), None) | (Some("no-verify"), _) => "required",
        (Some("require" | "required" | "verify-ca"), _) => "verify-ca",
        _ => {
            let why = "must be disable, allow, prefer, require, verify-ca or verify-full";
            return Err(fields.invalid_value(SslMode, why));
        }
    };

    if authority == Some("system") {
        // Without a system bundle, the built-in CA certificates are used.
        let bundle = CA_BUNDLES.into_iter().find(|path| Path::new(path).exists());
        set_derived_field(fields, SslCa, bundle.unwrap_or_default(), SslCa);
    }
    set_derived_field(fields, SslMode, mode, SslMode);
    if mode == "disabled" {
        unset_tls_files(fields);
    }
    Ok(())
}

fn unset_tls_files(fields: &mut Fields) {
    use Field::{SslCapath, SslCrl, SslCrlpath, SslFp, SslFplist, TlsVersion};

    let trust = [SslCa, SslCapath, SslCrl, SslCrlpath, SslFp, SslFplist];
    for field in trust.into_iter().chain([SslCert, SslKey, TlsVersion]) {
        fields.unset(field);
    }
}

/// A host may be the directory of a socket, and there may be a port for each host.
fn translate_host_and_port(fields: &mut Fields) -> Result<(), UrlError> {
    let hosts: Vec<_> = fields
        .non_empty(Host)
        .unwrap_or(SOCKETS)
        .split(',')
        .collect();
    let ports = fields
        .non_empty(Port)
        .unwrap_or("5432")
        .split(',')
        .map(parse_port)
        .collect::<Option<Vec<_>>>()
        .ok_or_else(|| fields.invalid_value(Port, "must be a number from 1 to 65535"))?;

    match (&hosts[..], &ports[..]) {
        ([folder], [port]) if folder.starts_with('/') => {
            let path = format!("{folder}{SOCKET_NAME}{port}");
            set_derived_field(fields, Field::Socket, &path, Host);
            // PostgreSQL has no TLS on a socket, and libpq ignores the settings there.
            fields.unset(Host);
            fields.unset(SslMode);
            unset_tls_files(fields);
        }
        _ if ports.len() > 1 && ports.len() != hosts.len() => {
            return Err(fields.invalid_value(
                Port,
                "specify either a single port or one port for \
                each host",
            ));
        }
        _ if hosts.iter().any(|host| host.starts_with('/')) => {
            return Err(fields.invalid_value(
                Host,
                problem!(
                    "if a socket is used, it must be the only host",
                    "remove the other hosts"
                ),
            ));
        }
        (_, [_]) => {}
        _ => {
            let addresses: Vec<_> = hosts
                .iter()
                .zip(ports)
                .map(|(host, port)| format!("{host}:{port}"))
                .collect();
            set_derived_field(fields, Host, &addresses.join(","), Host);
            fields.unset(Port);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Address;

    fn read(url: &str) -> Result<Database, UrlError> {
        Database::new(&Address::read(url, "the URL")?.fields)
    }

    #[test]
    fn urls_mean_what_they_mean_to_other_clients() {
        for (url, place, needs_tls) in [
            (
                "postgres://u@/d",
                "/var/run/postgresql/.s.PGSQL.5432",
                false,
            ),
            ("postgres://u@:7/d", "/var/run/postgresql/.s.PGSQL.7", false),
            (
                "postgres://u@%2Fa%2Fb:7/d?sslmode=require",
                "/a/b/.s.PGSQL.7",
                false,
            ),
            (
                "postgres://u@localhost:7/d?host=/sql/p:r:i",
                "/sql/p:r:i/.s.PGSQL.7",
                false,
            ),
            (
                "postgres://u@localhost/d?ssl=true&sslmode=allow",
                "localhost:5432",
                false,
            ),
            (
                "postgresql://u@a,[::1]:7/d?target_session_attrs=primary",
                "a:5432, [::1]:7",
                false,
            ),
            ("postgresql://u@[::1]/d?port=7", "[::1]:7", false),
            (
                "postgresql://?host=a,b&port=1,2&user=u&dbname=d",
                "a:1, b:2",
                false,
            ),
            (
                "postgresql+psycopg2://u@/d?host=a:1&host=b:2",
                "a:1, b:2",
                false,
            ),
            ("postgresql+asyncpg://u@a/d?ssl=require", "a:5432", true),
            (
                "jdbc:postgresql://a/d?user=u&ssl=true&ApplicationName=x",
                "a:5432",
                true,
            ),
            (
                "postgresql://u:p@a/d?sslmode=require&channel_binding=require",
                "a:5432",
                true,
            ),
            (
                "postgres://u@a:7/d?pgbouncer=true&schema=public&connect_timeout=9",
                "a:7",
                false,
            ),
            (
                "postgres://u@a/d?sslrootcert=system&options=endpoint%3De",
                "a:5432",
                true,
            ),
        ] {
            let database = read(url).expect(url);
            let shown = database.server.to_string().replace("the socket ", "");
            let found = (&*shown, database.server.tls.is_required());
            assert_eq!(found, (place, needs_tls), "{url}");
            assert_eq!(
                (user(&database.server), &*database.name),
                ("u", "d"),
                "{url}"
            );
        }
    }

    #[test]
    fn an_unclear_url_is_refused_without_its_password() {
        for (rest, advice) in [
            ("u@a", "database is missing"),
            ("u:SECRET/d", "port"),
            (":SECRET/d", "port"),
            ("u:SECRET?application_name=SECRET@a/d", "port"),
            ("a/d?target_session_attrs=standby", "primary"),
            ("a/d?sslmode=require&sslrootcert=system", "verify-full"),
            ("a/d?sslmode=SECRET", "verify-full"),
            ("a/d?channel_binding=SECRET", "prefer or require"),
            ("a/d?gssencmode=require", "unknown parameter 'gssencmode'"),
            ("a/d?options=o&password=x&SECRET=y", "parameter 3"),
            ("a/d?host=b;password=SECRET", "'&'"),
            ("a/d?application_name=b;password=SECRET", "'&'"),
            ("a,b,c/d?port=1,2", "each host"),
            ("a,%2Fb/d", "only host"),
            ("a/d?lock=table", "session"),
        ] {
            let error = read(&format!("postgres://{rest}"))
                .expect_err(rest)
                .to_string();
            assert!(
                error.contains(advice) && !error.contains("SECRET"),
                "{error}"
            );
        }
    }
}
