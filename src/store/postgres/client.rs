//! A connection that reconnects by itself. All statements go through it.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::database::Database;
use super::error::Fault;
use super::framing::{self, Progress};
use super::login;
use super::protocol::{Connection, SessionKey};
use crate::store::StoreError::{self, Denied, ReadOnly, Schema, Transient, Unavailable};
use crate::store::net::{self, Dial, Dialer, Peer};
use crate::store::sql::{Exchange, Packet, Result, SqlClient, StatementResult};
use crate::store::{Canceller, Limits};
use crate::system::clock;

/// The connections in use and their limit, for the server, the database and the role. Needs no
/// privilege.
const SELECT_CONNECTION_USAGE: &str = "\
    SELECT sum(numbackends) AS used, current_setting('max_connections')::int AS most \
    FROM pg_stat_database \
    UNION ALL SELECT pg_stat_get_db_numbackends(oid), datconnlimit FROM pg_database \
    WHERE datname=current_database() AND datconnlimit>=0 \
    UNION ALL SELECT (SELECT count(*) FROM pg_stat_activity WHERE usename=rolname), rolconnlimit \
    FROM pg_roles WHERE rolname=session_user AND rolconnlimit>=0";

#[derive(Debug)]
pub(super) struct ReconnectingClient {
    pub(super) database: Database,
    pub(super) dialer: Dialer,
    open: Option<Connection>,
    /// Why [`Self::connect_early`] failed, until a call has returned it.
    early_error: Option<StoreError>,
    /// The id of the server process that answered the last packet.
    pub(super) process: Option<i32>,
    /// Known from the first packet on a connection.
    is_pooled: Option<bool>,
    /// Whether a pool was seen on any connection.
    was_pooled: bool,
    is_pgpool: Option<bool>,
    shared: Arc<SharedActivity>,
}

impl fmt::Display for ReconnectingClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.database.server.fmt(f)
    }
}

