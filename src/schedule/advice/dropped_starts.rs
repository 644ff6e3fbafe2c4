//! Notices invocations at times that `--every` does not explain.
//!
//! If cron starts a job every 20 minutes and `--every` says hourly, two of three invocations are
//! *dropped*: they find that the job has run for their due time, and run nothing. Nobody would
//! notice that.

use std::time::Duration;

use super::evidence::Observer;
use super::recent::{SAME_TICK, in_same_cron_minute};
use super::remarks::Mismatch;
use crate::lock::Holder;
use crate::schedule::decision::due::ScheduledStart;
use crate::schedule::decision::progress::renewing_run;
use crate::schedule::identity::short_host;
use crate::system::moment::HostTime;

impl Observer<'_> {
    /// Checks the time of an invocation whose due time another has run or is running. It is
    /// recorded as dropped if it came more than the grace after both its due time and the
    /// invocation that ran the job.
    ///
    /// Returns the mismatch if this invocation is the one to report it.
    pub(super) fn check_start_time(
        &mut self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> Option<Mismatch> {
        // One host's cron may obey `CRON_TZ` while another's ignores it. Both are then on time.
        let is_other_host = self
            .pair_with_run(start)
            .is_none_or(|pair| !pair.has_same_host());
        let has_other_zone = start.names_zone && is_other_host && start.is_punctual_in_any_zone();
        // The time at which a person has run an interval job says nothing about its scheduler.
        let last_run = self.job.last_run();
        let follows_person = start.is_interval() && last_run.is_some_and(|run| run.is_manual);
        if start.is_on_time() || has_other_zone || follows_person {
            return None;
        }

        let delay = self.time_since_serving_start(start, holders);
        // Record an invocation within the grace too, so that the host's next invocation is
        // recognized as its second.
        let is_only_start_of_host =
            start.is_interval() && delay >= SAME_TICK && self.record_start_of_host(start, holders);
        // A weekly entry with `--every 14d` is how cron says "every other week". Allow for starts
        // that are a little early, as when the clocks go forward.
        let is_every_other = start.is_interval() && delay >= start.period() * 9 / 20;
        if is_only_start_of_host || is_every_other || delay <= start.grace() {
            return None;
        }

        let record = self.job.due_record_or_add(start);
        let last = record.dropped_starts.last().copied();
        // A repeated call finds its own invocation recorded, and gets the same answer again.
        if last != Some(start.started) {
            // Of the hosts that start at the same tick, record only the first.
            if last.is_some_and(|last| started_together(start, last)) {
                return None;
            }
            record.add_dropped_start(start.started);
        }
        let is_first_of_due_time = record.dropped_starts.len() == 1;

        // One report for each due time is enough. But if all invocations would be on time at
        // another offset from UTC, the scheduler meant each of them to run, so each is reported.
        let mismatch = self.job.advice().describe_starts(start.calendar());
        let is_other_zone = matches!(mismatch, Mismatch::Starts { offset, .. } if offset.is_some());
        (is_first_of_due_time || is_other_zone).then_some(mismatch)
    }

    /// Records an invocation, and returns whether it is its host's only known invocation in the
    /// interval. Each host may start an interval job at a different time.
    fn record_start_of_host(&mut self, start: &ScheduledStart, holders: &[Holder]) -> bool {
        let Some(pair) = self.pair_with_run(start) else {
            let running = renewing_run(holders);
            let host = match running {
                Some(run) => Some(run.claimant.host.as_str()),
                None => self.job.last_host(),
            };
            return host.is_some_and(|host| short_host(host) != start.host());
        };

        if pair.has_same_host() || self.runs_too_often(start) {
            return false;
        }
        let first_start = self.record_start_on_machine(&pair, true);
        first_start.is_none_or(|first| in_same_cron_minute(first.at, start.started))
    }

    /// Returns whether the last runs are, in total, half an interval ahead of schedule. Hosts that
    /// each start once, each within the pause of the last run, cannot cause that. Pods with a new name
    /// for each invocation can.
    fn runs_too_often(&self, start: &ScheduledStart) -> bool {
        let records = &self.job.due_times;
        let mut newest_first = records
            .iter()
            .rev()
            .filter(|record| !record.is_first_start_intended)
            .map(|record| record.stamp.at);
        let Some(last) = newest_first.next() else {
            return false;
        };

        let interval = start.period();
        (1..)
            .zip(newest_first)
            .any(|(runs, at)| last.since(at) + interval / 2 <= interval * runs)
    }

    /// Returns the time between the invocation that ran the job for this due time and this one.
    fn time_since_serving_start(&self, start: &ScheduledStart, holders: &[Holder]) -> Duration {
        if !start.is_interval()
            && let Some(run) = self.job.run_for(start)
        {
            return start.started.since(run.started);
        }

        // Intervals count by the store's clock, and earlier versions record no invocations.
        match renewing_run(holders) {
            Some(run) => run.held,
            None => {
                let last_duration = self.job.last_duration().unwrap_or_default();
                self.job.time_since_done_or_created() + last_duration
            }
        }
    }
}

