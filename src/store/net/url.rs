//! The fields in a server's URL.

use std::net::IpAddr;

use super::place::Defaults;
use super::tls;
use crate::store::url::{Host, parse};
use crate::store::{Field, Said, Secret, UrlError};

/// Parses the part of a URL after the colon, which may have these parameters. The URL is
/// taken literally: without a port it means the default port, whatever port other sources
/// have.
pub(in crate::store) fn read_url(
    rest: &str,
    parameters: &[Field],
    defaults: Defaults,
) -> Result<Said, UrlError> {
    let mut parts = parse(rest)?;
    let mut said = Vec::new();
    let is_local = matches!(&parts.hosts[..], [only] if only.name == "localhost");
    if !is_local {
        for host in &mut parts.hosts {
            host.port.get_or_insert(defaults.port);
        }
    }
    if !parts.hosts.is_empty() {
        let hosts: Vec<_> = parts.hosts.iter().map(ToString::to_string).collect();
        said.push((Field::Host, hosts.join(",")));
    }
    said.extend(parts.user.map(|user| (Field::User, user)));
    let password = parts.password.as_ref().map(Secret::reveal);
    said.extend(password.map(|password| (Field::Password, password.to_owned())));
    if !parts.database.is_empty() {
        said.push((Field::Database, parts.database));
    }
    for (name, value) in parts.parameters {
        let Some(field) = parameter(&name, parameters)? else {
            continue;
        };
        if said
            .iter()
            .any(|(earlier, text)| *earlier == field && *text != value)
        {
            let name = field.name();
            return Err(UrlError::new(format!("{name} has two values: remove one")));
        }
        match field {
            Field::Socket if !parts.hosts.iter().all(is_this_host) => {
                return Err(UrlError::new(
                    "it names both a host and a socket: remove one",
                ));
            }
            Field::Socket => said.push((Field::Protocol, "socket".to_owned())),
            Field::SslMode => drop(tls::mode(&value).map_err(UrlError::new)?),
            _ => {}
        }
        said.push((field, value));
    }
    // All other fields appear in messages.
    let mut shown = said.iter().filter(|(field, _)| *field != Field::Password);
    if shown.any(|(_, text)| Secret::in_parameter(text.as_bytes()).is_some()) {
        return Err(UrlError::new(
            "write '?' before the first parameter, and '&' before the others",
        ));
    }
    Ok(said)
}

/// Returns the field of a parameter, also by the names that other clients have for it, or
/// `None` if it only concerns an application's data. An unknown name may be part of a password.
fn parameter(name: &str, known: &[Field]) -> Result<Option<Field>, UrlError> {
    let plain = |name: &str| name.to_ascii_lowercase().replace(['-', '_'], "");
    let name = plain(name);
    let name = match name.as_str() {
        "user" | "username" => return Ok(Some(Field::User)),
        "password" => return Ok(Some(Field::Password)),
        "db" | "database" => return Ok(Some(Field::Database)),
        "charset" | "encoding" | "characterencoding" | "useunicode" | "collation" | "parsetime"
        | "servertimezone" => return Ok(None),
        // Clients disagree on whether these check the server's identity.
        "ssl" | "usessl" | "tls" => {
            return Err(UrlError::new(
                "for TLS write ssl-mode=verify-identity, ssl-mode=required or ssl-mode=disabled",
            ));
        }
        "unixsocket" | "socketpath" => "socket",
        "sslrootcert" | "sslcacerts" | "cacert" => "sslca",
        "allowpublickeyretrieval" => "getserverpublickey",
        other => other,
    };
    let field = known.iter().find(|field| plain(field.name()) == name);
    field.map(|field| Some(*field)).ok_or_else(|| {
        let known: Vec<_> = known.iter().map(|field| field.name()).collect();
        UrlError::new(format!(
            "unknown parameter after '?'; supported are {}",
            known.join(", ")
        ))
    })
}

fn is_this_host(host: &Host) -> bool {
    host.name == "localhost" || host.name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(rest: &str) -> Result<Said, UrlError> {
        let defaults = Defaults { port: 1, form: "" };
        read_url(rest, &[Field::Socket, Field::SslMode], defaults)
    }

    #[test]
    fn what_could_mean_two_things_is_refused() {
        for (rest, advice) in [
            ("//a/prod,b/prod", "the path once"),
            ("//a/prod,b", "the path once"),
            ("//a/prod;b", "the path once"),
            ("//u:s3cret@a,u:s3cret@b/d", "the login once"),
            ("//u@a,u@b/d", "the login once"),
            ("//a,u:s3cret@b/d", "the login once"),
            ("//u:12/s3cret@h", "%2F"),
            ("//h/d&ssl-mode=required", "'?' before"),
            ("//h/d?ssl-mode=required&ssl_mode=disabled", "two values"),
            ("//h/d?socket=/s", "a host and a socket"),
        ] {
            let error = read(rest).expect_err(rest).to_string();
            assert!(
                error.contains(advice) && !error.contains("s3cret"),
                "{rest}: {error}"
            );
        }
    }

    #[test]
    fn what_means_one_thing_is_accepted() {
        for rest in [
            "//a,b/x%2Cy%3Bz",
            "//u@realm:p@s,s:w@h/r&d",
            "//h/d?ssl-mode=required&ssl-mode=required",
            "//localhost/d?socket=/a,b@c",
            "//127.0.0.1:7/d?socket=/s",
        ] {
            assert!(read(rest).is_ok(), "{rest}");
        }
    }
}
