//! `run` and `acquire` inside a job that may hold the same key.

use super::claim::Claim;
use super::refusal::Refused;
use crate::config::Settings;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::job::nesting::{self, Outer};
use crate::lock::{Kind, SHARED};
use crate::store::Limits;
use crate::store::retry::retry_until;

/// Returns the lease of the enclosing job that holds the claimed lock, if any does. Only a
/// `reentrant` command may use it; any other is refused, because it would wait forever.
pub(super) fn enclosing_lease(
    claim: &Claim,
    reentrant: bool,
    settings: Option<&Settings>,
    outers: &[Outer],
) -> Result<Option<(LeaseFacts, LeaseFileLocation)>, Refused> {
    let candidates = nesting::candidates(outers, &claim.key);
    let found = match settings {
        _ if candidates.is_empty() => None,
        Some(settings) => {
            let limit = settings.connect_timeout;
            let mut store = settings.endpoint.open(Limits::for_command(limit));
            let rows = retry_until(limit, |_| store.holders(Some(&claim.key)))?;
            let found = nesting::surrounding(&candidates, claim.slot, &rows);
            found.map(|(candidate, row)| (candidate, row.slots, Some(row.clone())))
        }
        // No other store can be meant, so the lease files are trusted.
        None => candidates.iter().find_map(|candidate| {
            let record = candidate.proof.as_ref().ok()?;
            let meant = claim.slot.is_none_or(|slot| slot == record.grant.slot);
            meant.then_some((candidate, record.slots, None))
        }),
    };
    let Some((candidate, slots, row)) = found else {
        return Ok(None);
    };
    let endless = "so waiting for it would never end";
    if slots == SHARED && !claim.terms.is_shared() {
        let why = format!(
            "\"{}\" is shared by the enclosing job, {endless}",
            claim.key
        );
        return Err(Refused::busy(claim, why, row.as_ref()));
    }
    // An exclusive lease also covers a command that only needs a shared one.
    if slots != claim.terms.slots && !(slots == 1 && claim.terms.is_shared()) {
        let usage = format!("held with --slots {slots} by the enclosing job");
        return Err(Refused::slots_differ(claim, &usage));
    }
    // Behind a waiting writer, a second shared lease would wait for the first.
    let endless = if slots == SHARED {
        "so waiting for it might never end"
    } else {
        endless
    };
    let why = match (&candidate.proof, candidate.outer.place) {
        (Ok(record), Some(place)) if reentrant => return Ok(Some((record.clone(), place))),
        (Err(why), _) if reentrant => format!("but dblock cannot verify this: {why}"),
        // A script would get no lease that it could pass on.
        _ if claim.kind == Kind::Acquire => endless.to_owned(),
        _ => format!("{endless}; --reentrant runs the command under that lease"),
    };
    let why = format!("\"{}\" is held by the enclosing job, {why}", claim.key);
    Err(Refused::busy(claim, why, row.as_ref()))
}
