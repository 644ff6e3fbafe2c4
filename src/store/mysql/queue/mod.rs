//! MySQL's part in [the queue](crate::store::queue): the table of waiters, and the user-level locks
//! on which they sleep. Those locks only wake. They decide neither the order nor who gets the lease.
//!
//! The holder of a key's only slot has the key's *queue lock*, on which the first waiter sleeps. Each
//! connected waiter also has a lock of its own until it leaves, and the others sleep on those:
//!
//! - A waiter at the front sleeps on the one before it.
//! - A waiter further back sleeps on one in the first third of those ahead, so it wakes a few times on
//!   its way to the front. A single chain would not do: dead waiters would be noticed one after
//!   another, and the server takes a chain of 32 waits for a deadlock.
//! - In a fast queue, all those looks would slow down the handovers. So the same statement goes on to
//!   sleep on the waiter five places ahead, and then on the one just ahead, for a second each.
//!
//! The server soon ends the session of a waiter that does not answer a wake-up, which frees its lock.
//! It cannot wake a disconnected waiter. Another waiter on the same host does that when it leaves.

mod statements;
#[cfg(test)]
mod tests;
mod view;

use std::time::Duration;

use self::statements::SleepTarget;
use self::view::{Circumstances, Position};
use super::client::{ReconnectingClient, SHOW_CONNECTIONS};
use super::session::UnsupportedSettings;
use super::sql::{SQL, assertion_sql};
use crate::lock::{Kind, Owner, Request, Waiter};
use crate::store::queue::{LookPlan, Queue, QueueView, SHORT_SLEEP};
use crate::store::sql::{Exchange, Handle, LockTable, Packet, Result, SqlClient};
use crate::store::{StoreError, net};
use crate::system::wake_socket::WakeSocket;

pub(super) use statements::{pass_queue_lock_sql, take_queue_lock_sql};

/// After this many failed sleeps in a row, a waiter only polls. A proxy may not allow them.
const MAX_FAILED_SLEEPS: u32 = 3;
/// How many waiters each one wakes: several, so that the chain survives those that give up.
const WAITERS_TO_WAKE: usize = 3;

/// A client's state in the queue for its key.
#[derive(Debug)]
pub(super) struct MysqlQueue {
    pub(super) shared: Queue,
    /// False with `--wake poll`.
    is_ordered: bool,
    /// Whether the server has user-level locks that all waiters share, as far as is known.
    has_locks: bool,
    failed_sleeps: u32,
    /// Whether the server accepts [`statements::DISABLE_SLOW_LOG`], as far as is known.
    may_hide_sleeps: bool,
    /// The kind of the requested lease.
    kind: Kind,
    /// Whether the account may see the waiters, and so can yield to them.
    pub(super) sees_waiters: bool,
    /// The waiter that may have a row and a lock. Both go when the wait is over. If a cluster
    /// refuses that for the moment, the next call does it.
    waiter: Option<Owner>,
    position: Position,
}

/// The parts of a look that it can do without if the server refuses them.
#[derive(Clone, Copy)]
struct OptionalParts {
    uses_locks: bool,
    renews: bool,
    reads_queue: bool,
}

/// Where the statements of a look are in its packet.
struct LookHandles {
    locks: Option<Handle>,
    /// Whether the statement with the locks sleeps.
    sleeps: bool,
    hiding: Option<Handle>,
    renewal: Option<Handle>,
    connected: Option<Handle>,
    select: Handle,
}

impl MysqlQueue {
    pub(super) fn new(is_ordered: bool) -> Self {
        Self {
            shared: Queue::default(),
            is_ordered,
            has_locks: is_ordered,
            failed_sleeps: 0,
            may_hide_sleeps: true,
            kind: Kind::Acquire,
            sees_waiters: true,
            waiter: None,
            position: Position::default(),
        }
    }

    /// Notes the requested lease.
    pub(super) fn note_request(&mut self, request: &Request) {
        self.shared.terms = request.terms;
        self.kind = request.kind;
    }

    /// If a request yields to waiters, returns a statement that fails when there are any, so
    /// that the server does not execute the rest of the packet. It takes no locks.
    pub(super) fn fail_if_waiters_sql(&self, request: &Request) -> Option<String> {
        if !request.yields || !self.is_ordered || !self.sees_waiters {
            return None;
        }

        let which = SQL.is_waiting_sql(Some(&request.key));
        let is_empty = format!("SELECT COUNT(*)=0 FROM dblock_waiter WHERE {which}");
        Some(assertion_sql("nobody_waits", &is_empty))
    }

