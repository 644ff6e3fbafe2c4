//! The statements of the queue, and their results.

use std::time::Duration;

use crate::lock::{BLOCK_SLOT, Holder, Key, Owner, millis};
use crate::store::WAITER_FORGOTTEN;
use crate::store::mysql::client::ReconnectingClient;
use crate::store::mysql::session::{UnsupportedSettings, unless_galera_sql};
use crate::store::mysql::sql::{SQL, lock_name};
use crate::store::queue::{SHORT_SLEEP, WaiterAhead};
use crate::store::sql::{LockTable, Result, StatementResult, join, read_holders};

/// The start of the name of a waiter's own lock. Its id follows.
const WAITER_LOCK: &str = "dblock-waiter:";

/// What a waiter sleeps on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum SleepTarget {
    /// The queue lock, which the first waiter keeps for its own lease.
    #[default]
    QueueLock,
    /// The queue lock, which it passes on at once. The waiters ahead have no locks of their own.
    NextRelease,
    /// The lock of a waiter ahead.
    Waiter {
        id: Owner,
        /// Nearer waiters, on which it sleeps next without a look, for as long as the key is held
        /// and each of them leaves within a second.
        then: Vec<Owner>,
    },
}

/// Takes the waiter's own lock, and then sleeps. The first column is null if the server has no
/// usable locks, and the last one is 1 if the waiter has got the target's lock.
pub(super) fn sleep_sql(
    key: &Key,
    waiter: &Owner,
    target: &SleepTarget,
    duration: Duration,
    unsupported: UnsupportedSettings,
) -> String {
    let queue_lock = queue_lock_name(key);
    let own_lock = waiter_lock_name(waiter);
    let seconds = duration.as_secs();

    let mut calls = vec![take_lock_unless_held_sql(&own_lock, 0)];
    if *target != SleepTarget::QueueLock {
        // An attempt takes the queue lock even if it fails, and the first waiter needs it.
        calls.push(format!("IFNULL(RELEASE_LOCK({queue_lock}),0)"));
    }
    if seconds > 0 {
        let on_target = match target {
            SleepTarget::QueueLock => take_lock_unless_held_sql(&queue_lock, seconds),
            SleepTarget::NextRelease => take_and_release_lock_sql(&queue_lock, seconds),
            // A short sleep is for a waiter that may have to act, wherever it is in the queue.
            SleepTarget::Waiter { id, .. } if duration <= SHORT_SLEEP => {
                sleep_on_waiters_sql(id, &[], seconds, &queue_lock)
            }
            SleepTarget::Waiter { id, then } => {
                sleep_on_waiters_sql(id, then, seconds, &queue_lock)
            }
        };
        // After a reconnection, the waiter's former session may still have its lock. It takes that
        // over the moment that session ends, or it would pass for dead until its next look.
        let on_own_lock = format!("0*GET_LOCK({own_lock},{seconds})");
        let has_own_lock = is_held_by_session_sql(&own_lock);
        calls.push(format!("IF({has_own_lock},{on_target},{on_own_lock})"));
    }

    let calls = calls
        .iter()
        .map(|call| if_user_locks_work_sql(call, unsupported));
    format!("SELECT {}", join(calls, ", "))
}

/// Sleeps on one waiter after another, for `seconds` in all. A free queue lock ends that: the last
/// waiter has not left with the key, so the queue may be stuck.
fn sleep_on_waiters_sql(first: &Owner, then: &[Owner], seconds: u64, queue_lock: &str) -> String {
    let own_share = seconds.saturating_sub(then.len() as u64);
    let sleep = take_and_release_lock_sql(&waiter_lock_name(first), own_share);
    let Some((next, rest)) = then.split_first() else {
        return sleep;
    };

    let go_on = sleep_on_waiters_sql(next, rest, then.len() as u64, queue_lock);
    format!(
        "CASE {sleep} WHEN 1 THEN IF(IS_USED_LOCK({queue_lock}) IS NULL,1,{go_on}) WHEN 0 THEN 0 END"
    )
}

/// Returns an expression that is `call` where waiters can sleep on user-level locks, and else null.
/// Those of a Galera node are local to it, and TiDB's `IS_USED_LOCK` waits a second for each lock
/// of another session.
fn if_user_locks_work_sql(call: &str, unsupported: UnsupportedSettings) -> String {
    // TiDB evaluates a constant call even in the branch of an `IF` that is not taken.
    if unsupported.user_locks {
        return "NULL".to_owned();
    }

    // A proxy greets with a version of its own, so the server has to check too.
    let call = unless_galera_sql(call, unsupported);
    format!("IF(@@version LIKE '%-TiDB-%',NULL,{call})")
}

/// Keeps a session's sleeps out of the server's slow query log.
pub(super) const DISABLE_SLOW_LOG: &str = "SET SESSION long_query_time=3600";

/// Undoes that when the wait is over.
pub(super) const RESTORE_SLOW_LOG: &str = "SET SESSION long_query_time=DEFAULT";

/// A lock that a session takes twice would have to be released twice.
fn take_lock_unless_held_sql(name: &str, seconds: u64) -> String {
    format!(
        "IF({},1,GET_LOCK({name},{seconds}))",
        is_held_by_session_sql(name)
    )
}

fn is_held_by_session_sql(name: &str) -> String {
    format!("IS_USED_LOCK({name})<=>CONNECTION_ID()")
}

