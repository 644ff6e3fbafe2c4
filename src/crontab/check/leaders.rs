//! Finds the mistakes in `--after` that take more than one line to see.

use std::collections::HashMap;

use crate::crontab::note::LineNote;
use crate::crontab::read::scheduled::{ExpectedJob, expected_jobs};
use crate::crontab::read::table::Table;
use crate::lock::Key;
use crate::schedule::chain_of_keys;

/// Returns the scheduled jobs, or none if no line has `--after`, which is quick to see.
pub(crate) fn jobs_if_any_follows<'a>(table: &'a Table<'a>) -> Vec<ExpectedJob<'a>> {
    if !table.jobs.iter().any(|job| job.command.contains("--after")) {
        return Vec::new();
    }
    expected_jobs(table).unwrap_or_default()
}

/// Returns a note on each job that comes after itself, by way of others.
pub(super) fn check_cycles(table: &Table<'_>) -> Vec<LineNote> {
    let jobs = jobs_if_any_follows(table);
    let leaders: HashMap<_, _> = jobs.iter().map(|job| (&job.key, job.leaders())).collect();
    let leaders_of = |key: &Key| leaders.get(key).copied().unwrap_or_default();

    let mut notes = Vec::new();
    for job in &jobs {
        // A job's own key is a usage error, which has its own note.
        let leads_back = |leader: &&Key| {
            **leader != job.key && chain_of_keys(leaders_of(leader), leaders_of).contains(&&job.key)
        };
        if let Some(leader) = job.leaders().iter().find(leads_back) {
            let text = format!(
                "\"{}\" runs after \"{leader}\", which in turn runs after it, so neither will \
                 run; remove --after from one of these jobs",
                job.key
            );
            notes.push(LineNote::new(job.lines[0], text));
        }
    }
    notes
}
