//! Deadlines, error handling and cleanup of an acquisition.

use std::time::Duration;

use super::{
    AbortReason, Acquisition, Activity, Cleanup, FINAL_WAIT, NextCall, Refusal, Step, WaitLimit,
    backoff,
};
use crate::lease::REFUSAL_PATIENCE;
use crate::lease::call::{Call, Reply};
use crate::lock::Grant;
use crate::schedule::Stage;
use crate::store::{End, StoreError, phrases};
use crate::system::clock::Tick;

/// How often a call that cleans up is repeated. The connection may break, especially after a
/// cancelled call, and a cluster may refuse a write.
const CLEANUP_RETRIES: u32 = 3;

impl Acquisition {
    /// Returns the deadline of a call that is made now and may `sleep` in the key's queue.
    /// [`Self::deadline`] only decides whether the call is made. Once made, a call gets enough time
    /// to succeed, even past that deadline.
    pub(super) fn call_deadline(&self, sleep: Duration, now: Tick) -> Option<Tick> {
        let deadline = self.deadline()?;
        if self.store_contact.has_responded() || self.wanted.outwaits_outage {
            Some((deadline + FINAL_WAIT).max(now + sleep + self.time_for_a_call()))
        } else {
            // Until the store responds, all calls share one timeout. Pauses do not count towards
            // it.
            Some((deadline + self.store_contact.paused()).max(now))
        }
    }

    /// Returns the time for a login and an answer.
    fn time_for_a_call(&self) -> Duration {
        self.wanted.connect_timeout + FINAL_WAIT
    }

    /// Returns the deadline for retrying errors. The first contact has its own timeout. After a
    /// response, a waiter retries for its whole wait. A scheduled job always does, because
    /// nothing would restart it, and so does a service.
    pub(super) fn deadline(&self) -> Option<Tick> {
        let first_contact = self.wanted.connect_timeout;
        let contact_ends = self.first_call_at + first_contact;
        let end = match self.wanted.wait_limit {
            WaitLimit::For(length) if self.wanted.outwaits_outage => {
                contact_ends.max(self.started + length)
            }
            WaitLimit::For(length) if self.store_contact.has_responded() => self.started + length,
            WaitLimit::Forever
                if self.store_contact.has_responded() || self.wanted.outwaits_outage =>
            {
                return None;
            }
            _ => contact_ends,
        };

        Some(match self.key.settled_at() {
            Some(settled_at) => end.max(settled_at + first_contact),
            None => end,
        })
    }

    /// Returns when the wait ends. A settling server extends it at most once.
    pub(super) fn wait_ends_at(&self) -> Option<Tick> {
        let end = self.own_wait_ends_at()?;
        Some(match self.key.settled_at() {
            Some(settled_at) if self.settling().is_some() => end.max(settled_at),
            _ => end,
        })
    }

    /// Returns when the wait ends that the caller has asked for.
    pub(super) fn own_wait_ends_at(&self) -> Option<Tick> {
        match self.wanted.wait_limit {
            WaitLimit::None => Some(self.started),
            WaitLimit::For(length) => Some(self.started + length),
            WaitLimit::Forever => None,
        }
    }

    /// Returns the server's remaining settling time, unless an operator has blocked the key.
    pub(crate) fn settling(&self) -> Option<Duration> {
        self.key.settling()
    }

    pub(super) fn is_over(&self, now: Tick) -> bool {
        self.wait_ends_at().is_some_and(|end| now >= end)
    }

    pub(super) fn failed(&mut self, error: StoreError, now: Tick) -> Step {
        if self.aborted.is_some() {
            self.store_contact.failed_after_cancel(error);
            return self.give_up(now);
        }

        match error {
            StoreError::Transient(_) => self.store_contact.responded(),
            StoreError::Denied(_) => self.store_contact.refused(now),
            _ => {}
        }
        let is_too_late = self
            .deadline_for(&error)
            .is_some_and(|moment| now >= moment);
        if self.is_fatal(&error) || is_too_late {
            return self.end(self.failure(error), now);
        }

        self.stray_rows.forget_oldest();
        self.retries.reset_count();
        let is_refused_login =
            matches!(error, StoreError::Denied(_)) && !phrases::is_failed_password_command(&error);
        let mut failures = self.store_contact.failed(error, now);

        if is_refused_login {
            // Each attempt reads the password again, but the store does not resend a refused
            // password to the server.
            return self.pause(backoff::FAILURES_TO_A_SECOND, now);
        }
        // Back off longer, because all the other starts in this second may have filled the server.
        // The exception is a start that may have left a row behind, and must remove it soon.
        if self.wanted.scheduled_start.is_some() && !self.stray_rows.has_own() {
            failures = failures.saturating_add(backoff::FAILURES_TO_A_SECOND);
        }
        self.pause(failures, now)
    }

    /// Returns the latest error and how long the store has been failing, during the pause before a
    /// retry. No call is in flight then, so the caller has time to notify somebody.
    pub(crate) fn outage(&self, now: Tick) -> Option<(&StoreError, Duration)> {
        if !self.is_pausing() {
            return None;
        }
        let error = self.store_contact.last_error()?;
        let since = self.store_contact.failing_since()?;
        Some((error, now - since))
    }

