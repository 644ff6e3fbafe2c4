//! The operations: which statements go to the server, and what its answers mean.

use std::collections::HashMap;
use std::slice;
use std::time::Duration;

use super::client::ReconnectingClient;
use super::database::Database;
use super::queue::{self, Queue};
use super::sql::{IMPATIENT, NOW, SQL, UNFLUSHED, begin_chores};
use super::{examine, history, locks, schema, session_lock};
use crate::lock::rules::Rows;
use crate::lock::{
    BLOCK_SLOT, CheckIn, Claimant, Due, Ending, Entry, Grant, Holder, Key, Now, Owner, Query,
    Request, Revocation, Row, ScheduleState, Skip, Skips, Ttl, Waiter, schedule_state,
};
use crate::store::sql::{
    self, Exchange, Handle, LockTable, Packet, Result, SqlLink, Tables, holders, read_as, read_row,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, HistoryPage, Initialized, Limits, Page, Recent,
    Released, Renewed, Retention, Revive, RunContext, SWEEP, Span, Store, StoreError, Swept,
    Waited,
};

/// The SQLSTATE of a lock timeout.
const LOCKED: &str = "55P03";

#[derive(Debug)]
pub(super) struct PostgresStore {
    link: ReconnectingClient,
    /// Whether the lock table has been checked.
    is_checked: bool,
    has_history: bool,
    retention: Retention,
    /// The history entry of an expired predecessor, until it is recorded.
    predecessor: Option<Entry>,
    /// Whether the key of the last grant has a schedule in which this run is not yet recorded.
    is_scheduled: bool,
    queue: Queue,
    /// With `lock=session`, the server process that held the advisory lock at the last renewal.
    locked_by: Option<(i32, Ttl)>,
}

impl PostgresStore {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        Self {
            link: ReconnectingClient::new(database, limits),
            is_checked: false,
            has_history: limits.history,
            retention: Retention::default(),
            predecessor: None,
            is_scheduled: false,
            queue: Queue::new(limits.queue),
            locked_by: None,
        }
    }

    fn acquire_lease(&mut self, request: &Request) -> Result<Acquired> {
        let (key, mut packet) = (&request.key, Packet::default());
        let described = (!self.is_checked).then(|| schema::describe().map(|it| packet.push(it)));
        packet.commit();
        // A transaction of its own, because one that locks two rows could deadlock.
        if !request.former.is_empty() {
            packet.push(locks::vacate(&SQL.of_owners(key, &request.former)));
        }
        packet.commit();
        let others_wait = self.queue.ask_for(request);
        let queued = (others_wait.as_ref()).map(|it| packet.push(format!("SELECT 1 WHERE {it}")));
        let expired = ReconnectingClient::select_locks(&SQL.is_expired(key, request.slot));
        let expired = self.has_history.then(|| packet.push(expired));
        let unless = others_wait.as_deref().unwrap_or("FALSE");
        let take = packet.push(locks::take(request, unless));
        // After the commit, so that of two grants that forbid each other, one sees the other.
        packet.commit();
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([key])));
        let exchange = self.link.exchange(&packet);

        // A wrong table may also make the attempt fail, and is the more useful cause.
        if let Some(described) = described {
            let [table, columns, keys] = described.map(|it| exchange.answer(it));
            let verdict = schema::judge([table?, columns?, keys?]);
            if verdict.is_err() && exchange.get(take).is_some() {
                // The refusal stands anyway.
                self.forget(key, slice::from_ref(&request.owner)).ok();
            }
            verdict?;
            self.is_checked = true;
        }
        if queued.is_some_and(|it| exchange.failed_at(it).is_some()) {
            // The table of waiters is no reason to go without a lock.
            self.queue.is_unreadable = true;
            if let Some(StoreError::Denied(_) | StoreError::Schema(_)) = exchange.error {
                self.queue.is_ordered = false;
                return self.acquire_lease(request);
            }
        }
        exchange.answer(take)?;
        // The slot may be ours, so any error leaves the outcome unknown.
        let found = exchange.answer(rows).and_then(holders);
        let found = found.map_err(|error| StoreError::Unavailable(error.to_string()))?;
        let own = found.iter().find(|row| row.grant.owner == request.owner);
        let Some(grant) = own.map(|row| row.grant.clone()) else {
            return Ok(match queued.and_then(|it| exchange.get(it)?.rows.first()) {
                Some(_) => Acquired::Queued(found),
                None => Acquired::Busy(found),
            });
        };
        self.link.dialer.is_holding = true;
        self.is_scheduled = !read_as(exchange.answer(rows)?, Row::as_schedule)?.is_empty();
        if let Some(row) = expired.and_then(|it| holders(exchange.get(it)?).ok()?.pop()) {
            self.predecessor = Some(Entry::reported_by_others(&row, Ending::Expired, None));
        }
        Ok(Acquired::granted(grant, request, found))
    }

    /// Ends a lease and records `entries`, with one commit if the history allows it. Returns
    /// whether the lease was held.
    fn end_lease(&mut self, grant: &Grant, end: End, entries: &[String]) -> Result<bool> {
        let mut packet = Packet::default();
        // Newcomers still find the lease, and its release wakes the waiters.
        if self.link.database.locks_session {
            packet.push(session_lock::UNLOCK);
        }
        packet.extend(entries.first().map(|_| IMPATIENT.to_owned()));
        // The key's row comes last, so that nobody else waits for a locked history.
        let recorded: Vec<_> = entries.iter().map(|entry| packet.push(entry)).collect();
        let vacated = packet.push(locks::vacate(&SQL.is_freed_by(grant, end)));
        let closed = match end {
            End::Finished { succeeded } => packet.push(SQL.close(grant, succeeded)),
            End::Dropped => vacated,
        };
        let woken = queue::wake(&grant.key, 1, &mut packet);
        // A client that returns a lease that it must not use continues to wait.
        let left = (end != End::Dropped).then(|| self.queue.leave(&grant.key, &mut packet));
        let exchange = self.link.exchange(&packet);
        queue::ring(exchange.get(woken));
        self.note_left(&exchange, left.flatten());

        let was_impatient =
            exchange.get(vacated).is_none() && exchange.code.as_deref() == Some(LOCKED);
        let has_failed = |entry| was_impatient || exchange.failed_at(entry).is_some();
        if recorded.into_iter().any(has_failed) {
            // The history is no reason to keep a lock, or to report that the release failed.
            let was_held = self.end_lease(grant, end, &[])?;
            self.link.exchange_all(entries).ok();
            return Ok(was_held);
        }
        Ok(exchange.answer(vacated)?.affected > 0 || exchange.answer(closed)?.affected > 0)
    }

    /// Handles the result of [`Queue::leave`]. After a failure, the lease's next call repeats it.
    fn note_left(&mut self, exchange: &Exchange, left: Option<Handle>) {
        if let woken @ Some(_) = left.and_then(|it| exchange.get(it)) {
            self.queue.shown_as = None;
            queue::ring(woken);
        }
    }

    /// Deletes old entries of a key, if it is this release's turn.
    fn trim(&mut self, latest: &Entry) -> Result<()> {
        let Some(keep) = sql::turn_to_trim(self.retention).filter(|_| self.has_history) else {
            return Ok(());
        };
        let queries = [IMPATIENT.to_owned(), SQL.oldest(&latest.grant.key, keep)];
        let old = self.link.select(&queries, |row| row.entry())?;
        self.link.trim(old, latest, self.retention)
    }
}

