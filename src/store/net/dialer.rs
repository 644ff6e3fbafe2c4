//! Choosing a host, connecting to it within a time limit, and failing over to the next.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::mpsc;
use std::time::Duration;
use std::{io, thread};

use super::credentials::{Candidates, PasswordStatus};
use super::error::{self, ConnectFailure, FailureKind};
use super::server::Server;
use super::server_address::{Peer, ServerAddress};
use super::sleeper::Sleeper;
use super::stream::Stream;
use super::url::Host;
use crate::problem::{Problem, problem};
use crate::store::{Canceller, Connected, Limits, Result, StoreError};
use crate::system::clock::{self, Tick};

/// The shortest lease that gives up its connection: a shorter one is renewed so often that
/// it would gain nothing, and has less time for a login.
const WORTH_DISCONNECTING: Duration = Duration::from_secs(10);

/// Returns whether a server has room for idle connections. All its applications share the
/// limit, so above half of it, jobs and waiters connect only for their calls.
pub(crate) fn has_spare_connections(connected: u64, limit: u64) -> bool {
    connected <= limit / 2
}

/// One attempt to connect and log in.
pub(crate) struct Dial<'a> {
    pub(crate) server: &'a Server,
    pub(crate) peer: Peer,
    /// The index of the peer's host.
    pub(crate) host: usize,
    pub(crate) deadline: Tick,
    /// The time limit of each later exchange.
    pub(crate) call: Duration,
}

impl Dial<'_> {
    /// Connects in plain text, for a protocol that negotiates TLS.
    pub(crate) fn open_plain(&self) -> Result<Stream, ConnectFailure> {
        Stream::connect(&self.peer, self.deadline, self.call).map_err(|error| ConnectFailure {
            cause: FailureKind::from_io_error(&error),
            error: error::connect_error(&self.server.address, &error),
        })
    }

    /// Connects, with TLS from the first byte if it is required.
    pub(crate) fn open(&self) -> Result<Stream, ConnectFailure> {
        let mut stream = self.open_plain()?;
        if self.server.tls.is_required() {
            let client = self
                .server
                .tls
                .client_connection(self.peer.host_name(), false)
                .map_err(|error| error::login_error(self.server, &error))?;
            stream.set_tls(client);
        }
        Ok(stream)
    }
}

/// Makes the connections of one store, and remembers which host works.
#[derive(Debug)]
pub(crate) struct Dialer {
    pub(crate) server: Server,
    pub(crate) limits: Limits,
    /// Whether a lease is held, so that a new connection has no more time than a call.
    pub(crate) is_holding: bool,
    /// Whether the lease keeps its connection between renewals, once that is decided.
    pub(crate) stays_connected: Option<bool>,
    /// The deadline of a peek in progress. A peek is optional, so it never opens a connection.
    pub(crate) peek_deadline: Option<Tick>,
    /// The latest connection, until it has been reported.
    pub(crate) report: Option<Connected>,
    host: usize,
    deadline: Tick,
    /// The hosts that have been read-only since the last success.
    read_only: HashSet<usize>,
    /// The latest transient error from a writable host since the last success.
    writer_error: Option<Problem>,
    /// The hosts that failed while the latest connection was being made. Cleared when a call
    /// succeeds.
    failed_hosts: BTreeMap<usize, StoreError>,
    sleeper: Sleeper,
}

impl Dialer {
    pub(crate) fn new(server: Server, limits: Limits) -> Self {
        Self {
            server,
            limits,
            is_holding: false,
            stays_connected: None,
            peek_deadline: None,
            report: None,
            host: 0,
            deadline: clock::now(),
            read_only: HashSet::new(),
            writer_error: None,
            failed_hosts: BTreeMap::new(),
            sleeper: Sleeper::default(),
        }
    }

    /// Starts the time limit of an operation, which may take several exchanges.
    pub(crate) fn begin_operation(&mut self, is_holding: bool) {
        self.is_holding = is_holding;
        self.deadline = clock::now() + self.time_limit(self.limits.call);
    }

    /// Returns the time for an exchange that begins now.
    pub(crate) fn time_limit(&self, usual: Duration) -> Duration {
        match self.peek_deadline {
            Some(deadline) => usual.min(deadline - clock::now()),
            None => usual,
        }
    }

    pub(crate) fn deadline(&self) -> Tick {
        self.deadline
    }

    /// Returns the index of the host in use, or of the one to try first.
    pub(crate) fn host_index(&self) -> usize {
        self.host
    }

    pub(crate) fn take_connection_report(&mut self) -> Option<Connected> {
        self.report.take()
    }

