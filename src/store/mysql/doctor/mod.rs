//! The checks of `dblock doctor` for MySQL and MariaDB. Pure.

mod replication;

use super::facts::{GlobalValues, READ_ONLY, ServerFacts, UnusableTable, is_galera};
use crate::problem::Cause;
use crate::store::{CLUSTER, Finding, WRITABLE, sql};

/// Identifies the server, or the cluster whose members share their data.
pub(super) fn cluster_id(values: &GlobalValues) -> String {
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

/// Runs the checks that apply to this server.
pub(super) fn findings_from_facts(facts: &ServerFacts) -> Vec<Finding> {
    type Check = fn(&ServerFacts) -> Finding;
    let group_name = facts
        .global_value("group_replication_group_name")
        .unwrap_or("");
    let checks: [(Check, bool); _] = [
        (check_version, true),
        (check_writable, true),
        (check_durability, true),
        (replication::check_replicas, true),
        (
            replication::writable_replica_finding,
            facts.is_replica() && facts.is_writable(),
        ),
        (
            replication::short_timeout_finding,
            facts.commits_may_time_out() && facts.is_writable(),
        ),
        (
            replication::read_only_exemption_finding,
            facts.account_ignores_read_only(),
        ),
        (check_galera, is_galera(&facts.values)),
        (
            check_group,
            facts.member.is_some() || !group_name.is_empty(),
        ),
        (check_connections, true),
        (
            check_contention,
            facts.number("innodb_row_lock_waits").is_some(),
        ),
        (check_triggers, true),
        (check_foreign_keys, facts.foreign_keys > 0),
        (check_rights, true),
        (proxy_finding, facts.changes_sessions),
        (password_finding, facts.relies_on_cache),
    ];

    checks
        .iter()
        .filter(|(_, applies)| *applies)
        .map(|(check, _)| check(facts))
        .collect()
}

fn check_version(facts: &ServerFacts) -> Finding {
    let text = facts.global_value("version").unwrap_or_default();
    let comment = facts.global_value("version_comment").unwrap_or_default();
    let oldest = if facts.is_mariadb() { [10, 5] } else { [5, 7] };
    Finding::fine("version", format!("{text} ({comment})"))
        .warn_if(
            facts.is_older_than(oldest),
            "dblock has not been tested with a server this old",
            "upgrade to at least MySQL 5.7 or MariaDB 10.5",
        )
        .warn_if(
            text.contains("-TiDB-"),
            "TiDB's fencing tokens may be out of order, because AUTO_INCREMENT values are only \
         ordered within each node",
            "do not rely on the order of tokens, or keep the locks in MySQL or MariaDB",
        )
}

fn check_writable(facts: &ServerFacts) -> Finding {
    let on: Vec<_> = READ_ONLY
        .split(' ')
        .filter(|name| facts.is_on(name))
        .collect();
    if on.is_empty() {
        return Finding::fine(WRITABLE, "the server accepts writes");
    }
    Finding::failure(
        WRITABLE,
        format!("{} is on", on.join(", ")),
        "no lock can be acquired here: the server is a replica, or was made read-only",
        "put the primary in the URL, or list every host that can become the primary",
    )
}

fn check_durability(facts: &ServerFacts) -> Finding {
    let flush = facts
        .global_value("innodb_flush_log_at_trx_commit")
        .unwrap_or("1");
    let sync = facts.global_value("sync_binlog").unwrap_or("1");
    // Since 12.3, MariaDB can keep the binary log in InnoDB, and then ignores sync_binlog.
    let engine = facts
        .global_value("binlog_storage_engine")
        .unwrap_or_default();
    let has_log_file = facts.is_on("log_bin") && !engine.eq_ignore_ascii_case("innodb");

    let mut seen = format!("innodb_flush_log_at_trx_commit={flush}");
    if has_log_file {
        seen = format!("{seen}, sync_binlog={sync}");
    }
    let delays_writes = flush != "1" || (has_log_file && sync != "1");
    Finding::fine("durability", seen).warn_if(
        // In a Galera cluster, the other nodes keep what one node loses.
        delays_writes && !is_galera(&facts.values),
        "a server crash loses the last commits, so a lock can be granted to a second job while \
         the first is still running",
        "set innodb_flush_log_at_trx_commit=1;\n\
         if the binary log is enabled, also set sync_binlog=1",
    )
}

fn check_galera(facts: &ServerFacts) -> Finding {
    let ready = facts.global_value("wsrep_ready").unwrap_or("OFF");
    let status = facts
        .global_value("wsrep_cluster_status")
        .unwrap_or("unknown");
    let size = facts.global_value("wsrep_cluster_size").unwrap_or("?");
    let seen = format!("{size}-node Galera cluster (status {status}, wsrep_ready={ready})");
    // An arbitrator counts as a node.
    let voters = facts.number("wsrep_cluster_size");

    Finding::fine(CLUSTER, seen)
        .fail_if(
            ready != "ON" || status != "Primary",
            "the node has lost contact with its cluster and refuses writes",
            "find out why this node is isolated, and add all nodes to the URL so that dblock can \
             use another one",
        )
        .warn_if(
            ignores_galera_quorum(facts),
            "the node is configured to keep running without a majority, so in a network partition \
             both sides can grant the same lock",
            "remove pc.ignore_sb and pc.ignore_quorum from wsrep_provider_options",
        )
        .warn_if(
            voters.is_some_and(|count| count < 3 || count % 2 == 0),
            match voters {
                Some(..3) => {
                    "if one node fails, the cluster loses its majority and all jobs are \
                    stopped"
                }
                _ => {
                    "a 50/50 network split would leave neither side with a majority, which would \
                    stop all jobs"
                }
            },
            "run an odd number of nodes, at least three; one may be an arbitrator (garbd)",
        )
}

/// Returns whether a Galera node has an option such as `pc.ignore_sb = true`.
fn ignores_galera_quorum(facts: &ServerFacts) -> bool {
    let options = facts
        .global_value("wsrep_provider_options")
        .unwrap_or_default();
    options
        .split(';')
        .filter_map(|pair| pair.split_once('='))
        .any(|(name, value)| {
            matches!(name.trim(), "pc.ignore_sb" | "pc.ignore_quorum")
                && matches!(&*value.trim().to_lowercase(), "true" | "yes" | "on" | "1")
        })
}

fn check_group(facts: &ServerFacts) -> Finding {
    let is_single = facts.is_on("group_replication_single_primary_mode");
    let mode = if is_single { "single " } else { "multi-" };
    let member = facts.member.as_ref();
    let mut seen = match member {
        None => format!("{mode}primary; this account cannot see the members"),
        Some(member) => format!(
            "{} members, {mode}primary; this member is {}; unreachable members: {}",
            member.members, member.state, member.unreachable
        ),
    };

    let is_isolated = member.is_some_and(|member| member.unreachable * 2 >= member.members.max(1));
    let is_offline = member.is_some_and(|member| member.state != "ONLINE");
    let is_sound = member.is_some() && is_single && !is_isolated && !is_offline;
    let is_eventual =
        is_sound && facts.global_value("group_replication_consistency") == Some("EVENTUAL");
    if is_eventual {
        seen += ", group_replication_consistency=EVENTUAL";
    }

    Finding::fine(CLUSTER, format!("Group Replication, {seen}"))
        .fail_if(
            is_isolated,
            "the member has lost contact with its group and blocks all writes",
            "find out why this member is isolated, and add all members to the URL so that dblock \
             can use another one",
        )
        .fail_if(
            is_offline,
            "the member has left its group, or has not caught up",
            "find out why this member is not online, and add all members to the URL so that \
             dblock can use another one",
        )
        .warn_if(
            !is_single,
            "each member uses its own clock to decide when a lease expires, and conflicting locks \
             are only detected at commit time",
            "use single-primary mode, or configure dblock on all hosts to use the same member",
        )
        .warn_if(
            is_eventual,
            "after a failover, the new primary serves queries before it has applied all of the \
             old primary's commits, so a job may be stopped because its lease appears to be lost",
            "set group_replication_consistency=BEFORE_ON_PRIMARY_FAILOVER on all members",
        )
}

fn check_connections(facts: &ServerFacts) -> Finding {
    let used = facts.number("threads_connected").unwrap_or(0);
    let most = facts.number("max_connections").unwrap_or(u64::MAX);
    Finding::fine("connections", format!("{used} of {most} in use")).warn_if(
        used * 10 >= most.saturating_mul(8),
        "each running job needs a connection, and so does each waiting run (up to 64 per key); if \
         the server runs out of connections, a job that is disconnected cannot renew its lease",
        "raise max_connections, or find out what is using the connections",
    )
}

fn check_contention(facts: &ServerFacts) -> Finding {
    let waits = facts.number("innodb_row_lock_waits").unwrap_or(0);
    let average = facts.number("innodb_row_lock_time_avg").unwrap_or(0);
    let seen = format!("{waits} row lock waits since the server started, {average} ms on average");
    Finding::fine("contention", seen).warn_if(
        // Ordinary handovers explain up to a second.
        waits > 0 && average > 1000,
        "transactions are holding row locks for a long time; if they lock rows of dblock_lock, \
         leases cannot be renewed",
        "find the long-running transactions; if many runs compete for one key,\n\
         spread those runs over several slots with --slots and --slot-by",
    )
}

fn check_triggers(facts: &ServerFacts) -> Finding {
    if facts.triggers == 0 {
        return Finding::fine("triggers", "none are visible on dblock_lock");
    }
    let seen = format!("triggers on dblock_lock: {}", facts.triggers);
    let why = "triggers run on every lock operation, and can slow it down or make it fail";
    Finding::warning("triggers", seen, why, "drop them")
}

fn check_foreign_keys(facts: &ServerFacts) -> Finding {
    let seen = format!(
        "foreign keys to or from dblock_lock: {}",
        facts.foreign_keys
    );
    let why = "foreign keys can prevent locks from being acquired or released";
    Finding::failure("references", seen, why, "drop them")
}

fn proxy_finding(_: &ServerFacts) -> Finding {
    Finding::warning(
        "proxy",
        "one connection was served by two different server sessions",
        "a proxy or pool is sharing connections between clients, so waiters cannot be woken up, \
         and statements may be sent to a replica",
        "connect to the server directly, or configure the proxy to route dblock's account to the \
         primary without connection sharing",
    )
}

fn password_finding(_: &ServerFacts) -> Finding {
    Finding::warning(
        "password",
        "the login works only while the server has the password cached",
        "if the server restarts, running jobs are stopped and no new jobs can start",
        "use TLS, or set server-public-key-path to a copy of the server's public_key.pem;\n\
         on a trusted network, set get-server-public-key = true in config.toml",
    )
}

fn check_rights(facts: &ServerFacts) -> Finding {
    if let Some(hindrance) = &facts.hindrance {
        return Finding::warning(
            "rights",
            hindrance,
            "the account's privileges could not be checked",
            "fix any other problems in this report, then run 'dblock doctor' again",
        );
    }

    if facts.unusable.is_empty() {
        let seen = if facts.hides_rights {
            "not checked, because the server is read-only"
        } else if facts.is_mariadb() {
            "the account can use all tables"
        } else {
            "the account can use all tables (dblock_lock is tested separately)"
        };
        return Finding::fine("rights", seen);
    }

    let seen = facts
        .unusable
        .iter()
        .map(|UnusableTable { table, why, .. }| format!("{table}: {why}"))
        .collect::<Vec<_>>()
        .join("; ");
    let remedy = remedy_for(&facts.unusable);

    if !facts.can_use_required_tables() {
        let why = "dblock cannot acquire and release locks";
        return Finding::failure("rights", seen, why, remedy);
    }
    let why = "locks work, but the history may not be recorded, and waiters may not be listed or served \
         in order";
    Finding::warning("rights", seen, why, remedy)
}

fn remedy_for(tables: &[UnusableTable]) -> String {
    let is_missing = |table: &UnusableTable| table.why.is_caused_by(Cause::MissingTables);
    let is_any_missing = tables.iter().any(is_missing);
    let is_any_changed = tables
        .iter()
        .any(|table| table.grant.is_none() && !is_missing(table));

    let mut lines = Vec::new();
    if is_any_missing {
        lines.push("run 'dblock init'");
    }
    if is_any_changed {
        lines.push(sql::ASK_TO_CORRECT);
    }

    let grants: Vec<&str> = tables
        .iter()
        .filter_map(|table| table.grant.as_deref())
        .collect();
    if !grants.is_empty() {
        lines.push(sql::BEFORE_GRANTS);
        lines.extend(grants);
    }

    if is_any_missing {
        lines.push(sql::IF_NOT_ALLOWED_TO_CREATE);
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity::{self, Failure, Ok, Warning};
    use crate::store::mysql::facts::{Member, facts};

    fn severity(check: &str, facts: &ServerFacts) -> Severity {
        let findings = findings_from_facts(facts);
        let found = findings.iter().find(|finding| finding.check == check);
        found.unwrap_or_else(|| panic!("no {check}")).severity
    }

    #[test]
    fn versions() {
        for (version, expected) in [
            ("10.11.19-MariaDB-0+deb12u1", Ok),
            ("10.5.1-MariaDB", Ok),
            ("10.2.1-MariaDB", Warning),
            ("8.0.36", Ok),
            ("9.7.4", Ok),
            ("5.7.44-log", Ok),
            ("5.6.51", Warning),
            ("8.0.11-TiDB-v8.5.3", Warning),
        ] {
            assert_eq!(
                severity("version", &facts(&[("version", version)])),
                expected
            );
        }
    }

    #[test]
    fn cluster_members_share_one_id() {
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
            ("writable", "read_only=NO_LOCK_NO_ADMIN", Failure),
            ("writable", "super_read_only=ON", Failure),
            ("durability", "innodb_flush_log_at_trx_commit=2", Warning),
            ("durability", "log_bin=ON sync_binlog=0", Warning),
            ("durability", "log_bin=OFF sync_binlog=0", Ok),
            (
                "durability",
                "log_bin=ON sync_binlog=0 binlog_storage_engine=innodb",
                Ok,
            ),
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
    fn members_of_a_group() {
        for (state, single, unreachable, expected) in [
            ("ONLINE", "ON", 0, Ok),
            ("ONLINE", "OFF", 0, Warning),
            ("RECOVERING", "ON", 0, Failure),
            ("ONLINE", "ON", 1, Ok),
            ("ONLINE", "ON", 2, Failure),
        ] {
            let member = ServerFacts {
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
