//! Checks of a server's `INFO` against the options in the URL.

use std::time::Duration;

use crate::problem::problem;
use crate::store::contract::finding::PERSISTENCE_CHECK;
use crate::store::net::{Dial, Server};
use crate::store::{Finding, StoreError, WRITABLE};

const NO_EVICTION: &str = "set maxmemory-policy to noeviction, or use a separate Redis for locks";

const CHOOSE_REPLICAS: &str = "add replicas=1 to the URL for safe locks (jobs then stop while \
    either server is down), or replicas=0 to keep jobs running (a failover or a network split can \
    then run a job twice)";

/// Not "edit redis.conf and restart": Redis may then start with an empty append-only file.
const MAKE_DURABLE: &str = "run 'CONFIG SET appendonly yes' and 'CONFIG REWRITE' on the server, or \
    add a replica and set replicas=1 in the URL";

/// The shortest `settle` that outlasts a planned failover. After `SENTINEL FAILOVER`, the old primary
/// goes on renewing leases for about ten seconds.
const SETTLE_FOR_FAILOVER: Duration = Duration::from_secs(20);

/// The settings that only Redis has.
#[derive(Clone, Copy, Debug)]
pub(super) struct RedisOptions {
    pub(super) database: u32,
    /// How long the server grants nothing when it may have lost leases.
    pub(super) settle: Duration,
    pub(super) replicas: Replicas,
    /// Whether the server is one of several independent ones.
    pub(super) is_quorum: bool,
}

/// How many replicas must confirm a lease, and what a later start relies on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replicas {
    /// The URL says so.
    Given(u32),
    /// The number follows from the hosts in the URL.
    Default(u32),
    /// The URL lists two hosts, for which no default is right. Nothing may be written.
    Undecided,
}

impl Replicas {
    /// Returns the default for a primary and its replicas.
    pub(super) fn for_hosts(hosts: usize) -> Self {
        match u32::try_from(hosts).unwrap_or(u32::MAX) {
            2 => Self::Undecided,
            hosts => Self::Default(majority_with_primary(hosts.saturating_sub(1))),
        }
    }

    pub(super) fn count(self) -> u32 {
        match self {
            Self::Given(count) | Self::Default(count) => count,
            Self::Undecided => 0,
        }
    }
}

/// Returns how many of the replicas form a majority together with their primary.
fn majority_with_primary(replicas: u32) -> u32 {
    replicas.div_ceil(2)
}

/// Returns the error for [`Replicas::Undecided`].
pub(super) fn undecided_replicas_error() -> StoreError {
    StoreError::Denied(problem!(
        "a Redis URL with two hosts must set 'replicas'",
        "{CHOOSE_REPLICAS}"
    ))
}

impl RedisOptions {
    /// Returns whether jobs that must not run twice depend on the server's append-only file.
    /// Nothing else has a copy of their records, and the server is not a disposable one.
    pub(super) fn depends_on_aof(self) -> bool {
        self.replicas.count() == 0 && !self.is_quorum && !self.settle.is_zero()
    }
}

/// Returns the error for a server that [depends on](RedisOptions::depends_on_aof) an append-only
/// file, and has none.
pub(super) fn forgetful_server_error(server: &Server) -> StoreError {
    StoreError::Denied(problem!(
        "Redis at {server} would forget in a crash which jobs have run, so it cannot be used with \
         --once, --order or --at-most-once",
        "{MAKE_DURABLE}"
    ))
}

pub(super) fn lacks_aof(info: &str) -> bool {
    info_value(info, "aof_enabled") == Some("0")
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
        return Err(StoreError::Denied(problem!(
            "{peer} is a Sentinel: list the primary and its replicas in the URL instead"
        )));
    }
    if server.is_examined {
        return Ok(());
    }

    if is_replica(info) {
        return Err(StoreError::Unreachable(problem!(
            "{peer} is a replica, and no primary is responding: check that the URL lists all \
             servers"
        )));
    }
    if let Some((policy, is_limited)) = eviction_policy(info)
        && is_limited
    {
        return Err(StoreError::Denied(problem!(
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

    if lacks_aof(info) {
        findings.push(persistence_warning(options));
    }

    if stops {
        let seen = "the server refuses all writes if a snapshot fails";
        let why = "if the disk fills up, leases cannot be renewed and all jobs are stopped";
        let remedy = "set stop-writes-on-bgsave-error to no";
        findings.push(Finding::warning("snapshots", seen, why, remedy));
    }
    findings
}

fn persistence_warning(options: RedisOptions) -> Finding {
    let (why, remedy) = if options.depends_on_aof() {
        let why = "a crash would lose the record of which jobs have run, so dblock refuses --once, \
            --order and --at-most-once with status 78";
        (why, MAKE_DURABLE)
    } else {
        let why = "a crash can lose the records that --once and --order rely on, so a job may run \
            again";
        (why, "if you use these options, set appendonly to yes")
    };
    Finding::warning(PERSISTENCE_CHECK, "appendonly is off", why, remedy)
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
fn check_replication(replicas: Replicas, info: &str) -> Finding {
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
    let seen = match replicas {
        Replicas::Given(asked) => format!("{count} connected (the URL specifies replicas={asked})"),
        Replicas::Default(asked) => {
            format!("{count} connected (the default for this URL is replicas={asked})")
        }
        Replicas::Undecided => {
            let seen = "the URL lists two hosts, but does not set 'replicas'";
            let why = "no default is right for two hosts, so no job can start";
            return Finding::failure("replicas", seen, why, CHOOSE_REPLICAS);
        }
    };

    let asked = replicas.count();
    let recommended = majority_with_primary(count);
    let remedy = format!("set replicas={recommended} in the URL");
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
    } else if asked < recommended {
        let why = "if the network splits and a replica takes over, the job may run on both sides";
        Finding::warning("replicas", seen, why, remedy)
    } else {
        Finding::fine("replicas", seen)
    }
}
