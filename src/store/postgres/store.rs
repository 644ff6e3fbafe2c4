//! The operations: which statements go to the server, and what its answers mean.

use std::slice;
use std::time::Duration;

use super::client::ReconnectingClient;
use super::database::Database;
use super::queue::{self, PostgresQueue};
use super::sql::{NOW, SHORT_LOCK_TIMEOUT, SQL, UNFLUSHED, begin_housekeeping};
use super::{examine, history, locks, schema, session_lock};
use crate::lock::{
    BLOCK_SLOT, Claimant, Ending, Entry, Grant, Holder, INTENT_SLOT, Key, Owner, PauseChange,
    Pauser, Request, Revocation, Token, Ttl, Waiter,
};
use crate::store::contract::{Admin, Link, Locks};
use crate::store::queue::{LookPlan, Queue, QueueStore, QueueView};
use crate::store::sql::{
    self, Exchange, Handle, KEYS_PER_CALL, LastRecords, LockTable, OnSuccessRow, Packet, Result,
    SqlClient, SqlState, SqlStore, StatementResult, Tables, read_holders, read_row,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Initialized, Limits, LockingSession, Page,
    Released, Renewed, Revive, SWEEP_BATCH_SIZE, StoreError, Swept,
};
use crate::system::clock::Tick;

/// The SQLSTATE of a lock timeout.
const LOCKED: &str = "55P03";

const DISK_FULL: &str = "53100";

#[derive(Debug)]
pub(super) struct PostgresStore {
    client: ReconnectingClient,
    /// Whether the lock table has been checked.
    is_checked: bool,
    has_history: bool,
    state: SqlState,
    queue: PostgresQueue,
    /// With `lock=session`, the server process that held the advisory lock at the last renewal.
    locked_by: Option<(i32, Ttl)>,
}

