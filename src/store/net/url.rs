//! A server's URL: `//[user[:password]@]host[:port][,host…]/database[?name=value…]`. Pure.
//!
//! The drivers' own parsers support neither several hosts nor the options that MySQL users
//! expect, and their errors quote the URL.

use std::fmt;
use std::net::Ipv6Addr;

use percent_encoding::percent_decode_str;

use crate::problem::{Advice, Problem, problem};
use crate::store::tls::TlsMode;
use crate::store::{Field, Secret, UrlError, UrlFields};
use crate::url::{UrlParts, normalise_parameter_name, password_in_parameter};

pub(crate) const TLS_PARAMETERS: &[Field] =
    &[Field::SslMode, Field::SslCa, Field::SslCert, Field::SslKey];

/// The URLs of one kind of server.
pub(crate) struct UrlSyntax {
    pub(crate) form: &'static str,
    /// The default port.
    pub(crate) port: u16,
    /// The supported query parameters.
    pub(crate) parameters: &'static [Field],
}

impl UrlSyntax {
    /// Parses the part of a URL after the scheme's colon.
    pub(crate) fn read(&self, rest: &str) -> Result<UrlFields, UrlError> {
        self.parse(rest).map_err(UrlError::new)
    }

    pub(crate) fn missing_field_error(&self, field: Field) -> UrlError {
        UrlError::new(format!(
            "the {} is missing: expected {}",
            field.name(),
            self.form
        ))
    }

    fn parse(&self, rest: &str) -> Result<UrlFields, Problem> {
        let parts = split_checked(rest)?;
        let mut fields = self.parse_before_query(parts)?;
        self.add_parameters(parts.query, &mut fields)?;

        for (field, text) in &fields {
            // All other fields appear in messages.
            if *field != Field::Password {
                Secret::reject_embedded_password(text)?;
            }
        }
        Ok(fields)
    }

    /// Returns the fields in the login, the hosts and the path.
    fn parse_before_query(&self, parts: UrlParts<'_>) -> Result<UrlFields, Problem> {
        let hosts = parse_hosts(parts.hosts, self.port)?;
        // A URL is taken literally: without a port it means the default port, whatever other
        // sources say. Only `localhost` may still turn out to be a socket.
        let list = match percent_decode(parts.hosts)? {
            local if local == "localhost" => local,
            _ => Host::join(&hosts, ","),
        };

        let database = parts.relative_path();
        if database.contains('/') {
            return Err(with_password_hint(
                "the database name must not contain an unencoded '/'",
            ));
        }

        let mut fields = vec![
            (Field::Host, list),
            (Field::User, percent_decode(parts.user())?),
            (Field::Database, percent_decode(database)?),
        ];
        fields.retain(|(_, text)| !text.is_empty());
        if let Some(password) = parts.password() {
            fields.push((Field::Password, percent_decode(password)?));
        }
        Ok(fields)
    }

    fn add_parameters(&self, query: &str, fields: &mut UrlFields) -> Result<(), Problem> {
        // A syntax error is reported even if an unknown name precedes it.
        let mut pairs = Vec::new();
        for (place, pair) in numbered_pairs(query) {
            pairs.push((place, parse_pair(pair)?));
        }

        for (place, (name, value)) in pairs {
            let Some(field) =
                self.parameter_field(&name, || unknown_parameter_message(query, place))?
            else {
                continue;
            };

            // If a parameter is repeated, the last value wins, for backward compatibility.
            let may_repeat = self.parameters.contains(&field);
            let has_other_value = fields
                .iter()
                .any(|(earlier, text)| *earlier == field && *text != value);
            if has_other_value && !may_repeat {
                return Err(problem!(
                    "{} is set to two different values: remove one of them",
                    field.name()
                ));
            }

            if field == Field::Socket {
                fields.push((Field::Protocol, "socket".to_owned()));
            }
            if field == Field::SslMode {
                TlsMode::from_name(&value)?;
            }
            fields.push((field, value));
        }
        Ok(())
    }

