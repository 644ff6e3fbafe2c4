//! What the store expects of a rerun, before its line starts. `dblock run` still decides under the lock, but in
//! `dblock run … >dump.sql` the shell has emptied the file by then.

use anyhow::Error;
use serde::{Deserialize, Serialize};

use super::crontabs::account_of;
use super::environment::variables_of;
use super::report::RerunResult;
use super::search::Found;
use crate::commands::crontab::as_cron::run_with_variables;
use crate::commands::local::scheduled_start::start_now;
use crate::commands::session::Session;
use crate::config;
use crate::crontab::KeyedEntry;
use crate::exit::{Exit, Status};
use crate::lease::call::read_leaders;
use crate::lock::Key;
use crate::output::sentences::explain_rerun_in_pause;
use crate::output::{self, Console};
use crate::records::{Job, StartId};
use crate::schedule::{RerunOptions, RunPolicy, SkipReason, Trigger};
use crate::system::moment::{HostTime, StoreTime};

#[derive(Serialize, Deserialize)]
pub(super) struct Forecast {
    obstacle: Option<Obstacle>,
    /// Why no rerun starts at all, if a command has paused the key.
    pause: Option<String>,
    /// Whether the entry, the settings or the stored job have `--at-most-once`.
    is_at_most_once: bool,
    /// Whether the store has the job, or `None` if it could not be asked.
    is_known: Option<bool>,
    declared_since: Option<StoreTime>,
}

/// Why the job would not start at once.
#[derive(Serialize, Deserialize)]
struct Obstacle {
    explanation: String,
    /// Whether the due time has had a success or a resolution.
    is_done: bool,
    /// Whether it holds for the entry's own times, however long the start waits.
    is_final: bool,
}

impl Forecast {
    /// Returns the forecast for an entry whose store cannot be asked.
    pub(super) fn without_store(entry: &KeyedEntry) -> Self {
        Self {
            obstacle: None,
            pause: None,
            is_at_most_once: entry.is_at_most_once,
            is_known: None,
            declared_since: None,
        }
    }

    /// Asks the store that the entry would use. Call it as the entry's user.
    pub(super) fn for_entry(
        found: &Found,
        key: &Key,
        options: RerunOptions,
    ) -> Result<Self, Error> {
        let Some(store) = &found.entry.store else {
            return Ok(Self::without_store(&found.entry));
        };
        let variables = variables_of(found)?;
        let variables: Vec<_> = variables
            .iter()
            .map(|(name, value)| (name.as_str(), value.clone()))
            .collect();

        let account = account_of(&found.user);
        let read = |session: &mut Session| Self::read(session, key, &found.entry, options);
        run_with_variables(store, &account, &variables, Console::default(), read)
    }

    pub(super) fn read(
        session: &mut Session,
        key: &Key,
        entry: &KeyedEntry,
        options: RerunOptions,
    ) -> Result<Self, Error> {
        let policy = RunPolicy {
            at_most_once: entry.is_at_most_once
                || config::turns_on(session.sources.file()?, key, "at-most-once")?,
            after: entry.after.clone(),
            ..RunPolicy::default()
        };
        let declared = session.ask(|store| store.declarations(Some(key)))?;
        let job = declared.schedules.first();
        let rows = session.rows(key)?;

        let mut forecast = Self {
            obstacle: None,
            pause: rows
                .iter()
                .find(|row| row.is_pause())
                .map(explain_rerun_in_pause),
            is_at_most_once: policy.at_most_once || job.is_some_and(Job::is_at_most_once),
            is_known: Some(job.is_some()),
            declared_since: job.and_then(|job| job.times.declared_since()),
        };
        let Some(job) = job else {
            return Ok(forecast);
        };

        // An entry that was edited since the last run has another due time than the stored job.
        let mut start = start_now(entry.every.clone().unwrap_or_else(|| job.every()), policy);
        start.trigger = Trigger::Rerun(options);
        start.identity.id = StartId::new(start.started.unix_millis(), entry.is_shared);
        start.identity.host = config::claimant(&[], None).host;
        start.admission.leaders = session.ask(|store| read_leaders(store, &entry.after))?;

        if let Some((start, reason)) = job.forecast_rerun(start, &rows) {
            // A rerun doesn't wait for a leader.
            let is_final = reason.is_final() || matches!(reason, SkipReason::HeldBack(_));
            forecast.obstacle = Some(Obstacle {
                explanation: output::explain_skip(key, &start, &reason, &rows).to_string(),
                is_done: matches!(
                    reason,
                    SkipReason::Done { .. } | SkipReason::Resolved { .. }
                ),
                is_final: is_final && entry.every.is_some(),
            });
        }
        Ok(forecast)
    }

    pub(super) fn pause(&self) -> Option<&str> {
        self.pause.as_deref()
    }

    pub(super) fn runs_nothing(&self) -> bool {
        self.obstacle.as_ref().is_some_and(|it| it.is_final)
    }

    /// Returns why `--at-most-once` may not keep the job from a second run for this due time, if it may not.
    pub(super) fn doubt_about_at_most_once(&self, due_at: HostTime) -> Option<&'static str> {
        if !self.is_at_most_once {
            return None;
        }
        let is_before_declaration = Some(due_at.taken_as_store_time()) < self.declared_since;
        match self.is_known {
            Some(true) if !is_before_declaration => None,
            Some(_) => Some(
                "--at-most-once cannot tell whether the job has already run then, under another \
                 key or without dblock",
            ),
            None => Some(
                "dblock cannot ask the store beforehand, and --at-most-once protects the job only \
                 if the store knew its key by then",
            ),
        }
    }

    /// Returns the result of a rerun that leaves its line alone, if the job would not start at once.
    pub(super) fn result_without_a_run(&self, options: RerunOptions) -> Option<RerunResult> {
        let obstacle = self.obstacle.as_ref()?;
        let exit = if obstacle.is_done && !options.force {
            Exit::SUCCESS
        } else {
            Status::Busy.into()
        };
        let message = format!("nothing ran: {}", obstacle.explanation);
        Some(RerunResult { message, exit })
    }
}
