//! A connection that reconnects by itself. All statements go through it.

use std::collections::HashSet;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::connect::{self, Connection};
use super::fault::{self, Fault};
use super::packet::{Exchange, Packet, StatementResult};
use super::protocol::Conn;
use super::room;
use super::server::Server;
use super::session::{self, Lacks, Node, SESSION};
use crate::store::net::Peer;
use crate::store::{self, Canceller, Limits, StoreError};
use crate::system::clock::{self, Tick};

/// The open session, shared with the cancellers.
type SharedSession = Arc<Mutex<Option<ServerSession>>>;

/// What a canceller needs to know about a session.
#[derive(Clone, Debug)]
struct ServerSession {
    peer: Peer,
    /// The server's number of the connection.
    number: u32,
    /// The last packet.
    packet: String,
    /// Whether the server has begun to answer it.
    is_heard: bool,
}

impl ServerSession {
    /// Returns whether a session with this number is still this one, given its
    /// current statement. Several servers may share one address, so the number alone
    /// may belong to another client.
    fn is_at(&self, statement: Option<&str>) -> bool {
        match statement {
            Some(statement) => self.packet.contains(statement),
            // The packet may still be on its way.
            None => !self.is_heard,
        }
    }
}

/// The shortest lease that gives its connection up: a shorter one is renewed so often that
/// it would gain nothing, and has less time for a login.
const WORTH_PARTING: Duration = Duration::from_secs(10);

/// A server, and the connection to it if there is one.
pub(super) struct Link {
    server: Server,
    limits: Limits,
    open: Option<Connection>,
    holding: bool,
    /// Whether a lease keeps its connection, once that is decided.
    keeps: Option<bool>,
    /// The host to try first.
    first: usize,
    /// The hosts that were read-only since the last one that was not.
    read_only: HashSet<usize>,
    /// Why a writable host failed since then.
    hindrance: Option<String>,
    /// The settings that the server refuses.
    lacks: Lacks,
    live: SharedSession,
    /// The last new connection, until it is reported.
    untold: Option<store::Connected>,
}

impl fmt::Debug for Link {
    /// Omits the connection, which contains secrets.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.server.fmt(f)
    }
}

impl fmt::Display for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.server, f)
    }
}