    /// Returns whether a lease is held that could do without a connection between renewals.
    pub(crate) fn may_disconnect(&self) -> bool {
        self.is_holding && self.limits.idle >= WORTH_DISCONNECTING
    }

    /// Moves on to the next host. A lease has no time to wait twice for one that hangs.
    pub(crate) fn move_to_next_host(&mut self) {
        self.host = (self.host + 1) % self.server.address.host_count();
    }

    /// Leaves a host that accepts no writes.
    pub(crate) fn leave_read_only_host(&mut self) {
        self.read_only.insert(self.host);
        self.move_to_next_host();
    }

    /// Makes the next connection begin with this host.
    pub(crate) fn set_first_host(&mut self, host: usize) {
        self.host = host;
    }

    /// Returns the hosts that were tried in vain before the one in use, with their errors.
    pub(crate) fn take_failed_hosts(&mut self) -> BTreeMap<usize, StoreError> {
        std::mem::take(&mut self.failed_hosts)
    }

    /// Leaves a host whose connection broke, and returns the error.
    pub(crate) fn leave_broken_host(&mut self, error: &io::Error) -> StoreError {
        self.move_to_next_host();
        error::connection_lost(&self.server, error)
    }

    /// Leaves a host, and returns what its error means for the server as a whole. The server
    /// counts as read-only only if every host is: a silent host may be the writable one, and
    /// another may be about to take its place. A writable host's error is more useful than a
    /// replica's.
    pub(crate) fn fail_over(&mut self, error: StoreError) -> StoreError {
        let host = self.host;
        let count = self.server.address.host_count();
        self.move_to_next_host();

        if let StoreError::Transient(text) = &error {
            self.writer_error = Some(text.clone());
        }
        let StoreError::ReadOnly(text) = error else {
            return error;
        };

        self.read_only.insert(host);
        if self.read_only.len() < count {
            return StoreError::Transient(self.writer_error.clone().unwrap_or(text));
        }

        self.read_only.clear();
        StoreError::ReadOnly(match count {
            1 => text,
            _ => text.prefixed(format!(
                "none of the servers ({}) accepts writes: ",
                self.server
            )),
        })
    }

    /// Ends a failover: the current host works.
    pub(crate) fn note_success(&mut self) {
        self.read_only.clear();
        self.writer_error = None;
        self.failed_hosts.clear();
    }

    /// Runs a wait that [`Self::canceller`] can end by closing the connection. Returns `None`
    /// in that case.
    pub(crate) fn sleep<C: AsMut<Stream>, T>(
        &mut self,
        connection: &mut C,
        wait: impl FnOnce(&mut C) -> io::Result<T>,
    ) -> Result<Option<T>> {
        let may_sleep = self.sleeper.begin(connection.as_mut());
        let result = if may_sleep {
            wait(connection).map(Some)
        } else {
            Ok(None)
        };

        let is_cancelled = self.sleeper.end();
        if is_cancelled {
            return Ok(None);
        }
        result.map_err(|error| self.leave_broken_host(&error))
    }

    pub(crate) fn canceller(&self) -> Box<dyn Canceller> {
        Box::new(self.sleeper.clone())
    }

