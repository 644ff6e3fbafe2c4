//! Whether a start has to run its job.

use std::time::Duration;

use super::{ScheduleState, is_usual};
use crate::lock::{Holder, Kind, State, millis};
use crate::schedule::due::TRIAL;
use crate::schedule::{Due, Every, SkipReason};

impl ScheduleState {
    /// Decides whether to run the job, after waiting for `waited`: `None` means that it still has
    /// to run. `rows` are the rows that prevent a grant.
    pub(crate) fn skip_reason(
        &self,
        due: &Due,
        rows: &[Holder],
        waited: Duration,
    ) -> Option<SkipReason> {
        self.success(due, rows, waited)
            .or_else(|| self.out_of_tries(due, rows))
            .or_else(|| self.run_in_progress(due, rows, waited))
    }

    fn success(&self, due: &Due, rows: &[Holder], waited: Duration) -> Option<SkipReason> {
        let mut successes = rows.iter().filter(|row| row.state == State::Done);
        let row = successes.find(|row| self.is_done_by(due, row, waited));
        let next_in = match due.every {
            Every::Interval(_) => row?.remaining,
            Every::Calendar(_) => {
                let is_done = row.is_some()
                    || self.notes.done && self.notes_cover(due)
                    || self.journal.record(due).is_some_and(|record| record.done);
                is_done.then(|| due.remaining().saturating_sub(waited))?
            }
        };
        let noted = self.schedule.host.clone().zip(Some(self.schedule.ago));
        let granted = row.map(|row| (row.claimant.host.clone(), row.held));
        let (host, ago) = noted.or(granted).unwrap_or_default();
        Some(SkipReason::Done { host, ago, next_in })
    }

    /// Returns whether a `done` row covers a start. Version 0.1 reads and writes only these rows.
    fn is_done_by(&self, due: &Due, row: &Holder, waited: Duration) -> bool {
        let is_noted = self.notes.token == row.grant.token.0;
        match due.every {
            Every::Interval(length) => {
                // The first age survives a reboot, the second a change of the interval.
                let age = length.saturating_sub(row.remaining).max(row.held);
                let age_at_start = age.saturating_sub(waited);
                let was_trial = !due.attended && is_noted && self.notes.attended;
                age_at_start < length / 2 && (!was_trial || age_at_start < TRIAL)
            }
            Every::Calendar(_) => !is_noted && row.acquired_at > Some(due.earliest()),
        }
    }

    fn out_of_tries(&self, due: &Due, rows: &[Holder]) -> Option<SkipReason> {
        let tries = due.tries.filter(|_| !due.attended)?;
        let has_failed = self.notes_cover(due) && !self.notes.done;
        let failures = if has_failed { self.notes.failures } else { 0 };
        let is_alive = rows.iter().any(|row| row.state.is_live());
        let deaths = self.journal.unfinished(due).saturating_sub(is_alive.into());
        // One more host may replace a dead one, whose death need not be the job's fault.
        let used = failures.saturating_add(deaths.saturating_sub(1));
        (used >= tries).then(|| SkipReason::OutOfTries(failures.saturating_add(deaths)))
    }

    fn run_in_progress(&self, due: &Due, rows: &[Holder], waited: Duration) -> Option<SkipReason> {
        let run = rows.iter().find(|row| row.is_running())?;
        // A run that started well before this due time may be a late run for the previous one.
        let is_recent =
            due.calendar().is_none() || run.held < waited + due.delay() + due.period() / 10;
        if is_recent && due.is_run_by(run, waited) {
            return Some(SkipReason::Running);
        }
        is_usual(run.held, self.took()).then_some(SkipReason::Overrun)
    }
}

impl Due {
    /// Returns whether a lease was granted to a run for this due time.
    pub(crate) fn is_run_by(&self, row: &Holder, waited: Duration) -> bool {
        let window = waited + millis(self.started - self.earliest());
        row.state == State::Held && row.kind == Kind::Run && row.held < window
    }
}
