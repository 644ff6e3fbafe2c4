//! The environment variables that describe a lease to a job or a hook.

use super::spec::RunSpec;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::lock::{Grant, to_millis};

pub(super) fn grant_variables(grant: &Grant) -> Vec<(&'static str, String)> {
    vec![
        ("DBLOCK_SLOT", grant.slot.to_string()),
        ("DBLOCK_OWNER", grant.owner.to_string()),
        ("DBLOCK_TOKEN", grant.token.to_string()),
    ]
}

/// Returns the variables that describe a job's lease.
pub(super) fn job_variables(
    spec: &RunSpec,
    record: &LeaseFacts,
    place: &LeaseFileLocation,
) -> Vec<(String, String)> {
    let mut variables = grant_variables(&record.grant);
    variables.extend([
        ("DBLOCK_KEY", record.grant.key.to_string()),
        ("DBLOCK_TTL_MS", to_millis(record.ttl).to_string()),
        ("DBLOCK_LEASE", place.path().display().to_string()),
    ]);
    variables.extend(spec.epilogue.withheld_url.clone());

    variables
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}
