//! The state machine that acquires a lock: attempts, waiting, unknown outcomes.
//!
//! A pure state machine: it is told what happened and when, and says what to
//! do next. It does no I/O and reads no clock, so that every course of events
//! can be tested.

mod backoff;
mod chance;
mod far;
mod wanted;

use std::time::Duration;

use crate::lock::{Grant, Holder, Logbook, Owner, Request, State, Waiter};
use crate::store::{Acquired, Call, End, Place, Reply, StoreError, Turn, Waited};
use crate::system::clock::Tick;
use crate::system::signals::Sig;

pub(crate) use chance::Chance;
pub(crate) use wanted::Wanted;
pub use wanted::{Granted, Patience, Refusal};

/// What happened.
#[derive(Debug)]
pub(crate) enum Event {
    /// A signal that ends dblock.
    Signal(Sig),
    /// The answer to a call that was sent at this moment.
    Answer(Tick, Reply),
    /// The moment of [`Acquisition::wake_at`] may have come.
    Timer,
}

/// What to do next.
#[derive(Debug)]
pub(crate) enum Step {
    /// Make this call, and report the answer.
    Ask(Call),
    /// Have the call that is under way dropped; its answer still comes.
    Cancel,
    /// Nothing, until something happens or [`Acquisition::wake_at`] comes.
    Wait,
    /// The lease is granted.
    Granted(Granted),
    /// It ends without a lease.
    End(Refusal),
}

/// How long a call may still take after a signal, or after the time for
/// waiting is over: long enough to learn of a grant and give it back.
const LAST_WORD: Duration = Duration::from_secs(1);

/// How many attempts with an unknown outcome are remembered during a long outage. The row
/// of an older one expires by itself.
const FORMER_MAX: usize = 100;

/// The state of the attempt.
#[derive(Clone, Debug, Hash)]
pub struct Acquisition {
    wanted: Wanted,
    started: Tick,
    /// When the last attempt at the key was made.
    asked: Tick,
    /// When the key's rows were last asked for.
    rows_at: Tick,
    chance: Chance,
    activity: Activity,
    /// Pauses made so far on a busy key, and on errors since the last answer.
    looks: u32,
    failures: u32,
    /// Times in a row that nobody was found to stand in the way.
    vanished: u32,
    /// Whether the store has answered at all.
    answered: bool,
    /// Whether it has told who holds the key.
    seen: bool,
    /// Whether a grant has arrived too late to be used.
    had_stale_grant: bool,
    last_error: Option<StoreError>,
    holders: Vec<Holder>,
    /// When the server that was first found settling will grant again.
    settled: Option<Tick>,
    /// The latest attempts, and those that may have left a row.
    tried: Vec<Owner>,
    former: Vec<Owner>,
    /// Successes for earlier due times, whose rows the next attempt removes.
    outdated: Vec<Owner>,
    /// What waits for the logbook.
    pending: Option<Pending>,
    /// Whether others who wait already go first.
    yields: bool,
    /// The wait, since it was shown to others.
    waiter: Option<Waiter>,
    place: Option<Place>,
    is_far: bool,
    /// Why to end after the call that is under way.
    ending: Option<LastCall>,
}

/// What a scheduled job has found, and cannot judge without its logbook.
#[derive(Clone, Debug, Hash)]
enum Pending {
    /// A grant, and when its request was sent.
    Grant(Grant, Tick),
    /// Rows that end the wait.
    Rows(Vec<Holder>),
}

/// Why the call that is under way is the last one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum LastCall {
    /// A signal came.
    Signal(Sig),
    /// It takes too long.
    Late,
}

#[derive(Clone, Debug, Hash)]
enum Activity {
    /// A call was sent and must be answered by the given moment.
    Asking {
        give_up: Option<Tick>,
        owner: Option<Owner>,
    },
    /// Nothing is under way until the moment, when `then` follows.
    Pausing { until: Tick, then: Then },
    /// A grant that must not be used is being given back; these rows stand
    /// beside it.
    Returning { owner: Owner, rows: Vec<Holder> },
    /// The last call, which removes what was left.
    Tidying {
        give_up: Tick,
        call: Box<Call>,
        retries: u32,
        refusal: Option<Refusal>,
    },
}

#[derive(Clone, Copy, Debug, Hash)]
enum Then {
    Look,
    /// Wait in the queue again.
    Queue,
    Acquire,
}

