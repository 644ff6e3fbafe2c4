//! The state machine of a held lease, from the grant to its end, for `dblock run` and
//! for programs that use the library. Pure.
//!
//! It receives events with their times, and returns the next request for the store. It does
//! no I/O and reads no clock. Its invariants, for any order of events:
//!
//! - The lease may be used only once it has more than half of its TTL left.
//! - It counts as lost once the protected work must begin to stop ([`sigterm_at`](super::Timeline::sigterm_at)),
//!   whether or not the store responds.
//! - It checks its row about every 10 s, whatever the TTL: by a read (a *peek*), or else by an early
//!   renewal. Neither moves a deadline forward.
//! - A loss is permanent, even if a later renewal succeeds.
//! - The row is kept for as long as possible until the release, because a holder needs time to
//!   stop after a loss.
//! - It ends exactly once.

mod last_try;
mod vocabulary;

use std::time::Duration;

use self::last_try::LastTry;
use crate::lease::REFUSAL_PATIENCE;
use crate::lease::call::Reply;
use crate::lock::{Holder, Revocation};
use crate::store::{End, Released, Renewed, StoreError};
use crate::system::clock::Tick;

pub use vocabulary::Loss;
pub(crate) use vocabulary::{LeaseEnd, LeasePlan, ReleaseReason, Renewal, StoreRequest};

/// How long to keep trying to delete the row of a lost lease.
const LOST_RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Hash)]
enum LeasePhase {
    /// The lease must be renewed once before it may be used.
    Proving {
        by: Tick,
    },
    Held,
    Releasing(Releasing),
    /// The row is no longer ours, or must stay. Only the history entry remains to be written.
    Leaving,
    Done,
}

#[derive(Clone, Debug, Hash)]
struct Releasing {
    end: End,
    give_up: Tick,
    /// The default value of `give_up`; see [`HeldLease::hurry_release`].
    usual_limit: Tick,
    /// Whether the release may take longer than `usual_limit`.
    may_take_longer: bool,
    /// Until when the release is of use even if the lease has expired.
    useful_until: Tick,
    /// When the store first refused the release.
    refused_since: Option<Tick>,
    retry_at: Option<Tick>,
    /// Whether an earlier attempt may have worked.
    outcome_unknown: bool,
    last_error: Option<StoreError>,
}

impl Releasing {
    /// Returns the deadline for retrying a release that the store refuses.
    fn refusal_retry_deadline(&self, expiry: Tick, now: Tick) -> Tick {
        if self.may_take_longer {
            let patience_ends = self.refused_since.unwrap_or(now) + REFUSAL_PATIENCE;
            expiry.max(self.useful_until).min(patience_ends)
        } else {
            now
        }
    }

    /// Notes that the store has refused the release, and returns whether to try again.
    fn note_refusal(&mut self, expiry: Tick, now: Tick) -> bool {
        self.refused_since.get_or_insert(now);
        let end = self.refusal_retry_deadline(expiry, now);
        self.give_up = self.give_up.max(end);
        now < end
    }
}

/// A lease that was granted.
#[derive(Clone, Debug, Hash)]
pub(crate) struct HeldLease {
    plan: LeasePlan,
    phase: LeasePhase,
    /// When the last successful acquire or renewal was sent.
    sent: Tick,
    /// Only renewals sent from this time on confirm the lease.
    prove_from: Tick,
    /// When the next renewal is due; `None` while one is in flight, or if the row is not ours.
    renew_at: Option<Tick>,
    /// When the last call that showed the row was sent; `None` while a read is in flight.
    row_seen_at: Option<Tick>,
    /// The number of renewals that have failed in a row, not counting early ones.
    failures: u32,
    last_error: Option<String>,
    last_try: LastTry,
    lost: Option<Loss>,
    /// Whether the row is known not to be ours, or the store can no longer be called.
    gone: bool,
    /// The reason the lease could not be confirmed.
    rejection: Option<String>,
    /// The error of a failed release.
    release_error: Option<StoreError>,
    /// Why the replicas have not confirmed the release, which the store itself has made.
    replication_error: Option<StoreError>,
}

