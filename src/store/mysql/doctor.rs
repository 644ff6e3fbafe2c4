//! The checks of `dblock doctor` for MySQL and MariaDB. Pure.

use std::collections::HashMap;

use super::schema::LOCKS;
use crate::store::{CLUSTER, Finding, WRITABLE};

/// Global variables and status counters, by their names in lower case.
pub(super) type Values = HashMap<String, String>;

/// Facts about a server. Variables that it does not have are missing.
#[derive(Debug, Default)]
pub(super) struct Facts {
    pub(super) values: Values,
    /// Number of connected replicas that the account can see.
    pub(super) replicas: u64,
    /// Its view of its replication group, if it is a member of one.
    pub(super) member: Option<Member>,
    /// Number of triggers on the lock table.
    pub(super) triggers: u64,
    /// Number of foreign keys from and to the lock table.
    pub(super) foreign_keys: u64,
    /// Tables that the account cannot use as required.
    pub(super) unusable: Vec<Unusable>,
    /// Why the privileges could not be checked, if so.
    pub(super) hindrance: Option<String>,
    /// Whether two queries reached different servers or sessions.
    pub(super) changes_sessions: bool,
}

/// The tables without which there are no locks.
pub(super) const NEEDED: [&str; 2] = [LOCKS, "dblock_meta"];

/// A table that the account cannot use.
#[derive(Debug)]
pub(super) struct Unusable {
    pub(super) table: &'static str,
    pub(super) why: String,
    /// The statement that grants the missing privileges, if they are the reason.
    pub(super) grant: Option<String>,
}

/// A member's view of its replication group.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) state: String,
    /// Number of members, including itself.
    pub(super) members: u64,
    /// Number of members that it cannot reach.
    pub(super) unreachable: u64,
}

impl Facts {
    /// Returns whether this is a Galera node that has lost contact with the majority,
    /// and refuses nearly everything.
    pub(super) fn has_lost_its_cluster(&self) -> bool {
        is_galera(&self.values) && !self.is_on("wsrep_ready")
    }

    pub(super) fn is_mariadb(&self) -> bool {
        let says = |name| self.get(name).is_some_and(|text| text.contains("MariaDB"));
        says("version") || says("version_comment")
    }

    /// Returns whether the account can use the tables that every lock needs, as far as
    /// known.
    pub(super) fn can_lock(&self) -> bool {
        let mut unusable = self.unusable.iter();
        unusable.all(|unusable| !NEEDED.contains(&unusable.table))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.get(name)?.parse().ok()
    }

    fn is_on(&self, name: &str) -> bool {
        matches!(self.get(name), Some("ON" | "1" | "YES"))
    }
}

/// The variables to read.
pub(super) const VARIABLES: &[&str] = &[
    "hostname",
    "port",
    "server_uuid",
    "version",
    "version_comment",
    "read_only",
    "super_read_only",
    "innodb_read_only",
    "transaction_read_only",
    "tx_read_only",
    "innodb_flush_log_at_trx_commit",
    "log_bin",
    "sync_binlog",
    "rpl_semi_sync_master_timeout",
    "rpl_semi_sync_source_timeout",
    "max_connections",
    "wsrep_on",
    "wsrep_provider",
    "wsrep_provider_options",
    "group_replication_group_name",
    "group_replication_single_primary_mode",
    "group_replication_consistency",
];

/// The status counters to read.
pub(super) const COUNTERS: &[&str] = &[
    "threads_connected",
    "wsrep_ready",
    "wsrep_cluster_status",
    "wsrep_cluster_size",
    "wsrep_cluster_state_uuid",
    "innodb_row_lock_waits",
    "innodb_row_lock_time_avg",
    "rpl_semi_sync_master_status",
    "rpl_semi_sync_source_status",
];

/// Returns whether this is a Galera node. In Percona XtraDB Cluster, only sessions have
/// `wsrep_on`.
pub(super) fn is_galera(values: &Values) -> bool {
    match values.get("wsrep_on") {
        Some(switch) => switch == "ON",
        None => values
            .get("wsrep_provider")
            .is_some_and(|path| path != "none"),
    }
}

