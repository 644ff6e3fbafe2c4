//! The lock table: its statements and rows.

use std::time::Duration;

use super::client::ReconnectingClient;
use super::schema::{LOCKS, MissingColumns};
use super::sql::{BEGIN, COMMIT, NOW, SQL, assertion_sql};
use crate::lock::{Claimant, Grant, Key, PauseChange, Pauser, Request, Revive, Row};
use crate::store::sql::{Assignment, LockTable, OnSuccessRow, Packet, will_run_job};

/// The error number of a counter that has run out: ER_AUTOINC_READ_FAILED. Two
/// clients that use the counter at the same time may get it as well.
pub(super) const NO_TOKEN: &str = "1467";

/// Locks a slot's row and applies `change` to it, or inserts an obsolete row without an owner. An
/// INSERT takes the exclusive lock at once, whereas other statements would deadlock. The INSERT
/// supplies the current time in microseconds as the token. This raises the server's counter even if
/// the row exists, so tokens rise after a failover that lost commits, TRUNCATE or restoring an old
/// dump.
fn lock_row_sql(key: &Key, slot: u16, change: &str) -> String {
    let key = SQL.text_literal(key.as_str());
    format!(
        "INSERT INTO dblock_lock (lock_key,slot,token,\
         state,owner_id,expire_at,acquired_at,ttl_ms,kind,host,pid,user_name,command) \
         SELECT {key},{slot},TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(6)),\
         'released','',0,UTC_TIMESTAMP(3),0,'','',0,'','' ON DUPLICATE KEY UPDATE {change}"
    )
}

/// The statements with which a shared grant locks the exclusive slot's row before it takes its own
/// slot. Tokens are allocated before the commit. Without a common row lock, a reader or writer
/// could get its token, stall, and be granted after the other has acquired and released the key.
pub(super) struct WriterExclusion {
    /// Fails if a writer holds the key. Otherwise the reader would block on the writer's fence,
    /// only to be refused afterwards.
    pub(super) check: String,
    /// The start of the grant's transaction.
    pub(super) statements: [String; 3],
}

/// Returns `None` unless the request is for a shared holder's job.
pub(super) fn writer_exclusion(request: &Request) -> Option<WriterExclusion> {
    if !request.terms.is_shared() || !will_run_job(request) {
        return None;
    }

    let key = &request.key;
    let exclusive_slot = 0;
    let row = SQL.matches_slot_sql(key, exclusive_slot);

    let is_live = format!("{row} AND state IN ('held','revoked') AND expire_at>{NOW}");
    let has_no_writer = format!("SELECT 1-COUNT(*) FROM dblock_lock WHERE {is_live}");

    // A cluster finds conflicts only between rows that have changed. So the first statement
    // inserts the row or counts a renewal, and the other two take that back.
    let lock = lock_row_sql(key, exclusive_slot, "renewals=renewals+1");
    let undo_insert = SQL.delete_locks_sql(&format!("{row} AND owner_id=''"));
    // The first statement may have been rolled back: see `IS_IN_TRANSACTION`.
    let undo_renewal =
        format!("UPDATE dblock_lock SET renewals=renewals-1 WHERE {row} AND renewals>0");

    Some(WriterExclusion {
        check: assertion_sql("free", &has_no_writer),
        statements: [lock, undo_insert, undo_renewal],
    })
}

/// Returns the statements of a transaction that takes a slot if it is free. They hold one row
/// lock, and wait for nothing else. The slot belongs to the owner of the row that remains.
pub(super) fn take_slot_statements(
    request: &Request,
    success: OnSuccessRow,
    missing: &MissingColumns,
) -> [String; 3] {
    let lock = lock_row_sql(&request.key, request.slot, "slot=slot");

    let row = SQL.matches_slot_sql(&request.key, request.slot);
    let is_free = SQL.is_free_sql(success == OnSuccessRow::Keep);
    let delete_if_free = SQL.delete_locks_sql(&format!("{row} AND {is_free} LIMIT 1"));

    // The lease's token is the next number of the counter, drawn under the lock of the row.
    let mut lease = missing.strip_from_row(LOCKS, SQL.lease_columns(request));
    lease.push(acquired_now_assignment());
    let insert = ReconnectingClient::insert_if_absent_sql(lease);

    [lock, delete_if_free, insert]
}

