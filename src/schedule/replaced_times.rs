//! The due times of a crontab line that a declaration has replaced.
//!
//! At 01:50 a deployment moves a job from 02:00 to 01:30, and at 02:00 a host with the old crontab
//! runs it. The declared times stay, so the job is not due before tomorrow. But if that run fails, the
//! night has had no success.

use std::time::Duration;

use super::decision::due::{ScheduledStart, default_grace};
use crate::records::{DueRecord, Job, Stamp};

impl Job {
    /// Returns whether a run has failed for a due time that the stored times do not have, and the grace of
    /// that due time has passed.
    pub(crate) fn is_overdue_by_replaced_times(&self) -> bool {
        let is_being_retried = self.progress.running.is_some() && !self.progress.has_run_too_long;
        if self.failed_at().is_none() || is_being_retried {
            return false;
        }

        let later_edit = self
            .times
            .edited_at()
            .filter(|at| Some(*at) > self.failed_at());
        self.open_replaced_due_times().any(|stamp| {
            let end_of_grace = stamp.at.taken_as_store_time() + self.grace_of(stamp);
            // New times that come within the grace of a failure restart it, unless they are the run's own.
            let is_restarted = later_edit.is_some_and(|at| at <= end_of_grace)
                && !self.matches_stored_times(stamp);
            self.now > end_of_grace && !is_restarted
        })
    }

    /// Returns the due times that were started since the last success or resolution, and that an edit
    /// has kept from being expected.
    pub(super) fn open_replaced_due_times(&self) -> impl Iterator<Item = Stamp> {
        let last_done = self
            .last_success_in_schedule()
            .map(|(_, at)| at)
            .max(self.resolved_at());
        self.due_times
            .iter()
            .filter(move |record| Some(record.stamp.at.taken_as_store_time()) > last_done)
            .filter(|record| !record.is_done && self.is_replaced(record))
            .map(|record| record.stamp)
    }

    fn is_replaced(&self, record: &DueRecord) -> bool {
        let is_interval_based = record.stamp.is_interval_based();
        // A person may try out an interval job when it is not due.
        if is_interval_based && record.is_first_start_intended {
            return false;
        }

        // The record's times may be stored again, but then they count only from the last declaration.
        let is_before_expected = record.stamp.at.taken_as_store_time() < self.first_open_due_time();

        let Some(edited_at) = self.times.edited_at() else {
            // If there was an edit, a run has stored its own times again.
            return self.was_given_new_times_since_success()
                && (is_interval_based || is_before_expected);
        };
        if !self.matches_stored_times(record.stamp) {
            return true;
        }

        // A rollback has brought the times back. A later invocation is only a trial of what was
        // declared.
        let was_started_before_edit = record.first_started_at().taken_as_store_time() < edited_at;
        !is_interval_based && is_before_expected && was_started_before_edit
    }

    fn was_given_new_times_since_success(&self) -> bool {
        self.has_success_or_resolution() && self.times.declared_since() > Some(self.done.since)
    }

    fn matches_stored_times(&self, stamp: Stamp) -> bool {
        let own = ScheduledStart::starting_at(self.every(), stamp.at).stamp();
        own.line == stamp.line && (self.times.calendar.is_some() || own.until == stamp.until)
    }

    /// Returns the grace of a due time. The run's own `--grace` is not stored, so the declared one
    /// is used instead.
    fn grace_of(&self, stamp: Stamp) -> Duration {
        let period = 2 * stamp.until.since(stamp.at);
        match self.times.grace {
            Some(given) => given,
            None if stamp.is_interval_based() => period / 4,
            None => default_grace(period),
        }
    }
}
