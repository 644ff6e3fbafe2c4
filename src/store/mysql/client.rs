//! A connection that reconnects by itself. All statements go through it.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::connect;
use super::database::Database;
use super::error::{self, Recovery};
use super::protocol::Connection;
use super::session::{self, HAS_GALERA, Lacks, Node, PRESET_CLOCK, SESSION, Wsrep};
use crate::store::StoreError::{self, Denied, Schema, Transient, Unavailable};
use crate::store::net::{self, Dial, Dialer, Peer};
use crate::store::sql::{Exchange, Handle, Packet, Result, SqlClient, StatementResult};
use crate::store::{Canceller, Limits};
use crate::system::clock::{self, Tick};

/// Shows the number of connections, in its second column. Needs no privilege.
pub(super) const CONNECTIONS: &str = "SHOW GLOBAL STATUS LIKE 'Threads_connected'";

#[derive(Debug)]
pub(super) struct ReconnectingClient {
    database: Database,
    pub(super) dialer: Dialer,
    open: Option<Connection>,
    /// Why [`Self::prepare`] failed, until a call has returned it.
    early_error: Option<StoreError>,
    /// Whether the connection holds a key's user-level lock, which the next waiter sleeps on.
    has_queue_lock: bool,
    /// The settings that the server has refused so far.
    pub(super) lacks: Lacks,
    live: SharedSession,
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
            lacks: Lacks::default(),
            live: Arc::default(),
        }
    }

    pub(super) fn canceller(&self) -> ClientCanceller {
        ClientCanceller {
            database: self.database.clone(),
            limit: self.dialer.limits.connect,
            live: Arc::clone(&self.live),
        }
    }

    /// Adds advice for an administrator to the report of the connection.
    pub(super) fn advise(&mut self, advice: Option<String>) {
        if let Some(report) = &mut self.dialer.report {
            report.advice = advice;
        }
    }

    /// Returns whether the login would fail after a restart of the server.
    pub(super) fn relies_on_cache(&self) -> bool {
        self.open.as_ref().is_some_and(|open| open.relies_on_cache)
    }

    pub(super) fn has_queue_lock(&self) -> bool {
        self.has_queue_lock
    }

    pub(super) fn set_queue_lock(&mut self, has_queue_lock: bool) {
        self.has_queue_lock = has_queue_lock && self.open.is_some();
    }

    /// Connects ahead of the first call. That call returns any error, so that a wrong password
    /// is not tried twice and a silent server is not waited for twice.
    pub(super) fn prepare(&mut self) {
        match self.take_connection() {
            Ok(open) => self.open = Some(open),
            Err(error) => self.early_error = Some(error),
        }
    }

    /// Closes a lease's connection until its next renewal if the server has little room. This is
    /// decided once: a server that fills up is the worst moment to give up a connection, and a
    /// lease without one gains little by asking again.
    pub(super) fn rest(&mut self) {
        if self.open.is_none() || !self.dialer.may_disconnect() {
            return;
        }
        if self.dialer.stays_connected.is_none()
            && let queries = ["SELECT @@max_connections", CONNECTIONS].map(str::to_owned)
            && let Ok(results) = self.exchange_all(&queries)
            && let (Some(limit), Some(connected)) = (results[0].cell(0), results[1].cell(1))
        {
            self.dialer.stays_connected = Some(net::has_room(connected, limit));
        }
        if self.dialer.stays_connected == Some(false) {
            self.disconnect();
        }
    }

    /// Sends a statement that may take up to `longer` more than usual.
    pub(super) fn ask_slowly(
        &mut self,
        statement: String,
        longer: Duration,
    ) -> Result<StatementResult> {
        let mut results = self.run(&[statement], longer).into_results()?;
        Ok(results.pop().unwrap_or_default())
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
        match (self.open.take(), self.early_error.take()) {
            (Some(open), _) => Ok(open),
            (None, Some(error)) => Err(error),
            (None, None) => connect::connect(&self.database, &mut self.dialer),
        }
    }

    fn run(&mut self, statements: &[String], longer: Duration) -> Exchange {
        let mut open = match self.take_connection() {
            Ok(open) => open,
            Err(error) => return Exchange::failed(error),
        };
        let (deadline, mut answers) = (clock::now() + open.call + longer, Vec::new());
        let sent = self.send_with_settings(&mut open, statements, deadline, &mut answers);
        self.open = Some(open);
        let (answered, expected) = (answers.len(), SESSION + statements.len());
        let error = match &sent {
            Ok(()) if answered == expected => {
                self.dialer.succeeded();
                None
            }
            Ok(()) => {
                self.disconnect();
                let text = format!("{self} answered {answered} of {expected} statements");
                Some(Unavailable(text))
            }
            Err(error) => Some(self.recover(error, answered >= SESSION)),
        };
        let code = sent.err().and_then(|error| Some(error::sent(&error)?.code));
        Exchange {
            results: answers.split_off(SESSION.min(answered)),
            error,
            code: code.map(|number| number.to_string()),
            stopped: Some(Handle(answered.saturating_sub(SESSION))),
        }
    }

    /// Gives up the connection or its host if the error calls for it. `is_set_up` says whether
    /// the session has accepted its settings.
    fn recover(&mut self, error: &mysql::Error, is_set_up: bool) -> StoreError {
        let (server, recovery) = (&self.database.server, error::recovery(error));
        let error = error::classify(error, &server.only(self.dialer.host()));
        let (stays, error) = match recovery {
            Recovery::SameConnection => (true, error),
            Recovery::NewConnection => (false, error),
            Recovery::NextHostIfAny if server.address.count() == 1 => (true, error),
            Recovery::NextHostIfAny | Recovery::NextHost => (false, self.dialer.fail_over(error)),
        };
        if !(stays && is_set_up) {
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
        deadline: Tick,
        answers: &mut Vec<StatementResult>,
    ) -> mysql::Result<()> {
        // The server must give up a blocked statement before the client does, or it may execute
        // it when nobody waits any more. Its two limits add up, and are whole seconds.
        let wait = open.call.saturating_sub(Duration::from_millis(500)) / 2;
        let idle = self.dialer.limits.idle.as_secs().saturating_add(60);
        let (wait, idle) = (wait.as_secs().max(1), idle.clamp(120, 31_536_000));
        let (mut node, mut has_own_clock) = (Node::Ready, false);
        loop {
            let tried = (self.lacks, node, has_own_clock);
            let packet = [&session::session(wait, idle, self.lacks, node), statements].concat();
            answers.clear();
            let sent = self.send(open, &packet.join(";\n"), deadline, answers);
            let refusal = sent.as_ref().err().and_then(error::sent);
            let Some(refusal) = refusal.filter(|_| answers.len() < SESSION) else {
                return sent;
            };
            let says = |part| refusal.message.contains(part);
            match refusal.code {
                1290 if says("secure-timestamp") => self.lacks.clock = true,
                1193 if says("wsrep") => self.lacks.wsrep = Wsrep::Absent,
                1231 if says(HAS_GALERA) => self.lacks.wsrep = Wsrep::Present,
                // A Galera node that is not ready executes nothing but SET and SHOW.
                1047 if answers.is_empty() => node = Node::Unready,
                _ if says(PRESET_CLOCK) && !has_own_clock => {
                    has_own_clock = true;
                    self.send(open, session::OWN_CLOCK, deadline, &mut Vec::new())?;
                }
                _ => {}
            }
            if tried == (self.lacks, node, has_own_clock) {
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
        *lock(&self.live) = Some(ServerSession {
            peer: open.peer.clone(),
            number: open.number,
            packet: packet.to_owned(),
            has_answered: false,
        });
        open.send(packet, deadline)?;
        while let Some(result) = open.result()? {
            if let Some(live) = &mut *lock(&self.live) {
                live.has_answered = true;
            }
            answers.push(result);
        }
        Ok(())
    }
}

impl SqlClient for ReconnectingClient {
    fn disconnect(&mut self) {
        (self.open, self.has_queue_lock) = (None, false);
        *lock(&self.live) = None;
    }

    fn exchange(&mut self, packet: &Packet) -> Exchange {
        self.run(packet.statements(), Duration::ZERO)
    }
}

/// The open session, shared with the cancellers.
type SharedSession = Arc<Mutex<Option<ServerSession>>>;

/// What a canceller needs to know about a session.
#[derive(Clone, Debug)]
struct ServerSession {
    peer: Peer,
    number: u32,
    /// The last packet.
    packet: String,
    /// Whether the server has begun to answer it.
    has_answered: bool,
}

impl ServerSession {
    /// Returns whether a session with this number is still this one, given its
    /// current statement. Several servers may share one address, so the number alone
    /// may belong to another client.
    fn is_at(&self, statement: Option<&str>) -> bool {
        match statement {
            Some(statement) => self.packet.contains(statement),
            // The packet may still be on its way.
            None => !self.has_answered,
        }
    }
}

/// Ends a client's connection through a second one to the same peer, because on another
/// server the number belongs to somebody else.
#[derive(Debug)]
pub(super) struct ClientCanceller {
    database: Database,
    limit: Duration,
    live: SharedSession,
}

/// How long the client waits for a statement that continues after the KILL: most of the
/// second that the caller has left.
const KILL_TIMEOUT: Duration = Duration::from_millis(800);

fn lock(live: &SharedSession) -> MutexGuard<'_, Option<ServerSession>> {
    live.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Canceller for ClientCanceller {
    fn cancel(&self) {
        self.kill();
    }
}

impl ClientCanceller {
    /// Returns `None` as soon as the session is gone or out of reach.
    fn kill(&self) -> Option<()> {
        let ServerSession { peer, number, .. } = lock(&self.live).clone()?;
        let dial = Dial {
            server: &self.database.server.as_last_accepted(),
            peer,
            host: 0,
            deadline: clock::now() + self.limit,
            call: self.limit,
        };
        let mut second = connect::log_in(&self.database, &dial).ok()?;
        // A server closes a connection as soon as it receives the KILL, but may still
        // execute the statement. The client's next step, such as removing what the
        // statement left, must come after that: the client cannot give up the
        // connection until this lock is released.
        let live = lock(&self.live);
        let is_same = |live: &&ServerSession| live.number == number && live.peer == dial.peer;
        let live = live.as_ref().filter(is_same)?;
        let until = clock::now() + KILL_TIMEOUT;
        let mut packet = session::SHOW_SESSIONS.to_owned();
        while clock::now() < until {
            second.call = until - clock::now();
            let mut sessions = second.query(&packet).ok()?.pop()?.rows.into_iter();
            let row = sessions.find(|row| row.at(0) == Some(&number.to_string()))?;
            packet = if live.is_at(row.at(7)) {
                session::kill(number)
            } else {
                session::show_sessions_again()
            };
        }
        Some(())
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
        client.prepare();
        std::fs::write(socket, "").expect("a file");
        for expected in ["no such socket", "connection refused"] {
            let error = client.ask("DO 1").expect_err("no server").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn connection_id_alone_does_not_identify_a_session() {
        let mut session = ServerSession {
            peer: Peer::Socket("/s".to_owned()),
            number: 7,
            packet: "SET a=1;\nSELECT 'ours'".to_owned(),
            has_answered: false,
        };
        assert!(session.is_at(None), "the packet is on its way");
        assert!(session.is_at(Some("SELECT 'ours'")));
        assert!(!session.is_at(Some("SELECT 'theirs'")));
        session.has_answered = true;
        assert!(!session.is_at(None), "another session is idle");
        assert!(session.is_at(Some("SELECT 'ours'")));
    }
}
