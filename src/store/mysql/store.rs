//! The operations: which statements go to the server, and what its answers mean.

mod sweep;

use std::collections::HashMap;
use std::slice;
use std::time::Duration;

use super::link::Link;
use super::locks::{self, Taking};
use super::packet::{Exchange, Handle, Packet, StatementResult};
use super::queue::{self, Queue};
use super::row_lock::{self, RowLock};
use super::schema::{self, Described, Missing};
use super::server::Server;
use super::sql::{Columns, NOW, read};
use super::{doctor, examine, history};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Due, Ending, Entry, Grant, Holder, Key, Logbook, Now, Owner, Query, Request,
    Revocation, Row, SCHEDULE_SLOT, Skip, Skips, State, Ttl, Waiter, logbook, schedule,
};
use crate::store::{
    self, Acquired, Canceller, Connected, End, Finding, HistoryPage, Initialized, Limits, Page,
    Recent, Released, Renewed, Revive, SWEEP, Span, Store, StoreError, Swept, Waited,
};

#[derive(Debug)]
pub(super) struct MysqlStore {
    link: Link,
    tables: Tables,
    history: History,
    retention: Option<Duration>,
    /// The history entry of the previous holder, whose lease expired, until it is
    /// recorded.
    untold: Option<Entry>,
    /// Whether the key of the last grant has a schedule that does not know of its end yet.
    is_scheduled: bool,
    queue: Queue,
    /// The user-level lock beside the lease, if there is to be one.
    row_lock: Option<RowLock>,
}

/// What is known about the tables.
#[derive(Debug)]
enum Tables {
    /// Nothing: the packet of the first attempt to acquire checks that of the locks.
    Unknown,
    /// That of the locks excludes, and lacks nothing.
    Right,
    /// They have been looked at, and lack these columns.
    Known(Missing),
}

/// Whether the ends of leases are recorded in the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum History {
    /// They are.
    Told,
    /// They are, but the history made the last release fail, so the next attempt
    /// omits it.
    Passed,
    /// They are not: the history is off, or the account may not write to it.
    Off,
}

/// An attempt to acquire, with the positions of the results in its packet.
struct AcquirePacket {
    packet: Packet,
    described: Option<Described>,
    /// The rows of the key, and the statement that fails if others wait.
    waited_for: Option<(Handle, Handle)>,
    /// The first statement that is part of the transaction.
    begin: Handle,
    expired: Option<Handle>,
    insert: Handle,
    commit: Handle,
    rows: Handle,
}

/// A release, with the positions of the results in its packet.
struct ReleasePacket {
    packet: Packet,
    /// The history entries.
    entries: Vec<Handle>,
    deletion: Handle,
    /// The statement that makes the deletion permanent.
    last: Handle,
    /// The entries of the key that are too old.
    old: Option<Handle>,
}

