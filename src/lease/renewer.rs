//! Makes the calls that a [`HeldLease`] asks for, and brings their answers back to it. The library,
//! `acquire --while-pid` and `alert` keep their leases with this. `run` has a supervisor between
//! the lease and the store, because its job must die before the release.

use std::io;
use std::os::fd::BorrowedFd;
use std::time::Duration;

use super::call::{Answer, Call};
use super::events::{Events, Incoming};
use super::hold::{HeldLease, Loss, Renewal, StoreRequest};
use crate::lock::{Claimant, Ending, Entry, Grant, Kind, Owner, Ttl, fit};
use crate::system::clock::{self, Tick};

/// What the history says about a lease, apart from its end.
#[derive(Debug)]
pub(crate) struct Tenure {
    pub claimant: Claimant,
    pub granted_at: Tick,
    pub waited: Duration,
}

/// The connection of a lease to its store. It does not own the [`HeldLease`], so that other threads
/// can use that while this one waits.
#[derive(Debug)]
pub(crate) struct Renewer {
    events: Events,
    grant: Grant,
    ttl: Ttl,
    /// `None` keeps the lease out of the history.
    tenure: Option<Tenure>,
    /// Earlier attempts of unknown outcome, which a server may yet carry out.
    former: Vec<Owner>,
    renewals: u64,
}

impl Renewer {
    pub(crate) fn new(events: Events, grant: Grant, ttl: Ttl, tenure: Option<Tenure>) -> Self {
        Self {
            events,
            grant,
            ttl,
            tenure,
            former: Vec::new(),
            renewals: 0,
        }
    }

    /// Makes the release also remove whatever these attempts have left.
    pub(crate) fn with_former_attempts(self, former: Vec<Owner>) -> Self {
        Self { former, ..self }
    }

    pub(crate) fn grant(&self) -> &Grant {
        &self.grant
    }

    /// Sends the calls that are due. Never blocks.
    pub(crate) fn send_due_calls(&mut self, lease: &mut HeldLease, now: Tick) {
        while let Some(request) = lease.next_step(now) {
            match request {
                StoreRequest::Renew => self.events.ask(Call::Renew(self.grant.clone(), self.ttl)),
                StoreRequest::Release(end) => {
                    let former = std::mem::take(&mut self.former);
                    self.events.forget(&self.grant.key, former);
                    let entry = self.entry(lease, now);
                    self.events
                        .ask(Call::Release(self.grant.clone(), end, entry));
                }
                StoreRequest::Record => self.record_end(lease, now),
            }
        }
    }

    /// Records the end of the lease in the history, and leaves its row alone.
    pub(crate) fn record_end(&self, lease: &mut HeldLease, now: Tick) {
        if let Some(entry) = self.entry(lease, now) {
            self.events.ask(Call::Record(entry));
        }
    }

    /// Waits for answers, but no longer than until `moment`, or until `watched` is readable.
    pub(crate) fn await_answers(
        &mut self,
        moment: Option<Tick>,
        watched: Option<BorrowedFd<'_>>,
    ) -> io::Result<Vec<Answer>> {
        let happened = self.events.wait(moment, watched)?;
        let answers = happened.into_iter().filter_map(|incoming| match incoming {
            Incoming::Answer(answer) => Some(answer),
            Incoming::Signal(_) | Incoming::Readable | Incoming::Timer => None,
        });
        Ok(answers.collect())
    }

    pub(crate) fn handle_answers(&mut self, answers: Vec<Answer>, lease: &mut HeldLease) {
        for answer in answers {
            let renewal = lease.answer(answer.sent, answer.reply, clock::now());
            if let Some(Renewal::Renewed { .. }) = renewal {
                self.renewals += 1;
            }
        }
    }

    /// See [`Events::dismiss_store`].
    pub(crate) fn dismiss_store(&mut self) {
        self.events.dismiss_store();
    }

    fn entry(&self, lease: &mut HeldLease, now: Tick) -> Option<Box<Entry>> {
        let tenure = self.tenure.as_ref()?;
        let loss = lease.loss(now);
        let ending = loss.map_or(Ending::Released, ending_after);
        let claimant = tenure.claimant.clone();
        Some(Box::new(Entry {
            reason: loss.map(|loss| fit(&loss.to_string())),
            waited: Some(tenure.waited),
            held: now - tenure.granted_at,
            renewals: self.renewals,
            ..Entry::new(self.grant.clone(), Kind::Run, claimant, ending)
        }))
    }
}

/// Returns how the history names the end of a lease that was lost.
pub(crate) fn ending_after(loss: &Loss) -> Ending {
    match loss {
        Loss::Revoked(_) => Ending::Revoked,
        Loss::Taken(_) | Loss::Late(_) | Loss::Died | Loss::GuardDied => Ending::Lost,
    }
}