/// Identifies the server, or the cluster whose members share their data.
pub(super) fn cluster_id(values: &Values) -> String {
    let get = |name| values.get(name).map(String::as_str).unwrap_or_default();
    let group = get("group_replication_group_name");
    if is_galera(values) {
        get("wsrep_cluster_state_uuid").to_owned()
    } else if !group.is_empty() {
        group.to_owned()
    } else {
        format!("{}:{} {}", get("hostname"), get("port"), get("server_uuid"))
    }
}

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let all = [
        Some(version(facts)),
        Some(writable(facts)),
        Some(durability(facts)),
        Some(replication(facts)),
        galera(facts),
        group(facts),
        Some(connections(facts)),
        contention(facts),
        Some(tables(facts)),
        foreign_keys(facts),
        Some(rights(facts)),
        facts.changes_sessions.then(|| {
            Finding::warning(
                "proxy",
                "two statements reached different sessions of the server",
                "a proxy or pool shares connections: it cannot wake waiters, and may send \
                 statements to a replica",
                "connect to the server directly, or route dblock's account to the writer without \
                 connection sharing",
            )
        }),
    ];
    all.into_iter().flatten().collect()
}

/// Returns the first two numbers of a version.
fn numbers(version: &str) -> (u32, u32) {
    let mut numbers = version.split(|c: char| !c.is_ascii_digit());
    let mut next = || {
        numbers
            .next()
            .and_then(|text| text.parse().ok())
            .unwrap_or(0)
    };
    (next(), next())
}

fn version(facts: &Facts) -> Finding {
    let text = facts.get("version").unwrap_or_default();
    let comment = facts.get("version_comment").unwrap_or_default();
    let seen = format!("{text} ({comment})");
    let oldest = if facts.is_mariadb() { (10, 6) } else { (8, 0) };
    if numbers(text) < oldest {
        Finding::warning(
            "version",
            seen,
            "dblock is not tested with such an old server",
            "upgrade to MySQL 8.0, MariaDB 10.6 or newer",
        )
    } else {
        Finding::fine("version", seen)
    }
}

fn writable(facts: &Facts) -> Finding {
    let names = [
        "read_only",
        "super_read_only",
        "innodb_read_only",
        "transaction_read_only",
        "tx_read_only",
    ];
    let on: Vec<_> = names.into_iter().filter(|name| facts.is_on(name)).collect();
    if on.is_empty() {
        return Finding::fine(WRITABLE, "the server accepts writes");
    }
    Finding::failure(
        WRITABLE,
        format!("{} is on", on.join(", ")),
        "no lock can be acquired here: the server is a replica, or was made read-only",
        "list the primary in the URL, or all hosts that can become the primary",
    )
}

fn durability(facts: &Facts) -> Finding {
    let flush = facts.get("innodb_flush_log_at_trx_commit").unwrap_or("1");
    let sync = facts.get("sync_binlog").unwrap_or("1");
    let has_log = facts.is_on("log_bin");
    let mut seen = format!("innodb_flush_log_at_trx_commit={flush}");
    if has_log {
        seen = format!("{seen}, sync_binlog={sync}");
    }
    // In a Galera cluster, the other nodes keep what one node loses.
    if (flush == "1" && (!has_log || sync == "1")) || is_galera(&facts.values) {
        return Finding::fine("durability", seen);
    }
    Finding::warning(
        "durability",
        seen,
        "a server crash loses the last commits: a lock can be granted again while the first job \
         runs",
        "set innodb_flush_log_at_trx_commit=1, and sync_binlog=1 with a binary log",
    )
}

fn replication(facts: &Facts) -> Finding {
    let is_synced =
        facts.is_on("rpl_semi_sync_master_status") || facts.is_on("rpl_semi_sync_source_status");
    let clustered = is_galera(&facts.values) || facts.member.is_some();
    let count = match facts.replicas {
        0 => return Finding::fine("replication", "no replicas are visible"),
        1 => "1 replica".to_owned(),
        count => format!("{count} replicas"),
    };
    match (is_synced, clustered) {
        (true, _) => {
            let timeout = facts
                .get("rpl_semi_sync_master_timeout")
                .or(facts.get("rpl_semi_sync_source_timeout"))
                .unwrap_or("?");
            Finding::fine(
                "replication",
                format!("{count}, semi-synchronous unless none responds within {timeout} ms"),
            )
        }
        (false, true) => Finding::fine("replication", format!("{count} in a cluster")),
        (false, false) => Finding::warning(
            "replication",
            format!("{count}, asynchronous"),
            "a failover loses commits that the replica has not received: a lock can be granted \
             again while the first job runs",
            "enable semi-synchronous replication, or use a cluster; let the jobs check their \
             fencing tokens when they write",
        ),
    }
}

