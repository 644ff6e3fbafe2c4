//! Which of a job's records belong to the due time of an invocation.

use super::due::{ScheduledStart, distance};
use super::start::Trigger;
use crate::lock::Token;
use crate::records::{DueRecord, Job, Run, TriedDue};

impl DueRecord {
    /// Returns whether this is the record of an invocation's due time. A record made early by a
    /// host with a fast clock does not count for a host whose clock is right.
    fn belongs_to(&self, start: &ScheduledStart) -> bool {
        let is_ahead_of_time = self.skew > 0 && start.admission.skew == 0;
        let has_served = start.admission.served_by == Some(self.stamp.at);
        has_served || (start.matches_stamp(self.stamp) && !is_ahead_of_time)
    }
}

impl Job {
    /// Returns the record of an invocation's due time.
    pub(in crate::schedule) fn due_record(&self, start: &ScheduledStart) -> Option<&DueRecord> {
        self.due_record_index(start)
            .map(|index| &self.due_times[index])
    }

    /// Returns the record of an invocation's due time, and adds it if this invocation is the first.
    pub(in crate::schedule) fn due_record_or_add(
        &mut self,
        start: &ScheduledStart,
    ) -> &mut DueRecord {
        let index = self.due_record_index(start).unwrap_or_else(|| {
            self.due_times.push(DueRecord {
                stamp: start.stamp(),
                host: start.host().to_owned(),
                delay: start.started.millis_after(start.due_at),
                skew: start.admission.skew,
                is_first_start_intended: start.trigger.is_manual(),
                ..DueRecord::default()
            });
            self.due_times.len() - 1
        });
        &mut self.due_times[index]
    }

    pub(in crate::schedule) fn due_record_index(&self, start: &ScheduledStart) -> Option<usize> {
        self.due_times
            .iter()
            .rposition(|record| record.belongs_to(start))
    }

    /// Returns the last run, if it was for the due time of an invocation.
    pub(in crate::schedule) fn run_for(&self, start: &ScheduledStart) -> Option<Run> {
        let due_time = self.due_record(start)?.stamp.at;
        self.last_run().filter(|run| run.due == due_time)
    }

    /// Returns whether the run with this token, or a later run, is already recorded. A check-in may
    /// be repeated, or arrive late.
    pub(in crate::schedule) fn has_begun(&self, start: &ScheduledStart, token: Token) -> bool {
        self.run_for(start).is_some_and(|run| token <= run.token)
    }

    /// Returns the results of the runs for an invocation's due time, if no later due time has been
    /// tried.
    pub(in crate::schedule) fn tries_for_due_time(
        &self,
        start: &ScheduledStart,
    ) -> Option<TriedDue> {
        let tried = self.last_tried_due()?;
        // An early run by a host with a fast clock does not count for a host whose clock is right.
        if tried.ran_ahead_of_time && start.admission.skew == 0 {
            return None;
        }
        start.is_covered_by(tried.stamp, self.now).then_some(tried)
    }

    /// Returns the runs without a success that count against an invocation's `--tries`.
    pub(in crate::schedule) fn failed_tries(&self, start: &ScheduledStart) -> Option<TriedDue> {
        let tried = self.last_tried_due()?;
        // The stamp of an interval job's run in a terminal lasts only minutes, so that a trial does
        // not cost the scheduler its run. But the scheduler itself may have the terminal.
        let is_same_interval_in_terminal = start.trigger == Trigger::Terminal
            && start.is_interval()
            && tried.stamp.is_interval_based()
            && distance(start.due_at, tried.stamp.at) < start.period() / 2;

        let counts = is_same_interval_in_terminal || self.tries_for_due_time(start).is_some();
        (counts && !tried.is_done).then_some(tried)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{at, hourly, skew_of, start, without_starts};

    #[test]
    fn invocations_for_one_due_time_share_the_record_of_the_first() {
        let mut records = without_starts();
        records.due_record_or_add(&start("web-1", "report", 61));
        let record = records.due_record_or_add(&start("web-2", "report", 62));
        assert_eq!(record.host, "web-1");
        assert_eq!(record.first_started_at(), at(61));
        assert_eq!(records.due_record(&hourly(120)), None);
    }

    #[test]
    fn a_record_by_a_fast_clock_does_not_count_for_a_right_one() {
        let mut fast = hourly(120);
        fast.admission.skew = skew_of(60);
        let mut records = without_starts();
        records.due_record_or_add(&fast);
        assert!(records.due_record(&fast).is_some());
        assert_eq!(records.due_record(&hourly(120)), None);
    }

    #[test]
    fn a_run_that_never_ended_is_an_interruption_once_another_begins() {
        let [mut first, mut second] = ["web-1", "web-2"].map(|host| start(host, "report", 60));
        let mut job = without_starts();
        job.begin_run(&mut first, Token(1));
        assert_eq!(job.runs_without_result(&first), 0);
        assert_eq!(job.runs_without_result(&second), 1);
        job.begin_run(&mut second, Token(2));
        assert_eq!(job.due_times[0].earlier_interruptions, 1);
    }

    #[test]
    fn a_repeated_or_late_call_begins_no_run() {
        let mut job = without_starts();
        for (host, token) in [("web-2", 2), ("web-2", 2), ("web-1", 1)] {
            job.begin_run(&mut start(host, "report", 60), Token(token));
            let run = job.last_run().expect("a run");
            assert_eq!((&*run.job.host, run.token), ("web-2", Token(2)));
            assert_eq!(job.due_times[0].earlier_interruptions, 0);
        }
    }
}
