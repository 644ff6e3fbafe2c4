//! What is wrong with the date test of a scheduled job.

use crate::crontab::note::LineNote;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::scheduled::ScheduledLine;
use crate::crontab::read::table::Table;
use crate::crontab::read::tested_days::has_date_test;
use crate::crontab::write::movable_dates::movable_date_tests;
use crate::script::syntax::span_of;

/// Returns a warning for each entry that tests the date only once it has the lock.
pub(super) fn check_date_tests_under_lock(table: &Table<'_>) -> Vec<LineNote> {
    let movable = movable_date_tests(table, |job| job.marker.is_none());

    let mut notes = Vec::new();
    for job in &table.jobs {
        let Some(locked) = LockedCommand::parse(job) else {
            continue;
        };
        let command = &job.command[span_of(locked.command)];
        if locked.option("every").is_none() || !has_date_test(command) {
            continue;
        }

        let remedy = if movable.contains_key(&job.line) {
            "'dblock crontab --install' moves the test in front of the lock"
        } else {
            "see DATE TESTS in 'man dblock-crontab'"
        };
        notes.push(job.note(format!(
            "this job tests the date under the lock, so if it is held up past midnight, it may be \
             skipped without an alert or run on the wrong day; {remedy}"
        )));
    }
    notes
}

/// Returns a note on each job behind a date test that cron does not start whenever it is due. An
/// edit of the time fields can cause that, and no other `--every` would correct it.
pub(super) fn check_starts_before_date_tests(jobs: &[Vec<ScheduledLine<'_>>]) -> Vec<LineNote> {
    let mut problems = Vec::new();
    for lines in jobs {
        for line in lines {
            if line.locked.date_test().is_some()
                && !line.are_times_known
                && line.misses_due_times(lines)
            {
                problems.push(line.job.note(
                    "cron does not start this entry at all the times in its --every; correct the \
                     time fields or --every",
                ));
            }
        }
    }
    problems
}
