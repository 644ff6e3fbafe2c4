//! How long a success keeps a job with an interval from running again. All times are the store's, so
//! the hosts' clocks do not matter.

use std::time::Duration;

use super::due::{MANUAL_RUN_COVERS, ScheduledStart};
use super::job::ScheduledJob;
use crate::lock::Holder;
use crate::records::SuccessBegin;
use crate::system::moment::StoreTime;

/// What follows from a success.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pause {
    /// Invocations before this moment skip the job.
    pub ends: StoreTime,
    pub next_due: StoreTime,
}

impl ScheduledJob {
    /// Returns the pause in which an invocation arrived, `waited` ago, if it arrived in one.
    pub(super) fn pause_at_arrival(
        &self,
        start: &ScheduledStart,
        done_row: Option<&Holder>,
        waited: Duration,
    ) -> Option<Pause> {
        // Only a run stores a longer interval. If it were skipped, the job would be overdue by the old one.
        let is_lengthened = start.period() > self.records.interval;

        // The records outlast the `done` row, which expires, and which any other run of the key replaces.
        let by_records = self
            .records
            .success_begin()
            .filter(|_| !is_lengthened)
            .map(|run| pause_after(run, start));
        let by_row = done_row.map(|row| self.pause_by_done_row(row, start));

        [by_records, by_row]
            .into_iter()
            .flatten()
            .find(|pause| self.now - waited < pause.ends)
    }

    /// A `done` row does not show how long its run was held up, so only half an interval is safe to skip.
    /// It is all that is left of a success after `retire`, and all that version 0.1 writes.
    fn pause_by_done_row(&self, row: &Holder, start: &ScheduledStart) -> Pause {
        let interval = start.period();
        // The age derived from `remaining` survives a reboot, and `held` survives a change of the
        // interval.
        let age = interval.saturating_sub(row.remaining).max(row.held);
        let was_manual = self.records.was_manual(row.grant.token);
        Pause {
            ends: self.now + shortest_pause(was_manual, start) - age,
            next_due: self.now + row.remaining,
        }
    }
}

/// The pause counts from when the run was invoked, and ends within three quarters of the interval. So
/// however long the run was held up, its host's next invocation runs the job again.
fn pause_after(run: SuccessBegin, start: &ScheduledStart) -> Pause {
    let interval = start.period();
    let began = run.granted.min(run.invoked + interval / 4);
    let earliest_end = began + shortest_pause(run.is_manual, start);

    let ends = if run.is_manual {
        earliest_end
    } else {
        let length = interval.saturating_sub(start.grace()).min(interval * 3 / 4);
        earliest_end.max(run.invoked + length)
    };
    Pause {
        ends,
        next_due: began + interval,
    }
}

fn shortest_pause(was_manual: bool, start: &ScheduledStart) -> Duration {
    let half = start.period() / 2;
    // A person who tries the job out must not cancel the scheduler's next run.
    if was_manual && !start.trigger.is_manual() {
        MANUAL_RUN_COVERS.min(half)
    } else {
        half
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::decision::due::{Every, MINUTE};
    use crate::schedule::fixtures::{TestKey, at, exited, interval, lease, now};
    use crate::schedule::{Trigger, record_run_end};

    /// Returns the first minute at which `next` runs an hourly job again, after a success that was invoked at
    /// minute 600 and held up for some minutes.
    fn end_of_pause(success: &ScheduledStart, held_up: u32, next: &ScheduledStart) -> Option<u32> {
        let mut key = TestKey::default();
        let mut entry = exited(&lease(1, 0), 0);
        entry.waited = Some(held_up * MINUTE);
        record_run_end(&mut key.rows, &entry, success, now(600 + held_up));

        // The decision comes much later, as for a host that has waited behind a long run.
        let job = key.state(700).job;
        (600..700).find(|minute| {
            let waited = (700 - minute) * MINUTE;
            job.pause_at_arrival(next, None, waited).is_none()
        })
    }

    #[test]
    fn the_pause_is_the_interval_less_the_grace_but_from_half_to_three_quarters_of_it() {
        for (grace, end) in [
            (None, 645),
            (Some(5), 645),
            (Some(20), 640),
            (Some(90), 630),
        ] {
            let mut start = interval(600);
            start.policy.grace = grace.map(|minutes: u32| minutes * MINUTE);
            assert_eq!(end_of_pause(&start, 0, &start), Some(end), "{grace:?}");
        }
    }

    #[test]
    fn a_run_that_was_held_up_does_not_cost_the_next_one() {
        let mut start = interval(600);
        assert_eq!(end_of_pause(&start, 29, &start), Some(645));
        start.policy.grace = Some(30 * MINUTE);
        assert_eq!(end_of_pause(&start, 10, &start), Some(640));
        assert_eq!(end_of_pause(&start, 29, &start), Some(645));
    }

    #[test]
    fn a_manual_run_pauses_the_scheduler_for_five_minutes_and_people_for_half_an_interval() {
        let mut manual = interval(600);
        manual.trigger = Trigger::Terminal;
        assert_eq!(end_of_pause(&manual, 0, &interval(600)), Some(605));
        assert_eq!(end_of_pause(&manual, 0, &manual), Some(630));
    }

    #[test]
    fn the_first_start_with_a_longer_interval_runs_the_job() {
        let longer = ScheduledStart::starting_at(Every::Interval(120 * MINUTE), at(600));
        assert_eq!(end_of_pause(&interval(600), 0, &longer), Some(600));
    }

    #[test]
    fn a_wrong_clock_does_not_change_the_pause() {
        for clock in [500, 700] {
            assert_eq!(end_of_pause(&interval(clock), 0, &interval(600)), Some(645));
        }
    }
}
