//! The state machine that acquires a lock: attempts, waiting, unknown outcomes.
//!
//! It receives events with their times, and returns the next step. It does no I/O and
//! reads no clock, so that every order of events can be tested.

mod backoff;
mod ending;
mod marks;
mod queue;
mod rng;
mod scheduled;
mod shared;
mod wanted;

use std::time::Duration;

use crate::lease::call::{Call, Reply};
use crate::lock::{Grant, Holder, Owner, Request, State, Waiter};
use crate::schedule::{Mismatch, Stage};
use crate::store::{Acquired, End, Place, StoreError};
use crate::system::clock::Tick;
use crate::system::signals::Sig;

pub(crate) use rng::AcquireRng;
pub use wanted::{Granted, WaitLimit};
pub(crate) use wanted::{Refusal, Wanted};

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
const FINAL_WAIT: Duration = Duration::from_secs(1);

/// How many attempts with an unknown outcome are remembered during a long outage. The row
/// of an older one expires by itself.
const FORMER_MAX: usize = 100;

/// The state of a lock acquisition.
#[derive(Clone, Debug, Hash)]
pub struct Acquisition {
    wanted: Wanted,
    started: Tick,
    /// When the last acquire request was made.
    asked: Tick,
    /// When the key's rows were last requested.
    rows_at: Tick,
    rng: AcquireRng,
    activity: Activity,
    /// Backoff counters: polls of a busy key, and errors since the last response.
    polls: u32,
    failures: u32,
    /// Consecutive refusals after which the key turned out to be free.
    vanished: u32,
    /// Whether the store has answered at all.
    answered: bool,
    /// Whether it has returned the key's rows.
    seen: bool,
    /// Whether a grant has arrived too late to be used.
    had_stale_grant: bool,
    last_error: Option<StoreError>,
    holders: Vec<Holder>,
    /// When the store will grant again, as estimated when it was first seen settling.
    settled: Option<Tick>,
    /// The latest attempts, and those that may have left a row.
    tried: Vec<Owner>,
    former: Vec<Owner>,
    /// Successes for earlier due times and expired intents, whose rows the next attempt removes.
    outdated: Vec<Owner>,
    /// The expired lease that was last to be taken over.
    cleared: Option<Owner>,
    /// Whether this writer keeps new shared holders out, or is about to.
    has_intent: bool,
    /// Whether a shared and an exclusive lease have collided.
    has_withdrawn: bool,
    pending: Option<Pending>,
    /// The next check-in, until it has shown that the run has to ask for the key.
    stage: Option<Stage>,
    mismatch: Option<Mismatch>,
    /// Whether earlier waiters go first.
    yields: bool,
    /// The entry in the queue, once there is one.
    waiter: Option<Waiter>,
    place: Option<Place>,
    is_far: bool,
    aborted: Option<AbortReason>,
}

/// An intermediate result that must be checked against the key's schedule state or mark.
#[derive(Clone, Debug, Hash)]
enum Pending {
    /// A grant, and when its request was sent.
    Grant(Grant, Tick),
    /// Rows that end the wait.
    Rows(Vec<Holder>),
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
    CleaningUp {
        give_up: Tick,
        call: Box<Call>,
        retries: u32,
        refusal: Refusal,
    },
}

/// What a call is for, where its answer does not show that.
#[derive(Clone, Debug, Default, Hash)]
enum Purpose {
    /// An attempt at the lock, with this owner id.
    Attempt(Owner),
    Intent,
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
    pub(crate) fn begin(wanted: Wanted, rng: AcquireRng, now: Tick) -> (Self, Step) {
        let mut machine = Self {
            yields: wanted.wait_limit != WaitLimit::None,
            stage: wanted.may_be_served().then_some(Stage::Arriving),
            wanted,
            started: now,
            asked: now,
            rows_at: now,
            rng,
            activity: Activity::Pausing {
                until: now,
                then: NextCall::Acquire,
            },
            polls: 0,
            failures: 0,
            vanished: 0,
            answered: false,
            seen: false,
            had_stale_grant: false,
            last_error: None,
            holders: Vec::new(),
            settled: None,
            tried: Vec::new(),
            former: Vec::new(),
            outdated: Vec::new(),
            cleared: None,
            has_intent: false,
            has_withdrawn: false,
            pending: None,
            mismatch: None,
            waiter: None,
            place: None,
            is_far: false,
            aborted: None,
        };
        let step = machine.start_over(now);
        (machine, step)
    }

    /// Returns the key's holders as last seen.
    #[must_use]
    pub fn holders(&self) -> &[Holder] {
        &self.holders
    }

    /// Returns the error that is being retried.
    pub(crate) fn last_error(&self) -> Option<&StoreError> {
        self.last_error.as_ref()
    }

