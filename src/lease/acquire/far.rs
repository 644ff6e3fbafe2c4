//! The pause of a waiter that is too far back for the store to wake it.

use super::{Acquisition, Activity, Then};
use crate::lock::Owner;
use crate::system::clock::Tick;

impl Acquisition {
    /// Returns the id of the waiter during such a pause.
    pub(crate) fn far_waiter(&self) -> Option<&Owner> {
        match self.activity {
            Activity::Pausing {
                then: Then::Queue | Then::Look,
                ..
            } if self.is_far => self.waiter.as_ref().map(|waiter| &waiter.id),
            _ => None,
        }
    }

    /// Ends such a pause, because the queue has moved.
    pub(crate) fn move_up(&mut self, now: Tick) {
        if self.far_waiter().is_some() && !self.is_over(now) {
            self.activity = Activity::Pausing {
                until: now,
                then: Then::Queue,
            };
        }
    }
}
