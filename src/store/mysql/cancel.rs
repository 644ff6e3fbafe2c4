//! Cancelling a call from another thread.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::database::Database;
use super::protocol::Connection;
use super::{connect, session};
use crate::store::Canceller;
use crate::store::net::{Dial, Peer};
use crate::system::clock;

/// What a client shares with its cancellers.
#[derive(Debug, Default)]
pub(super) struct PacketInFlight {
    /// The last packet of the open connection.
    packet: Mutex<Option<Arc<SentPacket>>>,
    is_cancelled: AtomicBool,
}

impl PacketInFlight {
    /// Announces a packet before it is sent.
    pub(super) fn announce(&self, open: &Connection, text: &str) -> Arc<SentPacket> {
        let packet = Arc::new(SentPacket::new(open.peer.clone(), open.number, text));
        *self.packet() = Some(Arc::clone(&packet));
        packet
    }

    /// Returns whether a statement that sleeps may be sent. To avoid a race, the statement is
    /// announced first: either this call sees the cancellation, or the canceller sees the
    /// statement.
    pub(super) fn announce_sleep_unless_cancelled(
        &self,
        open: &Connection,
        statement: &str,
    ) -> bool {
        let packet = self.announce(open, statement);
        let is_cancelled = self.is_cancelled.load(SeqCst);
        if is_cancelled {
            packet.set_ended();
        }
        !is_cancelled
    }

    /// Notes that the connection is closed.
    pub(super) fn clear(&self) {
        *self.packet() = None;
    }

    fn packet(&self) -> MutexGuard<'_, Option<Arc<SentPacket>>> {
        self.packet.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A packet and its progress, which the client reports without waiting for a canceller.
#[derive(Debug)]
pub(super) struct SentPacket {
    peer: Peer,
    /// The server's number for the connection.
    number: u32,
    text: String,
    /// Whether the server has begun to answer it.
    has_answered: AtomicBool,
    /// Whether the server has answered all of it.
    has_ended: AtomicBool,
}

impl SentPacket {
    fn new(peer: Peer, number: u32, text: &str) -> Self {
        Self {
            peer,
            number,
            text: text.to_owned(),
            has_answered: AtomicBool::new(false),
            has_ended: AtomicBool::new(false),
        }
    }

    pub(super) fn set_answered(&self) {
        self.has_answered.store(true, SeqCst);
    }

    pub(super) fn set_ended(&self) {
        self.has_ended.store(true, SeqCst);
    }

    /// Returns whether a session with this number works on this packet, given its current
    /// statement. Several servers may share one address, so the number alone may belong to
    /// another client.
    fn matches_statement(&self, statement: Option<&str>) -> bool {
        match statement {
            Some(statement) => self.text.contains(statement),
            // The packet may still be on its way.
            None => !self.has_answered.load(SeqCst),
        }
    }
}

/// Kills a client's connection from a second connection. Both must go to the same peer, because on
/// another server the connection id belongs to a different client.
#[derive(Debug)]
pub(super) struct ClientCanceller {
    pub(super) database: Database,
    pub(super) limit: Duration,
    pub(super) activity: Arc<PacketInFlight>,
}

/// How long the client waits for a statement that continues after the KILL: most of the
/// second that the caller has left.
const KILL_TIMEOUT: Duration = Duration::from_millis(800);

impl Canceller for ClientCanceller {
    fn cancel(&self) {
        self.activity.is_cancelled.store(true, SeqCst);
        self.kill();
    }
}

impl ClientCanceller {
    /// Returns `None` as soon as there is nothing to end, or the session is out of reach.
    fn kill(&self) -> Option<()> {
        let first = self.activity.packet().clone()?;
        let dial = Dial {
            server: &self.database.server.with_accepted_credentials(),
            peer: first.peer.clone(),
            host: 0,
            deadline: clock::now() + self.limit,
            call: self.limit,
        };
        let mut second = connect::log_in(&self.database, &dial).ok()?;

        // A server closes a connection as soon as it receives the KILL, but may still
        // execute the statement. The client's next step, such as removing what the
        // statement left, must come after that: the client cannot give up the
        // connection until this lock is released.
        let guard = self.activity.packet();
        let packet = guard.as_deref()?;
        if packet.number != first.number || packet.peer != first.peer {
            return None;
        }

        let until = clock::now() + KILL_TIMEOUT;
        let mut query = session::SHOW_SESSIONS.to_owned();
        let mut has_killed = false;
        while clock::now() < until {
            second.call = until - clock::now();
            let sessions = second.query(&query).ok()?.pop()?.rows;
            let row = sessions
                .iter()
                .find(|row| row.at(0) == Some(&packet.number.to_string()))?;
            if !has_killed && packet.has_ended.load(SeqCst) {
                return None;
            }

            let current_statement = row.at(7);
            query = if packet.matches_statement(current_statement) {
                has_killed = true;
                session::kill_sql(packet.number)
            } else {
                session::delayed_processlist_sql()
            };
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_id_alone_does_not_identify_a_session() {
        let peer = Peer::Socket("/s".to_owned());
        let packet = SentPacket::new(peer, 7, "SET a=1;\nSELECT 'ours'");
        assert!(packet.matches_statement(None), "the packet is on its way");
        assert!(packet.matches_statement(Some("SELECT 'ours'")));
        assert!(!packet.matches_statement(Some("SELECT 'theirs'")));
        packet.set_answered();
        assert!(!packet.matches_statement(None), "another session is idle");
        assert!(packet.matches_statement(Some("SELECT 'ours'")));
    }
}