    /// Returns whether an error is not worth another attempt.
    fn is_fatal(&self, error: &StoreError) -> bool {
        let does_not_wait = self.wanted.wait_limit == WaitLimit::None;
        match error {
            // After a first connection, the server may be restarting, and the request may have
            // taken effect.
            StoreError::Unreachable(_) => does_not_wait && self.store_contact.is_first_call(),
            // A failover may be under way, and the next primary may have this caller's row.
            StoreError::ReadOnly(_) => {
                does_not_wait
                    && !self.store_contact.has_returned_rows()
                    && !self.stray_rows.has_own()
            }
            // The password may be changing, or the service behind `password-command` may be down.
            StoreError::Denied(_) => {
                let has_no_second_chance = self.wanted.scheduled_start.is_some()
                    && phrases::is_failed_password_command(error);
                !(self.is_waiting() || self.stray_rows.has_own() || has_no_second_chance)
            }
            other => !other.is_retryable(),
        }
    }

    /// Returns whether the acquisition has begun to wait: for the key, or for the store to recover.
    fn is_waiting(&self) -> bool {
        let has_met_obstacle = self.store_contact.has_returned_rows()
            || self.store_contact.last_error().is_some()
            || self.check_ins.before_attempt() == Some(Stage::Polling);
        has_met_obstacle && self.wanted.wait_limit != WaitLimit::None
    }

    /// Returns until when an error is retried.
    fn deadline_for(&self, error: &StoreError) -> Option<Tick> {
        let was_never_writable =
            matches!(error, StoreError::ReadOnly(_)) && !self.store_contact.has_returned_rows();
        // The URL may name a replica, and then waiting would never end.
        if was_never_writable && self.wanted.scheduled_start.is_none() {
            return Some(self.started + self.wanted.connect_timeout);
        }

        if matches!(error, StoreError::Denied(_))
            && let Some(since) = self.store_contact.refused_since()
        {
            let end = since + REFUSAL_PATIENCE;
            return Some(self.deadline().map_or(end, |deadline| deadline.min(end)));
        }

        self.deadline()
    }

    /// Backs off before the next attempt.
    pub(super) fn pause(&mut self, times: u32, now: Tick) -> Step {
        let interval = backoff::after_failures(times, self.wanted.wait_limit);
        let pause = self.rng.jitter(interval);
        self.store_contact.note_pause(pause);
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
        if let Some(error) = self.store_contact.take_last_error() {
            return self.failure(error);
        }

        let limit = humantime::format_duration(self.wanted.connect_timeout);
        let text = format!("no answer from the database within {limit}");
        self.failure(StoreError::Unreachable(
            phrases::with_advice_for_slow_server(&text),
        ))
    }

    /// Returns the refusal for the last error. Once the store has answered, `--wait` says how long
    /// it is retried, so a longer `--connect-timeout` would not have helped.
    fn failure(&self, error: StoreError) -> Refusal {
        let has_waited = self.queue.id().is_some() && self.wanted.scheduled_start.is_none();
        match error {
            StoreError::Unreachable(text) if has_waited => {
                let text = phrases::without_advice_for_slow_server(&text);
                Refusal::WaitEndedInOutage(StoreError::Unreachable(text))
            }
            error => Refusal::Failed(error),
        }
    }

    /// Gives up, after removing any rows left by earlier attempts.
    pub(super) fn end(&mut self, refusal: Refusal, now: Tick) -> Step {
        let mut owners = self.stray_rows.take_own();
        if let Some(waiter) = self.queue.leave() {
            owners.push(waiter);
        }

        if owners.is_empty() {
            return Step::End(refusal);
        }
        let key = self.wanted.key.clone();
        self.clean_up(Call::Forget(key, owners), refusal, now)
    }

    /// Gives up, after releasing a grant that is not needed.
    pub(super) fn release_and_end(&mut self, grant: Grant, refusal: Refusal, now: Tick) -> Step {
        self.clean_up(Call::Release(grant, End::Dropped, None), refusal, now)
    }

    fn clean_up(&mut self, call: Call, refusal: Refusal, now: Tick) -> Step {
        let limit = match refusal {
            // Be brief: somebody is waiting for dblock to exit, or the store has already failed.
            Refusal::Interrupted(_) | Refusal::Failed(_) | Refusal::WaitEndedInOutage(_) => {
                FINAL_WAIT
            }
            _ => self.time_for_a_call(),
        };
        self.activity = Activity::CleaningUp(Cleanup {
            give_up: now + limit,
            call: Box::new(call.clone()),
            retries_left: CLEANUP_RETRIES,
            refusal,
        });
        Step::Ask(call)
    }

    pub(super) fn cleanup_answered(
        &mut self,
        mut cleanup: Cleanup,
        reply: &Reply,
        now: Tick,
    ) -> Step {
        if let Reply::Released(Err(error)) | Reply::Forgot(Err(error)) = reply
            && error.is_retryable()
            && cleanup.retries_left > 0
        {
            cleanup.retries_left -= 1;
            let call = Call::clone(&cleanup.call);
            self.activity = Activity::CleaningUp(cleanup);
            return Step::Ask(call);
        }

        match *cleanup.call {
            // The other stray rows come next.
            Call::Release(..) => self.end(cleanup.refusal, now),
            _ => Step::End(cleanup.refusal),
        }
    }
}
