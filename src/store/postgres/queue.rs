//! Waiting for a key in the order of arrival. Nothing here grants or excludes.
//!
//! A waiter commits its row and its LISTEN before it reads the key, and a holder commits its
//! release before it looks for waiters. So either the waiter sees the free key, or it is notified.
//! Behind a pool, a notification would reach another client, and waiters poll.
//!
//! A waiter is passed over while the session that listened for it is gone, or after it has failed
//! to take a free slot. It keeps its place in case it returns.

use std::time::Duration;

use super::client::{ReconnectingClient, Woken};
use super::sql::{NOW, SQL, UNFLUSHED, begin_housekeeping, identifier};
use crate::lock::{Holder, Key, Owner, Request, State, Terms, Waiter};
use crate::store::sql::{Handle, LockTable, Packet, Result, SqlClient, StatementResult, holders};
use crate::store::{Place, StoreError, Turn, Waited};
use crate::system::clock::{self, Tick};
use crate::system::wake_socket::WakeSocket;

/// How long the waiters ahead get to take a free slot before they are overtaken. A waiter without a
/// connection may pause for longer, and then loses its place.
const GRACE: Duration = Duration::from_secs(2);

/// How many of a key's waiters keep a connection.
const CONNECTED: u64 = 64;

/// How many of a key's waiters keep a connection behind a pool, where each may occupy one of the
/// pool's few connections to the server.
const CONNECTED_TO_POOL: u64 = 8;

/// The columns of a statement that wakes the waiters that it finds, and names them for [`wake_locally()`].
const NOTIFY: &str = "waiter_id, pg_notify('dblock_'||waiter_id,'')";

/// A client's state in the queue for its key.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Whether waiters keep an order: as configured, and only if the account may use their table.
    pub(super) is_ordered: bool,
    /// Whether the last attempt failed to read the waiter table. The next attempt then skips it.
    pub(super) is_unreadable: bool,
    terms: Terms,
    /// The waiter that may have a row in the table.
    pub(super) shown_as: Option<Owner>,
    /// Whether the waiter disconnects between its calls.
    is_far: bool,
    /// Whether the last wait failed or timed out. The caller then tries any free slot, which may be
    /// a slot that is being handed to the first waiter.
    may_jump_the_queue: bool,
    /// A free slot that nobody has taken, and since when.
    opening: Option<(Opening, Tick)>,
    /// The opening last reported to the caller, who may want another slot.
    offered: Option<Opening>,
}

/// A free slot as one waiter saw it. The fields distinguish this opening from a later one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Opening {
    /// The key's latest token.
    token: Option<i64>,
    free: u64,
    ahead: u64,
}

/// The key and its queue as a waiter sees them.
#[derive(Debug)]
struct QueueView {
    place: Place,
    token: Option<i64>,
    /// The rows that exclude the waiter.
    taken: Vec<Holder>,
}

impl QueueView {
    fn opening(&self, terms: &Terms) -> Option<Opening> {
        let free = self.free_slots(terms);
        if free == 0 {
            return None;
        }
        Some(Opening {
            token: self.token,
            free,
            ahead: self.place.ahead,
        })
    }

    fn free_slots(&self, terms: &Terms) -> u64 {
        if self.taken.iter().any(|row| row.state == State::Done) {
            // A success concerns every waiter.
            return u64::MAX;
        }
        if self.taken.iter().any(|row| row.state == State::Blocked) {
            return 0;
        }

        // A writer has to wake up for shared holders, to declare its intent.
        let alike = self
            .taken
            .iter()
            .filter(|row| row.is_shared() == terms.is_shared())
            .count();
        if terms.is_shared() && alike < self.taken.len() {
            return 0;
        }
        terms.range().len().saturating_sub(alike) as u64
    }

    /// Returns the time until the next check. Even a waiter that listens has to poll, because no
    /// notification is sent when a lease expires, a row is deleted by hand, or a waiter ahead dies.
    fn pause(&self, listens: bool) -> Duration {
        let ahead = self.place.ahead;
        let pause = if listens {
            Duration::from_secs(2 * ahead.clamp(1, 10))
        } else {
            Duration::from_millis(250 * (1 + ahead.min(3)))
        };
        if ahead > 0 {
            return pause;
        }

        // The first waiter also looks when a lease expires.
        self.taken
            .iter()
            .map(|row| row.remaining)
            .fold(pause, Duration::min)
    }
}

/// A waiter's next action.
#[derive(Debug, PartialEq, Eq)]
enum WaitStep {
    Sleep,
    Try,
    /// Overtake the waiters ahead, who have left a slot free for this long.
    Pass(Duration),
}

impl Queue {
    pub(super) fn new(is_ordered: bool) -> Self {
        Self {
            is_ordered,
            ..Self::default()
        }
    }