impl HeldLease {
    /// Returns the machine for a lease whose request was sent at `sent`.
    pub(crate) fn begin(plan: LeasePlan, sent: Tick, now: Tick) -> Self {
        let (phase, renew_at) = if plan.timeline.may_start(sent, now) {
            (LeasePhase::Held, plan.timeline.renew_at(sent))
        } else {
            let by = now + plan.timeline.call_timeout();
            (LeasePhase::Proving { by }, now)
        };

        Self {
            plan,
            phase,
            sent,
            prove_from: sent,
            renew_at: Some(renew_at),
            row_seen_at: Some(sent),
            failures: 0,
            last_error: None,
            last_try: LastTry::default(),
            lost: None,
            gone: false,
            rejection: None,
            release_error: None,
            replication_error: None,
        }
    }

    /// Returns whether the lease needs a renewal before it may be used.
    pub(crate) fn needs_confirming_renewal(&self) -> bool {
        matches!(self.phase, LeasePhase::Proving { .. })
    }

    /// Begins to release a lease that was not proven in time. Returns the reason, once it is rejected.
    pub(crate) fn reject_if_unconfirmed(&mut self, now: Tick) -> Option<&str> {
        self.reject_if_expired(now);
        if let LeasePhase::Proving { by } = self.phase
            && now >= by
        {
            let why = self
                .last_error()
                .unwrap_or_else(|| "the database did not answer in time for this TTL".to_owned());
            self.reject(why, now);
        }
        self.rejection.as_deref()
    }

    /// Requires a fresh renewal to confirm the lease.
    pub(crate) fn require_confirming_renewal(&mut self, now: Tick) {
        self.prove_from = now;
        if self.renew_at.is_some() {
            self.renew_at = Some(now);
        }
    }

    /// Returns whether the lease has been renewed since [`HeldLease::require_confirming_renewal`].
    pub(crate) fn is_confirmed_by_renewal(&self) -> bool {
        self.sent >= self.prove_from
    }

    /// Returns whether the release has started or finished.
    pub(crate) fn has_begun_release(&self) -> bool {
        matches!(
            self.phase,
            LeasePhase::Releasing(_) | LeasePhase::Leaving | LeasePhase::Done
        )
    }

    pub(crate) fn is_over(&self) -> bool {
        matches!(self.phase, LeasePhase::Done)
    }

    /// Returns how the lease ended, once it is over.
    pub(crate) fn take_outcome(&mut self) -> Option<LeaseEnd> {
        if !self.is_over() {
            return None;
        }

        let outcome = if let Some(why) = self.rejection.take() {
            LeaseEnd::Unproven(why)
        } else if let Some(loss) = &self.lost {
            LeaseEnd::Lost(loss.clone())
        } else if let Some(error) = self.release_error.take() {
            LeaseEnd::NotReleased(error)
        } else {
            LeaseEnd::Released
        };
        Some(outcome)
    }

    /// Returns the error if the release has failed.
    pub(crate) fn release_error(&self) -> Option<&StoreError> {
        self.release_error.as_ref()
    }

    /// Returns the error if the lease is released, but a failover may lose how its work has ended.
    pub(crate) fn replication_error(&self) -> Option<&StoreError> {
        self.replication_error.as_ref()
    }

    /// Marks the lease as lost if its deadline has passed. Returns the loss, if any.
    pub(crate) fn check_for_loss(&mut self, now: Tick) -> Option<&Loss> {
        if matches!(self.phase, LeasePhase::Held) && now >= self.lost_at() && self.lost.is_none() {
            self.mark_lost(Loss::Late(self.last_error.clone()));
        }
        self.lost.as_ref()
    }

    /// Marks the lease as lost. Its row is kept until the release.
    pub(crate) fn mark_lost(&mut self, loss: Loss) {
        self.lost.get_or_insert(loss);
    }

    /// Returns the last renewal error, unless a renewal has succeeded since.
    pub(crate) fn last_error(&self) -> Option<String> {
        self.last_error.clone()
    }