fn take_and_release_lock_sql(name: &str, seconds: u64) -> String {
    format!("CASE GET_LOCK({name},{seconds}) WHEN 1 THEN RELEASE_LOCK({name}) WHEN 0 THEN 0 END")
}

/// Takes the queue lock if it is free.
pub(in crate::store::mysql) fn take_queue_lock_sql(
    key: &Key,
    unsupported: UnsupportedSettings,
) -> String {
    let lock = take_lock_unless_held_sql(&queue_lock_name(key), 0);
    format!("DO {}", if_user_locks_work_sql(&lock, unsupported))
}

/// Passes the queue lock to the next waiter.
pub(in crate::store::mysql) fn pass_queue_lock_sql(
    key: &Key,
    unsupported: UnsupportedSettings,
) -> String {
    release_lock_sql(&queue_lock_name(key), unsupported)
}

/// Wakes those who sleep on a waiter's lock.
pub(super) fn release_waiter_lock_sql(waiter: &Owner, unsupported: UnsupportedSettings) -> String {
    release_lock_sql(&waiter_lock_name(waiter), unsupported)
}

fn release_lock_sql(name: &str, unsupported: UnsupportedSettings) -> String {
    let unlock = format!("RELEASE_LOCK({name})");
    format!("DO {}", if_user_locks_work_sql(&unlock, unsupported))
}

fn queue_lock_name(key: &Key) -> String {
    lock_name("dblock", key)
}

fn waiter_lock_name(waiter: &Owner) -> String {
    SQL.text_literal(&format!("{WAITER_LOCK}{waiter}"))
}

/// Ages the rows of waiters until they no longer count. One that is alive after all renews its row,
/// and has its place again.
pub(super) fn mark_presumed_dead_sql(waiters: &[WaiterAhead]) -> String {
    format!(
        "UPDATE dblock_waiter SET seen=seen-{} WHERE {}",
        SQL.millis(WAITER_FORGOTTEN),
        SQL.matches_unchanged_waiters_sql(waiters)
    )
}

/// A row of the table of waiters.
#[derive(Debug)]
pub(super) struct ListedWaiter {
    pub id: Owner,
    pub seen: u64,
    pub waiting: Duration,
    /// Whether the waiter holds its own lock.
    pub has_lock: bool,
}

#[derive(Debug)]
pub(super) struct KeyAndQueue {
    pub rows: Vec<Holder>,
    /// In order of arrival.
    pub waiters: Vec<ListedWaiter>,
    /// The server's connection limit.
    pub connections: u64,
}

/// Selects the key's rows and its waiters in one statement, because idle waiters repeat it for
/// hours. The join only gives a waiter the columns of the lock table, which are not known here, so
/// any single slot would do. With `ON FALSE`, MySQL 8.0 would plan a scan.
///
/// No part may scan a table, or `log_queries_not_using_indexes` would log each look. The condition
/// on `place` is always true. It offers the primary key where most waiters have this key.
pub(super) fn select_key_and_queue_sql(
    key: &Key,
    checks_locks: bool,
    unsupported: UnsupportedSettings,
) -> String {
    let rows = ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql([key]));
    let is_waiting = SQL.is_waiting_sql(Some(key));
    let clock = SQL.clock;
    let session = if checks_locks {
        let name = format!("CONCAT('{WAITER_LOCK}',waiter_id)");
        if_user_locks_work_sql(&format!("IS_USED_LOCK({name})"), unsupported)
    } else {
        "NULL".to_owned()
    };

    format!(
        "SELECT waiters.*, {session} AS waiter_session, @@max_connections AS connections, leases.* \
         FROM (SELECT waiter_id, place, seen, {clock}-since AS waiting_ms FROM dblock_waiter \
         WHERE {is_waiting} AND place>0) AS waiters \
         LEFT JOIN ({rows}) AS leases ON leases.slot={BLOCK_SLOT} \
         UNION ALL SELECT NULL, NULL, NULL, NULL, NULL, @@max_connections, leases.* FROM ({rows}) AS leases"
    )
}

/// Reads the result of [`select_key_and_queue_sql`], or that of a plain query for the key's rows.
pub(super) fn read_key_and_queue(result: StatementResult) -> Result<KeyAndQueue> {
    let limits = result.read(|row| row.optional_number("connections"))?;

    let mut leases = StatementResult::default();
    let mut queue = StatementResult::default();
    for row in result.rows {
        if row.get("waiter_id").is_some() {
            queue.rows.push(row);
        } else if row.get("lock_key").is_some() {
            leases.rows.push(row);
        }
    }

    let mut rows = read_holders(&leases)?;
    rows.sort_by_key(|row| row.grant.slot);

    let mut waiters = queue.read(|row| {
        let waiter = ListedWaiter {
            id: Owner::from_store(row.text("waiter_id")?),
            seen: row.count("seen")?,
            waiting: millis(row.number("waiting_ms")?),
            has_lock: row.optional_number::<u64>("waiter_session")?.is_some(),
        };
        Ok((row.number::<u64>("place")?, waiter))
    })?;
    waiters.sort_by_key(|(place, _)| *place);

    Ok(KeyAndQueue {
        rows,
        waiters: waiters.into_iter().map(|(_, waiter)| waiter).collect(),
        connections: limits.into_iter().flatten().next().unwrap_or(u64::MAX),
    })
}
