//! The operations: which statements go to the server, and what its answers mean.

use std::time::Duration;

use super::client::ReconnectingClient;
use super::database::Database;
use super::group::{Group, GroupNeed};
use super::locks::WriterExclusion;
use super::queue::{self, Queue};
use super::row_lock::{self, RowLock};
use super::schema::{self, Described, Missing};
use super::session::{IS_IN_TRANSACTION, unless_galera};
use super::sql::{ASSERTION_FAILED, BEGIN, COMMIT, NOW, SQL};
use super::{blockers, doctor, examine, history, locks};
use crate::lock::{
    BLOCK_SLOT, Claimant, Ending, Entry, Grant, Holder, Key, Owner, Request, Revocation,
    SCHEDULE_SLOT, State, Ttl, Waiter,
};
use crate::store::parts::{Admin, Connection, Locks, Waiters};
use crate::store::sql::{
    self, Exchange, Handle, LastRecords, LockTable, Packet, Result, SqlClient, SqlState, SqlStore,
    StatementResult, Tables, holders, read_row,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Initialized, Limits, Page, Released, Renewed,
    Revive, SWEEP, StoreError, Swept, Waited,
};

/// The error number of ER_LOCK_DEADLOCK, after which the server has already rolled back.
const DEADLOCK: &str = "1213";
/// The error number of ER_BAD_FIELD_ERROR.
const NO_COLUMN: &str = "1054";

/// A success is not recorded while its transaction waits for a fence or a locked history. MariaDB can
/// refuse to wait, and MySQL waits for a second at least. The next packet restores the limits.
const IMPATIENT: &str =
    "SET SESSION innodb_lock_wait_timeout=1 /*M!100300 -1 */, lock_wait_timeout=1 /*M!100300 -1 */";

#[derive(Debug)]
pub(super) struct MysqlStore {
    client: ReconnectingClient,
    checked: Checked,
    missing: Missing,
    history: HistoryMode,
    state: SqlState,
    queue: Queue,
    /// The user-level lock beside the lease, with `lock=row`.
    row_lock: Option<RowLock>,
}

/// Which tables have been checked.
#[derive(Debug, PartialEq, Eq)]
enum Checked {
    Nothing,
    /// The first attempt to acquire checks this one.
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

/// Where the statements of an attempt to acquire are in its packet.
struct AttemptHandles {
    /// The definition of the lock table, in the first attempt.
    described: Option<Described>,
    /// Fails if the request has to yield to waiters.
    nobody_waits: Option<Handle>,
    /// Fails if a shared request meets a writer.
    no_writer: Option<Handle>,
    begin: Handle,
    /// The expired lease that the attempt replaces, for the history.
    expired: Option<Handle>,
    insert: Handle,
    /// Shows whether the transaction was still open after the insert.
    is_intact: Handle,
    commit: Handle,
    /// The key's rows after the commit.
    rows: Handle,
    /// Shows whether transactions can be relied on, until that is known.
    is_reliable: Option<Handle>,
}

impl MysqlStore {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        let locks_row = database.locks_row;
        Self {
            row_lock: locks_row.then(|| RowLock::new(database.clone(), limits)),
            client: ReconnectingClient::new(database, limits),
            checked: Checked::Nothing,
            missing: Missing::default(),
            history: if limits.history {
                HistoryMode::On
            } else {
                HistoryMode::Off
            },
            state: SqlState::default(),
            queue: Queue::new(limits.queue),
        }
    }

    /// Checks the tables after an error, if that has not been done. Returns whether
    /// they lack columns, so that a retry without these makes sense.
    fn look_for_missing_columns(&mut self) -> bool {
        if self.checked != Checked::All
            && let Ok(missing) = schema::inspect(&mut self.client)
        {
            self.client.advise(missing.advice());
            self.checked = Checked::All;
            self.missing = missing;
            return !self.missing.is_empty();
        }
        false
    }

