//! An advisory lock beside the lease, for `lock=session`.
//!
//! The server keeps it until the holder's connection ends, so a clock that is set forward does
//! not hand the lease to somebody else. It can only forbid a grant: it is free as soon as the
//! connection breaks, and the job still runs then.

use ring::digest::{SHA256, digest};

use super::link::Link;
use crate::lock::{Key, Ttl};
use crate::store::StoreError;
use crate::store::sql::{Result, Tables};

/// Tries to lock a slot, and returns whether this session has it now.
pub(super) fn take(link: &mut Link, key: &Key, slot: u16, ttl: Ttl) -> Result<bool> {
    if link.is_pooled()? {
        return Err(StoreError::Denied(format!(
            "{link} is a connection pool, where 'lock=session' excludes nobody: connect to the \
             server itself, or remove it from the URL"
        )));
    }
    let got = link.select(&[lock(key, slot, ttl)], |_| Ok(()))?;
    Ok(!got.is_empty())
}

/// Selects a row if the session has or gets the lock. The server then ends the session once it
/// is silent for `ttl`, so that the slot of a host without power is free when its lease is.
fn lock(key: &Key, slot: u16, ttl: Ttl) -> String {
    let idle = ttl.get().as_millis().min(i32::MAX.unsigned_abs().into());
    format!(
        "SELECT set_config('idle_session_timeout','{idle}',false) WHERE pg_try_advisory_lock({})",
        number(key, slot)
    )
}

/// Unlocks, however often the session has locked.
pub(super) const UNLOCK: &str =
    "SELECT pg_advisory_unlock_all(), set_config('idle_session_timeout',NULL,false)";

/// Hosts of all versions have to agree on this number.
fn number(key: &Key, slot: u16) -> i64 {
    let hash = digest(&SHA256, format!("dblock-slot-{slot}:{key}").as_bytes());
    i64::from_be_bytes(std::array::from_fn(|at| hash.as_ref()[at]))
}
