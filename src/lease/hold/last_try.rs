//! The last try of a holder whose login is refused.
//!
//! The store lets a refused password rest, however often it is called. But the server may come to
//! accept it, so it is sent once more, as late as a call can still succeed.

use std::time::Duration;

use crate::store::StoreError;
use crate::system::clock::Tick;

/// The state of one series of failed calls.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LastTry {
    /// How long the slowest of the calls took that may have been refused, if there is one.
    slowest_refusal: Option<Duration>,
    is_used: bool,
}

impl LastTry {
    pub(super) fn note_failure(&mut self, error: &StoreError, took: Duration) {
        let took = match error {
            StoreError::Denied(_) => took,
            // Some hosts may have refused while the others were away.
            _ => Duration::ZERO,
        };
        self.slowest_refusal = self.slowest_refusal.max(Some(took));
    }

    /// Returns whether a call that is made now is the last try. Calls are `pause` apart, and are of
    /// no use after `limit`.
    pub(super) fn take(&mut self, limit: Tick, pause: Duration, now: Tick) -> bool {
        let Some(call) = self.slowest_refusal.filter(|_| !self.is_used) else {
            return false;
        };
        self.is_used = now + (call + pause) * 2 >= limit;
        self.is_used
    }

    /// Allows another last try, for the release after renewals that have failed.
    pub(super) fn allow_another(&mut self) {
        self.is_used = false;
    }
}
