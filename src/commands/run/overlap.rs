//! When a run with `--every` and `--shared` tells the store that it is still going. Pure.

use std::time::Duration;

use crate::lease::call::Call;
use crate::lock::{Claimant, Ending, Entry, Grant, Kind};
use crate::schedule::ScheduledStart;
use crate::system::clock::Tick;

/// The pause before another attempt, if the store has not answered.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The timer after which a run in progress counts as a success: see `schedule/overlap.rs`.
#[derive(Debug)]
pub(crate) struct OverlapTimer {
    /// `None` while a call is on its way, and once it has succeeded.
    due_at: Option<Tick>,
    granted_at: Tick,
    /// The time from dblock's start to the grant.
    waited: Duration,
}

impl OverlapTimer {
    /// The timer of any other kind of run never fires.
    pub(crate) fn new(start: Option<&ScheduledStart>, waited: Duration, granted_at: Tick) -> Self {
        let after_start = start.and_then(ScheduledStart::time_until_counted_as_success);
        Self {
            due_at: after_start.map(|after| granted_at + after.saturating_sub(waited)),
            granted_at,
            waited,
        }
    }

    pub(crate) fn wake_at(&self) -> Option<Tick> {
        self.due_at
    }

    /// The job is over, so its real result counts.
    pub(crate) fn cancel(&mut self) {
        self.due_at = None;
    }

    /// Returns the call that records the success, if it is time for that.
    pub(crate) fn take_call_if_due(
        &mut self,
        start: &ScheduledStart,
        grant: &Grant,
        claimant: &Claimant,
        now: Tick,
    ) -> Option<Call> {
        self.due_at.take_if(|at| *at <= now)?;
        let entry = Entry {
            status: Some(0),
            waited: Some(self.waited),
            held: now - self.granted_at,
            ..Entry::new(grant.clone(), Kind::Run, claimant.clone(), Ending::Exited)
        };
        Some(Call::CountAsSuccess(
            Box::new(start.clone()),
            Box::new(entry),
        ))
    }

    pub(crate) fn retry_later(&mut self, now: Tick) {
        self.due_at = Some(now + RETRY_PAUSE);
    }
}
