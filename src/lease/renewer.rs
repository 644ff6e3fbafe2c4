//! Turns the requests of a [`HeldLease`] into calls to the store, and brings the answers back. Pure.
//!
//! The library, `acquire --while-pid` and `alert` keep their leases with this. `run` has a
//! supervisor between the lease and the store, because its job must die before the release.

use std::time::Duration;

use super::call::{Call, Reply};
use super::hold::{HeldLease, Loss, Renewal, StoreRequest};
use crate::lock::{Claimant, Ending, Entry, Grant, Kind, Owner, Ttl, fit_to_column};
use crate::system::clock::Tick;

/// What the history says about a lease, apart from its end.
#[derive(Debug)]
pub(crate) struct HistoryFacts {
    pub claimant: Claimant,
    pub granted_at: Tick,
    pub waited: Duration,
}

/// The data needed to build a lease's store calls. Does not own the [`HeldLease`], which the
/// library shares between threads.
#[derive(Debug)]
pub(crate) struct Renewer {
    grant: Grant,
    ttl: Ttl,
    /// `None` keeps the lease out of the history.
    history_facts: Option<HistoryFacts>,
    /// Earlier attempts of unknown outcome, which a server may yet carry out.
    former: Vec<Owner>,
    renewals: u64,
}

impl Renewer {
    pub(crate) fn new(grant: Grant, ttl: Ttl, history_facts: Option<HistoryFacts>) -> Self {
        Self {
            grant,
            ttl,
            history_facts,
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

    /// Returns the calls that are due, in their order.
    pub(crate) fn due_calls(&mut self, lease: &mut HeldLease, now: Tick) -> Vec<Call> {
        let mut calls = Vec::new();
        while let Some(request) = lease.next_step(now) {
            let grant = self.grant.clone();
            match request {
                StoreRequest::Renew => calls.push(Call::Renew(grant, self.ttl)),
                StoreRequest::Peek(deadline) => calls.push(Call::Peek(grant, deadline)),
                StoreRequest::Release(end) => {
                    if !self.former.is_empty() {
                        let former = std::mem::take(&mut self.former);
                        calls.push(Call::Forget(grant.key.clone(), former));
                    }
                    calls.push(Call::Release(grant, end, self.history_entry(lease, now)));
                }
                StoreRequest::ForgetRefusals => calls.push(Call::ForgetRefusals),
                StoreRequest::Record => {
                    if let Some(call) = self.record_end_call(lease, now) {
                        calls.push(call);
                    }
                }
            }
        }
        calls
    }

    /// Returns the call that records the end of the lease in the history, and leaves its row alone.
    pub(crate) fn record_end_call(&self, lease: &mut HeldLease, now: Tick) -> Option<Call> {
        self.history_entry(lease, now).map(Call::Record)
    }

    /// Handles the reply to a call that was sent at `sent`.
    pub(crate) fn on_reply(&mut self, lease: &mut HeldLease, sent: Tick, reply: Reply, now: Tick) {
        if let Some(Renewal::Renewed { .. }) = lease.on_reply(sent, reply, now) {
            self.renewals += 1;
        }
    }

    fn history_entry(&self, lease: &mut HeldLease, now: Tick) -> Option<Box<Entry>> {
        let history_facts = self.history_facts.as_ref()?;
        let loss = lease.check_for_loss(now);
        let ending = loss.map_or(Ending::Released, ending_after);
        let claimant = history_facts.claimant.clone();
        Some(Box::new(Entry {
            reason: loss.map(|loss| fit_to_column(&loss.to_string())),
            waited: Some(history_facts.waited),
            held: now - history_facts.granted_at,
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
