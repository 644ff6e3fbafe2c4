//! The state machine that acquires a lock: attempts, waiting, unknown outcomes.
//!
//! It receives events with their times, and returns the next step. It does no I/O and
//! reads no clock, so that every order of events can be tested.
//!
//! | file | contents |
//! |---|---|
//! | this one | the events, and an attempt at the key |
//! | `rows.rs` | what the key's rows mean: try again, wait or give up |
//! | `queue.rs`, `shared.rs` | waiting for a busy key; a writer that waits for readers |
//! | `scheduled.rs`, `marks.rs` | the check-ins of `--every`; those of `--once` and `--order` |
//! | `hold_back.rs` | a standby's pause between an outage and a restart |
//! | `ending.rs` | deadlines, errors and cleaning up |
//! | `parts/` | what the machine remembers |

mod backoff;
mod ending;
mod hold_back;
mod marks;
mod parts;
mod queue;
mod rng;
mod rows;
mod scheduled;
mod shared;
mod wanted;

use std::time::Duration;

use self::parts::{
    CheckIns, HoldBack, KeyView, Pending, QueueEntry, Retries, StoreContact, StrayRows,
};
use crate::lease::call::{Call, Reply};
use crate::lock::{Grant, Holder, Owner, Request};
use crate::schedule::ScheduledStart;
use crate::store::{Acquired, End, Place, StoreError};
use crate::system::clock::Tick;
use crate::system::signals::Sig;

pub(crate) use rng::AcquireRng;
pub(crate) use wanted::{AcquireParams, Refusal};
pub(crate) use wanted::{Granted, WaitLimit};

/// An input to the state machine.
#[derive(Debug)]
pub(crate) enum AcquireEvent {
    /// A signal that ends dblock.
    Signal(Sig),
    /// A call's send time and its response.
    Answer(Tick, Reply),
    /// The time given by [`Acquisition::wake_at`] may have been reached.
    Timer,
}

/// An instruction to the event loop.
#[derive(Debug)]
pub(crate) enum Step {
    /// Make this call, and report the answer.
    Ask(Call),
    /// Abort the current call; its answer still arrives.
    Cancel,
    /// Wait for an event, or until [`Acquisition::wake_at`].
    Wait,
    /// The lease is granted.
    Granted(Granted),
    /// The acquisition has ended without a lease.
    End(Refusal),
}

/// Extra time for a call after a signal or a timeout: enough to receive a grant and release it.
const EXTRA_CALL_TIME: Duration = Duration::from_secs(1);

/// The state of a lock acquisition.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Acquisition {
    wanted: AcquireParams,
    started: Tick,
    /// Later than `started` if the caller had to wait for its turn.
    first_call_at: Tick,
    last_attempt_at: Tick,
    rng: AcquireRng,
    activity: Activity,
    aborted: Option<AbortReason>,
    store_contact: StoreContact,
    key: KeyView,
    queue: QueueEntry,
    retries: Retries,
    stray_rows: StrayRows,
    check_ins: CheckIns,
    hold_back: HoldBack,
}

/// The reason for giving up after the current call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum AbortReason {
    /// A signal arrived.
    Signal(Sig),
    /// The call timed out.
    Timeout,
}

#[derive(Clone, Debug, Hash)]
enum Activity {
    /// A call is in flight, and times out at `give_up`.
    Asking {
        give_up: Option<Tick>,
        purpose: Purpose,
    },
    /// Sleeping before the next call.
    Pausing { until: Tick, then: NextCall },
    /// Releasing a contested grant. `rows` are the key's other rows.
    Releasing { owner: Owner, rows: Vec<Holder> },
    /// Removing leftover rows before giving up.
    CleaningUp(Cleanup),
}

/// The last call of an acquisition that ends without a lease.
#[derive(Clone, Debug, Hash)]
struct Cleanup {
    give_up: Tick,
    call: Box<Call>,
    retries_left: u32,
    refusal: Refusal,
}

/// What a call is for, where its answer does not show that.
#[derive(Clone, Debug, Default, Hash)]
enum Purpose {
    /// An attempt at the lock, with this owner id.
    Attempt(Owner),
    Intent,
    /// The call comes before the takeover of the expired lease in this slot.
    BeforeTakeover(u16),
    #[default]
    Other,
}

#[derive(Clone, Copy, Debug, Hash)]
enum NextCall {
    Look,
    /// Wait in the queue again.
    Queue,
    /// Ask for the key, after a check-in if one is still needed.
    Acquire,
}

impl Acquisition {
    /// Returns the machine and its first step.
    #[cfg(test)]
    pub(crate) fn begin(wanted: AcquireParams, rng: AcquireRng, now: Tick) -> (Self, Step) {
        Self::begin_already_waiting(wanted, rng, now, now)
    }

