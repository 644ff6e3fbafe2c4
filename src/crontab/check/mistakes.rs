//! Finds the mistakes in a crontab's lines with dblock.

use std::collections::{HashMap, HashSet};

use super::calls::{has_process_substitution, mistake_in_call};
use super::dated_jobs::check_starts_before_date_tests;
use super::leaders::check_cycles;
use crate::crontab::host::{CronHost, StoreSetting, path_of_job};
use crate::crontab::note::LineNote;
use crate::crontab::read::arguments::position_of_dblock;
use crate::crontab::read::directives::{NamedKeys, named_keys};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::launch::Launch;
use crate::crontab::read::locked::{LockedCommand, calls_of_dblock};
use crate::crontab::read::scheduled::{ScheduledLine, scheduled_lines_by_job};
use crate::crontab::read::table::Table;

/// Returns the problems, in the order of their lines.
pub(crate) fn find_mistakes(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut problems = table.errors.clone();
    let mut refused_lines = HashSet::new();
    let named = named_keys(table);
    for job in &table.jobs {
        if let Some(why) = usage_error(job, &named, host) {
            problems.push(job.note(format!("dblock would exit with status 64: {why}")));
            refused_lines.insert(job.line);
        }
        problems.extend(job.percent_cut_warning());
        if let Some(locked) = LockedCommand::parse(job) {
            problems.extend(locked.warning_of_unlocked_part(job));
        }
        problems.extend(why_cannot_start(job, host));
    }

    match scheduled_lines_by_job(table) {
        Ok(jobs) => {
            for mismatch in check_every_fits_times(&jobs) {
                if !refused_lines.contains(&mismatch.line) {
                    problems.push(mismatch);
                }
            }
            problems.extend(check_starts_before_date_tests(&jobs));
            problems.extend(check_shared_keys(&jobs));
            problems.extend(check_cycles(table));
        }
        Err(problem) => problems.push(problem),
    }

    problems.sort_by_key(|note| note.line);
    problems
}

/// Returns why dblock would refuse the arguments that a line gives it.
fn usage_error(job: &JobLine<'_>, named: &NamedKeys, host: &dyn CronHost) -> Option<String> {
    if has_process_substitution(job) {
        return None;
    }

    let calls = calls_of_dblock(job, named);
    if let Some(why) = calls.iter().find_map(|call| mistake_in_call(job, call)) {
        return Some(why);
    }

    let launch = Launch::from_locked(job, &LockedCommand::parse(job)?)?;
    match host.store_setting(&launch) {
        StoreSetting::Refused(why) => Some(why),
        _ => None,
    }
}

/// Returns why a line's dblock would not start, or could not log in.
fn why_cannot_start(job: &JobLine<'_>, host: &dyn CronHost) -> Option<LineNote> {
    let program = &job.tokens[position_of_dblock(&job.tokens)?].text;
    let path = path_of_job(job, host);
    if !program.contains(['$', '~']) && !host.finds_program(program, path) {
        return Some(job.note(format!(
            "cron cannot find {program} with PATH={path}; use the full path to the program"
        )));
    }

    let locked = LockedCommand::parse(job);
    let config = locked
        .as_ref()
        .and_then(|locked| locked.value("config"))
        .or(job.variable("DBLOCK_CONFIG"));
    let password_file = job.variable("DBLOCK_PASSWORD_FILE");
    let launch = locked
        .as_ref()
        .and_then(|locked| Launch::from_locked(job, locked))
        .or_else(|| Launch::from_store_options(job, &[]))?;
    let why = host.why_password_is_unreadable(&launch, password_file, config)?;
    Some(job.note(why))
}

/// Returns a note on each line whose `--every` does not fit the time fields of its job.
fn check_every_fits_times(jobs: &[Vec<ScheduledLine<'_>>]) -> Vec<LineNote> {
    let mut problems = Vec::new();
    for lines in jobs {
        for line in lines {
            if let Some(right) = line.corrected_every(lines)
                && let Some(given) = line.locked.value("every")
            {
                let text = format!(
                    "--every '{given}' differs from the time fields of this entry; change \
                        it to '{right}'"
                );
                problems.push(line.job.note(text));
            }
        }
    }
    problems
}

/// Returns a note on each job that has the key of an earlier one in the same store.
fn check_shared_keys(jobs: &[Vec<ScheduledLine<'_>>]) -> Vec<LineNote> {
    let mut first_lines = HashMap::new();
    let mut problems = Vec::new();
    for ScheduledLine { job, locked, .. } in jobs.iter().filter_map(|lines| lines.first()) {
        // A key with a variable is known only when cron runs the line.
        let Some(key) = locked.value("key").filter(|key| !key.contains('$')) else {
            continue;
        };

        let store = locked.value("url").or(job.variable("DBLOCK_URL"));
        let first = *first_lines.entry((store, key)).or_insert(job.line);
        if first != job.line {
            problems.push(job.note(format!(
                "line {first} uses the key {key} for a different job, so only one of the two jobs \
                 will run; give each job its own key"
            )));
        }
    }
    problems
}
