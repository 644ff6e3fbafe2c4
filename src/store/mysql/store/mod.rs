//! The operations: which statements go to the server, and what its answers mean.

mod attempt;
mod release;

use std::time::Duration;

use super::client::ReconnectingClient;
use super::database::Database;
use super::group::GroupNeed;
use super::queue::{MysqlQueue, pass_queue_lock_sql};
use super::row_lock::{self, RowLock};
use super::schema::{self, MissingColumns, NO_COLUMN};
use super::sql::{NOW, SQL};
use super::{blockers, doctor, examine, history, locks};
use crate::lock::{
    BLOCK_SLOT, Claimant, Ending, Entry, Grant, Holder, INTENT_SLOT, Key, Owner, PauseChange,
    Pauser, Request, Revocation, SCHEDULE_SLOT, Ttl, Waiter,
};
use crate::problem::{Advice, Problem};
use crate::store::contract::{Admin, Link, Locks};
use crate::store::queue::{LookPlan, Queue, QueueStore, QueueView};
use crate::store::sql::{
    self, KEYS_PER_CALL, LastRecords, LockTable, Packet, Result, SqlClient, SqlState, SqlStore,
    StatementResult, Tables, read_holders, read_row,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Initialized, Limits, LockingSession, Page,
    Released, Renewed, Revive, SWEEP_BATCH_SIZE, StoreError, Swept,
};
use crate::system::clock::Tick;

#[derive(Debug)]
pub(super) struct MysqlStore {
    client: ReconnectingClient,
    checked: CheckedTables,
    missing: MissingColumns,
    history: HistoryMode,
    state: SqlState,
    queue: MysqlQueue,
    /// The user-level lock beside the lease, with `lock=row`.
    row_lock: Option<RowLock>,
}

/// Which tables have been checked.
#[derive(Debug, PartialEq, Eq)]
enum CheckedTables {
    Nothing,
    /// Only the lock table, which the first attempt to acquire checks.
    Locks,
    All,
}

/// Whether the ends of leases are recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum HistoryMode {
    On,
    /// The history made the last release fail, so its retry omits the entry.
    SkipOnce,
    /// The history is off, or the account may not write to it.
    Off,
}

impl MysqlStore {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        let locks_row = database.locks_row;
        Self {
            row_lock: locks_row.then(|| RowLock::new(database.clone(), limits)),
            client: ReconnectingClient::new(database, limits),
            checked: CheckedTables::Nothing,
            missing: MissingColumns::default(),
            history: if limits.history {
                HistoryMode::On
            } else {
                HistoryMode::Off
            },
            state: SqlState::default(),
            queue: MysqlQueue::new(limits.queue),
        }
    }

    /// Checks the tables after an error, if that has not been done. Returns whether
    /// they lack columns, so that a retry without these makes sense.
    fn look_for_missing_columns(&mut self) -> bool {
        if self.checked != CheckedTables::All
            && let Ok(missing) = schema::inspect_tables(&mut self.client)
        {
            self.client.add_advice(missing.advice());
            self.checked = CheckedTables::All;
            self.missing = missing;
            return !self.missing.is_empty();
        }
        false
    }

    fn renew_lease(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let mut packet = Packet::default();
        let renewal = packet.push(SQL.renew_sql(grant, ttl, revive));
        let rows = packet.push(ReconnectingClient::select_locks_sql(
            &SQL.matches_keys_sql([&grant.key]),
        ));
        // The cleanup comes last, because it matters less and the release would do it too. A writer
        // that renews its intent is still waiting.
        let leaves_queue = grant.slot != INTENT_SLOT;
        let mut cleaned_up = rows;
        if leaves_queue {
            for statement in self.queue.own_removal_statements(self.client.unsupported) {
                cleaned_up = packet.push(statement);
            }
        }
        if let Some(entry) = &self.state.predecessor {
            packet.push(self.insert_entry_sql(entry));
        }

        let exchange = self
            .client
            .with_group_need(GroupNeed::Online, |client| client.exchange(&packet));
        if exchange.get(cleaned_up).is_some() {
            if leaves_queue {
                self.queue.note_left_queue();
            }
            self.state.predecessor = None;
        }

        let extended = exchange.answer(renewal)?.affected > 0;
        match exchange.answer(rows).and_then(read_holders) {
            Err(_) if extended => Ok(Renewed::Extended),
            rows => sql::judge_renewal(grant, revive, extended, rows?, &self.client),
        }
    }
}