impl Acquisition {
    /// Returns the machine and its first step.
    #[must_use]
    pub(crate) fn begin(wanted: Wanted, chance: Chance, now: Tick) -> (Self, Step) {
        let mut machine = Self {
            yields: wanted.patience != Patience::None,
            wanted,
            started: now,
            asked: now,
            rows_at: now,
            chance,
            activity: Activity::Pausing {
                until: now,
                then: Then::Acquire,
            },
            looks: 0,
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
            pending: None,
            waiter: None,
            place: None,
            is_far: false,
            ending: None,
        };
        let slot = machine.chance.any_slot(&machine.wanted);
        let step = machine.acquire(slot, now);
        (machine, step)
    }

    /// Returns who held the key at the last look.
    #[must_use]
    pub fn holders(&self) -> &[Holder] {
        &self.holders
    }

    /// Returns the error that is being retried.
    pub(crate) fn last_error(&self) -> Option<&StoreError> {
        self.last_error.as_ref()
    }

    /// Returns where among those who wait this one stands, as far as is known.
    #[must_use]
    pub fn place(&self) -> Option<Place> {
        self.place
    }

    /// Returns since when an attempt at the key waits for the answer.
    #[must_use]
    pub fn asking_since(&self) -> Option<Tick> {
        match &self.activity {
            Activity::Asking { owner: Some(_), .. } => Some(self.asked),
            _ => None,
        }
    }

    /// Returns when the machine needs the timer.
    #[must_use]
    pub fn wake_at(&self) -> Option<Tick> {
        match &self.activity {
            Activity::Asking { give_up, .. } => *give_up,
            Activity::Pausing { until, .. } => Some(*until),
            Activity::Returning { .. } => None,
            Activity::Tidying { give_up, .. } => Some(*give_up),
        }
    }

    /// Handles all events of one wake-up, and returns the steps to take.
    #[must_use]
    pub(crate) fn hear(&mut self, events: Vec<Event>, now: Tick) -> Vec<Step> {
        let mut steps = Vec::new();
        for event in events {
            let step = match event {
                Event::Signal(sig) => self.signal(sig, now),
                Event::Answer(sent, reply) => {
                    // The call is over, so a cancellation would hit the next one.
                    steps.retain(|step| !matches!(step, Step::Cancel));
                    self.answer(sent, reply, now)
                }
                Event::Timer => self.timer(now),
            };
            steps.push(step);
            if let Some(Step::Granted(_) | Step::End(_)) = steps.last() {
                break;
            }
        }
        steps
    }

    /// Takes note of an answer to a call that was sent at `sent`.
    fn answer(&mut self, sent: Tick, reply: Reply, now: Tick) -> Step {
        let asked = match &mut self.activity {
            Activity::Asking { owner, .. } => owner.take(),
            Activity::Pausing { .. } => None,
            Activity::Returning { .. } => return self.returned(&reply, now),
            Activity::Tidying { .. } => return self.tidied(&reply, now),
        };
        if let Reply::Acquired(_) | Reply::Looked(_) = reply {
            self.rows_at = sent;
        }
        match reply {
            Reply::Acquired(Ok(Acquired::Granted(grant))) => match self.ending {
                None if self.wanted.due.is_some() => {
                    // Until the logbook has answered, every way out removes the grant.
                    self.former.push(grant.owner.clone());
                    self.consult(Pending::Grant(grant, sent), now)
                }
                None => self.granted(grant, sent, now),
                Some(_) => {
                    let refusal = self.no_answer();
                    self.tidy(Call::Release(grant, End::Dropped, None), refusal, now)
                }
            },
            Reply::Logbook(Ok(book)) => self.consulted(book.as_deref(), now),
            Reply::Acquired(Ok(Acquired::Contested(grant, rows))) => {
                let owner = grant.owner.clone();
                let rows = rows.into_iter().filter(|row| row.grant.owner != owner);
                self.activity = Activity::Returning {
                    rows: rows.collect(),
                    owner,
                };
                Step::Ask(Call::Release(grant, End::Dropped, None))
            }
            Reply::Acquired(Ok(Acquired::Queued(holders))) => {
                self.yields = false;
                self.judge(holders, true, now)
            }
            Reply::Acquired(Ok(Acquired::Busy(holders))) | Reply::Looked(Ok(holders)) => {
                self.busy(holders, now)
            }
            Reply::Acquired(Err(error)) => {
                if error.outcome_unknown() {
                    self.former.extend(asked);
                }
                self.failed(error, now)
            }
            Reply::Waited(Ok(waited)) => self.waited(waited, now),
            Reply::Looked(Err(error)) | Reply::Logbook(Err(error)) | Reply::Waited(Err(error)) => {
                self.failed(error, now)
            }
            Reply::Gone => Step::End(Refusal::ThreadDied),
            Reply::Renewed(_)
            | Reply::Released(_)
            | Reply::Recorded(_)
            | Reply::Skipped(_)
            | Reply::Forgot(_) => Step::Wait,
        }
    }

