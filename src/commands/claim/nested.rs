//! `run` and `acquire` inside a job that may hold the same key.

use super::Claim;
use super::refusal::Refused;
use crate::config::Settings;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::job::nesting::{self, Candidate, OuterLease};
use crate::lock::{Holder, Kind, SHARED_SLOT_COUNT};
use crate::store::retry::retry_until;
use crate::store::{Limits, StoreError};

/// Returns the lease of the enclosing job that holds the claimed lock, if any does. Only a
/// `reentrant` command may use it; any other is refused, because it would wait forever.
pub(in crate::commands) fn enclosing_lease(
    claim: &Claim,
    reentrant: bool,
    settings: Option<&Settings>,
    outers: &[OuterLease],
) -> Result<Option<(LeaseFacts, LeaseFileLocation)>, Refused> {
    let candidates = nesting::candidates_for_key(outers, &claim.key);
    if candidates.is_empty() {
        return Ok(None);
    }

    let held = match settings {
        Some(settings) => find_enclosing_in_store(&candidates, claim, settings)?,
        // No store is configured, so the command must mean the enclosing job's. Trust the lease files.
        None => find_enclosing_by_lease_file(&candidates, claim),
    };
    held.map(|held| held.try_reenter(claim, reentrant))
        .transpose()
}

/// The lease of an enclosing job on the claimed lock.
struct EnclosingLease<'a> {
    candidate: &'a Candidate,
    slots: u16,
    /// Its row, if a store was asked.
    row: Option<Holder>,
}

fn find_enclosing_in_store<'a>(
    candidates: &'a [Candidate],
    claim: &Claim,
    settings: &Settings,
) -> Result<Option<EnclosingLease<'a>>, StoreError> {
    let limit = settings.connect_timeout;
    let mut store = settings.endpoint.open(Limits::for_command(limit));
    let rows = retry_until(limit, |_| store.holders(Some(&claim.key)))?;

    let held = nesting::find_enclosing_holder(candidates, claim.slot, &rows);
    Ok(held.map(|(candidate, row)| EnclosingLease {
        candidate,
        slots: row.slots,
        row: Some(row.clone()),
    }))
}

fn find_enclosing_by_lease_file<'a>(
    candidates: &'a [Candidate],
    claim: &Claim,
) -> Option<EnclosingLease<'a>> {
    for candidate in candidates {
        if let Ok(record) = &candidate.proof
            && claim.slot.is_none_or(|slot| slot == record.grant.slot)
        {
            return Some(EnclosingLease {
                candidate,
                slots: record.slots,
                row: None,
            });
        }
    }
    None
}

impl EnclosingLease<'_> {
    /// Returns what the command needs to run under this lease, or why it may not.
    fn try_reenter(
        &self,
        claim: &Claim,
        reentrant: bool,
    ) -> Result<(LeaseFacts, LeaseFileLocation), Refused> {
        let key = &claim.key;
        let is_shared = self.slots == SHARED_SLOT_COUNT;
        let wants_shared = claim.terms.is_shared();
        if is_shared && !wants_shared {
            let why = format!(
                "\"{key}\" is held in shared mode by the enclosing job, but this command does not \
                 use --shared, so it would wait forever"
            );
            return Err(Refused::busy(claim, why, self.row.as_ref()));
        }

        // An exclusive lease also covers a command that only needs a shared one.
        let covers_claim = self.slots == claim.terms.slots || (self.slots == 1 && wants_shared);
        if !covers_claim {
            let usage = format!("held with --slots {} by the enclosing job", self.slots);
            return Err(Refused::for_slot_count_mismatch(claim, &usage));
        }

        // A second shared lease would queue behind any waiting writer, which waits for the first
        // lease.
        let endless = if is_shared {
            "so this command might wait forever"
        } else {
            "so this command would wait forever"
        };
        let detail = match (&self.candidate.proof, self.candidate.outer.place) {
            (Ok(record), Some(place)) if reentrant => return Ok((record.clone(), place)),
            (Err(why), _) if reentrant => {
                format!("but --reentrant cannot verify that job's lease: {why}")
            }
            // Do not suggest `--reentrant` for `acquire`: the script would get no lease of its own.
            _ if claim.kind == Kind::Acquire => endless.to_owned(),
            _ => format!("{endless}; use --reentrant to run the command under that lease"),
        };
        let why = format!("\"{key}\" is held by the enclosing job, {detail}");
        Err(Refused::busy(claim, why, self.row.as_ref()))
    }
}
