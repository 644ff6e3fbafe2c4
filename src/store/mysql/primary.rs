//! Finding the host that accepts writes.
//!
//! It is not enough to wait for a replica to refuse a statement. A replica answers every read,
//! however far it lags, and `read_only` does not apply to an account with all privileges. So each
//! packet's session settings are made to fail on a read-only server, before any statement is
//! executed.

use std::collections::{BTreeMap, BTreeSet};

use mysql::MySqlError;

use crate::store::net::{self, Dialer};
use crate::store::{ReplicaReads, StoreError};

/// The condition for a read-only server. It compares text, because `read_only` has several levels
/// in MariaDB 12.
pub(super) const IS_READ_ONLY: &str = "CONCAT(@@global.read_only) NOT IN ('0','OFF') \
    OR CONCAT(@@global.innodb_read_only) NOT IN ('0','OFF')";

/// Marks the error with which a read-only server rejects the session settings.
pub(super) const NEEDS_PRIMARY: &str = "A_SERVER_THAT_ACCEPTS_WRITES";

/// Returns whether the session settings have failed because the server is read-only.
pub(super) fn is_from_replica(error: &MySqlError) -> bool {
    error.code == 1231 && error.message.contains(NEEDS_PRIMARY)
}

/// Returns whether the session settings may have failed because a server or a proxy cannot evaluate
/// [`IS_READ_ONLY`]. A temporary error must not count, because a replica can return one too.
pub(super) fn rejects_read_only_check(error: &MySqlError) -> bool {
    // Bad syntax, a proxy's own error, a forbidden command, an unknown variable, a missing
    // privilege, an unsupported feature, a variable of another scope.
    matches!(error.code, 1064 | 1105 | 1148 | 1193 | 1227 | 1235 | 1238)
}

/// Returns whether a packet of dblock's changes no row.
pub(super) fn only_reads(statements: &[String]) -> bool {
    statements.iter().all(|statement| {
        let statement = statement.trim_start_matches('(');
        statement.starts_with("SELECT ") || statement.starts_with("SHOW ")
    })
}

/// One pass over the hosts of a URL. Hosts are named by their indexes.
#[derive(Debug, Default)]
pub(super) struct PrimarySearch {
    replicas: BTreeSet<usize>,
    /// The hosts at which the login has failed.
    failures: BTreeMap<usize, StoreError>,
}

impl PrimarySearch {
    /// Moves the dialer on from a read-only host. Fails once every host has been tried.
    pub(super) fn leave_replica(&mut self, dialer: &mut Dialer) -> Result<(), NoPrimary> {
        self.failures.extend(dialer.take_failed_hosts());
        self.replicas.insert(dialer.host_index());
        self.failures
            .retain(|host, _| !self.replicas.contains(host));
        dialer.leave_read_only_host();

        let hosts_tried = self.replicas.len() + self.failures.len();
        if hosts_tried < dialer.server.address.host_count() {
            return Ok(());
        }
        Err(NoPrimary {
            error: self.error(dialer),
            first_replica: self.replicas.first().copied().unwrap_or_default(),
            all_hosts_answer: self.failures.is_empty(),
        })
    }

    fn error(&self, dialer: &Dialer) -> StoreError {
        let text = net::no_primary_message(&dialer.server, &self.replicas, &self.failures);
        if self.failures.values().any(StoreError::is_retryable) {
            // Callers retry this kind: the primary may return, or a replica may take its place.
            StoreError::Transient(text)
        } else {
            StoreError::ReadOnly(text)
        }
    }
}

/// The result of a search in which no host was writable.
#[derive(Debug)]
pub(super) struct NoPrimary {
    pub(super) error: StoreError,
    first_replica: usize,
    all_hosts_answer: bool,
}

impl NoPrimary {
    /// Returns the host that may answer a read instead.
    pub(super) fn replica_for(&self, reads: ReplicaReads) -> Option<usize> {
        let is_allowed = match reads {
            ReplicaReads::Never => false,
            ReplicaReads::IfAllHostsAnswer => self.all_hosts_answer,
            ReplicaReads::EvenInOutage => true,
        };
        is_allowed.then_some(self.first_replica)
    }
}
