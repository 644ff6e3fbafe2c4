//! What the runs of a job with `--shared` record. They may end in any order, and long after their period.
//!
//! | event | while the job works | while it fails |
//! |---|---|---|
//! | a run is still going near the next due time | that closes its due time | nothing, so the job becomes overdue |
//! | a run fails or dies after its due time was closed | a gap. The job fails, unless a run has succeeded since that due time | a gap |
//! | a run succeeds | it is the last success | that ends the failure, unless the run for a later, open due time has failed |

use super::decision::due::ScheduledStart;
use crate::lock::{Entry, Holder, to_millis};
use crate::records::{Job, JobEndCause, LateRuns, Missed, RealSuccess};
use crate::system::moment::StoreTime;

impl Job {
    /// Closes the due time of a run that is still going, so that no host takes the job for overdue. `entry`
    /// describes the run as if it had just succeeded.
    pub(crate) fn note_run_still_going(&mut self, entry: &Entry, start: &ScheduledStart) {
        if self.was_retired_during(start) || self.is_failing() || self.is_out_of_order(entry, start)
        {
            return;
        }

        let success = self.real_success();
        self.record_result(entry, start);
        self.late_runs = LateRuns {
            due: Some(start.due_at),
            is_unfinished: true,
            success,
            ..LateRuns::default()
        };
    }

    /// Notes a run whose lease is being removed by somebody else. Only the one who removes it may call this:
    /// the job remembers too few gaps to recognize every run that it has counted.
    pub(crate) fn note_dead_overlapping_run(&mut self, lease: &Holder) {
        if let Some(due) = self.due_time_of_overlapping_run(lease) {
            self.note_late_failure(due, &lease.claimant.host, None);
        }
    }

    pub(super) fn check_out_overlapping(
        &mut self,
        entry: &Entry,
        start: &ScheduledStart,
        holders: &[Holder],
    ) {
        let due = start.due_at.taken_as_store_time();
        let time_taken = entry.waited.unwrap_or_default() + entry.held;
        let has_given_up =
            start.end_cause == JobEndCause::NeverBegan && start.is_outside_its_period(time_taken);

        if has_given_up {
            // Nothing is wrong with the job, which has merely missed this due time.
            self.add_gap_if_closed(due);
        } else if entry.succeeded() && self.is_failure_ended_by(entry) {
            return self.end_failure(entry, start, holders);
        } else if entry.succeeded() && self.is_out_of_order(entry, start) {
            self.note_late_success(entry, start);
        } else if !entry.succeeded() && self.is_late_failure(entry, start) {
            self.note_late_failure(due, &entry.claimant.host, entry.status);
        } else {
            return self.record_result(entry, start);
        }

        if !self.has_result_from(entry) {
            let token = entry.grant.token.0;
            self.runs
                .note_end(token, start.identity.id, start.end_cause, false);
        }
    }

    /// Makes a gap of the [awaited](LateRuns::awaited) due time, if the run that now begins is for a later one.
    pub(super) fn stop_awaiting_run(&mut self, start: &ScheduledStart) {
        if let Some(due) = self.late_runs.awaited.take()
            && due < start.due_at.taken_as_store_time()
            && !self.has_begun_run_from(due)
        {
            self.add_gap_if_closed(due);
        }
    }

    fn is_failing(&self) -> bool {
        self.is_known && self.failed_at().is_some()
    }

    /// Returns whether the schedule has a result of this run or of a later one.
    fn has_result_from(&self, entry: &Entry) -> bool {
        entry.grant.token <= self.last_ended_token()
    }

    fn has_begun_run_from(&self, due: StoreTime) -> bool {
        self.last_run()
            .is_some_and(|run| run.due.taken_as_store_time() >= due)
    }

    /// Returns whether it is too late to record a success in the schedule, where it would replace a later
    /// result, or close the next due time too.
    fn is_out_of_order(&self, entry: &Entry, start: &ScheduledStart) -> bool {
        let invoked_at = start.admission.invoked_at.unwrap_or(self.now);
        let has_next_come = self.now.since(invoked_at) >= start.time_to_next_due();
        self.has_result_from(entry) || has_next_come
    }

    fn is_late_failure(&self, entry: &Entry, start: &ScheduledStart) -> bool {
        let is_closed_by_earlier_run = start.admission.skew == 0
            && self.last_success_or_resolution() >= Some(start.due_at.taken_as_store_time())
            && !self.has_recorded_success(start);
        self.has_result_from(entry) || is_closed_by_earlier_run
    }

    /// Any success ends a late failure, just as it would have prevented it. Only a later run ends another.
    fn is_failure_ended_by(&self, success: &Entry) -> bool {
        let was_late = self.runs.result.done;
        self.is_failing() && (was_late || !self.has_result_from(success))
    }