    /// Notes that the history made a release fail, which must not keep the lock held.
    /// Returns whether to retry at once.
    fn leave_history_out(&mut self, error: &StoreError) -> bool {
        if !matches!(error, StoreError::Denied(_) | StoreError::Schema(_)) {
            self.history = HistoryMode::SkipOnce;
            return false;
        }
        let lacks_columns = self.look_for_missing_columns();
        if !lacks_columns {
            self.history = HistoryMode::Off;
        }
        true
    }

    fn acquire_lease(&mut self, request: &Request) -> Result<Acquired> {
        self.attempt(request, locks::writer_exclusion(request))
    }

    fn attempt_packet(
        &self,
        request: &Request,
        exclusion: Option<WriterExclusion>,
    ) -> (Packet, AttemptHandles) {
        let key = &request.key;
        let mut packet = Packet::default();
        let described = (self.checked == Checked::Nothing).then(|| schema::describe(&mut packet));
        if !request.former.is_empty() {
            packet.push(SQL.delete_locks(&SQL.of_owners(key, &request.former)));
        }
        let nobody_waits = self.queue.yielding(request).map(|sql| packet.push(sql));
        let no_writer = exclusion
            .as_ref()
            .map(|exclusion| packet.push(&exclusion.check));
        let [lock, clear, insert] = locks::take(request, &self.missing);
        let begin = packet.push(BEGIN);
        if let Some(exclusion) = exclusion {
            packet.extend(exclusion.statements);
        }
        packet.push(lock);
        let expired = ReconnectingClient::select_locks(&SQL.is_expired(key, request.slot));
        let expired = (self.history != HistoryMode::Off).then(|| packet.push(expired));
        packet.push(clear);
        let insert = packet.push(insert);
        let is_intact = packet.push(IS_IN_TRANSACTION);
        let commit = packet.push(COMMIT);
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([key])));
        let is_reliable = self
            .client
            .has_reliable_transactions
            .is_none()
            .then(|| packet.push(format!("SELECT {}", unless_galera("1", self.client.lacks))));
        if self.queue.keeps_queue_lock() && !self.client.has_queue_lock() {
            packet.push(queue::take_queue_lock(key, self.client.lacks));
        }
        let handles = AttemptHandles {
            described,
            nobody_waits,
            no_writer,
            begin,
            expired,
            insert,
            is_intact,
            commit,
            rows,
            is_reliable,
        };
        (packet, handles)
    }

    fn attempt(
        &mut self,
        request: &Request,
        exclusion: Option<WriterExclusion>,
    ) -> Result<Acquired> {
        self.state.rows_at_grant = None;
        self.queue.ask_for(request);
        let (packet, handles) = self.attempt_packet(request, exclusion);
        // If this packet waited for a member to catch up, the member would execute it even after
        // the client has given up, and grant a lease to nobody.
        let exchange = self
            .client
            .needing(GroupNeed::Online, |client| client.exchange(&packet));

        // A failure must not be mistaken for a busy key. The table comes first, because a wrong one
        // may also make the attempt fail, and this cause is more useful than the error.
        let has_begun = exchange.get(handles.begin).is_some();
        if let Some(described) = handles.described
            && let Some(missing) = schema::judge(&exchange, described)
        {
            if missing.is_err() && has_begun {
                // By owner alone, because the keys are unreliable. The refusal stands anyway.
                let own = format!("owner_id={}", SQL.text(request.owner.as_str()));
                self.client.ask(SQL.delete_locks(&own)).ok();
            }
            let is_complete = missing?.is_empty();
            self.checked = Checked::Locks;
            if !is_complete {
                let lacks_columns = self.look_for_missing_columns();
                if lacks_columns && exchange.failed_at(handles.insert).is_some() {
                    return self.acquire_lease(request);
                }
            }
        }
        if let Some(check) = handles.nobody_waits
            && let Some(code) = exchange.failed_at(check)
        {
            if code == ASSERTION_FAILED {
                return self.holders(Some(&request.key)).map(Acquired::Queued);
            }
            self.queue.sees_waiters = false;
            return match exchange.failure() {
                StoreError::Denied(_) | StoreError::Schema(_) => self.acquire_lease(request),
                error => Err(error),
            };
        }
        if let Some(check) = handles.no_writer
            && exchange.failed_at(check) == Some(ASSERTION_FAILED)
        {
            // Without the exclusion, the reader must not run even if the writer has left meanwhile.
            return Ok(match self.attempt(request, None)? {
                Acquired::Granted(grant) => Acquired::Contested(grant, Vec::new()),
                answer => answer,
            });
        }
        let has_committed = exchange.get(handles.commit).is_some();
        let has_rolled_back = exchange.code.as_deref() == Some(DEADLOCK);
        if has_begun && !has_committed && !has_rolled_back {
            // Do not leave a transaction open.
            self.client.disconnect();
        }
        if exchange.failed_at(handles.insert) == Some(locks::NO_TOKEN) {
            schema::check_tokens(&mut self.client)?;
        }
        exchange.answer(handles.commit)?;
        let is_true = |result: &StatementResult| result.cell(0) == Some(1);
        if let Some(result) = handles.is_reliable.and_then(|query| exchange.get(query)) {
            self.client.has_reliable_transactions = Some(is_true(result));
        }
        let is_intact = exchange.get(handles.is_intact).is_some_and(is_true);
        Ok(
            match self.read_grant(request, exchange, handles.rows, handles.expired)? {
                // Its token was drawn without the row's lock, and may be older than another holder's.
                Acquired::Granted(grant) if !is_intact => Acquired::Contested(grant, Vec::new()),
                answer => answer,
            },
        )
    }

    /// Acquires the lease, unless it only seems expired: a holder of version 0.1 has another kind
    /// of lock than the one just taken.
    fn acquire_beside_row_lock(&mut self, request: &Request) -> Result<Acquired> {
        let key = &request.key;
        let slot = request.slot;
        let expired = self
            .client
            .ask(ReconnectingClient::select_locks(&SQL.is_expired(key, slot)))?;
        if !expired.rows.is_empty()
            && let Some(row_lock) = &mut self.row_lock
            && row_lock.is_held_by_old_host(key, slot)
        {
            let rows = self.holders(Some(key))?;
            return Ok(Acquired::Busy(sql::still_held(rows, slot)));
        }
        let answer = self.acquire_lease(request)?;
        let Some(row_lock) = &mut self.row_lock else {
            return Ok(answer);
        };
        sql::unless_rival_is_locked(answer, request, |slots| row_lock.is_any_locked(key, slots))
    }

    /// Finds out from the rows whether a committed attempt got the slot.
    fn read_grant(
        &mut self,
        request: &Request,
        exchange: Exchange,
        rows: Handle,
        expired: Option<Handle>,
    ) -> Result<Acquired> {
        let found = match exchange.answer(rows).and_then(holders) {
            // A Galera node may refuse the first query after a commit, which may not have happened.
            Err(StoreError::Transient(_)) => self.latest_holders(&request.key),
            Ok(_) if self.client.lacks.group == Group::Member => {
                let explain = |error| format!("{error}; this member of the group may be behind");
                let found = self.latest_holders(&request.key);
                found.map_err(|error| StoreError::Unavailable(explain(error)))
            }
            found => found,
        };
        let found = found.map_err(sql::after_grant)?;
        let own = found.iter().find(|row| row.grant.owner == request.owner);
        let Some(grant) = own.map(|row| row.grant.clone()) else {
            return Ok(Acquired::Busy(found));
        };
        self.client.dialer.is_holding = true;
        self.state.note_grant(&exchange, rows, expired);
        if self.client.lacks.group == Group::Member {
            // The member may have been behind when it read them.
            self.state.rows_at_grant = None;
        }
        // An earlier holder with another number of slots may have had another row than this one.
        let expired_rivals = found
            .iter()
            .filter(|row| row.slots != request.terms.slots && row.state == State::Expired);
        let waits = Vec::from_iter(expired_rivals.map(|row| locks::await_fence(&row.grant)));
        let answer = Acquired::granted(grant, request, found);
        if let Acquired::Granted(grant) = &answer
            && !waits.is_empty()
        {
            self.await_fences(grant, &waits)?;
        }
        Ok(answer)
    }

    /// Sends the statements that wait for fences, and gives the lease back if they fail.
    fn await_fences(&mut self, grant: &Grant, waits: &[String]) -> Result<()> {
        let Err(error) = self.client.exchange_all(waits) else {
            return Ok(());
        };
        // By primary key, because a search by owner would wait for the fence too.
        let deletion = SQL.delete_locks(&SQL.of_grant(grant));
        self.client.ask(deletion).map_err(sql::after_grant)?;
        Err(error)
    }

    /// Reads a key's rows once the server has applied all earlier commits of its cluster.
    fn latest_holders(&mut self, key: &Key) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks(&SQL.of_keys([key]));
        let ask = |client: &mut ReconnectingClient| client.ask(query);
        holders(&self.client.needing(GroupNeed::Latest, ask)?)
    }

    fn renew_lease(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let mut packet = Packet::default();
        let renewal = packet.push(SQL.renew(grant, ttl, revive));
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([&grant.key])));
        // After everything that matters more. The release would do it too.
        let forgotten = self.queue.forget_shown();
        let forgotten = forgotten.map_or(rows, |statement| packet.push(statement));
        if let Some(entry) = &self.state.predecessor {
            packet.push(self.insert_entry(entry));
        }
        let exchange = self
            .client
            .needing(GroupNeed::Online, |client| client.exchange(&packet));
        if exchange.get(forgotten).is_some() {
            self.queue.set_forgotten();
            self.state.predecessor = None;
        }
        let extended = exchange.answer(renewal)?.affected > 0;
        match exchange.answer(rows).and_then(holders) {
            Err(_) if extended => Ok(Renewed::Extended),
            rows => sql::renewed(grant, revive, extended, rows?, &self.client),
        }
    }

    /// Executes statements in one transaction, and returns how many rows each has changed.
    fn transact(&mut self, mut statements: Vec<String>) -> Result<Vec<u64>> {
        statements.insert(0, BEGIN.to_owned());
        statements.push(COMMIT.to_owned());
        let answers = self.client.exchange_all(&statements);
        if answers.is_err() {
            // Do not leave a transaction open.
            self.client.disconnect();
        }
        let answers = answers?;
        let answers = &answers[1..answers.len() - 1];
        Ok(answers.iter().map(|answer| answer.affected).collect())
    }
}

