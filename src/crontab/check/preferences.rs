//! Finds a list of preferred hosts that has no effect.

use std::net::IpAddr;

use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::locked::{LockedCommand, calls_dblock_run};
use crate::crontab::read::table::Table;
use crate::crontab::read::variables::PREFER;
use crate::schedule::{Preference, is_name_of};

pub(super) fn check_preferred_hosts(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut notes = notes_on_variables(table, host);
    notes.extend(notes_on_commands(table, host));
    notes
}

/// Checks the crontab's `DBLOCK_PREFER=…` lines.
fn notes_on_variables(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut notes = Vec::new();
    let assignments = table.variables.all_values(PREFER);
    let first_run = table.jobs.iter().find(|job| calls_dblock_run(job));
    for (at, &(line, list)) in assignments.iter().enumerate() {
        let next_line = match assignments.get(at + 1) {
            Some(&(next_line, _)) => next_line,
            None => usize::MAX,
        };
        let start = table.jobs.partition_point(|job| job.line < line);
        let end = table.jobs.partition_point(|job| job.line < next_line);
        let below = &table.jobs[start..end];

        // Any job below the variable may be a script that calls dblock. But if all visible calls of
        // dblock are above the variable, the user meant the variable for those calls.
        let has_run_above = first_run.is_some_and(|job| job.line < line);
        let is_misplaced =
            below.is_empty() || (has_run_above && !below.iter().any(calls_dblock_run));
        if is_misplaced && !list.is_empty() {
            let text = format!(
                "{PREFER} applies only to the jobs below it, and none of those uses dblock; move \
                 it above the jobs that do"
            );
            notes.push(LineNote::new(line, text));
        }

        if let Some(text) = unmatched_host_warning(PREFER, list, host) {
            notes.push(LineNote::new(line, text));
        }
    }
    notes
}

/// Checks each job's `--prefer`, and any `DBLOCK_PREFER=…` before its `dblock run`.
fn notes_on_commands(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut notes = Vec::new();
    for job in &table.jobs {
        let Some(locked) = LockedCommand::parse(job) else {
            continue;
        };
        let assigned = locked
            .before
            .iter()
            .find_map(|word| word.text.strip_prefix(PREFER)?.strip_prefix('='));

        for (setting, list) in [("--prefer", locked.value("prefer")), (PREFER, assigned)] {
            // The shell expands `$` and backticks in a command, whereas cron leaves them in a
            // crontab variable.
            if let Some(list) = list
                && !list.contains(['$', '`'])
                && let Some(text) = unmatched_host_warning(setting, list, host)
            {
                notes.push(job.note(text));
            }
        }
    }
    notes
}

/// Returns a warning about the first name in `list` that cannot match any host, such as an IP
/// address.
fn unmatched_host_warning(setting: &str, list: &str, host: &dyn CronHost) -> Option<String> {
    let name =
        Preference::names(list).find(|name| is_address(name, host) || !may_be_host_name(name))?;

    let why = if name.contains(['$', '`']) {
        "cron does not expand it"
    } else if is_address(name, host) {
        "it is an address rather than a host name"
    } else {
        "it is not a host name"
    };
    Some(format!(
        "{name} in {setting} matches no host, because {why}; use the names that hostname(1) \
         prints, separated by commas"
    ))
}

fn is_address(name: &str, host: &dyn CronHost) -> bool {
    name.parse::<IpAddr>().is_ok() || (name == "localhost" && !is_name_of(name, host.name()))
}

fn may_be_host_name(name: &str) -> bool {
    name.chars()
        .all(|c| c.is_alphanumeric() || "-_.".contains(c))
}