    /// Returns whether it is sleeping between two calls.
    pub(crate) fn is_pausing(&self) -> bool {
        matches!(self.activity, Activity::Pausing { .. })
    }

    /// Returns the place in the queue, if it is known.
    #[must_use]
    pub fn place(&self) -> Option<Place> {
        self.place
    }

    /// Returns when the unanswered attempt was sent, if there is one.
    #[must_use]
    pub fn asking_since(&self) -> Option<Tick> {
        match self.activity {
            Activity::Asking {
                purpose: Purpose::Attempt(_),
                ..
            } => Some(self.asked),
            _ => None,
        }
    }

    /// Returns the next timer deadline.
    #[must_use]
    pub fn wake_at(&self) -> Option<Tick> {
        match &self.activity {
            Activity::Asking { give_up, .. } => *give_up,
            Activity::Pausing { until, .. } => Some(*until),
            Activity::Releasing { .. } => None,
            Activity::CleaningUp { give_up, .. } => Some(*give_up),
        }
    }

    /// Handles all events of one wake-up, and returns the steps to take.
    #[must_use]
    pub(crate) fn handle_all(&mut self, events: Vec<AcquireEvent>, now: Tick) -> Vec<Step> {
        let mut steps = Vec::new();
        for event in events {
            let step = match event {
                AcquireEvent::Signal(sig) => self.signal(sig, now),
                AcquireEvent::Answer(sent, reply) => {
                    // The call is over, so a cancellation would hit the next one.
                    steps.retain(|step| !matches!(step, Step::Cancel));
                    self.answer(sent, reply, now)
                }
                AcquireEvent::Timer => self.timer(now),
            };
            steps.push(step);
            if let Some(Step::Granted(_) | Step::End(_)) = steps.last() {
                break;
            }
        }
        steps
    }

    /// Handles an answer to a call that was sent at `sent`.
    fn answer(&mut self, sent: Tick, reply: Reply, now: Tick) -> Step {
        let purpose = match &mut self.activity {
            Activity::Asking { purpose, .. } => std::mem::take(purpose),
            Activity::Pausing { .. } => Purpose::Other,
            Activity::Releasing { .. } if matches!(reply, Reply::Gone) => {
                return Step::End(Refusal::ThreadDied);
            }
            Activity::Releasing { owner, rows } => {
                // If the release has failed, the next attempt removes the row.
                if !matches!(reply, Reply::Released(Ok(_))) {
                    self.former.push(owner.clone());
                }
                let rows = std::mem::take(rows);
                return self.withdrawn(rows, now);
            }
            Activity::CleaningUp {
                call,
                retries,
                refusal,
                ..
            } => {
                // Retry: the connection may break, especially after a cancelled call, and a
                // cluster may refuse a write.
                if let Reply::Released(Err(error)) | Reply::Forgot(Err(error)) = reply
                    && error.may_pass()
                    && *retries > 0
                {
                    *retries -= 1;
                    return Step::Ask(Call::clone(call));
                }
                let refusal = refusal.clone();
                return match **call {
                    // The other leftovers come next.
                    Call::Release(..) => self.end(refusal, now),
                    _ => Step::End(refusal),
                };
            }
        };
        let (asked, reply) = match (purpose, reply) {
            (Purpose::Intent, Reply::Acquired(Ok(_)) | Reply::Renewed(Ok(_))) => {
                return self.intent_declared(now);
            }
            (Purpose::Attempt(owner), reply) => (Some(owner), reply),
            (_, reply) => (None, reply),
        };
        if let Reply::Acquired(_) | Reply::Looked(_) = reply {
            self.rows_at = sent;
        }
        match reply {
            Reply::Acquired(Ok(Acquired::Granted(grant))) => match self.aborted {
                // It has only cleared an expired lease.
                None if !self.wanted.covers(grant.slot) => self.withdraw(grant, Vec::new()),
                None if self.wanted.may_be_served() => {
                    // Until the key has been asked, every exit path must remove the grant.
                    self.former.push(grant.owner.clone());
                    self.confirm(Pending::Grant(grant, sent), now)
                }
                None => self.granted(grant, sent, now),
                Some(_) => {
                    let refusal = self.no_answer();
                    self.clean_up(Call::Release(grant, End::Dropped, None), refusal, now)
                }
            },
            Reply::CheckedIn(Ok(schedule)) => self.checked_in(*schedule, now),
            Reply::MarkChecked(Ok(mark)) => self.mark_checked(mark, now),
            Reply::Acquired(Ok(Acquired::Contested(grant, rows))) => self.withdraw(grant, rows),
            Reply::Acquired(Ok(Acquired::Queued(holders))) => {
                self.yields = false;
                self.handle_rows(holders, true, now)
            }
            Reply::Acquired(Ok(Acquired::Busy(holders))) | Reply::Looked(Ok(holders)) => {
                self.handle_rows(holders, false, now)
            }
            Reply::Acquired(Err(error)) => {
                if error.outcome_unknown() {
                    self.former.extend(asked);
                }
                // A takeover that has failed, perhaps behind a fence, has to be repeated.
                self.cleared = None;
                self.failed(error, now)
            }
            Reply::Waited(Ok(waited)) => self.waited(waited, now),
            Reply::Looked(Err(error))
            | Reply::CheckedIn(Err(error))
            | Reply::MarkChecked(Err(error))
            | Reply::Waited(Err(error))
            | Reply::Renewed(Err(error)) => self.failed(error, now),
            Reply::Gone => Step::End(Refusal::ThreadDied),
            Reply::Renewed(Ok(_))
            | Reply::Released(_)
            | Reply::Recorded(_)
            | Reply::Skipped(_)
            | Reply::Forgot(_) => Step::Wait,
        }
    }

