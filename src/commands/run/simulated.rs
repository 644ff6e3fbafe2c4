//! `dblock run` without its processes and event loops, for the fleet simulation. Each method
//! mirrors the production code that its comment names.

use std::time::Duration;

use super::mail::RunMail;
use super::overlap::OverlapTimer;
use super::result::RunResult;
use super::spec::RunSpec;
use crate::cli::RunOptions;
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::job::outcome::Outcome;
use crate::job::supervisor::{Note, RunPlan, Supervisor};
use crate::lease::Loss;
use crate::lease::acquire::{AcquireParams, Acquisition, Refusal};
use crate::lease::call::{Call, Reply};
use crate::lock::{Claimant, End, Entry, Grant};
use crate::output::Console;
use crate::schedule::ScheduledStart;
use crate::store::RunContext;
use crate::system::clock::{self, Tick};

pub(crate) struct SimulatedRun {
    spec: RunSpec,
    session: Session,
    console: Console,
    claimant: Claimant,
    scheduled_start: Option<ScheduledStart>,
    mail: Option<RunMail>,
    context: RunContext,
    waited: Option<Duration>,
    granted_at: Tick,
    /// It is set at the grant.
    overlap: Option<OverlapTimer>,
}

impl SimulatedRun {
    /// As in `Setup::prepare`.
    pub(in crate::commands) fn new(mut session: Session, args: &RunOptions) -> Self {
        let mut console = session.console;
        let settings = session.settings().expect("settings");
        let spec = RunSpec::new(args, Some(settings));
        let claimant = config::claimant(&spec.command, None);
        let scheduled_start = spec.scheduled_start(&claimant, settings);
        console.mailed = scheduled_start
            .as_ref()
            .is_some_and(|start| !start.trigger.is_manual());
        let mail = || RunMail::new(&spec.claim.key, &*settings.endpoint, &claimant.host);
        Self {
            mail: console.mailed.then(mail),
            context: RunContext::default(),
            waited: None,
            granted_at: clock::now(),
            overlap: None,
            spec,
            session,
            console,
            claimant,
            scheduled_start,
        }
    }

    pub(crate) fn acquire_options(&mut self) -> AcquireParams {
        let settings = self.session.settings().expect("settings");
        self.spec.claim.acquire_options(
            self.claimant.clone(),
            self.scheduled_start.as_ref(),
            settings,
        )
    }

    /// Returns the calls that follow a refusal: it is counted in the history, and its host is noted.
    pub(crate) fn skip_calls(&self, machine: &Acquisition, refusal: &Refusal) -> Vec<Call> {
        let claim = &self.spec.claim;
        let Some(skip) = claim.skip_to_record(refusal) else {
            return Vec::new();
        };
        let mut calls = vec![Call::Skip(skip)];
        calls.extend(Call::note_host(
            &claim.key,
            machine.scheduled_start(),
            |_| false,
        ));
        calls
    }

    /// As at the end of `run`.
    pub(crate) fn finish_refused(self, machine: &Acquisition, refusal: Refusal) -> Exit {
        let (start, remarks) = (machine.scheduled_start(), machine.remarks());
        let refused = self
            .spec
            .explain_refusal(refusal, start, remarks, self.mail, self.session);
        refused.print(self.console)
    }

    /// As in `Runner::new`. Returns the plan for the supervisor.
    pub(crate) fn accept_grant(&mut self, machine: &Acquisition) -> RunPlan {
        self.scheduled_start = machine.scheduled_start().cloned();
        let waited = clock::now() - machine.started();
        self.waited = Some(waited);
        self.granted_at = clock::now();
        let start = self.scheduled_start.as_ref();
        self.overlap = Some(OverlapTimer::new(start, waited, clock::now()));
        self.context = self.spec.context(self.scheduled_start.as_ref());
        self.spec.plan
    }

    /// As in `Runner::count_as_success_if_due` and `Runner::on_incoming`.
    pub(crate) fn count_as_success_if_due(
        &mut self,
        grant: &Grant,
        machine: &Supervisor,
        execute: impl FnOnce(Call) -> Reply,
    ) {
        let (Some(timer), Some(start)) = (&mut self.overlap, &self.scheduled_start) else {
            return;
        };
        if machine.outcome().is_some() {
            timer.cancel();
        }

        let now = clock::now();
        if let Some(call) = timer.take_call_if_due(start, grant, &self.claimant, now)
            && let Reply::CountedAsSuccess(Err(_)) = execute(call)
        {
            timer.retry_later(now);
        }
    }

    /// As in `Runner::wait`.
    pub(crate) fn wake_at(&self, machine: &Supervisor) -> Option<Tick> {
        let of_overlap = self.overlap.as_ref().and_then(OverlapTimer::wake_at);
        machine.wake_at().into_iter().chain(of_overlap).min()
    }

    /// Returns the job's `DBLOCK_DUE`, in Unix milliseconds.
    pub(crate) fn due_time(&self) -> Option<i64> {
        Some(self.scheduled_start.as_ref()?.due_at.unix_millis())
    }

    pub(crate) fn renewal_call(&self, grant: &Grant) -> Call {
        Call::Renew(grant.clone(), self.spec.claim.ttl)
    }

    /// As in `Runner::history_entry`. An outage may keep the entry back for long after `ended_at`.
    pub(crate) fn history_entry(
        &mut self,
        grant: &Grant,
        outcome: &Outcome,
        machine: &Supervisor,
        ended_at: Tick,
    ) -> Box<Entry> {
        let result = RunResult::new(&self.spec, outcome, machine);
        result.record_end_in(&mut self.context, self.scheduled_start.as_mut());
        let age = if result.succeeded {
            clock::now() - ended_at
        } else {
            Duration::ZERO
        };
        let entry = result.history_entry(&self.spec, outcome, grant.clone(), self.claimant.clone());
        Box::new(Entry {
            waited: self.waited,
            held: ended_at - self.granted_at,
            age,
            ..entry
        })
    }

    pub(crate) fn release_call(&self, grant: &Grant, end: End, entry: Option<Box<Entry>>) -> Call {
        self.spec.release_call(
            grant,
            end,
            entry,
            self.scheduled_start.as_ref(),
            &self.context,
        )
    }

    pub(crate) fn say(&self, note: &Note) {
        self.console.print_note(&self.spec.claim.key, note);
    }

    /// As in `Runner::run_job`. Also returns the last calls.
    pub(crate) fn finish(
        self,
        grant: &Grant,
        outcome: &Outcome,
        machine: &Supervisor,
    ) -> (Exit, Vec<Call>) {
        let result = RunResult::new(&self.spec, outcome, machine);
        let start = self.scheduled_start.as_ref();
        let role = self
            .mail
            .and_then(|mail| mail.role_for_outcome(outcome, start));
        result.print(outcome, role, self.console);
        let has_context =
            self.scheduled_start.is_some() || !result.succeeded || result.was_interrupted();
        let mut calls = Vec::new();
        calls.extend(has_context.then(|| Call::KeepContext(grant.clone(), self.context)));
        let is_revoked = matches!(outcome, Outcome::Lost(Loss::Revoked(_), _));
        if is_revoked || !matches!(outcome, Outcome::Lost(..) | Outcome::Unproven(_)) {
            calls.extend(Call::note_host(&grant.key, start, |_| false));
        }
        (result.exit, calls)
    }
}