fn galera(facts: &Facts) -> Option<Finding> {
    if !is_galera(&facts.values) {
        return None;
    }
    let ready = facts.get("wsrep_ready").unwrap_or("OFF");
    let status = facts.get("wsrep_cluster_status").unwrap_or("unknown");
    let size = facts.get("wsrep_cluster_size").unwrap_or("?");
    let seen = format!("Galera, {size} nodes, {status}, wsrep_ready={ready}");
    let options = facts.get("wsrep_provider_options").unwrap_or_default();
    let mut options = options.split(';').filter_map(|pair| pair.split_once('='));
    let ignores_majority = options.any(|(name, value)| {
        matches!(name.trim(), "pc.ignore_sb" | "pc.ignore_quorum")
            && matches!(&*value.trim().to_lowercase(), "true" | "yes" | "on" | "1")
    });
    // An arbitrator counts as a node.
    let voters = facts.number("wsrep_cluster_size");
    Some(if ready != "ON" || status != "Primary" {
        Finding::failure(
            CLUSTER,
            seen,
            "the node has lost its cluster and refuses writes",
            "list all nodes in the URL, and find out why this one is isolated",
        )
    } else if ignores_majority {
        Finding::warning(
            CLUSTER,
            seen,
            "the node goes on without a majority: in a partition, both sides grant the same lock",
            "remove pc.ignore_sb and pc.ignore_quorum from wsrep_provider_options",
        )
    } else if voters.is_some_and(|count| count < 3 || count % 2 == 0) {
        Finding::warning(
            CLUSTER,
            seen,
            match voters {
                Some(..3) => "if one node fails, no majority is left, and all jobs are stopped",
                _ => "a partition into halves leaves no majority, and all jobs are stopped",
            },
            "run an odd number of nodes, at least three; one may be an arbitrator (garbd)",
        )
    } else {
        Finding::fine(CLUSTER, seen)
    })
}

fn group(facts: &Facts) -> Option<Finding> {
    let name = facts.get("group_replication_group_name").unwrap_or("");
    if facts.member.is_none() && name.is_empty() {
        return None;
    }
    let is_single = facts.is_on("group_replication_single_primary_mode");
    let mode = if is_single {
        "single primary"
    } else {
        "multi-primary"
    };
    let (seen, fault) = match &facts.member {
        None => {
            let seen = format!("Group Replication, {mode}; this account cannot see the members");
            (seen, None)
        }
        Some(member) => {
            let Member {
                state,
                members,
                unreachable,
            } = member;
            let seen = format!(
                "Group Replication, {members} members, {mode}; this one is {state} and cannot \
                 reach {unreachable} of them"
            );
            (seen, member.fault())
        }
    };
    let consistency = facts.get("group_replication_consistency");
    Some(if let Some([why, remedy]) = fault {
        Finding::failure(CLUSTER, seen, why, remedy)
    } else if !is_single {
        Finding::warning(
            CLUSTER,
            seen,
            "each member judges leases by its own clock, and resolves conflicting grants only at \
             the commit",
            "use a single primary, or let all dblocks write to the same member",
        )
    } else if facts.member.is_some() && consistency == Some("EVENTUAL") {
        Finding::warning(
            CLUSTER,
            format!("{seen}, group_replication_consistency=EVENTUAL"),
            "a new primary answers before it has applied all commits of the old one: a lease can \
             seem lost there, and its job is stopped",
            "set group_replication_consistency=BEFORE_ON_PRIMARY_FAILOVER on all members",
        )
    } else {
        Finding::fine(CLUSTER, seen)
    })
}

impl Member {
    /// Returns why it cannot keep locks, and what to do, if there is a problem.
    fn fault(&self) -> Option<[&'static str; 2]> {
        if self.unreachable > 0 && self.unreachable * 2 >= self.members {
            Some([
                "the member has lost its group and blocks all writers",
                "list all members in the URL, and find out why this one is isolated",
            ])
        } else if self.state != "ONLINE" {
            Some([
                "the member has left its group, or has not caught up",
                "list all members in the URL, and find out why this one is not online",
            ])
        } else {
            None
        }
    }
}