    fn granted(&mut self, grant: Grant, sent: Tick, now: Tick) -> Step {
        // Too little is left to confirm the lease. That may be due to a pause or a slow
        // login, so a second attempt is worth it.
        if now - sent >= self.wanted.ttl.get() * 3 / 4 && !self.had_stale_grant {
            (self.had_stale_grant, self.answered, self.yields) = (true, true, false);
            self.former.push(grant.owner);
            return self.acquire(grant.slot, now);
        }
        Step::Granted(Granted {
            grant,
            sent,
            former: std::mem::take(&mut self.former),
            waiter: self.waiter.take().map(|waiter| waiter.id),
        })
    }

    /// Ends because of these rows, unless they mean something else to a scheduled job.
    fn refused_by(&mut self, rows: Vec<Holder>, now: Tick) -> Step {
        match self.wanted.due {
            Some(_) => self.consult(Pending::Rows(rows), now),
            None => self.end(Refusal::Busy(rows), now),
        }
    }

    fn consult(&mut self, pending: Pending, now: Tick) -> Step {
        self.answered = true;
        self.pending = Some(pending);
        self.activity = Activity::Asking {
            give_up: self.limit(now),
            owner: None,
        };
        Step::Ask(Call::Logbook(self.wanted.key.clone()))
    }

    fn consulted(&mut self, book: Option<&Logbook>, now: Tick) -> Step {
        let (Some(due), Some(pending), None) = (&self.wanted.due, self.pending.take(), self.ending)
        else {
            return self.give_up(now);
        };
        let waited = self.rows_at - self.started;
        match pending {
            Pending::Grant(grant, sent) => {
                self.former.retain(|owner| *owner != grant.owner);
                let Some(excuse) = due.excuse(book, &[], waited) else {
                    return self.granted(grant, sent, now);
                };
                let refusal = Refusal::Excused(excuse, Vec::new());
                self.tidy(Call::Release(grant, End::Dropped, None), refusal, now)
            }
            Pending::Rows(rows) => {
                if let Some(excuse) = due.excuse(book, &rows, waited) {
                    return self.end(Refusal::Excused(excuse, rows), now);
                }
                let Some(success) = rows.iter().find(|row| row.state == State::Done) else {
                    return self.end(Refusal::Busy(rows), now);
                };
                self.outdated.push(success.grant.owner.clone());
                self.busy(rows, now)
            }
        }
    }

    /// A grant that must not be used was given back, or could not be.
    fn returned(&mut self, reply: &Reply, now: Tick) -> Step {
        let Activity::Returning { owner, rows } = &mut self.activity else {
            return Step::Wait;
        };
        let rows = std::mem::take(rows);
        // If it could not be given back, the next attempt removes it.
        if !matches!(reply, Reply::Released(Ok(_))) {
            self.former.push(owner.clone());
        }
        match reply {
            Reply::Gone => Step::End(Refusal::ThreadDied),
            _ => self.busy(rows, now),
        }
    }

    /// What was left behind was removed, or could not be.
    fn tidied(&mut self, reply: &Reply, now: Tick) -> Step {
        let Activity::Tidying {
            call,
            retries,
            refusal,
            ..
        } = &mut self.activity
        else {
            return Step::Wait;
        };
        // A connection may be lost just then, not least because the call before
        // was dropped, and a cluster may refuse a write.
        let failed = matches!(
            reply,
            Reply::Released(Err(error)) | Reply::Forgot(Err(error)) if error.may_pass()
        );
        if failed && *retries > 0 {
            *retries -= 1;
            return Step::Ask(Call::clone(call));
        }
        let refusal = refusal.take().unwrap_or(Refusal::ThreadDied);
        match **call {
            // What else was left comes next.
            Call::Release(..) => self.end(refusal, now),
            _ => Step::End(refusal),
        }
    }

