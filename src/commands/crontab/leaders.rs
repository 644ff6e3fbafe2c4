//! Looks up the keys of `--after` that a crontab does not have. This is all that `--check` asks a store.

use std::collections::HashSet;

use anyhow::{Context as _, Error};

use super::as_cron::run_as_cron;
use super::machine::Machine;
use crate::commands::session::Session;
use crate::crontab::{self, ExpectedJob, LineNote, Table};
use crate::lock::Key;
use crate::output::Console;
use crate::system::fork;

#[derive(Default)]
pub(super) struct MissingLeaders {
    pub mistakes: Vec<LineNote>,
    /// The keys that could not be looked up. The crontab may be meant for another host.
    pub doubts: Vec<LineNote>,
}

pub(super) fn find_missing_leaders(table: &Table<'_>, machine: &Machine) -> MissingLeaders {
    let jobs = crontab::jobs_if_any_follows(table);
    let keys: HashSet<_> = jobs.iter().map(|job| &job.key).collect();
    // This search also finds a key that comes from a variable.
    let has_entry = |key| (crontab::entries_with_key(table, key).iter()).any(|it| it.is_scheduled);

    let mut missing = MissingLeaders::default();
    for job in &jobs {
        for leader in job.leaders() {
            if keys.contains(leader) || has_entry(leader) {
                continue;
            }
            let note = |text| LineNote::new(job.lines[0], text);
            match is_in_store(leader, job, machine) {
                Ok(true) => {}
                Ok(false) => missing.mistakes.push(note(format!(
                    "--after names \"{leader}\", which is not a scheduled job in this crontab or \
                     in the store; correct the key, or declare that job first"
                ))),
                Err(error) => missing.doubts.push(note(format!(
                    "--after names \"{leader}\", which is not in this crontab, and dblock cannot \
                     look for it in the store: {error}"
                ))),
            }
        }
    }
    missing
}

fn is_in_store(leader: &Key, follower: &ExpectedJob<'_>, machine: &Machine) -> Result<bool, Error> {
    let launch = follower.launch.as_ref();
    let launch = launch.context("its store is known only once the line runs")?;
    let account = machine.account(launch.user);
    let account = account.context("its user does not exist on this host")?;

    let look_up = |session: &mut Session| {
        // The check has its own remarks about the settings.
        fork::redirect_streams_to_null();
        let jobs = session.ask(|store| store.schedules(Some(leader)))?;
        Ok(!jobs.is_empty())
    };
    run_as_cron(launch, &account, machine, Console::default(), look_up)
}