    /// Returns a connection for the current operation: `kept`, unless the server has closed it,
    /// as it does with idle ones.
    pub(crate) fn reuse_or_connect<C: AsMut<Stream>>(
        &mut self,
        mut kept: Option<C>,
        log_in: impl Fn(&Dial<'_>) -> Result<C, ConnectFailure>,
    ) -> Result<C> {
        let mut connection = match kept.take_if(|kept| !kept.as_mut().is_closed()) {
            Some(open) => open,
            None => self.connect(log_in)?,
        };
        connection.as_mut().set_deadline(self.deadline);
        Ok(connection)
    }

    /// Logs in to the first host that answers.
    ///
    /// When many clients arrive at once, a server with a full backlog resets some connections.
    /// These are retried. The holder of a lease also retries a server that is full.
    pub(crate) fn connect<T>(
        &mut self,
        log_in: impl Fn(&Dial<'_>) -> Result<T, ConnectFailure>,
    ) -> Result<T> {
        if self.peek_deadline.is_some() {
            return Err(StoreError::Unreachable(problem!(
                "not connected to {}",
                self.server
            )));
        }

        *self.server.last_login() = None;
        if let Some(candidates) = self.server.keyring.prefetched_candidates() {
            match self.connect_with(&candidates?, &log_in) {
                // The password may have changed since it was read.
                Err(StoreError::Denied(_)) => {}
                result => return result,
            }
        }

        // Half of a holder's time is left for the login itself.
        let limit = if self.is_holding {
            Some((self.deadline - clock::now()) / 2)
        } else {
            None
        };
        let candidates = self.server.keyring.candidates(limit)?;
        self.connect_with(&candidates, &log_in)
    }

    fn connect_with<T>(
        &mut self,
        candidates: &Candidates,
        log_in: impl Fn(&Dial<'_>) -> Result<T, ConnectFailure>,
    ) -> Result<T> {
        let begun = clock::now();
        let end = if self.is_holding {
            self.deadline
        } else {
            begun + self.limits.connect
        };

        let log_in_to_peer = |peer: Peer, host, deadline, call| {
            let login_begun = clock::now();
            let connection = self.try_candidates(candidates, &peer, |server| {
                log_in(&Dial {
                    server,
                    peer: peer.clone(),
                    host,
                    deadline,
                    call,
                })
            })?;
            *self.server.last_login() = Some(login_begun..clock::now());
            Ok((connection, peer, host))
        };

        let mut failed_hosts = BTreeMap::new();
        let (connection, peer, host) = loop {
            failed_hosts.clear();
            let reached = self.try_hosts(end - begun, end, &mut failed_hosts, log_in_to_peer);
            let ConnectFailure { error, cause } = match reached {
                Ok(reached) => break reached,
                Err(failure) => failure,
            };

            let pause = Duration::from_millis(fastrand::u64(50..150));
            let tries_again = match cause {
                FailureKind::ConnectionReset => true,
                FailureKind::Full => self.is_holding,
                FailureKind::Mismatch | FailureKind::Replica | FailureKind::Other => false,
            };
            if !tries_again || clock::now() + pause >= end {
                return Err(error);
            }
            clock::pause(pause);
        };

        self.host = host;
        self.failed_hosts = failed_hosts;
        // The operation's time limit was meant for an open connection.
        self.deadline = self.deadline.max(clock::now() + self.limits.call);
        if self.stays_connected != Some(false) {
            self.report = Some(Connected {
                to: peer.to_string(),
                encrypted: self.server.tls.is_required(),
                took: clock::now() - begun,
                advice: None,
            });
        }
        Ok(connection)
    }

    /// Tries credentials until the server does not refuse them, and returns the first refusal
    /// otherwise. A transient error must not turn into a refusal, which nobody retries.
    fn try_candidates<T>(
        &self,
        candidates: &Candidates,
        peer: &Peer,
        log_in: impl Fn(&Server) -> Result<T, ConnectFailure>,
    ) -> Result<T, ConnectFailure> {
        let refusals = &self.server.refusals;
        let mut order: Vec<_> = candidates.all.iter().collect();
        order.sort_by_key(|credentials| {
            refusals.password_status(credentials, peer) == PasswordStatus::SecondChoice
        });

        let mut first_refusal = None;
        for credentials in order {
            if let PasswordStatus::Resting(text) = refusals.password_status(credentials, peer) {
                first_refusal.get_or_insert(text);
                continue;
            }

            match log_in(&self.server.with_credentials(credentials)) {
                Err(ConnectFailure {
                    error: StoreError::Denied(text),
                    cause: FailureKind::Other,
                }) => {
                    refusals.note_refusal(credentials, peer, &text);
                    first_refusal.get_or_insert(text);
                }
                Err(failure) => return Err(failure),
                Ok(connection) => {
                    refusals.note_login(credentials, peer);
                    self.server.keyring.set_accepted(credentials);
                    return Ok(connection);
                }
            }
        }

        let problem = first_refusal
            .map(|refusal| self.server.keyring.explain_refusal(refusal))
            .into_iter()
            .chain(candidates.remark.clone())
            .reduce(Problem::advise);
        Err(StoreError::Denied(problem.unwrap_or_default()).into())
    }

    /// Tries each address of each host once. `log_in` gets the fields of a [`Dial`]. One host's
    /// refusal says nothing about the others: a standby may not know this client.
    fn try_hosts<T>(
        &self,
        limit: Duration,
        end: Tick,
        failed_hosts: &mut BTreeMap<usize, StoreError>,
        log_in: impl Fn(Peer, usize, Tick, Duration) -> Result<T, ConnectFailure>,
    ) -> Result<T, ConnectFailure> {
        let server = &self.server.address;
        let call = self.limits.call;
        let hosts = match server {
            ServerAddress::Socket(path) => {
                return log_in(Peer::Socket(path.clone()), 0, end, call.min(limit));
            }
            ServerAddress::Hosts(hosts) => hosts,
        };

        let mut last = ConnectFailure::from(error::connect_error(
            server,
            &io::ErrorKind::TimedOut.into(),
        ));
        let mut refusals = Vec::new();
        let mut replicas = BTreeSet::new();
        for offset in 0..hosts.len() {
            let index = (self.host + offset) % hosts.len();
            let later_hosts = hosts.len() - offset - 1;
            let host = &hosts[index];

            let addresses = match resolve_host(host, share_of_time(end, later_hosts)) {
                Ok(addresses) => addresses,
                Err(error) => {
                    last.error = error::resolve_error(&host.name, &error);
                    failed_hosts.insert(index, last.error.clone());
                    continue;
                }
            };

            let mut refusal: Option<ConnectFailure> = None;
            for (tried, address) in addresses.iter().enumerate() {
                let later_addresses = addresses.len() - tried - 1;
                let share = share_of_time(end, later_addresses + later_hosts);
                if share.is_zero() {
                    return Err(last);
                }

                // This limit stays with the connection, so it must not be too small.
                let call = call.min(share.max(limit / 4));
                let peer = Peer::Address(host.name.clone(), *address);
                let failure = match log_in(peer, index, clock::now() + share, call) {
                    Ok(connection) => return Ok(connection),
                    Err(failure) => failure,
                };

                if failure.cause == FailureKind::Replica {
                    replicas.insert(index);
                }
                if !failure.is_retryable() {
                    refusal.get_or_insert(failure);
                } else if matches!(failure.cause, FailureKind::Replica | FailureKind::Other) {
                    // An earlier cause stays, because it may be a reason to try again.
                    last.error = failure.error;
                } else {
                    last = failure;
                }
            }

            failed_hosts.insert(index, refusal.as_ref().unwrap_or(&last).error.clone());
            refusals.extend(refusal);
        }

        let mut failure = self.overall_failure(refusals, last);
        // "Cannot reach a, b" would send the operator to a replica that is well.
        failed_hosts.retain(|host, _| !replicas.contains(host));
        if let StoreError::Unreachable(text) = &mut failure.error
            && !replicas.is_empty()
            && !failed_hosts.is_empty()
        {
            *text = error::no_primary_message(&self.server, &replicas, failed_hosts);
        }
        Err(failure)
    }

    /// Returns the failure to report when no host has let dblock in. `refusals` has one for each
    /// host that would refuse again, and `last` is the latest failure that is worth a retry.
    fn overall_failure(
        &self,
        refusals: Vec<ConnectFailure>,
        mut last: ConnectFailure,
    ) -> ConnectFailure {
        let all_hosts_refuse = refusals.len() == self.server.address.host_count();
        // A refused login says more than a standby or a port without TLS.
        let is_mismatch = |failure: &ConnectFailure| {
            matches!(failure.cause, FailureKind::Mismatch | FailureKind::Replica)
        };
        let Some(refusal) = refusals.into_iter().min_by_key(is_mismatch) else {
            return last;
        };

        if all_hosts_refuse {
            return refusal;
        }
        if is_mismatch(&refusal) {
            return last;
        }
        // A host that is only down may come back, but a login that has never worked is more
        // likely to be wrong.
        if self.server.keyring.accepted().is_none() {
            return refusal;
        }

        if let StoreError::Unreachable(text) = &mut last.error {
            *text = text.clone().advise(refusal.error);
        }
        last
    }
}

/// Divides the time until `end` evenly between this attempt and the later ones. A host that drops
/// packets must leave time for the others.
fn share_of_time(end: Tick, later_attempts: usize) -> Duration {
    let attempts = u32::try_from(later_attempts + 1).unwrap_or(1);
    (end - clock::now()) / attempts
}

/// Resolves a name on a thread that is abandoned after `limit`.
fn resolve_host(host: &Host, limit: Duration) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = host.name.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(address, host.port)]);
    }

    let name_and_port = (host.name.clone(), host.port);
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::Builder::new()
        .name("resolver".into())
        .spawn(move || sender.send(name_and_port.to_socket_addrs()))?;
    let Ok(resolved) = receiver.recv_timeout(limit) else {
        return Err(io::ErrorKind::TimedOut.into());
    };

    let mut addresses: Vec<_> = resolved?.collect();
    // IPv4 first: servers listen there more often, and a name like `localhost` has both.
    addresses.sort_by_key(SocketAddr::is_ipv6);
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::net::UrlSyntax;
    use crate::store::net::credentials::Credentials;
    use crate::store::{Field, Fields, Passwords, Secret};

    fn two_hosts() -> Dialer {
        let fields = Fields::of_url(vec![(Field::Host, "127.0.0.1:1,127.0.0.1:2".into())]);
        let syntax = UrlSyntax {
            form: "",
            port: 1,
            place: crate::store::Places::ETCD,
        };
        let server = Server::new(&fields, &syntax, false).expect("a server");
        Dialer::new(server, Limits::for_command(Duration::from_secs(60)))
    }

    #[test]
    fn a_server_is_read_only_only_if_all_hosts_are() {
        let mut dialer = two_hosts();
        let replica = || StoreError::ReadOnly("replica".into());
        dialer.fail_over(StoreError::Transient("locked".into()));
        let error = dialer.fail_over(replica());
        assert!(matches!(error, StoreError::Transient(text) if text.to_string() == "locked"));
        dialer.note_success();
        assert!(dialer.fail_over(replica()).is_retryable());
        assert!(!dialer.fail_over(replica()).is_retryable());
    }

    #[test]
    fn mismatch_is_permanent_only_if_all_hosts_have_it() {
        let is_retryable = |hosts: [&str; 2]| {
            let reached = two_hosts().connect(|dial| match hosts[dial.host] {
                "plain" => Err(ConnectFailure {
                    error: StoreError::Denied("".into()),
                    cause: FailureKind::Mismatch,
                }),
                "down" => Err(StoreError::Unreachable("".into()).into()),
                _ => Ok(()),
            });
            reached.map_err(|error| error.is_retryable())
        };
        assert_eq!(is_retryable(["plain", "good"]), Ok(()));
        assert_eq!(is_retryable(["down", "plain"]), Err(true));
        assert_eq!(is_retryable(["plain", "plain"]), Err(false));
    }

    #[test]
    fn a_refused_login_is_repeated_at_once_only_on_request() {
        let mut dialer = two_hosts();
        let logins = std::cell::Cell::new(0);
        let refuse = |_: &Dial<'_>| -> Result<(), ConnectFailure> {
            logins.set(logins.get() + 1);
            Err(StoreError::Denied("wrong".into()).into())
        };
        for (is_last_try, expected) in [(false, 2), (false, 2), (true, 4), (false, 4)] {
            if is_last_try {
                dialer.server.forget_refusals();
            }
            dialer.begin_operation(true);
            let error = dialer.connect(refuse).expect_err("a refusal");
            assert_eq!((&*error.to_string(), logins.get()), ("wrong", expected));
        }
    }

    #[test]
    fn a_refused_password_is_tried_again_once_the_accepted_one_is_refused() {
        let dialer = two_hosts();
        let with = |password: &str| Credentials {
            user: None,
            password: Some(Secret::new(password.into())),
            per_host: Passwords::default(),
        };
        let candidates = Candidates {
            all: vec![with("new"), with("old")],
            remark: None,
        };
        for (valid, expected) in [
            ("old", "new old"),
            ("old", "old"),
            ("new", "old new"),
            ("neither", "new old"),
            ("neither", ""),
        ] {
            let tried = std::cell::RefCell::new(Vec::new());
            let peer = Peer::Socket("s".into());
            let login = dialer.try_candidates(&candidates, &peer, |server| {
                tried
                    .borrow_mut()
                    .extend(server.password().map(str::to_owned));
                let is_right = server.password() == Some(valid);
                is_right
                    .then_some(())
                    .ok_or(StoreError::Denied("".into()).into())
            });
            assert_eq!(login.is_ok(), valid != "neither");
            assert_eq!(tried.into_inner().join(" "), expected);
        }
    }

    #[test]
    fn refusal_by_one_host_does_not_rule_out_others() {
        let mut dialer = two_hosts();
        dialer.begin_operation(true);
        let mut is_retryable = |hosts: [&str; 2]| {
            dialer.server.forget_refusals();
            let reached = dialer.connect(|dial| match hosts[dial.host] {
                "refuses" => Err(StoreError::Denied("".into()).into()),
                "down" => Err(StoreError::Unreachable("".into()).into()),
                _ => Ok(()),
            });
            reached.map_err(|error| error.is_retryable())
        };
        assert_eq!(
            is_retryable(["refuses", "down"]),
            Err(false),
            "never worked"
        );
        assert_eq!(is_retryable(["refuses", "good"]), Ok(()));
        assert_eq!(is_retryable(["refuses", "down"]), Err(true));
        assert_eq!(is_retryable(["good", "refuses"]), Ok(()));
        assert_eq!(is_retryable(["refuses", "refuses"]), Err(false));
    }
}
