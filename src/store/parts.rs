//! The parts that a built-in store implements, and the [`Store`] that is derived from them.
//!
//! [`Store`] has defaults, because implementations outside this crate must keep compiling when
//! it grows. These traits have none, so a built-in store that forgets a method does not compile.
//! Each method has the contract of the method of [`Store`] with the same name.

use std::collections::HashMap;
use std::fmt::Debug;
use std::time::Duration;

use super::answers::{Connected, Initialized, LockingSession, Page, Swept, Waited};
use super::contract::{Canceller, Store};
use super::declarations::Declarations;
use super::error::{Result, StoreError};
use super::finding::Finding;
use super::history::{HistoryPage, HostMatch, Recent, Retention, RunContext, Span};
use super::queue::{self, QueueStep, QueueStore};
use crate::lock::rules::Rows;
use crate::lock::{
    Acquired, Claimant, End, Ends, Entry, Grant, Holder, Key, Now, Owner, Query, Released, Renewed,
    Request, Revive, Revocation, Skip, Skips, Ttl, Waiter,
};
use crate::records::Mark;
use crate::schedule;
use crate::schedule::{CheckIn, ScheduleState, ScheduledStart};
use crate::system::clock::Tick;

/// A built-in store.
pub(super) trait Backend: Locks + Waiters + Records + Admin + Link + Debug + Send {
    /// Returns `None` if this kind of store has no history.
    fn as_history(&mut self) -> Option<&mut dyn History>;
}

/// Leases and blocks.
pub(super) trait Locks {
    fn acquire(&mut self, request: &Request) -> Result<Acquired>;
    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed>;
    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released>;
    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool>;
    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()>;
    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>>;
    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>>;
    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page>;
    fn block(&mut self, key: &Key, duration: Option<Duration>, claimant: &Claimant) -> Result<()>;
    fn unblock(&mut self, key: &Key) -> Result<bool>;
}

/// The queue of each key.
pub(super) trait Waiters {
    /// Returns `None` if this kind of store keeps no order among its waiters.
    fn as_queue(&mut self) -> Option<&mut dyn QueueStore>;
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited>;
    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>>;
}

/// The records of each key: schedules, services, and what `--once`, `--order` and alerts remember.
pub(super) trait Records {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations>;
    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>>;
    /// Applies a rule to the rows of a key, again if they have changed meanwhile. Returns the
    /// answer that took effect, one for each server.
    fn amend<T: Send>(
        &mut self,
        key: &Key,
        amendment: Amendment,
        rule: impl Fn(&mut Rows, Now) -> T + Sync,
    ) -> Result<Vec<T>>;
    /// See [`Store::release_with_records`].
    fn release_with_records(
        &mut self,
        entry: &Entry,
        end: End,
        context: Option<&RunContext>,
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool>;
    fn await_replicas(&mut self) -> Result<()>;
    /// Tells the store that its next call is seconds away. Hundreds of starts may be polling, so
    /// the store should disconnect from a server that allows few connections.
    fn pause_until_next_poll(&mut self);
    fn retire(&mut self, key: &Key) -> Result<bool>;
}

/// Why a rule is applied. A store may save work for the last two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Amendment<'a> {
    /// The caller acts on the answer, so the rule needs the latest rows and the exact time.
    Decision,
    /// The rule records the end of a run in its schedule, just before the release.
    EndOfRun,
    /// Like `Decision`, but the rule uses only these slots, of the thousands that a ledger may have.
    OfSlots(&'a [u16]),
}

/// Ended leases and skipped starts.
pub(super) trait History {
    fn record(&mut self, entry: &Entry) -> Result<()>;
    fn has_found_history_full(&mut self) -> bool;
    fn history(&mut self, query: &Query) -> Result<Vec<Entry>>;
    fn history_page(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<HistoryPage>;
    fn last_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>>;
    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>>;
    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<()>;
    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>>;
    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()>;
    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>>;
    /// See [`Store::set_retention`] and [`Store::set_retention_if_enabled`].
    fn set_retention(&mut self, retention: Retention);
    fn enable_trimming(&mut self) -> Result<()>;
    fn skip(&mut self, skip: &Skip) -> Result<()>;
    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>>;
}

/// What `gc`, `init`, `doctor` and `force-release` need.
pub(super) trait Admin {
    fn sweep(&mut self, keep: Duration) -> Result<Swept>;
    fn init(&mut self) -> Result<Initialized>;
    fn pending_upgrade(&mut self) -> Result<Option<Finding>>;
    fn examine(&mut self) -> Result<Vec<Finding>>;
    fn time(&mut self) -> Result<Option<i64>>;
    fn cluster_id(&mut self) -> Result<Option<String>>;
    fn blockers(&mut self) -> Result<Vec<String>>;
    fn locking_session(&mut self, grant: &Grant) -> Result<Option<LockingSession>>;
}

/// The connection to the server, or the open file.
pub(super) trait Link {
    fn prepare(&mut self);
    fn rest(&mut self);
    fn forget_refusals(&mut self);
    fn take_connected(&mut self) -> Option<Connected>;
    fn needs_disconnect(&self) -> bool;
    fn canceller(&self) -> Option<Box<dyn Canceller>>;
}

/// Runs `call` on the history, or does nothing if there is none: a job must run without one.
fn if_history<T: Default>(
    store: &mut impl Backend,
    call: impl FnOnce(&mut dyn History) -> Result<T>,
) -> Result<T> {
    match store.as_history() {
        Some(history) => call(history),
        None => Ok(T::default()),
    }
}

/// Returns the history for a call that has no meaning without one.
fn require_history(store: &mut impl Backend) -> Result<&mut dyn History> {
    store
        .as_history()
        .ok_or_else(|| StoreError::not_offered("run history"))
}

impl<B: Backend> Store for B {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        Locks::acquire(self, request)
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        Locks::renew(self, grant, ttl, revive)
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        Locks::release(self, grant, end, entry)
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        Locks::revoke(self, grant, revocation)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        Locks::forget(self, key, owners)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        Locks::holders(self, key)
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        Locks::peek(self, key, deadline)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        Locks::page(self, after, limit)
    }

