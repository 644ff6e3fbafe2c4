//! How long a success keeps a job with an interval from running again. All times are the store's, so
//! the hosts' clocks do not matter.
//!
//! The pause lasts three quarters of the interval, so that `--every 3d` under a nightly entry runs the job
//! every third night. It is shorter after a catch-up, so that a daily job that has run at 09:00 still runs
//! at 02:00. Before you change these numbers, see `interval_stories.rs`.

use std::time::Duration;

use super::due::{MANUAL_RUN_COVERS, ScheduledStart};
use crate::lock::Holder;
use crate::records::{Job, SuccessBegin};
use crate::system::moment::{HostTime, StoreTime};

/// What follows from a success.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pause {
    /// Invocations before this moment skip the job.
    pub ends: StoreTime,
    pub next_due: StoreTime,
}

impl Job {
    /// Returns the pause in which an invocation arrived, `waited` ago, if it arrived in one.
    pub(super) fn pause_at_arrival(
        &self,
        start: &ScheduledStart,
        done_row: Option<&Holder>,
        waited: Duration,
    ) -> Option<Pause> {
        // Only a run stores a longer interval. If it were skipped, the job would be overdue by the old one.
        let is_lengthened = start.period() > self.interval();

        // The records outlast the `done` row, which expires, and which any other run of the key replaces.
        let by_records = self
            .success_begin()
            .filter(|_| !is_lengthened)
            .map(|run| pause_after(run, start, self.runs.catch_up == Some(run.invoked)));
        let by_row = done_row.map(|row| self.pause_by_done_row(row, start));

        [by_records, by_row]
            .into_iter()
            .flatten()
            .find(|pause| self.now - waited < pause.ends)
    }

    /// Records how an invocation's successful run began. Call it before the run's end replaces the last success.
    pub(in crate::schedule) fn note_success_begin(
        &mut self,
        begin: SuccessBegin,
        start: &ScheduledStart,
    ) {
        // After a resolution, only the due time of the last success is left.
        let previous = match self.success_begin() {
            Some(previous) => Some(previous.invoked),
            None => start.admission.last_due.map(HostTime::taken_as_store_time),
        };
        let is_late = previous
            .is_some_and(|previous| is_catch_up(begin.invoked.since(previous), start.period()));

        self.runs.result.began = Some(begin);
        if is_late && !begin.is_manual {
            self.runs.catch_up = Some(begin.invoked);
        }
    }

    /// A `done` row does not show how long its run was held up, so only half an interval is safe to skip.
    /// It is all that is left of a success after `retire`, and all that version 0.1 writes.
    fn pause_by_done_row(&self, row: &Holder, start: &ScheduledStart) -> Pause {
        let interval = start.period();
        // The age derived from `remaining` survives a reboot, and `held` survives a change of the
        // interval.
        let age = interval.saturating_sub(row.remaining).max(row.held);
        let was_manual = self.was_manual(row.grant.token);
        Pause {
            ends: self.now + shortest_pause(was_manual, start) - age,
            next_due: self.now + row.remaining,
        }
    }
}

/// Returns whether a run that begins `gap` after the previous success makes up for a start that was missed.
/// Up to 15% late or a quarter early is on time, as after a random delay or a change of the clocks.
fn is_catch_up(gap: Duration, interval: Duration) -> bool {
    let Some(delay) = gap.as_millis().checked_rem(interval.as_millis()) else {
        return false;
    };
    gap > interval && (15..75).contains(&(delay * 100 / interval.as_millis()))
}