fn connections(facts: &Facts) -> Finding {
    let used = facts.number("threads_connected").unwrap_or(0);
    let most = facts.number("max_connections").unwrap_or(u64::MAX);
    let seen = format!("{used} of {most} in use");
    if used * 10 >= most.saturating_mul(8) {
        Finding::warning(
            "connections",
            seen,
            "each running job and up to 64 waiters per key hold a connection; if none is free, \
             leases cannot be renewed after a connection is lost",
            "raise max_connections, or find out which clients hold so many",
        )
    } else {
        Finding::fine("connections", seen)
    }
}

/// Longest average wait for a row, in milliseconds, that the usual passing on of
/// locks explains.
const LONG_WAIT: u64 = 1000;

fn contention(facts: &Facts) -> Option<Finding> {
    let waits = facts.number("innodb_row_lock_waits")?;
    let average = facts.number("innodb_row_lock_time_avg").unwrap_or(0);
    let seen = format!("{waits} row lock waits since the server started, {average} ms on average");
    Some(if waits > 0 && average > LONG_WAIT {
        Finding::warning(
            "contention",
            seen,
            "transactions hold row locks for a long time; one that locks rows of dblock_lock \
             prevents renewals",
            "find the long transactions; if many dblocks compete for one key, spread them with \
             --slots and --slot-by",
        )
    } else {
        Finding::fine("contention", seen)
    })
}

fn foreign_keys(facts: &Facts) -> Option<Finding> {
    (facts.foreign_keys > 0).then(|| {
        Finding::failure(
            "references",
            format!("{} foreign keys from or to dblock_lock", facts.foreign_keys),
            "they can prevent locks from being acquired or released",
            "drop them",
        )
    })
}

fn tables(facts: &Facts) -> Finding {
    if facts.triggers > 0 {
        return Finding::warning(
            "triggers",
            format!("{} triggers on dblock_lock", facts.triggers),
            "they run for every lock, and can delay it or make it fail",
            "drop them",
        );
    }
    Finding::fine("triggers", "none are visible on dblock_lock")
}

