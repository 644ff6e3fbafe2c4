//! Whether an invocation has to run its job. The reasons to skip are checked in this order: a
//! retirement, a resolution or a success for the due time, a due time from before the job's declaration, no tries
//! left, a run in progress, an earlier run under `--at-most-once`, `--after`, and the end of `--wait` or of an
//! overlapping run's period.

use std::time::Duration;

use super::due::ScheduledStart;
use super::progress::{is_key_taken, renewing_run};
use crate::lock::{Holder, State};
use crate::records::Job;

/// The reason for skipping a job that is due.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub(crate) enum SkipReason {
    /// A run for this due time has succeeded.
    Done {
        /// The host that ran it.
        host: String,
        /// Time since it finished.
        ago: Duration,
        /// Time until the job is due again.
        next_in: Duration,
        /// Time until an invocation would run the job again. With an interval, that is before it is due.
        skipped_for: Duration,
    },
    /// Another host is running it for this due time.
    Running,
    /// With `--shared`: a run for this due time has begun, whatever has become of it.
    Started {
        /// The host that started it.
        host: String,
    },
    /// The run for an earlier due time is still going, and has not taken unusually long.
    Overrun,
    /// This many runs have failed, and no more are allowed.
    OutOfTries(u16),
    /// The job has already been started for this due time, and that run or this one obeys `--at-most-once`.
    #[non_exhaustive]
    AlreadyStarted {
        /// The host that started it.
        host: String,
    },
    /// With `--wait`: it is too long after the due time.
    TooLate,
    /// With `--shared`: the run would begin shortly before the next due time, or even later.
    OutsidePeriod,
    /// A person has dealt with this due time.
    #[non_exhaustive]
    Resolved {
        /// The user and the host.
        by: String,
    },
    /// The job was retired after this invocation began.
    Retired,
    /// The job has `--at-most-once`, and was first declared after this due time.
    BeforeDeclaration,
    /// With `--after`: another job has not succeeded, or has done so on another host. The clause says which.
    HeldBack(String),
}

impl SkipReason {
    /// Returns whether the reason is final: waiting cannot change it for this due time.
    pub(crate) fn is_final(&self) -> bool {
        !matches!(self, Self::Running | Self::Overrun | Self::HeldBack(_))
    }

    /// Returns whether the job has had all the runs that its line allows.
    pub(crate) fn is_out_of_tries(&self) -> bool {
        matches!(self, Self::OutOfTries(_) | Self::AlreadyStarted { .. })
    }

    /// Returns whether another invocation, on any host, has run this due time or is running it.
    pub(crate) fn is_served(&self) -> bool {
        matches!(
            self,
            Self::Done { .. } | Self::Running | Self::Started { .. }
        )
    }
}

