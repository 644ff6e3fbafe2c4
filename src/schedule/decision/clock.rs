//! Compares a host's clock with the store's.
//!
//! A host chooses its due time by its own clock, so a wrong clock runs the job for the wrong due
//! time. But if the two clocks disagree, either may be wrong. So the host trusts its own clock
//! until another invocation has agreed with the store's.

use std::time::Duration;

use super::due::{DAY, ScheduledStart, default_grace};
use crate::lock::millis;
use crate::records::{Job, WrongClock};

/// The verdict on a host's clock. `skew` is its lead over the store's clock, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::schedule) enum HostClock {
    /// The clock is close enough to the store's, or does not matter.
    Accepted,
    /// The two clocks disagree, and nothing shows which is wrong.
    Disputed { skew: i64 },
    /// The two clocks disagree, and another invocation has agreed with the store.
    Wrong {
        skew: i64,
        /// Whether this invocation must report the clock. Of hosts that start together, only the
        /// first does.
        is_first: bool,
    },
}

impl HostClock {
    pub(in crate::schedule) fn is_wrong(self) -> bool {
        matches!(self, Self::Wrong { .. })
    }

    /// Returns the invocation, adjusted for this verdict.
    pub(in crate::schedule) fn adjust(self, mut start: ScheduledStart) -> ScheduledStart {
        match self {
            Self::Accepted => start,
            // The invocation keeps its due time. A nonzero skew marks its records as doubtful.
            Self::Disputed { skew } => {
                start.admission.skew = skew;
                start
            }
            // The invocation gets the due time that it has by the store's clock.
            Self::Wrong { skew, .. } => {
                let started = start.started.corrected_for(skew);
                start.rescheduled(start.every.clone(), started.taken_as_host_time())
            }
        }
    }
}

impl Job {
    /// Returns the last invocation whose clock disagreed with the store's, unless that was long
    /// ago.
    pub(in crate::schedule) fn recent_wrong_clock(&self) -> Option<&WrongClock> {
        let remembered_for = (self.interval() * 2).max(DAY);
        self.wrong_clock
            .as_ref()
            .filter(|clock| self.now <= clock.at + remembered_for)
    }

    /// Judges the clock of a host that started `waited` ago. Also returns the updated record of wrong
    /// clocks.
    pub(in crate::schedule) fn judge_clock(
        &self,
        start: &ScheduledStart,
        waited: Duration,
    ) -> (HostClock, Option<WrongClock>) {
        let store_time = self.now;
        let skew = (start.started + waited).millis_ahead_of(store_time);
        let tolerance = default_grace(start.distance_to_adjacent_due_time());

        // An interval counts by the store's clock alone, so the host's clock is not looked at.
        if start.is_interval() || is_within(skew, tolerance) {
            // This invocation confirms the store's clock, so any host that disagreed with the store
            // is wrong.
            let mut refuted = self.wrong_clock.clone();
            if let Some(clock) = &mut refuted {
                clock.refuted = true;
            }
            return (HostClock::Accepted, refuted);
        }

        // Without an earlier disagreement, the empty entry dates from 1970, so this invocation is
        // the first.
        let mut wrong_clock = self.recent_wrong_clock().cloned().unwrap_or_default();
        let is_proven_wrong =
            wrong_clock.refuted || self.has_other_host_confirmed_store_clock(start, tolerance);

        // Hosts that start together share the entry of the first.
        let is_first = !is_within(wrong_clock.at.millis_after(store_time), tolerance);
        if is_first {
            wrong_clock.host.clone_from(&start.identity.job.host);
            wrong_clock.skew = skew;
            wrong_clock.at = store_time;
        }
        wrong_clock.refuted = is_proven_wrong;

        let verdict = if is_proven_wrong {
            HostClock::Wrong { skew, is_first }
        } else {
            HostClock::Disputed { skew }
        };
        (verdict, Some(wrong_clock))
    }

    /// Returns whether another host has just started the job, by a clock that agrees with the store's.
    fn has_other_host_confirmed_store_clock(
        &self,
        start: &ScheduledStart,
        tolerance: Duration,
    ) -> bool {
        self.due_times.iter().any(|record| {
            let is_other_host = record.host != start.host();
            let is_recent = is_within(
                record.first_started_at().millis_ahead_of(self.now),
                tolerance,
            );
            is_other_host && record.skew == 0 && is_recent
        })
    }
}

fn is_within(difference_millis: i64, tolerance: Duration) -> bool {
    millis(difference_millis.saturating_abs()) <= tolerance
}

#[cfg(test)]
mod tests {
    use crate::schedule::fixtures::{TestKey, at, interval, skew_of, start};
    use crate::schedule::{CheckedIn, Mismatch, Stage};

    /// Lets a host whose clock is three hours ahead start at a minute of the store's.
    fn arrive_ahead(key: &mut TestKey, host: &str, minute: u32) -> CheckedIn {
        let start = start(host, "report", minute + 180);
        key.check_in(&start, Stage::Arriving, minute)
    }

    fn three_hours_ahead(host: &str) -> Option<Mismatch> {
        Some(Mismatch::Clock {
            host: host.into(),
            skew: skew_of(180),
        })
    }

    #[test]
    fn a_difference_within_the_default_grace_is_accepted() {
        let skew = |store_minute| {
            let start = start("web-1", "report", 120);
            let decision = TestKey::default().check_in(&start, Stage::Arriving, store_minute);
            decision.start.admission.skew
        };
        assert_eq!(skew(105), 0);
        assert_eq!(skew(135), 0);
        assert_eq!(skew(104), skew_of(16));
        assert_eq!(skew(136), -skew_of(16));
    }

    #[test]
    fn the_clock_of_an_interval_job_does_not_matter() {
        let mut key = TestKey::default();
        key.check_in(&interval(600), Stage::Arriving, 60);
        assert_eq!(key.state(60).wrong_clock.as_ref(), None);
    }

    #[test]
    fn a_host_goes_by_its_own_clock_while_nobody_agrees_with_the_store() {
        let decision = arrive_ahead(&mut TestKey::default(), "fast", 60);
        assert_eq!(decision.start.due_at, at(240));
        assert_eq!(decision.mismatch(), None);
    }

    #[test]
    fn a_host_goes_by_the_store_if_another_has_just_agreed_with_it() {
        let mut key = TestKey::default();
        key.arrive(&start("web-1", "report", 60));
        let decision = arrive_ahead(&mut key, "fast", 60);
        assert_eq!(decision.start.due_at, at(60));
        assert_eq!(decision.start.admission.skew, 0);
        assert_eq!(decision.mismatch(), three_hours_ahead("fast"));
    }

    #[test]
    fn a_later_invocation_that_agrees_with_the_store_proves_the_other_clock_wrong() {
        let mut key = TestKey::default();
        arrive_ahead(&mut key, "fast", 60);
        key.arrive(&start("web-1", "report", 61));
        let decision = arrive_ahead(&mut key, "fast", 120);
        assert_eq!(decision.start.due_at, at(120));
        assert_eq!(decision.mismatch(), three_hours_ahead("fast"));
    }

    #[test]
    fn of_hosts_that_start_together_only_the_first_reports() {
        let mut key = TestKey::default();
        key.arrive(&start("web-1", "report", 60));
        arrive_ahead(&mut key, "fast", 60);
        let second = arrive_ahead(&mut key, "also-fast", 61);
        assert_eq!(second.start.due_at, at(60));
        assert_eq!(second.mismatch(), None);
        assert_eq!(key.state(61).advice().mismatch(), three_hours_ahead("fast"));
    }
}
