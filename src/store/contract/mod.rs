//! The contract of a store. One suite of tests checks it for every store.

pub(crate) mod answers;
pub(super) mod capabilities;
pub(crate) mod declarations;
pub(crate) mod endpoint;
pub(super) mod error;
pub(super) mod finding;
pub(crate) mod history;

use std::any::Any;
use std::collections::HashMap;
use std::fmt::Debug;
use std::slice;
use std::time::Duration;

use super::contract::answers::{Connected, Initialized, LockingSession, Page, Swept};
use super::contract::declarations::Declarations;
use super::contract::error::{Result, StoreError};
use super::contract::finding::Finding;
use super::contract::history::{HistoryPage, HostMatch, Retention, RunContext, RunCounts, Span};
use super::queue::QueueStep;
use crate::lock::rules::Rows;
use crate::lock::{
    Acquired, Claimant, End, Ends, Entry, Grant, Holder, Key, Now, Owner, PauseChange, Pauser,
    Query, Released, Renewed, Request, Revive, Revocation, Skip, Skips, Ttl, Waiter,
};
use crate::records::{Job, Mark, change_job};
use crate::schedule::{CheckIn, CheckedIn, ScheduledStart};
use crate::store::check_out;
use crate::system::clock::Tick;

/// A database that holds locks.
///
/// The contract, which one suite of tests checks for every store:
///
/// - **The store's clock decides.** The store itself judges whether a lease has
///   expired, by one clock for all clients. Callers get the remaining duration, never
///   a time to compare with their own clock.
/// - **Exclusion.** Of any number of clients that request the same key at once, at
///   most one is granted it while a lease lasts. Two keys are the same lock only if
///   their bytes are equal.
/// - **Tokens rise.** Each grant of a key has a larger token than all earlier ones,
///   even after a release, takeover or restart.
/// - **Owner check.** [`renew`](Locks::renew) and [`release`](Locks::release) change
///   nothing unless the row belongs to the grant.
/// - **Answers are not errors.** Busy, lost and not held are answers. The variant of
///   an error says what is known about the outcome: after [`StoreError::Unavailable`]
///   the call may have been executed, after every other error it was not.
/// - **No retry after an unknown outcome.** A call may repeat a step that is known to have had
///   no effect, such as a conditional write that lost a race. All other retries are the caller's.
/// - **Calls end in time**: within the limits given to
///   `Endpoint::open`, even if the database blocks them.
/// - **The store manages its connections.** It connects when a call needs it, and
///   drops a connection that may be out of sync. A caller that retries after an error
///   gets a new one.
///
/// A method has a default only if a store may do without it. `Endpoint::offers` lists a store's
/// features in advance.
pub trait Backend: Locks + Waiters + Records + History + Admin + Link + Debug + Send {}

impl<S: Locks + Waiters + Records + History + Admin + Link + Debug + Send> Backend for S {}

impl dyn Backend + '_ {
    /// Applies a rule to the rows of a key, and returns the answer that took effect: one, or one
    /// from each server of a quorum. See [`Records::apply_rule`].
    pub fn amend<T: Send + 'static>(
        &mut self,
        key: &Key,
        rule: impl Fn(&mut Rows, Now) -> T + Sync,
    ) -> Result<Vec<T>> {
        self.amend_for(Amendment::Decision, key, rule)
    }

    /// Like `amend`, for a purpose that lets the store save work.
    pub(crate) fn amend_for<T: Send + 'static>(
        &mut self,
        amendment: Amendment<'_>,
        key: &Key,
        rule: impl Fn(&mut Rows, Now) -> T + Sync,
    ) -> Result<Vec<T>> {
        let answers = self.apply_rule(key, amendment, &|rows, now| Box::new(rule(rows, now)))?;
        let typed = answers
            .into_iter()
            .flat_map(|answer| answer.downcast::<T>());
        Ok(typed.map(|answer| *answer).collect())
    }

    /// Like [`Locks::block_all`], for one key.
    pub fn block(&mut self, key: &Key, duration: Option<Duration>, by: &Claimant) -> Result<()> {
        self.block_all(slice::from_ref(key), duration, by)
    }

    /// Removes the block of a key. Returns whether there was one.
    pub fn unblock(&mut self, key: &Key) -> Result<bool> {
        Ok(!self.unblock_all(slice::from_ref(key))?.is_empty())
    }

    /// Returns the scheduled job of a key, or of all keys, by key.
    pub fn schedules(&mut self, key: Option<&Key>) -> Result<Vec<Job>> {
        Ok(self.declarations(key)?.schedules)
    }

    /// Records the start of a scheduled job, and returns the answer to it.
    pub(crate) fn check_in(&mut self, call: &CheckIn) -> Result<CheckedIn> {
        let answers = self.amend(&call.key, |rows, now| {
            change_job(rows, &call.key, now, |job, holders| {
                job.check_in(call, holders)
            })
        })?;
        let answer = CheckedIn::choose_quorum_answer(answers)
            .ok_or_else(|| StoreError::Unreachable("there is no server".into()))?;

        if answer.polls {
            self.pause_until_next_poll();
        }
        Ok(answer)
    }

    /// Notes the end of a scheduled run, before the release.
    pub(crate) fn note_run(&mut self, entry: &Entry, start: &ScheduledStart) -> Result<()> {
        let rule = |rows: &mut Rows, now| check_out::record_run_end(rows, entry, start, now);
        self.amend_for(Amendment::EndOfRun, &entry.grant.key, rule)
            .map(drop)
    }

    /// Records the end of an overlapping run whose lease the caller has removed. Any other lease costs no call.
    pub(crate) fn note_removed_lease(&mut self, lease: &Holder) -> Result<()> {
        if !lease.is_shared() {
            return Ok(());
        }
        let rule = |rows: &mut Rows, now| check_out::record_dead_run(rows, lease, now);
        self.amend(&lease.grant.key, rule).map(drop)
    }
}

