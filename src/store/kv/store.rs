//! The operations of a store on a key-value server.

use std::mem;
use std::time::Duration;

use super::cache::{Cache, Source};
use super::contract::{
    CellChange, CellName, ChangeOutcome, Freshness, KvBackend, Mutation, Snapshot,
};
use super::record::UNKNOWN_TOKEN;
use super::state::{RecordKind, ServerCopy};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Entry, Grant, Holder, Key, Now, Owner, PauseChange, Pauser, Request, Revocation, Row,
    State, Token, Ttl, is_state_slot, retired_slots, rules, to_millis,
};
use crate::records::{Job, Mark};
use crate::store::Declarations;
use crate::store::check_out;
use crate::store::contract::{Admin, History, Link, Locks, Records};
use crate::store::contract::{Amendment, Rule, RuleAnswer};
use crate::store::queue::{Queue, WaiterAhead};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Page, Released, Renewed, Result, Revive,
    RunContext, SWEEP_BATCH_SIZE, StoreError, Swept,
};
use crate::system::clock::{self, Tick};

/// The page size for listing keys.
const KEYS_PER_PAGE: u32 = 1000;
/// How often a change is retried because other clients have changed the key.
const MAX_ATTEMPTS: u32 = 20;

/// A store on a key-value server.
#[derive(Debug)]
pub(crate) struct KvStore<C> {
    pub(super) cells: C,
    pub(super) cache: Cache,
    /// The lease that this store has last granted or extended.
    pub(super) own: Option<Row>,
    pub(super) queue: Queue,
    /// Whether this store may have made a change that a later start relies on, and that the server's
    /// replicas have not confirmed.
    is_unconfirmed: bool,
}

impl<C: KvBackend> KvStore<C> {
    pub(crate) fn new(cells: C) -> Self {
        Self {
            cells,
            cache: Cache::default(),
            own: None,
            queue: Queue::default(),
            is_unconfirmed: false,
        }
    }

    /// Begins an operation. All of its round trips share the time limit of one call.
    pub(super) fn begin_operation(&mut self) -> &mut Self {
        if let Some(dialer) = self.cells.dialer_mut() {
            dialer.begin_operation(self.own.is_some());
        }
        self.cache.begin_operation();
        self
    }

    /// See [`Cache::for_leases`].
    pub(super) fn cached_snapshot(&self, key: &Key) -> Snapshot {
        self.cache.for_leases(key, clock::now())
    }

    /// See [`Cache::has_just_read`].
    pub(super) fn has_just_read(&self, key: &Key) -> bool {
        self.cache.has_just_read(key, clock::now())
    }

    /// Reads a key. If this client has joined the key's queue, the waiters behind it may be missing.
    pub(super) fn read(&mut self, key: &Key) -> Result<Snapshot> {
        self.read_slots(key, &[])
    }

    pub(super) fn read_with_all_waiters(&mut self, key: &Key) -> Result<Snapshot> {
        self.cache.clear();
        self.read(key)
    }

    /// Reads the cells in some slots of a key, or all cells if `slots` is empty.
    fn read_slots(&mut self, key: &Key, slots: &[u16]) -> Result<Snapshot> {
        self.cache.distrust();
        let wanted = Snapshot {
            only_slots: slots.to_vec(),
            ..self.cached_snapshot(key)
        };

        let (_, snapshot) = self.change(&wanted, &[])?;
        self.cache.keep(snapshot.clone(), clock::now());
        Ok(snapshot)
    }

    /// Reads a key for a rule that needs the time of day. If the key has no cells, ZooKeeper needs
    /// a separate request for the time.
    fn read_with_time(&mut self, key: &Key, slots: &[u16]) -> Result<Snapshot> {
        let snapshot = self.read_slots(key, slots)?;
        if snapshot.now != 0 {
            return Ok(snapshot);
        }
        self.cells.time()?;
        self.read_slots(key, slots)
    }

    /// Like [`Self::decide_from`], with the cached snapshot. It is for leases and waiters, and for changes
    /// that depend only on the cells that they write.
    pub(super) fn decide_and_apply<T>(
        &mut self,
        key: &Key,
        decide: impl Fn(&Snapshot) -> (T, Vec<CellChange>),
    ) -> Result<(T, Snapshot)> {
        self.decide_from(self.cached_snapshot(key), decide)
    }