/// Returns whether an invocation came together with an earlier one.
fn started_together(start: &ScheduledStart, earlier_start: HostTime) -> bool {
    start.started.since(earlier_start) < SAME_TICK.min(start.grace())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Token;
    use crate::schedule::Trigger;
    use crate::schedule::decision::due::HOUR;
    use crate::schedule::fixtures::{TestKey, at, hourly, now, start};
    use crate::schedule::{Every, Stage};

    fn dropped(key: &TestKey) -> Vec<HostTime> {
        key.state(119).due_times[0].dropped_starts.to_vec()
    }

    #[test]
    fn an_invocation_that_takes_over_no_longer_counts_as_dropped() {
        let mut key = TestKey::default();
        key.arrive(&hourly(60));
        key.change(now(90), |records| {
            for minute in [80, 90] {
                records.due_times[0].add_dropped_start(at(minute));
            }
        });
        key.check_in(&hourly(90), Stage::Granted(Token(1)), 90);
        assert_eq!(dropped(&key), [at(80)]);
    }

    #[test]
    fn an_invocation_within_the_grace_of_its_due_time_is_fine() {
        let mut key = TestKey::with_successes(&[60]);
        assert_eq!(key.arrive(&hourly(75)).mismatch(), None);
        assert!(dropped(&key).is_empty());
    }

    #[test]
    fn an_invocation_within_the_grace_of_a_late_run_is_fine() {
        let mut key = TestKey::with_successes(&[80]);
        assert_eq!(key.arrive(&hourly(95)).mismatch(), None);
        assert!(key.arrive(&hourly(96)).mismatch().is_some());
    }

    #[test]
    fn an_invocation_skipped_for_a_manual_run_of_an_interval_job_is_not_reported() {
        let is_reported = |trigger| {
            let mut key = TestKey::default();
            let mut run = ScheduledStart::starting_at(Every::Interval(HOUR), at(60));
            run.trigger = trigger;
            run.identity.job.host = "web-1".to_owned();
            key.check_in(&run, Stage::Granted(Token(1)), 60);
            let mut state = key.state(80);
            let mut start = ScheduledStart::starting_at(Every::Interval(HOUR), at(80));
            start.identity.job.host = "web-1".to_owned();
            let mut observer = Observer { job: &mut state };
            let lease = crate::schedule::fixtures::lease(1, 20);
            observer.check_start_time(&start, &[lease]).is_some()
        };
        assert!(is_reported(Trigger::Scheduler));
        assert!(!is_reported(Trigger::Terminal));
    }

    #[test]
    fn only_the_first_dropped_invocation_of_a_due_time_reports() {
        let mut key = TestKey::with_successes(&[60]);
        let first = key.arrive(&hourly(80)).mismatch();
        assert!(matches!(first, Some(Mismatch::Starts { .. })));
        assert_eq!(key.arrive(&hourly(100)).mismatch(), None);
        assert_eq!(dropped(&key), [at(80), at(100)]);
    }

    #[test]
    fn a_repeated_call_reports_again_and_another_host_does_not() {
        let mut key = TestKey::with_successes(&[60]);
        let first = key.arrive(&hourly(80)).mismatch();
        assert_eq!(key.arrive(&hourly(80)).mismatch(), first);
        let mut other_host = hourly(80);
        other_host.started = other_host.started + Duration::from_secs(2);
        assert_eq!(key.arrive(&other_host).mismatch(), None);
        assert_eq!(dropped(&key), [at(80)]);
    }

    #[test]
    fn only_the_last_four_dropped_invocations_are_kept() {
        let mut key = TestKey::with_successes(&[60]);
        for minute in [80, 85, 90, 95, 100] {
            key.arrive(&hourly(minute));
        }
        assert_eq!(dropped(&key), [85, 90, 95, 100].map(at));
    }

    /// Starts a job with an interval of an hour, and returns whether an invocation reports
    /// anything.
    fn is_reported(starts: impl IntoIterator<Item = (String, u32)>) -> bool {
        let mut key = TestKey::default();
        let mut last_run = None;
        starts.into_iter().any(|(host, minute)| {
            let start =
                start(&host, "report", minute).rescheduled(Every::Interval(HOUR), at(minute));
            if last_run.is_none_or(|ran| minute - ran >= 45) {
                last_run = Some(minute);
                key.run(&start, 0);
                return false;
            }
            let mut state = key.state(minute);
            let mut observer = Observer { job: &mut state };
            observer.check_start_time(&start, &[]).is_some()
        })
    }

    #[test]
    fn pods_that_start_an_interval_job_too_often_are_reported() {
        let pod = |minute: u32| (format!("pod-{minute}"), minute);
        assert!(is_reported((0..200).step_by(25).map(pod)));
        assert!(!is_reported([0, 20, 60, 80, 120, 140, 180, 200].map(pod)));
    }

    #[test]
    fn manual_and_reboot_invocations_are_never_reported_as_dropped() {
        let mut key = TestKey::with_successes(&[60]);
        let mut manual = hourly(80);
        manual.trigger = Trigger::Terminal;
        assert_eq!(key.arrive(&manual).mismatch(), None);
        let mut catching_up = hourly(100);
        catching_up.trigger = Trigger::Reboot;
        assert_eq!(key.arrive(&catching_up).mismatch(), None);
        assert!(dropped(&key).is_empty());
    }
}
