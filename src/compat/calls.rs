//! Calls, replies and events in the shapes of the first release. Programs match on these enums, so
//! they cannot get another variant.

use std::time::Duration;

use crate::lease::{call, events};
use crate::lock::{Entry, Grant, Holder, Key, Owner, Request, Skip, Ttl, Waiter};
use crate::schedule::{ScheduleState, ScheduledStart};
use crate::store::queue::QueueStep;
use crate::store::{Acquired, Connected, End, Released, Renewed, StoreError, Turn, Waited};
use crate::system::clock::Tick;
use crate::system::signals::Sig;

type Result<T> = std::result::Result<T, StoreError>;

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
    Conclude(Box<ScheduledStart>, End, Box<Entry>),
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

/// An event delivered to the main loop.
#[derive(Debug)]
pub enum Incoming {
    /// A signal reached this process.
    Signal(Sig),
    /// The caller's descriptor is readable, whether or not it is a guard's.
    Guard,
    /// The store answered.
    Answer(Answer),
    /// The timer has expired.
    Timer,
}

impl Incoming {
    pub(super) fn from_current(event: &events::Incoming) -> Self {
        match event {
            events::Incoming::Signal(sig) => Self::Signal(*sig),
            events::Incoming::Readable => Self::Guard,
            events::Incoming::Answer(answer) => Self::Answer(Answer {
                sent: answer.sent,
                connected: answer.connected.clone(),
                reply: Reply::from_current(answer.reply.clone()),
            }),
            events::Incoming::Timer => Self::Timer,
        }
    }
}

impl Reply {
    fn from_current(reply: call::Reply) -> Self {
        match reply {
            call::Reply::Acquired(result) => Self::Acquired(result),
            call::Reply::Looked(result) => Self::Looked(result),
            call::Reply::Waited(result) => Self::Waited(result),
            call::Reply::Queued(result) => Self::Waited(result.map(|step| to_legacy_waited(&step))),
            call::Reply::Renewed(result) => Self::Renewed(result),
            call::Reply::Released(result) => Self::Released(result),
            call::Reply::Unconfirmed(released, _) => Self::Released(Ok(released)),
            call::Reply::Recorded(result) => Self::Recorded(result),
            call::Reply::Skipped(result) => Self::Skipped(result),
            call::Reply::Forgot(result) => Self::Forgot(result),
            call::Reply::Gone => Self::Gone,
            // These do not occur: `obtain` takes neither a schedule nor a condition, and holds no lease.
            call::Reply::Peeked { .. } => Self::Looked(Ok(Vec::new())),
            call::Reply::CheckedIn(result) => Self::Logbook(result.map(Some)),
            call::Reply::MarkChecked(result) => Self::Looked(result.map(|_| Vec::new())),
        }
    }
}

fn to_legacy_waited(step: &QueueStep) -> Waited {
    let (turn, place) = match step {
        QueueStep::Looked { place, .. } => (Turn::Look, *place),
        QueueStep::Pause(_) => (Turn::Far, None),
    };
    Waited { turn, place }
}
