//! A user-level lock beside the lease, for `lock=row`.
//!
//! The server keeps the lock until its connection ends, whatever the clock says. So setting the
//! clock forward lets nobody else take the lease. The lock alone is not enough: it is freed as soon
//! as its connection breaks, while the job is still running.
//!
//! A locked row would need an open transaction. A dump would wait for its metadata lock,
//! with the table of leases locked meanwhile.

use std::ops::Range;
use std::time::Duration;

use super::connect;
use super::database::Database;
use super::error;
use super::examine::{parse_global_values, show_global_sql};
use super::facts::{GlobalValues, is_galera, is_on};
use super::primary::PrimarySearch;
use super::protocol::Connection;
use super::session::ROLLBACK;
use super::sql::{lock_name, lock_name_suffix};
use crate::lock::{Grant, Key, Ttl};
use crate::problem::problem;
use crate::store::net::Dialer;
use crate::store::sql::{Result, SqlClient, join};
use crate::store::{Finding, Limits, LockingSession, StoreError};

/// The start of a lock's name. Hosts of all versions have to agree on the names.
const PREFIX: &str = "dblock-slot-";

/// The variables that determine whether a user-level lock excludes all clients of the server.
const SETTINGS: [&str; 6] = [
    "read_only",
    "innodb_read_only",
    "wsrep_on",
    "wsrep_provider",
    "group_replication_group_name",
    "group_replication_single_primary_mode",
];

/// The lock on a slot, which has a connection of its own.
#[derive(Debug)]
pub(super) struct RowLock {
    database: Database,
    limits: Limits,
    /// The connection that holds the lock, and the lock's name.
    held: Option<(Connection, String)>,
}

impl RowLock {
    pub(super) fn new(database: Database, limits: Limits) -> Self {
        Self {
            database,
            limits,
            held: None,
        }
    }

    /// Locks a slot on the server that accepts writes, within the limit of a new
    /// connection. Returns whether it is locked now. It stays so until [`RowLock::release`],
    /// until the connection breaks, or until the session has been idle for `ttl`.
    pub(super) fn take(&mut self, key: &Key, slot: u16, ttl: Ttl) -> Result<bool> {
        self.take_within(slot_lock_name(key, slot), ttl, self.limits.connect)
    }

    fn take_within(&mut self, name: String, ttl: Ttl, limit: Duration) -> Result<bool> {
        self.release();

        let server = &self.database.server;
        let limits = Limits {
            connect: limit,
            call: self.limits.call.min(limit),
            ..self.limits
        };
        let failed = |error| error::classify(&error, server);
        let mut dialer = Dialer::new(server.clone(), limits);
        let mut search = PrimarySearch::default();
        let mut connection = loop {
            let mut connection = connect::connect(&self.database, &mut dialer)?;
            match set_up_and_judge_session(&mut connection, ttl).map_err(failed)? {
                Fitness::Fit => break connection,
                Fitness::LeaseOnly => return Ok(true),
                Fitness::ReadOnly => search
                    .leave_replica(&mut dialer)
                    .map_err(|no_primary| no_primary.error)?,
                Fitness::Unfit(why) => {
                    return Err(StoreError::Denied(problem!(
                        "{server} is {why}, so 'lock=row' would only lock out clients of the same \
                         node",
                        "remove 'lock=row' from the URL, because the lease alone is enough on \
                         such a cluster"
                    )));
                }
            }
        };

        // A proxy may send a packet that begins with SELECT to a replica.
        let packet = format!("{ROLLBACK};\nSELECT GET_LOCK({name},0)");
        let answer = connection.query(&packet).map_err(failed)?.pop();
        let Some(got) = answer.and_then(|answer| answer.cell::<u8>(0)) else {
            return Err(StoreError::Transient(problem!(
                "{server} interrupted dblock while it was acquiring the extra lock for \
                 'lock=row': try again"
            )));
        };
        self.held = (got == 1).then_some((connection, name));
        Ok(self.held.is_some())
    }

    /// Tells the server that the holder is alive. Retakes the lock if it was lost with its
    /// connection, or if another server now accepts the writes. A client that has taken the lock
    /// meanwhile keeps it, and waits for the lease to end.
    ///
    /// Gives up after any step that takes longer than a quarter of a call's limit, because the
    /// caller has renewed the lease and must learn of the renewal in time.
    pub(super) fn keep_alive(&mut self, grant: &Grant, ttl: Ttl) {
        let name = slot_lock_name(&grant.key, grant.slot);
        let limit = self.limits.call / 4;
        if let Some((connection, held_name)) = &mut self.held
            && *held_name == name
        {
            connection.call = limit;
            if matches!(set_up_and_judge_session(connection, ttl), Ok(Fitness::Fit)) {
                return;
            }
        }

        // Unlocking would wait for a connection that does not answer.
        self.held = None;
        // The lease decides, so a failure here does not lose the lock.
        self.take_within(name, ttl, limit).ok();
    }

