//! `run` and `acquire` inside the command of `dblock block`, which may have paused their key.

use super::Claim;
use super::refusal::Refused;
use crate::config::{self, Settings};
use crate::output::sentences::explain_rerun_in_pause;
use crate::store::Limits;
use crate::store::retry::retry_until;

/// Refuses a command that would wait for the pause around it. A rerun is refused during any pause,
/// because sudo and ssh hide whether it is part of that pause's command.
pub(in crate::commands) fn refuse_if_paused(
    claim: &Claim,
    settings: &Settings,
) -> Result<(), Refused> {
    let enclosing = config::enclosing_pauses();
    // A deployment starts a service in the background, where it is meant to wait.
    let may_wait_for_itself = !enclosing.is_empty() && !claim.is_service;
    if !may_wait_for_itself && !claim.is_rerun {
        return Ok(());
    }

    // The request for the lock deals with an error, and may outwait it.
    let key = &claim.key;
    let limit = settings.connect_timeout;
    let mut store = settings.open(Limits::for_command(limit));
    let rows = retry_until(limit, |_| store.holders(Some(key))).unwrap_or_default();
    let Some(pause) = rows.iter().find(|row| row.is_pause()) else {
        return Ok(());
    };

    let why = if enclosing.contains(&pause.grant.owner) {
        format!(
            "\"{key}\" is paused by the enclosing 'dblock block' until its command ends; to use the key \
             here, leave it out of that pause"
        )
    } else if claim.is_rerun {
        explain_rerun_in_pause(pause)
    } else {
        return Ok(());
    };
    Err(Refused::busy(claim, why, Some(pause)))
}
