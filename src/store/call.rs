//! Calls to a store and their answers, as values that threads exchange.

use std::sync::mpsc;
use std::time::Duration;

use super::{
    Acquired, Connected, End, Released, Renewed, Result, Revive, RunContext, Store, StoreError,
    Waited,
};
use crate::lock::{Entry, Grant, Holder, Key, Owner, Request, Skip, Ttl, Waiter};
use crate::records::{Condition, Mark, MarkCheck};
use crate::schedule::{CheckIn, Due, ScheduleState};
use crate::system::clock::Tick;

/// A call to the store.
#[derive(Clone, Debug, Hash)]
pub enum Call {
    /// Try to take the key.
    Acquire(Request),
    /// Read the key's rows.
    Look(Key),
    /// Extend the lease.
    Renew(Grant, Ttl),
    /// Release the lease, and record its end.
    Release(Grant, End, Option<Box<Entry>>),
    /// Write the end of a scheduled run to the schedule state, then release the lease.
    Conclude(Box<Due>, End, Box<Entry>),
    /// Read the key's schedule state.
    Logbook(Key),
    /// Record the end of a lease that is already over.
    Record(Box<Entry>),
    /// Add the last lines of a job's output to its history entry.
    KeepOutput(Grant, String),
    /// Count an attempt that gave up.
    Skip(Skip),
    /// Wait for the key, up to this time.
    Wait(Waiter, Duration),
    /// Remove what attempts with an unknown outcome may have left.
    Forget(Key, Vec<Owner>),
}

impl Call {
    /// Makes the call.
    pub(crate) fn make(self, store: &mut dyn Store) -> Reply {
        match self {
            Self::Acquire(request) => Reply::Acquired(store.acquire(&request)),
            Self::Look(key) => Reply::Looked(store.holders(Some(&key))),
            Self::Renew(grant, ttl) => Reply::Renewed(store.renew(&grant, ttl, Revive::Allowed)),
            Self::Release(grant, end, entry) => {
                Reply::Released(release(store, &grant, end, entry.as_deref()))
            }
            Self::Record(entry) => Reply::Recorded(store.record(&entry)),
            Self::KeepOutput(grant, text) => Reply::Recorded(store.keep_output(&grant, &text)),
            Self::Skip(skip) => Reply::Skipped(store.skip(&skip)),
            Self::Wait(waiter, limit) => Reply::Waited(store.wait(&waiter, limit)),
            Self::Forget(key, owners) => Reply::Forgot(store.forget(&key, &owners)),
            Self::Conclude(due, end, entry) => {
                Reply::Released(match store.note_run(&entry, &due) {
                    // The next holder must find the note, unless it can never be written.
                    Ok(()) | Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
                        release(store, &entry.grant, end, Some(&entry))
                    }
                    Err(error) => Err(error),
                })
            }
            Self::Logbook(key) => Reply::Logbook(
                store
                    .logbooks(Some(&key))
                    .map(|mut found| found.pop().map(Box::new)),
            ),
        }
    }
}

/// Work for a store: a [`Call`], which is public and cannot grow, or a later addition.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Task {
    Call(Call),
    /// Its answer is a [`Reply::Logbook`].
    CheckIn(Box<CheckIn>),
    /// Its answer is a [`Reply::Looked`], with the mark that makes the run skip.
    CheckMark(Box<MarkCheck>),
    /// Remembers the success of `--once`, then releases the lease. Its answer is a
    /// [`Reply::Released`].
    FinishOnce(Box<Entry>),
    /// Adds to the history entry of a run that has ended. A failure is not reported.
    KeepContext(Grant, RunContext),
}

impl From<Call> for Task {
    fn from(call: Call) -> Self {
        Self::Call(call)
    }
}

impl Task {
    pub(crate) fn make(self, store: &mut dyn Store) -> Reply {
        match self {
            Self::Call(call) => call.make(store),
            Self::CheckIn(start) => {
                Reply::Logbook(store.check_in(&start).map(|state| Some(Box::new(state))))
            }
            Self::CheckMark(check) => Reply::Looked(check_mark(store, &check)),
            Self::FinishOnce(entry) => {
                let check = MarkCheck {
                    key: entry.grant.key.clone(),
                    condition: Condition::Once,
                    setter: Some(entry.claimant.clone()),
                };
                let end = End::Finished { succeeded: true };
                let marked = check_mark(store, &check);
                Reply::Released(
                    marked.and_then(|_| release(store, &entry.grant, end, Some(&entry))),
                )
            }
            Self::KeepContext(grant, context) => {
                store.keep_context(&grant, &context).ok();
                Reply::Recorded(Ok(()))
            }
        }
    }
}

/// Returns the mark that makes a run skip. A server of a quorum may have missed the latest one.
fn check_mark(store: &mut dyn Store, check: &MarkCheck) -> Result<Vec<Holder>> {
    let (sender, found) = mpsc::channel();
    store.amend(&check.key, &|rows, now| {
        sender.send(check.apply(rows, now)).ok();
    })?;
    Ok(Vec::from_iter(
        found.try_iter().flatten().max_by_key(Mark::of),
    ))
}

/// Releases a lease. If a proxy sends the release twice, the answer belongs to the duplicate. A
/// row that the first one closed distinguishes this from a removed lease.
fn release(
    store: &mut dyn Store,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
) -> Result<Released> {
    let answer = store.release(grant, end, entry)?;
    if answer == Released::NotHeld
        && end != End::Dropped
        && let Ok(rows) = store.holders(Some(&grant.key))
        && rows.iter().any(|row| row.grant == *grant)
    {
        return Ok(Released::Released);
    }
    Ok(answer)
}

/// The answer to a call.
#[derive(Clone, Debug, Hash)]
pub enum Reply {
    /// To [`Call::Acquire`].
    Acquired(Result<Acquired>),
    /// To [`Call::Look`].
    Looked(Result<Vec<Holder>>),
    /// To [`Call::Renew`].
    Renewed(Result<Renewed>),
    /// To [`Call::Release`] and [`Call::Conclude`].
    Released(Result<Released>),
    /// To [`Call::Logbook`].
    Logbook(Result<Option<Box<ScheduleState>>>),
    /// To [`Call::Record`] and [`Call::KeepOutput`].
    Recorded(Result<()>),
    /// To [`Call::Skip`].
    Skipped(Result<()>),
    /// To [`Call::Wait`].
    Waited(Result<Waited>),
    /// To [`Call::Forget`].
    Forgot(Result<()>),
    /// The thread has ended, because it was dismissed or failed.
    Gone,
}

/// An answer, and when its call was sent: a lease counts from there.
#[derive(Debug)]
pub struct Answer {
    /// The moment before the call.
    pub sent: Tick,
    /// The new connection, if the call made one.
    pub connected: Option<Connected>,
    /// The answer.
    pub reply: Reply,
}
