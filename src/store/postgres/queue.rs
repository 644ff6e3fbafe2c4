//! PostgreSQL's part in [the queue](crate::store::queue): the table of waiters, and notifications.
//!
//! A waiter commits its row and its LISTEN before it reads the key, and a holder commits its
//! release before it looks for waiters. So either the waiter sees the free key, or it is notified.
//! Behind a pool, a notification would reach another client, and waiters poll.
//!
//! A waiter is passed over while the session that listened for it is gone, or after it has failed
//! to take a free slot. It keeps its place in case it returns.

use std::time::Duration;

use super::client::ReconnectingClient;
use super::sql::{SQL, UNFLUSHED, begin_housekeeping, quote_identifier};
use crate::lock::{Holder, Key, Owner, Request, Waiter, millis};
use crate::store::queue::{
    HEARTBEAT, LookPlan, POLL_OUTSIDE_QUEUE, Pace, Queue, QueueView, WaiterAhead, Wake,
    poll_interval_for_place,
};
use crate::store::sql::{
    Handle, LockTable, Packet, Result, SqlClient, StatementResult, read_holders,
};
use crate::store::{Place, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::wake_socket::WakeSocket;

/// How many of a key's waiters keep a connection.
const MAX_CONNECTED_WAITERS: u64 = 64;

/// How many of a key's waiters keep a connection behind a pool, where each may occupy one of the
/// pool's few connections to the server.
const MAX_CONNECTED_TO_POOL: u64 = 8;

/// The longest pause behind a pool, for each place in the queue.
const POLL_BEHIND_POOL: Duration = Duration::from_millis(250);

/// Wakes the waiter of a row.
const NOTIFY: &str = "pg_notify('dblock_'||waiter_id,'')";

/// Matches the waiters that are not passed over. No session has the number 0.
const IS_PRESENT: &str =
    "(backend IS NULL OR backend IN (SELECT pg_stat_get_backend_pid(pg_stat_get_backend_idset())))";

/// A client's state in the queue for its key.
#[derive(Debug, Default)]
pub(super) struct PostgresQueue {
    pub(super) shared: Queue,
    /// Whether waiters keep an order: as configured, and only if the account may use their table.
    pub(super) is_ordered: bool,
    /// Whether the last attempt failed to read the waiter table. The next attempt then skips it.
    pub(super) is_unreadable: bool,
    /// The waiter that may have a row in the table.
    pub(super) shown_as: Option<Owner>,
    /// When the server last had room for an idle connection. `None` if it had none when it was asked.
    had_room_at: Option<Tick>,
    /// Whether the waiter disconnects between its calls.
    is_far: bool,
}

/// A row of the table of waiters.
struct ListedWaiter {
    waiter: WaiterAhead,
    /// The server process that listens for it.
    backend: Option<i32>,
}

impl PostgresQueue {
    pub(super) fn new(is_ordered: bool) -> Self {
        Self {
            is_ordered,
            ..Self::default()
        }
    }

    /// Records the request's terms. If the request has to yield to earlier waiters, returns an SQL
    /// condition that is true if there are any.
    pub(super) fn prepare_earlier_waiters_condition(
        &mut self,
        request: &Request,
    ) -> Option<String> {
        self.shared.terms = request.terms;
        let was_unreadable = std::mem::take(&mut self.is_unreadable);
        if !request.yields || was_unreadable || !self.is_ordered {
            return None;
        }

        let goes_first = match &self.shown_as {
            // The wait has failed. If the server has restarted, those ahead are about to reconnect.
            Some(waiter) => is_ahead_of_sql(waiter),
            None => IS_PRESENT.to_owned(),
        };
        let waiters = from_waiters_clause(&request.key);
        Some(format!("EXISTS (SELECT {waiters} AND {goes_first})"))
    }

    /// Adds the removal of the waiter to a packet, if it may still have a row. The result is
    /// for [`wake_local_waiters()`].
    pub(super) fn push_waiter_removal(&mut self, key: &Key, packet: &mut Packet) -> Option<Handle> {
        let overtaken = self.shared.leave();
        let id = self.shown_as.as_ref()?;

        begin_housekeeping(packet);
        if !overtaken.is_empty() {
            packet.push(mark_presumed_dead_sql(&overtaken));
        }
        packet.push(SQL.forget_waiters_sql(self.shown_as.as_slice()));
        packet.push(format!("UNLISTEN {}", notify_channel(id)));
        // The first waiter has to watch the lease, and there may be another free slot.
        Some(push_commit_and_wake(key, packet))
    }

    /// See [`QueueStore::look`](crate::store::queue::QueueStore::look).
    pub(super) fn look(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        plan: LookPlan,
    ) -> Result<QueueView> {
        let mut renews = plan.renews;
        if !plan.sleep.is_zero() {
            if std::mem::take(&mut renews) {
                let packet = self.renewal_packet(client, waiter)?;
                client.exchange(&packet).into_results()?;
            }
            client.wait_for_notification(plan.sleep)?;
        }

        let mut packet = if renews || self.had_room_at.is_none() {
            self.renewal_packet(client, waiter)?
        } else {
            Packet::default()
        };
        let select_rows =
            ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql([&waiter.key]));
        let queue = packet.push(format!(
            "SELECT waiter_id, seen, {}-since AS waiting_ms, backend, {IS_PRESENT} AS is_present {} ORDER BY place",
 SQL.clock,
            from_waiters_clause(&waiter.key)
        ));
        let rows = packet.push(&select_rows);
        let exchange = client.exchange(&packet);

        // An account that may not use the waiter table waits outside the queue.
        if let Some(StoreError::Denied(_) | StoreError::Schema(_)) = exchange.error {
            let rows = read_holders(&client.ask(select_rows)?)?;
            self.shown_as = None;
            return Ok(view_outside_queue(rows));
        }

        let rows = read_holders(exchange.answer(rows)?)?;
        let all = read_waiters(exchange.answer(queue)?)?;
        self.view(client, waiter, rows, all)
    }

    /// Returns a packet that writes the waiter's row, and listens for it.
    fn renewal_packet(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
    ) -> Result<Packet> {
        self.shown_as = Some(waiter.id.clone());
        let is_room_known = self
            .had_room_at
            .is_some_and(|at| clock::now() - at < HEARTBEAT);
        if !is_room_known || self.is_far {
            self.had_room_at = client.has_spare_connections()?.then(clock::now);
        }
        let listens = self.can_listen(client)?;

        let backend = if listens { "pg_backend_pid()" } else { "NULL" };
        let show = SQL.upsert_waiter_sql(waiter, Some(("backend", backend.to_owned())));
        let mut packet = Packet::default();
        packet.push(UNFLUSHED);
        packet.push(format!("{show},backend=excluded.backend"));
        if listens {
            packet.push(format!("LISTEN {}", notify_channel(&waiter.id)));
        }
        packet.commit();
        Ok(packet)
    }

    fn can_listen(&self, client: &mut ReconnectingClient) -> Result<bool> {
        Ok(self.is_ordered && !self.is_far && !client.is_pooled()?)
    }

    fn view(
        &mut self,
        client: &mut ReconnectingClient,
        waiter: &Waiter,
        rows: Vec<Holder>,
        mut all: Vec<ListedWaiter>,
    ) -> Result<QueueView> {
        let waiting = count_present(&all);
        let index = all.iter().position(|row| row.waiter.id == waiter.id);
        let own_backend = index.map(|index| all[index].backend);
        all.truncate(index.unwrap_or(all.len()));
        let ahead = count_present(&all);
        let place = Some(Place { ahead, waiting });

        // Recognising Pgpool-II takes queries, so that comes last.
        self.is_far = self.had_room_at.is_none()
            || ahead >= MAX_CONNECTED_WAITERS
            || (ahead >= MAX_CONNECTED_TO_POOL && (client.is_pooled()? || client.is_pgpool()?));
        let listens = self.can_listen(client)?;
        // The row has to say which session listens, if any.
        let backend = if listens { client.process } else { None };

        let unordered = QueueView {
            place,
            needs_renewal: own_backend != Some(backend),
            is_far: self.is_far,
            ..view_outside_queue(rows)
        };
        if !self.is_ordered {
            return Ok(unordered);
        }

        let wake = if listens {
            Wake::BY_SERVER
        } else if self.is_far {
            Wake::Polls(poll_interval_for_place(ahead))
        } else {
            Wake::Polls(POLL_BEHIND_POOL * (1 + ahead as u32))
        };
        Ok(QueueView {
            ahead: all.into_iter().map(|row| row.waiter).collect(),
            pace: Pace::ByPlace,
            wake,
            ..unordered
        })
    }
}

