//! An open connection to the server, and the way to it.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use super::fault;
use super::protocol::{Conn, Packets};
use super::server::Server;
use crate::store::StoreError;
use crate::store::net::{self, Failure, Peer, Route};
use crate::system::clock::{self, Tick};

/// An open connection.
pub(super) struct Connection {
    pub(super) conn: Conn,
    pub(super) peer: Peer,
    /// Index of the host in the server's list.
    pub(super) host: usize,
    /// Time limit of each exchange.
    pub(super) call: Duration,
    /// Whether it holds the user-level lock of a key, for which the next waiter
    /// sleeps.
    pub(super) baton: bool,
}

/// Connects to the first host that answers, beginning with number `first`, within
/// `limit` in total. Each exchange on the connection is limited to `call` or less.
/// Whoever holds a lease is `urgent`.
pub(super) fn connect(
    server: &Server,
    first: usize,
    call: Duration,
    limit: Duration,
    urgent: bool,
) -> Result<Connection, StoreError> {
    let route = Route {
        site: &server.site,
        first,
        limit,
        call,
        urgent,
    };
    *server.last_login() = None;
    net::reach(route, |peer, host, deadline, call| {
        let begun = clock::now();
        let (conn, peer) = match to_peer(server, &peer, deadline, call) {
            Ok(conn) => (conn, peer),
            Err(failure) => by_usual_socket(server, &peer, deadline, call, failure)?,
        };
        *server.last_login() = Some(begun..clock::now());
        Ok(Connection {
            conn,
            peer,
            host,
            call,
            baton: false,
        })
    })
}

/// Logs in through the usual socket where `localhost` has refused the login over TCP, as it
/// does for an account with `unix_socket`. Locks in another server would exclude nobody, so
/// the port must be that server's, and one that is only away is never replaced.
fn by_usual_socket(
    server: &Server,
    refused: &Peer,
    deadline: Tick,
    call: Duration,
    mut failure: Failure,
) -> Result<(Conn, Peer), Failure> {
    // Any user can listen in /tmp and ask for the password. System accounts are below 1000.
    let is_trusted = |owner| owner < 1000 || owner == nix::unistd::geteuid().as_raw();
    let is_there =
        |path: &&String| fs::symlink_metadata(path).is_ok_and(|file| is_trusted(file.uid()));
    let path = server.sockets.iter().find(is_there);
    let (Some(path), Peer::Address(_, address)) = (path, refused) else {
        return Err(failure);
    };
    let (peer, port) = (Peer::Socket(path.to_owned()), address.port());
    let has_port = format!("SELECT 1 FROM DUAL WHERE @@port = {port} AND @@skip_networking = 0");
    if matches!(failure.error, StoreError::Denied(_))
        && let Ok(mut conn) = to_peer(server, &peer, deadline, call)
        && conn.send(&has_port, deadline).is_ok()
        && matches!(conn.result(), Ok(Some(result)) if !result.rows.is_empty())
    {
        return Ok((conn, peer));
    }
    if let StoreError::Denied(said) | StoreError::Unreachable(said) = &mut failure.error {
        *said += &format!("; for the server on this host's socket, set socket={path} in the URL");
    }
    Err(failure)
}

/// Connects to a peer and logs in before the deadline, with TLS if configured.
pub(super) fn to_peer(
    server: &Server,
    peer: &Peer,
    deadline: Tick,
    call: Duration,
) -> Result<Conn, Failure> {
    let stream = net::open(&server.site, peer, deadline, call)?;
    let greeted = Packets::greet(stream, peer, server);
    let (packets, greeting) = greeted.map_err(|error| at_login(&error, server, false))?;
    let encrypted = packets.is_encrypted();
    Conn::log_in(packets, &greeting, server, peer)
        .map_err(|error| at_login(&error, server, encrypted))
}

fn at_login(error: &mysql::Error, server: &Server, encrypted: bool) -> Failure {
    Failure {
        error: fault::at_login(error, server, encrypted),
        cause: fault::cause(error),
    }
}
