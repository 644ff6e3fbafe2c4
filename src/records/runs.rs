//! What the records say about a job's last runs, and how the beginning and the end of a run change them.
//! A run's data is spread over three records: `journal`, `note` and `repeats`. Other versions of
//! dblock write these records too.

use std::time::Duration;

use super::job_identity::JobIdentity;
use super::job_records::JobRecords;
use super::journal::RunRecord;
use super::ledger::Ledger;
use super::note::SuccessBegin;
use super::repeats::{BegunRun, Restart};
use super::stamp::Stamp;
use crate::lock::rules::Rows;
use crate::lock::{Entry, Key, Now, Token, to_millis};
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

/// How the job has ended, for an invocation of dblock that had the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum JobEndCause {
    /// The job has had a result of its own.
    Finished,
    /// A person has ended the job from the keyboard. That is deliberate, so it uses up a try.
    Cancelled,
    /// dblock was asked to stop, or has lost the lease.
    Interrupted,
    NeverBegan,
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

impl JobRecords {
    /// Returns the last run that has begun. Versions before 0.2.1 record no beginning.
    pub(crate) fn last_run(&self) -> Option<Run> {
        let run = self.journal.run.as_ref()?;
        let note = &self.note;

        let is_in_note = note.token == run.token;
        // Before 0.2.3, an interruption is recorded as an end that has used up no try.
        let has_no_result =
            run.ended && is_in_note && !note.attended && !note.done && note.failures == 0;
        let was_not_executed = has_no_result && NOT_EXECUTED_STATUSES.contains(&note.exit);
        let had_job = run.token != self.repeats.unstarted && !was_not_executed;

        let was_stopped = had_job && (has_no_result || run.token == self.repeats.stopped);
        let end = match run.ended {
            false if is_in_note => RecordedRunState::Interrupted,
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
        let wrong_clock = self.journal.clock.as_ref();
        Some(TriedDue {
            stamp: self.note.due?,
            is_done: self.note.done,
            failures: self.note.failures,
            ran_ahead_of_time: wrong_clock.is_some_and(|clock| clock.token == self.note.token),
        })
    }

    /// Returns the token of the last scheduled run that has ended, or 0.
    pub(crate) fn last_ended_token(&self) -> Token {
        Token(self.note.token)
    }

    /// Returns how the last success with `--every` began. If the run has not recorded that, it is
    /// estimated from the run's length and its host's clock.
    pub(crate) fn success_begin(&self) -> Option<SuccessBegin> {
        if self.note.began.is_some() {
            return self.note.began;
        }
        if self.resolution.is_some() || self.note.failed_at.is_some() {
            return None;
        }

        let granted = self.since - self.last_duration()?;
        Some(SuccessBegin {
            invoked: self.journal.last_due?.taken_as_store_time().min(granted),
            granted,
            is_manual: self.note.attended,
        })
    }

    /// Returns the real end of the last success, if an outage has held up its record. The store dates a
    /// success when it arrives.
    pub(crate) fn end_of_late_success(&self) -> Option<StoreTime> {
        if !self.note.has_late_success() {
            return None;
        }
        Some(self.note.began?.granted + self.last_duration()?)
    }

    pub(crate) fn set_success_begin(&mut self, begin: Option<SuccessBegin>) {
        self.note.began = begin;
    }

    /// Returns whether the run with this token is the last that has ended, and a person has started it.
    pub(crate) fn was_manual(&self, token: Token) -> bool {
        self.last_ended_token() == token && self.note.attended
    }

    /// Returns whether the last run that has ended was [cancelled](JobEndCause::Cancelled).
    pub(crate) fn was_cancelled(&self) -> bool {
        self.repeats.cancelled != 0 && self.repeats.cancelled == self.note.token
    }

    /// Returns the length of the last success, which counts as the usual duration unless there is a history.
    pub(crate) fn last_duration(&self) -> Option<Duration> {
        self.note.took.map(Duration::from_millis)
    }

    /// Returns the end of the last run, if that run has failed.
    pub(crate) fn last_failure(&self) -> Option<Failure<'_>> {
        let at = if self.has_success_or_resolution() {
            // A success without `--every` leaves an earlier failure in the note.
            self.note.failed_at.filter(|at| *at >= self.since)?
        } else if self.is_new() {
            return None;
        } else {
            // Version 0.1 writes no note, and makes the row when the first run fails.
            self.note.failed_at.unwrap_or(self.since)
        };

        Some(Failure {
            at,
            host: self.note.on.as_deref(),
            exit: self.note.exit,
        })
    }

    /// Returns whether `--at-most-once` is stored with the job.
    pub(crate) fn has_at_most_once(&self) -> bool {
        self.repeats.is_at_most_once
    }

    /// Stores `--at-most-once` with the job, until it is retired.
    pub(crate) fn store_at_most_once(&mut self) {
        self.repeats.is_at_most_once = true;
    }

    /// Returns the last runs with `--at-most-once`, the oldest first.
    pub(crate) fn at_most_once_runs(&self) -> &[BegunRun] {
        &self.repeats.begun
    }

    /// Returns whether a host with a fast clock has begun an `--at-most-once` run for `due` that is
    /// too old to be in `at_most_once_runs`.
    pub(crate) fn was_begun_ahead_of_time(&self, due: HostTime) -> bool {
        self.repeats
            .ahead
            .is_some_and(|(first, last)| (first..=last).contains(&due))
    }