    /// Returns the field of a parameter, also under other clients' names for it, or `None` if it
    /// only concerns an application's data.
    fn parameter_field(
        &self,
        name: &str,
        unknown: impl Fn() -> String,
    ) -> Result<Option<Field>, Problem> {
        let name = normalise_parameter_name(name);
        let name = match name.as_str() {
            "user" | "username" => return Ok(Some(Field::User)),
            "password" => return Ok(Some(Field::Password)),
            "db" | "database" => return Ok(Some(Field::Database)),
            "charset"
            | "encoding"
            | "characterencoding"
            | "useunicode"
            | "collation"
            | "parsetime"
            | "servertimezone"
            | "allowcleartextpasswords" => return Ok(None),
            // Clients disagree on whether these check the server's identity.
            "ssl" | "usessl" | "tls" => {
                let modes = "ssl-mode=verify-identity, ssl-mode=required or ssl-mode=disabled";
                return Err(problem!(
                    "the parameters 'ssl', 'useSSL' and 'tls' are not supported",
                    "to configure TLS, use {modes}"
                ));
            }
            "unixsocket" | "socketpath" => "socket",
            "sslrootcert" | "sslcacerts" | "cacert" => "sslca",
            "allowpublickeyretrieval" => "getserverpublickey",
            other => other,
        };

        let supported: Vec<_> = self.parameters.iter().map(|field| field.name()).collect();
        match supported
            .iter()
            .find(|known| normalise_parameter_name(known) == name)
        {
            Some(known) => Ok(Field::named(known)),
            None => Err(Problem::from(unknown()).advise(format!(
                "the supported parameters are {}",
                supported.join(", ")
            ))),
        }
    }
}

/// Splits the part of a URL after the scheme's colon. An ambiguous one is refused: hosts that are
/// meant to share a lock would silently each get their own.
pub(crate) fn split_checked(rest: &str) -> Result<UrlParts<'_>, Problem> {
    let rest = rest
        .strip_prefix("//")
        .ok_or("'//' is missing after the scheme: expected //USER@HOST[:PORT]/DATABASE")?;
    let parts = UrlParts::parse(rest);
    let UrlParts {
        login, hosts, path, ..
    } = parts;

    // ZooKeeper's paths arrive with their slashes encoded.
    let is_host = |part: &str| part.contains(['/', ':']) || part.contains("%2F");
    let is_parameter = |part| Field::named(parameter_name(part)).is_some();
    let why = if rest.contains(char::is_control) || rest.trim_end() != rest {
        with_password_hint(
            "the URL ends with a space or contains a control character, such as a tab or a newline",
        )
    } else if rest.contains('#') {
        with_password_hint("a URL must not contain '#'")
    } else if login.is_empty() && hosts.contains(':') && path.contains('@') {
        with_password_hint(
            "the URL is ambiguous: the '@' after the first '/' could be the end of a password or \
             part of the path",
        )
    } else if hosts.ends_with(')') {
        problem!(
            "the tcp(…) syntax is not supported",
            "use plain HOST:PORT instead"
        )
    } else if path.split([',', ';']).skip(1).any(is_host) {
        problem!(
            "the URL seems to have a host name after the path",
            "specify the path once, after the last host, as in //HOST1,HOST2/PATH; if a ',' or \
             ';' is part of the path, encode it as %2C or %3B"
        )
    } else if path.split('&').skip(1).any(is_parameter) {
        problem!(
            "the path seems to contain a parameter",
            "put '?' before the first parameter, or encode '&' as %26 if it is part of the path"
        )
    } else {
        return Ok(parts);
    };
    Err(why)
}

/// Returns each `NAME=VALUE` of a query with its place, by which a message may name it.
pub(crate) fn numbered_pairs(query: &str) -> impl Iterator<Item = (usize, &str)> {
    query
        .split('&')
        .enumerate()
        .filter(|(_, pair)| !pair.is_empty())
}

