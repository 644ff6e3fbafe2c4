//! Waiting for a key: the table of waiters, which `status` shows, and the queue on the server
//! in which they sleep.
//!
//! `GET_LOCK` only wakes waiters; it never decides who gets the lease. The holder of a key's only
//! slot holds the key's user-level lock, the queue lock, which then passes to the next waiter.
//!
//! The server cannot wake a disconnected waiter. Instead, another waiter on the same host wakes it
//! on reaching the head of the queue. This costs nothing while the queue does not move.

use std::time::Duration;

use super::client::{CONNECTIONS, ReconnectingClient};
use super::session::{Lacks, unless_galera};
use super::sql::{NOW, SQL, assertion, lock_name};
use crate::lock::{BLOCK_SLOT, Key, Kind, Owner, Request, SLOTS_MAX, Waiter};
use crate::store::sql::{Packet, Result, SqlClient, StatementResult, Tables};
use crate::store::{Place, StoreError, Turn, WAITER_FORGOTTEN, Waited, net};
use crate::system::clock::{self, Tick};
use crate::system::wake_socket::WakeSocket;

/// A client's state in the queue for its key.
#[derive(Debug)]
pub(super) struct Queue {
    wake: Wake,
    /// Number of slots and kind of the requested lease.
    slots: u16,
    kind: Kind,
    /// Whether the account may see the waiters, and so can yield to them.
    pub(super) sees_waiters: bool,
    /// When the waiter last updated its row, and its view of the queue then.
    shown: Option<(Tick, QueueView)>,
    /// The waiter whose sleep has just timed out.
    timed_out: Option<Waiter>,
    /// The waiter that may have a row in the table. The row is deleted when the wait
    /// is over. If a cluster refuses that for the moment, the next call does it.
    shown_as: Option<Owner>,
    /// Whether a waiter behind others has just seen a free slot.
    saw_free: bool,
    /// How many waiters may keep a connection. Set once the queue seems likely to exceed this
    /// number.
    front: Option<u64>,
}

/// How a waiter learns that a key is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wake {
    /// It polls, in no order, as configured.
    Polls,
    /// The server wakes it, as far as is known. `refusals` counts consecutive failures
    /// to enter the queue.
    Sleeps { refusals: u32 },
    /// The server has no queue. The first waiter polls.
    FirstPolls,
}

/// The queue as a waiter sees it when it updates its row.
#[derive(Clone, Copy, Debug)]
struct QueueView {
    place: Place,
    /// Number of slots that cannot be granted.
    taken: u64,
    /// The server's connection limit.
    connections: u64,
    /// Whether the server has room for idle connections.
    has_room: bool,
}

impl QueueView {
    /// Returns whether this waiter should not keep a connection, because so many are ahead
    /// or the server has no room. On a small server, half of the connections are left to
    /// other clients.
    fn is_far(&self) -> bool {
        !self.has_room || self.place.ahead >= self.front()
    }

    /// Returns how many waiters may keep a connection.
    fn front(&self) -> u64 {
        (self.connections / 2).clamp(2, CONNECTED)
    }

    /// Returns whether there may be waiters without a connection by the time this one is first.
    fn is_crowded(&self) -> bool {
        !self.has_room || self.place.waiting > self.front() / 2
    }
}

/// Longest sleep in the server's queue, in seconds. After it, the waiter updates its
/// row.
const SLEEP_SECONDS: u64 = 60;
/// How long a connected waiter's row and view count as fresh.
const FRESH: Duration = Duration::from_secs(10);
/// How often a waiter tries to enter the queue before it only polls. Some servers
/// have no queue, such as a cluster that refuses user-level locks.
const TRIES: u32 = 3;
/// Largest number of a key's waiters that keep a connection.
const CONNECTED: u64 = 64;
/// How many waiters each one wakes: several, so that the chain survives those that give up.
const WOKEN: usize = 3;

impl Queue {
    /// Returns the initial state. `sleeps` enables the server's queue, which wakes
    /// waiters in order where that is possible.
    pub(super) fn new(sleeps: bool) -> Self {
        Self {
            wake: if sleeps {
                Wake::Sleeps { refusals: 0 }
            } else {
                Wake::Polls
            },
            slots: 1,
            kind: Kind::Acquire,
            sees_waiters: true,
            shown: None,
            timed_out: None,
            shown_as: None,
            saw_free: false,
            front: None,
        }
    }

    /// Notes the requested lease.
    pub(super) fn ask_for(&mut self, request: &Request) {
        self.slots = request.terms.slots;
        self.kind = request.kind;
    }

    /// If a request yields to waiters, returns a statement that fails when there are any, so
    /// that the server does not execute the rest of the packet. It takes no locks.
    pub(super) fn yielding(&self, request: &Request) -> Option<String> {
        if !request.yields || self.wake == Wake::Polls || !self.sees_waiters {
            return None;
        }

        let which = SQL.is_waiting(Some(&request.key));
        let is_empty = format!("SELECT COUNT(*)=0 FROM dblock_waiter WHERE {which}");
        Some(assertion("nobody_waits", &is_empty))
    }

