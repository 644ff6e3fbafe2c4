//! A connection that reconnects by itself. All statements go through it.

mod routing;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use super::cancel::{ClientCanceller, PacketInFlight};
use super::connect;
use super::database::Database;
use super::error::{self, Recovery};
use super::group::{GroupMembership, GroupNeed, HAS_GROUP};
use super::primary::{self, IS_READ_ONLY};
use super::protocol::Connection;
use super::session::{
    self, HAS_GALERA, NodeState, PRESET_CLOCK, SESSION_STATEMENT_COUNT, UnsupportedSettings, Wsrep,
};
use crate::problem::problem;
use crate::store::StoreError::{self, Denied, Schema, Transient, Unavailable};
use crate::store::net::{self, Dialer};
use crate::store::sql::{Exchange, Handle, Packet, Result, SqlClient, StatementResult};
use crate::store::{Limits, Reliance};
use crate::system::clock::{self, Tick};

/// Shows the number of connections, in its second column. Needs no privilege.
pub(super) const SHOW_CONNECTIONS: &str = "SHOW GLOBAL STATUS LIKE 'Threads_connected'";

/// How long the server keeps the session of a silent waiter, and with it the lock that others sleep
/// on. A waiter that is alive sleeps inside a statement, or pauses for less than a second.
const WAITER_IDLE_SECONDS: u64 = 3;

/// When a packet asks whether its server is read-only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ReadOnlyCheck {
    Never,
    Before,
    /// A switchover may begin during the packet, and does not block writes by an account with all
    /// privileges. Only commits from before the switchover are sure to reach the next primary.
    BeforeAndAfter,
}

/// The server is read-only, and has executed nothing of a packet.
struct ReadOnlyServer;