impl ReconnectingClient {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(database.server.clone(), limits),
            database,
            open: None,
            early_error: None,
            process: None,
            is_pooled: None,
            was_pooled: false,
            is_pgpool: None,
            shared: Arc::default(),
        }
    }

    pub(super) fn canceller(&self) -> Box<dyn Canceller> {
        Box::new(ClientCanceller {
            database: self.database.clone(),
            limit: self.dialer.limits.connect,
            sleep: self.dialer.canceller(),
            shared: Arc::clone(&self.shared),
        })
    }

    /// Connects ahead of the first call. That call returns any error, so that a wrong password
    /// is not tried twice and a silent server is not waited for twice.
    pub(super) fn connect_early(&mut self) {
        match self.take_connection() {
            Ok(open) => self.open = Some(open),
            Err(error) => self.early_error = Some(error),
        }
    }

    /// Returns whether a pool is in between, so that nothing may rely on the session. A pool
    /// invents the process id that it reports at the login.
    pub(super) fn is_pooled(&mut self) -> Result<bool> {
        if self.is_pooled.is_none() {
            self.ask("SELECT 1")?;
        }
        Ok(self.is_pooled != Some(false))
    }

    /// Returns whether Pgpool-II is in between. It gives each client a real session, but has few
    /// sessions. PostgreSQL itself would log the probe, `SHOW pool_version`, as an error, so the
    /// probe is sent only if the connection is indirect and no other kind of pool was detected.
    pub(super) fn is_pgpool(&mut self) -> Result<bool> {
        if self.is_pgpool.is_none() && !self.is_pooled()? {
            self.detect_pgpool()?;
        }
        Ok(self.is_pgpool == Some(true))
    }

    fn detect_pgpool(&mut self) -> Result<()> {
        let ports = self.ask("SELECT inet_client_port(), current_setting('port')")?;
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };

        let is_direct = match &open.key.peer {
            Peer::Address(..) => open.stream.local_port() == ports.cell(0),
            Peer::Socket(path) => ports
                .cell(1)
                .is_some_and(|port: String| path.ends_with(&port)),
        };
        let is_pgpool = !is_direct && open.query("SHOW pool_version", &mut Vec::new()).is_ok();

        self.is_pgpool = Some(is_pgpool);
        self.open = open.is_ready.then_some(open);
        Ok(())
    }

    /// Returns whether the server has room for an idle connection. Behind a pool, the server's
    /// numbers are irrelevant.
    pub(super) fn has_spare_connections(&mut self) -> Result<bool> {
        let limits = self
            .ask_if_possible(SELECT_CONNECTION_USAGE)?
            .unwrap_or_default();
        let is_any_crowded = limits
            .read(|row| {
                Ok(net::has_spare_connections(
                    row.number("used")?,
                    row.number("most")?,
                ))
            })?
            .contains(&false);
        Ok(!is_any_crowded || self.is_pooled()?)
    }

    /// Closes a lease's connection until its next renewal if the server has little room. This is
    /// decided once: a server that fills up is the worst moment to give up a connection.
    pub(super) fn disconnect_if_crowded(&mut self) {
        if self.open.is_none() || !self.dialer.may_disconnect() {
            return;
        }
        if self.dialer.stays_connected.is_none() {
            self.dialer.stays_connected = self.has_spare_connections().ok();
        }
        if self.dialer.stays_connected == Some(false) {
            self.disconnect();
        }
    }

    /// Sends a query that the role may lack the privilege for, or the server may not support.
    pub(super) fn ask_if_possible(
        &mut self,
        query: impl Into<String>,
    ) -> Result<Option<StatementResult>> {
        match self.ask(query) {
            Err(Denied(_) | Schema(_) | Transient(_)) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Waits for a notification, which may have come during an earlier exchange. Without a
    /// connection, none can come.
    pub(super) fn wait_for_notification(&mut self, limit: Duration) -> Result<()> {
        let Some(mut open) = self.open.take() else {
            return Ok(());
        };

        open.stream.set_deadline(clock::now() + limit);
        let outcome = self
            .dialer
            .sleep(&mut open, |open| Ok(open.await_notification()))?;
        match outcome {
            Some(Ok(())) => self.open = Some(open),
            Some(Err(Fault::Io(error))) if net::is_timeout(&error) => self.open = Some(open),
            // After a cancellation or idle_session_timeout, the next packet connects again.
            None => {}
            Some(Err(fault)) if fault.code() == Some("57P05") => {}
            Some(Err(fault)) => return Err(self.recover(&fault, Progress::Unknown)),
        }
        Ok(())
    }

    fn take_connection(&mut self) -> Result<Connection> {
        if let Some(mut open) = self.open.take()
            && open.is_alive()
        {
            return Ok(open);
        }
        if let Some(error) = self.early_error.take() {
            return Err(error);
        }

        self.is_pooled = None;
        self.dialer.begin_operation(self.dialer.is_holding);
        let open = self
            .dialer
            .connect(|dial| login::connect(&self.database, dial))?;
        if let Some(report) = &mut self.dialer.report {
            report.encrypted = open.key.is_encrypted;
        }
        Ok(open)
    }

    /// Gives up the connection and its host if the fault calls for it. A single host's name may
    /// lead to the new primary next time.
    fn recover(&mut self, fault: &Fault, progress: Progress) -> StoreError {
        let host = self
            .database
            .server
            .with_only_host(self.dialer.host_index());
        let mut error = fault.exchange_error(&host, progress == Progress::BeforeCommit);
        if self.was_pooled
            && let Unavailable(text) = &mut error
            && let Fault::Io(cause) = fault
            && net::is_timeout(cause)
        {
            *text = text.clone().advise(
                "this server is a connection pooler, and the job may have used up all of \
                    its connections; to prevent this, give dblock its own pool or account",
            );
        }

        match error {
            error @ (ReadOnly(_) | Unavailable(_)) => {
                self.disconnect();
                self.dialer.fail_over(error)
            }
            error => error,
        }
    }
}

impl SqlClient for ReconnectingClient {
    fn disconnect(&mut self) {
        self.open = None;
    }

    fn exchange(&mut self, packet: &Packet) -> Exchange {
        let mut open = match self.take_connection() {
            Ok(open) => open,
            Err(error) => return Exchange::failed(error),
        };

        let limit = self.dialer.time_limit(open.call);
        let mut results = Vec::new();
        open.stream.set_deadline(clock::now() + limit);
        self.shared.lock().running = Some(Arc::new(open.key.clone()));
        let sent = open.query(&framing::frame_packet(packet, limit), &mut results);
        self.shared.lock().running = None;

        self.process = framing::backend_pid(&results);
        if let Some(process) = self.process {
            let is_pooled = process != open.key.process;
            self.is_pooled = Some(is_pooled);
            self.was_pooled |= is_pooled;
        }

        let (mut exchange, progress) = framing::keep_committed_results(packet, results);
        self.open = open.is_ready.then_some(open);
        if sent.is_ok() && progress == Progress::Complete {
            self.dialer.note_success();
        } else {
            let fault = sent.err().unwrap_or(Fault::Invalid);
            exchange.code = fault.code().map(str::to_owned);
            exchange.error = Some(self.recover(&fault, progress));
        }
        exchange
    }
}

/// The state that a client shares with its cancellers.
#[derive(Debug, Default)]
struct SharedActivity {
    activity: Mutex<CancelState>,
}

#[derive(Debug, Default)]
struct CancelState {
    /// The session that is executing a packet. Each packet gets a new `Arc`, so that a canceller
    /// can tell packets apart by pointer.
    running: Option<Arc<SessionKey>>,
}

impl SharedActivity {
    fn lock(&self) -> MutexGuard<'_, CancelState> {
        self.activity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the mutex, unless the packet that `key` belongs to has ended.
    fn lock_if_running(&self, key: &Arc<SessionKey>) -> Option<MutexGuard<'_, CancelState>> {
        let activity = self.lock();
        match &activity.running {
            Some(running) if Arc::ptr_eq(running, key) => Some(activity),
            _ => None,
        }
    }
}

