//! Finds the date tests that a conversion moves from under the lock to the front of it.
//!
//! Under the lock, a test runs only after any wait, and so perhaps on the next day.

use std::collections::HashMap;

use crate::crontab::read::command::original_command;
use crate::crontab::read::dated_job::DatedJob;
use crate::crontab::read::directives::{NamedKeys, named_keys};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::scheduled::{ScheduledLine, scheduled_lines_by_job};
use crate::crontab::read::table::Table;
use crate::crontab::read::times::{every_value, starts_fit_every};

/// A line whose date test can stand in front of `dblock run`.
pub(in crate::crontab) struct MovableTest {
    pub dated: DatedJob,
    /// The `--every` that names only the days on which the test is true.
    pub every: String,
}

/// Returns the movable tests by line. All lines of a job need the same command under the lock, so
/// either all of them change or none does.
pub(in crate::crontab) fn movable_date_tests(
    table: &Table<'_>,
    may_change: impl Fn(&JobLine<'_>) -> bool,
) -> HashMap<usize, MovableTest> {
    let named = named_keys(table);
    scheduled_lines_by_job(table)
        .unwrap_or_default()
        .iter()
        .filter(|lines| lines.iter().all(|line| may_change(line.job)))
        .filter_map(|lines| movable_tests_of_job(lines, &named))
        .flatten()
        .collect()
}

fn movable_tests_of_job(
    lines: &[ScheduledLine<'_>],
    named: &NamedKeys,
) -> Option<Vec<(usize, MovableTest)>> {
    let mut dated_jobs = Vec::new();
    let mut due_times = Vec::new();
    for ScheduledLine {
        job, locked, times, ..
    } in lines
    {
        if !locked.is_converted(job, named) || locked.date_test().is_some() {
            return None;
        }
        let dated = DatedJob::parse(&original_command(job, locked.command))?;
        due_times.push(times.on_tested_days(job, dated.days)?);
        dated_jobs.push(dated);
    }

    let mut movable = Vec::new();
    for (line, dated) in lines.iter().zip(dated_jobs) {
        let starts = every_value(line.job, lines.iter().map(|line| &line.times));
        let every = every_value(line.job, &due_times);

        // Any other value is the user's choice, and may leave out starts on purpose.
        let given = line.locked.value("every")?;
        let repeats_fields = given == starts && !line.is_every_set_by_comment();
        if !repeats_fields && !starts_fit_every(&every, given, None) {
            return None;
        }

        let every = if repeats_fields { every } else { given.into() };
        movable.push((line.job.line, MovableTest { dated, every }));
    }
    Some(movable)
}
