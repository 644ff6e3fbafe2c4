//! The time limit of an operation that may take several exchanges, and a new connection.

use std::io;
use std::time::Duration;

use super::fault::at_login;
use super::place::Site;
use super::reach::{Cause, Failure, Peer, Route, open, reach};
use super::sleeper::Sleeper;
use super::stream::Stream;
use super::tls::Tls;
use crate::store::{Connected, Limits, StoreError};
use crate::system::clock::{self, Tick};

/// Opens a connection to a peer, with TLS if that is required.
pub(in crate::store) type Opener<'a> = dyn Fn() -> Result<Stream, Failure> + 'a;

/// The current operation of a store with cells.
#[derive(Debug)]
pub(in crate::store) struct Operation {
    limits: Limits,
    /// When it ends at the latest.
    deadline: Tick,
    /// Whether a lease is held, so that a connection has no more time than a call.
    held: bool,
    untold: Option<Connected>,
    asleep: Sleeper,
}

impl Operation {
    pub(in crate::store) fn new(limits: Limits) -> Self {
        Self {
            limits,
            deadline: clock::now(),
            held: false,
            untold: None,
            asleep: Sleeper::default(),
        }
    }

    /// Starts the time limit of the next operation.
    pub(in crate::store) fn begin(&mut self, held: bool) {
        self.held = held;
        self.deadline = clock::now() + self.limits.call;
    }

    pub(in crate::store) fn deadline(&self) -> Tick {
        self.deadline
    }

    /// Returns the longest time between two operations.
    pub(in crate::store) fn idle(&self) -> Duration {
        self.limits.idle
    }

    /// See [`Store::take_connected`](crate::store::Store::take_connected).
    pub(in crate::store) fn take_connected(&mut self) -> Option<Connected> {
        self.untold.take()
    }

    /// What another thread uses to end a sleep.
    pub(in crate::store) fn sleeper(&self) -> &Sleeper {
        &self.asleep
    }

    /// Connects to the first host that answers, beginning with number `first`. `log_in` gets
    /// what opens a connection to a peer, the peer, and the number of its host.
    pub(in crate::store) fn connect<T>(
        &mut self,
        site: &Site,
        tls: &Tls,
        first: usize,
        log_in: impl Fn(&Opener<'_>, &Peer, usize) -> Result<T, Failure>,
    ) -> Result<T, StoreError> {
        let begun = clock::now();
        let route = Route {
            site,
            first,
            limit: match self.held {
                true => self.deadline - begun,
                false => self.limits.connect,
            },
            call: self.limits.call,
            urgent: self.held,
        };
        let (connection, peer) = reach(route, |peer, host, deadline, call| {
            let open = || open_with(tls, site, &peer, deadline, call);
            let connection = log_in(&open, &peer, host)?;
            Ok((connection, peer))
        })?;
        // What was left for the operation was for a server that is there.
        self.deadline = self.deadline.max(clock::now() + self.limits.call);
        self.untold = Some(Connected {
            to: peer.to_string(),
            encrypted: tls.is_required() && matches!(peer, Peer::Address(..)),
            took: clock::now() - begun,
            advice: None,
        });
        Ok(connection)
    }
}

/// Connects to a peer before the deadline, with TLS if that is required.
fn open_with(
    tls: &Tls,
    site: &Site,
    peer: &Peer,
    deadline: Tick,
    call: Duration,
) -> Result<Stream, Failure> {
    let mut stream = open(site, peer, deadline, call)?;
    if let Peer::Address(host, _) = peer
        && tls.is_required()
        && let Some(client) = tls.client(host)
    {
        let client = client.map_err(|error| Failure {
            error: at_login(site, &io::Error::other(error)),
            cause: Cause::Other,
        });
        stream.set_tls(client?);
    }
    Ok(stream)
}
