//! The check-ins of a scheduled job: before it asks for the key, after a grant, and before it
//! gives up.

use super::{Acquisition, Activity, NextCall, Pending, Refusal, Step, WaitLimit, backoff};
use crate::lease::call::Call;
use crate::lock::{Holder, State};
use crate::schedule::{CheckIn, Decision, Due, Mismatch, ScheduleState, SkipReason, Stage};
use crate::store::End;
use crate::system::clock::Tick;

impl Acquisition {
    /// Returns the start of a scheduled job, with what its check-ins have shown.
    pub(crate) fn due(&self) -> Option<&Due> {
        self.wanted.due.as_ref()
    }

    /// Returns what a scheduled job has to report about a refusal that would be silent otherwise.
    pub(crate) fn mismatch(&self) -> Option<&Mismatch> {
        self.mismatch.as_ref()
    }

    /// Makes the first call, or the first after a pause.
    pub(super) fn start_over(&mut self, now: Tick) -> Step {
        match self.stage {
            Some(stage) => self.check_in(stage, now),
            None => self.acquire(None, now),
        }
    }

    /// Checks an intermediate result against the schedule state or the mark.
    pub(super) fn confirm(&mut self, pending: Pending, now: Tick) -> Step {
        let stage = match &pending {
            Pending::Grant(grant, _) => Stage::Granted(grant.token),
            Pending::Rows(_) => Stage::Refused,
        };
        self.pending = Some(pending);
        self.check_in(stage, now)
    }

    fn check_in(&mut self, stage: Stage, now: Tick) -> Step {
        if let Some(condition) = self.wanted.condition {
            return self.check_mark(condition, stage, now);
        }
        let Some(due) = self.wanted.due.clone() else {
            return self.acquire(None, now);
        };
        let start = CheckIn {
            key: self.wanted.key.clone(),
            due,
            waited: now - self.started,
            stage,
        };
        self.ask(Call::CheckIn(Box::new(start)), now)
    }

    pub(super) fn checked_in(&mut self, mut schedule: ScheduleState, now: Tick) -> Step {
        let (Some(decision), None) = (schedule.decision.take(), self.aborted) else {
            return self.give_up(now);
        };
        let decision = *decision;
        let Decision {
            due, skip_reason, ..
        } = decision;
        if self.stage == Some(Stage::Arriving) {
            // The schedule state may have changed the due time.
            self.wanted.wait_limit = WaitLimit::For(due.wait_limit());
        }
        (self.answered, self.last_error, self.failures) = (true, None, 0);
        self.wanted.due = Some(due.clone());
        self.mismatch = self.mismatch.take().or(decision.mismatch);
        match (self.pending.take(), skip_reason) {
            (None, Some(skip_reason)) if skip_reason.is_final() => {
                self.end(Refusal::Skipped(skip_reason, decision.holders), now)
            }
            (None, _) if decision.polls && !self.is_over(now) => {
                self.stand_by(&schedule, decision.holders, now)
            }
            (None, _) => {
                self.stage = None;
                // These successes are for earlier due times, and so no obstacle.
                let successes = decision.holders.iter().filter(|it| it.state == State::Done);
                self.outdated
                    .extend(successes.map(|row| row.grant.owner.clone()));
                self.acquire(None, now)
            }
            (Some(Pending::Grant(grant, sent)), skip_reason) => {
                self.former.retain(|owner| *owner != grant.owner);
                let Some(skip_reason) = skip_reason else {
                    return self.granted(grant, sent, now);
                };
                let refusal = Refusal::Skipped(skip_reason, Vec::new());
                self.clean_up(Call::Release(grant, End::Dropped, None), refusal, now)
            }
            (Some(Pending::Rows(rows)), _) => {
                let skip_reason = schedule.skip_reason(&due, &rows, self.rows_at - self.started);
                self.refuse_or_go_on(skip_reason, rows, now)
            }
        }
    }

    fn refuse_or_go_on(
        &mut self,
        skip_reason: Option<SkipReason>,
        rows: Vec<Holder>,
        now: Tick,
    ) -> Step {
        if let Some(skip_reason) = skip_reason {
            return self.end(Refusal::Skipped(skip_reason, rows), now);
        }
        let Some(success) = rows.iter().find(|row| row.state == State::Done) else {
            return self.end(Refusal::Busy(rows), now);
        };
        self.outdated.push(success.grant.owner.clone());
        self.handle_rows(rows, false, now)
    }

    /// Pauses outside the queue, which has enough hosts to take over.
    fn stand_by(&mut self, schedule: &ScheduleState, holders: Vec<Holder>, now: Tick) -> Step {
        let run = holders.iter().find(|row| row.state == State::Held);
        let age = run.map(|run| run.held).unwrap_or_default();
        let pause = backoff::standing_by(now - self.started, age, schedule.took());
        let until = now + self.rng.jitter(pause);
        (self.stage, self.holders) = (Some(Stage::Polling), holders);
        self.activity = Activity::Pausing {
            until: self.wait_ends_at().map_or(until, |end| end.min(until)),
            then: NextCall::Acquire,
        };
        Step::Wait
    }
}