impl Locks for MysqlStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        self.client.wants_lease = true;
        self.queue.note_request(request);
        let Some(row_lock) = &mut self.row_lock else {
            return self.acquire_lease(request);
        };
        if !row_lock.take(&request.key, request.slot, request.ttl)? {
            let rows = self.holders(Some(&request.key))?;
            return Ok(Acquired::Busy(sql::show_as_held(rows, request.slot)));
        }

        let mut answer = self.acquire_lease(request);
        if let Some(row_lock) = &mut self.row_lock {
            let is_locked = |slots| row_lock.is_any_locked(&request.key, slots);
            answer =
                answer.and_then(|answer| sql::contest_if_rival_locked(answer, request, is_locked));
            if !matches!(answer, Ok(Acquired::Granted(_) | Acquired::Contested(..))) {
                row_lock.release();
            }
        }
        answer
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        self.client.wants_lease = true;
        let answer = self.renew_lease(grant, ttl, revive);
        if let (Ok(Renewed::Extended), Some(row_lock)) = (&answer, &mut self.row_lock) {
            row_lock.keep_alive(grant, ttl);
        }
        answer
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

        let mut packet = vec![SQL.delete_locks_sql(&SQL.matches_owners_sql(key, owners))];
        let passes_queue_lock = self.client.has_queue_lock() && !self.queue.keeps_queue_lock();
        if passes_queue_lock {
            packet.push(pass_queue_lock_sql(key, self.client.unsupported));
        }
        packet.extend(self.queue.leave_statements(owners, self.client.unsupported));

        self.client.exchange_all(&packet)?;
        self.queue.note_left_queue();
        if passes_queue_lock {
            self.client.set_queue_lock(false);
        }
        Ok(())
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql(key));
        read_holders(&self.client.ask(query)?)
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        self.client.dialer.peek_deadline = Some(deadline);
        let answer = self.client.ask(ReconnectingClient::select_locks_sql(
            &SQL.matches_keys_sql([key]),
        ));
        self.client.dialer.peek_deadline = None;
        read_holders(&answer.ok()?).ok()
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
        self.client
            .with_group_need(GroupNeed::Online, |client| client.transact(statements))?;
        Ok(())
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        let statements = keys
            .iter()
            .flat_map(|key| locks::pause_statements(key, change, by))
            .collect();
        self.client
            .with_group_need(GroupNeed::Online, |client| client.transact(statements))?;
        Ok(())
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        let mut statements = Vec::new();
        for key in keys {
            let delete_any = SQL.delete_locks_sql(&SQL.matches_slot_sql(key, BLOCK_SLOT));
            statements.extend([format!("{delete_any} AND expire_at>{NOW}"), delete_any]);
        }
        let counts = self.client.transact(statements)?;

        let deleted_in_force = counts.into_iter().step_by(2);
        let unblocked = keys
            .iter()
            .zip(deleted_in_force)
            .filter(|(_, count)| *count > 0)
            .map(|(key, _)| key.clone());
        Ok(unblocked.collect())
    }
}

impl QueueStore for MysqlStore {
    fn queue(&mut self) -> &mut Queue {
        &mut self.queue.shared
    }

    fn look(&mut self, waiter: &Waiter, plan: LookPlan) -> Result<QueueView> {
        self.client.wants_lease = true;
        self.queue.look(&mut self.client, waiter, plan)
    }

    fn disconnect(&mut self) {
        self.client.disconnect();
    }
}

impl Admin for MysqlStore {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let is_over = format!("slot<>{SCHEDULE_SLOT} AND {}", SQL.is_free_sql(true));
        let query = format!(
            "{} LIMIT {SWEEP_BATCH_SIZE}",
            ReconnectingClient::select_locks_sql(&is_over)
        );
        let found = self.client.select(&[query], read_row)?;