    fn block(&mut self, key: &Key, duration: Option<Duration>, claimant: &Claimant) -> Result<()> {
        Locks::block(self, key, duration, claimant)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool> {
        Locks::unblock(self, key)
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited> {
        Waiters::wait(self, waiter, limit)
    }

    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn step_in_queue(&mut self, waiter: &Waiter, limit: Duration) -> Option<Result<QueueStep>> {
        Some(queue::step(self.as_queue()?, waiter, limit))
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        Waiters::waiters(self, key)
    }

    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<ScheduleState>> {
        Ok(Records::declarations(self, key)?.schedules)
    }

    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        Records::declarations(self, key)
    }

    fn check_in(&mut self, call: &CheckIn) -> Result<ScheduleState> {
        let rule = |rows: &mut Rows, now| call.apply(rows, now);
        let states = Records::amend(self, &call.key, Amendment::Decision, rule)?;
        let state = ScheduleState::choose_quorum_answer(states)
            .ok_or_else(|| StoreError::Unreachable("there is no server".to_owned()))?;

        if state.will_poll() {
            self.pause_until_next_poll();
        }
        Ok(state)
    }

    fn amend(&mut self, key: &Key, rule: &(dyn Fn(&mut Rows, Now) + Sync)) -> Result<()> {
        Records::amend(self, key, Amendment::Decision, rule).map(drop)
    }

    fn amend_slots(
        &mut self,
        key: &Key,
        slots: &[u16],
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<()> {
        Records::amend(self, key, Amendment::OfSlots(slots), rule).map(drop)
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        Records::marks(self, key)
    }

    fn note_run(&mut self, entry: &Entry, start: &ScheduledStart) -> Result<()> {
        let rule = |rows: &mut Rows, now| schedule::record_run_end(rows, entry, start, now);
        Records::amend(self, &entry.grant.key, Amendment::EndOfRun, rule).map(drop)
    }

    fn release_with_records(
        &mut self,
        entry: &Entry,
        end: End,
        context: Option<&RunContext>,
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool> {
        Records::release_with_records(self, entry, end, context, rule)
    }

    fn await_replicas(&mut self) -> Result<()> {
        Records::await_replicas(self)
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        Records::retire(self, key)
    }

    fn record(&mut self, entry: &Entry) -> Result<()> {
        if_history(self, |history| history.record(entry))
    }

    fn has_found_history_full(&mut self) -> bool {
        self.as_history()
            .is_some_and(History::has_found_history_full)
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>> {
        require_history(self)?.history(query)
    }

    fn history_page(&mut self, query: &Query, span: Span) -> Result<HistoryPage> {
        require_history(self)?.history_page(query, span, HostMatch::Exact)
    }

    fn history_page_of_similar_hosts(&mut self, query: &Query, span: Span) -> Result<HistoryPage> {
        require_history(self)?.history_page(query, span, HostMatch::FirstLabel)
    }

    fn recent(&mut self, keys: &[Key], per_key: u32) -> Result<HashMap<Key, Recent>> {
        Recent::read(
            keys,
            per_key,
            |_| Some(Span::ALL),
            |searches, ends| Store::last_entries(self, searches, ends, per_key),
        )
    }

    fn last_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        if_history(self, |history| history.last_entries(searches, ends, limit))
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>> {
        if_history(self, |history| history.known_keys(after, limit))
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<()> {
        if_history(self, |history| history.keep_output(grant, text))
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        if_history(self, |history| history.outputs(grants))
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        if_history(self, |history| history.keep_context(grant, context))
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        if_history(self, |history| history.contexts(grants))
    }

    fn set_retention(&mut self, keep: Duration) {
        if let Some(history) = self.as_history() {
            history.set_retention(Retention::Limited(keep));
        }
    }

    fn set_retention_if_enabled(&mut self, keep: Duration) {
        if let Some(history) = self.as_history() {
            history.set_retention(Retention::IfEnabled(keep));
        }
    }

    fn enable_trimming(&mut self) -> Result<()> {
        require_history(self)?.enable_trimming()
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if_history(self, |history| history.skip(skip))
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        if_history(self, |history| history.skips(keys, since, limit))
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        Admin::sweep(self, keep)
    }

    fn init(&mut self) -> Result<Initialized> {
        Admin::init(self)
    }

    fn pending_upgrade(&mut self) -> Result<Option<Finding>> {
        Admin::pending_upgrade(self)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        Admin::examine(self)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Admin::time(self)
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        Admin::cluster_id(self)
    }

    #[expect(
        private_interfaces,
        reason = "only dblock itself calls or overrides it"
    )]
    fn locking_session(&mut self, grant: &Grant) -> Result<Option<LockingSession>> {
        Admin::locking_session(self, grant)
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        Admin::blockers(self)
    }

    fn prepare(&mut self) {
        Link::prepare(self);
    }

    fn rest(&mut self) {
        Link::rest(self);
    }

    fn forget_refusals(&mut self) {
        Link::forget_refusals(self);
    }

    fn take_connected(&mut self) -> Option<Connected> {
        Link::take_connected(self)
    }

    fn needs_disconnect(&self) -> bool {
        Link::needs_disconnect(self)
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Link::canceller(self)
    }
}
