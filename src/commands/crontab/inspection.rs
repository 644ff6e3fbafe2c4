//! Checks the stores of a crontab and declares its jobs for `--install`, with the user and
//! environment that cron will use.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use anyhow::{Context as _, Error};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::as_cron::run_as_cron;
use super::declare;
use super::machine::{Account, Machine};
use super::store_trial::{Findings, examine_store, stored_conversions, with_advice_for_cron};
use crate::commands::session::Session;
use crate::config::ConfigError;
use crate::crontab::{
    CronHost as _, ExpectedJob, KeyDoubt, Launch, StoreSetting, StoredJob, StoredJobs,
};
use crate::lock::Key;
use crate::output::Console;
use crate::problem::problem;
use crate::records::Conversion;
use crate::schedule::Declarer;
use crate::system::{clock, fork};

/// The stores that the jobs of a crontab use.
pub(super) struct Stores<'a> {
    pub machine: &'a Machine,
    pub declarer: Declarer,
    pub console: Console,
    /// How to connect to a store if no job in the crontab uses one.
    pub fallback: Launch<'a>,
}

/// The results of inspecting all stores.
#[derive(Default)]
pub(super) struct Inspection {
    /// What to say about each store.
    pub stores: BTreeSet<String>,
    /// The doubts about keys, each with the index of its job in the list of expected jobs.
    pub key_doubts: Vec<(usize, KeyDoubt)>,
    /// What to say after the declaration.
    pub remarks: BTreeSet<String>,
    /// The keys that `remarks` names as no longer in the crontab.
    pub removed_keys: BTreeSet<Key>,
    /// The indices of the jobs for which `--keep-output` makes sense.
    pub may_keep_output: BTreeSet<usize>,
    /// Whether the settings name a preferred host.
    pub has_preference: bool,
    /// The answers given when this crontab was converted before, by host.
    pub conversions: BTreeMap<String, Conversion>,
}

impl Inspection {
    fn add_removed_jobs(&mut self, stored: &StoredJobs<'_>, open_doubts: &[KeyDoubt]) {
        for (key, remark) in declare::removed_job_remarks(stored, open_doubts) {
            self.removed_keys.insert(key);
            self.remarks.insert(remark);
        }
    }

    /// The conversions come oldest first, so each host's latest stays.
    fn add_conversions(&mut self, conversions: Vec<Conversion>) {
        for conversion in conversions {
            self.conversions.insert(conversion.host.clone(), conversion);
        }
    }
}