fn acquired_now_assignment() -> Assignment {
    ("acquired_at", ReconnectingClient::ACQUIRED_NOW.to_owned())
}

/// Inserts or updates the block of a key.
pub(super) fn block_sql(key: &Key, duration: Option<Duration>, by: &Claimant) -> String {
    SQL.block_sql(key, duration, by, &[acquired_now_assignment()])
}

pub(super) fn pause_statements(key: &Key, change: PauseChange, by: &Pauser) -> Vec<String> {
    SQL.pause_statements(key, change, by, &[acquired_now_assignment()])
}

impl LockTable for ReconnectingClient {
    const ACQUIRED_NOW: &str = "UTC_TIMESTAMP(3)";

    const BEGIN_AND_COMMIT: Option<[&str; 2]> = Some([BEGIN, COMMIT]);

    fn can_combine_writes(&self) -> bool {
        self.has_reliable_transactions == Some(true)
    }

    /// A binary log of statements can replicate a variable, but not `ROW_COUNT()` itself.
    fn write_succeeded_condition(_: &Row, packet: &mut Packet) -> String {
        packet.push("SET @dblock_written=ROW_COUNT()");
        "@dblock_written>0".to_owned()
    }

    fn select_locks_sql(which: &str) -> String {
        format!(
            "SELECT *, {NOW} AS now_ms, \
             TIMESTAMPDIFF(MICROSECOND,'1970-01-01',acquired_at) DIV 1000 AS acquired_ms \
             FROM dblock_lock WHERE {which} ORDER BY lock_key, slot"
        )
    }

    /// The form with SELECT raises the server's token counter even if the slot has a row, and
    /// then writes nothing to the binary log. The price is InnoDB's table lock for the counter,
    /// which MariaDB takes by default: see "Connections" in docs/reference/mysql.md.
    fn insert_if_absent_sql(row: Vec<Assignment>) -> String {
        let (names, values): (Vec<_>, Vec<_>) = row.into_iter().unzip();
        let names = names.join(",");
        let values = values.join(",");
        format!(
            "INSERT INTO dblock_lock ({names}) SELECT {values} ON DUPLICATE KEY UPDATE slot=slot"
        )
    }
}

/// Fails with error 1242 unless the lease is held, and prevents a takeover of the row
/// until the transaction ends.
///
/// The lock is a shared one: it blocks changes to the row, but no other transaction
/// that does the same. It must be inside the subquery, because the lock of an outer
/// query does not cover the subquery's tables.
pub(super) fn fence_sql(table: &str, grant: &Grant) -> String {
    let is_held = SQL.is_held_sql(grant, Revive::Refused);
    let count = format!("SELECT COUNT(*) FROM {table} WHERE {is_held} LOCK IN SHARE MODE");
    assertion_sql("held", &count)
}

/// Waits until no transaction has a [`fence_sql`] on a lease.
pub(super) fn await_fence_sql(grant: &Grant) -> String {
    let which = SQL.matches_slot_sql(&grant.key, grant.slot);
    format!("SELECT slot FROM dblock_lock WHERE {which} FOR UPDATE")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Kind, Owner, Terms, Ttl};

    /// What an operator reads in the server's log.
    #[test]
    fn the_statements_of_a_grant_are_short() {
        let request = Request {
            key: Key::new("nightly").expect("a key"),
            slot: 0,
            ttl: Ttl::new(Duration::from_secs(30)).expect("a TTL"),
            terms: Terms::default(),
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: Kind::Run,
            claimant: Claimant::default(),
        };
        let [lock, clear, insert] =
            take_slot_statements(&request, OnSuccessRow::Keep, &MissingColumns::default());
        let place = "lock_key='nightly' AND slot=0";
        assert!(clear.contains(place), "{clear}");
        let all = [lock, clear, insert].concat();
        assert!(all.len() < 1500, "{}: {all}", all.len());
    }
}
