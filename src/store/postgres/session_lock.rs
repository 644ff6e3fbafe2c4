//! An advisory lock beside the lease, for `lock=session`.
//!
//! The server keeps it until the holder's connection ends, so a clock that is set forward does
//! not hand the lease to somebody else. It can only forbid a grant: it is free as soon as the
//! connection breaks, and the job still runs then.

use ring::digest::{SHA256, digest};

use super::client::ReconnectingClient;
use crate::lock::{Key, Ttl};
use crate::store::sql::SqlClient;
use crate::store::{Result, StoreError};

/// Tries to lock a slot, and returns whether this session has the lock. The server then ends the
/// session after `ttl` of silence, so that a host that loses power frees its slot with its lease.
pub(super) fn take(
    client: &mut ReconnectingClient,
    key: &Key,
    slot: u16,
    ttl: Ttl,
) -> Result<bool> {
    if client.is_pooled()? {
        return Err(StoreError::Denied(format!(
            "{client} is a connection pool, where 'lock=session' excludes nobody: connect to the \
             server itself, or remove it from the URL"
        )));
    }
    let idle = ttl.get().as_millis().min(i32::MAX.unsigned_abs().into());
    let lock = format!(
        "SELECT set_config('idle_session_timeout','{idle}',false) WHERE pg_try_advisory_lock({})",
        number(key, slot)
    );
    Ok(!client.ask(lock)?.rows.is_empty())
}

/// Unlocks, however often the session has locked.
pub(super) const UNLOCK: &str =
    "SELECT pg_advisory_unlock_all(), set_config('idle_session_timeout',NULL,false)";

/// Hosts of all versions have to agree on this number.
fn number(key: &Key, slot: u16) -> i64 {
    let hash = digest(&SHA256, format!("dblock-slot-{slot}:{key}").as_bytes());
    i64::from_be_bytes(std::array::from_fn(|at| hash.as_ref()[at]))
}
