//! The loop that acquires a lock with [`crate::lease::acquire`], shared by the
//! library, `run` and `acquire`.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::EventFd;

use crate::lease::acquire::{
    AcquireEvent, AcquireRng, Acquisition, Granted, Refusal, Step, Wanted,
};
use crate::lease::call::{Call, Reply};
use crate::lease::events::{Events, Incoming, waker};
use crate::lease::turns::Turns;
use crate::lock::Grant;
use crate::schedule::{Remarks, ScheduledStart};
use crate::store::{End, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::signals::Sig;
use crate::system::wake_socket::WakeSocket;

/// A handle for cancelling lock waits from another thread. Clones share their state.
///
/// ```
/// use dblock::client::{Attempt, CancelHandle, Client};
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
/// # let locks = Client::open(&url)?;
/// let lease = locks.lock("k")?.acquire()?.held().expect("it is free");
///
/// let enough = CancelHandle::new()?;
/// let lock = locks.lock("k")?.wait_forever().cancel_by(&enough);
/// let waiting = std::thread::spawn(move || lock.acquire());
/// enough.cancel();
/// let answer = waiting.join().expect("it does not panic")?;
/// assert!(matches!(answer, Attempt::Cancelled));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct CancelHandle(Arc<EventFd>);

impl CancelHandle {
    /// Returns a new handle.
    ///
    /// # Errors
    ///
    /// Returns an error if the system is out of file descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self(Arc::new(waker()?)))
    }

    /// Cancels all current and future waits that use this handle. They return within about a
    /// second, after releasing any grant in flight. Async-signal-safe: it makes a single
    /// write(2).
    pub fn cancel(&self) {
        // This fails only if the counter is full.
        self.0.write(1).ok();
    }

    /// Returns whether it was cancelled.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        let mut fds = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
        matches!(poll(&mut fds, PollTimeout::ZERO), Ok(1..))
    }
}

impl AsFd for CancelHandle {
    /// Becomes readable on cancellation, and stays readable.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// The caller's side of an attempt to acquire a lock: cancellation and progress.
pub(crate) trait AcquireObserver {
    /// Returns another descriptor to watch. Input on it arrives as [`Incoming::Readable`].
    fn waker(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Returns whether the observer shows the place in the queue as soon as the wait begins.
    fn needs_place_at_once(&self) -> bool {
        false
    }

    /// Receives each event. Returning a signal ends the attempt.
    fn ends(&mut self, incoming: &Incoming) -> Option<Sig>;

    /// Receives the state of the attempt, and returns the latest time for the next call.
    fn show(&mut self, machine: &Acquisition) -> Option<Tick>;

    /// Receives the error and the length of an outage before each retry. No call is in flight then,
    /// so the observer may wait for events itself. Returning a signal ends the attempt.
    fn on_outage(&mut self, _: &StoreError, _: Duration, _: &mut Events) -> Option<Sig> {
        None
    }
}

impl AcquireObserver for Option<&CancelHandle> {
    fn waker(&self) -> Option<BorrowedFd<'_>> {
        self.map(AsFd::as_fd)
    }

    fn ends(&mut self, incoming: &Incoming) -> Option<Sig> {
        // Any terminating signal would do. It is reported only once.
        if !matches!(incoming, Incoming::Readable) {
            return None;
        }
        *self = None;
        Some(Sig::Term)
    }