#[derive(Debug)]
pub(super) struct ReconnectingClient {
    database: Database,
    pub(super) dialer: Dialer,
    open: Option<Connection>,
    /// Why [`Self::connect_early`] failed, until a call has returned it.
    early_error: Option<StoreError>,
    /// Whether the connection holds a key's user-level lock, which the next waiter sleeps on.
    has_queue_lock: bool,
    /// Whether a waiter has told this connection to keep its sleeps out of the slow query log.
    pub(super) hides_sleeps: bool,
    /// Whether the packet in progress sets [`WAITER_IDLE_SECONDS`].
    is_waiting: bool,
    /// After such a packet, the time until which the connection can be relied on.
    usable_until: Option<Tick>,
    /// The settings that the server has refused so far.
    pub(super) unsupported: UnsupportedSettings,
    /// False on Galera: see [`session::IS_IN_TRANSACTION`]. The first attempt at a key finds it out.
    pub(super) has_reliable_transactions: Option<bool>,
    /// What the packets need of a member of a group, for the time being.
    need: GroupNeed,
    /// Whether this client serves a holder or a waiter, whose connection may outlast a switchover.
    pub(super) wants_lease: bool,
    /// Whether the URL's only host was read-only when it was last asked.
    is_only_host_read_only: bool,
    /// Until when reads stay with the replica that is connected.
    reads_replica_until: Option<Tick>,
    activity: Arc<PacketInFlight>,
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
            has_queue_lock: false,
            hides_sleeps: false,
            is_waiting: false,
            usable_until: None,
            unsupported: UnsupportedSettings::default(),
            has_reliable_transactions: None,
            need: GroupNeed::Nothing,
            wants_lease: limits.reliance != Reliance::Unknown,
            is_only_host_read_only: false,
            reads_replica_until: None,
            activity: Arc::default(),
        }
    }

    pub(super) fn canceller(&self) -> ClientCanceller {
        ClientCanceller {
            database: self.database.clone(),
            limit: self.dialer.limits.connect,
            activity: Arc::clone(&self.activity),
        }
    }

    /// Adds advice for an administrator to the report of the connection.
    pub(super) fn add_advice(&mut self, advice: Option<String>) {
        if let Some(report) = &mut self.dialer.report {
            report.advice = advice;
        }
    }

    /// Returns whether the login would fail after a restart of the server.
    pub(super) fn relies_on_auth_cache(&self) -> bool {
        self.open.as_ref().is_some_and(|open| open.relies_on_cache)
    }

    /// Runs `calls` with `need` as the requirement on a member of a replication group.
    pub(super) fn with_group_need<T>(
        &mut self,
        need: GroupNeed,
        calls: impl FnOnce(&mut Self) -> T,
    ) -> T {
        // Skip the membership check once a grant has shown that the server is in no group. The
        // check is slow enough to make connections pile up when a thousand jobs end together.
        let has_no_group =
            self.dialer.is_holding && self.unsupported.group == GroupMembership::Unlikely;
        self.need = if has_no_group {
            GroupNeed::Nothing
        } else {
            need
        };

        let answer = calls(self);
        self.need = GroupNeed::Nothing;
        answer
    }

    pub(super) fn has_queue_lock(&self) -> bool {
        self.has_queue_lock
    }

    pub(super) fn set_queue_lock(&mut self, has_queue_lock: bool) {
        self.has_queue_lock = has_queue_lock && self.open.is_some();
    }

    /// Connects ahead of the first call. That call returns any error, so that a wrong password
    /// is not tried twice and a silent server is not waited for twice.
    pub(super) fn connect_early(&mut self) {
        match self.take_connection() {
            Ok(open) => self.open = Some(open),
            Err(error) => self.early_error = Some(error),
        }
    }

    /// Closes a lease's connection until its next renewal if the server is short of connections.
    /// This is decided once: the worst time to give up a connection is while the server is filling
    /// up, and a holder that has disconnected gains little by checking again.
    pub(super) fn disconnect_if_crowded(&mut self) {
        if self.open.is_none() || !self.dialer.may_disconnect() {
            return;
        }
        if self.dialer.stays_connected.is_none() {
            self.dialer.stays_connected = self.has_spare_connections();
        }
        if self.dialer.stays_connected == Some(false) {
            self.disconnect();
        }
    }

    /// Returns whether the server has room for an idle connection, if it says.
    fn has_spare_connections(&mut self) -> Option<bool> {
        let queries = ["SELECT @@max_connections", SHOW_CONNECTIONS].map(str::to_owned);
        let results = self.exchange_all(&queries).ok()?;
        let limit = results[0].cell(0)?;
        let connected = results[1].cell(1)?;
        Some(net::has_spare_connections(connected, limit))
    }

    /// Sends a waiter's packet, which may `sleep`. Returns `None` instead of sleeping once the client
    /// has been cancelled, which may happen between two packets, when there is nothing to kill.
    pub(super) fn exchange_as_waiter(
        &mut self,
        packet: &Packet,
        sleep: Duration,
    ) -> Option<Exchange> {
        if !sleep.is_zero() {
            let open = match self.take_connection() {
                Ok(open) => self.open.insert(open),
                Err(error) => return Some(Exchange::failed(error)),
            };
            if !self
                .activity
                .announce_sleep_unless_cancelled(open, &packet.statements().join(";\n"))
            {
                return None;
            }
        }

        self.is_waiting = true;
        let exchange = self.run(packet.statements(), sleep);
        self.is_waiting = false;
        self.usable_until = Some(clock::now() + Duration::from_secs(WAITER_IDLE_SECONDS - 1));
        Some(exchange)
    }

    /// Sends a query that the account may lack the privilege for, or the server may not support.
    pub(super) fn ask_if_possible(
        &mut self,
        query: impl Into<String>,
    ) -> Result<Option<StatementResult>> {
        match self.ask(query) {
            Err(Denied(_) | Schema(_) | Transient(_) | Unavailable(_)) => Ok(None),
            other => other.map(Some),
        }
    }

    fn take_connection(&mut self) -> Result<Connection> {
        if self
            .usable_until
            .take()
            .is_some_and(|end| clock::now() >= end)
        {
            self.disconnect();
        }

        match (self.open.take(), self.early_error.take()) {
            (Some(open), _) => Ok(open),
            (None, Some(error)) => Err(error),
            (None, None) => {
                let open = connect::connect(&self.database, &mut self.dialer)?;
                self.unsupported.user_locks = open.is_tidb;
                Ok(open)
            }
        }
    }

    /// Sends a packet over the open connection, or else over a new one.
    fn run_on_current_host(
        &mut self,
        statements: &[String],
        longer: Duration,
        check: ReadOnlyCheck,
    ) -> Result<Exchange, ReadOnlyServer> {
        let mut open = match self.take_connection() {
            Ok(open) => open,
            Err(error) => return Ok(Exchange::failed(error)),
        };

        let deadline = clock::now() + self.dialer.time_limit(open.call) + longer;
        let mut answers = Vec::new();
        let sent = self.send_with_settings(&mut open, statements, check, deadline, &mut answers);
        self.open = Some(open);

        let refusal = sent.as_ref().err().and_then(error::as_server_error);
        if refusal.is_some_and(primary::is_from_replica) {
            self.disconnect();
            return Err(ReadOnlyServer);
        }

        let expected = SESSION_STATEMENT_COUNT + statements.len();
        if self.read_only_check_if_supported(check) == ReadOnlyCheck::BeforeAndAfter
            && answers.len() >= expected
        {
            let last_answer = answers.split_off(expected).pop();
            if last_answer.and_then(|answer| answer.cell(0)) != Some(0) {
                return Ok(Exchange::failed(self.unconfirmed_write_error(sent.err())));
            }
        }

        let answered = answers.len();
        let error = match &sent {
            Ok(()) if answered == expected => {
                self.dialer.note_success();
                None
            }
            Ok(()) => {
                self.disconnect();
                let text =
                    format!("{self} returned results for {answered} of {expected} statements");
                Some(Unavailable(text.into()))
            }
            Err(error) => Some(self.recover(error, answered >= SESSION_STATEMENT_COUNT)),
        };
        Ok(Exchange {
            results: answers.split_off(SESSION_STATEMENT_COUNT.min(answered)),
            error,
            code: refusal.map(|refusal| refusal.code.to_string()),
            stopped: Some(Handle(answered.saturating_sub(SESSION_STATEMENT_COUNT))),
        })
    }

    fn read_only_check_if_supported(&self, check: ReadOnlyCheck) -> ReadOnlyCheck {
        if self.unsupported.read_only {
            ReadOnlyCheck::Never
        } else {
            check
        }
    }

    /// Returns the error for writes after which the server has not said that it is still the
    /// primary. Their outcome is unknown, because the next primary may lack them.
    fn unconfirmed_write_error(&mut self, error: Option<mysql::Error>) -> StoreError {
        let host = self
            .database
            .server
            .with_only_host(self.dialer.host_index());
        Unavailable(match error {
            Some(error) => self.recover(&error, true).into(),
            None => problem!("{host} became read-only while handling the request"),
        })
    }

    /// Gives up the connection or its host if the error calls for it. `is_set_up` says whether
    /// the session has accepted its settings.
    fn recover(&mut self, error: &mysql::Error, is_set_up: bool) -> StoreError {
        let server = &self.database.server;
        let recovery = error::recovery_for(error);
        let error = error::classify(error, &server.with_only_host(self.dialer.host_index()));

        let (keeps_connection, error) = match recovery {
            Recovery::SameConnection => (true, error),
            Recovery::NewConnection => (false, error),
            Recovery::NextHostIfAny if server.address.host_count() == 1 => (true, error),
            Recovery::NextHostIfAny | Recovery::NextHost => (false, self.dialer.fail_over(error)),
        };
        if !keeps_connection || !is_set_up {
            self.disconnect();
        }
        error
    }

    /// Sends the statements after the session's settings, and again if the server refuses a
    /// setting that can be avoided. Each packet has the settings, because a pool may route each
    /// to a different connection.
    fn send_with_settings(
        &mut self,
        open: &mut Connection,
        statements: &[String],
        check: ReadOnlyCheck,
        deadline: Tick,
        answers: &mut Vec<StatementResult>,
    ) -> mysql::Result<()> {
        let wait = lock_wait_seconds(self.dialer.time_limit(open.call));
        let idle = if self.is_waiting {
            WAITER_IDLE_SECONDS
        } else {
            idle_seconds(self.dialer.limits.idle)
        };

        let mut node = NodeState::Ready;
        let mut has_own_clock = false;
        loop {
            let tried = (self.unsupported, node, has_own_clock);
            let check = self.read_only_check_if_supported(check);
            let needs_primary = check != ReadOnlyCheck::Never;
            let settings = session::session_statements(
                wait,
                idle,
                self.unsupported,
                node,
                self.need,
                needs_primary,
            );
            let mut packet = [&settings, statements].concat();
            if check == ReadOnlyCheck::BeforeAndAfter {
                packet.push(format!("SELECT {IS_READ_ONLY}"));
            }

            answers.clear();
            let sent = self.send(open, &packet.join(";\n"), deadline, answers);
            if answers.len() >= SESSION_STATEMENT_COUNT {
                // The server has accepted the settings.
                return sent;
            }
            let Some(refusal) = sent.as_ref().err().and_then(error::as_server_error) else {
                return sent;
            };

            let says = |part| refusal.message.contains(part);
            match refusal.code {
                1290 if says("secure-timestamp") => self.unsupported.clock = true,
                1193 if says("wsrep") => self.unsupported.wsrep = Wsrep::Absent,
                1231 if says(HAS_GALERA) => self.unsupported.wsrep = Wsrep::Present,
                1231 if says(HAS_GROUP) => self.unsupported.group = GroupMembership::Member,
                // The next host of the URL need not be a member.
                1305 if self.unsupported.group == GroupMembership::Member => {
                    self.unsupported.group = GroupMembership::Unsupported
                }
                1049 | 1142 | 1146 | 1193
                    if says("global_variables")
                        || says("performance_schema")
                        || says("gtid_mode") =>
                {
                    self.unsupported.group = GroupMembership::Unsupported;
                }
                // A Galera node that is not ready executes nothing but SET and SHOW.
                1047 if answers.is_empty() => node = NodeState::Unready,
                _ if needs_primary && primary::rejects_read_only_check(refusal) => {
                    self.unsupported.read_only = true;
                }
                _ if says(PRESET_CLOCK) && !has_own_clock => {
                    has_own_clock = true;
                    self.send(open, session::OWN_CLOCK, deadline, &mut Vec::new())?;
                }
                _ => {}
            }
            if tried == (self.unsupported, node, has_own_clock) {
                return sent;
            }
        }
    }

    /// Sends a packet, reads its results into `answers`, and keeps the cancellers informed.
    fn send(
        &self,
        open: &mut Connection,
        packet: &str,
        deadline: Tick,
        answers: &mut Vec<StatementResult>,
    ) -> mysql::Result<()> {
        let progress = self.activity.announce(open, packet);
        let outcome = open.send(packet, deadline).and_then(|()| {
            while let Some(result) = open.next_result()? {
                progress.set_answered();
                answers.push(result);
            }
            Ok(())
        });

        let has_ended = match &outcome {
            Ok(()) => true,
            // Unless the server itself has sent the error, it may still be at work.
            Err(error) => error::as_server_error(error).is_some(),
        };
        if has_ended {
            progress.set_ended();
        }
        outcome
    }
}

