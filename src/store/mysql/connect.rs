//! An open connection to the server, and the way to it.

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
        let conn = to_peer(server, &peer, deadline, call)?;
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

/// Connects to a peer and logs in before the deadline, with TLS if configured.
pub(super) fn to_peer(
    server: &Server,
    peer: &Peer,
    deadline: Tick,
    call: Duration,
) -> Result<Conn, Failure> {
    let stream = net::open(&server.site, peer, deadline, call)?;
    let greeted = Packets::greet(stream, peer, &server.tls);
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