    fn show(&mut self, _: &Acquisition) -> Option<Tick> {
        None
    }
}

/// Calls the store until it grants the lock or the attempt ends. Prints nothing.
pub(crate) fn obtain_from_store(
    wanted: Wanted,
    events: &mut Events,
    observer: &mut impl AcquireObserver,
) -> io::Result<Result<Granted, Refusal>> {
    Ok(obtain_in_turns(wanted, None, events, observer)?.answer)
}

/// The end of an attempt.
pub(crate) struct Obtained {
    pub answer: Result<Granted, Refusal>,
    /// The start of a scheduled job, with what the store has added to it.
    pub scheduled_start: Option<ScheduledStart>,
    pub remarks: Remarks,
}

/// Like [`obtain_from_store`]. With `turns`, a scheduled start waits for its turn before each series
/// of calls, and still has the last turn on return.
pub(crate) fn obtain_in_turns(
    wanted: Wanted,
    mut turns: Option<&mut Turns>,
    events: &mut Events,
    observer: &mut impl AcquireObserver,
) -> io::Result<Obtained> {
    let key = wanted.key.clone();
    let started = turns
        .as_ref()
        .map_or_else(clock::now, |turns| turns.started);
    if let Some(start) = &wanted.scheduled_start
        && let Some(turns) = &mut turns
        && let Some(sig) = turns.take(start, events, |incoming| observer.ends(incoming))?
    {
        return Ok(Obtained {
            answer: Err(Refusal::Interrupted(sig)),
            scheduled_start: wanted.scheduled_start,
            remarks: Remarks::default(),
        });
    }
    let rng = AcquireRng::from_system();
    let (mut machine, first) = Acquisition::begin_late(wanted, rng, started, clock::now());
    if observer.needs_place_at_once() {
        machine.learn_place_first();
    }
    let mut steps = vec![first];
    let mut wake_socket: Option<WakeSocket> = None;
    let answer = 'attempt: loop {
        for step in steps {
            match step {
                Step::Ask(call) => {
                    if let Some(turns) = &mut turns {
                        turns.note_call(&call);
                    }
                    events.ask(call);
                }
                Step::Cancel => events.cancel_call(),
                Step::Wait => {}
                Step::Granted(mut granted) => {
                    // The work under the lock does not wait for this call.
                    events.forget(&key, Vec::from_iter(granted.waiter.take()));
                    break 'attempt Ok(granted);
                }
                Step::End(refusal) => break 'attempt Err(refusal),
            }
        }
        let turn_ends_at = turns
            .as_mut()
            .and_then(|turns| turns.end_if_idle(machine.is_pausing()));
        let show_at = observer.show(&machine);
        if let Some((error, length)) = machine.outage(clock::now())
            && let Some(sig) = observer.on_outage(error, length, events)
        {
            steps = machine.handle_all(vec![AcquireEvent::Signal(sig)], clock::now());
            continue;
        }
        let until = [machine.wake_at(), show_at, turn_ends_at]
            .into_iter()
            .flatten()
            .min();
        // If the wake socket cannot be created, the pause simply runs to its end.
        wake_socket = machine
            .far_waiter()
            .and_then(|id| wake_socket.or_else(|| WakeSocket::new(&id.to_string()).ok()));
        let incoming = events.wait_or_wake(until, observer.waker(), wake_socket.as_ref())?;
        if wake_socket.as_ref().is_some_and(WakeSocket::was_woken) {
            machine.move_up(clock::now());
        }
        let event = |incoming| match (observer.ends(&incoming), incoming) {
            (Some(sig), _) => Some(AcquireEvent::Signal(sig)),
            (None, Incoming::Answer(answer)) => {
                Some(AcquireEvent::Answer(answer.sent, answer.reply))
            }
            (None, Incoming::Timer) => Some(AcquireEvent::Timer),
            (None, Incoming::Signal(_) | Incoming::Readable) => None,
        };
        let mut batch = Vec::from_iter(incoming.into_iter().filter_map(event));
        if let Some(turns) = &mut turns
            && let Some(start) = machine.needs_turn_before(&batch, clock::now())
            && let Some(sig) = turns.take(start, events, |incoming| observer.ends(incoming))?
        {
            batch = vec![AcquireEvent::Signal(sig)];
        }
        steps = machine.handle_all(batch, clock::now());
    };
    Ok(Obtained {
        answer,
        scheduled_start: machine.scheduled_start().cloned(),
        remarks: machine.remarks().clone(),
    })
}

/// The delay before retrying a release.
const RELEASE_RETRY: Duration = Duration::from_millis(50);

/// Releases an unused lease within `limit`, and returns whether that succeeded.
pub(crate) fn give_back_unused(grant: &Grant, events: &mut Events, limit: Duration) -> bool {
    let limit = clock::now() + limit;
    let mut ask_at = Some(clock::now());
    while clock::now() < limit {
        if ask_at.take_if(|moment| clock::now() >= *moment).is_some() {
            events.ask(Call::Release(grant.clone(), End::Dropped, None));
        }
        let Ok(happened) = events.wait(Some(ask_at.unwrap_or(limit)), None) else {
            return false;
        };
        for reply in happened.iter().filter_map(Incoming::reply) {
            match reply {
                // A missing row means that an earlier attempt succeeded.
                Reply::Released(Ok(_)) => return true,
                Reply::Released(Err(error)) if error.is_retryable() => {
                    ask_at = Some(clock::now() + RELEASE_RETRY);
                }
                Reply::Released(Err(_)) | Reply::Gone => return false,
                _ => {}
            }
        }
    }
    false
}