    /// Applies the changes that `decide` returns, and calls `decide` again if `snapshot` was
    /// stale. Returns the last answer of `decide`, and the key's new snapshot.
    fn decide_from<T>(
        &mut self,
        mut snapshot: Snapshot,
        decide: impl Fn(&Snapshot) -> (T, Vec<CellChange>),
    ) -> Result<(T, Snapshot)> {
        for _ in 0..MAX_ATTEMPTS {
            let (answer, changes) = decide(&snapshot);
            if changes.is_empty() && snapshot.freshness == Freshness::Current {
                return Ok((answer, snapshot));
            }

            // After an error, nothing is known about the key.
            self.cache.clear();
            let (done, after) = self.change(&snapshot, &changes)?;
            self.cache.keep(after.clone(), clock::now());
            if done && !changes.is_empty() {
                return Ok((answer, after));
            }
            snapshot = after;
        }

        let key = snapshot.key;
        let text =
            format!("cannot update the key \"{key}\", because other clients keep changing it");
        Err(StoreError::Transient(text.into()))
    }

    /// Sends changes to the server, and notes whether they need a confirmation.
    fn change(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<ChangeOutcome> {
        let answer = self.cells.change(snapshot, changes);
        let is_done = matches!(answer, Ok((true, _)));
        let may_be_done = is_done || answer.as_ref().is_err_and(StoreError::outcome_unknown);

        if is_done && changes.iter().any(CellChange::extends_lease) {
            // The replicas have confirmed the lease, and with it every earlier change.
            self.is_unconfirmed = false;
        } else if may_be_done {
            self.is_unconfirmed |= changes
                .iter()
                .any(|change| self.must_survive_failover(&snapshot.key, change));
        }

        let (is_done, mut after) = answer?;
        after.only_slots.clone_from(&snapshot.only_slots);
        after.only_waiters_up_to = snapshot.only_waiters_up_to;
        Ok((is_done, after))
    }

    /// Returns whether it matters to a later start if a failover loses this change. It does not for
    /// a waiter's place, nor for the removal of this store's own lease, which expires anyway.
    fn must_survive_failover(&self, key: &Key, change: &CellChange) -> bool {
        let CellName::Slot(slot) = change.name else {
            return false;
        };
        let is_own_slot = self
            .own
            .as_ref()
            .is_some_and(|own| own.grant.key == *key && own.grant.slot == slot);
        let removes_own_lease = is_own_slot && change.to == Mutation::Removed;
        !removes_own_lease && !change.extends_lease()
    }

    /// Applies a rule to the leases and the block of a key.
    fn apply<T>(&mut self, key: &Key, rule: impl Fn(&mut Rows, Now) -> T) -> Result<T> {
        let (answer, _) = self.decide_and_apply(key, |snapshot| snapshot.apply(&rule))?;
        Ok(answer)
    }

    /// Applies a rule to the records of a key: those in `slots`, or all if it is empty. Reads the key first,
    /// unless the cache has a snapshot [that such a rule may see](Cache::for_records).
    fn apply_to_records<T>(
        &mut self,
        key: &Key,
        slots: &[u16],
        rule: impl Fn(&mut Rows, Now) -> T,
    ) -> Result<T> {
        let decide = |snapshot: &Snapshot| snapshot.apply(&rule);
        // A snapshot of all slots would make the server answer with all of them.
        if slots.is_empty()
            && let Some(cached) = self.cache.for_records(key, clock::now())
        {
            return Ok(self.decide_from(cached, decide)?.0);
        }

        let snapshot = self.read_with_time(key, slots)?;
        let (answer, _) = self.decide_from(snapshot, decide)?;
        self.cache.note_source(Source::Read);
        Ok(answer)
    }

    /// Releases a lease in one round trip. If the answer shows a scheduled job, which may have been
    /// declared during the run, records the run's end there. The lease is released even if that fails.
    fn release_without_reading(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released> {
        let (released, after) = self.decide_and_apply(&grant.key, |snapshot| {
            snapshot.apply(|rows, now| rules::release(rows, grant, end, now))
        })?;

        if released == Released::Released
            && let Some(entry) = entry
            && after.rows().values().any(Row::holds_schedule)
        {
            let rule = |rows: &mut _, now| check_out::record_unscheduled_run_end(rows, entry, now);
            self.apply_to_records(&grant.key, &[], rule).ok();
        }
        Ok(released)
    }

    /// Gives a lease another token. Returns the new grant, or `None` if it is not held.
    pub(super) fn set_token(&mut self, grant: &Grant, token: Token) -> Result<Option<Grant>> {
        self.own = self.apply(&grant.key, |rows, _| {
            let row = rows.values_mut().find(|row| row.grant == *grant)?;
            row.grant.token = token;
            Some(row.clone())
        })?;
        if self.own.is_some() {
            self.cache.note_source(Source::Grant);
        }
        Ok(self.own.as_ref().map(|row| row.grant.clone()))
    }

    /// Copies a lease that other servers have extended to this server, unless the slot is taken here.
    /// This shares the time limit of the renewal that found the lease missing.
    pub(super) fn adopt_lease(&mut self, row: &Row) -> Result<()> {
        let slot = row.grant.slot;
        let ((), snapshot) = self.decide_and_apply(&row.grant.key, |snapshot| {
            snapshot.apply(|rows, now| {
                if rows
                    .get(&slot)
                    .is_none_or(|old| is_obsolete_or_expired(old, now))
                {
                    let mut new = row.clone();
                    new.expires_at = now.clock.saturating_add_unsigned(to_millis(row.ttl));
                    // A closed server lets a lost lease be restored with its token.
                    if snapshot.closed.is_zero() {
                        new.grant.token = UNKNOWN_TOKEN;
                    }
                    rows.insert(slot, new);
                }
            })
        })?;

        if let Some(adopted) = snapshot.rows().remove(&slot)
            && adopted.grant.owner == row.grant.owner
        {
            self.set_token(&adopted.grant, row.grant.token)?;
        }
        Ok(())
    }

    /// Copies a key's records from other servers, where they are newer than this server's.
    pub(super) fn copy_newer_records(
        &mut self,
        key: &Key,
        sources: &[(RecordKind, ServerCopy)],
    ) -> Result<()> {
        self.begin_operation().decide_and_apply(key, |snapshot| {
            let own = ServerCopy::new(snapshot.clone());
            let changes = sources
                .iter()
                .flat_map(|(record, source)| record.changes_to_copy(source, &own))
                .collect();
            ((), changes)
        })?;
        Ok(())
    }

    /// Removes the rows in `retired_slots` whose owner ids pass `wanted`, and returns those ids.
    pub(super) fn retire_rows(
        &mut self,
        key: &Key,
        wanted: impl Fn(&Owner) -> bool,
    ) -> Result<Vec<Owner>> {
        self.begin_operation()
            .apply_to_records(key, &[], |rows, _| {
                let mut removed = Vec::new();
                for slot in retired_slots() {
                    let is_wanted = rows.get(&slot).is_some_and(|row| wanted(&row.grant.owner));
                    if is_wanted && let Some(row) = rows.remove(&slot) {
                        removed.push(row.grant.owner);
                    }
                }
                removed
            })
    }

    /// Removes the rows and waiters of `owners`, and the `overtaken` waiters that are still silent.
    pub(super) fn forget_owners_and_dead_waiters(
        &mut self,
        key: &Key,
        owners: &[Owner],
        overtaken: &[WaiterAhead],
    ) -> Result<()> {
        self.begin_operation();
        // The cached snapshot may lack the row of an attempt whose outcome is unknown. It is enough
        // for a waiter that has just got its lease.
        let are_all_known = self.own.is_some()
            && self.cached_snapshot(key).waiter_removals(owners).len() == owners.len();
        if !are_all_known {
            self.read_with_all_waiters(key)?;
        }

        self.decide_and_apply(key, |snapshot| {
            let ((), mut changes) = snapshot.apply(|rows, _| rules::forget(rows, owners));
            changes.extend(snapshot.waiter_removals(owners));
            changes.extend(snapshot.dead_waiter_removals(overtaken));
            ((), changes)
        })?;
        Ok(())
    }

    /// Reads one key, or all.
    pub(super) fn read_snapshots(&mut self, key: Option<&Key>) -> Result<Vec<Snapshot>> {
        if let Some(key) = key {
            let snapshot = self.begin_operation().read(key)?;
            self.cache.note_source(Source::Read);
            return Ok(vec![snapshot]);
        }

        let mut all: Vec<Snapshot> = Vec::new();
        loop {
            let last = all.last().map(|snapshot| &snapshot.key);
            // Each page has its own time limit, or a large store on a distant server could never be listed.
            let more = self.begin_operation().cells.list(last, KEYS_PER_PAGE)?;
            if more.first().is_some_and(|next| Some(&next.key) <= last) {
                let text = "cannot list all keys, because the server keeps returning the same ones";
                return Err(StoreError::Unavailable(text.into()));
            }

            let is_last = more.len() < KEYS_PER_PAGE as usize;
            all.extend(more);
            if is_last {
                return Ok(all);
            }
        }
    }
}

/// Returns whether a release may have to record its run for a scheduled job, as far as the `cached` snapshot
/// shows. The next holder has to find the result, so one change must then do both.
fn may_count_for_job(entry: &Entry, cached: &Snapshot) -> bool {
    if entry.every.is_some() || cached.freshness == Freshness::Guess {
        return true;
    }
    let job = Job::from_rows(&cached.rows(), cached.now_for_rules());
    job.is_some_and(|job| job.last_ended_token() != entry.grant.token)
}

/// Returns the answer of a [closed](Snapshot::closed) server to a request that it would otherwise
/// grant, and the changes that remove the rows of the request's earlier attempts.
fn refuse_while_closed(snapshot: &Snapshot, request: &Request) -> (Acquired, Vec<CellChange>) {
    snapshot.apply(|rows, now| {
        rules::forget(rows, &request.former);

        let mut holders = rules::holders(rows, now);
        holders.extend(settling_holder(snapshot));
        Acquired::Busy(holders)
    })
}

/// Returns the row that explains why a server grants nothing: see [`Holder::is_settling`].
pub(super) fn settling_holder(snapshot: &Snapshot) -> Option<Holder> {
    let why = "the server has just started or may have lost data, so dblock must wait for any \
        lost leases to expire";
    let claimant = Claimant {
        host: "the server".to_owned(),
        user: "dblock".to_owned(),
        note: Some(why.to_owned()),
        ..Claimant::default()
    };

    let now = snapshot.now_for_rules();
    let mut row = Row::block(
        &snapshot.key,
        Some(snapshot.closed),
        &claimant,
        UNKNOWN_TOKEN,
        now,
    );
    row.acquired_at = None;
    row.holder(now)
}

/// Returns whether a row is obsolete, or an expired lease.
fn is_obsolete_or_expired(row: &Row, now: Now) -> bool {
    !is_state_slot(row.grant.slot) && matches!(row.state(now), None | Some((State::Expired, _)))
}

impl<C: KvBackend> History for KvStore<C> {}

impl<C: KvBackend> Locks for KvStore<C> {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        self.own = None;
        self.queue.terms = request.terms;
        let knows_waiters = request.yields && self.has_just_read(&request.key);
        self.begin_operation();
        if knows_waiters || self.queue.has_seen_free_slot() {
            self.cache.reserve();
        }

        // The cached snapshot may lack waiters, and rows left by earlier attempts.
        if (request.yields && !knows_waiters) || !request.former.is_empty() {
            self.read_with_all_waiters(&request.key)?;
        }

        let (answer, snapshot) = self.decide_and_apply(&request.key, |snapshot| {
            if request.yields && !snapshot.waiters().is_empty() {
                return (Acquired::Queued(snapshot.holders()), Vec::new());
            }

            let ((answer, _), mut changes) =
                snapshot.apply(|rows, now| rules::acquire(rows, request, UNKNOWN_TOKEN, now));
            if !snapshot.closed.is_zero() && !matches!(answer, Acquired::Busy(_)) {
                return refuse_while_closed(snapshot, request);
            }

            changes.extend(snapshot.waiter_removals(&request.former));
            (answer, changes)
        })?;
        if !matches!(answer, Acquired::Granted(_) | Acquired::Contested(..)) {
            return Ok(answer);
        }

        // Only the server knows the token.
        let mut rows = snapshot.rows();
        let holders = rules::holders(&rows, snapshot.now_for_rules());
        self.own = rows
            .remove(&request.slot)
            .filter(|row| row.grant.owner == request.owner);
        let Some(Row { grant, .. }) = &self.own else {
            let text = "the server's response does not include the lease it granted";
            return Err(StoreError::Unavailable(text.into()));
        };
        self.cache.note_source(Source::Grant);
        Ok(Acquired::from_grant(grant.clone(), request, holders))
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        self.begin_operation();
        let own = self.own.clone().filter(|row| row.grant == *grant);
        // Only an expired lease depends on the exact time.
        if revive == Revive::Refused {
            self.read(&grant.key)?;
        }

        let (answer, snapshot) = self.decide_and_apply(&grant.key, |snapshot| {
            snapshot.apply(|rows, now| {
                // Restore the lease if the server has lost it and has granted nothing since. The slot may
                // show the previous lease again, if the server has lost that lease's release too.
                let is_earlier = |row: &Row| row.grant.token < grant.token;
                if let Some(own) = &own
                    && !snapshot.closed.is_zero()
                    && rows.get(&grant.slot).is_none_or(is_earlier)
                {
                    rows.insert(grant.slot, own.clone());
                }

                rules::renew(rows, grant, ttl, revive, now)
            })
        })?;

        if answer == Renewed::Extended {
            self.own = snapshot.rows().remove(&grant.slot);
        }
        Ok(answer)
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        let cached = self.begin_operation().cached_snapshot(&grant.key);
        let released = if entry.is_some_and(|entry| may_count_for_job(entry, &cached)) {
            self.apply_to_records(&grant.key, &[], |rows, now| {
                check_out::release(rows, grant, end, entry, now)
            })?
        } else {
            self.release_without_reading(grant, end, entry)?
        };

        self.own.take_if(|own| own.grant == *grant);
        Ok(released)
    }

    fn revoke(&mut self, grant: &Grant, by: &Revocation) -> Result<bool> {
        self.begin_operation().read(&grant.key)?;
        self.apply(&grant.key, |rows, now| rules::revoke(rows, grant, by, now))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        let overtaken = self.queue.forget(owners);
        self.forget_owners_and_dead_waiters(key, owners, &overtaken)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        Ok(self
            .read_snapshots(key)?
            .iter()
            .flat_map(Snapshot::holders)
            .collect())
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        if !C::CAN_PEEK {
            return None;
        }
        self.cells.dialer_mut()?.peek_deadline = Some(deadline);
        let rows = self.holders(Some(key)).ok();
        let rows = rows.filter(|_| matches!(self.cells.is_replica(), Ok(false)));
        self.cells.dialer_mut()?.peek_deadline = None;
        rows
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        self.begin_operation();

        // The previous page may have ended in the middle of a key's slots.
        let after_key = after.map(|(key, _)| key);
        let mut snapshots = Vec::new();
        if let Some(key) = after_key {
            snapshots.push(self.read(key)?);
        }
        let later_keys = self.cells.list(after_key, limit)?;
        let is_end_of_list = later_keys.len() < limit as usize;
        snapshots.extend(later_keys);

        let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
        let mut rows: Vec<Holder> = snapshots.iter().flat_map(Snapshot::holders).collect();
        if let Some(after) = after {
            rows.retain(|row| place(row) > *after);
        }
        let is_cut = rows.len() > limit as usize;
        rows.truncate(limit as usize);

        let next = if is_cut {
            rows.last().map(place)
        } else if is_end_of_list {
            None
        } else {
            snapshots
                .last()
                .map(|snapshot| (snapshot.key.clone(), u16::MAX))
        };
        Ok(Page { rows, next })
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        keys.iter().try_for_each(|key| {
            self.begin_operation().apply(key, |rows, now| {
                rules::block(rows, key, duration, by, UNKNOWN_TOKEN, now)
            })
        })
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        keys.iter().try_for_each(|key| {
            self.begin_operation().apply(key, |rows, now| {
                change.apply(rows, key, by, UNKNOWN_TOKEN, now)
            })
        })
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        let mut unblocked = Vec::new();
        for key in keys {
            self.begin_operation().read(key)?;
            if self.apply(key, rules::unblock)? {
                unblocked.push(key.clone());
            }
        }
        Ok(unblocked)
    }
}

impl<C: KvBackend> Records for KvStore<C> {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        let snapshots = self.read_snapshots(key)?;
        let rows = snapshots.iter().flat_map(|snapshot| {
            let rows = snapshot.rows().into_values();
            rows.map(|row| (row, snapshot.now_for_rules()))
        });
        Ok(Declarations::from_rows(rows))
    }

