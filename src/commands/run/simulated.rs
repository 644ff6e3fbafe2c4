//! `dblock run` without its processes and event loops, for the fleet simulation. Each method
//! mirrors the production code that its comment names.

use std::time::Duration;

use super::mail::RunMail;
use super::result::RunResult;
use super::spec::RunSpec;
use crate::cli::RunOptions;
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::job::outcome::Outcome;
use crate::job::supervisor::{Note, RunPlan, Supervisor};
use crate::lease::acquire::{Acquisition, Refusal, Wanted};
use crate::lease::call::Call;
use crate::lock::{Claimant, End, Entry, Grant};
use crate::output::Console;
use crate::schedule::Due;
use crate::store::RunContext;
use crate::system::clock;

pub(crate) struct SimulatedRun {
    spec: RunSpec,
    session: Session,
    console: Console,
    claimant: Claimant,
    due: Option<Due>,
    mail: Option<RunMail>,
    context: RunContext,
    waited: Option<Duration>,
}

impl SimulatedRun {
    /// As in `Setup::prepare`.
    pub(in crate::commands) fn new(mut session: Session, args: &RunOptions) -> Self {
        let mut console = session.console;
        let settings = session.settings().expect("settings");
        let spec = RunSpec::new(args, Some(settings));
        let claimant = config::claimant(&spec.command, None);
        let due = spec.due(&claimant, settings);
        console.mailed = due.as_ref().is_some_and(|due| !due.trigger.is_manual());
        let mail = || RunMail::of(&spec.claim.key, &*settings.endpoint, &claimant.host);
        Self {
            mail: console.mailed.then(mail),
            context: RunContext::default(),
            waited: None,
            spec,
            session,
            console,
            claimant,
            due,
        }
    }

    pub(crate) fn wanted(&mut self) -> Wanted {
        let settings = self.session.settings().expect("settings");
        self.spec
            .claim
            .wanted(self.claimant.clone(), self.due.as_ref(), settings)
    }

    /// Returns the call that counts a refusal in the history.
    pub(crate) fn skip(&self, refusal: &Refusal) -> Option<Call> {
        self.spec.claim.skip_for(refusal).map(Call::Skip)
    }

    /// As at the end of `run`.
    pub(crate) fn refuse(self, machine: &Acquisition, refusal: Refusal) -> Exit {
        let (due, remarks) = (machine.due(), machine.remarks());
        let refused = self
            .spec
            .refused(refusal, due, remarks, self.mail, self.session);
        refused.print(self.console)
    }

    /// As in `Runner::new`. Returns the plan for the supervisor.
    pub(crate) fn accept_grant(&mut self, machine: &Acquisition) -> RunPlan {
        self.due = machine.due().cloned();
        self.waited = Some(clock::now() - machine.started());
        self.context = self.spec.context(self.due.as_ref());
        self.spec.plan
    }

    /// Returns the job's `DBLOCK_DUE`, in Unix milliseconds.
    pub(crate) fn due_time(&self) -> Option<i64> {
        Some(self.due.as_ref()?.at.unix_millis())
    }

    pub(crate) fn renewal(&self, grant: &Grant) -> Call {
        Call::Renew(grant.clone(), self.spec.claim.ttl)
    }

    /// As in `Runner::entry`.
    pub(crate) fn entry(
        &mut self,
        grant: &Grant,
        outcome: &Outcome,
        machine: &Supervisor,
        held: Duration,
    ) -> Box<Entry> {
        let result = RunResult::of(&self.spec, outcome, machine);
        result.note_in(&mut self.context, self.due.as_mut());
        let entry = result.entry(&self.spec, outcome, grant.clone(), self.claimant.clone());
        Box::new(Entry {
            waited: self.waited,
            held,
            ..entry
        })
    }

    pub(crate) fn release(&self, grant: &Grant, end: End, entry: Option<Box<Entry>>) -> Call {
        self.spec
            .release(grant, end, entry, self.due.as_ref(), &self.context)
    }

    pub(crate) fn say(&self, note: &Note) {
        self.console.note(&self.spec.claim.key, note);
    }

    /// As in `Runner::run_job`. Also returns the last call, if there is one.
    pub(crate) fn finish(
        self,
        grant: &Grant,
        outcome: &Outcome,
        machine: &Supervisor,
    ) -> (Exit, Option<Call>) {
        let result = RunResult::of(&self.spec, outcome, machine);
        let due = self.due.as_ref();
        let role = self.mail.and_then(|mail| mail.role_after(outcome, due));
        result.print(outcome, role, self.console);
        let has_context = self.due.is_some() || !result.succeeded || result.was_interrupted();
        let call = has_context.then(|| Call::KeepContext(grant.clone(), self.context));
        (result.exit, call)
    }
}