    /// Returns the machine and its first step, for a caller that has been waiting since `started`.
    pub(crate) fn begin_already_waiting(
        wanted: AcquireParams,
        rng: AcquireRng,
        started: Tick,
        now: Tick,
    ) -> (Self, Step) {
        let mut machine = Self {
            started,
            first_call_at: now,
            last_attempt_at: now,
            rng,
            activity: Activity::Pausing {
                until: now,
                then: NextCall::Acquire,
            },
            aborted: None,
            store_contact: StoreContact::default(),
            key: KeyView::new(now),
            queue: QueueEntry::new(wanted.wait_limit != WaitLimit::None),
            retries: Retries::default(),
            stray_rows: StrayRows::default(),
            check_ins: CheckIns::new(wanted.may_become_needless()),
            hold_back: HoldBack::No,
            wanted,
        };

        let step = machine.check_in_or_acquire(now);
        (machine, step)
    }

    /// Returns the key's holders as last seen.
    #[must_use]
    pub(crate) fn holders(&self) -> &[Holder] {
        self.key.holders()
    }

    /// Returns when the key's holders were last seen.
    pub(crate) fn holders_seen_at(&self) -> Tick {
        self.key.holders_seen_at()
    }

    /// Returns when the caller began to wait.
    pub(crate) fn started(&self) -> Tick {
        self.started
    }

    /// Returns the error that is being retried.
    pub(crate) fn last_error(&self) -> Option<&StoreError> {
        self.store_contact.last_error()
    }

    /// Returns whether the acquisition is giving up, and only waits for its last calls.
    pub(crate) fn is_ending(&self) -> bool {
        self.aborted.is_some() || matches!(self.activity, Activity::CleaningUp(_))
    }

    /// Returns whether the acquisition is sleeping between two calls.
    pub(crate) fn is_pausing(&self) -> bool {
        matches!(self.activity, Activity::Pausing { .. })
    }

    /// Returns the place in the queue, if it is known.
    #[must_use]
    pub(crate) fn place(&self) -> Option<Place> {
        self.queue.place()
    }

    /// Returns when the unanswered attempt was sent, if there is one.
    #[must_use]
    pub(crate) fn asking_since(&self) -> Option<Tick> {
        match self.activity {
            Activity::Asking {
                purpose: Purpose::Attempt(_),
                ..
            } => Some(self.last_attempt_at),
            _ => None,
        }
    }

    /// Returns the next timer deadline.
    #[must_use]
    pub(crate) fn wake_at(&self) -> Option<Tick> {
        match &self.activity {
            Activity::Asking { give_up, .. } => *give_up,
            Activity::Pausing { until, .. } => Some(*until),
            Activity::Releasing { .. } => None,
            Activity::CleaningUp(cleanup) => Some(cleanup.give_up),
        }
    }

    /// Handles all events of one wake-up, and returns the steps to take.
    #[must_use]
    pub(crate) fn handle_all(&mut self, events: Vec<AcquireEvent>, now: Tick) -> Vec<Step> {
        let mut steps = Vec::new();
        for event in events {
            let step = match event {
                AcquireEvent::Signal(sig) => self.on_signal(sig, now),
                AcquireEvent::Answer(sent, reply) => {
                    // The call is over, so a cancellation would hit the next one.
                    steps.retain(|step| !matches!(step, Step::Cancel));
                    self.on_reply(sent, reply, now)
                }
                AcquireEvent::Timer => self.on_timer(now),
            };

            let is_final = matches!(step, Step::Granted(_) | Step::End(_));
            steps.push(step);
            if is_final {
                break;
            }
        }
        steps
    }

