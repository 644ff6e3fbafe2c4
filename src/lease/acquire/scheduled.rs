//! The check-ins of a scheduled job: before it asks for the key, after a grant, and before it
//! gives up.

use super::parts::Pending;
use super::{AcquireEvent, Acquisition, NextCall, Refusal, Step, WaitLimit, backoff};
use crate::lease::call::Call;
use crate::lock::{Grant, Holder, State};
use crate::records::Job;
use crate::schedule::{CheckIn, CheckedIn, Remarks, ScheduledStart, SkipReason, Stage};
use crate::system::clock::Tick;

impl Acquisition {
    /// Returns this invocation of a scheduled job, with what its check-ins have shown.
    pub(crate) fn scheduled_start(&self) -> Option<&ScheduledStart> {
        self.wanted.scheduled_start.as_ref()
    }

    /// Returns the remarks to print if this invocation does not run the job.
    pub(crate) fn remarks(&self) -> &Remarks {
        self.check_ins.remarks()
    }

    /// Returns the scheduled invocation if these events end its pause. The caller then has to wait
    /// for its turn among this host's dblock processes before it handles them. If a signal is among
    /// the events, returns `None`, because a signal must not wait.
    pub(crate) fn needs_turn_before(
        &self,
        events: &[AcquireEvent],
        now: Tick,
    ) -> Option<&ScheduledStart> {
        let is_pause_over = self.is_pausing() && self.wake_at().is_some_and(|end| end <= now);
        let is_only_timer = matches!(events, [AcquireEvent::Timer]);
        if is_pause_over && is_only_timer {
            self.scheduled_start()
        } else {
            None
        }
    }

    /// Makes the first call, or the first after a pause.
    pub(super) fn check_in_or_acquire(&mut self, now: Tick) -> Step {
        if let Some(until) = self.beginning_of_period().filter(|at| now < *at) {
            return self.pause_within_wait(until, NextCall::Acquire);
        }
        self.look_for_unreported_run(now)
            .unwrap_or_else(|| self.check_in_or_acquire_at_once(now))
    }

    /// Returns the moment for which an early start of an overlapping run has to wait. Its job may go by the
    /// clock, and would repeat the work of the due time before. A rerun does not wait, and is refused.
    fn beginning_of_period(&self) -> Option<Tick> {
        let start = self.scheduled_start()?;
        if start.trigger.rerun().is_some() {
            return None;
        }
        // `self.started` is from before the time of day was read, so a wait from there would end too soon.
        Some(self.first_call_at + start.time_until_period()?)
    }

    pub(super) fn check_in_or_acquire_at_once(&mut self, now: Tick) -> Step {
        match self.check_ins.stage_before_attempt() {
            Some(stage) => self.check_in(stage, now),
            None => self.acquire_unless_marked(None, now),
        }
    }

    /// Checks an intermediate result against the schedule state or the mark.
    pub(super) fn confirm_by_check_in(&mut self, pending: Pending, now: Tick) -> Step {
        let stage = self.check_ins.set_pending(pending);
        self.check_in(stage, now)
    }

    /// Ends the acquisition with a grant that a check-in has judged: with the lease, or with the
    /// `refusal` if the run is not needed.
    pub(super) fn use_or_release_grant(
        &mut self,
        refusal: Option<Refusal>,
        grant: Grant,
        sent: Tick,
        now: Tick,
    ) -> Step {
        self.stray_rows.remove_own(&grant.owner);
        match refusal {
            None => self.on_granted(grant, sent, now),
            Some(refusal) => self.release_and_end(grant, refusal, now),
        }
    }

    fn check_in(&mut self, stage: Stage, now: Tick) -> Step {
        if let Some(condition) = self.wanted.condition {
            return self.check_mark(condition, stage, now);
        }
        let Some(start) = self.wanted.scheduled_start.clone() else {
            return self.acquire(None, now);
        };

        let check_in = CheckIn {
            key: self.wanted.key.clone(),
            start,
            waited: now - self.started,
            stage,
        };
        self.call_store(Call::CheckIn(Box::new(check_in)), now)
    }

    pub(super) fn on_checked_in(&mut self, answer: CheckedIn, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }
        let CheckedIn {
            job,
            start,
            holders,
            skip_reason,
            lets_others_go_first,
            polls,
            remarks,
        } = answer;

        self.store_contact.note_success();
        self.check_ins.update_remarks(remarks);
        if lets_others_go_first {
            return self.wait_for_preferred_hosts(&start, now);
        }