    /// Takes note that the moment of [`Acquisition::wake_at`] has come.
    fn timer(&mut self, now: Tick) -> Step {
        if self.wake_at().is_none_or(|moment| now < moment) {
            return Step::Wait;
        }
        match &mut self.activity {
            Activity::Pausing { then, .. } => match *then {
                Then::Look => self.look(now),
                Then::Queue => self.queue(now),
                Then::Acquire => {
                    let slot = self.chance.any_slot(&self.wanted);
                    self.acquire(slot, now)
                }
            },
            Activity::Asking { give_up, .. } => match self.ending {
                None => {
                    *give_up = Some(now + LAST_WORD);
                    self.ending = Some(LastCall::Late);
                    Step::Cancel
                }
                Some(_) => Step::End(self.no_answer()),
            },
            Activity::Returning { .. } => Step::Wait,
            Activity::Tidying { refusal, .. } => {
                Step::End(refusal.take().unwrap_or(Refusal::ThreadDied))
            }
        }
    }

    /// Takes note of a signal that ends dblock.
    fn signal(&mut self, sig: Sig, now: Tick) -> Step {
        match &mut self.activity {
            Activity::Pausing { .. } => self.end(Refusal::Interrupted(sig), now),
            Activity::Asking { give_up, .. } => {
                let soon = now + LAST_WORD;
                *give_up = Some(give_up.map_or(soon, |moment| moment.min(soon)));
                match self.ending.replace(LastCall::Signal(sig)) {
                    None => Step::Cancel,
                    Some(_) => Step::Wait,
                }
            }
            Activity::Returning { .. } => {
                self.ending = Some(LastCall::Signal(sig));
                Step::Wait
            }
            Activity::Tidying { .. } => Step::Wait,
        }
    }

    fn acquire(&mut self, slot: u16, now: Tick) -> Step {
        let owner = self.chance.owner();
        self.tried.insert(0, owner.clone());
        self.tried.truncate(FORMER_MAX);
        self.asked = now;
        let mut terms = self.wanted.terms;
        if let Some(due) = &self.wanted.due {
            terms.once_per = Some(due.success_lasts(now - self.started));
        }
        self.activity = Activity::Asking {
            give_up: self.limit(now),
            owner: Some(owner.clone()),
        };
        Step::Ask(Call::Acquire(Request {
            key: self.wanted.key.clone(),
            slot,
            ttl: self.wanted.ttl,
            terms,
            owner,
            former: self.former.iter().chain(&self.outdated).cloned().collect(),
            yields: self.yields,
            kind: self.wanted.kind,
            claimant: self.wanted.claimant.clone(),
        }))
    }

    fn look(&mut self, now: Tick) -> Step {
        self.activity = Activity::Asking {
            give_up: self.limit(now),
            owner: None,
        };
        Step::Ask(Call::Look(self.wanted.key.clone()))
    }

    /// Waits in the store's queue for as long as nothing else is due.
    fn queue(&mut self, now: Tick) -> Step {
        self.yields = false;
        let claimant = &self.wanted.claimant;
        let waiter = self.waiter.take().unwrap_or_else(|| Waiter {
            id: self.chance.owner(),
            key: self.wanted.key.clone(),
            host: claimant.host.clone(),
            pid: claimant.pid,
            user: claimant.user.clone(),
            waiting: now - self.started,
        });
        let mut limit = backoff::in_queue(self.place, self.soonest());
        if let Some(end) = self.over() {
            limit = limit.min(end - now);
        }
        self.waiter = Some(waiter.clone());
        self.activity = Activity::Asking {
            give_up: self.limit(now),
            owner: None,
        };
        Step::Ask(Call::Wait(waiter, limit))
    }

    fn waited(&mut self, waited: Waited, now: Tick) -> Step {
        self.failures = 0;
        self.place = waited.place.or(self.place);
        self.is_far = waited.turn == Turn::Far;
        if self.ending.is_some() {
            return self.give_up(now);
        }
        let then = match waited.turn {
            Turn::Look => return self.look(now),
            Turn::First | Turn::NoQueue => Then::Look,
            Turn::Far => Then::Queue,
        };
        let pause = backoff::while_busy(waited, self.wanted.terms.slots, self.looks);
        let mut pause = self.chance.jitter(pause);
        // Of those who are far, others see the lease end.
        if let (Then::Look, Some(soonest)) = (then, self.soonest()) {
            pause = pause.min(soonest + Duration::from_millis(1));
        }
        let until = now + pause;
        self.activity = match self.over() {
            Some(end) if end <= until => Activity::Pausing {
                until: end,
                then: Then::Look,
            },
            _ => Activity::Pausing { until, then },
        };
        Step::Wait
    }

