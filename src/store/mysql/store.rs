//! The operations: which statements go to the server, and what its answers mean.

use std::collections::HashMap;
use std::time::Duration;

use super::client::ReconnectingClient;
use super::database::Database;
use super::queue::{self, Queue};
use super::row_lock::{self, RowLock};
use super::schema::{self, Missing};
use super::sql::{ASSERTION_FAILED, NOW, SQL};
use super::{blockers, doctor, examine, history, locks};
use crate::lock::rules::Rows;
use crate::lock::{
    BLOCK_SLOT, CheckIn, Claimant, Due, Ending, Entry, Grant, Holder, Key, Now, Owner, Query,
    Request, Revocation, Row, SCHEDULE_SLOT, ScheduleState, Skip, Skips, Ttl, Waiter,
    schedule_state,
};
use crate::store::sql::{
    self, Exchange, Handle, LockTable, Packet, Result, SqlLink, Tables, holders, read_as, read_row,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, HistoryPage, Initialized, Limits, Page, Recent,
    Released, Renewed, Retention, Revive, RunContext, SWEEP, Span, Store, StoreError, Swept,
    Waited,
};

/// The error number of ER_LOCK_DEADLOCK, after which the server has already rolled back.
const DEADLOCK: &str = "1213";
/// The error number of ER_BAD_FIELD_ERROR.
const NO_COLUMN: &str = "1054";

const BEGIN: &str = "START TRANSACTION";
const COMMIT: &str = "COMMIT";

