//! Tells a person that their command, run under the key of a scheduled job, has not ended the job's
//! trouble.

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::{Claimant, Key};
use crate::output::command_for_key;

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