/// Leases and blocks.
pub trait Locks {
    /// Tries to take a slot of the key, after removing what the request's earlier
    /// attempts may have left. Refuses a table that cannot guarantee exclusion.
    fn acquire(&mut self, request: &Request) -> Result<Acquired>;

    /// Extends a lease to `ttl` from now, by the store's clock.
    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed>;

    /// Releases a lease, and records its end in the history and in the key's schedule.
    /// The history may be off; see `Limits::history`.
    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released>;

    /// Revokes a lease: it cannot be renewed any more, and its holder learns of this
    /// at the next renewal. It still keeps others out until the holder releases it or it
    /// expires. Returns whether the lease was held. A lease that was already revoked
    /// does not change.
    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool>;

    /// Removes the rows under a key that attempts with an unknown outcome may have
    /// left, each with its own owner id, and waiters with these ids.
    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()>;

    /// Returns the rows of one key, or of all keys, by key and slot. They include
    /// expired rows that nobody has taken over.
    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>>;

    /// Returns the rows of a key if they can be read by the deadline, without a login or a write.
    /// A read-only server does not count: it may be a former primary, whose successor lacks the rows.
    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>>;

    /// Returns up to `limit` rows of all keys after a position, by key and slot, like
    /// [`holders`](Self::holders). A store that may have many rows does not keep
    /// more of them in memory.
    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page>;

    /// Blocks new grants of these keys, or changes the length and the reason (the claimant's note)
    /// of their blocks. After an error, some of them may be blocked.
    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()>;

    /// Removes the blocks of these keys, and returns the keys that had one.
    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>>;

    /// Changes the blocks of a pause. The store checks and changes each block in one step, so a
    /// concurrent block or unblock is never undone. After an error, some keys may have been changed.
    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()>;

    /// Returns how many keys to pass to [`block_all`](Locks::block_all) and the other calls for
    /// several keys. It is 1 for a store that would only handle them one by one.
    fn keys_per_call(&self) -> usize {
        1
    }
}

/// The queue of each key.
pub trait Waiters {
    /// Takes one step in the key's queue, and sleeps for at most `limit`. The first step registers
    /// the waiter. It must call again, or it is forgotten after [`WAITER_FORGOTTEN`].
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep>;

    /// Returns the waiters of a key, or of all keys, by key and order of arrival.
    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>>;
}

/// The records of each key: schedules, services, and what `--once`, `--order` and alerts remember.
pub trait Records: Locks {
    /// Returns the schedules and services of a key, or of all keys.
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations>;

    /// Returns a key's scheduled job and its [rows](Locks::holders). A store may save a read.
    fn job_and_holders(&mut self, key: &Key) -> Result<(Option<Job>, Vec<Holder>)> {
        let job = self.declarations(Some(key))?.schedules.pop();
        Ok((job, self.holders(Some(key))?))
    }

    /// Returns a key's marks for `--once` and `--order`, from each server of a quorum.
    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>>;

    /// Applies a rule to the rows of a key. The rule may change only rows that hold no lease or
    /// block. It runs again after a concurrent change, and once on each server of a quorum. Returns
    /// the answer that took effect on each server. Callers use `amend`, which keeps its type.
    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>>;

    /// Like `apply_rule`, for each of several different keys.
    fn amend_all(&mut self, keys: &[Key], rule: &KeyRule<'_>) -> Result<()> {
        for key in keys {
            let for_key = |rows: &mut Rows, now| -> RuleAnswer {
                rule(key, rows, now);
                Box::new(())
            };
            self.apply_rule(key, Amendment::Decision, &for_key)?;
        }
        Ok(())
    }

