//! A user-level lock beside the lease, for `lock=row`.
//!
//! The server keeps it until its connection ends, and no clock can end that. So a clock
//! that is set forward lets nobody else take the lease. This lock alone would not do: it is
//! free as soon as its connection breaks, and the job still runs then.
//!
//! A locked row would need an open transaction. A dump would wait for its metadata lock,
//! with the table of leases locked meanwhile.

use std::fmt;
use std::time::Duration;

use super::connect::{self, Connection};
use super::doctor::{Values, is_galera};
use super::examine::{read_global, show_global};
use super::fault;
use super::packet::StatementResult;
use super::server::Server;
use super::session::ROLLBACK;
use super::sql::{lock_name, read};
use crate::lock::{Grant, Holder, Key, State, Ttl};
use crate::store::{Limits, StoreError};
use crate::system::clock;

/// What decides whether a user-level lock excludes all clients of the server.
const SETTINGS: [&str; 5] = [
    "read_only",
    "wsrep_on",
    "wsrep_provider",
    "group_replication_group_name",
    "group_replication_single_primary_mode",
];

/// The lock on a slot, if there is one, and the way to it.
pub(super) struct RowLock {
    server: Server,
    limits: Limits,
    held: Option<(Connection, Key, u16)>,
}

/// Omits the connection, which contains secrets.
impl fmt::Debug for RowLock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let row = self.held.as_ref().map(|(_, key, slot)| (key, slot));
        f.debug_tuple("RowLock").field(&row).finish()
    }
}

impl RowLock {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            server,
            limits,
            held: None,
        }
    }

    /// Locks a slot on the server that accepts writes, within the limit of a new
    /// connection. Returns whether it is locked now. It stays so until [`RowLock::release`],
    /// until the connection breaks, or until the server has heard nothing for `ttl`.
    pub(super) fn take(&mut self, key: &Key, slot: u16, ttl: Ttl) -> Result<bool, StoreError> {
        self.take_within(key, slot, ttl, self.limits.connect)
    }

    fn take_within(
        &mut self,
        key: &Key,
        slot: u16,
        ttl: Ttl,
        limit: Duration,
    ) -> Result<bool, StoreError> {
        self.release();
        let count = self.server.site.count();
        for host in 0..count {
            let call = self.limits.call.min(limit);
            let connection = connect::connect(&self.server, host, call, limit, false)?;
            let mut holder = (connection, key.clone(), slot);
            let judged = prepare(&mut holder.0, ttl).map_err(|error| self.fault(&error))?;
            match judged {
                Judged::Fit => {}
                Judged::ReadOnly if host + 1 < count => continue,
                Judged::ReadOnly => {
                    let text = format!("{} is read-only", self.server);
                    return Err(StoreError::ReadOnly(text));
                }
                Judged::Unfit(why) => {
                    return Err(StoreError::Denied(format!(
                        "{} is {why}, where 'lock=row' excludes the clients of one node only: \
                         remove it from the URL, because the lease is enough there",
                        self.server
                    )));
                }
            }
            // A proxy may send a packet that begins with SELECT to a replica.
            let packet = format!("{ROLLBACK};\n{}", lock(key, slot));
            let answers = ask(&mut holder.0, &packet).map_err(|error| self.fault(&error))?;
            let answer = answers.into_iter().next_back().unwrap_or_default();
            let Some(Some(is_locked)) = read(&answer, |row| row.optional::<bool>("got"))?.pop()
            else {
                return Err(StoreError::Transient(format!(
                    "{} interrupted the request for the lock of 'lock=row': try again",
                    self.server
                )));
            };
            self.held = is_locked.then_some(holder);
            return Ok(is_locked);
        }
        Ok(false)
    }

    /// Tells the server that the holder lives. If the lock was lost with its connection, or
    /// another server accepts the writes now, it is taken again unless somebody else has it,
    /// who then waits for the end of the lease.
    ///
    /// The first step that takes longer than a quarter of a call's limit is the last one: the
    /// caller has renewed the lease, and must learn of it in time.
    pub(super) fn keep(&mut self, grant: &Grant, ttl: Ttl) {
        let (key, slot) = (&grant.key, grant.slot);
        let own = |held: &&mut (Connection, Key, u16)| (&held.1, held.2) == (key, slot);
        let limit = self.limits.call / 4;
        let held = self.held.as_mut().filter(own);
        let is_kept = held.is_some_and(|held| {
            held.0.call = limit;
            matches!(prepare(&mut held.0, ttl), Ok(Judged::Fit))
        });
        if !is_kept {
            // It is of no use to a connection that does not answer.
            self.held = None;
            // The lease decides, so that a failure is no loss.
            self.take_within(key, slot, ttl, limit).ok();
        }
    }

    /// Unlocks the slot.
    pub(super) fn release(&mut self) {
        if let Some((mut connection, key, slot)) = self.held.take() {
            // The end of the connection would do it too, a moment later.
            let unlock = format!("DO RELEASE_LOCK({})", name(&key, slot));
            ask(&mut connection, &unlock).ok();
        }
    }

    fn fault(&self, error: &mysql::Error) -> StoreError {
        fault::classify(error, &self.server).error
    }
}

