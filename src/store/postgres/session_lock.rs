//! An advisory lock beside the lease, for `lock=session`.
//!
//! The server keeps the advisory lock until the holder's connection ends, so a clock that is set
//! forward does not hand the lease to somebody else. The advisory lock can forbid a grant but never
//! justify one: it is released as soon as the connection breaks, while the job still runs.

use std::ops::Range;

use ring::digest::{SHA256, digest};

use super::client::ReconnectingClient;
use crate::lock::{Grant, Key, Ttl};
use crate::problem::problem;
use crate::store::sql::{SqlClient, join};
use crate::store::{LockingSession, Result, StoreError};

/// The start of the name from which a lock's number is computed.
const PREFIX: &str = "dblock-slot-";

/// Selects the sessions with an advisory lock, whose number follows as a `bytea`.
const LOCKERS_OF: &str = "SELECT pid FROM pg_locks JOIN pg_database AS d ON d.oid=database \
     WHERE datname=current_database() AND locktype='advisory' AND objsubid=1 \
     AND int8send(classid::bigint<<32|objid::bigint)";

/// Tries to lock a slot, and returns whether this session has the lock. The server then ends the
/// session after `ttl` of silence, so that a host that loses power frees its slot with its lease.
pub(super) fn take(
    client: &mut ReconnectingClient,
    key: &Key,
    slot: u16,
    ttl: Ttl,
) -> Result<bool> {
    if client.is_pooled()? {
        return Err(StoreError::Denied(problem!(
            "{client} is a connection pool, where 'lock=session' has no effect: connect to the \
             server itself, or remove that parameter from the URL"
        )));
    }

    let idle = ttl.get().as_millis().min(i32::MAX.unsigned_abs().into());
    let lock = format!(
        "SELECT set_config('idle_session_timeout','{idle}',false) WHERE pg_try_advisory_lock({})",
        advisory_lock_number(key, slot)
    );
    Ok(!client.ask(lock)?.rows.is_empty())
}

/// Returns whether anybody has locked one of these slots. The server computes each [`advisory_lock_number`],
/// because a list of them would take 20 kB.
pub(super) fn is_any_locked(
    client: &mut ReconnectingClient,
    key: &Key,
    Range { start, end }: Range<u16>,
) -> Result<bool> {
    let key = join(key.as_str().bytes().map(|byte| format!("{byte:02x}")), "");
    let name = format!("convert_to('{PREFIX}'||slot||':','UTF8')||decode('{key}','hex')");
    let query = format!(
        "{LOCKERS_OF} IN \
         (SELECT substr(sha256({name}),1,8) FROM generate_series({start},{end}-1) AS slot)"
    );

    match client.ask(query) {
        // If the account may not read `pg_locks`, rely on the advisory lock of the requested slot.
        Err(StoreError::Denied(_)) => Ok(false),
        found => Ok(!found?.rows.is_empty()),
    }
}

pub(super) fn locking_session(
    client: &mut ReconnectingClient,
    grant: &Grant,
) -> Result<Option<LockingSession>> {
    let number = advisory_lock_number(&grant.key, grant.slot);
    let answer = client.ask(format!("{LOCKERS_OF}=int8send({number})"))?;
    Ok(answer.cell(0).map(|id| LockingSession {
        id,
        show: format!("SELECT * FROM pg_stat_activity WHERE pid={id}"),
        end: format!("SELECT pg_terminate_backend({id})"),
    }))
}

/// Releases the session's advisory locks, however many times each was taken.
pub(super) const UNLOCK: &str =
    "SELECT pg_advisory_unlock_all(), set_config('idle_session_timeout',NULL,false)";

/// Hosts of all versions have to agree on this number.
fn advisory_lock_number(key: &Key, slot: u16) -> i64 {
    let hash = digest(&SHA256, format!("{PREFIX}{slot}:{key}").as_bytes());
    i64::from_be_bytes(std::array::from_fn(|at| hash.as_ref()[at]))
}