impl PostgresStore {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        Self {
            client: ReconnectingClient::new(database, limits),
            is_checked: false,
            has_history: limits.history,
            state: SqlState::default(),
            queue: PostgresQueue::new(limits.queue),
            locked_by: None,
        }
    }

    fn acquire_lease(&mut self, request: &Request) -> Result<Acquired> {
        sql::acquire(request, |success| self.attempt(request, success))
    }

    fn attempt(&mut self, request: &Request, success: OnSuccessRow) -> Result<Acquired> {
        self.state.decision.forget_rows();
        let key = &request.key;
        let mut packet = Packet::default();
        let described =
            (!self.is_checked).then(|| schema::schema_queries().map(|query| packet.push(query)));
        packet.commit();

        // A transaction of its own, because one that locks two rows could deadlock.
        if !request.former.is_empty() {
            packet.push(locks::vacate_sql(
                &SQL.matches_owners_sql(key, &request.former),
            ));
        }
        packet.commit();

        let others_wait = self.queue.prepare_earlier_waiters_condition(request);
        let queued = others_wait
            .as_ref()
            .map(|condition| packet.push(format!("SELECT 1 WHERE {condition}")));
        let expired = if self.has_history {
            let is_expired = SQL.is_expired_sql(key, request.slot);
            Some(packet.push(ReconnectingClient::select_locks_sql(&is_expired)))
        } else {
            None
        };
        let unless = others_wait.as_deref().unwrap_or("FALSE");
        let take = packet.push(locks::take_slot_sql(request, success, unless));

        // Read the rows after the commit, so that of two conflicting grants, one sees the other.
        packet.commit();
        let rows = packet.push(ReconnectingClient::select_locks_sql(
            &SQL.matches_keys_sql([key]),
        ));
        let rivals = if sql::will_run_job(request) {
            Some(packet.push(locks::highest_rival_token_sql(request)))
        } else {
            None
        };
        let exchange = self.client.exchange(&packet);

        // Check the schema first: a wrong table may also fail the attempt, and is the more useful
        // error.
        if let Some(described) = described {
            let [table, columns, keys] = described.map(|query| exchange.answer(query));
            let verdict = schema::judge_lock_table([table?, columns?, keys?]);
            if verdict.is_err() && exchange.get(take).is_some() {
                // Undo the grant. The schema error is returned even if that fails.
                self.forget(key, slice::from_ref(&request.owner)).ok();
            }
            verdict?;
            self.is_checked = true;
        }

        if queued.is_some_and(|query| exchange.error_code_at(query).is_some()) {
            // An unreadable waiter table must not prevent a grant.
            self.queue.is_unreadable = true;
            if let Some(StoreError::Denied(_) | StoreError::Schema(_)) = exchange.error {
                self.queue.is_ordered = false;
                return self.acquire_lease(request);
            }
        }

        exchange.answer(take)?;
        let found = exchange
            .answer(rows)
            .and_then(read_holders)
            .map_err(sql::error_after_grant)?;
        let Some(own) = found.iter().find(|row| row.grant.owner == request.owner) else {
            let waiters = queued.and_then(|query| exchange.get(query));
            if waiters.is_some_and(|waiters| !waiters.rows.is_empty()) {
                return Ok(Acquired::Queued(found));
            }
            return Ok(Acquired::Busy(found));
        };
        let grant = own.grant.clone();

        self.client.dialer.is_holding = true;
        self.state.note_grant(&exchange, rows, expired);
        match (Acquired::from_grant(grant, request, found), rivals) {
            (Acquired::Granted(grant), Some(rivals)) => {
                let highest = exchange
                    .answer(rivals)
                    .map_err(sql::error_after_grant)?
                    .cell(0);
                match highest {
                    Some(token) => self.complete_grant_after_rivals(request, grant, Token(token)),
                    None => Ok(Acquired::Granted(grant)),
                }
            }
            (answer, _) => Ok(answer),
        }
    }

    /// Completes a grant of a key that has had rivals: holders of another kind or number of slots.
    /// The grant has not replaced their rows, so it still has to wait for their fences. Its token
    /// may also need raising, because a rival may have acquired and released the key between the
    /// choice of the token and the commit.
    fn complete_grant_after_rivals(
        &mut self,
        request: &Request,
        mut grant: Grant,
        highest: Token,
    ) -> Result<Acquired> {
        let mut statements = vec![locks::await_fences_sql(request)];
        let is_overtaken = highest >= grant.token;
        if is_overtaken {
            statements.push(locks::raise_token_sql(&grant));
        } else {
            statements.push(UNFLUSHED.to_owned());
        }

        let last = match self.client.exchange_all(&statements) {
            Ok(mut answers) => answers.pop(),
            // A fence has outlasted the call, so undo the grant. The attempt then fails as if the
            // fence were in its own slot, and a waiter goes on waiting.
            Err(error @ StoreError::Transient(_)) => {
                let vacate = locks::vacate_sql(&SQL.matches_grant_sql(&grant));
                self.client.ask(vacate).map_err(sql::error_after_grant)?;
                self.client.dialer.is_holding = false;
                return Err(error);
            }
            Err(error) => return Err(sql::error_after_grant(error)),
        };

        if is_overtaken {
            let Some(token) = last.and_then(|answer| answer.cell(0)) else {
                // The lease has expired meanwhile, and was taken over.
                return Ok(Acquired::Contested(grant, Vec::new()));
            };
            grant.token = Token(token);
        }
        Ok(Acquired::Granted(grant))
    }

    /// Ends a lease and records `entries`, with one commit if the history allows it. Returns
    /// whether it has ended.
    fn end_lease(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entries: &[String],
    ) -> Result<bool> {
        let mut packet = Packet::default();
        // Unlocking first is safe: the lease still excludes newcomers, and its release wakes the
        // waiters.
        if self.client.database.locks_session {
            packet.push(session_lock::UNLOCK);
        }
        // Time out early, so that a locked history does not block the release, and a fence does not
        // keep a success from being recorded.
        if !entries.is_empty() || last.is_some() {
            packet.push(SHORT_LOCK_TIMEOUT);
        }

        // Update the key's row last, so that it is not locked during a wait for the history table.
        let recorded: Vec<_> = entries.iter().map(|entry| packet.push(entry)).collect();
        let vacate = locks::vacate_sql(&SQL.is_freed_by_sql(grant, end));
        let vacated = match last {
            Some(last) => {
                last.push::<ReconnectingClient>(&mut packet, grant, end, vacate)
                    .1
            }
            None => packet.push(vacate),
        };
        let closed = match (end, last) {
            (End::Finished { succeeded }, None) => {
                packet.push(SQL.end_lease_keeping_row_sql(grant, succeeded))
            }
            _ => vacated,
        };

        let woken = queue::push_commit_and_wake(&grant.key, &mut packet);
        // A client that gives back an unusable lease stays in the queue.
        let left = match end {
            End::Finished { .. } => self.queue.push_waiter_removal(&grant.key, &mut packet),
            End::Dropped => None,
        };

        let exchange = self.client.exchange(&packet);
        queue::wake_local_waiters(exchange.get(woken));
        self.note_left_queue(&exchange, left);

        let hit_short_timeout =
            exchange.get(vacated).is_none() && exchange.code.as_deref() == Some(LOCKED);
        let history_failed = recorded
            .into_iter()
            .any(|entry| hit_short_timeout || exchange.error_code_at(entry).is_some());
        if history_failed {
            if last.is_some() {
                return Ok(false);
            }
            // A failing history must neither keep the lock held nor fail the release.
            let was_held = self.end_lease(None, grant, end, &[])?;
            self.record_separately(entries);
            return Ok(was_held);
        }

        Ok(exchange.answer(vacated)?.affected > 0 || exchange.answer(closed)?.affected > 0)
    }

    /// Tries once more to insert the history entries that a release had to leave out.
    fn record_separately(&mut self, entries: &[String]) {
        let mut packet = Packet::default();
        packet.extend(entries.iter().cloned());
        let code = self.client.exchange(&packet).code;
        self.state.has_found_history_full |= code.as_deref() == Some(DISK_FULL);
    }

    /// Handles the result of [`PostgresQueue::push_waiter_removal`]. After a failure, the lease's next call repeats it.
    fn note_left_queue(&mut self, exchange: &Exchange, left: Option<Handle>) {
        if let Some(woken) = left.and_then(|statement| exchange.get(statement)) {
            self.queue.shown_as = None;
            queue::wake_local_waiters(Some(woken));
        }
    }

    /// Gives up the advisory lock, by ending the session if need be.
    fn unlock_session(&mut self) {
        let unlocked = self.client.ask(session_lock::UNLOCK);
        if unlocked.is_err() {
            self.client.disconnect();
        }
    }

    /// Deletes old history entries of a key. Most releases skip this work.
    fn trim(&mut self, latest: &Entry) -> Result<()> {
        if !self.has_history {
            return Ok(());
        }
        let Some(keep) = sql::age_to_trim(self.state.retention) else {
            return Ok(());
        };

        let mut queries = vec![SHORT_LOCK_TIMEOUT.to_owned()];
        queries.extend(SQL.oldest_entries_queries(&latest.grant.key, keep));
        let old = self.client.select(&queries, |row| row.entry())?;
        self.client.trim(old, latest, self.state.retention)
    }
}

