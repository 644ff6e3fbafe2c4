//! Our place among the waiters of a key.

use crate::lock::{Owner, Waiter};
use crate::store::Place;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct QueueEntry {
    /// Whether earlier waiters go first. That ends when we become a waiter ourselves.
    yields: bool,
    /// The entry in the store, once there is one.
    waiter: Option<Waiter>,
    place: Option<Place>,
    /// Whether the next wait only asks for our place in the queue. A real wait does not return the
    /// place until it ends.
    needs_place: bool,
    /// Whether the queue has last said that a free slot is for those ahead.
    defers: bool,
    /// The slots that those ahead are waiting for, as of the last step in the queue.
    reserved: Vec<u16>,
    /// Whether another waiter on this host may end our pause.
    may_be_woken: bool,
    /// How often the key was found busy.
    polls: u32,
    /// Whether this writer keeps new shared holders out, or is about to.
    has_intent: bool,
}

impl QueueEntry {
    pub(crate) fn new(yields: bool) -> Self {
        Self {
            yields,
            ..Self::default()
        }
    }

    pub(crate) fn yields_to_earlier_waiters(&self) -> bool {
        self.yields
    }

    pub(crate) fn stop_yielding(&mut self) {
        self.yields = false;
    }

    pub(crate) fn yield_again(&mut self) {
        self.yields = true;
        self.reserved.clear();
    }

    pub(crate) fn leaves_free_slot_to_others(&self) -> bool {
        self.defers
    }

    pub(crate) fn set_leaves_free_slot_to_others(&mut self, defers: bool) {
        self.defers = defers;
    }

    pub(crate) fn reserved_slots(&self) -> &[u16] {
        &self.reserved
    }

    pub(crate) fn set_reserved_slots(&mut self, slots: Vec<u16>) {
        self.reserved = slots;
    }

    /// Returns the entry, which `new_waiter` makes the first time.
    pub(crate) fn join(&mut self, new_waiter: impl FnOnce() -> Waiter) -> Waiter {
        self.waiter.get_or_insert_with(new_waiter).clone()
    }

    /// Returns the id of the entry, which the caller has to remove from the store.
    pub(crate) fn leave(&mut self) -> Option<Owner> {
        self.waiter.take().map(|waiter| waiter.id)
    }

    pub(crate) fn id(&self) -> Option<&Owner> {
        self.waiter.as_ref().map(|waiter| &waiter.id)
    }

    /// Takes in the store's answer to a wait.
    pub(crate) fn note_place(&mut self, place: Option<Place>) {
        self.place = place.or(self.place);
        self.needs_place = false;
        self.may_be_woken = false;
    }

    pub(crate) fn place(&self) -> Option<Place> {
        self.place
    }

    pub(crate) fn ask_for_place(&mut self) {
        self.needs_place = true;
    }

    pub(crate) fn needs_place(&self) -> bool {
        self.needs_place
    }

    pub(crate) fn may_be_woken(&self) -> bool {
        self.may_be_woken
    }

    pub(crate) fn set_may_be_woken(&mut self, may_be_woken: bool) {
        self.may_be_woken = may_be_woken;
    }

    pub(crate) fn count_poll(&mut self) {
        self.polls = self.polls.saturating_add(1);
    }

    pub(crate) fn poll_count(&self) -> u32 {
        self.polls
    }

    pub(crate) fn has_intent(&self) -> bool {
        self.has_intent
    }

    pub(crate) fn set_intent(&mut self, has_intent: bool) {
        self.has_intent = has_intent;
    }
}