    /// Returns whether anybody has locked one of up to 1000 slots.
    pub(super) fn is_any_locked(&mut self, key: &Key, slots: Range<u16>) -> Result<bool> {
        let Some((connection, _)) = &mut self.held else {
            return Ok(false);
        };

        // A recursive query would depend on the server's limit of iterations.
        let digits = join((0..10).map(|n| format!("SELECT {n} AS n")), " UNION ALL ");
        let slot = format!("{}+100*a.n+10*b.n+c.n", slots.start);
        let packet = format!(
            "{ROLLBACK};\nSELECT COUNT(IS_USED_LOCK(CONCAT('{PREFIX}',{slot},':',{}))) \
             FROM ({digits}) AS a, ({digits}) AS b, ({digits}) AS c WHERE {slot}<{}",
            lock_name_suffix(key),
            slots.end
        );

        let mut answers = connection
            .query(&packet)
            .map_err(|error| error::classify(&error, &self.database.server))?;
        let locked_slots = answers.pop().and_then(|answer| answer.cell::<u16>(0));
        Ok(locked_slots != Some(0))
    }

    pub(super) fn release(&mut self) {
        if let Some((mut connection, name)) = self.held.take() {
            // Closing the connection would release the lock too, but a moment later.
            connection.query(&format!("DO RELEASE_LOCK({name})")).ok();
        }
    }
}

/// Sets up a session, and judges its server. The server ends a session that is silent for
/// `ttl`, so that the slot of a host without power is free when its lease is.
fn set_up_and_judge_session(connection: &mut Connection, ttl: Ttl) -> mysql::Result<Fitness> {
    let answers = connection.query(&format!(
        "SET SESSION wait_timeout={}, character_set_results=utf8mb4, sql_select_limit=100, \
         sql_big_selects=1;\n{}",
        ttl.get().as_millis().div_ceil(1000),
        show_global_sql("VARIABLES", &SETTINGS)
    ))?;
    Ok(judge_server_fitness(&parse_global_values(&answers)))
}

fn slot_lock_name(key: &Key, slot: u16) -> String {
    lock_name(&format!("{PREFIX}{slot}"), key)
}

pub(super) fn locking_session(
    client: &mut impl SqlClient,
    grant: &Grant,
) -> Result<Option<LockingSession>> {
    let answer = client.ask(format!(
        "SELECT IS_USED_LOCK({})",
        slot_lock_name(&grant.key, grant.slot)
    ))?;
    Ok(answer.cell(0).map(|id| LockingSession {
        id,
        show: "SHOW PROCESSLIST".to_owned(),
        end: format!("KILL {id}"),
    }))
}

/// Reports a server on which `lock=row` adds nothing to the lease.
pub(super) fn fitness_finding(settings: &GlobalValues) -> Option<Finding> {
    if judge_server_fitness(settings) != Fitness::LeaseOnly {
        return None;
    }
    Some(Finding::warning(
        "lock",
        "'lock=row' has no effect on Percona XtraDB Cluster",
        "only the lease protects the job, and the lease can expire early if the server's clock is \
         set forward",
        "remove 'lock=row' from the URL",
    ))
}

/// Whether a user-level lock excludes all clients.
#[derive(Debug, PartialEq, Eq)]
enum Fitness {
    Fit,
    /// Percona XtraDB Cluster refuses user-level locks, so the lease alone protects the job there.
    LeaseOnly,
    ReadOnly,
    Unfit(&'static str),
}

fn judge_server_fitness(settings: &GlobalValues) -> Fitness {
    let get = |name| settings.get(name).map_or("", String::as_str);
    let has_group = !get("group_replication_group_name").is_empty();
    if get("wsrep_on") == "ON" {
        Fitness::Unfit("a node of a Galera cluster")
    } else if has_group && get("group_replication_single_primary_mode") == "OFF" {
        Fitness::Unfit("a member of a multi-primary replication group")
    } else if is_on(settings, "read_only") || is_on(settings, "innodb_read_only") {
        Fitness::ReadOnly
    } else if is_galera(settings) {
        Fitness::LeaseOnly
    } else {
        Fitness::Fit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// See https://github.com/flyway/flyway/issues/4271.
    #[test]
    fn a_row_lock_is_refused_where_it_excludes_on_one_node_only() {
        let judge = |pairs: &[(&str, &str)]| {
            let pairs = pairs.iter();
            let settings = pairs.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            judge_server_fitness(&settings.collect())
        };
        assert_eq!(judge(&[]), Fitness::Fit);
        assert_eq!(judge(&[("wsrep_on", "OFF")]), Fitness::Fit);
        assert!(matches!(judge(&[("wsrep_on", "ON")]), Fitness::Unfit(_)));
        assert_eq!(
            judge(&[("wsrep_provider", "libgalera_smm.so")]),
            Fitness::LeaseOnly
        );
        assert_eq!(judge(&[("read_only", "ON")]), Fitness::ReadOnly);
        assert_eq!(judge(&[("read_only", "NO_LOCK")]), Fitness::ReadOnly);
        assert_eq!(judge(&[("innodb_read_only", "ON")]), Fitness::ReadOnly);
        let group = |single| {
            judge(&[
                ("group_replication_group_name", "g"),
                ("group_replication_single_primary_mode", single),
            ])
        };
        assert_eq!(group("ON"), Fitness::Fit);
        assert!(matches!(group("OFF"), Fitness::Unfit(_)));
    }
}