    /// Tries to end a run with one commit: applies a rule to the records of its key, releases the
    /// lease, and adds the entry with its context to the history. Returns whether the lease has
    /// ended. If not, the other steps may be partly done, and the caller runs each step separately.
    fn release_with_records(
        &mut self,
        _entry: &Entry,
        _end: End,
        _context: Option<&RunContext>,
        _rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool> {
        Ok(false)
    }

    /// Waits until the server's replicas have what this client has stored for later starts, such as
    /// a success or a block. Returns at once if there is nothing of that kind, or if the store's
    /// writes wait by themselves.
    ///
    /// After an error, a failover may lose those writes. The next call goes to another primary, if
    /// there is one, so the caller repeats them and asks again.
    fn await_replicas(&mut self) -> Result<()>;

    /// Tells the store that its next call is seconds away. Hundreds of starts may be polling, so
    /// the store should disconnect from a server that allows few connections.
    fn pause_until_next_poll(&mut self) {}

    /// Removes the schedule or the service of a key, and what `--once` and `--order` remember. Returns whether
    /// there was any.
    fn retire(&mut self, key: &Key) -> Result<bool>;
}

/// A pure function that reads and changes the rows of a key.
pub type Rule<'a> = dyn Fn(&mut Rows, Now) -> RuleAnswer + Sync + 'a;

/// A rule for the rows of any of several keys.
pub(crate) type KeyRule<'a> = dyn Fn(&Key, &mut Rows, Now) + Sync + 'a;

/// What a [`Rule`] returns. It is boxed, because a method of `dyn Backend` cannot be generic.
pub type RuleAnswer = Box<dyn Any + Send>;

/// Why a rule is applied. A store may save work for the last two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amendment<'a> {
    /// The caller acts on the answer, so the rule needs the latest rows and the exact time.
    Decision,
    /// The rule records the end of a run or of a start in the key's schedule.
    EndOfRun,
    /// Like `Decision`, but the rule uses only these slots, of the thousands that a ledger may have.
    OfSlots(&'a [u16]),
}

/// Ended leases and skipped starts. The defaults are for a store without a history: a job must run
/// there too, so only the calls that have no meaning without one fail.
pub trait History {
    /// Records the end of a lease that is already over.
    fn record(&mut self, _entry: &Entry) -> Result<()> {
        Ok(())
    }

    /// Like `record`, for several entries.
    fn record_all(&mut self, entries: &[Entry]) -> Result<()> {
        entries.iter().try_for_each(|entry| self.record(entry))
    }

    /// Deletes some entries and skip counters older than `keep`, and returns how many. Unlike
    /// [`sweep`](Admin::sweep), it does not search the lock table.
    fn sweep_history(&mut self, _keep: Duration) -> Result<u64> {
        Ok(0)
    }

    /// Returns whether a release has left its entry out, because the store had no space for it.
    fn has_found_history_full(&mut self) -> bool {
        false
    }

    /// Returns the latest history entries that match, in the order of their ends.
    fn history(&mut self, _query: &Query) -> Result<Vec<Entry>> {
        Err(StoreError::not_offered("run history"))
    }

    /// Like `history`, but reads only the next page of `span`, in a time that does not depend on
    /// the size of the history. The query's limit applies to this page.
    fn history_page(
        &mut self,
        _query: &Query,
        _span: Span,
        _host: HostMatch,
    ) -> Result<HistoryPage> {
        Err(StoreError::not_offered("run history"))
    }

    /// Returns the last `limit` entries of each key within its span, in any order. If the spans go
    /// forwards, which all or none must, it returns the first entries instead.
    fn last_entries(
        &mut self,
        _searches: &[(Key, Span)],
        _ends: Ends,
        _limit: u32,
    ) -> Result<Vec<Entry>> {
        Ok(Vec::new())
    }

    /// Returns the time at which each key's last `count` entries begin. Keys with fewer are left out.
    fn starts_of_last_entries(&mut self, _keys: &[Key], _count: u32) -> Result<HashMap<Key, i64>> {
        Ok(HashMap::new())
    }

    /// Counts the runs of these keys that ended no longer ago than `since`. Keys without any are
    /// left out.
    fn count_runs(&mut self, _keys: &[Key], _since: Duration) -> Result<HashMap<Key, RunCounts>> {
        Err(StoreError::not_offered("run history"))
    }

    /// Returns the first `limit` keys with a history that come after a key, in order.
    fn known_keys(&mut self, _after: Option<&Key>, _limit: u32) -> Result<Vec<Key>> {
        Ok(Vec::new())
    }

    /// Adds the last lines of a job's output to its history entry, if that has been recorded.
    fn keep_output(&mut self, _grant: &Grant, _text: &str) -> Result<()> {
        Ok(())
    }

