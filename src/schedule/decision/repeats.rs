//! Whether another invocation has already begun the job for a due time, and whether that run was
//! interrupted.

use super::due::ScheduledStart;
use super::start::Trigger;
use crate::lock::{Holder, Token};
use crate::records::{Job, Missed, RecordedRunState, Run};

const UNKNOWN_HOST: &str = "another host";

impl ScheduledStart {
    /// Returns whether `--at-most-once` applies, from the invocation's own options or from its job.
    /// `--shared` implies it, but does not store it with the job.
    pub(crate) fn obeys_at_most_once(&self) -> bool {
        self.policy.at_most_once || self.may_overlap() || self.inherits_at_most_once()
    }

    /// An interval inherits nothing, because its due times differ from host to host.
    pub(super) fn inherits_at_most_once(&self) -> bool {
        self.admission.job_has_at_most_once && !self.policy.at_most_once && !self.is_interval()
    }

    /// Returns whether the job has `--at-most-once`, even if this invocation is exempt from it.
    pub(crate) fn is_for_at_most_once_job(&self) -> bool {
        self.policy.at_most_once || self.admission.job_has_at_most_once
    }
}

impl Job {
    /// Returns whether an invocation with the stored times would inherit `--at-most-once`.
    pub(crate) fn is_at_most_once(&self) -> bool {
        self.options.at_most_once && self.times.calendar.is_some()
    }

    /// Returns the last run if it was interrupted: its job began, has no result, and is not
    /// running. `holders` must come from the same read as the records. An invocation that holds the
    /// lock can pass none.
    pub(crate) fn interrupted_run(&self, holders: &[Holder]) -> Option<Run> {
        let run = self.last_run()?;
        if !run.had_job || run.end == RecordedRunState::HasResult {
            return None;
        }

        let is_running = run.end == RecordedRunState::Unrecorded
            && holders
                .iter()
                .any(|row| row.state.is_live() && row.grant.token == run.token);
        if is_running { None } else { Some(run) }
    }

    /// Returns another invocation's interrupted run for the same due time.
    pub(in crate::schedule) fn interrupted_run_for(
        &self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> Option<Run> {
        self.last_run_of_others(start)
            .and(self.interrupted_run(holders))
    }

    /// Returns the token of another invocation's run for the same due time, if its end is not
    /// recorded. It may be running, have died, or have ended while the store was down.
    pub(crate) fn unreported_run_for(&self, start: &ScheduledStart) -> Option<Token> {
        self.last_run_of_others(start)
            .filter(|run| run.end == RecordedRunState::Unrecorded)
            .map(|run| run.token)
    }

    /// Counts the runs for this due time that are interrupted or in progress, except the
    /// invocation's own.
    pub(in crate::schedule) fn runs_without_result(&self, start: &ScheduledStart) -> u16 {
        let record = self.due_record(start);
        let earlier = record.map_or(0, |record| record.earlier_interruptions);
        match self.last_run_of_others(start) {
            Some(run) if !run.end.is_closed() => earlier.saturating_add(1),
            _ => earlier,
        }
    }

    /// Returns whether the last run was interrupted or is still in progress.
    pub(in crate::schedule) fn last_run_has_no_result(&self) -> bool {
        self.last_run().is_some_and(|run| !run.end.is_closed())
    }

    /// Returns whether the last run with a recorded end was interrupted.
    pub(crate) fn has_recorded_interruption(&self) -> bool {
        let was_interrupted = self
            .interrupted_run(&[])
            .is_some_and(|run| run.token == self.last_ended_token());
        was_interrupted || self.runs.was_cancelled()
    }

    /// Returns whether a run has begun since the last recorded end. Its record then hides whether
    /// the earlier run was interrupted.
    pub(crate) fn has_begun_run_since_last_end(&self) -> bool {
        let last_run = self.last_run();
        last_run.is_some_and(|run| run.token > self.last_ended_token())
    }

    /// Returns the host on which another invocation has begun the job for this due time, if either
    /// of the two obeys `--at-most-once`.
    pub(in crate::schedule) fn host_of_run_not_to_repeat(
        &self,
        start: &ScheduledStart,
    ) -> Option<String> {
        let only_run = self
            .runs
            .at_most_once
            .iter()
            .rfind(|run| start.is_covered_by(run.stamp, self.now));
        if let Some(run) = only_run {
            let is_own = run.start == start.identity.id;
            return if is_own { None } else { Some(run.host.clone()) };
        }

        if let Some(run) = self.shared_run(start) {
            return Some(run.host);
        }
        if self.runs.was_begun_ahead_of_time(start.due_at) {
            return Some(UNKNOWN_HOST.to_owned());
        }
        if !start.obeys_at_most_once() {
            return None;
        }

        // The run may have begun before the job had `--at-most-once`.
        if let Some(run) = self.last_run_of_others(start)
            && run.had_job
        {
            return Some(run.job.host);
        }

        let record = self.due_record(start);
        let has_failed = self
            .tries_for_due_time(start)
            .is_some_and(|tried| tried.failures > 0);
        let was_interrupted = record.is_some_and(|record| record.earlier_interruptions > 0);
        if has_failed || was_interrupted {
            return Some(UNKNOWN_HOST.to_owned());
        }
        None
    }

    /// Returns the host on which the job was started for the latest due time, if `--at-most-once`
    /// forbids another start and the job has not succeeded.
    pub(crate) fn host_of_at_most_once_run(&self) -> Option<String> {
        let last_run = self.runs.at_most_once.last();
        if (last_run.is_none() && !self.is_at_most_once()) || self.has_overlapping_runs() {
            return None;
        }

        // The answer decides which rerun a person is offered.
        let start = self.start_by_hand()?;
        if self.has_recorded_success(&start) {
            return None;
        }

        if let Some(run) = last_run {
            let is_shared =
                self.shared_run(&start).is_some() && self.shared_success(&start).is_none();
            if start.matches_stamp(run.stamp) || is_shared {
                return Some(run.host.clone());
            }
        }

        // The job may have got the option only after its run had begun.
        let run = self.run_for(&start)?;
        (run.had_job && self.is_at_most_once()).then_some(run.job.host)
    }

    /// Returns the invocation that a person would make now by pasting the stored cron expression.
    pub(super) fn start_by_hand(&self) -> Option<ScheduledStart> {
        let latest = self.times.calendar.as_ref()?.last_at_or_before(self.now);
        let mut start = ScheduledStart::starting_at(self.every(), latest.taken_as_host_time());
        start.trigger = Trigger::Terminal;
        Some(start)
    }

    /// Like [`Self::host_of_at_most_once_run`], for the due times of a gap.
    pub(crate) fn host_of_at_most_once_run_in(&self, gap: Missed) -> Option<&str> {
        let span = gap.first..=gap.last;
        let run = self
            .runs
            .at_most_once
            .iter()
            .rfind(|run| span.contains(&run.stamp.at.taken_as_store_time()))?;
        Some(&run.host)
    }

    /// Returns the last run for a due time, except the invocation's own run, which a repeated
    /// check-in would find.
    fn last_run_of_others(&self, start: &ScheduledStart) -> Option<Run> {
        let run = self.run_for(start)?;
        let job = &start.identity.job;
        let is_own =
            run.started == start.started && run.job.id == job.id && run.job.host == job.host;
        if is_own { None } else { Some(run) }
    }
}
