//! Everything that is known about one key, and the questions that several rules ask of it.

use std::time::Duration;

use super::deadlock::Deadlock;
use super::kind::DiagnosisKind;
use super::past::{Past, Success};
use crate::lock::{Claimant, Ending, Grant, Holder, Key, Kind, State, TimeLimit, Waiter};
use crate::masking::shown_command;
use crate::output::Suggester;
use crate::output::sentences::user_at_host;
use crate::output::text::format_time_with_zone;
use crate::records::{Failure, Job, Resolution, Service};
use crate::schedule::{Leaders, is_too_long, is_usual_duration};
use crate::script::redirections::file_for_errors;
use crate::system::moment::{HostTime, StoreTime};

/// Everything known about a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts<'a> {
    pub key: &'a Key,
    pub rows: &'a [Holder],
    pub schedule: Option<&'a Job>,
    pub leaders: &'a Leaders,
    pub service: Option<&'a Service>,
    /// Empty without a history.
    pub past: &'a Past,
    pub waiters: &'a [Waiter],
    pub deadlock: Option<&'a Deadlock>,
    pub suggester: Suggester,
    /// This host's time of day.
    pub now: HostTime,
}

impl<'a> Facts<'a> {
    /// Returns whether the job has `--every` and `--shared`.
    pub(crate) fn has_overlapping_runs(&self) -> bool {
        // A run whose program could not be started leaves no record of that in the schedule.
        let last = self.past.last.as_ref();
        let is_in_history =
            self.past.due.is_some() && last.is_some_and(|run| run.grant.is_shared());
        self.schedule
            .is_some_and(|state| is_in_history || state.has_overlapping_runs())
    }

    /// Returns whether a job with overlapping runs is failing. Its gaps wait for a success, because MISSED says
    /// that it works.
    pub(crate) fn are_overlapping_runs_failing(&self) -> bool {
        self.has_overlapping_runs() && self.has_failed()
    }

    /// Returns the rows that bear on the job's state now. An overlapping run no longer does once the
    /// schedule has moved on from its due time.
    pub(crate) fn current_rows(&self) -> impl Iterator<Item = &'a Holder> + use<'a> {
        let schedule = self.schedule;
        self.rows
            .iter()
            .filter(move |row| !schedule.is_some_and(|state| state.has_moved_on_from(row)))
    }

    /// Returns how long the job usually takes. Overlapping runs do different work each time.
    pub(crate) fn usual_duration(&self) -> Option<Duration> {
        if self.has_overlapping_runs() {
            return None;
        }
        self.past.usual.or_else(|| self.schedule?.last_duration())
    }

    /// Returns the oldest run in progress if it has taken much longer than usual, unless a recent
    /// success took about as long, or the run has its own `--timeout`.
    pub(crate) fn stuck_run(&self) -> Option<&Holder> {
        if self.service.is_some() {
            return None;
        }

        if let Some(state) = self.schedule
            && let Some(run) = self.rows.iter().find(|row| {
                row.is_running()
                    && state.is_overlapping_run(row)
                    && remaining_time_limit(row).is_none()
            })
        {
            return Some(run);
        }

        let run = self.oldest_row(Holder::is_running)?;
        if let Some(job) = self.schedule
            && self.longest_success().is_none()
        {
            return job.is_stuck_first_run(run).then_some(run);
        }

        let usual = self.usual_duration();
        // Without a schedule or earlier runs, it may be a service that never ends.
        let has_to_end = usual.is_some() || self.is_overdue();
        let is_slow = has_to_end && !is_usual_duration(run.held, usual);
        (is_slow && is_too_long(run, self.longest_success())).then_some(run)
    }

    /// Returns the length of the longest recent success.
    fn longest_success(&self) -> Option<Duration> {
        let in_schedule = self.schedule.and_then(Job::longest_success);
        self.past.longest.max(in_schedule)
    }

    /// Returns the last success. A schedule state also covers hosts that write no history.
    pub(crate) fn last_success(&self) -> Option<Success> {
        let in_history = self.past.success.as_ref();
        if let Some(schedule) = self.schedule
            && let Some((host, at)) = schedule.last_success()
        {
            let took = in_history
                .and_then(|run| run.took)
                .or(schedule.duration_of_last_success());
            return Some(Success {
                at,
                host: host.to_owned(),
                took,
            });
        }
        in_history.cloned()
    }

    /// Returns whether a lease on the key is in force.
    pub(crate) fn is_held(&self) -> bool {
        self.rows.iter().any(|row| row.state.is_live())
    }

    /// Returns whether the job's last run still has its lease. Any other holder has not begun the job, and may
    /// only be finding out that it must not.
    pub(super) fn is_last_run_going(&self) -> bool {
        let Some(run) = self.schedule.and_then(Job::last_run) else {
            return self.is_held();
        };
        let mut leases = self.rows.iter().filter(|row| row.state.is_live());
        leases.any(|row| row.grant.token == run.token)
    }