/// Names the parameter at this place of a query, by its position if it may be part of a password.
pub(crate) fn unknown_parameter_message(query: &str, place: usize) -> String {
    let name = parameter_name(query.split('&').nth(place).unwrap_or_default());
    let is_word = name
        .chars()
        .all(|c| c.is_ascii_alphabetic() || "-_".contains(c));
    let may_have_password =
        query.contains('@') || password_in_parameter(query.as_bytes()).is_some();

    if is_word && !may_have_password {
        return format!("unknown parameter '{name}'");
    }
    format!(
        "unknown parameter in the URL (parameter {} after the '?')",
        place + 1
    )
}

pub(crate) fn parse_pair(pair: &str) -> Result<(String, String), Problem> {
    let (name, value) = match pair.split_once('=') {
        Some(parts) => parts,
        None if Field::named(pair).is_some_and(Field::is_switch) => (pair, "1"),
        None => {
            return Err(with_password_hint(
                "each parameter after '?' must be NAME=VALUE",
            ));
        }
    };
    Ok((percent_decode(name)?, percent_decode(value)?))
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Host {
    pub(super) name: String,
    pub(super) port: u16,
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.name.contains(':') {
            write!(f, "[{}]:{}", self.name, self.port)
        } else {
            write!(f, "{}:{}", self.name, self.port)
        }
    }
}

impl Host {
    fn parse(text: &str, default_port: u16) -> Result<Self, Problem> {
        let (encoded_name, after) = Self::split_after_name(text)?;
        let port = match after {
            "" => default_port,
            _ => after
                .strip_prefix(':')
                .and_then(parse_port)
                .ok_or_else(|| with_password_hint("the port is not a number from 1 to 65535"))?,
        };

        let name = percent_decode(encoded_name)?;
        if name.is_empty() {
            return Err("a host name is missing".into());
        }
        if name.contains(|c: char| c.is_whitespace() || c.is_control()) {
            return Err("a host name must not contain spaces".into());
        }
        Ok(Self { name, port })
    }

    /// Splits `db:33` into `db` and `:33`, or `[::1]:33` into `::1` and `:33`.
    fn split_after_name(text: &str) -> Result<(&str, &str), Problem> {
        if let Some(inside) = text.strip_prefix('[') {
            let (address, after) = inside
                .split_once(']')
                .ok_or("']' is missing after an IPv6 address")?;
            if address.parse::<Ipv6Addr>().is_err() {
                return Err("the text in '[…]' is not an IPv6 address".into());
            }
            return Ok((address, after));
        }

        if text.matches(':').count() > 1 {
            let why = problem!(
                "the host contains more than one ':'",
                "if it is an IPv6 address, enclose it in square brackets"
            );
            return Err(with_password_hint(why));
        }
        Ok(text.split_at(text.find(':').unwrap_or(text.len())))
    }

    pub(super) fn join(hosts: &[Self], separator: &str) -> String {
        hosts
            .iter()
            .map(Self::to_string)
            .collect::<Vec<_>>()
            .join(separator)
    }
}

/// Parses `host[:port][,host…]`, or an empty list.
pub(super) fn parse_hosts(list: &str, default_port: u16) -> Result<Vec<Host>, Problem> {
    if list.is_empty() {
        return Ok(Vec::new());
    }
    list.split(',')
        .map(|host| Host::parse(host, default_port))
        .collect()
}

pub(crate) fn parse_port(digits: &str) -> Option<u16> {
    let port = digits.parse().ok()?;
    if port == 0 || digits.starts_with('+') {
        return None;
    }
    Some(port)
}

fn parameter_name(pair: &str) -> &str {
    pair.split_once('=').map_or(pair, |(name, _)| name)
}

/// Decodes `%XX`. Any other `%` stands for itself, as in the URLs of other MySQL programs.
pub(crate) fn percent_decode(text: &str) -> Result<String, &'static str> {
    String::from_utf8(percent_decode_str(text).collect())
        .map_err(|_| "a percent-encoded sequence is not valid UTF-8")
}