    /// Releases a grant that must not be used. `rows` are the key's rows right after it.
    fn withdraw(&mut self, grant: Grant, mut rows: Vec<Holder>) -> Step {
        let owner = grant.owner.clone();
        rows.retain(|row| row.grant.owner != owner);
        self.activity = Activity::Releasing { owner, rows };
        Step::Ask(Call::Release(grant, End::Dropped, None))
    }

    fn granted(&mut self, grant: Grant, sent: Tick, now: Tick) -> Step {
        // Too little time is left to confirm the lease. That may be due to a pause or a slow
        // login, so a second attempt is worth it.
        if now - sent >= self.wanted.ttl.get() * 3 / 4 && !self.had_stale_grant {
            (self.had_stale_grant, self.answered, self.yields) = (true, true, false);
            self.former.push(grant.owner);
            return self.acquire(Some(grant.slot), now);
        }
        Step::Granted(Granted {
            grant,
            sent,
            former: std::mem::take(&mut self.former),
            waiter: self.waiter.take().map(|waiter| waiter.id),
        })
    }

    /// Gives up because the key is busy, unless it turns out to have served this start.
    fn refused_by(&mut self, rows: Vec<Holder>, now: Tick) -> Step {
        if self.wanted.may_be_served() {
            self.confirm(Pending::Rows(rows), now)
        } else {
            self.end(Refusal::Busy(rows), now)
        }
    }

    fn timer(&mut self, now: Tick) -> Step {
        if self.wake_at().is_none_or(|moment| now < moment) {
            return Step::Wait;
        }
        match &mut self.activity {
            Activity::Pausing { then, .. } => match *then {
                NextCall::Look => self.look(now),
                NextCall::Queue => self.queue(now),
                NextCall::Acquire => self.start_over(now),
            },
            Activity::Asking { give_up, .. } => match self.aborted {
                None => {
                    *give_up = Some(now + FINAL_WAIT);
                    self.aborted = Some(AbortReason::Timeout);
                    Step::Cancel
                }
                Some(_) => Step::End(self.no_answer()),
            },
            Activity::Releasing { .. } => Step::Wait,
            Activity::CleaningUp { refusal, .. } => Step::End(refusal.clone()),
        }
    }

    fn signal(&mut self, sig: Sig, now: Tick) -> Step {
        match &mut self.activity {
            Activity::Pausing { .. } => self.end(Refusal::Interrupted(sig), now),
            Activity::Asking { give_up, .. } => {
                let soon = now + FINAL_WAIT;
                *give_up = Some(give_up.map_or(soon, |moment| moment.min(soon)));
                match self.aborted.replace(AbortReason::Signal(sig)) {
                    None => Step::Cancel,
                    Some(_) => Step::Wait,
                }
            }
            Activity::Releasing { .. } => {
                self.aborted = Some(AbortReason::Signal(sig));
                Step::Wait
            }
            Activity::CleaningUp { .. } => Step::Wait,
        }
    }

    /// Tries this slot, or a random one.
    fn acquire(&mut self, slot: Option<u16>, now: Tick) -> Step {
        let slot = slot.unwrap_or_else(|| self.rng.any_slot(&self.wanted));
        let owner = self.rng.owner();
        self.tried.insert(0, owner.clone());
        self.tried.truncate(FORMER_MAX);
        self.asked = now;
        let mut terms = self.wanted.terms;
        if let Some(due) = &self.wanted.due {
            terms.once_per = Some(due.success_lasts(now - self.started));
        }
        let request = Request {
            key: self.wanted.key.clone(),
            slot,
            ttl: self.wanted.ttl,
            terms,
            owner,
            former: self.former.iter().chain(&self.outdated).cloned().collect(),
            yields: self.yields,
            kind: self.wanted.kind,
            claimant: self.wanted.claimant.clone(),
        };
        self.await_answer(Purpose::Attempt(request.owner.clone()), now);
        Step::Ask(Call::Acquire(request))
    }

