//! Waiting for a busy key.

use std::time::Duration;

use super::{Acquisition, Activity, NextCall, Step, backoff};
use crate::lease::call::Call;
use crate::lock::{Owner, Waiter};
use crate::store::{Turn, Waited};
use crate::system::clock::Tick;

impl Acquisition {
    /// Waits in the store's queue until the next deadline.
    pub(super) fn queue(&mut self, now: Tick) -> Step {
        self.yields = false;
        let waiter = self.waiter(now);
        let mut limit = backoff::in_queue(self.place, self.next_expiry());
        if let Some(end) = self.wait_ends_at() {
            limit = limit.min(end - now);
        }
        self.ask(Call::Wait(waiter, limit), now)
    }

    /// Returns the entry in the queue, which is removed when the acquisition ends.
    pub(super) fn waiter(&mut self, now: Tick) -> Waiter {
        let claimant = &self.wanted.claimant;
        let waiter = self.waiter.get_or_insert_with(|| Waiter {
            id: self.rng.owner().inside(&self.wanted.outers),
            key: self.wanted.key.clone(),
            host: claimant.host.clone(),
            pid: claimant.pid,
            user: claimant.user.clone(),
            waiting: now - self.started,
        });
        waiter.clone()
    }

    pub(super) fn waited(&mut self, waited: Waited, now: Tick) -> Step {
        self.failures = 0;
        self.place = waited.place.or(self.place);
        self.is_far = waited.turn == Turn::Far;
        if self.aborted.is_some() {
            return self.give_up(now);
        }
        if self.has_intent {
            return self.poll_shared_holders(now);
        }
        let then = match waited.turn {
            Turn::Look => return self.look(now),
            Turn::First | Turn::NoQueue => NextCall::Look,
            Turn::Far => NextCall::Queue,
        };
        let pause = backoff::while_busy(waited, self.wanted.terms.slots, self.polls);
        let mut pause = self.rng.jitter(pause);
        // A waiter far back leaves it to those ahead to notice an expiry.
        if let (NextCall::Look, Some(next_expiry)) = (then, self.next_expiry()) {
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

    /// Returns the time until the first holder may expire.
    fn next_expiry(&self) -> Option<Duration> {
        self.holders.iter().map(|row| row.remaining).min()
    }

    /// Returns the waiter's id while it pauses too far back for the store to wake it.
    pub(crate) fn far_waiter(&self) -> Option<&Owner> {
        match self.activity {
            Activity::Pausing {
                then: NextCall::Queue | NextCall::Look,
                ..
            } if self.is_far => self.waiter.as_ref().map(|waiter| &waiter.id),
            _ => None,
        }
    }

    /// Ends such a pause, because the queue has moved.
    pub(crate) fn move_up(&mut self, now: Tick) {
        if self.far_waiter().is_some() && !self.is_over(now) {
            self.activity = Activity::Pausing {
                until: now,
                then: NextCall::Queue,
            };
        }
    }
}
