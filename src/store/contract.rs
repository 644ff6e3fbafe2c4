//! The contract of a store. One suite of tests checks it for every store.

use std::collections::HashMap;
use std::fmt::Debug;
use std::time::Duration;

use super::answers::{Connected, Initialized, LockingSession, Page, Swept, Turn, Waited};
use super::declarations::Declarations;
use super::error::{Result, StoreError};
use super::finding::Finding;
use super::history::{HistoryPage, Recent, RunContext, Span};
use super::queue::QueueStep;
use crate::lock::rules::Rows;
use crate::lock::{
    Acquired, Claimant, End, Ends, Entry, Grant, Holder, Key, Now, Owner, Query, Released, Renewed,
    Request, Revive, Revocation, Skip, Skips, Ttl, Waiter,
};
use crate::records::Mark;
use crate::schedule::{CheckIn, Schedule, ScheduleState, ScheduledStart};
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
/// - **Owner check.** [`renew`](Store::renew) and [`release`](Store::release) change
///   nothing unless the row belongs to the grant.
/// - **Answers are not errors.** Busy, lost and not held are answers. The variant of
///   an error says what is known about the outcome: after [`StoreError::Unavailable`]
///   the call may have been executed, after every other error it was not.
/// - **No retry after an unknown outcome.** A call may repeat a step that is known to have had
///   no effect, such as a conditional write that lost a race. All other retries are the caller's.
/// - **Calls end in time**: within the limits given to
///   [`Endpoint::open`](super::Endpoint::open), even if the database blocks them.
/// - **The store manages its connections.** It connects when a call needs it, and
///   drops a connection that may be out of sync. A caller that retries after an error
///   gets a new one.
///
/// Exclusion needs only the first six methods. The others have defaults for a store
/// without the feature; [`Endpoint::offers`](super::Endpoint::offers) lists the features
/// in advance. Each method returns a [`StoreError`] if there is no answer.
pub trait Store: Debug + Send {
    /// Tries to take a slot of the key, after removing what the request's earlier
    /// attempts may have left. Refuses a table that cannot guarantee exclusion.
    fn acquire(&mut self, request: &Request) -> Result<Acquired>;

    /// Extends a lease to `ttl` from now, by the store's clock.
    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed>;

    /// Releases a lease, and records its end in the history and in the key's schedule.
    /// The history may be off; see [`Limits::history`](super::Limits::history).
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
    #[doc(hidden)]
    fn peek(&mut self, _key: &Key, _deadline: Tick) -> Option<Vec<Holder>> {
        None
    }

