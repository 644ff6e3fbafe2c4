//! Deadlines, error handling and cleanup of an acquisition.

use std::time::Duration;

use super::{
    AbortReason, Acquisition, Activity, FINAL_WAIT, FORMER_MAX, NextCall, Refusal, Step, WaitLimit,
    backoff,
};
use crate::lease::call::Call;
use crate::lock::State;
use crate::store::StoreError;
use crate::system::clock::Tick;

impl Acquisition {
    /// Returns the deadline of a call made now. A waiter's final poll gets extra time; the first
    /// contact does not.
    pub(super) fn call_deadline(&self, now: Tick) -> Option<Tick> {
        let extra = if self.answered {
            FINAL_WAIT
        } else {
            Duration::ZERO
        };
        self.deadline().map(|moment| moment.max(now) + extra)
    }

    /// Returns the deadline for retrying errors. The first contact has its own timeout. After a
    /// response, a waiter retries for its whole wait. A scheduled job always does, because
    /// nothing would restart it.
    pub(super) fn deadline(&self) -> Option<Tick> {
        let end = match self.wanted.wait_limit {
            WaitLimit::For(length) if self.wanted.due.is_some() => {
                Some(self.started + length.max(self.wanted.contact))
            }
            WaitLimit::For(length) if self.answered => Some(self.started + length),
            WaitLimit::Forever if self.answered => None,
            _ => Some(self.started + self.wanted.contact),
        }?;
        let settled = self.settled.map(|moment| moment + self.wanted.contact);
        settled.max(Some(end))
    }

    /// Returns when the wait ends. A settling server extends it at most once.
    pub(super) fn wait_ends_at(&self) -> Option<Tick> {
        let end = match self.wanted.wait_limit {
            WaitLimit::None => self.started,
            WaitLimit::For(length) => self.started + length,
            WaitLimit::Forever => return None,
        };
        self.settling().and(self.settled).max(Some(end))
    }

    /// Returns the server's remaining settling time, unless an operator has blocked the key.
    pub(crate) fn settling(&self) -> Option<Duration> {
        let block = self
            .holders
            .iter()
            .find(|row| row.state == State::Blocked)?;
        block.is_settling().then_some(block.remaining)
    }

    pub(super) fn is_over(&self, now: Tick) -> bool {
        self.wait_ends_at().is_some_and(|end| now >= end)
    }

    pub(super) fn failed(&mut self, error: StoreError, now: Tick) -> Step {
        if self.aborted.is_some() {
            self.last_error.get_or_insert(error);
            return self.give_up(now);
        }
        // A transient error still counts as a response.
        self.answered |= matches!(error, StoreError::Transient(_));
        // A caller that does not wait gives up if it cannot connect. Any other temporary
        // error is retried within the connect timeout.
        let is_fatal = match &error {
            // But not after a first connection: the server may be restarting, and the
            // request may have taken effect.
            StoreError::Unreachable(_) => {
                self.wanted.wait_limit == WaitLimit::None && !self.answered && self.failures == 0
            }
            // A failover may be under way. A caller that does not wait fails at once.
            StoreError::ReadOnly(_) => !self.seen && self.wanted.wait_limit == WaitLimit::None,
            other => !other.may_pass(),
        };
        // Do not wait forever for a server that was never seen writable.
        let deadline = match &error {
            StoreError::ReadOnly(_) if !self.seen && self.wanted.due.is_none() => {
                Some(self.started + self.wanted.contact)
            }
            _ => self.deadline(),
        };
        if is_fatal || deadline.is_some_and(|moment| now >= moment) {
            return self.end(Refusal::Failed(error), now);
        }
        self.former
            .drain(..self.former.len().saturating_sub(FORMER_MAX));
        self.last_error = Some(error);
        self.vanished = 0;
        self.failures = self.failures.saturating_add(1);
        self.pause(self.failures, now)
    }

    /// Backs off before the next attempt.
    pub(super) fn pause(&mut self, times: u32, now: Tick) -> Step {
        let pause = backoff::after_failures(times, self.wanted.wait_limit);
        let pause = self.rng.jitter(pause);
        self.activity = Activity::Pausing {
            until: now + pause,
            then: NextCall::Acquire,
        };
        Step::Wait
    }

    pub(super) fn give_up(&mut self, now: Tick) -> Step {
        let refusal = self.no_answer();
        self.end(refusal, now)
    }

    pub(super) fn no_answer(&mut self) -> Refusal {
        if let Some(AbortReason::Signal(sig)) = self.aborted {
            return Refusal::Interrupted(sig);
        }
        Refusal::Failed(self.last_error.take().unwrap_or_else(|| {
            StoreError::Unreachable(format!(
                "no answer from the database within {}; if it is slow to wake up, raise \
                 --connect-timeout",
                humantime::format_duration(self.wanted.contact)
            ))
        }))
    }

    /// Gives up, after removing any rows left by earlier attempts.
    pub(super) fn end(&mut self, refusal: Refusal, now: Tick) -> Step {
        self.former
            .extend(self.waiter.take().map(|waiter| waiter.id));
        if self.former.is_empty() {
            return Step::End(refusal);
        }
        let former = std::mem::take(&mut self.former);
        let key = self.wanted.key.clone();
        self.clean_up(Call::Forget(key, former), refusal, now)
    }

    pub(super) fn clean_up(&mut self, call: Call, refusal: Refusal, now: Tick) -> Step {
        self.activity = Activity::CleaningUp {
            give_up: now + FINAL_WAIT,
            call: Box::new(call.clone()),
            retries: 3,
            refusal,
        };
        Step::Ask(call)
    }
}