/// Adds advice to a syntax error that a password may have caused.
fn with_password_hint(problem: impl Into<Problem>) -> Problem {
    problem
        .into()
        .advise(
            "percent-encode special characters in the password (@ as %40, / as %2F, # as %23, \
            ? as %3F), or ",
        )
        .then(Advice::SetPassword)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Fields;

    fn read(rest: &str) -> Result<Fields, UrlError> {
        let syntax = UrlSyntax {
            form: "",
            port: 1,
            parameters: &[Field::Socket, Field::SslMode, Field::SslCa],
        };
        syntax.read(rest).map(Fields::of_url)
    }

    fn password(rest: &str) -> Result<String, UrlError> {
        Ok(read(rest)?
            .get(Field::Password)
            .expect("a password")
            .to_owned())
    }

    #[test]
    fn all_parts() {
        let fields = read("//u:p@h1,[::1]:33,h3:44/db%20x?ssl-ca=%2Fa%2Fb").expect("a URL");
        assert_eq!(fields.get(Field::User), Some("u"));
        assert_eq!(fields.get(Field::Host), Some("h1:1,[::1]:33,h3:44"));
        assert_eq!(fields.get(Field::Database), Some("db x"));
        assert_eq!(fields.get(Field::SslCa), Some("/a/b"));
    }

    #[test]
    fn passwords_encoded_and_raw() {
        assert_eq!(
            password("//u:p%40ss%3Aw%2Fr%3Fd%23%25@h/d").as_deref(),
            Ok("p@ss:w/r?d#%")
        );
        assert_eq!(password("//u:p%w@h/d").as_deref(), Ok("p%w"));
        assert_eq!(password("//u:p%41w@h/d").as_deref(), Ok("pAw"));
        assert_eq!(password("//u:p@w@h/d").as_deref(), Ok("p@w"));
        assert_eq!(password("//u:p:w@h/d").as_deref(), Ok("p:w"));
        assert_eq!(password("//u:ä+@h/d").as_deref(), Ok("ä+"));
        assert_eq!(password("//u:@h/d").as_deref(), Ok(""));
    }

    #[test]
    fn errors_give_hints_and_hide_passwords() {
        for rest in [
            "//u:s3cr#et@h/d",
            "//u:s3cr?et@h/d",
            "//u:s3cr/et@h/d",
            "//u:s3cr/e/t@h/d",
            "//u:s3cret@h:0/d",
            "//u:s3cret@h:65536/d",
            "//u:s3cret@h:+1/d",
            "//u:s3cret@[::1/d",
            "//u:s3cret@[::g]/d",
            "//u:s3cret@::1/d",
            "//u:s3cret@a b/d",
            "//u:s3cret@h,/d",
            "//u:s3cret%ff@h/d",
            "//u:s3cret@h/d?x",
            "//u:s3cret@h/d\n",
            "//u:s3cret@h/d ",
            "//u:s3cr\tet@h/d",
            "/u:s3cret@h/d",
        ] {
            let error = read(rest).expect_err(rest).to_string();
            assert!(
                !error.contains("s3cr") && !error.contains("et@"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn rejects_ambiguous_urls() {
        for (rest, advice) in [
            ("//a/prod,b/prod", "the path once"),
            ("//a/prod,b:7", "the path once"),
            ("//u:12/s3cret@h", "%2F"),
            ("//h/d&ssl-mode=required", "'?' before"),
            ("//u:s3cret@h/d?password=other", "two different values"),
        ] {
            let error = read(rest).expect_err(rest).to_string();
            assert!(
                error.contains(advice) && !error.contains("s3cret"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn accepts_urls_of_released_versions() {
        for rest in [
            "//a,b/x%2Cy%3Bz",
            "//u@realm:p@s,s:w@h/r&d",
            "//h/d?ssl-mode=required&ssl-mode=required",
            "//localhost/d?socket=/a,b@c",
            "//127.0.0.1:7/d?socket=/s",
            "//a/x,y;z",
            "//u@h:7/x@y",
            "//a,b@h/d",
            "//h/d?ssl-mode=required&ssl_mode=disabled",
            "//h/d?socket=/s",
        ] {
            assert!(read(rest).is_ok(), "{rest}");
        }
    }
}