impl MysqlStore {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        let locks_row = server.locks_row;
        Self {
            row_lock: locks_row.then(|| RowLock::new(server.clone(), limits)),
            link: Link::new(server, limits),
            tables: Tables::Unknown,
            history: if limits.history {
                History::Told
            } else {
                History::Off
            },
            retention: None,
            untold: None,
            is_scheduled: false,
            queue: Queue::new(limits.queue),
        }
    }

    fn missing(&self) -> &Missing {
        static NOTHING: Missing = Missing::NOTHING;
        match &self.tables {
            Tables::Unknown | Tables::Right => &NOTHING,
            Tables::Known(missing) => missing,
        }
    }

    /// Checks the tables after an error, if that has not been done. Returns whether
    /// they lack columns, so that a retry without these makes sense.
    fn finds_missing(&mut self) -> bool {
        if matches!(self.tables, Tables::Known(_)) {
            return false;
        }
        let Ok(missing) = schema::look(&mut self.link) else {
            return false;
        };
        self.link.advise(missing.advice());
        self.tables = Tables::Known(missing);
        !self.missing().is_empty()
    }

    fn record_of(&self, entry: &Entry) -> String {
        history::record(entry, self.missing())
    }

    /// Notes that the history made a release fail, which is no reason to keep a lock.
    /// Returns whether to retry at once.
    fn leave_history_out(&mut self, error: &StoreError) -> bool {
        let lasts = matches!(error, StoreError::Denied(_) | StoreError::Schema(_));
        if lasts && self.finds_missing() {
            return true;
        }
        self.history = if lasts { History::Off } else { History::Passed };
        lasts
    }

    fn attempt(&self, request: &Request) -> AcquirePacket {
        let key = &request.key;
        let mut packet = Packet::default();
        let described =
            matches!(self.tables, Tables::Unknown).then(|| schema::describe(&mut packet));
        if !request.former.is_empty() {
            packet.push(locks::forget(key, &request.former));
        }
        let waited_for = self.queue.yields(request).then(|| {
            let rows = packet.push(locks::holders(Some(key)));
            (rows, packet.push(queue::unless_waited_for(key)))
        });
        let tells = self.history != History::Off;
        let taking = Taking::new(request, self.missing());
        let begin = packet.push(BEGIN);
        packet.push(taking.lock);
        let expired = tells.then(|| packet.push(locks::expired(key, request.slot)));
        packet.push(taking.clear);
        let insert = packet.push(taking.insert);
        let commit = packet.push(COMMIT);
        let rows = packet.push(locks::holders(Some(key)));
        if self.queue.keeps_baton() && !self.link.has_baton() {
            packet.push(queue::take_baton(key, self.link.lacks()));
        }
        AcquirePacket {
            packet,
            described,
            waited_for,
            begin,
            expired,
            insert,
            commit,
            rows,
        }
    }

    fn acquire_lease(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        self.queue.ask_for(request);
        let attempt = self.attempt(request);
        let mut exchange = self.link.exchange(&attempt.packet);
        if let Some(answer) = self.hindered(&mut exchange, &attempt, request)? {
            return Ok(answer);
        }
        exchange.answer(attempt.commit)?;
        // From here on the slot may be ours. Whose it is, the rows say. A Galera node may refuse
        // the first query after a commit that others have delayed.
        let rows = match exchange.answer(attempt.rows).and_then(holders) {
            Err(StoreError::Transient(_)) => self.holders(Some(&request.key)),
            rows => rows,
        };
        let rows = rows.map_err(unknown)?;
        let own = rows.iter().find(|row| row.grant.owner == request.owner);
        let Some(grant) = own.map(|row| row.grant.clone()) else {
            return Ok(Acquired::Busy(rows));
        };
        self.link.set_holding(true);
        let schedules = exchange
            .get(attempt.rows)
            .and_then(|rows| meanings(rows, Row::as_schedule).ok());
        self.is_scheduled = schedules.is_none_or(|found| !found.is_empty());
        // The grant counts even if this cannot be read.
        let before = attempt.expired.and_then(|place| exchange.get(place));
        let before = before.and_then(|answer| holders(answer).ok());
        if let Some(row) = before.as_ref().and_then(|rows| rows.first()) {
            self.untold = Some(Entry::reported_by_others(row, Ending::Expired, None));
        }
        Ok(Acquired::granted(grant, request, rows))
    }

    fn renew_lease(
        &mut self,
        grant: &Grant,
        ttl: Ttl,
        revive: Revive,
    ) -> Result<Renewed, StoreError> {
        let mut packet = Packet::default();
        let renewal = packet.push(locks::renew(grant, ttl, revive));
        let rows = packet.push(locks::holders(Some(&grant.key)));
        // After everything that matters more. The release would do it too.
        let forgotten = self.queue.forget_shown();
        let forgotten = forgotten.map_or(rows, |statement| packet.push(statement));
        packet.extend(self.untold.as_ref().map(|entry| self.record_of(entry)));
        let mut exchange = self.link.exchange(&packet);
        if exchange.get(forgotten).is_some() {
            self.queue.set_forgotten();
            self.untold = None;
        }
        let extended = exchange.answer(renewal)?.affected > 0;
        let rows = match exchange.answer(rows).and_then(holders) {
            Ok(rows) => rows,
            Err(_) if extended => return Ok(Renewed::Extended),
            Err(error) => return Err(error),
        };
        // The rows decide: the lease may have been revoked right after it was
        // extended.
        let own = rows.iter().find(|row| row.grant == *grant);
        if let Some(revocation) = own.and_then(|row| row.revocation.clone()) {
            return Ok(Renewed::Revoked(revocation));
        }
        if extended && own.is_some() {
            return Ok(Renewed::Extended);
        }
        // No row was changed, although we have a row that could have been: the
        // servers that answered the two statements disagree. A released row that
        // keeps its slot closed could not have been changed.
        let contradicts = own.is_some_and(|row| match row.state {
            State::Held => true,
            State::Expired => revive == Revive::Allowed,
            State::Revoked | State::Closing | State::Done | State::Blocked => false,
        });
        if contradicts {
            return Err(StoreError::Unavailable(format!(
                "the answers of {} contradict each other: is it a lagging replica?",
                self.link
            )));
        }
        Ok(Renewed::Lost(rows))
    }

    fn release_packet(&self, grant: &Grant, end: End, entry: Option<&Entry>) -> ReleasePacket {
        let entries = entry.into_iter().chain(&self.untold);
        let entries = entries.filter(|_| self.history == History::Told);
        let entries: Vec<_> = entries.map(|entry| self.record_of(entry)).collect();
        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let tells = !entries.is_empty();
        let mut packet = Packet::default();
        if tells {
            packet.push(BEGIN);
        }
        let entries = entries.into_iter().map(|entry| packet.push(entry));
        let entries = entries.collect();
        let deletion = packet.push(locks::release(grant, end));
        let last = if tells { packet.push(COMMIT) } else { deletion };
        if self.queue.keeps_baton() {
            packet.push(queue::pass_baton(&grant.key, self.link.lacks()));
        }
        // Whoever returns a lease that it must not use continues to wait.
        if let End::Finished { .. } = end {
            packet.extend(self.queue.forget_shown());
        }
        let keep = history::turn_to_trim(self.retention).filter(|_| tells);
        let old = keep.map(|keep| packet.push(history::oldest(&grant.key, keep)));
        ReleasePacket {
            packet,
            entries,
            deletion,
            last,
            old,
        }
    }

    /// Finds out what prevented a packet from granting anything, so that it does not
    /// pass for a busy key. Returns the answer if there is one.
    fn hindered(
        &mut self,
        exchange: &mut Exchange,
        attempt: &AcquirePacket,
        request: &Request,
    ) -> Result<Option<Acquired>, StoreError> {
        // First, because a wrong table may also make the attempt fail, and this cause
        // is more useful than the error.
        if let Some(described) = attempt.described
            && let Some(judged) = schema::judge(exchange, described)
        {
            let missing = judged.inspect_err(|_| {
                if exchange.get(attempt.begin).is_some() {
                    self.take_back(&request.owner);
                }
            })?;
            self.tables = Tables::Right;
            if !missing.is_empty() && self.finds_missing() && exchange.stopped_at(attempt.insert) {
                return self.acquire_lease(request).map(Some);
            }
        }
        if let Some((rows, condition)) = attempt.waited_for
            && let Some(code) = exchange.failed_at(condition)
        {
            if code == queue::WAITED_FOR {
                let rows = holders(exchange.answer(rows)?)?;
                return Ok(Some(Acquired::Queued(rows)));
            }
            self.queue.set_blind();
            return match exchange.answer(condition) {
                Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
                    self.acquire_lease(request).map(Some)
                }
                other => other.map(|_| None),
            };
        }
        let is_open =
            exchange.get(attempt.begin).is_some() && exchange.get(attempt.commit).is_none();
        if is_open && exchange.code != Some(DEADLOCK) {
            // Do not leave a transaction open.
            self.link.part();
        }
        if exchange.failed_at(attempt.insert) == Some(locks::NO_TOKEN) {
            schema::check_tokens(&mut self.link)?;
        }
        Ok(None)
    }

    /// Applies a rule to the schedule of a key, without keeping a row locked meanwhile.
    fn change_schedule(
        &mut self,
        key: &Key,
        rule: impl FnOnce(&mut Rows, Now),
    ) -> Result<(), StoreError> {
        let answers = self.link.exchange_all(&[
            locks::schedules(Some(key)),
            format!("SELECT {NOW} AS now_ms"),
        ])?;
        let before = meanings(&answers[0], |row, _| Some(row))?.pop();
        let now = read(&answers[1], |row| row.get("now_ms"))?
            .pop()
            .unwrap_or(0);
        let mut rows: Rows = before
            .iter()
            .map(|row| (SCHEDULE_SLOT, row.clone()))
            .collect();
        rule(
            &mut rows,
            Now {
                clock: now,
                day: now,
            },
        );
        if let Some(row) = rows.get(&SCHEDULE_SLOT)
            && Some(row) != before.as_ref()
            && self
                .link
                .ask(locks::write_schedule(row, before.as_ref()))?
                .affected
                == 0
        {
            return Err(StoreError::Transient(format!(
                "another host is changing the schedule of \"{key}\""
            )));
        }
        self.is_scheduled = false;
        Ok(())
    }

    /// Removes what a refused table let us insert. The refusal stands even if this
    /// fails.
    fn take_back(&mut self, owner: &Owner) {
        self.link.ask(locks::delete_by_owner(owner)).ok();
    }
}