    /// Returns when the first of those who stand in the way may be gone.
    fn soonest(&self) -> Option<Duration> {
        self.holders.iter().map(|row| row.remaining).min()
    }

    /// Returns when a call that is made now is given up: a waiter's last look
    /// is still waited for, a first contact is not.
    fn limit(&self, now: Tick) -> Option<Tick> {
        let last_word = if self.answered {
            LAST_WORD
        } else {
            Duration::ZERO
        };
        self.deadline().map(|moment| moment.max(now) + last_word)
    }

    /// Returns until when errors are ridden out. The first contact has its
    /// own limit; a waiter that has had an answer is patient to the end, and so is a
    /// scheduled job, which nobody would start again.
    fn deadline(&self) -> Option<Tick> {
        let end = match self.wanted.patience {
            Patience::For(length) if self.wanted.due.is_some() => {
                Some(self.started + length.max(self.wanted.contact))
            }
            Patience::For(length) if self.answered => Some(self.started + length),
            Patience::Forever if self.answered => None,
            _ => Some(self.started + self.wanted.contact),
        }?;
        let settled = self.settled.map(|moment| moment + self.wanted.contact);
        settled.max(Some(end))
    }

    /// Returns when the time for waiting is over. Everybody waits once for a server that
    /// settles: that begins with the first request, so a lone nightly job would be skipped.
    fn over(&self) -> Option<Tick> {
        let end = match self.wanted.patience {
            Patience::None => self.started,
            Patience::For(length) => self.started + length,
            Patience::Forever => return None,
        };
        self.settling().and(self.settled).max(Some(end))
    }

    /// Returns how long the server still settles, unless an operator has blocked the key anyway.
    pub(crate) fn settling(&self) -> Option<Duration> {
        let block = self
            .holders
            .iter()
            .find(|row| row.state == State::Blocked)?;
        block.is_settling().then_some(block.remaining)
    }

    fn is_over(&self, now: Tick) -> bool {
        self.over().is_some_and(|end| now >= end)
    }

    fn busy(&mut self, holders: Vec<Holder>, now: Tick) -> Step {
        self.judge(holders, false, now)
    }

    /// Decides what follows from a key's rows; `others_first` if others wait
    /// for what may be free.
    fn judge(&mut self, holders: Vec<Holder>, others_first: bool, now: Tick) -> Step {
        self.answered = true;
        self.seen = true;
        self.failures = 0;
        self.last_error = None;
        // The copy of an attempt may be granted long after the attempt was answered.
        for owner in holders.iter().map(|row| &row.grant.owner) {
            if self.tried.contains(owner) && !self.former.contains(owner) {
                self.former.push(owner.clone());
            }
        }
        if self.ending.is_some() {
            return self.give_up(now);
        }
        let terms = self.wanted.terms;
        let mut taken: Vec<Holder> = holders
            .into_iter()
            .filter(|row| row.excludes(&terms) && !self.outdated.contains(&row.grant.owner))
            .collect();
        let differ = |row: &Holder| row.state.takes_slot() && row.slots != terms.slots;
        if taken.iter().any(differ) {
            return self.end(Refusal::SlotsDiffer(taken), now);
        }
        // What has been done already is not waited for: it would be done again.
        if taken.iter().any(|row| row.state == State::Done) {
            return self.refused_by(taken, now);
        }
        let blocked = taken.iter().any(|row| row.state == State::Blocked);
        let own_leftover = taken
            .iter()
            .any(|row| self.former.contains(&row.grant.owner));
        // Nobody, or only a earlier attempt of ours, stands in the way.
        let free = self
            .chance
            .free_slot(&self.wanted, &taken)
            .filter(|_| !blocked);
        let others_first = others_first && !self.is_over(now);
        if (free.is_some() || own_leftover) && !others_first {
            self.vanished += 1;
            if self.vanished <= u32::from(terms.slots) {
                let slot = free.unwrap_or_else(|| self.chance.any_slot(&self.wanted));
                return self.acquire(slot, now);
            }
            if self.deadline().is_some_and(|moment| now >= moment) {
                return self.end(Refusal::Busy(taken), now);
            }
            return self.pause(self.vanished, now);
        }
        self.vanished = 0;
        // The holders of other slots do not stand in the way of a fixed one.
        if let Some(slot) = self.wanted.slot {
            taken.retain(|row| row.state == State::Blocked || row.grant.slot == slot);
        }
        if let Some(due) = &self.wanted.due
            && let Some(run) = taken
                .iter()
                .find(|row| due.is_run_by(row, self.rows_at - self.started))
        {
            self.wanted.patience = Patience::For(due.standby(run.ttl));
        }
        self.holders = taken;
        if let Some(rest) = self.settling() {
            self.settled.get_or_insert(now + rest + LAST_WORD);
        }
        if self.is_over(now) {
            let holders = std::mem::take(&mut self.holders);
            return self.refused_by(holders, now);
        }
        self.looks = self.looks.saturating_add(1);
        self.queue(now)
    }