    /// Records a run with `--at-most-once` before its job begins. `next_due` returns the due time after
    /// another.
    pub(crate) fn add_at_most_once_run(
        &mut self,
        run: BegunRun,
        now: HostTime,
        next_due: impl Fn(HostTime) -> HostTime,
    ) {
        if !self
            .repeats
            .begun
            .iter()
            .any(|begun| begun.start == run.start)
        {
            self.repeats.add_begun_run(run, now, next_due);
        }
    }

    /// Records that the last scheduled run had a limit on its tries. Records from before 0.3.0 may lack that.
    pub(crate) fn set_has_try_limit(&mut self) {
        self.repeats.is_limited = true;
    }

    /// Records that a run begins, so that the run is known even if it takes its host down.
    pub(crate) fn begin_run(&mut self, run: Run, is_ahead_of_time: bool) {
        if is_ahead_of_time && let Some(clock) = &mut self.journal.clock {
            clock.token = run.token.0;
        }
        self.set_declared_command(None);
        self.journal.run = Some(RunRecord {
            due: run.due,
            started: run.started,
            token: run.token.0,
            job: run.job,
            manual: run.is_manual,
            ended: run.end.is_closed(),
        });
    }

    /// Makes a due time the [last tried one](Self::last_tried_due), before its first run ends.
    pub(crate) fn set_last_tried_due(&mut self, stamp: Stamp) {
        self.note.due = Some(stamp);
        self.note.done = false;
        self.note.failures = 0;
    }

    /// Keeps the failures of the last tried due time counting, although a run has just succeeded.
    pub(crate) fn reopen_last_tried_due(&mut self) {
        self.note.done = false;
    }

    pub(crate) fn use_up_try(&mut self) {
        self.note.failures = self.note.failures.saturating_add(1);
    }

    /// Records the end of a run for the due time `due`. `start` is the id of the invocation that
    /// ran the job.
    pub(crate) fn finish_run(
        &mut self,
        entry: &Entry,
        due: HostTime,
        start: i64,
        is_manual: bool,
        end_cause: JobEndCause,
        now: StoreTime,
    ) {
        let token = entry.grant.token.0;
        if let Some(run) = &mut self.journal.run
            && run.token == token
        {
            run.ended = end_cause != JobEndCause::Interrupted;
        }

        match end_cause {
            JobEndCause::NeverBegan => {
                self.repeats.begun.retain(|run| run.start != start);
                self.repeats.unstarted = token;
            }
            JobEndCause::Cancelled => self.repeats.cancelled = token,
            JobEndCause::Interrupted | JobEndCause::Finished => {}
        }

        let note = &mut self.note;
        note.token = token;
        note.attended = is_manual;
        if entry.succeeded() {
            note.done = true;
            note.took = Some(to_millis(entry.held));
            note.clear_failure();
            if entry.is_recorded_late() {
                note.mark_success_as_late();
            }
            self.journal.last_due = Some(due);
        } else {
            note.set_failure(now, &entry.claimant.host, entry.status);
        }
    }

    /// Keeps an interrupted run from counting against `--tries`.
    pub(crate) fn excuse_interruption(&mut self, token: Token) {
        if let Some(run) = &mut self.journal.run
            && run.token == token.0
        {
            run.ended = true;
        }
        self.repeats.stopped = token.0;
    }

    /// Returns whether the last success of an interval job made up for a missed start.
    pub(crate) fn was_catch_up(&self, success: SuccessBegin) -> bool {
        self.repeats.catch_up == Some(success.invoked)
    }

    pub(crate) fn mark_catch_up(&mut self, success: SuccessBegin) {
        self.repeats.catch_up = Some(success.invoked);
    }

    /// Records the end of a run that could not do so itself.
    pub(crate) fn finish_dead_run(&mut self, run: &Run, now: StoreTime) {
        self.note.token = run.token.0;
        self.note.attended = false;
        self.note.set_failure(now, &run.job.host, None);
    }

    /// Returns the last restarts. Before 0.2.3, a restart is recorded only in the journal.
    pub(crate) fn restarts(&self) -> Vec<Restart> {
        let mut restarts = self.repeats.restarts.clone();
        let last_known = restarts.last().map(|restart| restart.due);

        for record in &self.journal.dues {
            let due = record.stamp.at;
            if record.deaths == 0 || Some(due) <= last_known {
                continue;
            }
            let run = self.journal.run.as_ref().filter(|run| run.due == due);
            restarts.push(Restart {
                due,
                to: run.map(|run| run.job.host.clone()),
                is_limited: self.repeats.is_limited && !run.is_some_and(|run| run.manual),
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
        self.repeats.restarts = restarts;
    }
}

/// Records that `recipient` has been notified of all restarts with a due time up to `last`.
pub(crate) fn mark_restarts_notified(rows: &mut Rows, recipient: &Key, last: HostTime, now: Now) {
    JobRecords::update(rows, now, |records| {
        records.repeats.restarts = records.restarts();
        for restart in &mut records.repeats.restarts {
            if restart.due <= last && restart.is_unsent_to(recipient) {
                restart.notified.push(Ledger::recipient_checksum(recipient));
            }
        }
    });
}