    /// Returns whether the holder keeps the queue lock, to wake the next waiter. The
    /// holder of one slot among several does not.
    pub(super) fn keeps_queue_lock(&self) -> bool {
        matches!(self.wake, Wake::Sleeps { .. }) && self.kind == Kind::Run && self.slots == 1
    }

    /// Returns the statement that deletes the waiter's row, if it may still exist.
    pub(super) fn forget_shown(&self) -> Option<String> {
        self.forget(self.shown_as.as_slice())
    }

    /// Returns the statement that deletes the rows of these waiters, if there may be
    /// any.
    pub(super) fn forget(&self, waiters: &[Owner]) -> Option<String> {
        self.shown_as.as_ref().map(|_| SQL.forget_waiters(waiters))
    }

    /// Notes that the waiter's row is gone.
    pub(super) fn set_forgotten(&mut self) {
        self.shown = None;
        self.shown_as = None;
        self.timed_out = None;
    }

    /// See [`Store::wait`](crate::store::Store::wait).
    pub(super) fn wait(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        limit: Duration,
    ) -> Result<Waited> {
        let view = self.show(client, waiter)?;
        if let Some(view) = view
            && view.is_crowded()
        {
            self.front = Some(view.front());
        }

        Ok(Waited {
            turn: self.await_turn(client, waiter, view, limit)?,
            place: view.map(|view| view.place),
        })
    }

    fn await_turn(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        view: Option<QueueView>,
        limit: Duration,
    ) -> Result<Turn> {
        if client.has_queue_lock() {
            return Ok(Turn::First);
        }

        let first_polls = self.wake_with(client) == Wake::FirstPolls;
        if let Some(view) = view
            && (view.is_far() || (first_polls && view.place.ahead > 0))
        {
            return Ok(self.turn_without_sleep(client, &waiter.key, view));
        }
        self.saw_free = false;
        if first_polls && view.is_some() {
            return Ok(Turn::First);
        }

        // MySQL rounds to whole seconds.
        let seconds = limit.as_secs().min(SLEEP_SECONDS);
        match self.wake_with(client) {
            Wake::Sleeps { refusals } if seconds > 0 => {
                self.sleep(client, &waiter.key, seconds, refusals)?;
                if client.has_queue_lock() {
                    self.wake_next(client, &waiter.key);
                } else if self.shown.is_some_and(|(at, _)| clock::now() - at >= FRESH) {
                    self.timed_out = Some(waiter.clone());
                }
                Ok(Turn::Look)
            }
            _ => Ok(Turn::NoQueue),
        }
    }

    /// Returns the turn of a waiter that the server will not wake: it keeps no connection, or it is
    /// behind a first waiter that polls.
    fn turn_without_sleep(
        &mut self,
        client: &mut ReconnectingClient,
        key: &Key,
        view: QueueView,
    ) -> Turn {
        // The waiters ahead may all be disconnected as well, or gone, so a waiter that finds a slot
        // free twice takes it. The first waiter had its chance between the two checks.
        let is_free = view.taken < self.slots.into();
        let is_first = view.place.ahead == 0;
        if is_free && (self.saw_free || is_first) {
            self.saw_free = false;
            self.wake_next(client, key);
            return Turn::Look;
        }

        self.saw_free = is_free;
        if view.is_far() {
            client.disconnect();
        }
        Turn::Far
    }

    /// Returns how the waiter is woken for now. If holders keep no connection, the queue lock is
    /// always free, and sleeping on it would be a busy loop.
    fn wake_with(&self, client: &ReconnectingClient) -> Wake {
        match self.wake {
            Wake::Sleeps { .. } if client.reconnects_for_each_packet() => Wake::FirstPolls,
            wake => wake,
        }
    }

    /// Wakes waiters on this host that have reached the front without knowing it. If that
    /// fails, they check again after their pause.
    fn wake_next(&self, client: &mut ReconnectingClient, key: &Key) {
        let (Some(front), Wake::Sleeps { .. }) = (self.front, self.wake) else {
            return;
        };

        let query = format!("{} LIMIT {front}", SQL.waiters(Some(key)));
        if let Ok(ids) = client.select(&[query], |row| row.text("waiter_id")) {
            WakeSocket::wake(&ids, WOKEN).ok();
        }
    }

    /// Sleeps in the server's queue until the key may be free.
    fn sleep(
        &mut self,
        client: &mut ReconnectingClient,
        key: &Key,
        seconds: u64,
        refusals: u32,
    ) -> Result<()> {
        let lock = format!("GET_LOCK({},{seconds})", queue_lock(key));
        let query = format!("SELECT {}", unless_galera(&lock, client.lacks));
        let outcome = client.sleep(query, Duration::from_secs(seconds));

        let refusals = if outcome.is_ok() { 0 } else { refusals + 1 };
        self.wake = if refusals < TRIES {
            Wake::Sleeps { refusals }
        } else {
            Wake::FirstPolls
        };

        let Some(answer) = outcome? else {
            return Ok(());
        };
        match answer.cell::<u8>(0) {
            Some(1) => client.set_queue_lock(true),
            Some(_) => {}
            // For example on a cluster node, whose user-level locks are local to it.
            None => self.wake = Wake::FirstPolls,
        }
        Ok(())
    }