impl Locks for MysqlStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        let Some(row_lock) = &mut self.row_lock else {
            return self.acquire_lease(request);
        };
        if !row_lock.take(&request.key, request.slot, request.ttl)? {
            let rows = self.holders(Some(&request.key))?;
            return Ok(Acquired::Busy(sql::still_held(rows, request.slot)));
        }
        let answer = self.acquire_beside_row_lock(request);
        if !matches!(answer, Ok(Acquired::Granted(_) | Acquired::Contested(..)))
            && let Some(row_lock) = &mut self.row_lock
        {
            row_lock.release();
        }
        answer
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let answer = self.renew_lease(grant, ttl, revive);
        if let (Ok(Renewed::Extended), Some(row_lock)) = (&answer, &mut self.row_lock) {
            row_lock.keep(grant, ttl);
        }
        answer
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        self.release_after(None, grant, end, entry)
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        self.client.revoke(grant, revocation)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        if owners.is_empty() {
            return Ok(());
        }
        let mut packet = vec![SQL.delete_locks(&SQL.of_owners(key, owners))];
        packet.extend(self.queue.forget(owners));
        let passes = self.client.has_queue_lock() && !self.queue.keeps_queue_lock();
        if passes {
            packet.push(queue::pass_queue_lock(key, self.client.lacks));
        }
        self.client.exchange_all(&packet)?;
        self.queue.set_forgotten();
        if passes {
            self.client.set_queue_lock(false);
        }
        Ok(())
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks(&SQL.of_keys(key));
        holders(&self.queue.ask_and_refresh(&mut self.client, query)?)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        self.client.page(after, limit)
    }

    fn block(&mut self, key: &Key, length: Option<Duration>, claimant: &Claimant) -> Result<()> {
        let block =
            |client: &mut ReconnectingClient| client.ask(locks::block(key, length, claimant));
        self.client.needing(GroupNeed::Online, block).map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool> {
        let any = SQL.delete_locks(&SQL.of_slot(key, BLOCK_SLOT));
        let in_force = format!("{any} AND expire_at>{NOW}");
        Ok(self.client.exchange_all(&[in_force, any])?[0].affected > 0)
    }
}

