//! `dblock run` without its processes and event loops, for the fleet simulation. This only connects the parts
//! that `mod.rs` and `runner/` connect too, and must have no rule of its own.

use super::finished_run::FinishedRun;
use super::held_run::HeldRun;
use super::mail::RunMail;
use super::result::RunResult;
use super::spec::RunSpec;
use crate::cli::RunOptions;
use crate::commands::rerun;
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::job::outcome::Outcome;
use crate::job::supervisor::{Note, Supervisor};
use crate::lease::acquire::{AcquireParams, Acquisition, Granted, Refusal};
use crate::lease::call::Call;
use crate::lock::Claimant;
use crate::output::Console;
use crate::system::clock;

/// A run that has yet to get its lease.
pub(crate) struct WaitingRun {
    spec: RunSpec,
    session: Session,
    console: Console,
    claimant: Claimant,
    mail: Option<RunMail>,
}

pub(crate) struct GrantedRun {
    pub held: HeldRun,
    console: Console,
    mail: Option<RunMail>,
}

impl WaitingRun {
    /// Also returns what to ask the store for.
    pub(in crate::commands) fn new(
        mut session: Session,
        args: &RunOptions,
    ) -> (Self, AcquireParams) {
        let mut console = session.console;
        let settings = session.settings().expect("settings");
        let spec = RunSpec::new(args, Some(settings));
        console.mailed = spec.is_job_under_cron();

        let claimant = config::claimant(&spec.command, spec.claim.note.clone());
        let start = spec.scheduled_start(&claimant, settings);
        let claim = &spec.claim;
        let wanted = claim.acquire_options(claimant.clone(), start.as_ref(), settings);

        let run = Self {
            mail: spec
                .is_started_by_cron(console)
                .then(|| RunMail::new(&claim.key, &*settings.endpoint, &claimant.host)),
            spec,
            session,
            console,
            claimant,
        };
        (run, wanted)
    }

    pub(crate) fn finish_refused(
        self,
        machine: &Acquisition,
        refusal: Refusal,
        send: impl Fn(Call),
    ) -> Exit {
        let (start, remarks) = (machine.scheduled_start(), machine.remarks());
        if let Some(call) = self.spec.claim.record_refusal(&refusal, start, &send) {
            send(call);
        }

        let refused = self
            .spec
            .explain_refusal(refusal, start, remarks, self.mail, self.session);
        let waited = clock::now() - machine.started();
        self.spec
            .epilogue
            .finish_refused(refused, start, waited, self.console, None)
    }

    pub(crate) fn accept_grant(self, machine: &Acquisition, granted: Granted) -> GrantedRun {
        let start = machine.scheduled_start().cloned();
        let waited = clock::now() - machine.started();
        GrantedRun {
            held: HeldRun::new(self.spec, self.claimant, start, granted, waited),
            console: self.console,
            mail: self.mail,
        }
    }
}

impl GrantedRun {
    /// Returns the job's `DBLOCK_DUE`, in Unix milliseconds.
    pub(crate) fn due_time(&self) -> Option<i64> {
        Some(self.held.start.as_ref()?.due_at.unix_millis())
    }

    pub(crate) fn say(&mut self, note: &Note) {
        self.held.on_note(note, clock::host_time());
        self.console.print_note(&self.held.spec.claim.key, note);
    }

    pub(crate) fn finish(
        self,
        outcome: &Outcome,
        machine: &Supervisor,
        send: impl Fn(Call),
    ) -> Exit {
        let result = RunResult::new(&self.held.spec, outcome, machine);
        let last_calls = [
            self.held.context_call(&result),
            self.held.host_call(outcome, rerun::finds_own_entry),
        ];
        last_calls.into_iter().flatten().for_each(send);

        let start = self.held.start.as_ref();
        let role = self
            .mail
            .and_then(|mail| mail.role_for_outcome(outcome, start));
        result.print(outcome, role, self.console);
        FinishedRun::new(&self.held, self.console, None).write_report(&result);
        result.exit
    }
}
