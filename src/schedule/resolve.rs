//! What `dblock resolve` records in the schedule of a job.

use std::time::Duration;

use super::decision::due::ScheduledStart;
use super::decision::progress::{is_blocked_or_leased, may_have_processes};
use super::decision::start::Trigger;
use crate::lock::{Holder, State, to_millis};
use crate::records::{Job, Stamp};
use crate::system::moment::StoreTime;

impl Job {
    /// Marks the failed or missed due times as done. If the job is running, returns its lease instead.
    pub(crate) fn resolve(
        &mut self,
        holders: &[Holder],
        by: &str,
        reason: &str,
    ) -> Result<(), Box<Holder>> {
        if let Some(run) = holders.iter().find(|row| may_have_processes(row)) {
            return Err(Box::new(run.clone()));
        }
        if let Some(gap) = self.gaps.last {
            self.apply_step(|job| job.gaps.mark_notified(gap.last));
        }
        if !self.is_known || !self.needs_resolving(holders) {
            return Ok(());
        }

        let mut start = self.start_to_resolve(holders);
        let due = self.stamp_to_resolve(&start);
        let since = self.assumed_end_of_run(&start);
        let last_due = self.last_success_before(&start.for_next_due_time());

        // A host with the old crontab may be waiting to run the job for one of these.
        let replaced: Vec<_> = self.open_replaced_due_times().collect();
        for record in &mut self.due_times {
            record.is_done |= replaced.contains(&record.stamp);
        }

        start.trigger = Trigger::Forced;
        self.due_record_or_add(&start).is_done = true;

        // Unlike a success, a resolution covers no due time of another line.
        let were_lines_current = self.are_lines_current();
        self.count_resolution((by, reason), due, since, last_due);
        if were_lines_current {
            self.mark_lines_as_current();
        }
        self.invalidate_check_ins();
        Ok(())
    }

    /// Returns whether a due time needs resolving, for example because its run has died. A due time that
    /// is only waiting for its first run does not.
    pub(crate) fn needs_resolving(&self, holders: &[Holder]) -> bool {
        let has_died =
            |row: &Holder| row.state == State::Expired && self.is_lease_of_job(row, None);
        let is_hindered = is_blocked_or_leased(holders)
            || self.last_run_has_no_result()
            || holders.iter().any(has_died);

        let is_due = self.first_open_due_time() <= self.now
            || self.open_replaced_due_times().next().is_some();

        self.is_overdue() || self.failed_at().is_some() || (is_hindered && is_due)
    }

    /// Returns an invocation for the latest due time, or for the one before it if the latest may
    /// yet get its first run.
    fn start_to_resolve(&self, holders: &[Holder]) -> ScheduledStart {
        let at = match &self.times.calendar {
            Some(calendar) => calendar.last_at_or_before(self.now),
            None => self.latest_interval_due_time(),
        };
        let latest = ScheduledStart::starting_at(self.every(), at.taken_as_host_time());

        let has_died = |row: &Holder| {
            row.state == State::Expired
                && self.is_lease_for_due_time(&latest, row, self.now.since(at))
        };
        let was_tried = self.tries_for_due_time(&latest).is_some()
            || self.run_for(&latest).is_some()
            || holders.iter().any(has_died);
        if was_tried || is_blocked_or_leased(holders) || self.is_past_grace(at, self.now) {
            latest
        } else {
            ScheduledStart::starting_at(self.every(), latest.previous)
        }
    }

    /// Returns the stamp that a resolution covers. For a failed manual run of an interval job that was
    /// not yet due, this is the run's own short stamp, so the scheduler's next run still happens.
    fn stamp_to_resolve(&self, start: &ScheduledStart) -> Stamp {
        let is_early =
            start.is_interval() && start.due_at.taken_as_store_time() < self.first_open_due_time();
        match self.last_tried_due() {
            Some(tried) if is_early && tried.stamp.at == start.due_at => tried.stamp,
            _ => start.stamp(),
        }
    }

    /// Returns the latest due time of an interval job, counting whole intervals from the last known
    /// one.
    fn latest_interval_due_time(&self) -> StoreTime {
        let known = match self.last_tried_due() {
            Some(tried) if self.failed_at().is_some() => tried.stamp.at.taken_as_store_time(),
            _ => self.first_open_due_time(),
        };

        let into_interval = to_millis(self.now.since(known)) % to_millis(self.interval()).max(1);
        self.now - Duration::from_millis(into_interval)
    }

    /// Returns when a run for the due time of `start` would have ended, so that resolving does not shift
    /// the next due time.
    fn assumed_end_of_run(&self, start: &ScheduledStart) -> StoreTime {
        let took = match self.last_duration() {
            Some(took) if took < start.period() => took,
            _ => Duration::ZERO,
        };
        let end = start.due_at.taken_as_store_time() + took;
        end.min(self.now)
    }
}

#[cfg(test)]
mod tests {
    use crate::lock::Token;
    use crate::schedule::fixtures::{TestKey, hourly, now};
    use crate::schedule::{SkipReason, Stage};

    #[test]
    fn a_dead_run_is_resolved_without_the_due_time_after_it() {
        let is_dropped = |died_at| {
            let mut key = TestKey::with_successes(&[60]);
            key.check_in(&hourly(died_at), Stage::Granted(Token(2)), died_at);
            key.hold(died_at);
            key.resolve("ann", "by hand", now(185)).expect("no run");
            let skip_reason = key.arrive(&hourly(186)).skip_reason;
            matches!(skip_reason, Some(SkipReason::Resolved { .. }))
        };
        assert_eq!([120, 180].map(is_dropped), [false, true]);
    }
}