    /// Returns whether the holder keeps the queue lock, to wake the next waiter. The
    /// holder of one slot among several does not.
    pub(super) fn keeps_queue_lock(&self) -> bool {
        self.has_locks && self.kind == Kind::Run && self.shared.terms.slots == 1
    }

    /// Returns the statements that take this client's waiter out of the queue, if it may still be there.
    pub(super) fn own_removal_statements(&self, unsupported: UnsupportedSettings) -> Vec<String> {
        self.removal_statements(self.waiter.as_slice(), unsupported)
    }

    fn removal_statements(
        &self,
        waiters: &[Owner],
        unsupported: UnsupportedSettings,
    ) -> Vec<String> {
        let Some(own) = &self.waiter else {
            return Vec::new();
        };

        let mut statements = Vec::new();
        if !self.position.is_unlisted {
            statements.push(SQL.forget_waiters_sql(waiters));
        }
        if self.has_locks {
            statements.push(statements::release_waiter_lock_sql(own, unsupported));
        }
        if self.position.has_hidden_sleeps && self.may_hide_sleeps {
            statements.push(statements::RESTORE_SLOW_LOG.to_owned());
        }
        statements
    }

    /// Returns the statements that end the wait of these waiters.
    pub(super) fn leave_statements(
        &mut self,
        waiters: &[Owner],
        unsupported: UnsupportedSettings,
    ) -> Vec<String> {
        let mut statements = self.removal_statements(waiters, unsupported);
        let overtaken = self.shared.forget(waiters);
        if !overtaken.is_empty() {
            statements.insert(0, statements::mark_presumed_dead_sql(&overtaken));
        }
        statements
    }

    /// Notes that the waiter's row is gone, and wakes waiters on this host that have reached the
    /// front without knowing it. If that fails, they look again after their pause.
    pub(super) fn note_left_queue(&mut self) {
        self.waiter = None;
        let disconnected = std::mem::take(&mut self.position).disconnected;
        if !disconnected.is_empty() {
            WakeSocket::wake(&disconnected, WAITERS_TO_WAKE).ok();
        }
    }

    /// See [`QueueStore::look`](crate::store::queue::QueueStore::look). It takes one packet.
    pub(super) fn look(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        plan: LookPlan,
    ) -> Result<QueueView> {
        if self.waiter.replace(waiter.id.clone()).is_none() {
            // The end of an earlier wait has undone it.
            client.hides_sleeps = false;
        }
        let mut parts = OptionalParts {
            uses_locks: self.can_sleep(client) && !self.position.is_far_back,
            renews: plan.renews && !self.position.is_unlisted,
            reads_queue: !self.position.is_unlisted,
        };
        let mut sleep = plan.sleep;
        if self.failed_sleeps > 0 {
            // A proxy may cut a connection that has been silent for half a minute.
            sleep = sleep.min(SHORT_SLEEP);
        }

        loop {
            let (packet, handles) = self.look_packet(client, waiter, parts, sleep);
            let sent = if parts.uses_locks {
                client.exchange_as_waiter(&packet, sleep)
            } else {
                Some(client.exchange(&packet))
            };
            // No repetition sleeps again, and neither does a call that has been cancelled.
            sleep = Duration::ZERO;
            let Some(mut exchange) = sent else {
                continue;
            };

            if let Some(hiding) = handles.hiding {
                if exchange.error_code_at(hiding).is_some() {
                    self.may_hide_sleeps = false;
                    continue;
                }
                client.hides_sleeps = exchange.error.is_none();
                self.position.has_hidden_sleeps |= exchange.get(hiding).is_some();
            }

            self.note_sleep(client, &exchange, &handles);
            if let Some(fewer) = self.without_refused_part(parts, &exchange, &handles) {
                parts = fewer;
                continue;
            }

            exchange.answer(handles.select)?;
            let found = statements::read_key_and_queue(exchange.results.remove(handles.select.0))?;
            if let Some(answer) = handles.connected.and_then(|query| exchange.get(query)) {
                let count = answer.cell(1).unwrap_or(0);
                self.position.is_server_crowded =
                    !net::has_spare_connections(count, found.connections);
            }

            let circumstances = Circumstances {
                is_ordered: self.is_ordered,
                can_sleep: self.can_sleep(client),
                has_queue_lock: client.has_queue_lock(),
                reads_queue: parts.reads_queue,
                slots: self.shared.terms.slots,
            };
            return Ok(self.position.view(&waiter.id, found, circumstances));
        }
    }

