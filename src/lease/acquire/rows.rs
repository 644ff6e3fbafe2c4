//! What a key's rows mean for the acquisition: try again, wait, or give up.

use super::parts::Pending;
use super::{Acquisition, EXTRA_CALL_TIME, Purpose, Refusal, Step, WaitLimit};
use crate::lease::call::Call;
use crate::lock::{Grant, Holder, State, Terms};
use crate::system::clock::Tick;

/// Returns whether a row keeps us out of every slot, and not just out of its own.
fn excludes_from_all_slots(row: &Holder, terms: &Terms) -> bool {
    row.state == State::Blocked || row.is_intent() || row.conflicts_with(terms)
}

/// Returns whether a holder of our own kind has given another `--slots`.
fn has_other_slot_count(row: &Holder, terms: &Terms) -> bool {
    row.state.takes_slot() && row.slots != terms.slots && !row.conflicts_with(terms)
}

impl Acquisition {
    /// Chooses the next step from a key's rows. With `others_first`, any free slot is left to
    /// earlier waiters.
    pub(super) fn handle_rows(
        &mut self,
        mut rows: Vec<Holder>,
        others_first: bool,
        now: Tick,
    ) -> Step {
        self.store_contact.note_answer_with_rows();
        self.stray_rows.note_own_attempts_in(&rows);
        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }

        let terms = self.wanted.terms;
        let intent = self.extract_own_writer_intent(&mut rows);
        rows.retain(|row| !self.stray_rows.is_outdated(row));
        let expired = rows
            .iter()
            .find(|row| row.needs_takeover_before_run(&terms))
            .map(|row| row.grant.clone());

        let mut obstacles = rows;
        obstacles.retain(|row| row.excludes(&terms));
        if obstacles
            .iter()
            .any(|row| has_other_slot_count(row, &terms))
        {
            return self.clean_up_and_end(Refusal::SlotsDiffer(obstacles), now);
        }
        // Never wait out a success: the work would be repeated.
        if obstacles.iter().any(|row| row.state == State::Done) {
            return self.end_as_busy(obstacles, now);
        }

        let is_closed = obstacles
            .iter()
            .any(|row| excludes_from_all_slots(row, &terms));
        let reserved = self.queue.reserved_slots();
        let empty_slot = self.rng.pick_free_slot(&self.wanted, &obstacles, reserved);
        let free_slot = if is_closed { None } else { empty_slot };
        // Somebody else may have been quicker to take the slot that the queue had left for us.
        let others_first = others_first || free_slot.is_some_and(|slot| reserved.contains(&slot));
        // The next attempt removes what an earlier one has left. Until then, no waiter can get that slot.
        let is_in_own_way = obstacles.iter().any(|row| self.stray_rows.is_own(row));
        let must_yield =
            others_first && !self.is_wait_over(now) && intent.is_none() && !is_in_own_way;
        if (free_slot.is_some() || is_in_own_way) && !must_yield {
            return self.try_again(free_slot, expired, obstacles, now);
        }

        self.retries.reset_count();
        self.retries.forget_takeover();
        self.note_obstacles(obstacles, is_closed, now);
        if self.is_wait_over(now) {
            let holders = self.key.take_holders();
            return self.end_as_busy(holders, now);
        }

        self.queue.count_poll();
        match intent {
            Some(intent) => self.renew_intent_if_due(intent, now),
            None if !must_yield && self.needs_intent() => self.declare_intent(now),
            None => self.wait_in_queue(now),
        }
    }

    /// Asks again for a key that seems to be free. An `expired` lease is taken over first.
    fn try_again(
        &mut self,
        free_slot: Option<u16>,
        expired: Option<Grant>,
        obstacles: Vec<Holder>,
        now: Tick,
    ) -> Step {
        if let Some(expired) = expired
            && !self.retries.has_tried_to_take_over(&expired)
        {
            let slot = expired.slot;
            let is_shared = expired.is_shared();
            self.retries.note_takeover(expired.clone());
            // The lease may be the only trace of an overlapping run that has died.
            if is_shared {
                let call = Call::NoteDeadRun(expired);
                return self.call_store_for(Purpose::BeforeTakeover(slot), call, now);
            }
            return self.acquire_unless_marked(Some(slot), now);
        }

        // Only the next attempt removes a row of our own, so that is worth one more.
        let is_in_own_way = obstacles.iter().any(|row| self.stray_rows.is_own(row));
        let allowed =
            self.retries.attempts_without_pause(&self.wanted.terms) + u32::from(is_in_own_way);
        let refusals = self.retries.count_refusal();
        if refusals <= allowed {
            return self.acquire_unless_marked(free_slot, now);
        }
        if self.retry_deadline().is_some_and(|moment| now >= moment) {
            return self.clean_up_and_end(Refusal::Busy(obstacles), now);
        }

        self.retries.forget_takeover();
        self.pause_before_retry(refusals, now)
    }

    /// Remembers the rows that we have to wait for, and adapts the length of the wait to them.
    fn note_obstacles(&mut self, mut obstacles: Vec<Holder>, is_closed: bool, now: Tick) {
        let terms = self.wanted.terms;
        // With a fixed slot, the holders of other slots are irrelevant.
        if let Some(slot) = self.wanted.slot {
            obstacles.retain(|row| excludes_from_all_slots(row, &terms) || row.grant.slot == slot);
        }

        let waited = self.time_waited_at_last_read();
        if let Some(start) = &self.wanted.scheduled_start
            && let Some(run) = obstacles
                .iter()
                .find(|row| start.may_be_lease_for_due_time(row, waited))
        {
            self.wanted.wait_limit = WaitLimit::For(start.standby_limit(run.ttl));
        }

        // A reader waits for the writer, and not for the other readers.
        if terms.is_shared() && is_closed {
            obstacles.retain(|row| excludes_from_all_slots(row, &terms));
        }
        self.key.set_holders(obstacles, now);

        if self.wanted.outwaits_settling
            && let Some(rest) = self.key.settling_time_left()
        {
            self.key
                .expect_grants_to_resume_at(now + rest + EXTRA_CALL_TIME);
        }
    }

    /// Gives up because the key is busy. If another run can make this one needless, a check-in
    /// first finds out whether that has happened.
    fn end_as_busy(&mut self, rows: Vec<Holder>, now: Tick) -> Step {
        if self.wanted.may_become_needless() {
            self.confirm_by_check_in(Pending::Rows(rows), now)
        } else {
            self.clean_up_and_end(Refusal::Busy(rows), now)
        }
    }
}