    /// Returns the lines that were kept for these grants.
    fn outputs(&mut self, _grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        Ok(HashMap::new())
    }

    /// Adds a run's context to its history entry.
    fn keep_context(&mut self, _grant: &Grant, _context: &RunContext) -> Result<()> {
        Ok(())
    }

    /// Returns the contexts that were kept for these grants.
    fn contexts(&mut self, _grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        Ok(HashMap::new())
    }

    /// Makes later releases and skips delete some of their key's old entries and counters, but
    /// never its last success.
    fn set_retention(&mut self, _retention: Retention) {}

    /// Lets the runs of all hosts delete old history from now on.
    fn enable_trimming(&mut self) -> Result<()> {
        Err(StoreError::not_offered("run history"))
    }

    /// Counts an attempt that gave up because the key was busy.
    fn skip(&mut self, _skip: &Skip) -> Result<()> {
        Ok(())
    }

    /// Returns the latest `limit` skip counters by hour, key and cause: of these
    /// keys, or of all if there are none, and with a last skip no longer ago than
    /// `since`.
    fn skips(
        &mut self,
        _keys: &[Key],
        _since: Option<Duration>,
        _limit: u32,
    ) -> Result<Vec<Skips>> {
        Ok(Vec::new())
    }
}

/// What `gc`, `init`, `doctor` and `force-release` need.
pub trait Admin {
    /// Deletes some obsolete data: rows that no longer prevent a grant, waiters that
    /// are gone, and history entries and skip counters older than `keep`. Call it
    /// until nothing is left. Each row is checked again as it is deleted, and no
    /// other row is locked.
    fn sweep(&mut self, _keep: Duration) -> Result<Swept> {
        Ok(Swept::default())
    }

    /// Creates the tables, or upgrades those of an earlier version while dblocks of
    /// both versions use them. Leaves correct tables alone. Several clients may call
    /// it at once.
    fn init(&mut self) -> Result<Initialized> {
        Ok(Initialized::Unchanged)
    }

    /// Returns a finding about missing columns, tables or indexes that locks can work without.
    /// [`init`](Self::init) may succeed even if it cannot add some of them. Changes nothing.
    fn pending_upgrade(&mut self) -> Result<Option<Finding>> {
        Ok(None)
    }

    /// Checks everything about the store that affects locks. Changes nothing.
    fn examine(&mut self) -> Result<Vec<Finding>> {
        Ok(Vec::new())
    }

    /// Returns the store's clock in milliseconds since 1970 UTC, so that people can
    /// compare it with others. `None` if it is the host's own.
    fn time(&mut self) -> Result<Option<i64>> {
        Ok(None)
    }

    /// Identifies the server or cluster that shares these locks. `None` if the store
    /// is one file.
    fn cluster_id(&mut self) -> Result<Option<String>> {
        Ok(None)
    }

    /// Describes the sessions that currently block the tables, one line each. If none
    /// is visible and some queries were refused, [`StoreError::Denied`] names the
    /// missing privileges.
    fn blockers(&mut self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Returns the session that locks the slot of a grant, with `lock=row` or `lock=session`.
    fn locking_session(&mut self, _grant: &Grant) -> Result<Option<LockingSession>> {
        Ok(None)
    }
}

/// The connection to the server, or the open file.
pub trait Link {
    /// Connects or opens the file ahead of the first call, which reports any error.
    /// Requests no lock.
    fn prepare(&mut self) {}

    /// Tells the store that it is idle, so that it may free scarce resources, such as its
    /// connection to a server that has few left.
    fn rest(&mut self) {}

    /// Lets the next call send a password that the server has just refused. Normally such a
    /// password is not retried for several seconds, because servers lock an account after a few
    /// refusals.
    fn forget_refusals(&mut self) {}

    /// Returns the details of each new connection once, for logging. A store without a
    /// server has none.
    fn take_connected(&mut self) -> Option<Connected> {
        None
    }

    /// Returns whether a process should drop the store before it exits. A server may log an
    /// aborted connection, or keep its session.
    fn needs_disconnect(&self) -> bool {
        true
    }

    /// Returns an object that cancels the current call from another thread.
    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        None
    }
}

/// Makes a server cancel a call. A client that just disconnects leaves a blocked
/// statement behind, which may be executed when nobody waits for it.
pub trait Canceller: Debug + Send {
    /// Tries once to cancel the call, within the store's connect timeout. The cancelled call
    /// returns only after the server has ended it, so that the next call sees all its effects. It
    /// stops waiting for the server after most of a second. A wait that is not yet asleep skips its
    /// sleep.
    fn cancel(&self);
}

/// After this time without a call, a waiter no longer counts. It is long enough for
/// waiters without a connection.
pub const WAITER_FORGOTTEN: Duration = Duration::from_secs(90);
