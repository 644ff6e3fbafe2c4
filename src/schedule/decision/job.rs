//! A job's times in the terms of an invocation, and the due time of its last success.

use super::due::{Every, ScheduledStart};
use crate::records::Job;
use crate::system::moment::{HostTime, StoreTime};

impl Job {
    /// Returns the host of the last success.
    pub(crate) fn last_host(&self) -> Option<&str> {
        self.last_success().map(|(host, _)| host)
    }

    pub(crate) fn every(&self) -> Every {
        match &self.times.calendar {
            Some(calendar) => Every::Calendar(calendar.clone()),
            None => Every::Interval(self.interval()),
        }
    }

    /// Takes over the times of an invocation, without its grace.
    pub(in crate::schedule) fn adopt_times(&mut self, start: &ScheduledStart) {
        self.set_times(start.period(), start.cron_expression());
    }

    /// Takes over an invocation's grace and UTC offset. Other hosts need both to tell when the job is
    /// overdue.
    pub(in crate::schedule) fn adopt_grace_and_offset(&mut self, start: &ScheduledStart) {
        self.times.grace = start.policy.grace;
        self.times.zone_offset = start
            .calendar()
            .and_then(|calendar| calendar.offset_of_unnamed_zone(start.next));
    }

    /// Returns the end of the last run, if it failed.
    pub(crate) fn failed_at(&self) -> Option<StoreTime> {
        self.last_failure().map(|failure| failure.at)
    }

    /// Returns the latest due time that had a success, among those before the due time of `start`.
    pub(in crate::schedule) fn last_success_before(
        &self,
        start: &ScheduledStart,
    ) -> Option<HostTime> {
        let recorded = self
            .due_times_of_last_success()
            .into_iter()
            .flatten()
            .filter(|at| *at < start.due_at)
            .max();
        recorded.or_else(|| self.estimated_last_due().filter(|at| *at < start.due_at))
    }

    /// Derives the due time of the last success from its end, for a success that has recorded no due time.
    fn estimated_last_due(&self) -> Option<HostTime> {
        if self.done.success.is_none() || self.done.resolution.is_some() {
            return None;
        }

        let began = self.done.since - self.last_duration().unwrap_or_default();
        Some(self.every().due_time_of(began).taken_as_host_time())
    }
}
