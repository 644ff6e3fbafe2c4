//! Checks of a server's `INFO` against the options in the URL.

use std::time::Duration;

use crate::store::finding::PERSISTENCE_CHECK;
use crate::store::net::Dial;
use crate::store::{Finding, StoreError, WRITABLE};

const NO_EVICTION: &str = "set maxmemory-policy to noeviction, or use a separate Redis for locks";

/// The shortest `settle` that outlasts a planned failover. After `SENTINEL FAILOVER`, the old primary
/// goes on renewing leases for about ten seconds.
const SETTLE_FOR_FAILOVER: Duration = Duration::from_secs(20);

/// The settings that only Redis has.
#[derive(Clone, Copy, Debug)]
pub(super) struct RedisOptions {
    pub(super) database: u32,
    /// How long the server grants nothing when it may have lost leases.
    pub(super) settle: Duration,
    /// Number of replicas that must confirm a lease, and what a later start relies on.
    pub(super) replicas: u32,
}

/// Returns an entry of `INFO`.
pub(super) fn info_value<'a>(info: &'a str, name: &str) -> Option<&'a str> {
    info.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// Returns the eviction policy, unless it is `noeviction`, and whether `maxmemory` is set.
fn eviction_policy(info: &str) -> Option<(&str, bool)> {
    let policy = info_value(info, "maxmemory_policy").filter(|policy| *policy != "noeviction")?;
    Some((policy, info_value(info, "maxmemory") != Some("0")))
}

pub(super) fn is_replica(info: &str) -> bool {
    info_value(info, "role") == Some("slave")
}

fn connected_replicas(info: &str) -> u32 {
    info_value(info, "connected_slaves")
        .and_then(|count| count.parse().ok())
        .unwrap_or(0)
}

/// Refuses a server that does not keep what is written to it.
pub(super) fn check_can_keep_locks(
    Dial { server, peer, .. }: &Dial<'_>,
    info: &str,
) -> Result<(), StoreError> {
    if info_value(info, "sentinel_masters").is_some() {
        return Err(StoreError::Denied(format!(
            "{peer} is a Sentinel: list the primary and its replicas in the URL instead"
        )));
    }
    if server.is_examined {
        return Ok(());
    }

    if is_replica(info) {
        return Err(StoreError::Unreachable(format!(
            "{peer} is a replica, and no primary is responding: check that the URL lists all \
             servers"
        )));
    }
    if let Some((policy, is_limited)) = eviction_policy(info)
        && is_limited
    {
        return Err(StoreError::Denied(format!(
            "{peer} may delete locks when it runs out of memory (maxmemory-policy is {policy}): \
             {NO_EVICTION}"
        )));
    }
    Ok(())
}

/// Returns the doctor's findings. `stops` says whether a failed snapshot stops all writes.
pub(super) fn findings(options: RedisOptions, info: &str, stops: bool) -> Vec<Finding> {
    let mut findings = vec![
        check_eviction(info),
        check_restarts(options.settle, info),
        check_replication(options.replicas, info),
    ];

    if info_value(info, "aof_enabled") == Some("0") {
        let why = "a crash can lose the records that --once and --order rely on, so a job may run \
            again";
        let remedy = "if you use these options, set appendonly to yes";
        findings.push(Finding::warning(
            PERSISTENCE_CHECK,
            "appendonly is off",
            why,
            remedy,
        ));
    }

    if stops {
        let seen = "the server refuses all writes if a snapshot fails";
        let why = "if the disk fills up, leases cannot be renewed and all jobs are stopped";
        let remedy = "set stop-writes-on-bgsave-error to no";
        findings.push(Finding::warning("snapshots", seen, why, remedy));
    }
    findings
}

fn check_eviction(info: &str) -> Finding {
    let Some((policy, is_limited)) = eviction_policy(info) else {
        return Finding::fine("eviction", "noeviction");
    };

    let seen = format!("maxmemory-policy is {policy}");
    let why = "if a memory limit is set, the server may delete locks to free memory";
    Finding::warning("eviction", seen, why, NO_EVICTION).fail_if(is_limited, why, NO_EVICTION)
}

fn check_restarts(settle: Duration, info: &str) -> Finding {
    if settle.is_zero() {
        let why = "after a restart or failover, two runs may hold the same lock";
        let remedy = "remove 'settle' from the URL, if the server allows INFO in scripts";
        return Finding::warning("restarts", "settle=0s", why, remedy);
    }

    if info_value(info, "run_id").is_none() {
        let seen = "dblock cannot see a restart, because INFO has no run_id";
        let why = "if the server loses its last writes, two runs may hold the same lock";
        let remedy = "use another store for jobs that must never overlap";
        return Finding::warning("restarts", seen, why, remedy);
    }

    let pause = humantime::format_duration(settle);
    let seen = format!("no new lease is granted for {pause} after a restart or failover");
    Finding::fine("restarts", seen).warn_if(
        connected_replicas(info) > 0 && settle < SETTLE_FOR_FAILOVER,
        "a planned failover takes longer than this pause, so two runs may hold the same lock",
        "remove 'settle' from the URL, or set it to 20s or more",
    )
}

/// A primary and the replicas that confirm have to be a majority.
fn check_replication(asked: u32, info: &str) -> Finding {
    if is_replica(info) {
        let remedy = "put the primary in the URL";
        return Finding::failure(
            WRITABLE,
            "the server is a replica",
            "a replica cannot grant locks",
            remedy,
        );
    }

    let count = connected_replicas(info);
    let seen = format!("{count} connected (the URL specifies replicas={asked})");
    let remedy = format!("set replicas={} in the URL", count.div_ceil(2));
    if asked > count {
        let remedy = format!("start the missing replicas, or {remedy}");
        Finding::failure(
            "replicas",
            seen,
            "too few replicas are connected to confirm a lease",
            remedy,
        )
    } else if asked == 0 && count > 0 {
        let why = "even a planned failover can make a job run twice or undo a 'dblock block'; if \
            the network splits, the job may run on both sides";
        Finding::warning("replicas", seen, why, remedy)
    } else if asked < count.div_ceil(2) {
        let why = "if the network splits and a replica takes over, the job may run on both sides";
        Finding::warning("replicas", seen, why, remedy)
    } else {
        Finding::fine("replicas", seen)
    }
}
