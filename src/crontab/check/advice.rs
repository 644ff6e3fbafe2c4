//! Finds what makes a crontab look better than it is: a failure that counts as a success, an alert
//! that nobody gets, a preference, a time zone or an option without effect, a check that chooses the
//! host, a variable that cron refuses or must not mail, a slip in dblock's arguments, a TTL that outlasts
//! the next run, a job that gives up when it sees dblock in `ps`, or a service whose standbys pile up.
//!
//! Deployments depend on `--strict`, and such a crontab may be meant as it is. So only
//! [`advice_counted_by_strict`] changes an exit status.

use super::calls::advice_on_calls;
use super::dated_jobs::check_date_tests_under_lock;
use super::host_checks::advice_on_host_check;
use super::passwords::check_mailed_passwords;
use super::preferences::check_preferred_hosts;
use super::recipients::check_shared_recipients;
use super::refusals::{advice_on_variables, check_time_fields};
use super::settings::check_entries_that_need_every;
use super::status::check_hidden_statuses;
use crate::cli::{OPTIONS_OF_EVERY, advice_on_missing_every};
use crate::crontab::host::CronHost;
use crate::crontab::note::{Advice, LineNote};
use crate::crontab::read::alert::{Discarded, why_alerts_are_discarded};
use crate::crontab::read::directives::named_keys;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::{LockedCommand, mentions_dblock};
use crate::crontab::read::scheduled::{scheduled_lines_by_job, times_of};
use crate::crontab::read::table::Table;
use crate::durations;

/// Returns the advice, in the order of its lines.
pub(crate) fn collect_advice(table: &Table<'_>, host: &dyn CronHost) -> Vec<Advice> {
    let named = named_keys(table);
    let on_calls = table
        .jobs
        .iter()
        .flat_map(|job| advice_on_calls(job, &named, host));
    let on_host_checks = table
        .jobs
        .iter()
        .filter_map(|job| advice_on_host_check(job, &named));

    let notes = check_alert_delivery(table)
        .chain(check_shared_recipients(table))
        .chain(advice_on_variables(table, host))
        .chain(check_mailed_passwords(table))
        .chain(check_preferred_hosts(table, host))
        .chain(check_unreadable_times(table, host))
        .chain(check_stray_comments(table))
        .chain(check_ignored_zones(table))
        .chain(check_options_without_every(table))
        .chain(check_variables_as_programs(table))
        .chain(check_ttls_beyond_next_run(table))
        .chain(check_archivers_without_exec(table))
        .chain(check_waiting_services(table))
        .chain(check_date_tests_under_lock(table))
        .chain(on_calls)
        .chain(on_host_checks);

    let mut advice: Vec<_> = notes.map(|note| Advice { note, entry: None }).collect();
    advice.extend(check_hidden_statuses(table, host));
    advice.sort_by_key(|advice| advice.note.line);
    advice
}

/// Returns the advice that `--strict` counts as mistakes. It is part of [`collect_advice`] and of
/// the advice on settings.
pub(crate) fn advice_counted_by_strict(table: &Table<'_>, host: &dyn CronHost) -> Vec<LineNote> {
    let mut notes = check_entries_that_need_every(table, host);
    for job in &table.jobs {
        if let Some(why @ (Discarded::DevNull | Discarded::File)) = why_alerts_are_discarded(job) {
            notes.push(note_on_discarded_alerts(job, why));
        }
    }
    notes
}

fn check_alert_delivery<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        Some(note_on_discarded_alerts(
            job,
            why_alerts_are_discarded(job)?,
        ))
    })
}

fn note_on_discarded_alerts(job: &JobLine<'_>, discarded: Discarded) -> LineNote {
    const REMOVE_REDIRECTION: &str = "remove that redirection so that cron can mail the output";
    let (why, remedy) = match discarded {
        Discarded::Mailto(why) => (why, "put MAILTO=ADDRESS above this entry"),
        Discarded::VariableInMailto => (
            "cron does not expand variables in MAILTO (only recent versions of cronie do)",
            "put the actual address in MAILTO",
        ),
        Discarded::DevNull => ("this entry's output goes to /dev/null", REMOVE_REDIRECTION),
        Discarded::File => ("this entry's output goes to a file", REMOVE_REDIRECTION),
        Discarded::MailOnlyOnFailure => (
            "the -n option stops cron from mailing them",
            "remove the -n option",
        ),
        Discarded::Chronic => (
            "chronic and cronic show output only after a failure",
            "run dblock without that wrapper",
        ),
    };

    let mut text = format!(
        "nobody will receive these alerts, because {why}; {remedy}, or send the alerts with \
         --command"
    );
    if discarded == Discarded::File {
        text += "; if something monitors that file, put '# dblock: skip' above this entry";
    }
    job.note(text)
}