    /// Returns when the lease counts as lost unless it is renewed.
    pub(crate) fn lost_at(&self) -> Tick {
        self.plan.timeline.sigterm_at(self.sent)
    }

    /// Returns when the protected work must have stopped.
    pub(crate) fn kill_at(&self) -> Tick {
        self.plan.timeline.kill_at(self.sent)
    }

    /// Returns when the store may grant the key to others.
    pub(crate) fn expires_at(&self) -> Tick {
        self.plan.timeline.expires_at(self.sent)
    }

    /// Returns whether the store has reported that the lease is gone or has another owner.
    pub(crate) fn is_gone_or_taken_over(&self) -> bool {
        matches!(self.lost, Some(Loss::Taken(_)))
    }

    /// Returns whether others may have been granted the key.
    pub(crate) fn may_be_taken(&self, now: Tick) -> bool {
        self.gone || now >= self.expires_at()
    }

    /// Returns the time left for the protected work.
    pub(crate) fn time_left(&self, now: Tick) -> Duration {
        if self.is_over() || self.is_gone_or_taken_over() {
            Duration::ZERO
        } else {
            self.kill_at() - now
        }
    }

    /// Returns when [`HeldLease::next_step`] must be called at the latest.
    pub(crate) fn wake_at(&self) -> Option<Tick> {
        let (next_call, deadline) = match &self.phase {
            LeasePhase::Proving { by } => (self.renew_at, *by),
            // After a loss there are no peeks and no deadline. Renewals may go on, to keep the row
            // until the release.
            LeasePhase::Held if self.lost.is_some() => return self.renew_at,
            LeasePhase::Held => (self.peek_at().or(self.renew_at), self.lost_at()),
            LeasePhase::Releasing(releasing) => (releasing.retry_at, releasing.give_up),
            LeasePhase::Leaving | LeasePhase::Done => return None,
        };

        match next_call {
            Some(next_call) => Some(next_call.min(deadline)),
            None => Some(deadline),
        }
    }

    /// Handles the answer to a call that was sent at `sent`.
    pub(crate) fn on_reply(&mut self, sent: Tick, reply: Reply, now: Tick) -> Option<Renewal> {
        if let Reply::Renewed(Err(error)) | Reply::Released(Err(error)) = &reply {
            self.last_try.note_failure(error, now - sent);
        }

        match reply {
            Reply::Renewed(Ok(Renewed::Extended)) => return Some(self.on_renewal(sent, now)),
            Reply::Renewed(Err(error)) => return self.on_failed_renewal(&error, sent, now),
            Reply::Renewed(Ok(Renewed::Lost(rows))) => self.on_takeover(rows, now),
            Reply::Renewed(Ok(Renewed::Revoked(revocation))) => self.on_revocation(revocation, now),
            Reply::Peeked { is_intact } => self.on_peek(is_intact, sent, now),
            Reply::Released(answer) => self.on_release(answer, now),
            Reply::Unconfirmed(answer, error) => self.on_unreplicated_release(answer, error, now),
            Reply::Gone => self.on_dead_thread(now),
            Reply::Acquired(_)
            | Reply::Looked(_)
            | Reply::CheckedIn(_)
            | Reply::MarkChecked(_)
            | Reply::Queued(_)
            | Reply::Recorded(_)
            | Reply::CountedAsSuccess(_)
            | Reply::ScheduleRead(_)
            | Reply::UnreportedRun(_)
            | Reply::Skipped(_)
            | Reply::Forgot(_) => {}
        }
        None
    }

    /// Releases the lease when the work is done, or has stopped after a loss.
    pub(crate) fn release(&mut self, end: End, now: Tick) {
        let reason = match self.check_for_loss(now) {
            Some(_) => ReleaseReason::AfterLoss,
            None => ReleaseReason::Voluntary,
        };
        // A holder that obeys a revocation in time does not keep the key closed.
        if matches!(self.lost, Some(Loss::Revoked(_))) && now < self.kill_at() {
            self.begin_release(End::Dropped, ReleaseReason::Voluntary, now);
        } else {
            self.begin_release(end, reason, now);
        }
    }

