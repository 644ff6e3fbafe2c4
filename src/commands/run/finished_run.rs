//! What `--report` and the hooks are told about a run that got its lock.

use std::time::Duration;

use super::epilogue::{Hook, HookCall};
use super::held_run::HeldRun;
use super::result::RunResult;
use super::variables::grant_variables;
use crate::job::outcome::Outcome;
use crate::lease::events::Events;
use crate::lock::to_millis;
use crate::output::Console;
use crate::system::clock;
use crate::views::{DueTimes, RunOutcome, RunReport};

pub(super) struct FinishedRun<'a> {
    run: &'a HeldRun,
    console: Console,
    /// Set only with `--report`.
    acquired_at: Option<String>,
    held: Duration,
}

impl<'a> FinishedRun<'a> {
    pub(super) fn new(run: &'a HeldRun, console: Console, acquired_at: Option<String>) -> Self {
        Self {
            run,
            console,
            acquired_at,
            held: run.time_held(clock::now()),
        }
    }

    pub(super) fn write_report(&self, result: &RunResult) {
        let grant = &self.run.granted.grant;
        let report = RunReport {
            outcome: RunOutcome::Ended(result.ending),
            status: result.exit.status(),
            signal: result.exit.signal(),
            key: &grant.key,
            slot: Some(grant.slot),
            owner: Some(&grant.owner),
            token: Some(grant.token),
            acquired_at: self.acquired_at.clone(),
            waited_ms: to_millis(self.run.waited),
            held_ms: Some(to_millis(self.held)),
            renewals: self.run.renewals,
            reason: result.reason.clone(),
            interrupted: result.was_interrupted(),
            holder: None,
            due: DueTimes::from_start(self.run.start.as_ref()),
        };
        self.run.spec.epilogue.write_report(&report, self.console);
    }

    /// Runs `--on-lost` or `--on-failure`, unless a signal ended the run before its job began.
    ///
    /// Without `--on-lost`, a lost lease triggers `--on-failure` only for a job that `runs_once`. The
    /// hook of any other run may be a rollback, and a host that was frozen would undo the next deployment.
    pub(super) fn run_failure_hook(
        &self,
        outcome: &Outcome,
        result: &RunResult,
        events: &mut Events,
    ) {
        let spec = &self.run.spec;
        let hook = match outcome {
            Outcome::Interrupted(_) => return,
            Outcome::Lost(..) if spec.epilogue.on_lost.is_some() || !spec.plan.runs_once => {
                Hook::Lost
            }
            _ => Hook::Failure,
        };

        let key = &self.run.granted.grant.key;
        let reason = match outcome {
            Outcome::Ended(ended) if result.reason.is_none() => {
                Some(format!("the job under \"{key}\" failed: {ended}"))
            }
            _ => result.reason.clone(),
        };
        self.run_hook(hook, result, reason.as_deref(), events);
    }

    pub(super) fn run_hook(
        &self,
        hook: Hook,
        result: &RunResult,
        reason: Option<&str>,
        events: &mut Events,
    ) {
        let mut variables = grant_variables(&self.run.granted.grant);
        variables.push(("DBLOCK_RAN_MS", to_millis(self.held).to_string()));
        variables.extend(DueTimes::from_start(self.run.start.as_ref()).env_variables());

        let call = HookCall {
            outcome: result.ending.as_str(),
            reason,
            variables,
        };
        let epilogue = &self.run.spec.epilogue;
        epilogue.run_hook(hook, call, self.console, Some(events));
    }
}