#[derive(Debug)]
pub(super) struct MysqlStore {
    link: ReconnectingClient,
    checked: Checked,
    missing: Missing,
    history: History,
    retention: Retention,
    /// The history entry of an expired predecessor, until it is recorded.
    predecessor: Option<Entry>,
    /// Whether the key of the last grant has a schedule in which this run is not yet recorded.
    is_scheduled: bool,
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
enum History {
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
            link: ReconnectingClient::new(database, limits),
            checked: Checked::Nothing,
            missing: Missing::default(),
            history: if limits.history {
                History::On
            } else {
                History::Off
            },
            retention: Retention::default(),
            predecessor: None,
            is_scheduled: false,
            queue: Queue::new(limits.queue),
        }
    }

    /// Checks the tables after an error, if that has not been done. Returns whether
    /// they lack columns, so that a retry without these makes sense.
    fn finds_missing(&mut self) -> bool {
        if self.checked != Checked::All
            && let Ok(missing) = schema::inspect(&mut self.link)
        {
            self.link.advise(missing.advice());
            (self.checked, self.missing) = (Checked::All, missing);
            return !self.missing.is_empty();
        }
        false
    }

    fn record_of(&self, entry: &Entry) -> String {
        history::record(entry, &self.missing)
    }

    /// Notes that the history made a release fail, which is no reason to keep a lock.
    /// Returns whether to retry at once.
    fn leave_history_out(&mut self, error: &StoreError) -> bool {
        let is_permanent = matches!(error, StoreError::Denied(_) | StoreError::Schema(_));
        if !is_permanent {
            self.history = History::SkipOnce;
        } else if !self.finds_missing() {
            self.history = History::Off;
        }
        is_permanent
    }

    fn acquire_lease(&mut self, request: &Request) -> Result<Acquired> {
        self.queue.ask_for(request);
        let (key, mut packet) = (&request.key, Packet::default());
        let described = (self.checked == Checked::Nothing).then(|| schema::describe(&mut packet));
        if !request.former.is_empty() {
            packet.push(SQL.delete_locks(&SQL.of_owners(key, &request.former)));
        }
        let nobody_waits = self.queue.yielding(request).map(|sql| packet.push(sql));
        let [lock, clear, insert] = locks::take(request, &self.missing);
        let begin = packet.push(BEGIN);
        packet.push(lock);
        let expired = ReconnectingClient::select_locks(&SQL.is_expired(key, request.slot));
        let expired = (self.history != History::Off).then(|| packet.push(expired));
        packet.push(clear);
        let insert = packet.push(insert);
        let commit = packet.push(COMMIT);
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([key])));
        if self.queue.keeps_queue_lock() && !self.link.has_queue_lock() {
            packet.push(queue::take_queue_lock(key, self.link.lacks));
        }
        let exchange = self.link.exchange(&packet);

        // A failure must not be mistaken for a busy key. The table comes first, because a wrong one
        // may also make the attempt fail, and this cause is more useful than the error.
        let has_begun = exchange.get(begin).is_some();
        if let Some(missing) = described.and_then(|it| schema::judge(&exchange, it)) {
            if missing.is_err() && has_begun {
                // By owner alone, because the keys are unreliable. The refusal stands anyway.
                let own = format!("owner_id={}", SQL.text(request.owner.as_str()));
                self.link.ask(SQL.delete_locks(&own)).ok();
            }
            let is_complete = missing?.is_empty();
            self.checked = Checked::Locks;
            if !is_complete && self.finds_missing() && exchange.stopped == Some(insert) {
                return self.acquire_lease(request);
            }
        }
        if let Some(code) = nobody_waits.and_then(|it| exchange.failed_at(it)) {
            if code == ASSERTION_FAILED {
                return self.holders(Some(key)).map(Acquired::Queued);
            }
            self.queue.sees_waiters = false;
            return match exchange.failure() {
                StoreError::Denied(_) | StoreError::Schema(_) => self.acquire_lease(request),
                error => Err(error),
            };
        }
        if has_begun && exchange.get(commit).is_none() && exchange.code.as_deref() != Some(DEADLOCK)
        {
            // Do not leave a transaction open.
            self.link.disconnect();
        }
        if exchange.failed_at(insert) == Some(locks::NO_TOKEN) {
            schema::check_tokens(&mut self.link)?;
        }
        exchange.answer(commit)?;
        self.read_grant(request, exchange, rows, expired)
    }

    /// Acquires the lease, unless it only seems expired: a holder of version 0.1 has another kind
    /// of lock than the one just taken.
    fn acquire_beside_row_lock(&mut self, request: &Request) -> Result<Acquired> {
        let (key, slot) = (&request.key, request.slot);
        let expired = self
            .link
            .ask(ReconnectingClient::select_locks(&SQL.is_expired(key, slot)))?;
        if !expired.rows.is_empty()
            && let Some(row_lock) = &mut self.row_lock
            && row_lock.is_held_by_old_host(key, slot)
        {
            let rows = self.holders(Some(key))?;
            return Ok(Acquired::Busy(sql::still_held(rows, slot)));
        }
        self.acquire_lease(request)
    }

    /// Finds out from the rows whether a committed attempt got the slot.
    fn read_grant(
        &mut self,
        request: &Request,
        exchange: Exchange,
        rows: Handle,
        expired: Option<Handle>,
    ) -> Result<Acquired> {
        // A Galera node may refuse the first query after a commit that others have delayed.
        let found = match exchange.answer(rows).and_then(holders) {
            Err(StoreError::Transient(_)) => self.holders(Some(&request.key)),
            found => found,
        };
        // The slot may be ours, so any error leaves the outcome unknown.
        let found = found.map_err(|error| StoreError::Unavailable(error.to_string()))?;
        let own = found.iter().find(|row| row.grant.owner == request.owner);
        let Some(grant) = own.map(|row| row.grant.clone()) else {
            return Ok(Acquired::Busy(found));
        };
        self.link.dialer.is_holding = true;
        // The grant counts even if the rest cannot be read.
        let schedules = exchange.get(rows);
        let schedules = schedules.map(|it| read_as(it, Row::as_schedule));
        self.is_scheduled = !matches!(schedules, Some(Ok(none)) if none.is_empty());
        if let Some(row) = expired.and_then(|it| holders(exchange.get(it)?).ok()?.pop()) {
            self.predecessor = Some(Entry::reported_by_others(&row, Ending::Expired, None));
        }
        Ok(Acquired::granted(grant, request, found))
    }

    fn renew_lease(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let mut packet = Packet::default();
        let renewal = packet.push(SQL.renew(grant, ttl, revive));
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([&grant.key])));
        // After everything that matters more. The release would do it too.
        let forgotten = self.queue.forget_shown();
        let forgotten = forgotten.map_or(rows, |statement| packet.push(statement));
        packet.extend(self.predecessor.as_ref().map(|entry| self.record_of(entry)));
        let exchange = self.link.exchange(&packet);
        if exchange.get(forgotten).is_some() {
            self.queue.set_forgotten();
            self.predecessor = None;
        }
        let extended = exchange.answer(renewal)?.affected > 0;
        match exchange.answer(rows).and_then(holders) {
            Err(_) if extended => Ok(Renewed::Extended),
            rows => sql::renewed(grant, revive, extended, rows?, &self.link),
        }
    }

    /// Executes statements in one transaction, and returns how many rows each has changed.
    fn transact(&mut self, mut statements: Vec<String>) -> Result<Vec<u64>> {
        statements.insert(0, BEGIN.to_owned());
        statements.push(COMMIT.to_owned());
        let answers = self.link.exchange_all(&statements);
        // Do not leave a transaction open.
        let answers = answers.inspect_err(|_| self.link.disconnect())?;
        let answers = &answers[1..answers.len() - 1];
        Ok(answers.iter().map(|answer| answer.affected).collect())
    }
}