fn check_unreadable_times<'a>(
    table: &'a Table<'_>,
    host: &'a dyn CronHost,
) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let why = times_of(job).err()?.text;
        let is_reported_as_mistake =
            LockedCommand::parse(job).is_some_and(|locked| locked.option("every").is_some());
        let is_reported_as_refused = !check_time_fields(job, host).is_empty();
        if is_reported_as_mistake || is_reported_as_refused {
            return None;
        }
        Some(job.note(format!("{why}; cron may refuse the whole crontab")))
    })
}

fn check_stray_comments<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let text = if job.is_directive_stray && LockedCommand::parse(job).is_some() {
            "this comment belongs to a removed or commented-out entry, so it does not affect any \
             entry that uses dblock; delete the comment, or move it down if it is meant for the \
             next job"
        } else if job.skip_owner.is_missing() && !mentions_dblock(job) {
            "this skip comment belongs to an entry that was removed, so it now makes the next job \
             run on every host; delete the comment, or move it down if it is meant for that job"
        } else {
            return None;
        };
        Some(LineNote::new(job.directive_line?, text))
    })
}

fn check_ignored_zones(table: &Table<'_>) -> Vec<LineNote> {
    let mut notes = Vec::new();
    let jobs = scheduled_lines_by_job(table).unwrap_or_default();
    for lines in &jobs {
        for line in lines {
            if let Some(every) = line.every_without_ignored_zone(lines) {
                notes.push(line.job.note(format!(
                    "BusyBox's crond ignores CRON_TZ, so with the current --every value, a host \
                     in another time zone will miss runs; change it to --every '{every}' on all \
                     hosts before the job's next run"
                )));
            }
        }
    }

    // With no wrong `--every`, the entries may still not start when their author expects. Report
    // that only once.
    let mut lines = jobs.iter().flatten();
    if notes.is_empty()
        && let Some(line) = lines.find(|line| line.job.ignored_cron_tz().is_some())
    {
        notes.push(line.job.note(
            "BusyBox's crond ignores CRON_TZ and runs jobs in the host's time zone; convert the \
             times in this crontab to the host's time zone, and remove CRON_TZ",
        ));
    }
    notes
}

fn check_options_without_every<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let locked = LockedCommand::parse(job)?;
        if locked.option("every").is_some() {
            return None;
        }

        let mut given = OPTIONS_OF_EVERY.to_vec();
        given.retain(|name| locked.option(name).is_some());
        let advice = advice_on_missing_every(&given)?;
        Some(job.note(format!(
            "{advice} (unless the configuration file sets 'every' for this key)"
        )))
    })
}

fn check_variables_as_programs<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let program = &LockedCommand::parse(job)?.command[0];
        if !program.is_assignment() {
            return None;
        }

        // The value may be a secret.
        let (name, _value) = program.text.split_once('=')?;
        Some(job.note(format!(
            "dblock would treat {name}=… as the program to run, and exit with status 127; to set \
             the variable for the job, insert 'env' before {name}"
        )))
    })
}

fn check_ttls_beyond_next_run<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let locked = LockedCommand::parse(job)?;
        let written = locked.value("ttl")?;
        let ttl = durations::duration(written).ok()?;
        let period = locked.period()?;
        // A shared lease holds up no other run.
        if ttl < period || locked.option("shared").is_some() {
            return None;
        }

        let half = humantime::format_duration(period / 2);
        Some(job.note(format!(
            "if the host running this job dies, its lock can take up to {written} (--ttl) to \
             expire, which prevents other hosts from taking over the run or starting the next one \
             on time; use a --ttl below {half}"
        )))
    })
}

/// Matomo's archiver counts its own command in the output of `ps`, and allows three copies. Cron's
/// shell, dblock, the job's shell and PHP make four. With `exec`, cron's shell is no longer one.
fn check_archivers_without_exec<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let locked = LockedCommand::parse(job)?;

        let mut words = locked
            .command
            .iter()
            .flat_map(|token| token.text.split(' '));
        let is_archiver = words.any(|word| word == "core:archive");
        let has_exec = locked.before.iter().any(|word| word.text == "exec");
        if !is_archiver || has_exec {
            return None;
        }

        Some(job.note(
            "Matomo's core:archive does nothing, but still exits with status 0, if its command \
             line appears too many times in the output of ps; insert 'exec' before 'dblock run' \
             so that cron's shell is no longer counted",
        ))
    })
}

fn check_waiting_services<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let locked = LockedCommand::parse(job)?;
        locked.option("service")?;

        // `@reboot` starts only one standby, and so does a line behind flock(1).
        let is_repeated = matches!(times_of(job), Ok(Some(_)));
        let has_flock = locked.before.iter().any(|word| word.file_name() == "flock");
        let gives_up = locked.option("no-wait").is_some() || locked.value("wait").is_some();
        if !is_repeated || has_flock || gives_up {
            return None;
        }

        Some(job.note(
            "each time cron starts this service, another standby process is left waiting for the \
             lock; to prevent that, add --no-wait --quiet --busy-exit 0",
        ))
    })
}
