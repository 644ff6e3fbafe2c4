//! The last try of a holder whose login is refused.
//!
//! The store holds off resending a refused password, however many calls are made. But the server
//! may accept the password later, so it is sent once more, as late as a call can still succeed.
//! That moment is estimated from earlier calls. If seconds still remain after the try, another try
//! follows.

use std::time::Duration;

use crate::store::StoreError;
use crate::system::clock::Tick;

/// The shortest time from one try to another.
const MIN_INTERVAL: Duration = Duration::from_secs(2);

/// The state of one series of failed calls.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LastTry {
    /// How long the slowest of the calls since the last try took, if one has failed.
    slowest_refusal: Option<Duration>,
    made_at: Option<Tick>,
}

impl LastTry {
    pub(super) fn note_failure(&mut self, error: &StoreError, took: Duration) {
        let took = match error {
            StoreError::Denied(_) => took,
            // Some hosts may have refused while the others were unavailable.
            _ => Duration::ZERO,
        };
        self.slowest_refusal = self.slowest_refusal.max(Some(took));
    }

    /// Returns whether a call that is made now is the last try. Calls are `pause` apart, and are of
    /// no use after `limit`.
    pub(super) fn claim_if_due(&mut self, limit: Tick, pause: Duration, now: Tick) -> bool {
        let Some(call_time) = self.slowest_refusal else {
            return false;
        };

        let two_more_calls_fit = now + (call_time + pause) * 2 < limit;
        if two_more_calls_fit {
            return false;
        }
        if let Some(previous_try) = self.made_at {
            let is_too_soon = now < previous_try + MIN_INTERVAL;
            let cannot_finish = now + call_time >= limit;
            if is_too_soon || cannot_finish {
                return false;
            }
        }

        self.slowest_refusal = None;
        self.made_at = Some(now);
        true
    }

    /// Allows another last try, for the release after renewals that have failed.
    pub(super) fn allow_another(&mut self) {
        self.made_at = None;
    }
}
