//! What the journal shows to be wrong with a job's crontab lines or hosts. Check-ins record the
//! facts, and whoever reads the state draws these conclusions from them.

use super::evidence::Advice;
use super::remarks::Mismatch;
use crate::records::CommandDifference;

impl<'a> Advice<'a> {
    /// Returns the most important mismatch that has recurred or is current.
    pub(crate) fn mismatch(&self) -> Option<Mismatch> {
        self.current_clock_mismatch()
            .or_else(|| self.two_jobs_mismatch())
            .or_else(|| self.repeated_runs_mismatch())
            .or_else(|| self.start_times_mismatch())
    }

    /// Returns a mismatch that was seen only once, or not at the last due times.
    pub(crate) fn occasional_mismatch(&self) -> Option<Mismatch> {
        self.clock_mismatch()
            .or_else(|| self.dropped_start_mismatch())
    }

    /// Returns whether any recorded invocation has agreed with the store about the time.
    pub(super) fn is_store_clock_confirmed(&self) -> bool {
        self.job.due_times.iter().any(|record| record.skew == 0)
    }

    /// Names the host with the wrong clock, unless the store may be the one that is wrong.
    fn clock_mismatch(&self) -> Option<Mismatch> {
        let clock = self.job.recent_wrong_clock()?;
        if !self.is_store_clock_confirmed() {
            return None;
        }
        Some(Mismatch::Clock {
            host: clock.host.clone(),
            skew: clock.skew,
        })
    }

    /// Like [`Self::clock_mismatch`], but only if the host has started the job within the last two
    /// periods.
    fn current_clock_mismatch(&self) -> Option<Mismatch> {
        let clock = self.job.recent_wrong_clock()?;
        if self.job.now > clock.at + self.job.interval() * 2 {
            return None;
        }
        self.clock_mismatch()
    }

    /// Returns a difference of commands seen at one of the last two due times. The latest alone is not
    /// enough, because the other job may not have started yet.
    pub(super) fn current_command_difference(&self) -> Option<&'a CommandDifference> {
        let difference = self.job.evidence.command_difference.as_ref()?;
        let mut last_two = self.job.due_times.iter().rev().take(2);
        let is_current = last_two.any(|record| record.stamp.at == difference.last);
        is_current.then_some(difference)
    }

    pub(super) fn two_jobs_mismatch(&self) -> Option<Mismatch> {
        let jobs = self.current_command_difference()?.jobs.clone()?;
        Some(Mismatch::Jobs(Box::new(jobs)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::Stage;
    use crate::schedule::fixtures::{TestKey, hourly, start};

    #[test]
    fn a_job_that_runs_on_time_shows_nothing() {
        let mut key = TestKey::default();
        for minute in [60, 120, 180] {
            key.run(&hourly(minute), 0);
        }
        assert_eq!(key.state(190).advice().mismatch(), None);
        assert_eq!(key.state(190).advice().occasional_mismatch(), None);
    }

    #[test]
    fn no_host_is_blamed_until_one_has_agreed_with_the_store() {
        let mut key = TestKey::default();
        key.check_in(&start("fast", "report", 240), Stage::Arriving, 60);
        assert_eq!(key.state(60).advice().mismatch(), None);
        key.arrive(&hourly(60));
        let mismatch = key.state(60).advice().mismatch();
        assert!(matches!(mismatch, Some(Mismatch::Clock { host, .. }) if host == "fast"));
    }

    #[test]
    fn a_wrong_clock_is_a_mismatch_for_two_periods_and_occasional_for_a_day() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        key.check_in(&start("fast", "report", 240), Stage::Arriving, 60);
        assert!(key.state(180).advice().mismatch().is_some());
        assert_eq!(key.state(181).advice().mismatch(), None);
        assert!(key.state(25 * 60).advice().occasional_mismatch().is_some());
        assert_eq!(key.state(25 * 60 + 1).advice().occasional_mismatch(), None);
    }

    #[test]
    fn two_jobs_are_shown_until_two_due_times_have_had_only_one() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        key.arrive(&start("web-1", "export", 60));
        key.run(&hourly(120), 0);
        assert!(matches!(
            key.state(120).advice().mismatch(),
            Some(Mismatch::Jobs(_))
        ));
        key.run(&hourly(180), 0);
        assert_eq!(key.state(180).advice().mismatch(), None);
    }
}
