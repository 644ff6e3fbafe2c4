//! What the stored facts say about a job's last runs. Earlier versions have recorded less, or differently.

use std::time::Duration;

use super::format::ledger::Ledger;
use super::job::Job;
use super::job_identity::JobIdentity;
use super::last_result::SuccessBegin;
use super::late_runs::LateRuns;
use super::runs::Restart;
use super::stamp::Stamp;
use crate::lock::{Key, Token};
use crate::system::moment::{HostTime, StoreTime};

/// The statuses of a command that cannot be executed, or is not found.
const NOT_EXECUTED_STATUSES: [Option<u8>; 2] = [Some(126), Some(127)];

/// A run of a scheduled job.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    pub due: HostTime,
    /// When the run's dblock was started.
    pub started: HostTime,
    pub token: Token,
    pub job: JobIdentity,
    pub is_manual: bool,
    /// `false` if the run had the lock, but is known not to have started its job.
    pub had_job: bool,
    pub end: RecordedRunState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordedRunState {
    /// The run is in progress, or its host has died. Only the key's leases show which.
    Unrecorded,
    /// The run has recorded an interruption, or a later invocation has found the run dead.
    Interrupted,
    /// The run was interrupted, but counts as ended, because it was started with `--trigger manual` or by a
    /// version before 0.2.3.
    Stopped,
    /// The job has succeeded, has failed, or could not be started.
    HasResult,
}

impl RecordedRunState {
    /// Returns whether the run is excluded from the count of interruptions, which `--tries` limits.
    pub(crate) fn is_closed(self) -> bool {
        matches!(self, Self::Stopped | Self::HasResult)
    }
}

/// The latest due time that any host has tried, and the outcome of its runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TriedDue {
    pub stamp: Stamp,
    /// Whether a run has succeeded, or a person has resolved the due time.
    pub is_done: bool,
    /// How many failures have used up a try.
    pub failures: u16,
    /// Whether the last run came from a host whose clock was ahead.
    pub ran_ahead_of_time: bool,
}

/// The end of an unsuccessful run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Failure<'a> {
    pub at: StoreTime,
    pub host: Option<&'a str>,
    pub exit: Option<u8>,
}

impl Failure<'_> {
    pub(crate) fn was_not_executed(&self) -> bool {
        NOT_EXECUTED_STATUSES.contains(&self.exit)
    }
}

impl Job {
    /// Returns the last run that has begun. Versions before 0.2.1 record no beginning.
    pub(crate) fn last_run(&self) -> Option<Run> {
        let run = self.runs.last_begun.as_ref()?;
        let result = &self.runs.result;

        let is_in_result = result.token == run.token;
        // Before 0.2.3, an interruption is recorded as an end that has used up no try.
        let has_no_result =
            run.ended && is_in_result && !result.attended && !result.done && result.failures == 0;
        let was_not_executed = has_no_result && NOT_EXECUTED_STATUSES.contains(&result.exit);
        let had_job = run.token != self.runs.unstarted && !was_not_executed;

        let was_stopped = had_job && (has_no_result || run.token == self.runs.stopped);
        let end = match run.ended {
            false if is_in_result => RecordedRunState::Interrupted,
            false => RecordedRunState::Unrecorded,
            true if was_stopped => RecordedRunState::Stopped,
            true => RecordedRunState::HasResult,
        };

        Some(Run {
            due: run.due,
            started: run.started,
            token: Token(run.token),
            job: run.job.clone(),
            is_manual: run.manual,
            had_job,
            end,
        })
    }

    pub(crate) fn last_tried_due(&self) -> Option<TriedDue> {
        let wrong_clock = self.wrong_clock.as_ref();
        Some(TriedDue {
            stamp: self.runs.result.due?,
            is_done: self.runs.result.done,
            failures: self.runs.result.failures,
            ran_ahead_of_time: wrong_clock
                .is_some_and(|clock| clock.token == self.runs.result.token),
        })
    }

    /// Returns the token of the last scheduled run that has ended, or 0.
    pub(crate) fn last_ended_token(&self) -> Token {
        Token(self.runs.result.token)
    }

    /// Returns how the last success with `--every` began. If the run has not recorded that, it is
    /// estimated from the run's length and its host's clock.
    pub(crate) fn success_begin(&self) -> Option<SuccessBegin> {
        if self.runs.result.began.is_some() {
            return self.runs.result.began;
        }
        if self.done.resolution.is_some() || self.runs.result.failed_at.is_some() {
            return None;
        }

        let granted = self.done.since - self.last_duration()?;
        Some(SuccessBegin {
            invoked: self.done.due?.taken_as_store_time().min(granted),
            granted,
            is_manual: self.runs.result.attended,
        })
    }