    fn ask(&mut self, call: Call, now: Tick) -> Step {
        self.await_answer(Purpose::Other, now);
        Step::Ask(call)
    }

    fn await_answer(&mut self, purpose: Purpose, now: Tick) {
        let give_up = self.call_deadline(now);
        self.activity = Activity::Asking { give_up, purpose };
    }

    fn look(&mut self, now: Tick) -> Step {
        self.ask(Call::Look(self.wanted.key.clone()), now)
    }

    /// Chooses the next step from a key's rows. With `others_first`, any free slot is left to
    /// earlier waiters.
    fn handle_rows(&mut self, mut holders: Vec<Holder>, others_first: bool, now: Tick) -> Step {
        self.answered = true;
        self.seen = true;
        self.failures = 0;
        self.last_error = None;
        // A duplicated request may be granted long after the original was answered.
        for owner in holders.iter().map(|row| &row.grant.owner) {
            if self.tried.contains(owner) && !self.former.contains(owner) {
                self.former.push(owner.clone());
            }
        }
        if self.aborted.is_some() {
            return self.give_up(now);
        }
        let terms = self.wanted.terms;
        let intent = self.take_own_intent(&mut holders);
        holders.retain(|row| !self.outdated.contains(&row.grant.owner));
        let expired = holders.iter().find(|row| row.must_be_cleared(&terms));
        let expired = expired.map(|row| row.grant.clone());
        let mut taken = holders;
        taken.retain(|row| row.excludes(&terms));
        let conflicts = |row: &Holder| row.conflicts_with(&terms);
        let differ =
            |row: &Holder| row.state.takes_slot() && row.slots != terms.slots && !conflicts(row);
        if taken.iter().any(differ) {
            return self.end(Refusal::SlotsDiffer(taken), now);
        }
        // Never wait out a success: the work would be repeated.
        if taken.iter().any(|row| row.state == State::Done) {
            return self.refused_by(taken, now);
        }
        let is_closed =
            |row: &Holder| row.state == State::Blocked || row.is_intent() || conflicts(row);
        let blocked = taken.iter().any(is_closed);
        let own_leftover = taken
            .iter()
            .any(|row| self.former.contains(&row.grant.owner));
        // Retry if a slot is free, or if one of our own earlier attempts occupies one.
        let free = self
            .rng
            .free_slot(&self.wanted, &taken)
            .filter(|_| !blocked);
        let others_first = others_first && !self.is_over(now) && intent.is_none();
        if (free.is_some() || own_leftover) && !others_first {
            if let Some(grant) = expired.filter(|it| self.cleared.as_ref() != Some(&it.owner)) {
                self.cleared = Some(grant.owner);
                return self.acquire(Some(grant.slot), now);
            }
            self.vanished += 1;
            if self.vanished <= self.retries_at_once() {
                return self.acquire(free, now);
            }
            if self.deadline().is_some_and(|moment| now >= moment) {
                return self.end(Refusal::Busy(taken), now);
            }
            self.cleared = None;
            return self.pause(self.vanished, now);
        }
        (self.vanished, self.cleared) = (0, None);
        // With a fixed slot, the holders of other slots are irrelevant.
        if let Some(slot) = self.wanted.slot {
            taken.retain(|row| is_closed(row) || row.grant.slot == slot);
        }
        if let Some(due) = &self.wanted.due
            && let Some(run) = taken
                .iter()
                .find(|row| due.is_run_by(row, self.rows_at - self.started))
        {
            self.wanted.wait_limit = WaitLimit::For(due.standby(run.ttl));
        }
        // Nor are other shared holders, to one who shares.
        if terms.is_shared() && blocked {
            taken.retain(is_closed);
        }
        self.holders = taken;
        if let Some(rest) = self.settling().filter(|_| self.wanted.outwaits_settling) {
            self.settled.get_or_insert(now + rest + FINAL_WAIT);
        }
        if self.is_over(now) {
            let holders = std::mem::take(&mut self.holders);
            return self.refused_by(holders, now);
        }
        self.polls = self.polls.saturating_add(1);
        match intent {
            Some(intent) => self.keep_intent(intent, now),
            None if !others_first && self.needs_intent() => self.declare_intent(now),
            None => self.queue(now),
        }
    }
}

#[cfg(test)]
mod tests;