impl Waiters for MysqlStore {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited> {
        self.queue.wait(&mut self.client, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.client.waiters(key)
    }
}

impl Admin for MysqlStore {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let is_over = format!("slot<>{SCHEDULE_SLOT} AND {}", SQL.is_free(true));
        let query = format!(
            "{} LIMIT {SWEEP}",
            ReconnectingClient::select_locks(&is_over)
        );
        let found = self.client.select(&[query], read_row)?;
        // One commit for all, because each one delays renewals. The lock table comes
        // last, so that nobody waits for its rows as long as this takes.
        let mut statements = SQL.sweep(keep).to_vec();
        for (row, _) in &found {
            // By primary key, because a search would lock the rows of others.
            let which = format!("{} AND {is_over}", SQL.of_grant(&row.grant));
            statements.push(SQL.delete_locks(&which));
        }
        let counts = self.transact(statements)?;
        let (others, of_locks) = counts.split_at(counts.len() - found.len());
        let deleted = found.into_iter().zip(of_locks).filter(|(_, n)| **n > 0);
        let swept = Swept::of(others, of_locks.len(), deleted.map(|(row, _)| row));
        if self.history != HistoryMode::Off && !swept.expired.is_empty() {
            let end =
                |row| self.insert_entry(&Entry::reported_by_others(row, Ending::Expired, None));
            self.transact(swept.expired.iter().map(end).collect())?;
        }
        Ok(swept)
    }

