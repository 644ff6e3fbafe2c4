//! Shared holders and writers.
//!
//! Each takes a slot of its own kind, then reads the key's rows, and withdraws if it sees the other
//! kind. If a shared holder and a writer overlap, at least one sees the other. A writer that has to
//! wait declares its intent: a short lease that new shared holders treat as a writer.

use std::time::Duration;

use super::{Acquisition, NextCall, Purpose, Step, backoff};
use crate::lease::call::Call;
use crate::lock::{Holder, INTENT_SLOT, Kind, Request, State, Terms, Ttl};
use crate::system::clock::Tick;

/// The longest time for which a writer that has died keeps shared holders out.
const INTENT_TTL: Duration = Duration::from_secs(10);

impl Acquisition {
    /// Goes on after a grant was withdrawn because of `rows`.
    pub(super) fn on_grant_withdrawn(&mut self, rows: Vec<Holder>, now: Tick) -> Step {
        // The check-in has turned a job with `--after` away, and no row shows why.
        if self.aborted.is_none() && self.check_ins.stage_before_attempt().is_some() {
            return self.check_in_or_acquire_at_once(now);
        }

        // No row explains a collision with the other side's `lock=row` or `lock=session`.
        if rows.is_empty() {
            self.retries.note_collision();
        }

        // The other side may be withdrawing too, and then neither would run.
        let terms = self.wanted.terms;
        if self.aborted.is_none() && rows.iter().any(|row| row.conflicts_with(&terms)) {
            self.store_contact.note_response();
            self.retries.note_collision();
            return self.read_rows(now);
        }

        self.handle_rows(rows, false, now)
    }

    /// Removes this writer's intent from a key's rows, and returns it.
    pub(super) fn extract_own_writer_intent(&mut self, rows: &mut Vec<Holder>) -> Option<Holder> {
        self.queue.set_intent(false);

        let index = rows.iter().position(Holder::is_intent)?;
        let intent = &rows[index];
        if self.queue.id() == Some(&intent.grant.owner) {
            return Some(rows.remove(index));
        }

        // No job runs under an intent, so an expired intent need not be taken over.
        if intent.state == State::Expired {
            self.stray_rows.add_outdated(intent);
        }
        None
    }

    /// Returns whether this is the first writer to wait for the shared holders.
    pub(super) fn needs_intent(&self) -> bool {
        !self.wanted.terms.is_shared()
            && self.key.holders().iter().any(Holder::is_shared)
            && !self.key.holders().iter().any(Holder::is_intent)
    }

    /// Declares the writer's intent under its waiter id, so that removing the waiter also removes
    /// the intent.
    pub(super) fn declare_intent(&mut self, now: Tick) -> Step {
        self.queue.stop_yielding();
        let request = Request {
            key: self.wanted.key.clone(),
            slot: INTENT_SLOT,
            ttl: self.intent_ttl(),
            terms: Terms {
                slots: self.wanted.terms.slots,
                ..Terms::default()
            },
            owner: self.join_queue(now).id,
            former: self.stray_rows.outdated(),
            yields: false,
            kind: Kind::Acquire,
            claimant: self.wanted.claimant.clone(),
        };
        self.call_store_for(Purpose::Intent, Call::Acquire(request), now)
    }

    pub(super) fn renew_intent_if_due(&mut self, intent: Holder, now: Tick) -> Step {
        if intent.remaining > intent.ttl * 2 / 3 {
            return self.poll_shared_holders(now);
        }
        let renewal = Call::Renew(intent.grant, self.intent_ttl());
        self.call_store_for(Purpose::Intent, renewal, now)
    }

    /// Registers the writer as a waiter, whether or not its intent was granted. The next read of
    /// the key's rows shows the outcome.
    pub(super) fn on_intent_declared(&mut self, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }
        self.queue.set_intent(true);
        let waiter = self.join_queue(now);
        self.call_store(Call::Wait(waiter, Duration::ZERO), now)
    }

    /// Pauses before the next poll. The writer must not sleep in the store's queue, because the
    /// waiters ahead may be waiting for this writer.
    pub(super) fn poll_shared_holders(&mut self, now: Tick) -> Step {
        let longest = self.intent_ttl().get() / 6;
        let pause = backoff::writer_poll_interval(self.queue.poll_count()).min(longest);
        let until = now + self.rng.jitter(pause);
        self.pause_within_wait(until, NextCall::Look)
    }

    fn intent_ttl(&self) -> Ttl {
        Ttl::new(self.wanted.ttl.get().min(INTENT_TTL)).unwrap_or(self.wanted.ttl)
    }
}
