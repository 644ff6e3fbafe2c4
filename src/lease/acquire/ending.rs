//! How an acquisition ends without a lease: its deadlines, the errors that it retries, and cleanup.
//!
//! There are three deadlines. Each is `None` if there is no limit.
//!
//! | method | says until when |
//! |---|---|
//! | `wait_ends_at` | a busy key is waited for |
//! | `retry_deadline` | a failed call is retried; `retry_deadline_for` adapts it to the error |
//! | `call_deadline` | one call may run before it is cancelled |
//!
//! A failed call goes to `on_store_error`, which either pauses before a retry or gives up. Giving
//! up takes a [`Refusal`], the reason that the caller gets. `clean_up_and_end` first removes what
//! this process has left in the store, and `on_cleanup_reply` then returns the refusal.

use std::time::Duration;

use super::parts::HoldBack;
use super::{
    AbortReason, Acquisition, Activity, Cleanup, EXTRA_CALL_TIME, NextCall, Refusal, Step,
    WaitLimit, backoff,
};
use crate::lease::REFUSAL_PATIENCE;
use crate::lease::call::{Call, Reply};
use crate::lock::Grant;
use crate::problem::{Advice, problem};
use crate::schedule::Stage;
use crate::store::{End, StoreError};
use crate::system::clock::Tick;

/// How often a call that cleans up is repeated. The connection may break, especially after a
/// cancelled call, and a cluster may refuse a write.
const CLEANUP_RETRIES: u32 = 3;

impl Acquisition {
    /// Returns when to cancel a call that is made now, and may `sleep` in the key's queue.
    pub(super) fn call_deadline(&self, sleep: Duration, now: Tick) -> Option<Tick> {
        let deadline = self.retry_deadline()?;
        if self.store_contact.has_responded() || self.wanted.outwaits_outage {
            // The call gets enough time to succeed, even if it is made just before the deadline.
            Some((deadline + EXTRA_CALL_TIME).max(now + sleep + self.call_timeout()))
        } else {
            // Until the store responds, all calls share one `--connect-timeout`. The pauses between
            // them do not count towards it.
            Some((deadline + self.store_contact.total_pause()).max(now))
        }
    }

    /// Returns how long one call may take, including a login.
    fn call_timeout(&self) -> Duration {
        self.wanted.connect_timeout + EXTRA_CALL_TIME
    }

    /// Returns until when failed calls are retried.
    ///
    /// A store that has never responded gets `--connect-timeout`. Once it has responded, a caller
    /// with `--wait` retries for its whole wait. With `outwaits_outage`, the caller does so even
    /// without a response: that is for services, and for scheduled jobs, which nothing would
    /// restart.
    pub(super) fn retry_deadline(&self) -> Option<Tick> {
        let connect_timeout = self.wanted.connect_timeout;
        let first_response_deadline = self.first_call_at + connect_timeout;
        let end = match self.wanted.wait_limit {
            WaitLimit::For(wait) if self.wanted.outwaits_outage => {
                first_response_deadline.max(self.started + wait)
            }
            WaitLimit::For(wait) if self.store_contact.has_responded() => self.started + wait,
            WaitLimit::Forever
                if self.store_contact.has_responded() || self.wanted.outwaits_outage =>
            {
                return None;
            }
            _ => first_response_deadline,
        };

        // Leave time to connect after a restarted Redis has begun to grant again.
        Some(match self.key.grants_resume_at() {
            Some(grants_resume_at) => end.max(grants_resume_at + connect_timeout),
            None => end,
        })
    }

    /// Returns when to stop waiting for a busy key. A Redis that has restarted grants no lease for a
    /// while, which is called *settling*. That may extend the caller's wait, but only once.
    pub(super) fn wait_ends_at(&self) -> Option<Tick> {
        let end = self.requested_wait_ends_at()?;
        Some(match self.key.grants_resume_at() {
            Some(grants_resume_at) if self.settling_time_left().is_some() => {
                end.max(grants_resume_at)
            }
            _ => end,
        })
    }

    /// Returns the end of the wait that the caller has asked for, without any extension.
    pub(super) fn requested_wait_ends_at(&self) -> Option<Tick> {
        match self.wanted.wait_limit {
            WaitLimit::None => Some(self.started),
            WaitLimit::For(wait) => Some(self.started + wait),
            WaitLimit::Forever => None,
        }
    }

