//! Whether a run of the job is in progress, and whether it has taken too long. Other commands may
//! use the key too, and a dead host's lease stays in the store, so
//! [`Job::is_lease_of_job`] decides which leases are the job's.

use std::time::Duration;

use super::due::{DAY, HOUR, MINUTE, ScheduledStart};
use crate::lock::{Holder, Kind, State, Terms};
use crate::records::coverage::LongRun;
use crate::records::{Job, JobIdentity};

/// A long run is remembered for over a week, because workloads often follow a weekly cycle, and for
/// at least as many periods as a diagnosis reads runs from the history.
pub(crate) const LONG_RUN_REMEMBERED: Duration = DAY.saturating_mul(8);
const PERIODS_REMEMBERED: u32 = 20;

/// A first run often has a backlog to work through, so even a minutely job gets several hours.
const FIRST_RUN_PERIODS: u32 = 12;
const FIRST_RUN_MIN: Duration = HOUR.saturating_mul(4);

impl Job {
    /// Returns whether a lease, in any state, belongs to a run of this job. The lease's command is
    /// compared with the last run's, and with the command of `start` if given.
    pub(in crate::schedule) fn is_lease_of_job(
        &self,
        row: &Holder,
        start: Option<&ScheduledStart>,
    ) -> bool {
        let last_run = self.last_run();
        // A run records its beginning only after the grant, and not at all without `--every`.
        let has_command_of = |job: &JobIdentity| job.is_command_of(&row.claimant);
        // Versions before 0.2.1 record no beginning, so any of their runs may be the job's.
        let may_be_job = row.grant.owner.predates_journal()
            || last_run.is_some_and(|run| run.token == row.grant.token || has_command_of(&run.job))
            || start.is_some_and(|start| has_command_of(&start.identity.job));
        let is_current =
            !row.is_shared() || (self.is_overlapping_run(row) && !self.has_moved_on_from(row));
        row.kind == Kind::Run && is_current && may_be_job
    }

    /// Returns whether a lease of the job, in whatever state, was granted for the due time of an
    /// invocation.
    pub(in crate::schedule) fn is_lease_for_due_time(
        &self,
        start: &ScheduledStart,
        row: &Holder,
        waited: Duration,
    ) -> bool {
        // A run that started well before this due time may be a late run for the previous one.
        let is_recent =
            start.is_interval() || row.held < waited + start.delay() + start.period() / 10;
        is_recent
            && start.run_began_late_enough_to_count(row.held, waited)
            && self.is_lease_of_job(row, Some(start))
    }

    /// Returns whether a run of the job is not [stuck](is_too_long).
    pub(super) fn takes_usual_time(&self, run: &Holder) -> bool {
        match self.last_duration() {
            Some(_) => !is_too_long(
                run,
                self.longest_success().max(self.progress.longest_in_history),
            ),
            None => is_within_own_timeout(run) || run.held <= self.first_run_limit(run),
        }
    }

    /// Returns whether a run is STUCK, if no success shows how long the job takes. Another command may be a
    /// service that never ends, so it is STUCK only once the job is overdue.
    pub(crate) fn is_stuck_first_run(&self, run: &Holder) -> bool {
        let has_to_end = self.is_lease_of_job(run, None) || self.is_overdue();
        has_to_end && !self.takes_usual_time(run)
    }

    /// Returns how long a run may take while the records have no success to compare it with.
    fn first_run_limit(&self, run: &Holder) -> Duration {
        // A success without `--every`, or one from before `dblock retire`, leaves no duration here.
        if self.last_success().is_some() || self.progress.longest_in_history.is_some() {
            return DAY;
        }

        let due = self.every().due_time_of(self.now - run.held);
        let limit = self.period(due).saturating_mul(FIRST_RUN_PERIODS);
        limit.clamp(FIRST_RUN_MIN, DAY)
    }

    /// Returns whether a run that has missed a renewal would otherwise keep the job from being overdue.
    pub(crate) fn was_timely_until_silent(&self, run: &Holder) -> bool {
        let mut renewed = run.clone();
        renewed.remaining = run.ttl;

        let mut job = self.clone();
        job.note_holders(&[renewed]);
        self.is_lease_of_job(run, None) && !job.is_overdue()
    }