impl Link {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            server,
            limits,
            open: None,
            holding: false,
            keeps: None,
            first: 0,
            read_only: HashSet::new(),
            hindrance: None,
            lacks: Lacks::default(),
            live: Arc::default(),
            untold: None,
        }
    }

    pub(super) fn canceller(&self) -> LinkCanceller {
        LinkCanceller {
            server: self.server.clone(),
            limit: self.limits.connect,
            live: Arc::clone(&self.live),
        }
    }

    /// Returns the last new connection, once.
    pub(super) fn take_connected(&mut self) -> Option<store::Connected> {
        self.untold.take()
    }

    /// Sets whether a lease is held through this link. If so, new connections have
    /// the time limit of a call.
    pub(super) fn set_holding(&mut self, holding: bool) {
        self.holding = holding;
    }

    /// Adds advice for an administrator to the report of the connection.
    pub(super) fn advise(&mut self, advice: Option<String>) {
        if let Some(connected) = &mut self.untold {
            connected.advice = advice;
        }
    }

    /// Sends a packet, and connects first if necessary.
    pub(super) fn exchange(&mut self, packet: &Packet) -> Exchange {
        self.exchange_statements(packet.statements(), Duration::ZERO)
    }

    /// Sends statements, and fails unless all are answered.
    pub(super) fn exchange_all(
        &mut self,
        statements: &[String],
    ) -> Result<Vec<StatementResult>, StoreError> {
        let exchange = self.exchange_statements(statements, Duration::ZERO);
        exchange.error.map_or(Ok(exchange.answers), Err)
    }

    /// Sends one statement.
    pub(super) fn ask(
        &mut self,
        statement: impl Into<String>,
    ) -> Result<StatementResult, StoreError> {
        let mut answers = self.exchange_all(&[statement.into()])?;
        Ok(answers.remove(0))
    }

    /// Sends a query that the account may not be allowed to make, or that the server
    /// may not support.
    pub(super) fn ask_if_possible(
        &mut self,
        statement: impl Into<String>,
    ) -> Result<Option<StatementResult>, StoreError> {
        match self.ask(statement) {
            Ok(answer) => Ok(Some(answer)),
            Err(
                StoreError::Denied(_)
                | StoreError::Schema(_)
                | StoreError::Transient(_)
                | StoreError::Unavailable(_),
            ) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The session's settings are part of each packet, because a pool may give each
    /// one another connection to the server. The answers may take up to `longer` more than
    /// usual.
    fn exchange_statements(&mut self, statements: &[String], longer: Duration) -> Exchange {
        let mut open = match self.open.take() {
            Some(open) => open,
            None => match self.connect() {
                Ok(open) => open,
                Err(error) => return Exchange::failed(error),
            },
        };
        let mut answers = Vec::new();
        let deadline = clock::now() + open.call + longer;
        let sent = self.send_with_settings(&mut open, statements, deadline, &mut answers);
        let code = match &sent {
            Err(mysql::Error::MySqlError(error)) => Some(error.code),
            _ => None,
        };
        let expected = SESSION + statements.len();
        let error = match sent {
            Ok(()) if answers.len() == expected => {
                self.read_only.clear();
                self.hindrance = None;
                self.open = Some(open);
                None
            }
            Ok(()) => Some(StoreError::Unavailable(format!(
                "{} answered {} of {expected} statements",
                self.server,
                answers.len(),
            ))),
            Err(error) => {
                let host = open.host;
                let fault = fault::classify(&error, &self.server.only(host));
                if fault.other_host {
                    self.first = host + 1;
                }
                let leaves = fault.other_host && self.server.site.count() > 1;
                if fault.in_step && !leaves && answers.len() >= SESSION {
                    self.open = Some(open);
                }
                Some(self.of_all_hosts(fault, host))
            }
        };
        if self.open.is_none() {
            self.set_live(None);
        }
        let answers = answers.split_off(SESSION.min(answers.len()));
        Exchange {
            answers,
            error,
            code,
        }
    }

    /// Sends the statements after the session's settings, and again if the server
    /// refuses a setting that can be avoided.
    fn send_with_settings(
        &mut self,
        open: &mut Connection,
        statements: &[String],
        deadline: Tick,
        answers: &mut Vec<StatementResult>,
    ) -> mysql::Result<()> {
        let mut has_own_clock = false;
        let mut node = Node::Ready;
        loop {
            answers.clear();
            let mut packet = self.session(open.call, node).to_vec();
            packet.extend_from_slice(statements);
            let packet = packet.join(";\n");
            self.with_live(|live| {
                live.packet.clone_from(&packet);
                live.is_heard = false;
            });
            let heard = || self.with_live(|live| live.is_heard = true);
            let sent = send(&mut open.conn, &packet, deadline, heard, answers);
            let Err(error) = &sent else { return sent };
            if answers.len() >= SESSION {
                return sent;
            }
            if let Some(lacks) = fault::lacks(error, self.lacks) {
                self.lacks = lacks;
            } else if fault::is_preset_clock(error) && !has_own_clock {
                has_own_clock = true;
                let own_clock = session::OWN_CLOCK;
                send(&mut open.conn, own_clock, deadline, || (), &mut Vec::new())?;
            } else if answers.is_empty() && fault::is_unready(error) && node == Node::Ready {
                node = Node::Unready;
            } else {
                return sent;
            }
        }
    }

    /// Sends a statement whose answer may take up to `longer` more than usual.
    pub(super) fn exchange_later(
        &mut self,
        statement: String,
        longer: Duration,
    ) -> Result<StatementResult, StoreError> {
        let mut exchange = self.exchange_statements(&[statement], longer);
        match exchange.error {
            Some(error) => Err(error),
            None => Ok(exchange.answers.remove(0)),
        }
    }

    /// Returns the settings that the server has refused so far.
    pub(super) fn lacks(&self) -> Lacks {
        self.lacks
    }

    /// Returns whether the login would fail after a restart of the server.
    pub(super) fn relies_on_cache(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|open| open.conn.relies_on_cache)
    }

    /// Returns whether the open connection has the baton.
    pub(super) fn has_baton(&self) -> bool {
        self.open.as_ref().is_some_and(|open| open.baton)
    }

    /// Notes whether the open connection has the baton.
    pub(super) fn set_baton(&mut self, baton: bool) {
        if let Some(open) = &mut self.open {
            open.baton = baton;
        }
    }

    /// Closes the connection of a lease until its next renewal if the server has little
    /// room. This is decided once: a server that fills up is the worst moment to give a
    /// connection up, and whoever has none gains little by asking again.
    pub(super) fn rest(&mut self) {
        if !self.holding || self.open.is_none() || self.limits.idle < WORTH_PARTING {
            return;
        }
        if self.keeps.is_none() {
            let asked = [room::LIMIT, room::CONNECTED].map(str::to_owned);
            self.keeps = self.exchange_all(&asked).ok().and_then(|answers| {
                let [limit, connected] = [&answers[0], &answers[1]].map(room::number);
                Some(room::is_left(connected?, limit?))
            });
        }
        if self.keeps == Some(false) {
            self.part();
        }
    }

    /// Closes the connection until the next statement.
    pub(super) fn part(&mut self) {
        self.open = None;
        self.set_live(None);
    }

    fn connect(&mut self) -> Result<Connection, StoreError> {
        let limit = if self.holding {
            self.limits.call
        } else {
            self.limits.connect
        };
        let begun = clock::now();
        let call = self.limits.call;
        let open = connect::connect(&self.server, self.first, call, limit, self.holding)?;
        if self.keeps != Some(false) {
            self.untold = Some(store::Connected {
                to: open.peer.to_string(),
                encrypted: open.conn.is_encrypted(),
                took: clock::now() - begun,
                advice: None,
            });
        }
        self.first = open.host;
        self.set_live(Some(ServerSession {
            peer: open.peer.clone(),
            number: open.conn.number,
            packet: String::new(),
            is_heard: false,
        }));
        Ok(open)
    }

    /// Returns what the error of one host means for the server as a whole. After a
    /// read-only host, the next one is tried. Only when every host is read-only, the
    /// server is: a host that does not answer may be the writable one, and another
    /// may be about to take its place. The error of a writable host is more useful
    /// than the fact that the others are replicas.
    fn of_all_hosts(&mut self, fault: Fault, host: usize) -> StoreError {
        let said = match fault.error {
            StoreError::ReadOnly(said) => said,
            error => {
                if let StoreError::Transient(said) = &error
                    && fault.other_host
                {
                    self.hindrance = Some(said.clone());
                }
                return error;
            }
        };
        self.read_only.insert(host);
        let count = self.server.site.count();
        if self.read_only.len() < count {
            return StoreError::Transient(self.hindrance.clone().unwrap_or(said));
        }
        self.read_only.clear();
        if count == 1 {
            return StoreError::ReadOnly(said);
        }
        StoreError::ReadOnly(format!("none of {} accepts writes: {said}", self.server))
    }

    fn set_live(&self, live: Option<ServerSession>) {
        *lock(&self.live) = live;
    }

    fn with_live(&self, change: impl FnOnce(&mut ServerSession)) {
        if let Some(live) = lock(&self.live).as_mut() {
            change(live);
        }
    }

    /// The server must give up a blocked statement before this side does, or it may
    /// execute it when nobody waits any more. Its two limits add up, and are whole
    /// seconds of at least one.
    fn session(&self, call: Duration, node: Node) -> [String; SESSION] {
        let half = call.saturating_sub(Duration::from_millis(500)) / 2;
        let idle = self.limits.idle.as_secs().saturating_add(60);
        session::session(
            half.as_secs().max(1),
            idle.clamp(120, 31_536_000),
            self.lacks,
            node,
        )
    }
}

