//! What a long run leaves behind: the due times that it has outlasted, and its length.

use std::time::Duration;

use super::decision::due::{DAY, Due, MINUTE};
use super::missed::MISSED_MAX;
use super::state::ScheduleState;
use crate::lock::{Entry, to_millis};
use crate::records::coverage::{LongRun, Overrun};

/// A long run is remembered for more than a week, because work often has a weekly rhythm, and for
/// as many periods as the history is read.
pub(crate) const LONG_RUN_REMEMBERED: Duration = DAY.saturating_mul(8);
const PERIODS_REMEMBERED: u32 = 20;

impl ScheduleState {
    /// Returns the due times that long runs have covered.
    pub(crate) fn overrun(&self) -> Option<Overrun> {
        self.coverage.overrun().filter(|overrun| overrun.count > 0)
    }

    /// Returns the length of the longest recent success that the records know of.
    pub(crate) fn longest_success(&self) -> Option<Duration> {
        let long_run = self.long_run().map(LongRun::took);
        long_run.max(self.job.records.last_duration())
    }

    fn long_run(&self) -> Option<LongRun> {
        let remembered =
            LONG_RUN_REMEMBERED.max(self.job.interval().saturating_mul(PERIODS_REMEMBERED));
        let is_recent = |run: &LongRun| self.job.now.since(run.ended) <= remembered;
        self.coverage.long_run().filter(is_recent)
    }

    /// Returns the longest recent success after this one. The record changes only for a much longer
    /// run, or once a day for one that comes near it, so most runs write nothing.
    pub(super) fn long_run_after(&self, success: &Entry) -> Option<LongRun> {
        let known = self.long_run();
        let earlier = known.unwrap_or_default();
        let (took, longest) = (to_millis(success.held), to_millis(earlier.took()));
        let is_longer = took > longest.saturating_add(longest / 4);
        let confirms = took >= longest / 2 && self.job.now.since(earlier.ended) >= DAY;
        // Any run may take a minute longer than usual.
        if success.held <= MINUTE || !(is_longer || confirms) {
            return known;
        }
        Some(LongRun::new(success.held.max(earlier.took()), self.job.now))
    }

    /// Counts the due times that have passed during a successful run.
    pub(super) fn overrun_after(&self, entry: &Entry, due: &Due) -> Option<Overrun> {
        let mut overrun = self.coverage.overrun();
        // The last due time that a run has outlasted usually gets the next run.
        if let Some(overrun) = &mut overrun
            && overrun.open.take() == Some(due.at)
        {
            overrun.count = overrun.count.saturating_sub(1);
        }
        let passed = due.due_times_until(due.started.max(self.job.now.taken_as_host_time()));
        let began = (self.job.now - entry.held).taken_as_host_time();
        let during_run = passed.filter(|at| *at > began).take(MISSED_MAX);
        let Some((count, last)) = (1..).zip(during_run).last() else {
            return overrun;
        };
        let before = overrun.unwrap_or_default().count;
        Some(Overrun {
            count: before.saturating_add(count),
            ended: self.job.now,
            open: Some(last),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, hourly, lease};

    #[test]
    fn a_long_success_is_remembered_for_eight_days_however_slowly_the_runs_get_shorter() {
        let mut key = TestKey::default();
        let mut run = |hour: u32, minutes: u32| {
            let start = hour * 60;
            key.check_out(
                &lease(hour.into(), minutes),
                0,
                &hourly(start),
                start + minutes,
            );
            key.state(start + 59).longest_success()
        };
        for (hour, minutes) in (1..).zip([45, 33, 24, 17, 12, 8, 6, 5]) {
            assert_eq!(run(hour, minutes), Some(45 * MINUTE));
        }
        assert_eq!(run(8 * 24, 5), Some(45 * MINUTE));
        assert_eq!(run(9 * 24, 5), Some(5 * MINUTE));
    }

    #[test]
    fn a_long_run_covers_the_due_times_that_get_no_run_of_their_own() {
        let count = |key: &TestKey| key.state(400).overrun().map(|overrun| overrun.count);
        let mut key = TestKey::default();
        key.check_out(&lease(1, 59), 0, &hourly(60), 119);
        assert_eq!(count(&key), None);
        key.check_out(&lease(2, 190), 0, &hourly(120), 310);
        assert_eq!(count(&key), Some(3));
        key.check_out(&lease(3, 1), 0, &hourly(300), 311);
        assert_eq!(count(&key), Some(2));
        assert_eq!(key.state(400).missed(), None);
    }
}
