//! A person's command under the key of a scheduled job, which only shares the job's lock.

use std::ffi::OsString;

use anyhow::Error;
use jiff::Timestamp;
use jiff::civil::DateTime;

use crate::cli::RunOptions;
use crate::commands::claim::refusal::Refused;
use crate::commands::session::Session;
use crate::commands::shared::exits::problem_of;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Claimant, Key};
use crate::output::{command_for_key, rerun_command};
use crate::problem::problem;
use crate::records::Job;
use crate::schedule::ScheduledStart;

/// The `DBLOCK_DUE` that a person has put in front of a `dblock run` without `--every`.
pub(super) struct DueByHand {
    text: String,
    session: Session,
}

impl DueByHand {
    pub(super) fn from_environment(args: &RunOptions, session: &Session) -> Option<Self> {
        if args.every.is_some() {
            return None;
        }
        Some(Self {
            text: config::due_time_set_by_hand()?,
            session: session.with_own_connection(),
        })
    }

    /// Returns `env DBLOCK_DUE=… COMMAND`, if the run is for another due time than the job's latest. Every
    /// version takes that for another command, whose success does not clear the job's failure.
    pub(super) fn command_to_record(
        mut self,
        key: &Key,
        command: &[OsString],
    ) -> Option<Vec<OsString>> {
        // If the store can't tell, the run had better count for nothing than for the wrong day.
        if let Ok(declared) = self.session.ask(|store| store.declarations(Some(key))) {
            let job = declared.schedules.first()?;
            if latest_due_times(job).any(|due| names_due_time(&self.text, &due)) {
                return None;
            }
        }

        let mut words = vec!["env".into(), format!("DBLOCK_DUE={}", self.text).into()];
        words.extend_from_slice(command);
        Some(words)
    }
}

/// Returns the job's latest due time, as `DBLOCK_DUE` would have it. With an interval, each start is its own due
/// time, so that of a run within the last interval counts as well.
fn latest_due_times(job: &Job) -> impl Iterator<Item = String> {
    let now = job.now.taken_as_host_time();
    let start = ScheduledStart::starting_at(job.every(), now);
    let of_last_run = job
        .last_run()
        .map(|run| run.due)
        .filter(|due| job.times.calendar.is_none() && now.since(*due) < job.interval());

    of_last_run
        .into_iter()
        .chain([start.due_at])
        .filter_map(move |due| start.format_rfc3339(due))
}

/// Returns whether a text is the moment `due`, its local time or its date.
fn names_due_time(text: &str, due: &str) -> bool {
    if let Ok(moment) = text.parse::<Timestamp>() {
        return due.parse().ok() == Some(moment);
    }
    let Ok(local) = due.parse::<DateTime>() else {
        return false;
    };
    text == local.date().to_string() || text.parse().ok() == Some(local)
}

/// Refuses a `dblock rerun` without `--every` under the key of a scheduled job. It has found another command,
/// or a line that would not obey the job's `--at-most-once`.
pub(super) fn refuse_rerun_of_plain_lock(mut session: Session, key: &Key) -> Option<Refused> {
    match session.ask(|store| store.declarations(Some(key))) {
        Ok(declared) if declared.schedules.is_empty() => None,
        Ok(_) => Some(Refused::error(
            Status::Config,
            problem!(
                "\"{key}\" is a scheduled job, but this entry has no --every, and only shares its lock"
            )
            .advise(format!("run 'sudo {}' on a host that has the job's own entry", rerun_command(key))),
        )),
        Err(error) => Some(Refused::error(Exit::of(&error), problem_of(&error))),
    }
}

/// Warns if the key's job still needs attention after the success of another command.
pub(super) fn warn_if_job_needs_resolving(
    session: Session,
    key: &Key,
    who: &Claimant,
) -> Result<(), Error> {
    let mut session = session.without_retries()?;
    let declared = session.ask(|store| store.declarations(Some(key)))?;
    let Some(state) = declared.schedules.into_iter().next() else {
        return Ok(());
    };
    if state.is_own_command(who) {
        return Ok(());
    }

    let holders = session.rows(key)?;
    if state.with_holders(&holders).needs_resolving(&holders) {
        session.console.warn(&format_args!(
            "this is not the command of the scheduled job \"{key}\", so the job's problem \
             remains; if its work is now done, run '{} --reason TEXT'",
            command_for_key("resolve", key)
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_due_time_is_named_by_its_moment_its_local_time_or_its_date() {
        for (text, expected) in [
            ("2027-01-15T00:30:00+01:00", true),
            ("2027-01-14T23:30:00Z", true),
            ("2027-01-15 00:30", true),
            ("2027-01-15", true),
            ("2027-01-15T00:30:00Z", false),
            ("2027-01-15T00:00", false),
            ("2027-01-14", false),
            ("2027-01-1", false),
            ("yesterday", false),
        ] {
            let due = "2027-01-15T00:30:00+01:00";
            assert_eq!(names_due_time(text, due), expected, "{text}");
        }
    }
}
