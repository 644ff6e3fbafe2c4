//! The bookkeeping of a run that has its lease: what it tells the store, and when.
//!
//! Once it is made, it does no I/O and reads no clock. `runner/` drives it with a real job, and the fleet
//! simulation with a virtual one, so a rule about a run's records belongs here and in neither of them.

use std::time::Duration;

use super::result::RunResult;
use super::spec::RunSpec;
use crate::alert::ShortOutages;
use crate::job::outcome::{Outcome, StartFault, Unstarted};
use crate::job::supervisor::{Action, Event, Note, Supervisor, Survivors};
use crate::lease::Loss;
use crate::lease::acquire::Granted;
use crate::lease::call::{Call, Reply};
use crate::lock::{Claimant, End, Ending, Entry, Key, Kind};
use crate::output::sentences::explain_held_up;
use crate::records::Condition;
use crate::schedule::ScheduledStart;
use crate::store::RunContext;
use crate::system::clock::{self, Tick};
use crate::system::moment::HostTime;
use crate::system::signals;

/// The pause before an overlapping run says again that it is still going, if the store has not answered.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

pub(crate) struct HeldRun {
    pub(super) spec: RunSpec,
    pub(super) granted: Granted,
    pub(super) start: Option<ScheduledStart>,
    /// The time from dblock's start to the grant.
    pub(super) waited: Duration,
    pub(super) renewals: u64,
    /// When the store has failed this run.
    pub(super) short_outages: ShortOutages,
    claimant: Claimant,
    /// What the history gets for a scheduled, a failed or a stopped run.
    context: RunContext,
    granted_at: Tick,
    gone_at: Option<Tick>,
    /// When an overlapping run tells the store that it is still going: see `schedule/late_runs/`. It is `None`
    /// while that call is on its way, and once it has succeeded.
    still_going_at: Option<Tick>,
}

impl HeldRun {
    /// Call this at the grant, and before the job reads its input.
    pub(super) fn new(
        spec: RunSpec,
        claimant: Claimant,
        start: Option<ScheduledStart>,
        granted: Granted,
        waited: Duration,
    ) -> Self {
        let granted_at = clock::now();
        let after_start = start
            .as_ref()
            .and_then(ScheduledStart::time_until_counted_as_success);

        Self {
            context: spec.context(start.as_ref()),
            still_going_at: after_start.map(|after| granted_at + after.saturating_sub(waited)),
            spec,
            granted,
            start,
            waited,
            renewals: 0,
            short_outages: ShortOutages::default(),
            claimant,
            granted_at,
            gone_at: None,
        }
    }

    /// Returns the run's supervisor, and its first actions.
    pub(crate) fn begin(&self, now: Tick) -> (Supervisor, Vec<Action>) {
        let (mut machine, first) = Supervisor::begin(self.spec.plan, self.granted.sent, now);
        machine.set_standby_deadline(self.granted.standbys_wait_until);
        (machine, first)
    }

    /// Call this just before the job begins. The answer to the last check-in may have taken long.
    pub(crate) fn check_period(&self, now: Tick) -> Result<(), StartFault> {
        match &self.start {
            Some(start) if start.is_outside_its_period(self.waited + self.time_held(now)) => {
                Err(StartFault {
                    kind: Unstarted::OutsidePeriod,
                    text: explain_held_up(&self.granted.grant.key, start).to_string(),
                })
            }
            _ => Ok(()),
        }
    }

    /// Returns when the supervisor or [`Self::take_due_call`] has something to do.
    pub(crate) fn wake_at(&self, machine: &Supervisor) -> Option<Tick> {
        let deadlines = [machine.wake_at(), self.still_going_at];
        deadlines.into_iter().flatten().min()
    }

    /// Returns the call that keeps a long overlapping run from holding up its schedule, if it is time for that.
    pub(crate) fn take_due_call(&mut self, machine: &Supervisor, now: Tick) -> Option<Call> {
        // Once the job is over, its real result counts.
        if machine.outcome().is_some() {
            self.still_going_at = None;
        }
        self.still_going_at.take_if(|at| *at <= now)?;

        let grant = self.granted.grant.clone();
        let entry = Box::new(Entry {
            status: Some(0),
            waited: Some(self.waited),
            held: self.time_held(now),
            ..Entry::new(grant, Kind::Run, self.claimant.clone(), Ending::Exited)
        });
        Some(Call::CountAsSuccess(Box::new(self.start.clone()?), entry))
    }

    /// Takes the answer to a call, and returns it as an event if it is for the supervisor.
    pub(crate) fn on_reply(&mut self, sent: Tick, reply: Reply, now: Tick) -> Option<Event> {
        let Reply::CountedAsSuccess(result) = reply else {
            return Some(Event::Answer(sent, reply));
        };
        if result.is_err() {
            self.still_going_at = Some(now + RETRY_PAUSE);
        }
        None
    }

    /// Returns whether to name the processes that are left. A dispatcher's background tasks are its work.
    pub(super) fn reports_survivors(&self, why: Survivors) -> bool {
        let may_overlap = self.start.as_ref().is_some_and(ScheduledStart::may_overlap);
        !(may_overlap && matches!(why, Survivors::Leftovers))
    }

    pub(crate) fn on_note(&mut self, note: &Note, now: HostTime) {
        match note {
            Note::Renewed(_) => self.renewals += 1,
            Note::RenewalFailed(_)
            | Note::StillRecording(..)
            | Note::RecordingAfterExpiry(..)
            | Note::NotReleased(..) => self.short_outages.note(now),
            _ => {}
        }
    }

    pub(crate) fn on_job_gone(&mut self, now: Tick) -> Event {
        self.gone_at = Some(now);
        Event::JobGone
    }

