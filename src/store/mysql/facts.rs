//! What `dblock doctor` has read about a server. Pure.

use std::collections::HashMap;
use std::time::Duration;

use super::schema::LOCKS;
use crate::problem::Problem;

/// Global variables and status counters, by their names in lower case.
pub(super) type GlobalValues = HashMap<String, String>;

/// Facts about a server. Variables that it does not have are missing.
#[derive(Debug, Default)]
pub(super) struct ServerFacts {
    pub(super) values: GlobalValues,
    /// Number of connected replicas that the account can see.
    pub(super) replicas: u64,
    /// Whether the account can see that the server applies the commits of another.
    pub(super) has_source: bool,
    /// The account's privileges on the whole server, such as `PROCESS`.
    pub(super) global_privileges: Vec<String>,
    /// dblock's `connect-timeout`, not the server's variable.
    pub(super) connect_timeout: Duration,
    /// The server's view of its replication group, if it belongs to a group.
    pub(super) member: Option<Member>,
    /// Number of triggers on the lock table.
    pub(super) triggers: u64,
    /// Number of foreign keys from and to the lock table.
    pub(super) foreign_keys: u64,
    /// Tables that the account cannot use as required.
    pub(super) unusable: Vec<UnusableTable>,
    /// Why the privileges could not be checked, if so.
    pub(super) hindrance: Option<String>,
    /// Whether the server is read-only, and so refused the checks of privileges.
    pub(super) hides_rights: bool,
    /// Whether two queries reached different servers or sessions.
    pub(super) changes_sessions: bool,
    /// Whether the login would fail after a restart of the server.
    pub(super) relies_on_cache: bool,
}

/// The tables that every lock needs.
pub(super) const REQUIRED_TABLES: [&str; 2] = [LOCKS, "dblock_meta"];

/// A table that the account cannot use.
#[derive(Debug)]
pub(super) struct UnusableTable {
    pub(super) table: &'static str,
    pub(super) why: Problem,
    /// The statement that grants the missing privileges, if they are the reason.
    pub(super) grant: Option<String>,
}

/// A member's view of its replication group.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) state: String,
    /// Number of members, including itself.
    pub(super) members: u64,
    pub(super) unreachable: u64,
}

impl ServerFacts {
    /// Returns whether this is a Galera node that has lost contact with the majority,
    /// and refuses nearly everything.
    pub(super) fn has_lost_its_cluster(&self) -> bool {
        is_galera(&self.values) && !self.is_on("wsrep_ready")
    }

    pub(super) fn is_mariadb(&self) -> bool {
        let says = |name| {
            self.global_value(name)
                .is_some_and(|text| text.contains("MariaDB"))
        };
        says("version") || says("version_comment")
    }

    /// Returns whether the account can use the [`REQUIRED_TABLES`] tables, as far as is known.
    pub(super) fn can_use_required_tables(&self) -> bool {
        self.unusable
            .iter()
            .all(|unusable| !REQUIRED_TABLES.contains(&unusable.table))
    }

    pub(super) fn global_value(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    pub(super) fn number(&self, name: &str) -> Option<u64> {
        self.global_value(name)?.parse().ok()
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        is_on(&self.values, name)
    }

    pub(super) fn is_older_than(&self, release: [u32; 2]) -> bool {
        let version = self.global_value("version").unwrap_or_default();
        version
            .split(|c: char| !c.is_ascii_digit())
            .map(|number| number.parse().unwrap_or(0))
            .lt(release)
    }

    pub(super) fn is_writable(&self) -> bool {
        !READ_ONLY.split(' ').any(|name| self.is_on(name))
    }
}

/// Returns whether a switch is on, at any level: MariaDB 12 also has `read_only=NO_LOCK`.
pub(super) fn is_on(values: &GlobalValues, name: &str) -> bool {
    let value = values.get(name).map(String::as_str);
    !matches!(value, None | Some("OFF" | "0" | "NO" | ""))
}

/// The variables to read, separated by spaces.
pub(super) const VARIABLES: &str = "hostname port server_uuid version version_comment \
    innodb_flush_log_at_trx_commit log_bin sync_binlog binlog_storage_engine max_connections \
    rpl_semi_sync_master_timeout rpl_semi_sync_source_timeout \
    rpl_semi_sync_master_enabled rpl_semi_sync_source_enabled \
    wsrep_on wsrep_provider wsrep_provider_options group_replication_group_name \
    group_replication_single_primary_mode group_replication_consistency";

/// More variables, each of which forbids writes.
pub(super) const READ_ONLY: &str =
    "read_only super_read_only innodb_read_only transaction_read_only tx_read_only";

/// The status counters to read.
pub(super) const COUNTERS: &str = "threads_connected innodb_row_lock_waits \
    innodb_row_lock_time_avg rpl_semi_sync_master_status rpl_semi_sync_source_status \
    slaves_connected slaves_running \
    wsrep_ready wsrep_cluster_status wsrep_cluster_size wsrep_cluster_state_uuid";

/// Returns whether this is a Galera node. In Percona XtraDB Cluster, only sessions have
/// `wsrep_on`.
pub(super) fn is_galera(values: &GlobalValues) -> bool {
    match values.get("wsrep_on") {
        Some(switch) => switch == "ON",
        None => values
            .get("wsrep_provider")
            .is_some_and(|path| path != "none"),
    }
}

#[cfg(test)]
pub(super) fn facts(values: &[(&str, &str)]) -> ServerFacts {
    let values = values.iter();
    ServerFacts {
        values: values
            .map(|(name, value)| ((*name).into(), (*value).into()))
            .collect(),
        ..ServerFacts::default()
    }
}