    fn init(&mut self) -> Result<Initialized> {
        schema::init(&mut self.client)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        let mut findings = examine::examine(&mut self.client)?;
        if self.row_lock.is_some() {
            findings.extend(row_lock::finding(&examine::values(&mut self.client)?));
        }
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.client.time()
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let values = examine::values(&mut self.client)?;
        Ok(Some(doctor::cluster_id(&values)))
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        blockers::find(&mut self.client)
    }
}

impl Connection for MysqlStore {
    fn prepare(&mut self) {
        // The second lock connects first, and would repeat a failed login.
        if self.row_lock.is_none() {
            self.client.prepare();
        }
    }

    fn rest(&mut self) {
        self.client.rest();
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.client.dialer.take_connected()
    }

    fn needs_disconnect(&self) -> bool {
        true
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

    fn for_state<T>(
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
        self.client.needing(need, calls)
    }

    fn writes_history(&self) -> bool {
        self.history != HistoryMode::Off
    }

    fn insert_entry(&self, entry: &Entry) -> String {
        history::record(entry, None, &self.missing)
    }

    fn select_keys(after: Option<&Key>, limit: u32) -> String {
        history::keys(after, limit)
    }

    fn mark_for_trimming() -> String {
        schema::ENABLE_TRIMMING.to_owned()
    }

    fn may_use_contexts(&mut self) -> Result<bool> {
        // Without the columns the statement fails, which costs less than a check.
        Ok(true)
    }

    const CONTEXT_PROBE: &str = "SHOW CREATE TABLE dblock_history";

    fn has_context_columns(probed: &StatementResult) -> bool {
        schema::has_columns(probed, &["due", "directory"])
    }

    fn release_after(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released> {
        // Newcomers still find the lease, and its release wakes the waiters.
        if let Some(row_lock) = &mut self.row_lock {
            row_lock.release();
        }
        self.state.rows_at_grant = None;
        let mut entries = Vec::new();
        if self.history == HistoryMode::On {
            let context = last.and_then(|last| last.context);
            entries.extend(entry.map(|entry| history::record(entry, context, &self.missing)));
            entries.extend(
                self.state
                    .predecessor
                    .iter()
                    .map(|it| self.insert_entry(it)),
            );
        }
        let has_entries = !entries.is_empty();
        let is_transaction = (has_entries || last.is_some()) && self.client.can_combine();
        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let mut packet = Packet::default();
        if last.is_some() {
            packet.push(IMPATIENT);
        }
        if is_transaction {
            packet.push(BEGIN);
        }
        let insertions = Vec::from_iter(entries.into_iter().map(|entry| packet.push(entry)));
        let deletion = SQL.delete_locks(&SQL.is_freed_by(grant, end));
        let ending = match last {
            Some(last) => last.push::<ReconnectingClient>(&mut packet, grant, end, deletion),
            None => packet.push(deletion),
        };
        let commit = is_transaction.then(|| packet.push(COMMIT));
        if self.queue.keeps_queue_lock() {
            packet.push(queue::pass_queue_lock(&grant.key, self.client.lacks));
        }
        // A client that returns a lease that it must not use continues to wait.
        if end != End::Dropped {
            packet.extend(self.queue.forget_shown());
        }
        let keep = if has_entries {
            sql::turn_to_trim(self.state.retention)
        } else {
            None
        };
        let old = keep.map(|keep| packet.push(SQL.oldest(&grant.key, keep)));
        let exchange = self
            .client
            .needing(GroupNeed::Online, |client| client.exchange(&packet));

        if let Err(error) = exchange.answer(commit.unwrap_or(ending)) {
            if is_transaction {
                // Do not leave a transaction open.
                self.client.disconnect();
            }
            let history_failed = exchange.stopped.is_some_and(|at| insertions.contains(&at));
            // A history that is only busy gets its usual time in the next attempt.
            let was_impatient = last.is_some() && error.is_retryable();
            if history_failed && !was_impatient {
                let retries_at_once = self.leave_history_out(&error);
                if retries_at_once {
                    return self.release_after(last, grant, end, entry);
                }
            }
            return Err(error);
        }
        if self.history == HistoryMode::SkipOnce {
            self.history = HistoryMode::On;
        }
        self.state.predecessor = None;
        let mut released = exchange.answer(ending)?.affected > 0;
        self.client.set_queue_lock(false);
        if !released && last.is_some() {
            return Ok(Released::NotHeld);
        }
        if !released && let End::Finished { succeeded } = end {
            released = self.client.execute(&SQL.close(grant, succeeded))? > 0;
        }
        if released && let Some(entry) = entry {
            self.note_release(&grant.key, entry);
        }
        if let Some(entry) = entry
            && let Some(old) = old.and_then(|query| exchange.get(query))
        {
            let old = old.read(|row| row.entry()).unwrap_or_default();
            // After a failure, a later release does it.
            self.client.trim(old, entry, self.state.retention).ok();
        }
        self.client.dialer.is_holding = false;
        Ok(if released {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn write_output(&mut self, update: String) -> Result<()> {
        let mut packet = Packet::default();
        let update = packet.push(update);
        let exchange = self.client.exchange(&packet);
        if exchange.failed_at(update) == Some(NO_COLUMN) {
            let why =
                "the tables lack dblock_history.output: run 'dblock init' as an administrator";
            return Err(StoreError::Schema(why.to_owned()));
        }
        exchange.answer(update).map(drop)
    }

    fn count_skip(&mut self, upsert: String) -> Result<()> {
        self.client.ask(upsert).map(drop)
    }

    fn trim_skips(&mut self, deletion: String) {
        self.client.ask(deletion).ok();
    }
}
