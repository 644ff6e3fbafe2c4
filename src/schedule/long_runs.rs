//! Records what a long run shows: the due times that passed during it, and its duration.

use std::time::Duration;

use super::decision::due::{DAY, HOUR, MINUTE, ScheduledStart, distance};
use super::missed::MISSED_MAX;
use crate::lock::{Entry, to_millis};
use crate::records::Job;
use crate::records::coverage::{LongRun, Overrun};
use crate::system::moment::StoreTime;

impl Job {
    /// Returns the due times that long runs have covered.
    pub(crate) fn overrun(&self) -> Option<Overrun> {
        self.coverage.overrun.filter(|overrun| overrun.count > 0)
    }

    /// Returns a due time that was skipped because of an unexpectedly long run. `is_idle` says that no
    /// host holds the key or waits for it.
    pub(crate) fn skipped_due_time(&self, is_idle: bool) -> Option<StoreTime> {
        let overrun = self.overrun()?;
        let due = overrun.skipped?.taken_as_store_time();
        // Only the last due time during the long run may still get a run of its own. If an hourly job
        // runs from 01:00 to 03:10, 02:00 is skipped for certain. If it runs until 02:10, a host that
        // is waiting may yet run it for 02:00.
        if overrun.skipped != overrun.open {
            return Some(due);
        }

        let have_hosts_given_up =
            is_idle && self.now > self.end_of_wait(due) && self.is_past_grace(due, self.now);
        let is_over = have_hosts_given_up || self.now >= self.next_due(due);
        let has_begun = self
            .last_run()
            .is_some_and(|run| distance(run.due.taken_as_store_time(), due) < self.period(due) / 2);
        (is_over && !has_begun).then_some(due)
    }

    /// Returns the longest recent success, including this one. The record changes only for a much
    /// longer run, or once a day for a run at least half as long, so most runs write nothing.
    pub(super) fn long_run_after(&self, success: &Entry) -> Option<LongRun> {
        let known = self.long_run();
        let earlier = known.unwrap_or_default();
        let took = to_millis(success.held);
        let longest = to_millis(earlier.duration());
        let is_longer = took > longest.saturating_add(longest / 4);
        let confirms = took >= longest / 2 && self.now.since(earlier.ended) >= DAY;

        // A run of up to a minute never counts as too long, so it needs no record.
        if success.held <= MINUTE || !(is_longer || confirms) {
            return known;
        }
        Some(LongRun::new(success.held.max(earlier.duration()), self.now))
    }

    /// Counts the due times that have passed during a successful run.
    pub(super) fn overrun_after(&self, entry: &Entry, start: &ScheduledStart) -> Option<Overrun> {
        let mut overrun = self.coverage.overrun;
        // An overlapping run keeps no due time from having its own.
        if start.may_overlap() {
            return overrun;
        }

        // The last due time that a run has outlasted usually gets the next run.
        if let Some(overrun) = &mut overrun
            && let Some(open) = overrun.open.take()
            && distance(open, start.due_at) < start.distance_to_adjacent_due_time() / 2
        {
            overrun.skipped.take_if(|skipped| *skipped == open);
            overrun.count = overrun.count.saturating_sub(1);
        }

        let now = self.now.taken_as_host_time();
        // Cron follows the time of day, which may have been stepped during the run. For an interval
        // job, use the store's clock, because the host's is unchecked.
        let began = match entry.waited {
            Some(waited) if !start.is_interval() => start.started + waited,
            _ => now - entry.held,
        };
        let mut during_run = start
            .due_times_until(start.started.max(now))
            .filter(|at| *at > began)
            .take(MISSED_MAX);
        let Some(first) = during_run.next() else {
            return overrun;
        };

        let mut count = 1;
        let mut last = first;
        for due_time in during_run {
            count += 1;
            last = due_time;
        }

        let count_before = overrun.unwrap_or_default().count;
        let is_expected = expects_overrun(start, entry, now.since(began));
        Some(Overrun {
            count: count_before.saturating_add(count),
            ended: self.now,
            open: Some(last),
            skipped: if is_expected { None } else { Some(first) },
        })
    }
}

/// Returns whether a run is expected to outlast a due time. A job that is due more often than
/// hourly usually has a lock for just that reason. Other jobs must allow for it with `--timeout` or
/// `--grace`.
fn expects_overrun(start: &ScheduledStart, run: &Entry, duration: Duration) -> bool {
    let has_timeout = run
        .grant
        .owner
        .time_limit()
        .is_some_and(|limit| limit.is_own);
    start.distance_to_adjacent_due_time() < HOUR
        || has_timeout
        || start.policy.grace >= Some(duration)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{
        TestKey, at, exited, hourly, interval, lease, now, start_of_line,
    };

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
    fn a_long_success_of_another_command_is_not_remembered() {
        let mut key = TestKey::with_successes(&[60]);
        let mut migration = exited(&lease(2, 30), 0);
        migration.claimant.command = "migrate".into();
        key.record_unscheduled_run_end(&migration, now(100));
        assert_eq!(key.state(100).longest_success(), Some(Duration::ZERO));
    }

    #[test]
    fn a_success_that_is_recorded_late_keeps_its_end_until_the_next_one() {
        for start in [hourly, interval] {
            let mut key = TestKey::default();
            let mut late = exited(&lease(1, 5), 0);
            late.age = 20 * MINUTE;
            key.record_run_end(&late, &start(60), now(85));
            assert_eq!(key.state(85).last_success(), Some(("web-1", at(65))));

            key.record_unscheduled_run_end(&exited(&lease(2, 1), 0), now(90));
            assert_eq!(key.state(90).last_success(), Some(("web-1", at(90))));
        }
    }

    #[test]
    fn a_due_time_is_skipped_unless_it_gets_the_next_run() {
        for start in [hourly, interval] {
            let mut key = TestKey::default();
            key.check_out(&lease(1, 70), 0, &start(60), 130);
            assert_eq!(key.state(130).skipped_due_time(true), None);
            key.check_out(&lease(2, 5), 0, &start(121), 135);
            assert_eq!(key.state(179).skipped_due_time(true), None);
            key.check_out(&lease(3, 95), 0, &start(180), 275);
            assert_eq!(key.state(275).skipped_due_time(true), Some(at(240)));
        }
    }

    #[test]
    fn a_frequent_job_may_skip_due_times_and_so_may_one_that_declares_its_length() {
        let mut with_grace = hourly(60);
        with_grace.policy.grace = Some(2 * HOUR);
        let mut with_timeout = lease(1, 95);
        with_timeout.grant.owner =
            crate::lock::Owner::generate().with_time_limit(crate::lock::TimeLimit {
                duration: 2 * HOUR,
                is_own: true,
            });
        for (run, start) in [
            (lease(1, 95), start_of_line("web-1", "*/30 * * * *", 60)),
            (lease(1, 95), with_grace),
            (with_timeout, hourly(60)),
        ] {
            let mut key = TestKey::default();
            key.check_out(&run, 0, &start, 155);
            assert_eq!(key.state(300).skipped_due_time(true), None);
        }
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
        assert_eq!(key.state(400).gaps.last, None);
    }
}
