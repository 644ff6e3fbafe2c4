//! Collects evidence and remarks from an invocation, after the decision whether it runs the job.

use super::evidence::Observer;
use super::remarks::{Mismatch, Remarks, Warning};
use crate::lock::{Holder, Token};
use crate::schedule::decision::clock::HostClock;
use crate::schedule::decision::decide::{Decision, Stage};
use crate::schedule::decision::due::ScheduledStart;
use crate::schedule::decision::skip_reason::SkipReason;
use crate::schedule::decision::start::Trigger;

impl Observer<'_> {
    /// Records the evidence from an invocation, and returns the remarks to print if the invocation
    /// runs nothing.
    pub(in crate::schedule) fn observe(
        &mut self,
        stage: Stage,
        decision: &Decision,
        holders: &[Holder],
    ) -> Remarks {
        let start = &decision.start;
        // Any invocation can show a wrong clock.
        let mut remarks = Remarks {
            warning: clock_mismatch(decision).map(Warning::Mismatch),
            ..Remarks::default()
        };

        // A person may start any command at any time.
        if !start.trigger.is_manual() {
            if stage == Stage::Arriving {
                self.mark_intended_if_second_line(start);
                let skip_reason = decision.skip_reason.as_ref();
                let is_out_of_tries = skip_reason.is_some_and(SkipReason::is_out_of_tries);
                remarks.reports_last_try = is_out_of_tries && self.claim_out_of_tries_report(start);
            }

            if let Some(skip_reason) = &decision.skip_reason
                && skip_reason.is_served()
            {
                // An invocation that stands by may still take over the job, and then prints no
                // warning.
                let ends_here = skip_reason.is_final() || stage == Stage::Refused;
                let warning =
                    self.warn_if_skip_hides_second_job(stage, decision, holders, ends_here);
                remarks.warning = warning.or(remarks.warning);
            }
        }

        if let Some(token) = decision.token_of_new_run(stage) {
            self.observe_run(start, token);
        }
        remarks
    }

    /// Checks an invocation that skips the job because another has run it or is running it. The
    /// skip may hide a second job that should have run.
    fn warn_if_skip_hides_second_job(
        &mut self,
        stage: Stage,
        decision: &Decision,
        holders: &[Holder],
        ends_here: bool,
    ) -> Option<Warning> {
        let start = &decision.start;
        let should_be_on_time = !decision.clock.is_wrong() && start.trigger != Trigger::Reboot;
        let wrong_time = if stage == Stage::Arriving && should_be_on_time {
            self.check_start_time(start, holders)
        } else {
            None
        };
        let two_jobs = self.check_for_two_jobs(start);
        let suspicion = self.check_for_variants(start, ends_here);

        // Only one warning is reported, the most serious first.
        if let Some(mismatch) = two_jobs {
            Some(Warning::Mismatch(mismatch))
        } else if let Some(suspicion) = suspicion {
            Some(Warning::Suspicion(Box::new(suspicion)))
        } else {
            wrong_time.map(Warning::Mismatch)
        }
    }

    fn observe_run(&mut self, start: &ScheduledStart, token: Token) {
        // Check for two jobs: if a different job takes over, its success would hide the first job's
        // failure.
        if !start.trigger.is_manual() {
            self.check_for_two_jobs_at_takeover(start);
            self.note_absent_preferred_host(start);
        }

        // This invocation may have been recorded as dropped before it took over. Remove that
        // record.
        if !self.job.has_begun(start, token)
            && let Some(index) = self.job.due_record_index(start)
        {
            self.job.due_times[index]
                .dropped_starts
                .retain(|at| *at != start.started);
        }

        let identity = &start.identity;
        let line = start.stamp().line;
        self.job
            .evidence
            .origins
            .begin_run(identity.origin, &identity.job, line);
    }
}

fn clock_mismatch(decision: &Decision) -> Option<Mismatch> {
    match decision.clock {
        HostClock::Wrong { skew, is_first } if is_first => Some(Mismatch::Clock {
            host: decision.start.host().to_owned(),
            skew,
        }),
        _ => None,
    }
}
