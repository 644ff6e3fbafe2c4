//! Our place among the waiters of a key.

use crate::lock::{Owner, Waiter};
use crate::store::{Place, Turn, Waited};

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
    /// Whether we are too far back for the store to wake us.
    is_far: bool,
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

    pub(crate) fn yields(&self) -> bool {
        self.yields
    }

    pub(crate) fn stop_yielding(&mut self) {
        self.yields = false;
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
    pub(crate) fn update(&mut self, waited: Waited) {
        self.place = waited.place.or(self.place);
        self.needs_place = false;
        self.is_far = waited.turn == Turn::Far;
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

    pub(crate) fn is_far(&self) -> bool {
        self.is_far
    }

    pub(crate) fn count_poll(&mut self) {
        self.polls = self.polls.saturating_add(1);
    }

    pub(crate) fn polls(&self) -> u32 {
        self.polls
    }

    pub(crate) fn has_intent(&self) -> bool {
        self.has_intent
    }

    pub(crate) fn set_intent(&mut self, has_intent: bool) {
        self.has_intent = has_intent;
    }
}