/// The pause counts from when the run was invoked, and ends within three quarters of the interval. So
/// however long the run was held up, its host's next invocation runs the job again.
fn pause_after(run: SuccessBegin, start: &ScheduledStart, is_catch_up: bool) -> Pause {
    let interval = start.period();
    let began = run.granted.min(run.invoked + interval / 4);
    let earliest_end = began + shortest_pause(run.is_manual, start);

    let ends = if run.is_manual {
        earliest_end
    } else {
        let percent = if is_catch_up { 55 } else { 75 };
        let length = interval
            .saturating_sub(start.grace())
            .min(interval * percent / 100);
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
    use crate::schedule::Trigger;
    use crate::schedule::decision::due::{Every, MINUTE};
    use crate::schedule::fixtures::{TestKey, at, exited, interval, lease, now};

    /// Returns the first minute at which `next` runs an hourly job again, after a success that was invoked at
    /// minute 600 and held up for some minutes.
    fn end_of_pause(success: &ScheduledStart, held_up: u32, next: &ScheduledStart) -> Option<u32> {
        let mut key = TestKey::default();
        let mut entry = exited(&lease(1, 0), 0);
        entry.waited = Some(held_up * MINUTE);
        key.record_run_end(&entry, success, now(600 + held_up));

        // The decision comes much later, as for a host that has waited behind a long run.
        let job = key.state(700);
        (600..700).find(|minute| {
            let waited = (700 - minute) * MINUTE;
            job.pause_at_arrival(next, None, waited).is_none()
        })
    }

    /// Returns the minutes at which an hourly job runs, if it is started at these.
    fn scheduled_runs(minutes: impl IntoIterator<Item = u32>) -> Vec<u32> {
        let mut key = TestKey::default();
        let mut runs = Vec::new();
        for minute in minutes {
            if key.arrive(&interval(minute)).skip_reason.is_none() {
                key.run(&interval(minute), 0);
                runs.push(minute);
            }
        }
        runs
    }

    #[test]
    fn the_pause_is_the_interval_less_the_grace_but_from_half_to_three_quarters_of_it() {
        for (grace, end) in [
            (None, 645),
            (Some(5), 645),
            (Some(28), 632),
            (Some(90), 630),
        ] {
            let mut start = interval(600);
            start.policy.grace = grace.map(|minutes: u32| minutes * MINUTE);
            assert_eq!(end_of_pause(&start, 0, &start), Some(end), "{grace:?}");
        }
    }

    #[test]
    fn a_catch_up_does_not_cost_the_next_run() {
        assert_eq!(scheduled_runs([0, 85, 120, 180]), [0, 85, 120, 180]);
        assert_eq!(scheduled_runs([0, 205, 240]), [0, 205, 240]);
        // Other hosts start the job a little later each time.
        assert_eq!(scheduled_runs([0, 85, 90, 100, 120]), [0, 85, 120]);
    }

    #[test]
    fn a_catch_up_begins_15_to_75_percent_of_an_interval_after_a_due_time() {
        for (minute, is_catch_up) in [
            (50, false),
            (68, false),
            (69, true),
            (104, true),
            (105, false),
            (120, false),
            (150, true),
        ] {
            let runs = scheduled_runs([0, minute, minute + 32, minute + 33]);
            assert_eq!(runs.len() == 3, is_catch_up, "{minute}");
            assert!(!runs.contains(&(minute + 32)), "{minute}");
        }
    }

    #[test]
    fn a_catch_up_shortens_only_its_own_pause() {
        assert_eq!(scheduled_runs([0, 85, 120, 160, 180]), [0, 85, 120, 180]);
    }

    #[test]
    fn a_missed_start_that_would_have_been_skipped_changes_nothing() {
        assert_eq!(scheduled_runs([0, 40, 60, 100, 120]), [0, 60, 120]);
    }

    #[test]
    fn an_entry_that_starts_the_job_more_often_keeps_its_rhythm() {
        for step in [20, 30] {
            assert_eq!(scheduled_runs((0..=180).step_by(step)), [0, 60, 120, 180]);
        }
        assert_eq!(scheduled_runs((0..=90).step_by(5)), [0, 45, 90]);
    }

    #[test]
    fn a_run_that_was_held_up_does_not_cost_the_next_one() {
        let mut start = interval(600);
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