    /// Like [`Self::release`], for a caller that knows why its work has ended. Does nothing if the
    /// release has already begun.
    pub(crate) fn begin_release(&mut self, end: End, reason: ReleaseReason, now: Tick) {
        if self.has_begun_release() {
            return;
        }

        self.renew_at = None;
        let is_lost = reason == ReleaseReason::AfterLoss;
        let row_must_stay = is_lost && self.plan.delays_after_loss;
        if self.gone || row_must_stay {
            self.phase = LeasePhase::Leaving;
            return;
        }

        self.last_try.allow_another();
        // The report of a loss must not be delayed for long.
        let limit = self.plan.timeline.call_timeout();
        let timeout = if is_lost {
            limit.min(LOST_RELEASE_TIMEOUT)
        } else {
            limit * 2
        };
        self.phase = LeasePhase::Releasing(Releasing {
            end,
            give_up: now + timeout,
            usual_limit: now + timeout,
            may_take_longer: !is_lost,
            useful_until: now,
            refused_since: None,
            retry_at: Some(now),
            outcome_unknown: false,
            last_error: None,
        });
    }

    /// Retries the pending release at least until `deadline`.
    pub(crate) fn retry_release_until(&mut self, deadline: Tick) {
        if let LeasePhase::Releasing(releasing) = &mut self.phase {
            releasing.useful_until = releasing.useful_until.max(deadline);
            releasing.give_up = releasing.give_up.max(deadline);
        }
    }

    /// Gives the pending release up with the next step.
    pub(crate) fn give_up_release(&mut self, now: Tick) {
        if let LeasePhase::Releasing(releasing) = &mut self.phase {
            releasing.give_up = now;
        }
    }

    /// Gives the pending release no more than its usual time.
    pub(crate) fn hurry_release(&mut self) {
        if let LeasePhase::Releasing(releasing) = &mut self.phase {
            releasing.give_up = releasing.usual_limit;
            releasing.may_take_longer = false;
        }
    }

    /// Ends without touching the row, because the protected work is still running.
    pub(crate) fn abandon(&mut self) {
        self.gone = true;
        self.phase = LeasePhase::Leaving;
    }

    /// Returns the next call that is due. Repeat it until it returns `None`.
    #[must_use]
    pub(crate) fn next_step(&mut self, now: Tick) -> Option<StoreRequest> {
        // Called for their effects: each notes a deadline that has passed.
        self.reject_if_unconfirmed(now);
        self.check_for_loss(now);

        if let Some(limit) = self.due_call_deadline(now)
            && self
                .last_try
                .claim_if_due(limit, self.plan.timeline.retry_pause(), now)
        {
            return Some(StoreRequest::ForgetRefusals);
        }

        if let Some(peek_at) = self.peek_at()
            && let Some(renew_at) = self.renew_at
            && (peek_at..renew_at).contains(&now)
        {
            self.row_seen_at = None;
            let deadline = self.plan.timeline.peek_deadline(renew_at, now);
            return Some(StoreRequest::Peek(deadline));
        }

        match &mut self.phase {
            LeasePhase::Proving { .. } | LeasePhase::Held if is_due(self.renew_at, now) => {
                self.renew_at = None;
                Some(StoreRequest::Renew)
            }
            LeasePhase::Releasing(releasing) if now >= releasing.give_up => {
                let error = releasing.last_error.take().unwrap_or_else(|| {
                    StoreError::Unavailable("the database is not responding".into())
                });
                self.abandon_release(error);
                None
            }
            LeasePhase::Releasing(releasing) if is_due(releasing.retry_at, now) => {
                releasing.retry_at = None;
                Some(StoreRequest::Release(releasing.end))
            }
            LeasePhase::Leaving => {
                self.phase = LeasePhase::Done;
                Some(StoreRequest::Record)
            }
            LeasePhase::Proving { .. }
            | LeasePhase::Held
            | LeasePhase::Releasing(_)
            | LeasePhase::Done => None,
        }
    }