impl PostgresStore {
    /// Sends a packet that removes the blocks of these keys.
    fn commit_and_wake_waiters(&mut self, mut packet: Packet, keys: &[Key]) -> Exchange {
        let wakes: Vec<_> = keys
            .iter()
            .map(|key| queue::push_commit_and_wake(key, &mut packet))
            .collect();

        let exchange = self.client.exchange(&packet);
        for woken in wakes {
            queue::wake_local_waiters(exchange.get(woken));
        }
        exchange
    }
}

impl Locks for PostgresStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        if !self.client.database.locks_session {
            return self.acquire_lease(request);
        }

        self.locked_by = None;
        if !session_lock::take(&mut self.client, &request.key, request.slot, request.ttl)? {
            self.queue.prepare_earlier_waiters_condition(request);
            let rows = self.holders(Some(&request.key))?;
            return Ok(Acquired::Busy(sql::show_as_held(rows, request.slot)));
        }

        let answer = self.acquire_lease(request).and_then(|answer| {
            sql::contest_if_rival_locked(answer, request, |slots| {
                session_lock::is_any_locked(&mut self.client, &request.key, slots)
            })
        });
        match answer {
            Ok(Acquired::Granted(_) | Acquired::Contested(..)) => {}
            Ok(_) => self.unlock_session(),
            // The end of the session releases its lock.
            Err(_) => self.client.disconnect(),
        }
        answer
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let key = &grant.key;
        let mut packet = Packet::default();
        let renewal = packet.push(SQL.renew_sql(grant, ttl, revive));
        let rows = packet.push(ReconnectingClient::select_locks_sql(
            &SQL.matches_keys_sql([key]),
        ));
        // A writer that renews its intent is still waiting.
        let left = if grant.slot == INTENT_SLOT {
            None
        } else {
            self.queue.push_waiter_removal(key, &mut packet)
        };
        let recorded = if let Some(entry) = &self.state.predecessor {
            begin_housekeeping(&mut packet);
            Some(packet.push(history::insert_entry_sql(entry)))
        } else {
            None
        };

        let exchange = self.client.exchange(&packet);
        self.note_left_queue(&exchange, left);
        let is_hopeless = exchange
            .error
            .as_ref()
            .is_some_and(|error| !error.is_retryable());
        if recorded.is_some_and(|insertion| is_hopeless || exchange.get(insertion).is_some()) {
            self.state.predecessor = None;
        }

        let extended = exchange.answer(renewal)?.affected > 0;
        let session = self.client.process.map(|process| (process, ttl));
        if self.client.database.locks_session && extended && self.locked_by != session {
            // The lease decides who holds the key, so failing to get the advisory lock is no loss.
            let taken = session_lock::take(&mut self.client, key, grant.slot, ttl);
            self.locked_by = if matches!(taken, Ok(true)) {
                session
            } else {
                None
            };
        }

        match exchange.answer(rows).and_then(read_holders) {
            Err(_) if extended => Ok(Renewed::Extended),
            rows => sql::judge_renewal(grant, revive, extended, rows?, &self.client),
        }
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        self.release_with_last_records(None, grant, end, entry)
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        self.client.revoke(grant, revocation)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        if owners.is_empty() {
            return Ok(());
        }

        let mut packet = Packet::default();
        let vacated = packet.push(locks::vacate_sql(&SQL.matches_owners_sql(key, owners)));
        let left = match &self.queue.shown_as {
            Some(waiter) if owners.contains(waiter) => {
                self.queue.push_waiter_removal(key, &mut packet)
            }
            _ => None,
        };
        let woken = match left {
            // `leave` wakes the next waiters itself.
            Some(_) => None,
            None => Some(queue::push_commit_and_wake(key, &mut packet)),
        };

        let exchange = self.client.exchange(&packet);
        queue::wake_local_waiters(woken.and_then(|statement| exchange.get(statement)));
        self.note_left_queue(&exchange, left);
        exchange.answer(left.unwrap_or(vacated)).map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql(key));
        read_holders(&self.client.ask(query)?)
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        self.client.dialer.peek_deadline = Some(deadline);
        let answer = self.client.exchange_all(&[
            "SHOW transaction_read_only".to_owned(),
            ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql([key])),
        ]);
        self.client.dialer.peek_deadline = None;

        let results = answer.ok()?;
        if results.first()?.cell::<String>(0)? != "off" {
            return None;
        }
        read_holders(results.last()?).ok()
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        self.client.page(after, limit)
    }

    fn keys_per_call(&self) -> usize {
        KEYS_PER_CALL
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        let statements = keys
            .iter()
            .map(|key| locks::block_sql(key, duration, by))
            .collect();
        self.client.transact(statements).map(drop)
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        let statements = keys
            .iter()
            .flat_map(|key| locks::pause_statements(key, change, by));
        if change != PauseChange::Remove {
            return self.client.transact(statements.collect()).map(drop);
        }

        let mut packet = Packet::default();
        let deletions: Vec<_> = statements.map(|sql| packet.push(sql)).collect();
        let exchange = self.commit_and_wake_waiters(packet, keys);
        deletions
            .into_iter()
            .try_for_each(|deletion| exchange.answer(deletion).map(drop))
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        let mut packet = Packet::default();
        let mut deleted_in_force = Vec::new();
        for key in keys {
            let delete_any = SQL.delete_locks_sql(&SQL.matches_slot_sql(key, BLOCK_SLOT));
            deleted_in_force.push(packet.push(format!("{delete_any} AND expire_at>{NOW}")));
            packet.push(delete_any);
        }
        let exchange = self.commit_and_wake_waiters(packet, keys);

        let mut unblocked = Vec::new();
        for (key, deleted) in keys.iter().zip(deleted_in_force) {
            if exchange.answer(deleted)?.affected > 0 {
                unblocked.push(key.clone());
            }
        }
        Ok(unblocked)
    }
}

