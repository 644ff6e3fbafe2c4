//! The URLs of libpq, and what other clients and hosted services add to them. Pure.

use crate::problem::{Problem, problem};
use crate::store::Field::{self, Database, Host, Port, SslMode};
use crate::store::net::{Url, UrlSyntax, parse_port, percent_decode, reject_embedded_passwords};
use crate::store::{Places, UrlError, UrlFields};
use crate::url::{UrlParts, normalise_parameter_name};

pub(super) const URL: UrlSyntax = UrlSyntax {
    form: "postgres://USER@HOST[:PORT]/DATABASE",
    port: 5432,
    place: Places::POSTGRES,
};

/// Parameters that change neither the server nor the security of a connection.
const IGNORED: &str = "charset clientencoding connectionlimit currentschema encoding \
    fallbackapplicationname keepalives keepalivescount keepalivesidle keepalivesinterval \
    loadbalancehosts pgbouncer pool poolmaxconns pooltimeout preparethreshold schema searchpath \
    sockettimeout sslcompression sslmaxprotocolversion sslsni supa tcpkeepalive tcpusertimeout \
    timezone uselibpqcompat";

pub(super) fn read(rest: &str) -> Result<UrlFields, UrlError> {
    parse(rest).map_err(UrlError::new)
}

/// Reads what is particular to PostgreSQL, and leaves the rest to the common parser. A later
/// value replaces an earlier one.
fn parse(rest: &str) -> Result<UrlFields, Problem> {
    let url = Url::parse(rest, URL.place)?;
    let hosts = url.parts.hosts;

    let mut own = host_and_port(hosts)?;
    let mut others = Vec::new();
    let mut named_hosts = Vec::new();
    for parameter in &url.parameters {
        let (name, value) = parameter.decode()?;
        match (&*normalise_parameter_name(&name), &*value) {
            ("host", _) => named_hosts.push(value),
            ("port", _) => own.push((Port, value)),
            ("dbname", _) => own.push((Database, value)),
            ("sslmode", _) => own.push((SslMode, value)),
            // Read `ssl=true` as JDBC does, which is the strictest meaning. `sslmode` overrides it.
            ("ssl", "true") => own.insert(0, (SslMode, "verify-full".into())),
            ("ssl", "false") => own.insert(0, (SslMode, "disable".into())),
            ("ssl", _) => own.insert(0, (SslMode, value)),
            (
                "targetsessionattrs" | "targetservertype",
                "read-write" | "primary" | "master" | "any",
            ) => {}
            ("targetsessionattrs" | "targetservertype", _) => {
                return Err(problem!(
                    "dblock must connect to the primary: set {name}=primary, or remove that \
                     parameter"
                ));
            }
            ("gssencmode", "disable" | "prefer") | ("sslcertmode", "allow") => {}
            (name, _) if IGNORED.split(' ').any(|ignored| ignored == name) => {}
            _ => match parameter.field {
                Some(field) => others.push((field, value)),
                None => {
                    return Err(url
                        .unknown_parameter(parameter)
                        .advise("see POSTGRESQL in 'man dblock'"));
                }
            },
        }
    }

    own.push((Host, named_hosts.join(",")));
    own.retain(|(_, text)| !text.is_empty());
    reject_embedded_passwords(&own)?;

    // The common parser only checks the hosts, and rejects a port without a host.
    let stand_in = if hosts.starts_with(':') { "h" } else { "" };
    let hosts = &format!("{stand_in}{hosts}");
    let mut fields = URL.parse_before_query(UrlParts { hosts, ..url.parts })?;
    for (field, value) in others {
        URL.add_parameter(&mut fields, field, value)?;
    }
    reject_embedded_passwords(&fields)?;

    fields.retain(|(field, _)| *field != Host);
    Ok([fields, own].concat())
}

/// Separates a single host from its port, because a parameter may replace either.
fn host_and_port(hosts: &str) -> Result<Vec<(Field, String)>, Problem> {
    let (host, port) = match hosts.rsplit_once(':') {
        Some((host, port)) if !host.contains(',') && parse_port(port).is_some() => (host, port),
        _ => (hosts, ""),
    };
    Ok(vec![(Host, percent_decode(host)?), (Port, port.to_owned())])
}