/// Returns the view of a waiter that keeps no order.
fn view_outside_queue(rows: Vec<Holder>) -> QueueView {
    QueueView {
        rows,
        place: None,
        ahead: Vec::new(),
        needs_renewal: false,
        pace: Pace::Back,
        wake: Wake::Polls(POLL_OUTSIDE_QUEUE),
        is_far: false,
    }
}

fn read_waiters(answer: &StatementResult) -> Result<Vec<ListedWaiter>> {
    answer.read(|row| {
        let waiter = WaiterAhead {
            id: Owner::from_store(row.text("waiter_id")?),
            version: row.count("seen")?,
            waiting: millis(row.number("waiting_ms")?),
            is_disconnected: row.count("is_present")? == 0,
        };
        let backend = row.optional_number("backend")?;
        Ok(ListedWaiter { waiter, backend })
    })
}

fn count_present(rows: &[ListedWaiter]) -> u64 {
    let present = rows.iter().filter(|row| !row.waiter.is_disconnected);
    present.count() as u64
}

fn notify_channel(waiter: &Owner) -> String {
    quote_identifier(&format!("dblock_{waiter}"))
}

/// Returns the FROM and WHERE of a key's waiters.
fn from_waiters_clause(key: &Key) -> String {
    format!("FROM dblock.waiter WHERE {}", SQL.is_waiting_sql(Some(key)))
}