    /// Returns the host and the end of the last run that has really succeeded.
    pub(crate) fn last_success(&self) -> Option<(&str, StoreTime)> {
        let Some(late_runs) = self.current_late_runs() else {
            return self.last_success_in_schedule();
        };
        let success = late_runs.success.as_ref()?;
        Some((&success.host, success.ended))
    }

    pub(crate) fn duration_of_last_success(&self) -> Option<Duration> {
        match self.current_late_runs() {
            Some(late_runs) => late_runs.success.as_ref()?.duration(),
            None => self.last_duration(),
        }
    }

    /// Returns whether the schedule's last success is an overlapping run that has not really succeeded.
    pub(crate) fn is_closed_by_unfinished_run(&self) -> bool {
        self.current_late_runs().is_some_and(|it| it.is_unfinished)
    }

    /// Returns the record of late runs, unless a host with 0.6.0 has outdated it by a success or by `retire`.
    fn current_late_runs(&self) -> Option<&LateRuns> {
        let due = self.late_runs.due?;
        let is_from_before_retirement = !self.has_success_or_resolution()
            && self.times.retired_at > Some(due.taken_as_store_time());
        if Some(due) < self.done.due || is_from_before_retirement {
            return None;
        }
        Some(&self.late_runs)
    }

    /// Like [`Self::last_success`], but this may be an overlapping run that was still going.
    pub(crate) fn last_success_in_schedule(&self) -> Option<(&str, StoreTime)> {
        let (host, recorded_at) = self.done.success.as_ref()?;
        Some((host, self.end_of_late_success().unwrap_or(*recorded_at)))
    }

    /// Returns the real end of the last success, if an outage has held up its record. The store dates a
    /// success when it arrives.
    fn end_of_late_success(&self) -> Option<StoreTime> {
        if !self.runs.result.has_late_success() {
            return None;
        }
        Some(self.runs.result.began?.granted + self.last_duration()?)
    }

    /// Returns whether the run with this token is the last that has ended, and a person has started it.
    pub(crate) fn was_manual(&self, token: Token) -> bool {
        self.last_ended_token() == token && self.runs.result.attended
    }

    /// Returns the length of the last success, which counts as the usual duration unless there is a history.
    pub(crate) fn last_duration(&self) -> Option<Duration> {
        self.runs.result.took.map(Duration::from_millis)
    }

    /// Returns the end of the last run, if that run has failed.
    pub(crate) fn last_failure(&self) -> Option<Failure<'_>> {
        let at = if self.has_success_or_resolution() {
            // A success without `--every` leaves an earlier failure in the result.
            self.runs
                .result
                .failed_at
                .filter(|at| *at >= self.done.since)?
        } else if self.is_new() {
            return None;
        } else {
            // Version 0.1 writes no note, and makes the row when the first run fails.
            self.runs.result.failed_at.unwrap_or(self.done.since)
        };

        Some(Failure {
            at,
            host: self.runs.result.on.as_deref(),
            exit: self.runs.result.exit,
        })
    }

    /// Returns the last restarts. Before 0.2.3, a restart is recorded only with its due time.
    pub(crate) fn restarts(&self) -> Vec<Restart> {
        let mut restarts = self.runs.restarts.clone();
        let last_known = restarts.last().map(|restart| restart.due);

        for record in &self.due_times {
            let due = record.stamp.at;
            if record.earlier_interruptions == 0 || Some(due) <= last_known {
                continue;
            }
            let run = self.runs.last_begun.as_ref().filter(|run| run.due == due);
            restarts.push(Restart {
                due,
                to: run.map(|run| run.job.host.clone()),
                is_limited: self.options.has_try_limit && !run.is_some_and(|run| run.manual),
                ..Restart::default()
            });
        }

        restarts.sort_by_key(|restart| restart.due);
        restarts
    }

    /// Records that `host` takes over from an interrupted run. A `Restart` by a person is never notified.
    pub(crate) fn add_restart(&mut self, run: &Run, host: &str, is_manual: bool) {
        let mut restarts = self.restarts();
        // A person's restart causes no warning, and must not replace one that does.
        if is_manual
            && restarts
                .iter()
                .any(|restart| restart.due == run.due && restart.is_limited)
        {
            return;
        }

        restarts.retain(|earlier| earlier.due != run.due);
        restarts.push(Restart {
            due: run.due,
            from: Some(run.job.host.clone()),
            to: Some(host.to_owned()),
            is_limited: !is_manual,
            notified: Vec::new(),
        });
        restarts.sort_by_key(|restart| restart.due);
        self.runs.restarts = restarts;
    }

    /// Records that `recipient` has been notified of all restarts with a due time up to `last`.
    pub(crate) fn mark_restarts_notified(&mut self, recipient: &Key, last: HostTime) {
        self.runs.restarts = self.restarts();
        for restart in &mut self.runs.restarts {
            if restart.due <= last && restart.is_unsent_to(recipient) {
                restart.notified.push(Ledger::recipient_checksum(recipient));
            }
        }
    }
}