    /// Returns whether the job has a due time that has come, and has had no success.
    pub(crate) fn is_due(&self) -> bool {
        self.schedule
            .is_some_and(|state| state.first_open_due_time() <= state.now)
    }

    /// Returns the due time of the next run. This is in the past only if the first start for that due
    /// time is still expected.
    pub(crate) fn next_due(&self) -> Option<StoreTime> {
        let job = self.schedule?;
        let has_had_its_chance =
            self.is_held() || self.has_dead_run() || self.has_failed() || self.is_overdue();
        Some(if has_had_its_chance {
            job.next_future_due_time()
        } else {
            job.first_open_due_time()
        })
    }

    /// Returns whether the rule for services is the only one that applies. A key that also has a
    /// schedule still has to keep that.
    pub(crate) fn is_only_a_service(&self) -> bool {
        self.service.is_some() && self.schedule.is_none()
    }

    pub(crate) fn is_overdue(&self) -> bool {
        self.schedule.is_some_and(|state| state.is_overdue())
    }

    /// Returns whether the job has been due since `moment`, and is not running although it should be.
    pub(crate) fn has_failed_to_start_since(&self, moment: StoreTime) -> bool {
        let was_due = self
            .schedule
            .is_some_and(|state| state.was_due_after(moment));
        was_due && !self.current_rows().any(Holder::is_running)
    }

    /// Returns whether the key has a mismatch that is current or has recurred.
    pub(crate) fn has_confirmed_mismatch(&self) -> bool {
        self.schedule
            .and_then(|state| state.advice().mismatch())
            .is_some()
    }

    /// Returns whether a job with a confirmed mismatch is idle and has missed two due times, grace
    /// included. The mismatch alone could explain one missed due time.
    pub(super) fn has_stopped_with_mismatch(&self) -> bool {
        let Some(job) = self.schedule else {
            return false;
        };
        job.is_overdue()
            && job.failed_at().is_none()
            && self.has_failed_to_start_since(job.first_open_due_time())
            && self.has_confirmed_mismatch()
    }

    /// Says where the output of the last run is, if that has failed and its command names a log file.
    pub(crate) fn log_of_failed_run(&self) -> Option<String> {
        let run = self.past.last.as_ref().filter(|_| self.past.failures > 0)?;
        if run.ending == Ending::NotStarted {
            return None;
        }

        let file = file_for_errors(&shown_command(&run.claimant.command))?;
        let mut text = format!("the job's command redirects it to {file}");
        if file != "/dev/null" {
            text += &format!(" on {}", run.claimant.host);
        }
        Some(text)
    }

    /// Returns the masked command that a kind of trouble is about. Other commands may share a job's key.
    pub(crate) fn command_for(&self, kind: DiagnosisKind) -> Option<String> {
        let job = self.schedule;
        let lease = self.oldest_row(|row| row.kind == Kind::Run && row.state != State::Done);
        let holder = lease.map(|row| &row.claimant);
        let who = match kind {
            // The last run in the history may have been a one-off command.
            _ if self.is_only_a_service() => return None,
            DiagnosisKind::Stuck | DiagnosisKind::HostDied => holder.or(self.last_runner()),
            DiagnosisKind::Failing if self.recorded_failure().is_some() => self.last_runner(),
            _ => self
                .last_runner()
                .filter(|who| job.is_none_or(|job| job.is_own_command(who))),
        };

        // The schedule stores only a truncated command, but is available on stores without a
        // history.
        let command = match who {
            Some(who) => who.command.clone(),
            None => job?.last_run()?.job.command,
        };
        if command.is_empty() {
            return None;
        }
        Some(shown_command(&command))
    }

    /// Returns whether the key's block differs from what its records say. The `block` and `unblock` of
    /// earlier versions leave no trace there.
    pub(crate) fn has_unnoted_block(&self) -> bool {
        self.schedule
            .is_some_and(|state| state.has_unnoted_block(self.rows))
            || self
                .service
                .is_some_and(|service| service.has_unnoted_block(self.rows))
    }

    /// Returns the row that has been held longest, among the current ones that pass a test.
    pub(crate) fn oldest_row(&self, test: impl Fn(&Holder) -> bool) -> Option<&Holder> {
        self.current_rows()
            .filter(|row| test(row))
            .max_by_key(|row| row.held)
    }

    /// Returns a row that would keep a new run from acquiring the lock.
    pub(crate) fn blocking_row(&self) -> Option<&Holder> {
        self.oldest_row(|row| !matches!(row.state, State::Done | State::Expired))
    }