impl QueueStore for PostgresStore {
    fn queue(&mut self) -> &mut Queue {
        &mut self.queue.shared
    }

    fn look(&mut self, waiter: &Waiter, plan: LookPlan) -> Result<QueueView> {
        self.queue.look(&mut self.client, waiter, plan)
    }

    fn disconnect(&mut self) {
        self.client.disconnect();
    }
}

impl Admin for PostgresStore {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        // Sweep the lock table last, so that its rows are not locked during the other statements.
        let statements = [&SQL.sweep_statements(keep)[..], &locks::sweep_statements()].concat();
        let answers = self.client.exchange_all(&statements)?;

        let counts: Vec<_> = answers.iter().map(|answer| answer.affected).collect();
        let deleted = counts[3];
        let vacated = answers[4].read(read_row)?;
        let mut swept = Swept::from_counts(&counts[..3], vacated.len(), vacated.into_iter());
        swept.closed += deleted;
        swept.more |= deleted == u64::from(SWEEP_BATCH_SIZE);

        if self.has_history && !swept.expired.is_empty() {
            let mut insertions = Vec::new();
            for row in &swept.expired {
                let entry = Entry::reported_by_others(row, Ending::Expired, None);
                insertions.push(history::insert_entry_sql(&entry));
            }
            self.client.exchange_all(&insertions)?;
        }
        Ok(swept)
    }

    fn init(&mut self) -> Result<Initialized> {
        schema::init(&mut self.client)
    }

    fn pending_upgrade(&mut self) -> Result<Option<Finding>> {
        schema::pending_upgrade(&mut self.client)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        examine::examine(&mut self.client)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.client.time()
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        examine::cluster_id(&mut self.client)
    }

    fn locking_session(&mut self, grant: &Grant) -> Result<Option<LockingSession>> {
        if !self.client.database.locks_session {
            return Ok(None);
        }
        session_lock::locking_session(&mut self.client, grant)
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        examine::blockers(&mut self.client)
    }
}

