//! The advice that depends on what the configuration file adds to a line.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::launch::Launch;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::scheduled::times_of;
use crate::crontab::read::table::Table;
use crate::crontab::read::times::every_value;

/// The options that keep a second host from running a job which the first has just finished.
const AGAINST_A_SECOND_RUN: [&str; 4] = ["every", "once", "once-per", "at-least"];

/// The options that `--every` refuses, or gives another meaning.
const UNFIT_FOR_EVERY: [&str; 7] = [
    "no-wait",
    "order",
    "reentrant",
    "service",
    "shared",
    "slots",
    "wait",
];

/// A more frequent job is likely to be a worker, which may run as often as it likes.
const DAY: Duration = Duration::from_secs(86_400);

/// Returns the advice, in the order of its lines.
///
/// An error in the settings is reported once, and not at all if it is in `reported_errors`.
pub(crate) fn advice_on_settings(
    table: &Table<'_>,
    host: &dyn CronHost,
    mut reported_errors: BTreeSet<String>,
) -> Vec<LineNote> {
    let mut notes = Vec::new();
    for (job, locked) in locked_lines(table) {
        if let Some(launch) = Launch::from_locked(job, &locked)
            && let Some(why) = host.why_settings_fail(&launch, &option_arguments(&locked))
            && reported_errors.insert(why.clone())
        {
            notes.push(job.note(format!("dblock would not start this job: {why}")));
        }
    }

    notes.extend(
        find_repeated_jobs(table, host)
            .iter()
            .map(RepeatedJob::note),
    );
    notes.sort_by_key(|note| note.line);
    notes
}

/// Returns the part of [`advice_on_settings`] that tells the user to add `--every`.
pub(super) fn check_entries_that_need_every(
    table: &Table<'_>,
    host: &dyn CronHost,
) -> Vec<LineNote> {
    find_repeated_jobs(table, host)
        .iter()
        .filter(|repeated| repeated.every.is_some())
        .map(RepeatedJob::note)
        .collect()
}

/// A daily or rarer job that each host may run in turn.
struct RepeatedJob<'a> {
    job: &'a JobLine<'a>,
    /// The value of `--every` that would prevent it, if the entry can take that option.
    every: Option<String>,
}

impl RepeatedJob<'_> {
    fn note(&self) -> LineNote {
        let mut text =
            "without --every, this job may run several times, on one host after another".to_owned();
        if let Some(every) = &self.every {
            text += &format!(
                "; to run it only once, add --every '{every}'; if every host should run it, put \
                 '# dblock: skip' above it"
            );
        }
        self.job.note(text)
    }
}

fn find_repeated_jobs<'a>(table: &'a Table<'_>, host: &dyn CronHost) -> Vec<RepeatedJob<'a>> {
    let lines = locked_lines(table);
    let mut uses_of_keys = HashMap::new();
    for (_, locked) in &lines {
        *uses_of_keys.entry(locked.value("key")).or_insert(0) += 1;
    }

    let mut repeated = Vec::new();
    for (job, locked) in &lines {
        if let Ok(Some(times)) = times_of(job)
            && times.period >= DAY
            && !job.has_own_skip_comment()
            && may_run_on_each_host(job, locked, host)
        {
            // Of two scheduled jobs with one key, only one would run.
            let has_own_key = uses_of_keys[&locked.value("key")] == 1;
            let every = if has_own_key && !has_any_option(locked, &UNFIT_FOR_EVERY) {
                let times = locked.times_behind_date_test(job, &times).unwrap_or(times);
                Some(every_value(job, [&times]))
            } else {
                None
            };
            repeated.push(RepeatedJob { job, every });
        }
    }
    repeated
}

fn locked_lines<'a>(table: &'a Table<'_>) -> Vec<(&'a JobLine<'a>, LockedCommand<'a>)> {
    table
        .jobs
        .iter()
        .filter_map(|job| Some((job, LockedCommand::parse(job)?)))
        .collect()
}

fn option_arguments(locked: &LockedCommand<'_>) -> Vec<String> {
    let words = locked.options.iter().map(|option| match &option.value {
        Some(value) => format!("--{}={value}", option.name),
        None => format!("--{}", option.name),
    });
    words.collect()
}

fn has_any_option(locked: &LockedCommand<'_>, options: &[&str]) -> bool {
    options.iter().any(|name| locked.option(name).is_some())
}

fn may_run_on_each_host(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    host: &dyn CronHost,
) -> bool {
    // A lock on this host alone is meant for a job that each host runs.
    if locked.option("local").is_some() || has_any_option(locked, &AGAINST_A_SECOND_RUN) {
        return false;
    }

    match (&Launch::from_locked(job, locked), locked.value("key")) {
        // A key that the shell computes may be one for each host.
        (_, Some(key)) if key.contains(['$', '`']) => false,
        (Some(launch), Some(key)) => !host.has_any_default(launch, key, &AGAINST_A_SECOND_RUN),
        _ => true,
    }
}