/// Everybody is ahead of a waiter without a row.
fn is_ahead_of_sql(waiter: &Owner) -> String {
    let id = SQL.text_literal(waiter.as_str());
    format!("(place<(SELECT place FROM dblock.waiter WHERE waiter_id={id})) IS NOT FALSE")
}

/// Marks waiters that are presumed dead. One that is alive wakes up, and removes the mark.
fn mark_presumed_dead_sql(waiters: &[WaiterAhead]) -> String {
    format!(
        "UPDATE dblock.waiter SET backend=0 WHERE waiter_id IN (SELECT waiter_id FROM dblock.waiter \
         WHERE {} FOR UPDATE SKIP LOCKED) RETURNING {NOTIFY}",
        SQL.matches_unchanged_waiters_sql(waiters)
    )
}

/// Commits what a packet has so far, and then wakes the first waiter. The result is for
/// [`wake_local_waiters()`], and also names the next ones, which need time to log in.
pub(super) fn push_commit_and_wake(key: &Key, packet: &mut Packet) -> Handle {
    begin_housekeeping(packet);
    packet.push(format!(
        "SELECT waiter_id, CASE WHEN place=min(place) OVER () THEN {NOTIFY} END \
         FROM (SELECT waiter_id, place {} AND {IS_PRESENT} ORDER BY place LIMIT 3) AS front",
        from_waiters_clause(key)
    ))
}

/// Wakes those of the named waiters that are on this host and have no connection. If that
/// fails, they check again after their pause.
pub(super) fn wake_local_waiters(woken: Option<&StatementResult>) {
    if let Some(woken) = woken
        && let Ok(ids) = woken.read(|row| row.text("waiter_id"))
        && !ids.is_empty()
    {
        WakeSocket::wake(&ids, ids.len()).ok();
    }
}