    /// Records the request's terms. If the request has to yield to earlier waiters, returns an SQL
    /// condition that is true if there are any.
    pub(super) fn ask_for(&mut self, request: &Request) -> Option<String> {
        self.terms = request.terms;
        let may_jump_the_queue = std::mem::take(&mut self.may_jump_the_queue);
        let was_unreadable = std::mem::take(&mut self.is_unreadable);
        let yields = request.yields || may_jump_the_queue;
        if !yields || was_unreadable || !self.is_ordered {
            return None;
        }

        let is_ahead = match &self.shown_as {
            Some(waiter) => is_ahead_of(waiter),
            // All waiters are ahead of a client without a row.
            None => "TRUE".to_owned(),
        };
        let others = present(&request.key);
        Some(format!(
            "EXISTS (SELECT {others} AND ({is_ahead}) IS NOT FALSE)"
        ))
    }

    /// Adds the removal of the waiter to a packet, if it may still have a row. The result is
    /// for [`wake_locally()`].
    pub(super) fn leave(&self, key: &Key, packet: &mut Packet) -> Option<Handle> {
        let id = self.shown_as.as_ref()?;
        begin_housekeeping(packet);
        packet.push(SQL.forget_waiters(self.shown_as.as_slice()));
        packet.push(format!("UNLISTEN {}", channel(id)));
        // The first waiter has to watch the lease, and the second has to watch the first.
        Some(wake(key, 2, packet))
    }

    /// See [`Store::wait`](crate::store::Store::wait).
    pub(super) fn wait(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        limit: Duration,
    ) -> Result<Waited> {
        self.may_jump_the_queue = false;
        match self.wait_in_line(client, waiter, limit) {
            // An account that may not use the waiter table waits outside the queue.
            Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
                self.shown_as = None;
                Ok(Waited {
                    turn: Turn::NoQueue,
                    place: None,
                })
            }
            Err(error) => {
                self.may_jump_the_queue = true;
                Err(error)
            }
            Ok(waited) => Ok(waited),
        }
    }

    fn wait_in_line(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        limit: Duration,
    ) -> Result<Waited> {
        let begun = clock::now();
        let is_new = self.shown_as.is_none();
        self.shown_as = Some(waiter.id.clone());
        let has_room = client.has_room()?;
        let is_pooled = client.is_pooled()?;
        let front = if is_pooled {
            CONNECTED_TO_POOL
        } else {
            CONNECTED
        };

        loop {
            let listens = self.is_ordered && !is_pooled && !self.is_far;
            let view = self.show(client, waiter, listens)?;
            let place = Some(view.place);
            let ahead = view.place.ahead;
            let answer = |turn| Ok(Waited { turn, place });

            // Recognising Pgpool-II takes queries, so that comes last.
            let is_far = !has_room
                || ahead >= front
                || (ahead >= CONNECTED_TO_POOL && client.is_pgpool()?);
            if !self.is_ordered {
                if is_far {
                    client.disconnect();
                }
                return answer(Turn::NoQueue);
            }
            if self.is_far != is_far {
                self.is_far = is_far;
                // The row has to say whether a session listens.
                continue;
            }

            match self.decide(view.opening(&self.terms), clock::now()) {
                WaitStep::Pass(idle) => {
                    let has_passed = pass(client, waiter, idle)?;
                    if has_passed {
                        continue;
                    }
                    return answer(Turn::Look);
                }
                WaitStep::Try => return answer(Turn::Look),
                WaitStep::Sleep => {}
            }
            if is_far {
                client.disconnect();
                return answer(Turn::Far);
            }

            // A caller that does not know its place yet asks to wait until the lease expires. Only
            // the first waiter should try at that moment, so the others return early.
            let returns_early = is_new && ahead > 0;
            let end = begun + if returns_early { limit / 2 } else { limit };
            let left = end - clock::now();
            if left.is_zero() {
                // The waiters ahead may be dead, so the caller gets a free slot when its time is
                // up.
                let yields = self
                    .opening
                    .is_some_and(|(opening, _)| opening.ahead >= opening.free);
                self.may_jump_the_queue = !yields;
                return answer(if yields { Turn::Far } else { Turn::Look });
            }
            if let Woken::Cancelled = client.sleep(view.pause(listens).min(left))? {
                return answer(Turn::NoQueue);
            }
        }
    }

    fn decide(&mut self, opening: Option<Opening>, now: Tick) -> WaitStep {
        let last_opening = self.opening.map(|(opening, _)| opening);
        if opening != last_opening {
            self.opening = opening.map(|opening| (opening, now));
        }

        let was_offered = self.offered.take() == opening;
        if was_offered {
            return WaitStep::Sleep;
        }

        let step = match self.opening {
            Some((opening, _)) if opening.ahead < opening.free => WaitStep::Try,
            Some((_, since)) if now - since >= GRACE => WaitStep::Pass(now - since),
            _ => return WaitStep::Sleep,
        };
        self.offered = opening;
        step
    }

    /// Updates the waiter's row, and then reads its view.
    fn show(
        &self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        listens: bool,
    ) -> Result<QueueView> {
        let key = SQL.of_keys([&waiter.key]);
        let mut packet = Packet::default();
        let backend = if listens { "pg_backend_pid()" } else { "NULL" };
        let show = SQL.show_waiter(waiter, Some(("backend", backend.to_owned())));
        packet.push(UNFLUSHED);
        packet.push(format!("{show},backend=excluded.backend"));
        if listens {
            packet.push(format!("LISTEN {}", channel(&waiter.id)));
        }
        packet.commit();

        let position = packet.push(format!(
            "SELECT count(*) AS waiting, count(*) FILTER (WHERE {}) AS ahead, \
             (SELECT max(token) FROM dblock.lock WHERE {key}) AS token {}",
            is_ahead_of(&waiter.id),
            present(&waiter.key)
        ));
        let rows = packet.push(ReconnectingClient::select_locks(&key));
        let exchange = client.exchange(&packet);

        let mut taken = holders(exchange.answer(rows)?)?;
        taken.retain(|row| row.excludes(&self.terms));
        let mut positions = exchange.answer(position)?.read(|row| {
            let token = row.optional("token")?;
            Ok((row.number("waiting")?, row.number("ahead")?, token))
        })?;
        let (waiting, ahead, token) = positions.pop().unwrap_or_default();
        Ok(QueueView {
            place: Place { ahead, waiting },
            token,
            taken,
        })
    }
}

