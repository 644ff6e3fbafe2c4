//! The loop that acquires a lock with [`crate::lease::acquire`], shared by the
//! library, `run` and `acquire`.

use std::io;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use crate::lease::acquire::{
    AcquireEvent, AcquireParams, AcquireRng, Acquisition, Granted, Refusal, Step,
};
use crate::lease::events::{Events, Incoming};
use crate::lease::turns::Turns;
use crate::lock::Key;
use crate::schedule::{Remarks, ScheduledStart};
use crate::store::StoreError;
use crate::system::clock::{self, Tick};
use crate::system::signals::Sig;
use crate::system::wake_socket::WakeSocket;

/// The caller's side of an attempt to acquire a lock: cancellation and progress.
pub(crate) trait AcquireObserver {
    /// Returns another descriptor to watch. Input on it arrives as [`Incoming::Readable`].
    fn waker(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Returns whether the observer shows the place in the queue as soon as the wait begins.
    fn shows_queue_place_at_once(&self) -> bool {
        false
    }

    /// Receives each event. Returning a signal ends the attempt.
    fn cancelling_signal(&mut self, incoming: &Incoming) -> Option<Sig>;

    /// Receives the state of the attempt, and returns the latest time for the next call.
    fn show_progress(&mut self, machine: &Acquisition) -> Option<Tick>;

    /// Receives the error and the length of an outage before each retry. No call is in flight then,
    /// so the observer may wait for events itself. Returning a signal ends the attempt.
    fn on_outage(&mut self, _: &StoreError, _: Duration, _: &mut Events) -> Option<Sig> {
        None
    }
}

/// Calls the store until it grants the lock or the attempt ends. Prints nothing.
pub(crate) fn obtain_from_store(
    wanted: AcquireParams,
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
    wanted: AcquireParams,
    mut turns: Option<&mut Turns>,
    events: &mut Events,
    observer: &mut impl AcquireObserver,
) -> io::Result<Obtained> {
    let key = wanted.key.clone();
    let started = match &turns {
        Some(turns) => turns.started,
        None => clock::now(),
    };
    if let Some(start) = &wanted.scheduled_start
        && let Some(turns) = &mut turns
        && let Some(sig) = turns.take(start, events, |incoming| {
            observer.cancelling_signal(incoming)
        })?
    {
        return Ok(Obtained {
            answer: Err(Refusal::Interrupted(sig)),
            scheduled_start: wanted.scheduled_start,
            remarks: Remarks::default(),
        });
    }

    let rng = AcquireRng::from_system();
    let (mut machine, first) =
        Acquisition::begin_already_waiting(wanted, rng, started, clock::now());
    if observer.shows_queue_place_at_once() {
        machine.request_place_before_sleeping();
    }

    let mut steps = vec![first];
    let mut wake_socket: Option<WakeSocket> = None;
    let answer = loop {
        if let Some(answer) = execute_steps(steps, &key, turns.as_deref_mut(), events) {
            break answer;
        }

        let turn_ends_at = match &mut turns {
            Some(turns) => turns.end_if_idle(machine.is_pausing()),
            None => None,
        };
        let show_at = observer.show_progress(&machine);
        if let Some((error, duration)) = machine.current_outage(clock::now())
            && let Some(sig) = observer.on_outage(error, duration, events)
        {
            steps = machine.handle_all(vec![AcquireEvent::Signal(sig)], clock::now());
            continue;
        }

        let until = [machine.wake_at(), show_at, turn_ends_at]
            .into_iter()
            .flatten()
            .min();
        update_wake_socket(&mut wake_socket, &machine);
        let incoming = events.wait_or_wake(until, observer.waker(), wake_socket.as_ref())?;
        if wake_socket.as_ref().is_some_and(WakeSocket::was_woken) {
            machine.wake_in_queue(clock::now());
        }

        let mut batch = to_acquire_events(incoming, observer);
        if let Some(turns) = &mut turns
            && let Some(start) = machine.needs_turn_before(&batch, clock::now())
            && let Some(sig) = turns.take(start, events, |incoming| {
                observer.cancelling_signal(incoming)
            })?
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

/// Carries out the machine's steps. Returns the grant or the refusal if a step ends the attempt.
fn execute_steps(
    steps: Vec<Step>,
    key: &Key,
    mut turns: Option<&mut Turns>,
    events: &mut Events,
) -> Option<Result<Granted, Refusal>> {
    for step in steps {
        match step {
            Step::Ask(call) => {
                if let Some(turns) = &mut turns {
                    turns.note_call(&call);
                }
                events.send_call(call);
            }
            Step::Cancel => events.cancel_call(),
            Step::Wait => {}
            Step::Granted(mut granted) => {
                if let Some(waiter) = granted.waiter.take() {
                    // The work under the lock does not wait for this call.
                    events.remove_stray_rows(key, vec![waiter]);
                }
                return Some(Ok(granted));
            }
            Step::End(refusal) => return Some(Err(refusal)),
        }
    }
    None
}

/// Keeps a wake socket open only while the waiter pauses, because the store cannot wake it.
fn update_wake_socket(socket: &mut Option<WakeSocket>, machine: &Acquisition) {
    let Some(id) = machine.pausing_waiter() else {
        *socket = None;
        return;
    };
    if socket.is_none() {
        // If the socket cannot be created, the pause simply runs to its end.
        *socket = WakeSocket::new(&id.to_string()).ok();
    }
}

/// Translates what has happened into the machine's events. The observer sees each one first, and
/// decides whether it ends the attempt.
fn to_acquire_events(
    happened: Vec<Incoming>,
    observer: &mut impl AcquireObserver,
) -> Vec<AcquireEvent> {
    let mut batch = Vec::new();
    for incoming in happened {
        if let Some(sig) = observer.cancelling_signal(&incoming) {
            batch.push(AcquireEvent::Signal(sig));
            continue;
        }
        match incoming {
            Incoming::Answer(answer) => batch.push(AcquireEvent::Answer(answer.sent, answer.reply)),
            Incoming::Timer => batch.push(AcquireEvent::Timer),
            Incoming::Signal(_) | Incoming::Readable => {}
        }
    }
    batch
}