    /// If a call is due, returns the deadline for retrying it after refusals by the store.
    fn due_call_deadline(&self, now: Tick) -> Option<Tick> {
        let (due_at, limit) = match &self.phase {
            LeasePhase::Proving { by } => (self.renew_at?, *by),
            LeasePhase::Held => (self.renew_at?, self.lost_at()),
            LeasePhase::Releasing(releasing) => (
                releasing.retry_at?,
                releasing.refusal_retry_deadline(self.expires_at(), now),
            ),
            LeasePhase::Leaving | LeasePhase::Done => return None,
        };
        (now >= due_at).then_some(limit)
    }

    /// Returns when to read the row. That is always before the next renewal.
    fn peek_at(&self) -> Option<Tick> {
        let is_healthy = matches!(self.phase, LeasePhase::Held)
            && self.lost.is_none()
            && self.last_error.is_none();
        if !is_healthy {
            return None;
        }
        self.plan
            .timeline
            .peek_at(self.row_seen_at?, self.renew_at?)
    }

    /// Handles the result of a peek. Any doubt brings the renewal forward, which finds the primary
    /// and decides.
    fn on_peek(&mut self, is_intact: bool, sent: Tick, now: Tick) {
        self.row_seen_at = Some(sent);
        if !is_intact && let Some(renew_at) = self.renew_at {
            self.renew_at = Some(renew_at.min(now));
        }
    }

    fn on_renewal(&mut self, sent: Tick, now: Tick) -> Renewal {
        let took = now - sent;
        self.reject_if_expired(now);

        self.sent = self.sent.max(sent);
        self.row_seen_at = Some(self.sent);
        self.renew_at = Some(if self.is_confirmed_by_renewal() {
            self.plan.timeline.renew_at(self.sent).max(now)
        } else {
            now
        });
        self.last_error = None;
        self.last_try = LastTry::default();

        if let LeasePhase::Proving { .. } = self.phase {
            if self.plan.timeline.may_start(self.sent, now) {
                self.phase = LeasePhase::Held;
            } else {
                let took = humantime::format_duration(took);
                let why =
                    format!("the database took {took} to answer, which is too long for this TTL");
                self.reject(why, now);
            }
        }

        Renewal::Renewed {
            took,
            failures: std::mem::take(&mut self.failures),
        }
    }

    fn on_failed_renewal(&mut self, error: &StoreError, sent: Tick, now: Tick) -> Option<Renewal> {
        let is_refusal = matches!(error, StoreError::Denied(_));
        let error = error.to_string();
        match &self.phase {
            LeasePhase::Proving { .. } if !is_refusal => {
                self.reject(error, now);
                return None;
            }
            LeasePhase::Proving { .. } | LeasePhase::Held => {}
            LeasePhase::Releasing(_) | LeasePhase::Leaving | LeasePhase::Done => return None,
        }

        // An outage that is over before the renewal is due is not worth a warning.
        let is_early =
            sent < self.plan.timeline.renew_at(self.sent) && self.is_confirmed_by_renewal();
        if !is_early {
            self.failures = self.failures.saturating_add(1);
        }

        // The first retry is immediate, because idle connections are dropped routinely.
        let pause = match self.last_error.replace(error.clone()) {
            None => Duration::ZERO,
            Some(_) => self.plan.timeline.retry_pause(),
        };
        self.renew_at = Some(now + pause);

        Some(Renewal::Failed {
            error,
            failures: self.failures,
        })
    }

    /// Handles a response that the row is no longer ours.
    fn on_takeover(&mut self, rows: Vec<Holder>, now: Tick) {
        self.gone = true;
        self.renew_at = None;
        if self.needs_confirming_renewal() {
            let why = "another holder was granted the key before the lease could be used";
            self.reject(why.to_owned(), now);
        } else if !self.is_over() {
            // This replaces `Loss::Late`: the holder must learn that no time is left.
            self.lost = Some(Loss::Taken(rows));
        }
    }

