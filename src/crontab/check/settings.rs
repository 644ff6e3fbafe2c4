//! The advice that depends on what the configuration file adds to a line. It changes no exit status.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::launch::Launch;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::scheduled::times_of;
use crate::crontab::read::table::Table;
use crate::crontab::read::times::every_value;

/// The options that keep a second host from running a job which the first has just finished.
const AGAINST_A_SECOND_RUN: [&str; 4] = ["every", "once", "once-per", "at-least"];

/// The options that `--every` refuses, or gives another meaning.
const UNFIT_FOR_EVERY: [&str; 6] = ["no-wait", "order", "reentrant", "shared", "slots", "wait"];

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
    let lines: Vec<_> = table
        .jobs
        .iter()
        .filter_map(|job| Some((job, LockedCommand::parse(job)?)))
        .collect();
    let mut uses_of_keys = HashMap::new();
    for (_, locked) in &lines {
        *uses_of_keys.entry(locked.value("key")).or_insert(0) += 1;
    }

    let mut notes = Vec::new();
    for (job, locked) in &lines {
        let launch = Launch::from_locked(job, locked);
        if let Some(launch) = &launch
            && let Some(why) = host.why_settings_fail(launch, &option_arguments(locked))
            && reported_errors.insert(why.clone())
        {
            notes.push(job.note(format!("dblock would not start this job: {why}")));
        }
        if let Ok(Some(times)) = times_of(job)
            && times.period >= DAY
            && may_run_on_each_host(locked, launch.as_ref(), host)
        {
            let mut text =
                "without --every, this job may run several times, on one host after another"
                    .to_owned();
            // Of two scheduled jobs with one key, only one would run.
            if uses_of_keys[&locked.value("key")] == 1 && !has_any_option(locked, &UNFIT_FOR_EVERY)
            {
                let times = locked.times_behind_date_test(job, &times).unwrap_or(times);
                text += &format!(
                    "; to run it only once, add --every '{}'",
                    every_value(job, [&times])
                );
            }
            notes.push(job.note(text));
        }
    }
    notes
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
    locked: &LockedCommand<'_>,
    launch: Option<&Launch<'_>>,
    host: &dyn CronHost,
) -> bool {
    // A lock on this host alone is meant for a job that each host runs.
    if locked.option("local").is_some() || has_any_option(locked, &AGAINST_A_SECOND_RUN) {
        return false;
    }

    match (launch, locked.value("key")) {
        // A key that the shell computes may be one for each host.
        (_, Some(key)) if key.contains(['$', '`']) => false,
        (Some(launch), Some(key)) => !host.has_any_default(launch, key, &AGAINST_A_SECOND_RUN),
        _ => true,
    }
}