    /// Returns the length of the longest recent success that the records know of.
    pub(crate) fn longest_success(&self) -> Option<Duration> {
        let long_run = self.long_run().map(LongRun::duration);
        long_run.max(self.last_duration())
    }

    pub(in crate::schedule) fn long_run(&self) -> Option<LongRun> {
        let remembered =
            LONG_RUN_REMEMBERED.max(self.interval().saturating_mul(PERIODS_REMEMBERED));
        self.coverage
            .long_run
            .filter(|run| self.now.since(run.ended) <= remembered)
    }

    /// Returns the job of a key that has these leases.
    pub(crate) fn with_holders(mut self, holders: &[Holder]) -> Self {
        self.note_holders(holders);
        self
    }

    /// Re-evaluates the run in progress, allowing for the `longest` recent success in the history.
    pub(crate) fn reassess_run_duration(&mut self, longest: Option<Duration>, holders: &[Holder]) {
        self.progress.longest_in_history = self.progress.longest_in_history.max(longest);
        self.note_holders(holders);
    }

    /// Notes the run that holds the key, which may keep the job from being overdue.
    pub(in crate::schedule) fn note_holders(&mut self, holders: &[Holder]) {
        let run = holders
            .iter()
            .filter(|row| row.is_running() && !self.has_moved_on_from(row))
            .find(|row| !self.is_late_run_of_failing_job(row));
        self.progress.running = run.map(|run| run.held);
        self.progress.has_run_too_long = match run {
            Some(run) if self.is_lease_of_job(run, None) => !self.takes_usual_time(run),
            // Another command keeps the job from running, so allow it only the job's usual time.
            Some(run) => match self.last_duration() {
                Some(usual) => !is_usual_duration(run.held, Some(usual)),
                None => run.held > self.first_run_limit(run),
            },
            None => false,
        };
    }
}

impl ScheduledStart {
    /// Returns whether a lease is recent enough to belong to a run for this invocation's due time.
    /// The invocation then stands by, but cannot skip the job: the lease may be another command's.
    pub(crate) fn may_be_lease_for_due_time(&self, row: &Holder, waited: Duration) -> bool {
        row.state == State::Held
            && row.kind == Kind::Run
            && self.run_began_late_enough_to_count(row.held, waited)
    }

    fn run_began_late_enough_to_count(&self, held: Duration, waited: Duration) -> bool {
        held < waited + self.started.since(self.earliest_run_that_counts())
    }
}

/// Returns a run of any command that renews its lease.
pub(in crate::schedule) fn renewing_run(holders: &[Holder]) -> Option<&Holder> {
    holders.iter().find(|row| row.is_running())
}

/// Returns whether a lease may still have processes. That includes a silent or revoked run.
pub(crate) fn may_have_processes(row: &Holder) -> bool {
    row.state.is_live() && row.kind == Kind::Run
}

pub(super) fn is_key_taken(holders: &[Holder]) -> bool {
    holders.iter().any(|row| row.excludes(&Terms::default()))
}

/// Returns whether a block or a live lease keeps the job from starting. An expired lease does not,
/// because the next invocation takes it over.
pub(in crate::schedule) fn is_blocked_or_leased(holders: &[Holder]) -> bool {
    holders
        .iter()
        .any(|row| row.state.is_live() || row.state == State::Blocked)
}

/// Returns whether a run has taken longer than both the `longest` recent success and its own
/// `--timeout` explain. Such a run is STUCK: its job can become overdue, and refused invocations
/// report it.
pub(crate) fn is_too_long(run: &Holder, longest: Option<Duration>) -> bool {
    !is_within_own_timeout(run) && !is_usual_duration(run.held, longest)
}

fn is_within_own_timeout(run: &Holder) -> bool {
    let limit = run.grant.owner.time_limit();
    limit.is_some_and(|limit| limit.is_own && run.held <= limit.duration)
}

/// Returns whether `held` is a normal duration for a job that `usually` takes the given time.
pub(crate) fn is_usual_duration(held: Duration, usually: Option<Duration>) -> bool {
    match usually {
        Some(usual) => held <= usual * 3 + MINUTE,
        None => held <= DAY,
    }
}