    /// Returns how much longer a restarted Redis is settling: it grants nothing until the leases
    /// that it may have lost have expired. Returns `None` if it is not settling, or if an operator
    /// has blocked the key.
    pub(crate) fn settling_time_left(&self) -> Option<Duration> {
        self.key.settling_time_left()
    }

    pub(super) fn is_wait_over(&self, now: Tick) -> bool {
        self.wait_ends_at().is_some_and(|end| now >= end)
    }

    /// Handles a failed call: pauses before a retry, or gives up if the error is fatal or the time
    /// for retries is over.
    pub(super) fn on_store_error(&mut self, error: StoreError, now: Tick) -> Step {
        if self.aborted.is_some() {
            self.store_contact.note_failure_after_cancel(error);
            return self.end_after_abort(now);
        }

        match error {
            StoreError::Transient(_) => self.store_contact.note_response(),
            StoreError::Denied(_) => self.store_contact.note_denial(now),
            _ => {}
        }
        let is_too_late = self
            .retry_deadline_for(&error)
            .is_some_and(|moment| now >= moment);
        if self.is_fatal(&error) || is_too_late {
            return self.clean_up_and_end(self.refusal_for_error(error), now);
        }

        self.hold_back = HoldBack::OnceStoreIsBack;
        // A long outage must not fill the list of our attempts.
        self.stray_rows.forget_oldest();
        // `retries` counts attempts that were made without a pause, and a pause follows now.
        self.retries.reset_count();

        let is_refused_login =
            matches!(error, StoreError::Denied(_)) && !error.is_failed_password_command();
        let mut failures = self.store_contact.note_failure(error, now);

        if is_refused_login {
            // Retry about once a second. Each attempt reads the password again, and the server gets
            // it only if it differs from the one that was refused.
            return self.pause_before_retry(backoff::FAILURES_FOR_ONE_SECOND_DELAY, now);
        }
        // A scheduled job backs off longer, because the dblock processes that cron has started in
        // the same second may have used up the server's connections. But if it may have left a row
        // behind, it must come back soon to remove that.
        if self.wanted.scheduled_start.is_some() && !self.stray_rows.has_own() {
            failures = failures.saturating_add(backoff::FAILURES_FOR_ONE_SECOND_DELAY);
        }
        self.pause_before_retry(failures, now)
    }

