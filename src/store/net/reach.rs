//! Connecting to several hosts and addresses under one time limit.

use std::fmt;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::fault::{at_connect, at_look_up};
use super::place::{HostPort, Site};
use super::stream::Stream;
use super::tls::is_mismatch;
use crate::store::StoreError;
use crate::system::clock::{self, Tick};

/// The other end of a connection: one exact server, not just a host name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) enum Peer {
    Socket(String),
    /// The name of the host, for its certificate, and one of its addresses.
    Address(String, SocketAddr),
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket(path) => f.write_str(path),
            Self::Address(_, address) => address.fmt(f),
        }
    }
}

/// Where to connect, and how long that may take.
#[derive(Clone, Copy, Debug)]
pub(in crate::store) struct Route<'a> {
    pub(in crate::store) site: &'a Site,
    /// The number of the host to try first.
    pub(in crate::store) first: usize,
    /// Longest time for all hosts together.
    pub(in crate::store) limit: Duration,
    /// Longest time for each exchange on the connection.
    pub(in crate::store) call: Duration,
    /// Whether somebody holds a lease and needs the connection even if all places are
    /// taken for the moment.
    pub(in crate::store) urgent: bool,
}

/// Connects to the first host that answers, and logs in there with `log_in`, which gets
/// the peer, the number of its host, the deadline of the login, and the limit of each
/// exchange.
///
/// When many clients come at once, a server whose queue is full forgets some that
/// believe to be connected, and resets their connections. They try again. So do those who
/// hold a lease, which is urgent, where all places are taken for the moment.
pub(in crate::store) fn reach<T>(
    route: Route<'_>,
    log_in: impl Fn(Peer, usize, Tick, Duration) -> Result<T, Failure>,
) -> Result<T, StoreError> {
    let deadline = clock::now() + route.limit;
    loop {
        let pause = Duration::from_millis(fastrand::u64(50..150));
        let failure = match try_hosts(route, deadline, &log_in) {
            Ok(connection) => return Ok(connection),
            Err(failure) => failure,
        };
        let passes = match failure.cause {
            Cause::Forgotten => true,
            Cause::Full => route.urgent,
            Cause::Mismatch | Cause::Other => false,
        };
        if !passes || clock::now() + pause >= deadline {
            return Err(failure.error);
        }
        clock::pause(pause);
    }
}

fn try_hosts<T>(
    route: Route<'_>,
    deadline: Tick,
    log_in: &impl Fn(Peer, usize, Tick, Duration) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let Route {
        site, call, limit, ..
    } = route;
    let hosts = match site {
        Site::Socket(path) => {
            return log_in(Peer::Socket(path.clone()), 0, deadline, call.min(limit));
        }
        Site::Hosts(hosts) => hosts,
    };
    let mut last = Failure::unreachable(site, "no answer in time");
    let count = hosts.len();
    let mut mismatches = Vec::new();
    for turn in 0..count {
        let host = (route.first + turn) % count;
        let place = &hosts[host];
        let left = deadline - clock::now();
        let share = left / u32::try_from(count - turn).unwrap_or(1);
        let addresses = match look_up(place, share) {
            Ok(addresses) => addresses,
            Err(error) => {
                last.error = at_look_up(&place.name, &error);
                continue;
            }
        };
        let mut mismatch = None;
        for (number, address) in addresses.iter().enumerate() {
            // A host that drops packets must leave time for the others.
            let after = (addresses.len() - number - 1) + (count - turn - 1);
            let now = clock::now();
            let share = (deadline - now) / u32::try_from(after + 1).unwrap_or(1);
            if share.is_zero() {
                return Err(last);
            }
            // The limit stays with the connection, so it must not be too small. The
            // deadline limits the whole.
            let call = call.min(share.max(limit / 4));
            let peer = Peer::Address(place.name.clone(), *address);
            match log_in(peer, host, now + share, call) {
                Err(failure) if failure.cause == Cause::Mismatch => mismatch = Some(failure),
                Err(failure) if failure.error.may_pass() => {
                    let cause = match failure.cause {
                        Cause::Other => last.cause,
                        cause => cause,
                    };
                    last = Failure { cause, ..failure };
                }
                done => return done,
            }
        }
        mismatches.extend(mismatch);
    }
    // A host that is only away may come back.
    let is_hopeless = mismatches.len() == count;
    Err(mismatches.pop().filter(|_| is_hopeless).unwrap_or(last))
}

/// Why there is no connection.
pub(in crate::store) struct Failure {
    pub(in crate::store) error: StoreError,
    pub(in crate::store) cause: Cause,
}

/// Whether another attempt may soon succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) enum Cause {
    /// A server has forgotten the connection. It may keep the next one.
    Forgotten,
    /// The server takes nobody now. Often it has no connection left for this account.
    Full,
    /// The server and dblock cannot agree on TLS. Another host may do.
    Mismatch,
    Other,
}

impl Cause {
    pub(in crate::store) fn of(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::ConnectionReset => Self::Forgotten,
            _ if is_mismatch(error) => Self::Mismatch,
            _ => Self::Other,
        }
    }
}

impl Failure {
    fn unreachable(site: &Site, why: &str) -> Self {
        Self {
            error: StoreError::Unreachable(format!("cannot reach {site}: {why}")),
            cause: Cause::Other,
        }
    }
}

/// Connects to a peer before the deadline.
pub(in crate::store) fn open(
    site: &Site,
    peer: &Peer,
    deadline: Tick,
    call: Duration,
) -> Result<Stream, Failure> {
    Stream::connect(peer, deadline, call).map_err(|error| Failure {
        cause: Cause::of(&error),
        error: at_connect(site, &error),
    })
}

/// Resolves a name within `limit`, on a thread that may be left behind, so that the
/// next host has its share of the time.
fn look_up(place: &HostPort, limit: Duration) -> io::Result<Vec<SocketAddr>> {
    let (name, port) = (place.name.clone(), place.port);
    if let Ok(address) = name.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, port)]);
    }
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::Builder::new()
        .name("resolver".into())
        .spawn(move || {
            let found = (name.as_str(), port).to_socket_addrs().map(sorted);
            // The receiver may have given up.
            sender.send(found).ok();
        })?;
    receiver
        .recv_timeout(limit)
        .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// IPv4 first: servers listen there more often, and a name like `localhost`
/// has both.
fn sorted(addresses: impl IntoIterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses: Vec<_> = addresses.into_iter().collect();
    addresses.sort_by_key(SocketAddr::is_ipv6);
    addresses
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mismatch_lasts_only_if_all_hosts_have_it() {
        let host = |port| HostPort {
            name: "127.0.0.1".into(),
            port,
        };
        let site = Site::Hosts(vec![host(1), host(2)]);
        let limit = Duration::from_secs(60);
        let route = Route {
            site: &site,
            first: 0,
            limit,
            call: limit,
            urgent: false,
        };
        let may_pass = |hosts: [&str; 2]| {
            let reached = reach(route, |_, host, _, _| match hosts[host] {
                "plain" => Err(Failure {
                    error: StoreError::Denied(String::new()),
                    cause: Cause::Mismatch,
                }),
                "away" => Err(Failure::unreachable(&site, "")),
                _ => Ok(()),
            });
            reached.map_err(|error| error.may_pass())
        };
        assert_eq!(may_pass(["plain", "good"]), Ok(()));
        assert_eq!(may_pass(["away", "plain"]), Err(true));
        assert_eq!(may_pass(["plain", "plain"]), Err(false));
    }
}