    /// Updates the waiter's row, unless it did so recently, and returns its view of
    /// the queue. An account without the privilege waits unseen.
    fn show(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
    ) -> Result<Option<QueueView>> {
        let last_far_view = self
            .shown
            .take_if(|(_, view)| view.is_far() && !client.has_queue_lock());
        if let Some((shown_at, far)) = last_far_view
            && far.has_room
            && clock::now() - shown_at < WAITER_FORGOTTEN / 2
        {
            // Most waiters are far from the front, and one query confirms that.
            let answer = client.ask(position(waiter));
            match answer.and_then(|answer| read_view(&answer)) {
                Ok(Some(view)) if view.is_far() && view.taken >= self.slots.into() => {
                    self.shown = Some((shown_at, view));
                    return Ok(Some(view));
                }
                Err(error) if error.is_retryable() => return Err(error),
                _ => {}
            }
        }

        if let Some((shown_at, view)) = self.shown
            && clock::now() - shown_at < FRESH
        {
            // A waiter that is not woken has to check its position.
            return match self.wake_with(client) {
                Wake::FirstPolls => read_view(&client.ask(position(waiter))?),
                _ => Ok(Some(view)),
            };
        }

        self.shown_as = Some(waiter.id.clone());
        match client.exchange_all(&refresh(waiter)) {
            Ok(answers) => self.note_refresh(&answers)?,
            Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
                self.shown = None;
                self.shown_as = None;
            }
            // The next call tries again.
            Err(StoreError::Transient(_)) => {}
            Err(error) => return Err(error),
        }
        Ok(self.shown.map(|(_, view)| view))
    }

    /// Sends a query. After a sleep that timed out, the same packet updates the waiter's row,
    /// which saves the next wait a packet. If that part fails, the wait repeats it.
    pub(super) fn ask_and_refresh(
        &mut self,
        client: &mut ReconnectingClient,
        query: String,
    ) -> Result<StatementResult> {
        let mut packet = Packet::default();
        let query = packet.push(query);
        if let Some(waiter) = self.timed_out.take() {
            packet.extend(refresh(&waiter));
        }

        let mut exchange = client.exchange(&packet);
        exchange.answer(query)?;
        self.note_refresh(&exchange.results[1..]).ok();
        Ok(exchange.results.swap_remove(0))
    }

    /// Takes the view from the answers to [`refresh`], if they are complete.
    fn note_refresh(&mut self, answers: &[StatementResult]) -> Result<()> {
        if let [_, position, connected] = answers
            && let Some(mut view) = read_view(position)?
        {
            let connected = connected.cell(1);
            view.has_room = connected.is_none_or(|count| net::has_room(count, view.connections));
            self.shown = Some((clock::now(), view));
        }
        Ok(())
    }
}

/// Updates a waiter's row, and selects its view of the queue.
fn refresh(waiter: &Waiter) -> [String; 3] {
    let show = SQL.show_waiter(waiter, None);
    [show, position(waiter), CONNECTIONS.to_owned()]
}

/// Selects a [`QueueView`]. A block takes all slots.
fn position(waiter: &Waiter) -> String {
    let key = SQL.text(waiter.key.as_str());
    let id = SQL.text(waiter.id.as_str());
    format!(
        "SELECT COUNT(*) AS waiting, COUNT(IF(place<\
         (SELECT place FROM dblock_waiter WHERE waiter_id={id}),1,NULL)) AS ahead, \
         (SELECT COUNT(*)+COUNT(IF(state='blocked',1,NULL))*{SLOTS_MAX} FROM dblock_lock \
         WHERE lock_key={key} AND (slot<{SLOTS_MAX} OR slot={BLOCK_SLOT}) \
         AND (expire_at>{NOW}-delay_ms OR keep_until>{NOW})) AS taken, \
         @@max_connections AS connections FROM dblock_waiter WHERE {}",
        SQL.is_waiting(Some(&waiter.key))
    )
}

fn read_view(answer: &StatementResult) -> Result<Option<QueueView>> {
    let mut views = answer.read(|row| {
        let waiting = row.number("waiting")?;
        let ahead = row.number("ahead")?;
        Ok(QueueView {
            place: Place { waiting, ahead },
            taken: row.number("taken")?,
            connections: row.number("connections")?,
            has_room: true,
        })
    })?;
    Ok(views.pop())
}

/// Takes the queue lock if it is free.
pub(super) fn take_queue_lock(key: &Key, lacks: Lacks) -> String {
    let lock = format!("GET_LOCK({},0)", queue_lock(key));
    format!("DO {}", unless_galera(&lock, lacks))
}

/// Passes the queue lock to the next waiter.
pub(super) fn pass_queue_lock(key: &Key, lacks: Lacks) -> String {
    let unlock = format!("RELEASE_LOCK({})", queue_lock(key));
    format!("DO {}", unless_galera(&unlock, lacks))
}

fn queue_lock(key: &Key) -> String {
    lock_name("dblock", key)
}