    /// Returns the latest error and how long the store has been failing, during the pause before a
    /// retry. No call is in flight then, so the caller has time to notify somebody.
    pub(crate) fn current_outage(&self, now: Tick) -> Option<(&StoreError, Duration)> {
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
            // Only the very first call fails at once. Later, the server may be restarting, and an
            // earlier request may have taken effect.
            StoreError::Unreachable(_) => does_not_wait && self.store_contact.is_first_call(),
            // A failover may be under way, and the next primary may have this caller's row.
            StoreError::ReadOnly(_) => {
                does_not_wait
                    && !self.store_contact.has_returned_rows()
                    && !self.stray_rows.has_own()
            }
            // The password may be changing, or the service behind `password-command` may be down.
            // So retry if the caller is already waiting, may have a row to remove, or is a
            // scheduled job whose `password-command` has failed: nothing would start that job
            // again.
            StoreError::Denied(_) => {
                let is_scheduled_without_password =
                    self.wanted.scheduled_start.is_some() && error.is_failed_password_command();
                !(self.has_begun_waiting()
                    || self.stray_rows.has_own()
                    || is_scheduled_without_password)
            }
            other => !other.is_retryable(),
        }
    }

    /// Returns whether the acquisition has begun to wait: for the key, or for the store to recover.
    fn has_begun_waiting(&self) -> bool {
        let has_met_obstacle = self.store_contact.has_returned_rows()
            || self.store_contact.last_error().is_some()
            || self.check_ins.stage_before_attempt() == Some(Stage::Polling);
        has_met_obstacle && self.wanted.wait_limit != WaitLimit::None
    }

    /// Returns until when this error is retried. That is [`Self::retry_deadline`], except for a
    /// server that has always been read-only, and for a denied call.
    fn retry_deadline_for(&self, error: &StoreError) -> Option<Tick> {
        let was_never_writable =
            matches!(error, StoreError::ReadOnly(_)) && !self.store_contact.has_returned_rows();
        // The URL may name a replica, and then waiting would never end.
        if was_never_writable && self.wanted.scheduled_start.is_none() {
            return Some(self.started + self.wanted.connect_timeout);
        }

        if matches!(error, StoreError::Denied(_))
            && let Some(since) = self.store_contact.denied_since()
        {
            let end = since + REFUSAL_PATIENCE;
            return Some(
                self.retry_deadline()
                    .map_or(end, |deadline| deadline.min(end)),
            );
        }

        self.retry_deadline()
    }

    /// Pauses before the next attempt, for longer the more `failures` there have been in a row.
    pub(super) fn pause_before_retry(&mut self, failures: u32, now: Tick) -> Step {
        let interval = backoff::retry_delay(failures, self.wanted.wait_limit);
        let pause = self.rng.jitter(interval);
        self.store_contact.note_pause(pause);
        self.activity = Activity::Pausing {
            until: now + pause,
            then: NextCall::Acquire,
        };
        Step::Wait
    }

    /// Gives up after a call was cancelled, because of a signal or a timeout.
    pub(super) fn end_after_abort(&mut self, now: Tick) -> Step {
        let refusal = self.take_abort_refusal();
        self.clean_up_and_end(refusal, now)
    }

    /// Returns the reason to report after a cancelled call: the signal, or else the store's last
    /// error, or else the timeout.
    pub(super) fn take_abort_refusal(&mut self) -> Refusal {
        if let Some(AbortReason::Signal(sig)) = self.aborted {
            return Refusal::Interrupted(sig);
        }
        if let Some(error) = self.store_contact.take_last_error() {
            return self.refusal_for_error(error);
        }

        let limit = humantime::format_duration(self.wanted.connect_timeout);
        let text = problem!("no answer from the database within {limit}");
        self.refusal_for_error(StoreError::Unreachable(
            text.advise(Advice::WaitForSlowServer),
        ))
    }

    /// Returns the refusal that reports `error`. If the store became unreachable while an
    /// unscheduled caller was in the queue, this drops the advice to raise `--connect-timeout`:
    /// `--wait` has limited the retries, so that would not have helped.
    fn refusal_for_error(&self, error: StoreError) -> Refusal {
        let has_waited = self.queue.id().is_some() && self.wanted.scheduled_start.is_none();
        match error {
            StoreError::Unreachable(text) if has_waited => {
                let text = text.without(Advice::WaitForSlowServer);
                Refusal::WaitEndedInOutage(StoreError::Unreachable(text))
            }
            error => Refusal::Failed(error),
        }
    }

    /// Gives up with `refusal`, after removing our entry in the queue and any rows that earlier
    /// attempts may have left.
    pub(super) fn clean_up_and_end(&mut self, refusal: Refusal, now: Tick) -> Step {
        let mut owners = self.stray_rows.take_own();
        if let Some(waiter) = self.queue.leave() {
            owners.push(waiter);
        }

        if owners.is_empty() {
            return Step::End(refusal);
        }
        let key = self.wanted.key.clone();
        self.begin_cleanup(Call::Forget(key, owners), refusal, now)
    }

    /// Gives up, after releasing a grant that is not needed.
    pub(super) fn release_and_end(&mut self, grant: Grant, refusal: Refusal, now: Tick) -> Step {
        self.begin_cleanup(Call::Release(grant, End::Dropped, None), refusal, now)
    }

    /// Makes a `call` that cleans up, and keeps `refusal` until it is answered or times out.
    fn begin_cleanup(&mut self, call: Call, refusal: Refusal, now: Tick) -> Step {
        let limit = match refusal {
            // Be brief: somebody is waiting for dblock to exit, or the store has already failed.
            Refusal::Interrupted(_) | Refusal::Failed(_) | Refusal::WaitEndedInOutage(_) => {
                EXTRA_CALL_TIME
            }
            _ => self.call_timeout(),
        };
        self.activity = Activity::CleaningUp(Cleanup {
            give_up: now + limit,
            call: Box::new(call.clone()),
            retries_left: CLEANUP_RETRIES,
            refusal,
        });
        Step::Ask(call)
    }

    /// Handles the reply to a call that cleans up: repeats it, goes on to the next one, or ends.
    pub(super) fn on_cleanup_reply(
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
            // The grant is dealt with. The entry in the queue and the rows of earlier attempts
            // still have to be removed.
            Call::Release(..) => self.clean_up_and_end(cleanup.refusal, now),
            _ => Step::End(cleanup.refusal),
        }
    }
}
