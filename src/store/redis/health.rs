//! Checks of a server's `INFO` against the options in the URL.

use std::time::Duration;

use crate::store::finding::PERSISTENCE;
use crate::store::net::Dial;
use crate::store::{Finding, StoreError, WRITABLE};

const NO_EVICTION: &str =
    "set maxmemory-policy to noeviction, or give the locks a Redis of their own";

/// The settings that only Redis has.
#[derive(Clone, Copy, Debug)]
pub(super) struct RedisOptions {
    pub(super) database: u32,
    /// How long the server grants nothing when it may have lost leases.
    pub(super) settle: Duration,
    /// Number of replicas that must confirm a lease.
    pub(super) replicas: u32,
}

/// Returns an entry of `INFO`.
pub(super) fn entry<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// Returns the eviction policy, unless it is `noeviction`, and whether `maxmemory` is set.
fn evicts(info: &str) -> Option<(&str, bool)> {
    let policy = entry(info, "maxmemory_policy").filter(|policy| *policy != "noeviction")?;
    Some((policy, entry(info, "maxmemory") != Some("0")))
}

/// Refuses a server that does not keep what is written to it.
pub(super) fn admit(Dial { server, peer, .. }: &Dial<'_>, info: &str) -> Result<(), StoreError> {
    match (entry(info, "role"), evicts(info)) {
        _ if entry(info, "sentinel_masters").is_some() => Err(StoreError::Denied(format!(
            "{peer} is a Sentinel: name the primary and its replicas in the URL instead"
        ))),
        _ if server.is_examined => Ok(()),
        (Some("slave"), _) => Err(StoreError::Unreachable(format!(
            "{peer} is a replica, and no primary answers: check that the URL names all servers"
        ))),
        (_, Some((policy, true))) => Err(StoreError::Denied(format!(
            "{peer} may delete locks when it is full ({policy}): {NO_EVICTION}"
        ))),
        _ => Ok(()),
    }
}

/// Returns the doctor's findings. `stops` says whether a failed snapshot stops all writes.
pub(super) fn findings(options: RedisOptions, info: &str, stops: bool) -> Vec<Finding> {
    let eviction = match evicts(info) {
        None => Finding::fine("eviction", "noeviction"),
        Some((policy, is_limited)) => {
            let seen = format!("maxmemory-policy is {policy}");
            let why = "with a memory limit, the server may delete locks";
            let warning = Finding::warning("eviction", seen, why, NO_EVICTION);
            warning.fail_if(is_limited, why, NO_EVICTION)
        }
    };
    let settle = humantime::format_duration(options.settle);
    let seen = format!("no new lease for {settle} after a restart or failover");
    let why = "after a restart or failover, two jobs may hold the same lock";
    let restarts = if !options.settle.is_zero() {
        Finding::fine("restarts", seen)
    } else {
        Finding::warning("restarts", "settle=0s", why, "remove 'settle' from the URL")
    };
    let mut findings = vec![eviction, restarts, replication(options.replicas, info)];
    if entry(info, "aof_enabled") == Some("0") {
        let why = "after a crash, the server may have forgotten what --once and --order remember, \
                   and runs such a job again";
        let remedy = "if you use these options, set appendonly to yes";
        findings.push(Finding::warning(
            PERSISTENCE,
            "appendonly is off",
            why,
            remedy,
        ));
    }
    if stops {
        let seen = "a snapshot that fails stops all writes";
        let why = "if the disk is full, no lease is renewed and all jobs are stopped";
        let remedy = "set stop-writes-on-bgsave-error to no";
        findings.push(Finding::warning("snapshots", seen, why, remedy));
    }
    findings
}

/// A primary and the replicas that confirm have to be a majority.
fn replication(asked: u32, info: &str) -> Finding {
    if entry(info, "role") == Some("slave") {
        let remedy = "name the primary in the URL";
        return Finding::failure(WRITABLE, "a replica", "it grants no lock", remedy);
    }
    let count = entry(info, "connected_slaves").and_then(|count| count.parse().ok());
    let count: u32 = count.unwrap_or(0);
    let seen = format!("{count} connected, and the URL has replicas={asked}");
    let remedy = format!("write replicas={} in the URL", count.div_ceil(2));
    if asked > count {
        let remedy = format!("start the missing replicas, or {remedy}");
        Finding::failure("replicas", seen, "no lease is confirmed", remedy)
    } else if asked < count.div_ceil(2) {
        let why = "if the network splits and a replica takes over, each side may run the job";
        Finding::warning("replicas", seen, why, remedy)
    } else {
        Finding::fine("replicas", seen)
    }
}
