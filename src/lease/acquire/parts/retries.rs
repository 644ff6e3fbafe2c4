//! Repeated attempts at a key that seems to be free. They are limited, so that a race which is lost
//! again and again does not become a busy loop.

use crate::lock::{Grant, Owner, Terms};

/// How often to retry without a pause after a collision, or as a shared holder.
const SHARED_RETRIES: u32 = 8;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Retries {
    /// The number of refusals in a row after which the key turned out to be free.
    count: u32,
    /// The expired lease that we have last tried to take over.
    taken_over: Option<Owner>,
    /// Whether a shared and an exclusive lease have collided.
    has_collided: bool,
    /// Whether a grant has arrived too late to be used.
    had_stale_grant: bool,
}

impl Retries {
    /// Counts a refusal, and returns the number of consecutive refusals.
    pub(crate) fn count_refusal(&mut self) -> u32 {
        self.count += 1;
        self.count
    }

    pub(crate) fn reset_count(&mut self) {
        self.count = 0;
    }

    /// Returns how many attempts are made without a pause.
    pub(crate) fn attempts_without_pause(&self, terms: &Terms) -> u32 {
        if terms.is_shared() || self.has_collided {
            SHARED_RETRIES
        } else {
            terms.slots.into()
        }
    }

    pub(crate) fn note_collision(&mut self) {
        self.has_collided = true;
    }

    pub(crate) fn has_tried_to_take_over(&self, expired: &Grant) -> bool {
        self.taken_over.as_ref() == Some(&expired.owner)
    }

    pub(crate) fn note_takeover(&mut self, expired: Grant) {
        self.taken_over = Some(expired.owner);
    }

    /// Allows another attempt to take over the same lease.
    pub(crate) fn forget_takeover(&mut self) {
        self.taken_over = None;
    }

    pub(crate) fn had_stale_grant(&self) -> bool {
        self.had_stale_grant
    }

    pub(crate) fn note_stale_grant(&mut self) {
        self.had_stale_grant = true;
    }
}