        if self.check_ins.stage_before_attempt() == Some(Stage::Arriving) {
            // The schedule state may have changed the due time.
            self.wanted.wait_limit = WaitLimit::For(start.wait_limit());
        }
        self.wanted.scheduled_start = Some(start.clone());

        match (self.check_ins.take_pending(), skip_reason) {
            (None, Some(skip_reason)) if skip_reason.is_final() => {
                self.clean_up_and_end(Refusal::Skipped(skip_reason, holders), now)
            }
            (None, _) if polls && !self.is_wait_over(now) => self.stand_by(&job, holders, now),
            (None, Some(skip_reason)) if start.admission.held_back.is_some() => {
                self.clean_up_and_end(Refusal::Skipped(skip_reason, holders), now)
            }
            (None | Some(Pending::Attempt(_)), _) => {
                self.check_ins.allow_attempts();
                // These successes are for earlier due times, and so no obstacle.
                for success in holders.iter().filter(|row| row.state == State::Done) {
                    self.stray_rows.add_outdated(success);
                }
                // An attempt at a random slot could replace a dead run's lease unnoticed.
                if start.may_overlap() && holders.iter().any(Holder::is_abandoned) {
                    return self.read_rows(now);
                }
                self.check_in_or_acquire(now)
            }
            // A leader has begun another run since the last check-in.
            (Some(Pending::Grant(grant, _)), _) if polls && !self.is_wait_over(now) => {
                self.check_ins.begin_polling();
                self.stray_rows.remove_own(&grant.owner);
                self.withdraw_grant(grant, Vec::new())
            }
            (Some(Pending::Grant(grant, sent)), skip_reason) => {
                // Only an overlapping run can be in the way of a start that has its own lease.
                let mut in_the_way = holders;
                in_the_way.retain(|row| {
                    skip_reason == Some(SkipReason::Running)
                        && row.is_running()
                        && row.grant != grant
                });
                let refusal = skip_reason.map(|reason| Refusal::Skipped(reason, in_the_way));
                self.use_or_release_grant(refusal, grant, sent, now)
            }
            (Some(Pending::Rows(rows)), _) => {
                let waited = self.time_waited_at_last_read();
                let skip_reason = job.skip_reason(&start, &rows, waited);
                self.refuse_or_go_on(skip_reason, rows, now)
            }
        }
    }

    /// Pauses for the hosts that go first. After the pause, this invocation repeats its first check-in, which
    /// may then choose another due time. So it keeps only what that check-in cannot find again.
    fn wait_for_preferred_hosts(&mut self, answered: &ScheduledStart, now: Tick) -> Step {
        let mut until = now;
        if let Some(own) = &mut self.wanted.scheduled_start {
            own.policy
                .preference
                .clone_from(&answered.policy.preference);
            own.admission.has_arrived = true;
            own.admission.last_retirement = answered.admission.last_retirement;
            until = now + own.delay_after_first_answer(now - self.started);
        }
        self.pause_within_wait(until, NextCall::Acquire)
    }

    fn refuse_or_go_on(
        &mut self,
        skip_reason: Option<SkipReason>,
        rows: Vec<Holder>,
        now: Tick,
    ) -> Step {
        if let Some(skip_reason) = skip_reason {
            return self.clean_up_and_end(Refusal::Skipped(skip_reason, rows), now);
        }
        let Some(success) = rows.iter().find(|row| row.state == State::Done) else {
            return self.clean_up_and_end(Refusal::Busy(rows), now);
        };
        self.stray_rows.add_outdated(success);
        self.handle_rows(rows, self.queue.leaves_free_slot_to_others(), now)
    }

    /// Pauses outside the queue: it has enough hosts to take over, or the job follows another.
    fn stand_by(&mut self, job: &Job, holders: Vec<Holder>, now: Tick) -> Step {
        let run = holders.iter().find(|row| row.state == State::Held);
        let age = run.map(|run| run.held).unwrap_or_default();
        let waited = now - self.started;
        let pause = if self
            .scheduled_start()
            .is_some_and(ScheduledStart::is_follower)
        {
            backoff::follower_poll_interval(waited)
        } else {
            backoff::standby_poll_interval(waited, age, job.last_duration())
        };
        let until = now + self.rng.jitter(pause);

        self.check_ins.begin_polling();
        self.key.set_holders(holders, now);
        self.pause_within_wait(until, NextCall::Acquire)
    }
}