    /// Returns the job's result, if this action records one.
    pub(crate) fn result_for(&self, action: &Action, machine: &Supervisor) -> Option<RunResult> {
        let outcome = match action {
            Action::Release(_) => machine.outcome()?,
            Action::Record(outcome) => outcome,
            _ => return None,
        };
        Some(RunResult::new(&self.spec, outcome, machine))
    }

    /// Returns the calls that carry out an action. `result` is that of [`Self::result_for`], together with what
    /// the job's steps and output add to it.
    pub(crate) fn calls_for(
        &mut self,
        action: &Action,
        result: Option<RunResult>,
        now: Tick,
    ) -> Vec<Call> {
        let grant = self.granted.grant.clone();
        let entry = result.map(|result| self.record_end(&result, now));

        let mut calls = Vec::new();
        match *action {
            Action::Renew => calls.push(Call::Renew(grant, self.spec.claim.ttl)),
            Action::Peek(deadline) => calls.push(Call::Peek(grant, deadline)),
            Action::ForgetRefusals => calls.push(Call::ForgetRefusals),
            Action::Record(_) => calls.extend(entry.map(Call::Record)),
            Action::Release(end) => {
                let former = std::mem::take(&mut self.granted.former);
                if !former.is_empty() {
                    calls.push(Call::Forget(grant.key, former));
                }
                calls.push(self.release_call(end, entry));
            }
            _ => {}
        }
        calls
    }

    /// Returns the run's entry for the history, and completes the records that go with it.
    fn record_end(&mut self, result: &RunResult, now: Tick) -> Box<Entry> {
        self.context.details.stopped_by = result.stop_signal.map(signals::name);
        if let Some(start) = &mut self.start {
            start.end_cause = result.end_cause;
        }

        // An outage may keep a success back for long after the job has ended.
        let age = match self.gone_at {
            Some(gone_at) if result.succeeded => now - gone_at,
            _ => Duration::ZERO,
        };
        Box::new(Entry {
            waited: Some(self.waited),
            held: self.time_held(now),
            age,
            renewals: self.renewals,
            ..result.history_entry(self.granted.grant.clone(), self.claimant.clone())
        })
    }

    fn release_call(&self, mut end: End, entry: Option<Box<Entry>>) -> Call {
        if let (End::Finished { succeeded }, Some(entry)) = (&mut end, &entry) {
            *succeeded = entry.succeeded();
        }

        let is_once = self.spec.claim.condition == Some(Condition::Once);
        match (self.start.clone(), entry) {
            (Some(start), Some(entry)) => {
                Call::FinishScheduled(Box::new(start), end, entry, self.context.clone())
            }
            (_, Some(entry)) if is_once && entry.succeeded() => Call::FinishOnce(entry),
            (_, entry) => Call::Release(self.granted.grant.clone(), end, entry),
        }
    }

    /// Returns the call that adds the context to the history after the release, if the run needs one.
    pub(super) fn context_call(&self, result: &RunResult) -> Option<Call> {
        if self.start.is_none() && result.succeeded && !result.was_interrupted() {
            return None;
        }
        let grant = self.granted.grant.clone();
        Some(Call::KeepContext(grant, self.context.clone()))
    }

    /// Returns the last call of all, which adds this host to the job's roster, if that needs it.
    pub(super) fn host_call(&self, outcome: &Outcome, can_rerun: fn(&Key) -> bool) -> Option<Call> {
        // After a loss the store may be out of reach, and is not worth waiting for. But it has just
        // answered if it has told us of a revocation.
        let start = match outcome {
            Outcome::Lost(Loss::Revoked(_), _) => self.start.as_ref(),
            Outcome::Lost(..) | Outcome::Unproven(_) => None,
            _ => self.start.as_ref(),
        };
        Call::note_host(&self.granted.grant.key, start, can_rerun)
    }

    /// Returns the time from the grant to the end of the job, or until now.
    pub(super) fn time_held(&self, now: Tick) -> Duration {
        self.gone_at.unwrap_or(now) - self.granted_at
    }
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches as _;

    use super::*;
    use crate::cli::{self, RunOptions};
    use crate::lock::{Grant, Owner, Token};
    use crate::records::StartId;

    const SECOND: Duration = Duration::from_secs(1);

    /// Returns a run of an every-minute job that has got its lease 20s into the minute.
    fn granted_run(may_overlap: bool) -> HeldRun {
        let line = ["dblock", "run", "--key", "k", "--", "job"];
        let matches = cli::command().get_matches_from(line);
        let args = matches.subcommand_matches("run").expect("a run");
        let spec = RunSpec::new(&RunOptions::from_arg_matches(args).expect("options"), None);

        let every = cli::parse_every("* * * * *").expect("a schedule");
        let mut start = ScheduledStart::new(every, 600_000);
        start.identity.id = StartId::new(1, may_overlap);

        let granted = Granted {
            grant: Grant {
                key: spec.claim.key.clone(),
                slot: 0,
                owner: Owner::generate(),
                token: Token(1),
            },
            ttl: spec.claim.ttl,
            sent: clock::now(),
            former: Vec::new(),
            waiter: None,
            standbys_wait_until: None,
        };
        HeldRun::new(spec, Claimant::default(), Some(start), granted, 20 * SECOND)
    }

    #[test]
    fn only_an_overlapping_run_may_not_begin_in_the_last_tenth_of_its_period() {
        let run = granted_run(true);
        assert_eq!(run.check_period(run.granted_at + 33 * SECOND), Ok(()));
        let late = run.check_period(run.granted_at + 34 * SECOND);
        assert_eq!(late.expect_err("a fault").kind, Unstarted::OutsidePeriod);

        let run = granted_run(false);
        assert_eq!(run.check_period(run.granted_at + 90 * SECOND), Ok(()));
    }
}
