//! Counts the due times that get no run of their own, because a long run has outlasted them.

use super::due::Due;
use super::missed::MISSED_MAX;
use super::state::ScheduleState;
use crate::lock::Entry;
use crate::records::coverage::Overrun;

impl ScheduleState {
    /// Returns the due times that long runs have covered.
    pub(crate) fn overrun(&self) -> Option<Overrun> {
        self.coverage.overrun.filter(|overrun| overrun.count > 0)
    }

    /// Counts the due times that have passed during a successful run.
    pub(super) fn overrun_after(&self, entry: &Entry, due: &Due) -> Option<Overrun> {
        let mut overrun = self.coverage.overrun;
        // The last due time that a run has outlasted usually gets the next run.
        if let Some(overrun) = &mut overrun
            && overrun.open.take() == Some(due.at)
        {
            overrun.count = overrun.count.saturating_sub(1);
        }
        let passed = due.due_times_until(due.started.max(self.now.taken_as_host_time()));
        let began = (self.now - entry.held).taken_as_host_time();
        let during_run = passed.filter(|at| *at > began).take(MISSED_MAX);
        let Some((count, last)) = (1..).zip(during_run).last() else {
            return overrun;
        };
        let before = overrun.unwrap_or_default().count;
        Some(Overrun {
            count: before.saturating_add(count),
            ended: self.now,
            open: Some(last),
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::fixtures::{TestKey, hourly, lease};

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