    fn failed(&mut self, error: StoreError, now: Tick) -> Step {
        if self.ending.is_some() {
            self.last_error.get_or_insert(error);
            return self.give_up(now);
        }
        // A server that says "not now" has answered.
        self.answered |= matches!(error, StoreError::Transient(_));
        // A connection that cannot be made is not tried again by those who do
        // not want to wait; everything else that may pass is, within the time
        // for a first contact.
        let hopeless = match &error {
            // Once there was a connection, it is: the server may be starting
            // again, and what was asked for may have been carried out.
            StoreError::Unreachable(_) => {
                self.wanted.patience == Patience::None && !self.answered && self.failures == 0
            }
            // A failover may be under way. Who does not want to wait is told at
            // once.
            StoreError::ReadOnly(_) => !self.seen && self.wanted.patience == Patience::None,
            other => !other.may_pass(),
        };
        // Who has never seen it written to does not wait for ever.
        let deadline = match &error {
            StoreError::ReadOnly(_) if !self.seen && self.wanted.due.is_none() => {
                Some(self.started + self.wanted.contact)
            }
            _ => self.deadline(),
        };
        if hopeless || deadline.is_some_and(|moment| now >= moment) {
            return self.end(Refusal::Failed(error), now);
        }
        self.former
            .drain(..self.former.len().saturating_sub(FORMER_MAX));
        self.last_error = Some(error);
        self.vanished = 0;
        self.failures = self.failures.saturating_add(1);
        self.pause(self.failures, now)
    }

    /// Waits before the next attempt, longer each time.
    fn pause(&mut self, times: u32, now: Tick) -> Step {
        let pause = backoff::after_failures(times, self.wanted.patience);
        let pause = self.chance.jitter(pause);
        self.activity = Activity::Pausing {
            until: now + pause,
            then: Then::Acquire,
        };
        Step::Wait
    }

    fn give_up(&mut self, now: Tick) -> Step {
        let refusal = self.no_answer();
        self.end(refusal, now)
    }

    fn no_answer(&mut self) -> Refusal {
        if let Some(LastCall::Signal(sig)) = self.ending {
            return Refusal::Interrupted(sig);
        }
        Refusal::Failed(self.last_error.take().unwrap_or_else(|| {
            StoreError::Unreachable(format!(
                "no answer from the database within {}",
                humantime::format_duration(self.wanted.contact)
            ))
        }))
    }

    /// Ends, after what earlier attempts may have left was removed.
    fn end(&mut self, refusal: Refusal, now: Tick) -> Step {
        self.former
            .extend(self.waiter.take().map(|waiter| waiter.id));
        if self.former.is_empty() {
            return Step::End(refusal);
        }
        let former = std::mem::take(&mut self.former);
        let key = self.wanted.key.clone();
        self.tidy(Call::Forget(key, former), refusal, now)
    }

    fn tidy(&mut self, call: Call, refusal: Refusal, now: Tick) -> Step {
        self.activity = Activity::Tidying {
            give_up: now + LAST_WORD,
            call: Box::new(call.clone()),
            retries: 3,
            refusal: Some(refusal),
        };
        Step::Ask(call)
    }
}

#[cfg(test)]
mod tests;