#[derive(Debug)]
struct ClientCanceller {
    database: Database,
    limit: Duration,
    sleep: Box<dyn Canceller>,
    shared: Arc<SharedActivity>,
}

impl Canceller for ClientCanceller {
    fn cancel(&self) {
        let running = self.shared.lock().running.clone();
        self.sleep.cancel();
        if let Some(key) = running {
            self.interrupt(&key);
        }
    }
}

impl ClientCanceller {
    /// Detects a pool on a separate connection, because the client detects one only after its first
    /// packet.
    fn is_pooled(&self, dial: &Dial<'_>) -> Option<bool> {
        let mut open = login::connect(&self.database, dial).ok()?;
        let mut results = Vec::new();
        open.query("SELECT pg_catalog.pg_backend_pid()", &mut results)
            .ok()?;
        Some(results.first()?.cell::<i32>(0)? != open.key.process)
    }

    /// Sends several cancel requests, because the server ignores a request that arrives before the
    /// packet. Returns `None` as soon as the packet has ended or the server is unreachable.
    fn interrupt(&self, key: &Arc<SessionKey>) -> Option<()> {
        let dial = Dial {
            server: &self.database.server.with_accepted_credentials(),
            peer: key.peer.clone(),
            host: 0,
            deadline: clock::now() + self.limit,
            call: self.limit,
        };
        // A cancel request can crash pgbouncer 1.18. There, lock_timeout ends the statement.
        if self.is_pooled(&dial)? {
            return None;
        }

        for _ in 0..5 {
            drop(self.shared.lock_if_running(key)?);
            let mut second = Connection::new(dial.open_plain().ok()?, &dial);
            if key.is_encrypted {
                second.ask_for_tls(&dial).ok()?;
                if !second.key.is_encrypted {
                    return None;
                }
            }

            // Holding the mutex keeps the client from sending its next packet, which this request
            // would cancel by mistake.
            let held = self.shared.lock_if_running(key)?;
            let deadline = clock::now() + Duration::from_millis(800);
            second.stream.set_deadline(deadline);
            second.cancel(key);
            drop(held);
            clock::pause(Duration::from_millis(100));
        }
        Some(())
    }
}