impl Store for PostgresStore {
    fn prepare(&mut self) {
        self.link.prepare();
    }

    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        if !self.link.database.locks_session {
            return self.acquire_lease(request);
        }
        self.locked_by = None;
        if !session_lock::take(&mut self.link, &request.key, request.slot, request.ttl)? {
            self.queue.ask_for(request);
            let rows = self.holders(Some(&request.key))?;
            return Ok(Acquired::Busy(sql::still_held(rows, request.slot)));
        }
        let answer = self.acquire_lease(request);
        if !matches!(answer, Ok(Acquired::Granted(_) | Acquired::Contested(..)))
            && (answer.is_err() || self.link.ask(session_lock::UNLOCK).is_err())
        {
            self.link.disconnect();
        }
        answer
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let (key, mut packet) = (&grant.key, Packet::default());
        let renewal = packet.push(SQL.renew(grant, ttl, revive));
        let rows = packet.push(ReconnectingClient::select_locks(&SQL.of_keys([key])));
        let left = self.queue.leave(key, &mut packet);
        let recorded = self.predecessor.as_ref().map(|entry| {
            begin_chores(&mut packet);
            packet.push(history::record(entry))
        });
        let exchange = self.link.exchange(&packet);
        self.note_left(&exchange, left);
        let is_hopeless = exchange.error.as_ref().is_some_and(|it| !it.may_pass());
        if recorded.is_some_and(|it| is_hopeless || exchange.get(it).is_some()) {
            self.predecessor = None;
        }
        let extended = exchange.answer(renewal)?.affected > 0;
        let session = self.link.process.map(|process| (process, ttl));
        if self.link.database.locks_session && extended && self.locked_by != session {
            // The lease decides, so a refusal here does not lose the lock.
            let taken = session_lock::take(&mut self.link, key, grant.slot, ttl);
            self.locked_by = session.filter(|_| matches!(taken, Ok(true)));
        }
        match exchange.answer(rows).and_then(holders) {
            Err(_) if extended => Ok(Renewed::Extended),
            rows => sql::renewed(grant, revive, extended, rows?, &self.link),
        }
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        let entries = entry.into_iter().chain(&self.predecessor);
        let entries = Vec::from_iter(entries.filter(|_| self.has_history).map(history::record));
        let was_held = self.end_lease(grant, end, &entries)?;
        self.predecessor = None;
        // The lease is released, even if the rest fails.
        if let Some(entry) = entry {
            if was_held && (self.is_scheduled || entry.every.is_some()) {
                let rule = |rows: &mut _, now| schedule_state::note_unscheduled(rows, entry, now);
                self.link.change_state(&grant.key, rule).ok();
            }
            self.trim(entry).ok();
        }
        self.link.dialer.is_holding = false;
        Ok(if was_held {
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
        let mut packet = Packet::default();
        let vacated = packet.push(locks::vacate(&SQL.of_owners(key, owners)));
        let waiter = self.queue.shown_as.iter().find(|id| owners.contains(id));
        let left = waiter.and_then(|_| self.queue.leave(key, &mut packet));
        let woken = left.is_none().then(|| queue::wake(key, 1, &mut packet));
        let exchange = self.link.exchange(&packet);
        queue::ring(woken.and_then(|it| exchange.get(it)));
        self.note_left(&exchange, left);
        exchange.answer(left.unwrap_or(vacated)).map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        holders(
            &self
                .link
                .ask(ReconnectingClient::select_locks(&SQL.of_keys(key)))?,
        )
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
        let mut packet = Packet::default();
        let in_force = packet.push(format!("{any} AND expire_at>{NOW}"));
        packet.push(any);
        let woken = queue::wake(key, 1, &mut packet);
        let exchange = self.link.exchange(&packet);
        queue::ring(exchange.get(woken));
        Ok(exchange.answer(in_force)?.affected > 0)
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
        if self.has_history {
            self.link.ask(history::record(entry))?;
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
        if self.has_history {
            self.link.ask(SQL.keep_output(grant, text))?;
        }
        Ok(())
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        self.link.outputs(grants)
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        // The server would log an error for each run.
        if self.has_history && schema::keeps_contexts(&mut self.link)? {
            self.link.ask(SQL.keep_context(grant, context))?;
        }
        Ok(())
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        if !schema::keeps_contexts(&mut self.link)? {
            return Ok(HashMap::new());
        }
        self.link.contexts(grants)
    }

    fn set_retention(&mut self, keep: Duration) {
        self.retention = Retention::Limited(keep);
    }

    fn set_retention_if_enabled(&mut self, keep: Duration) {
        self.retention = Retention::IfEnabled(keep);
    }

    fn enable_trimming(&mut self) -> Result<()> {
        self.link.ask(schema::enable_trimming()).map(drop)
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if self.has_history {
            let mut packet = Packet::default();
            // Many jobs that start on the minute would queue for this row, one disk flush each.
            packet.push(UNFLUSHED);
            let counted = packet.push(SQL.count_skip(skip));
            self.link.exchange(&packet).answer(counted)?;
            if let Some(keep) = sql::turn_to_trim(self.retention)
                && self.link.may_trim(self.retention)
            {
                let mut packet = Packet::default();
                begin_chores(&mut packet);
                packet.push(SQL.trim_skips(Some(&skip.key), keep));
                self.link.exchange(&packet);
            }
        }
        Ok(())
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        self.link.skips(keys, since, limit)
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        // The lock table comes last, so that nobody waits for its rows as long as this takes.
        let statements = [&SQL.sweep(keep)[..], &locks::sweep()].concat();
        let answers = self.link.exchange_all(&statements)?;
        let counts: Vec<_> = answers.iter().map(|answer| answer.affected).collect();
        let (deleted, vacated) = (counts[3], answers[4].read(read_row)?);
        let mut swept = Swept::of(&counts[..3], vacated.len(), vacated.into_iter());
        swept.closed += deleted;
        swept.more |= deleted == u64::from(SWEEP);
        if self.has_history && !swept.expired.is_empty() {
            let end = |row| history::record(&Entry::reported_by_others(row, Ending::Expired, None));
            let entries: Vec<_> = swept.expired.iter().map(end).collect();
            self.link.exchange_all(&entries)?;
        }
        Ok(swept)
    }

    fn init(&mut self) -> Result<Initialized> {
        schema::init(&mut self.link)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        examine::examine(&mut self.link)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Ok(self.link.ask(format!("SELECT {NOW}"))?.cell(0))
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        examine::cluster_id(&mut self.link)
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        examine::blockers(&mut self.link)
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.link.dialer.take_connected()
    }

    fn rest(&mut self) {
        if !self.link.database.locks_session {
            self.link.rest();
        }
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(self.link.canceller())
    }
}