    /// Handles an answer to a call that was sent at `sent`.
    fn on_reply(&mut self, sent: Tick, reply: Reply, now: Tick) -> Step {
        let purpose = match &mut self.activity {
            Activity::Asking { purpose, .. } => std::mem::take(purpose),
            Activity::Pausing { .. } => Purpose::Other,
            Activity::Releasing { .. } if matches!(reply, Reply::Gone) => {
                return Step::End(Refusal::ThreadDied);
            }
            Activity::Releasing { owner, rows } => {
                // If the release has failed, the next attempt removes the row.
                if !matches!(reply, Reply::Released(Ok(_))) {
                    self.stray_rows.add_own(owner.clone());
                }
                let rows = std::mem::take(rows);
                return self.on_grant_withdrawn(rows, now);
            }
            Activity::CleaningUp(cleanup) => {
                let cleanup = cleanup.clone();
                return self.on_cleanup_reply(cleanup, &reply, now);
            }
        };

        if matches!(purpose, Purpose::Intent)
            && matches!(reply, Reply::Acquired(Ok(_)) | Reply::Renewed(Ok(_)))
        {
            return self.on_intent_declared(now);
        }
        if let (Purpose::BeforeTakeover(slot), Reply::Recorded(noted)) = (&purpose, &reply) {
            // The takeover would remove the only trace of the dead run.
            if let Err(error) = noted
                && error.is_outage()
            {
                self.retries.forget_takeover();
                return self.on_store_error(error.clone(), now);
            }
            if self.aborted.is_some() {
                return self.end_after_abort(now);
            }
            return self.acquire_unless_marked(Some(*slot), now);
        }
        if let Reply::Acquired(_) | Reply::Looked(_) = reply {
            self.key.note_read(sent);
        }

        match reply {
            Reply::Acquired(Ok(answer)) => self.on_attempt_answered(answer, sent, now),
            Reply::Acquired(Err(error)) => self.on_attempt_failed(purpose, error, now),
            Reply::Looked(Ok(rows)) => self.handle_rows(rows, false, now),
            Reply::Queued(Ok(step)) => self.on_queue_step(step, now),
            Reply::Queued(Err(error)) => {
                // An attempt comes next, so that a broken queue keeps nobody from a free key.
                self.queue.yield_again();
                self.on_store_error(error, now)
            }
            Reply::CheckedIn(Ok(answer)) => self.on_checked_in(*answer, now),
            Reply::MarkChecked(Ok(mark)) => self.on_mark_checked(mark, now),
            Reply::UnreportedRun(Ok(lease_left)) => self.on_unreported_run(lease_left, now),
            Reply::Looked(Err(error))
            | Reply::UnreportedRun(Err(error))
            | Reply::CheckedIn(Err(error))
            | Reply::MarkChecked(Err(error))
            | Reply::Renewed(Err(error)) => self.on_store_error(error, now),
            Reply::Gone => Step::End(Refusal::ThreadDied),
            Reply::Renewed(Ok(_))
            | Reply::Released(_)
            | Reply::Unconfirmed(..)
            | Reply::Recorded(_)
            | Reply::CountedAsSuccess(_)
            | Reply::ScheduleRead(_)
            | Reply::Skipped(_)
            | Reply::Peeked { .. }
            | Reply::Forgot(_) => Step::Wait,
        }
    }

    fn on_attempt_answered(&mut self, answer: Acquired, sent: Tick, now: Tick) -> Step {
        match answer {
            Acquired::Granted(grant) if self.aborted.is_some() => {
                let refusal = self.take_abort_refusal();
                self.release_and_end(grant, refusal, now)
            }
            // The attempt has only cleared an expired lease.
            Acquired::Granted(grant) if !self.wanted.allows_slot(grant.slot) => {
                self.withdraw_grant(grant, Vec::new())
            }
            Acquired::Granted(grant) if self.wanted.may_become_needless() => {
                // Until the check-in has confirmed the grant, every exit path must remove it.
                self.stray_rows.add_own(grant.owner.clone());
                self.confirm_by_check_in(Pending::Grant(grant, sent), now)
            }
            Acquired::Granted(grant) => self.on_granted(grant, sent, now),
            Acquired::Contested(grant, rows) => self.withdraw_grant(grant, rows),
            Acquired::Queued(rows) => {
                self.queue.stop_yielding();
                // An attempt that has yielded has taken nothing over.
                self.retries.forget_takeover();
                self.handle_rows(rows, true, now)
            }
            Acquired::Busy(rows) => self.handle_rows(rows, false, now),
        }
    }

    fn on_attempt_failed(&mut self, purpose: Purpose, error: StoreError, now: Tick) -> Step {
        if let Purpose::Attempt(owner) = purpose
            && error.outcome_unknown()
        {
            self.stray_rows.add_own(owner);
        }
        // A takeover that has failed, perhaps behind a fence, has to be repeated.
        self.retries.forget_takeover();

        if self.aborted.is_none()
            && let Some(ttl) = self.wanted.shorter_ttl_after(&error)
        {
            self.wanted.ttl = ttl;
            self.store_contact.note_response();
            return self.acquire(None, now);
        }
        self.on_store_error(error, now)
    }

    /// Releases a grant that must not be used. `rows` are the key's rows right after it.
    fn withdraw_grant(&mut self, grant: Grant, mut rows: Vec<Holder>) -> Step {
        let owner = grant.owner.clone();
        rows.retain(|row| row.grant.owner != owner);
        self.activity = Activity::Releasing { owner, rows };
        Step::Ask(Call::Release(grant, End::Dropped, None))
    }