    /// Returns who started the last run in the history.
    pub(crate) fn last_runner(&self) -> Option<&'a Claimant> {
        let last = self.past.last.as_ref()?;
        if last.is_retirement() {
            return None;
        }
        Some(&last.claimant)
    }

    /// Returns the end of the last run in the history, if it failed and the schedule state knows
    /// of no later success.
    pub(super) fn recorded_failure(&self) -> Option<StoreTime> {
        if self.past.failures == 0 {
            return None;
        }

        let failed_at = self.past.last.as_ref()?.end_time()?;
        let has_recovered = self.schedule.is_some_and(|schedule| {
            // The failure of a long run is a gap by now, and an earlier run may succeed after a failure.
            if self.has_overlapping_runs() {
                return schedule.failed_at().is_none();
            }
            schedule.has_success_or_resolution() && schedule.done.since >= failed_at
        });
        if has_recovered { None } else { Some(failed_at) }
    }

    /// Returns when the last run has ended, by the history or the schedule, whichever is later.
    pub(crate) fn last_end(&self) -> Option<StoreTime> {
        let ends = [
            self.past.last.as_ref().and_then(|run| run.end_time()),
            self.past.success.as_ref().map(|run| run.at),
            self.schedule.and_then(|state| state.failed_at()),
            self.last_success().map(|run| run.at),
        ];
        ends.into_iter().flatten().max()
    }

    /// Returns whether the last run that has ended was a failure.
    pub(crate) fn has_failed(&self) -> bool {
        let in_schedule = self.schedule.and_then(|state| state.failed_at());
        self.recorded_failure().is_some() || in_schedule.is_some()
    }

    /// Returns the last run that has ended, if it was a failure.
    pub(crate) fn last_failure(&self) -> Option<Failure<'a>> {
        match (self.recorded_failure(), &self.past.last) {
            (Some(at), Some(run)) => Some(Failure {
                at,
                host: Some(&run.claimant.host),
                exit: run.status,
            }),
            _ => self.schedule?.last_failure(),
        }
    }

    /// Returns whether a run has let its lease expire, and nobody has recorded its end yet.
    pub(crate) fn has_dead_run(&self) -> bool {
        self.current_rows()
            .any(|row| row.state == State::Expired && row.kind == Kind::Run)
    }

    /// Returns the host of a run with `--at-most-once` whose due time has had no success.
    pub(crate) fn host_of_at_most_once_run(&self) -> Option<String> {
        self.schedule?.host_of_at_most_once_run()
    }

    /// Returns the next due time if a move has left no way to rerun the job before then.
    pub(super) fn next_run_if_move_prevents_rerun(&self) -> Option<StoreTime> {
        self.schedule?.next_run_if_move_prevents_rerun()
    }

    /// Returns whether the job has `--at-most-once`, or its last run had it.
    pub(super) fn is_at_most_once(&self) -> bool {
        self.past.details.has_at_most_once()
            || self.schedule.is_some_and(|state| state.is_at_most_once())
    }

    /// Like [`Self::is_at_most_once`], but any recent run counts.
    pub(super) fn uses_at_most_once(&self) -> bool {
        self.is_at_most_once()
            || self
                .schedule
                .is_some_and(|state| !state.runs.at_most_once.is_empty())
    }

    /// Returns whether a job is only declared: no host has ever started it.
    pub(crate) fn has_never_started(&self) -> bool {
        // A store without a history has only the schedule's records.
        let has_records = self.schedule.is_some_and(|state| {
            state.advice().last_start().is_some() || state.failed_at().is_some()
        });
        self.last_success().is_none()
            && self.past.last.is_none()
            && !self.rows.iter().any(|row| row.kind == Kind::Run)
            && !has_records
    }

    /// Returns when the last trouble was resolved, and the text `by WHOM: WHY`. Checks both the
    /// history and the schedule, because either may be missing.
    pub(crate) fn resolution(&self) -> Option<(StoreTime, String)> {
        if let Some(entry) = &self.past.resolution {
            let by = user_at_host(&entry.claimant);
            let why = entry.resolution_reason()?;
            return Some((entry.end_time()?, format!("by {by}: {why}")));
        }

        let Resolution { at, by, reason, .. } = self.schedule?.done.resolution.as_ref()?;
        Some((*at, format!("by {by}: {reason}")))
    }

    /// Formats a moment for a sentence.
    pub(crate) fn format_time(&self, moment: StoreTime) -> String {
        format_time_with_zone(moment, self.now)
    }
}

/// Returns the run's time limit, unless the run has exceeded it.
pub(super) fn remaining_time_limit(run: &Holder) -> Option<TimeLimit> {
    run.grant
        .owner
        .time_limit()
        .filter(|limit| run.held <= limit.duration)
}

/// Returns whether a run had an inner lock, directly inside a scheduled job.
pub(super) fn was_inside_scheduled_job(grant: &Grant) -> bool {
    let limit = grant.owner.time_limit();
    limit.is_some_and(TimeLimit::is_unlimited)
}