impl Store for MysqlStore {
    fn prepare(&mut self) {
        // The second lock connects first, and would repeat a failed login.
        if self.row_lock.is_none() {
            self.link.prepare();
        }
        schema::preload();
    }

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
        // Newcomers still find the lease, and its release wakes the waiters.
        if let Some(row_lock) = &mut self.row_lock {
            row_lock.release();
        }
        let entries = entry.into_iter().chain(&self.predecessor);
        let entries: Vec<_> = entries.filter(|_| self.history == History::On).collect();
        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let (records, mut packet) = (!entries.is_empty(), Packet::default());
        packet.extend(records.then(|| BEGIN.to_owned()));
        let record = |entry| packet.push(self.record_of(entry));
        let entries: Vec<_> = entries.into_iter().map(record).collect();
        let deletion = packet.push(SQL.delete_locks(&SQL.is_freed_by(grant, end)));
        let commit = records.then(|| packet.push(COMMIT));
        if self.queue.keeps_queue_lock() {
            packet.push(queue::pass_queue_lock(&grant.key, self.link.lacks));
        }
        // A client that returns a lease that it must not use continues to wait.
        packet.extend(self.queue.forget_shown().filter(|_| end != End::Dropped));
        let keep = sql::turn_to_trim(self.retention).filter(|_| records);
        let old = keep.map(|keep| packet.push(SQL.oldest(&grant.key, keep)));
        let exchange = self.link.exchange(&packet);