    /// Handles a revocation. The row stays ours until the release.
    fn on_revocation(&mut self, revocation: Revocation, now: Tick) {
        self.renew_at = None;
        match &self.phase {
            LeasePhase::Proving { .. } => self.reject(format!("it was {revocation}"), now),
            LeasePhase::Held => self.mark_lost(Loss::Revoked(revocation)),
            // The work has stopped already.
            LeasePhase::Releasing(_) | LeasePhase::Leaving | LeasePhase::Done => {}
        }
    }

    fn on_dead_thread(&mut self, now: Tick) {
        self.gone = true;
        self.renew_at = None;
        match &self.phase {
            LeasePhase::Proving { .. } => self.reject(Loss::Died.to_string(), now),
            LeasePhase::Held => self.mark_lost(Loss::Died),
            LeasePhase::Releasing(_) => {
                self.abandon_release(StoreError::Unavailable(Loss::Died.to_string().into()));
            }
            LeasePhase::Leaving | LeasePhase::Done => {}
        }
    }

    /// Ends because no more calls to the store can be made.
    pub(crate) fn end_without_store(&mut self, now: Tick) {
        self.on_dead_thread(now);
        self.phase = LeasePhase::Done;
    }

    /// Rejects an unconfirmed lease that has run out. A renewal would revive its row without
    /// checking the others, although a holder with a different number of slots may have arrived.
    fn reject_if_expired(&mut self, now: Tick) {
        if self.needs_confirming_renewal() && now >= self.kill_at() {
            let why = "the lease expired before it could be used: the database or this host is too \
                       slow for this TTL";
            self.reject(why.to_owned(), now);
        }
    }

    fn reject(&mut self, why: String, now: Tick) {
        self.rejection = Some(why);
        self.begin_release(End::Dropped, ReleaseReason::Voluntary, now);
    }

    fn on_release(&mut self, answer: Result<Released, StoreError>, now: Tick) {
        let expiry = self.expires_at();
        let LeasePhase::Releasing(releasing) = &mut self.phase else {
            return;
        };

        match answer {
            Ok(answer) => {
                if answer == Released::NotHeld && !releasing.outcome_unknown {
                    self.mark_lost(Loss::Taken(Vec::new()));
                }
                self.replication_error = None;
                self.phase = LeasePhase::Done;
            }
            Err(error) => {
                let is_worth_retrying = match error {
                    // After a failover another server will accept the write.
                    StoreError::ReadOnly(_) => true,
                    StoreError::Denied(_) => releasing.note_refusal(expiry, now),
                    _ => error.is_retryable(),
                };
                if is_worth_retrying {
                    releasing.outcome_unknown |= error.outcome_unknown();
                    releasing.retry_at = Some(now + self.plan.timeline.retry_pause());
                    releasing.last_error = Some(error);
                } else {
                    self.abandon_release(error);
                }
            }
        }
    }

    /// Handles a release that the replicas have not confirmed. It is repeated like one that has
    /// failed, because the store may have a new primary.
    fn on_unreplicated_release(&mut self, answer: Released, error: StoreError, now: Tick) {
        let LeasePhase::Releasing(releasing) = &mut self.phase else {
            return;
        };
        let was_lost = answer == Released::NotHeld && !releasing.outcome_unknown;
        releasing.outcome_unknown = true;
        releasing.retry_at = Some(now + self.plan.timeline.retry_pause());

        self.replication_error = Some(error);
        if was_lost {
            self.mark_lost(Loss::Taken(Vec::new()));
        }
    }

    /// Abandons the release. Unless the store has made it without its replicas, the row is left to
    /// expire.
    fn abandon_release(&mut self, error: StoreError) {
        if self.replication_error.is_none() {
            self.release_error = Some(error);
        }
        self.phase = LeasePhase::Done;
    }
}

fn is_due(moment: Option<Tick>, now: Tick) -> bool {
    moment.is_some_and(|moment| now >= moment)
}

#[cfg(test)]
mod tests;
