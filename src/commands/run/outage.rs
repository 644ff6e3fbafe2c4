//! The `--on-failure` hook of a scheduled job whose store is unavailable. The job may wait for hours,
//! so the hook runs during the wait.

use std::time::Duration;

use super::epilogue::{Epilogue, Hook, HookCall};
use crate::alert::TOLERATED_OUTAGE;
use crate::lease::acquire::Refusal;
use crate::lease::events::Events;
use crate::lock::to_millis;
use crate::output::{self, Console};
use crate::schedule::ScheduledStart;
use crate::store::StoreError;
use crate::system::clock::{self, Tick};
use crate::system::signals::Sig;
use crate::views::DueTimes;

pub(super) struct OutageAlarm<'a> {
    epilogue: &'a Epilogue,
    start: Option<&'a ScheduledStart>,
    asked_at: Tick,
    console: Console,
    is_raised: bool,
}

impl<'a> OutageAlarm<'a> {
    pub(super) fn new(
        epilogue: &'a Epilogue,
        start: Option<&'a ScheduledStart>,
        asked_at: Tick,
        console: Console,
    ) -> Self {
        Self {
            epilogue,
            start,
            asked_at,
            console,
            is_raised: false,
        }
    }

    /// Runs the hook once the outage is long enough. Returns the signal that ended the hook, if any.
    pub(super) fn run_hook_if_due(
        &mut self,
        error: &StoreError,
        duration: Duration,
        events: &mut Events,
    ) -> Option<Sig> {
        let start = self.start?;
        if duration < TOLERATED_OUTAGE || self.is_raised {
            return None;
        }
        self.is_raised = true;

        let waited = to_millis(clock::now() - self.asked_at);
        let mut variables = vec![("DBLOCK_WAITED_MS", waited.to_string())];
        variables.extend(DueTimes::from_start(Some(start)).env_variables());

        let reason = output::explain_not_run_yet(&self.epilogue.key, start, error);
        let call = HookCall {
            outcome: "error",
            reason: Some(&reason),
            variables,
        };
        self.epilogue
            .run_hook(Hook::Failure, call, self.console, Some(events))
    }

    /// Returns whether the hook has already run for the outage that caused this refusal.
    pub(super) fn has_run_hook_for(&self, refusal: &Refusal) -> bool {
        self.is_raised && matches!(refusal, Refusal::Failed(_))
    }
}
