//! After an outage, a standby holds back before it restarts a scheduled job.
//!
//! The job may have succeeded during the outage. Its host is then still trying to record that, and
//! needs a moment to notice that the store is back. A lease that has expired meanwhile does not keep
//! the standby out.

use std::time::Duration;

use super::parts::HoldBack;
use super::{Acquisition, NextCall, Step};
use crate::lease::call::Call;
use crate::schedule::Stage;
use crate::system::clock::Tick;

/// Enough for the job's host to give up a call that hangs, to pause, and to try again.
const HOLD_BACK: Duration = Duration::from_secs(15);

/// How often to look whether the end is recorded, or the store has failed again.
const LOOK_INTERVAL: Duration = Duration::from_secs(4);

/// The end of the wait is kept for getting the lock, so that holding back costs no run.
const TIME_TO_RESTART: Duration = Duration::from_secs(5);

impl Acquisition {
    /// Returns the call that has to come before an attempt, if the store has failed lately.
    pub(super) fn look_for_unreported_run(&mut self, now: Tick) -> Option<Step> {
        if self.hold_back == HoldBack::No || now >= self.latest_hold_back_end()? {
            return None;
        }

        let start = Box::new(self.scheduled_start()?.clone());
        let call = Call::FindUnreportedRun(self.wanted.key.clone(), start);
        Some(self.call_store(call, now))
    }

    /// Pauses or goes on. `lease_left` is `None` unless a run for this due time lacks its end.
    pub(super) fn on_unreported_run(&mut self, lease_left: Option<Duration>, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }

        if let Some(lease_left) = lease_left
            && let Some(latest_end) = self.latest_hold_back_end()
        {
            let end = match self.hold_back {
                HoldBack::Until(end) => end,
                HoldBack::No | HoldBack::OnceStoreIsBack => latest_end.min(now + HOLD_BACK),
            };
            self.hold_back = HoldBack::Until(end);

            // A lease that lasts longer keeps this host out by itself.
            if now + lease_left < end {
                self.store_contact.note_success();
                let next_look = now + self.rng.jitter(LOOK_INTERVAL);
                return self.pause_within_wait(end.min(next_look), NextCall::Acquire);
            }
        }

        // The first check-in may choose another due time, so there is another look after it.
        if self.check_ins.stage_before_attempt() != Some(Stage::Arriving) {
            self.hold_back = HoldBack::No;
        }
        self.check_in_or_acquire_at_once(now)
    }

    fn latest_hold_back_end(&self) -> Option<Tick> {
        Some(self.wait_ends_at()? - TIME_TO_RESTART)
    }
}