    /// Returns up to `limit` rows of all keys after a position, by key and slot, like
    /// [`holders`](Store::holders). A store that may have many rows does not keep
    /// more of them in memory.
    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        Ok(Page::from_rows(self.holders(None)?, after, limit))
    }

    /// Registers a waiter for a key. Returns when the key may be free, when
    /// `limit` has passed, or earlier. The waiter must call again, or it is forgotten
    /// after [`WAITER_FORGOTTEN`].
    fn wait(&mut self, _waiter: &Waiter, _limit: Duration) -> Result<Waited> {
        Ok(Waited {
            turn: Turn::NoQueue,
            place: None,
        })
    }

    /// Takes one step in the key's queue, in place of [`wait`](Store::wait). Returns `None` if the
    /// store keeps no order among its waiters.
    #[doc(hidden)]
    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn step_in_queue(&mut self, _waiter: &Waiter, _limit: Duration) -> Option<Result<QueueStep>> {
        None
    }

    /// Returns the waiters of a key, or of all keys, by key and order of arrival.
    fn waiters(&mut self, _key: Option<&Key>) -> Result<Vec<Waiter>> {
        Ok(Vec::new())
    }

    /// Blocks new grants of a key, or changes the length and the reason (the
    /// claimant's note) of its block.
    fn block(&mut self, _key: &Key, _length: Option<Duration>, _claimant: &Claimant) -> Result<()> {
        Err(StoreError::not_offered("blocks"))
    }

    /// Removes the block of a key. Returns whether there was one.
    fn unblock(&mut self, _key: &Key) -> Result<bool> {
        Ok(false)
    }

    /// Returns the schedule state of a key, or of all keys, by key.
    fn logbooks(&mut self, _key: Option<&Key>) -> Result<Vec<ScheduleState>> {
        Ok(Vec::new())
    }

    /// Like `logbooks`, together with the services.
    #[doc(hidden)]
    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        Ok(Declarations {
            schedules: self.logbooks(key)?,
            services: Vec::new(),
        })
    }

    /// Records the start of a scheduled job in its key's schedule state, and returns that state.
    #[doc(hidden)]
    fn check_in(&mut self, _start: &CheckIn) -> Result<ScheduleState> {
        Err(StoreError::not_offered("schedules"))
    }

    /// Applies a rule to the rows of a key. The rule may change only rows that hold no lease or
    /// block. It runs again after a concurrent change, and once on each server of a quorum.
    #[doc(hidden)]
    fn amend(&mut self, _key: &Key, _rule: &(dyn Fn(&mut Rows, Now) + Sync)) -> Result<()> {
        Err(StoreError::not_offered("alerts"))
    }

    /// Like `amend`, for a rule that uses only these slots. The store need not read the others.
    #[doc(hidden)]
    fn amend_slots(
        &mut self,
        key: &Key,
        _slots: &[u16],
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<()> {
        self.amend(key, rule)
    }

    /// Returns a key's marks for `--once` and `--order`, from each server of a quorum.
    #[doc(hidden)]
    fn marks(&mut self, _key: &Key) -> Result<Vec<Mark>> {
        Ok(Vec::new())
    }

    /// Notes the end of a scheduled run in the schedule state of its key, before the release.
    fn note_run(&mut self, _entry: &Entry, _start: &ScheduledStart) -> Result<()> {
        Ok(())
    }

    /// Tries to end a run with one commit: applies a rule to the records of its key, releases the
    /// lease, and adds the entry with its context to the history. Returns whether the lease has
    /// ended. If not, the other steps may be partly done, and the caller runs each step separately.
    #[doc(hidden)]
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
    #[doc(hidden)]
    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    /// Returns the schedule in each of [`logbooks`](Store::logbooks).
    fn schedules(&mut self, key: Option<&Key>) -> Result<Vec<Schedule>> {
        let states = self.logbooks(key)?.into_iter();
        Ok(states.map(|state| state.job.schedule()).collect())
    }

    /// Removes the schedule or the service of a key, and what `--once` and `--order` remember. Returns whether
    /// there was any.
    fn retire(&mut self, _key: &Key) -> Result<bool> {
        Ok(false)
    }

    /// Records the end of a lease that is already over.
    fn record(&mut self, _entry: &Entry) -> Result<()> {
        Ok(())
    }

    /// Returns whether a release has left its entry out, because the store had no space for it.
    #[doc(hidden)]
    fn has_found_history_full(&mut self) -> bool {
        false
    }

    /// Returns the latest history entries that match, in the order of their ends.
    fn history(&mut self, _query: &Query) -> Result<Vec<Entry>> {
        Err(StoreError::not_offered("run history"))
    }

    /// Like `history`, but reads only the next page of `span`, in a time that does not depend on
    /// the size of the history. The query's limit applies to this page.
    fn history_page(&mut self, _query: &Query, _span: Span) -> Result<HistoryPage> {
        Err(StoreError::not_offered("run history"))
    }

    /// Like `history_page`, but the query's host is only a preselection. The page has at least the
    /// entries of each host whose name has the same first label, in any case.
    #[doc(hidden)]
    fn history_page_of_similar_hosts(&mut self, query: &Query, span: Span) -> Result<HistoryPage> {
        let of_all_hosts = Query {
            host: None,
            ..query.clone()
        };
        self.history_page(&of_all_hosts, span)
    }

    /// Returns the last `per_key` entries and successes of each of these keys that has any.
    /// A key whose last entries were all released by hand has no successes.
    fn recent(&mut self, _keys: &[Key], _per_key: u32) -> Result<HashMap<Key, Recent>> {
        Ok(HashMap::new())
    }

    /// Returns the last `limit` entries of each key within its span, in any order. If the spans go
    /// forwards, which all or none must, it returns the first entries instead.
    #[doc(hidden)]
    fn last_entries(
        &mut self,
        _searches: &[(Key, Span)],
        _ends: Ends,
        _limit: u32,
    ) -> Result<Vec<Entry>> {
        Ok(Vec::new())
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
    #[doc(hidden)]
    fn keep_context(&mut self, _grant: &Grant, _context: &RunContext) -> Result<()> {
        Ok(())
    }

    /// Returns the contexts that were kept for these grants.
    #[doc(hidden)]
    fn contexts(&mut self, _grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        Ok(HashMap::new())
    }

    /// Makes later releases and skips delete some of their key's entries and counters
    /// that are older than `keep`, but never its last success.
    fn set_retention(&mut self, _keep: Duration) {}

    /// Like `set_retention`, but only if the store was created with trimming enabled, or after
    /// [`enable_trimming`](Store::enable_trimming).
    #[doc(hidden)]
    fn set_retention_if_enabled(&mut self, _keep: Duration) {}

    /// Lets the runs of all hosts delete old history from now on.
    #[doc(hidden)]
    fn enable_trimming(&mut self) -> Result<()> {
        Err(StoreError::not_offered("run history"))
    }

    /// Counts an attempt that gave up because the key was busy. Does nothing without
    /// a history.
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
    /// [`init`](Store::init) may succeed even if it cannot add some of them. Changes nothing.
    #[doc(hidden)]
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

    /// The former name of [`cluster_id`](Store::cluster_id).
    #[deprecated(since = "0.2.0", note = "use `cluster_id`")]
    fn realm(&mut self) -> Result<Option<String>> {
        self.cluster_id()
    }

    /// Returns the session that locks the slot of a grant, with `lock=row` or `lock=session`.
    #[doc(hidden)]
    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn locking_session(&mut self, _grant: &Grant) -> Result<Option<LockingSession>> {
        Ok(None)
    }

    /// Describes the sessions that currently block the tables, one line each. If none
    /// is visible and some queries were refused, [`StoreError::Denied`] names the
    /// missing privileges.
    fn blockers(&mut self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Returns the details of each new connection once, for logging. A store without a
    /// server has none.
    fn take_connected(&mut self) -> Option<Connected> {
        None
    }

    /// Connects or opens the file ahead of the first call, which reports any error.
    /// Requests no lock.
    fn prepare(&mut self) {}

    /// Tells the store that it is idle, so that it may free scarce resources, such as its
    /// connection to a server that has few left.
    fn rest(&mut self) {}

    /// Lets the next call send a password that the server has just refused. Normally such a
    /// password is not retried for several seconds, because servers lock an account after a few
    /// refusals.
    #[doc(hidden)]
    fn forget_refusals(&mut self) {}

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Kind, State, Token};

    /// A store with only the required methods.
    #[derive(Debug)]
    struct Plain(Vec<Holder>);

    impl Store for Plain {
        fn acquire(&mut self, _: &Request) -> Result<Acquired> {
            Ok(Acquired::Busy(self.0.clone()))
        }

        fn renew(&mut self, _: &Grant, _: Ttl, _: Revive) -> Result<Renewed> {
            Ok(Renewed::Lost(self.0.clone()))
        }

        fn release(&mut self, _: &Grant, _: End, _: Option<&Entry>) -> Result<Released> {
            Ok(Released::NotHeld)
        }

        fn revoke(&mut self, _: &Grant, _: &Revocation) -> Result<bool> {
            Ok(false)
        }

        fn forget(&mut self, _: &Key, _: &[Owner]) -> Result<()> {
            Ok(())
        }

        fn holders(&mut self, _: Option<&Key>) -> Result<Vec<Holder>> {
            Ok(self.0.clone())
        }
    }

    fn row(key: &str, slot: u16) -> Holder {
        Holder {
            grant: Grant {
                key: Key::new(key).expect("a key"),
                slot,
                owner: Owner::generate(),
                token: Token(1),
            },
            state: State::Held,
            remaining: Duration::ZERO,
            acquired_at: None,
            held: Duration::ZERO,
            renewals: 0,
            ttl: Duration::ZERO,
            slots: 2,
            kind: Kind::Run,
            claimant: Claimant::default(),
            revocation: None,
        }
    }

    #[test]
    fn default_paging_returns_each_row_once() {
        let rows = [row("a", 0), row("a", 1), row("b", 0), row("b", 1)];
        let mut store = Plain(rows.to_vec());
        let mut seen = Vec::new();
        let mut place = None;
        for expected in [3, 1] {
            let page = store.page(place.as_ref(), 3).expect("a page");
            assert_eq!(page.rows.len(), expected);
            seen.extend(page.rows);
            place = page.next;
        }
        assert_eq!((seen, place), (rows.to_vec(), None));
        assert_eq!(store.page(None, 4).expect("a page").next, None);
    }
}
