//! The lines for which cron may ignore the whole crontab, start nothing, or start a job at other times.
//!
//! Another scheduler, such as supercronic, may accept them, so they are not among the table's errors.

use super::shells::check_shells;
use super::time_fields::{Unreadable, backward_ranges, items_with_weekday_seven, unreadable_times};
use crate::cli::CrontabFormat as Format;
use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::{COMMAND_MAX, JobLine};
use crate::crontab::read::table::{Table, written_variables};

/// Returns a note on each line that this host's cron would refuse or misread, in the order of the lines.
pub(crate) fn check_refused_lines(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut notes = check_shells(table, host);
    for job in &table.jobs {
        notes.extend(check_time_fields(job, host));
    }
    if is_for_debian(table.format, host) {
        notes.extend(table.jobs.iter().filter_map(check_command_length));
        notes.extend(check_variables(table, true));
    }

    notes.sort_by_key(|note| note.line);
    notes
}

/// Returns whether this host's cron starts no job of a crontab, because it cannot read one of its lines.
pub(crate) fn is_ignored_by_cron(table: &Table<'_>, host: &dyn CronHost) -> bool {
    let is_unreadable = |job: &JobLine<'_>| {
        !unreadable_times(job, false).is_empty()
            || check_command_length(job).is_some()
            || job.user.is_some_and(|user| !host.has_user(user))
    };
    is_for_debian(table.format, host)
        && (!table.errors.is_empty()
            || table.jobs.iter().any(is_unreadable)
            || !check_variables(table, true).is_empty())
}

/// Returns the advice on variables for a host without Debian's cron, since other hosts may have it.
pub(super) fn advice_on_variables(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    if table.format == Format::Busybox || host.has_debian_cron() {
        return Vec::new();
    }
    // Some crons accept an empty value. In a user's crontab it cannot go unnoticed, because
    // Debian's crontab(1) refuses it.
    check_variables(table, table.format == Format::System)
}

fn is_for_debian(format: Format, host: &dyn CronHost) -> bool {
    format != Format::Busybox && host.has_debian_cron()
}

pub(super) fn check_time_fields(job: &JobLine<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let is_cronie_possible = job.format != Format::Busybox && !host.has_debian_cron();
    let consequence = match job.format {
        Format::Busybox => "may skip the job or start it at the wrong times",
        Format::User | Format::System => "may ignore the whole crontab",
    };

    let mut notes = Vec::new();
    for Unreadable { what, remedy } in unreadable_times(job, is_cronie_possible) {
        notes.push(job.note(format!(
            "cron does not understand {what}, and {consequence}; {remedy}"
        )));
    }

    if job.format == Format::Busybox {
        for Unreadable { what, remedy } in items_with_weekday_seven(job) {
            notes.push(job.note(format!(
                "BusyBox's crond has no weekday 7, so {what} matches every day; {remedy}"
            )));
        }
    } else if host.has_debian_cron() {
        for Unreadable { what, remedy } in backward_ranges(job) {
            notes.push(job.note(format!(
                "to Debian's cron, {what} runs backwards and matches nothing; {remedy}"
            )));
        }
    }
    notes
}

fn check_command_length(job: &JobLine<'_>) -> Option<LineNote> {
    // To cron, a comment and the text after a `%` are part of the command.
    let length = job.command.len() + job.tail.trim_end_matches('\n').len();
    if length <= COMMAND_MAX {
        return None;
    }

    Some(job.note(format!(
        "this command is {length} bytes long, and Debian's cron ignores the whole crontab if a \
         command is longer than {COMMAND_MAX} bytes; move the command into a script"
    )))
}

fn check_variables(table: &Table<'_>, refuses_empty_value: bool) -> Vec<LineNote> {
    let mut notes = Vec::new();
    for (line, _, value) in written_variables(&table.lines) {
        let remedy = match value.chars().next() {
            None if refuses_empty_value => "use \"\" for an empty value",
            Some(quote @ ('"' | '\'')) if !ends_at_closing_quote(value, quote) => {
                "put the whole value inside one pair of quotes, and put any comment on a line of \
                 its own"
            }
            _ => continue,
        };
        let text = format!(
            "Debian's cron cannot read this variable, and refuses the whole crontab; {remedy}"
        );
        notes.push(LineNote::new(line, text));
    }
    notes
}

/// For a value that begins with `quote`: true for `"a b"`, false for `"a b` and `"a" # b`.
fn ends_at_closing_quote(value: &str, quote: char) -> bool {
    value[1..]
        .split_once(quote)
        .is_some_and(|(_, rest)| rest.is_empty())
}