fn rights(facts: &Facts) -> Finding {
    if let Some(hindrance) = &facts.hindrance {
        return Finding::warning(
            "rights",
            hindrance,
            "the account's privileges could not be checked",
            "see the other findings, and run 'dblock doctor' again",
        );
    }
    if facts.unusable.is_empty() {
        let seen = match facts.is_mariadb() {
            true => "the account can use all tables",
            // MySQL would wait for whoever locks that one.
            false => "the account can use the tables besides dblock_lock, which the trial uses",
        };
        return Finding::fine("rights", seen);
    }
    let unusable = || facts.unusable.iter();
    let seen: Vec<_> = unusable()
        .map(|Unusable { table, why, .. }| format!("{table}: {why}"))
        .collect();
    let seen = seen.join("; ");
    let mut remedy = Vec::new();
    if unusable().any(|unusable| unusable.grant.is_none()) {
        remedy.push("run 'dblock init'");
    }
    let grants: Vec<&str> = unusable().filter_map(|one| one.grant.as_deref()).collect();
    if !grants.is_empty() {
        remedy.push("run these statements as an administrator:");
        remedy.extend(grants);
    }
    let remedy = remedy.join("\n");
    if facts.can_lock() {
        Finding::warning(
            "rights",
            seen,
            "locks work, but waiters are not listed or served in order, or the history is not \
             recorded",
            remedy,
        )
    } else {
        Finding::failure(
            "rights",
            seen,
            "no lock can be acquired and released",
            remedy,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity::{self, Failure, Ok, Warning};

    fn facts(values: &[(&str, &str)]) -> Facts {
        let values = values.iter();
        Facts {
            values: values
                .map(|(name, value)| ((*name).into(), (*value).into()))
                .collect(),
            ..Facts::default()
        }
    }

    fn severity(check: &str, facts: &Facts) -> Severity {
        let findings = judge(facts);
        let found = findings.iter().find(|finding| finding.check == check);
        found.unwrap_or_else(|| panic!("no {check}")).severity
    }

    #[test]
    fn versions() {
        for (version, expected) in [
            ("10.11.19-MariaDB-0+deb12u1", Ok),
            ("10.5.1-MariaDB", Warning),
            ("10.2.1-MariaDB", Warning),
            ("8.0.36", Ok),
            ("9.7.4", Ok),
            ("5.7.44-log", Warning),
        ] {
            assert_eq!(
                severity("version", &facts(&[("version", version)])),
                expected
            );
        }
    }

    #[test]
    fn members_of_a_cluster_share_what_they_write() {
        let named = |values: &[(&str, &str)]| cluster_id(&facts(values).values);
        let node = |port| {
            named(&[
                ("port", port),
                ("wsrep_on", "ON"),
                ("wsrep_cluster_state_uuid", "u"),
            ])
        };
        let member = |port| named(&[("port", port), ("group_replication_group_name", "g")]);
        let alone = |port| named(&[("port", port), ("wsrep_on", "OFF")]);
        assert_eq!(node("1"), node("2"));
        let percona = |path| named(&[("wsrep_provider", path), ("wsrep_cluster_state_uuid", "u")]);
        assert_eq!(percona("libgalera_smm.so"), "u");
        assert_ne!(percona("none"), "u");
        assert_eq!(member("1"), member("2"));
        assert_ne!(alone("1"), alone("2"));
    }

    #[test]
    fn settings() {
        for (check, values, expected) in [
            ("writable", "read_only=OFF", Ok),
            ("writable", "super_read_only=ON", Failure),
            ("durability", "innodb_flush_log_at_trx_commit=2", Warning),
            ("durability", "log_bin=ON sync_binlog=0", Warning),
            ("durability", "log_bin=OFF sync_binlog=0", Ok),
            (
                "durability",
                "innodb_flush_log_at_trx_commit=2 wsrep_on=ON",
                Ok,
            ),
            ("cluster", "wsrep_on=ON wsrep_ready=OFF", Failure),
            (
                "cluster",
                "wsrep_on=ON wsrep_ready=ON wsrep_cluster_status=Primary",
                Ok,
            ),
            (
                "connections",
                "threads_connected=80 max_connections=100",
                Warning,
            ),
            (
                "connections",
                "threads_connected=79 max_connections=100",
                Ok,
            ),
            (
                "contention",
                "innodb_row_lock_waits=5 innodb_row_lock_time_avg=1500",
                Warning,
            ),
            ("contention", "innodb_row_lock_waits=0", Ok),
        ] {
            let pairs = values.split(' ').filter_map(|pair| pair.split_once('='));
            let found = severity(check, &facts(&pairs.collect::<Vec<_>>()));
            assert_eq!(found, expected, "{check} {values}");
        }
    }

    #[test]
    fn voters_of_galera() {
        for (size, options, expected) in [
            ("1", "", Warning),
            ("2", "", Warning),
            ("3", "pc.ignore_sb = false; pc.recovery = true", Ok),
            ("3", "pc.checksum = false; pc.ignore_sb = TRUE", Warning),
            ("4", "", Warning),
            ("5", "", Ok),
        ] {
            let node = facts(&[
                ("wsrep_on", "ON"),
                ("wsrep_ready", "ON"),
                ("wsrep_cluster_status", "Primary"),
                ("wsrep_cluster_size", size),
                ("wsrep_provider_options", options),
            ]);
            assert_eq!(severity("cluster", &node), expected, "{size} {options}");
        }
    }

    #[test]
    fn replicas_that_may_lose_something() {
        let with = |replicas, values: &[(&str, &str)]| Facts {
            replicas,
            ..facts(values)
        };
        assert_eq!(severity("replication", &with(0, &[])), Ok);
        assert_eq!(severity("replication", &with(2, &[])), Warning);
        let synced = [("rpl_semi_sync_source_status", "ON")];
        assert_eq!(severity("replication", &with(2, &synced)), Ok);
    }

    #[test]
    fn members_of_a_group() {
        for (state, single, unreachable, expected) in [
            ("ONLINE", "ON", 0, Ok),
            ("ONLINE", "OFF", 0, Warning),
            ("RECOVERING", "ON", 0, Failure),
            ("ONLINE", "ON", 1, Ok),
            ("ONLINE", "ON", 2, Failure),
        ] {
            let member = Facts {
                member: Some(Member {
                    state: state.to_owned(),
                    members: 3,
                    unreachable,
                }),
                ..facts(&[("group_replication_single_primary_mode", single)])
            };
            let found = severity("cluster", &member);
            assert_eq!(found, expected, "{state} {single} {unreachable}");
        }
        // An account that does not see the members still sees the mode.
        for (single, expected) in [("ON", Ok), ("OFF", Warning)] {
            let values = [
                ("group_replication_group_name", "a name"),
                ("group_replication_single_primary_mode", single),
            ];
            assert_eq!(severity("cluster", &facts(&values)), expected);
        }
    }
}