        // One commit for all, because each one delays renewals. The lock table comes
        // last, so that nobody waits for its rows as long as this takes.
        let mut statements = SQL.sweep_statements(keep).to_vec();
        for (row, _) in &found {
            // By primary key, because a search would lock the rows of others.
            let which = format!("{} AND {is_over}", SQL.matches_grant_sql(&row.grant));
            statements.push(SQL.delete_locks_sql(&which));
        }
        let counts = self.client.transact(statements)?;

        let (other_counts, lock_counts) = counts.split_at(counts.len() - found.len());
        let deleted = found
            .into_iter()
            .zip(lock_counts)
            .filter(|(_, count)| **count > 0)
            .map(|(row, _)| row);
        let swept = Swept::from_counts(other_counts, lock_counts.len(), deleted);

        if self.history != HistoryMode::Off && !swept.expired.is_empty() {
            let mut insertions = Vec::new();
            for row in &swept.expired {
                let entry = Entry::reported_by_others(row, Ending::Expired, None);
                insertions.push(self.insert_entry_sql(&entry));
            }
            self.client.transact(insertions)?;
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
        let mut findings = examine::examine(&mut self.client)?;
        if self.row_lock.is_some() {
            findings.extend(row_lock::fitness_finding(&examine::read_values(
                &mut self.client,
            )?));
        }
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.client.time()
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let values = examine::read_values(&mut self.client)?;
        Ok(Some(doctor::cluster_id(&values)))
    }

    fn locking_session(&mut self, grant: &Grant) -> Result<Option<LockingSession>> {
        if self.row_lock.is_none() {
            return Ok(None);
        }
        row_lock::locking_session(&mut self.client, grant)
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        blockers::find(&mut self.client)
    }
}

impl Drop for MysqlStore {
    /// After `dblock acquire`, this client neither rests nor renews nor releases.
    fn drop(&mut self) {
        self.record_replaced_lease_end();
    }
}

impl Link for MysqlStore {
    fn prepare(&mut self) {
        // With `lock=row`, the row lock connects first, and would repeat a login that failed here.
        if self.row_lock.is_none() {
            self.client.connect_early();
        }
    }

    fn rest(&mut self) {
        self.record_replaced_lease_end();
        self.client.disconnect_if_crowded();
    }

    fn forget_refusals(&mut self) {
        self.client.dialer.server.forget_refusals();
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.client.dialer.take_connection_report()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(self.client.canceller()))
    }
}

impl SqlStore for MysqlStore {
    type Client = ReconnectingClient;

    fn client(&mut self) -> &mut ReconnectingClient {
        &mut self.client
    }

    fn state(&mut self) -> &mut SqlState {
        &mut self.state
    }

    fn with_state_client<T>(
        &mut self,
        is_deciding: bool,
        calls: impl FnOnce(&mut ReconnectingClient) -> T,
    ) -> T {
        let need = if is_deciding {
            GroupNeed::Latest
        } else if self.client.dialer.is_holding {
            GroupNeed::Online
        } else {
            GroupNeed::Nothing
        };
        self.client.with_group_need(need, calls)
    }

    fn writes_history(&self) -> bool {
        self.history != HistoryMode::Off
    }

    fn insert_entry_sql(&self, entry: &Entry) -> String {
        history::insert_entry_sql(entry, None, &self.missing)
    }

    const SELECT_KEYS_SQL: fn(Option<&Key>, u32) -> String = history::select_keys_sql;

    const ENABLE_TRIMMING_SQL: fn() -> String = || schema::ENABLE_TRIMMING.to_owned();

    const LOGS_ERRORS: bool = false;

    const CONTEXT_PROBE: &str = "SHOW CREATE TABLE dblock_history";

    const HAS_COLUMN: fn(&StatementResult, &str) -> bool = schema::has_column;

    fn release_with_last_records(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released> {
        self.end_lease(last, grant, end, entry)
    }

    fn write_output(&mut self, update: String) -> Result<()> {
        let mut packet = Packet::default();
        let update = packet.push(update);
        let exchange = self.client.exchange(&packet);

        if exchange.error_code_at(update) == Some(NO_COLUMN) {
            let why = Problem::from("the column dblock_history.output is missing")
                .advise_inline(Advice::RunInit)
                .then(" as an administrator");
            return Err(StoreError::Schema(why));
        }
        exchange.answer(update).map(drop)
    }
}