impl Drop for PostgresStore {
    /// After `dblock acquire`, this client neither rests nor renews nor releases.
    fn drop(&mut self) {
        self.record_replaced_lease_end();
    }
}

impl Link for PostgresStore {
    fn prepare(&mut self) {
        self.client.connect_early();
    }

    fn rest(&mut self) {
        self.record_replaced_lease_end();
        if !self.client.database.locks_session {
            self.client.disconnect_if_crowded();
        }
    }

    fn forget_refusals(&mut self) {
        self.client.dialer.server.forget_refusals();
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.client.dialer.take_connection_report()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(self.client.canceller())
    }
}

impl SqlStore for PostgresStore {
    type Client = ReconnectingClient;

    fn client(&mut self) -> &mut ReconnectingClient {
        &mut self.client
    }

    fn state(&mut self) -> &mut SqlState {
        &mut self.state
    }

    fn writes_history(&self) -> bool {
        self.has_history
    }

    fn insert_entry_sql(&self, entry: &Entry) -> String {
        history::insert_entry_sql(entry)
    }

    const SELECT_KEYS_SQL: fn(Option<&Key>, u32) -> String = history::select_keys_sql;

    const ENABLE_TRIMMING_SQL: fn() -> String = schema::enable_trimming_sql;

    const LOGS_ERRORS: bool = true;

    const CONTEXT_PROBE: &str = schema::CONTEXT_PROBE;

    const HAS_COLUMN: fn(&StatementResult, &str) -> bool = schema::has_column;

    fn release_with_last_records(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released> {
        self.state.decision.forget_rows();
        let mut entries = Vec::new();
        if self.has_history {
            if let Some(entry) = entry {
                let context = last.and_then(|last| last.context);
                entries.push(history::insert_entry_with_context_sql(entry, context));
            }
            if let Some(predecessor) = &self.state.predecessor {
                entries.push(history::insert_entry_sql(predecessor));
            }
        }

        let was_held = self.end_lease(last, grant, end, &entries)?;
        if !was_held && last.is_some() {
            return Ok(Released::NotHeld);
        }
        self.state.predecessor = None;

        // The lease is released, even if the rest fails.
        if let Some(entry) = entry {
            if was_held {
                self.note_release(&grant.key, entry);
            }
            self.trim(entry).ok();
        }

        self.client.dialer.is_holding = false;
        Ok(if was_held {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn count_skip(&mut self, upsert: String) -> Result<()> {
        let mut packet = Packet::default();
        // Many jobs that start on the minute would queue for this row, one disk flush each.
        packet.push(UNFLUSHED);
        let counted = packet.push(upsert);
        self.client.exchange(&packet).answer(counted).map(drop)
    }

    fn trim_skips(&mut self, deletion: String) {
        let mut packet = Packet::default();
        begin_housekeeping(&mut packet);
        packet.push(deletion);
        self.client.exchange(&packet);
    }
}