/// The error number of ER_LOCK_DEADLOCK, after which the server has already rolled back.
const DEADLOCK: u16 = 1213;

const BEGIN: &str = "START TRANSACTION";
const COMMIT: &str = "COMMIT";

/// Returns the error for a failure after which a row may already exist.
fn unknown(error: StoreError) -> StoreError {
    StoreError::Unavailable(error.to_string())
}

/// Reads the rows of [`locks::holders`], without obsolete ones.
fn holders(answer: &StatementResult) -> Result<Vec<Holder>, StoreError> {
    meanings(answer, Row::holder)
}

/// Reads rows, as far as they mean something to `meaning`.
fn meanings<T>(
    answer: &StatementResult,
    meaning: impl Fn(Row, Now) -> Option<T>,
) -> Result<Vec<T>, StoreError> {
    let rows = read(answer, locks::read_row)?.into_iter();
    Ok(rows.filter_map(|(row, now)| meaning(row, now)).collect())
}

impl Store for MysqlStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        let Some(row_lock) = &mut self.row_lock else {
            return self.acquire_lease(request);
        };
        if !row_lock.take(&request.key, request.slot, request.ttl)? {
            let rows = self.holders(Some(&request.key))?;
            return Ok(Acquired::Busy(row_lock::held(rows, request.slot)));
        }
        let answer = self.acquire_lease(request);
        if !matches!(answer, Ok(Acquired::Granted(_) | Acquired::Contested(..)))
            && let Some(row_lock) = &mut self.row_lock
        {
            row_lock.release();
        }
        answer
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed, StoreError> {
        let answer = self.renew_lease(grant, ttl, revive);
        if let (Ok(Renewed::Extended), Some(row_lock)) = (&answer, &mut self.row_lock) {
            row_lock.keep(grant, ttl);
        }
        answer
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        // Whoever comes now finds the lease, and whoever waits is woken by its release.
        if let Some(row_lock) = &mut self.row_lock {
            row_lock.release();
        }
        let sent = self.release_packet(grant, end, entry);
        let mut exchange = self.link.exchange(&sent.packet);
        if let Err(error) = exchange.answer(sent.last) {
            if !sent.entries.is_empty() {
                // Do not leave a transaction open.
                self.link.part();
            }
            let mut entries = sent.entries.iter();
            let is_deaf = entries.any(|entry| exchange.stopped_at(*entry));
            return match is_deaf && self.leave_history_out(&error) {
                true => self.release(grant, end, entry),
                false => Err(error),
            };
        }
        if self.history == History::Passed {
            self.history = History::Told;
        }
        self.untold = None;
        let gone = exchange.answer(sent.deletion)?.affected > 0;
        self.link.set_baton(false);
        let closed = match end {
            End::Finished { succeeded } if !gone => {
                self.link.ask(locks::close(grant, succeeded))?.affected > 0
            }
            _ => false,
        };
        if let Some(entry) = entry
            && (gone || closed)
            && (self.is_scheduled || entry.every.is_some())
        {
            // The lease is released, whatever becomes of this.
            self.change_schedule(&grant.key, |rows, now| schedule::note_end(rows, entry, now))
                .ok();
        }
        if let Some((old, entry)) = sent.old.and_then(|old| exchange.get(old)).zip(entry) {
            let old = read(old, history::entry).unwrap_or_default();
            history::trim(&mut self.link, old, entry);
        }
        self.link.set_holding(false);
        Ok(if gone || closed {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool, StoreError> {
        let answer = self.link.ask(locks::revoke(grant, revocation))?;
        Ok(answer.affected > 0)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<(), StoreError> {
        if owners.is_empty() {
            return Ok(());
        }
        let mut packet = vec![locks::forget(key, owners)];
        packet.extend(self.queue.forget(owners));
        let passes = self.link.has_baton() && !self.queue.keeps_baton();
        packet.extend(passes.then(|| queue::pass_baton(key, self.link.lacks())));
        self.link.exchange_all(&packet)?;
        self.queue.set_forgotten();
        if passes {
            self.link.set_baton(false);
        }
        Ok(())
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        holders(&self.link.ask(locks::holders(key))?)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page, StoreError> {
        let answer = self.link.ask(locks::page(after, limit))?;
        let is_last = (answer.rows.len() as u64) < limit.into();
        let next = answer.rows.last().filter(|_| !is_last);
        let next = next.map(|row| Columns(row).grant()).transpose()?;
        Ok(Page {
            next: next.map(|grant| (grant.key, grant.slot)),
            rows: holders(&answer)?,
        })
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited, StoreError> {
        self.queue.wait(&mut self.link, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        read(&self.link.ask(queue::waiters(key))?, queue::waiter)
    }

    fn block(
        &mut self,
        key: &Key,
        length: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        self.link.ask(locks::block(key, length, claimant)).map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError> {
        let answers = self.link.exchange_all(&locks::unblock(key))?;
        Ok(answers[0].affected > 0)
    }

    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<Logbook>, StoreError> {
        meanings(&self.link.ask(locks::schedules(key))?, Logbook::of)
    }

    fn note_run(&mut self, entry: &Entry, due: &Due) -> Result<(), StoreError> {
        self.change_schedule(&entry.grant.key, |rows, now| {
            logbook::note_run(rows, entry, due, now)
        })
    }

    fn retire(&mut self, key: &Key) -> Result<bool, StoreError> {
        Ok(self.link.ask(locks::retire(key))?.affected > 0)
    }

    fn record(&mut self, entry: &Entry) -> Result<(), StoreError> {
        if self.history != History::Off {
            self.link.ask(self.record_of(entry))?;
        }
        Ok(())
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>, StoreError> {
        history::entries(&mut self.link, query, Span::ALL)
    }

    fn history_page(&mut self, query: &Query, span: Span) -> Result<HistoryPage, StoreError> {
        history::page(&mut self.link, query, span)
    }

    fn recent(&mut self, keys: &[Key], per_key: u32) -> Result<HashMap<Key, Recent>, StoreError> {
        store::history::recent(keys, per_key, |keys, ends| {
            history::last(&mut self.link, keys, ends, per_key)
        })
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>, StoreError> {
        history::keys(&mut self.link, after, limit)
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<(), StoreError> {
        if self.history == History::Off {
            return Ok(());
        }
        history::keep_output(&mut self.link, grant, text)
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>, StoreError> {
        history::outputs(&mut self.link, grants)
    }

    fn set_retention(&mut self, keep: Duration) {
        self.retention = Some(keep);
    }

    fn skip(&mut self, skip: &Skip) -> Result<(), StoreError> {
        if self.history != History::Off {
            let mut packet = Packet::default();
            let counted = packet.push(history::skip(skip));
            let trim = |keep| history::delete_skips(slice::from_ref(&skip.key), keep, SWEEP);
            packet.extend(history::turn_to_trim(self.retention).map(trim));
            self.link.exchange(&packet).answer(counted)?;
        }
        Ok(())
    }

    fn skips(
        &mut self,
        keys: &[Key],
        since: Option<Duration>,
        limit: u32,
    ) -> Result<Vec<Skips>, StoreError> {
        let answer = self.link.ask(history::skips(keys, since, limit))?;
        let mut counters = read(&answer, history::counter)?;
        counters.reverse();
        Ok(counters)
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept, StoreError> {
        self.sweep_once(keep)
    }

    fn init(&mut self) -> Result<Initialized, StoreError> {
        schema::init(&mut self.link)
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        examine::examine(&mut self.link)
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        examine::time(&mut self.link)
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        let values = examine::values(&mut self.link)?;
        Ok(Some(doctor::cluster_id(&values)))
    }

    fn blockers(&mut self) -> Result<Vec<String>, StoreError> {
        examine::blockers(&mut self.link)
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.link.take_connected()
    }

    fn rest(&mut self) {
        self.link.rest();
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(self.link.canceller()))
    }
}