impl Stores<'_> {
    /// Fails unless each job could take its lock.
    pub(super) fn inspect(&self, jobs: &[ExpectedJob<'_>]) -> Result<Inspection, Error> {
        let mut inspection = Inspection::default();
        let launches = group_by_launch(jobs, self.machine);

        let has_settings_of_fallback = launches
            .iter()
            .any(|(launch, _)| launch.settings() == self.fallback.settings());
        if !has_settings_of_fallback {
            let (known, conversions) = self.read_fallback_store().unwrap_or_default();
            let stored = StoredJobs::new(&known, jobs, self.declarer.crontab);
            inspection.add_removed_jobs(&stored, &[]);
            if launches.is_empty() {
                inspection.add_conversions(conversions);
            }
        }

        for (launch, indices) in launches {
            let account = self.account(launch)?;
            let keys: Vec<_> = indices.iter().map(|index| &jobs[*index].key).collect();
            let findings = self.examine_as_cron(launch, &account, &keys)?;
            inspection
                .stores
                .insert(describe_findings(&findings, &account));

            let stored = StoredJobs::new(&findings.known, jobs, self.declarer.crontab);
            let mut open_doubts = Vec::new();
            for index in indices {
                let job = &jobs[index];
                if findings.open_to_kept_output.contains(job.key.as_str()) {
                    inspection.may_keep_output.insert(index);
                }
                if let Some(key_doubt) = stored.key_doubt(job) {
                    if !job.is_named {
                        open_doubts.push(key_doubt.clone());
                    }
                    inspection.key_doubts.push((index, key_doubt));
                }
            }

            inspection.add_removed_jobs(&stored, &open_doubts);
            inspection.has_preference |= findings.has_preference;
            inspection.add_conversions(findings.conversions);
        }

        for job in jobs.iter().filter(|job| job.launch.is_none()) {
            let key = &job.key;
            inspection.remarks.insert(format!(
                "\"{key}\" is not declared, because dblock can't tell which store the job uses \
                 until the job runs"
            ));
        }
        Ok(inspection)
    }

    fn examine_as_cron(
        &self,
        launch: &Launch<'_>,
        account: &Account,
        keys: &[&Key],
    ) -> Result<Findings, Error> {
        let file = self.machine.file_for_settings(launch.user);
        run_as_cron(launch, account, self.machine, self.console, |session| {
            examine_store(session, launch, keys, &self.declarer)
                .map_err(|error| with_advice_for_cron(error, account, file))
        })
        .with_context(|| {
            format!(
                "cron would not be able to run the jobs of user {}",
                account.name
            )
        })
    }

    /// Reads the jobs and the answers in the store that the crontab has used before, or would use.
    fn read_fallback_store(&self) -> Option<(Vec<StoredJob>, Vec<Conversion>)> {
        self.ask_fallback_store(|session| {
            let known = declare::stored_jobs(session, &self.declarer)?;
            let conversions = stored_conversions(session, &self.declarer);
            Ok((known, conversions.unwrap_or_default()))
        })
    }

    /// Runs a task on the store that no line uses. The crontab does not need that store, so errors
    /// are ignored.
    fn ask_fallback_store<T: Serialize + DeserializeOwned>(
        &self,
        task: impl FnOnce(&mut Session) -> Result<T, Error>,
    ) -> Option<T> {
        let account = self.account(&self.fallback).ok()?;
        let in_silence = |session: &mut Session| {
            fork::redirect_streams_to_null();
            task(session)
        };
        run_as_cron(
            &self.fallback,
            &account,
            self.machine,
            self.console,
            in_silence,
        )
        .ok()
    }

    /// Declares the jobs and stores the new answers. Returns the messages for the user.
    pub(super) fn declare(
        &self,
        jobs: &[ExpectedJob<'_>],
        answers: Option<&Conversion>,
    ) -> Result<Vec<String>, Error> {
        let launches = group_by_launch(jobs, self.machine);
        // The other hosts also have to learn that no job gets a lock.
        if launches.is_empty() && answers.is_some() {
            self.ask_fallback_store(|session| self.store_answers(session, answers));
        }

        let count: usize = launches.iter().map(|(_, indices)| indices.len()).sum();
        let now = clock::host_time();
        let mut messages = self.ask_each_store(jobs, launches, |session, jobs_of_store| {
            let notices = declare::declare(session, jobs_of_store, &self.declarer, now)?;
            self.store_answers(session, answers)?;
            Ok(notices)
        })?;

        messages.insert(0, format!("jobs declared: {count}"));
        Ok(messages)
    }

    /// Returns what [`Self::declare`] would say about the jobs that get new times.
    pub(super) fn preview_moves(&self, jobs: &[ExpectedJob<'_>]) -> Result<Vec<String>, Error> {
        let launches = group_by_launch(jobs, self.machine);
        let now = clock::host_time();
        self.ask_each_store(jobs, launches, |session, jobs_of_store| {
            declare::preview_moves(session, jobs_of_store, &self.declarer, now)
        })
    }

    /// Runs a task with each store and its jobs, and returns the messages of all.
    fn ask_each_store<'j>(
        &self,
        jobs: &'j [ExpectedJob<'j>],
        launches: Vec<(&Launch<'_>, Vec<usize>)>,
        task: impl Fn(&mut Session, Vec<&'j ExpectedJob<'j>>) -> Result<Vec<String>, Error>,
    ) -> Result<Vec<String>, Error> {
        let mut messages = Vec::new();
        for (launch, indices) in launches {
            let account = self.account(launch)?;
            let in_silence = |session: &mut Session| {
                // The inspection has printed the warnings about the settings.
                fork::redirect_streams_to_null();
                task(session, indices.iter().map(|index| &jobs[*index]).collect())
            };
            let of_store = run_as_cron(launch, &account, self.machine, self.console, in_silence)?;
            messages.extend(of_store);
        }
        Ok(messages)
    }

    fn store_answers(
        &self,
        session: &mut Session,
        answers: Option<&Conversion>,
    ) -> Result<(), Error> {
        let Some(answers) = answers else {
            return Ok(());
        };
        let key = Conversion::key(self.declarer.crontab);
        session.ask(|store| store.amend(&key, |rows, now| answers.write(&key, rows, now)))?;
        Ok(())
    }

    fn account(&self, launch: &Launch<'_>) -> Result<Account, ConfigError> {
        self.machine.account(launch.user).ok_or_else(|| {
            let name = launch.user.unwrap_or_default();
            ConfigError::Config(problem!("user {name} does not exist on this host"))
        })
    }
}

fn describe_findings(findings: &Findings, account: &Account) -> String {
    let mut text = format!(
        "cron jobs can use {} when they run as user {}",
        findings.store, account.name
    );
    if findings.is_lock_file {
        text += "; note that a lock file only protects jobs on this host";
    }
    if let Some(user) = &account.user
        && user.dir != account.home
    {
        let tried = account.home.display();
        let real = user.dir.display();
        text += &format!("; this check used your HOME ({tried}), but cron sets HOME to {real}");
    }
    text
}

/// Groups the jobs by how they connect to a store. Returns each group's launch and job indices.
fn group_by_launch<'a>(
    jobs: &'a [ExpectedJob<'a>],
    machine: &Machine,
) -> Vec<(&'a Launch<'a>, Vec<usize>)> {
    let mut groups = BTreeMap::new();
    // Most lines have the same settings, which are then read only once.
    let mut has_command_by_settings = HashMap::new();
    for (index, job) in jobs.iter().enumerate() {
        let Some(launch) = &job.launch else { continue };
        let has_command = *has_command_by_settings
            .entry(launch.store_identity(false))
            .or_insert_with(|| may_have_password_command(launch, machine));

        let identity = launch.store_identity(has_command);
        let (tested, indices) = groups.entry(identity).or_insert((launch, Vec::new()));
        // The store is tested once, so that has to be for the line that demands the most of it.
        if launch.needs_durable_record {
            *tested = launch;
        }
        indices.push(index);
    }
    groups.into_values().collect()
}

fn may_have_password_command(launch: &Launch<'_>, machine: &Machine) -> bool {
    match machine.store_setting(launch) {
        StoreSetting::Found {
            has_password_command,
            ..
        } => has_password_command,
        StoreSetting::Missing | StoreSetting::Refused(_) | StoreSetting::Unknown => true,
    }
}
