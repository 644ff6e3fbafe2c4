//! Waiting for a busy key.

use std::time::Duration;

use super::{Acquisition, Activity, NextCall, Step, backoff};
use crate::lease::call::Call;
use crate::lock::{Owner, Waiter};
use crate::store::Place;
use crate::store::queue::QueueStep;
use crate::system::clock::Tick;

impl Acquisition {
    /// Waits in the store's queue until the next deadline.
    pub(super) fn wait_in_queue(&mut self, now: Tick) -> Step {
        self.queue.stop_yielding();
        let waiter = self.join_queue(now);

        let mut limit =
            backoff::queue_sleep_limit(self.queue.place(), self.key.time_to_next_expiry());
        if let Some(end) = self.wait_ends_at() {
            limit = limit.min(end - now);
        }
        if self.queue.needs_place() {
            limit = Duration::ZERO;
        }

        self.call_store(Call::Wait(waiter, limit), now)
    }

    /// Makes the waiter ask for its place in the queue before it first sleeps there, at the cost of
    /// two more calls.
    pub(crate) fn request_place_before_sleeping(&mut self) {
        self.queue.ask_for_place();
    }

    /// Returns whether the waiter is about to learn its place in the queue.
    pub(crate) fn is_awaiting_queue_place(&self) -> bool {
        self.queue.needs_place() && !self.is_pausing()
    }

    /// Returns the entry in the queue, which is removed when the acquisition ends.
    pub(super) fn join_queue(&mut self, now: Tick) -> Waiter {
        let claimant = &self.wanted.claimant;
        self.queue.join(|| Waiter {
            id: self
                .rng
                .new_owner()
                .with_enclosing_leases(&self.wanted.outers)
                .with_demand(self.wanted.demand()),
            key: self.wanted.key.clone(),
            host: claimant.host.clone(),
            pid: claimant.pid,
            user: claimant.user.clone(),
            waiting: now - self.started,
        })
    }

    /// Goes on after a step in the queue.
    pub(super) fn on_queue_step(&mut self, step: QueueStep, now: Tick) -> Step {
        let (rows, may_try) = match step {
            QueueStep::Unordered { place, must_poll } => {
                return self.on_unordered_wait(place, must_poll, now);
            }
            _ if self.aborted.is_some() => return self.end_after_abort(now),
            QueueStep::Pause(interval) => {
                return self.pause_in_queue(interval, NextCall::Queue, now);
            }
            QueueStep::Looked {
                rows,
                place,
                may_try,
                reserved,
            } => {
                self.queue.set_reserved_slots(reserved);
                self.queue.note_place(place);
                (rows, may_try)
            }
        };
        if self.queue.has_intent() {
            return self.poll_shared_holders(now);
        }

        // A run that has stayed only because the server was settling has no time to wait for others.
        let has_time = self.requested_wait_ends_at().is_none_or(|end| now < end);
        let defers = !may_try && has_time;
        self.queue.set_leaves_free_slot_to_others(defers);
        self.key.note_read(now);
        self.handle_rows(rows, defers, now)
    }

    /// Goes on after a wait at a store that keeps no order.
    fn on_unordered_wait(&mut self, place: Option<Place>, must_poll: bool, now: Tick) -> Step {
        self.store_contact.reset_backoff();
        let was_only_for_place = self.queue.needs_place();
        self.queue.note_place(place);

        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }
        if self.queue.has_intent() {
            return self.poll_shared_holders(now);
        }

        if !must_poll || was_only_for_place {
            return self.read_rows(now);
        }
        let interval = backoff::busy_poll_interval(self.queue.poll_count());
        self.pause_in_queue(interval, NextCall::Look, now)
    }

    fn pause_in_queue(&mut self, interval: Duration, then: NextCall, now: Tick) -> Step {
        let stays_in_queue = matches!(then, NextCall::Queue);
        self.queue.set_may_be_woken(stays_in_queue);

        let mut pause = self.rng.jitter(interval);
        // A waiter behind others leaves it to them to notice an expiry.
        let is_behind = stays_in_queue && self.queue.place().is_some_and(|place| place.ahead > 0);
        if !is_behind && let Some(next_expiry) = self.key.time_to_next_expiry() {
            pause = pause.min(next_expiry + Duration::from_millis(1));
        }

        let until = now + pause;
        self.activity = match self.wait_ends_at() {
            Some(end) if end <= until => Activity::Pausing {
                until: end,
                then: NextCall::Look,
            },
            _ => Activity::Pausing { until, then },
        };
        Step::Wait
    }

    /// Returns the waiter's id while it pauses in the queue, where another waiter may wake it.
    pub(crate) fn pausing_waiter(&self) -> Option<&Owner> {
        match self.activity {
            Activity::Pausing {
                then: NextCall::Queue | NextCall::Look,
                ..
            } if self.queue.may_be_woken() => self.queue.id(),
            _ => None,
        }
    }

    /// Ends the pause of a waiter, because the queue has moved.
    pub(crate) fn wake_in_queue(&mut self, now: Tick) {
        if self.pausing_waiter().is_some() && !self.is_wait_over(now) {
            self.activity = Activity::Pausing {
                until: now,
                then: NextCall::Queue,
            };
        }
    }
}