        if let Err(error) = exchange.answer(commit.unwrap_or(deletion)) {
            if records {
                // Do not leave a transaction open.
                self.link.disconnect();
            }
            let history_failed = exchange.stopped.is_some_and(|at| entries.contains(&at));
            return if history_failed && self.leave_history_out(&error) {
                self.release(grant, end, entry)
            } else {
                Err(error)
            };
        }
        if self.history == History::SkipOnce {
            self.history = History::On;
        }
        self.predecessor = None;
        let mut released = exchange.answer(deletion)?.affected > 0;
        self.link.set_queue_lock(false);
        if !released && let End::Finished { succeeded } = end {
            released = self.link.execute(&SQL.close(grant, succeeded))? > 0;
        }
        if let Some(entry) = entry.filter(|_| released)
            && (self.is_scheduled || entry.every.is_some())
        {
            // The lease is released, even if this fails.
            let rule = |rows: &mut _, now| schedule_state::note_unscheduled(rows, entry, now);
            self.link.change_state(&grant.key, rule).ok();
        }
        if let Some((old, entry)) = old.and_then(|old| exchange.get(old)).zip(entry) {
            let old = old.read(|row| row.entry()).unwrap_or_default();
            // After a failure, a later release does it.
            self.link.trim(old, entry, self.retention).ok();
        }
        self.link.dialer.is_holding = false;
        Ok(if released {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        Ok(self.link.execute(&SQL.revoke(grant, revocation))? > 0)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        if owners.is_empty() {
            return Ok(());
        }
        let mut packet = vec![SQL.delete_locks(&SQL.of_owners(key, owners))];
        packet.extend(self.queue.forget(owners));
        let passes = self.link.has_queue_lock() && !self.queue.keeps_queue_lock();
        packet.extend(passes.then(|| queue::pass_queue_lock(key, self.link.lacks)));
        self.link.exchange_all(&packet)?;
        self.queue.set_forgotten();
        if passes {
            self.link.set_queue_lock(false);
        }
        Ok(())
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks(&SQL.of_keys(key));
        holders(&self.queue.ask_and_refresh(&mut self.link, query)?)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        let query = format!(
            "{} LIMIT {limit}",
            ReconnectingClient::select_locks(&SQL.is_after(after))
        );
        Ok(sql::page(self.link.select(&[query], read_row)?, limit))
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited> {
        self.queue.wait(&mut self.link, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.link.waiters(key)
    }

    fn block(&mut self, key: &Key, length: Option<Duration>, claimant: &Claimant) -> Result<()> {
        self.link.ask(locks::block(key, length, claimant)).map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool> {
        let any = SQL.delete_locks(&SQL.of_slot(key, BLOCK_SLOT));
        let in_force = format!("{any} AND expire_at>{NOW}");
        Ok(self.link.exchange_all(&[in_force, any])?[0].affected > 0)
    }

    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<ScheduleState>> {
        self.link.logbooks(key)
    }

    fn check_in(&mut self, start: &CheckIn) -> Result<ScheduleState> {
        let book = self
            .link
            .change_state(&start.key, |rows, now| start.apply(rows, now))?;
        if book.polls() {
            self.link.disconnect();
        }
        Ok(book)
    }

    fn amend(&mut self, key: &Key, rule: &(dyn Fn(&mut Rows, Now) + Sync)) -> Result<()> {
        self.link.change_state(key, rule)
    }

    fn note_run(&mut self, entry: &Entry, due: &Due) -> Result<()> {
        let rule = |rows: &mut _, now| schedule_state::note_run(rows, entry, due, now);
        self.link.change_state(&entry.grant.key, rule)?;
        self.is_scheduled = false;
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        self.link.retire(key)
    }

    fn record(&mut self, entry: &Entry) -> Result<()> {
        if self.history != History::Off {
            self.link.ask(self.record_of(entry))?;
        }
        Ok(())
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>> {
        self.link.history(query, Span::ALL)
    }

    fn history_page(&mut self, query: &Query, span: Span) -> Result<HistoryPage> {
        self.link.history_page(query, span)
    }

    fn recent(&mut self, keys: &[Key], per_key: u32) -> Result<HashMap<Key, Recent>> {
        self.link.recent(keys, per_key)
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>> {
        let query = history::keys(after, limit);
        self.link.select(&[query], |row| row.key())
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<()> {
        if self.history == History::Off {
            return Ok(());
        }
        let mut packet = Packet::default();
        let update = packet.push(SQL.keep_output(grant, text));
        let exchange = self.link.exchange(&packet);
        if exchange.failed_at(update) == Some(NO_COLUMN) {
            let why =
                "the tables lack dblock_history.output: run 'dblock init' as an administrator";
            return Err(StoreError::Schema(why.to_owned()));
        }
        exchange.answer(update).map(drop)
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        self.link.outputs(grants)
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        if self.history != History::Off {
            self.link.ask(SQL.keep_context(grant, context))?;
        }
        Ok(())
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        self.link.contexts(grants)
    }

    fn set_retention(&mut self, keep: Duration) {
        self.retention = Retention::Limited(keep);
    }

    fn set_retention_if_enabled(&mut self, keep: Duration) {
        self.retention = Retention::IfEnabled(keep);
    }

    fn enable_trimming(&mut self) -> Result<()> {
        self.link.ask(schema::ENABLE_TRIMMING).map(drop)
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if self.history != History::Off {
            self.link.ask(SQL.count_skip(skip))?;
            if let Some(keep) = sql::turn_to_trim(self.retention)
                && self.link.may_trim(self.retention)
            {
                self.link.ask(SQL.trim_skips(Some(&skip.key), keep)).ok();
            }
        }
        Ok(())
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        self.link.skips(keys, since, limit)
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let is_over = format!("slot<>{SCHEDULE_SLOT} AND {}", SQL.is_free(true));
        let query = format!(
            "{} LIMIT {SWEEP}",
            ReconnectingClient::select_locks(&is_over)
        );
        let found = self.link.select(&[query], read_row)?;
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
        if self.history != History::Off && !swept.expired.is_empty() {
            let end = |row| self.record_of(&Entry::reported_by_others(row, Ending::Expired, None));
            self.transact(swept.expired.iter().map(end).collect())?;
        }
        Ok(swept)
    }

    fn init(&mut self) -> Result<Initialized> {
        schema::init(&mut self.link)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        let mut findings = examine::examine(&mut self.link)?;
        if self.row_lock.is_some() {
            findings.extend(row_lock::finding(&examine::values(&mut self.link)?));
        }
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Ok(self.link.ask(format!("SELECT {NOW}"))?.cell(0))
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let values = examine::values(&mut self.link)?;
        Ok(Some(doctor::cluster_id(&values)))
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        blockers::find(&mut self.link)
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.link.dialer.take_connected()
    }

    fn rest(&mut self) {
        self.link.rest();
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(self.link.canceller()))
    }
}
