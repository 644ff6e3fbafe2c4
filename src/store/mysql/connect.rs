//! Opening a connection.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::os::unix::fs::MetadataExt as _;

use super::database::Database;
use super::error::{greeting_failure, login_failure};
use super::protocol::{Connection, PacketStream};
use crate::problem::problem;
use crate::store::StoreError;
use crate::store::net::{ConnectFailure, Dial, Dialer, Peer};

/// Connects to the first host that answers.
pub(super) fn connect(database: &Database, dialer: &mut Dialer) -> Result<Connection, StoreError> {
    dialer.begin_operation(dialer.is_holding);
    let connection = dialer.connect(|dial| {
        log_in(database, dial).or_else(|failure| match dial.peer {
            Peer::Address(..) => fall_back_to_socket(database, dial, failure),
            Peer::Socket(ref path) => {
                fall_back_to_tcp(database, dial, path, &failure).ok_or(failure)
            }
        })
    })?;

    if let Some(report) = &mut dialer.report {
        report.to = connection.peer.to_string();
        report.encrypted = connection.packets.is_encrypted();
    }
    Ok(connection)
}

pub(super) fn log_in(database: &Database, dial: &Dial<'_>) -> Result<Connection, ConnectFailure> {
    let (packets, greeting) = PacketStream::read_greeting(dial.open_plain()?, dial)
        .map_err(|error| greeting_failure(&error, dial.server))?;
    if is_vitess(&greeting.server_version_str()) {
        let server = dial.server;
        let why = problem!(
            "{server} is Vitess, which cannot parse dblock's statements",
            "use MySQL or MariaDB"
        );
        return Err(StoreError::Denied(why).into());
    }

    let encrypted = packets.is_encrypted();
    Connection::log_in(packets, &greeting, database, dial)
        .map_err(|error| login_failure(&error, dial.server, encrypted))
}

/// Vitess knows only a plain `ROLLBACK`, and its error for any other looks like an outage.
fn is_vitess(version: &str) -> bool {
    let version = version.to_lowercase();
    version.ends_with("-vitess") || version.ends_with("-planetscale")
}

/// Falls back to the usual socket if `localhost` has refused the login over TCP, as it does for an
/// account with `unix_socket`. Locks on a different server would exclude nobody, so the server
/// behind the socket must listen on the same port, and there is no fallback if the port is merely
/// unreachable.
fn fall_back_to_socket(
    database: &Database,
    dial: &Dial<'_>,
    mut failure: ConnectFailure,
) -> Result<Connection, ConnectFailure> {
    let path = database.sockets.iter().find(|path| has_trusted_owner(path));
    let (Some(path), Peer::Address(_, address)) = (path, &dial.peer) else {
        return Err(failure);
    };

    let peer = Peer::Socket(path.to_owned());
    let port = address.port();
    let has_port = format!("SELECT 1 FROM DUAL WHERE @@port = {port} AND @@skip_networking = 0");
    if matches!(failure.error, StoreError::Denied(_))
        && let Ok(mut connection) = log_in(database, &Dial { peer, ..*dial })
        && connection.send(&has_port, dial.deadline).is_ok()
        && matches!(connection.next_result(), Ok(Some(result)) if !result.rows.is_empty())
    {
        return Ok(connection);
    }

    if let StoreError::Denied(text) | StoreError::Unreachable(text) = &mut failure.error {
        *text = text.clone().advise(format!(
            "to reach the server through this host's socket, set socket={path} in the URL"
        ));
    }
    Err(failure)
}

/// Returns whether a socket exists and belongs to this user or to a system account, whose ids are
/// below 1000. Any other user could listen in /tmp and ask for the password.
fn has_trusted_owner(path: &str) -> bool {
    let Ok(file) = fs::symlink_metadata(path) else {
        return false;
    };
    file.uid() < 1000 || file.uid() == nix::unistd::geteuid().as_raw()
}

/// Falls back to TCP in two cases: the login over the socket was refused, and the server behind the
/// port owns that socket; or the socket does not exist, and the settings also name a port.
fn fall_back_to_tcp(
    database: &Database,
    dial: &Dial<'_>,
    path: &str,
    failure: &ConnectFailure,
) -> Option<Connection> {
    let port = database.port?;
    let socket = fs::canonicalize(path).ok();
    let may_use_port = match socket {
        Some(_) => matches!(failure.error, StoreError::Denied(_)),
        None => port.is_named,
    };
    if !may_use_port {
        return None;
    }

    let loopback = [
        IpAddr::from(Ipv4Addr::LOCALHOST),
        Ipv6Addr::LOCALHOST.into(),
    ];
    let mut connection = loopback.into_iter().find_map(|address| {
        let peer = Peer::Address("localhost".to_owned(), (address, port.number).into());
        log_in(database, &Dial { peer, ..*dial }).ok()
    })?;

    if socket.is_some() {
        let reported: String = connection.query("SELECT @@socket").ok()?.pop()?.cell(0)?;
        if fs::canonicalize(reported).ok() != socket {
            return None;
        }
    }
    Some(connection)
}