fn channel(waiter: &Owner) -> String {
    identifier(&format!("dblock_{waiter}"))
}

/// Returns the FROM and WHERE of a key's waiters that are not passed over.
fn present(key: &Key) -> String {
    format!(
        "FROM dblock.waiter WHERE {} \
         AND (backend IS NULL OR EXISTS (SELECT FROM pg_stat_get_activity(backend)))",
        SQL.is_waiting(Some(key))
    )
}

fn is_ahead_of(waiter: &Owner) -> String {
    let id = SQL.text(waiter.as_str());
    format!("place<(SELECT place FROM dblock.waiter WHERE waiter_id={id})")
}

/// Marks the waiters ahead that have been inactive for `idle`. Returns whether there were any.
fn pass(client: &mut ReconnectingClient, waiter: &Waiter, idle: Duration) -> Result<bool> {
    let mut packet = Packet::default();
    begin_housekeeping(&mut packet);
    let passed = packet.push(format!(
        "UPDATE dblock.waiter SET backend=0 WHERE waiter_id IN (SELECT waiter_id {} AND {} \
         AND seen<{NOW}-{} FOR UPDATE SKIP LOCKED) RETURNING {NOTIFY}",
        present(&waiter.key),
        is_ahead_of(&waiter.id),
        SQL.millis(idle)
    ));
    let woken = wake(&waiter.key, 1, &mut packet);

    let exchange = client.exchange(&packet);
    wake_locally(exchange.get(woken));
    Ok(exchange.answer(passed)?.affected > 0)
}

/// Commits what a packet has so far, and then wakes the first waiters. The result is for
/// [`wake_locally()`].
pub(super) fn wake(key: &Key, count: u8, packet: &mut Packet) -> Handle {
    begin_housekeeping(packet);
    packet.push(format!(
        "SELECT {NOTIFY} FROM (SELECT waiter_id {} ORDER BY place LIMIT {count}) AS front",
        present(key)
    ))
}

/// Wakes those of the notified waiters that are on this host and have no connection. If that
/// fails, they check again after their pause.
pub(super) fn wake_locally(woken: Option<&StatementResult>) {
    if let Some(woken) = woken
        && let Ok(ids) = woken.read(|row| row.text("waiter_id"))
        && !ids.is_empty()
    {
        WakeSocket::wake(&ids, ids.len()).ok();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decide(queue: &mut Queue, token: i64, ahead: u64, second: u64) -> WaitStep {
        let (token, free) = (Some(token), 1);
        let now = Tick::from_boot(Duration::from_secs(second));
        queue.decide(Some(Opening { token, free, ahead }), now)
    }

    #[test]
    fn a_slot_that_the_caller_does_not_want_causes_no_busy_loop() {
        let queue = &mut Queue::new(true);
        let steps = [1, 1, 1, 2].map(|token| decide(queue, token, 0, 0));
        assert_eq!(
            steps,
            [WaitStep::Try, WaitStep::Sleep, WaitStep::Try, WaitStep::Try]
        );
    }

    #[test]
    fn only_a_stalled_queue_is_overtaken() {
        let queue = &mut Queue::new(true);
        assert_eq!(decide(queue, 1, 2, 0), WaitStep::Sleep);
        assert_eq!(decide(queue, 2, 2, 5), WaitStep::Sleep, "another grant");
        assert_eq!(decide(queue, 2, 1, 10), WaitStep::Sleep, "another place");
        assert_eq!(decide(queue, 2, 1, 11), WaitStep::Sleep);
        assert_eq!(decide(queue, 2, 1, 12), WaitStep::Pass(GRACE));
    }
}