    fn job_and_holders(&mut self, key: &Key) -> Result<(Option<Job>, Vec<Holder>)> {
        let snapshot = self.begin_operation().read(key)?;
        let job = Job::from_rows(&snapshot.rows(), snapshot.now_for_rules());
        Ok((job, snapshot.holders()))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        let snapshot = self.begin_operation().read(key)?;
        let marks = snapshot
            .rows()
            .into_values()
            .filter_map(|row| Mark::read(row, snapshot.now_for_rules()))
            .collect();
        Ok(marks)
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        let slots = match amendment {
            Amendment::OfSlots(slots) => slots,
            Amendment::Decision | Amendment::EndOfRun => &[],
        };
        let answer = self.begin_operation().apply_to_records(key, slots, rule)?;
        Ok(vec![answer])
    }

    fn release_with_records(
        &mut self,
        entry: &Entry,
        end: End,
        _context: Option<&RunContext>,
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool> {
        let grant = &entry.grant;
        let record_and_release = |rows: &mut Rows, now| {
            let mut after = rows.clone();
            rule(&mut after, now);
            let is_held = rules::release(&mut after, grant, end, now) == Released::Released;
            if is_held {
                *rows = after;
            }
            is_held
        };

        self.begin_operation();
        match self.apply_to_records(&grant.key, &[], record_and_release) {
            Ok(true) => {
                self.own.take_if(|own| own.grant == *grant);
                Ok(true)
            }
            // A server that refuses the records may still accept the release alone.
            Ok(false) | Err(StoreError::Denied(_) | StoreError::Schema(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn await_replicas(&mut self) -> Result<()> {
        if self.is_unconfirmed {
            self.begin_operation().cells.await_replicas()?;
            self.is_unconfirmed = false;
        }
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        Ok(!self.retire_rows(key, |_| true)?.is_empty())
    }
}

/// Returns the rows of a key that are over, and the changes that remove them and `stale_waiters`.
fn plan_sweep(snapshot: &Snapshot, stale_waiters: &[Owner]) -> (Rows, Vec<CellChange>) {
    let (over, mut changes) = snapshot.apply(|rows, now| {
        let (over, kept) = mem::take(rows)
            .into_iter()
            .partition(|(_, row)| is_obsolete_or_expired(row, now));
        *rows = kept;
        over
    });

    changes.extend(snapshot.waiter_removals(stale_waiters));
    (over, changes)
}

impl<C: KvBackend> Admin for KvStore<C> {
    /// A server may also delete obsolete cells by itself.
    fn sweep(&mut self, _keep: Duration) -> Result<Swept> {
        let mut swept = Swept::default();
        for snapshot in self.read_snapshots(None)? {
            let stale_waiters: Vec<Owner> = snapshot
                .waiter_cells(false)
                .map(|(id, _)| id.clone())
                .collect();
            let (_, changes) = plan_sweep(&snapshot, &stale_waiters);
            if changes.is_empty() {
                continue;
            }
            if swept.expired.len() + swept.closed as usize >= SWEEP_BATCH_SIZE as usize {
                swept.more = true;
                break;
            }

            self.cache.keep(snapshot.clone(), clock::now());
            self.cache.distrust();
            let (removed, _) =
                self.decide_and_apply(&snapshot.key, |latest| plan_sweep(latest, &stale_waiters))?;

            let mut expired = rules::holders(&removed, snapshot.now_for_rules());
            expired.retain(Holder::is_abandoned);
            swept.closed += (removed.len() - expired.len()) as u64;
            swept.waiters += stale_waiters.len() as u64;
            swept.expired.extend(expired);
        }
        Ok(swept)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        self.begin_operation().cells.examine()
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.begin_operation().cells.time()
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        self.begin_operation().cells.cluster_id()
    }
}

impl<C: KvBackend> Link for KvStore<C> {
    fn forget_refusals(&mut self) {
        if let Some(dialer) = self.cells.dialer() {
            dialer.server.forget_refusals();
        }
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.cells.dialer_mut()?.take_connection_report()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(self.cells.dialer()?.canceller())
    }
}