/// How long a lease seems to last whose time is over, while its slot is still locked.
const OVERDUE: Duration = Duration::from_millis(500);

/// Returns the rows of a key to somebody who cannot lock a slot: by the server's
/// clock, its lease may have expired.
pub(super) fn held(mut rows: Vec<Holder>, slot: u16) -> Vec<Holder> {
    let expired = |row: &&mut Holder| row.grant.slot == slot && row.state == State::Expired;
    if let Some(row) = rows.iter_mut().find(expired) {
        (row.state, row.remaining) = (State::Held, OVERDUE);
    }
    rows
}

fn ask(connection: &mut Connection, packet: &str) -> mysql::Result<Vec<StatementResult>> {
    let mut answers = Vec::new();
    connection
        .conn
        .send(packet, clock::now() + connection.call)?;
    while let Some(answer) = connection.conn.result()? {
        answers.push(answer);
    }
    Ok(answers)
}

/// Sets up a session that keeps a lock for `ttl`, and judges its server.
fn prepare(connection: &mut Connection, ttl: Ttl) -> mysql::Result<Judged> {
    let packet = [session(ttl), show_global("VARIABLES", &SETTINGS)];
    let answers = ask(connection, &packet.join(";\n"))?;
    Ok(judge(&read_global(&answers)))
}

/// Returns the settings of the session. The server ends one that is silent for as long as
/// the lease lasts, so that the slot of a host without power is free when its lease is.
fn session(ttl: Ttl) -> String {
    let seconds = ttl.get().as_millis().div_ceil(1000);
    format!(
        "SET SESSION wait_timeout={seconds}, character_set_results=utf8mb4, sql_select_limit=100"
    )
}

/// Returns the statement that locks a slot without waiting for it.
fn lock(key: &Key, slot: u16) -> String {
    format!("SELECT GET_LOCK({},0) AS got", name(key, slot))
}

fn name(key: &Key, slot: u16) -> String {
    lock_name(&format!("dblock-slot-{slot}"), key)
}

/// Whether a user-level lock excludes all clients.
#[derive(Debug, PartialEq, Eq)]
enum Judged {
    Fit,
    ReadOnly,
    Unfit(&'static str),
}

fn judge(settings: &Values) -> Judged {
    let get = |name| settings.get(name).map_or("", String::as_str);
    let has_group = !get("group_replication_group_name").is_empty();
    if is_galera(settings) {
        Judged::Unfit("a node of a Galera cluster")
    } else if has_group && get("group_replication_single_primary_mode") == "OFF" {
        Judged::Unfit("a member of a group with several primaries")
    } else if get("read_only") == "ON" {
        Judged::ReadOnly
    } else {
        Judged::Fit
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
            judge(&settings.collect())
        };
        assert_eq!(judge(&[]), Judged::Fit);
        assert_eq!(judge(&[("wsrep_on", "OFF")]), Judged::Fit);
        assert!(matches!(judge(&[("wsrep_on", "ON")]), Judged::Unfit(_)));
        assert_eq!(judge(&[("read_only", "ON")]), Judged::ReadOnly);
        let group = |single| {
            judge(&[
                ("group_replication_group_name", "g"),
                ("group_replication_single_primary_mode", single),
            ])
        };
        assert_eq!(group("ON"), Judged::Fit);
        assert!(matches!(group("OFF"), Judged::Unfit(_)));
    }
}