/// Ends a link's connection through a second one to the same peer, because on another
/// server the number belongs to somebody else.
#[derive(Debug)]
pub(super) struct LinkCanceller {
    server: Server,
    limit: Duration,
    live: SharedSession,
}

/// How long the link waits for a statement that continues after the KILL: most of the
/// second that the caller has left.
const GOES_ON: Duration = Duration::from_millis(800);

fn lock(live: &SharedSession) -> MutexGuard<'_, Option<ServerSession>> {
    live.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Canceller for LinkCanceller {
    fn cancel(&self) {
        let Some(ServerSession { peer, number, .. }) = lock(&self.live).clone() else {
            return;
        };
        let deadline = clock::now() + self.limit;
        let Ok(mut second) = connect::to_peer(&self.server, &peer, deadline, self.limit) else {
            return;
        };
        // A server closes a connection as soon as it receives the KILL, but may still
        // execute the statement. The link's next step, such as removing what the
        // statement left, must come after that: the link cannot give up the
        // connection until this lock is released.
        let live = lock(&self.live);
        let Some(live) = live.as_ref().filter(|live| live.number == number) else {
            return;
        };
        if live.peer != peer {
            return;
        }
        let until = clock::now() + GOES_ON;
        let mut packet = session::SHOW_SESSIONS.to_owned();
        while clock::now() < until {
            let mut answers = Vec::new();
            // This fails if the connection no longer exists.
            if send(&mut second, &packet, until, || (), &mut answers).is_err() {
                return;
            }
            let Some(statement) = statement_of(number, &answers) else {
                return;
            };
            packet = if live.is_at(statement.as_deref()) {
                session::kill(number)
            } else {
                session::show_sessions_again()
            };
        }
    }
}

/// Returns the statement of a session, if the last answer lists the session.
fn statement_of(number: u32, answers: &[StatementResult]) -> Option<Option<String>> {
    let mut rows = answers.last()?.rows.iter();
    let row = rows.find(|row| row.get_opt(0).and_then(Result::ok) == Some(number))?;
    Some(row.get_opt(7).and_then(Result::ok))
}

/// Sends a packet of statements, and reads all results into `answers` before the
/// deadline. Calls `heard` at each.
fn send(
    conn: &mut Conn,
    packet: &str,
    deadline: Tick,
    heard: impl Fn(),
    answers: &mut Vec<StatementResult>,
) -> mysql::Result<()> {
    conn.send(packet, deadline)?;
    while let Some(result) = conn.result()? {
        heard();
        answers.push(result);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_alone_is_no_session_of_ours() {
        let mut session = ServerSession {
            peer: Peer::Socket("/s".to_owned()),
            number: 7,
            packet: "SET a=1;\nSELECT 'ours'".to_owned(),
            is_heard: false,
        };
        assert!(session.is_at(None), "the packet is on its way");
        assert!(session.is_at(Some("SELECT 'ours'")));
        assert!(!session.is_at(Some("SELECT 'theirs'")));
        session.is_heard = true;
        assert!(!session.is_at(None), "another session is idle");
        assert!(session.is_at(Some("SELECT 'ours'")));
    }
}
