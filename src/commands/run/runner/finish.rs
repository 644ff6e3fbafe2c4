//! What follows the job: its output, its last records, the mail, the report and the hooks.

use super::Runner;
use crate::commands::rerun;
use crate::commands::run::epilogue::{Epilogue, Hook, HookCall};
use crate::commands::run::mail::RunMail;
use crate::commands::run::result::RunResult;
use crate::commands::run::variables::grant_variables;
use crate::exit::Exit;
use crate::job::outcome::Outcome;
use crate::lease::events::Events;
use crate::lock::{Grant, to_millis};
use crate::output::{self, Console};
use crate::system::clock;
use crate::system::processes::Ended;
use crate::views::{DueTimes, RunOutcome, RunReport};
use anyhow::Error;
use std::time::Duration;

impl Runner {
    /// Runs the job and releases the lock. Then handles its output, the report and the hook.
    pub(in crate::commands::run) fn run_job(
        mut self,
        mail: Option<RunMail>,
    ) -> Result<Exit, Error> {
        let console = self.setup.console;
        let report = self.run.spec.epilogue.report.as_ref();
        let acquired_at = report.map(|_| output::now_in_rfc3339());
        self.observer = self.choose_observer()?;
        let (outcome, job_result) = self.supervise()?;

        let grant = &self.record.grant;
        let (spec, start) = (&self.run.spec, self.run.start.as_ref());
        let finished = FinishedRun {
            epilogue: &spec.epilogue,
            console,
            grant,
            acquired_at,
            waited: self.run.waited,
            held: self.run.time_held(clock::now()),
            renewals: self.run.renewals,
            due_times: DueTimes::from_start(start),
        };

        let events = &mut self.setup.events;
        let mut delivery = self.delivery;
        delivery.await_output_briefly(job_result.succeeded, events);
        let result = job_result.with_output_loss(delivery.describe_loss());

        if let Some(call) = self.run.context_call(&result) {
            events.send_call(call);
        }
        let mut sighting = self.run.host_call(&outcome, rerun::finds_own_entry);
        if spec.keep_output && !result.succeeded {
            delivery.store_last_lines(grant, console, events, &mut sighting);
        }
        events.close_store_after(sighting);
        self.setup.guard.dismiss();
        if let Some(service) = self.service {
            service.finish(&outcome, mail.as_ref().map(|mail| &mail.daemon));
        }

        let role = mail.and_then(|mail| mail.role_for_outcome(&outcome, start));
        job_result.print(&outcome, role, console);
        if start.is_none() {
            if !self.is_history_full {
                self.setup.full_history.reset();
            } else if !result.succeeded {
                self.setup.full_history.print(&grant.key, console);
            }
        }

        finished.write_report(&result);
        if !result.succeeded {
            finished.run_failure_hook(&outcome, &result, spec.plan.runs_once, events);
        }

        // If the job was stopped, dblock exits at once and the capture process delivers the output.
        if let Outcome::Ended(Ended::Exited(_)) = outcome {
            delivery.await_reader(events);
        }
        delivery.print_faults(console);

        // Behind a slow reader, output can be lost after the report was written.
        let final_result = job_result.with_output_loss(delivery.describe_loss());
        if final_result.exit.status() != result.exit.status() {
            finished.write_report(&final_result);
        }

        // This hook comes last, because only now is it certain that the run has not failed.
        // A job that was told to stop may exit with 0, and have done only half of its work.
        if final_result.succeeded && !final_result.was_interrupted() {
            let reason = format!("the job under \"{}\" succeeded", grant.key);
            finished.run_hook(Hook::Success, &final_result, Some(&reason), events);
        }
        Ok(final_result.exit)
    }
}

/// What `--report` and the hooks are told about a run that got its lock, apart from its result.
struct FinishedRun<'a> {
    epilogue: &'a Epilogue,
    console: Console,
    grant: &'a Grant,
    /// Set only with `--report`.
    acquired_at: Option<String>,
    waited: Duration,
    held: Duration,
    renewals: u64,
    due_times: DueTimes,
}

impl FinishedRun<'_> {
    fn write_report(&self, result: &RunResult) {
        let report = RunReport {
            outcome: RunOutcome::Ended(result.ending),
            status: result.exit.status(),
            signal: result.exit.signal(),
            key: &self.grant.key,
            slot: Some(self.grant.slot),
            owner: Some(&self.grant.owner),
            token: Some(self.grant.token),
            acquired_at: self.acquired_at.clone(),
            waited_ms: to_millis(self.waited),
            held_ms: Some(to_millis(self.held)),
            renewals: self.renewals,
            reason: result.reason.clone(),
            interrupted: result.was_interrupted(),
            holder: None,
            due: self.due_times.clone(),
        };
        self.epilogue.write_report(&report, self.console);
    }

    /// Runs `--on-lost` or `--on-failure`, unless a signal ended the run before its job began.
    ///
    /// Without `--on-lost`, a lost lease triggers `--on-failure` only for a job that `runs_once`. The
    /// hook of any other run may be a rollback, and a host that was frozen would undo the next deployment.
    fn run_failure_hook(
        &self,
        outcome: &Outcome,
        result: &RunResult,
        runs_once: bool,
        events: &mut Events,
    ) {
        let hook = match outcome {
            Outcome::Interrupted(_) => return,
            Outcome::Lost(..) if self.epilogue.on_lost.is_some() || !runs_once => Hook::Lost,
            _ => Hook::Failure,
        };

        let key = &self.grant.key;
        let reason = match outcome {
            Outcome::Ended(ended) if result.reason.is_none() => {
                Some(format!("the job under \"{key}\" failed: {ended}"))
            }
            _ => result.reason.clone(),
        };
        self.run_hook(hook, result, reason.as_deref(), events);
    }

    fn run_hook(&self, hook: Hook, result: &RunResult, reason: Option<&str>, events: &mut Events) {
        let mut variables = grant_variables(self.grant);
        variables.push(("DBLOCK_RAN_MS", to_millis(self.held).to_string()));
        variables.extend(self.due_times.env_variables());

        let call = HookCall {
            outcome: result.ending.as_str(),
            reason,
            variables,
        };
        self.epilogue
            .run_hook(hook, call, self.console, Some(events));
    }
}