    /// If each packet has a new connection, no lock lasts.
    fn can_sleep(&self, client: &ReconnectingClient) -> bool {
        self.has_locks && !client.reconnects_for_each_packet()
    }

    fn look_packet(
        &self,
        client: &ReconnectingClient,
        waiter: &Waiter,
        parts: OptionalParts,
        duration: Duration,
    ) -> (Packet, LookHandles) {
        let Waiter { key, id, .. } = waiter;
        let position = &self.position;
        let sleep_for = |duration| {
            statements::sleep_sql(key, id, &position.target, duration, client.unsupported)
        };
        let sleeps = parts.uses_locks && duration.as_secs() > 0;

        let mut packet = Packet::default();
        let mut locks = None;
        if parts.uses_locks && parts.renews && !sleeps {
            // A new waiter that is listed without its lock would pass for dead.
            locks = Some(packet.push(sleep_for(Duration::ZERO)));
        }
        let renewal = parts
            .renews
            .then(|| packet.push(SQL.upsert_waiter_sql(waiter, None)));
        let hides = sleeps && self.may_hide_sleeps && !client.hides_sleeps;
        let hiding = hides.then(|| packet.push(statements::DISABLE_SLOW_LOG));
        if sleeps {
            locks = Some(packet.push(sleep_for(duration)));
        }

        let checks_room = (parts.renews || position.is_server_crowded) && !position.is_far_back;
        let connected = checks_room.then(|| packet.push(SHOW_CONNECTIONS));
        let select = packet.push(if parts.reads_queue {
            statements::select_key_and_queue_sql(key, parts.uses_locks, client.unsupported)
        } else {
            ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql([key]))
        });

        let handles = LookHandles {
            locks,
            sleeps,
            hiding,
            renewal,
            connected,
            select,
        };
        (packet, handles)
    }

    /// Notes what the statement with the locks has shown of the server, and who has the queue lock.
    fn note_sleep(
        &mut self,
        client: &mut ReconnectingClient,
        exchange: &Exchange,
        handles: &LookHandles,
    ) {
        let Some(statement) = handles.locks else {
            return;
        };
        let row = exchange
            .get(statement)
            .and_then(|answer| answer.rows.first());
        // This is also null if the server's time limit for a statement has cut the sleep short.
        let outcome = row.and_then(|row| row.values.last()?.as_deref());

        if handles.sleeps && outcome.is_some() {
            self.failed_sleeps = 0;
        } else if handles.sleeps || exchange.error_code_at(statement).is_some() {
            self.failed_sleeps += 1;
        }
        // The user-level locks of Galera and TiDB are of no use here.
        let is_cluster = row.is_some_and(|row| row.at(0).is_none());
        self.has_locks = !is_cluster && self.failed_sleeps < MAX_FAILED_SLEEPS;

        if self.position.target != SleepTarget::QueueLock {
            client.set_queue_lock(false);
        } else if handles.sleeps {
            client.set_queue_lock(outcome == Some("1"));
        }
    }

    /// Returns what to try next, if the look has failed at a part that it can do without.
    fn without_refused_part(
        &mut self,
        mut parts: OptionalParts,
        exchange: &Exchange,
        handles: &LookHandles,
    ) -> Option<OptionalParts> {
        if parts.uses_locks && !self.has_locks {
            parts.uses_locks = false;
            return Some(parts);
        }

        let has_failed = |statement| exchange.error_code_at(statement).is_some();
        let at_locks = handles.locks.is_some_and(has_failed);
        let at_renewal = handles.renewal.is_some_and(has_failed);
        let at_queue = parts.reads_queue && has_failed(handles.select);
        match exchange.error.as_ref()? {
            StoreError::Denied(_) | StoreError::Schema(_) if at_renewal || at_queue => {
                self.position.is_unlisted = true;
                parts.renews = false;
                parts.reads_queue = false;
            }
            // The next look tries these again.
            StoreError::Transient(_) if at_locks => parts.uses_locks = false,
            StoreError::Transient(_) if at_renewal => parts.renews = false,
            StoreError::Transient(_) if at_queue => parts.reads_queue = false,
            _ => return None,
        }
        Some(parts)
    }
}
