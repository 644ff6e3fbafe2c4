//! How long a success keeps a job with an interval from running again. All times are the store's, so
//! the hosts' clocks do not matter.
//!
//! The pause is short, so that a late success does not cost the next run: after a catch-up at 09:00, a daily
//! job still runs at 02:00. But with `--every 3d` under a nightly entry, the job would then run every second
//! night. The skip in the first night shows such an entry, and lengthens the pause.

use std::time::Duration;

use super::due::{MANUAL_RUN_COVERS, ScheduledStart};
use super::job::ScheduledJob;
use super::progress::renewing_run;
use super::start::Trigger;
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
            .map(|run| pause_after(run, start, self.has_long_pause(run, start, waited)));
        let by_row = done_row.map(|row| self.pause_by_done_row(row, start));

        [by_records, by_row]
            .into_iter()
            .flatten()
            .find(|pause| self.now - waited < pause.ends)
    }

    /// Returns whether a skip has lengthened the pause, or this invocation's skip is about to.
    fn has_long_pause(&self, run: SuccessBegin, start: &ScheduledStart, waited: Duration) -> bool {
        let arrival = self.now - waited;
        let is_skipped = arrival < pause_after(run, start, false).ends;
        let is_evidence = start.trigger == Trigger::Scheduler && is_skipped;
        let lengthens = |skipped_at| lengthens_pause(skipped_at, run.invoked, start);
        self.records.skip_in_pause().is_some_and(lengthens) || (is_evidence && lengthens(arrival))
    }

    /// Records an invocation that has arrived during a run or its pause, if that lengthens the pause.
    pub(in crate::schedule) fn note_skip_in_pause(
        &mut self,
        start: &ScheduledStart,
        holders: &[Holder],
        waited: Duration,
    ) {
        // A person or a reboot says nothing about how often the scheduler starts the job.
        if !start.is_interval() || start.trigger != Trigger::Scheduler {
            return;
        }
        // An invocation may give up waiting before a long run has succeeded.
        let began = match (renewing_run(holders), self.records.success_begin()) {
            (Some(run), _) if self.is_lease_of_job(run, Some(start)) => self.now - run.held,
            (_, Some(success)) => success.invoked,
            (_, None) => return,
        };

        let arrival = self.now - waited;
        let lengthens = |skipped_at| lengthens_pause(skipped_at, began, start);
        if lengthens(arrival) && !self.records.skip_in_pause().is_some_and(lengthens) {
            self.records.set_skip_in_pause(arrival);
        }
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

/// Hosts may start a job within a quarter of the interval of each other, and still only once each.
fn lengthens_pause(skipped_at: StoreTime, began: StoreTime, start: &ScheduledStart) -> bool {
    let age = skipped_at.since(began);
    age > start.period() / 4 && age < start.period() * 3 / 4
}

/// The pause counts from when the run was invoked, and ends within three quarters of the interval. So
/// however long the run was held up, its host's next invocation runs the job again.
fn pause_after(run: SuccessBegin, start: &ScheduledStart, is_long: bool) -> Pause {
    let interval = start.period();
    let began = run.granted.min(run.invoked + interval / 4);
    let earliest_end = began + shortest_pause(run.is_manual, start);

    let ends = if run.is_manual {
        earliest_end
    } else {
        let percent = if is_long { 75 } else { 55 };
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
    use crate::lock::Token;
    use crate::schedule::decision::due::{Every, MINUTE};
    use crate::schedule::fixtures::{TestKey, at, exited, interval, lease, now};
    use crate::schedule::{Stage, record_run_end};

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

    /// Returns the minutes at which an hourly job runs, if it is started at these.
    fn runs(starts: &[(u32, Trigger)]) -> Vec<u32> {
        let mut key = TestKey::default();
        let mut runs = Vec::new();
        for (minute, trigger) in starts {
            let mut start = interval(*minute);
            start.trigger = *trigger;
            if key.arrive(&start).skip_reason.is_none() {
                key.run(&start, 0);
                runs.push(*minute);
            }
        }
        runs
    }

    fn scheduled_runs(minutes: impl IntoIterator<Item = u32>) -> Vec<u32> {
        let starts = minutes.into_iter().map(|at| (at, Trigger::Scheduler));
        runs(&starts.collect::<Vec<_>>())
    }

    #[test]
    fn the_pause_is_the_interval_less_the_grace_but_from_half_to_55_percent_of_it() {
        for (grace, end) in [
            (None, 633),
            (Some(5), 633),
            (Some(28), 632),
            (Some(90), 630),
        ] {
            let mut start = interval(600);
            start.policy.grace = grace.map(|minutes: u32| minutes * MINUTE);
            assert_eq!(end_of_pause(&start, 0, &start), Some(end), "{grace:?}");
        }
    }

    #[test]
    fn a_late_success_does_not_cost_the_next_run() {
        assert_eq!(scheduled_runs([0, 85, 120, 180]), [0, 85, 120, 180]);
        // Other hosts start the job a little later each time.
        assert_eq!(scheduled_runs([85, 90, 100, 120]), [85, 120]);
    }

    #[test]
    fn an_entry_that_starts_the_job_more_often_keeps_its_rhythm() {
        for step in [20, 30] {
            assert_eq!(scheduled_runs((0..=180).step_by(step)), [0, 60, 120, 180]);
        }
        assert_eq!(scheduled_runs((0..=90).step_by(5)), [0, 45, 90]);
    }

    #[test]
    fn a_skip_lengthens_only_its_own_pause() {
        assert_eq!(scheduled_runs([0, 20, 40, 60, 100]), [0, 60, 100]);
    }

    #[test]
    fn a_person_or_a_reboot_does_not_lengthen_the_pause() {
        for trigger in [Trigger::Terminal, Trigger::Forced, Trigger::Reboot] {
            let cron = Trigger::Scheduler;
            assert_eq!(runs(&[(0, cron), (20, trigger), (40, cron)]), [0, 40]);
        }
    }

    #[test]
    fn a_start_during_a_long_run_lengthens_the_pause() {
        let mut key = TestKey::default();
        let long = key.arrive(&interval(0)).start;
        key.check_in(&long, Stage::Granted(Token(1)), 0);
        let mut job = key.state(20).job;
        job.note_skip_in_pause(&interval(20), &[lease(1, 20)], Duration::ZERO);
        job.records
            .write_changes(&job.records, &mut key.rows, now(20));

        key.check_out(&lease(1, 38), 0, &long, 38);
        assert!(key.arrive(&interval(40)).skip_reason.is_some());
    }

    #[test]
    fn a_run_that_was_held_up_does_not_cost_the_next_one() {
        let start = interval(600);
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
            assert_eq!(end_of_pause(&interval(clock), 0, &interval(600)), Some(633));
        }
    }
}