    fn real_success(&self) -> Option<RealSuccess> {
        let (host, ended) = self.last_success()?;
        Some(RealSuccess {
            host: host.to_owned(),
            ended,
            took: self.duration_of_last_success().map(to_millis),
        })
    }

    fn note_late_success(&mut self, entry: &Entry, start: &ScheduledStart) {
        let due = start.due_at.taken_as_store_time();
        let own = RealSuccess::from_entry(entry, self.now);
        let later = self.real_success().filter(|known| known.ended > own.ended);
        let is_open = due >= self.first_open_due_time();
        let is_other_run_unfinished =
            self.is_closed_by_unfinished_run() && self.done.due != Some(start.due_at);

        let latest_due = self.done.due.max(Some(start.due_at));
        let late_runs = &mut self.late_runs;
        late_runs.due = latest_due;
        late_runs.is_unfinished = is_other_run_unfinished;
        late_runs.success = later.or(Some(own));
        if is_open && !late_runs.succeeded.contains(&due) {
            late_runs.succeeded.push(due);
        }
        // A run that fails or closes its due time at this moment has to see this success.
        self.invalidate_check_ins();
    }

    fn note_late_failure(&mut self, due: StoreTime, host: &str, exit: Option<u8>) {
        if !self.add_gap_if_closed(due) {
            return;
        }

        let succeeded_at = self.last_success().map(|(_, at)| at);
        if succeeded_at.max(self.resolved_at()) < Some(due) {
            self.runs.result.set_failure(self.now, host, exit);
        }

        // A block has not kept this run from starting.
        if self.is_covered_by_maintenance(due, due)
            && let Some(block) = &mut self.coverage.maintenance
        {
            block.start_after_failure(due);
        }
    }

    /// Returns whether that has made a new gap. For an open due time, the next success makes it.
    fn add_gap_if_closed(&mut self, due: StoreTime) -> bool {
        let is_known = self
            .gaps
            .spans()
            .any(|(first, last)| (first..=last).contains(&due));
        if is_known || due >= self.first_open_due_time() {
            return false;
        }

        self.gaps.add(Missed::single(due));
        true
    }

    /// Records the success that ends a failure. It closes every due time until now, before and after its own.
    fn end_failure(&mut self, entry: &Entry, start: &ScheduledStart, holders: &[Holder]) {
        let own = start.due_at.taken_as_store_time();
        let mut first = self.first_open_due_time();
        let awaited = self.due_time_awaiting_its_run();
        let mut spared = self.due_times_not_lost(holders);
        spared.extend(awaited);
        spared.push(own);

        if self.has_result_from(entry) {
            self.note_late_success(entry, start);
            let late_runs = self.late_runs.clone();
            self.count_run(entry);
            self.runs.result.clear_failure();
            self.late_runs = LateRuns {
                succeeded: Vec::new(),
                ..late_runs
            };
        } else if self.has_same_times_and_grace(start) && self.overdue_edit().is_none() {
            // An ordinary success takes every earlier due time for lost.
            let gaps = self.gaps.clone();
            self.record_result(entry, start);
            self.gaps = gaps;
        } else {
            // Only the ordinary rule can count the due times of two different lines.
            self.record_result(entry, start);
            first = first.max(own);
        }

        self.add_gaps_from(first, spared);
        self.late_runs.awaited = awaited;
    }

    /// Returns the latest due time, if its run has not begun, and hosts may still be about to start it.
    fn due_time_awaiting_its_run(&self) -> Option<StoreTime> {
        self.last_open_due_time(self.now)
            .filter(|due| self.now < self.end_of_wait(*due) && !self.has_begun_run_from(*due))
    }

    /// Returns the due times that have succeeded out of order, or whose runs will report their own ends.
    fn due_times_not_lost(&self, holders: &[Holder]) -> Vec<StoreTime> {
        holders
            .iter()
            // A run records its end a moment before it releases its lease.
            .filter(|row| row.state.is_live() && row.grant.token != self.last_ended_token())
            .filter_map(|row| self.due_time_of_overlapping_run(row))
            .chain(self.late_runs.succeeded.iter().copied())
            .collect()
    }

    /// Makes gaps of the closed due times from `first` on, except the `spared` ones.
    fn add_gaps_from(&mut self, mut first: StoreTime, mut spared: Vec<StoreTime>) {
        let every = self.every();
        spared.push(self.first_open_due_time());
        spared.sort_unstable();

        for due in spared {
            if let Some(gap) = Missed::from_range(first, due.just_before(), &every) {
                self.gaps.add(gap);
            }
            first = first.max(self.next_due(due));
        }
    }
}

#[cfg(test)]
mod tests;