impl Job {
    /// Decides whether to run the job, after waiting for `waited`: `None` means that it still has
    /// to run. `rows` are the rows that prevent a grant.
    pub(crate) fn skip_reason(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<SkipReason> {
        if self.was_retired_during(start) {
            return Some(SkipReason::Retired);
        }
        // The person means the due time that has passed, and must not use up the next one.
        if start.trigger.rerun().is_some() && start.time_until_period().is_some() {
            return Some(SkipReason::OutsidePeriod);
        }

        let rows = &start.without_overlapping_runs(rows);
        let reason = self
            .skip_for_resolution(start, waited)
            .or_else(|| self.skip_for_success(start, rows, waited))
            .filter(|_| !self.may_repeat_success(start))
            .or_else(|| self.skip_for_stored_due_time(start, rows))
            .or_else(|| self.skip_for_overlapping_run(start))
            .or_else(|| self.skip_for_later_declaration(start))
            .or_else(|| self.skip_for_exhausted_tries(start, rows))
            .or_else(|| self.skip_for_renewing_run(start, rows, waited))
            .or_else(|| self.skip_for_run_policy(start, rows, waited));

        // If `--wait` has run out during the wait for a leader, that leader is the cause.
        match reason {
            None | Some(SkipReason::TooLate) => {
                let held_back = start.why_held_back(&self.key);
                held_back.map(SkipReason::HeldBack).or(reason)
            }
            Some(_) => reason,
        }
    }

    /// Returns whether this is a `dblock rerun --force` of a job that may run twice. A host may lack the
    /// option that another has started the job with, so the record of that run counts too.
    fn may_repeat_success(&self, start: &ScheduledStart) -> bool {
        start.trigger.rerun().is_some_and(|it| it.force)
            && !start.obeys_at_most_once()
            && !start.is_for_at_most_once_job()
            && self.host_of_run_not_to_repeat(start).is_none()
    }

    /// A host's entry may have other times than the store, and so find a due time that nobody has started.
    /// The person who reruns an `--at-most-once` job means the one that `dblock status` shows.
    fn skip_for_stored_due_time(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
    ) -> Option<SkipReason> {
        let options = start.trigger.rerun()?;
        let stored = self.start_by_hand()?;
        let is_protected = self.is_at_most_once() || start.obeys_at_most_once();
        if !is_protected || stored.due_at == start.due_at || is_key_taken(rows) {
            return None;
        }

        self.skip_for_success(&stored, &[], Duration::ZERO)
            .or_else(|| {
                let host = self.host_of_at_most_once_run()?;
                (!options.despite_at_most_once).then_some(SkipReason::AlreadyStarted { host })
            })
    }

    /// Returns why the start of a `dblock rerun` would not run the job at once.
    pub(crate) fn forecast_rerun(
        &self,
        start: ScheduledStart,
        rows: &[Holder],
    ) -> Option<(ScheduledStart, SkipReason)> {
        let mut start = self.choose_zone(start);
        start.admission.job_has_at_most_once = self.is_at_most_once();
        let reason = match renewing_run(rows) {
            Some(_) => SkipReason::Running,
            None => self.skip_reason(&start, rows, Duration::ZERO)?,
        };
        Some((start, reason))
    }

    fn skip_for_resolution(&self, start: &ScheduledStart, waited: Duration) -> Option<SkipReason> {
        let resolution = self.done.resolution.as_ref()?;
        // With an interval, an invocation that has been waiting may have any due time.
        let was_waiting = start.is_interval() && self.now.since(resolution.at) < waited;
        if !was_waiting && !self.has_recorded_success(start) {
            return None;
        }

        Some(SkipReason::Resolved {
            by: resolution.by.clone(),
        })
    }

    /// Keeps a new `--at-most-once` job from catching up on a run that plain cron has just made. Any
    /// other job does catch up, because a run that is skipped here may be lost.
    fn skip_for_later_declaration(&self, start: &ScheduledStart) -> Option<SkipReason> {
        self.times.declaring_crontab()?;
        let declared_at = self.times.declared_since()?;
        let has_never_run = self.is_new() && self.last_run().is_none();
        let is_protected = start.is_for_at_most_once_job() && !start.is_interval();
        // A punctual start, or one that has been waiting for the store, may be overtaken by a deployment.
        let is_catching_up = !start.trigger.is_manual()
            && !start.is_near_due_time()
            && start.admission.invoked_at > Some(declared_at);

        let was_due_before = start.due_at.taken_as_store_time() < declared_at;
        if has_never_run && is_protected && is_catching_up && was_due_before {
            return Some(SkipReason::BeforeDeclaration);
        }
        None
    }

    /// Applies `--at-most-once` and the limits in time, but only while the key is free. Otherwise the
    /// invocation waits as usual: the holder may yet succeed, and an invocation that gives up must
    /// name the holder.
    fn skip_for_run_policy(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<SkipReason> {
        if is_key_taken(rows) {
            return None;
        }

        if !start.trigger.overrides_at_most_once()
            && let Some(host) = self.host_of_run_not_to_repeat(start)
        {
            return Some(SkipReason::AlreadyStarted { host });
        }
        if start.is_too_late(waited) {
            return Some(SkipReason::TooLate);
        }
        if start.is_outside_its_period(waited) {
            return Some(SkipReason::OutsidePeriod);
        }
        None
    }

    /// Finds a success that counts for this invocation.
    fn skip_for_success(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<SkipReason> {
        if self.is_closed_by_unfinished_run() && self.done.due == Some(start.due_at) {
            return None;
        }

        let done_row = rows
            .iter()
            .filter(|row| row.state == State::Done)
            // Another command leaves such a row too if it has `--once-per`.
            .find(|row| {
                self.is_own_command(&row.claimant) || self.is_lease_of_job(row, Some(start))
            });

        let to_next_due = start.time_to_next_due().saturating_sub(waited);
        let (next_in, skipped_for) = if start.is_interval() {
            match self.pause_at_arrival(start, done_row, waited) {
                Some(pause) => (pause.next_due.since(self.now), pause.ends.since(self.now)),
                // This invocation was suspended, and the job has had its success and a later result since.
                None if to_next_due.is_zero() && self.has_recorded_success(start) => {
                    (Duration::ZERO, Duration::ZERO)
                }
                None => return None,
            }
        } else if self.has_recorded_success(start)
            || self.shared_success(start).is_some()
            || done_row.is_some_and(|row| self.is_done_row_of_due_time(row, start))
        {
            (to_next_due, to_next_due)
        } else {
            return None;
        };

        let (host, ago) = match (self.last_success(), done_row) {
            (Some((host, at)), _) => (host.to_owned(), self.now.since(at)),
            (None, Some(row)) => (row.claimant.host.clone(), row.held),
            (None, None) => (String::new(), Duration::ZERO),
        };
        Some(SkipReason::Done {
            host,
            ago,
            next_in,
            skipped_for,
        })
    }

    pub(in crate::schedule) fn has_recorded_success(&self, start: &ScheduledStart) -> bool {
        self.tries_for_due_time(start)
            .is_some_and(|tried| tried.is_done)
            || self.due_record(start).is_some_and(|record| record.is_done)
    }

    /// Returns whether a `done` row is for the due time of a cron expression. Version 0.1 reads and
    /// writes only these rows.
    fn is_done_row_of_due_time(&self, row: &Holder, start: &ScheduledStart) -> bool {
        // If the run has recorded its end, its due time is known, and the row's age is only a guess.
        // The row may have been read before the records, so a later run may have ended since.
        let earliest = start.earliest_run_that_counts().taken_as_store_time();
        row.grant.token > self.last_ended_token() && row.grant_time() > Some(earliest)
    }

    fn skip_for_exhausted_tries(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
    ) -> Option<SkipReason> {
        // The job's option is the stricter limit, so a skipping host should name it.
        if start.trigger.is_exempt_from_tries() || start.inherits_at_most_once() {
            return None;
        }
        let tries = start.policy.tries?;

        let failures = self.failed_tries(start).map_or(0, |tried| tried.failures);

        // A run without a result was interrupted, unless it still has its lease.
        let mut interruptions = self.runs_without_result(start);
        let is_running = rows
            .iter()
            .any(|row| row.state.is_live() && self.is_lease_of_job(row, Some(start)));
        if is_running {
            interruptions = interruptions.saturating_sub(1);
        }

        // The first interruption uses up no try, because it need not be the job's fault.
        let used = failures.saturating_add(interruptions.saturating_sub(1));
        if used < tries {
            return None;
        }
        Some(SkipReason::OutOfTries(
            failures.saturating_add(interruptions),
        ))
    }

    /// Skips the invocation if a run of this job is renewing its lease. Another command is no
    /// reason to skip.
    fn skip_for_renewing_run(
        &self,
        start: &ScheduledStart,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<SkipReason> {
        let run = renewing_run(rows).filter(|run| self.is_lease_of_job(run, Some(start)))?;
        if self.is_lease_for_due_time(start, run, waited) {
            Some(SkipReason::Running)
        } else if self.takes_usual_time(run) {
            Some(SkipReason::Overrun)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Token;
    use crate::schedule::decision::due::{HOUR, MINUTE};
    use crate::schedule::fixtures::{TestKey, exited, hourly, interval, lease, now, start};
    use crate::schedule::{Stage, Trigger};

    fn without_records() -> Job {
        let mut key = TestKey::default();
        key.arrive(&hourly(0));
        key.state(0)
    }

    fn with_tries(mut start: ScheduledStart, tries: u16) -> ScheduledStart {
        start.policy.tries = Some(tries);
        start
    }

    #[test]
    fn a_success_counts_for_its_due_time_and_not_the_next() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        let done = SkipReason::Done {
            host: "web-1".into(),
            ago: 10 * MINUTE,
            next_in: 50 * MINUTE,
            skipped_for: 50 * MINUTE,
        };
        assert_eq!(key.arrive(&hourly(70)).skip_reason, Some(done));
        assert_eq!(key.arrive(&hourly(120)).skip_reason, None);
    }

    #[test]
    fn only_a_run_of_the_job_itself_serves_a_start_that_was_suspended_for_an_interval() {
        let mut key = TestKey::default();
        key.run(&interval(0), 0);
        let suspended = key.arrive(&interval(60)).start;
        let skip_reason = |key: &TestKey| key.state(130).skip_reason(&suspended, &[], 70 * MINUTE);

        let other_command = exited(&lease(7, 1), 0);
        key.record_unscheduled_run_end(&other_command, now(62));
        assert_eq!(skip_reason(&key), None);

        key.run(&interval(63), 0);
        assert!(matches!(skip_reason(&key), Some(SkipReason::Done { .. })));
    }

    #[test]
    fn a_start_that_outlasts_the_done_row_is_judged_by_when_it_arrived() {
        for (trigger, started_at, is_covered) in [
            (Trigger::Scheduler, 20, true),
            (Trigger::Scheduler, 44, true),
            (Trigger::Scheduler, 45, false),
            (Trigger::Terminal, 4, true),
            (Trigger::Terminal, 20, false),
        ] {
            let mut key = TestKey::default();
            let mut success = interval(0);
            success.trigger = trigger;
            key.run(&success, 0);

            let waited = (61 - started_at) * MINUTE;
            let job = key.state(61);
            let skip_reason = job.skip_reason(&interval(started_at), &[], waited);
            assert_eq!(
                skip_reason.is_some(),
                is_covered,
                "{trigger:?} {started_at}"
            );
        }
    }

    #[test]
    fn a_failed_manual_run_does_not_turn_an_earlier_success_into_a_trial() {
        let mut key = TestKey::default();
        key.run(&interval(0), 0);
        let mut manual = interval(50);
        manual.trigger = Trigger::Terminal;
        key.run(&manual, 1);

        for resumed_at in [65, 75] {
            let job = key.state(resumed_at);
            let skip_reason = job.skip_reason(&interval(10), &[], (resumed_at - 10) * MINUTE);
            assert!(skip_reason.is_some(), "{resumed_at}");
        }
    }

    #[test]
    fn another_commands_success_does_not_cancel_a_retry_that_was_held_up() {
        let mut key = TestKey::default();
        key.run(&interval(0), 1);
        key.record_unscheduled_run_end(&exited(&lease(7, 1), 0), now(4));

        let job = key.state(40);
        assert_eq!(job.skip_reason(&interval(5), &[], 35 * MINUTE), None);
    }

    #[test]
    fn only_trigger_manual_lifts_the_limit_of_tries() {
        let mut key = TestKey::default();
        let mut start = with_tries(hourly(60), 2);
        key.run(&start, 3);
        assert_eq!(key.arrive(&start).skip_reason, None);
        key.run(&start, 3);
        assert_eq!(
            key.arrive(&start).skip_reason,
            Some(SkipReason::OutOfTries(2))
        );
        start.trigger = Trigger::Terminal;
        assert!(key.arrive(&start).skip_reason.is_some());
        start.trigger = Trigger::Forced;
        assert_eq!(key.arrive(&start).skip_reason, None);
    }

    #[test]
    fn failures_in_a_terminal_use_up_the_tries() {
        for start_at in [hourly, interval] {
            let in_terminal = |minute| {
                let mut start = with_tries(start_at(minute), 2);
                start.trigger = Trigger::Terminal;
                start
            };
            let mut key = TestKey::default();
            key.run(&in_terminal(60), 3);
            key.run(&in_terminal(70), 3);
            assert_eq!(
                key.arrive(&in_terminal(80)).skip_reason,
                Some(SkipReason::OutOfTries(2))
            );
            assert_eq!(key.arrive(&in_terminal(120)).skip_reason, None);
        }
    }

    #[test]
    fn a_failed_trial_of_an_interval_job_does_not_cost_the_scheduler_its_try() {
        let mut key = TestKey::default();
        let mut trial = with_tries(interval(60), 1);
        trial.trigger = Trigger::Terminal;
        key.run(&trial, 3);
        assert_eq!(key.arrive(&with_tries(interval(70), 1)).skip_reason, None);
    }

    #[test]
    fn the_first_interruption_uses_up_no_try() {
        let mut key = TestKey::default();
        let mut begin = |host, token| {
            let start = with_tries(start(host, "report", 60), 1);
            key.check_in(&start, Stage::Granted(Token(token)), 60)
                .skip_reason
        };
        assert_eq!(begin("web-1", 1), None);
        assert_eq!(begin("web-2", 2), None);
        assert_eq!(begin("web-3", 3), Some(SkipReason::OutOfTries(2)));
    }

    #[test]
    fn a_long_run_of_usual_length_is_healthy() {
        let mut key = TestKey::default();
        key.check_out(&lease(1, 100), 0, &hourly(60), 160);
        for (minute, skip_reason) in [
            (180, Some(SkipReason::Running)),
            (240, Some(SkipReason::Overrun)),
            (480, None),
        ] {
            let running = lease(2, minute + 30 - 180);
            let mut state = key.state(minute + 30);
            assert!(state.is_overdue(), "without the run");
            state.note_holders(std::slice::from_ref(&running));
            assert_eq!(state.is_overdue(), skip_reason.is_none());
            assert_eq!(
                state.skip_reason(&hourly(minute), &[running], 30 * MINUTE),
                skip_reason
            );
        }
    }

    #[test]
    fn a_holder_that_has_stopped_renewing_is_no_reason_to_skip() {
        let mut dying = lease(1, 30);
        dying.remaining = MINUTE / 10;
        let skip_reason = without_records().skip_reason(&hourly(60), &[dying], 30 * MINUTE);
        assert_eq!(skip_reason, None);
    }

    #[test]
    fn a_late_run_for_the_previous_due_time_counts_as_an_overrun() {
        let skip_reason = without_records().skip_reason(&hourly(120), &[lease(1, 45)], 30 * MINUTE);
        assert_eq!(skip_reason, Some(SkipReason::Overrun));
    }

    #[test]
    fn a_success_by_a_broken_clock_cancels_no_run() {
        let mut key = TestKey::default();
        key.check_out(&lease(1, 1), 0, &hourly(60), 56);
        key.check_out(&lease(2, 1), 0, &hourly(600_000), 119);
        let skip_reason = key
            .state(120)
            .skip_reason(&hourly(120), &[], Duration::ZERO);
        assert_eq!(skip_reason, None);
    }

    #[test]
    fn a_shorter_interval_takes_effect_at_once() {
        let mut success = lease(1, 60);
        success.state = State::Done;
        success.remaining = 23 * HOUR;
        let skip_reason = without_records().skip_reason(&interval(0), &[success], Duration::ZERO);
        assert_eq!(skip_reason, None);
    }

    #[test]
    fn another_command_that_holds_the_key_is_no_reason_to_skip() {
        let mut key = TestKey::with_successes(&[60]);
        let reason = |key: &TestKey, minutes| {
            let mut other = lease(2, minutes);
            other.claimant.command = "vacuum".into();
            key.state(121).skip_reason(&hourly(120), &[other], MINUTE)
        };
        assert_eq!([1, 20].map(|minutes| reason(&key, minutes)), [None, None]);
        // A host's command may differ, if its run is recorded.
        key.check_in(
            &start("web-2", "report --local", 120),
            Stage::Granted(Token(2)),
            120,
        );
        assert_eq!(reason(&key, 1), Some(SkipReason::Running));
    }

    #[test]
    fn a_first_run_keeps_an_hourly_job_from_being_overdue_for_twelve_hours() {
        let mut key = TestKey::default();
        key.arrive(&hourly(60));
        key.check_in(&hourly(60), Stage::Granted(Token(1)), 60);
        let judged = |minutes| {
            let rows = [lease(1, minutes)];
            let job = key.state(60 + minutes).with_holders(&rows);
            let reason = job.skip_reason(&hourly(60 + minutes), &rows, Duration::ZERO);
            (job.is_overdue(), reason)
        };
        assert_eq!(judged(720), (false, Some(SkipReason::Overrun)));
        assert_eq!(judged(721), (true, None));
    }

    #[test]
    fn a_long_run_after_a_quick_one_is_overdue_only_once_it_is_stuck() {
        let mut key = TestKey::default();
        key.check_out(&lease(1, 40), 0, &hourly(60), 100);
        key.check_out(&lease(2, 0), 0, &hourly(120), 120);
        key.check_in(&hourly(180), Stage::Granted(Token(3)), 180);
        let judged = |run: Holder| {
            let minutes = u32::try_from(run.held.as_secs() / 60).expect("a short run");
            let rows = [run];
            let job = key.state(180 + minutes).with_holders(&rows);
            let is_excused = job.skip_reason(&hourly(180 + minutes), &rows, Duration::ZERO);
            (job.is_overdue(), is_excused.is_some())
        };
        assert_eq!(judged(lease(3, 121)), (false, true));
        assert_eq!(judged(lease(3, 122)), (true, false));

        let mut limited = lease(3, 122);
        limited.grant.owner = limited.grant.owner.with_time_limit(crate::lock::TimeLimit {
            duration: 6 * HOUR,
            is_own: true,
        });
        assert_eq!(judged(limited), (false, true));

        let mut other = lease(4, 40);
        other.claimant.command = "vacuum".into();
        assert_eq!(judged(other), (true, false));
    }
}
