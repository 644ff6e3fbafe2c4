//! A person's command under the key of a scheduled job, which only shares the job's lock.

use anyhow::Error;

use crate::commands::claim::refusal::Refused;
use crate::commands::session::Session;
use crate::commands::shared::exits::problem_of;
use crate::exit::{Exit, Status};
use crate::lock::{Claimant, Key};
use crate::output::{command_for_key, rerun_command};
use crate::problem::problem;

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