    fn on_granted(&mut self, grant: Grant, sent: Tick, now: Tick) -> Step {
        // Too little time is left to confirm the lease. That may be due to a pause or a slow
        // login, so a second attempt is worth it.
        let is_stale = now - sent >= self.wanted.ttl.get() * 3 / 4;
        if is_stale && !self.retries.had_stale_grant() {
            self.retries.note_stale_grant();
            self.store_contact.note_response();
            self.queue.stop_yielding();
            self.stray_rows.add_own(grant.owner);
            return self.acquire(Some(grant.slot), now);
        }

        let standby_limit = self
            .scheduled_start()
            .map(ScheduledStart::limit_of_all_standbys);
        Step::Granted(Granted {
            grant,
            ttl: self.wanted.ttl,
            sent,
            former: self.stray_rows.take_own(),
            waiter: self.queue.leave(),
            standbys_wait_until: standby_limit.map(|limit| self.started + limit),
        })
    }

    fn on_timer(&mut self, now: Tick) -> Step {
        if self.wake_at().is_none_or(|moment| now < moment) {
            return Step::Wait;
        }

        match &mut self.activity {
            Activity::Pausing { then, .. } => match *then {
                NextCall::Look => self.read_rows(now),
                NextCall::Queue => self.wait_in_queue(now),
                NextCall::Acquire => self.check_in_or_acquire(now),
            },
            // The call was cancelled already, and its extra time is over too.
            Activity::Asking { .. } if self.aborted.is_some() => {
                Step::End(self.take_abort_refusal())
            }
            Activity::Asking { give_up, .. } => {
                *give_up = Some(now + EXTRA_CALL_TIME);
                self.aborted = Some(AbortReason::Timeout);
                Step::Cancel
            }
            Activity::Releasing { .. } => Step::Wait,
            Activity::CleaningUp(cleanup) => Step::End(cleanup.refusal.clone()),
        }
    }

    fn on_signal(&mut self, sig: Sig, now: Tick) -> Step {
        match &mut self.activity {
            Activity::Pausing { .. } => self.clean_up_and_end(Refusal::Interrupted(sig), now),
            Activity::Asking { give_up, .. } => {
                let soon = now + EXTRA_CALL_TIME;
                if give_up.is_none_or(|moment| moment > soon) {
                    *give_up = Some(soon);
                }

                let is_already_cancelled = self.aborted.is_some();
                self.aborted = Some(AbortReason::Signal(sig));
                if is_already_cancelled {
                    Step::Wait
                } else {
                    Step::Cancel
                }
            }
            Activity::Releasing { .. } => {
                self.aborted = Some(AbortReason::Signal(sig));
                Step::Wait
            }
            Activity::CleaningUp(cleanup) => {
                cleanup.give_up = cleanup.give_up.min(now + EXTRA_CALL_TIME);
                Step::Wait
            }
        }
    }

    /// Tries this slot, or a random one.
    fn acquire(&mut self, slot: Option<u16>, now: Tick) -> Step {
        let slot = slot.unwrap_or_else(|| {
            self.rng
                .pick_any_slot(&self.wanted, self.queue.reserved_slots())
        });
        let mut owner = self.rng.new_owner();
        if let Some(limit) = self.wanted.time_limit {
            owner = owner.with_time_limit(limit);
        }
        self.stray_rows.note_attempt(owner.clone());
        self.last_attempt_at = now;

        let mut terms = self.wanted.terms;
        if let Some(start) = &self.wanted.scheduled_start
            && !terms.is_shared()
        {
            terms.once_per = Some(start.done_row_lifetime(now - self.started));
        }
        let request = Request {
            key: self.wanted.key.clone(),
            slot,
            ttl: self.wanted.ttl,
            terms,
            owner,
            former: self.stray_rows.all(),
            yields: self.queue.yields_to_earlier_waiters(),
            kind: self.wanted.kind,
            claimant: self.wanted.claimant.clone(),
        };

        let purpose = Purpose::Attempt(request.owner.clone());
        self.call_store_for(purpose, Call::Acquire(request), now)
    }

    fn call_store(&mut self, call: Call, now: Tick) -> Step {
        self.call_store_for(Purpose::Other, call, now)
    }

    fn call_store_for(&mut self, purpose: Purpose, call: Call, now: Tick) -> Step {
        let sleep = match call {
            Call::Wait(.., limit) => limit,
            _ => Duration::ZERO,
        };
        let give_up = self.call_deadline(sleep, now);
        self.activity = Activity::Asking { give_up, purpose };
        Step::Ask(call)
    }

    fn read_rows(&mut self, now: Tick) -> Step {
        self.call_store(Call::Look(self.wanted.key.clone()), now)
    }

    /// Returns how long we had been waiting when the key's rows were last requested.
    fn time_waited_at_last_read(&self) -> Duration {
        self.key.read_at() - self.started
    }

    /// Pauses until `moment`, or until the wait ends if that is earlier.
    fn pause_within_wait(&mut self, moment: Tick, then: NextCall) -> Step {
        let until = match self.wait_ends_at() {
            Some(end) => end.min(moment),
            None => moment,
        };
        self.activity = Activity::Pausing { until, then };
        Step::Wait
    }
}

#[cfg(test)]
mod tests;
