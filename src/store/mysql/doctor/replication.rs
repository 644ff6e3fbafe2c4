//! The checks of `dblock doctor` for a primary with replicas. Pure.

use std::time::Duration;

use crate::store::mysql::facts::{ServerFacts, is_galera};
use crate::store::{Finding, REPLICA_CHECK};

/// Three times what a semi-synchronous primary waits by default. This is the total for all hosts of a URL.
const ADVISED_TIMEOUT: Duration = Duration::from_secs(30);

impl ServerFacts {
    pub(super) fn is_replica(&self) -> bool {
        self.has_source || self.number("slaves_running").is_some_and(|count| count > 0)
    }

    /// Returns whether the server may hold a commit back for longer than dblock waits.
    pub(super) fn commits_may_time_out(&self) -> bool {
        let needed = ADVISED_TIMEOUT.min(self.semi_sync_timeout().saturating_mul(3));
        self.semi_sync_value("enabled") == Some("ON") && self.connect_timeout < needed
    }

    pub(super) fn account_ignores_read_only(&self) -> bool {
        let super_suffices = !self.is_mariadb() || self.is_older_than([10, 11]);
        self.has_privilege("READ_ONLY ADMIN")
            || self.has_privilege("CONNECTION_ADMIN")
            || (super_suffices && self.has_privilege("SUPER"))
    }

    fn has_privilege(&self, name: &str) -> bool {
        self.global_privileges
            .iter()
            .any(|privilege| privilege == name || privilege == "ALL PRIVILEGES")
    }

    /// Returns a value of semi-synchronous replication, which has an old and a new name.
    fn semi_sync_value(&self, name: &str) -> Option<&str> {
        self.global_value(&format!("rpl_semi_sync_master_{name}"))
            .or_else(|| self.global_value(&format!("rpl_semi_sync_source_{name}")))
    }

    fn semi_sync_timeout(&self) -> Duration {
        let millis = self
            .semi_sync_value("timeout")
            .and_then(|text| text.parse().ok());
        Duration::from_millis(millis.unwrap_or_default())
    }
}

pub(super) fn check_replicas(facts: &ServerFacts) -> Finding {
    // Only MariaDB has this counter, which needs no privilege.
    let counter = facts.number("slaves_connected");
    let can_know = counter.is_some() || facts.has_privilege("PROCESS");
    let count = match facts.replicas.max(counter.unwrap_or(0)) {
        0 if can_know => return Finding::fine("replication", "no replicas are connected"),
        0 => {
            let seen = "cannot check for replicas without the PROCESS privilege";
            return Finding::fine("replication", seen);
        }
        1 => "1 replica".to_owned(),
        count => format!("{count} replicas"),
    };

    let is_synced = facts.semi_sync_value("status") == Some("ON");
    let clustered = is_galera(&facts.values) || facts.member.is_some();
    let timeout = facts.semi_sync_timeout().as_millis();
    let seen = match (is_synced, clustered) {
        (true, _) => format!(
            "{count}, semi-synchronous (asynchronous if no replica responds within {timeout} ms)"
        ),
        (false, true) => format!("{count} in a cluster"),
        (false, false) => format!("{count}, asynchronous"),
    };

    Finding::fine("replication", seen).warn_if(
        !is_synced && !clustered,
        "a failover loses commits that the replica has not received, so a lock can be granted to \
         a second job while the first is still running",
        "enable semi-synchronous replication, or use a cluster; also have the jobs check their \
         fencing tokens when they write",
    )
}

pub(super) fn writable_replica_finding(_: &ServerFacts) -> Finding {
    Finding::warning(
        REPLICA_CHECK,
        "the server replicates from another server, but is not read-only; no test lock was taken",
        "dblock treats this server as a primary, and writing a lock to a replica can break \
         replication",
        "unless this is the server that your applications write to, set read_only=ON on it",
    )
}

pub(super) fn short_timeout_finding(facts: &ServerFacts) -> Finding {
    Finding::warning(
        "timeout",
        format!(
            "a commit may wait {} for a replica, but connect-timeout is only {}",
            humantime::format_duration(facts.semi_sync_timeout()),
            humantime::format_duration(facts.connect_timeout)
        ),
        "if the replica stops responding, the server may grant a lock after dblock has given up \
         waiting; the job then does not run, and its key stays busy until the TTL expires",
        "add this at the top of config.toml:\nconnect-timeout = \"30s\"",
    )
}

pub(super) fn read_only_exemption_finding(_: &ServerFacts) -> Finding {
    Finding::warning(
        "account",
        "read_only does not apply to this account",
        "if the URL lists only a replica, commands such as 'dblock block' write to it, which does \
         not affect the jobs and can break replication",
        "have the jobs use the account that 'dblock init --print-sql' creates",
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity::{Ok, Warning};
    use crate::store::mysql::facts::facts;

    #[test]
    fn only_asynchronous_replicas_get_a_warning() {
        let severity = |count, values: &[(&str, &str)]| {
            let mut facts = facts(values);
            facts.replicas = count;
            check_replicas(&facts).severity
        };
        assert_eq!(severity(0, &[]), Ok);
        assert_eq!(severity(2, &[]), Warning);
        assert_eq!(severity(0, &[("slaves_connected", "1")]), Warning);
        assert_eq!(severity(2, &[("rpl_semi_sync_source_status", "ON")]), Ok);
    }

    #[test]
    fn an_account_that_sees_no_sessions_cannot_rule_out_replicas() {
        let mut mysql = facts(&[]);
        assert!(check_replicas(&mysql).seen.starts_with("cannot check"));
        mysql.global_privileges.push("PROCESS".to_owned());
        assert_eq!(check_replicas(&mysql).seen, "no replicas are connected");
    }

    #[test]
    fn the_privileges_that_override_read_only_depend_on_the_server() {
        for (version, privilege, expected) in [
            ("8.4.0", "SUPER", true),
            ("8.4.0", "CONNECTION_ADMIN", true),
            ("8.4.0", "PROCESS", false),
            ("10.5.1-MariaDB", "SUPER", true),
            ("10.11.2-MariaDB", "SUPER", false),
            ("10.11.2-MariaDB", "READ_ONLY ADMIN", true),
            ("10.11.2-MariaDB", "ALL PRIVILEGES", true),
        ] {
            let mut facts = facts(&[("version", version)]);
            facts.global_privileges.push(privilege.to_owned());
            assert_eq!(
                facts.account_ignores_read_only(),
                expected,
                "{version} {privilege}"
            );
        }
    }
}