/// Returns how long the server may wait for a lock, if the client gives up after `limit`.
///
/// The server must time out a blocked statement before the client does, or the statement may run
/// after the client has given up. The server's row and table lock timeouts add up, and are whole
/// seconds. MySQL may end a wait for a row two seconds late, so the client can still be first if
/// its limit is three seconds or less.
fn lock_wait_seconds(limit: Duration) -> u64 {
    let each = limit.saturating_sub(Duration::from_millis(500)) / 2;
    each.as_secs().max(1)
}

/// Returns how long the server should keep a silent session, if the client may pause for `idle`.
fn idle_seconds(idle: Duration) -> u64 {
    idle.as_secs().saturating_add(60).clamp(120, 31_536_000)
}

impl SqlClient for ReconnectingClient {
    fn disconnect(&mut self) {
        self.open = None;
        self.has_queue_lock = false;
        self.hides_sleeps = false;
        // The next connection may be to another server.
        self.reads_replica_until = None;
        self.unsupported.read_only = false;
        if self.unsupported.group == GroupMembership::Unsupported {
            self.unsupported.group = GroupMembership::Unlikely;
        }
        self.activity.clear();
    }

    fn exchange(&mut self, packet: &Packet) -> Exchange {
        self.run(packet.statements(), Duration::ZERO)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Address;

    #[test]
    fn only_the_first_call_gets_the_error_of_an_early_login() {
        let folder = tempfile::tempdir().expect("a folder");
        let socket = folder.path().join("s");
        let url = format!("mysql:///d?socket={}", socket.display());
        let fields = Address::read(&url, "test").expect("a URL").fields;
        let database = Database::new(&fields).expect("a database");
        let mut client =
            ReconnectingClient::new(database, Limits::for_command(Duration::from_secs(60)));
        client.connect_early();
        std::fs::write(socket, "").expect("a file");
        for expected in ["no such socket", "connection refused"] {
            let error = client.ask("DO 1").expect_err("no server").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
